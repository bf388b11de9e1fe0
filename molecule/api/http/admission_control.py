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
_PROBE_EVERY_S: Final = 0.25
"""How often a gateway that rejects submissions on its own lets the node process decide one."""


class AdmissionControl:
    """Counts a gateway's unanswered submission requests. The caller supplies the time."""

    def __init__(self, limit: int) -> None:
        self.limit: Final = limit
        self._in_flight = 0
        self._first_full_s = self._last_full_s = self._probed_s = float("-inf")
        self.is_confirmed = False
        """Whether the node process rejected the latest request that exceeded the limit."""

    def admit(self, now_s: float) -> bool:
        """Count a request until `release`, or return False if it exceeds the limit."""
        if self._has_standing_queue(now_s):
            return False
        self._in_flight += 1
        return True

    def release(self) -> None:
        """Stop counting an admitted request, because it was answered or abandoned."""
        self._in_flight -= 1

    def is_shedding(self, now_s: float) -> bool:
        """Return whether a new submission can be rejected without asking the node process."""
        if not self.is_confirmed or not self._has_standing_queue(now_s):
            return False
        if now_s - self._probed_s < _PROBE_EVERY_S:
            return True
        self._probed_s = now_s
        return False

    def _has_standing_queue(self, now_s: float) -> bool:
        if self._in_flight < self.limit:
            return False
        if now_s - self._last_full_s > _BURST_S:
            self._first_full_s, self.is_confirmed = now_s, False
        self._last_full_s = now_s
        return now_s - self._first_full_s >= _BURST_S
