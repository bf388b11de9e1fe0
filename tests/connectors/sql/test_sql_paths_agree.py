"""Generated writes and queries give the same result on every path that can run them."""

import random
from dataclasses import replace

import pytest

from molecule.connectors.sql.connector import Sql
from molecule.data.lists.list_builder import ListBuilder
from molecule.model.settings.limits import Limits
from tests.components.builders import a_call, a_context, a_document, a_step
from tests.connectors.sql import test_sql_batches
from tests.connectors.sql_steps import opened

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

RETURNING = "sql.insert, table: t, exactly_once: true, returning: [id, price, day, s]"
WRITES = {
    "insert": "sql.insert, table: t",
    "upsert": "sql.upsert, table: t, match: id",
    "delete": "sql.delete, table: t, match: id",
    "execute": "sql.execute, statement: 'UPDATE t SET price = price + :p WHERE id = :id', "
    "parameters: {id: id, p: price}",
    "returning": f"{RETURNING}, output: {{into: saved}}",
    "returning replaces": f"{RETURNING}, output: replace",
    "insert lists": "sql.insert, table: t, values: lines",
    "upsert lists": "sql.upsert, table: t, match: id, values: lines, exactly_once: true",
    "returning lists": f"{RETURNING}, values: lines, output: {{into: saved}}",
}
CELLS = {
    "price": [*[1, 2.5, "3.25", "7", None] * 4, -9, 1.125],
    "day": ["2026-03-01", "1999-12-31", None],
    "s": ["", "it's", "a\\b\t", "100%s", "é", 12, 1e-7, None],
}


def a_row(draw):
    names = [name for name in CELLS if name == "price" or draw.random() < 0.9]
    return {"id": draw.randrange(90)} | {name: draw.choice(CELLS[name]) for name in names}


async def decline(*_arguments):
    return None


@pytest.mark.parametrize("name", WRITES)
async def test_batches_and_single_rows_leave_the_same_table(target, monkeypatch, name):
    draw = random.Random(name)
    given = [a_row(draw) for _ in range(30)]
    if "lists" in name:
        lists = ([a_row(draw) for _ in range(draw.randrange(4))] for _ in given)
        given = [{"lines": row if draw.random() < 0.2 else next(lists)} for row in given]

    async def result(**options):
        for table in ("t", "molecule_effects", "molecule_answers"):
            await target.run(f"DROP TABLE IF EXISTS {table}")
        await target.run(
            "CREATE TABLE t (id integer PRIMARY KEY, price decimal(9,2) CHECK (price > 0), "
            "day date, s varchar(9) DEFAULT 'd')"
        )
        stored = ", ".join(f"({key}, 1)" for key in range(0, 90, 7))
        await target.run(f"INSERT INTO t (id, price) VALUES {stored}")
        write = f"type: {WRITES[name]}, on_error: dead_letter"
        outcome = await target.load(write, given, **options).outcome()
        assert outcome.documents, outcome.error
        return (
            await target.run("SELECT * FROM t ORDER BY id"),
            [(one.id, one.value, one.types) for one in outcome.documents],
            [letter[0].id for letter in outcome.dead_letters],
        )

    paths = ({"batches": False}, {"limits": Limits(batch_rows=10)})
    expected = await result()
    for options in paths:
        assert await result(**options) == expected
    monkeypatch.setattr(Sql, "run_prepared", decline)
    for options in paths if "postgres" in target.settings else ():
        assert await result(**options) == expected


PORTABLE_COLUMNS = {
    "decimal(20,10)": ["0", "1.5", "10000", "0.0000000001"],
    "decimal(9,2)": ["1.25", "-3"],
    "varchar(9)": ["", 'a"b'],
    "char(3)": ["a"],
    "bigint": ["1", "9007199254740993"],
    "float": ["0.1", "3", "1e20"],
    "date": ["2026-03-01"],
    "timestamp(3)": ["2026-03-01 10:00:00", "2026-03-01 10:00:00.12"],
    "time": ["10:00:00"],
    "json": ['{"b": 1.10, "a": null}', '"1"'],
}
POSTGRESQL_COLUMNS = {
    "numeric": ["NaN", "Infinity", "1e20", "0.000", "120000.0"],
    "real": ["0.1", "NaN", "-0"],
    "timestamptz": ["infinity", "2026-03-01 10:00+02"],
    "numeric(4,1)[]": ["{1.5}"],
    "inet": ["192.0.2.1"],
    "bytea": ["ab"],
    "mood": ["calm"],
}


async def test_a_query_does_not_depend_on_its_earlier_results(target, monkeypatch):
    monkeypatch.setattr("molecule.connectors.sql.query._LOOKUP_S_MAX", 60)
    monkeypatch.setattr("molecule.connectors.sql.prepared.statements._QUICK_S", 60)
    columns = dict(PORTABLE_COLUMNS)
    if "postgres" in target.settings:
        await target.run("CREATE TYPE mood AS ENUM ('calm')")
        columns |= POSTGRESQL_COLUMNS

    def a_query():
        return a_step("{type: sql.query, connection: c, statement: SELECT v FROM t}").component

    async def read(client, query):
        builder = ListBuilder(pytest.fail)
        request = query.prepare(a_document({}), a_context())
        call = replace(a_call(timeout_s=60), list_builder=builder)
        reply = await query.perform(client, request, call)
        return repr(reply.values), reply.types or builder.types

    repeated = a_query()
    async with opened(target.settings) as client:
        for declared, values in columns.items():
            await target.run("DROP TABLE t")
            await target.run(f"CREATE TABLE t (v {declared} NULL)")
            await target.run("INSERT INTO t VALUES (NULL)" + "".join(f", ('{v}')" for v in values))
            async with opened(target.settings) as new_client:
                streamed = await read(new_client, a_query())
                assert await read(new_client, repeated) == streamed, declared
            assert await read(client, repeated) == streamed, declared
