"""Parquet and Excel files keep the types of their source, and never lose a digit."""

from io import BytesIO

import pyarrow.parquet as pq
import pytest

from molecule.data.rows.row_batches import Rows
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions
from molecule.formats.writing import Table, write_batches
from molecule.model.errors import StepError

pytestmark = pytest.mark.slow
UUID = "00000000-0000-4000-8000-00000000000a"


def written(format_, declared, cells, layout=None):
    batches = [Rows.of_values([{"n": 1, "x": cell}], {"x": declared}) for cell in cells]
    pieces, table = [], Table(len(cells), lambda: batches)
    write_batches(table, format_, pieces.append, charset="", layout=read_layout(format_, layout))
    return b"".join(pieces)


def records(format_, content):
    return list(read([content], ReadOptions(format_, layout=read_layout(format_, None))))


@pytest.mark.parametrize(
    ("declared", "cells", "stored"),
    [
        ("numeric(10,2)", ["9.00", "-0.10"], "decimal128(10, 2)"),
        ("numeric(2,2)", ["0.25"], "decimal128(2, 2)"),
        ("numeric(10,2)", [], "decimal128(10, 2)"),
        ("numeric(3,2)", ["9.00", "100.00"], "decimal128(38, 2)"),
        ("numeric(60,10)", ["1" * 50 + ".0123456789"], "decimal256(60, 10)"),
        ("numeric", ["1", str(2**128 + 1)], "decimal256(76, 0)"),
        ("numeric", ["1", "9" * 77], "string"),
        ("numeric", ["1", "NaN"], "string"),
        ("smallint", [1, 2**63 - 1], "int64"),
        ("date", ["0001-01-01", "9999-12-31"], "date32[day]"),
        ("date", ["2026-03-01", "infinity"], "string"),
        ("time", ["10:00:00.250000"], "time64[us]"),
        ("time(9)", ["10:00:00.123456789"], "time64[ns]"),
        ("timetz", ["10:00:00+02:00"], "string"),
        ("timestamp(9)", ["2026-03-01T10:00:00.123456789"], "timestamp[ns]"),
        ("timestamp(7)", ["9999-12-31T23:59:59.9999999"], "string"),
        ("timestamp(3) with time zone", ["2026-03-01T10:00:00+00:00"], "timestamp[us, tz=UTC]"),
        ("timestamptz(9)", ["2026-03-01T10:00:00.000000001+00:00"], "timestamp[ns, tz=UTC]"),
        ("bytea", ["/9g=", ""], "binary"),
        ("uuid", [UUID], "extension<arrow.uuid>"),
        ("jsonb", ["text", 1, {"a": [None]}], "extension<arrow.json>"),
    ],
)
def test_parquet_keeps_a_type_or_widens_it(declared, cells, stored):
    cells = [None, *cells]
    content = written("parquet", declared, cells)
    assert str(pq.ParquetFile(BytesIO(content)).schema_arrow.field("x").type) == stored
    found = records("parquet", content)
    assert [record.value["x"] for record in found] == cells
    assert written("parquet", found[0].types["x"], cells) == content


@pytest.mark.parametrize(
    ("kind", "given", "stored"),
    [
        ("BOOLEAN", "yes", True),
        ("DOUBLE", "1.5", 1.5),
        ("DATE", "2026-3-1", "2026-03-01"),
        ("TIME", "9:05:00", "09:05:00"),
        ("TIMESTAMPTZ", "2026-03-01 10:00:00Z", "2026-03-01T10:00:00+00:00"),
        ("UUID", UUID.upper(), UUID),
        ("VARCHAR", 7, "7"),
    ],
)
def test_a_layout_type_takes_other_spellings(kind, given, stored):
    content = written("parquet", "", [given], {"columns": {"x": kind}})
    assert records("parquet", content)[0].value["x"] == stored


def test_a_decimal_never_overflows_its_layout_type():
    with pytest.raises(StepError, match="column x"):
        written("parquet", "", [str(2**128 + 1)], {"columns": {"x": "DECIMAL(38,0)"}})


@pytest.mark.parametrize(
    ("declared", "given", "value", "type_"),
    [
        ("numeric(10,2)", "9.50", 9.5, None),
        ("numeric", "1234567890.1234567", "1234567890.1234567", None),
        ("bigint", 2**63 - 1, str(2**63 - 1), None),
        ("date", "2026-03-01", "2026-03-01", "date"),
        ("date", "1815-06-18", "1815-06-18", None),
        ("timestamp", "2026-03-01T10:00:00", "2026-03-01T10:00:00", "timestamp"),
        ("timestamp(9)", "2026-03-01T10:00:00.000000001", "2026-03-01T10:00:00.000000001", None),
    ],
)
def test_excel_gets_a_typed_cell_or_else_text(declared, given, value, type_):
    (record,) = records("excel", written("excel", declared, [given]))
    assert (record.value["x"], record.types.get("x")) == (value, type_)
