"""Values on SQLite, and on Oracle and SQL Server with fake drivers."""

import array
import datetime as dt
import sqlite3
import uuid
from contextlib import closing
from decimal import Decimal

import pytest

from molecule.connectors.sql.dialects.document_values import to_document_value
from molecule.connectors.sql.dialects.oracle import values as oracle_values
from molecule.connectors.sql.dialects.sqlserver import values as sqlserver_values
from molecule.connectors.sql.polling.watched_rows import ChangeTableSource, WatermarkSource
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber
from tests.connectors.sql import test_sql_oracle, test_sql_sqlserver
from tests.connectors.sql_steps import execute, opened, query, refused, step

LONG = "12345678901234567890123.123456789"


@pytest.fixture
async def sqlite(tmp_path):
    with closing(sqlite3.connect(tmp_path / "db")) as database, database:
        database.execute(
            "CREATE TABLE t (id INTEGER, big BIGINT, share REAL, fee DECIMAL, note TEXT, "
            "raw BLOB, facts JSON, day DATE)"
        )
    async with opened(f'{{url: "sqlite:///{tmp_path}/db"}}') as client:
        yield client


async def test_sqlite_values_can_be_written_back(sqlite):
    row = {"id": 1, "big": 2**63 - 1, "share": "-Infinity", "fee": 19.99, "raw": b"\xff"}
    row["day"] = "2026-03-01"
    exact = {"note": ExactNumber(LONG), "facts": [ExactNumber(LONG)]}
    assert await step(sqlite, "insert", row | exact, table="main.t", returning="id") == [{"id": 1}]
    (found,) = await query(sqlite, "SELECT * FROM t WHERE note = :note", note=ExactNumber(LONG))
    assert found == row | {"note": LONG, "facts": f"[{LONG}]"}
    await step(sqlite, "upsert", found | {"id": 2}, table="main.t", match="id", values="$")
    await step(sqlite, "delete", {"id": 1}, table="main.t", match="id")
    assert await query(sqlite, "SELECT * FROM t") == [found | {"id": 2}]
    await execute(sqlite, "UPDATE t SET note = :note", note=2**64 - 1)
    assert await query(sqlite, "SELECT note FROM t") == [{"note": str(2**64 - 1)}]


@pytest.mark.parametrize("row", [{"fee": LONG}, {"fee": ExactNumber(LONG)}, {"big": 2**64 - 1}])
async def test_sqlite_refuses_a_number_that_it_would_round(sqlite, row):
    async with refused("SQLite would round.*use a TEXT column"):
        await step(sqlite, "insert", row, table="t")


async def test_a_row_with_a_large_integer_has_the_identity_that_earlier_releases_stored(sqlite):
    await step(sqlite, "insert", {"id": 1, "big": 2**60}, table="t")
    source = WatermarkSource(sqlite, "t", "big", "id", margin_ms=0, from_end=False, rows_max=9)
    (row,), _ = await source.poll(0)
    assert (row.value["big"], row.name) == (2**60, b'["1152921504606846976",1]')
    (change,), _ = await ChangeTableSource(
        sqlite, "t", "id", None, rows_max=9, per_batch=False
    ).poll(0)
    assert b'"big":"1152921504606846976"' in change.name


def test_driver_values_have_json_forms():
    import oracledb

    assert to_document_value([uuid.UUID(int=1), memoryview(b"a"), 10**30]) == [
        "00000000-0000-0000-0000-000000000001",
        b"a",
        ExactNumber(str(10**30)),
    ]
    assert oracle_values.document_value(array.array("d", [1.5])) == [1.5]
    facts = oracle_values.document_value({"a": [Decimal(LONG), Decimal(2)]})
    assert [(type(each), str(each)) for each in facts["a"]] == [(ExactNumber, LONG), (int, "2")]
    length = -dt.timedelta(days=1, hours=2, microseconds=500)
    assert oracle_values.document_value(length) == "P-1DT-2H-0.0005S"
    assert (
        oracle_values.column_value("a", "P-1DT-2H-0.0005S", "interval day(2) to second(6)")
        == length
    )
    assert oracle_values.document_value(oracledb.IntervalYM(1, 2)) == "P1Y2M"
    assert oracle_values.column_value("a", "P1Y2M", "interval year(2) to month") == "+1-2"
    with pytest.raises(StepError, match="type object, which has no JSON form"):
        to_document_value(object())


def test_oracle_and_sql_server_keep_fractions_and_refuse_to_truncate():
    instant = "2026-03-01T10:00:00.123456789+02:00"
    assert (
        oracle_values.column_value("a", instant, "timestamp(9)") == "2026-03-01T08:00:00.123456789"
    )
    assert sqlserver_values.column_value("a", instant, "datetime(3)") == "2026-03-01T08:00:00.123"
    assert oracle_values.column_value("a", ExactNumber(LONG), "number") == Decimal(LONG)
    with pytest.raises(StepError, match="too long"):
        sqlserver_values.argument_value("a", "ABCDEF", "nvarchar(3)")


@pytest.mark.parametrize(
    ("fake", "columns", "table"),
    [
        (
            test_sql_oracle,
            [
                {"NAME": "ID", "KIND": "NUMBER", "SCALE": 0},
                {"NAME": "AT", "KIND": "TIMESTAMP(7)", "SCALE": 7},
            ],
            '"SALES"."T"',
        ),
        (
            test_sql_sqlserver,
            [{"name": "id", "kind": "int"}, {"name": "at", "kind": "datetime2(7)"}],
            "[sales].[t]",
        ),
    ],
)
async def test_a_watermark_keeps_digits_that_the_driver_drops(monkeypatch, fake, columns, table):
    exact = "2026-03-01T08:00:00.1234567"

    def answer(statement, values):
        if "all_tab_columns" in statement or "sys.columns" in statement:
            return columns
        if "molecule_watermark" in statement:
            return [{"id": 1, "at": dt.datetime.fromisoformat(exact), "molecule_watermark": exact}]
        return fake.answers(statement, values)

    client, database = await fake.a_database(monkeypatch, answer)
    source = WatermarkSource(client, "sales.t", "at", "id", margin_ms=0, from_end=False, rows_max=1)
    rows, _ = await source.poll(0)
    await client.close()
    assert [row.value for row in rows] == [{"id": 1, "at": exact[:-1]}]
    assert source.position_after(rows)["after"] == [exact, 1]
    assert f"FROM {table}" in database.sent_with_prefix("SELECT")[-1]
    assert exact in database.values[-1].values()


@pytest.mark.parametrize("obeys", [True, False])
async def test_sql_server_writes_rows_although_row_counts_are_off(monkeypatch, obeys):
    is_counting = False

    def answer(statement, values):
        nonlocal is_counting
        is_counting |= obeys and statement.endswith("SET NOCOUNT OFF")
        if statement.startswith("SELECT count(*)"):
            return [{"count_1": 0}]
        result = test_sql_sqlserver.answers(statement, values)
        return -1 if isinstance(result, int) and not is_counting else result

    client, database = await test_sql_sqlserver.a_database(monkeypatch, answer)
    upsert = {"table": "late", "match": "flight"}
    await step(client, "upsert", {"flight": "A"}, **upsert)
    if obeys:
        await step(client, "upsert", {"flight": "B"}, **upsert, exactly_once=True)
    else:
        async with refused("NOCOUNT is on", ErrorClass.TRANSIENT_DEFINITE):
            await step(client, "upsert", {"flight": "B"}, **upsert, exactly_once=True)
        assert database.sent[-1] == "rollback"
    await client.close()
    assert len(database.sent_with_prefix("INSERT INTO [late]")) == 1 + obeys
