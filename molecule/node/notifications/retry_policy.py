"""Decide when a notification message is retried and how many notifications it may contain.

This module does no I/O; the clock is passed in.

Invariant: a notification that the receiver rejects, or that makes a message too large, does not
block other notifications.
"""

from collections.abc import Callable, Collection, Mapping
from typing import Final

from molecule.scheduler.notification_routing import NOTIFICATIONS_PER_MESSAGE_MAX, Message

_RETRY_S: Final = 5.0
_RETRY_S_MAX: Final = 300.0
_REFUSED_S: Final = 60.0
_REFUSED_S_MAX: Final = 3_600.0
"""The longest backoff for a notification that the receiver rejected. It exceeds the usual backoff
because waiting alone will not fix a rejection, and each attempt delays other notifications.
"""
_REFUSALS: Final = frozenset({"http_400", "http_413", "http_422"})
"""Error codes with which a receiver rejects the message itself rather than its sender."""

_Backoff = tuple[int, float]
"""The number of consecutive failures, and the time of the next attempt."""


class RetryPolicy:
    """Tracks the backoff and batch size of notification deliveries during one leadership.

    Both are kept per delivery group (`Message.part`): the notifications that a route sends
    together.
    """

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._parts: dict[str, _Backoff] = {}
        self._refused: dict[tuple[str, str], _Backoff] = {}
        """The backoff of each rejected notification, by route key and notification id."""
        self._batch_limits: dict[str, int] = {}

    @property
    def batch_limits(self) -> Mapping[str, int]:
        """The maximum number of notifications in the next message, by delivery group."""
        return self._batch_limits

    def backing_off(self) -> Collection[tuple[str, str]]:
        """Return the route key and id of each rejected notification that is not yet due a retry."""
        now_s = self._now_s()
        return {name for name, (_, not_before_s) in self._refused.items() if now_s < not_before_s}

    def is_due(self, part: str) -> bool:
        """Return False while the delivery group `part` is backing off after a failure."""
        return self._now_s() >= self._parts.get(part, (0, 0.0))[1]

    def record_success(self, message: Message) -> None:
        """Record a successful delivery: clear the backoff and double the batch size."""
        self._parts.pop(message.part, None)
        for notice in message.notices:
            self._refused.pop((message.route.key, notice.id), None)
        batch_limit = 2 * self._batch_limits.pop(message.part, NOTIFICATIONS_PER_MESSAGE_MAX)
        if batch_limit < NOTIFICATIONS_PER_MESSAGE_MAX:
            self._batch_limits[message.part] = batch_limit

    def record_failure(self, message: Message, codes: Collection[str] = ()) -> None:
        """Record a failed delivery. `codes` holds the error code from each node that tried it."""
        count = len(message.notices)
        if not _REFUSALS & set(codes):
            before = self._parts.get(message.part)
            self._parts[message.part] = self._next_backoff(before, _RETRY_S, _RETRY_S_MAX)
            return
        # Use a fixed delay instead of backing off, because other notifications are waiting.
        self._parts[message.part] = 1, self._now_s() + _RETRY_S
        self._batch_limits[message.part] = max(1, count // 2)
        if count == 1:
            name = message.route.key, message.notices[0].id
            before = self._refused.get(name)
            self._refused[name] = self._next_backoff(before, _REFUSED_S, _REFUSED_S_MAX)

    def retain(self, *, parts: Collection[str], notices: Collection[str]) -> None:
        """Keep only the backoffs of the given delivery groups and notification ids."""
        self._parts = {part: backoff for part, backoff in self._parts.items() if part in parts}
        self._refused = {
            name: backoff for name, backoff in self._refused.items() if name[1] in notices
        }

    def reset(self) -> None:
        """Reset all state after leadership is lost.

        The new leader retries everything immediately.
        """
        self._parts.clear()
        self._refused.clear()
        self._batch_limits.clear()

    def _next_backoff(self, before: _Backoff | None, first_s: float, max_s: float) -> _Backoff:
        failures = before[0] if before is not None else 0
        return failures + 1, self._now_s() + min(first_s * 2 ** min(failures, 10), max_s)
