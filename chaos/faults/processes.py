"""Kill, stop or freeze node processes, confirmed by the process table."""

import asyncio
import random
import signal
from dataclasses import dataclass, field
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.cli.client.polling import PollTimeout, poll_until

_CONFIRM_WITHIN_S: Final = 10.0
_POLL_S: Final = 0.25
_DOWN_S: Final = (0.2, 4.0)
_FREEZES_S: Final = (0.2, 1.0, 5.0, 8.0)
_LONG_FREEZE_S: Final = 40.0
_EFFECTIVE_FREEZE_S: Final = 2.0
"""A freeze of at least this long counts, even if the process is killed afterwards."""
_UNSEATS_FROM_S: Final = 3.0
"""A leader that is frozen for this long always loses its leader lease."""
_NODES: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)


@dataclass(slots=True)
class Kill:
    """Sends SIGKILL to every process of some nodes, and restarts the nodes after a delay."""

    nodes: tuple[str, ...]
    unseats: bool
    down_s: float
    kind: str = "kill"
    _killed: dict[str, int] = field(default_factory=dict)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Kill all processes of the victims."""
        cluster.down |= set(self.nodes)
        for node in self.nodes:
            self._killed[node] = cluster.signal(node, signal.SIGKILL)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that processes were running and are now gone, then wait for `down_s`."""
        _check_victims(self._killed)
        for node in self.nodes:
            await cluster.wait_until_exited(node)
        await asyncio.sleep(self.down_s)
        return {"processes_killed": sum(self._killed.values()), "down_s": self.down_s}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restart the victims."""
        await cluster.start(*self.nodes)


@dataclass(slots=True)
class Stop:
    """Stops a node gracefully with SIGTERM and restarts it, as in a rolling restart."""

    nodes: tuple[str, ...]
    unseats: bool
    kind: str = "stop"
    _before: dict[str, int] = field(default_factory=dict)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Stop the victims and wait until they have exited."""
        for node in self.nodes:
            self._before[node] = len(cluster.processes(node))
            await cluster.stop(node)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that processes were running and are now gone."""
        _check_victims(self._before)
        for node in self.nodes:
            await cluster.wait_until_exited(node)
        return {"processes_ended": sum(self._before.values())}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Restart the victims."""
        await cluster.start(*self.nodes)


