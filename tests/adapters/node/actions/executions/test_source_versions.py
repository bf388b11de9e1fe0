"""An older source version never replaces a newer one, whichever process or repair delivers it."""

import asyncio
import contextlib
import sqlite3
from dataclasses import replace

import pytest
from aiohttp import web

from molecule.config import Limits
from molecule.model.errors import InvalidProcess
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.actions.executions.test_write_order import SCHEMA, SPLIT, Shop
from tests.fakes.node_side import OwnerDied
from tests.fakes.working_node import working_node
from tests.generated.operator.targets import repository
from tests.ports import free_port

pytestmark = pytest.mark.slow

TABLE = {"id": "write", "connection": "db", "table": "t", "source_version": "n"}
UPSERT = TABLE | {"type": "sql.upsert", "match": ["id"], "values": {x: x for x in ("id", "n", "s")}}
DELETE = TABLE | {"id": "drop", "type": "sql.delete", "match": ["id"]}
STATEMENT = {"id": "write", "type": "sql.execute", "connection": "db", "effect": "idempotent"}
STATEMENT |= {"statement": "REPLACE INTO t VALUES (:id, :n, :s)", "record_key": {"order": "id"}}
STATEMENT |= {"parameters": {x: x for x in ("id", "n", "s")}, "source_version": "n"}
PUT = {"id": "write", "type": "http.request", "connection": "api", "method": "PUT"}
PUT |= {"path": "/orders/${id}", "source_version": "n"}
REPLACE = TABLE | {"type": "sql.replace", "where": {"id": "id"}, "if_empty": "keep"}
WRITES = {"upsert": UPSERT, "statement": STATEMENT, "put": PUT, "replace": REPLACE}
every_write = pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)


class TwoWriters(Shop):
    """The processes `job` and `other`, and an API that stores its records in the same table."""

    arrived = release = None
    interrupts = ""
    """How the next request is cut off. The test lets it land later."""

    async def deploy(self, steps, others=None):
        own = [self._process | {"steps": steps}]
        own += [self._process | {"process": "other", "steps": others or steps}]
        return await self.node.apply(repository(own, self._connections))

    async def send(self, process, value):
        await self.node.submit(value, process=process)
        await self.node.settle()

    async def put(self, request):
        row = await request.json()
        if (how := self.interrupts) in ("reset", "gateway"):
            self.interrupts = ""
            if how == "reset":
                request.transport.abort()
            return web.json_response({}, status=504)
        if (release := self.release) is not None:
            self.release = None
            self.arrived.set()
            await release.wait()
        try:
            self.sql("REPLACE INTO t VALUES (:id, :n, :s)", row)
        except sqlite3.IntegrityError:
            return web.json_response({}, status=422)
        return web.json_response({})


@contextlib.asynccontextmanager
async def writers(folder, steps, others=None, limits=None):
    process, port = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}}, free_port()
    connections = {"db": ("sql", {"url": f"sqlite:///{folder}/shop.db"})}
    connections["api"] = ("http", {"base_url": f"http://127.0.0.1:{port}"})
    with contextlib.closing(sqlite3.connect(folder / "shop.db", isolation_level=None)) as database:
        database.executescript(SCHEMA.format(key="INTEGER"))
        async with working_node(folder, limits) as node:
            shop, application = TwoWriters(node, database, process, connections), web.Application()
            application.router.add_put("/orders/{id}", shop.put)
            await (runner := web.AppRunner(application)).setup()
            await web.TCPSite(runner, "127.0.0.1", port).start()
            try:
                await shop.deploy(steps, others)
                yield shop
            finally:
                await runner.cleanup()


def order(n, s="", id_=1):
    return {"id": id_, "n": n, "s": s}


@every_write
async def test_a_late_retry_of_the_sender_is_left_out_in_any_process(tmp_path, write):
    async with writers(tmp_path, [write]) as shop:
        for process, n in (("job", 9), ("other", 10), ("job", 9), ("other", 2)):
            await shop.send(process, order(n))
        assert list(shop.sql("SELECT n FROM seen")) == [(9,), (10,)]
        assert not await shop.open_failures()


@every_write
async def test_the_repair_of_an_older_version_keeps_another_writers_record(tmp_path, write):
    async with writers(tmp_path, [write]) as shop:
        await shop.run(order(1), refusing=[1])
        await shop.send("other", order(2))
        await shop.node.bulk("repair")
        assert (shop.rows(), await shop.open_failures()) == ([(1, 2)], [])


@every_write
async def test_a_repaired_newer_version_wins_although_it_arrived_first(tmp_path, write):
    async with writers(tmp_path, [write]) as shop:
        await shop.run(order(3), refusing=[3])
        await shop.run(order(2))
        assert shop.rows() == [(1, 2)]
        await shop.node.bulk("repair")
        assert (shop.rows(), await shop.open_failures()) == ([(1, 3)], [])


