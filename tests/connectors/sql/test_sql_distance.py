"""The round trips of SQL steps over a delayed link, and sessions that were idle."""

import asyncio
import contextlib
import json
import socket
from dataclasses import replace

import pytest
import pytest_asyncio

from molecule.component.batches.contract import refused_rows
from molecule.component.contract import RowKeys
from molecule.connector_base.support.pools import callers
from molecule.connectors.sql.dialects.postgresql.pipeline import Query, pipeline_of
from molecule.data.rows.row_batches import Rows
from molecule.model.errors import StepError
from tests.components import postgresql_server
from tests.components.builders import a_call, a_step
from tests.connectors import mariadb_server
from tests.connectors.distant_link import link_to
from tests.connectors.sql_steps import execute, opened, pass_idle_time, query, step
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

TABLE = "CREATE TABLE t (id int PRIMARY KEY, price int CHECK (price >= 0))"
BY_ID = "SELECT price FROM t WHERE id = :id"
UPDATE = {
    "type": "sql.execute",
    "statement": "UPDATE t SET price = price + :price WHERE id = :id; -- one row",
    "parameters": {"id": "id", "price": "price"},
}
UPSERT = {"type": "sql.upsert", "table": "t", "match": "id"}
API = callers.Caller("api", "step", is_interactive=True)


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with postgresql_server.running() as running:
        await running.run(TABLE, "CREATE TABLE molecule_effects (effect_key text PRIMARY KEY)")
        yield running


@contextlib.contextmanager
def distant(port, settings):
    with link_to(port) as link:
        link.settings = settings.replace(f":{port}/", f":{link.port}/")
        yield link


@pytest_asyncio.fixture(loop_scope="module")
async def link(server, monkeypatch):
    monkeypatch.setenv("PGWORD", postgresql_server.PASSWORD)
    # A busy machine must not change the counts.
    monkeypatch.setattr("molecule.connectors.sql.prepared.statements._QUICK_S", 60)
    monkeypatch.setattr("molecule.connectors.sql.prepared.table_writes._DELAY_S_MAX", 60)
    monkeypatch.setattr("molecule.engine.operations.batching.batch_writes._WORK_US", 10**9)
    await server.run(
        "TRUNCATE t, molecule_effects", "INSERT INTO t SELECT generate_series(1, 2000), 0"
    )
    with distant(server.port, server.settings(tls='"off"')) as relay:
        yield relay


async def run(server, link, count, fields):
    """Pass generated rows to a step on the distant connection, and return its output."""
    rows = f"SELECT n AS id, n AS price FROM generate_series(1, {count}) n"
    steps = [
        {"id": "rows", "type": "sql.query", "connection": "near", "statement": rows},
        {"id": "far", "connection": "far", "timeout": "10m", **fields},
    ]
    connections = {"near": ("sql", server.settings()), "far": ("sql", link.settings)}
    return (await Load(f"steps: {json.dumps(steps)}", connections).outcome()).values


@pytest.mark.parametrize(
    ("fields", "count", "round_trips"),
    [
        (UPSERT, 20_000, 21),
        (UPSERT | {"exactly_once": True}, 20_000, 22),
        (UPDATE | {"exactly_once": True}, 200, 12),
        (UPDATE, 200, 12),
        (UPDATE | {"output": {"into": "result"}}, 200, 12),
    ],
)
async def test_a_load_takes_few_round_trips_with_its_login(
    server, link, fields, count, round_trips
):
    await run(server, link, count, fields)
    assert await server.run("SELECT count(*) FROM t WHERE price = id") == [[(count,)]]
    assert link.round_trips <= round_trips


def batch(client, numbers, *, bad=None):
    """Upsert rows with `exactly_once`, as one batch of a long list."""
    operation = a_step(json.dumps(UPSERT | {"connection": "c", "exactly_once": True})).component
    rows = Rows.of_values([{"id": n, "price": -1 if n == bad else n} for n in numbers])
    keys = RowKeys("load/far", head="load/far/0.", numbers=numbers)
    return operation.perform_rows(client, rows, replace(a_call(timeout_s=60), row_keys=keys))


