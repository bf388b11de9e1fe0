"""Cache a value that is derived from a process version, for as long as the version is active."""

import asyncio
from collections.abc import Awaitable, Callable
from weakref import WeakValueDictionary

from molecule.cluster.state.cluster_state import ClusterState, Version

_Key = tuple[str, str, int]


class VersionCache[T]:
    """Loads each version's value once, also for concurrent requests."""

    def __init__(
        self, state: Callable[[], ClusterState], load: Callable[[Version], Awaitable[T]]
    ) -> None:
        self._state, self._load = state, load
        self._values: dict[_Key, T] = {}
        self._loading: WeakValueDictionary[_Key, asyncio.Lock] = WeakValueDictionary()
        self._size_after_pruning = 0

    async def get(self, version: Version) -> T:
        """Return the value of a version."""
        key = (version.process, version.id, version.put_at_ms)
        if key not in self._values:
            async with self._loading.setdefault(key, asyncio.Lock()):
                if key not in self._values:
                    value = await self._load(version)
                    self._prune()
                    self._values[key] = value
        return self._values[key]

    def _prune(self) -> None:
        """Drop inactive versions whenever the cache has doubled, so that filling it is linear."""
        if len(self._values) > 2 * self._size_after_pruning:
            active = {(each.process, each.version) for each in self._state().deployments.values()}
            self._values = {key: value for key, value in self._values.items() if key[:2] in active}
            self._size_after_pruning = len(self._values)
