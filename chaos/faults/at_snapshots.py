"""Another fault strikes just as a node saves or installs a snapshot, or compacts.

strace holds the node process in a call that belongs to that, until the other fault has begun. What
confirms the instant is its record: the call was made, and had not returned.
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
"""So long that a leader cannot stay it."""
_SENDERS: Final = 0.4


@dataclass(frozen=True, slots=True)
class Moment:
    """An instant, by the call that is made then on a file."""

    name: str
    calls: str
    file: Callable[[Path], Path]
    """By the data folder, as it is before."""
    nth: int = 1
    """The first of those calls that is held."""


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
    """While it is made: that is when the spare one comes into use."""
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
    """A fault that waits for an instant of the first of its nodes."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    moment: Moment
    strike: Fault
    occasion: Occasion
    _held_in: str = ""
    _missed: str = ""
    """What did not come in time."""

    async def begin(self, site: Site) -> None:
        """Returns when it has struck, or the instant has not come for long."""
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
                    what = f"the instant in which {moment.name}"
                    self._held_in = await until(look, what=what, within_s=self.occasion.within_s)
                except NotInTime as error:
                    self._missed = str(error)
                bringing.cancel()
            if self._held_in:
                await self.strike.begin(site)
        finally:
            await tracer.let_go()

    async def confirm(self, site: Site) -> dict[str, Any]:
        """The node was held in that call, and the other fault shows what it always does."""
        if not self._held_in:
            raise NotConfirmed(self._missed)
        evidence = await self.strike.confirm(site)
        return {**evidence, "moment": self.moment.name, "held_in": self._held_in}

    async def end(self, site: Site) -> None:
        """As the other fault is healed."""
        try:
            if self._held_in:
                await self.strike.end(site)
        finally:
            await self.occasion.end(site)


@dataclass(slots=True)
class OfLeader:
    """A fault of whoever leads when it begins."""

    make: Callable[[str], Fault]
    kind: str = ""
    nodes: tuple[str, ...] = ()
    unseats: bool = False
    _made: Fault | None = None

    async def begin(self, site: Site) -> None:
        """Raises `NotInTime` when nobody leads."""
        self._made = self.make(await site.leader())
        await self._made.begin(site)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """As that fault is."""
        if self._made is None:
            raise NotConfirmed("nobody led")
        return {**await self._made.confirm(site), "leader": self._made.nodes[0]}

    async def end(self, site: Site) -> None:
        """The same."""
        if self._made is not None:
            await self._made.end(site)


def held_in(record: str, *, nth: int) -> str | None:
    """The call that strace holds, if its record shows the `nth` as begun and not returned."""
    calls = _CALL.findall(record)
    # strace counts for each thread by itself: calls of others have returned, and are passed over.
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
    """Who led when the filling began may not lead at its end: nobody is called unseated."""
    return AtMoment(name, nodes, False, rng.choice(_COMPACTING), strike(rng, nodes, aim), Filled())


def _installing(name: str, strike: _Make, rng: random.Random, nodes: _Nodes, aim: Aim) -> Fault:
    """All nodes feel it. The receiver is struck; or the sender, before it has sent all."""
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
