"""Let the triggers that watch one folder in this worker share its listings.

Invariant: a trigger only receives a listing that started after its previous poll ended. A shared
listing therefore includes all of the trigger's own moves, exactly like a slow listing of its own.
"""

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Iterator, Mapping
from contextlib import contextmanager
from typing import Final, Generic, NamedTuple, TypeVar

from molecule.connectors.file.path_style import PathStyle
from molecule.connectors.file.watch.folder_scanner import FileVersion, WatchedFolder
from molecule.connectors.file.watch.pattern_index import PatternIndex
from molecule.triggers.messages import TimeSlicer

_T = TypeVar("_T")


class Listing(NamedTuple):
    """The files in a folder, by the pattern that they match and by name."""

    by_pattern: Mapping[str, Mapping[str, FileVersion]]
    finished_ms: int


class _SingleFlight(Generic[_T]):
    """Runs one read at a time, and shares its result or error.

    The read runs in a caller's task, with that caller's client. If the caller is cancelled, the
    next one reads instead.
    """

    def __init__(self) -> None:
        self.started = 0
        self._latest: tuple[int, _T | Exception] | None = None
        self._lock = asyncio.Lock()

    async def get(self, read: Callable[[], Awaitable[_T]], *, after: int) -> _T:
        """Return the outcome of a read that was not among the first `after` to start."""
        async with self._lock:
            if self._latest is None or self._latest[0] <= after:
                self.started += 1
                try:
                    self._latest = (self.started, await read())
                except Exception as error:
                    # Otherwise, each trigger in turn would wait for an unreachable server.
                    self._latest = (self.started, error)
                    raise
            outcome = self._latest[1]
        if isinstance(outcome, Exception):
            raise outcome.with_traceback(None)
        return outcome


class SharedListing:
    """The listings of one folder, and the patterns of the triggers that watch it."""

    def __init__(self, paths: PathStyle) -> None:
        self.patterns = PatternIndex()
        self._paths = paths
        self._files = _SingleFlight[Listing]()
        self._hidden: dict[str, _SingleFlight[list[str]]] = {}

    @property
    def started(self) -> int:
        """The number of listings that have started."""
        return self._files.started

    def matches(self, name: str) -> bool:
        """Return whether any trigger watches for this name."""
        return bool(self.patterns.matching(self._paths.comparable(name)))

    async def files(
        self, folder: WatchedFolder, now_ms: Callable[[], int], *, after: int
    ) -> Listing:
        """Return a listing that started after `started` had the value `after`."""

        async def read() -> Listing:
            by_pattern: dict[str, dict[str, FileVersion]] = {}
            time_slicer = TimeSlicer()
            for name, version in (await folder.files()).items():
                await time_slicer.give()
                for pattern in self.patterns.matching(self._paths.comparable(name)):
                    by_pattern.setdefault(pattern, {})[name] = version
            return Listing(by_pattern, now_ms())

        return await self._files.get(read, after=after)

    async def hidden_names(self, folder: WatchedFolder, prefix: str) -> list[str]:
        """Return the names with a prefix, from a listing that starts after this call."""
        reads = self._hidden.setdefault(prefix, _SingleFlight())
        return await reads.get(lambda: folder.hidden_names(prefix), after=reads.started)


_BY_FOLDER: Final[dict[Hashable, SharedListing]] = {}


@contextmanager
def subscribe(folder_key: Hashable, pattern: str, paths: PathStyle) -> Iterator[SharedListing]:
    """Include `pattern` in the listings of the folder that `folder_key` identifies."""
    key = (asyncio.get_running_loop(), folder_key)
    shared = _BY_FOLDER.setdefault(key, SharedListing(paths))
    shared.patterns.add(pattern)
    try:
        yield shared
    finally:
        shared.patterns.remove(pattern)
        if not shared.patterns:
            del _BY_FOLDER[key]
