"""Limit password guesses by user and by address.

The counts are kept in each node's memory, so a failed sign-in adds nothing to the replicated log.
The tightest limit is on a user at one address, so that one client cannot lock a user out.
"""

import math
from dataclasses import dataclass
from typing import Final

from molecule.model.errors import Overloaded

WINDOW_MS: Final = 300_000
FAILURES_PER_USER_AND_ADDRESS: Final = 5
FAILURES_PER_ADDRESS: Final = 30
FAILURES_PER_USER: Final = 50
_COUNTERS_MAX: Final = 30_000

_Key = tuple[str | None, str | None]


@dataclass(slots=True)
class _Counter:
    ends_at_ms: int
    attempts: int = 0


class SignInThrottle:
    """Counts each attempt before its password is checked, so that concurrent guesses count too."""

    def __init__(self) -> None:
        self._counters: dict[_Key, _Counter] = {}
        """Ordered by the end of their windows."""

    def admit(self, user: str, address: str, now_ms: int) -> None:
        """Count an attempt, or raise `Overloaded` without counting it."""
        self._forget_old(now_ms)
        limits = _limits(user, address)
        ends_at_ms = [
            counter.ends_at_ms
            for key, limit in limits.items()
            if (counter := self._counters.get(key)) is not None and counter.attempts >= limit
        ]
        if ends_at_ms:
            wait_ms = max(ends_at_ms) - now_ms
            raise Overloaded(
                f"too many failed sign-ins; try again in {math.ceil(wait_ms / 1000)} seconds",
                retry_after_ms=wait_ms,
            )
        for key in limits:
            self._counters.setdefault(key, _Counter(now_ms + WINDOW_MS)).attempts += 1

    def refund(self, user: str, address: str) -> None:
        """Take back an admitted attempt that was not a wrong guess."""
        for key in _limits(user, address):
            if (counter := self._counters.get(key)) is not None:
                counter.attempts = max(0, counter.attempts - 1)

    def _forget_old(self, now_ms: int) -> None:
        while self._counters:
            key, counter = next(iter(self._counters.items()))
            if now_ms < counter.ends_at_ms and len(self._counters) < _COUNTERS_MAX:
                return
            del self._counters[key]


def _limits(user: str, address: str) -> dict[_Key, int]:
    return {
        (user, address): FAILURES_PER_USER_AND_ADDRESS,
        (None, address): FAILURES_PER_ADDRESS,
        (user, None): FAILURES_PER_USER,
    }
