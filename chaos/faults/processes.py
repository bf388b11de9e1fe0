"""Kill, stop or freeze node processes, confirmed by the process table."""

import asyncio
import random
import signal
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner.site import Site
from molecule.cli.waiting import NotInTime, until

_SEEN_WITHIN_S: Final = 10.0
_LOOK_S: Final = 0.25
_DOWN_S: Final = (0.2, 4.0)
_FREEZES_S: Final = (0.2, 1.0, 5.0, 8.0)
_LONG_FREEZE_S: Final = 40.0
_FELT_S: Final = 2.0
"""A freeze of at least this long counts, even if the process is killed afterwards."""
_UNSEATS_FROM_S: Final = 3.0
"""A leader that is frozen for this long always loses its leader lease."""
_NODES: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)


@dataclass(slots=True)
class Kill:
    """Sends SIGKILL to every process of some nodes, and restarts the nodes after a delay."""

    nodes: tuple[str, ...]
    unseats: bool
    down_s: float
    kind: str = "kill"
    _killed: dict[str, int] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Kill all processes of the victims."""
        site.down |= set(self.nodes)
        for node in self.nodes:
            self._killed[node] = site.signal(node, signal.SIGKILL)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that processes were running and are now gone, then wait for `down_s`."""
        _check_victims(self._killed)
        for node in self.nodes:
            await site.gone(node)
        await asyncio.sleep(self.down_s)
        return {"processes_killed": sum(self._killed.values()), "down_s": self.down_s}

    async def end(self, site: Site) -> None:
        """Restart the victims."""
        await site.start(*self.nodes)


@dataclass(slots=True)
class Stop:
    """Stops a node gracefully with SIGTERM and restarts it, as in a rolling restart."""

    nodes: tuple[str, ...]
    unseats: bool
    kind: str = "stop"
    _before: dict[str, int] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Stop the victims and wait until they have exited."""
        for node in self.nodes:
            self._before[node] = len(site.members(node))
            await site.stop(node)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that processes were running and are now gone."""
        _check_victims(self._before)
        for node in self.nodes:
            await site.gone(node)
        return {"processes_ended": sum(self._before.values())}

    async def end(self, site: Site) -> None:
        """Restart the victims."""
        await site.start(*self.nodes)


@dataclass(slots=True)
class KillRole:
    """Sends SIGKILL to one process of a node, which the supervisor then replaces."""

    nodes: tuple[str, ...]
    unseats: bool
    role: str
    kind: str
    _pid: int = 0
    _before: frozenset[int] = frozenset()

    async def begin(self, site: Site) -> None:
        """Kill one process with the given role."""
        found = site.members(self.nodes[0], self.role)
        self._before = frozenset(member.pid for member in found)
        if found:
            self._pid = found[0].pid
            site.signal_one(self.nodes[0], self._pid, signal.SIGKILL)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the process is gone and that a new one has started."""

        async def look() -> int | None:
            pids = {member.pid for member in site.members(self.nodes[0], self.role)}
            fresh = pids - self._before
            return min(fresh) if fresh and self._pid not in pids else None

        if not self._pid:
            raise NotConfirmed(f"{self.nodes[0]} had no {self.role} process")
        try:
            another = await until(look, what=f"a replacement {self.role} process", within_s=30.0)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        return {"killed": self._pid, "started": another}

    async def end(self, site: Site) -> None:
        """Wait until the node is ready; its supervisor has replaced the process."""
        await site.ready(*self.nodes)


@dataclass(slots=True)
class Freeze:
    """Sends SIGSTOP to a whole node or to one process role, and SIGCONT after a delay."""

    nodes: tuple[str, ...]
    unseats: bool
    seconds: float
    role: str = ""
    kind: str = "freeze"
    _reached: set[int] = field(default_factory=set)

    async def begin(self, site: Site) -> None:
        """Stop every process, in two passes to catch processes that are just starting."""
        for _ in range(2):
            self._reached |= self._send(site, signal.SIGSTOP)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that every signalled process stays stopped for the duration.

        Processes that exit in the meantime no longer count, because an unresponsive worker is
        killed. If none remains, the last one must have been stopped long enough to have had an
        effect.
        """

        async def look() -> int | None:
            states = self._states(site)
            return len(states) if states and set(states) == {"T"} else None

        try:
            stopped = await until(
                look, what="stopped processes", within_s=_SEEN_WITHIN_S, pause_s=0.01
            )
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        clock = asyncio.get_running_loop().time
        began_s = last_s = clock()
        states = self._states(site)
        while states and (last_s := clock()) - began_s < self.seconds:
            await asyncio.sleep(min(_LOOK_S, self.seconds))
            states = self._states(site)
        stopped_s = round(last_s - began_s, 1)
        is_felt = bool(states) or (bool(self.role) and stopped_s >= min(self.seconds, _FELT_S))
        if set(states) - {"T"} or not is_felt:
            raise NotConfirmed(
                f"processes did not stay stopped: {stopped} were stopped, but the states "
                f"after {stopped_s} s are {states}"
            )
        return {
            "stopped_processes": stopped,
            "until_the_end": len(states),
            "seconds": stopped_s,
        }

    async def end(self, site: Site) -> None:
        """Resume the processes."""
        self._send(site, signal.SIGCONT)
        await site.ready(*self.nodes)

    def _states(self, site: Site) -> list[str]:
        members = [one for node in self.nodes for one in site.members(node, self.role)]
        return [one.state for one in members if one.pid in self._reached]

    def _send(self, site: Site, number: signal.Signals) -> set[int]:
        reached = set()
        for node in self.nodes:
            for member in site.members(node, self.role):
                # A process that has exited in the meantime needs no signal.
                if site.signal_one(node, member.pid, number):
                    reached.add(member.pid)
        return reached


