"""Stream the state store as snapshot chunks, and build a new state store from such a stream.

The reader holds one read transaction, so the chunks show the database at one index while flushes
continue. The sink builds its file under a temporary name.

Invariant: only a complete, verified and synced copy ever appears under the final name.
"""

import asyncio
import hashlib
import itertools
import sqlite3
import threading
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any, Final, Self

import aiosqlite

from molecule.config import Limits
from molecule.migrations import state_database
from molecule.model.errors import DamagedData, Unavailable
from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage import row_checksums, schema
from molecule.storage.row_encryption import decrypt_rows, encrypt_rows
from molecule.storage.row_types import Mark
from molecule.storage.table_scan import KEY_QUERY, TableScan
from molecule.wire.v1 import snapshot_pb2

_WAL_BYTES_TOLERATED: Final = 1024 * 1024 * 1024
"""Snapshot readers are never aborted while the WAL is at most this large."""
_FIELDS: Final[dict[type, str]] = {int: "integers", bytes: "blobs", str: "texts"}
_NULL: Final = ord("n")
_TYPE_CODES: Final = {int: ord("i"), bytes: ord("b"), str: ord("t"), type(None): _NULL}


async def read_mark(connection: aiosqlite.Connection) -> Mark:
    """Return the log position that this database corresponds to."""
    async with connection.execute(
        "SELECT name, value FROM meta WHERE name IN ('index', 'term', 'hash')"
    ) as cursor:
        meta: dict[str, Any] = {str(name): value for name, value in await cursor.fetchall()}
    try:
        return Mark(int(meta["index"]), int(meta["term"]), bytes(meta["hash"]))
    except (KeyError, TypeError, ValueError) as error:
        raise DamagedData(
            "the state store does not record which log index it corresponds to"
        ) from error


class SnapshotReader:
    """One read transaction on a state store.

    Close it promptly, because SQLite retains old pages while it is open.
    """

    def __init__(
        self, connection: aiosqlite.Connection, mark: Mark, limits: Limits, cipher: StorageCipher
    ) -> None:
        self._cipher = cipher
        self._connection = connection
        self._limits = limits
        self._is_aborted = False
        # If two tasks close an aiosqlite connection concurrently, one of them hangs forever.
        self._connection_lock = asyncio.Lock()
        self.mark = mark

    @classmethod
    async def open(cls, path: Path, limits: Limits, cipher: StorageCipher = PLAINTEXT) -> Self:
        """Start the read transaction. Later flushes are not visible to it."""
        connection = await aiosqlite.connect(path, isolation_level=None)
        try:
            for setting in schema.connection_pragmas():
                await connection.execute(setting)
            await connection.execute("BEGIN")
            mark = await read_mark(connection)
        except BaseException:
            await connection.close()
            raise
        return cls(connection, mark, limits, cipher)

    async def close(self) -> None:
        """End the transaction. Calling it twice is safe."""
        async with self._connection_lock:
            await self._connection.close()

    async def abort(self) -> None:
        """End the transaction early. Reading the next chunk then raises `Unavailable`."""
        self._is_aborted = True
        await self.close()

    async def chunks(self) -> AsyncGenerator[bytes]:
        """Yield a header with the log position, all rows, and a trailer with counts and a hash."""
        header = snapshot_pb2.SnapshotHeader(
            index=self.mark.index,
            term=self.mark.term,
            hash=self.mark.hash,
            schema=schema.VERSION,
            is_encrypted_at_rest=self._cipher.is_active,
        )
        total = hashlib.sha256()
        first = snapshot_pb2.SnapshotChunk(header=header).SerializeToString()
        total.update(first)
        yield first
        counts: dict[str, int] = {}
        existing = {name for (name,) in await self._fetch("SELECT name FROM sqlite_master")}
        for table, columns in schema.TABLES.items():
            if table in schema.ADDED_TABLES - existing:
                continue
            # The names come from `schema.TABLES`, never from external input.
            ((row_count,),) = await self._fetch(f"SELECT count(*) FROM {table}")  # noqa: S608
            key = [name for (name,) in await self._fetch(KEY_QUERY, (table,))]
            scan, counts[table] = TableScan(table, columns, key), 0
            while counts[table] < row_count:
                (packed,) = await self._fetch(*scan.query())
                count, chunks = await asyncio.to_thread(self._decrypt_and_encode, scan, packed)
                counts[table] += count
                for chunk in chunks:
                    total.update(chunk)
                    yield chunk
        trailer = snapshot_pb2.SnapshotTrailer(rows=_listed(counts), sha256=total.digest())
        yield snapshot_pb2.SnapshotChunk(trailer=trailer).SerializeToString()
        # Close now, because the consumer may take a long time to verify the chunks.
        await self.close()

    async def _fetch(self, sql: str, parameters: Sequence[Any] = ()) -> list[Any]:
        async with self._connection_lock:
            self._raise_if_aborted()
            rows = list(await self._connection.execute_fetchall(sql, parameters))
        self._raise_if_aborted()
        return rows

    def _raise_if_aborted(self) -> None:
        if self._is_aborted:
            raise Unavailable(
                "reading the state snapshot was aborted because it took too long and "
                "disk space is low"
            )

    def _decrypt_and_encode(
        self, scan: TableScan, packed: Sequence[Any]
    ) -> tuple[int, list[bytes]]:
        batch = scan.advance(packed)
        # Each voter has its own key. TLS or the backup's encryption protects the stream.
        return len(batch), self._encode(scan.table, decrypt_rows(self._cipher, batch))

    def _encode(self, table: str, batch: Sequence[Any]) -> list[bytes]:
        columns = tuple(zip(*batch, strict=True))
        is_large = sum(map(_size_bytes, columns)) > self._limits.snapshot_chunk_bytes_max
        if is_large and len(batch) > 1:
            half = len(batch) // 2
            return [*self._encode(table, batch[:half]), *self._encode(table, batch[half:])]
        rows = snapshot_pb2.SnapshotRows(
            table=table, count=len(batch), columns=[_encode_column(values) for values in columns]
        )
        return [snapshot_pb2.SnapshotChunk(rows=rows).SerializeToString()]


