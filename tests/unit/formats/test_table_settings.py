"""CSV and Excel take the same reading settings, and give no extra row as a record."""

import bz2
import csv
import datetime as dt
import gzip
import io

import openpyxl
import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, RecordBlock, UnreadableInput
from molecule.formats.resumable_reading import Mark, ResumableRecords
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig
from tests.unit.formats.test_excel import a_book, saved

BOTH = pytest.mark.parametrize("format_", ["csv", "excel"])
GERMAN = {"decimal": ",", "thousands": ".", "date_format": "DD.MM.YYYY", "nulls": ["n/a", "#N/A"]}


def a_file(format_, *rows):
    if format_ == "excel":
        return a_book(*rows)
    width, text = len(rows[0]), io.StringIO()
    csv.writer(text).writerows([*row, *[""] * (width - len(row))] for row in rows)
    return text.getvalue().encode()


def outcome(format_, content, *, schema=None, in_blocks=False, **settings):
    """Return the values, with the reason in place of each bad record, and the warnings."""
    layout = read_layout(format_, settings or None, schema)
    options = ReadOptions(format_, layout=layout, schema=schema, in_blocks=in_blocks)
    values = []
    for one in read([content], options):
        if isinstance(one, RecordBlock):
            values += one.value.values()
        else:
            values.append(one.reason if isinstance(one, BadRecord) else one.value)
    return values, "\n".join(options.report.warnings)


@BOTH
def test_text_is_read_by_the_same_settings(format_):
    content = a_file(
        format_,
        ["day", "amount", "paid", "note", "code"],
        ["04.03.2026", "1.234,5", "yes", " n/a ", "n/a"],
        ["n/a", "#N/A", "0", " late ", " 7 "],
        ["2026-03-04", "1", "no", "x", "x"],
        ["04.03.2026", "1.5", "no", "x", "x"],
        ["exported by the shop"],
    )
    kinds = {"day": "date", "amount": "decimal", "paid": "boolean", "code": "text"}
    values, warnings = outcome(format_, content, kinds=kinds, trim=True, footer_rows=1, **GERMAN)
    first, second, iso_date, decimal_point = values
    assert first == {
        "day": "2026-03-04",
        "amount": 1234.5,
        "paid": True,
        "note": None,
        "code": "n/a",
    }
    assert second == {"day": None, "amount": None, "paid": False, "note": "late", "code": "7"}
    assert "DD.MM.YYYY" in iso_date
    assert "check layout.decimal" in decimal_point
    assert not warnings


@pytest.mark.parametrize("has_schema", [False, True])
def test_real_numbers_and_dates_do_not_depend_on_the_notation(has_schema):
    content = a_book(["day", "amount"], [dt.date(2026, 3, 4), 1.234], ["05.03.2026", "1.234"])
    fields = {"day": {"type": "string", "format": "date"}, "amount": {"type": "number"}}
    typing = (
        {"schema": Schema({"type": "object", "properties": fields})}
        if has_schema
        else {"kinds": {"day": "date", "amount": "decimal"}}
    )
    assert outcome("excel", content, **typing, **GERMAN)[0] == [
        {"day": "2026-03-04", "amount": 1.234},
        {"day": "2026-03-05", "amount": 1234},
    ]


def test_a_compact_date_may_be_a_number():
    content = a_book(["day"], [20260304])
    values, _ = outcome("excel", content, kinds={"day": "date"}, date_format="YYYYMMDD")
    assert values == [{"day": "2026-03-04"}]


@BOTH
def test_a_notation_needs_a_column_of_its_kind(format_):
    with pytest.raises(InvalidConfig, match="applies only to columns of kind date"):
        read_layout(format_, {"date_format": "DD.MM.YYYY"})


@BOTH
def test_a_header_in_another_case_gets_the_declared_spelling(format_):
    content = a_file(format_, ["ID", "Name"], [7, "Ada"])
    kinds = {"id": "integer"}
    declared = outcome(format_, content, kinds=kinds, columns=["id", "name"])
    assert declared == ([{"id": 7, "name": "Ada"}], "")
    values, warnings = outcome(format_, content, kinds=kinds)
    assert values == [{"id": 7, "Name": "Ada"}]
    assert "keep the header's spelling: Name" in warnings
    with pytest.raises(UnreadableInput, match=r"layout\.kinds names"):
        outcome(format_, a_file(format_, ["ID", "Id"], [7, 8]), kinds=kinds)


