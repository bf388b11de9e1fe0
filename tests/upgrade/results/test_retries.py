"""A retry of a load with repeated keys completes, and leaves each key's last values."""

import itertools
import sqlite3
from contextlib import closing

import pytest

from tests.upgrade import releases
from tests.upgrade.single_node import running_node

pytestmark = pytest.mark.slow

FAULTS = list(itertools.product(("", "map", "database"), repeat=3))
"""For each key, the cause for which each of its three rows fails in the first run."""
FILLERS = 5_000
"""With this many rows between those of a key, the repair planner does not compare them."""
BROKEN = 'fault = "map" ? $number(fault) : fault = "database" ? null : n'


def steps(value, **write):
    upsert = {"type": "sql.upsert", "connection": "db", "table": "t", "match": "id"}
    return [
        {"id": "rows", "type": "split", "path": "rows", "max": 99_999},
        {"id": "map", "type": "map", "to": {"id": "id", "n": value}, "on_error": "dead_letter"},
        {"id": "write", **upsert, "exactly_once": True, **write},
    ]


def values_after_retry(folder):
    folder.mkdir()
    rows = []
    for n in range(3):
        rows += [{"id": key, "n": n, "fault": faults[n]} for key, faults in enumerate(FAULTS)]
        rows += [{"id": -1 - n * FILLERS - at, "n": 0} for at in range(FILLERS)]
    connections = {"db": ("sql", {"url": f"sqlite:///{folder}/t.db"})}
    with (
        closing(sqlite3.connect(folder / "t.db")) as database,
        running_node(releases.ROOT, folder / "node", kill=True) as api,
    ):
        database.execute("CREATE TABLE t (id integer PRIMARY KEY, n integer NOT NULL)")
        api.apply("test", {"load": steps(BROKEN, on_error="dead_letter")}, connections=connections)
        body = {"process": "load", "environment": "test", "documents": [{"rows": rows}]}
        first = api.call("POST", "executions", body)["execution"]
        api.wait_for_state(first, "COMPLETED")
        api.apply("test", {"load": steps("n")}, connections=connections)
        retry = api.call("POST", f"executions/{first}/retry", {})["execution"]
        api.wait_for_state(retry, "COMPLETED")
        assert database.execute("SELECT count(*) FROM t WHERE id < 0").fetchone() == (3 * FILLERS,)
        return [n for (n,) in database.execute("SELECT n FROM t WHERE id >= 0 ORDER BY id")]


def test_a_retry_leaves_the_last_row(tmp_path):
    assert values_after_retry(tmp_path / "new") == [2] * len(FAULTS)


def test_a_short_list_of_partial_rows_is_retried_without_a_question(tmp_path):
    write = steps("n", on_error="dead_letter")[-1]
    processes = {"plain": [write | {"exactly_once": False}], "once": [write]}
    with (
        closing(sqlite3.connect(tmp_path / "t.db", isolation_level=None)) as database,
        running_node(releases.ROOT, tmp_path / "node", kill=True) as api,
    ):
        database.execute("CREATE TABLE t (id text PRIMARY KEY, a integer UNIQUE, b integer)")
        api.apply(
            "test", processes, connections={"db": ("sql", {"url": f"sqlite:///{tmp_path}/t.db"})}
        )
        for a, name in enumerate(processes):
            database.execute("INSERT INTO t VALUES ('other', ?, 0)", [a])
            body = {"process": name, "documents": [{"id": name, "a": a}, {"id": name, "b": 2}]}
            first = api.call("POST", "executions", body)["execution"]
            api.wait_for_state(first, "COMPLETED")
            database.execute("DELETE FROM t WHERE id = 'other'")
            retry = api.call("POST", f"executions/{first}/retry", {})["execution"]
            api.wait_for_state(retry, "COMPLETED")
        assert set(database.execute("SELECT * FROM t")) == {("plain", 0, 2), ("once", 1, 2)}
