"""Steps that every database must run alike, including one that the user names."""

# ruff: noqa: F811  # Imported fixtures.

import pytest

from molecule.model.errors import StepError
from molecule.model.types.exact_number import SpelledFloat
from molecule.sdk.sync import Stale, SyncRecord, Written
from tests.components import postgresql_server
from tests.connectors import named_database
from tests.connectors.sql.sync_sides import a_side, create, delete, listed, update
from tests.connectors.sql.test_sql_batches import ORIGIN, database, target  # noqa: F401
from tests.connectors.sql.test_sql_transaction import REPLACE, assert_stored, block, invoices
from tests.connectors.sql_steps import opened, query, step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest.mark.parametrize("table", ["CRONUS AG$Sales Header (Größe)", "@SHIPMENTS"])
async def test_every_step_takes_a_name_that_needs_quotes(target, table):
    is_mysql = "mariadb://" in target.settings or "mysql://" in target.settings
    select = f'SELECT id, "Unit Price" FROM "{table}" ORDER BY id'.replace(
        '"', "`" if is_mysql else '"'
    )
    rows = [{"id": n, "Unit Price": n} for n in range(300)]
    for write in ("insert, create: true", "replace", "upsert, match: id"):
        outcome = await target.load(f"type: sql.{write}, table: '{table}'", rows).outcome()
        assert outcome.error == ""
        assert await target.run(select) == [(n, n) for n in range(300)]
    async with opened(target.settings) as client:
        for price in (7, 8, 9):
            await step(client, "upsert", {"id": 1, "Unit Price": price}, table=table, match="id")
        await step(client, "delete", {"id": 0}, table=table, match="id")
        assert (await query(client, f"{select};"))[0] == {"id": 1, "Unit Price": 9}
        assert "Unit Price" in str(await step(client, "describe", {}, table=table))


async def test_upserts_of_repeated_keys_and_of_only_keys(target):
    upsert = "type: sql.upsert, table: t, match: id"
    await target.load(upsert, [{"id": n % 3, "n": n} for n in range(9)]).outcome()
    await target.load(upsert, [{"id": 2}, {"id": 3}]).outcome()
    assert await target.run("SELECT id, n FROM t ORDER BY id") == [
        (0, 6),
        (1, 7),
        (2, 8),
        (3, None),
    ]


async def test_a_replacement_sets_a_bad_parent_aside(target):
    await target.run("INSERT INTO t (id, n) VALUES (1, 99)")
    rows = [{"id": at, "lines": [{"n": n}]} for at, n in enumerate([5, -1, 7])]
    write = "type: sql.replace, table: t, where: {id: id}, children: lines, on_error: dead_letter"
    assert len((await target.load(write, rows).outcome()).dead_letters) == 1
    assert await target.run("SELECT id, n FROM t ORDER BY id") == [(0, 5), (1, 99), (2, 7)]


async def test_a_procedure_writes_once_and_returns_its_parameter(target):
    insert = "INSERT INTO t (id) VALUES (total);"
    definitions = {
        "postgresql": f"(INOUT total int) LANGUAGE plpgsql AS 'BEGIN {insert} total=total+1; END'",
        "oracle": f"(total IN OUT NUMBER) IS BEGIN {insert} COMMIT; total := total + 1; END;",
        "sqlserver": "@total int OUTPUT AS BEGIN TRANSACTION; INSERT INTO t (id) VALUES (@total); "
        "COMMIT; SET @total += 1;",
        "mysql": f"(INOUT total int) BEGIN {insert} SET total = total + 1; END",
    }
    async with opened(target.settings) as client:
        definition = definitions.get(type(client.dialect).__name__.lower())
        if definition is None:  # SQLite
            with pytest.raises(StepError, match="SQLite"):
                await step(client, "call", {}, routine="erp$book")
            return
        await target.run(f"CREATE PROCEDURE erp$book {definition}")
        fields = {"routine": "erp$book", "parameters": {"total": "n"}, "exactly_once": True}
        try:
            for _ in range(2):
                assert await step(client, "call", {"n": 4}, **fields) == [{"total": 5}]
        finally:
            await target.run("DROP PROCEDURE erp$book")
    assert await target.ids() == [4]


async def create_invoice_tables(target, *, generates_keys=True):
    async with opened(target.settings) as client:
        generated = {
            "postgresql": "GENERATED ALWAYS AS IDENTITY",
            "oracle": "GENERATED ALWAYS AS IDENTITY",
            "sqlserver": "IDENTITY",
            "mysql": "AUTO_INCREMENT",
            "sqlite": "",
        }[type(client.dialect).__name__.lower()]
    key = f"integer {generated if generates_keys else ''} PRIMARY KEY"
    for statement in (
        "DROP TABLE IF EXISTS items",
        "DROP TABLE IF EXISTS heads",
        f"CREATE TABLE heads (id {key}, n integer CHECK (n >= 0))",
        "CREATE TABLE items (head integer REFERENCES heads (id), qty integer CHECK (qty > 0))",
    ):
        await target.run(statement)


