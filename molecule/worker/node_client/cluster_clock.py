"""Estimate cluster time from the leader's last report and the local monotonic clock.

Invariant: the time never goes backwards, and the wall clock is never read.
"""

import time
from collections.abc import Callable


class ClusterClock:
    """A cluster time source that is updated by every lease renewal and read by triggers."""

    def __init__(self, monotonic_s: Callable[[], float] = time.monotonic) -> None:
        self._monotonic_s = monotonic_s
        self._leader_ms = 0
        self._updated_at_s = 0.0
        self._latest_ms = 0

    def update(self, cluster_time_ms: int) -> None:
        """Adopt the leader's time.

        If the local clock ran ahead, time pauses until it catches up.
        """
        self.now_ms()
        self._leader_ms = cluster_time_ms
        self._updated_at_s = self._monotonic_s()

    def now_ms(self) -> int:
        """Return cluster time in milliseconds since 1970, or 0 before the first update."""
        if not self._leader_ms:
            return 0
        passed_ms = int((self._monotonic_s() - self._updated_at_s) * 1_000)
        self._latest_ms = max(self._latest_ms, self._leader_ms + passed_ms)
        return self._latest_ms
