"""Column names, widening and precision in SQL writes, against real databases."""

import itertools
from datetime import UTC, datetime
from decimal import Decimal

import pytest

from molecule.component.contract import Request
from molecule.config import Limits
from molecule.connectors.sql.schema.column_types import Guess, combine
from tests.components.builders import a_call, a_step
from tests.connectors.sql.test_sql_batches import database, target  # noqa: F401 - fixtures
from tests.connectors.sql.test_sql_bulk_statements import only
from tests.connectors.sql_steps import opened, query, refused, step
from tests.fakes.loads import Load
from tests.fakes.schema_files import ITEM, item_file

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

NAMES = ("First Name", "First_Name", "2026-02", "Größe (m²)", "VAT %", "%s", "a.b", "{x}", "c0")
NAMES += ('5" disk', "it's `so`", "a :b ?", "$1 $$", "back\\slash", "found", "x; -- /*")
CREATE = {"table": "t", "match": "id", "create": True}


@pytest.fixture(name="db")
def _db(target):  # noqa: F811 - a fixture
    return target


async def column_types(db):
    async with opened(db.settings) as client, client.long_read(60) as connection:
        columns = await client.columns(connection, "t")
    return {name: getattr(type_, "label", type_) for name, type_ in columns.items()}


async def test_any_ordinary_header_is_a_column_name(db):
    await db.run("DROP TABLE t")
    key = 'No. "%"'
    given = [{key: n % 20} | {name: n + at for at, name in enumerate(NAMES)} for n in range(100)]
    fields = {"table": "t", "match": [key], "create": True}
    texts = {key: 0} | {name: name for name in NAMES}
    async with opened(db.settings) as client:
        await step(client, "upsert", given, **fields)
        assert await query(client, "SELECT * FROM t ORDER BY 1") == given[80:]
        await step(client, "upsert", texts, **fields)
        await step(client, "upsert", texts | {key: -1}, **fields)
        (returned,) = await step(client, "insert", texts | {key: -2}, table="t", returning=NAMES)
        assert list(returned.values()) == list(NAMES)
        await step(client, "delete", {key: 1}, table="t", match=[key])
        await db.load(f"type: sql.delete, table: t, match: ['{key}']", given[2:20]).outcome()
        stored = await query(client, "SELECT t.* FROM t ORDER BY 1")
    assert stored == [texts | {key: n} for n in (-2, -1, 0)]


@pytest.mark.parametrize("batches", [True, False])
async def test_a_field_reaches_the_column_that_differs_only_in_case(db, batches):
    given = [{"ID": 1, "S": "a", "New": 1}, {"id": 2, "s": "b", "NEW": 2}, {"Id": 1, "N": 7}]
    write = "type: sql.upsert, table: t, match: ID, new_columns: add"
    assert (await db.load(write, given, batches=batches).outcome()).error == ""
    assert await db.run("SELECT * FROM t ORDER BY id") == [(1, 7, "a", 1), (2, None, "b", 2)]
    async with opened(db.settings) as client, refused("S: .* ambiguous with s"):
        await step(client, "insert", {"S": "x", "s": "y"}, table="t")


async def test_a_created_table_does_not_depend_on_the_batch_size(db):
    columns = {
        "id": [1, 2, 3, 4, "x"],
        "fraction": [1, 2, 3, 4, 0.1 + 0.2],
        "long": [2**60 + 1, 1, 0.5, 2, 3],
        "word": [1, 2, 1.5, 3, "007"],
        "flag": [True, False, None, 5, "maybe"],
        "late": [None, None, None, 1, 2],
        "object": ["007", "[1]", "[x", "12", {"a": 1}],
        "list": [True, False, [1], "a", None],
    }
    given = [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]
    given[-1]["new"] = 1
    results = []
    for size in (1, 100):
        await db.run("DROP TABLE t")
        write = "type: sql.upsert, table: t, match: id, create: true"
        assert (await db.load(write, given, limits=Limits(batch_rows=size)).outcome()).error == ""
        results.append((await column_types(db), await db.run("SELECT * FROM t ORDER BY id")))
    assert results[0] == results[1]
    first, *_, last = results[0][1]
    assert (int(first[2]), first[6]) == (2**60 + 1, '"007"')
    assert (last[0], float(last[1]), last[3:6], last[8]) == ("x", 0.1 + 0.2, ("007", "maybe", 2), 1)


async def test_guesses_combine_in_any_order():
    for a, b, c in itertools.product(Guess, repeat=3):
        assert combine(combine(a, b), c) is combine(combine(c, b), a)