@BOTH
@pytest.mark.parametrize("count", [2, 700, 701, 702])
@pytest.mark.parametrize("notes", [1, 3])
def test_totals_above_notes_are_no_records(format_, count, notes):
    rows = [[f"A{at}", "x", 2] for at in range(count)]
    footer = [["Total", None, 2 * count], *[["All prices include VAT"]] * notes]
    content = a_file(format_, ["sku", "name", "pieces"], *rows, *footer)
    values, warnings = outcome(format_, content, in_blocks=True)
    assert [one["sku"] for one in values[:count]] == [row[0] for row in rows]
    reason = f"looks like a note; to skip it, set layout.footer_rows to {len(footer)}"
    assert [reason in one for one in values[count:]] == [True] * notes
    assert f"{count + 2} holds the column totals" in warnings
    values, warnings = outcome(format_, content, in_blocks=True, footer_rows=len(footer))
    assert (len(values), warnings) == (count, "")
    assert outcome(format_, content, footer_rows=0)[0][count]["sku"] == "Total"


@BOTH
@pytest.mark.parametrize("count", [2, 701])
@pytest.mark.parametrize(
    ("last", "reason"),
    [
        ([None, None, "sum"], "total"),
        (["Endbestand", None, "sum"], "total"),
        (["Prices exclude VAT"], "a note"),
        (["A9", None, 1], ""),
        (["A9", "x", "sum"], ""),
        (["A9"], ""),
    ],
)
def test_a_last_row_that_is_no_record_is_invalid_whatever_its_label(format_, count, last, reason):
    rows = [[f"A{at}", "x", 2.5] for at in range(count)]
    last = [2.5 * count if cell == "sum" else cell for cell in last]
    content = a_file(format_, ["sku", "name", "amount"], *rows, last)
    *records, judged = outcome(format_, content, in_blocks=True)[0]
    assert [one["sku"] for one in records] == [row[0] for row in rows]
    assert reason in judged if reason else judged["sku"] == "A9"
    assert isinstance(outcome(format_, content, footer_rows=0)[0][-1], dict)


@BOTH
@pytest.mark.parametrize(
    ("above", "last", "kinds", "is_record"),
    [
        (4711, "A-7", {"article": "text"}, True),
        ("Long steel bolt", "Short brass screw", {}, True),
        (4711, "Prices exclude VAT", {"article": "text"}, False),
        (4711, "End", {}, False),
        (4711, "Fin", {"article": "text"}, False),
        ("A-7", "END", {"article": "text"}, False),
        ("BOLT", "END", {"article": "text"}, False),
        ("Bolt", "Nut", {"article": "text"}, True),
    ],
)
def test_a_lone_last_cell_that_fits_its_column_is_a_record(format_, above, last, kinds, is_record):
    content = a_file(format_, ["article", "price"], [above, 2.5], [last, None])
    _, judged = outcome(format_, content, kinds=kinds)[0]
    assert judged["article"] == last if is_record else "footer_rows to 1" in judged


