"""`sql.write` copies each type of PostgreSQL and MariaDB, and a comparison reads it back."""

from functools import partial

import pytest
import pytest_asyncio

from molecule.connectors.sql.replication import catalog, comparison, reading
from molecule.model.runtime.replicated_tables import TableState
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.connectors.sql import test_sql_values_mariadb, test_sql_values_postgresql
from tests.connectors.sql.test_sql_write import _db, database, put, row, target  # noqa: F401
from tests.connectors.sql_steps import opened, query
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.soak, pytest.mark.asyncio(loop_scope="module")]

USER_TYPES = ("mood", "code", "line_item", '"char"', "numeric(5,-2)")
POSTGRESQL = [
    *((type_, f"'{literal}'") for type_, literal, _ in test_sql_values_postgresql.FORMS),
    ("timestamp(2)", "'2026-03-01 10:00:00.25'"),
    ("numeric", "1 / 3.0 * (1 / 7.0)"),
    ("jsonb", """'"123"'"""),
    ("jsonb", "'true'"),
    ("jsonb", "'1.0'"),
    ("jsonb", """'{"$bytes": 1.5}'"""),
]
UNFIT = {
    "postgres": (),
    "mysql": ("NaN'", "nfinity'", "BC'", "12000-02-29'"),
    "sqlite": ("NaN'",),
}


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def postgresql():
    async with postgresql_server.running() as server:
        await server.run(
            "CREATE TYPE mood AS ENUM ('glad')",
            "CREATE DOMAIN code AS varchar(3)",
            "CREATE TYPE line_item AS (name text, price numeric(10,2), due date)",
        )
        yield server.settings(), server.run


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def mariadb():
    async with mariadb_server.running() as server:
        yield mariadb_server.settings(server), partial(mariadb_server.query, server.port)


async def copy(source, db, forms):
    """Copy a table with one row for each value, and check what a comparison finds."""
    settings, run = source
    columns = ", ".join(f"c{at} {form[0]}" for at, form in enumerate(forms))
    inserts = (f"INSERT INTO s (id, c{at}) VALUES ({at}, {one[1]})" for at, one in enumerate(forms))
    await run("DROP TABLE IF EXISTS s", f"CREATE TABLE s (id int PRIMARY KEY, {columns})", *inserts)
    async with opened(settings) as client:
        (table,) = await catalog.read_tables(client, lambda one: one.name == "s", 120)
        state = TableState(table="s", source="s", source_columns=table.columns, key=["id"])
        given = await query(client, reading.select(client.dialect, state).source)
        open_target = partial(db.step.open_table, db.client, "r")
        compare = partial(comparison.compare, client, state, open_target, db.step.conversions)
        assert await db.reload(given, table.columns) == {}
        await db.run("UPDATE r SET c0 = 7")
        assert (await compare())["detail"] == "values differ in c0"
        assert await db.merge(list(map(put, given)), table.columns) == {}
        assert (await compare())["result"] == "match"


async def test_postgresql_keeps_its_types_and_values(postgresql, db):
    forms = [form for form in POSTGRESQL if not form[1].endswith(UNFIT[db.kind])]
    if db.kind == "sqlite":  # It would round a JSON value that is only a long number.
        forms.remove(("jsonb", f"'{test_sql_values_postgresql.LONG}'"))
    if db.kind == "mysql" and mariadb_server.IS_MYSQL:
        long = test_sql_values_postgresql.LONG
        forms = [form for form in forms if form[0] != "jsonb" or long not in form[1]]
    await copy(postgresql, db, forms)
    if db.kind == "postgres":
        built_in = [at for at, form in enumerate(forms) if not form[0].startswith(USER_TYPES)]
        texts = ", ".join(f"max(c{at}::text), max(pg_typeof(c{at})::text)" for at in built_in)
        ((original,),) = await postgresql[1](f"SELECT {texts} FROM s")
        (copied,) = await db.run(f"SELECT {texts} FROM r")
        assert [pair for pair in zip(original, copied, strict=True) if len(set(pair)) > 1] == []


async def test_mariadb_keeps_its_values(mariadb, db):
    await copy(mariadb, db, test_sql_values_mariadb.FORMS)


async def test_json_null_stays_apart_from_sql_null(postgresql, target, db):  # noqa: F811
    read = "SELECT 1 id, CAST('null' AS jsonb) j UNION ALL SELECT 2, NULL"
    steps = (
        f'steps: [{{id: r, type: sql.query, connection: source, statement: "{read}"}}, '
        "{id: w, type: sql.write, connection: db, table: r, key: [id]}]"
    )
    load = Load(steps, {"source": ("sql", postgresql[0]), "db": ("sql", target.settings)})
    assert (await load.outcome()).error == ""
    assert await db.stored() == [(1, "null"), (2, None)]
