"""Number parameters, amounts of money and repeated column names, on a real PostgreSQL server."""

import json

import pytest
import pytest_asyncio

from molecule.connectors.sql.dialects.postgresql import money
from molecule.model.effect import ErrorClass
from molecule.model.settings.limits import Limits
from tests.components import postgresql_server
from tests.connectors.sql_steps import execute, opened, query, refused, step
from tests.fakes.loads import Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

PAIR = {"a": 10, "b": 9}
RENAME = "several columns named `id`, and their values differ.* rename them with `AS`"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with postgresql_server.running() as running:
        yield running


@pytest_asyncio.fixture(loop_scope="module")
async def client(server):
    await server.run(
        "DROP TABLE IF EXISTS t, copied",
        "CREATE TABLE t (id int, code text, qty int, m money)",
        "INSERT INTO t VALUES (1, '10'), (2, 'x')",
        "CREATE TABLE copied (v text)",
    )
    async with opened(server.settings(pool=1)) as made:
        yield made


async def load(server, *steps):
    listed = [{"id": f"s{at}", "connection": "db", **one} for at, one in enumerate(steps)]
    listed = [{name: value for name, value in one.items() if value is not None} for one in listed]
    connections = {"db": ("sql", server.settings())}
    return await Load(f"steps: {json.dumps(listed)}", connections, limits=Limits()).outcome()


@pytest.mark.parametrize(
    ("selected", "values", "expected"),
    [
        ("greatest(:a, :b)", PAIR, 10),
        ("greatest(:a, :b)", {"a": 9, "b": 10.5}, "10.5"),
        ("greatest(:a, :b)", {"a": 9, "b": "10.50"}, "10.50"),
        (":a > :b", PAIR, True),
        (":a + :b", {"a": 1.5, "b": 2}, "3.5"),
        ("(SELECT max(CASE WHEN id = 1 THEN :a ELSE :b END) FROM t)", PAIR, 10),
        ("(SELECT v FROM (VALUES (:a), (:b)) AS x(v) ORDER BY v LIMIT 1)", PAIR, 9),
        ("'[10, 20]'::jsonb -> :a", {"a": 1}, 20),
        ("""'{"1": 5}'::jsonb -> CAST(:a AS text)""", {"a": 1}, 5),
        ("substring('abc' FROM :a)", {"a": 2}, "bc"),
        ("jsonb_build_object('q', :a)", {"a": 5}, {"q": 5}),
        (":a", {"a": True}, True),
        (":a", {"a": "5"}, "5"),
        (":a || :b", PAIR, "109"),
        (":a || :b", {"a": 10, "b": "07"}, "1007"),
        ("'no. ' || :a", {"a": 1.5}, "no. 1.5"),
        ("lpad(:a, :b, '0')", {"a": 7, "b": 3}, "007"),
        ("coalesce(:a, 'none')", {"a": 7}, "7"),
        ("coalesce(:a, :b)", {"a": 7, "b": "none"}, "7"),
        ("(SELECT id FROM t WHERE code = :a)", {"a": 10}, 1),
        ("(SELECT greatest(:a, :b) FROM t WHERE code = :c)", {**PAIR, "c": 10}, 10),
        ("(SELECT greatest(:a, :b) FROM t WHERE code = :a)", PAIR, 10),
        ("(SELECT greatest(:a, :b) FROM t WHERE code IN (:a, :b))", {"a": 10, "b": "9"}, "10"),
        ("(SELECT id FROM t WHERE code = :a OR id = :a)", {"a": 2}, 2),
        ("(SELECT :a > :b FROM t WHERE :a IS NULL OR code = :a)", PAIR, True),
    ],
)
async def test_a_number_is_text_only_where_it_must_be(client, selected, values, expected):
    for _ in range(3):  # The later calls use a prepared statement.
        assert repr(await query(client, f"SELECT {selected} AS v", **values)) == repr(
            [{"v": expected}]
        )


