"""Bring the SQLite files and snapshots of earlier releases to today's schema."""

import shutil
import sqlite3
from collections.abc import Sequence
from pathlib import Path
from typing import Final

CHECKSUMS_VERSION: Final = 2
TABLES_WITH_ADDED_CHECKSUM: Final = ("timeline", "history", "dead_letters")
"""The tables that gained a checksum column in `CHECKSUMS_VERSION`. It is NULL in older rows."""
_REBUILT_BYTES_MAX: Final = 1024**3
"""The largest database in which a table is rebuilt at startup. A larger one would delay it."""


def lacks_checksum(table: str, schema_version: int) -> bool:
    """Return whether the rows of a table in this schema end before the checksum column."""
    return table in TABLES_WITH_ADDED_CHECKSUM and schema_version < CHECKSUMS_VERSION


def add_checksum_columns(connection: sqlite3.Connection, schema_version: int) -> None:
    """Add the missing columns within the caller's transaction, without changing any row."""
    for table in TABLES_WITH_ADDED_CHECKSUM:
        if lacks_checksum(table, schema_version):
            connection.execute(f"ALTER TABLE {table} ADD COLUMN sum INTEGER")


def rebuild_with_rowid(
    connection: sqlite3.Connection, path: Path, table: str, statements: Sequence[str]
) -> None:
    """Atomically replace a WITHOUT ROWID table by the one that `statements` create.

    Both layouts can be read, so the table stays as it is if time or space is short.
    """
    query = "SELECT sql FROM sqlite_master WHERE name = ?"
    (sql,) = connection.execute(query, (table,)).fetchone()
    if not sql.endswith("WITHOUT ROWID"):
        return
    size = sum(file.stat().st_size for file in (path, Path(f"{path}-wal")) if file.exists())
    if size > _REBUILT_BYTES_MAX or shutil.disk_usage(path).free <= 4 * size:
        return
    create_table, *create_indexes = statements
    try:
        with connection:
            connection.execute("BEGIN IMMEDIATE")
            connection.execute(f"ALTER TABLE {table} RENAME TO replaced")
            connection.execute(create_table)
            connection.execute(f"INSERT INTO {table} SELECT * FROM replaced")  # noqa: S608
            connection.execute("DROP TABLE replaced")
            for statement in create_indexes:
                connection.execute(statement)
    except sqlite3.OperationalError as error:
        if error.sqlite_errorcode not in (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR_SHMSIZE):
            raise
