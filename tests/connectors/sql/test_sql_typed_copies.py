"""A PostgreSQL table arrives with its values and types, through steps and through Parquet."""

import pytest
from pyarrow import parquet

from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_values_postgresql
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

server = test_sql_values_postgresql.server

COLUMNS = {
    "id": "n",
    "amount": "(n * 9)::numeric(10,2)",
    "wide": "(n + 1e45 + 1e-10)::numeric(60,10)",
    "large": "9223372036854775807 - n",
    "day": "date '2026-03-01' + nullif(n, 1)",
    "hour": "time '10:00:00.25'",
    "seen": "timestamptz '2026-03-01 10:00:00.123456+02'",
    "photo": r"'\xffd8ffe000'::bytea",
    "code": "md5(n::text)::uuid",
}
READ = "{id: read, type: sql.query, connection: db, statement: SELECT * FROM original}"
WRITE = "{id: write, type: sql.upsert, connection: db, table: copied, match: id, create: true}"
FILE = "connection: files, path: rows.parquet"
REREAD = f"{{id: again, type: file.read, {FILE}, format: parquet}}"
BETWEEN = {
    "map": f"{{id: a, type: map, to: {{{', '.join(f'{name}: {name}' for name in COLUMNS)}}}}}",
    "lists": "{id: a, type: sort, by: [id]}, {id: b, type: distinct, key: id}",
    "script": "{id: a, type: script, code: return document}",
    "combined": f"{{id: a, type: combine, format: parquet}}, {{id: b, type: file.write, {FILE}, "
    "format: bytes}, " + REREAD,
    "written": f"{{id: a, type: combine}}, {{id: b, type: file.write, {FILE}, format: parquet}}, "
    + REREAD,
}


async def contents(server, table):
    types = (
        "SELECT format_type(atttypid, atttypmod) FROM pg_attribute "
        f"WHERE attrelid = '{table}'::regclass ORDER BY attname"
    )
    rows = f"SELECT to_jsonb(t)::text FROM {table} t ORDER BY id"
    return [[row[0] for row in (await server.run(sql))[0]] for sql in (types, rows)]


@pytest.mark.parametrize("count", [1, 9])
@pytest.mark.parametrize("between", BETWEEN)
async def test_a_created_table_equals_its_source(server, tmp_path, between, count):
    selected = ", ".join(f"{value} AS {name}" for name, value in COLUMNS.items())
    await server.run("DROP TABLE IF EXISTS original, copied, molecule_effects")
    await server.run(
        f"CREATE TABLE original AS SELECT {selected} FROM generate_series(1, {count}) n"
    )
    connections = {"db": ("sql", server.settings()), "files": ("file", f"{{root: {tmp_path}}}")}
    steps = f"steps: [{READ}, {BETWEEN[between]}, {WRITE}]"
    outcome = await Load(steps, connections, limits=Limits(batch_rows=3)).outcome()
    assert not outcome.error
    assert await contents(server, "copied") == await contents(server, "original")


async def test_an_array_of_bytes_survives_a_map(server):
    await server.run("DROP TABLE IF EXISTS original, copied, molecule_effects")
    await server.run(r"CREATE TABLE original AS SELECT 1 AS id, ARRAY['\xffd8'::bytea] AS photos")
    steps = f"steps: [{READ}, {{id: a, type: map, to: {{id: id, photos: photos}}}}, {WRITE}]"
    await Load(steps, {"db": ("sql", server.settings())}).outcome()
    assert await contents(server, "copied") == await contents(server, "original")


@pytest.mark.parametrize(
    ("layout", "expected"),
    [
        ("{}", ["int32", "date32[day]", "binary"]),
        ("{types: values}", ["int64", "string", "binary"]),
        ("{types: values, columns: {id: INTEGER}}", ["int32", "string", "binary"]),
    ],
)
async def test_the_layout_chooses_the_types_of_a_file(server, tmp_path, layout, expected):
    await server.run(
        "DROP TABLE IF EXISTS original",
        r"CREATE TABLE original AS SELECT 1 AS id, date '2026-03-01' AS day, '\xff'::bytea AS scan",
    )
    connections = {"db": ("sql", server.settings()), "files": ("file", f"{{root: {tmp_path}}}")}
    write = f"{{id: b, type: file.write, {FILE}, format: parquet, layout: {layout}}}"
    outcome = await Load(f"steps: [{READ}, {write}]", connections).outcome()
    assert not outcome.error
    assert list(map(str, parquet.read_schema(tmp_path / "rows.parquet").types)) == expected
