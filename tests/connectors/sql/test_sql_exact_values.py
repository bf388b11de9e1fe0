"""No write path lets PostgreSQL round or misread a value, unless the step allows it."""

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


async def written(server, step, type_, values):
    """Return the stored values, the execution's error and its warnings."""
    await server.run("DROP TABLE IF EXISTS t", f"CREATE TABLE t (id int PRIMARY KEY, v {type_})")
    steps = f"steps: [{{id: s, type: split, path: rows}}, {{id: w, connection: db, type: {step}}}]"
    rows = [{"id": number, "v": value} for number, value in enumerate(values)]
    load = Load(steps, {"db": ("sql", server.settings())}, {"rows": rows})
    outcome = await load.outcome()
    (stored,) = await server.run("SELECT v::text FROM t ORDER BY id")
    return [value for (value,) in stored], outcome.error, load.warnings


@pytest.mark.parametrize(("step", "count"), TABLE_WRITES)
async def test_a_value_is_rounded_only_if_the_step_allows_it(server, step, count):
    exact = ["1.50"] * (count - 1)
    result = await written(server, f"{step}, rounding: allow", "numeric(10,2)", [*exact, "11.8881"])
    assert result == ([*exact, "11.89"], "", "")
    stored, error, _ = await written(server, step, "numeric(10,2)", [*exact, "11.8881"])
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
async def test_other_types_round_only_if_the_step_allows_it(server, type_, value, expected):
    stored, error, _ = await written(server, UPSERT, type_, [value])
    assert (
        stored,
        f"a column of type {type_}" in error.replace("character varying", "varchar"),
    ) == ([], True)
    result = await written(server, f"{UPSERT}, rounding: allow", type_, [value])
    assert result == ([expected], "", "")


@pytest.mark.parametrize(("step", "count"), WRITES)
async def test_a_time_with_an_offset_is_stored_in_utc(server, step, count):
    result = await written(server, step, "timestamp", [ZONED] * count)
    assert result == (["2026-03-01 08:00:00"] * count, "", "")


@pytest.mark.parametrize(("step", "count"), WRITES)
async def test_the_database_orders_a_date_only_if_the_step_allows_it(server, step, count):
    clear = ["2026-01-02"] * (count - 1)
    result = await written(
        server, f"{step}, ambiguous_dates: allow", "date", [*clear, "03/04/2026"]
    )
    assert result == ([*clear, "2026-03-04"], "", "")
    stored, error, _ = await written(server, step, "date", [*clear, "03/04/2026"])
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
async def test_other_ambiguous_dates_are_refused(server, step, type_, value):
    stored, error, _ = await written(server, step, type_, [value])
    assert (stored, "can be read in two ways" in error) == ([], True)


@pytest.mark.parametrize(("step", "count"), [(UPSERT, 1), (INSERT, 1_100), (EXECUTE, 4)])
@pytest.mark.parametrize("setting", ["", "ambiguous_dates: allow"])
async def test_a_zone_is_never_guessed(server, step, count, setting):
    values = [*[ZONED] * (count - 1), "2026-03-04 10:00 GMT+2"]
    stored, error, _ = await written(server, f"{step}, {setting}", "timestamptz", values)
    assert (len(stored), "`$parse_date`" in error) == (count - 1, True)


@pytest.mark.parametrize(
    ("type_", "value", "fix"),
    [
        ("timestamptz", "Wed Mar 04 2026 10:00:00 GMT+0100", "$parse_date"),
        ("timestamptz", "2026-03-04 10:00 IST", "$parse_date"),
        ("timestamptz", 1772600000, "$fromMillis"),
        ("timestamp", "2026-03-04 10:00 EST", "$parse_date"),
        ("timestamp", "2026-03-04 10:00 Europe/Berlin", "$parse_date"),
        ("date", "260304", "$parse_date"),
        ("date", "04-MAR-26", "$parse_date"),
        ("date", "today", "$parse_date"),
        ("date[]", "{2026-03-04,today}", "$parse_date"),
        ("daterange", "[today,)", "$parse_date"),
        ("time", "now", "$parse_date"),
        ("timetz", "10:00 GMT+2", "$parse_date"),
    ],
)
async def test_text_that_the_database_would_guess_is_refused(server, type_, value, fix):
    stored, error, _ = await written(server, INSERT, type_, [value, value])
    assert (stored, fix in error) == ([], True)


