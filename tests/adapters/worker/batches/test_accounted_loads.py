"""Balances and record journeys of loads with real files and a real database."""

import asyncio
import json
import re
import sqlite3
from contextlib import closing

import pytest

from molecule.config import Limits
from tests.fakes.load_history import LoadHistory
from tests.fakes.records import observe, outcomes, totals, trace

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
    seen, history = observe(monkeypatch), LoadHistory()

    async def run(steps, *inputs, **more):
        seen.kept.journal.clear()
        text = f"options: {{track: {{row: id}}}}\nsteps: [{steps}]"
        outcome = await history.load(
            text, connections | more, *inputs, limits=Limits(batch_rows=7)
        ).outcome()
        assert outcome.error == ""
        return seen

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


@pytest.mark.parametrize("kept", [range(2, 40), range(1, 9), ()])
@pytest.mark.parametrize("key", ["id", "number"])
async def test_a_deletion_through_diff_is_traced(load, tmp_path, kept, key):
    steps = f"""{READ % "format: csv"}, {{id: shape, type: map, to: {{{key}: id}}}},
      {{id: changes, type: diff, by: {key}, when_empty: run}},
      {{id: how, type: decision, if: change = "removed",
        then: [{{id: drop, type: sql.delete, connection: store, table: t, match: id,
                 values: {{id: key}}}}],
        else: [{{id: keep, type: sql.upsert, connection: store, table: t, match: id,
                 values: {{id: key}}}}]}}"""
    await load(steps)
    (tmp_path / "in.csv").write_text("id,n\n" + "".join(f"{n},{n}\n" for n in kept))
    run = await load(steps)
    with closing(sqlite3.connect(tmp_path / "db")) as database:
        assert [row[0] for row in database.execute("SELECT id FROM t ORDER BY id")] == list(kept)
    every = range(1, 41)
    assert outcomes(every, run) == ["filtered" if n in kept else "delivered" for n in every]
    assert (totals(run).get("filtered", 0), totals(run)["delivered"]) == (len(kept), 40 - len(kept))
    (journey,) = trace(40, run)
    assert (journey.origin.step, journey.events[0].step.rpartition("/")[2]) == ("changes", "drop")


async def test_a_bulk_post_delivers_the_rows_that_the_server_has_stored(load):
    stored = []

    async def serve(reader, writer):
        length = re.search(rb"(?i)content-length: (\d+)", await reader.readuntil(b"\r\n\r\n"))
        ids = [int(row["id"]) for row in json.loads(await reader.readexactly(int(length[1])))]
        stored.extend(n for n in ids if n % 11)
        body = json.dumps({"results": [{"bad": n not in stored} for n in ids]}).encode()
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n")
        writer.write(b"Content-Length: %d\r\n\r\n%b" % (len(body), body))
        writer.close()

    steps = f"""{READ % "format: csv"}, {{id: ten, type: combine, size: 10}},
      {{id: post, type: http.request, connection: api, method: POST, path: /, body: "${{$}}",
        output: replace}},
      {{id: each, type: split, path: results}},
      {{id: check, type: raise, code: BAD, message: bad, when: bad, on_error: dead_letter}}"""
    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        run = await load(steps, api=("http", json.dumps({"base_url": url})))
    every = range(1, 41)
    assert outcomes(every, run) == ["delivered" if n in stored else "rejected" for n in every]
    assert totals(run) == {"read": 40, "delivered": len(stored), "rejected": 3}
