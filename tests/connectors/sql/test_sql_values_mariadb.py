"""Types, parameters, grants and failover on a real MariaDB or MySQL server."""

import pytest
import pytest_asyncio

from molecule.connectors.sql.dialects.mysql import dialect as mysql
from molecule.model.effect import ErrorClass
from molecule.model.types.exact_number import ExactNumber
from tests.components.trigger_fakes import Cluster, Context, Idle
from tests.connectors import mariadb_server
from tests.connectors.consuming import a_trigger
from tests.connectors.mariadb_server import IS_MYSQL
from tests.connectors.sql_steps import execute, opened, query, refused, step
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

LONG = "12345678901234567890123.123456789"
POINT = bytes.fromhex("000000000101000000000000000000f03f0000000000000040")
FORMS = [
    # The type, an SQL expression, and the value that a query returns.
    ("bigint unsigned", str(2**64 - 1), 2**64 - 1),
    ("decimal(40,9)", LONG, LONG),
    ("float", "0.1", 0.1),
    ("float", "12345.67", 12345.67),
    ("double", "1e300", 1e300),
    ("boolean", "true", 1),
    ("bit(64)", str(2**64 - 1), 2**64 - 1),
    ("year", "2026", 2026),
    ("date", "'2026-03-01'", "2026-03-01"),
    ("time(3)", "'-838:59:58.5'", "-838:59:58.500"),
    ("datetime(6)", "'2026-03-01 10:00:00.000001'", "2026-03-01T10:00:00.000001"),
    ("timestamp NULL", "'2026-03-01 10:00:00'", "2026-03-01T10:00:00+00:00"),
    ("enum('a','b')", "'b'", "b"),
    ("set('a','b')", "'b,a'", "a,b"),
    ("binary(2)", "x'00ff'", b"\x00\xff"),
    ("longblob", "x'00ff'", b"\x00\xff"),
    ("longtext", "'Zoë'", "Zoë"),
    ("point", "POINT(1, 2)", POINT),
    ("json", f"'[{2**64 - 1}]'", [2**64 - 1] if IS_MYSQL else f"[{2**64 - 1}]"),
]
if IS_MYSQL:
    FORMS.append(("vector(3)", "STRING_TO_VECTOR('[0.1, -2, 0]')", [0.1, -2.0, 0.0]))
else:
    FORMS += [
        ("date", "'0000-00-00'", "0000-00-00"),
        ("datetime", "'0000-00-00'", "0000-00-00 00:00:00"),
        ("timestamp NULL", "'0000-00-00'", "0000-00-00 00:00:00"),
        ("inet6", "'2001:db8::1'", "2001:db8::1"),
    ]


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with mariadb_server.running() as running:
        await mariadb_server.query(running.port, "CREATE DATABASE sales")
        yield running


@pytest.fixture
def run(server):
    return lambda *statements: mariadb_server.query(server.port, *statements)


@pytest_asyncio.fixture(loop_scope="module")
async def client(server, run):
    await run("DROP TABLE IF EXISTS t, sales.t, molecule_effects, molecule_answers")
    async with opened(mariadb_server.settings(server)) as made:
        yield made


@pytest_asyncio.fixture(loop_scope="module")
async def limited(server, client):
    async with opened(mariadb_server.settings(server).replace("tester@", "app@")) as made:
        yield made


