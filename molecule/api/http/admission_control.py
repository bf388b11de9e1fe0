"""Shed new submissions while this gateway has a standing queue of unanswered ones.

Under overload, accepting more only moves CPU time from finishing work to queueing it. A limit on
concurrent submissions alone would also reject harmless bursts, and callers that wait for slow
processes. The limit therefore applies only once it has been reached for a while, and only if the
node process confirms that work is queueing. See CAP-1 in docs/execution-contract.md.
"""

from typing import Final

_BURST_S: Final = 0.5
"""How long the limit may be exceeded before submissions are rejected. After an equally long time
below the limit, another burst is allowed.
"""
_CONFIRMED_S: Final = 0.25
"""How long the gateway rejects submissions on its own after the node process has rejected one."""


class AdmissionControl:
    """Counts a gateway's unanswered submission requests. The caller supplies the time."""

    def __init__(self, limit: int) -> None:
        self.limit: Final = limit
        self._in_flight = 0
        self._first_full_s = self._last_full_s = self._confirmed_s = float("-inf")

    def admit(self, now_s: float) -> bool:
        """Count a request until `release`, or return False if it exceeds the limit."""
        if self._has_standing_queue(now_s):
            return False
        self._in_flight += 1
        return True

    def release(self) -> None:
        """Stop counting an admitted request, because it was answered or abandoned."""
        self._in_flight -= 1

    def confirm(self, now_s: float) -> None:
        """Record that the node process rejected a request that exceeded the limit."""
        self._confirmed_s = now_s

    def is_shedding(self, now_s: float) -> bool:
        """Return whether a new submission can be rejected without asking the node process."""
        return now_s - self._confirmed_s < _CONFIRMED_S and self._has_standing_queue(now_s)

    def _has_standing_queue(self, now_s: float) -> bool:
        if self._in_flight < self.limit:
            return False
        if now_s - self._last_full_s > _BURST_S:
            self._first_full_s = now_s
        self._last_full_s = now_s
        return now_s - self._first_full_s >= _BURST_S