@BOTH
@pytest.mark.parametrize(
    "rows",
    [
        [["Shell", "x", 1], ["Total", "y", 2], ["Eni", "z", 3]],
        [["A", None, 1], ["B", None, 1], ["C", None, 2]],
        [["A", "x", 0], ["B", "x", 0], ["C", None, 0]],
        [["Acme Trading Company"], ["B", "x", 1], ["Nut and Bolt Works"]],
        [["A", "x", "n/a"], ["B", "x", 1], ["C", "x", 2]],
        [["Ann", "x", 100], ["Bob", "x", 200], ["Cy", "x", 300]],
        [["Ann", "x", 0], ["Bob", "x", 19.99], ["Cy", "x", 0], ["Di", "x", 19.99]],
        [["Ann", "x", 10.5], ["Bob", "x", 20.25], ["Ann", "x", 30.75]],
        [["Shell", "x", 10.5], ["BP", "x", 20.25], ["Total Energies", "x", 7]],
        [["Shell", "x", 10], ["Total Ltd", "x", 25], *[["Eni", "x", 7]] * 9],
        [["Shell", "x", 5], ["Eni", "x", 7], ["BP", "x", 2]],
        [["Car", "x", 5], ["Van", "x", 7], ["Trailer", "x", 9]],
        [["Ann", "x", 5], ["Bob", "x", 7], ["Cy", None, 2]],
        [["Ann", "x", 5], ["Bob", "x", 7], ["Cy", "ill", "absent"], ["Di", "x", 1]],
        [["Ann", "x", 5], ["---", "---", 7], ["Cy", "x", 1]],
    ],
)
def test_records_that_resemble_extra_rows_stay(format_, rows):
    values, _ = outcome(format_, a_file(format_, ["name", "note", "n"], *rows))
    assert [one["name"] for one in values] == [row[0] for row in rows]


@BOTH
@pytest.mark.parametrize("count", [3, 300])
@pytest.mark.parametrize(
    ("row", "reason"),
    [
        (["sku", "name", "n"], ""),
        (["\ufeffSKU", "Name", "N"], ""),
        (["Subtotal", None, 6], "totals"),
        ([None, "North Total", 6], "totals"),
    ],
)
def test_an_extra_row_between_records_is_skipped_or_invalid(format_, count, row, reason):
    rows = [[f"A{at}", "x", 2] for at in range(count)]
    content = a_file(format_, ["sku", "name", "n"], *rows, row, *rows, *rows)
    values, _ = outcome(format_, content, in_blocks=True)
    if reason:
        assert reason in values.pop(count)
    assert [one["sku"] for one in values] == [one[0] for one in rows] * 3


@BOTH
@pytest.mark.parametrize("count", [1, 250])
@pytest.mark.parametrize("sign", ["", "$"])
@pytest.mark.parametrize(
    ("label", "is_skipped"),
    [("Total EUR", True), ("Gesamtergebnis", True), ("合計", True), ("Yhteensä", False)],
)
def test_a_last_row_of_sums_is_no_record(format_, count, sign, label, is_skipped):
    rows = [["Ann", f"{sign}10.5"], ["Bob", f"{sign}20.25"], ["Cy", f"{sign}1"]] * count
    content = a_file(format_, ["name", "amount"], *rows, [label, f"{sign}{31.75 * count}"])
    values, warnings = outcome(format_, content, in_blocks=True)
    if is_skipped:
        assert "holds the column totals" in warnings
    else:
        assert "set layout.footer_rows to 1" in values.pop()
    assert [list(one.values()) for one in values] == rows


@BOTH
@pytest.mark.parametrize(
    "rows",
    [
        [["Shell", 1, 2], ["BP", 1, 2], ["Eni", 1, 2], ["Total Energies", 3, 6]],
        [["Ann", 1, 10.5], ["Total EUR", 1, 10.5]],
        [["Ann", 1, -10.5], ["Bob", 2, 20.25], ["Cy", 3, 1], ["Saldo", "EUR", 10.75]],
    ],
)
def test_a_doubtful_sum_is_invalid(format_, rows):
    *records, last = outcome(format_, a_file(format_, ["name", "n", "amount"], *rows))[0]
    assert (len(records), "looks like a row of totals" in last) == (len(rows) - 1, True)


def rows_and_reasons(format_, *rows, **settings):
    values, _ = outcome(format_, a_file(format_, *rows), in_blocks=True, **settings)
    return [one if isinstance(one, str) else next(iter(one.values())) for one in values]


@BOTH
@pytest.mark.parametrize("count", [1, 2, 300])
@pytest.mark.parametrize("label", [["North Total", "EUR"], ["North", "Total"]])
@pytest.mark.parametrize("settings", [{}, {"footer_rows": 1}])
def test_a_subtotal_without_a_gap_is_invalid(format_, count, label, settings):
    rows, rule = [["Ann", "EUR", 2.5]] * count, ["-----"] * 3
    group = [*rows, rule, [*label, 2.5 * count]]
    header, last = ["name", "unit", "amount"], ["Total", None, 5 * count]
    read_ = rows_and_reasons(format_, header, rule, *group, *group, last, **settings)
    reason = "the row looks like a row of totals; if it is a record, set layout.footer_rows to 0"
    assert read_ == [*["Ann"] * count, reason] * 2


