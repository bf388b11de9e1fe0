"""Maintain the block index from which `history_search.py` selects the history rows to read.

An ordinary index for each sort order and a full-text index would multiply the cost of a write.
Instead, the history is divided into blocks of consecutive row IDs, and each full block is
summarized once. A summary covers the rows of a block that share an environment, process and state.
It holds their row IDs, the range of each sort field, and one line of searchable text per row.

The index is local and derived: snapshots omit it. A trigger drops the
summaries of a block when one of its rows is deleted. The business
keys and errors of a purged execution therefore never outlive it.

Without a full-text index, the time of a search that finds nothing grows with the history.

Invariant: every history row is in a summary, in a stale block, or after the last summarized block.
"""

from typing import Final

from molecule.model.naming import part_ids
from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import sql_queries

BLOCK_ROWS: Final = 512

_LAST_BLOCK: Final = f"(SELECT coalesce(max(rowid), 0) FROM history) / {BLOCK_ROWS}"  # noqa: S608

SCHEMA: Final = (
    """CREATE TABLE IF NOT EXISTS history_summaries (
        block INTEGER NOT NULL, environment TEXT NOT NULL, process TEXT NOT NULL,
        state TEXT NOT NULL, is_part INTEGER NOT NULL, min_execution TEXT, max_execution TEXT,
        min_accepted INTEGER, max_accepted INTEGER, min_ended INTEGER, max_ended INTEGER,
        min_duration INTEGER, max_duration INTEGER, row_ids TEXT NOT NULL, lines BLOB)""",
    "CREATE INDEX IF NOT EXISTS summaries_by_block ON history_summaries (block)",
    "CREATE INDEX IF NOT EXISTS summaries_by_end ON history_summaries (max_ended, max_execution)",
    # With many processes, nearly every row has its own summary, and sorting them all is slow.
    """CREATE INDEX IF NOT EXISTS summaries_by_acceptance
        ON history_summaries (max_accepted, max_execution)""",
    "CREATE TABLE IF NOT EXISTS stale_blocks (block INTEGER PRIMARY KEY)",
    # SQLite reuses the highest row IDs, so the block that is now last is no longer full.
    f"""CREATE TRIGGER IF NOT EXISTS history_deleted AFTER DELETE ON history BEGIN
        DELETE FROM history_summaries WHERE block = old.rowid / {BLOCK_ROWS};
        DELETE FROM history_summaries WHERE block >= {_LAST_BLOCK};
        INSERT OR IGNORE INTO stale_blocks VALUES (old.rowid / {BLOCK_ROWS});
    END""",  # noqa: S608
)

FIRST_UNSUMMARIZED: Final = "(SELECT coalesce(max(block) + 1, 0) FROM history_summaries)"
"""The first block after the last one that has a summary."""

MISSING_BLOCKS: Final = f"""
WITH RECURSIVE later (block) AS (
  SELECT min(rowid) / {BLOCK_ROWS} FROM history WHERE rowid >= {FIRST_UNSUMMARIZED} * {BLOCK_ROWS}
  UNION ALL
  SELECT (SELECT min(rowid) FROM history WHERE rowid >= (block + 1) * {BLOCK_ROWS}) / {BLOCK_ROWS}
  FROM later WHERE block IS NOT NULL)
SELECT block FROM later WHERE block < {_LAST_BLOCK}
UNION SELECT block FROM stale_blocks WHERE block < {_LAST_BLOCK} ORDER BY 1
"""  # noqa: S608
"""Selects the full blocks that have no summaries. They must be summarized in this order."""


def summarize_block(cipher: StorageCipher) -> tuple[str, str]:
    """Return the SQL statements that summarize a block, whose number is their only parameter."""
    value = "CAST(decrypt(value) AS TEXT)" if cipher.is_active else "value"
    keys = f"SELECT group_concat(json_quote({value}), '') FROM history_track"  # noqa: S608
    code, error = (sql_queries.body_field(name, cipher) for name in ("error_code", "error"))
    # Quoting escapes line breaks, and a substring stays a substring when both strings are quoted.
    line = (
        f"json_quote(h.execution) || coalesce(({keys} WHERE execution = h.execution), '') "
        f"|| iif(h.state = 'COMPLETED', '', json_quote({code}) || json_quote({error}))"
    )
    # Without the key of encrypted rows, the lines are unknown and every search reads the rows.
    lines = (
        "iif(typeof(decrypt(max(h.sum))) = 'blob', NULL, "
        f"encrypt(CAST(lower(group_concat({line}, char(10))) AS BLOB)))"
    )
    fields = ("h.execution", "h.submitted_at_ms", "h.ended_at_ms")
    ranges = (f"min({each}), max({each})" for each in (*fields, f"{fields[2]} - {fields[1]}"))
    insert = (
        "INSERT INTO history_summaries SELECT ?1, h.environment, h.process, h.state, "  # noqa: S608
        f"instr(h.execution, '{part_ids.SEPARATOR}') > 0, {', '.join(ranges)}, "
        f"group_concat(h.rowid), {lines} FROM history AS h NOT INDEXED "
        f"WHERE h.rowid >= ?1 * {BLOCK_ROWS} AND h.rowid < (?1 + 1) * {BLOCK_ROWS} "
        "GROUP BY 2, 3, 4, 5"
    )
    return insert, "DELETE FROM stale_blocks WHERE block = ?"