async def test_a_prepared_statement_follows_the_types_of_its_values(client, server):
    pairs = [("10", "9", "9"), (10, 9, 10), (9, "x", "x"), (9, "10", "10"), (None, 1.5, "1.5")]
    for a, b, greatest in [one for one in pairs * 2 for _ in range(2)]:
        assert await query(client, "SELECT greatest(:a, :b) AS v", a=a, b=b) == [{"v": greatest}]
        await execute(client, "UPDATE t SET code = greatest(:a, :b)", a=a, b=b)
        assert await server.run("SELECT DISTINCT code FROM t") == [[(str(greatest),)]]


async def test_typing_some_numbers_does_not_let_a_column_round_another(client, server):
    update = "UPDATE t SET qty = greatest(:a, :b), id = :id WHERE code = :c"
    async with refused("id: 1.5 is not an integer"):
        await execute(client, update, **PAIR, c=10, id=1.5)
    for _ in range(3):
        assert await execute(client, update, **PAIR, c=10, id=3) == 1
    assert await server.run("SELECT id, qty FROM t WHERE code = '10'") == [[(3, 10)]]


@pytest.mark.parametrize("count", [1, 300])
@pytest.mark.parametrize("kind", ["query", "lookup", "execute"])
@pytest.mark.parametrize("a", ["10", "10.50"])
async def test_the_numbers_of_a_query_stay_numbers(client, server, count, kind, a):
    read = f"SELECT {a} a, {a} - 1 b, n FROM generate_series(1, {count}) n"
    statement = "SELECT greatest(:a, :b) AS v WHERE :n > 0"
    if kind == "execute":
        statement = f"INSERT INTO copied {statement}"
    parameters = {name: name for name in "abn"}
    steps = [{"type": f"sql.{kind}", "statement": statement, "parameters": parameters}]
    if kind != "execute":
        steps.append({"type": "sql.insert", "table": "copied", "values": {"v": "v"}})
    assert not (await load(server, {"type": "sql.query", "statement": read}, *steps)).error
    assert await server.run("SELECT v, count(*) FROM copied GROUP BY v") == [[(a, count)]]


@pytest.mark.parametrize("kind", ["lookup", "execute"])
@pytest.mark.parametrize("where", ["", "WHERE lower(:a) <> 'none'", "WHERE 'z' NOT LIKE :a"])
async def test_no_document_changes_the_types_of_another(client, server, kind, where):
    odd = [("x", 9, "x"), ("10", "9", "9"), (10, "y", "y"), (10, "9", "10"), (10, 8, "10")]
    given = [(10, 9, "10")] * 20 + odd * 2
    statement = f"SELECT greatest(:a, :b)::text AS v {where}"
    if kind == "execute":
        statement = f"INSERT INTO copied {statement}"
    listed = json.dumps([{"a": a, "b": b} for a, b, _ in given])
    steps = [
        {"type": "sql.query", "statement": f"SELECT CAST('{listed}' AS json) AS list"},
        {"type": "split", "path": "list", "connection": None},
        {"type": f"sql.{kind}", "statement": statement, "parameters": {"a": "a", "b": "b"}},
    ]
    if kind == "lookup":
        steps.append({"type": "sql.insert", "table": "copied", "values": {"v": "v"}})
    assert not (await load(server, *steps)).error
    assert await server.run("SELECT v FROM copied") == [[(v,) for *_, v in given]]


@pytest.mark.parametrize("condition", ["code = :k", "code LIKE :k"])
@pytest.mark.parametrize("keys", [[9, 10, 11, 10], [9, 10, "y", "10"]])
async def test_numbers_are_looked_up_in_a_text_column(client, condition, keys):
    settings = {"each": "keys", "parameters": {"k": "$"}}
    statement = f"SELECT id FROM t WHERE {condition}"
    for _ in range(2):
        found = await step(client, "lookup", {"keys": keys}, statement=statement, **settings)
        assert found == [[None, {"id": 1}, None, {"id": 1}]]


async def test_the_advice_for_a_list_keeps_a_negation(client):
    async with refused(r"`<> ALL\(:n\)` in place of `NOT IN`"):
        await query(client, "SELECT id FROM t WHERE code NOT IN (:n)", n=["x"])
    assert await query(client, "SELECT id FROM t WHERE code <> ALL(:n)", n=["x"]) == [{"id": 1}]


