"""Queries with long results, against real databases, through the worker's runner."""

import asyncio
import json

import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from molecule.component.contract import CallContext
from molecule.connector_base.sql.statement import Statement
from molecule.connectors.sql import query as module
from molecule.connectors.sql.bulk.postgresql import reads as postgresql_reads
from molecule.connectors.sql.bulk.reading import read_all
from molecule.data.lists.list_builder import ListBuilder
from molecule.model.document import Batch, DocumentRef
from molecule.model.errors import StepError
from molecule.support.call_timeouts import RollingTimeouts
from tests.components import postgresql_server
from tests.connectors import mariadb_server
from tests.connectors.sql import test_sql_batches, test_sql_values_postgresql
from tests.connectors.sql.test_sql_values_postgresql import FORMS, SAME
from tests.connectors.sql_steps import opened, query
from tests.fakes.loads import Load, same_with_and_without_batches

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

database, server = test_sql_batches.database, test_sql_values_postgresql.server

DIGITS = " UNION ALL ".join(f"SELECT {n} AS n" for n in range(23))
NUMBERS = f"SELECT a.n * 529 + b.n * 23 + c.n AS id FROM ({DIGITS}) a, ({DIGITS}) b, ({DIGITS}) c"
COUNT = 23**3


def steps(statement, **fields):
    step = {"id": "read", "type": "sql.query", "connection": "db", "statement": statement}
    return f"steps: [{json.dumps(step | fields)}]"


async def streamed(client, sql, timeout_s=60, **values):
    """Return the rows and the declared types of a query that takes the streaming path."""
    statement, stored = Statement.of("", client.dialect.syntax).rewritten(sql), []

    def store(rows):
        stored.append(rows)
        return Batch(DocumentRef("d", 1), rows.count, 100)

    deadline = asyncio.get_running_loop().time() + timeout_s
    call = CallContext("k", timeout_s, deadline, lambda: None, rolling_timeouts=RollingTimeouts())
    output, _ = await read_all(client, statement, values, call, builder=ListBuilder(store))
    if not stored:
        return list(output), []
    kept = stored[-len(output) :]
    types = [column.declared for column in kept[0].columns.values()]
    return [row for rows in kept for row in rows.values()], types


@pytest_asyncio.fixture(loop_scope="module", scope="module")
async def client(server):
    async with opened(server.settings()) as made:
        yield made


async def test_a_long_result_is_complete_and_needs_no_rows_max(database):
    load = Load(steps(f"{NUMBERS} ORDER BY id;"), {"db": ("sql", database[0])})
    assert (await load.outcome()).values == [{"id": n} for n in range(COUNT)]
    assert load.used_batches


async def test_a_configured_rows_max_still_applies(database):
    settings = database[0][:-1] + ", rows_max: 3000}"
    outcome = await same_with_and_without_batches(steps(NUMBERS), {"db": ("sql", settings)})
    assert "more than 3000 rows" in outcome.error


async def test_lookups_are_streamed_only_when_a_result_is_long(database, monkeypatch):
    streams = []

    async def counted(client, statement, values, *arguments, **options):
        streams.append(values["n"])
        return await read_all(client, statement, values, *arguments, **options)

    monkeypatch.setattr(module, "read_all", counted)
    monkeypatch.setattr(module, "_LOOKUP_S_MAX", 600)
    process = steps(
        f"SELECT id FROM ({NUMBERS}) t WHERE id < :n ORDER BY id", parameters={"n": "n"}
    )
    inputs = [{"n": n} for n in (1, 2, 0, 2500, 3, 4)]
    outcome = await same_with_and_without_batches(process, {"db": ("sql", database[0])}, *inputs)
    assert len(outcome.values) == 2510
    assert streams == [1, 2500, 3]


@pytest.mark.parametrize("statement", ["DELETE FROM missing", "SELECT missing"])
async def test_a_rejected_statement_fails(database, statement):
    outcome = await same_with_and_without_batches(steps(statement), {"db": ("sql", database[0])})
    assert outcome.state == "FAILED"


async def test_every_postgresql_type_has_its_json_form(client):
    for type_, literal, value in FORMS:
        cell = f"CASE WHEN n > 1 THEN '{literal}'::{type_} END"
        sql = f"SELECT {cell} AS v FROM generate_series(1, 1100) n"
        rows, _ = await streamed(client, sql)
        expected = [{"v": None}] + [{"v": literal if value is SAME else value}] * 1099
        assert repr(rows) == repr(expected), type_


