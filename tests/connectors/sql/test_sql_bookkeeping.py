"""On every database, effect keys are recreated and expire safely, and results are bounded."""

import asyncio
import itertools
import time

import pytest
import pytest_asyncio

from molecule.component.contract import CallContext
from molecule.connectors.sql import effect_expiry
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.execution_ids import make_id
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.connectors.sql_steps import execute, opened, query, refused, step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest_asyncio.fixture(
    loop_scope="module", scope="module", params=["sqlite", "postgresql", "mysql"]
)
async def database(request, tmp_path_factory):
    """Yield the settings of a connection, and a function that runs any statements."""
    if request.param == "postgresql":
        async with postgresql_server.running() as server:
            yield server.settings(), server.run
    elif request.param == "mysql":
        async with mariadb_server.running() as server:
            yield (
                mariadb_server.settings(server),
                lambda *each: mariadb_server.query(server.port, *each),
            )
    else:
        settings = f'{{url: "sqlite:///{tmp_path_factory.mktemp("sql")}/a.db"}}'
        async with opened(settings) as client:

            async def run(*statements):
                for statement in statements:
                    await execute(client, statement)

            yield settings, run


@pytest_asyncio.fixture(loop_scope="module")
async def client(database):
    settings, run = database
    tables = ("t", "molecule_effects", "molecule_answers")
    await run(*(f"DROP TABLE IF EXISTS {each}" for each in tables))
    await run("CREATE TABLE t (id integer PRIMARY KEY)")
    async with opened(settings) as made:
        yield made


def key_of(*, days_ago, cleans_up=False):
    origin = make_id(int(time.time() - days_ago * 86_400) * 1000, 7)
    keys = (f"{origin}/write/{number}" for number in itertools.count())
    return next(key for key in keys if effect_expiry.is_cleanup_due(key) == cleans_up)


async def insert(client, number, key):
    fields = {"table": "t", "exactly_once": True, "returning": ["id"]}
    return await step(client, "insert", {"id": number}, key=key, **fields)


async def count(client, table):
    return (await query(client, f"SELECT count(*) AS n FROM {table}"))[0]["n"]


@pytest.mark.parametrize("dropped", [["effects", "answers"], ["answers"]])
async def test_dropped_tables_are_created_again(database, client, dropped):
    await insert(client, 1, "a")
    await insert(client, 2, "b")
    await database[1](*(f"DROP TABLE molecule_{name}" for name in dropped))
    assert await insert(client, 3, "c") == await insert(client, 3, "c") == [{"id": 3}]


async def test_old_keys_are_deleted_and_their_effects_never_repeat(client):
    old, unused, recent = key_of(days_ago=500), key_of(days_ago=450), key_of(days_ago=300)
    for number, key in enumerate((old, recent, "e0 own key", key_of(days_ago=0, cleans_up=True))):
        await insert(client, number, key)
    assert await count(client, "molecule_effects") == 3
    assert await count(client, "molecule_answers") == 3 + 1, "one row records the deletion"

    async with refused("longer ago than the connection's `keep_effects`", ErrorClass.PERMANENT):
        await insert(client, 10, old)
    assert await insert(client, 11, recent) == [{"id": 1}]
    assert await insert(client, 12, "e0 own key") == [{"id": 2}]
    assert await insert(client, 13, unused) == [{"id": 13}], "no key this recent was deleted"
    await insert(client, 14, key_of(days_ago=0.5, cleans_up=True))
    async with refused("keep_effects", ErrorClass.PERMANENT):
        await insert(client, 15, unused)
    assert await count(client, "t") == 6


async def test_cleanups_pause_after_one_has_found_nothing(client):
    await insert(client, 1, key_of(days_ago=0, cleans_up=True))
    await insert(client, 2, key_of(days_ago=500))
    await insert(client, 3, key_of(days_ago=0.1, cleans_up=True))
    assert await count(client, "molecule_effects") == 3
    client._next_cleanup_s -= 60
    await insert(client, 4, key_of(days_ago=0.2, cleans_up=True))
    assert await count(client, "molecule_effects") == 3, "the old key made room for the new one"


async def test_the_types_of_a_stored_result_expire_with_it(database, client):
    await database[1]("ALTER TABLE t ADD COLUMN due date")
    fields = {"table": "t", "exactly_once": True, "returning": ["due"]}
    await step(client, "insert", {"id": 1, "due": "2026-01-02"}, key=key_of(days_ago=500), **fields)
    assert await count(client, "molecule_answers") == 2
    await insert(client, 2, key_of(days_ago=0, cleans_up=True))
    assert await count(client, "molecule_answers") == 1 + 1, "one row records the deletion"


async def test_a_query_stops_fetching_at_rows_max(database, client):
    await step(client, "insert", [{"id": number} for number in range(2000)], table="t")
    async with refused("more than 10000 rows", ErrorClass.LIMIT):
        await query(client, "SELECT a.id FROM t a, t b, t c; -- 8,000,000,000 rows")
    rows = await query(
        client, "SELECT a.id, a.id FROM t a, t b WHERE b.id < 5 ORDER BY a.id DESC -- all"
    )
    assert (len(rows), rows[0], rows[-1]) == (10_000, {"id": 1999}, {"id": 0})


async def test_writes_that_a_table_cannot_roll_back_are_reported(database, client):
    is_myisam = "mariadb" in database[0]
    if is_myisam:
        await database[1]("ALTER TABLE t ENGINE = MyISAM")
    with pytest.raises(StepError) as raised:
        await step(client, "insert", [{"id": 1}, {"id": 1}], table="t")
    expected = ("partly_written", 1) if is_myisam else ("integrity", 0)
    assert (raised.value.error_code, await count(client, "t")) == expected
    if is_myisam:
        for is_once, error_class in (
            (True, ErrorClass.TRANSIENT_UNKNOWN),
            (False, ErrorClass.DATA),
        ):
            deadline = asyncio.get_running_loop().time() + 60
            call = CallContext("key", 60, deadline, lambda: None, is_once=is_once)
            async with (
                refused("cannot be rolled back", error_class),
                client.write_transaction(call) as connection,
            ):
                await connection.exec_driver_sql(f"INSERT INTO t VALUES ({2 + is_once}), (1)")
