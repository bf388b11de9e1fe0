"""The defaults of each language version decide what reaches PostgreSQL, on every write path."""

import hashlib
import hmac

import pytest
import pytest_asyncio

from tests.components import postgresql_server
from tests.fakes.loads import SECRETS, Load

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

PARAMETERS = "parameters: {id: id, v: v}"
INSERT, UPSERT = "sql.insert, table: t", "sql.upsert, table: t, match: id"
EXECUTE = f"sql.execute, statement: 'INSERT INTO t VALUES (:id, :v)', {PARAMETERS}"
TABLE_WRITES = [
    *((write, count) for write in (INSERT, UPSERT) for count in (1, 4, 1_100)),
    (f"{INSERT}, returning: id", 1),
    (f"{UPSERT}, values: '[$]'", 3),
]
WRITES = [
    *TABLE_WRITES,
    (EXECUTE, 1),
    (EXECUTE, 4),
    (EXECUTE, 1_100),
    (f"sql.call, routine: put, {PARAMETERS}", 1),
]
ZONED = "2026-03-01T10:00:00+02:00"


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def server():
    async with postgresql_server.running() as running:
        await running.run(
            "CREATE PROCEDURE put(id int, v timestamp) LANGUAGE plpgsql "
            "AS 'BEGIN INSERT INTO t VALUES (id, v); END'"
        )
        yield running


async def written(server, language, step, type_, values):
    """Return the stored values, the execution's error and its warnings."""
    await server.run("DROP TABLE IF EXISTS t", f"CREATE TABLE t (id int PRIMARY KEY, v {type_})")
    steps = f"steps: [{{id: s, type: split, path: rows}}, {{id: w, connection: db, type: {step}}}]"
    rows = [{"id": number, "v": value} for number, value in enumerate(values)]
    load = Load(steps, {"db": ("sql", server.settings())}, {"rows": rows}, language=language)
    outcome = await load.outcome()
    (stored,) = await server.run("SELECT v::text FROM t ORDER BY id")
    return [value for (value,) in stored], outcome.error, load.warnings


@pytest.mark.parametrize(("step", "count"), TABLE_WRITES)
async def test_only_version_1_rounds(server, step, count):
    exact = ["1.50"] * (count - 1)
    stored, error, warnings = await written(server, 1, step, "numeric(10,2)", [*exact, "11.8881"])
    assert (stored, error) == ([*exact, "11.89"], "")
    assert "column v of type numeric(10,2) rounded" in warnings
    stored, error, _ = await written(server, 2, step, "numeric(10,2)", [*exact, "11.8881"])
    assert (stored, "would be rounded" in error) == (exact, True)


@pytest.mark.parametrize(
    ("type_", "value", "expected"),
    [
        ("date", ZONED, "2026-03-01"),
        ("timestamp(0)", "2026-03-01T10:15:30.123456", "2026-03-01 10:15:30"),
        ("real", 0.123456789, "0.12345679"),
        ("varchar(3)", "abc ", "abc"),
    ],
)
async def test_version_1_lets_other_types_round(server, type_, value, expected):
    stored, _, warnings = await written(server, 1, UPSERT, type_, [value])
    assert (stored, "`rounding`" in warnings) == ([expected], True)


@pytest.mark.parametrize(
    ("type_", "value", "problem"),
    [("varchar(3)", "abcd", "is too long"), ("numeric(3,1)", "100", "would overflow")],
)
async def test_version_1_refuses_a_value_that_rounding_cannot_fit(server, type_, value, problem):
    stored, error, _ = await written(server, 1, UPSERT, type_, [value])
    assert (stored, problem in error) == ([], True)


@pytest.mark.parametrize(("step", "count"), WRITES)
async def test_only_version_1_drops_an_offset(server, step, count):
    stored, _, warnings = await written(server, 1, step, "timestamp", [ZONED] * count)
    assert (stored, "v lost its offset" in warnings) == (["2026-03-01 10:00:00"] * count, True)
    result = await written(server, 2, step, "timestamp", [ZONED] * count)
    assert result == (["2026-03-01 08:00:00"] * count, "", "")


@pytest.mark.parametrize(("step", "count"), WRITES)
async def test_only_version_1_lets_the_database_order_a_date(server, step, count):
    clear = ["2026-01-02"] * (count - 1)
    stored, _, warnings = await written(server, 1, step, "date", [*clear, "03/04/2026"])
    assert (stored, "two ways" in warnings) == ([*clear, "2026-03-04"], True)
    stored, error, _ = await written(server, 2, step, "date", [*clear, "03/04/2026"])
    assert (stored, "`ambiguous_dates: allow`" in error) == (clear, True)


@pytest.mark.parametrize(
    ("step", "type_", "value"),
    [
        (INSERT, "timestamptz", "3.4.2026 10:00"),
        (INSERT, "date", "12-25-26"),
        (INSERT, "date[]", ["03/04/2026"]),
        (INSERT, "daterange", "[2026-01-01,03/04/2026)"),
        ("sql.delete, table: t, match: v", "date", "03/04/2026"),
        *(
            (
                f"{read}, statement: 'SELECT 1 FROM t WHERE v = :v', parameters: {{v: v}}",
                "date",
                "3/4/26",
            )
            for read in ("sql.query", "sql.lookup")
        ),
    ],
)
async def test_version_2_refuses_other_ambiguous_dates(server, step, type_, value):
    stored, error, _ = await written(server, 2, step, type_, [value])
    assert (stored, "can be read in two ways" in error) == ([], True)


