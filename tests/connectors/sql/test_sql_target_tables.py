"""`create` and `new_columns` of `sql.insert` and `sql.upsert`, against real databases."""

import asyncio
import json
from decimal import Decimal

import pytest

from molecule.connectors.sql.schema.postgresql_editor import PostgresqlEditor
from molecule.connectors.sql.schema.widening import OwnType
from molecule.data.rows.columns import Column
from molecule.model.effect import ErrorClass
from molecule.model.types.exact_number import ExactNumber
from tests.components.builders import performed
from tests.connectors.sql.test_sql_batches import ORIGIN, database, target  # noqa: F401 - fixtures
from tests.connectors.sql_steps import opened, query, refused, step
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]


@pytest.fixture(name="db")
def _db(target):  # noqa: F811 - a fixture
    return target


async def detail(client, kind, document, **fields):
    config = json.dumps({"type": f"sql.{kind}", "connection": "c", "table": "t", **fields})
    return (await performed(client, config, document, timeout_s=60)).detail


@pytest.mark.parametrize("count", [1, 30, 1_200])
@pytest.mark.parametrize("kind", ["sql.insert", "sql.upsert, match: id"])
async def test_a_missing_table_is_created_and_each_row_is_written_once(db, kind, count):
    await db.run("DROP TABLE t")
    given = [{"id": n, "code": f"00{n}", "big": 2**60 + n, "none": None} for n in range(count)]
    write = f"type: {kind}, table: t, create: true, exactly_once: true"
    for _ in range(2):
        assert (await db.load(write, given, origin=ORIGIN).outcome()).error == ""
    assert await db.run("SELECT * FROM t ORDER BY id") == [tuple(row.values()) for row in given]


async def test_created_columns_hold_every_kind_of_value(db):
    await db.run("DROP TABLE t")
    row = {"id": 1, "ok": True, "data": b"\0\xff", "share": 0.1 + 0.2, "huge": 10**30 + 1}
    async with opened(db.settings) as client:
        assert "created table t" in await detail(client, "insert", row | {"j": [1]}, create=True)
        (stored,) = await query(client, "SELECT * FROM t")
    assert stored.pop("j") in ([1], "[1]")
    assert stored | {"share": float(stored["share"]), "huge": Decimal(stored["huge"])} == row


@pytest.mark.parametrize(("kind", "more"), [("insert", {}), ("upsert", {"match": ["id"]})])
async def test_stated_types_decide_the_columns_whatever_the_first_values_are(db, kind, more):
    await db.run("DROP TABLE t")
    types = {"id": "bigint", "price": "numeric", "zip": "text", "qty": "bigint", "day": "date"}
    settings = {"table": "t", "create": True, "column_types": types, **more}
    first = {"id": 1, "price": "10.50", "zip": 1067, "qty": 1, "other": "x"}
    async with opened(db.settings) as client:
        await step(client, kind, first, **settings)
        await step(client, kind, {"id": 2, "price": "9", "zip": "0a", "qty": 1.5}, **settings)
        if "sqlite" not in db.settings:
            async with refused("price"):
                await step(client, kind, {"id": 3, "price": "n/a"}, **settings)
    assert await db.run("SELECT id, price, zip, qty, day, other FROM t ORDER BY price") == [
        (2, 9, "0a", 1.5, None, None),
        (1, 10.5, "1067", 1, None, "x"),
    ]


async def test_an_unknown_stated_type_is_refused(db):
    async with opened(db.settings) as client:
        with pytest.raises(Exception, match="int; drop is not a known type for id"):
            await step(client, "insert", {"id": 1}, table="t", column_types={"id": "int; drop"})


async def test_match_becomes_a_primary_key_that_tells_similar_strings_apart(db):
    await db.run("DROP TABLE t")
    keys = [{"a": text, "b": "x"} for text in ("e", "E", "é", "e ")]
    async with opened(db.settings) as client:
        await step(client, "upsert", keys, table="t", match=["a", "b"], create=True)
        async with refused("(?i)unique|duplicate"):
            await step(client, "insert", keys[0], table="t")
    assert await db.run("SELECT count(*) FROM t") == [(4,)]


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
@pytest.mark.parametrize("row", [{"n": 1, "added": 2}, {"n": "widened"}])
async def test_another_writer_changes_the_table_while_it_is_described(db, row, monkeypatch):
    await db.run("DROP TABLE t")
    own_types = PostgresqlEditor.own_types

    async def write(values):
        async with opened(db.settings) as client:
            await step(client, "insert", values, table="t", create=True, new_columns="add")

    async def overtaken(editor):
        monkeypatch.undo()
        await write(row)
        return await own_types(editor)

    await write({"n": 0})
    monkeypatch.setattr(PostgresqlEditor, "own_types", overtaken)
    await write(row)
    assert (await db.run("SELECT * FROM t ORDER BY n"))[1:] == [tuple(row.values())] * 2


async def test_concurrent_writers_create_and_extend_one_table(db):
    await db.run("DROP TABLE t")

    async def write(n):
        async with opened(db.settings) as client:
            fields = {"create": True, "new_columns": "add", "exactly_once": True}
            await step(client, "insert", {"id": n, f"c{n % 3}": n}, f"k{n}", table="t", **fields)

    await asyncio.gather(*map(write, range(6)))
    assert await db.run("SELECT count(*), sum(c0), sum(c1), sum(c2) FROM t") == [(6, 3, 5, 7)]


