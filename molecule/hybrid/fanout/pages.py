"""Merge the pages of several clusters into one page with one cursor.

A cluster's own cursors mark only the ends of its pages, and a merged page ends anywhere. The merged
cursor therefore holds, for each cluster, the cursor of a page and the last row taken from it. If
that row has left the list, the sort key of the last merged row takes its place.
"""

import base64
import heapq
import zlib
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from itertools import islice
from typing import Final, NamedTuple

import orjson
from pydantic import TypeAdapter

from molecule.hybrid.fanout.orders import Key, Order
from molecule.hybrid.fanout.replies import MALFORMED, Json, Replies, malformed, tagged
from molecule.model.errors import InvalidInput

Read = Callable[[Mapping[str, Mapping[str, str]]], Awaitable[Replies]]
"""Reads a page from each cluster, with that cluster's query parameters."""

CURSOR_PREFIX: Final = "sites."
_CURSOR_BYTES_MAX: Final = 1024 * 1024
_READS_MAX: Final = 6
"""The pages read from one cluster for one request. After that, the merged page is short."""
_FIRST_ROWS: Final = 1_000
"""The rows that all clusters share in the first read. Only a cluster that runs out sends more."""


class _Position(NamedTuple):
    cursor: str | None = ""
    """None at the end of the list."""
    taken: int = 0
    last_row: int = 0
    """The checksum of the identity of the last of the `taken` rows."""


@dataclass(slots=True)
class _Stream:
    """The rows that have been read from one cluster."""

    cluster: str
    order: Order
    start: _Position
    next: str | None
    rows: list[tuple[Key, Json]] = field(default_factory=list)
    cursors: dict[int, str | None] = field(default_factory=dict)
    """The cursors by the index of their first row."""

    def add(self, page: Json) -> None:
        self.rows += [(self.order.key(row), row) for row in page["items"]]
        self.next = self.cursors[len(self.rows)] = str(page["next"]) if page["next"] else None

    def first_new(self, last_key: Key | None, limit: int) -> int | None:
        """Return the index of the first row that no page has had, or None if that is unknown."""
        if self.start.taken:
            for index, (_, row) in enumerate(self.rows):
                if self._checksum(row) == self.start.last_row:
                    return index + 1
            # New rows push the others down, but only on a list's first page.
            if not self.start.cursor and self.next and len(self.rows) <= self.start.taken + limit:
                return None
        elif self.start.cursor:
            return 0
        for index, (key, _) in enumerate(self.rows):
            if last_key is None or (key <= last_key if self.order.descending else key >= last_key):
                return index
        return len(self.rows)

    def position(self, index: int) -> _Position:
        """Return the position in front of a row."""
        page_start = max((start for start in self.cursors if start <= index), default=0)
        cursor = self.cursors.get(page_start, self.start.cursor)
        if page_start == index:
            return _Position(cursor)
        return _Position(cursor, index - page_start, self._checksum(self.rows[index - 1][1]))

    def _checksum(self, row: Json) -> int:
        # A faulty site's row may lack a field.
        return zlib.crc32(repr(self.order.identity(defaultdict(str, row))).encode())


async def merged_page(
    read: Read, clusters: Sequence[str], order: Order, query: Mapping[str, str], limit: int
) -> Json:
    """Return the page that the query's cursor selects, with the sites that it lacks."""
    last_key, positions = _decode(query["cursor"]) if query.get("cursor") else (None, {})
    streams = {
        name: _Stream(name, order, start, start.cursor)
        for name in clusters
        if (start := positions.get(name, _Position())).cursor is not None
    }
    size = min(limit, max(10, _FIRST_ROWS // max(1, len(streams))))
    wanted, replies = list(streams.values()), Replies()
    for reads_left in reversed(range(_READS_MAX)):
        await _read_more(read, wanted, query, size, replies)
        streams = {name: one for name, one in streams.items() if name in replies.views}
        firsts = {
            name: one.first_new(last_key, limit if reads_left else -one.start.taken - 1)
            for name, one in streams.items()
        }
        runs = [_new_rows(one, firsts[name]) for name, one in streams.items()]
        merged = heapq.merge(*runs, key=lambda entry: entry[0], reverse=order.descending)
        page = list(islice(merged, limit))
        wanted, certain = _exhausted(page, streams, firsts, limit)
        size = limit
        if not wanted:
            break
    page = page[:certain]
    taken = Counter(name for _, name, _ in page)
    positions |= {
        name: one.position((firsts[name] or 0) + taken[name]) for name, one in streams.items()
    }
    has_more = any(positions[name].cursor is not None for name in streams)
    return {
        "items": [tagged(streams[name].rows[index][1], name) for _, name, index in page],
        "next": _encode(page[-1][0] if page else last_key, positions) if has_more else None,
        **replies.omissions(),
    }


async def _read_more(
    read: Read, streams: Sequence[_Stream], query: Mapping[str, str], size: int, replies: Replies
) -> None:
    """Add a page to each stream. A stream stays in `replies.views` unless its cluster fails."""
    filters = {name: text for name, text in query.items() if name != "cursor"}
    queries = {
        one.cluster: filters
        | {"limit": str(max(size, one.start.taken))}
        | ({"cursor": one.next} if one.next else {})
        for one in streams
    }
    pages = await read(queries)
    pages.require_hub()
    replies.errors |= pages.errors
    for stream in streams:
        name = stream.cluster
        replies.views.pop(name, None)
        if name in pages.views:
            try:
                stream.add(pages.views[name])
                replies.views[name] = pages.views[name]
            except MALFORMED:
                replies.errors[name] = malformed(name)


def _new_rows(stream: _Stream, first: int | None) -> Iterator[tuple[Key, str, int]]:
    indexes = () if first is None else range(first, len(stream.rows))
    return ((stream.rows[index][0], stream.cluster, index) for index in indexes)


def _exhausted(
    page: Sequence[tuple[Key, str, int]],
    streams: Mapping[str, _Stream],
    firsts: Mapping[str, int | None],
    limit: int,
) -> tuple[list[_Stream], int]:
    """Return the streams whose unread rows may belong on the page, and how many rows precede."""
    ends = {name: 0 for name, one in streams.items() if firsts[name] in (None, len(one.rows))}
    for count, (_, name, index) in enumerate(page, 1):
        if index == len(streams[name].rows) - 1 and count < limit:
            ends[name] = count
    ends = {name: count for name, count in ends.items() if streams[name].next}
    return [streams[name] for name in ends], min(ends.values(), default=len(page))


def _encode(last_key: Key | None, positions: Mapping[str, _Position]) -> str:
    moved = {name: tuple(one) for name, one in positions.items() if one != _Position()}
    packed = zlib.compress(orjson.dumps([last_key, moved]))
    return CURSOR_PREFIX + base64.urlsafe_b64encode(packed).decode().rstrip("=")


def _decode(cursor: str) -> tuple[Key | None, dict[str, _Position]]:
    try:
        packed = base64.urlsafe_b64decode(cursor.removeprefix(CURSOR_PREFIX) + "==")
        content = zlib.decompressobj().decompress(packed, _CURSOR_BYTES_MAX)
        return _cursor_type().validate_json(content)
    except ValueError, zlib.error:
        raise InvalidInput(
            "cursor must be the `next` value of the previous page", field="cursor"
        ) from None


@cache
def _cursor_type() -> TypeAdapter[tuple[Key | None, dict[str, _Position]]]:
    return TypeAdapter(tuple[Key | None, dict[str, _Position]])
