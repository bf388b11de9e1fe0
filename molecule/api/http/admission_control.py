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
_CALM_AFTER_SHEDDING_S: Final = 5.0
"""The time below the limit that ends a confirmed overload. It is longer, because answers arrive in
batches, and one large batch must not start another burst.
"""
_PROBE_EVERY_S: Final = 0.25
"""How often a gateway that rejects submissions on its own lets the node process decide one."""


class AdmissionControl:
    """Counts a gateway's unanswered submission requests. The caller supplies the time."""

    def __init__(self, limit: int) -> None:
        self.limit: Final = limit
        self._in_flight = 0
        self._first_full_s = self._last_full_s = self._probed_s = float("-inf")
        self._is_confirmed = False
        """Whether the node process is rejecting the requests that exceed the limit."""
        self._confirmed_s = float("-inf")

    def admit(self, now_s: float) -> bool:
        """Count a request until `release`, or return False if it exceeds the limit."""
        if self._has_standing_queue(now_s):
            return False
        self._in_flight += 1
        calm_s = _CALM_AFTER_SHEDDING_S if self._is_confirmed else _BURST_S
        if self._in_flight == self.limit and now_s - self._last_full_s > calm_s:
            self._first_full_s, self._is_confirmed = now_s, False
        return True

    def release(self, now_s: float) -> None:
        """Stop counting an admitted request, because it was answered or abandoned."""
        if self._in_flight >= self.limit:
            self._last_full_s = now_s
        self._in_flight -= 1

    def record_shed(self, now_s: float) -> None:
        """Record that the node process rejected a request that exceeded the limit."""
        self._is_confirmed, self._confirmed_s = True, now_s

    def record_accepted(self, *, sent_s: float) -> None:
        """Record that the node process accepted a request that exceeded the limit.

        Its answer may have taken seconds, so a rejection since `sent_s` is more recent evidence.
        """
        self._is_confirmed = self._is_confirmed and self._confirmed_s > sent_s

    def is_shedding(self, now_s: float) -> bool:
        """Return whether a new submission can be rejected without asking the node process."""
        if not self._is_confirmed or not self._has_standing_queue(now_s):
            return False
        if now_s - self._probed_s < _PROBE_EVERY_S:
            return True
        self._probed_s = now_s
        return False

    def _has_standing_queue(self, now_s: float) -> bool:
        return self._in_flight >= self.limit and now_s - self._first_full_s >= _BURST_S