@every_write
async def test_equal_versions_keep_the_order_of_arrival(tmp_path, write):
    async with writers(tmp_path, [write]) as shop:
        await shop.run(order(1, "first"), refusing=[1])
        await shop.run(order(1, "second"))
        await shop.node.bulk("repair")
        assert shop.rows("s") == [("second",)]
        await shop.run(order(1, "third"))
        assert shop.rows("s") == [("third",)]


@pytest.mark.parametrize("write", [UPSERT, STATEMENT])
async def test_a_long_list_writes_only_its_newer_records(tmp_path, write):
    async with writers(tmp_path, [SPLIT, write]) as shop:
        await shop.send("other", {"rows": [order(5, id_=at) for at in range(1_200)]})
        rows = [order(4 + at % 2 * 2, id_=at) for at in range(1_200)]
        await shop.send("job", {"rows": [*rows, order(5, id_=1)]})
        assert shop.rows() == [(at, 5 + at % 2) for at in range(1_200)]


async def test_an_older_request_in_flight_holds_back_another_process(tmp_path):
    async with writers(tmp_path, [PUT]) as shop:
        shop.arrived, shop.release = asyncio.Event(), (release := asyncio.Event())
        old, new = (
            await shop.node.submit(order(1)),
            await shop.node.submit(order(2), process="other"),
        )
        claims, asked_twice = [], asyncio.Event()

        async def count_claims(commands):
            claims.extend(x for x in commands if x.claim_writes.execution == new)
            if len(claims) > 1:
                asked_twice.set()

        shop.node.before_commit = count_claims
        async with asyncio.timeout(60), asyncio.TaskGroup() as group:
            group.create_task(shop.node.run_attempt(shop.node.node.state.executions[old]))
            await shop.arrived.wait()
            group.create_task(shop.node.run_attempt(shop.node.node.state.executions[new]))
            await asked_twice.wait()
            release.set()
        await shop.node.settle()
        assert list(shop.sql("SELECT n FROM seen")) == [(1,), (2,)]


async def newer_write_waits(shop, run):
    """Check that version 2 is held back until version 1 has had its time to land."""
    node, claims = shop.node.node, []
    shop.node.skips_locks = False

    async def let_time_pass(commands):
        claims.extend(one for one in commands if one.claim_writes.claim.records)
        if len(claims) == 5:
            assert shop.rows() == [(1, 1)]
            shop.sql("REPLACE INTO t VALUES (1, 1, 'landed late')")
            shop.node.before_commit = None
            node.at_ms += Limits().step_timeout_ms + node.state.lease_hold_ms

    shop.node.before_commit = let_time_pass
    await run
    assert (shop.rows(), len(claims)) == ([(1, 2)], 5)


UNVERSIONED = {name: value for name, value in PUT.items() if name != "source_version"}


@pytest.mark.parametrize("how", ["reset", "gateway", "crash"])
@pytest.mark.parametrize(("write", "process"), [(PUT, "other"), (UNVERSIONED, "job")])
async def test_a_record_waits_until_an_interrupted_request_cannot_land(
    tmp_path, how, write, process
):
    async with writers(tmp_path, [write]) as shop:

        async def crash_after_the_request(_commands):
            if shop.rows():
                shop.node.before_commit = None
                raise OwnerDied

        async def report_death(execution, token):
            node = shop.node.node
            death = c.ReportWorkerDeath(node="n1", incarnation=node.state.nodes["n1"].incarnation)
            death.held.add(execution=execution, token=token)
            await node.commit_command(report_worker_death=death)

        shop.interrupts, shop.node.report_stopped = how, report_death
        shop.node.before_commit = crash_after_the_request if how == "crash" else None
        before_ms = shop.node.node.at_ms
        await shop.send("job", order(1))
        await shop.send(process, order(1, id_=2))
        assert shop.rows() == [(1, 1), (2, 1)]
        assert shop.node.node.at_ms < before_ms + 10_000, "a resend or another record has waited"
        shop.sql("DELETE FROM t WHERE id = 2")
        await newer_write_waits(shop, shop.send(process, order(2)))


async def test_a_later_row_of_the_same_list_waits_too(tmp_path):
    async with writers(tmp_path, [SPLIT, UNVERSIONED]) as shop:
        shop.interrupts = "reset"
        await newer_write_waits(shop, shop.send("job", {"rows": [order(1), order(2)]}))


async def test_an_upsert_needs_no_further_commit(tmp_path):
    async with writers(tmp_path, [UPSERT]) as shop:
        claims = []

        async def record(commands):
            claims.extend(one for one in commands if one.claim_writes.HasField("claim"))

        shop.node.before_commit = record
        await shop.run(order(2))
        await shop.run(order(1))
        assert (shop.rows(), claims) == ([(1, 2)], [])


