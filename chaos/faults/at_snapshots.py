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

from chaos.faults import disk, power, wounds
from chaos.faults.disk import Syncs
from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.faults.network import Cut
from chaos.faults.occasions import Filled, LeftBehind, Occasion
from chaos.faults.processes import Kill
from chaos.runner.site import Need, Site
from molecule.cli.waiting import NotInTime, until
from molecule.raft.journal import segment_name

_HELD_US: Final = 60_000_000
_RETURNED: Final = "(DELAYED)"
_CALL: Final = re.compile(r"^\d+ +(\w+\(.*)", re.MULTILINE)
_ENDED: Final = re.compile(r"\) += -?\d+")
_DOWN_S: Final = (0.2, 2.0)
_CUT_S: Final = 4.0
"""Long enough for an isolated leader to lose its leadership."""
_SENDERS: Final = 0.4


@dataclass(frozen=True, slots=True)
class Moment:
    """A point in an operation, identified by a system call on a particular file."""

    name: str
    calls: str
    file: Callable[[Path], Path]
    """Returns the file, given the data directory before the operation starts."""
    nth: int = 1
    """The number of the first matching call to hold."""


def _log_of_state(data: Path) -> Path:
    return wounds.generation(data) / "state.db-wal"


def _next_generation(data: Path) -> Path:
    now = wounds.generation(data)
    return now.with_name(str(int(now.name) + 1))


def _received(data: Path) -> Path:
    return _next_generation(data) / "state.db.filling"


def _segments(data: Path) -> list[Path]:
    return sorted((wounds.generation(data) / "journal").glob("*.segment"))


def _next_segment(data: Path) -> Path:
    """Return the temporary path of the segment that is created when the spare is used."""
    spare = _segments(data)[-1]
    return spare.with_name(segment_name(int(spare.stem) + 1) + ".new")


_SYNCS: Final = "fsync,fdatasync"
_SAVING: Final = (
    Moment("a snapshot is half written", "pwrite64", _log_of_state, nth=5),
    Moment("a snapshot is written and not synced", _SYNCS, _log_of_state),
)
_INSTALLING: Final = (
    Moment("a received snapshot is begun", "pwrite64", _received),
    Moment("a received snapshot has its name, and that is not synced", _SYNCS, _next_generation),
    Moment("a received snapshot is whole and not in use", _SYNCS, lambda at: at / "CURRENT.new"),
    Moment("a received snapshot is in use, and that is not synced", _SYNCS, lambda at: at),
)
_COMPACTING: Final = (
    Moment("a new segment is made and not synced", _SYNCS, _next_segment),
    Moment(
        "the oldest segment is about to be removed", "unlink,unlinkat", lambda at: _segments(at)[0]
    ),
)


@dataclass(slots=True)
class AtMoment:
    """Injects another fault when the first victim reaches an injection point."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    moment: Moment
    strike: Fault
    occasion: Occasion
    _held_in: str = ""
    _missed: str = ""
    """The timeout message, if the injection point was not reached."""

    async def begin(self, site: Site) -> None:
        """Wait for the injection point and inject the fault, or give up after a timeout."""
        try:
            await self.occasion.prepare(site)
            await self._wait_and_strike(site)
        except NotInTime as error:
            self._missed = str(error)

    async def _wait_and_strike(self, site: Site) -> None:
        moment, held = self.moment, self.nodes[:1]
        change = f"delay_enter={_HELD_US}:when={moment.nth}+"
        tracer = Syncs(self.kind, held, False, change, _RETURNED, 0.0, calls=moment.calls)
        tracer.paths = (moment.file(site.local.node(held[0]).data.resolve()),)

        async def look() -> str | None:
            return held_in(tracer.recorded(), nth=moment.nth)

        try:
            await tracer.begin(site)
            await tracer.attached()
            async with asyncio.TaskGroup() as group:
                bringing = group.create_task(self.occasion.bring_about(site))
                try:
                    what = f"the moment when {moment.name}"
                    self._held_in = await until(look, what=what, within_s=self.occasion.within_s)
                except NotInTime as error:
                    self._missed = str(error)
                bringing.cancel()
            if self._held_in:
                await self.strike.begin(site)
        finally:
            await tracer.let_go()

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the node was held in the system call, and confirm the inner fault."""
        if not self._held_in:
            raise NotConfirmed(self._missed)
        evidence = await self.strike.confirm(site)
        return {**evidence, "moment": self.moment.name, "held_in": self._held_in}

    async def end(self, site: Site) -> None:
        """Heal the inner fault and undo the setup."""
        try:
            if self._held_in:
                await self.strike.end(site)
        finally:
            await self.occasion.end(site)


