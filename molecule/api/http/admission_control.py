"""Shed new submissions while this gateway has a standing queue of unanswered ones.

Under overload, accepting more only moves CPU time from finishing work to queueing it. A limit on
concurrent submissions alone would also reject harmless bursts, and callers that wait for slow
processes. The limit therefore applies only once it has been reached for a while, and only if the
node process confirms that work is queueing. See CAP-1 in docs/internals/execution-contract.md.

During a confirmed overload the limit adapts, so that the queue stays short: it shrinks while the
node process reports queueing and grows otherwise. An execution that has to queue costs about a
quarter more CPU time than one that starts at once.
"""

from collections import deque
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
_RETRY_AFTER_S: Final = 1.0
"""How long a rejected request still counts as a caller. Callers that obey `Retry-After` are thus
counted once, and fewer of them than the configured limit end the overload.
"""
_ADJUSTMENT: Final = 1 / 8
_LOWEST_PART: Final = 5
"""Fewer requests in flight would make commits smaller, and therefore more expensive each."""


class AdmissionControl:
    """Counts a gateway's unanswered submission requests. The caller supplies the time."""

    def __init__(self, limit: int) -> None:
        self.limit: Final = limit
        self._in_flight = 0
        self._first_full_s = self._last_full_s = self._probed_s = float("-inf")
        self._is_confirmed = False
        """Whether the node process is rejecting the requests that exceed the limit."""
        self._confirmed_s = float("-inf")
        self._allowed: float = limit
        """The limit during an overload."""
        self._rejected_s: deque[float] = deque(maxlen=limit)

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
        if self._in_flight >= self._allowed:
            self._last_full_s = now_s
        self._in_flight -= 1

    def record_shed(self, now_s: float) -> None:
        """Record that the node process rejected a request that exceeded the limit."""
        self._is_confirmed, self._confirmed_s = True, now_s
        self._rejected_s.append(now_s)
        lowered = min(self._in_flight, self.limit) * (1 - _ADJUSTMENT)
        self._allowed = min(self._allowed, max(lowered, self.limit / _LOWEST_PART, 1))

    def record_accepted(self, *, sent_s: float) -> None:
        """Record that the node process accepted a request that exceeded the limit.

        Its answer may have taken seconds, so a rejection since `sent_s` is more recent evidence.
        """
        if self._allowed >= self.limit and self._confirmed_s <= sent_s:
            self._is_confirmed = False

    def is_shedding(self, now_s: float) -> bool:
        """Return whether a new submission can be rejected without asking the node process."""
        if not self._is_confirmed or not self._has_standing_queue(now_s):
            return False
        if now_s - self._probed_s < _PROBE_EVERY_S:
            self._rejected_s.append(now_s)
            return True
        if self._confirmed_s < self._probed_s:
            # The last probe was accepted. Its answer comes only when its execution has ended.
            self._allowed = min(self.limit, max(self._allowed, self._in_flight) * (1 + _ADJUSTMENT))
            self._probed_s = float("-inf")
        if self._has_standing_queue(now_s):
            self._probed_s = now_s
        return False

    def _has_standing_queue(self, now_s: float) -> bool:
        rejected_s = self._rejected_s
        while rejected_s and now_s - rejected_s[0] >= _RETRY_AFTER_S:
            rejected_s.popleft()
        if self._in_flight + len(rejected_s) < self.limit:
            self._allowed = self.limit
        return self._in_flight >= self._allowed and now_s - self._first_full_s >= _BURST_S