def test_a_subtotal_is_found_after_resuming():
    start = b"name,amount\n" + b"Ann,1.25\n" * 500
    content = start + b"Bob,1\nNorth Total,626\nCy,1\nTotal Ltd,3\n" + b"Di,1\n" * 9 + b"TRL,512\n"
    mark = Mark(len(start), 501, 500)
    records = ResumableRecords(lambda at: iter([content[at:]]), ReadOptions("csv"), mark)
    assert [one.line for one in records if isinstance(one, BadRecord)] == [503, 515]


@BOTH
@pytest.mark.parametrize("count", [3, 300])
@pytest.mark.parametrize(
    ("first", "label", "more"),
    [("Ann", "TRAILER", 0), ("ANN", "TRAILER", 2), ("A1", "Zeilen", 1), ("17", "Trailer", 40)],
)
def test_a_trailer_is_invalid(format_, count, first, label, more):
    rows = [["name", "n"], *[[first, 7]] * count, [label, count + more]]
    *records, trailer = rows_and_reasons(format_, *rows)
    assert records == [first] * count
    assert "looks like a trailer; to skip it, set layout.footer_rows to 1" in trailer


@BOTH
def test_dashes_hide_no_sum(format_):
    rows = [["name", "n"], ["====", "=="], *[["Ann", 1.25]] * 300, ["---", "---"]]
    rows[1] = ["____", "__"] if format_ == "excel" else rows[1]  # Excel would take a formula.
    *records, total = rows_and_reasons(format_, *rows, ["Saldo", 375], ["---", "---"])
    assert (records, "footer_rows to 2" in total) == (["Ann"] * 300, True)


@BOTH
@pytest.mark.parametrize("count", [2, 300])
@pytest.mark.parametrize(
    ("header", "row", "second"),
    [
        (["sku", "qty"], ["A1", 2], [["site", "town"], ["W1", "Bonn"]]),
        (["name", "qty"], ["Ann", 2], [["name", "returned"], ["Bob", 1]]),
        (["name", "town", "land"], ["Ann", "Bonn", "DE"], [["name", "land", "job"], list("xyz")]),
        (["name", "town"], ["Ann", "Bonn"], [[], ["job", "name"], ["Cook", "Bob"]]),
    ],
)
def test_a_second_table_needs_neither_a_blank_line_nor_numbers(format_, count, header, row, second):
    rows = [header, *[row] * count, *second, *second[-1:] * 20]
    with pytest.raises(UnreadableInput, match="starts another table"):
        rows_and_reasons(format_, *rows)
    assert rows_and_reasons(format_, *rows, footer_rows=22) == [row[0]] * count


@pytest.mark.parametrize(
    ("days", "shown", "value"),
    [
        (0.5, "hh:mm", "12:00:00"),
        (1, "hh:mm", "PT24H0M0S"),
        (1.0625, "h:mm AM/PM", "PT25H30M0S"),
        (70, "hh:mm:ss", "PT1680H0M0S"),
        (-0.25, "hh:mm", "-PT6H0M0S"),
        (1.5, "dd.mm.yyyy hh:mm", "1900-01-01T12:00:00"),
        (46082.5, "hh:mm", "2026-03-01T12:00:00"),
    ],
)
def test_a_time_beyond_a_day_is_a_duration(days, shown, value):
    book = openpyxl.Workbook()
    book.active.append(["worked"])
    book.active.cell(2, 1, days).number_format = shown
    assert outcome("excel", saved(book))[0] == [{"worked": value}]


def test_a_sum_is_found_after_resuming():
    start = b"name,amount\n" + b"Ann,1.25\n" * 500
    content = start + b"Bob,1\nSaldo,626\n"
    mark = Mark(len(start), 501, 500)
    record, total = ResumableRecords(lambda at: iter([content[at:]]), ReadOptions("csv"), mark)
    assert (record.value["name"], "a row of totals" in total.reason) == ("Bob", True)


