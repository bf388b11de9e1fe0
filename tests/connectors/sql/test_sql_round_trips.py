"""Values that JSON cannot tell apart survive a copy, directly or through steps and files."""

import pytest

from molecule.model.settings.limits import Limits
from tests.connectors.sql import test_sql_batches
from tests.fakes.loads import Load

pytestmark = [
    pytest.mark.server,
    pytest.mark.asyncio(loop_scope="module"),
    pytest.mark.parametrize("database", ["postgres"], indirect=True),
]

database, target = test_sql_batches.database, test_sql_batches.target

READ = "type: sql.query, connection: db, statement: SELECT * FROM t ORDER BY id"
ROUTES = {
    "direct": [],
    "repeated query": ["type: filter, if: id = 0", READ, "type: filter, if: id < 2", READ],
    "map and sort": [
        "type: map, to: {id: id, facts: facts, level: level, photo: photo}",
        "type: sort, by: [id]",
    ],
    "script": ["type: script, code: 'return document'"],
    "parquet": [
        "type: combine, format: parquet",
        "type: file.write, connection: files, path: t.parquet, format: bytes",
        "type: file.read, connection: files, path: t.parquet, format: parquet",
    ],
}
MIXED = ["'null'", "NULL", """'"null"'""", """'{"a": null}'""", "NULL", "'null'"]


@pytest.mark.parametrize("route", ROUTES)
@pytest.mark.parametrize(
    ("stored", "batch_rows", "photo"),
    # A binary column makes the query use a cursor instead of COPY.
    [(MIXED, 2, "text"), (MIXED, 100, "text"), (MIXED, 100, "bytea"), (["'null'"], 100, "text")],
)
async def test_a_copy_equals_its_source(target, tmp_path, *, route, stored, batch_rows, photo):
    await target.run("DROP TABLE IF EXISTS t, copied")
    await target.run(f"CREATE TABLE t (id int, facts jsonb, level float8, photo {photo})")
    for number, facts in enumerate(stored):
        level = ("NaN", "-Infinity", "1.5")[number % 3]
        await target.run(f"INSERT INTO t VALUES ({number}, {facts}, '{level}')")
    write = "type: sql.upsert, connection: db, table: copied, match: id, create: true"
    steps = (f"{{id: s{at}, {one}}}" for at, one in enumerate([READ, *ROUTES[route], write]))
    connections = {"db": ("sql", target.settings), "files": ("file", f"{{root: {tmp_path}}}")}
    load = Load(f"steps: [{', '.join(steps)}]", connections, limits=Limits(batch_rows=batch_rows))
    assert not (await load.outcome()).error
    query = "SELECT to_jsonb(facts)::text, level::text FROM {} ORDER BY id"
    assert await target.run(query.format("copied")) == await target.run(query.format("t"))


FIELDS = "{id: id, facts: facts, photos: photos}"
LOOKUP = (
    "type: sql.lookup, connection: db, parameters: {id: id}, "
    "statement: 'SELECT * FROM t WHERE id = :id'"
)
INSERT = "type: sql.insert, connection: db, table: copied"
WRITES = {
    "statement": [
        (
            f"type: sql.execute, connection: db, parameters: {FIELDS}, "
            "statement: 'INSERT INTO copied VALUES (:id, :facts, :photos)'"
        )
    ],
    "routine": [f"type: sql.call, connection: db, routine: put, parameters: {FIELDS}"],
    "script": ["type: script, code: 'return dict(document)'", INSERT],
    "lookup": [LOOKUP, INSERT],
    "nested lookup": [
        "type: map, to: {id: id, k: $}",
        LOOKUP + ", when: id > 0, output: {into: k}",
        "type: map, to: {id: id, facts: k.facts, photos: k.photos}",
        INSERT,
    ],
}


@pytest.mark.parametrize("route", WRITES)
@pytest.mark.parametrize("batch_rows", [3, 100])
@pytest.mark.parametrize("photos", ["NULL", "ARRAY[decode('00', 'hex'), NULL]"])
async def test_json_nulls_and_binary_arrays_are_kept(target, route, batch_rows, photos):
    columns = "(id int, facts jsonb, photos bytea[])"
    await target.run("DROP TABLE IF EXISTS t, copied")
    for name in ("t", "copied"):
        await target.run(f"CREATE TABLE {name} {columns}")
    body = "INSERT INTO copied VALUES (id, facts, photos)"
    await target.run(f"CREATE OR REPLACE PROCEDURE put {columns} LANGUAGE sql AS '{body}'")
    for number, facts in enumerate(MIXED * 2):
        await target.run(f"INSERT INTO t VALUES ({number}, {facts}, {photos})")
    steps = ", ".join(f"{{id: s{at}, {one}}}" for at, one in enumerate([READ, *WRITES[route]]))
    connections, limits = {"db": ("sql", target.settings)}, Limits(batch_rows=batch_rows)
    assert not (await Load(f"steps: [{steps}]", connections, limits=limits).outcome()).error
    query = "SELECT facts::text, photos FROM {} ORDER BY id"
    assert await target.run(query.format("copied")) == await target.run(query.format("t"))


async def through_a_file(target, folder, case):
    """Export a table and import it again. Return the error, and whether the tables are equal."""
    type_, stored, format_, schema = (*case, "")[:4]
    await target.run("DROP TABLE IF EXISTS t, copied")
    for name in ("t", "copied"):
        await target.run(f"CREATE TABLE {name} (id int, v {type_})")
    await target.run(f"INSERT INTO t SELECT generate_series(1, 3), '{stored}'")
    form = f"format: {format_}" + (", layout: {record: a/b}" if format_ == "xml" else "")
    steps = f"""steps:
      - {{id: read, {READ}}}
      - {{id: all, type: combine, {form}}}
      - {{id: save, type: file.write, connection: files, path: t, format: bytes}}
      - {{id: load, type: file.read, connection: files, path: t, {form}{schema and ", schema: s"}}}
      - {{id: write, type: sql.insert, connection: db, table: copied}}
    """
    connections = {"db": ("sql", target.settings), "files": ("file", f"{{root: {folder}}}")}
    files = {"schemas/s.yaml": f"schema: s\nfields: {{id: integer, v: {schema}}}"} if schema else {}
    outcome = await Load(steps, connections, limits=Limits(batch_rows=2), files=files).outcome()
    source, copy = [await target.run(f"SELECT v::text FROM {name}") for name in ("t", "copied")]
    return outcome.error, source == copy


@pytest.mark.parametrize(
    "case",
    [
        *(
            ("bytea", r"\xffd8", one, "binary")
            for one in ("json", "json_lines", "csv", "xml", "excel")
        ),
        *(("jsonb", '{"a": [1, null]}', one) for one in ("csv", "excel")),
        ("jsonb[]", r'{"\"123\"",1}', "parquet"),
        ("bytea[]", r'{"\\xff"}', "avro"),
        ("bytea[]", r'{"\\xff"}', "parquet", "{items: binary}"),
    ],
    ids=str,
)
async def test_an_export_can_be_imported(target, tmp_path, case):
    assert await through_a_file(target, tmp_path, case) == ("", True)


async def test_base64_inside_json_is_not_stored_as_if_it_were_the_bytes(target, tmp_path):
    error, _ = await through_a_file(target, tmp_path, ("bytea[]", r'{"\\xff"}', "parquet"))
    assert "a schema that declares it `binary`" in error
