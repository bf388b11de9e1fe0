"""Balances and record journeys of loads with real files and a real database."""

import json
import sqlite3
from contextlib import closing
from types import SimpleNamespace

import pytest

from molecule.config import Limits
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol.instructions import Commit, Finish
from tests.fakes.load_history import LoadHistory
from tests.fakes.records import outcomes, totals, trace

READ = "{id: read, type: file.read, connection: files, path: in.csv, %s}"
SPLIT = "{id: rows, type: split, format: csv}"
WRITE = """{id: some, type: filter, if: id != "2"},
  {id: keep, type: sql.upsert, connection: store, table: t, match: id, on_error: dead_letter}"""


@pytest.fixture
def load(tmp_path, monkeypatch):
    (tmp_path / "in.csv").write_text("id,n\n" + "".join(f"{n},{n}\n" for n in range(1, 41)))
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        database.execute("CREATE TABLE t (id int PRIMARY KEY, n int CHECK (n <> 30))")
    connections = {
        "files": ("file", json.dumps({"root": str(tmp_path)})),
        "store": ("sql", json.dumps({"url": f"sqlite:///{tmp_path}/db"})),
    }
    seen = SimpleNamespace(name="e1", finishes=[], kept=SimpleNamespace(journal=[]))
    handle, history = Interpreter.handle, LoadHistory()

    def observed(self, event):
        instructions = handle(self, event)
        for item in instructions:
            if isinstance(item, Commit | Finish):
                seen.kept.journal += (("e1", part) for part in item.journal)
                seen.finishes.append(item)
        return instructions

    async def run(steps, *inputs):
        seen.kept.journal.clear()
        text = f"options: {{track: {{row: id}}}}\nsteps: [{steps}]"
        outcome = await history.load(
            text, connections, *inputs, limits=Limits(batch_rows=7)
        ).outcome()
        assert outcome.error == ""
        return seen

    monkeypatch.setattr(Interpreter, "handle", observed)
    return run


@pytest.mark.parametrize(
    "steps",
    [
        [READ % "format: csv", WRITE],
        [READ % "format: bytes", SPLIT, WRITE],
        [READ % "format: bytes, large: true", SPLIT, WRITE],
        [
            READ % "format: bytes, large: true",
            SPLIT,
            f"{{id: e, type: foreach, size: 9, steps: [{WRITE}]}}",
        ],
        [
            "{id: list, type: file.list, connection: files, pattern: '*.csv'}",
            READ % "format: csv",
            WRITE,
        ],
        [
            "{id: clear, type: sql.execute, connection: store, statement: DELETE FROM t}",
            READ % "format: csv",
            WRITE,
        ],
        [
            READ % "format: csv",
            "{id: changes, type: diff, by: id}",
            "{id: row, type: map, to: {id: key, n: value.n}}",
            WRITE,
        ],
        [READ % "format: csv", '{id: once, type: dedup, key: \'id = "2" ? "1" : id\'}', WRITE],
    ],
    ids=["plain", "split", "large", "foreach", "list", "refresh", "diff", "dedup"],
)
async def test_every_way_to_read_a_file_gives_the_same_account(load, steps):
    run = await load(", ".join(steps))
    assert totals(run) == {"read": 40, "delivered": 38, "filtered": 1, "rejected": 1}
    assert outcomes([1, 2, 30, 40], run) == ["delivered", "filtered", "rejected", "delivered"]
    origin = trace(30, run)[0].origin
    assert (origin.system, origin.name, origin.row) == ("files", "in.csv", 30)


async def test_an_empty_file_has_no_records(load, tmp_path):
    (tmp_path / "in.csv").write_text("id,n\n")
    assert totals(await load(f"{READ % 'format: csv'}, {WRITE}")) == {}


@pytest.mark.parametrize("split", ["", "{id: each, type: split, path: $}, "])
async def test_the_items_of_an_array_are_records(load, split):
    write = "{id: keep, type: sql.upsert, connection: store, table: t, match: id}"
    run = await load(split + write, [{"id": 1}, {"id": 2}])
    assert outcomes([1, 2], run) == ["delivered", "delivered"]


async def test_diff_filters_the_unchanged_rows(load, tmp_path):
    changes = "{id: changes, type: diff, by: id}, {id: row, type: map, to: {id: key, n: value.n}}"
    for last in (3, 4):
        (tmp_path / "in.csv").write_text(f"id,n\n1,1\n3,{last}\n")
        run = await load(f"{READ % 'format: csv'}, {changes}, {WRITE}")
    assert outcomes([1, 3], run) == ["filtered", "delivered"]
    assert totals(run) == {"read": 2, "delivered": 1, "filtered": 1}
