"""Read the keyed store for the state machine, which cannot wait for another thread.

Every query uses an index. In WAL mode, a reader waits neither for a flush nor for its sync.
"""

import sqlite3
from collections.abc import Callable, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, Final

from molecule.model.runtime.keyed_entries import Entry, Expiry
from molecule.model.runtime.storage_cipher import StorageCipher
from molecule.storage import schema

_ONE: Final = "SELECT * FROM keyed WHERE key = ?"
_BETWEEN: Final = "SELECT * FROM keyed WHERE key >= ? AND key < ? ORDER BY key LIMIT ?"
_EXPIRING: Final = """
    SELECT expires_at_ms, key FROM keyed
    WHERE expires_at_ms != 0 AND (expires_at_ms, key) > (?, ?) AND expires_at_ms < ?
    ORDER BY expires_at_ms, key LIMIT ?"""
_OWNED: Final = "SELECT key FROM keyed WHERE owner != '' AND owner = ?"


def _connect(path: Path) -> sqlite3.Connection:
    address = f"{path.absolute().as_uri()}?mode=rw"
    return sqlite3.connect(address, uri=True, isolation_level=None, check_same_thread=False)


class KeyedReader:
    """A `KeyedDisk` on one `state.db`. All methods block.

    Offline tools keep a state after closing its file, so a closed reader connects for each query.
    """

    def __init__(
        self,
        path: Path,
        cipher: StorageCipher,
        connect: Callable[[Path], sqlite3.Connection] = _connect,
    ) -> None:
        self._path, self._cipher, self._connect = path, cipher, connect
        self._connection: sqlite3.Connection | None = None

    def open(self) -> sqlite3.Connection:
        """Open and return the connection that all queries use until `close`."""
        with schema.storage_errors(self._path):
            self._connection = self._connect(self._path)
            # This opens the WAL now, because file descriptors may have run out at the first read.
            self._connection.execute("SELECT 1 FROM meta").fetchall()
        return self._connection

    def close(self) -> None:
        """Close the connection, if there is one."""
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.close()

    def read(self, key: bytes) -> Entry | None:
        """Return one entry."""
        rows = self._query(_ONE, (key,))
        return self._entry(rows[0]) if rows else None

    def between(self, start: bytes, end: bytes, limit: int) -> list[tuple[bytes, Entry]]:
        """Return the first entries from `start` and before `end`, in key order."""
        return [(row[0], self._entry(row)) for row in self._query(_BETWEEN, (start, end, limit))]

    def expiring(self, after: Expiry, before_ms: int, limit: int) -> list[Expiry]:
        """Return the first expiry times in a range, in order."""
        return self._query(_EXPIRING, (*after, before_ms, limit))

    def owned_by(self, owner: str) -> list[bytes]:
        """Return the keys of an owner's entries."""
        return [key for (key,) in self._query(_OWNED, (owner,))]

    def _entry(self, row: Sequence[Any]) -> Entry:
        plain = (*row[:3], *map(self._cipher.decrypt, row[3:]))
        _, expires_at_ms, owner, value = schema.verify_row(self._path, "keyed", plain)
        return Entry(value, expires_at_ms, owner)

    def _query(self, sql: str, values: Sequence[Any]) -> list[Any]:
        try:
            if self._connection is not None:
                return self._connection.execute(sql, values).fetchall()
            with closing(self._connect(self._path)) as connection:
                return connection.execute(sql, values).fetchall()
        except sqlite3.Error as error:
            raise schema.translate_error(self._path, error) from error
