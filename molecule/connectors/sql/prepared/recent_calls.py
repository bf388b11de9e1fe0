"""Decide which calls are frequent enough to be worth preparing.

A call qualifies if its worker repeats it within a minute. A process with an HTTP listener prepares
its queries, inserts and upserts in their first call, and again every 20 minutes.
"""

import time
from collections.abc import Hashable
from typing import Final

from molecule.connector_base.support.pools import callers
from molecule.connector_base.support.pools.sessions import WARM_S

_RECENT_S: Final = 60.0
_KEYS_MAX: Final = 5_000


class RecentCalls:
    """The keys of the calls that a connection has run in the last minute, or longer for APIs."""

    def __init__(self) -> None:
        self._until_s: dict[Hashable, float] = {}

    def __contains__(self, key: Hashable) -> bool:
        return time.monotonic() < self._until_s.get(key, 0.0)

    def add(self, key: Hashable) -> None:
        """Record a call, and forget the oldest if there are too many."""
        self.discard(key)
        recent_s = WARM_S if callers.current().is_interactive else _RECENT_S
        self._until_s[key] = time.monotonic() + recent_s
        if len(self._until_s) > _KEYS_MAX:
            self.discard(next(iter(self._until_s)))

    def discard(self, key: Hashable) -> None:
        """Forget a call."""
        self._until_s.pop(key, None)
