"""Encrypt and decrypt the columns of `state.db` that can contain users' data.

Checksums are computed over the plaintext and then encrypted too. A row therefore has the same
checksum on every voter, and a ciphertext that fails to decrypt is reported as a corrupt row.

A payload's slot can contain a signal's idempotency key, and a dead letter's `execution` can be the
ID of a trigger group. Both are looked up by their ciphertext, which is deterministic. A keyed hash
would not do, because a snapshot must recover the values for a voter with another key.
"""

import itertools
import sqlite3
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, Final

from molecule.model.errors import DamagedData
from molecule.model.runtime.storage_cipher import KEY_MISSING, StorageCipher
from molecule.storage import audit_sql, schema
from molecule.storage.row_types import SnapshotRow

_ENCRYPTED: Final = {
    "snapshot": ("key", "value", "sum"),
    "timeline": ("body", "sum"),
    "history": ("body", "sum"),
    "journal_parts": ("content", "sum"),
    "keyed": ("value", "sum"),
    "handovers": (),
    "daily_balances": (),
    "history_track": ("value",),
    "payloads": ("slot", "inline", "sum"),
    "dead_letters": ("execution", "document", "step", "error", "inline", "sum"),
}

Rows = list[tuple[Any, ...]]


def encrypt_rows(cipher: StorageCipher, table: str, rows: Rows) -> Rows:
    """Return complete rows of `table` in their stored form."""
    if not cipher.is_active:
        return rows
    is_secret = [column in _ENCRYPTED[table] for column in schema.TABLES[table]]

    def encrypt(row: tuple[Any, ...]) -> tuple[Any, ...]:
        pairs = zip(row, is_secret, strict=True)
        stored = tuple(cipher.encrypt(value) if secret else value for value, secret in pairs)
        # Audit records are read by ranges of their keys, which are only sequence numbers.
        is_audit = table == "snapshot" and row[0] == audit_sql.TABLE_NAME
        return (*row[:2], *stored[2:]) if is_audit else stored

    return [encrypt(row) for row in rows]


def decrypt_rows(cipher: StorageCipher, rows: Iterable[Iterable[Any]]) -> Rows:
    """Return the result rows of any query with their values decrypted."""
    if not cipher.is_active:
        return [tuple(row) for row in rows]
    return [tuple(map(cipher.decrypt, row)) for row in rows]


def snapshot_rows(
    cipher: StorageCipher, path: Path, connection: sqlite3.Connection
) -> Iterator[SnapshotRow]:
    """Yield the verified objects of the replicated state, ordered by table and key."""
    stored = connection.execute(audit_sql.STATE_ROWS)
    for _, rows in itertools.groupby(stored, key=lambda row: row[0]):
        # Encrypted keys are stored in a different order on each voter.
        ordered: Iterable[Sequence[Any]] = rows
        if cipher.is_active:
            ordered = sorted(decrypt_rows(cipher, ordered), key=lambda row: row[1])
        for row in ordered:
            if isinstance(row[-1], bytes) and not cipher.is_active:
                raise DamagedData(f"{path} cannot be read: {KEY_MISSING}", path=str(path))
            yield SnapshotRow(*schema.verify_row(path, "snapshot", row))
