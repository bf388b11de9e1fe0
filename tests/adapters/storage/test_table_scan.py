"""A packed scan returns exactly the rows that a plain scan does."""

import sqlite3
from contextlib import closing
from typing import Any

import pytest

from molecule.model.errors import DamagedData
from molecule.storage.table_scan import KEY_QUERY, TableScan

VALUES = (None, 0, -(2**63), "", "a,\x00ü", b"", b"\x00,\xff")


def scanned(database: sqlite3.Connection, count: int) -> list[Any]:
    key = [name for (name,) in database.execute(KEY_QUERY, ("t",))]
    scan, rows = TableScan("t", ("a", "b", "value"), key), list[Any]()
    while len(rows) < count:
        rows += scan.advance(database.execute(*scan.query()).fetchone())
    return rows


@pytest.mark.parametrize("storage", ["", "WITHOUT ROWID"])
def test_values_of_every_type_come_back_in_stored_order(storage: str) -> None:
    rows = [(n % 3, f"k{n}".encode(), VALUES[n % len(VALUES)]) for n in range(1_000)]
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute(f"CREATE TABLE t (a, b, value, PRIMARY KEY (b, a)) {storage}")
        database.executemany("INSERT INTO t VALUES (?, ?, ?)", rows)
        assert scanned(database, len(rows)) == database.execute("SELECT * FROM t").fetchall()


@pytest.mark.parametrize(("value", "count"), [("1.5", 1), ("CAST(x'ff' AS TEXT)", 1), ("1", 2)])
def test_corrupt_or_missing_row_is_reported(value: str, count: int) -> None:
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute(f"CREATE TABLE t AS SELECT 1 AS a, 2 AS b, {value} AS value")
        with pytest.raises(DamagedData):
            scanned(database, count)
