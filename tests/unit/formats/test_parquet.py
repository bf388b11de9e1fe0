"""Parquet: numbers keep their precision, rows are streamed, and corruption is reported."""

import socket
import sys
from io import BytesIO
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

import duckdb
import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.parquet_database import ParquetDatabase
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, Record, UnreadableInput
from molecule.formats.writing import write
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError


def read_records(content: bytes, **more: Any) -> list[Any]:
    return list(
        read([content], ReadOptions("parquet", layout=read_layout("parquet", None), **more))
    )


def values(content: bytes) -> list[Any]:
    records = read_records(content)
    assert all(isinstance(one, Record) for one in records)
    return [one.value for one in records]


def written(rows: Any, **columns: str) -> bytes:
    layout = read_layout("parquet", {"columns": columns} if columns else None)
    return write(rows, "parquet", layout=layout)


def of_query(query: str) -> bytes:
    """A file as another program may write it."""
    with NamedTemporaryFile() as file, duckdb.connect() as database:
        database.execute("SET TimeZone = 'UTC'")
        database.execute(f"COPY ({query}) TO '{file.name}' (FORMAT parquet)")
        return Path(file.name).read_bytes()


def test_a_float_of_32_bits_has_its_shortest_digits() -> None:
    content = of_query("SELECT 0.1::FLOAT AS x, [0.3::FLOAT] AS l, 'nan'::FLOAT AS n")
    assert values(content) == [{"x": 0.1, "l": [0.3], "n": "NaN"}]


def test_written_rows_are_read_back() -> None:
    rows = [
        {"name": "Ann", "n": 1, "x": 0.5, "ok": True, "lines": [{"a": "ü"}, None]},
        {"name": "Bob", "n": None, "x": None, "ok": False, "lines": []},
    ]
    content = written(rows)
    assert values(content) == [rows[0] | {"x": "0.500000000000000000"}, rows[1]]
    assert written(rows) == content, "equal documents give equal bytes"


def test_types_of_columns_are_those_of_the_layout() -> None:
    types = {"amount": "DECIMAL(12,2)", "day": "DATE", "at": "TIMESTAMP", "id": "DECIMAL(38,0)"}
    row = {"amount": "12.50", "day": "2026-03-01", "at": "2026-03-01T10:00:00", "id": "1" * 38}
    with ParquetDatabase(BytesIO(written([row, {}], **types))) as memory:
        result = memory.execute("DESCRIBE FROM 'memory://file.parquet'").fetchall()
    assert [kind for _, kind, *_ in result] == [
        "DECIMAL(12,2)",
        "DATE",
        "TIMESTAMP",
        "DECIMAL(38,0)",
    ]
    assert values(written([row], **types)) == [row]
    assert values(written([], day="DATE")) == []


def test_instants_of_pandas_arrive_with_all_of_their_digits() -> None:
    content = of_query("""
        SELECT 1 AS n, unnest([
          '2026-03-01 10:00', '2026-03-01 10:00:00.25', '2026-03-01 10:00:00.123456789', NULL
        ]::TIMESTAMP_NS[]) AS "at it", '2026-03-01 10:00'::TIMESTAMP AS seen
    """)
    assert [one["at it"] for one in values(content)] == [
        "2026-03-01T10:00:00", "2026-03-01T10:00:00.250000", "2026-03-01T10:00:00.123456789", None,
    ]  # fmt: skip
    assert values(content)[0] | {"at it": None} == {
        "n": 1, "at it": None, "seen": "2026-03-01T10:00:00",
    }  # fmt: skip


def test_values_of_other_programs_arrive_whole() -> None:
    content = of_query("""
        SELECT 12345678901234567890.12::DECIMAL(38,2) AS d, 9007199254740993 AS n,
               DATE '2026-03-01' AS day, TIMESTAMPTZ '2026-03-01 10:00:00+02' AS at,
               'ab'::BLOB AS b, {'x': [1.5::DOUBLE]} AS s
    """)
    assert values(content) == [
        {
            "d": "12345678901234567890.12", "n": 9007199254740993, "day": "2026-03-01",
            "at": "2026-03-01T08:00:00+00:00", "b": "YWI=", "s": {"x": [1.5]},
        }
    ]  # fmt: skip


