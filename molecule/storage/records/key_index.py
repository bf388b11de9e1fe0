"""Maintain the index from key digests to the journal parts that may hold them.

A B-tree would cost a random page write for every record. Instead, consecutive parts form a block,
which stores half of each digest in one string. A search scans those strings, four bytes per record,
and then the parts of the blocks that match.

The index is local and derived, so snapshots omit it. When a part changes or is deleted, a trigger
clears its block's string, so nothing of an erased key remains.

Invariant: every part is in a block that has its keys, in a cleared block, or after the last block.
"""

# ruff: noqa: S608
from array import array
from typing import Final

import aiosqlite

from molecule.model.errors import DamagedData

BLOCK_KEY_BYTES: Final = 256 * 1024
PART_WEIGHT: Final = 256
"""A part counts as this many bytes of keys more, which limits the parts in a block."""
PREFIX_BYTES: Final = 4
_BLOCKS_AT_ONCE: Final = 64
_REBUILT_AT_ONCE: Final = 32

_CLEAR: Final = """UPDATE key_blocks SET prefixes = NULL WHERE prefixes IS NOT NULL
    AND last = (SELECT min(last) FROM key_blocks WHERE last >= old.rowid)"""

SCHEMA: Final = (
    """CREATE TABLE IF NOT EXISTS key_blocks (
        last INTEGER PRIMARY KEY, first INTEGER NOT NULL, prefixes BLOB)""",
    "CREATE INDEX IF NOT EXISTS cleared_blocks ON key_blocks (last) WHERE prefixes IS NULL",
    f"CREATE TRIGGER IF NOT EXISTS part_changed AFTER UPDATE ON journal_parts BEGIN {_CLEAR}; END",
    # SQLite reuses the highest row IDs, so no block may reach beyond the last part.
    f"""CREATE TRIGGER IF NOT EXISTS part_deleted AFTER DELETE ON journal_parts BEGIN {_CLEAR};
        DELETE FROM key_blocks WHERE last > (SELECT coalesce(max(rowid), 0) FROM journal_parts);
    END""",
    # INSERT OR REPLACE deletes a row without running the trigger above.
    """CREATE TRIGGER IF NOT EXISTS part_repeated BEFORE INSERT ON journal_parts BEGIN
        DELETE FROM journal_parts
        WHERE (execution, commit_id, number) = (new.execution, new.commit_id, new.number);
    END""",
)

_INDEXED: Final = "(SELECT coalesce(max(last), 0) FROM key_blocks)"
_NEXT_BLOCK: Final = f"""
SELECT id, {_INDEXED} + 1 FROM (
  SELECT id, sum(key_bytes + {PART_WEIGHT}) OVER (ORDER BY id) AS size FROM (
    SELECT rowid AS id, key_bytes FROM journal_parts WHERE rowid > {_INDEXED}
    ORDER BY rowid LIMIT {BLOCK_KEY_BYTES // PART_WEIGHT}))
WHERE size >= {BLOCK_KEY_BYTES} LIMIT 1
"""
_CLEARED: Final = "SELECT last, first FROM key_blocks WHERE prefixes IS NULL LIMIT ?"


def plain(column: str, *, is_encrypted: bool) -> str:
    """Return the SQL for the decrypted value of a column."""
    return f"decrypt({column})" if is_encrypted else column


def parts_with_key(columns: str, condition: str, *, is_encrypted: bool) -> str:
    """Return a query for the parts `p` that have the digest `?1`, the newest blocks first."""
    content, prefixes = (plain(name, is_encrypted=is_encrypted) for name in ("content", "prefixes"))
    has_key = f"iif(key_bytes AND {condition}, instr({content}, ?1), 0)"
    return f"""
        SELECT * FROM (
          SELECT {columns} FROM journal_parts AS p NOT INDEXED
          WHERE p.rowid > {_INDEXED} AND {has_key} ORDER BY p.rowid DESC LIMIT ?2)
        UNION ALL SELECT * FROM (
          SELECT {columns} FROM key_blocks CROSS JOIN journal_parts AS p NOT INDEXED
          WHERE coalesce(instr({prefixes}, substr(?1, 1, {PREFIX_BYTES})), 1)
          AND p.rowid BETWEEN first AND last AND {has_key}
          ORDER BY last DESC, p.rowid DESC LIMIT ?2)
        LIMIT ?2"""


async def extend(writer: aiosqlite.Connection, *, is_encrypted: bool) -> bool:
    """Build some of the missing blocks in one transaction. Return whether more may be missing."""
    await writer.execute("BEGIN")
    try:
        cleared = list(await writer.execute_fetchall(_CLEARED, (_REBUILT_AT_ONCE,)))
        for last, first in cleared:
            await _build(writer, first, last, is_encrypted=is_encrypted)
        room = _BLOCKS_AT_ONCE
        while room > 0 and (blocks := await writer.execute_fetchall(_NEXT_BLOCK)):
            ((last, first),) = blocks
            await _build(writer, first, last, is_encrypted=is_encrypted)
            room -= 1
        await writer.commit()
    except Exception:
        await writer.rollback()
        raise
    return not room or len(cleared) == _REBUILT_AT_ONCE


async def _build(
    writer: aiosqlite.Connection, first: int, last: int, *, is_encrypted: bool
) -> None:
    # One result row takes the GIL only once; see `table_scan.py`.
    keys = f"hex(substr({plain('content', is_encrypted=is_encrypted)}, -key_bytes))"
    ((digits, checksum_type),) = await writer.execute_fetchall(
        f"SELECT group_concat(iif(key_bytes, {keys}, ''), ''), typeof(decrypt(max(sum))) "
        "FROM journal_parts WHERE rowid BETWEEN ? AND ?",
        (first, last),
    )
    if checksum_type == "null":
        await writer.execute("DELETE FROM key_blocks WHERE last = ?", (last,))
        return
    if checksum_type == "blob" or len(digits or "") % (4 * PREFIX_BYTES):
        raise DamagedData("a part of a record journal is corrupt or cannot be decrypted")
    prefixes = array("I", bytes.fromhex(digits or ""))[::2].tobytes()
    sql = "INSERT OR REPLACE INTO key_blocks VALUES (?, ?, encrypt(?))"
    await writer.execute(sql, (last, first, prefixes))