@dataclass(slots=True)
class RollingRestart:
    """Stops and restarts one node after another with SIGTERM, as an upgrade does."""

    nodes: tuple[str, ...]
    unseats: bool = False
    """False because the leader hands over to a node that is restarted later."""
    kind: str = "rolling_restart"
    _before: dict[str, set[int]] = field(default_factory=dict)

    async def begin(self, site: Site) -> None:
        """Restart each node in turn and wait until the last one is ready."""
        for node in self.nodes:
            self._before[node] = {member.pid for member in site.members(node)}
            await site.stop(node)
            await site.start(node)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that all of the original processes were replaced."""
        left = {
            node: sorted(before & {member.pid for member in site.members(node)})
            for node, before in self._before.items()
        }
        if any(left.values()) or not all(self._before.values()):
            raise NotConfirmed(f"not all processes were replaced: {left}")
        return {"processes_replaced": sum(len(before) for before in self._before.values())}

    async def end(self, site: Site) -> None:
        """Start any node that is still stopped."""
        for node in self.nodes:
            if not site.members(node):
                await site.start(node)


def _check_victims(found: dict[str, int]) -> None:
    """Raise `NotConfirmed` if a victim was already down before the fault."""
    if missed := [node for node, count in found.items() if not count]:
        raise NotConfirmed(f"no process was running on {', '.join(missed)}")


def _leads(aim: Aim) -> bool:
    return aim is Aim.LEADER


def _kill(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    return Kill(nodes, unseats=_leads(aim), down_s=round(rng.uniform(*_DOWN_S), 1))


def _freeze(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    seconds = rng.choice(_FREEZES_S)
    return Freeze(nodes, unseats=_leads(aim) and seconds >= _UNSEATS_FROM_S, seconds=seconds)


def _freeze_node_process(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    seconds = rng.choice(_FREEZES_S)
    unseats = _leads(aim) and seconds >= _UNSEATS_FROM_S
    return Freeze(nodes, unseats, seconds, role="node", kind="freeze_node_process")


def _long_freeze(_rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
    return Freeze(nodes, unseats=_leads(aim), seconds=_LONG_FREEZE_S, kind="long_freeze")


KINDS: Final = (
    FaultKind("kill", (*_NODES, Aim.TWO, Aim.ALL), _kill),
    FaultKind("stop", _NODES, lambda _, nodes, aim: Stop(nodes, unseats=_leads(aim))),
    FaultKind(
        "kill_node_process",
        _NODES,
        lambda _, nodes, __: KillRole(nodes, False, "node", "kill_node_process"),
    ),
    FaultKind(
        "kill_worker", _NODES, lambda _, nodes, __: KillRole(nodes, False, "worker", "kill_worker")
    ),
    FaultKind(
        "kill_gateway",
        _NODES,
        lambda _, nodes, __: KillRole(nodes, False, "gateway", "kill_gateway"),
    ),
    FaultKind(
        "rolling_restart", (Aim.ALL,), lambda _, nodes, __: RollingRestart(nodes), is_long=True
    ),
    FaultKind("freeze", (*_NODES, Aim.TWO), _freeze),
    FaultKind("long_freeze", _NODES, _long_freeze, is_long=True),
    FaultKind("freeze_node_process", _NODES, _freeze_node_process, delays_words=True),
    FaultKind(
        "freeze_worker",
        (Aim.BUSY, Aim.LEADER),
        lambda rng, nodes, _: Freeze(
            nodes, False, rng.choice(_FREEZES_S[1:]), role="worker", kind="freeze_worker"
        ),
    ),
)