@pytest.mark.parametrize(
    ("setting", "type_", "value", "expected"),
    [
        ("", "date", "04/13/2026", "2026-04-13"),
        ("", "date", "04/04/2026", "2026-04-04"),
        ("", "timestamp", "3 Apr 2026 10:11:12", "2026-04-03 10:11:12"),
        ("", "date", "20260304", "2026-03-04"),
        ("", "date", "05-MAR-2026", "2026-03-05"),
        ("", "date", "2026-03-04+01:00", "2026-03-04"),
        ("", "date", "0044-03-15 BC", "0044-03-15 BC"),
        ("", "timestamp", "-infinity", "-infinity"),
        ("", "time", "8:15 PM", "20:15:00"),
        ("", "date[]", "{2026-03-04,NULL}", "{2026-03-04,NULL}"),
        ("", "daterange", "empty", "empty"),
        ("ambiguous_dates: allow", "date", "04-MAR-26", "2026-03-04"),
        ("", "text", "03/04/2026", "03/04/2026"),
        ("ambiguous_dates: allow", "date", "03/04/2026", "2026-03-04"),
        ("rounding: allow", "numeric(3,1)", "1.26", "1.3"),
    ],
)
async def test_clear_values_and_explicit_choices_cause_no_warning(
    server, setting, type_, value, expected
):
    result = await written(server, f"{INSERT}, {setting}", type_, [value])
    assert result == ([expected], "", "")


@pytest.mark.parametrize(
    ("type_", "expected"),
    [("int[]", None), ("daterange", None), ("mood", None), ("blank", ""), ("bytea", "\\x")],
)
async def test_an_empty_string_is_null_if_the_type_has_no_such_value(server, type_, expected):
    await server.run(
        "DROP TYPE IF EXISTS mood, blank CASCADE",
        "CREATE TYPE mood AS ENUM ('good')",
        "CREATE TYPE blank AS ENUM ('')",
    )
    assert await written(server, INSERT, type_, ["", ""]) == ([expected] * 2, "", "")


@pytest.mark.parametrize("count", [1, 1_100])
@pytest.mark.parametrize("is_mapped", [True, False])
async def test_copied_bytes_are_hashed_and_signed_as_bytes(server, count, is_mapped):
    select = f"SELECT 'abc'::bytea AS b FROM generate_series(1, {count})"
    steps = [
        f'{{id: r, type: sql.query, connection: db, statement: "{select}"}}',
        *["{id: m, type: map, to: {b: b}}"] * is_mapped,
        "{id: h, type: data.hash, from: b, output: {into: hash}}",
        "{id: s, type: data.sign, connection: key, from: b, encoding: hex, output: {into: mac}}",
    ]
    connections = {"db": ("sql", server.settings()), "key": ("data", "{credential: 'env:WORD'}")}
    load = Load(f"steps: [{', '.join(steps)}]", connections)
    mac = hmac.digest(SECRETS["env:WORD"].encode(), b"abc", "sha256").hex()
    results = [(row["hash"], row["mac"]) for row in (await load.outcome()).values]
    assert results == [(hashlib.sha256(b"abc").hexdigest(), mac)] * count


async def test_an_allowed_date_is_read_in_the_servers_order(server):
    await server.run("ALTER SYSTEM SET DateStyle = 'ISO, DMY'", "SELECT pg_reload_conf()")
    try:
        stored, _, _ = await written(
            server, f"{UPSERT}, ambiguous_dates: allow", "date", ["01.03.2027", "25.03.2027"]
        )
    finally:
        await server.run("ALTER SYSTEM RESET DateStyle", "SELECT pg_reload_conf()")
    assert stored == ["2027-03-01", "2027-03-25"]


@pytest.mark.parametrize(("missing", "expected"), [("allow", [(1, None)]), ("fail", [])])
async def test_rows_that_lack_a_mapped_column_are_written_only_by_choice(server, missing, expected):
    await server.run("DROP TABLE IF EXISTS t", "CREATE TABLE t (id int PRIMARY KEY, v int)")
    read = "{id: r, type: sql.query, connection: db, statement: 'SELECT 1 AS id, 9 AS price'}"
    write = f"{{id: w, connection: db, type: {UPSERT}, values: {{id: id, v: cost}}}}"
    process = f"options: {{missing_fields: {missing}}}\nsteps: [{read}, {write}]"
    load = Load(process, {"db": ("sql", server.settings())})
    assert ("`price`" in (await load.outcome()).error) is (missing == "fail")
    assert list(map(tuple, (await server.run("SELECT * FROM t"))[0])) == expected
