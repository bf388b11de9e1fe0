"""Every way to read a table reports the types of its columns."""

import pyarrow as pa
import pytest
from pyarrow import parquet

from molecule.model.settings.limits import Limits
from molecule.model.types.field_types import Family, parse
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, target = test_sql_batches.database, test_sql_batches.target

QUERY = "connection: db, statement: 'SELECT amount AS total, day, seen, photo FROM t WHERE id > :n'"
READ = f"id: read, {QUERY}, parameters: {{n: 'after ?? 0'}}"
SPLIT = "{id: split, type: split, path: $}"


@pytest.mark.parametrize(
    ("steps", "batch_rows", "has_sizes"),
    [
        (f"{{type: sql.query, {READ}}}", 1, True),
        (f"{{type: sql.query, {READ}}}", 100, True),
        (f"{{type: sql.query, {READ}, rows: all}}, {SPLIT}", 100, False),
        (f"{{type: sql.lookup, {READ}, match: all}}, {SPLIT}", 100, False),
    ],
)
async def test_a_result_has_the_types_of_its_table(target, steps, batch_rows, has_sizes):
    await target.run("DROP TABLE t")
    is_postgresql = "postgres" in target.settings
    moment, binary, photo = (
        ("timestamp", "bytea", r"'\xffd8'") if is_postgresql else ("datetime", "blob", "x'ffd8'")
    )
    await target.run(
        f"CREATE TABLE t (id int, amount decimal(10,2), day date, seen {moment}, photo {binary})"
    )
    row = f"(1, 9.5, '2026-03-01', '2026-03-01 10:00:00', {photo})"
    await target.run(f"INSERT INTO t VALUES {row}, {row}, {row}")
    connections, limits = {"db": ("sql", target.settings)}, Limits(batch_rows=batch_rows)
    # The second input takes the path for queries whose last result was short.
    outcome = await Load(f"steps: [{steps}]", connections, {}, {}, limits=limits).outcome()
    assert len(outcome.documents) == 6, outcome.error
    for document in outcome.documents:
        assert {name: parse(kind).family for name, kind in document.types.items()} == {
            "total": Family.DECIMAL,
            "day": Family.DATE,
            "seen": Family.TIMESTAMP,
            "photo": Family.BINARY,
        }
        if has_sizes or not is_postgresql:
            assert document.types["total"] == "numeric(10,2)"


@pytest.mark.parametrize(
    ("batch_rows", "between"),
    [(100, "sort, by: id"), (2, "sql.transform, statement: SELECT * FROM documents")],
)
@pytest.mark.parametrize(
    "write",
    [
        "sql.insert, table: copied",
        "sql.upsert, table: copied, match: id, values: {id: id, facts: facts}",
        (
            "sql.execute, statement: 'INSERT INTO copied VALUES (:i, :f)', "
            "parameters: {i: id, f: facts}"
        ),
    ],
)
@pytest.mark.parametrize("database", ["postgres"], indirect=True)
async def test_a_json_string_that_looks_like_json_stays_a_string(
    target, write, batch_rows, between
):
    stored = ['"123"', r'"{\"a\": 1}"', '"null"', '"text"', "123", '{"a": "1"}']
    await target.run("DROP TABLE IF EXISTS t, copied")
    for name in ("t", "copied"):
        await target.run(f"CREATE TABLE {name} (id int PRIMARY KEY, facts jsonb)")
    for number, text in enumerate(stored):
        await target.run(f"INSERT INTO t VALUES ({number}, '{text}')")
    steps = f"""steps:
      - {{id: read, type: sql.query, connection: db, statement: SELECT * FROM t}}
      - {{id: between, type: {between}}}
      - {{id: write, connection: db, type: {write}}}
    """
    limits = Limits(batch_rows=batch_rows)
    outcome = await Load(steps, {"db": ("sql", target.settings)}, {}, limits=limits).outcome()
    copied = await target.run("SELECT facts::text FROM copied ORDER BY id")
    assert [text for (text,) in copied] == stored, outcome.error


@pytest.mark.parametrize("batch_rows", [1, 100])
async def test_json_scalars_stay_json_in_every_database(target, tmp_path, batch_rows):
    stored = ['"12"', '"x"', "true", "12", "null", None]
    table = pa.table({"id": range(len(stored)), "facts": pa.array(stored, pa.json_())})
    parquet.write_table(table, tmp_path / "t")
    await target.run("DROP TABLE t")
    await target.run("CREATE TABLE t (id int, facts json)")
    steps = """steps:
      - {id: read, type: file.read, connection: files, path: t, format: parquet}
      - {id: write, type: sql.insert, connection: db, table: t}
    """
    connections = {"db": ("sql", target.settings), "files": ("file", f"{{root: {tmp_path}}}")}
    outcome = await Load(steps, connections, limits=Limits(batch_rows=batch_rows)).outcome()
    copied = await target.run("SELECT facts FROM t ORDER BY id")
    assert [text and str(text) for (text,) in copied] == stored, outcome.error
