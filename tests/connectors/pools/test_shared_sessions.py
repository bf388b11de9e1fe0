"""Processes share the sessions of a real database, but never their state."""

import asyncio
from contextlib import suppress

import pytest
import pytest_asyncio

from molecule.connector_base.support.pools import sessions
from molecule.connector_base.support.pools.callers import Caller, acting_as
from molecule.connector_base.support.pools.slots import ServerSlots, SlotPool
from molecule.model.errors import StepError
from molecule.worker.attempts.request_sender import RequestSender
from tests.components import postgresql_server
from tests.components.builders import a_call
from tests.connectors import mariadb_server
from tests.connectors.sql_steps import opened, query
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

PID = "SELECT pg_backend_pid() AS v"
OPEN = "SELECT pid FROM pg_stat_activity WHERE application_name = 'molecule'"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def postgresql():
    async with postgresql_server.running() as server:
        await server.run("CREATE SEQUENCE ids", "CREATE TABLE orders (id serial, name text)")
        yield server


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def mariadb():
    async with mariadb_server.running() as server:
        yield server


async def read(client, process, statement):
    """Return the statement's only value, or None if the database refuses it."""
    with acting_as(Caller(process)), suppress(StepError):
        return (await query(client, statement))[0]["v"]
    return None


async def check_isolation(client, change, value):
    statement = f"SELECT {value} AS v"
    clean = await read(client, "b", statement)
    with acting_as(Caller("a")):
        async with client.write_transaction(a_call()) as connection:
            await connection.exec_driver_sql(change)
    assert await read(client, "a", statement) != clean
    assert await read(client, "b", statement) == clean
    assert await read(client, "b", "SELECT 1 AS v") == 1


@pytest.mark.parametrize(
    ("change", "value"),
    [
        ("SET search_path = other", "current_setting('search_path')"),
        ("SET app.tenant = 'a'", "nullif(current_setting('app.tenant', true), '')"),
        ("SET application_name = 'a'", "current_setting('application_name')"),
        ("SET ROLE pg_monitor", "current_user::text"),
        ("SET SESSION AUTHORIZATION pg_monitor", "session_user::text"),
        ("CREATE TEMP TABLE mine AS SELECT 1 AS n", "(SELECT n FROM mine)"),
        ("SELECT pg_advisory_lock(7)", "(SELECT count(*) FROM pg_locks WHERE objid = 7)"),
        ("SELECT nextval('ids')", "lastval()"),
        ("LISTEN news", "(SELECT count(*) FROM pg_listening_channels())"),
        ("PREPARE p AS SELECT 1", "(SELECT count(*) FROM pg_prepared_statements WHERE from_sql)"),
    ],
)
async def test_postgresql_state_stays_with_its_process(postgresql, change, value):
    async with opened(postgresql.settings(pool=1)) as client:
        await check_isolation(client, change, value)


@pytest.mark.parametrize(
    ("change", "value"),
    [
        ("SET @tenant = 1", "@tenant"),
        ("SET time_zone = '+02:00'", "@@time_zone"),
        ("SET NAMES latin1", "@@collation_connection"),
        ("USE information_schema", "DATABASE()"),
        ("CREATE TEMPORARY TABLE mine AS SELECT 1 AS n", "(SELECT n FROM mine)"),
        ("DO GET_LOCK('mine', 0)", "IS_FREE_LOCK('mine')"),
    ],
)
async def test_mariadb_state_stays_with_its_process(mariadb, change, value):
    async with opened(mariadb_server.settings(mariadb, pool=1)) as client:
        await check_isolation(client, change, value)


async def test_a_reset_mariadb_session_has_the_settings_of_its_login(mariadb):
    statement = (
        "SELECT CONCAT_WS(' ', CONNECTION_ID(), @@sql_mode, @@autocommit, @@tx_isolation, "
        "@@time_zone, @molecule_writer) AS v"
    )
    async with opened(mariadb_server.settings(mariadb)) as client:
        first = await read(client, "a", statement)
        assert "READ-COMMITTED" in first
        assert await read(client, "b", statement) == first


