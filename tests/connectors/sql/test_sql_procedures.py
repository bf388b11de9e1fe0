"""Procedures with their own commits, cursors, temporary tables and large results."""

import asyncio

import pytest
import pytest_asyncio

from molecule.model.effect import ErrorClass
from tests.connectors.sql.test_sql_batches import database, rows, target  # noqa: F401
from tests.connectors.sql.test_sql_bulk_statements import only
from tests.connectors.sql_steps import opened, refused, step
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

on_servers = only("postgres", "mariadb")
BOOK = "INSERT INTO t (id) VALUES (x);"
REFUSE_TWO = "IF x = 2 THEN INSERT INTO t (n) VALUES (-1); END IF;"
WAYS = {"call": {"routine": "p"}, "execute": {"statement": "CALL p(:x)"}}
STEPS = {
    "call": "type: sql.call, routine: p, parameters: {x: id}",
    "execute": "type: sql.execute, statement: 'CALL p(:x)', parameters: {x: id}",
}


@pytest_asyncio.fixture(name="db", loop_scope="module")
async def _db(target):  # noqa: F811 - a fixture
    target.is_postgresql = "postgresql:" in target.settings
    await target.run(f"DROP {'ROUTINE' if target.is_postgresql else 'PROCEDURE'} IF EXISTS p")
    return target


async def define(db, body):
    body = f"BEGIN {body} END"
    body = f"LANGUAGE plpgsql AS $${body}$$" if db.is_postgresql else body
    await db.run(f"CREATE PROCEDURE p(x int) {body}")


def call(client, x, way="call", **fields):
    return step(client, way, {"x": x}, key=f"k{x}", parameters={"x": "x"}, **WAYS[way], **fields)


async def run_executions(settings, steps, *inputs, at_once=False):
    """Run one execution for each input in one worker."""
    connections = {"db": ("sql", settings)}
    loads = [Load(f"steps: [{steps}]", connections, one) for one in inputs]
    for load in loads:
        load.packages = loads[0].packages
    try:
        if at_once:
            ended = await asyncio.gather(*(load.run() for load in loads))
        else:
            ended = [await load.run() for load in loads]
    finally:
        await loads[0].packages.opened.clients.close()
    assert [one.error for one in ended] == [""] * len(loads)


@on_servers
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("more", ["", ", exactly_once: true"])
async def test_a_procedure_may_commit(db, way, more):
    await define(db, f"{BOOK} ROLLBACK; {BOOK} COMMIT; UPDATE t SET n = 7;")
    outcome = await db.load(STEPS[way] + more, rows(count=20)).outcome()
    assert outcome.error == ""
    assert await db.run("SELECT id, n FROM t ORDER BY id") == [(n, 7) for n in range(20)]


@on_servers
@pytest.mark.parametrize("way", WAYS)
async def test_a_failure_after_a_commit_is_in_doubt(db, way):
    await define(db, f"{BOOK} COMMIT; {REFUSE_TWO}")
    outcome = await db.load(f"{STEPS[way]}, on_error: dead_letter", [{"id": 2}]).outcome()
    assert (outcome.state, outcome.dead_letters, await db.ids()) == ("IN_DOUBT", (), [2])


@on_servers
@pytest.mark.parametrize("way", WAYS)
async def test_exactly_once_neither_repeats_nor_completes_half_a_call(db, way):
    await define(db, f"ROLLBACK; {BOOK} COMMIT; {REFUSE_TWO}")
    async with opened(db.settings) as client:
        for _ in range(2):
            await call(client, 1, way, exactly_once=True)
            async with refused("may have committed", ErrorClass.PERMANENT):
                await call(client, 2, way, exactly_once=True)
    assert await db.ids() == [1, 2]


@on_servers
async def test_an_atomic_procedure_can_be_called_again_after_its_error(db):
    await define(db, "COMMIT; INSERT INTO t (id, n) SELECT x, count(*) - 1 FROM t; COMMIT;")
    async with opened(db.settings) as client:
        async with refused("(?i)constraint"):
            await call(client, 2, exactly_once=True, atomic=True)
        await db.run("INSERT INTO t (id) VALUES (1)")
        await call(client, 2, exactly_once=True, atomic=True)
    assert await db.ids() == [1, 2]


@only("mariadb")
@pytest.mark.parametrize(
    ("middle", "state", "ids"),
    [
        ("", "FAILED", []),
        ("ROLLBACK;", "FAILED", []),
        ("DROP TABLE IF EXISTS absent; ROLLBACK;", "IN_DOUBT", [2]),
        ("SET autocommit = 1; SET autocommit = 0;", "IN_DOUBT", [2]),
    ],
)
async def test_a_rollback_is_told_from_an_implicit_commit(db, middle, state, ids):
    await define(db, f"{BOOK} {middle} {REFUSE_TWO}")
    outcome = await db.load(STEPS["call"], [{"id": 2}]).outcome()
    assert (outcome.state, await db.ids()) == (state, ids)


@only("postgres")
async def test_cursors_are_read(db):
    await db.run(
        """CREATE FUNCTION p(x int, OUT a refcursor, OUT b refcursor, OUT note text)
        LANGUAGE plpgsql AS $$ BEGIN
            OPEN a FOR SELECT generate_series(1, x) AS n; OPEN b FOR SELECT 1.50 AS sum;
            note := 'ok';
        END $$"""
    )
    async with opened(db.settings) as client:
        assert await call(client, 2) == [{"n": 1, "note": "ok"}, {"n": 2, "note": "ok"}]
        assert await call(client, 1, results="all") == [
            {"results": [[{"n": 1}], [{"sum": "1.50"}], [{"note": "ok"}]]}
        ]
        async with refused("rows_max", ErrorClass.PERMANENT):
            await call(client, 2_000_000_000)


@on_servers
async def test_an_endless_result_is_refused(db):
    await db.run(f"INSERT INTO t (id) VALUES {', '.join(['(0)'] * 100)}")
    endless = "SELECT repeat('x', 600) FROM t a, t b, t c, t d, t e"
    if db.is_postgresql:
        head = "CREATE FUNCTION p(x int) RETURNS SETOF text STABLE LANGUAGE sql"
        await db.run(f"{head} AS $${endless}$$")
    else:
        await define(db, f"{BOOK} SELECT 1; {endless};")
    outcome = await db.load(f"{STEPS['call']}, results: all", [{"id": 1}]).outcome()
    assert (outcome.state, "rows_max" in outcome.error) == ("FAILED", True)
    assert await db.ids() == [0] * 100


GATHER = "CREATE TEMPORARY TABLE IF NOT EXISTS work (id int); INSERT INTO work VALUES (x);"
COPY = "INSERT INTO t (id) SELECT id FROM work"


@on_servers
@pytest.mark.parametrize("way", WAYS)
async def test_each_document_gets_its_own_temporary_table(db, way):
    await define(db, f"{GATHER} {COPY};")
    await db.load(STEPS[way], rows(count=20)).outcome()
    assert await db.ids() == list(range(20))


@on_servers
async def test_a_temporary_table_lasts_for_its_execution(db):
    await define(db, GATHER)
    steps = (
        f"{{id: gather, connection: db, {STEPS['call']}}}, "
        f"{{id: copy, connection: db, type: sql.execute, statement: {COPY}}}"
    )
    inputs = [{"id": n} for n in (1, 2, 3)]
    await run_executions(db.settings, steps, *inputs)
    assert await db.ids() == [1, 2, 3]
    await db.run("DELETE FROM t")
    await run_executions(db.settings, steps, *inputs, at_once=True)
    assert await db.ids() == [1, 2, 3]