async def test_every_type_has_its_json_form_and_can_be_written_back(client, run):
    columns = ", ".join(f"c{at} {form[0]}" for at, form in enumerate(FORMS))
    await run(
        "SET time_zone = '+00:00'",
        f"CREATE TABLE t (id int, {columns})",
        f"INSERT INTO t VALUES (0, {', '.join(form[1] for form in FORMS)})",
    )
    (row,) = await query(client, "SELECT * FROM t")
    assert repr(list(row.values())[1:]) == repr([form[2] for form in FORMS])
    await step(client, "insert", {**row, "id": 1}, table="t")
    mapped = {name: name for name in row}
    await step(client, "upsert", {**row, "id": 2}, table="t", match="id", values=mapped)
    (stored,) = await run("SELECT * FROM t")
    assert [each[1:] for each in stored] == [stored[0][1:]] * 3


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("SELECT * FROM t ORDER BY id DESC; -- all", [None, 1.000001, 16777215, 12345.67]),
        ("SELECT v FROM t WHERE id < 4 ORDER BY id % 3", [1.000001, 12345.67, 16777215]),
        ("SELECT v FROM t ORDER BY v DESC LIMIT 1, 2", [12345.67, 1.000001]),
        ("SELECT max(v) AS v, count(*), ':a%' FROM t", [16777215]),
        ("WITH w AS (SELECT * FROM t WHERE id = 1) SELECT v FROM w", [12345.67]),
        (
            "SELECT v FROM t WHERE id = 1 UNION SELECT v FROM t WHERE id = 3 ORDER BY 1",
            [1.000001, 12345.67],
        ),
        ("SELECT v FROM t WHERE id > 4", []),
        ("SELECT DISTINCT v FROM t WHERE id = 1", [12345.67]),
        ("SELECT id, -- the key\n v -- the value\n FROM t WHERE id = 1", [12345.67]),
        ("SELECT a.*, b.v w FROM t a JOIN t b ON b.id = a.id + 3", [12345.67]),
        ("SELECT a.*, t.v `v` FROM (SELECT 1 id) a JOIN t USING (id)", [12345.67]),
        ("SELECT CASE WHEN id = 1 THEN v END AS v FROM t WHERE id = 1", [12345.67]),
        ("SELECT v, count(*) FROM t WHERE id = 1 GROUP BY v", [12345.67]),
    ],
)
async def test_a_float_keeps_all_its_digits(client, run, statement, expected):
    await run(
        "CREATE TABLE t (id int PRIMARY KEY, v float)",
        "INSERT INTO t VALUES (1, 12345.67), (2, 16777215), (3, 1.000001), (4, NULL)",
    )
    assert [row["v"] for row in await query(client, statement)] == expected
    assert await query(client, "SELECT 0.123456789e0 AS v") == [{"v": 0.123456789}]


async def test_a_function_returns_all_digits_of_a_float(client, run):
    await run("CREATE FUNCTION price() RETURNS float DETERMINISTIC RETURN 12345.67")
    assert list(await step(client, "call", {}, routine="price")) == [{"price": 12345.67}]


async def test_numbers_stay_exact(client, run):
    await run("CREATE TABLE t (v decimal(40,9), facts json)")
    await step(client, "insert", {"v": ExactNumber(LONG), "facts": [2**64 - 1]}, table="t")
    assert await execute(client, "UPDATE t SET v = v + :p WHERE v = :v", p=0.1, v=ExactNumber(LONG))
    found = await query(client, "SELECT v, CAST(facts AS char) AS facts FROM t")
    assert found == [{"v": LONG.replace(".1", ".2"), "facts": f"[{2**64 - 1}]"}]
    await run("ALTER TABLE t MODIFY v decimal(41,10)")
    await step(client, "insert", {"v": "0.1234567891"}, table="t")
    assert await query(client, "SELECT min(v) AS v FROM t") == [{"v": "0.1234567891"}]


async def test_a_timestamp_parameter_keeps_its_zone(client, run):
    await run("CREATE TABLE t (id int, at datetime(3), note text)", "INSERT INTO t (id) VALUES (0)")
    await execute(
        client,
        "UPDATE t SET at = :at, note = :note",
        at="2026-03-01T11:00:00.250Z",
        note="2026-03-01T11:00:00+02:00",
    )
    row = {"id": 0, "at": "2026-03-01T11:00:00.250000", "note": "2026-03-01T11:00:00+02:00"}
    since = "2026-03-01T12:00:00+02:00"
    assert await query(client, "SELECT * FROM t WHERE at > :since", since=since) == [row]
    assert await execute(client, "DELETE FROM t WHERE at < :since", since=since) == 0
    async with refused("'NA'"):
        await execute(client, "DELETE FROM t WHERE id = :id", id="NA")
    search = "SELECT * FROM t WHERE id + 1 = :text OR note <> :text"
    assert await query(client, search, text="NA") == [row]
    async with refused("only PostgreSQL accepts a list"):
        await query(client, "SELECT * FROM t WHERE id IN (:ids)", ids=[0])
    assert await query(client, "SELECT * FROM t") == [row]


