"""A write warns when it creates a text column for calculated decimals."""

import json
import sqlite3
from contextlib import closing

import pytest

from tests.fakes.loads import Load

STEPS = """steps:
  - {id: typed, type: map, merge: true, to: {total: total}, types: {total: "decimal(12,2)"}}
  - {id: row, type: map, merge: true, to: {gross: "$round_half_up(total * 1.19, 2)"}%s}
  - {id: save, type: sql.upsert, connection: db, table: sales, match: [id], create: true}
"""


@pytest.mark.parametrize("count", [1, 300])
@pytest.mark.parametrize(
    ("types", "column", "stored"),
    [("", "TEXT", "12.50"), (', types: {gross: "decimal(12,2)"}', "numeric(12,2)", 12.5)],
)
async def test_the_warning_names_a_fix_that_works(tmp_path, count, types, column, stored):
    path = tmp_path / "db.sqlite"
    path.touch()
    connections = {"db": ("sql", json.dumps({"url": f"sqlite:///{path}"}))}
    rows = [{"id": n, "total": "10.50", "code": "1.50"} for n in range(count)]
    job = Load(STEPS % types, connections, *rows)
    assert (await job.outcome()).error == ""
    with closing(sqlite3.connect(path)) as database:
        columns = dict(database.execute("SELECT name, type FROM pragma_table_info('sales')"))
        assert database.execute("SELECT gross FROM sales").fetchall() == [(stored,)] * count
    assert columns["gross"].startswith(column)
    assert job.warnings.count("was created as text") == (column == "TEXT")
    assert ("`types: {gross: decimal}`" in job.warnings) == (column == "TEXT")