async def test_a_later_batch_takes_four_round_trips_and_skips_written_rows(server, link):
    async with opened(link.settings) as client:
        await batch(client, range(1, 1001))
        before = link.round_trips
        await batch(client, range(1801, 3001))
        assert link.round_trips - before == 4
        await server.run("UPDATE t SET price = 0 WHERE id > 2000")
        await batch(client, range(2501, 4001))
    counts = "SELECT count(*), count(*) FILTER (WHERE price = id) FROM t WHERE id > 2000"
    assert await server.run(counts) == [[(2000, 1000)]]


@pytest.mark.parametrize("bad", [1900, 2100, 9000])
async def test_a_batch_with_a_bad_updated_or_copied_row_writes_nothing(server, link, bad):
    async with opened(link.settings) as client:
        with pytest.raises(StepError) as raised:
            await batch(client, range(1801, 9001), bad=bad)
        assert list(refused_rows(raised.value)) == [bad - 1801]
        assert await server.run("SELECT count(*), sum(price) FROM t") == [[(2000, 0)]]
        assert (await batch(client, range(1801, 9001))).receipt.accepted == 7200
    assert await server.run("SELECT count(*) FROM t WHERE price = id") == [[(7200,)]]
    assert link.connections == 1


async def test_new_rows_may_all_omit_a_column_that_an_updated_row_has(server, link):
    rows = [{"price": 5, "id": 2000}, *({"id": n} for n in range(2001, 2301))]
    async with opened(link.settings) as client:
        await step(client, "upsert", rows, table="t", match="id")
    assert await server.run("SELECT count(*), sum(price) FROM t") == [[(2300, 5)]]


async def test_a_lookup_takes_one_round_trip_for_each_batch(server, link):
    await server.run("UPDATE t SET price = 2 * id")
    lookup = {"type": "sql.lookup", "statement": BY_ID, "parameters": {"id": "id"}}
    rows = await run(server, link, 2000, lookup | {"output": {"into": "found"}})
    assert [row["found"] for row in rows] == [{"price": 2 * n} for n in range(1, 2001)]
    assert link.round_trips <= 14


async def test_an_export_takes_few_round_trips(server, link):
    rows = await run(
        server, link, 1, {"type": "sql.query", "statement": "SELECT id FROM t ORDER BY 1"}
    )
    assert rows == [{"id": n} for n in range(1, 2001)]
    assert link.round_trips <= 11


async def test_an_api_is_quick_from_its_second_call_and_after_idle_minutes(link):
    async def calls(price):
        start = link.round_trips
        await step(client, "upsert", {"id": 1, "price": price}, table="t", match="id")
        middle = link.round_trips
        assert await query(client, BY_ID, id=1) == [{"price": price}]
        return middle - start, link.round_trips - middle

    async with opened(link.settings) as client:
        with callers.acting_as(API):
            await calls(1)
            assert max(await calls(2)) <= 2
            for seconds in (11, 300):
                await pass_idle_time(client, seconds)
            assert max(await calls(3)) <= 2
            assert link.connections == 1
            for seconds in (11, 1200):
                await pass_idle_time(client, seconds)
            assert client.slots.sessions == 0


async def test_maintenance_during_a_pause_costs_an_api_no_round_trips(server, link):
    async def write(price):
        await step(client, "upsert", {"id": 1, "price": price}, table="t", match="id")

    async def read(price):
        assert await query(client, BY_ID, id=1) == [{"price": price}]

    async with opened(link.settings) as client:
        for price, maintenance in enumerate(("", "ANALYZE t", "VACUUM FULL t"), 1):
            for call in (write, read):
                if maintenance:
                    for seconds in (11, 300):
                        await pass_idle_time(client, seconds)
                    await server.run(maintenance)
                with callers.acting_as(callers.Caller(call.__name__, "step", is_interactive=True)):
                    for round_trips in (2, 1):
                        before = link.round_trips
                        await call(price)
                        assert not maintenance or link.round_trips - before == round_trips
    assert link.connections == 1