@dataclass(slots=True)
class KillRole:
    """Sends SIGKILL to one process of a node, which the supervisor then replaces."""

    nodes: tuple[str, ...]
    unseats: bool
    role: str
    kind: str
    _pid: int = 0
    _before: frozenset[int] = frozenset()

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Kill one process with the given role."""
        candidates = cluster.processes(self.nodes[0], self.role)
        self._before = frozenset(member.pid for member in candidates)
        if candidates:
            self._pid = candidates[0].pid
            cluster.signal_one(self.nodes[0], self._pid, signal.SIGKILL)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the process is gone and that a new one has started."""

        async def poll() -> int | None:
            pids = {member.pid for member in cluster.processes(self.nodes[0], self.role)}
            fresh = pids - self._before
            return min(fresh) if fresh and self._pid not in pids else None

        if not self._pid:
            raise NotConfirmed(f"{self.nodes[0]} had no {self.role} process")
        try:
            replacement = await poll_until(
                poll, what=f"a replacement {self.role} process", within_s=30.0
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        return {"killed": self._pid, "started": replacement}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Wait until the node is ready; its supervisor has replaced the process."""
        await cluster.wait_until_ready(*self.nodes)


@dataclass(slots=True)
class Freeze:
    """Sends SIGSTOP to a whole node or to one process role, and SIGCONT after a delay."""

    nodes: tuple[str, ...]
    unseats: bool
    seconds: float
    role: str = ""
    kind: str = "freeze"
    _signalled: set[int] = field(default_factory=set)

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Stop every process, in two passes to catch processes that are just starting."""
        for _ in range(2):
            self._signalled |= self._send(cluster, signal.SIGSTOP)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that every signalled process stays stopped for the duration.

        Processes that exit in the meantime no longer count, because an unresponsive worker is
        killed. If none remains, the last one must have been stopped long enough to have had an
        effect.
        """

        async def poll() -> int | None:
            states = self._states(cluster)
            return len(states) if states and set(states) == {"T"} else None

        try:
            stopped = await poll_until(
                poll, what="stopped processes", within_s=_CONFIRM_WITHIN_S, pause_s=0.01
            )
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        clock = asyncio.get_running_loop().time
        began_s = last_s = clock()
        states = self._states(cluster)
        while states and (last_s := clock()) - began_s < self.seconds:
            await asyncio.sleep(min(_POLL_S, self.seconds))
            states = self._states(cluster)
        stopped_s = round(last_s - began_s, 1)
        had_effect = bool(states) or (
            bool(self.role) and stopped_s >= min(self.seconds, _EFFECTIVE_FREEZE_S)
        )
        if set(states) - {"T"} or not had_effect:
            raise NotConfirmed(
                f"processes did not stay stopped: {stopped} were stopped, but the states "
                f"after {stopped_s} s are {states}"
            )
        return {
            "stopped_processes": stopped,
            "until_the_end": len(states),
            "seconds": stopped_s,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Resume the processes."""
        self._send(cluster, signal.SIGCONT)
        await cluster.wait_until_ready(*self.nodes)

    def _states(self, cluster: ClusterUnderTest) -> list[str]:
        members = [one for node in self.nodes for one in cluster.processes(node, self.role)]
        return [one.state for one in members if one.pid in self._signalled]

    def _send(self, cluster: ClusterUnderTest, number: signal.Signals) -> set[int]:
        reached = set()
        for node in self.nodes:
            for member in cluster.processes(node, self.role):
                # A process that has exited in the meantime needs no signal.
                if cluster.signal_one(node, member.pid, number):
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

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Restart each node in turn and wait until the last one is ready."""
        for node in self.nodes:
            self._before[node] = {member.pid for member in cluster.processes(node)}
            await cluster.stop(node)
            await cluster.start(node)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that all of the original processes were replaced."""
        left = {
            node: sorted(before & {member.pid for member in cluster.processes(node)})
            for node, before in self._before.items()
        }
        if any(left.values()) or not all(self._before.values()):
            raise NotConfirmed(f"not all processes were replaced: {left}")
        return {"processes_replaced": sum(len(before) for before in self._before.values())}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Start any node that is still stopped."""
        for node in self.nodes:
            if not cluster.processes(node):
                await cluster.start(node)


def _check_victims(process_counts: dict[str, int]) -> None:
    """Raise `NotConfirmed` if a victim was already down before the fault."""
    if missed := [node for node, count in process_counts.items() if not count]:
        raise NotConfirmed(f"no process was running on {', '.join(missed)}")


def _targets_leader(aim: VictimRole) -> bool:
    return aim is VictimRole.LEADER


def _make_kill(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    return Kill(nodes, unseats=_targets_leader(aim), down_s=round(rng.uniform(*_DOWN_S), 1))


def _make_freeze(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    seconds = rng.choice(_FREEZES_S)
    return Freeze(
        nodes, unseats=_targets_leader(aim) and seconds >= _UNSEATS_FROM_S, seconds=seconds
    )


def _make_freeze_node_process(rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    seconds = rng.choice(_FREEZES_S)
    unseats = _targets_leader(aim) and seconds >= _UNSEATS_FROM_S
    return Freeze(nodes, unseats, seconds, role="node", kind="freeze_node_process")


def _make_long_freeze(_rng: random.Random, nodes: tuple[str, ...], aim: VictimRole) -> Fault:
    return Freeze(nodes, unseats=_targets_leader(aim), seconds=_LONG_FREEZE_S, kind="long_freeze")


KINDS: Final = (
    FaultKind("kill", (*_NODES, VictimRole.TWO, VictimRole.ALL), _make_kill),
    FaultKind("stop", _NODES, lambda _, nodes, aim: Stop(nodes, unseats=_targets_leader(aim))),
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
        "rolling_restart",
        (VictimRole.ALL,),
        lambda _, nodes, __: RollingRestart(nodes),
        is_long=True,
    ),
    FaultKind("freeze", (*_NODES, VictimRole.TWO), _make_freeze),
    FaultKind("long_freeze", _NODES, _make_long_freeze, is_long=True),
    FaultKind("freeze_node_process", _NODES, _make_freeze_node_process, delays_words=True),
    FaultKind(
        "freeze_worker",
        (VictimRole.BUSY, VictimRole.LEADER),
        lambda rng, nodes, _: Freeze(
            nodes, False, rng.choice(_FREEZES_S[1:]), role="worker", kind="freeze_worker"
        ),
    ),
)
