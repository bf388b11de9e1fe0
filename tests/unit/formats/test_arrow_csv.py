"""CSV is read and written by column exactly as it is by row."""

import random

import pytest

from molecule.data.rows.arrow_columns import as_arrow
from molecule.data.rows.row_batches import Rows
from molecule.formats.delimited import columnar_reading
from molecule.formats.delimited.writing import format_csv, format_csv_rows
from molecule.formats.layouts import CsvLayout, read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, RecordBlock
from molecule.formats.streaming.long_files import read_long

REGULAR = ["a", "é", "", " ", "\xa0", " b\x1f", "NA", '"a,b"', '"say ""x"""', '""', "\\", "\0"]
IRREGULAR = ['"a"b', 'a"b', ' "a"', '"a\nb"', "a\rb", "a,b", '"', "a\n", "a\n,,,", "a\n\x1a, ,,"]
TIMES = ["2026-01-02T03:04:05", "2026-01-02T03:04:05Z", ""]


@pytest.fixture(autouse=True)
def early_arrow(monkeypatch):
    for name, value in {"ARROW_FROM_LINE": 0, "LINES_MAX": 8, "ARROW_LINES_MAX": 32}.items():
        monkeypatch.setattr(columnar_reading, f"_{name}", value)


def outcome(reader, content, layout, charset="utf-8"):
    options, results, has_arrow = ReadOptions("csv", charset, layout=layout), [], False
    for record in reader([content[at : at + 999] for at in range(0, len(content), 999)], options):
        if isinstance(record, RecordBlock):
            results += zip(record.value.values(), record.value.row_types(), strict=True)
            has_arrow |= record.value.columns["n"].is_arrow
        elif isinstance(record, BadRecord):
            results.append((record.place, record.reason))
        else:
            results.append((record.value, record.types))
    return (results, options.report.warnings), has_arrow


@pytest.mark.parametrize("seed", range(20))
def test_blocks_hold_the_records_of_the_row_reader(seed):
    pick = random.Random(seed).choice
    lines = [
        f"{n}.5,{pick(TIMES)},{pick(REGULAR)},{IRREGULAR[seed % 10] if n == 400 else pick(REGULAR)}"
        for n in range(480)
    ]
    settings = {"trim": pick([True, False])} | pick([{}, {"nulls": [""]}, {"nulls": ["", "NA"]}])
    settings |= pick([{}, {"kinds": {"t": "date_time", "a": "text"}}, {"footer_rows": 2}])
    layout, charset = read_layout("csv", settings), pick(["utf-8", "windows-1252"])
    content = pick(["\n", "\r\n"]).join(["n,t,a,b", *lines]).encode(charset)
    expected, _ = outcome(read, content, layout, charset)
    assert outcome(read_long, content, layout, charset) == (expected, True)


def test_rows_that_end_with_an_empty_field_stay_in_blocks_wherever_a_chunk_ends():
    content = ("n,a,note\n" + "".join(f"{n},é,\n" for n in range(2_000))).encode()
    chunks = [content[at : at + 999] for at in range(0, len(content), 999)]
    records = read_long(chunks, ReadOptions("csv", "utf-8"))
    assert sum(not isinstance(one, RecordBlock) for one in records) <= 5


@pytest.mark.parametrize(
    ("cell", "total", "count"),
    [("1.5", "600", 400), ("1.500", "600.000,0", 400), ("1,5", "600", 400), ("1.5", "601", 401)],
)
def test_a_row_of_totals_is_recognized(cell, total, count):
    content = ("n;m\n" + f"a;{cell}\n" * 400 + f"Total;{total}\n").encode()
    (results, _), has_arrow = outcome(
        read_long, content, CsvLayout(delimiter=";", has_decimal=True)
    )
    assert (len(results), has_arrow) == (count, True)


def test_columns_are_written_like_rows(monkeypatch):
    monkeypatch.setattr("molecule.formats.delimited.writing._ARROW_ROWS_MIN", 1)
    pick = random.Random(1).choice
    cells = [*REGULAR, *IRREGULAR, "=1", " -2", "-3", "\t@a(", "x;y", None, -4, 1e30, True]
    for _ in range(300):
        layout = CsvLayout(
            delimiter=pick(",; "),
            quote=pick("\"'"),
            has_header=False,
            line_end=pick(["\n", "\r\n"]),
            nulls=pick([(), ("NA",)]),
            escape_formulas=pick(["default", "strict", "off"]),
        )
        values, names = [{"a": pick(cells), "b": pick(cells)} for _ in "xy"], pick(["a", "bca"])
        expected = format_csv(names, values, layout)
        rows = Rows.of_values(values)
        assert format_csv_rows(names, rows, layout) == expected
        in_arrow = rows.with_columns({name: as_arrow(one) for name, one in rows.fields().items()})
        assert format_csv_rows(names, in_arrow, layout) == expected
