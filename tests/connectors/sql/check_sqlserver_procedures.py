"""Procedures in the style of packaged applications, on the SQL Server in `TEST_SQL_CONNECTION`."""

# ruff: noqa: F811  # Imported fixtures.

from contextlib import asynccontextmanager

import pytest

from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401
from tests.connectors.sql_steps import opened, refused, step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

INSERT = "INSERT INTO t (id, n) VALUES (@id, @n);"


@asynccontextmanager
async def procedure(target, body):
    """Define a procedure, and yield a function that calls it."""
    assert "sqlserver://" in target.settings, "set TEST_SQL_CONNECTION to a SQL Server database"
    await target.run(f"CREATE PROCEDURE book @id int, @n int AS BEGIN SET NOCOUNT ON; {body} END")
    try:
        async with opened(target.settings) as client:

            def call(key, n, **fields):
                fields |= {"routine": "book", "parameters": {"id": "id", "n": "n"}}
                return step(client, "call", {"id": key, "n": n}, **fields)

            yield call
    finally:
        await target.run("DROP PROCEDURE book")


async def test_a_procedure_updates_in_its_catch_block(target):
    await target.run("CREATE UNIQUE INDEX t_unique ON t (id)")
    update = "UPDATE t SET n = @n WHERE id = @id;"
    body = f"BEGIN TRY {INSERT} END TRY BEGIN CATCH {update} END CATCH; RETURN 0;"
    async with procedure(target, body) as call:
        for n in (1, 2):
            await call(7, n, return_status="fail")
    assert await target.run("SELECT id, n FROM t") == [(7, 2)]


async def test_a_status_is_output_or_undoes_the_call(target):
    async with procedure(target, f"{INSERT} RETURN @n;") as call:
        async with refused("status 4711"):
            await call(1, 4711, return_status="fail")
        assert await call(2, 4711, return_status="output") == [{"return_status": 4711}]
    assert await target.ids() == [2]


async def test_a_status_undoes_a_statement(target):
    async with procedure(target, f"{INSERT} RETURN @n;"):
        config = "type: sql.execute, statement: 'EXEC book :id, :n', parameters: {id: id, n: n}"
        outcome = await target.load(config, [{"id": 1, "n": 4711}, {"id": 2, "n": 0}]).outcome()
    assert (outcome.state, await target.ids()) == ("FAILED", [2])


async def test_a_procedure_that_rolls_back_reports_its_status(target):
    body = (
        f"BEGIN TRY BEGIN TRANSACTION; INSERT INTO t (id) VALUES (0); {INSERT} COMMIT; END TRY "
        "BEGIN CATCH IF @@TRANCOUNT > 0 ROLLBACK; RETURN 1; END CATCH; RETURN 0;"
    )
    async with procedure(target, body) as call:
        async with refused("status 1"):
            await call(1, -1, return_status="fail", atomic=True)
        await call(2, 1, return_status="fail", atomic=True)
    assert await target.ids() == [0, 2]


async def test_a_procedure_returns_several_results_from_a_temporary_table(target):
    body = (
        "CREATE TABLE #lines (id int); INSERT INTO #lines VALUES (@id), (@n); PRINT 'working'; "
        "SELECT id FROM #lines ORDER BY id; SELECT count(*) AS total FROM #lines;"
    )
    async with procedure(target, body) as call:
        for _ in range(2):
            output = await call(1, 2, results="all", return_status="fail")
            assert output == [{"results": [[{"id": 1}, {"id": 2}], [{"total": 2}]]}]
