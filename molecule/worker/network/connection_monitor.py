"""Notice connections that this worker cannot reach, and learn whether their work must move.

The worker checks a connection when a call fails or stalls. If the check fails too, the connection
is reported as suspected, and the leader's verdict arrives with a lease renewal.

Invariant: work leaves this node only on the leader's verdict.
"""

import asyncio
import contextlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final

import structlog

from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.network import reach_tests
from molecule.worker.runtime.opened_process import OpenedProcess

_log = structlog.get_logger()

_STALLED_S: Final = 2.0
_STALL_CHECK_INTERVAL_S: Final = 5.0
_CHECK_S: Final = 2.0
"""Shorter than the leader's tests, because a false suspicion moves nothing."""
_REPORT_S: Final = 2.0
"""How long a suspicion is reported, and how long a passed test is trusted."""
_RENEWAL_WAIT_S: Final = 1.0
_VERDICT_WAIT_S: Final = 15.0


@dataclass(slots=True, eq=False)
class Watch:
    """A call or a trigger's poll, which may stall because its packets are dropped."""

    opened: OpenedProcess
    version: str
    connections: Sequence[str]
    since_s: float
    """The time of the last sign of progress, on the event loop's clock."""
    interrupt: Callable[[], None] | None = None
    """Called if the call has stalled and its execution must move."""


class ConnectionMonitor:
    """The reachability of connections from one worker. Keys are ENVIRONMENT/NAME."""

    def __init__(self) -> None:
        self.is_enabled = False
        """Whether another node could take over work."""
        self.watches: dict[Watch, None] = {}
        self._verdicts: dict[str, Collection[str]] = {}
        self._renewed = asyncio.Event()
        self._suspected_until_s: dict[str, float] = {}
        self._checks: dict[tuple[str, bool], asyncio.Task[None]] = {}
        """The running checks, by key and whether they are light."""
        self._next_check_s: dict[tuple[str, bool], float] = {}

    def update(self, renewal: w.LeaseRenewal) -> None:
        """Take over the leader's verdicts, and check or interrupt the calls that have stalled."""
        self.is_enabled = renewal.HasField("routes")
        self._verdicts = {each.connection: each.moving_versions for each in renewal.routes.verdicts}
        self._renewed.set()
        self._renewed.clear()
        if not self.is_enabled:
            return
        stalled_s = _now_s() - _STALLED_S
        for watch in self.watches:
            if watch.since_s > stalled_s:
                continue
            if watch.interrupt and self._moving(watch.opened, watch.version, watch.connections):
                watch.interrupt()
                continue
            for name in watch.connections:
                self.start_check(watch.opened, name, is_light=True)

    def suspected(self) -> list[str]:
        """Return the connections to report to the leader."""
        self._suspected_until_s = {
            key: until_s for key, until_s in self._suspected_until_s.items() if until_s > _now_s()
        }
        return list(self._suspected_until_s)

    def close(self) -> None:
        """Cancel the running checks."""
        for check in self._checks.values():
            check.cancel()

    async def before_call(
        self, opened: OpenedProcess, version: str, names: Sequence[str], *, is_once: bool
    ) -> str:
        """Return the connection because of which the execution must move, or an empty string."""
        if self._verdicts and self._moving(opened, version, names):
            # If the verdict has just been lifted, the execution would be assigned here again.
            await self._await_renewal()
            if moving := self._moving(opened, version, names):
                return moving
        for name in names:
            key = _key(opened, name)
            # A request on a pooled socket whose packets are dropped would be left in doubt.
            if is_once and key not in self._verdicts and key in self.suspected():
                await self._await_verdict(key)
            connection = opened.process.connections[name]
            # Another node may have the mount that this one lacks.
            if reach_tests.is_folder(connection) and await reach_tests.is_root_missing(
                connection, _CHECK_S
            ):
                await self._await_verdict(key)
        return self._moving(opened, version, names) if self._verdicts else ""

    async def after_failure(self, opened: OpenedProcess, version: str, names: Sequence[str]) -> str:
        """Return the connection that fails only on this node, if the execution can move."""
        for name in names:
            key = _key(opened, name)
            if key not in self._verdicts and (check := self.start_check(opened, name)):
                await asyncio.wait([check], timeout=2 * _CHECK_S)
            if key in self._verdicts or key in self.suspected():
                await self._await_verdict(key)
        return self._moving(opened, version, names)

    def start_check(
        self, opened: OpenedProcess, name: str, *, is_light: bool = False
    ) -> asyncio.Task[None] | None:
        """Return the running check of a connection, starting one unless the last is recent."""
        kind = (_key(opened, name), is_light)
        is_due = self.is_enabled and _now_s() >= self._next_check_s.get(kind, 0.0)
        if is_due and kind not in self._checks:
            self._checks[kind] = asyncio.create_task(self._check(opened, name, is_light=is_light))
        return self._checks.get(kind)

    async def _check(self, opened: OpenedProcess, name: str, *, is_light: bool) -> None:
        key, test = _key(opened, name), reach_tests.run_light if is_light else reach_tests.run
        try:
            result = await test(opened, name, _CHECK_S)
        except Exception:  # noqa: BLE001 - a failed check must not affect the call
            _log.exception("connection_check_broken", connection=name)
            result = w.ConnectionTested()
        del self._checks[key, is_light]
        pause_s = _STALL_CHECK_INTERVAL_S if is_light else _REPORT_S
        self._next_check_s[key, is_light] = _now_s() + pause_s
        if result.HasField("reached") and not result.reached:
            self._suspected_until_s[key] = _now_s() + _REPORT_S

    async def _await_verdict(self, key: str) -> None:
        until_s = _now_s() + _VERDICT_WAIT_S
        while self.is_enabled and _now_s() < until_s:
            self._suspected_until_s[key] = _now_s() + _REPORT_S
            if key in self._verdicts:
                return
            await self._await_renewal()

    async def _await_renewal(self) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(_RENEWAL_WAIT_S):
                await self._renewed.wait()

    def _moving(self, opened: OpenedProcess, version: str, names: Sequence[str]) -> str:
        moving = (name for name in names if version in self._verdicts.get(_key(opened, name), ()))
        return next(moving, "")


def _key(opened: OpenedProcess, name: str) -> str:
    return f"{opened.process.environment.name}/{name}"


def _now_s() -> float:
    return asyncio.get_running_loop().time()
