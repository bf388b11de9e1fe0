"""A repair of a list with repeated keys ends right, and as it does on the last release."""

import json
import os
import random
import sqlite3
import threading
from contextlib import ExitStack, closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.upgrade import releases
from tests.upgrade.single_node import running_node

pytestmark = pytest.mark.slow

SEEDS = range(int(os.environ.get("MOLECULE_RETRY_SEEDS", "2")))
SCHEMA = """
CREATE TABLE t (id integer PRIMARY KEY, a integer CHECK (a >= 0), b integer UNIQUE);
"""
BROKEN = 'fault = "map" ? $number(fault) : fault = "target" ? $merge([row, {"a": -1}]) : row'
STEP = {"id": "write", "on_error": "dead_letter"}
PLAIN = STEP | {"type": "sql.upsert", "connection": "db", "table": "t", "match": "id"}
PLAIN["values"] = "row"
ONCE = PLAIN | {"exactly_once": True}
PUT = {"type": "http.request", "connection": "api", "method": "PUT", "path": "/${row.id}"}
WRITES = {
    "plain": PLAIN,
    "ledger": ONCE,
    "singly": ONCE | {"output": {"into": "reply"}},
    "own-key": ONCE | {"effect_key": "event"},
    "loop": {"id": "each", "type": "foreach", "steps": [ONCE]},
    "put": STEP | PUT | {"output": "keep"},
}


class Handler(BaseHTTPRequestHandler):
    def do_PUT(self):
        row = json.loads(self.rfile.read(int(self.headers["content-length"])))["row"]
        upsert = "INSERT INTO t VALUES (:id, :a, :b) ON CONFLICT (id) DO UPDATE SET a = :a, b = :b"
        try:
            self.server.database.execute(upsert, row)
            self.send_response(204)
        except sqlite3.IntegrityError:
            self.send_response(422)
        self.end_headers()

    do_PATCH = do_PUT  # noqa: N815

    def log_message(self, *_):
        pass


class Node:
    """A node of one release, whose processes write to a table directly or through an API."""

    def __init__(self, stack, source, folder):
        database = sqlite3.connect(folder / "t.db", isolation_level=None, check_same_thread=False)
        stack.enter_context(closing(database)).executescript(SCHEMA)
        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        self.database = server.database = database
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        self.connections = {
            "db": ("sql", {"url": f"sqlite:///{folder}/t.db"}),
            "api": ("http", {"base_url": f"http://127.0.0.1:{server.server_port}"}),
        }
        self.api = stack.enter_context(running_node(source, folder / "node", kill=True))

    def deploy(self, name, write, row):
        steps = [
            {"id": "rows", "type": "split", "path": "rows", "max": 99_999},
            STEP | {"id": "map", "type": "map", "to": {"event": "event", "row": row}},
            write,
        ]
        self.api.apply("test", {name: steps}, connections=self.connections)

    def run(self, path, body, state="COMPLETED"):
        execution = self.api.call("POST", path, body)["execution"]
        self.api.wait_for_state(execution, state)
        return f"executions/{execution}"

    def submit(self, name, rows, size, state="COMPLETED"):
        events = [one | {"event": f"{name}-{at}"} for at, one in enumerate(rows)]
        padding = random.Random(0).randbytes(300_000 * (size == "long")).hex()
        body = {"process": name, "documents": [{"rows": events, "pad": padding}]}
        return self.run("executions", body, state)

    def rows_by_key(self):
        rows = self.database.execute("SELECT * FROM t")
        return {key: {"id": key, "a": a, "b": b} for key, a, b in rows}

    def retry_dead_letters(self, name, write, rows, size, still_bad=0):
        """Let a faulty map set rows aside, correct it, and retry."""
        self.database.executescript("DELETE FROM t")
        self.deploy(name, WRITES[write], BROKEN)
        first = self.submit(name, rows, size)
        self.deploy(name, WRITES[write], "row")
        assert self.api.get(self.run(f"{first}/retry", {}))["dead_letters"] <= still_bad
        return self.rows_by_key()

    def repair_twice(self, name, write, rows, ways):
        """Fail the execution at the rows whose `b` is 3 and 5, and repair it each time."""
        self.database.executescript("DELETE FROM t; INSERT INTO t VALUES (-3, 0, 3), (-5, 0, 5)")
        self.deploy(name, json.loads(json.dumps(write).replace("dead_letter", "fail")), BROKEN)
        execution = self.submit(name, rows, "short", "FAILED")
        for way, blocker, state in zip(ways, (-3, -5), ("FAILED", "COMPLETED"), strict=True):
            self.database.execute("DELETE FROM t WHERE id = ?", [blocker])
            execution = self.run(f"{execution}/{way}", {}, state)
        return self.rows_by_key()


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    sources = releases.shared_source(releases.latest()), releases.ROOT
    with ExitStack() as stack:
        yield [Node(stack, one, tmp_path_factory.mktemp("retry")) for one in sources]


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("size", ["short", "long"])
@pytest.mark.parametrize("write", WRITES)
def test_every_key_ends_with_its_last_values(nodes, write, size, seed):
    rng, rows, model = random.Random(seed), [], {}
    is_partial = seed % 2 and write != "put"
    for n in range(60):
        fields = rng.choice(("a", "b", "ab")) if is_partial else "ab"
        row = {"id": rng.randrange(15)} | dict.fromkeys(fields, n)
        model[row["id"]] = model.get(row["id"], {"a": None, "b": None}) | row
        rows.append({"row": row, "fault": rng.choice(("", "map", "target"))})
    assert nodes[1].retry_dead_letters(f"{write}-{size}-{seed}", write, rows, size) == model


