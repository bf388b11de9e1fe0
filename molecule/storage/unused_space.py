"""Overwrite the unused bytes of an open SQLite database with zeros, a few megabytes at a time.

`secure_delete` clears a deleted row, but not the copies that rebalancing left between the cells of
other pages. `VACUUM` would, but it blocks writes throughout and needs twice the disk space. The
page layout is described at https://www.sqlite.org/fileformat.html.

Invariant: the file is written only under SQLite's write lock while the WAL is empty, and only bytes
that SQLite never reads change. A write that a crash interrupts is therefore harmless.
"""

import itertools
import os
import sqlite3
import struct
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final, NamedTuple

from molecule.model.errors import DamagedData
from molecule.storage import schema

AT_START: Final = "PRAGMA wal_autocheckpoint=0"
"""Run on the writer, so that the WAL names every page that changed between two steps."""
AFTER_STEP: Final = "PRAGMA shrink_memory"
"""Run on the writer, which would otherwise write the old bytes back from its cache."""
AT_END: Final = "PRAGMA wal_autocheckpoint=1000"

_STEP_PAGES: Final = 4096
_READER_WAIT_S: Final = 0.2
_LOCK_BYTE: Final = 1024**3
_WAL_HEADER_BYTES, _FRAME_HEADER_BYTES = 32, 24
_MAP_ENTRY_BYTES: Final = 5
_MAP_FREE: Final = b"\2\0\0\0\0"
_MAP_TREE_KINDS: Final = (1, 5)
_TREE_HEADER_BYTES: Final = {2: 12, 5: 12, 10: 8, 13: 8}


class Progress(NamedTuple):
    """The part of a long task that is done, and what prevents the rest at the moment."""

    done: int
    total: int
    waiting_for: str = ""


class UnusedSpace:
    """Clears one database file. All methods block."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        self._file = -1
        self._page_bytes = 0
        self._next_page = 1
        self._changed: set[int] = set()

    def close(self) -> None:
        """Close the file. Close all connections first, because this drops their POSIX locks."""
        with self._lock:
            if self._file >= 0:
                os.close(self._file)
                self._file = -1

    def rewind(self) -> None:
        """Start a new pass."""
        self._next_page = 1

    def step(self) -> Progress | None:
        """Empty the WAL and clear the next pages. Return None when the pass is complete."""
        with (
            self._lock,
            schema.storage_errors(self._path),
            closing(
                sqlite3.connect(self._path, isolation_level=None, timeout=_READER_WAIT_S)
            ) as connection,
        ):
            self._prepare(connection)
            # A write can move a page that is not cleared yet to a position that the pass has left.
            self._changed.update(self._pages_in_wal() if self._next_page > 1 else ())
            connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
            connection.execute("BEGIN IMMEDIATE")
            (count,) = connection.execute("PRAGMA page_count").fetchone()
            if schema.wal_bytes(self._path):
                return Progress(self._next_page, count, "a backup, snapshot transfer or long query")
            end = min(self._next_page + _STEP_PAGES, count + 1)
            pages = {page for page in self._changed if page < end}
            self._clear(sorted(pages.union(range(self._next_page, end))))
            self._changed.clear()
            self._next_page = end
            if end <= count:
                return Progress(end, count)
            schema.sync_file(schema.wal_path(self._path))
            return None

    def _prepare(self, connection: sqlite3.Connection) -> None:
        connection.execute("PRAGMA synchronous=FULL")
        if connection.execute("PRAGMA auto_vacuum").fetchone()[0] != schema.INCREMENTAL:
            raise DamagedData(
                f"{self._path} was created without incremental vacuum and cannot be scrubbed: "
                "replace this node"
            )
        (self._page_bytes,) = connection.execute("PRAGMA page_size").fetchone()
        if self._file < 0:
            self._file = os.open(self._path, os.O_RDWR)

    def _pages_in_wal(self) -> Iterator[int]:
        frame_bytes = _FRAME_HEADER_BYTES + self._page_bytes
        with suppress(FileNotFoundError), schema.wal_path(self._path).open("rb") as wal:
            wal.seek(_WAL_HEADER_BYTES)
            while frames := wal.read(frame_bytes * 1024):
                for start in range(0, len(frames), frame_bytes):
                    yield int.from_bytes(frames[start : start + 4])

    def _clear(self, pages: Sequence[int]) -> None:
        trunks, lock_page = self._free_list_trunks(), self._lock_page()
        # Page 1 holds only the schema.
        mapped = (page for page in pages if page > 1 and page != lock_page)
        for map_page, group in itertools.groupby(mapped, self._map_page):
            if described := [page for page in group if page > map_page]:
                self._clear_group(map_page, described, trunks)
        os.fdatasync(self._file)

    def _clear_group(self, map_page: int, pages: Sequence[int], trunks: Mapping[int, int]) -> None:
        """Clear pages with one read and one write, because each call competes for the GIL."""
        size, first = self._page_bytes, pages[0]
        entries = self._read(map_page)
        content = bytearray(self._read(first, pages[-1] - first + 1))
        view, low, high = memoryview(content), len(content), 0
        for page in pages:
            base, entry = (page - first) * size, (page - map_page - 1) * _MAP_ENTRY_BYTES
            unused: list[tuple[int, int]] | None = []
            if entries[entry] in _MAP_TREE_KINDS:
                unused = _unused_ranges(view[base : base + size])
            elif entries.startswith(_MAP_FREE, entry):
                unused = [(trunks.get(page, 0), size)]
            if unused is None:
                raise DamagedData(f"page {page} of {self._path} is corrupt: replace this node")
            for start, end in unused:
                if not content.startswith(zeros := bytes(end - start), base + start):
                    view[base + start : base + end] = zeros
                    low, high = min(low, base + start), base + end
        while low < high:
            low += os.pwrite(self._file, view[low:high], (first - 1) * size + low)

    def _free_list_trunks(self) -> dict[int, int]:
        """Return the free pages that list other free pages, with the bytes that each list takes."""
        trunks: dict[int, int] = {}
        page = int.from_bytes(self._read(1)[32:36])
        while page and page not in trunks:
            following, leaves = struct.unpack_from(">II", self._read(page))
            trunks[page] = min(8 + 4 * leaves, self._page_bytes)
            page = following
        return trunks

    def _map_page(self, page: int) -> int:
        """Return the page of the pointer map that records the kind of `page`."""
        period = self._page_bytes // _MAP_ENTRY_BYTES + 1
        map_page = (page - 2) // period * period + 2
        return map_page + (map_page == self._lock_page())

    def _lock_page(self) -> int:
        return _LOCK_BYTE // self._page_bytes + 1

    def _read(self, page: int, count: int = 1) -> bytes:
        content = os.pread(self._file, count * self._page_bytes, (page - 1) * self._page_bytes)
        if len(content) < count * self._page_bytes:
            raise DamagedData(f"{self._path} is truncated at page {page}: replace this node")
        return content


def _unused_ranges(page: memoryview) -> list[tuple[int, int]] | None:
    """Return the gap and the free blocks of a B-tree page in order, or None if it is malformed."""
    kind, block, cells, end = struct.unpack_from(">BHHH", page)
    if kind not in _TREE_HEADER_BYTES:
        return None
    ranges = [(_TREE_HEADER_BYTES[kind] + 2 * cells, end)]
    while block:
        if not end <= block <= len(page) - 4:
            return None
        following, size = struct.unpack_from(">HH", page, block)
        ranges.append((block + 4, block + size))
        block, end = following, block + max(size, 4)
    return ranges if all(start <= stop <= len(page) for start, stop in ranges) else None
