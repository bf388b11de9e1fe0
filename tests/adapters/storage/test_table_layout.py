"""Payloads take little more space than their bytes, also in a store of an earlier release."""

import sqlite3
from contextlib import closing

from molecule.storage import schema

ROWS = [(f"execution{number:05}", "input", bytes(1_100), None, 1_100, 7) for number in range(300)]


def used_bytes(connection):
    pages, free = (
        connection.execute(f"PRAGMA {name}").fetchone()[0]
        for name in ("page_count", "freelist_count")
    )
    return (pages - free) * 4096


def test_the_payloads_of_an_earlier_release_are_kept_and_shrink(tmp_path):
    path = tmp_path / "state.db"
    schema.create(path)
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("DROP TABLE payloads")
        connection.execute(f"{schema._PAYLOADS} WITHOUT ROWID")
        connection.executemany("INSERT INTO payloads VALUES (?, ?, ?, ?, ?, ?)", ROWS)
        assert used_bytes(connection) > 4_000 * len(ROWS)

    for _ in range(2):
        schema.check(path)
        with closing(sqlite3.connect(path)) as connection:
            assert connection.execute("SELECT * FROM payloads ORDER BY 1").fetchall() == ROWS
            assert used_bytes(connection) < 2_000 * len(ROWS)