@pytest.mark.parametrize(
    ("write", "size"),
    [*((write, size) for write in WRITES for size in ("short", "long")), ("ledger", "far")],
)
def test_an_outdated_row_may_free_a_unique_value(nodes, write, size):
    changes = [(1, 1, "map"), (2, 2, "map"), (2, 7, "map"), (1, 2, ""), (1, 3, "map")]
    if size == "far":
        changes[-1:-1] = [(-n, -n, "") for n in range(1, 25_000)]
    rows = [{"row": {"id": key, "a": 0, "b": b}, "fault": fault} for key, b, fault in changes]
    # With its own effect key, a step leaves out the outdated row, because an earlier run may have
    # used the key of the latest one. The row that needs the freed value stays a dead letter.
    arguments = f"{write}-{size}", write, rows, size, write == "own-key"
    old, new = (node.retry_dead_letters(*arguments) for node in nodes)
    assert (new[1]["b"], new[2]["b"]) == (3, 7)
    assert new == old


@pytest.mark.parametrize("second", ["retry", "resume"])
@pytest.mark.parametrize("first", ["retry", "resume"])
@pytest.mark.parametrize("fault", ["", "map"])
@pytest.mark.parametrize("write", [*WRITES, "patch"])
def test_a_list_with_a_repeated_key_goes_on_after_a_failure(nodes, write, fault, first, second):
    step = WRITES.get(write, WRITES["put"] | {"method": "PATCH", "effect": "idempotent"})
    rows = [{"row": {"id": 1, "a": 0, "b": b}, "fault": fault * (b == 1)} for b in range(8)]
    name = f"{write}-{fault}{first}-{second}"
    old, new = (node.repair_twice(name, step, rows, (first, second)) for node in nodes)
    assert new[1]["b"] == 7
    assert new == old


def change(fault="", key=1, **fields):
    return {"row": {"id": key, **fields}, "fault": fault}


SHORT_CASES = {
    "equal": [change("map", a=1, b=1), change(a=1, b=1)],
    "equal-part": [change("map", a=1, b=1), change(a=1)],
    "bad-last": [change("map", a=1), change(a=2), change("map", a=3), change(a=-1)],
    "bad-between": [change("map", a=1), change(a=2), change(a=-1, b=4), change("map", a=3)],
}


@pytest.mark.parametrize("case", SHORT_CASES)
@pytest.mark.parametrize(
    ("write", "gap"), [*((one, 0) for one in WRITES if one != "put"), ("ledger", 25_000)]
)
def test_equal_values_and_rows_that_stay_bad_end_alike(nodes, write, gap, case):
    rows = list(SHORT_CASES[case])
    rows[2:2] = [change(key=-1 - n, a=0) for n in range(gap)]
    arguments = f"{write}-{case}-{gap}", write, rows, "short", case.startswith("bad")
    old, new = (node.retry_dead_letters(*arguments) for node in nodes)
    assert new == old
