"""The text of a CSV file fits the typed columns of an existing table."""

# ruff: noqa: F811  # Imported fixtures.

import pytest

from molecule.data.rows.arrow_columns import as_arrow
from molecule.data.rows.columns import Column
from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


async def create(target, columns):
    await target.run("DROP TABLE IF EXISTS cells")
    await target.run(f"CREATE TABLE cells ({columns})")


@pytest.mark.parametrize("count", [1, 300])
@pytest.mark.parametrize(
    "write",
    [
        "sql.insert",
        "sql.upsert, match: id",
        "sql.insert, create: true",
        "sql.replace",
        "sql.write, key: [id]",
    ],
)
async def test_an_empty_string_is_null_unless_the_column_holds_text(target, write, count):
    await create(
        target, "id int PRIMARY KEY, n int, amount decimal(9,2), day date, ok boolean, note text"
    )
    empty = dict.fromkeys(("n", "amount", "day", "ok", "note"), "")
    full = {"n": "3", "amount": "1.50", "day": "2026-03-04", "ok": "1", "note": "x"}
    rows = [{"id": str(at)} | (full if at else empty) for at in range(count)]
    assert (await target.load(f"type: {write}, table: cells", rows).outcome()).error == ""
    stored = await target.run("SELECT n, amount, day, ok, note FROM cells WHERE id = 0")
    assert stored == [(None, None, None, None, "")]
    assert await target.run("SELECT count(day) FROM cells WHERE n = 3") == [(count - 1,)]


async def test_an_empty_key_does_not_select_the_rows_without_one(target):
    await create(target, "id int")
    await target.run("INSERT INTO cells VALUES (NULL)")
    load = target.load("type: sql.delete, table: cells, match: id", [{"id": ""}])
    assert (await load.outcome()).error
    assert await target.run("SELECT count(*) FROM cells") == [(1,)]


@pytest.mark.parametrize("count", [1, 300])
async def test_a_whole_number_with_a_point_fits_an_integer_column(target, count):
    await create(target, "id int PRIMARY KEY")
    rows = [{"id": f"{at}.0"} for at in range(count)]
    load = target.load("type: sql.upsert, table: cells, match: id", rows)
    assert (await load.outcome()).error == ""
    assert await target.run("SELECT id FROM cells ORDER BY id") == [(at,) for at in range(count)]


async def test_an_arrow_column_finds_its_empty_strings():
    column = as_arrow(Column(["1", "", None]))
    assert (column.is_arrow, column.with_null_for_empty().values) == (True, ["1", None, None])
