"""Make the wall clock of a running node jump or drift, and later correct it.

The evidence is how often the node's processes read the skewed clock, and the offset they saw.
"""

import asyncio
import random
from dataclasses import dataclass
from typing import Any, Final

from chaos.faults.base import Fault, FaultKind, NotConfirmed, VictimRole
from chaos.runner import clocks
from chaos.runner.cluster_under_test import ClusterUnderTest, Requirement
from molecule.cli.client.polling import PollTimeout, poll_until

_CONFIRM_WITHIN_S: Final = 10.0
_SECONDS: Final = (3.0, 8.0)
_HOUR_NS: Final = 3_600 * 10**9
_DAY_NS: Final = 24 * _HOUR_NS
_TENTH_PPM: Final = 100_000
_SKEWS: Final = ((-_HOUR_NS, 0), (_DAY_NS, 0), (0, _TENTH_PPM), (0, -_TENTH_PPM))


@dataclass(slots=True)
class ClockSkew:
    """Skews the wall clock of one node."""

    nodes: tuple[str, ...]
    offset_ns: int
    drift_ppm: int
    seconds: float
    unseats: bool = False
    """A leader with a skewed clock may hand over leadership, but is not required to."""
    kind: str = "clock"
    seen_within_s: float = _CONFIRM_WITHIN_S
    _before: int = 0

    async def begin(self, cluster: ClusterUnderTest) -> None:
        """Apply the offset and the drift."""
        clock = cluster.clocks[self.nodes[0]]
        self._before = clock.read_count()
        clock.skew(offset_ns=self.offset_ns, drift_ppm=self.drift_ppm)

    async def confirm(self, cluster: ClusterUnderTest) -> dict[str, Any]:
        """Confirm that the node read the skewed clock."""
        clock = cluster.clocks[self.nodes[0]]

        async def poll() -> int | None:
            return clock.read_count() - self._before or None

        try:
            await poll_until(poll, what="a process to read the clock", within_s=self.seen_within_s)
        except PollTimeout as error:
            raise NotConfirmed(str(error)) from None
        await asyncio.sleep(self.seconds)
        return {
            "reads": clock.read_count() - self._before,
            "told_off_by_ms": clock.last_offset_ns() // 10**6,
        }

    async def end(self, cluster: ClusterUnderTest) -> None:
        """Reset the clock to the correct time."""
        cluster.clocks[self.nodes[0]].reset()
        await cluster.wait_until_ready(*self.nodes)


def _make_skew(rng: random.Random, nodes: tuple[str, ...], _aim: VictimRole) -> Fault:
    return ClockSkew(nodes, *rng.choice(_SKEWS), rng.choice(_SECONDS))


KINDS: Final = (
    FaultKind(
        "clock",
        (VictimRole.LEADER, VictimRole.BUSY, VictimRole.IDLE),
        _make_skew,
        clocks.unavailable_reason,
        needs=frozenset({Requirement.CLOCKS}),
    ),
)
