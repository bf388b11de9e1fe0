"""Repeated PostgreSQL calls: their round trips, and changes to a table between two calls."""

import asyncio
import json
from dataclasses import replace

import pytest
import pytest_asyncio

from molecule.component.batches.contract import refused_rows
from molecule.component.contract import RowKeys
from molecule.connector_base.support.pools import callers
from molecule.connectors.sql.dialects.postgresql import pipeline
from molecule.connectors.sql.prepared.session import Session
from molecule.data.rows.row_batches import Rows
from molecule.model.effect import ErrorClass
from molecule.model.errors import StaleToken, StepError
from tests.components import postgresql_server
from tests.components.builders import Fence, a_call, a_context, a_document, a_step
from tests.connectors.sql_steps import execute, opened, pass_idle_time, query, refused

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

TABLE = "CREATE TABLE t (id int PRIMARY KEY, price numeric(9, 2) CHECK (price > 0))"
ROW = {"id": 1, "price": 1}
BY_ID = "SELECT * FROM t WHERE id = :id"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with postgresql_server.running() as found:
        yield found


@pytest_asyncio.fixture(loop_scope="module")
async def client(server):
    """A client whose only connection has prepared the upsert."""
    await server.run("DROP SCHEMA public CASCADE", "CREATE SCHEMA public", TABLE)
    async with opened(server.settings(pool=1, busy_timeout="200ms")) as made:
        for _ in range(2):
            await write(made, ROW)
        yield made


@pytest.fixture(autouse=True)
def tolerate_a_busy_machine(monkeypatch):
    monkeypatch.setattr("molecule.connectors.sql.prepared.statements._QUICK_S", 60)
    monkeypatch.setattr("molecule.connectors.sql.prepared.table_writes._DELAY_S_MAX", 60)


@pytest.fixture(params=["busy", "idle"])
def alter(request, client, server):
    """Run DDL between two calls. If the session is idle meanwhile, the next renews its plan."""

    async def run(*statements):
        if request.param == "idle":
            await keep_warm(client)
        await server.run(*statements)

    return run


async def keep_warm(client):
    with callers.acting_as(callers.Caller("api", "step", is_interactive=True)):
        await query(client, "SELECT 1")
    await pass_idle_time(client, 11)
    assert client.slots.sessions == 1


def operation(kind="upsert", **fields):
    fields |= {"match": "id"} if kind == "upsert" else {}
    config = {"type": f"sql.{kind}", "connection": "c", "table": "t", **fields}
    return a_step(json.dumps(config)).component


async def write(client, value, step=None, **call):
    step = step or operation()
    request = step.prepare(a_document(value), a_context())
    return await step.perform(client, request, a_call(**{"timeout_s": 600, **call}))


async def stored(server):
    return (await server.run("SELECT id, CAST(price AS float) FROM t ORDER BY 1"))[0]


async def round_trips(client, call):
    async with client._connection() as connection:
        protocol = (await connection.get_raw_connection()).driver_connection._protocol
    for number in (10, 11, 12):
        before = protocol.queries_count
        await call(number)
    return protocol.queries_count - before


async def test_repeated_calls_need_few_round_trips(client, server):
    insert, update = operation("insert"), "UPDATE t SET price = price + 1 WHERE id = :id; -- one"
    assert await round_trips(client, lambda n: write(client, {"id": n, "price": 2})) == 1
    assert await round_trips(client, lambda n: write(client, {"id": n})) == 1
    assert await round_trips(client, lambda n: query(client, BY_ID, id=n)) == 1
    assert await round_trips(client, lambda n: execute(client, update, id=n)) == 2
    assert await round_trips(client, lambda n: write(client, {"id": -n}, insert)) == 2
    assert (await stored(server))[2:] == [(-10, None), (1, 1), (10, 3), (11, 3), (12, 3)]
    assert await execute(client, update, id=99) == 0
    assert (await write(client, ROW)).detail.endswith(": 1")
    assert (await write(client, {**ROW, "id": 2})).detail.endswith(": inserted")


async def test_a_session_that_stays_checked_out_is_clean_and_ends_with_its_client(client, server):
    async with opened(server.settings(pool=1)) as other:
        for number in (2, 3, 4):
            await write(other, {"id": number})
        (kept,) = other._sessions._checked_out.values()
        # The first run of a query is read-only, which the next write must not inherit.
        assert await query(other, "SELECT count(*) AS n FROM t") == [{"n": 4}]
        await write(other, {"id": 5})
        assert kept.closed
        (kept,) = other._sessions._checked_out.values()
        driver = (await kept.get_raw_connection()).driver_connection
    assert [row[0] for row in await stored(server)] == [1, 2, 3, 4, 5]
    assert driver.is_closed()


