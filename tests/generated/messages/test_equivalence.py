"""The default batches leave the tables that one message at a time leaves."""

import asyncio
import contextlib
import itertools
import json
import os
import random
import sqlite3
from functools import partial

import pytest
import yaml

from molecule.config import Limits
from molecule.connectors.sql.bulk import interleaving
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.wire.v1 import commands_pb2 as c
from molecule.worker.attempts.connection_gates import GateClient
from tests.adapters.node.deployment_site import Site
from tests.adapters.node.one_node import one_node
from tests.bench.servers import password_file
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.fakes.node_side import OwnerDied
from tests.generated.messages import streams
from tests.generated.messages.consumer import consuming, deliver, files_of, messages_of

pytestmark = pytest.mark.slow

SEEDS = range(int(os.environ.get("MESSAGE_SEEDS", "6")))


class Sqlite:
    def __init__(self, folder):
        self.path = folder / "target.db"
        self.settings = {"url": f"sqlite:///{self.path}"}

    async def run(self, *statements):
        with contextlib.closing(sqlite3.connect(self.path, isolation_level=None)) as connection:
            return [connection.execute(one).fetchall() for one in statements]


@pytest.fixture
async def database(tmp_path):
    database = Sqlite(tmp_path)
    await database.run(*streams.Stream("", True, False, []).tables("t", streams.SQLITE))
    return database


def put(key, **fields):
    return json.dumps({"op": "put", "row": {"id": key, "name": "a", **fields}}).encode()


def delete(key):
    return json.dumps({"op": "delete", "row": {"id": key}}).encode()


def executions(node):
    return {order.execution for order in node.started}


async def compare(seed, folder, run_sql, settings, serial):
    stream, rng, results = streams.generate(seed), random.Random(seed), {}
    messages = messages_of(stream.bodies)
    options = {"track": {"message": "$trigger.message.id"}} if seed % 5 < 2 else {}
    may_lose_outcome = seed % 4 != 3

    async def crash(_commands):
        if rng.random() < 0.4:
            raise OwnerDied

    for per in ("message", "auto"):
        table = f"{per}_{seed}"
        await run_sql(*stream.tables(table, serial))
        files = files_of(stream.steps(table), settings, {"per": per}, options=options)
        limits = Limits(batch_rows=rng.choice((7, 16_384, 16_384)))
        async with consuming(folder / table, files, limits) as node:
            node.before_commit = crash if per == "auto" and may_lose_outcome else None
            cut = rng.randrange(2, len(messages))
            for fetched in (messages[:cut], messages[rng.randrange(cut) :]):
                await deliver(node, fetched)
                await node.settle()
            views = [await node.read("execution", name) for name in executions(node)]
            balances = [await node.read("balance", name) for name in executions(node)]
        if per == "auto":
            assert {one["totals"]["unexplained"] for one in balances} == {0}, balances
            assert len(views) <= 2
            assert {view["state"] for view in views} == {"COMPLETED"}, views
        failed = sum(view["dead_letters"] or view["state"] == "FAILED" for view in views)
        results[per] = (
            failed,
            # The ledger does not record that a delete found no row.
            may_lose_outcome or sum(one["totals"]["delivered"] for one in balances),
            *await run_sql(
                f"SELECT * FROM {table} ORDER BY id",
                f"SELECT message FROM {table}_log ORDER BY number",
            ),
        )
    assert results["auto"] == results["message"], (seed, stream)


@pytest.mark.parametrize("seed", SEEDS)
async def test_sqlite(seed, tmp_path, database):
    await compare(seed, tmp_path, database.run, database.settings, streams.SQLITE)


@pytest.mark.server
async def test_postgresql(tmp_path):
    async with postgresql_server.running() as server:
        password = password_file(tmp_path, postgresql_server.PASSWORD)
        settings = {"url": server.url, "tls": "off", "password": password}
        for seed in SEEDS:
            await compare(606 + seed, tmp_path, server.run, settings, streams.SERIAL)


