"""Provide the clocks of a node process: a monotonic clock for leases, and cluster time.

Pure code never reads a clock. The I/O code in this package reads these clocks and passes the times
as arguments.
"""

import time
from collections.abc import Callable, Collection
from typing import Final

from molecule.model.runtime.clock_slew import SLEW_DIVISOR

_JUMP_WINDOW_US: Final = 1_000_000
"""How long cluster time may still jump after a majority of voters have first reported their clocks.
The delay lets the remaining voters' clocks count too.
"""
_FRESH_US: Final = 5_000_000


def boottime_us() -> int:
    """Return CLOCK_BOOTTIME in microseconds; it runs during suspend and all processes share it."""
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


def wall_ms() -> int:
    """Return this machine's wall clock in milliseconds since 1970. The value may jump."""
    return time.time_ns() // 1_000_000


def skewed_wall_clock(offset_ms: int) -> Callable[[], int]:
    """Return a wall clock that is skewed by `offset_ms`, for testing clock skew."""
    return lambda: wall_ms() + offset_ms


class ClusterClock:
    """The cluster time that the leader writes into log entries.

    Cluster time never goes back, and runs 0.5 to 1.5 times as fast as the local monotonic clock. It
    slews towards the median of the voters' wall clocks, that is, the time that a majority has
    reached. Waits before `verify`, deadlines and dedup windows are measured in cluster time, so a
    newly elected leader with a wrong wall clock must not end them early.

    Only a leader that never heard from its predecessor may jump to the majority's time, because no
    monotonic clock knows how long a full cluster outage lasted.
    """

    def __init__(
        self,
        voters: Collection[str],
        *,
        now_us: Callable[[], int] = boottime_us,
        wall: Callable[[], int] = wall_ms,
    ) -> None:
        self._voters = frozenset(voters)
        self._now_us = now_us
        self._wall = wall
        self._ahead_us: dict[str, tuple[int, int]] = {}
        """For each voter, its wall clock minus the local monotonic clock, and when that was
        reported.
        """
        # Timestamps before the first claim have no effect, because the state keeps its latest time.
        self._base_us = 0
        self._at_us = now_us()
        self._gap_us = 0
        """The median of the voters' clocks minus cluster time, as of `_at_us`."""
        self._set_forward_us = 0
        self._jumps_until_us: int | None = 0
        """Cluster time may jump to the majority's time until then. None until a majority has
        reported.
        """
        self._leader_time: tuple[int, int] | None = None
        """The latest cluster time received from a leader, and when it arrived."""
        self._leader_jump_us = 0
        """The part of `_leader_time` that came from a jump that no log entry has recorded."""
        self._pending_jump_us = 0
        """The previous leader's unrecorded jump, which this leader has yet to repeat."""

    def set_voters(self, voters: Collection[str]) -> None:
        """Replace the set of voters and forget the clocks of removed voters."""
        self._voters = frozenset(voters)
        for removed in [node for node in self._ahead_us if node not in self._voters]:
            del self._ahead_us[removed]

    def observe_leader_time(
        self, cluster_time_ms: int, *, at_us: int, set_forward_ms: int = 0
    ) -> None:
        """Record the cluster time from a leader's message that arrived at `at_us`.

        `set_forward_ms` is the part of that time that came from a jump not yet recorded in the log.
        """
        if self._leader_time is None or cluster_time_ms * 1000 > self._leader_time[0]:
            self._leader_time = (cluster_time_ms * 1000, at_us)
            self._leader_jump_us = set_forward_ms * 1000

    def since_leader_time_ms(self) -> int:
        """Return the time since a leader last sent the cluster time, or 0 if none ever has."""
        return (
            (self._now_us() - self._leader_time[1]) // 1000 if self._leader_time is not None else 0
        )

    def reset(self) -> None:
        """Reset the clock when this node stops leading, so that its timestamps have no effect.

        If this node is elected again, it may propose entries before its leadership claim restarts
        the clock. Without the reset, their timestamps would rely on this node's clock alone since
        it last led, perhaps a month ago.
        """
        self._base_us = 0
        self._at_us = self._now_us()
        self._gap_us = 0
        self._set_forward_us = self._pending_jump_us = 0

    def claim(self, *, state_ms: int) -> None:
        """Start the clock when this node becomes leader. `state_ms` is the state's latest time."""
        self._at_us = self._now_us()
        self._gap_us = 0
        self._set_forward_us = 0
        self._ahead_us.clear()
        if self._leader_time is None:
            self._base_us = (state_ms or self._wall()) * 1000
            self._jumps_until_us = None
        else:
            leader_time_us, at_us = self._leader_time
            leader_time_us += self._at_us - at_us
            # An unrecorded jump would look like elapsed time and end waits on in-doubt effects
            # early. Repeat the jump after the claim, when log entries can record it.
            self._base_us = max(state_ms * 1000, leader_time_us - self._leader_jump_us)
            self._pending_jump_us = max(0, leader_time_us - self._base_us)
            self._jumps_until_us = 0

    def observe_wall_clock(self, node: str, *, wall_clock_ms: int, at_us: int) -> None:
        """Record a node's wall clock from a message that arrived at `at_us`."""
        self._base_us += self._pending_jump_us
        self._set_forward_us += self._pending_jump_us
        self._pending_jump_us = 0
        if node not in self._voters:
            return
        self._ahead_us[node] = (wall_clock_ms * 1000 - at_us, at_us)
        median_us = self._median_us()
        if median_us is None:
            return
        now_us = self._now_us()
        if self._jumps_until_us is None:
            self._jumps_until_us = now_us + _JUMP_WINDOW_US
        current_us = self._cluster_time_us(now_us)
        agreed_us = median_us + now_us
        if now_us < self._jumps_until_us and current_us < agreed_us:
            self._set_forward_us += agreed_us - current_us
            current_us = agreed_us
        self._base_us, self._at_us = current_us, now_us
        self._gap_us = agreed_us - current_us

    def offsets_ms(self) -> dict[str, int]:
        """Return how far each voter's clock is from the median, or {} without a majority.

        Only voters that reported recently are listed. If some voters have not reported, the median
        is only known to lie within a range. Offsets are measured from the nearest point of that
        range, so they are never overstated.
        """
        since_us = self._now_us() - _FRESH_US
        return {
            node: offset_ms
            for node, (ahead_us, at_us) in self._ahead_us.items()
            if at_us >= since_us and (offset_ms := self._offset_ms(ahead_us)) is not None
        }

    def offset_ms(self, *, wall_clock_ms: int, at_us: int) -> int | None:
        """Return the offset, as in `offsets_ms`, of any node's clock that was read at `at_us`."""
        return self._offset_ms(wall_clock_ms * 1000 - at_us)

    def _offset_ms(self, ahead_us: int) -> int | None:
        least_us, most_us = self._median_us(), self._median_us(at_most=True)
        if least_us is None or most_us is None:
            return None
        return (ahead_us - max(least_us, min(ahead_us, most_us))) // 1000

    def now_ms(self) -> int:
        """Return the timestamp for a new log entry. It never decreases within one leadership."""
        return self._cluster_time_us(self._now_us()) // 1000

    def set_forward_ms(self) -> int:
        """Return how far cluster time has jumped forward in this leadership.

        Each log entry records this total.
        """
        return -(-self._set_forward_us // 1000)

    def _median_us(self, *, at_most: bool = False) -> int | None:
        """Return the lower or upper bound of the median clock, or None without a majority."""
        ahead_us = (ahead_us for ahead_us, _ in self._ahead_us.values())
        ordered_us = sorted(ahead_us, reverse=not at_most)
        majority = len(self._voters) // 2 + 1
        return ordered_us[majority - 1] if len(ordered_us) >= majority else None

    def _cluster_time_us(self, now_us: int) -> int:
        elapsed_us = now_us - self._at_us
        most_us = elapsed_us // SLEW_DIVISOR
        return self._base_us + elapsed_us + max(-most_us, min(self._gap_us, most_us))
