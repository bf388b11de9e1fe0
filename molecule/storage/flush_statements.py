"""Merge the batches of one flush into the SQL statements of a single transaction.

`merge_batches` is pure and may run in any thread.

Invariant: writing the same batches twice gives the same result, because a flush whose result was
lost is repeated.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from molecule.model.runtime import keyed_entries
from molecule.model.runtime.journal_rows import DEAD_LETTER_OWNER
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage import audit_sql, daily_balances, erasure_statements, timeline_packs
from molecule.storage.keyed import table as keyed_table
from molecule.storage.records import tables as record_tables
from molecule.storage.row_checksums import (
    body_checksum,
    checksum,
    payload_checksum,
    snapshot_checksum,
    with_track,
)
from molecule.storage.row_encryption import encrypt_rows
from molecule.storage.row_types import Batch, HistoryRow, Mark


class Statement(NamedTuple):
    """An SQL statement and the parameter tuples to execute it with, in order."""

    sql: str
    values: list[tuple[Any, ...]]


_PUT_ROW: Final = "INSERT OR REPLACE INTO snapshot VALUES (?, ?, ?, ?)"
_DROP_ROW: Final = "DELETE FROM snapshot WHERE table_name = ? AND key = ?"
_PUT_TIMELINE: Final = "INSERT OR REPLACE INTO timeline VALUES (?, ?, ?, ?, ?, ?, ?)"
_PUT_HISTORY: Final = "INSERT OR REPLACE INTO history VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)"
_PUT_TRACK: Final = "INSERT OR REPLACE INTO history_track VALUES (?, ?, ?, ?, ?)"
_PUT_PAYLOAD: Final = "INSERT OR REPLACE INTO payloads VALUES (?, ?, ?, ?, ?, ?)"
_DROP_PAYLOAD: Final = "DELETE FROM payloads WHERE execution = ? AND slot = ?"
_PUT_DEAD_LETTER: Final = (
    "INSERT OR REPLACE INTO dead_letters VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
)
_DROP_DEAD_LETTER: Final = "DELETE FROM dead_letters WHERE log_index = ? AND position = ?"
DROP_EXECUTION: Final = {
    table: f"DELETE FROM {table} WHERE execution = ?"  # noqa: S608
    for table in ("timeline", "payloads", "history_track", "history", *record_tables.TABLES)
}
_MARK: Final = "UPDATE meta SET value = ? WHERE name = ?"
_TABLE_OF: Final = {
    _PUT_ROW: "snapshot",
    keyed_table.PUT: "keyed",
    _PUT_TIMELINE: "timeline",
    _PUT_HISTORY: "history",
    _PUT_TRACK: "history_track",
    _PUT_PAYLOAD: "payloads",
    _PUT_DEAD_LETTER: "dead_letters",
    record_tables.PUT_PART: "journal_parts",
    record_tables.PUT_HANDOVER: "handovers",
}
_DROP_MANY: Final = {
    _DROP_ROW: (0, "DELETE FROM snapshot WHERE table_name = ? AND key IN ({})"),
    _DROP_PAYLOAD: (1, "DELETE FROM payloads WHERE slot = ? AND execution IN ({})"),
}
"""For each deletion, the parameter that many rows share, and the statement that deletes them."""
_GROUP_SIZES: Final = (64, 8, 1)
"""The numbers of rows in one statement. With few sizes, SQLite's statement cache holds them all."""


def merge_batches(
    batches: Sequence[Batch], mark: Mark, cipher: StorageCipher = PLAINTEXT, stored_index: int = 0
) -> list[Statement]:
    """Return the SQL statements that write each row's latest value and then the log position."""
    rows = {row[:2]: row[2] for batch in batches for row in batch.rows}
    keyed = {name[1]: rows.pop(name) for name in list(rows) if name[0] == keyed_entries.TABLE}
    payloads = {row[:2]: row for batch in batches for row in batch.payloads}
    history = {row[0]: row for batch in batches for row in batch.history}
    erased = [(execution,) for batch in batches for execution in batch.erased]
    timeline = chain(
        *(batch.timeline for batch in batches),
        timeline_packs.pack(chain.from_iterable(batch.events for batch in batches)),
    )
    statements = [
        Statement(
            _PUT_ROW,
            [
                (table, key, value, snapshot_checksum(table, key, value))
                for (table, key), value in rows.items()
                if value is not None
            ],
        ),
        Statement(_DROP_ROW, [key for key, value in rows.items() if value is None]),
        Statement(_PUT_TIMELINE, [(*row, body_checksum(row)) for row in timeline]),
        Statement(_PUT_HISTORY, [_history_values(row) for row in history.values()]),
        Statement(
            _PUT_TRACK,
            [
                (row[0], position, name, value, row[5])
                for row in history.values()
                if row[7]
                for position, (name, value) in enumerate(row[7])
            ],
        ),
        Statement(
            _PUT_PAYLOAD,
            [(*row, payload_checksum(row)) for row in payloads.values() if _has_body(row)],
        ),
        Statement(_DROP_PAYLOAD, [key for key, row in payloads.items() if not _has_body(row)]),
        Statement(
            _PUT_DEAD_LETTER,
            [_with_checksum(row) for batch in batches for row in batch.dead_letters],
        ),
        Statement(_DROP_DEAD_LETTER, [key for batch in batches for key in batch.letters_gone]),
        *_keyed_statements(keyed),
        *_journal_statements(batches),
        *(Statement(*one) for one in daily_balances.statements(batches, stored_index)),
        *(Statement(sql, erased) for sql in DROP_EXECUTION.values()),
        Statement(
            _PUT_ROW,
            [
                _with_checksum((audit_sql.TABLE_NAME, audit_sql.key(sequence), record))
                for batch in batches
                for sequence, record in batch.audit_records
            ],
        ),
        Statement(
            audit_sql.EXPIRE,
            [(audit_sql.key(batch.audit_expired),) for batch in batches if batch.audit_expired],
        ),
        Statement(_MARK, [(mark.index, "index"), (mark.term, "term"), (mark.hash, "hash")]),
    ]
    if cipher.is_active:
        statements = [
            # A row that has not been rewritten yet is stored under the earlier form of its key.
            Statement(_DROP_ROW, [(table, cipher.earlier_form(key)) for table, key in rows]),
            Statement(
                _DROP_PAYLOAD, [(name, cipher.earlier_form(slot)) for name, slot in payloads]
            ),
            *(_encrypted(statement, cipher) for statement in statements),
        ]
    for row in chain.from_iterable(batch.rewritten for batch in batches):
        updates = erasure_statements.statements(row, cipher)
        statements += (Statement(sql, [values]) for sql, values in updates)
    return [grouped for each in statements if each.values for grouped in _grouped(each)]


