"""The notation of numbers and dates is decided for a whole file."""

import gzip
import io
import zipfile

import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, RecordBlock, UnreadableInput
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.writing import write
from molecule.support import scratch_files
from tests.unit.formats.test_excel import a_book

READERS = pytest.mark.parametrize("reader", ["csv", "schema", "excel", "fixed_width"])
_JSON_TYPES = {
    "decimal": {"type": "number"},
    "integer": {"type": "integer"},
    "date": {"type": "string", "format": "date"},
}
INVALID = "invalid"


def values_of(records):
    values = []
    for one in records:
        if isinstance(one, RecordBlock):
            values += one.value.values()
        else:
            values.append(INVALID if isinstance(one, BadRecord) else one.value)
    return values


def once(content, size=4_096):
    """Return chunks that cannot be read again."""
    return (content[at : at + size] for at in range(0, len(content), size))


def column(reader, kind, cells, *, in_blocks=False, **layout):
    """Read the cells as the column `v` of a file."""
    format_, schema = "csv" if reader == "schema" else reader, None
    content = "".join(f"x;{cell}\n" for cell in ["v", *cells]).replace("x", "k", 1).encode()
    if reader == "fixed_width":
        content = "".join(f"{cell:<24}\n" for cell in cells).encode()
        layout["columns"] = [{"name": "v", "width": 24, "kind": kind}]
    elif reader == "schema":
        schema = Schema({"type": "object", "properties": {"v": _JSON_TYPES[kind]}})
    elif kind:
        layout["kinds"] = {"v": kind}
    if reader == "excel":
        content = a_book(["k", "v"], *(["x", cell] for cell in cells))
    parsed = read_layout(format_, layout, schema)
    options = ReadOptions(format_, layout=parsed, schema=schema, in_blocks=in_blocks)
    return [one if one == INVALID else one["v"] for one in values_of(read(once(content), options))]


def test_a_german_stock_list_needs_only_its_kinds():
    content = b"sku;pieces;value\r\nA;25.000;1.250\r\nB;12;87,25\r\nC;3;2.400,75\r\n"
    layout = read_layout("csv", {"kinds": {"pieces": "integer", "value": "decimal"}})
    values = values_of(read(once(content), ReadOptions("csv", layout=layout)))
    assert [tuple(one.values()) for one in values] == [
        ("A", 25_000, 1_250), ("B", 12, 87.25), ("C", 3, 2_400.75),
    ]  # fmt: skip


@READERS
@pytest.mark.parametrize(
    ("kind", "cells", "expected"),
    [
        ("decimal", ["1.250", "1.250,50", "7"], [1250, 1250.5, 7]),
        ("decimal", ["1,250", "1,250.50", "1.250"], [1250, 1250.5, 1.25]),
        ("decimal", ["1.250", "0.125"], [1.25, 0.125]),
        ("decimal", ["1.250", "1.250.000"], [1250, 1_250_000]),
        ("decimal", ["1\u00a0250,5", "1'250,5", "(2,5)"], [1250.5, 1250.5, -2.5]),
        ("decimal", ["(19.99)", "19.99-", "\u221219.99"], [-19.99] * 3),
        ("decimal", ["1,23,456.7", "\uff11\uff0e\uff12"], [123_456.7, 1.2]),
        ("decimal", ["12.50", "1,5", "12 kg", "1.23.4"], [12.5, *[INVALID] * 3]),
        ("decimal", ["1.250 €", "-2,5\u00a0€"], [1250, -2.5]),
        ("decimal", ["$1,250.50", "-$2", "($3)"], [1250.5, -2, -3]),
        ("decimal", ["$1", "2 €", "3"], [INVALID, INVALID, 3]),
        ("integer", ["25.000", "1.250"], [25_000, 1_250]),
        ("date", ["03.04.2026", "23.11.2026"], ["2026-04-03", "2026-11-23"]),
        ("date", ["3/4/2026", "11/23/2026"], ["2026-03-04", "2026-11-23"]),
        ("date", ["23 Nov 2026", "November 23, 2026", "2026/11/23"], ["2026-11-23"] * 3),
        ("date", ["03/03/2026", "31/02/2026"], ["2026-03-03", INVALID]),
        ("date", ["2026-03-01", "03/04/2026", "1.3.26"], ["2026-03-01", INVALID, INVALID]),
    ],
)
def test_the_only_reading_is_used(reader, kind, cells, expected):
    assert column(reader, kind, cells) == expected


@pytest.mark.parametrize("reader", ["csv", "excel", "fixed_width"])
def test_a_date_can_have_a_time(reader):
    cells = ["11/23/2026 8:15 PM", "3/4/2026 12:05:07 am", "2026-03-04 9:05"]
    assert column(reader, "timestamp", cells) == [
        "2026-11-23T20:15:00", "2026-03-04T00:05:07", "2026-03-04T09:05:00",
    ]  # fmt: skip
    with pytest.raises(UnreadableInput, match="date_time_format to D/M/YYYY h:mm:ss A or M/D/"):
        column(reader, "timestamp", cells[1:2])