def test_a_float_that_is_not_finite_is_read_as_in_a_database_query() -> None:
    records = read_records(of_query("SELECT unnest([1, '-inf'::DOUBLE, 'nan'::DOUBLE]) AS x"))
    assert [one.value["x"] for one in records] == [1, "-Infinity", "NaN"]
    (long,) = read_records(of_query("SELECT repeat('x', 101) AS x"), record_bytes_max=100)
    assert long.reason == "the row is longer than the limit of 100 characters"


def test_many_rows_in_few_bytes_come_one_by_one() -> None:
    content = of_query("SELECT 'much of it' AS x FROM range(3_000_000)")
    assert len(content) < 100_000
    records = read([content], ReadOptions("parquet", layout=read_layout("parquet", None)))
    assert next(records).number == 0
    assert next(records).number == 1


def test_damage_is_told() -> None:
    content = written([{"a": 1}])
    for wrong in (b"", b"a;b\n", content[:-9], content[:20] + content[30:]):
        with pytest.raises(UnreadableInput, match="cannot read the Parquet file: ") as raised:
            read_records(wrong)
        assert "SELECT" not in str(raised.value)
    with pytest.raises(
        UnreadableInput, match="column x has type INTERVAL, which a document cannot"
    ):
        read_records(of_query("SELECT INTERVAL 1 MONTH AS x"))


def test_a_node_without_the_library_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "duckdb", None)
    with pytest.raises(StepError, match=r"with the `parquet` extra") as raised:
        values(written([{"a": 1}]))
    assert raised.value.error_code == "missing_library"


def test_the_database_has_no_access_to_files_or_urls(tmp_path: Path) -> None:
    (other := tmp_path / "other.txt").write_text("secret")
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        ParquetDatabase(BytesIO(b"given")) as memory,
    ):
        for path in (other, f"memory:///..{other}", f"https://127.0.0.1:{server.getsockname()[1]}"):
            with pytest.raises(duckdb.Error):
                memory.execute(f"SELECT * FROM read_text('{path}')").fetchall()
        with pytest.raises(duckdb.Error, match="lock"):
            memory.execute("SET enable_external_access = true")


@pytest.mark.parametrize(
    ("rows", "columns", "told"),
    [
        ([{"a": "12.345"}], {"a": "DECIMAL(9,2)"}, "columns.a: .* is not a valid DECIMAL"),
        ([{"a": "soon"}], {"a": "DATE"}, "format parquet: "),
        ([{"a": "01/03/26"}], {"a": "DATE"}, "columns.a: .*01/03/26.* the form YYYY-MM-DD"),
        ([{"a": " 26-03-01 10:00:00"}], {"a": "TIMESTAMP"}, "the form YYYY-MM-DD"),
        ([{"a": "1/3/26 10:00:00+01"}], {"a": "TIMESTAMPTZ"}, "the form YYYY-MM-DD"),
        ([7], {}, "requires each document to be an object"),
        ([{}], {}, "requires at least one column"),
    ],
)
def test_a_value_that_does_not_fit_its_column_type_is_a_data_error(
    rows: Any, columns: Any, told: str
) -> None:
    with pytest.raises(StepError, match=told) as raised:
        written(rows, **columns)
    assert raised.value.error_class is ErrorClass.DATA


def test_a_type_that_nobody_knows_or_that_would_be_rounded_is_refused() -> None:
    with pytest.raises(InvalidConfig, match=r"layout.columns.a: .* use DECIMAL\(38,0\)"):
        read_layout("parquet", {"columns": {"a": "HUGEINT"}})
    with pytest.raises(InvalidConfig, match=r"layout.columns.a: unknown type MONEY; .* decimal"):
        read_layout("parquet", {"columns": {"a": "MONEY"}})