@pytest.mark.parametrize("as_list", [False, True])
@pytest.mark.parametrize(
    ("change", "message"),
    [
        ("ALTER TABLE t ALTER price TYPE numeric(9, 1)", "price"),
        ("ALTER TABLE t ALTER price TYPE int", "price"),
        ("ALTER TABLE t DROP price", "no such column"),
        (f"DROP TABLE t; {TABLE.replace('9, 2', '9, 1')}", "price"),
        (f"ALTER TABLE t RENAME TO old; {TABLE.replace('9, 2', '9, 1')}", "price"),
    ],
)
async def test_a_changed_column_never_rounds(client, server, alter, *, change, message, as_list):
    await alter(*change.split(";"))
    row = {"id": 2, "price": 1.25}
    async with refused(message):
        await write(client, [ROW, row] if as_list else row)
    assert await server.run("SELECT FROM t WHERE id = 2") == [[]]


async def test_a_wider_column_and_a_dropped_key_are_noticed(client, server, alter):
    await alter("ALTER TABLE t ALTER price TYPE numeric(9, 3)")
    await write(client, {"id": 2, "price": 1.125})
    await alter("ALTER TABLE t DROP CONSTRAINT t_pkey")
    await write(client, {"id": 1, "price": 5})
    assert await stored(server) == [(1, 5), (2, 1.125)]


async def test_an_ignored_field_is_written_once_it_has_a_column(client, server, alter):
    step, row = operation(new_columns="ignore"), {**ROW, "note": "a"}
    for _ in range(2):
        assert "ignored columns: note" in (await write(client, row, step)).detail
    await alter("ALTER TABLE t ADD note text")
    await write(client, row, step)
    assert await server.run("SELECT note FROM t") == [[("a",)]]


async def test_an_update_uses_no_sequence_value_and_fires_no_insert_trigger(client, server, alter):
    await server.run("ALTER TABLE t ADD number serial")
    for key in (1, 1, 2):
        await write(client, {**ROW, "id": key})
    await alter(
        "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'",
        "CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()",
    )
    await write(client, {"id": 1, "price": 7})
    with pytest.raises(StepError, match="has skipped the row"):
        await write(client, {**ROW, "id": 3})
    assert await server.run("SELECT * FROM t ORDER BY 1") == [[(1, 7, 1), (2, 1, 2)]]


async def test_the_last_row_of_a_key_wins_and_a_bad_row_is_refused_alone(client, server):
    rows = [{"id": number % 2, "price": number} for number in (2, 3, -4, 5, 6)]
    with pytest.raises(StepError) as raised:
        await operation().perform_rows(client, Rows.of_values(rows), a_call(timeout_s=60))
    assert list(refused_rows(raised.value)) == [2]
    assert await stored(server) == [(1, 1)]
    del rows[2]
    reply = await operation().perform_rows(client, Rows.of_values(rows), a_call(timeout_s=60))
    assert reply.receipt.accepted == 4
    assert await stored(server) == [(0, 6), (1, 5)]


async def test_statements_follow_changed_columns(client, server, alter):
    later, update = "SELECT id FROM t WHERE at >= :at", "UPDATE t SET at = :at"
    await server.run("ALTER TABLE t ADD at date")
    for _ in range(2):
        await execute(client, update, at="2020-01-01")
        assert await query(client, later, at="2020-01-01") == [{"id": 1}]
        assert await query(client, BY_ID, id=2) == []
    await alter("ALTER TABLE t ALTER at TYPE timestamp, DROP price")
    assert await query(client, later, at="2020-01-01T10:00:00") == []
    await execute(client, update, at="2020-01-01T10:00:00")
    assert await query(client, BY_ID, id=1) == [{"id": 1, "at": "2020-01-01T10:00:00"}]


@pytest.mark.parametrize(
    "change",
    [
        "ALTER TABLE t DROP price, ADD price text DEFAULT 'one'",
        "CREATE TABLE tester.t AS SELECT 1 AS id, 'one' AS price",
    ],
)
async def test_a_query_follows_its_result_types_after_a_pause(client, server, change):
    await server.run("CREATE SCHEMA tester")
    try:
        for _ in range(2):
            await query(client, BY_ID, id=1)
        await keep_warm(client)
        await server.run(change)
        assert await query(client, BY_ID, id=1) == [{"id": 1, "price": "one"}]
    finally:
        await server.run("DROP SCHEMA tester CASCADE")


async def test_a_prepared_write_replaces_a_silent_session(client, server, monkeypatch):
    async with client._connection() as connection:
        transport = (await connection.get_raw_connection()).driver_connection._transport
    await keep_warm(client)
    monkeypatch.setattr("molecule.connectors.sql.dialects.sessions._IDLE_REPLY_S", 0.1)
    transport.pause_reading()
    await write(client, {"id": 1, "price": 2})
    assert await stored(server) == [(1, 2)]


async def test_a_repeated_query_keeps_its_order_and_rows_of_nulls(client):
    sql = "SELECT column1 AS a, column1 AS a FROM (VALUES (1), (NULL), (2)) AS v ORDER BY 2 DESC"
    for _ in range(3):
        rows = await query(client, sql)
        assert rows == [{"a": None}, {"a": 2}, {"a": 1}]


