"""A `LinkStore` on rows that the cluster keeps, in the layout of `model.sync.link_layout`.

Invariant: a write names the revision that this store first read or last wrote. It is therefore
refused if anything that the caller has seen is outdated.
"""

import asyncio
import copy
import secrets
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import reduce
from itertools import chain, islice
from operator import itemgetter, or_
from typing import Any, Final, NamedTuple, Protocol

from molecule.model.effect import ErrorClass
from molecule.model.errors import Forbidden, StepError
from molecule.model.sync import history_layout
from molecule.model.sync import link_layout as layout
from molecule.model.sync.history import Entry, Retention, Selection, Span
from molecule.model.sync.history_layout import ROW_LINES_MAX
from molecule.model.sync.link_edits import LinkEdits, LinkEntries
from molecule.model.sync.link_layout import PAGE_LINKS, IndexEntry, Summary
from molecule.model.sync.links import (
    SIDE_NAMES,
    SIDES,
    Link,
    LinkChange,
    RecordId,
    State,
    Status,
    Values,
)

INTENT_BYTES_MAX: Final = 1024 * 1024
LINK_BYTES_MAX: Final = 2 * INTENT_BYTES_MAX
"""Leaves room for the outcome of a write whose intent was accepted."""
FORMER_BYTES_MAX: Final = 3 * INTENT_BYTES_MAX // 2
"""The further room for the values that a write replaces. A command may have 4 MiB."""
READ_KEYS_MAX: Final = 1_000
_HISTORY_ROWS_AT_ONCE: Final = 32
_WRITE_BYTES: Final = 1024 * 1024
_LINKS_AT_ONCE: Final = 2_048
_CACHE_BYTES_MAX: Final = 16 * 1024 * 1024
_CACHED_ROW_BYTES: Final = 300
_UNKNOWN: Final = -1
_CACHED_AS: Final[dict[bytes, tuple[Callable[[bytes], Any], int]]] = {
    layout.PAGE_PREFIX: (layout.page_lines, 1),
    history_layout.PREFIX: (bytes, 1),
}
"""By a key's prefix, the decoder of its row and the factor by which that needs more memory."""


class RowsRead(Protocol):
    """The result of a read. See `LinkRows` in `sync_links.proto`."""

    revision: int
    summary: bytes

    @property
    def values(self) -> Sequence[bytes]:
        """The values of the first keys."""
        ...


class RowsWrite(NamedTuple):
    """An atomic change. See `WriteLinks` in `sync_links.proto`."""

    record: str
    revision: int
    summary: bytes
    rows: Mapping[bytes, bytes]
    adds_links: bool = False
    clears: bool = False


class ReadRows(Protocol):
    """Reads rows as of a revision that is no older than the given one."""

    async def __call__(self, record: str, revision: int, keys: Sequence[bytes]) -> RowsRead:
        """Return the values of one or more of the first keys, if there are any."""
        ...


class RowWriter(Protocol):
    """Changes rows on behalf of one attempt."""

    async def write(self, change: RowsWrite) -> tuple[int, bool]:
        """Return the new revision, and whether rows remain to be cleared."""
        ...

    async def protect(self) -> None:
        """Wait until a promotion of a protected standby would keep all writes."""
        ...


class LinkTooLarge(StepError):
    """A commit has changed nothing, because the link with `ids` exceeds its size limit."""

    def __init__(self, record: str, link: Link, size_bytes: int, allowed: int, advice: str) -> None:
        super().__init__(
            f"record {link.ids[link.origin]} of `{record}` at the {SIDE_NAMES[link.origin]} "
            f"needs {size_bytes:,} bytes, but a sync can keep only {allowed:,} for one record; "
            f"{advice}",
            error_class=ErrorClass.DATA,
            error_code="sync_link_too_large",
        )
        self.ids = link.ids


def busy_error(record: str) -> StepError:
    """Return the error for a write that another one has overtaken."""
    return StepError(
        f"another execution or an erasure is changing the links of `{record}`; the next run of "
        "the sync continues from their current state",
        error_class=ErrorClass.TRANSIENT_DEFINITE,
        error_code="sync_busy",
    )


