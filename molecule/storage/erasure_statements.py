"""Build the SQL statements that remove one person's records from rows which stay.

Invariant: the statements only update, so a row that this voter has already purged stays purged.
"""

# ruff: noqa: S608
from collections.abc import Callable, Iterator
from typing import Any, Final

import orjson

from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import row_checksums, timeline_packs
from molecule.storage.history import search_index
from molecule.storage.row_encryption import encrypt_rows
from molecule.storage.row_types import DeadLetterRow, HistoryRow, PayloadRow, RewrittenRow

_Statement = tuple[str, tuple[Any, ...]]
_BLOCK: Final = f"SELECT rowid / {search_index.BLOCK_ROWS} FROM history WHERE execution = ?"
_NEW_BODY: Final = "with_fact(event, decrypt(body), ?2, ?3, ?4, ?5)"
# Each voter packs events differently. An event is in the first row whose key is not below its own.
_SET_FACT: Final = f"""
UPDATE timeline SET body = encrypt({_NEW_BODY}),
  sum = encrypt(body_checksum(execution, log_index, position, at_ms, event, {_NEW_BODY}))
WHERE execution = ?1 AND (log_index, position) = (
  SELECT log_index, position FROM timeline
  WHERE execution = ?1 AND (log_index, position) >= (?2, ?3) ORDER BY 1, 2 LIMIT 1)
AND (substr(event, 1, 1) = '{timeline_packs.PREFIX}' OR (log_index, position) = (?2, ?3))
"""


def statements(row: RewrittenRow, cipher: StorageCipher) -> Iterator[_Statement]:
    """Yield the statements that store the new form of a row, each with its parameters."""
    if isinstance(row, PayloadRow):
        (stored,) = encrypt_rows(cipher, "payloads", [(*row, row_checksums.payload_checksum(row))])
        sql = (
            "UPDATE payloads SET (slot, inline, digest, size_bytes, sum) = (?2, ?3, ?4, ?5, ?6) "
            "WHERE execution = ?1 AND slot IN (?7, ?8)"
        )
        yield sql, (*stored, *cipher.stored_forms(row.slot))
    elif isinstance(row, DeadLetterRow):
        (stored,) = encrypt_rows(cipher, "dead_letters", [(*row, row_checksums.checksum(row))])
        columns, places = ", ".join(row._fields[2:]), ", ".join("?" * len(stored[2:]))
        sql = (
            f"UPDATE dead_letters SET ({columns}, sum) = ({places}) "
            "WHERE log_index = ? AND position = ?"
        )
        yield sql, (*stored[2:], *row[:2])
    elif isinstance(row, HistoryRow):
        yield from _history_statements(row, cipher)
    else:
        yield _SET_FACT, tuple(row)


def _history_statements(row: HistoryRow, cipher: StorageCipher) -> Iterator[_Statement]:
    checksum = row_checksums.checksum(row_checksums.with_track((*row[:7], row.body), row.track))
    values = (cipher.encrypt(row.body), cipher.encrypt(checksum), row.execution)
    yield "UPDATE history SET body = ?, sum = ? WHERE execution = ?", values
    for place, (_, value) in enumerate(row.track):
        sql = "UPDATE history_track SET value = ? WHERE execution = ? AND place = ?"
        yield sql, (cipher.encrypt(value), row.execution, place)
    yield f"DELETE FROM history_summaries WHERE block = ({_BLOCK})", (row.execution,)
    yield f"INSERT OR IGNORE INTO stale_blocks {_BLOCK}", (row.execution,)


def _with_fact(event: str, body: bytes, *edit: Any) -> bytes:
    *key, name, value = edit
    content = orjson.loads(body)
    if event.startswith(timeline_packs.PREFIX):
        for facts in (each[-1] for each in content if each[:2] == key):
            facts[name] = orjson.loads(value)
    else:
        content["facts"][name] = orjson.loads(value)
    return orjson.dumps(content)


FUNCTIONS: Final[dict[str, Callable[..., Any]]] = {
    "with_fact": _with_fact,
    "body_checksum": lambda *row: row_checksums.body_checksum(row),
}
"""The SQL functions that the statements need on the writing connection."""
