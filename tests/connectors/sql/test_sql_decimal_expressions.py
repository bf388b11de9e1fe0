"""Generated expressions on decimal columns give Python's answers on every database."""

import json
import random
import sqlite3
from contextlib import asynccontextmanager, closing

import pytest

from molecule.model.settings.limits import Limits
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.fakes.loads import Load
from tests.unit.expression import decimal_cases

TABLE = decimal_cases.rows(random.Random(1), 40)
CASES = decimal_cases.cases(random.Random(2), 80)
SIZES = decimal_cases.COLUMNS | {"units": ""}
COLUMNS = ", ".join(f"{name} NUMERIC{size}" for name, size in SIZES.items())
ROWS = ", ".join(
    f"({at}, {', '.join(f'{cell:f}' for cell in row.values())})" for at, row in enumerate(TABLE)
)
SETUP = (f"CREATE TABLE invoices (id INTEGER, {COLUMNS})", f"INSERT INTO invoices VALUES {ROWS}")


@asynccontextmanager
async def sqlite(folder):
    with closing(sqlite3.connect(folder / "erp.db")) as connection:
        connection.executescript(";".join(SETUP))
    yield f"{{url: 'sqlite:///{folder}/erp.db'}}"


@asynccontextmanager
async def postgresql(_folder):
    async with postgresql_server.running() as server:
        await server.run(*SETUP)
        yield server.settings()


@asynccontextmanager
async def mariadb(_folder):
    async with mariadb_server.running() as server:
        await mariadb_server.query(server.port, *SETUP)
        yield mariadb_server.settings(server)


@pytest.mark.parametrize(
    "database",
    [sqlite, *(pytest.param(one, marks=pytest.mark.server) for one in (postgresql, mariadb))],
)
async def test_generated_expressions_agree_with_the_decimal_module(database, tmp_path):
    fields = {"id": "id"} | {f"case_{at}": case.source for at, case in enumerate(CASES)}
    steps = [
        {"id": "read", "type": "sql.query", "connection": "db"}
        | {"statement": "SELECT * FROM invoices ORDER BY id"},
        {"id": "unpaid", "type": "filter", "if": "open != 0"},
        {"id": "largest", "type": "sort", "by": [{"by": "net", "order": "descending"}]},
        {"id": "calculate", "type": "map", "to": fields},
    ]
    unpaid = [at for at, row in enumerate(TABLE) if row["open"]]
    async with database(tmp_path) as settings:
        for batch_rows in (1_000, 7):
            outcome = await Load(
                f"steps: {json.dumps(steps)}",
                {"db": ("sql", settings)},
                limits=Limits(batch_rows=batch_rows),
            ).outcome()
            assert not outcome.error
            order = [value["id"] for value in outcome.values]
            assert order == sorted(unpaid, key=lambda at: -TABLE[at]["net"])
            for value in outcome.values:
                for at, case in enumerate(CASES):
                    expected = case.answer(TABLE[value["id"]])
                    assert decimal_cases.is_answer(value[f"case_{at}"], expected), case.source


@pytest.mark.server
async def test_amounts_and_timestamps_of_postgresql_keep_their_meaning(tmp_path):
    steps = """steps:
      - {id: read, type: sql.query, connection: db, statement: "SELECT a, 0.1000 b,
          timestamptz '2026-03-01 00:00Z' paid FROM (VALUES (0.10), (0.20)) v(a)"}
      - {id: march, type: filter, if: 'paid >= $instant("2026-03-01", "UTC")'}
      - {id: price, type: map, to: {u: a * 1, v: $number(a) * 3, n: "$count($distinct([a, b]))"}}
      - {id: total, type: sql.transform, statement: "SELECT sum(u) u, min(v) v, sum(n) n
          FROM documents"}
    """
    async with postgresql(tmp_path) as settings:
        outcome = await Load(steps, {"db": ("sql", settings)}).outcome()
        assert outcome.values == [{"u": 0.3, "v": 0.3, "n": 3}]