@pytest.mark.parametrize(
    ("type_", "texts"),
    [
        ("text", ["", "\\N", '"\\N"', '","', "a\tb\nc\r\b\f", "\\", "é😀", "null", "'; --", "$1"]),
        ("text", ["\v", "\\v", '"']),
        ("text", ["\x01\x1f\x7f", "\\\n"]),
        ("bigint", ["0", "-999999999999999", "9007199254740993"]),
        ("text", ["\ufeffa", "", '"b"', "NULL", " c "]),
        ("timestamp", ["-infinity", "2026-03-01"]),
        ("boolean", ["t", "f"]),
        ("numeric", ["0.00000000", "1e30", "-1e-30"]),
        ("float8", ["-0", "2", "0.1", "5e-324", "NaN"]),
        ("real", ["16777216", "1e-45", "1.17549435e-38"]),
        ("timestamptz", ["2026-03-01 10:00:00.5+02", "2026-03-01Z", "0001-01-01 00:00:00.12345Z"]),
        ("timestamptz", ["12000-03-01 10:00:00.12345Z", "12000-03-01Z", "2026-03-01Z"]),
        ("timestamp", ["0044-03-15 10:00:00.5 BC", "infinity", "2026-03-01"]),
        ("jsonb", ["null", '{"$bytes": "a\\n\\"", "n": 1.0}']),
    ],
)
@pytest.mark.parametrize("arrow_from", [0, 10**9])
async def test_copied_values_equal_fetched_ones(client, type_, texts, arrow_from, monkeypatch):
    monkeypatch.setattr(postgresql_reads, "_ARROW_BYTES_MIN", arrow_from)
    values = {f"p{at}": text for at, text in enumerate([*texts, None])}
    rows = ", ".join(f"(CAST(:{name} AS text))" for name in values)
    sql = f"SELECT t::{type_} AS v, 2 AS w, t::{type_} AS v FROM (VALUES {rows}) r(t) -- the end"
    assert repr((await streamed(client, sql, **values))[0]) == repr(
        await query(client, sql, **values)
    )


@pytest.mark.parametrize("length", [200_000, 1_200_000])
async def test_long_lines_may_cross_the_blocks_of_a_page(client, length):
    sql = f"SELECT repeat('x', n % 2 * {length}) AS v FROM generate_series(1, 6) n"
    assert [len(row["v"]) for row in (await streamed(client, sql))[0]] == [length, 0] * 3


async def test_session_settings_keep_their_meaning_and_lose_no_digits(server):
    sql = "SELECT t, t::text AS local FROM CAST('2026-03-01 10:00' AS timestamptz) t"
    await server.run(
        "ALTER ROLE tester SET timezone = 'Asia/Tokyo'",
        "ALTER ROLE tester SET extra_float_digits = 0",
    )
    try:
        async with opened(server.settings()) as client:
            assert (await streamed(client, sql))[0] == [
                {"t": "2026-03-01T01:00:00+00:00", "local": "2026-03-01 10:00:00+09"}
            ]
            assert (await streamed(client, "SELECT 0.1::float8 + 0.2 AS f"))[0] == [
                {"f": 0.1 + 0.2}
            ]
    finally:
        await server.run("ALTER ROLE tester RESET ALL")


@pytest.mark.parametrize("last", ["text", "interval"])
async def test_types_are_declared_through_a_pooler(server, last):
    types = ["numeric(10,2)", "character varying(7)", "timestamp with time zone", last]
    columns = ", ".join(f"NULL::{type_} AS c{at}" for at, type_ in enumerate(types))
    async with postgresql_server.pooler(server) as pooler, opened(pooler.settings()) as client:
        for _ in range(2):
            sql = f"SELECT {columns} FROM generate_series(1, CAST(:n AS int))"
            rows, declared = await streamed(client, sql, n=20_000)
            assert (len(rows), declared) == (20_000, types)


async def test_a_statement_that_is_no_select_is_streamed(client):
    assert (await streamed(client, "SHOW transaction_read_only"))[0] == [
        {"transaction_read_only": "on"}
    ]


async def test_a_stalled_postgresql_query_is_stopped(client, server):
    with pytest.raises(StepError, match="timed out"):
        await streamed(client, "SELECT pg_sleep(600)::text", timeout_s=0.5)
    active = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"

    async def has_stopped():
        return await server.run(active) == [[]] or None

    await poll_until(has_stopped, what="the query stops", within_s=30)


async def test_mariadb_rereads_a_long_result_for_a_zoned_timestamp():
    async with mariadb_server.running() as maria, opened(mariadb_server.settings(maria)) as client:
        at = "CAST('2026-03-01' AS datetime) + INTERVAL id SECOND"
        sql = f"SELECT id FROM ({NUMBERS}) t WHERE {at} >= :since ORDER BY id"
        rows, _ = await streamed(client, sql, since="2026-03-01T02:00:00+01:00")
        assert rows == [{"id": n} for n in range(3600, COUNT)]