@pytest.mark.parametrize("language", [1, 2])
@pytest.mark.parametrize(
    ("setting", "type_", "value", "expected"),
    [
        ("", "date", "04/13/2026", "2026-04-13"),
        ("", "date", "04/04/2026", "2026-04-04"),
        ("", "timestamp", "3 Apr 2026 10:11:12", "2026-04-03 10:11:12"),
        ("", "text", "03/04/2026", "03/04/2026"),
        ("ambiguous_dates: allow", "date", "03/04/2026", "2026-03-04"),
        ("time_offsets: drop", "timestamp", ZONED, "2026-03-01 10:00:00"),
        ("rounding: allow", "numeric(3,1)", "1.26", "1.3"),
    ],
)
async def test_clear_values_and_explicit_choices_cause_no_warning(
    server, *, language, setting, type_, value, expected
):
    result = await written(server, language, f"{INSERT}, {setting}", type_, [value])
    assert result == ([expected], "", "")


async def test_version_1_reads_a_limited_statement_with_a_cursor(server):
    read = "{id: r, type: sql.query, connection: db, statement: SELECT 7 AS n LIMIT 5, cursor: n}"
    load = Load(f"steps: [{read}]", {"db": ("sql", server.settings())}, language=1)
    assert (await load.outcome()).values == [{"n": 7}]
    assert "remove LIMIT" in load.warnings


@pytest.mark.parametrize("count", [1, 1_100])
@pytest.mark.parametrize(
    ("language", "is_mapped", "content"),
    [(1, True, b"YWJj"), (1, False, b"abc"), (2, True, b"abc")],
)
async def test_version_1_hashes_and_signs_mapped_bytes_as_text(
    server, count, language, is_mapped, content
):
    select = f"SELECT 'abc'::bytea AS b FROM generate_series(1, {count})"
    steps = [
        f'{{id: r, type: sql.query, connection: db, statement: "{select}"}}',
        *["{id: m, type: map, to: {b: b}}"] * is_mapped,
        "{id: h, type: data.hash, from: b, output: {into: hash}}",
        "{id: s, type: data.sign, connection: key, from: b, encoding: hex, output: {into: mac}}",
    ]
    connections = {"db": ("sql", server.settings()), "key": ("data", "{credential: 'env:WORD'}")}
    load = Load(f"steps: [{', '.join(steps)}]", connections, language=language)
    mac = hmac.digest(SECRETS["env:WORD"].encode(), content, "sha256").hex()
    results = [(row["hash"], row["mac"]) for row in (await load.outcome()).values]
    assert results == [(hashlib.sha256(content).hexdigest(), mac)] * count
    warned = [one for one in load.node.timeline if "`mapped_binary`" in one.detail]
    assert len(warned) == (2 if content == b"YWJj" else 0)


@pytest.mark.parametrize(("step", "count"), [(INSERT, 1), (UPSERT, 1_100), (EXECUTE, 1)])
async def test_version_1_does_not_swap_the_dates_of_a_day_first_column(server, step, count):
    clear = ["2027-03-02"] * count
    values = ["01.03.2027", *clear, "25.03.2027"]
    assert (await written(server, 1, f"{step}, on_error: drop", "date", values))[0] == clear


async def test_version_1_keeps_month_first_dates_beside_a_bad_one(server):
    values = ["01/03/2027", "25/03/2027", "03/25/2027"]
    stored, _, _ = await written(server, 1, f"{UPSERT}, on_error: drop", "date", values)
    assert stored == ["2027-01-03", "2027-03-25"]


async def test_version_1_keeps_day_first_dates_on_a_day_first_server(server):
    await server.run("ALTER SYSTEM SET DateStyle = 'ISO, DMY'", "SELECT pg_reload_conf()")
    try:
        stored, _, _ = await written(server, 1, UPSERT, "date", ["01.03.2027", "25.03.2027"])
    finally:
        await server.run("ALTER SYSTEM RESET DateStyle", "SELECT pg_reload_conf()")
    assert stored == ["2027-03-01", "2027-03-25"]


@pytest.mark.parametrize(("language", "expected"), [(1, [(1, None)]), (2, [])])
async def test_only_version_1_writes_rows_that_lack_a_mapped_column(server, language, expected):
    await server.run("DROP TABLE IF EXISTS t", "CREATE TABLE t (id int PRIMARY KEY, v int)")
    read = "{id: r, type: sql.query, connection: db, statement: 'SELECT 1 AS id, 9 AS price'}"
    write = f"{{id: w, connection: db, type: {UPSERT}, values: {{id: id, v: cost}}}}"
    load = Load(f"steps: [{read}, {write}]", {"db": ("sql", server.settings())}, language=language)
    assert "`price`" in (await load.outcome()).error + load.warnings
    assert list(map(tuple, (await server.run("SELECT * FROM t"))[0])) == expected