WRITES = [
    {"type": "sql.insert", "table": "t"},
    {"type": "sql.upsert", "table": "t", "match": "id"},
    {
        "type": "sql.execute",
        "statement": "INSERT INTO t (id, m) VALUES (:id, :m)",
        "parameters": {"id": "id", "m": "m"},
    },
]


@pytest.mark.parametrize("write", WRITES, ids=lambda one: one["type"])
@pytest.mark.parametrize("count", [1, 40])
async def test_money_takes_only_plain_numbers_and_its_own_form(client, server, write, count):
    for given, stored in (("'12,50'", None), ("'12.50'", "12.50"), ("(-1250)::money", "-1250.00")):
        await server.run("TRUNCATE t")
        read = f"SELECT id, {given} AS m FROM generate_series(1, {count}) id"
        outcome = await load(server, {"type": "sql.query", "statement": read}, write)
        assert ("'12,50' is not a number" in (outcome.error or "")) == (stored is None)
        rows = [(stored,)] * count if stored else []
        assert await server.run("SELECT m::numeric::text FROM t") == [rows]


@pytest.mark.parametrize("text", ["0,99", "1,250", "$12,50", "1.250,50", "12 50", "(5)"])
async def test_other_text_is_no_amount(client, text):
    async with refused("is not a number"):
        await step(client, "insert", {"m": text}, table="t")
    async with refused("is not a number"):
        await query(client, "SELECT CAST(:m AS money[])", m=[text])


@pytest.mark.parametrize(
    ("samples", "value", "text"),
    [
        (("11.111,00 €", "-11.111,00 €"), "12.50", "12,50"),
        (("11.111,00 €", "-11.111,00 €"), 1e16, "10000000000000000"),
        (("11.111,00 €", "-11.111,00 €"), "-1.250,50 €", "-1.250,50 €"),
        (("$11.111", "-$11.111"), "12.0", "12"),
    ],
)
async def test_an_amount_is_spelled_for_the_locale(samples, value, text):
    assert money.format_of(*samples).text("m", value) == text


async def test_columns_of_one_name_must_be_equal(client):
    join = "SELECT a.id, b.id FROM t a LEFT JOIN t b ON a.id = b.id"
    for _ in range(3):
        assert await query(client, f"{join} ORDER BY 1") == [{"id": 1}, {"id": 2}]
        async with refused(RENAME, ErrorClass.PERMANENT):
            await query(client, f"{join} AND b.id = 1")
    async with refused(RENAME, ErrorClass.PERMANENT):
        await step(
            client, "lookup", {"n": 1}, statement="SELECT 2 id, :n id", parameters={"n": "n"}
        )


@pytest.mark.parametrize(
    ("count", "other"), [(3, "1"), (3, "ARRAY[1]"), (4_000, "repeat('x', 400)")]
)
async def test_a_stream_compares_columns_of_one_name(client, server, count, other):
    """The cases use `COPY`, a cursor, and `COPY` with pages that are long enough for Arrow."""
    write = {"type": "sql.insert", "table": "copied", "values": {"v": "id"}}
    for second, is_refused in ((f"nullif(n, {count - 1})", True), ("n", False)):
        read = f"SELECT n id, {other} other, {second} id FROM generate_series(1, {count}) n"
        outcome = await load(server, {"type": "sql.query", "statement": read}, write)
        assert ("rename them with `AS`" in (outcome.error or "")) == is_refused
    assert await server.run("SELECT count(DISTINCT v) FROM copied") == [[(count,)]]


async def test_a_word_fails_only_its_own_sum(client, server):
    listed = json.dumps([{"a": a} for a in (*range(20), "x", 1.5)])
    statement = "INSERT INTO copied SELECT :a + :b"
    execute = {"statement": statement, "parameters": {"a": "a", "b": "1"}}
    outcome = await load(
        server,
        {"type": "sql.query", "statement": f"SELECT CAST('{listed}' AS json) AS list"},
        {"type": "split", "path": "list", "connection": None},
        {"type": "sql.execute", "on_error": "dead_letter", **execute},
    )
    assert len(outcome.dead_letters) == 1
    assert await server.run("SELECT v FROM copied") == [[(str(v),) for v in (*range(1, 21), 2.5)]]