@dataclass(slots=True)
class OfLeader:
    """Injects a fault into whichever node is the leader at injection time."""

    make: Callable[[str], Fault]
    kind: str = ""
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    _made: Fault | None = None

    async def begin(self, site: Site) -> None:
        """Inject the fault into the leader. Raises `NotInTime` if there is no leader."""
        self._made = self.make(await site.leader())
        await self._made.begin(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm the inner fault."""
        if self._made is None:
            raise NotConfirmed("there was no leader")
        return {**await self._made.confirm(site), "leader": self._made.nodes[0]}

    async def end(self, site: Site) -> None:
        """Heal the inner fault."""
        if self._made is not None:
            await self._made.end(site)


def held_in(record: str, *, nth: int) -> str | None:
    """Return the call that strace is holding, from the `nth` call on, or None."""
    calls = _CALL.findall(record)
    # strace counts calls per thread, so skip the calls of other threads that have returned.
    held = [call for call in calls[nth - 1 :] if not _ENDED.search(call)]
    return held[-1] if held and _RETURNED not in record else None


_Nodes = tuple[str, ...]
_Make = Callable[[random.Random, _Nodes, Aim], Fault]


def _kill(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Kill(nodes, False, round(rng.uniform(*_DOWN_S), 1))


def _isolate(_rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Cut("isolate", nodes, False, (), _CUT_S)


def _saving(name: str, strike: _Make, rng: random.Random, nodes: _Nodes, aim: Aim) -> Fault:
    moment = rng.choice(_SAVING)
    return AtMoment(name, nodes, aim is Aim.LEADER, moment, strike(rng, nodes, aim), Occasion())


def _compacting(name: str, strike: _Make, rng: random.Random, nodes: _Nodes, aim: Aim) -> Fault:
    """Build a fault during compaction.

    Leadership may change while the journal fills, so the fault never expects an election.
    """
    return AtMoment(name, nodes, False, rng.choice(_COMPACTING), strike(rng, nodes, aim), Filled())


def _installing(name: str, strike: _Make, rng: random.Random, nodes: _Nodes, aim: Aim) -> Fault:
    """Build a fault on the receiver of a snapshot, or on its sender in mid-transfer."""
    behind, *others = rng.sample(nodes, len(nodes))
    moment, struck = rng.choice(_INSTALLING), strike(rng, (behind,), aim)
    if rng.random() < _SENDERS:
        moment, struck = _INSTALLING[0], OfLeader(lambda leader: strike(rng, (leader,), aim))
    return AtMoment(name, (behind, *others), False, moment, struck, LeftBehind(behind))


_ONE: Final = (Aim.LEADER, Aim.BUSY, Aim.IDLE)
KINDS: Final = tuple(
    FaultKind(
        f"{what}_at_{when}",
        aims,
        partial(make, f"{what}_at_{when}", strike),
        power.why_not_traced if strike is power.power_loss else disk.why_not,
        is_long=True,
        needs=frozenset({Need.VOLUMES} if strike is power.power_loss else ()),
        is_alone=True,
    )
    for when, make, aims in (
        ("snapshot", _saving, _ONE),
        ("install", _installing, (Aim.ALL,)),
        ("compaction", _compacting, _ONE),
    )
    for what, strike in (("kill", _kill), ("power_loss", power.power_loss), ("isolate", _isolate))
)
