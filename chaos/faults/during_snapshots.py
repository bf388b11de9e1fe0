"""Inject a fault exactly while a node saves or installs a snapshot, or compacts its log.

strace holds the node process in a system call of that operation until the fault has been injected.
The trace confirms the timing: the call had started but not returned.
"""

import asyncio
import random
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

from chaos.faults import file_damage, fsync_faults, power_loss
from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.faults.fsync_faults import SyncFault
from chaos.faults.partitions import Partition
from chaos.faults.processes import Kill
from chaos.faults.snapshot_scenarios import FillJournal, LaggingNode, Scenario
from chaos.runner.cluster_under_test import ClusterUnderTest, Requirement
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.raft.persistence.journal import segment_name

_HELD_US: Final = 60_000_000
_RETURNED: Final = "(DELAYED)"
_CALL: Final = re.compile(r"^\d+ +(\w+\(.*)", re.MULTILINE)
_ENDED: Final = re.compile(r"\) += -?\d+")
_DOWN_S: Final = (0.2, 2.0)
_CUT_S: Final = 4.0
"""Long enough for an isolated leader to lose its leadership."""
_SENDER_PROBABILITY: Final = 0.4


@dataclass(frozen=True, slots=True)
class InjectionPoint:
    """A point in an operation, identified by a system call on a particular file."""

    name: str
    calls: str
    file: Callable[[Path], Path]
    """Returns the file, given the data directory before the operation starts."""
    nth: int = 1
    """The number of the first matching call to hold."""


def _state_wal(data: Path) -> Path:
    return file_damage.generation(data) / "state.db-wal"


def _next_generation(data: Path) -> Path:
    now = file_damage.generation(data)
    return now.with_name(str(int(now.name) + 1))


def _received_snapshot(data: Path) -> Path:
    return _next_generation(data) / "state.db.filling"


def _segments(data: Path) -> list[Path]:
    return sorted((file_damage.generation(data) / "journal").glob("*.segment"))


def _next_segment(data: Path) -> Path:
    """Return the temporary path of the segment that is created when the spare is used."""
    spare = _segments(data)[-1]
    return spare.with_name(segment_name(int(spare.stem) + 1) + ".new")


_SYNCS: Final = "fsync,fdatasync"
_SAVING: Final = (
    InjectionPoint("a snapshot is half written", "pwrite64", _state_wal, nth=5),
    InjectionPoint("a snapshot is written and not synced", _SYNCS, _state_wal),
)
_INSTALLING: Final = (
    InjectionPoint("a received snapshot is begun", "pwrite64", _received_snapshot),
    InjectionPoint(
        "a received snapshot has its name, and that is not synced", _SYNCS, _next_generation
    ),
    InjectionPoint(
        "a received snapshot is whole and not in use", _SYNCS, lambda at: at / "CURRENT.new"
    ),
    InjectionPoint("a received snapshot is in use, and that is not synced", _SYNCS, lambda at: at),
)
_COMPACTING: Final = (
    InjectionPoint("a new segment is made and not synced", _SYNCS, _next_segment),
    InjectionPoint(
        "the oldest segment is about to be removed", "unlink,unlinkat", lambda at: _segments(at)[0]
    ),
)


@dataclass(slots=True)
class TimedFault:
    """Injects another fault when the first victim reaches an injection point."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    moment: InjectionPoint
    inner_fault: Fault
    scenario: Scenario
    _held_in: str = ""
    _missed: str = ""
    """The timeout message, if the injection point was not reached."""

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Wait for the injection point and inject the fault, or give up after a timeout."""
        try:
            await self.scenario.prepare(cluster)
            await self._wait_and_inject(cluster)
        except PollTimeout as error:
            self._missed = str(error)

    async def _wait_and_inject(self, cluster: ClusterUnderTest) -> None:
        moment, held = self.moment, self.nodes[:1]
        change = f"delay_enter={_HELD_US}:when={moment.nth}+"
        tracer = SyncFault(self.kind, held, False, change, _RETURNED, 0.0, calls=moment.calls)
        tracer.paths = (moment.file(cluster.local.node(held[0]).data.resolve()),)

        async def poll() -> str | None:
            return held_call(tracer.read_trace(), nth=moment.nth)

        try:
            await tracer.begin(cluster)
            await tracer.wait_until_attached()
            async with asyncio.TaskGroup() as group:
                provoking = group.create_task(self.scenario.provoke(cluster))
                try:
                    what = f"the moment when {moment.name}"
                    self._held_in = await poll_until(
                        poll, what=what, within_s=self.scenario.within_s
                    )
                except PollTimeout as error:
                    self._missed = str(error)
                provoking.cancel()
            if self._held_in:
                await self.inner_fault.begin(cluster)
        finally:
            await tracer.detach()

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the node was held in the system call, and confirm the inner fault."""
        if not self._held_in:
            raise NotConfirmed(self._missed)
        evidence = await self.inner_fault.confirm(cluster)
        return {**evidence, "moment": self.moment.name, "held_in": self._held_in}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the inner fault and undo the setup."""
        try:
            if self._held_in:
                await self.inner_fault.end(cluster)
        finally:
            await self.scenario.end(cluster)