async def test_after_a_restore_a_version_that_may_be_older_asks(tmp_path):
    async with writers(tmp_path, [PUT]) as shop:
        await shop.run(order(1), refusing=[1])
        shop.sql("INSERT INTO t VALUES (1, 2, 'written in the data-loss window')")
        node = shop.node.node
        node.at_ms += 1_000
        state, name = node.state, ("dev", "job")
        state.generation = replace(state.generation, number=1)
        state.deployments[name] = replace(state.deployments[name], keys_lost_at_ms=node.at_ms)
        node.at_ms += 1_000
        await shop.run(order(1, id_=2))  # A counter does not show whether the event is late.
        await shop.node.bulk("repair")
        assert shop.rows() == [(1, 2)]
        assert "from before a restore" in str(await shop.open_failures())
        await shop.node.bulk("repair", overwrite=True)
        assert (shop.rows(), await shop.open_failures()) == ([(1, 1), (2, 1)], [])


async def test_after_a_restore_a_later_time_is_written(tmp_path):
    async with writers(tmp_path, [PUT | {"source_version": "s"}]) as shop:
        state, name = shop.node.node.state, ("dev", "job")
        state.generation = replace(state.generation, number=1)
        state.deployments[name] = replace(state.deployments[name], keys_lost_at_ms=state.time_ms)
        shop.node.node.at_ms += 1_000
        await shop.run(order(1, "2001-01-01T00:00Z"))
        await shop.run(order(2, "2201-01-01T00:00Z", id_=2))
        assert shop.rows() == [(2, 2)]


IN_ONE_PROCESS = [UPSERT | {"when": "s != 'deleted'"}, DELETE | {"when": "s = 'deleted'"}]


@pytest.mark.parametrize(
    ("steps", "deleter"),
    [(IN_ONE_PROCESS, None), ([UPSERT | {"remember_deletes": True}], [DELETE])],
)
async def test_a_deleted_row_returns_only_with_a_newer_version(tmp_path, steps, deleter):
    async with writers(tmp_path, steps, deleter) as shop:
        await shop.send("job", order(5))
        await shop.send("other", order(4, "deleted"))
        assert shop.rows() == [(1, 5)]
        await shop.send("other", order(5, "deleted"))
        for n in (4, 5):
            await shop.send("job", order(n))
        assert shop.rows() == []
        await shop.send("job", order(6))
        assert (shop.rows(), await shop.open_failures()) == ([(1, 6)], [])


async def test_a_transaction_leaves_out_an_older_order_with_its_lines(tmp_path):
    lines = {"connection": "db", "table": "lines"}
    block = {"id": "order", "type": "transaction", "connection": "db", "source_version": "n"}
    block |= {"record_key": {"order": "id"}}
    block["steps"] = [
        {"id": "clear", "type": "sql.delete", "match": ["id"], **lines},
        {"id": "add", "type": "sql.insert", **lines},
    ]
    async with writers(tmp_path, [block]) as shop:
        shop.sql("CREATE TABLE lines (id INTEGER, n INTEGER, s TEXT)")
        for process, n in (("job", 1), ("other", 3), ("job", 2)):
            await shop.send(process, order(n))
        assert list(shop.sql("SELECT n FROM lines")) == [(3,)]
        assert not await shop.open_failures()


@pytest.mark.parametrize(
    ("step", "version", "message"),
    [
        (PUT | {"output": {"into": "answer"}}, 1, "its target has a newer source version"),
        (PUT, None, "the source version has no value"),
        (PUT, "last week", "neither a number nor an ISO 8601 time"),
        (PUT, "2027-01-04", "is a time, but its last one was a number"),
    ],
)
async def test_a_write_that_cannot_be_decided_fails_unsent(tmp_path, step, version, message):
    async with writers(tmp_path, [step]) as shop:
        await shop.run(order(2))
        failed = await shop.run(order(version))
        assert message in str(await shop.node.read("execution", failed))
        assert shop.rows() == [(1, 2)]


async def test_a_full_store_refuses_new_records(tmp_path):
    async with writers(tmp_path, [SPLIT, STATEMENT], limits=Limits(stored_keys_max=1_000)) as shop:
        failed = await shop.run({"rows": [order(1, id_=at) for at in range(2_000)]})
        assert "stored_keys_max" in str(await shop.node.read("execution", failed))


INSERT = {"id": "add", "type": "sql.insert", "connection": "db", "table": "t"}


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        ([PUT | {"method": "POST"}], "name the record"),
        ([PUT | {"path": "/orders"}], "name the record"),
        ([INSERT | {"source_version": "n"}], "name the record"),
        ([DELETE, INSERT], "still adds its rows"),
        ([UPSERT | {"source_version": "changed"}], "add changed to values"),
        ([UPSERT | {"source_version": "id"}], "must not be one of the columns of match"),
        ([{"id": "m", "type": "map", "to": {"a": "b"}, "source_version": "n"}], "only allowed on"),
    ],
)
async def test_a_version_that_would_protect_nothing_is_refused(tmp_path, steps, message):
    async with writers(tmp_path, [UPSERT]) as shop:
        with pytest.raises(InvalidProcess) as refusal:
            await shop.deploy(steps)
        assert message in str(refusal.value.findings)