async def test_a_later_load_widens_only_as_far_as_needed_and_keeps_indexes(db):
    await db.run("DROP TABLE t")
    async with opened(db.settings) as client:
        await step(client, "upsert", {"id": 1, "price": 10}, "e1", **CREATE)
        await db.run("CREATE UNIQUE INDEX t_price ON t (price)")
        await step(client, "upsert", {"id": "2", "price": "9.99"}, "e2", **CREATE)
        async with refused("(?i)unique|duplicate"):
            await step(client, "upsert", {"id": 3, "price": 10}, "e3", **CREATE)
        async with refused("x: the table has no such column"):
            await step(client, "upsert", {"id": 3, "x": 1}, "e4", **CREATE)
    stored = await db.run("SELECT id, price FROM t ORDER BY price")
    assert [(key, float(price)) for key, price in stored] == [(2, 9.99), (1, 10)]


async def test_a_users_column_is_never_altered(db):
    before = await column_types(db)
    async with opened(db.settings) as client:
        fields = CREATE | {"new_columns": "add"}
        await step(client, "upsert", {"id": 1, "x": 1}, **fields)
        await step(client, "upsert", {"id": 2, "x": "two"}, **fields)
        async with refused("n: .*many"):
            await step(client, "upsert", {"id": 3, "n": "many"}, **fields)
    assert before.items() < (await column_types(db)).items()
    assert await db.run("SELECT s, x FROM t WHERE id = 2") == [("d", "two")]


@only("postgres")
@pytest.mark.parametrize("change", ["ALTER TABLE t ALTER n TYPE int", "CREATE VIEW v AS TABLE t"])
async def test_a_column_that_a_user_has_changed_or_relies_on_refuses_the_value(db, change):
    await db.run("DROP TABLE t")
    async with opened(db.settings) as client:
        await step(client, "upsert", {"id": 1, "n": 1}, **CREATE)
        await db.run(change)
        async with refused("n: 1.5 is not an integer"):
            await step(client, "upsert", {"id": 1, "n": 1.5}, **CREATE)
    await db.run("DROP VIEW IF EXISTS v")


@only("postgres")
async def test_a_copied_column_follows_its_source(db):
    await db.run("DROP TABLE t")
    for select in (
        "1 AS id, 12345678.25::numeric(10,2) AS rate, 'a'::varchar(1) AS s",
        "5000000000 AS id, 0.0049::numeric(5,4) AS rate, 'abc'::varchar(3) AS s",
    ):
        steps = f"""steps:
          - {{id: read, type: sql.query, connection: db, statement: "SELECT {select}"}}
          - {{id: keep, type: sql.upsert, connection: db, table: t, match: id, create: true}}
        """
        assert (await Load(steps, {"db": ("sql", db.settings)}).outcome()).error == ""
    assert await db.run("SELECT * FROM t ORDER BY id") == [
        (1, Decimal("12345678.25"), "a"),
        (5_000_000_000, Decimal("0.0049"), "abc"),
    ]


@only("postgres", "mariadb")
@pytest.mark.parametrize(
    ("type_", "fitting", "losing"),
    [
        ("numeric(10,2)", ["1.2500", 0.1 + 0.2, "125e-2", 99999999.99], ["0.0049", 1.005, 1e-7]),
        ("integer", [2.0], [2.5, "2.5"]),
        ("float4", [0.1, "1234.567", 2**24], [2**24 + 1, "0.123456789"]),
        ("float8", [0.1 + 0.2, "0.10000000000000001"], [2**53 + 1, "0.12345678901234567891"]),
        ("timestamp(3)", ["2026-01-02T03:04:05.678000Z"], ["2026-01-02T03:04:05.6789Z"]),
        ("timestamp(6)", ["2026-01-02T00:00Z"], ["2026-01-02T03:04:05.123456789Z"]),
        ("time(0)", ["03:04:05.0"], ["03:04:05.5", "2026-01-02 03:04:05"]),
        ("date", ["2026-01-02T00:00:00"], ["2026-01-02T03:04:05Z", "2026-01-02 00:01"]),
        ("varchar(3)", ["äöü", 123], ["abcd", "abc ", 1234]),
    ],
)
async def test_a_value_is_refused_instead_of_rounded(db, type_, fitting, losing):
    await db.run(f"ALTER TABLE t ADD v {type_} NULL")
    async with opened(db.settings) as client:
        for kind, fields in (("insert", {}), ("upsert", {"match": "id"})):
            for value in fitting:
                await step(client, kind, {"id": 1, "v": value}, table="t", **fields)
            for value in losing:
                async with refused(f"^v: .*{value}"):
                    await step(client, kind, {"id": 2, "v": value}, table="t", **fields)
    assert set(await db.ids()) == {1}


