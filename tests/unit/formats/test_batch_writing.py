"""A file that is written batch by batch has the content of one that is written at once."""

import io
import math
import re
import zipfile
from decimal import Decimal
from functools import partial

import pytest

from molecule.data.rows.row_batches import Rows
from molecule.formats.excel import writing as excel_writing
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions
from molecule.formats.writers import parquet
from molecule.formats.writing import Table, write, write_batches
from molecule.model.errors import StepError


def in_batches(values, format_, settings=None, *, charset="utf-8", output=None):
    batches = [Rows.of_values(values[start : start + 2]) for start in range(0, len(values), 2)]
    table, pieces = Table(len(values), partial(iter, batches)), []
    layout = read_layout(format_, settings)
    write_batches(table, format_, output or pieces.append, charset=charset, layout=layout)
    return b"".join(pieces)


def values_of(content, format_):
    options = ReadOptions(format_, layout=read_layout(format_, None))
    return [record.value for record in read([content], options)]


@pytest.mark.parametrize("count", [0, 1, 5])
@pytest.mark.parametrize("charset", ["utf-8", "utf-16", "cp850"])
@pytest.mark.parametrize(
    ("format_", "settings"),
    [
        ("json", None),
        ("json_lines", None),
        ("csv", None),
        ("xml", {"record": "p:a/b/c", "namespaces": {"p": "urn:p"}}),
        (
            "fixed_width",
            {
                "columns": [{"name": "n", "width": 3}, {"name": "text", "width": 9}],
                "widths": "characters",
            },
        ),
    ],
)
def test_text_formats_have_the_same_bytes(format_, settings, charset, count):
    values = [{"n": n} | ({"text": f"</é{n}>"} if n > 2 else {}) for n in range(count)]
    expected = write(values, format_, charset=charset, layout=read_layout(format_, settings))
    assert in_batches(values, format_, settings, charset=charset) == expected


def test_parquet_types_are_inferred_from_all_batches(monkeypatch):
    columns = {
        "number": [1, 2, 0.1, None, 2**53 - 1],
        "late": [None, None, None, None, 7],
        "text": ['a"\\\n\x00', "null", "", None, "😀"],
        "bytes": [b"\x00\xff", None, b"", b"a", None],
        "flag": [True, False, None, None, True],
        "large": [1, 2, 2**63 - 1, -(2**63) + 1, None],
        "nested": ["a", "b", {"a": [1]}, 3, None],
    }
    values = [dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)]
    content = in_batches(values, "parquet")
    encoded = ["AP8=", None, "", "YQ==", None]
    expected = [value | {"bytes": cell} for value, cell in zip(values, encoded, strict=True)]
    for row in expected:
        row["number"] = row["number"] and f"{Decimal(str(row['number'])):.18f}"
    assert values_of(content, "parquet") == expected
    assert write(values, "parquet", layout=read_layout("parquet", None)) == content
    monkeypatch.setattr(parquet, "_GROUP_ROWS_MAX", 3)
    assert values_of(in_batches(values, "parquet"), "parquet") == expected


def test_parquet_keeps_infinite_numbers():
    layout = read_layout("parquet", None)
    files = {write([{"x": x}, {"x": 0.5}], "parquet", layout=layout) for x in (math.inf, None)}
    assert len(files) == 2


@pytest.mark.parametrize(
    ("kind", "good", "bad"),
    [
        ("DECIMAL(9,2)", "1.50", "1.505"),
        ("DECIMAL(9,2)", "1.500", "1e2"),
        ("DECIMAL(9,2)", "1.50", '1","2'),
        ("DECIMAL(9,2)", 1.5, 0.125),
        ("DECIMAL(3,2)", "1.50", "10.5"),
        ("DECIMAL(3,2)", "1.50", "10.50"),
        ("DECIMAL(3,2)", "1.50", "."),
        ("DECIMAL(3,2)", "1.50", ""),
        ("BIGINT", "1", "1.5"),
        ("BIGINT", 1, "null"),
        ("INTEGER", 1, 2**31),
        ("DATE", "2026-03-01", "01/03/26"),
        ("DATE", "2026-03-01", "26-03-01"),
        ("TIMESTAMP", "2026-03-01T10:00:00", "2026-13-01T10:00:00"),
    ],
)
def test_parquet_refuses_a_value_that_does_not_fit_in_a_later_batch(kind, good, bad):
    settings = {"columns": {"x": kind}}
    assert len(values_of(in_batches([{"x": good}] * 3, "parquet", settings), "parquet")) == 3
    with pytest.raises(StepError) as raised:
        in_batches([{"x": good}] * 3 + [{"x": bad}], "parquet", settings)
    assert raised.value.error_class.value == "data"


