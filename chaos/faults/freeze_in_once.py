"""Freeze a worker in a `once` step, after the effect but before it sees the response.

The target passes each request to this fault before responding, and the kernel identifies the
sender.

Invariant: the fault counts only if the worker was seen stopped before the response was sent.
"""

import asyncio
import contextlib
import random
import signal
from dataclasses import dataclass, field
from typing import Any, Final

from aiohttp import web

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.faults.processes import Freeze
from chaos.runner import socket_owners
from chaos.runner.cluster_under_test import ClusterUnderTest
from chaos.runner.socket_owners import SocketOwners
from molecule.cli.client.polling import PollTimeout, poll_until

_HIT_WITHIN_S: Final = 20.0
_STOPS_WITHIN_S: Final = 2.0
_FREEZES_S: Final = (1.0, 5.0, 8.0)
_ONCE: Final = "/plain/"


@dataclass(slots=True)
class FreezeInOnce(Freeze):
    """Sends SIGSTOP to the first worker of a node whose `once` request reaches the target."""

    role: str = "worker"
    kind: str = "freeze_in_once"
    hits_within_s: float = _HIT_WITHIN_S
    _interrupted_step: dict[str, Any] = field(default_factory=dict)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Wait until a worker has been stopped, or until `hits_within_s` has passed."""
        (node,) = self.nodes
        workers = SocketOwners(
            lambda: {one.pid: str(one.pid) for one in cluster.processes(node, self.role)}
        )
        is_over = asyncio.Event()

        async def hold(request: web.Request) -> None:
            if self._signalled or not request.path.startswith(_ONCE) or request.transport is None:
                return
            ends = (request.transport.get_extra_info(end) for end in ("peername", "sockname"))
            pid = workers.owner_of(*ends)
            if pid and cluster.signal_one(node, int(pid), signal.SIGSTOP):
                self._signalled.add(int(pid))
                if await self._wait_until_stopped(cluster) and request.transport is not None:
                    key = request.headers.get("Idempotency-Key", "")
                    self._interrupted_step = {"step": request.match_info["step"], "effect_key": key}
                is_over.set()

        cluster.target.response_hooks.append(hold)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self.hits_within_s):
                    await is_over.wait()
        finally:
            cluster.target.response_hooks.remove(hold)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the worker was stopped while awaiting its response and stays stopped."""
        if not self._interrupted_step:
            raise NotConfirmed(f"no worker of {self.nodes[0]} was stopped during a `once` step")
        return {**await Freeze.confirm(self, cluster), **self._interrupted_step}

    async def _wait_until_stopped(self, cluster: ClusterUnderTest) -> bool:
        async def poll() -> bool | None:
            return self._states(cluster) == ["T"] or None

        try:
            return await poll_until(
                poll, what="the worker to stop", within_s=_STOPS_WITHIN_S, pause_s=0.01
            )
        except PollTimeout:
            return False


def _unavailable_reason() -> str:
    return (
        ""
        if socket_owners.is_supported()
        else "this kernel cannot identify the process that owns a connection"
    )


def _make_freeze_in_once(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return FreezeInOnce(nodes, False, rng.choice(_FREEZES_S))


KINDS: Final = (
    FaultKind(
        "freeze_in_once",
        (VictimRole.BUSY, VictimRole.LEADER),
        _make_freeze_in_once,
        _unavailable_reason,
        is_long=True,
    ),
)
