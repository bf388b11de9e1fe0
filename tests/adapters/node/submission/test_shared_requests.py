"""The requests of a group keep their place in the write log, and leave it when they must."""

import asyncio
import contextlib
import sqlite3
from collections import Counter

import pytest

from molecule.cluster.rules.write_order import pages
from molecule.model.records.write_claims import split_digests
from molecule.wire.v1 import worker_pb2 as w
from tests.fakes.sharing_node import sharing_node
from tests.generated.operator.targets import repository

pytestmark = pytest.mark.slow

ROW = {"id": "row", "type": "map", "partial": False, "to": {"id": "id", "total": "total"}}
SAVE = {"id": "save", "type": "sql.upsert", "connection": "db", "table": "t", "match": ["id"]}
FIND = {"id": "find", "type": "sql.query", "connection": "db", "parameters": {"id": "id"}}
FIND |= {"statement": "SELECT total FROM t WHERE id = :id"}
RESPOND = {"id": "reply", "type": "respond"}
both_ways = pytest.mark.parametrize("shop", ["one attempt", "own attempts"], indirect=True)


@pytest.fixture
async def shop(tmp_path, request):
    with contextlib.closing(sqlite3.connect(tmp_path / "shop.db", autocommit=True)) as database:
        database.execute(
            "CREATE TABLE t (id INTEGER PRIMARY KEY, total INTEGER CHECK (total >= 0))"
        )
        (tmp_path / "node").mkdir()
        async with sharing_node(tmp_path / "node") as node:

            async def deploy(*steps, **more):
                trigger = {"type": "http.listen", "path": "/job", "dedup": "none"}
                process = {"molecule": 2, "process": "job", "trigger": trigger, "steps": steps}
                connections = {"db": ("sql", {"url": f"sqlite:///{tmp_path}/shop.db"})}
                await node.apply(repository([process | more], connections))

            node.deploy, node.rows = deploy, lambda: dict(database.execute("SELECT * FROM t"))
            node.sql = database.execute
            if getattr(request, "param", "") == "own attempts":
                node.give_own_attempts()
            yield node


def orders(*totals):
    return [{"id": id_, "total": total} for id_, total in enumerate(totals, 1)]


@both_ways
async def test_only_the_refused_request_runs_alone_and_fails(shop):
    await shop.deploy(ROW, SAVE)
    results = await shop.post_all(orders(5, -1, 7))
    assert await shop.run_assigned() == [results[1].execution]
    await shop.settle()
    states = [(await shop.read("execution", one.execution))["state"] for one in results]
    assert (states, shop.rows()) == (["COMPLETED", "FAILED", "COMPLETED"], {1: 5, 3: 7})


@both_ways
async def test_a_later_request_for_the_same_record_waits_for_its_turn(shop):
    await shop.deploy(ROW, SAVE)
    await shop.post_all([*orders(5, 6), {"id": 1, "total": 9}])
    assert (await shop.run_assigned(), shop.rows()) == ([], {1: 5, 2: 6})
    await shop.settle()
    assert shop.rows() == {1: 9, 2: 6}


async def test_a_group_takes_one_slot_and_its_first_request_can_fail_alone(shop):
    await shop.deploy(ROW, SAVE)
    first, *others = await shop.post_all(orders(-1, 6, 7))
    assert list(shop.node.state.nodes["n1"].held) == [first.execution]
    assert await shop.run_assigned() == [first.execution]
    await shop.settle()
    views = [await shop.read("execution", one.execution) for one in (first, *others)]
    assert [(one["state"], one["attempts"]) for one in views] == [
        ("FAILED", 1),
        ("COMPLETED", 1),
        ("COMPLETED", 1),
    ]
    assert shop.rows() == {2: 6, 3: 7}


@both_ways
@pytest.mark.parametrize("has_open_failure", [False, True])
async def test_the_write_log_gets_the_records_that_were_written(shop, has_open_failure):
    def written():
        log = pages.search(
            shop.node.state,
            ("dev", "job"),
            range(1, 0, -1),
            since=(0, 0),
            records=[],
            is_wanted=bool,
        )
        done = (one for one in log.entries if one.outcome == one.WRITTEN)
        return Counter(digest for one in done for digest in split_digests(one.records))

    await shop.deploy(ROW, SAVE)
    if has_open_failure:  # The records are then claimed.
        await shop.post_all(orders(-1))
        await shop.settle()
    await shop.post_all(orders(5, -1, 7, 8))
    assert len(await shop.run_assigned()) == 1
    await shop.settle()
    together = written()
    for one in orders(5, -1, 7, 8):
        await shop.post_all([one])
        await shop.settle()
    assert list(together.values()) == [1, 1, 1]
    assert written() == together + together