@pytest.mark.parametrize(("is_strict", "kept"), [(False, 1), (True, 0)])
async def test_one_session_stays_warm_without_its_locks(server, is_strict, kept):
    async with opened(server.settings()) as client:
        client.slots.is_strict = is_strict
        with callers.acting_as(API):
            locks = (execute(client, f"SELECT pg_advisory_lock({n})") for n in range(3))
            await asyncio.gather(*locks)
        await pass_idle_time(client, 11)
        assert client.slots.sessions == kept
        await server.run(
            "SET lock_timeout = '20s'", "SELECT pg_advisory_lock(generate_series(0, 2))"
        )


async def test_a_write_avoids_a_session_that_was_dropped_silently(server, link, monkeypatch):
    increment = "UPDATE t SET price = price + 1 WHERE id = 1"
    async with opened(link.settings) as client:
        with callers.acting_as(API):
            await execute(client, increment)
            async with client._connection() as connection:
                transport = (await connection.get_raw_connection()).driver_connection._transport
            assert has_keepalive(transport)
            await pass_idle_time(client, 11)
            monkeypatch.setattr("molecule.connectors.sql.dialects.sessions._IDLE_REPLY_S", 0.1)
            transport.pause_reading()
            await execute(client, increment)
    assert link.connections == 2
    assert await server.run("SELECT sum(price) FROM t") == [[(2,)]]


@pytest.mark.parametrize("is_last", [False, True])
async def test_a_failed_deferred_statement_fails_its_transaction(server, link, is_last):
    async def write():
        async with client.write_transaction(a_call(timeout_s=60)) as connection:
            await connection.exec_driver_sql("UPDATE t SET price = 1")
            pipeline_of(connection).defer(Query("SELECT 1 / $1", (0,), is_kept=True))
            if not is_last:
                await connection.exec_driver_sql("UPDATE t SET price = 1")

    async with opened(link.settings) as client:
        for _ in range(2):
            with pytest.raises(StepError, match="division by zero"):
                await write()
    assert await server.run("SELECT sum(price) FROM t") == [[(0,)]]


async def test_mariadb_runs_the_statements_of_a_batch_together(monkeypatch):
    operation = a_step(json.dumps(UPDATE | {"connection": "c"})).component
    rows = [{"id": n, "price": n} for n in range(1, 202)]

    def update(changes):
        listed = [row | changes.get(at, {}) for at, row in enumerate(rows)]
        return operation.perform_rows(client, Rows.of_values(listed), a_call(timeout_s=60))

    async with mariadb_server.running() as server:
        filled = ", ".join(f"({n}, 0)" for n in range(1, 201))
        await mariadb_server.query(server.port, TABLE, f"INSERT INTO t VALUES {filled}")
        with distant(server.port, mariadb_server.settings(server)) as link:
            async with opened(link.settings) as client:
                with pytest.raises(StepError) as raised:
                    await update({7: {"price": -1}, 8: {"price": -1}, 90: {"id": "91'; --"}})
                assert list(refused_rows(raised.value)) == [7, 8, 90]
                before = link.round_trips
                assert (await update({})).receipt.accepted == 200
                assert link.round_trips - before <= 9
                with pytest.raises(StepError, match="syntax"):
                    async with client.read_only(a_call(timeout_s=60)) as connection:
                        await connection.exec_driver_sql("SELECT 1; SELECT 2")
                async with client._connection() as connection:
                    writer = (await connection.get_raw_connection()).driver_connection._writer
                assert has_keepalive(writer)
                writer.transport.pause_reading()
                for name in ("_TRUSTED_S", "_PING_S"):
                    monkeypatch.setattr(f"molecule.connectors.sql.dialects.mysql.driver.{name}", 0)
                assert await query(client, "SELECT count(*) n FROM t WHERE price = id") == [
                    {"n": 200}
                ]


def has_keepalive(transport):
    return transport.get_extra_info("socket").getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