class SnapshotReaders:
    """The open snapshot readers of one state store. Use it on the store's event loop."""

    def __init__(self, path: Path, limits: Limits, cipher: StorageCipher = PLAINTEXT) -> None:
        self._cipher = cipher
        self._path = path
        self._limits = limits
        self._readers: set[SnapshotReader] = set()

    @asynccontextmanager
    async def open(self) -> AsyncIterator[SnapshotReader]:
        """Open a reader that is closed at the end of the block."""
        with schema.storage_errors(self._path):
            reader = await SnapshotReader.open(self._path, self._limits, self._cipher)
            self._readers.add(reader)
            try:
                yield reader
            finally:
                self._readers.discard(reader)
                await reader.close()

    async def abort_if_wal_large(self) -> bool:
        """Abort all readers if the WAL is large, and return whether it is.

        The WAL can be reset only when no reader is open, so a reader that hangs (on a lost network
        share, for example) would fill the disk.
        """
        is_large = await asyncio.to_thread(schema.wal_bytes, self._path) > _WAL_BYTES_TOLERATED
        for reader in tuple(self._readers) if is_large else ():
            await reader.abort()
        return is_large


class SnapshotSink:
    """Builds a new state store from snapshot chunks. `finish` gives it its final file name."""

    def __init__(self, path: Path, cipher: StorageCipher = PLAINTEXT) -> None:
        self._cipher = cipher
        self._path = path
        self._temporary_path = path.with_name(path.name + ".filling")
        self._connection: sqlite3.Connection | None = None
        self._total = hashlib.sha256()
        self._counts = dict.fromkeys(schema.TABLES, 0)
        self._header: snapshot_pb2.SnapshotHeader | None = None
        self._trailer: snapshot_pb2.SnapshotTrailer | None = None
        # A cancelled caller leaves its thread running, and closing the connection under that thread
        # would crash the process.
        self._lock = threading.Lock()
        self._is_aborted = False

    async def write(self, chunk: bytes) -> None:
        """Write the next chunk. Raises `DamagedData` if it is invalid or out of order."""
        await asyncio.to_thread(self._write, chunk)

    async def finish(self) -> Mark:
        """Verify and sync the database, give it its final name, and return its log position."""
        return await asyncio.to_thread(self._finish)

    async def abort(self) -> None:
        """Discard everything written so far. This is harmless after `finish`."""
        await asyncio.to_thread(self._drop)

    def _write(self, chunk: bytes) -> None:
        with self._lock:
            if not self._is_aborted:
                self._handle_chunk(chunk)

    def _handle_chunk(self, chunk: bytes) -> None:
        parsed = snapshot_pb2.SnapshotChunk()
        try:
            parsed.ParseFromString(chunk)
        except Exception as error:
            raise self._rejection_error("a chunk cannot be decoded") from error
        if self._trailer is not None:
            raise self._rejection_error("a chunk arrived after the final chunk")
        kind = parsed.WhichOneof("kind")
        if (self._header is None) != (kind == "header"):
            raise self._rejection_error("the chunks are out of order")
        with schema.storage_errors(self._temporary_path):
            match kind:
                case "header":
                    self._begin(parsed.header)
                case "rows":
                    self._insert(parsed.rows)
                case "trailer":
                    self._trailer = parsed.trailer
                    return
                case _:
                    raise self._rejection_error("a chunk has an unknown type")
        self._total.update(chunk)

    def _begin(self, header: snapshot_pb2.SnapshotHeader) -> None:
        if header.schema > schema.VERSION:
            raise DamagedData(
                f"the snapshot for {self._path} has schema {header.schema}, but this "
                f"version reads only up to {schema.VERSION}; upgrade this node first",
                path=str(self._path),
            )
        self._header = header
        if header.is_encrypted_at_rest:
            self._cipher.activate()
        schema.remove_database(self._temporary_path)
        # The file is discarded after a crash, so it needs no journal and no syncs until the end.
        self._connection = sqlite3.connect(
            self._temporary_path, isolation_level=None, check_same_thread=False
        )
        schema.create_tables(self._connection)
        self._connection.execute("PRAGMA journal_mode=OFF")
        self._connection.execute("PRAGMA synchronous=OFF")
        # Rows arrive in the order of their table, which is a random order for its indexes.
        self._connection.execute("PRAGMA cache_size=-32768")
        self._connection.execute("BEGIN")

    @property
    def _schema(self) -> int:
        """The schema version of the sender, which may be older than this node's."""
        return self._header.schema if self._header is not None else schema.VERSION

    def _insert(self, rows: snapshot_pb2.SnapshotRows) -> None:
        columns = schema.TABLES.get(rows.table)
        values = [_decode_column(column, rows.count) for column in rows.columns]
        if state_database.lacks_checksum(rows.table, self._schema):
            values.append([None] * rows.count)
        fits = columns is not None and len(values) == len(columns)
        if (
            self._connection is None
            or not fits
            or any(len(column_values) != rows.count for column_values in values)
        ):
            raise self._rejection_error(f"rows of table {rows.table!r} do not match its columns")
        batch = list(zip(*values, strict=True))
        if rows.table in row_checksums.CHECKSUMMED_TABLES and not all(
            map(row_checksums.is_intact, batch)
        ):
            raise self._rejection_error(f"a row of table {rows.table!r} is corrupt on the sender")
        placeholders = ", ".join("?" * len(values))
        # The table name was validated against `schema.TABLES` above.
        self._connection.executemany(
            f"INSERT INTO {rows.table} VALUES ({placeholders})",  # noqa: S608
            encrypt_rows(self._cipher, rows.table, batch),
        )
        self._counts[rows.table] += rows.count

    def _finish(self) -> Mark:
        with self._lock:
            return self._verify_and_publish()

    def _verify_and_publish(self) -> Mark:
        header, trailer, connection = self._header, self._trailer, self._connection
        if header is None or trailer is None or connection is None:
            raise self._rejection_error("the stream ended before its final chunk")
        if dict(trailer.rows) != _listed(self._counts):
            raise self._rejection_error("rows are missing")
        if trailer.sha256 != self._total.digest():
            raise self._rejection_error("the checksum does not match")
        mark = Mark(header.index, header.term, header.hash)
        with schema.storage_errors(self._temporary_path):
            connection.executemany(
                "UPDATE meta SET value = ? WHERE name = ?",
                [(mark.index, "index"), (mark.term, "term"), (mark.hash, "hash")],
            )
            connection.execute("COMMIT")
            connection.execute("PRAGMA synchronous=FULL")
            connection.execute("PRAGMA journal_mode=WAL")
            connection.close()
            self._connection = None
            with closing(sqlite3.connect(self._temporary_path, isolation_level=None)) as checked:
                check_result = checked.execute("PRAGMA quick_check(1)").fetchone()[0]
                if check_result != "ok":
                    raise self._rejection_error(f"the copy is corrupt: {check_result}")
            schema.publish(self._temporary_path, self._path)
        return mark

    def _drop(self) -> None:
        with self._lock:
            self._is_aborted = True
            if self._connection is not None:
                self._connection.close()
                self._connection = None
            schema.remove_database(self._temporary_path)

    def _rejection_error(self, reason: str) -> DamagedData:
        return DamagedData(
            f"the snapshot for {self._path} was rejected: {reason}; it will be sent again",
            path=str(self._path),
        )


