"""Read dead letters as one row each, whether they are stored singly or in batches.

The replicated state says which members a batch still has and which document holds them. The digest
in the batch's row is outdated once an erasure has rewritten that document.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping

from molecule.cluster.rules.executions import dead_letter_resolution
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.encoding import dead_letter_batches
from molecule.model.encoding.dead_letter_batches import FIRST_NUMBER, Member
from molecule.model.naming.ids import LetterId
from molecule.node.documents.payload_store import PayloadStore
from molecule.storage import sql_queries
from molecule.storage.row_types import DeadLetterPage, DeadLetterQuery, DeadLetterRow
from molecule.storage.state_store import StateStore


class DeadLetterReader:
    """Reads the rows of the state store, and replaces each batch with its members."""

    def __init__(
        self, state: Callable[[], ClusterState], store: StateStore, payloads: PayloadStore
    ) -> None:
        self._state, self._store, self._payloads = state, store, payloads
        self._latest: tuple[str, Mapping[int, Member]] = ("", {})
        """The batch that was decoded last, because bulk actions read consecutive members."""

    async def one(self, log_index: int, number: int) -> DeadLetterRow | None:
        """Return a dead letter, or None if it does not exist or was purged."""
        offset = dead_letter_batches.offset_of(number)
        row = await self._store.dead_letter(log_index, number - offset)
        if row is None or number < FIRST_NUMBER:
            return row
        if dead_letter_resolution.is_purged_member(self._state(), f"{log_index}.{number}"):
            return None
        return next(iter(await self._rows(row, [offset])), None)

    async def page(
        self, query: DeadLetterQuery, *, cursor: str = "", limit: int, skips_resolved: bool = False
    ) -> DeadLetterPage:
        """Return a page. `skips_resolved` applies only to the members of batches."""
        stored = await self._store.dead_letters(query, cursor=cursor, limit=limit)
        rows: list[DeadLetterRow] = []
        for row in stored.rows:
            found = [row]
            if row.position >= FIRST_NUMBER:
                offsets = self._offsets(row, skips_resolved=skips_resolved)
                found = await self._rows(row, _after_cursor(row, offsets, query, cursor))
            rows += (each for each in found if query.error_code in (None, each.error_code))
            if len(rows) > limit:
                del rows[limit:]
                return DeadLetterPage(tuple(rows), sql_queries.dead_letter_cursor(rows[-1]))
        return DeadLetterPage(tuple(rows), stored.cursor)

    async def stored_in(self, keys: Iterable[tuple[int, ...]]) -> AsyncIterator[DeadLetterRow]:
        """Yield all that these stored rows hold, even purged members whose bytes remain."""
        for log_index, number in keys:
            row = await self._store.dead_letter(log_index, number)
            if row is None:
                continue
            every = range(1, dead_letter_batches.MEMBERS_MAX + 1)
            for each in [row] if number < FIRST_NUMBER else await self._rows(row, every):
                yield each

    async def of_documents(
        self, query: DeadLetterQuery, documents: Collection[str], *, page_size: int
    ) -> AsyncIterator[DeadLetterRow]:
        """Yield the dead letters of these documents, decoding only the batches that have one."""
        cursor = ""
        while True:
            page = await self._store.dead_letters(query, cursor=cursor, limit=page_size)
            for row in page.rows:
                rows = [row] if row.position < FIRST_NUMBER else await self._if_held(row, documents)
                for each in rows:
                    if each.document in documents:
                        yield each
            if not (cursor := page.cursor):
                return

    async def _if_held(
        self, batch: DeadLetterRow, documents: Collection[str]
    ) -> list[DeadLetterRow]:
        record = self._state().letters.get(LetterId(f"{batch.log_index}.{batch.position}"))
        if record is None:
            return []
        content = await self._payloads.get(record.digests[0])
        if not await asyncio.to_thread(dead_letter_batches.may_hold, content, documents):
            return []
        return await self._rows(batch, self._offsets(batch, skips_resolved=False))

    def _offsets(self, batch: DeadLetterRow, *, skips_resolved: bool) -> list[int]:
        state, index, number = self._state(), batch.log_index, batch.position
        record = state.letters.get(LetterId(f"{index}.{number}"))
        if record is None:
            return []
        return [
            offset
            for offset in range(record.members.bit_length())
            if record.has_member(offset)
            and not (skips_resolved and f"{index}.{number + offset}" in state.resolved_letters)
        ]

    async def _rows(self, batch: DeadLetterRow, offsets: list[int] | range) -> list[DeadLetterRow]:
        record = self._state().letters.get(LetterId(f"{batch.log_index}.{batch.position}"))
        if record is None or not offsets:
            return []
        digest, members = self._latest
        if digest != record.digests[0]:
            content = await self._payloads.get(record.digests[0])
            members = await asyncio.to_thread(dead_letter_batches.decode, content)
            self._latest = (record.digests[0], members)
        return [_member_row(batch, members[offset]) for offset in offsets if offset in members]


def _after_cursor(
    batch: DeadLetterRow, offsets: list[int], query: DeadLetterQuery, cursor: str
) -> list[int]:
    """Return the offsets that earlier pages have not listed, in the query's order."""
    direction = 1 if query.oldest_first else -1
    log_index, number = sql_queries.dead_letter_cursor_key(cursor) if cursor else (0, 0)
    if log_index == batch.log_index:
        offsets = [each for each in offsets if (batch.position + each - number) * direction > 0]
    return offsets[::direction]


def _member_row(batch: DeadLetterRow, member: Member) -> DeadLetterRow:
    content = member.content.encode()
    return batch._replace(
        position=batch.position + member.offset,
        document=member.document,
        step=member.origin,
        error_code=member.error_code,
        error=member.error,
        inline=content,
        digest=None,
        size_bytes=len(content),
    )
