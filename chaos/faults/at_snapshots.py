"""Another fault strikes in the instant in which a node saves its snapshot.

strace holds the node process in a call that belongs to that, until the other fault has begun. What
confirms the instant is its record: the call was made, and had not returned.
"""

import contextlib
import random
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

from chaos.faults import disk, power, wounds
from chaos.faults.disk import Syncs
from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.faults.network import Cut
from chaos.faults.processes import Kill
from chaos.runner.site import Need, Site
from molecule.cli.waiting import NotInTime, until

_HELD_US: Final = 60_000_000
_RETURNED: Final = "(DELAYED)"
_CALL: Final = re.compile(r"^\d+ +(\w+\(.*)", re.MULTILINE)
_DOWN_S: Final = (0.2, 2.0)
_CUT_S: Final = 4.0
"""So long that a leader cannot stay it."""
_COMES_WITHIN_S: Final = 20.0
_LOG_OF_STATE: Final = "state.db-wal"


@dataclass(frozen=True, slots=True)
class Moment:
    """An instant of a snapshot, by the call that writes or syncs the log of its database then."""

    name: str
    calls: str
    nth: int = 1
    """The first of those calls that is held."""


_MOMENTS: Final = (
    Moment("a snapshot is half written", "pwrite64", nth=5),
    Moment("a snapshot is written and not synced", "fsync,fdatasync"),
)


@dataclass(slots=True)
class AtMoment:
    """A fault of one node that waits for its instant."""

    kind: str
    nodes: tuple[str, ...]
    unseats: bool
    moment: Moment
    strike: Fault
    _held_in: str = ""

    async def begin(self, site: Site) -> None:
        """Returns when it has struck, or the instant has not come for long."""
        moment = self.moment
        generation = wounds.generation(site.local.node(self.nodes[0]).data)
        change = f"delay_enter={_HELD_US}:when={moment.nth}+"
        tracer = Syncs(self.kind, self.nodes, False, change, _RETURNED, 0.0, calls=moment.calls)
        tracer.paths = (generation.resolve() / _LOG_OF_STATE,)

        async def look() -> str | None:
            return held_in(tracer.recorded(), nth=moment.nth)

        try:
            await tracer.begin(site)
            with contextlib.suppress(NotInTime):
                self._held_in = await until(look, what=moment.name, within_s=_COMES_WITHIN_S)
            if self._held_in:
                await self.strike.begin(site)
        finally:
            await tracer.let_go()

    async def confirm(self, site: Site) -> dict[str, Any]:
        """The node was held in that call, and the other fault shows what it always does."""
        if not self._held_in:
            raise NotConfirmed(f"the instant did not come in which {self.moment.name}")
        evidence = await self.strike.confirm(site)
        return {**evidence, "moment": self.moment.name, "held_in": self._held_in}

    async def end(self, site: Site) -> None:
        """As the other fault is healed."""
        if self._held_in:
            await self.strike.end(site)


def held_in(record: str, *, nth: int) -> str | None:
    """The call that strace holds, if its record shows the `nth` as begun and not returned."""
    calls = _CALL.findall(record)
    return calls[nth - 1] if len(calls) >= nth and _RETURNED not in record else None


_Make = Callable[[random.Random, tuple[str, ...], Aim], Fault]


def _kill(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Kill(nodes, False, round(rng.uniform(*_DOWN_S), 1))


def _isolate(_rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Cut("isolate", nodes, False, (), _CUT_S)


def _kind(name: str, strike: _Make) -> FaultKind:
    def make(rng: random.Random, nodes: tuple[str, ...], aim: Aim) -> Fault:
        return AtMoment(
            name, nodes, aim is Aim.LEADER, rng.choice(_MOMENTS), strike(rng, nodes, aim)
        )

    takes_power = strike is power.power_loss
    return FaultKind(
        name,
        (Aim.LEADER, Aim.BUSY, Aim.IDLE),
        make,
        power.why_not_traced if takes_power else disk.why_not,
        is_long=True,
        needs=frozenset({Need.VOLUMES} if takes_power else ()),
        is_alone=True,
    )


KINDS: Final = (
    _kind("kill_at_snapshot", _kill),
    _kind("power_loss_at_snapshot", power.power_loss),
    _kind("isolate_at_snapshot", _isolate),
)