@only("sqlite")
async def test_sqlite_keeps_all_digits(db):
    await db.run("ALTER TABLE t ADD v REAL")
    async with opened(db.settings) as client:
        await step(client, "insert", {"s": 0.1 + 0.2}, table="t")
        async with refused("v: .* would be rounded"):
            await step(client, "insert", {"v": 2**53 + 1}, table="t")
    assert await db.run("SELECT s FROM t") == [("0.30000000000000004",)]


async def test_a_copied_column_takes_a_late_value_without_its_type(db):
    await db.run("DROP TABLE t")
    typed = {"id": 1, "day": "2026-01-02", "at": "2026-01-02T03:04:05+00:00", "photo": "AP8="}
    types = {"day": "date", "at": "timestamptz", "photo": "bytea"}
    upsert = a_step(
        "{type: sql.upsert, connection: c, table: t, match: id, create: true}"
    ).component
    async with opened(db.settings) as client:
        await upsert.perform(client, Request("", typed, types=types), a_call(timeout_s=60))
        late = Request("", {"id": 2, "day": "never", "at": "soon"})
        await upsert.perform(client, late, a_call(timeout_s=60))
    assert await db.run("SELECT * FROM t ORDER BY id") == [
        (1, typed["day"], typed["at"], b"\0\xff"),
        (2, "never", "soon", None),
    ]


@pytest.mark.parametrize("batches", [True, False])
@pytest.mark.parametrize(
    "write",
    [
        "type: sql.upsert, table: t, match: id",
        "type: sql.execute, statement: 'INSERT INTO t VALUES (:i, :a)', parameters: {i: id, a: at}",
    ],
)
async def test_a_column_without_a_zone_keeps_the_instant(db, write, batches):
    await db.run("DROP TABLE t")
    await db.run("CREATE TABLE t (id int PRIMARY KEY, at timestamp(6))")
    times = ["03-01T01:00:00.25+02:00", "02-28T19:30:00.25-03:30", "02-28T23:00:00.25Z"]
    given = [{"id": n, "at": f"2026-{at}"} for n, at in enumerate(times)]
    assert (await db.load(write, given, batches=batches).outcome()).error == ""
    stored = [datetime.fromisoformat(str(at)) for (at,) in await db.run("SELECT at FROM t")]
    expected = datetime(2026, 2, 28, 23, 0, 0, 250_000, UTC)
    assert [at.replace(tzinfo=at.tzinfo or UTC) for at in stored] == [expected] * 3


@pytest.mark.parametrize("value", ["1,5", "abc"])
async def test_a_column_that_does_not_widen_names_the_fix(db, value):
    given = [{"id": 1, "n": 1}, {"id": 2, "n": value}]
    outcome = await db.load("type: sql.upsert, table: t, match: id, create: true", given).outcome()
    assert "change the type of n in the database" in outcome.error


@only("postgres")
async def test_a_time_does_not_lose_its_offset(db):
    await db.run("ALTER TABLE t ADD v time")
    given = [{"id": 1, "v": "10:00:00+00:00"}, {"id": 2, "v": "10:00:00-02:00"}]
    outcome = await db.load("type: sql.insert, table: t", given).outcome()
    assert "'10:00:00-02:00' would lose its offset" in outcome.error


@pytest.mark.parametrize("count", [3, 12_000])
async def test_a_created_table_has_the_types_of_a_schema(db, tmp_path, count):
    await db.run("DROP TABLE t")
    (tmp_path / "a").write_bytes(item_file("csv", count, bad=count - 2).replace(b"sku", b"SKU"))
    load = Load(
        """steps:
        - {id: get, type: file.read, connection: in, path: a, format: csv, schema: item}
        - {id: put, type: sql.insert, connection: db, table: t, create: true}""",
        {"in": ("file", f"{{root: {tmp_path}}}"), "db": ("sql", db.settings)},
        files={"schemas/item.yaml": ITEM},
    )
    ((*_, error),) = (await load.outcome()).dead_letters
    assert error.startswith(f"a:{count}: price: expected")
    stored = await db.run("SELECT count(*), min(sku), max(price) FROM t")
    assert stored == [(count - 1, "00000", count - 0.5)]
    types = await column_types(db)
    assert types["price"].lower().startswith(("numeric", "decimal"))
    assert "sqlite" in db.settings or types["day"] == "date"