@BOTH
@pytest.mark.parametrize("count", [2, 300, 307])
@pytest.mark.parametrize(
    "second", [[["site", "town"], ["W1", "Bonn"]], [["Returns"], ["sku", "qty"], ["C", 3]]]
)
def test_a_second_table_is_not_appended(format_, count, second):
    rows = [[f"A{at}", 2] for at in range(count)]
    content = a_file(format_, ["sku", "qty"], *rows, [], *second)
    with pytest.raises(UnreadableInput, match=r"starts another table.*footer_rows"):
        outcome(format_, content, in_blocks=True)
    assert len(outcome(format_, content, in_blocks=True, footer_rows=len(second))[0]) == count
    assert len(outcome(format_, content, footer_rows=0)[0]) == count + 2


@BOTH
@pytest.mark.parametrize("preamble", [[["Account", 12345], ["Currency", "EUR"]], [["For", "Ann"]]])
def test_a_preamble_as_wide_as_the_table_is_no_header(format_, preamble):
    content = a_file(format_, *preamble, [], ["day", "amount"], ["2026-01-23", "-7"])
    line, options = len(preamble) + 2, ReadOptions(format_, layout=read_layout(format_, None))
    with pytest.raises(UnreadableInput, match=f"line {line} starts another table.*first_row"):
        next(read([content], options))
    assert outcome(format_, content, first_row=line)[0] == [{"day": "2026-01-23", "amount": "-7"}]


@BOTH
@pytest.mark.parametrize("row", [["Cy", 7], ["Cy", "n/a"], ["Cy", "X1"], ["Cy"], ["name", "n"]])
def test_a_blank_line_may_separate_records(format_, row):
    content = a_file(format_, ["name", "n"], ["Ann", 1], ["Bob", 4], [], row, ["Di", 2])
    names = [one["name"] for one in outcome(format_, content)[0]]
    assert names == ["Ann", "Bob", *{row[0]} - {"name"}, "Di"]


@pytest.mark.parametrize("kind", [None, "text", "integer", "decimal"])
@pytest.mark.parametrize("before", [0, 300])
def test_a_code_that_has_lost_digits_is_invalid(kind, before):
    rows = [["A", 4006381333931]] * before + [["B", "4.00638E+12"]] + [["C", 7]] * 20
    settings = {"kinds": {"ean": kind}} if kind else {}
    values, _ = outcome("csv", a_file("csv", ["sku", "ean"], *rows), in_blocks=True, **settings)
    assert "column 'ean': '4.00638E+12' has lost digits" in values.pop(before)
    assert [one["sku"] for one in values] == ["A"] * before + ["C"] * 20


@pytest.mark.parametrize(("other", "kind"), [("7", "float"), ("2.5E-03", "decimal")])
def test_a_measurement_may_have_an_exponent(other, kind):
    values, _ = outcome("csv", f"n\n1.5E+12\n{other}\n".encode(), kinds={"n": kind})
    assert values[0] == {"n": 1_500_000_000_000}


@BOTH
def test_a_second_header_in_another_order_ends_the_file(format_):
    content = a_file(format_, ["sku", "name"], ["A", "x"], ["name", "sku"], ["y", "B"])
    with pytest.raises(UnreadableInput, match="line 3 is another header"):
        outcome(format_, content)


@BOTH
def test_a_row_of_units_is_invalid(format_):
    rows = [[None, "kg"], ["A", 1], ["B", 2]]
    units, *records = outcome(format_, a_file(format_, ["sku", "weight"], *rows))[0]
    assert ("a row of units" in units, [one["sku"] for one in records]) == (True, ["A", "B"])