@dataclass(slots=True)
class LeaderFault:
    """Injects a fault into whichever node is the leader at injection time."""

    make: Callable[[str], Fault]
    kind: str = ""
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    _fault: Fault | None = None

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Inject the fault into the leader. Raises `PollTimeout` if there is no leader."""
        self._fault = self.make(await cluster.leader())
        await self._fault.begin(cluster)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm the inner fault."""
        if self._fault is None:
            raise NotConfirmed("there was no leader")
        return {**await self._fault.confirm(cluster), "leader": self._fault.nodes[0]}

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Heal the inner fault."""
        if self._fault is not None:
            await self._fault.end(cluster)


def held_call(record: str, *, nth: int) -> str | None:
    """Return the call that strace is holding, from the `nth` call on, or None."""
    calls = _CALL.findall(record)
    # strace counts calls per thread, so skip the calls of other threads that have returned.
    held = [call for call in calls[nth - 1 :] if not _ENDED.search(call)]
    return held[-1] if held and _RETURNED not in record else None


_Nodes = tuple[str, ...]
_Make = Callable[[random.Random, _Nodes, VictimRole], Fault]


def _make_kill(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return Kill(nodes, False, round(rng.uniform(*_DOWN_S), 1))


def _make_isolate(_rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return Partition("isolate", nodes, False, (), _CUT_S)


def _make_during_save(
    name: str, make_fault: _Make, rng: random.Random, nodes: _Nodes, aim: VictimRole
) -> Fault:
    moment = rng.choice(_SAVING)
    return TimedFault(
        name, nodes, aim is VictimRole.LEADER, moment, make_fault(rng, nodes, aim), Scenario()
    )


def _make_during_compaction(
    name: str, make_fault: _Make, rng: random.Random, nodes: _Nodes, aim: VictimRole
) -> Fault:
    """Build a fault during compaction.

    Leadership may change while the journal fills, so the fault never expects an election.
    """
    return TimedFault(
        name, nodes, False, rng.choice(_COMPACTING), make_fault(rng, nodes, aim), FillJournal()
    )


def _make_during_install(
    name: str, make_fault: _Make, rng: random.Random, nodes: _Nodes, aim: VictimRole
) -> Fault:
    """Build a fault on the receiver of a snapshot, or on its sender in mid-transfer."""
    lagging, *others = rng.sample(nodes, len(nodes))
    moment, fault = rng.choice(_INSTALLING), make_fault(rng, (lagging,), aim)
    if rng.random() < _SENDER_PROBABILITY:
        moment, fault = _INSTALLING[0], LeaderFault(lambda leader: make_fault(rng, (leader,), aim))
    return TimedFault(name, (lagging, *others), False, moment, fault, LaggingNode(lagging))


_SINGLE_NODE_ROLES: Final = (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE)
KINDS: Final = tuple(
    FaultKind(
        f"{what}_at_{when}",
        aims,
        partial(make, f"{what}_at_{when}", strike),
        power_loss.tracing_unavailable_reason
        if strike is power_loss.make_power_loss
        else fsync_faults.unavailable_reason,
        is_long=True,
        needs=frozenset({Requirement.VOLUMES} if strike is power_loss.make_power_loss else ()),
        is_exclusive=True,
    )
    for when, make, aims in (
        ("snapshot", _make_during_save, _SINGLE_NODE_ROLES),
        ("install", _make_during_install, (VictimRole.ALL,)),
        ("compaction", _make_during_compaction, _SINGLE_NODE_ROLES),
    )
    for what, strike in (
        ("kill", _make_kill),
        ("power_loss", power_loss.make_power_loss),
        ("isolate", _make_isolate),
    )
)
