"""Read the large (TOAST) and generated columns that the log omits from their table.

`sql.cdc` does so for a row under a new key, where a consumer has no earlier value to keep, and
`sql.replicate` for every row. The table may already hold a newer value, or no longer hold the row.
A later change then follows, so a copy still converges.
"""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.connectors.sql.cdc.pgoutput import Relation, RowChange, Texts
from molecule.connectors.sql.cdc.session import Session, quote

_RUNNING: Final = """
    SELECT transactionid::text::bigint FROM pg_locks
    WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock'
"""
_COLUMNS: Final = """
    SELECT attname, attrelid || '.' || attnum, atttypid, format_type(atttypid, -1)
    FROM pg_attribute WHERE attrelid = to_regclass($1)
"""
# Unlike a join, the recursion stops at the row that uses up the bytes in $1.
_ROWS: Final = """
    WITH RECURSIVE molecule_rows (number, room, cells) AS (
        SELECT 0, $1::bigint, NULL::text[] COLLATE "C"
        UNION ALL
        SELECT r.number + 1, r.room - coalesce(pg_column_size(found.cells), 0), found.cells
        FROM molecule_rows r LEFT JOIN LATERAL (
            SELECT ARRAY[{texts}] AS cells FROM {source} t WHERE {condition} LIMIT 1
        ) found ON true
        WHERE r.number < cardinality($2::text[]) AND r.room > 0
    ) SELECT * FROM molecule_rows WHERE number > 0
"""
_NAMES: Final = """
    SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || oid::regclass::text,
        ARRAY(SELECT format_type(each, -1) FROM unnest($2::oid[]) each)
    FROM pg_class WHERE oid = $1
"""
_VISIBILITY_POLL_S: Final = 0.05
_BRIEF_POLLS: Final = 5

_Row = tuple[bytes | None, ...]


class Busy(Exception):
    """The table is locked, or a commit is not yet visible. A later attempt may succeed."""


@dataclass(frozen=True, slots=True)
class Lookup:
    """Reads the current rows of many keys, in the form that the log has."""

    source: str
    """The table as written after FROM."""
    columns: Mapping[str, tuple[str, int]]
    """The identifier and the type OID that each column is expected to have."""
    key: Sequence[str]

    async def lock(self, session: Session) -> bool:
        """Keep the columns from being renamed. Return False if that would mean waiting."""
        import asyncpg

        await session.fetch(
            "SELECT set_config('lock_timeout', '200ms', true), set_config('jit', 'off', true), "
            "set_config('TimeZone', 'UTC', true)"
        )
        try:
            await session.try_fetch(f"SELECT FROM {self.source} LIMIT 0")
        except asyncpg.LockNotAvailableError:
            return False
        return True

    async def read(
        self, session: Session, keys: Sequence[Sequence[bytes]], room_bytes: int
    ) -> tuple[list[_Row | None], int] | None:
        """Return the row or None for each key until the room is used up, and the remaining room.

        Returns None if the table has other columns by now, or may not be read.
        """
        described = await session.try_fetch(_COLUMNS, self.source.removeprefix("ONLY ")) or ()
        types = {row[0]: row[3] for row in described if self.columns.get(row[0]) == row[1:3]}
        if len(types) < len(self.columns):
            return None
        condition = " AND ".join(
            f"t.{quote(name)} = CAST((${number}::text[])[r.number + 1] AS {types[name]})"
            for number, name in enumerate(self.key, start=2)
        )
        texts = ", ".join(f'{_as_logged(name)} COLLATE "C"' for name in self.columns)
        statement = _ROWS.format(texts=texts, source=self.source, condition=condition)
        parts = (list(map(bytes.decode, part)) for part in zip(*keys, strict=True))
        found = await session.try_fetch(statement, room_bytes, *parts)
        if found is None:
            return None
        found.sort(key=lambda row: row["number"])
        rows = [
            cells and tuple(None if cell is None else cell.encode() for cell in cells)
            for _, _, cells in found
        ]
        return rows, found[-1]["room"]


def are_needed(change: RowChange, relation: Relation) -> bool:
    """Return whether a row lacks columns, although its key is new to the consumer."""
    new, old = change.new, change.old or {}
    if new is None or len(new) == len(relation.columns) or relation.has_full_identity:
        return False
    # An update that moves a row into the publication's row filter arrives as an insert.
    return change.operation == "insert" or any(
        relation.columns[at].is_identity and new.get(at, text) != text for at, text in old.items()
    )


async def wait_until_visible(session: Session, transaction_id: int) -> None:
    """Wait for a decoded commit to become visible, which a synchronous standby can delay."""
    async with asyncio.timeout(session.timeout_s):
        while not await become_visible(session, {transaction_id}):
            pass


async def become_visible(session: Session, transaction_ids: set[int]) -> bool:
    """Return whether decoded commits are visible after at most a brief wait."""
    for _ in range(_BRIEF_POLLS):
        if transaction_ids.isdisjoint(row[0] for row in await session.fetch(_RUNNING)):
            return True
        await asyncio.sleep(_VISIBILITY_POLL_S)
    return False


async def read(session: Session, change: RowChange, relation: Relation) -> Texts | None:
    """Return the omitted columns, nothing if the row is gone, or None if they cannot be read."""
    columns = relation.columns
    old = {at: text for at, text in (change.old or {}).items() if columns[at].is_identity}
    known = old | (change.new or {})
    omitted = [at for at in range(len(columns)) if at not in known]
    key = [at for at in known if columns[at].is_identity]
    if not omitted:
        return {}
    names = await session.fetch(_NAMES, relation.oid, [columns[at].type_oid for at in key])
    if not names or not key:
        return None
    ((source, types),) = names
    texts = ", ".join(_as_logged(columns[at].name) for at in omitted)
    condition = " AND ".join(
        f"{quote(columns[at].name)} = CAST(${number}::text AS {type_})"
        for number, (at, type_) in enumerate(zip(key, types, strict=True), start=1)
    )
    statement = f"SELECT {texts} FROM {source} t WHERE {condition}"  # noqa: S608 - quoted names from the catalog
    rows = await session.try_fetch(statement, *(known[at] for at in key))
    if rows is None:
        return None
    return dict(zip(omitted, rows[0], strict=True)) if rows else {}


def _as_logged(name: str) -> str:
    """Select a column of `t`. Unlike a cast to text, `format` gives the form that the log has."""
    return f"CASE num_nulls(t.{quote(name)}) WHEN 0 THEN format('%s', t.{quote(name)}) END"
