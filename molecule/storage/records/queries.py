"""Read record journals, including the parts that are not yet written to SQLite.

A family is an execution, called the origin, with its retries, resumes and redrives. Every method
reads the buffer first, so that a concurrent flush can duplicate a row but never hide it.
"""

# ruff: noqa: S608
import math
from collections.abc import AsyncIterator, Collection, Sequence
from pathlib import Path
from typing import Any, Final

import orjson

from molecule.model.runtime.journal_rows import DEAD_LETTER_OWNER, STAGED, JournalRow
from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import schema
from molecule.storage.read_pool import ReadPool
from molecule.storage.records import key_index, tables
from molecule.storage.write_buffer import WriteBuffer

PartName = tuple[str, str, int]
_KEY: Final = "execution, commit_id, number"
_IN_FAMILY: Final = "(execution = ?3 OR (origin = ?3 AND origin != ''))"
_OF_DEAD_LETTER: Final = f"execution GLOB '{DEAD_LETTER_OWNER}*'"
_PARTS_AT_ONCE: Final = 32
_SCANNED_KEY_BYTES_MAX: Final = 4 * 1024 * 1024
"""A family with more keys than this is searched through the index."""
_UNLIMITED: Final = -1


class RecordQueries:
    """Runs the queries on the store's scan connections."""

    def __init__(
        self, path: Path, pool: ReadPool, buffer: WriteBuffer, cipher: StorageCipher
    ) -> None:
        self._path, self._scan, self._buffer, self._cipher = path, pool.scan, buffer, cipher

    async def executions_with_key(self, digest: bytes, *, limit: int) -> list[tuple[str, str]]:
        """Return up to `limit` executions that have a key, each with its origin, newest first."""
        rows = [row for row in reversed(self._buffered()) if digest in row.content]
        pairs: list[Sequence[str]] = [
            (row.execution, row.origin)
            for row in rows
            if not row.execution.startswith(DEAD_LETTER_OWNER)
        ]
        sql = key_index.parts_with_key(
            "DISTINCT execution, origin",
            f"NOT {_OF_DEAD_LETTER}",
            is_encrypted=self._cipher.is_active,
        )
        # Both halves of the query may select the same execution.
        pairs += await self._packed("execution, origin", sql, digest, 2 * limit)
        return list({name: origin or name for name, origin in pairs}.items())[:limit]

    async def set_aside_with_key(self, digest: bytes, *, limit: int) -> set[str]:
        """Return the owners of up to about `limit` dead letters of triggers that have a key."""
        owners = {row.execution for row in self._buffered() if digest in row.content}
        sql = key_index.parts_with_key(
            "execution", _OF_DEAD_LETTER, is_encrypted=self._cipher.is_active
        )
        owners.update(owner for (owner,) in await self._packed("execution", sql, digest, limit))
        return {owner for owner in owners if owner.startswith(DEAD_LETTER_OWNER)}

    async def locate(self, digest: bytes, *, limit: int) -> dict[str, list[PartName]] | None:
        """Return the parts with a key by origin, or None if there are `limit` or more."""
        parts = {(row.origin, *row[:3]) for row in self._buffered() if digest in row.content}
        columns = f"origin, {_KEY}"
        sql = key_index.parts_with_key(columns, "1", is_encrypted=self._cipher.is_active)
        parts.update(await self._packed(columns, sql, digest, limit))
        families: dict[str, list[PartName]] = {}
        for origin, execution, commit, number in sorted(parts):
            families.setdefault(origin or execution, []).append((execution, commit, number))
        return families if len(parts) < limit else None

    async def parts_with_key(
        self,
        origin: str,
        digest: bytes,
        *,
        bytes_max: float = math.inf,
        located: Sequence[PartName] = (),
    ) -> list[JournalRow]:
        """Return the parts of a family that have a key, even uncommitted, up to a total size.

        Passing the result of `locate` saves a second search.
        """
        buffered = [row for row in self._buffered(origin) if digest in row.content]
        keys = located or await self._locate_in_family(origin, digest)
        rows = []
        async for row in self._read(keys, buffered):
            if digest in row.content:
                rows.append(row)
                if (bytes_max := bytes_max - len(row.content)) <= 0:
                    break
        return rows

    async def _locate_in_family(self, origin: str, digest: bytes) -> list[PartName]:
        values, is_encrypted = (digest, _UNLIMITED, origin), self._cipher.is_active
        family = f"FROM journal_parts WHERE {_IN_FAMILY}"
        ((key_bytes,),) = await self._scan(f"SELECT total(key_bytes) {family}", values)
        content = key_index.plain("content", is_encrypted=is_encrypted)
        sql = f"SELECT {_KEY} {family} AND iif(key_bytes, instr({content}, ?1), 0) LIMIT ?2"
        if key_bytes > _SCANNED_KEY_BYTES_MAX:
            sql = key_index.parts_with_key(_KEY, _IN_FAMILY, is_encrypted=is_encrypted)
        return await self._packed(_KEY, sql, *values)

    async def parts_about(
        self, origin: str, ranges: Collection[tuple[str, str]], *, key_bytes_max: int, limit: int
    ) -> AsyncIterator[JournalRow]:
        """Yield the parts of a family whose document ids overlap one of the ranges."""
        buffered = [
            row
            for row in self._buffered(origin)
            if row.key_bytes <= key_bytes_max
            and any(row.last_id >= first and row.first_id <= last for first, last in ranges)
        ]
        overlaps = " OR ".join(["(last_id >= ? AND first_id <= ?)"] * len(ranges))
        sql = (
            f"SELECT {_KEY} FROM journal_parts WHERE {_IN_FAMILY} AND key_bytes <= ?1 "
            f"AND ({overlaps}) LIMIT ?2"
        )
        bounds = (bound for pair in ranges for bound in pair)
        keys = await self._packed(_KEY, sql, key_bytes_max, limit, origin, *bounds)
        async for row in self._read(keys, buffered):
            yield row

    async def parts_of(self, execution: str) -> AsyncIterator[JournalRow]:
        """Yield all parts of an execution, in no particular order."""
        buffered = [row for row in self._buffered() if row.execution == execution]
        sql = f"SELECT {_KEY} FROM journal_parts WHERE execution = ? AND ({_KEY}) > (?, ?, ?)"
        after: PartName = (execution, "", 0)
        while keys := await self._packed(
            _KEY, f"{sql} ORDER BY {_KEY} LIMIT 4096", execution, *after
        ):
            after = max(keys)
            async for row in self._read(list(set(keys) - {one[:3] for one in buffered}), ()):
                yield row
        async for row in self._read((), buffered):
            yield row

    async def committed(self, rows: Collection[JournalRow]) -> list[JournalRow]:
        """Return the parts in commit order, without staged ones whose commit has not happened."""
        ends = {row[:2]: row[2:4] for row in self._buffered() if row.serial != STAGED}
        sql = "SELECT number, serial FROM journal_parts WHERE execution = ? AND commit_id = ?"
        for commit in {row[:2] for row in rows if row.serial == STAGED} - ends.keys():
            stored = await self._scan(f"{sql} AND serial LIMIT 1", commit)
            ends[commit] = stored[0] if stored else (0, STAGED)
        kept = (row for row in rows if row.serial != STAGED or row.number < ends[row[:2]][0])
        return sorted(kept, key=lambda row: (row.serial or ends[row[:2]][1], row.number))

    async def receivers(self, link: str) -> list[str]:
        """Return the executions that have received the item with this link, oldest first."""
        batches = self._buffer.batches
        names = {row.execution for batch in batches for row in batch.handovers if row.link == link}
        stored = await self._scan("SELECT execution FROM handovers WHERE link = ?", (link,))
        return sorted(names.union(name for (name,) in stored))

    def _buffered(self, origin: str | None = None) -> list[JournalRow]:
        edits = self._buffered_edits()
        return [
            row._replace(content=edits[row[:3]]) if row[:3] in edits else row
            for batch in self._buffer.batches
            for row in batch.journal
            if origin in (None, row.execution, row.origin)
        ]

    def _buffered_edits(self) -> dict[PartName, bytes]:
        batches = self._buffer.batches
        return {edit[:3]: edit.content for batch in batches for edit in batch.journal_edits}

    async def _packed(self, columns: str, sql: str, *values: object) -> list[Any]:
        """Return a query's rows through a single result row; see `table_scan.py`."""
        packing = f"SELECT json_group_array(json_array({columns})) FROM ({sql})"
        ((packed,),) = await self._scan(packing, values)
        return list(map(tuple, orjson.loads(packed)))

    async def _read(
        self, keys: Sequence[PartName], buffered: Sequence[JournalRow]
    ) -> AsyncIterator[JournalRow]:
        """Yield the buffered and the stored parts that have content, each once."""
        latest = {row[:3]: row for row in buffered}
        for row in latest.values():
            if row.content:
                yield row
        keys = [key for key in keys if key not in latest]
        for start in range(0, len(keys), _PARTS_AT_ONCE):
            group, edits = keys[start : start + _PARTS_AT_ONCE], self._buffered_edits()
            sql = (
                f"WITH named ({_KEY}) AS (VALUES {', '.join(['(?, ?, ?)'] * len(group))}) "
                f"SELECT {', '.join(tables.TABLES['journal_parts'])} "
                f"FROM named CROSS JOIN journal_parts USING ({_KEY})"
            )
            for *columns, checksum in await self._scan(sql, [one for key in group for one in key]):
                row = JournalRow(*columns)
                schema.verify_row(self._path, "journal_parts", (*row[:3], row.content, checksum))
                if row.content:
                    yield row._replace(content=edits.get(row[:3], row.content))