async def test_sqlite_state_stays_with_its_process(tmp_path):
    async with opened(f'{{url: "sqlite:///{tmp_path}/a.db", pool: 1}}') as client:
        await check_isolation(client, "CREATE TEMP TABLE t AS SELECT 1 AS n", "(SELECT n FROM t)")


async def test_many_processes_log_in_a_few_times_and_idle_sessions_close(postgresql, monkeypatch):
    async with opened(postgresql.settings()) as client:
        pids = set(await asyncio.gather(*(read(client, f"p{n}", PID) for n in range(100))))
        assert None not in pids
        assert len(pids) <= 4
    monkeypatch.setattr(sessions, "IDLE_S", 0.01)
    async with opened(postgresql.settings()) as client, asyncio.timeout(60):
        assert await read(client, "a", PID)
        while (await postgresql.run(OPEN))[0]:  # noqa: ASYNC110 - the server must be asked
            await asyncio.sleep(0.2)


async def test_connections_to_one_server_close_each_others_idle_sessions(postgresql):
    server, settings = ServerSlots(2), postgresql.settings()
    async with opened(settings) as a, opened(settings) as b, opened(settings) as c:
        for client in (a, b, c):
            await client.close()
            client.use_slots(SlotPool(4, server))
            await client.open()

        async def sessions_after_a_call(client, process):
            assert await read(client, process, PID)
            return sum(pool.sessions for pool in server.pools)

        calls = (sessions_after_a_call(client, name) for client in (a, b, c) for name in "xyz")
        assert max(await asyncio.gather(*calls)) == 2


@pytest.mark.parametrize(
    ("first", "value"),
    [
        ("sql.insert, table: orders", "lastval()"),
        ("sql.query, statement: SELECT pg_try_advisory_lock(7)", "pg_advisory_unlock(7)::int"),
    ],
)
async def test_an_execution_keeps_its_session_beside_another_process(
    postgresql, first, value, monkeypatch
):
    load = Load(
        f"""steps:
        - {{id: first, connection: db, type: {first}}}
        - {{id: id, type: sql.query, connection: db, statement: "SELECT {value} AS id"}}""",
        {"db": ("sql", postgresql.settings(pool=1))},
        {"name": "first"},
    )
    assert await beside_another_process(load, monkeypatch) == [{"id": 1}]


async def beside_another_process(load, monkeypatch):
    """Return the result of an execution before each of whose requests an API uses the pool."""
    perform, others = RequestSender.perform, []

    async def interfere(*arguments):
        client = await load.packages.opened.client("db")
        with acting_as(Caller("api", is_interactive=True)):
            others.extend(await query(client, PID))
        return await perform(*arguments)

    monkeypatch.setattr(RequestSender, "perform", interfere)
    outcome = await load.outcome()
    assert (outcome.state, bool(others)) == ("COMPLETED", True)
    return outcome.values


LOCK = """{id: lock, type: sql.query, connection: db, output: keep,
    statement: SELECT pg_try_advisory_lock(9)}"""


@pytest.mark.parametrize(
    "first", [LOCK, "{id: inner, type: call, process: inner}"], ids=["query", "called"]
)
async def test_the_state_of_a_query_that_keeps_its_input_reaches_a_later_write(
    postgresql, first, monkeypatch
):
    await postgresql.run(
        "DROP TABLE IF EXISTS notes",
        "CREATE TABLE notes (n int, had_lock bool DEFAULT pg_advisory_unlock(9))",
    )
    inner = f"molecule: 2\nprocess: inner\ntrigger: {{type: called}}\nsteps: [{LOCK}]"
    load = Load(
        f"""steps: [{first}, {{id: row, type: map, to: {{n: "1"}}}},
        {{id: write, type: sql.insert, connection: db, table: notes}}]""",
        {"db": ("sql", postgresql.settings(pool=1))},
        files={"processes/inner.yaml": inner},
    )
    await beside_another_process(load, monkeypatch)
    async with opened(postgresql.settings()) as client:
        assert await query(client, "SELECT * FROM notes") == [{"n": 1, "had_lock": True}]