def _listed(counts: dict[str, int]) -> dict[str, int]:
    """Return the row counts for a trailer, without the optional tables that are empty."""
    return {name: rows for name, rows in counts.items() if rows or name not in schema.ADDED_TABLES}


def _size_bytes(values: Sequence[Any]) -> int:
    if set(map(type, values)) <= {bytes, str}:
        return sum(map(len, values))
    return sum(len(value) for value in values if isinstance(value, bytes | str))


def _encode_column(values: Sequence[Any]) -> snapshot_pb2.SnapshotColumn:
    column = snapshot_pb2.SnapshotColumn()
    kinds = set(map(type, values))
    if len(kinds) == 1 and kinds <= set(_FIELDS):
        getattr(column, _FIELDS[kinds.pop()]).extend(values)
        return column
    column.kinds = bytes(_TYPE_CODES[type(each)] for each in values)
    for kind, name in _FIELDS.items():
        getattr(column, name).extend(value for value in values if isinstance(value, kind))
    return column


def _decode_column(column: snapshot_pb2.SnapshotColumn, count: int) -> Sequence[Any]:
    """Decode the values of a column. The result's length is not `count` if it is malformed."""
    if not column.kinds:
        of_kind = (column.integers, column.blobs, column.texts)
        return next((list(values) for values in of_kind if len(values) == count), ())
    iterators = {_TYPE_CODES[kind]: iter(getattr(column, name)) for kind, name in _FIELDS.items()}
    iterators[_NULL] = itertools.repeat(None)
    try:
        return [next(iterators[type_code]) for type_code in column.kinds]
    except KeyError, StopIteration:
        return ()