@both_ways
async def test_each_request_has_its_own_balance_if_some_find_nothing_to_delete(shop):
    shop.sql("INSERT INTO t VALUES (2, 0), (3, 0)")
    await shop.deploy(SAVE | {"type": "sql.delete"})
    results = await shop.post_all([{"id": id_} for id_ in (1, 2, 3, 4)])
    await shop.run_assigned()
    await shop.settle()
    totals = [(await shop.read("balance", one.execution))["totals"] for one in results]
    assert [(one["read"], one["delivered"], one["filtered"]) for one in totals] == [
        (1, 0, 1),
        (1, 1, 0),
        (1, 1, 0),
        (1, 0, 1),
    ]


@both_ways
async def test_each_request_has_its_own_balance_if_the_database_cannot_name_late_rows(shop):
    shop.sql("INSERT INTO t VALUES (2, 9)")
    await shop.deploy(ROW, SAVE | {"source_version": "total"})
    results = await shop.post_all(orders(5, 6, 7))
    await shop.run_assigned()
    await shop.settle()
    totals = [(await shop.read("balance", one.execution))["totals"] for one in results]
    assert [(one["delivered"], one["filtered"]) for one in totals] == [(1, 0), (0, 1), (1, 0)]
    assert shop.rows() == {1: 5, 2: 9, 3: 7}


@both_ways
async def test_a_repair_does_not_undo_a_newer_shared_write(shop):
    await shop.deploy(ROW, SAVE)
    await shop.post_all(orders(-1))
    await shop.settle()
    shop.node.at_ms += 1_000
    await shop.post_all(orders(5, 6, 7))
    assert await shop.run_assigned() == []
    await shop.bulk("repair")
    # The table would refuse the old row again if it were sent.
    assert (await shop.read("execution", shop.started[-1].execution))["state"] == "COMPLETED"
    assert shop.rows() == {1: 5, 2: 6, 3: 7}


@both_ways
async def test_rows_that_could_satisfy_each_others_foreign_keys_run_alone(shop):
    shop.sql("CREATE TABLE tree (id INTEGER PRIMARY KEY, total INTEGER REFERENCES tree)")
    await shop.deploy(ROW, SAVE | {"table": "tree"})
    await shop.post_all(orders(2, 1))
    assert len(await shop.run_assigned()) == 2
    assert not shop.sql("SELECT * FROM tree").fetchall()


@pytest.mark.parametrize(("source", "is_shared"), [("t", True), ("lottery", False)])
async def test_a_view_is_read_for_each_request_alone(shop, source, is_shared):
    shop.sql("CREATE VIEW lottery AS SELECT 1 AS id, random() AS total")
    await shop.deploy(FIND | {"statement": f"SELECT total FROM {source} WHERE id = :id"})
    posting = asyncio.create_task(shop.post_all([{"id": 1}] * 3, wait_ms=30_000))
    while not (posting.done() or len(shop.unfinished()) == 3):  # noqa: ASYNC110
        await asyncio.sleep(0.01)
    assert posting.done() is is_shared
    await shop.settle()
    assert {one.state for one in await posting} == {"COMPLETED"}


@both_ways
async def test_a_stop_ends_the_group_before_its_write(shop):
    await shop.deploy(ROW, SAVE)
    await shop.post_all(orders(5, 6, 7))

    def stop(attempts, assigned):
        order = w.StopExecution(execution=assigned[-1].execution, token=assigned[-1].token)
        assert attempts.defers(w.ToWorker(stop=order))

    assert (len(await shop.run_assigned(stop)), shop.rows()) == (3, {})
    assert [one.WhichOneof("kind") for one in shop.deferred] == ["stop"]


@pytest.mark.parametrize(
    ("steps", "more", "is_shared"),
    [
        ([FIND, ROW, FIND | {"id": "again"}, RESPOND], {}, True),
        ([ROW, SAVE, RESPOND], {"options": {"track": {"order": "id"}}}, True),
        ([RESPOND, ROW, SAVE], {}, False),
        ([FIND, ROW, SAVE], {}, False),
        ([ROW, SAVE | {"exactly_once": True}], {}, False),
        ([ROW, {"id": "add", "type": "sql.insert", "connection": "db", "table": "t"}], {}, False),
        ([ROW | {"to": {"id": "id", "total": "$execution.id"}}], {}, False),
        ([ROW | {"to": {"id": "$random()"}}], {}, False),
        ([FIND | {"statement": "SELECT random() + :id AS total"}], {}, False),
        ([FIND, {"id": "all", "type": "combine"}], {}, False),
        ([{"id": "pause", "type": "wait", "for": "1s"}], {}, False),
        ([ROW, SAVE], {"options": {"timeout": "1m"}}, False),
    ],
)
async def test_only_independent_requests_run_together(shop, steps, more, is_shared):
    await shop.deploy(*steps, **more)
    state = shop.node.state
    version = state.versions["job", state.deployments["dev", "job"].version]
    assert ("shares_requests" in version.traits) is is_shared