class _RecordView:
    """The cached rows of one record type, all of one revision."""

    def __init__(self, record: str, read: ReadRows) -> None:
        self.record, self._read = record, read
        self.revision = self.write_revision = _UNKNOWN
        self.summary = Summary()
        self.rows: dict[bytes, Any] = {}
        self.size_bytes = 0

    def drop_rows(self) -> None:
        self.rows, self.size_bytes = {}, 0

    async def load(self, keys: Iterable[bytes]) -> dict[bytes, Any]:
        """Return rows that include `keys`. If a writer intervenes, their revisions may differ."""
        rows = self.rows
        missing = [key for key in dict.fromkeys(keys) if key not in rows]
        while missing or self.revision == _UNKNOWN:
            answer = await self._read(self.record, self.revision, missing[:READ_KEYS_MAX])
            if answer.revision != self.revision:
                self.revision, self.summary = answer.revision, Summary.decode(answer.summary)
                self.summary.salt = self.summary.salt or secrets.token_hex(16)
                self.drop_rows()
            if self.write_revision == _UNKNOWN:
                self.write_revision = self.revision
            for key, content in zip(missing, map(layout.unpack, answer.values), strict=False):
                decode, growth = _CACHED_AS.get(key[:1], (layout.index_positions, 6))
                rows[key] = decode(content)
                self.size_bytes += _CACHED_ROW_BYTES + len(content) * growth
            del missing[: len(answer.values)]
        return rows

    async def lines(self, entries: Sequence[IndexEntry]) -> list[bytes]:
        """Return the encoded link of each ID, or an empty line."""
        while True:
            revision, rows = self.revision, await self.load([key for key, _ in entries])
            positions = [rows[key].get(name) for key, name in entries]
            numbers = {at // PAGE_LINKS for at in positions if at is not None}
            keys = {number: layout.page_key(number) for number in sorted(numbers)}
            rows = await self.load(keys.values())
            lines = [
                None if at is None else rows[keys[at // PAGE_LINKS]][at % PAGE_LINKS]
                for at in positions
            ]
            # Positions are never reused, so a link that has moved meanwhile leaves an empty line.
            if revision == self.revision or b"" not in lines:
                return [line or b"" for line in lines]

    def entries(self, links: Sequence[Link | None]) -> tuple[list[LinkEntries], set[bytes]]:
        """Return the index entries of each link, and the keys of their rows."""
        columns, keys = [], set[bytes]()
        for side in SIDES:
            ids = [None if one is None else one.ids[side] for one in links]
            distinct = [one for one in dict.fromkeys(ids) if one is not None]
            entries = layout.index_entries(self.summary.salt, side, distinct)
            by_id: dict[Any, IndexEntry] = dict(zip(distinct, entries, strict=True))
            columns.append(map(by_id.get, ids))
            keys.update(map(itemgetter(0), entries))
        return list(zip(*columns, strict=True)), keys


class PagedLinkStore:
    """Implements `LinkStore` for one run or request. Without a `writer`, it is read-only."""

    def __init__(self, read: ReadRows, writer: RowWriter | None = None) -> None:
        self._read, self._writer = read, writer
        self._views: dict[str, _RecordView] = {}
        self._turn = asyncio.Lock()
        self._added: dict[str, tuple[Sequence[Entry], Retention]] = {}

    async def links(self, record: str, side: int, ids: Sequence[RecordId]) -> list[Link | None]:
        """Return the link of each ID."""
        lines = await self._lines(record, side, ids)
        return [layout.decode_link(line) if line else None for line in lines]

    async def settled(self, record: str, side: int, ids: Sequence[RecordId]) -> list[Values | None]:
        """Return `Link.settled` for each ID, or None if it has no link."""
        return [layout.decode_settled(line, side) for line in await self._lines(record, side, ids)]

    async def _lines(self, record: str, side: int, ids: Sequence[RecordId]) -> list[bytes]:
        lines: list[bytes] = []
        for start in range(0, len(ids), _LINKS_AT_ONCE):
            async with self._turn:
                view, some = await self._view(record), ids[start : start + _LINKS_AT_ONCE]
                lines += await view.lines(layout.index_entries(view.summary.salt, side, some))
        return lines

    async def page(
        self, record: str, state: State | None, after: str = ""
    ) -> tuple[list[Link], str]:
        """Return the next links in a state, in the order of their positions."""
        async with self._turn:
            view, number, keys = await self._view(record), int(after or 0), list[bytes]()
            pages = view.summary.pages
            bits = (pages.get(state, 0) if state else reduce(or_, pages.values(), 0)) >> number
            is_sparse = state is not None and view.summary.counts.get(state, 0) <= _LINKS_AT_ONCE
            while bits and len(keys) < _LINKS_AT_ONCE // (8 if is_sparse else PAGE_LINKS):
                step = (bits & -bits).bit_length()
                bits, number = bits >> step, number + step
                keys.append(layout.page_key(number - 1))
            rows = await view.load(keys)
            lines = [line for key in keys for line in layout.lines_in(rows[key], state)]
        return list(map(layout.decode_link, lines)), str(number) if bits else ""

    async def counts(self, record: str) -> Mapping[State, int]:
        """Return the number of links in each state that has any."""
        async with self._turn:
            return {k: n for k, n in (await self._view(record)).summary.counts.items() if n}

    async def commit(self, record: str, changes: Sequence[LinkChange]) -> None:
        """Apply changes durably and in order. A link that is too large prevents all of them."""
        added = self._added.pop(record, None)
        links = [new for _, new in changes if new is not None]
        lines = list(map(layout.encode_link, links))
        if max(map(len, lines), default=0) > INTENT_BYTES_MAX:
            _check_sizes(record, links, lines)
        remaining = iter(lines)
        for start in range(0, len(changes) or bool(added), _LINKS_AT_ONCE):
            some = changes[start : start + _LINKS_AT_ONCE]
            async with self._changing(record) as view:
                own = [next(remaining) if new else b"" for _, new in some]
                is_last = start + _LINKS_AT_ONCE >= len(changes)
                await self._commit(view, some, own, added if is_last else None)
        if any(link.intent for link in links):
            await self._require_writer().protect()

    async def status(self, record: str) -> Status:
        """Return a copy of the status."""
        async with self._turn:
            return copy.deepcopy((await self._view(record)).summary.status)

    async def save_status(self, record: str, status: Status) -> None:
        """Replace the status."""
        async with self._changing(record) as view:
            view.summary.status = copy.deepcopy(status)
            await self._write(view)

    async def clear(self, record: str) -> None:
        """Remove all links of a record type. Its history stays."""
        if (await self.history_span(record)).first_ms:
            while links := (await self.page(record, None))[0]:
                await self.commit(record, [(one, None) for one in links])
            return
        async with self._changing(record) as view:
            if pages := -(-view.summary.next_position // PAGE_LINKS):
                # With a new salt, the first write hides all rows that later ones will remove.
                status, salt = view.summary.status, secrets.token_hex(16)
                view.summary = Summary(status, {}, {}, pages * PAGE_LINKS, salt, is_clearing=True)
                await self._finish_clearing(view)

    def add_history(self, record: str, entries: Sequence[Entry], retention: Retention) -> None:
        """Make the next commit store these entries with its changes."""
        self._added[record] = entries, retention

    async def history(
        self, record: str, selection: Selection, before: int | None = None
    ) -> AsyncIterator[tuple[int, Entry]]:
        """Yield the selected entries before a position with their own positions, newest first."""
        async with self._turn:
            view = await self._view(record)
            head, revision = copy.deepcopy(view.summary.history), view.revision
        end = head.end * ROW_LINES_MAX if before is None else before
        numbers = (one for one in head.rows_of(selection) if one * ROW_LINES_MAX < end)
        while batch := list(islice(numbers, _HISTORY_ROWS_AT_ONCE)):
            while batch:
                keys = list(map(history_layout.row_key, batch))
                for row in (await self._read(record, revision, keys)).values:
                    start = batch.pop(0) * ROW_LINES_MAX
                    for line, entry in history_layout.selected(layout.unpack(row), selection):
                        if start + line < end:
                            yield start + line, entry
                    await asyncio.sleep(0)

    async def history_span(self, record: str) -> Span:
        """Return the period that the history covers."""
        async with self._turn:
            return (await self._view(record)).summary.history.span

    async def expire_history(self, record: str, now_ms: int, keep_ms: int) -> None:
        """Remove the entries of each segment that is older than `keep_ms`."""
        async with self._changing(record) as view:
            while view.summary.history.expire(now_ms, keep_ms):
                await self._write(view)

    async def _view(self, record: str) -> _RecordView:
        if sum(one.size_bytes for one in self._views.values()) > _CACHE_BYTES_MAX:
            for one in self._views.values():
                one.drop_rows()
        if (view := self._views.get(record)) is None:
            view = self._views[record] = _RecordView(record, self._read)
        if view.revision == _UNKNOWN:
            await view.load(())
        return view

    @asynccontextmanager
    async def _changing(self, record: str) -> AsyncIterator[_RecordView]:
        async with self._turn:
            view = await self._view(record)
            try:
                await self._finish_clearing(view)
                yield view
            except BaseException:
                view.revision = _UNKNOWN  # The cache has changes that may not be stored.
                raise

    async def _finish_clearing(self, view: _RecordView) -> None:
        while view.summary.is_clearing:
            view.summary.is_clearing = await self._write(view)

    async def _commit(
        self,
        view: _RecordView,
        changes: Sequence[LinkChange],
        lines: Sequence[bytes],
        added: tuple[Sequence[Entry], Retention] | None,
    ) -> None:
        entries, keys = view.entries(list(chain.from_iterable(changes)))
        olds, news = entries[::2], entries[1::2]
        keys.update(view.summary.history.open_keys if added else ())
        await view.load([layout.page_key(view.summary.next_position // PAGE_LINKS), *sorted(keys)])
        await view.lines([known for source, target in olds if (known := source or target)])
        if view.revision != view.write_revision:
            raise busy_error(view.record)
        # A full store must refuse a write before it is sent, and not the history of its outcome.
        needs_room = any(
            new and new.intent and new.intent.former and _is_unsent(new) for _, new in changes
        )
        edits = LinkEdits(view.summary, view.rows)
        for old, new, line in zip(olds, news, lines, strict=True):
            if edits.size_bytes > _WRITE_BYTES:
                await self._write(view, edits)
                edits = LinkEdits(view.summary, view.rows)
            edits.replace(old, new, line)
            edits.adds_links |= needs_room
        for content, times_ms in history_layout.rows_for(added[0]) if added else ():
            if edits.size_bytes + len(content) > _WRITE_BYTES + LINK_BYTES_MAX:
                await self._write(view, edits)
                edits = LinkEdits(view.summary, view.rows)
            edits.add_history(content, times_ms, added[1] if added else Retention())
        await self._write(view, edits)

    async def _write(self, view: _RecordView, edits: LinkEdits | None = None) -> bool:
        edits = edits or LinkEdits(view.summary, view.rows)
        rows, summary = edits.finish(), view.summary.encode()
        view.size_bytes += edits.size_bytes
        clears = view.summary.is_clearing
        change = RowsWrite(
            view.record, view.write_revision, summary, rows, edits.adds_links, clears
        )
        view.revision, has_more = await self._require_writer().write(change)
        view.write_revision = view.revision
        return has_more

    def _require_writer(self) -> RowWriter:
        if self._writer is None:
            raise Forbidden("only an execution of a sync may change its links")
        return self._writer


def _is_unsent(link: Link) -> bool:
    return link.intent is not None and not (link.intent.is_confirmed or link.intent.until_ms)


def _check_sizes(record: str, links: Sequence[Link], lines: Sequence[bytes]) -> None:
    for link, line in zip(links, lines, strict=True):
        own_bytes = len(line)
        if link.intent and link.intent.former:
            plain = replace(link, intent=link.intent._replace(former=None))
            own_bytes = len(layout.encode_link(plain))
        if own_bytes > (allowed := INTENT_BYTES_MAX if _is_unsent(link) else LINK_BYTES_MAX):
            advice = "remove the large field from `fields`, or shorten its value"
            raise LinkTooLarge(record, link, own_bytes, allowed, advice)
        if (former_bytes := len(line) - own_bytes) > FORMER_BYTES_MAX and _is_unsent(link):
            advice = "shorten the record, or set `keep_history: 0s` to write it without a copy"
            raise LinkTooLarge(record, link, former_bytes, FORMER_BYTES_MAX, advice)
