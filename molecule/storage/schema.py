"""The schema of `state.db`, its integrity checks, and the translation of storage errors.

A new database is built under a temporary name and renamed when it is complete. An empty or partial
file is therefore corrupt, and stops the node. All functions block, so run them in threads.
"""

import errno
import os
import sqlite3
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, Final

from molecule.migrations import state_database
from molecule.model.errors import DamagedData, DiskFailed, MoleculeError, StorageFull
from molecule.storage import daily_balances, row_checksums
from molecule.storage.history import search_index
from molecule.storage.keyed import table as keyed_table
from molecule.storage.records import key_index
from molecule.storage.records import tables as record_tables

VERSION: Final = 2
INCREMENTAL: Final = 2
"""The auto-vacuum mode that lets `StateStore.shrink` return pages to the file system."""

TABLES: Final[dict[str, tuple[str, ...]]] = {
    "snapshot": ("table_name", "key", "value", "sum"),
    "timeline": ("execution", "log_index", "position", "at_ms", "event", "body", "sum"),
    "history": (
        "execution",
        "process",
        "environment",
        "state",
        "submitted_at_ms",
        "ended_at_ms",
        "log_index",
        "body",
        "sum",
    ),
    "history_track": ("execution", "place", "name", "value", "ended_at_ms"),
    "payloads": ("execution", "slot", "inline", "digest", "size_bytes", "sum"),
    "dead_letters": (
        "log_index",
        "position",
        "at_ms",
        "process",
        "environment",
        "execution",
        "document",
        "step",
        "error_class",
        "error_code",
        "error",
        "inline",
        "digest",
        "size_bytes",
        "sum",
    ),
    **record_tables.TABLES,
    daily_balances.TABLE: daily_balances.COLUMNS,
    "keyed": keyed_table.COLUMNS,
}
"""Every table that a snapshot contains, with its columns in the order that rows are written."""

ADDED_TABLES: Final = frozenset({*record_tables.TABLES, daily_balances.TABLE, "keyed"})
"""The tables that a stored file may lack. A snapshot does not mention them while they are empty."""
_ADDED_SCHEMA: Final = (
    *search_index.SCHEMA,
    *record_tables.SCHEMA,
    *key_index.SCHEMA,
    daily_balances.SCHEMA,
    *keyed_table.SCHEMA,
)


# A table of large rows must not be WITHOUT ROWID. There, a row over 1 kB takes a whole overflow
# page, and SQLite reads that page for every comparison on the way down the tree.
_PAYLOADS: Final = """CREATE TABLE payloads (
        execution TEXT NOT NULL, slot TEXT NOT NULL, inline BLOB, digest TEXT,
        size_bytes INTEGER NOT NULL, sum INTEGER NOT NULL,
        PRIMARY KEY (execution, slot))"""

_STATEMENTS: Final = (
    """CREATE TABLE meta (
        name TEXT PRIMARY KEY, value NOT NULL) WITHOUT ROWID""",
    """CREATE TABLE snapshot (
        table_name TEXT NOT NULL, key BLOB NOT NULL, value BLOB NOT NULL, sum INTEGER NOT NULL,
        PRIMARY KEY (table_name, key)) WITHOUT ROWID""",
    """CREATE TABLE timeline (
        execution TEXT NOT NULL, log_index INTEGER NOT NULL, position INTEGER NOT NULL,
        at_ms INTEGER NOT NULL, event TEXT NOT NULL, body BLOB NOT NULL, sum INTEGER,
        PRIMARY KEY (execution, log_index, position)) WITHOUT ROWID""",
    """CREATE TABLE history (
        execution TEXT PRIMARY KEY, process TEXT NOT NULL, environment TEXT NOT NULL,
        state TEXT NOT NULL, submitted_at_ms INTEGER NOT NULL, ended_at_ms INTEGER NOT NULL,
        log_index INTEGER NOT NULL, body BLOB NOT NULL, sum INTEGER)""",
    "CREATE INDEX history_by_end ON history (ended_at_ms, execution)",
    "CREATE INDEX history_by_process ON history (process, ended_at_ms, execution)",
    "CREATE INDEX history_by_state ON history (state, ended_at_ms, execution)",
    """CREATE TABLE history_track (
        execution TEXT NOT NULL, place INTEGER NOT NULL, name TEXT NOT NULL, value TEXT NOT NULL,
        ended_at_ms INTEGER NOT NULL,
        PRIMARY KEY (execution, place)) WITHOUT ROWID""",
    "CREATE INDEX history_by_track ON history_track (name, value, ended_at_ms, execution)",
    _PAYLOADS,
    """CREATE TABLE dead_letters (
        log_index INTEGER NOT NULL, position INTEGER NOT NULL, at_ms INTEGER NOT NULL,
        process TEXT NOT NULL, environment TEXT NOT NULL, execution TEXT NOT NULL,
        document TEXT NOT NULL, step TEXT NOT NULL, error_class TEXT NOT NULL,
        error_code TEXT NOT NULL, error TEXT NOT NULL, inline BLOB, digest TEXT,
        size_bytes INTEGER NOT NULL, sum INTEGER,
        PRIMARY KEY (log_index, position))""",
    """CREATE INDEX dead_letters_by_cause
        ON dead_letters (process, error_class, error_code, log_index, position)""",
    """CREATE INDEX dead_letters_by_execution
        ON dead_letters (execution, log_index, position)""",
)

