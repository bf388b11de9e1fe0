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

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.faults.processes import Freeze
from chaos.runner import senders
from chaos.runner.senders import Senders
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until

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
    _inside: dict[str, Any] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Wait until a worker has been stopped, or until `hits_within_s` has passed."""
        (node,) = self.nodes
        workers = Senders(lambda: {one.pid: str(one.pid) for one in site.members(node, self.role)})
        is_over = asyncio.Event()

        async def hold(request: web.Request) -> None:
            if self._reached or not request.path.startswith(_ONCE) or request.transport is None:
                return
            ends = (request.transport.get_extra_info(end) for end in ("peername", "sockname"))
            pid = workers.name(*ends)
            if pid and site.signal_one(node, int(pid), signal.SIGSTOP):
                self._reached.add(int(pid))
                if await self._stops(site) and request.transport is not None:
                    key = request.headers.get("Idempotency-Key", "")
                    self._inside = {"step": request.match_info["step"], "effect_key": key}
                is_over.set()

        site.target.holders.append(hold)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self.hits_within_s):
                    await is_over.wait()
        finally:
            site.target.holders.remove(hold)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the worker was stopped while awaiting its response and stays stopped."""
        if not self._inside:
            raise NotConfirmed(f"no worker of {self.nodes[0]} was stopped during a `once` step")
        return {**await Freeze.confirm(self, site), **self._inside}

    async def _stops(self, site: Site) -> bool:
        async def look() -> bool | None:
            return self._states(site) == ["T"] or None

        try:
            return await until(
                look, what="the worker to stop", within_s=_STOPS_WITHIN_S, pause_s=0.01
            )
        except NotInTime:
            return False


def _why_not() -> str:
    return (
        ""
        if senders.can_tell()
        else "this kernel cannot identify the process that owns a connection"
    )


def _in_once(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return FreezeInOnce(nodes, False, rng.choice(_FREEZES_S))


KINDS: Final = (
    FaultKind("freeze_in_once", (Aim.BUSY, Aim.LEADER), _in_once, _why_not, is_long=True),
)
