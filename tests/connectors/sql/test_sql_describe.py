"""`sql.describe`, against real databases."""

import pytest

from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401 - fixtures
from tests.connectors.sql_steps import opened, step

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest.mark.filterwarnings("ignore:Did not recognize type")
async def test_tables_and_columns_are_listed(target):  # noqa: F811 - a fixture
    await target.run(
        "CREATE TABLE parts (a integer, b varchar(9), price numeric(8,2) NOT NULL, note text, "
        "PRIMARY KEY (a, b))"
    )
    await target.run("CREATE VIEW notes AS SELECT note FROM parts")
    tables = ["notes", "parts", "t"]
    if "postgres" in target.settings:
        await target.run("CREATE SCHEMA sales")
        await target.run("CREATE TABLE sales.regions (id integer PRIMARY KEY, area box)")
        tables.append("sales.regions")
    async with opened(target.settings) as client:
        await step(client, "insert", {"id": 1}, table="t", exactly_once=True)
        assert await step(client, "describe", {}) == [{"tables": tables}]
        assert await step(client, "describe", {}, table="absent") == [{"columns": []}]
        found = {name: (await step(client, "describe", {}, table=name))[0] for name in tables}
    assert all(each["columns"] for each in found.values())
    assert [tuple(column.values()) for column in found["parts"]["columns"]][1:] == [
        ("b", "varchar(9)", False, True),
        ("price", found["parts"]["columns"][2]["type"], False, False),
        ("note", "text", True, False),
    ]
    assert found["parts"]["columns"][2]["type"] in ("numeric(8, 2)", "decimal(8, 2)")