@pytest.mark.parametrize("fields", [{}, {"match": "id"}], ids=["insert", "upsert"])
@pytest.mark.parametrize("document", [{"id": 1, "x": "a"}, [{"id": 0}, {"id": 1, "x": "a"}]])
async def test_new_fields_fail_or_are_named_in_the_detail(db, fields, document):
    kind = "upsert" if fields else "insert"
    async with opened(db.settings) as client:
        async with refused("x: the table has no such column"):
            await detail(client, kind, document, create=True, **fields)
        ignoring = await detail(client, kind, document, new_columns="ignore", **fields)
        assert ignoring.endswith("ignored columns: x")
        assert 1 in await db.ids()
        adding = await detail(client, kind, document, new_columns="add", **fields)
        assert adding.endswith("added columns: x")
    assert await db.run("SELECT id FROM t WHERE x = 'a'") == [(1,)]


@pytest.mark.parametrize("mode", ["add", "ignore"])
async def test_a_field_that_appears_late_in_a_load_is_handled(db, mode):
    given = [{"id": n} | ({"x": n} if n > 1_100 else {}) for n in range(1_200)]
    await db.load(f"type: sql.upsert, table: t, match: id, new_columns: {mode}", given).outcome()
    stored = await db.run("SELECT * FROM t ORDER BY id")
    assert len(stored) == 1_200
    assert stored[-1] == (1_199, None, "d", 1_199)[: 4 if mode == "add" else 3]


async def test_ignore_drops_neither_a_match_column_nor_a_whole_row(db):
    async with opened(db.settings) as client:
        async with refused("x: the table has no such column"):
            await detail(client, "upsert", {"id": 1, "x": 1}, match="x", new_columns="ignore")
        async with refused("x: the table has no such column"):
            await detail(client, "insert", {"x": 1}, new_columns="ignore")
        await db.run("DROP TABLE t")
        async with refused("table t does not exist", ErrorClass.PERMANENT):
            await detail(client, "insert", {"x": 1}, new_columns="add")


@pytest.mark.parametrize(
    ("declared", "values", "expected"),
    [
        ("numeric(10,2)", ["1.50"], ("numeric(10,2)",) * 3),
        ("DECIMAL(38, 9)", [], ("numeric(38,9)", "numeric(38,9)", "TEXT")),
        ("timestamp(3) with time zone", [], ("timestamptz", "DATETIME(6)", "TEXT")),
        ("character varying(8)[]", [], ("varchar(8)[]", "JSON", "JSON")),
        ("integer, other text", ["1"], ("text", "LONGTEXT", "TEXT")),
        ("", [1, None, 1.5], ("numeric", "DECIMAL(65,30)", "NUMERIC")),
        ("", [1.5, 1e-40], ("numeric", "DOUBLE", "NUMERIC")),
        ("", [ExactNumber("9" * 36)], ("numeric", "LONGTEXT", "TEXT")),
        ("", [1, ExactNumber("0.10000000000000000001")], ("numeric", "DECIMAL(65,30)", "TEXT")),
    ],
)
async def test_types_come_from_an_allow_list_or_from_the_values(declared, values, expected):
    assert OwnType.of(Column(values, declared=declared), "0").spellings == expected


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
@pytest.mark.parametrize("when", ["", "when: id > 0, "])
@pytest.mark.parametrize("count", [1, 5, 1_200])
async def test_a_copy_of_any_size_gets_the_types_of_its_source(db, count, when):
    await db.run("DROP TABLE t")
    select = (
        "SELECT n AS id, CAST(n AS numeric(10,2)) AS price, current_date AS day "
        f"FROM generate_series(1, {count}) AS n"
    )
    steps = f"""steps:
      - {{id: read, type: sql.query, connection: db, statement: "{select}"}}
      - {{id: keep, type: sql.upsert, connection: db, table: t, match: id, create: true, {when}
         values: {{id: id, cost: price, day: day}}}}
    """
    assert (await Load(steps, {"db": ("sql", db.settings)}).outcome()).error == ""
    assert await db.run("SELECT count(*) FROM t") == [(count,)]
    assert await db.run(
        "SELECT format_type(atttypid, atttypmod) FROM pg_attribute "
        "WHERE attrelid = to_regclass('t') AND attnum > 0 ORDER BY attnum"
    ) == [("integer",), ("numeric(10,2)",), ("date",)]


@pytest.mark.parametrize("shape", [lambda row: row, lambda row: [row, {**row, "id": 3}]])
async def test_base64_text_for_a_binary_column_causes_a_warning(db, shape):
    await db.run("DROP TABLE t")
    async with opened(db.settings) as client:
        assert "warning" not in await detail(
            client, "insert", {"id": 1, "photo": b"1"}, create=True
        )
        assert "warning" not in await detail(client, "insert", shape({"id": 2, "photo": "text"}))
        warned = await detail(client, "insert", shape({"id": 2, "photo": "/9g="}))
    assert warned.endswith("to store its bytes, add `types: {photo: binary}` to a map")


@pytest.mark.parametrize("count", [3, 30, 3_000])
async def test_the_warning_for_one_row_reaches_the_timeline(db, count):
    await db.run(f"ALTER TABLE t ADD photo {'bytea' if 'postgres' in db.settings else 'blob'}")
    given = [{"id": n, "photo": "/9g=" if n == 1 else None} for n in range(count)]
    load = db.load("type: sql.insert, table: t", given)
    await load.outcome()
    assert "looks like base64" in load.node.timeline[-1].detail