def test_parquet_refuses_names_that_differ_only_in_case():
    with pytest.raises(StepError, match="already exists"):
        in_batches([{"a": 1, "A": 2}], "parquet")


def test_an_error_of_the_output_is_raised_unchanged():
    def output(_):
        raise ConnectionResetError

    with pytest.raises(ConnectionResetError):
        in_batches([{"a": 1}], "parquet", output=output)


def test_a_streamed_excel_sheet_has_the_same_cells(monkeypatch):
    texts = ["=1+1", " <r>a&b</r>", "<r>a</r>", "_x0041_x0042_", "a\r\n\x01b"]
    days = ["1900-02-28", "1900-03-01", "2026-03-01", None, "9999-12-31"]
    values = [
        {"text": text, "day": day, "at": "2026-03-01T10:00:01.250", "n": n / 8, "ok": n > 2}
        | {f"c{column}": column for column in range(30)}
        for n, (text, day) in enumerate(zip(texts, days, strict=True))
    ]
    settings = {"kinds": {"day": "date", "at": "date_time"}, "sheet": "Orders"}
    ordinary = in_batches(values, "excel", settings)
    monkeypatch.setattr(excel_writing, "_CELLS_IN_MEMORY_MAX", 0)
    streamed = in_batches(values, "excel", settings)
    assert streamed != ordinary
    rows, expected = values_of(streamed, "excel"), values_of(ordinary, "excel")
    assert [row["text"] for row in rows] == texts
    assert [row | {"text": ""} for row in rows] == [row | {"text": ""} for row in expected]


@pytest.mark.parametrize("cells_max", [0, 1_000])
def test_both_excel_writers_keep_early_dates_and_long_numbers(monkeypatch, cells_max):
    monkeypatch.setattr(excel_writing, "_CELLS_IN_MEMORY_MAX", cells_max)
    times = ["1900-01-01T00:00:00", "1900-02-28T12:00:00", "1900-03-01T00:00:00"]
    values = [{"at": at, "id": 2**53 + 1, "x": 0.1 + 0.2} for at in times]
    content = in_batches(values, "excel", {"kinds": {"at": "date_time"}})
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        sheet = archive.read("xl/worksheets/sheet1.xml").decode()
    assert re.findall(r'<c r="A[234]"[^>]*><v>([^<]*)', sheet) == ["1", "59.5", "61"]
    assert re.findall(r'<c r="C[234]"><v>([^<]*)', sheet) == ["0.30000000000000004"] * 3
    rows = values_of(content, "excel")
    assert [(row["at"], row["id"]) for row in rows] == [(at, "9007199254740993") for at in times]


@pytest.mark.parametrize("format_", ["csv", "excel"])
def test_an_object_or_a_list_in_a_cell_is_json_text(format_):
    content = in_batches([{"a": {"z": 1, "b": "x"}, "b": [1, None]}], format_)
    assert values_of(content, format_) == [{"a": '{"z":1,"b":"x"}', "b": "[1,null]"}]


def test_excel_refuses_more_rows_than_a_sheet_has():
    with pytest.raises(StepError, match="`size` on `combine`"):
        in_batches([{"a": 1}] * 3, "excel", {"first_row": 1_048_575})


@pytest.mark.parametrize("format_", ["text", "csv", "excel", "parquet", "json", "json_lines"])
def test_a_finished_file_is_refused_with_the_format_that_writes_it(format_):
    with pytest.raises(StepError, match="set `format: bytes` to write it unchanged"):
        write(b"id\r\n1\r\n", format_, layout=read_layout(format_, None))