@pytest.mark.server
async def test_mariadb(tmp_path):
    async with mariadb_server.running() as server:
        settings = {"url": yaml.safe_load(mariadb_server.settings(server))["url"], "tls": "off"}
        settings["password"] = password_file(tmp_path, mariadb_server.PASSWORD)
        run_sql = partial(mariadb_server.query, server.port)
        for seed in SEEDS:
            await compare(1_200 + seed, tmp_path, run_sql, settings, streams.SERIAL)


@pytest.mark.server
@pytest.mark.parametrize(
    ("rules", "unexplained", "rejected"), [("", 0, 1), ("strict", 0, 1), ("trust", 0, 0)]
)
async def test_a_batch_reports_a_row_that_survives_its_deletion(
    tmp_path, rules, unexplained, rejected
):
    steps = streams.steps_of("when", "t")
    steps[1] |= {"table_rules": rules} if rules else {}
    # Row 3 is missing at its deletion, and stored afterwards.
    messages = messages_of([put(1), delete(1), delete(2), delete(3), put(3)])
    async with postgresql_server.running() as server:
        await server.run(
            "CREATE TABLE t AS SELECT 2 AS id, 'kept' AS name",
            "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
            "CREATE TRIGGER keep BEFORE DELETE ON t FOR EACH ROW WHEN (OLD.id = 2) "
            "EXECUTE FUNCTION keep()",
        )
        password = password_file(tmp_path, postgresql_server.PASSWORD)
        settings = {"url": server.url, "tls": "off", "password": password}
        async with consuming(tmp_path / "node", files_of(steps, settings)) as node:
            await deliver(node, messages)
            await node.settle()
            (totals,) = [(await node.read("balance", one))["totals"] for one in executions(node)]
        assert await server.run("SELECT id FROM t ORDER BY id") == [[(2,), (3,)]]
    assert (totals["unexplained"], totals["rejected"]) == (unexplained, rejected)


async def test_the_plan_names_the_step_that_prevents_batches(tmp_path, database):
    steps = [{"id": "add", "type": "sql.insert", "connection": "db", "table": "t"}]
    async with one_node(tmp_path) as node:
        (planned,) = (await Site(node).plan_of(files_of(steps, database.settings)))["processes"]
    assert planned["batching"].startswith("one execution per message, because step add ")
    assert planned["batching"].endswith("set `exactly_once: true`")


@pytest.mark.parametrize("code", ["unreachable", "timeout"])
async def test_a_transient_error_within_a_batch_loses_nothing(
    code, tmp_path, database, monkeypatch
):
    write, calls = interleaving.write, itertools.count()

    async def unreliable(*arguments):
        if next(calls) in (0, 3):
            raise StepError("down", error_class=ErrorClass.TRANSIENT_DEFINITE, error_code=code)
        return await write(*arguments)

    monkeypatch.setattr(interleaving, "write", unreliable)
    await compare(4, tmp_path, database.run, database.settings, streams.SQLITE)
    assert next(calls) > 3


async def test_an_attempt_after_a_checkpoint_writes_nothing_again(tmp_path, database):
    files = files_of(streams.steps_of("when", "t"), database.settings, {"per": "batch"})
    # Repeating these on their own result would refuse the first row, and so lose its tier.
    bodies = [delete(1), put(1, email="a", tier=1), put(1, email="b"), put(2, email="a"), delete(3)]
    await database.run(
        "INSERT INTO t (id, name) VALUES (3, 'a')",
        "CREATE TRIGGER k BEFORE DELETE ON t WHEN old.id = 3 BEGIN SELECT RAISE(ABORT, 'x'); END",
    )
    async with consuming(tmp_path / "node", files) as node:

        async def crash(commands):
            if len(node.started) == 1 and commands[-1].HasField("end_attempt"):
                raise OwnerDied

        node.before_commit = crash
        await deliver(node, messages_of(bodies))
        await node.settle()
        (name,) = executions(node)
        assert len(node.started) == 2
        assert (await node.read("execution", name))["dead_letters"] == 1
    (rows,) = await database.run("SELECT id, email, tier FROM t ORDER BY id")
    assert rows == [(1, "b", 1), (2, "a", 7), (3, None, 7)]