async def test_an_upsert_finds_its_row_although_the_column_has_whole_seconds(client, run):
    await run("CREATE TABLE t (at datetime)")
    for _ in range(2):
        await step(
            client,
            "upsert",
            {"at": "2026-03-01T11:00:00.750Z"},
            table="t",
            match="at",
            rounding="allow",
        )
    assert await query(client, "SELECT at FROM t") == [{"at": "2026-03-01T11:00:00"}]


async def test_a_table_may_be_in_another_database(client, run):
    await run("CREATE TABLE t (other int)", "CREATE TABLE sales.t (id int PRIMARY KEY)")
    assert await step(client, "insert", {"id": 1}, table="sales.t", returning="id") == [{"id": 1}]
    await step(client, "upsert", {"id": 2}, table="sales.t", match="id")
    await step(client, "delete", {"id": 1}, table="sales.t", match="id")
    cluster = Cluster()
    trigger = a_trigger("sql.watch", connection="c", table="sales.t", key="id")
    with pytest.raises(Idle):
        await trigger.run(Context(cluster, client, rounds=2))
    assert cluster.values() == [{"id": 2}]
    assert await run("SELECT * FROM sales.t") == [[]]


async def test_returning_on_mysql_needs_a_key_that_finds_the_row(client, run, monkeypatch):
    monkeypatch.setattr(mysql.Mysql, "insert_row", staticmethod(mysql._insert_and_select))
    await run("CREATE TABLE t (v int)", "INSERT INTO t VALUES (1)")
    async with refused("by its primary key; add one to t", ErrorClass.PERMANENT):
        await step(client, "insert", {"v": 2}, table="t", returning="v")
    await run("ALTER TABLE t ADD id int AUTO_INCREMENT, ADD KEY (id)")
    found = await step(client, "insert", {"id": None, "v": 3}, table="t", returning=["id", "v"])
    assert found == [{"id": 2, "v": 3}]


async def test_a_write_to_a_read_only_server_is_retried_on_a_new_connection(limited, run):
    session = "SELECT CONNECTION_ID() AS id"
    await run("CREATE TABLE t (id int)", "SET GLOBAL read_only = ON")
    try:
        assert "the server is read-only" in await limited.test()
        before = await query(limited, session)
        async with refused("the database is read-only", ErrorClass.TRANSIENT_DEFINITE):
            await step(limited, "insert", {"id": 1}, table="t")
    finally:
        await run("SET GLOBAL read_only = OFF")
    assert await query(limited, session) != before
    assert await limited.test() == "SELECT 1 succeeded"


async def test_a_missing_grant_names_the_table_and_its_definition(limited, run):
    await run("CREATE TABLE t (id int)")
    async with refused(
        "denied.*`CREATE TABLE IF NOT EXISTS molecule_effects", ErrorClass.PERMANENT
    ):
        await step(limited, "insert", {"id": 1}, table="t", exactly_once=True)


@pytest.mark.parametrize("count", [2, 300])
@pytest.mark.parametrize(
    "write",
    [
        "sql.insert, table: t",
        "sql.execute, statement: 'INSERT INTO t VALUES (:day, :c)', parameters: {day: day, c: c}",
    ],
)
@pytest.mark.parametrize(
    ("bad", "problem"),
    [
        ("03-04-26", "day: the date '03-04-26' can be read in two ways"),
        ("260304", "day: '260304' is not a timestamp or date in ISO 8601"),
    ],
)
async def test_an_ambiguous_date_is_refused_but_no_text(
    client, server, run, *, write, count, bad, problem
):
    await run("CREATE TABLE t (day date, c text)")
    rows = [{"day": day, "c": "03-04-26"} for day in ["2026-04-03"] * count + [bad]]
    write = f"{{id: w, connection: db, on_error: dead_letter, type: {write}}}"
    steps = f"steps: [{{id: s, type: split, path: rows}}, {write}]"
    load = Load(steps, {"db": ("sql", mariadb_server.settings(server))}, {"rows": rows})
    ((_, _, error),) = (await load.outcome()).dead_letters
    assert problem in error
    assert await query(client, "SELECT * FROM t") == rows[:-1]