@READERS
@pytest.mark.parametrize(
    ("kind", "cells", "message", "setting", "first"),
    [
        (
            "decimal",
            ["1.250", "7"],
            "'1.250' .* 1.250 or 1250.*layout.decimal",
            {"decimal": ","},
            1250,
        ),
        ("decimal", ["1,250", "7"], "layout.decimal", {"decimal": ","}, 1.25),
        ("integer", ["25.000"], "layout.decimal", {"decimal": "."}, 25),
        ("decimal", ["1.250", "2.5", "3,5"], "both '2.5' .* and '3,5'", {"decimal": "."}, 1.25),
        (
            "date",
            ["03/04/2026"],
            "date_format to D/M/YYYY or M/D/YYYY",
            {"date_format": "D/M/YYYY"},
            "2026-04-03",
        ),
        (
            "date",
            ["13/04/2026", "04/13/2026"],
            "has both",
            {"date_format": "D/M/YYYY"},
            "2026-04-13",
        ),
        (
            "date",
            ["03/04/2026", "23.11.2026"],
            "no other value",
            {"date_format": "M/D/YYYY"},
            "2026-03-04",
        ),
        (
            "date",
            ["23.11.58"],
            "D.M.YY, and layout.first_year",
            {"date_format": "D.M.YY", "first_year": 1950},
            "1958-11-23",
        ),
    ],
)
def test_two_readings_need_a_setting(*, reader, kind, cells, message, setting, first):
    with pytest.raises(UnreadableInput, match=message):
        column(reader, kind, cells)
    assert column(reader, kind, cells, **setting)[0] == first


@pytest.mark.parametrize("reader", ["csv", "schema", "fixed_width"])
@pytest.mark.parametrize(("count", "in_blocks"), [(300, False), (300, True), (11_000, True)])
def test_late_evidence_decides_for_earlier_rows(reader, count, in_blocks, monkeypatch):
    monkeypatch.setattr(scratch_files, "_COPY_MEMORY_BYTES_MAX", 10_000)
    plain, few = ["7"] * count, ["7"] * 50
    numbers = column(reader, "decimal", [*plain, "1.250", *few, "2,5", *few], in_blocks=in_blocks)
    assert numbers == [7] * count + [1250] + [7] * 50 + [2.5] + [7] * 50
    dates = column(reader, "date", ["03/04/2026"] * count + ["04/23/2026"], in_blocks=in_blocks)
    assert dates == ["2026-03-04"] * count + ["2026-04-23"]


@pytest.mark.parametrize("compression", ["gzip", "zip"])
def test_a_compressed_file_is_examined_too(compression):
    content, packed = b"k;v\nx;1.250\n" + b"x;7\n" * 5_000 + b"x;2,5\n", io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("a.csv", content)
    packed = packed.getvalue() if compression == "zip" else gzip.compress(content)
    layout = read_layout("csv", {"kinds": {"v": "decimal"}})
    options = ReadOptions("csv", compression=compression, layout=layout, in_blocks=True)
    assert [one["v"] for one in values_of(read(once(packed, 20), options))] == [
        1250, *[7] * 5_000, 2.5,
    ]  # fmt: skip


@pytest.mark.parametrize("layout", [{}, {"kinds": {"v": "decimal"}}])
def test_a_caller_that_acts_on_each_record_gets_none_of_a_refused_file(layout):
    content = b"k;v\n" + b"x;7\n" * 3_000 + b"x;1.250\n"
    options = ReadOptions("csv", layout=read_layout("csv", layout), refuses_early=True)
    with pytest.raises(UnreadableInput, match=r"line 3002: '1\.250'"):
        next(read(once(content), options))


@pytest.mark.parametrize("reader", ["csv", "excel"])
@pytest.mark.parametrize("count", [0, 200])
def test_text_that_a_step_could_misread_needs_a_type(reader, count):
    def cells(*last, kind="", **layout):
        texts = [*["7"] * count, *last, *["7"] * 20]
        return column(reader, kind, texts, in_blocks=True, **layout)[count:-20]

    with pytest.raises(UnreadableInput, match=r"as 1\.250 and not as 1250; add \{v: decimal\}"):
        cells("1.250", "87,25")
    with pytest.raises(UnreadableInput, match=r'if that is right, set layout\.decimal to "\."'):
        cells("25.000")
    assert cells("25.000", decimal=".") == ["25.000"]
    assert cells("1.250", "87,25", kind="text") == ["1.250", "87,25"]
    assert cells("1.250", "12.5") == ["1.250", "12.5"]
    assert cells("1.250,50", "0.125", "10:00:00.250") == ["1.250,50", "0.125", "10:00:00.250"]


def test_commas_as_delimiters_stand_for_decimal_points_in_text():
    assert values_of(read([b"k,v\nx,1.250\n"], ReadOptions("csv"))) == [{"k": "x", "v": "1.250"}]
    content = b'k,v\nx,1.250\ny,"87,25"\n'
    with pytest.raises(UnreadableInput, match="has no type"):
        list(read([content], ReadOptions("csv")))
    sample = ReadOptions("csv", is_sample=True)
    assert len(list(read([content], sample))) == 2
    assert sample.report.warnings[0].startswith("a process would refuse this file")


def test_a_fixed_width_file_is_written_in_its_notation():
    columns = [
        {"name": "n", "width": 5, "kind": "decimal"},
        {"name": "d", "width": 10, "kind": "date"},
    ]
    layout = read_layout(
        "fixed_width", {"columns": columns, "decimal": ",", "date_format": "DD.MM.YYYY"}
    )
    rows = [{"n": 1.125, "d": "2026-04-03"}]
    content = write(rows, "fixed_width", layout=layout)
    assert content == b"1,12503.04.2026\n"
    assert values_of(read([content], ReadOptions("fixed_width", layout=layout))) == rows