@pytest.mark.parametrize("batches", [True, False])
async def test_a_transaction_writes_each_invoice_whole_and_once(target, batches):
    await create_invoice_tables(target)
    for bad in ((3, 20), (20,), ()):
        given = invoices(30, bad)
        outcome = await target.load(block(), given, origin=ORIGIN, batches=batches).outcome()
        assert [letter[0].value["n"] for letter in outcome.dead_letters] == list(bad)
        await assert_stored(target, [one for one in given if one["n"] not in bad])


async def test_a_failed_transaction_restores_the_rows_that_it_deleted(target):
    await create_invoice_tables(target, generates_keys=False)
    await target.load(block(*REPLACE), invoices(4)).outcome()
    given = [{"n": 0, "items": [{"qty": 9}]}, {"n": 1, "items": [{"qty": 9}, {"qty": -1}]}]
    await target.load(block(*REPLACE), given, origin=ORIGIN).outcome()
    await assert_stored(target, [given[0], *invoices(4)[1:]])


async def test_a_sync_creates_rows_with_their_own_keys_and_lists_them_in_pages(target):
    await create_invoice_tables(target)
    async with opened(target.settings) as client:
        side = a_side(client, table="heads", matched=("n",), page_size=7)
        results = await create(side, *({"n": -1 if n == 5 else n} for n in range(20)))
        assert isinstance(results.pop(5), StepError)
        stored = await target.run("SELECT id, n FROM heads ORDER BY n")
        assert [n for _, n in stored] == [n for n in range(20) if n != 5]
        assert results == [SyncRecord(key, {"id": key, "n": n}) for key, n in stored]
        assert await listed(side) == (sorted(key for key, _ in stored), None)
        assert await side.find([{"n": 3}, {"n": 5}]) == [results[3]]


async def test_a_sync_leaves_a_row_that_changed_after_it_was_read(target):
    await create_invoice_tables(target, generates_keys=False)
    async with opened(target.settings) as client:
        side = a_side(client, table="heads")
        records = await create(side, *({"id": n, "n": 1} for n in range(4)))
        await target.run("UPDATE heads SET n = 2 WHERE id = 0")
        await target.run("DELETE FROM heads WHERE id = 1")
        results = await update(side, records[:3], *[{"n": 3}] * 3)
        assert results == [Stale(), Stale(), SyncRecord(2, {"id": 2, "n": 3})]
        assert await delete(side, records) == [Stale(), Stale(), Stale(), Written()]
    assert await target.run("SELECT id, n FROM heads ORDER BY id") == [(0, 2), (2, 3)]


async def test_a_users_database_must_be_empty_and_is_left_empty(monkeypatch):
    async with postgresql_server.running() as server:
        monkeypatch.delenv("PYTEST_XDIST_WORKER", raising=False)
        monkeypatch.setattr(named_database, "SETTINGS", server.settings())
        monkeypatch.setattr(named_database, "SECRETS", {"env:PGWORD": postgresql_server.PASSWORD})
        async with named_database.connected() as (_, run):
            await run("CREATE TABLE orders AS SELECT 1 AS id")
            with pytest.raises(pytest.fail.Exception, match="this one has orders"):
                await named_database.connected().__aenter__()
            assert await server.run("SELECT id FROM orders") == [[(1,)]]
        assert await server.run("SELECT to_regclass('orders')") == [[(None,)]]


@pytest.mark.parametrize("count", [1, 300])
@pytest.mark.parametrize("write", ["insert", "upsert, match: id"])
async def test_numbers_with_trailing_zeros_are_written_and_found(target, write, count):
    load = target.load(f"type: sql.{write}, table: t", [])
    lines = (f'{{"id":{n},"n":3.00,"s":0.700}}\n' for n in range(count))
    (target.folder / "rows.jsonl").write_text("".join(lines))
    assert (await load.outcome()).error == ""
    assert await target.run("SELECT n, s FROM t") == [(3, "0.700")] * count
    async with opened(target.settings) as client:
        statement = "SELECT id FROM t WHERE id = 0 AND n > :least"
        document, parameters = {"least": SpelledFloat("2.00")}, {"least": "least"}
        found = await step(client, "query", document, statement=statement, parameters=parameters)
        assert len(found) == 1