@BOTH
@pytest.mark.parametrize(
    "rows",
    [
        [[1, "Ann", 5], [2, "Bob", 7]],
        [[1, "Ann", 5]],
        [["Ann", "2026-03-01"], ["Bob", "2026-03-02"]],
        [["Ann", "ann@example.org"], ["Bob", "bob@example.org"]],
    ],
)
def test_a_first_record_is_not_lost_as_a_header(format_, rows):
    content, names = a_file(format_, *rows), list("abc")[: len(rows[0])]
    with pytest.raises(UnreadableInput, match=r"line 1 should name the columns.*`header: false`"):
        outcome(format_, content)
    assert len(outcome(format_, content, header=False, columns=names)[0]) == len(rows)
    assert len(outcome(format_, content, header=True)[0]) == len(rows) - 1


@BOTH
@pytest.mark.parametrize("name", [2025, "2026-03-01"])
def test_years_and_dates_can_name_columns(format_, name):
    values, _ = outcome(format_, a_file(format_, ["land", name], ["DE", 7], ["FR", 8]))
    assert [int(one[str(name)]) for one in values] == [7, 8]


def test_merged_text_and_dates_repeat_but_a_number_needs_the_setting():
    book, day = openpyxl.Workbook(), dt.date(2026, 3, 1)
    header = ["order", "day", "sku", "fee"]
    for row in (header, ["X", day, "A", 5], [None, None, "B", 1], ["Y", day, "C", 6]):
        book.active.append(row)
    book.active.append(["Z", day, "D"])
    book.active.append(["Total", None, None, 12])
    for cells in ("A2:A3", "B2:B3", "D4:D5", "A6:C6"):
        book.active.merge_cells(cells)

    def rows(**settings):
        values, _ = outcome("excel", saved(book), **settings)
        return [one if isinstance(one, str) else tuple(one.values()) for one in values]

    *valid, invalid = rows()
    iso = "2026-03-01"
    assert valid == [("X", iso, "A", 5), ("X", iso, "B", 1), ("Y", iso, "C", 6)]
    assert "set layout.merged_cells" in invalid
    assert rows(merged_cells="repeat") == [*valid, ("Z", iso, "D", 6)]
    assert rows(merged_cells="first")[1::2] == [(None, None, "B", 1), ("Z", iso, "D", None)]
    assert rows(kinds={"fee": "text"})[-1] == ("Z", iso, "D", "6")


def test_a_heading_that_is_merged_across_the_table_is_invalid():
    book = openpyxl.Workbook()
    for row in (["sku", "name"], ["A", "x"], ["North"], ["B", "y"]):
        book.active.append(row)
    book.active.merge_cells("A3:B3")
    first, heading, last = outcome("excel", saved(book))[0]
    assert (first["sku"], "such as a heading" in heading, last["sku"]) == ("A", True, "B")


@pytest.mark.parametrize("field", ['="00123"', '"=""00123"""'])
@pytest.mark.parametrize(("before", "in_blocks"), [(0, False), (300, True), (12_000, True)])
def test_a_text_formula_is_read_as_its_text(field, before, in_blocks):
    lines = ["zip,n", *["7,1"] * before, f"{field},1", *["7,1"] * 20]
    content = "\n".join(lines).encode()

    def cell(**settings):
        values, warnings = outcome("csv", content, in_blocks=in_blocks, **settings)
        return values[before]["zip"], warnings

    assert cell() == ("00123", "")
    assert cell(kinds={"zip": "integer"}) == (123, "")


@pytest.mark.parametrize(
    ("content", "fix"),
    [
        (gzip.compress(b"a,b\n1,2\n"), "compression: gzip"),
        (bz2.compress(b"a,b\n1,2\n"), "compression: bzip2"),
        (a_book(["a"], [1]), "format: excel"),
    ],
    ids=["gzip", "bzip2", "excel"],
)
def test_a_compressed_file_is_not_taken_for_a_bad_header(content, fix):
    with pytest.raises(UnreadableInput, match=fix):
        outcome("csv", content)


@pytest.mark.parametrize("settings", [{}, {"record": "$"}])
@pytest.mark.parametrize("content", [b'[{"a": 1},\n]', b'[{"a": 1, }]', b'[{"\xc3\xa4": [1,]}]'])
def test_a_trailing_comma_in_json_is_named(content, settings):
    try:
        reason = outcome("json", content, **settings)[0][-1]
    except UnreadableInput as error:
        reason = str(error)
    assert "remove the comma before" in reason
