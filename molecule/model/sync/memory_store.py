"""A link store in memory, for runs without a cluster."""

import copy
from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Mapping, Sequence

from molecule.model.sync.history import Entry, Retention, Selection, Span
from molecule.model.sync.links import SIDES, Link, LinkChange, RecordId, State, Status, Values


class MemoryLinkStore:
    """Implements `LinkStore` with dictionaries."""

    def __init__(self) -> None:
        self._links: defaultdict[str, dict[tuple[int, str], Link]] = defaultdict(dict)
        self._status: defaultdict[str, Status] = defaultdict(Status)
        self._history: defaultdict[str, list[Entry]] = defaultdict(list)
        self._added: dict[str, Sequence[Entry]] = {}
        self._removed_ms: dict[str, int] = {}

    async def links(self, record: str, side: int, ids: Sequence[RecordId]) -> list[Link | None]:
        """Return the link of each ID."""
        return [self._links[record].get((side, str(one))) for one in ids]

    async def settled(self, record: str, side: int, ids: Sequence[RecordId]) -> list[Values | None]:
        """Return `Link.settled` for each ID, or None if it has no link."""
        links = await self.links(record, side, ids)
        return [None if one is None else one.settled(side) for one in links]

    async def page(
        self, record: str, state: State | None, after: str = ""
    ) -> tuple[list[Link], str]:
        """Return all links in a state as one page."""
        del after
        links = (link for (side, _), link in self._links[record].items() if side == link.origin)
        return [link for link in links if state in (None, link.state)], ""

    async def counts(self, record: str) -> Mapping[State, int]:
        """Return the number of links in each state."""
        return Counter(link.state for link in (await self.page(record, None))[0])

    async def commit(self, record: str, changes: Sequence[LinkChange]) -> None:
        """Apply changes in order."""
        self._history[record] += self._added.pop(record, ())
        for old, new in changes:
            for side in SIDES:
                if old is not None and old.ids[side] is not None:
                    del self._links[record][side, str(old.ids[side])]
                if new is not None and new.ids[side] is not None:
                    self._links[record][side, str(new.ids[side])] = new

    async def status(self, record: str) -> Status:
        """Return a copy of the status."""
        return copy.deepcopy(self._status[record])

    async def save_status(self, record: str, status: Status) -> None:
        """Replace the status."""
        self._status[record] = copy.deepcopy(status)

    async def clear(self, record: str) -> None:
        """Remove all links of a record type."""
        self._links[record].clear()

    def add_history(self, record: str, entries: Sequence[Entry], retention: Retention) -> None:
        """Make the next commit store these entries. Their size is not limited."""
        del retention
        self._added[record] = entries

    async def history(
        self, record: str, selection: Selection, before: int | None = None
    ) -> AsyncIterator[tuple[int, Entry]]:
        """Yield the selected entries before a position, newest first."""
        for position, entry in reversed(list(enumerate(self._history[record][:before]))):
            if selection.includes(entry):
                yield position, entry

    async def history_span(self, record: str) -> Span:
        """Return the period that the history covers."""
        first_ms = min((one.at_ms for one in self._history[record]), default=0)
        return Span(first_ms, self._removed_ms.get(record, 0))

    async def expire_history(self, record: str, now_ms: int, keep_ms: int) -> None:
        """Remove old entries."""
        entries = self._history[record]
        while entries and (not keep_ms or entries[0].at_ms < now_ms - keep_ms):
            self._removed_ms[record] = entries.pop(0).at_ms