def _keyed_statements(rows: Mapping[bytes, bytes | None]) -> Iterator[Statement]:
    # In key order, consecutive rows descend through the same pages of the index.
    ordered = [(bytes.fromhex(key.decode()), rows[key]) for key in sorted(rows)]
    yield Statement(
        keyed_table.PUT,
        [keyed_table.columns(key, keyed_entries.Entry.decode(row)) for key, row in ordered if row],
    )
    for size, groups in _split([key for key, row in ordered if row is None]):
        yield Statement(keyed_table.DROP.format(", ".join("?" * size)), list(map(tuple, groups)))


def _journal_statements(batches: Sequence[Batch]) -> Iterator[Statement]:
    parts = [(*row, record_tables.checksum(row)) for one in batches for row in one.journal]
    edits = [(*row, record_tables.checksum(row)) for one in batches for row in one.journal_edits]
    yield Statement(record_tables.PUT_PART, [*parts])
    yield Statement(record_tables.EDIT_PART, [*edits])
    gone = (key for one in batches for key in one.letters_gone)
    yield Statement(
        DROP_EXECUTION["journal_parts"],
        [(f"{DEAD_LETTER_OWNER}{index}.{number}",) for index, number in gone],
    )
    yield Statement(record_tables.PUT_HANDOVER, [row for one in batches for row in one.handovers])


def _grouped(statement: Statement) -> Iterator[Statement]:
    """Yield equivalent statements that each write many rows.

    Every execution of a statement releases the GIL and competes for it with the event loop.
    """
    sql, values = statement
    if sql in _TABLE_OF:
        head, _, placeholders = sql.partition("VALUES ")
        for size, groups in _split(values):
            flat = [tuple(chain.from_iterable(group)) for group in groups]
            yield Statement(f"{head}VALUES {', '.join([placeholders] * size)}", flat)
    elif sql in _DROP_MANY:
        shared_at, template = _DROP_MANY[sql]
        keys: dict[object, list[object]] = {}
        for row in values:
            keys.setdefault(row[shared_at], []).append(row[1 - shared_at])
        for shared, own in keys.items():
            for size, groups in _split(own):
                flat = [(shared, *group) for group in groups]
                yield Statement(template.format(", ".join("?" * size)), flat)
    else:
        yield statement


def _split(items: Sequence[Any]) -> Iterator[tuple[int, list[Sequence[Any]]]]:
    """Split `items` into consecutive groups, and yield each group size with its groups."""
    start = 0
    for size in _GROUP_SIZES:
        end = len(items) - (len(items) - start) % size
        if end > start:
            yield size, [items[at : at + size] for at in range(start, end, size)]
        start = end


def _encrypted(statement: Statement, cipher: StorageCipher) -> Statement:
    sql, values = statement
    if sql in (_DROP_ROW, _DROP_PAYLOAD):
        return Statement(sql, [(owner, cipher.encrypt(key)) for owner, key in values])
    if sql in _TABLE_OF:
        return Statement(sql, encrypt_rows(cipher, _TABLE_OF[sql], values))
    return statement


def _with_checksum(row: tuple[Any, ...]) -> tuple[Any, ...]:
    return (*row, checksum(row))


def _history_values(row: HistoryRow) -> tuple[Any, ...]:
    values = (*row[:7], row.body)
    return (
        *values,
        checksum(with_track(values, row.track)) if row.track else body_checksum(values),
    )


def _has_body(row: tuple[Any, ...]) -> bool:
    return row[2] is not None or row[3] is not None