# With NORMAL instead of FULL, a power loss can roll back acknowledged transactions.
_SETTINGS: Final = (
    "PRAGMA synchronous=FULL",
    "PRAGMA busy_timeout=5000",
    "PRAGMA secure_delete=ON",
    "PRAGMA cache_size=-4096",
    "PRAGMA journal_size_limit=67108864",
)
_CHUNK_BYTES: Final = 1024 * 1024
_DISK_FULL_ERRNOS: Final = frozenset({errno.ENOSPC, errno.EDQUOT})
_OUT_OF_DESCRIPTORS_ERRNOS: Final = frozenset({errno.EMFILE, errno.ENFILE})
"""Errors that mean file descriptors ran out, not that the data is corrupt."""


def connection_pragmas() -> tuple[str, ...]:
    """Return the PRAGMA statements to run on every new connection."""
    return _SETTINGS


def create(path: Path) -> None:
    """Durably create an empty `state.db` at `path`. Raises `DamagedData` if it exists."""
    if path.exists():
        raise DamagedData(f"{path} already exists and will not be overwritten", path=str(path))
    temporary_path = path.with_name(path.name + ".creating")
    with storage_errors(path):
        remove_database(temporary_path)
        with closing(sqlite3.connect(temporary_path, isolation_level=None)) as connection:
            create_tables(connection)
        publish(temporary_path, path)


def create_tables(connection: sqlite3.Connection) -> None:
    """Create all tables in an empty database and record the schema version."""
    # Set this before creating any table. Changing it later requires rewriting the whole file.
    connection.execute(f"PRAGMA auto_vacuum={INCREMENTAL}")
    connection.execute("PRAGMA journal_mode=WAL")
    for statement in _SETTINGS:
        connection.execute(statement)
    connection.execute("BEGIN IMMEDIATE")
    for statement in (*_STATEMENTS, *_ADDED_SCHEMA):
        connection.execute(statement)
    connection.executemany(
        "INSERT INTO meta VALUES (?, ?)",
        [("schema", VERSION), ("index", 0), ("term", 0), ("hash", b"")],
    )
    connection.execute("COMMIT")


def publish(temporary_path: Path, path: Path) -> None:
    """Durably rename a closed database to `path`. Raises `StorageFull` if it is incomplete."""
    if wal_bytes(temporary_path):
        # Closing a database checkpoints its WAL, but fails silently if the disk is full.
        raise StorageFull(f"the disk that holds {path} is full", path=str(path))
    sync_file(temporary_path)
    temporary_path.rename(path)
    sync_directory(path.parent)


def check(path: Path) -> None:
    """Raise `DamagedData` unless the database is intact, writable and of a supported version.

    An older schema is migrated in place, without changing existing rows.
    """
    if not path.is_file():
        raise DamagedData(
            f"{path} is missing or is not a file. This node has lost its state and must "
            "not start empty: restore its data directory, or replace the node",
            path=str(path),
        )
    if path.stat().st_size == 0:
        raise DamagedData(f"{path} is empty; {_RESTORE_ADVICE}", path=str(path))
    with storage_errors(path):
        rewrite_wal(path)
    with storage_errors(path), closing(sqlite3.connect(path, isolation_level=None)) as connection:
        version = _read_version(connection, path)
        check_result = connection.execute("PRAGMA quick_check(1)").fetchone()[0]
        if check_result != "ok":
            raise DamagedData(
                f"{path} is corrupt: {check_result}; {_RESTORE_ADVICE}", path=str(path)
            )
        connection.execute("PRAGMA journal_mode=WAL")
        connection.execute("BEGIN IMMEDIATE")
        # BEGIN alone writes nothing, so a read-only file would go unnoticed until the first flush.
        connection.execute("UPDATE meta SET value = ? WHERE name = 'schema'", (VERSION,))
        state_database.add_checksum_columns(connection, version)
        for statement in _ADDED_SCHEMA:
            connection.execute(statement)
        connection.execute("COMMIT")
        state_database.rebuild_with_rowid(connection, path, "payloads", [_PAYLOADS])


def verify_row(path: Path, table: str, row: Sequence[Any]) -> Sequence[Any]:
    """Return `row` without its checksum. Raises `DamagedData` if the checksum is wrong."""
    if not row_checksums.is_intact(row):
        raise DamagedData(
            f"{path} is corrupt: a row in table {table!r} does not match its checksum; "
            f"{_RESTORE_ADVICE}",
            path=str(path),
        )
    return row[:-1]


_RESTORE_ADVICE: Final = (
    "stop this node, keep its data directory for inspection, and replace the node or "
    "restore it from a backup"
)


