"""Make the wall clock of a running node jump or drift, and later correct it.

The evidence is how often the node's processes read the skewed clock, and the offset they saw.
"""

import asyncio
import random
from dataclasses import dataclass
from typing import Any, Final

from chaos.faults.fault import Aim, Fault, FaultKind, NotConfirmed
from chaos.runner import clocks
from chaos.runner.site import Need, Site
from molecule.cli.waiting import NotInTime, until

_SEEN_WITHIN_S: Final = 10.0
_SECONDS: Final = (3.0, 8.0)
_HOUR_NS: Final = 3_600 * 10**9
_DAY_NS: Final = 24 * _HOUR_NS
_TENTH_PPM: Final = 100_000
_MOVES: Final = ((-_HOUR_NS, 0), (_DAY_NS, 0), (0, _TENTH_PPM), (0, -_TENTH_PPM))


@dataclass(slots=True)
class Moved:
    """Skews the wall clock of one node."""

    nodes: tuple[str, ...]
    offset_ns: int
    drift_ppm: int
    seconds: float
    unseats: bool = False
    """A leader with a skewed clock may hand over leadership, but is not required to."""
    kind: str = "clock"
    seen_within_s: float = _SEEN_WITHIN_S
    _before: int = 0

    async def begin(self, site: Site) -> None:
        """Apply the offset and the drift."""
        clock = site.clocks[self.nodes[0]]
        self._before = clock.reads()
        clock.move(offset_ns=self.offset_ns, drift_ppm=self.drift_ppm)

    async def confirm(self, site: Site) -> dict[str, Any]:
        """Confirm that the node read the skewed clock."""
        clock = site.clocks[self.nodes[0]]

        async def look() -> int | None:
            return clock.reads() - self._before or None

        try:
            await until(look, what="a process to read the clock", within_s=self.seen_within_s)
        except NotInTime as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        return {
            "reads": clock.reads() - self._before,
            "told_off_by_ms": clock.told_off_by_ns() // 10**6,
        }

    async def end(self, site: Site) -> None:
        """Reset the clock to the correct time."""
        site.clocks[self.nodes[0]].right()
        await site.ready(*self.nodes)


def _moved(rng: random.Random, nodes: tuple[str, ...], _aim: Aim) -> Fault:
    return Moved(nodes, *rng.choice(_MOVES), rng.choice(_SECONDS))


KINDS: Final = (
    FaultKind(
        "clock",
        (Aim.LEADER, Aim.BUSY, Aim.IDLE),
        _moved,
        clocks.why_not,
        needs=frozenset({Need.CLOCKS}),
    ),
)