async def test_a_repeated_query_changes_nothing(client, server):
    await server.run(
        "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'DELETE FROM t RETURNING 1'",
        "CREATE VIEW v AS SELECT id, f() FROM t",
    )
    for _ in range(2):
        await query(client, "SELECT set_config('search_path', 'other', false)")
        assert await query(client, "SELECT * FROM v WHERE id = :id", id=2) == []
    async with refused("read-only", ErrorClass.PERMANENT):
        await query(client, "SELECT * FROM v WHERE id = :id", id=1)
    await write(client, {**ROW, "id": 2})
    assert await stored(server) == [(1, 1), (2, 1)]


async def test_a_delayed_write_is_undone_and_fenced_again(client, server, monkeypatch):
    fence = Fence()

    def long_ago(_session):
        asyncio.get_running_loop().call_soon(setattr, fence, "down", True)
        return 0

    monkeypatch.setattr(Session, "server_time_s", long_ago)
    with pytest.raises(StaleToken):
        await write(client, {"id": 1, "price": 2}, fence=fence)
    assert await stored(server) == [(1, 1)]


async def test_a_write_is_skipped_if_the_begin_that_travels_with_it_fails(
    client, server, monkeypatch
):
    insert, parse = operation("insert"), pipeline._parse
    for key in (2, 3):
        await write(client, {**ROW, "id": key}, insert)
    with monkeypatch.context() as patch:
        cancelled = "DO $$ BEGIN RAISE query_canceled; END $$"
        patch.setattr(
            pipeline, "_parse", lambda name, sql: parse(name, cancelled if sql == "BEGIN" else sql)
        )
        with pytest.raises(StepError) as raised:
            await write(client, {**ROW, "id": 4}, insert)
    assert raised.value.error_class is ErrorClass.TRANSIENT_DEFINITE
    await write(client, {**ROW, "id": 5}, insert)
    assert [key for key, _ in await stored(server)] == [1, 2, 3, 5]


async def test_a_write_that_loses_its_lease_before_the_commit_is_undone(client, server):
    insert, checks = operation("insert"), []

    def fence():
        checks.append(None)
        if len(checks) > 1:
            raise StaleToken("the lease has ended")

    for key in (2, 3):
        await write(client, {**ROW, "id": key}, insert)
    with pytest.raises(StaleToken):
        await write(client, {**ROW, "id": 4}, insert, fence=fence)
    await write(client, {**ROW, "id": 5}, insert)
    assert [key for key, _ in await stored(server)] == [1, 2, 3, 5]


async def test_a_lock_timeout_is_definite(client, server):
    async with server.client() as other, other.transaction():
        await other.execute("UPDATE t SET price = 3")
        for value in (ROW, [{**ROW, "id": 2}, ROW]):
            async with refused("lock timeout", ErrorClass.TRANSIENT_DEFINITE):
                await write(client, value)
    await write(client, {**ROW, "id": 3})
    assert await stored(server) == [(1, 3), (3, 1)]


@pytest.mark.parametrize(
    ("kind", "error_class"),
    [("upsert", ErrorClass.TRANSIENT_UNKNOWN), ("insert", ErrorClass.TRANSIENT_DEFINITE)],
)
async def test_a_lost_connection_is_unknown_only_with_a_commit(client, server, kind, error_class):
    await server.run("ALTER TABLE t ADD CHECK (id <> 4 OR pg_terminate_backend(pg_backend_pid()))")
    for key in (2, 3):
        await write(client, {**ROW, "id": key}, operation(kind))
    async with refused("connection", error_class):
        await write(client, {**ROW, "id": 4}, operation(kind))
    await write(client, {**ROW, "id": 5}, operation(kind))
    assert [key for key, _ in await stored(server)] == [1, 2, 3, 5]


async def test_direct_and_pooled_writers_insert_each_key_once(client, server):
    async with (
        postgresql_server.pooler(server) as pooler,
        opened(pooler.settings()) as pooled,
        opened(server.settings()) as direct,
    ):
        for key in range(20):
            row = {"id": key, "price": 2}
            await asyncio.gather(write(pooled, row), write(direct, row), write(direct, [row, row]))
            assert len(await query(pooled, BY_ID, id=key)) == 1
    assert await stored(server) == [(key, 2) for key in range(20)]


async def test_exactly_once_respects_single_keys_and_group_keys(client, server):
    step = operation(exactly_once=True)

    async def write_once(execution, price):
        key = f"e{execution}/it/1"
        call = replace(a_call(key=key, timeout_s=600), row_keys=RowKeys(key[:-2], (key,)))
        request = step.prepare(a_document({"id": 1, "price": price}), a_context())
        return (await step.perform(client, request, call)).receipt.already_written

    keys = RowKeys("e1/it", tuple(f"e1/it/{number}" for number in range(20)))
    batch_call = replace(a_call(timeout_s=60), row_keys=keys)
    await step.perform_rows(client, Rows.of_values([ROW] * 20), batch_call)
    assert await round_trips(client, lambda n: write_once(n, n)) == 3
    assert [await write_once(execution, 99) for execution in (1, 11)] == [1, 1]
    assert await stored(server) == [(1, 12)]
