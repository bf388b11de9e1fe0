"""Decide which calls are frequent enough to be worth preparing."""

import time
from collections.abc import Hashable
from typing import Final

_RECENT_S: Final = 60.0
_KEYS_MAX: Final = 5_000


class RecentCalls:
    """The keys of the calls that a connection has run in the last minute."""

    def __init__(self) -> None:
        self._until_s: dict[Hashable, float] = {}

    def __contains__(self, key: Hashable) -> bool:
        return time.monotonic() < self._until_s.get(key, 0.0)

    def add(self, key: Hashable) -> None:
        """Record a call, and forget the oldest if there are too many."""
        self.discard(key)
        self._until_s[key] = time.monotonic() + _RECENT_S
        if len(self._until_s) > _KEYS_MAX:
            self.discard(next(iter(self._until_s)))

    def discard(self, key: Hashable) -> None:
        """Forget a call."""
        self._until_s.pop(key, None)
