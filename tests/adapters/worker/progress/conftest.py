"""A SQLite database with a source and a target, and the history of a process that loads it."""

import sqlite3
from contextlib import closing

import pytest

from molecule.config import Limits
from molecule.data.lists import key_partitions
from tests.fakes.load_history import LoadHistory


class Shop:
    def __init__(self, folder, limits):
        self.folder, self.limits, self.history = folder, limits, LoadHistory()
        self.sql("CREATE TABLE orders (id integer, n integer)")
        self.sql("INSERT INTO orders VALUES (1, 1), (2, 2), (3, 3), (4, 4), (5, 5), (6, 6)")
        self.sql("CREATE TABLE copies (id integer, n integer CHECK (n > 0))")
        self.sql("CREATE TABLE rejects (id integer, n integer)")

    def sql(self, statement):
        with closing(sqlite3.connect(self.folder / "shop.db")) as opened, opened:
            opened.execute("PRAGMA synchronous = OFF")
            return opened.execute(statement).fetchall()

    def rows(self, table="copies"):
        return sorted(self.sql(f"SELECT * FROM {table}"))

    def ids(self, table="copies"):
        return [row[0] for row in self.rows(table)]

    def load(self, *steps, head="", inputs=(), **options):
        connections = {
            "db": ("sql", f'{{url: "sqlite:///{self.folder}/shop.db"}}'),
            "files": ("file", f"{{root: {self.folder}}}"),
        }
        text = f"{head}\nsteps: [{', '.join(steps)}]"
        return self.history.load(text, connections, *inputs, **{"limits": self.limits} | options)

    async def run(self, *steps, state="COMPLETED", **options):
        load = self.load(*steps, **options)
        load.result = await load.outcome()
        assert load.result.state == state, load.result.error
        self.history.check_snapshot()
        return load


@pytest.fixture(params=[Limits(), Limits(batch_rows=2)], ids=["short", "long"])
def shop(request, tmp_path, monkeypatch):
    monkeypatch.setattr(key_partitions, "ROWS_PER_PART", 3)
    monkeypatch.setattr(key_partitions, "_BUFFER_BYTES", 50)
    return Shop(tmp_path, request.param)