@pytest.mark.parametrize("modes", [("message", "auto"), ("auto", "message")])
async def test_a_change_of_mode_keeps_the_order_and_repeats_nothing(modes, tmp_path, database):
    steps, messages = streams.steps_of("audited", "t"), messages_of([put(1)] * 6)
    before, after = (files_of(steps, database.settings, {"per": per}) for per in modes)
    async with consuming(tmp_path / "node", before) as node:
        await deliver(node, messages[:4])
        await node.apply(after)
        asked, call = asyncio.Event(), node.call

        async def observe(message):
            answer = await call(message)
            if message.group_get.group.startswith("predecessor:") and answer.group.name:
                asked.set()
            return answer

        node.call = observe
        delivery = asyncio.create_task(deliver(node, messages[2:]))
        await asyncio.wait_for(asked.wait(), 60)
        await node.settle()
        await delivery
        await node.settle()
    (log,) = await database.run("SELECT message FROM t_log ORDER BY number")
    assert log == [(f"s{number}",) for number in range(6)]


async def test_a_queue_supplies_several_items_of_one_key(tmp_path, database):
    trigger = {"type": "queue", "queue": "q"}
    files = files_of(streams.steps_of("decision", "t"), database.settings, trigger)
    files["processes/fill.yaml"] = (
        "{molecule: 2, process: fill, steps: [{id: a, type: queue.put, queue: q, key: row.id}]}"
    )
    bodies = [put(1, tier=1), put(2), delete(1), put(1, cents=5), delete(2)]
    async with consuming(tmp_path / "node", files) as node:
        await node.submit(*map(json.loads, bodies), process="fill")
        await node.settle()
        await node.poll()
        await node.settle()
        assert len(executions(node)) == 2
    assert await database.run("SELECT id, tier, cents FROM t") == [[(1, 7, 5)]]


async def test_a_batch_is_not_retried_on_a_version_that_cannot_batch(tmp_path, database):
    steps = streams.steps_of("when", "t")
    async with consuming(tmp_path / "node", files_of(steps, database.settings)) as node:
        await deliver(node, messages_of([delete(1), put(1), put(2)]))
        (name,) = node.node.state.executions
        await node.node.commit_command(cancel_execution=c.CancelExecution(execution=name))
        await node.apply(files_of(steps, database.settings, options={"timeout": "1m"}))
        await node.bulk(
            "retry",
            {"process": "job", "state": "CANCELLED"},
            version=node.node.state.deployments["dev", "job"].version,
        )
        (retry,) = executions(node)
        assert "original version" in str(await node.read("execution", retry))
    assert await database.run("SELECT id FROM t") == [[]]


@pytest.mark.parametrize(
    ("per", "gate"), [("auto", {}), ("auto", {"rate": {"limit": 100, "per": "1s"}}), ("batch", {})]
)
async def test_a_refused_message_does_not_overwrite_a_later_one_after_a_crash(
    per, gate, tmp_path, database, monkeypatch
):
    monkeypatch.setattr(GateClient, "is_gated", lambda *_: False)  # This node issues no permits.
    steps = streams.steps_of("when" if per == "batch" else "decision", "t", exactly_once=True)
    files = files_of(steps[:1], database.settings, {"per": per})
    files["connections/db.yaml"] = json.dumps({"connection": "db", "connector": "sql", **gate})
    without_name = json.dumps({"op": "put", "row": {"id": 1, "tier": 1}}).encode()
    async with consuming(tmp_path / "node", files) as node:

        async def crash(_commands):
            if len(node.started) == 1 and await database.run("SELECT id FROM t") != [[]]:
                raise OwnerDied

        node.before_commit = crash
        await deliver(node, messages_of([without_name, put(1, tier=2), delete(2)]))
        await node.settle()
        assert await database.run("SELECT id, tier FROM t") == [[(1, 2)]]
        (name,) = executions(node)
        assert len(node.started) == 2
        # A bulk write tries the message again, and finds it valid as an update, but replaced.
        assert (await node.read("execution", name))["dead_letters"] == int(per == "auto")
