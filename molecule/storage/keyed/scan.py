"""Check every row and index of the keyed store, as it was at one moment."""

import shutil
import sqlite3
import threading
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple

from molecule.model.errors import DamagedData, Unavailable
from molecule.model.runtime.keyed_entries import Entry
from molecule.storage import row_checksums, schema
from molecule.storage.keyed import table
from molecule.storage.keyed.reader import KeyedReader
from molecule.storage.table_scan import TableScan

_BATCH_ROWS: Final = 1_000
"""Checking this many rows holds the interpreter for a few milliseconds."""
_INSTRUCTIONS_PER_PAUSE: Final = 200_000
_WAL_BYTES_TOLERATED: Final = 64 * 1024 * 1024
_WAL_BYTES_MAX: Final = 8 * 1024 * 1024 * 1024


class Summary(NamedTuple):
    """The number of entries and the sum of their checksums, which are equal on all replicas."""

    keys: int
    checksum: int


class KeyedScan:
    """A view of the store, which `run` checks in another thread with at most half of a core.

    `unflushed` has the changes that hide the disk's entries, and `expected_keys` is the number of
    entries that the replicated state counts.
    """

    def __init__(
        self, reader: KeyedReader, unflushed: Mapping[bytes, Entry | None], expected_keys: int
    ) -> None:
        self._reader, self._unflushed, self._expected_keys = reader, unflushed, expected_keys
        self._connection = reader.open_view()
        self._cancelled = threading.Event()
        self._resumed_s = 0.0

    def cancel(self) -> None:
        """Make `run` raise `Unavailable` soon."""
        self._cancelled.set()

    def run(self) -> Summary:
        """Return the store's summary. Report damage through the reader, which raises it."""
        self._resumed_s = time.monotonic()
        try:
            self._check_indexes()
            return self._summarize()
        except sqlite3.Error as error:
            self._raise_if_cancelled()
            raise self._reader.failure(error) from error
        finally:
            self._connection.close()

    def _check_indexes(self) -> None:
        self._connection.set_progress_handler(self._pause, _INSTRUCTIONS_PER_PAUSE)
        (result,) = self._connection.execute("PRAGMA integrity_check(keyed)").fetchone()
        self._connection.set_progress_handler(None, 0)
        self._raise_if_cancelled()
        if result != "ok":
            raise self._reader.damage(f"SQLite reports: {result.splitlines()[-1]}")

    def _summarize(self) -> Summary:
        sums = [table.columns(key, one)[-1] for key, one in self._unflushed.items() if one]
        keys, checksum = len(sums), sum(sums)
        decrypt = self._reader.cipher.decrypt
        for key, expires_at_ms, owner, value, stored_sum in self._rows():
            row_sum = row_checksums.checksum((key, expires_at_ms, owner, decrypt(value)))
            if row_sum != decrypt(stored_sum):
                # The storage key may have changed since this view, so the present row decides.
                self._reader.read_separately(key)
                raise Unavailable("a row was rewritten while it was being checked")
            if key not in self._unflushed:
                keys, checksum = keys + 1, checksum + row_sum
        if keys != self._expected_keys:
            raise self._reader.damage(f"it has {keys} keys instead of {self._expected_keys}")
        return Summary(keys, checksum)

    def _rows(self) -> Iterator[tuple[Any, ...]]:
        (left,) = self._connection.execute("SELECT count(*) FROM keyed").fetchone()
        scan = TableScan("keyed", table.COLUMNS, (), rows_max=_BATCH_ROWS)
        while left > 0:
            try:
                rows = scan.advance(self._connection.execute(*scan.query()).fetchone())
            except DamagedData as error:
                raise self._reader.damage(error.message) from error
            yield from rows
            left -= len(rows)
            self._pause()
            self._raise_if_cancelled()

    def _pause(self) -> bool:
        """Wait as long as the last piece of work took, and return whether the scan must end."""
        if _is_wal_too_large(self._reader.path):
            self.cancel()
        is_cancelled = self._cancelled.wait(min(time.monotonic() - self._resumed_s, 1.0))
        self._resumed_s = time.monotonic()
        return is_cancelled

    def _raise_if_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise Unavailable("the scan was stopped, or its view kept too much of the WAL")


def _is_wal_too_large(path: Path) -> bool:
    """Return whether the WAL, which cannot be reset while a view is open, threatens the disk."""
    size = schema.wal_bytes(path)
    return size > _WAL_BYTES_TOLERATED and size > min(_WAL_BYTES_MAX, shutil.disk_usage(path).free)