def _read_version(connection: sqlite3.Connection, path: Path) -> int:
    tables = {
        name for (name,) in connection.execute("SELECT name FROM sqlite_master WHERE type='table'")
    }
    if "meta" not in tables:
        raise DamagedData(f"{path} is not a Molecule database; {_RESTORE_ADVICE}", path=str(path))
    row = connection.execute("SELECT value FROM meta WHERE name = 'schema'").fetchone()
    version = row[0] if row else None
    if not isinstance(version, int) or version < 1:
        raise DamagedData(f"{path} has no schema version; {_RESTORE_ADVICE}", path=str(path))
    if version > VERSION:
        raise DamagedData(
            f"{path} was written by a newer version of Molecule (schema {version}; this "
            f"version reads up to {VERSION}); run the newer version",
            path=str(path),
            schema=version,
            schema_known=VERSION,
        )
    missing = sorted(set(TABLES) - ADDED_TABLES - tables)
    if missing:
        raise DamagedData(
            f"{path} is missing the tables {missing}; {_RESTORE_ADVICE}", path=str(path)
        )
    return version


@contextmanager
def storage_errors(path: Path) -> Iterator[None]:
    """Convert OS and SQLite errors into `StorageFull`, `DiskFailed` or `DamagedData`."""
    try:
        yield
    except sqlite3.Error as error:
        raise translate_error(path, error) from error
    except OSError as error:
        raise translate_error(path, error) from error


def translate_error(path: Path, error: sqlite3.Error | OSError) -> MoleculeError:
    """Return the Molecule error that corresponds to an OS or SQLite error at `path`."""
    if isinstance(error, OSError):
        if error.errno in _DISK_FULL_ERRNOS:
            return StorageFull(f"the disk that holds {path} is full", path=str(path))
        is_transient = error.errno == errno.EIO or error.errno in _OUT_OF_DESCRIPTORS_ERRNOS
        kind = DiskFailed if is_transient else DamagedData
        return kind(f"{path} cannot be used: {error.strerror or error}", path=str(path))
    code = getattr(error, "sqlite_errorcode", 0)
    if code == sqlite3.SQLITE_IOERR_SHMSIZE:
        # The WAL's shared memory file could not grow. Nothing has been written yet.
        return StorageFull(f"the disk that holds {path} is full", path=str(path))
    if code & 0xFF == sqlite3.SQLITE_CANTOPEN and _lacks_descriptors():
        return DiskFailed(f"{path} cannot be opened: too many files are open", path=str(path))
    match code & 0xFF:
        case sqlite3.SQLITE_FULL:
            return StorageFull(f"the disk that holds {path} is full", path=str(path))
        case sqlite3.SQLITE_READONLY | sqlite3.SQLITE_CANTOPEN | sqlite3.SQLITE_PERM:
            problem = (
                "cannot be written; make the file, its directory and its disk writable "
                "for this user"
            )
        case sqlite3.SQLITE_BUSY | sqlite3.SQLITE_LOCKED:
            problem = "is locked by another process; stop that process first"
        case sqlite3.SQLITE_CORRUPT | sqlite3.SQLITE_NOTADB:
            problem = f"is corrupt; {_RESTORE_ADVICE}"
        case sqlite3.SQLITE_IOERR:
            problem = "could not be read or synced; check the disk before restarting this node"
            return DiskFailed(f"{path} {problem} (SQLite: {error})", path=str(path))
        case _:
            problem = "cannot be used"
    return DamagedData(f"{path} {problem} (SQLite: {error})", path=str(path))


def _lacks_descriptors() -> bool:
    """Return whether file descriptors have run out, which SQLite's error does not reveal."""
    try:
        os.close(os.open(os.devnull, os.O_RDONLY))
    except OSError as error:
        return error.errno in _OUT_OF_DESCRIPTORS_ERRNOS
    return False


def rewrite_wal(path: Path) -> None:
    """Rewrite and sync a database's WAL before SQLite reads it.

    After a failed sync, the kernel treats pages as clean that never reached the disk. SQLite would
    checkpoint transactions from those pages into the database, and a power loss could leave the
    checkpoint half done. Only writing the same bytes again makes a later sync effective.
    """
    if not wal_bytes(path):
        return
    with wal_path(path).open("r+b", buffering=0) as file:
        # Work in chunks, because the WAL may be far larger than the available memory.
        while chunk := file.read(_CHUNK_BYTES):
            rest, offset = memoryview(chunk), file.tell() - len(chunk)
            while rest:
                written = os.pwrite(file.fileno(), rest, offset)
                rest, offset = rest[written:], offset + written
        os.fsync(file.fileno())


def wal_path(path: Path) -> Path:
    """Return the path of a database's WAL."""
    return path.with_name(f"{path.name}-wal")


def wal_bytes(path: Path) -> int:
    """Return the size of a database's WAL, or 0 if it has none."""
    try:
        return wal_path(path).stat().st_size
    except FileNotFoundError:
        return 0


def sync_file(path: Path) -> None:
    """Make the contents of a file durable."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def sync_directory(path: Path) -> None:
    """Make the entries of a directory durable."""
    descriptor = os.open(path, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def remove_database(path: Path) -> None:
    """Delete a database and its SQLite side files. Missing files are ignored."""
    for suffix in ("", "-wal", "-shm", "-journal"):
        path.with_name(path.name + suffix).unlink(missing_ok=True)
