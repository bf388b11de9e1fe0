"""Excel: cells are read as displayed, and errors name the sheet and cell."""

import datetime as dt
import io
import struct
import sys
import zipfile
import zlib
from collections.abc import Iterable
from typing import Any

import openpyxl
import pytest
import xlsxwriter

from molecule.formats.compression import decompression
from molecule.formats.excel import archive_limits as excel_archive
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadReport,
    Record,
    UnreadableInput,
)
from molecule.formats.writing import write
from molecule.migrations.split_batches import readers_of
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError

SHEET = "xl/worksheets/sheet1.xml"


def a_book(*rows: Iterable[Any], sheet: str = "Orders", form: str = "General") -> bytes:
    """As a partner's program may write it."""
    book = openpyxl.Workbook()
    assert book.active is not None
    book.active.title = sheet
    for row in rows:
        book.active.append(list(row))
    for row in book.active.iter_rows(min_row=2):
        for cell in row:
            if form != "General":
                cell.number_format = form
    return saved(book)


def at(*parts: int) -> dt.datetime:
    """Without a zone, as Excel has it."""
    return dt.datetime(*parts)  # type: ignore[arg-type]  # noqa: DTZ001


def saved(book: Any) -> bytes:
    packed = io.BytesIO()
    book.save(packed)
    return packed.getvalue()


def read_records(content: bytes, bytes_max: int = 10_000, **layout: Any) -> list[Any]:
    declared = ReadOptions("excel", record_bytes_max=bytes_max, layout=read_layout("excel", layout))
    return list(read([content[:100], content[100:]], declared))


def values(content: bytes, **layout: Any) -> list[Any]:
    records = read_records(content, **layout)
    assert [one for one in records if not isinstance(one, Record)] == []
    return [one.value for one in records]


def bad_records(content: bytes, **layout: Any) -> list[tuple[str, str]]:
    return [
        (one.place, one.reason)
        for one in read_records(content, **layout)
        if isinstance(one, BadRecord)
    ]


def changed(content: bytes, name: str, old: str, new: str) -> bytes:
    """The file with another text in one of its parts."""
    packed = io.BytesIO()
    with zipfile.ZipFile(io.BytesIO(content)) as given, zipfile.ZipFile(packed, "w") as made:
        for member in given.infolist():
            part = given.read(member)
            if member.filename == name:
                assert old.encode() in part
                part = part.replace(old.encode(), new.encode())
            made.writestr(member.filename, part, zipfile.ZIP_DEFLATED)
    return packed.getvalue()


def test_each_row_is_a_document_with_the_types_of_its_cells() -> None:
    book = a_book(
        ["name", "n", "price", "paid", 2024],
        ["Ann", 7, 0.1, True, None],
        [],
        ["Bob", 12345678901234500000, -2.5, False, "x"],
    )
    assert values(book) == [
        {"name": "Ann", "n": 7, "price": 0.1, "paid": True, "2024": None},
        {"name": "Bob", "n": 1.23456789012345e19, "price": -2.5, "paid": False, "2024": "x"},
    ]
    assert [one.line for one in read_records(book)] == [2, 4]


@pytest.mark.parametrize(
    ("value", "form", "told"),
    [
        (dt.date(2026, 3, 1), "yyyy-mm-dd", "2026-03-01"),
        (at(2026, 3, 1), "dd.mm.yyyy hh:mm", "2026-03-01T00:00:00"),
        (at(2026, 3, 1, 12, 30), "yyyy-mm-dd", "2026-03-01T12:30:00"),
        (dt.date(1900, 1, 1), "yyyy-mm-dd", "1900-01-01"),
        (dt.date(2026, 3, 1), "DD.MM.YYYY", "2026-03-01"),
        (dt.date(2026, 3, 1), '[$-x-sysdate]dddd "the" d', "2026-03-01"),
        (at(2026, 3, 1), "DD.MM.YYYY HH:MM", "2026-03-01T00:00:00"),
        (dt.time(8, 5), "h:mm", "08:05:00"),
        (dt.timedelta(hours=30, minutes=1, seconds=2), "[h]:mm:ss", "PT30H1M2S"),
    ],
)
def test_dates_and_times_are_iso_texts(value: Any, form: str, told: str) -> None:
    assert values(a_book(["at"], [value], form=form)) == [{"at": told}]


def test_an_escaped_line_break_in_a_cell_is_decoded() -> None:
    assert values(a_book(["a"], ["Halle_x000D_\nSaale"])) == [{"a": "Halle\r\nSaale"}]


def test_a_column_can_be_told_what_it_holds() -> None:
    kinds = {
        "article": "text",
        "amount": "number",
        "day": "date",
        "at": "date_time",
        "ok": "boolean",
    }
    book = a_book(
        ["article", "amount", "day", "at", "ok"],
        [4711, "12.50", "2026-03-01", "2026-03-01T10:00", True],
        [0.1 + 0.2, 3, dt.date(2026, 3, 2), at(2026, 3, 2, 1), False],
    )
    assert values(book, kinds=kinds) == [
        {
            "article": "4711",
            "amount": 12.5,
            "day": "2026-03-01",
            "at": "2026-03-01T10:00:00",
            "ok": True,
        },
        {
            "article": "0.3",
            "amount": 3,
            "day": "2026-03-02",
            "at": "2026-03-02T01:00:00",
            "ok": False,
        },
    ]
    for column, wrong in (
        ("amount", "much"),
        ("day", 7),
        ("at", "soon"),
        ("ok", "maybe"),
        ("amount", True),
    ):
        ((place, why),) = bad_records(a_book([column], [wrong]), kinds=kinds)
        assert place == "Orders!A2"
        assert why.startswith("expected ")


def test_a_sheet_and_where_its_table_begins_can_be_named() -> None:
    book = openpyxl.Workbook()
    assert book.active is not None
    book.active.append(["hidden"])
    book.active.sheet_state = "hidden"
    second = book.create_sheet("March")
    for row in (["Orders of March"], [], ["who"], ["Ann"]):
        second.append(row)
    content = saved(book)
    assert values(content, first_row=3) == [{"who": "Ann"}]
    assert values(content, sheet="March", header=False, columns=["who"], first_row=4) == [
        {"who": "Ann"}
    ]
    with pytest.raises(UnreadableInput, match="no sheet named April; its sheets are Sheet, March"):
        read_records(content, sheet="April")


def test_a_cell_that_cannot_be_read_spoils_its_row_alone() -> None:
    book = a_book(["a", "b"], [1, "#DIV/0!"], [2, 3], [4, 5, "more"], [6, "=1+1"])
    assert bad_records(book) == [
        ("Orders!B2", "the cell contains the Excel error #DIV/0!"),
        (
            "Orders!C4",
            (
                "the cell has a value, but its column has no name in the header (row 1); name the "
                "column, or set layout.first_row if the header is another row"
            ),
        ),
        (
            "Orders!B5",
            (
                "the cell's formula has no saved result, and formulas are not evaluated; "
                "recalculate and save the file in Excel"
            ),
        ),
    ]
    assert [one.value for one in read_records(book) if isinstance(one, Record)] == [
        {"a": 2, "b": 3}
    ]
    assert bad_records(a_book(["a"], ["x" * 11]), bytes_max=10) == [
        ("Orders!A2", "the row is longer than the limit of 10 characters")
    ]


def test_an_east_asian_date_format_is_a_date() -> None:
    book = a_book(["day"], [46082], form="0.00")
    book = changed(book, "xl/styles.xml", 'numFmtId="2"', 'numFmtId="31"')
    assert values(book) == [{"day": "2026-03-01"}]


def test_a_formula_whose_result_is_the_empty_string_is_an_empty_cell() -> None:
    book = changed(a_book(["a", "b"], [1, '=""']), SHEET, '<c r="B2"', '<c t="str" r="B2"')
    assert values(book) == [{"a": 1, "b": None}]


@pytest.mark.parametrize(
    ("form", "shown"),
    [
        ("00000", "01067"),
        ("000", "1067"),
        ("000\\-000", "001-067"),
        ('"D-"00000', "D-01067"),
        ("0.00", "1067.00"),
        ("#,##0.0 [$€-407];[Red]-0", "1067.0"),
        ("00000.0", "01067.0"),
        ("00000_ ", "01067"),
        ("[$-407]00000", "01067"),
        ("[<=99999]00000;00000\\-0000", "01067"),
        ("[<=999]000;000\\-000", "001-067"),
        ('0#" "##" "##', "0 10 67"),
        ("0 #/#", "1067"),
        ("0%", "1067"),
    ],
)
def test_a_text_column_keeps_the_digits_that_excel_shows(form: str, shown: str) -> None:
    assert values(a_book(["zip"], [1067], form=form), kinds={"zip": "text"}) == [{"zip": shown}]


def test_a_text_column_gains_places_but_loses_no_digits() -> None:
    book = a_book(["sku"], [1.1], [-1.1], [1.125], form="0.00")
    shown = [row["sku"] for row in values(book, kinds={"sku": "text"})]
    assert shown == ["1.10", "-1.10", "1.125"]


TABLE = [["id", "customer", "town"], [1, "Ann", "Halle"], [2, "Bob", None]]


@pytest.mark.parametrize(
    "rows",
    [
        [["Orders"], *TABLE],
        [[None, "Orders"], ["March"], [], *TABLE],
        [["Orders"], ["Date:", "2026-03-01"], [], *TABLE],
        [[], *([None, *row] for row in TABLE)],
        [[" id", "customer\xa0 ", "town", " "], *([*row, "", " "] for row in TABLE[1:])],
        [TABLE[0], [], TABLE[1], [" ", " "], TABLE[2]],
        [[row[0], None, *row[1:]] for row in TABLE],
    ],
)
def test_titles_margins_and_blanks_do_not_change_the_records(rows: Any) -> None:
    assert values(a_book(*rows)) == values(a_book(*TABLE))
    assert values(a_book(*rows), columns=TABLE[0]) == values(a_book(*TABLE))


def test_a_skipped_title_is_reported_and_first_row_overrides_it() -> None:
    book, report = a_book(["Orders"], [], *TABLE), ReadReport()
    list(read([book], ReadOptions("excel", layout=read_layout("excel", None), report=report)))
    assert report.layout == {"first_row": 3}
    assert "row 3 is read as the header" in report.warnings[0]
    assert bad_records(book, first_row=1)[0][0] == "Orders!B3"


@pytest.mark.parametrize(
    "rows",
    [
        [["name"], ["Ann"], ["Bob"], ["Eve", "left"]],
        [["name", "town"], ["Ann", "Halle", "new"], ["Bob", "Jena", "old"]],
        [["n"], [1], [2], [], ["id", "name"], [1, "Ann"]],
        [[None, "name"], ["first", "Ann"], ["second", "Bob"]],
    ],
)
def test_data_is_never_skipped_as_a_title(rows: Any) -> None:
    assert "header (row 1)" in bad_records(a_book(*rows))[0][1]


def test_a_column_of_text_and_numbers_is_reported() -> None:
    options = ReadOptions("excel", layout=read_layout("excel", None))
    list(read([a_book(["a", "b"], ["x", 1], ["y", "1,5"])], options))
    (reported,) = options.report.warnings
    assert "column b has both text and other cells" in reported


@pytest.mark.parametrize(
    ("form", "shown"), [("00000", "01067"), ('"D-"00000', "D-01067"), ('00" kg"', 1067)]
)
def test_a_code_has_the_zeros_that_excel_shows(form: str, shown: Any) -> None:
    book = a_book(["zip"], [1067], form=form)
    assert values(book) == [{"zip": shown}]
    assert values(book, kinds={"zip": "integer"}) == [{"zip": 1067}]


def test_a_last_row_of_column_sums_is_skipped_unless_it_is_declared_a_record() -> None:
    rows = [["who", "amount"], ["Total", 0.1], ["Bob", 0.2]]
    assert [row["who"] for row in values(a_book(*rows, ["Total", 0.3]))] == ["Total", "Bob"]
    ((place, reason),) = bad_records(a_book(*rows, ["Total", 0.4]))
    assert (place, "looks like a row of totals" in reason) == ("Orders!4:4", True)
    assert len(values(a_book(*rows, ["Total", 0.3]), footer_rows=0)) == 3


@pytest.mark.parametrize(
    ("name", "rows", "expected"),
    [
        ("Read me", [["Export"], ["March"]], {"id": 1, "who": "Ann"}),
        ("Sheet1", [], {"id": 1, "who": "Ann"}),
        ("Customers", [["name"], ["Eve"]], {"name": "Eve"}),
        ("Notes", [["id", "note"], [7, "late"]], {"id": 7, "note": "late"}),
    ],
)
def test_only_a_cover_sheet_is_skipped(name: str, rows: Any, expected: Any) -> None:
    book, content = (
        openpyxl.load_workbook(io.BytesIO(a_book(["id", "who"], [1, "Ann"]))),
        io.BytesIO(),
    )
    first = book.create_sheet(name, 0)
    for row in rows:
        first.append(row)
    book.save(content)
    assert values(content.getvalue()) == [expected]


def test_a_table_without_a_header_may_have_a_margin() -> None:
    book = a_book([], [None, 1, "Ann"])
    assert values(book, header=False, columns=["id", "who"]) == [{"id": 1, "who": "Ann"}]
    assert values(book, header=False, columns=["a", "b", "c"]) == [{"a": None, "b": 1, "c": "Ann"}]


@pytest.mark.parametrize("header", [["id", "Day_"], ["Cover page"]])
def test_kinds_that_miss_their_columns_are_refused(header: list[str]) -> None:
    with pytest.raises(UnreadableInput, match=f"kinds names .*day, but .* has {', '.join(header)}"):
        read_records(a_book(header), kinds={"id": "text", "day": "date"})


@pytest.mark.parametrize(
    ("content", "reason"),
    [
        (b"<html><table></table></html>", "it is HTML"),
        ("a\tb\r\n".encode("utf-16"), "set `format: csv`"),
        (b"<?xml version='1.0'?><Workbook><Table/></Workbook>", "Excel 2003 XML"),
        (b"", "it is empty"),
        (b"PK\3\4", "truncated"),
    ],
)
def test_the_actual_type_of_another_file_is_named(content: bytes, reason: str) -> None:
    with pytest.raises(UnreadableInput, match=reason):
        read_records(content)


def test_a_formula_has_the_result_that_was_saved() -> None:
    packed = io.BytesIO()
    book = xlsxwriter.Workbook(packed)
    sheet = book.add_worksheet()
    sheet.write_row(0, 0, ["sum", "text"])
    sheet.write_formula(1, 0, "=40+2", None, 42)
    sheet.write_formula(1, 1, '=HYPERLINK("http://x.invalid")', None, "there")
    book.add_vba_project(io.BytesIO(b"\xd0\xcf\x11\xe0 never run"), is_stream=True)
    book.close()
    assert values(packed.getvalue()) == [{"sum": 42, "text": "there"}]


def with_results(*results: int) -> bytes:
    """Return a workbook with formulas, for which XlsxWriter saves 0 unless it gets a result."""
    packed = io.BytesIO()
    with xlsxwriter.Workbook(packed) as book:
        sheet = book.add_worksheet()
        sheet.write_row(0, 0, ["n", "result"])
        for row, result in enumerate(results, start=1):
            sheet.write_number(row, 0, 0)
            sheet.write_formula(row, 1, "=ROW()-2", None, result)
    return packed.getvalue()


def test_the_zero_of_a_formula_counts_only_if_it_was_calculated() -> None:
    bad = bad_records(with_results(0, 0))
    assert [place for place, _ in bad] == ["Sheet1!B2", "Sheet1!B3"]
    assert "recalculate and save" in bad[0][1]
    assert values(with_results(0, 1)) == [{"n": 0, "result": 0}, {"n": 0, "result": 1}]
    calculated = changed(with_results(0), "xl/workbook.xml", ' fullCalcOnLoad="1"', "")
    assert values(calculated) == [{"n": 0, "result": 0}]


def test_a_stored_batch_keeps_its_cells() -> None:
    def stored(content: bytes, **layout: Any) -> list[Any]:
        readers = readers_of({"legacy": False})
        options = ReadOptions("excel", layout=read_layout("excel", layout), readers=readers)
        return [one.value for one in read([content], options)]

    assert stored(with_results(0)) == [{"n": 0, "result": 0}]
    for form, shown in (("0.00", "7"), ("000_ ", "7"), ("00\\-0;@", "00-7")):
        assert stored(a_book(["a"], [7], form=form), kinds={"a": "text"}) == [{"a": shown}]


def test_a_wrong_declared_dimension_does_not_cut_rows_off() -> None:
    book = changed(a_book(["a"], [1], [2]), SHEET, 'ref="A1:A3"', 'ref="A1:A2"')
    assert values(book) == [{"a": 1}, {"a": 2}]


@pytest.mark.parametrize(
    ("rows", "told"),
    [
        ([], "every column needs a unique, non-empty name"),
        ([["a", "a"]], "every column needs a unique, non-empty name"),
        (
            [["a", "#REF!"]],
            "invalid header in row 1 of sheet Orders: the cell contains the Excel error #REF!",
        ),
    ],
)
def test_a_header_that_names_no_columns_makes_the_file_unreadable(rows: Any, told: str) -> None:
    with pytest.raises(UnreadableInput, match=told):
        read_records(a_book(*rows))


def test_a_header_must_be_that_of_the_layout() -> None:
    assert values(a_book(["b", "a"], [1, 2]), columns=["a", "b"]) == [{"b": 1, "a": 2}]
    with pytest.raises(
        UnreadableInput, match=r"does not match layout\.columns; the sheet has these columns: b, c"
    ):
        read_records(a_book(["b", "c"]), columns=["a", "b"])


def test_a_file_that_unpacks_to_too_much_is_not_read(monkeypatch: pytest.MonkeyPatch) -> None:
    book = a_book(["a"], ["x" * 30_000])
    monkeypatch.setattr(excel_archive, "_UNPACKED_BYTES_MAX", 20_000)
    with pytest.raises(UnreadableInput, match="decompresses to more than the limit of 20000 bytes"):
        read_records(book)
    monkeypatch.undo()
    monkeypatch.setattr(decompression, "_JOINED_BYTES_MAX", 500)
    with pytest.raises(UnreadableInput, match="larger than the limit of 500 bytes"):
        read_records(book)


def test_elements_that_would_fill_the_memory_are_not_read(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(excel_archive, "_ELEMENTS_MAX", 2_000)
    assert len(values(a_book(["a", "b"], *([[1, "x"]] * 1_500)))) == 1_500, "rows are let go"
    book = a_book(["a"], [1])
    for place in ("<sheetData>", "</row>"):
        with pytest.raises(
            UnreadableInput, match=r"sheet1\.xml: more XML elements than the limit of 2000"
        ):
            read_records(changed(book, SHEET, place, f"{'<x/>' * 2_000}{place}"))
    monkeypatch.setattr(excel_archive, "_TAGLESS_BYTES_MAX", 300_000)
    with pytest.raises(UnreadableInput, match="300000 bytes without an XML tag"):
        read_records(changed(book, SHEET, "<sheetData>", f"{' ' * 1_000_000}<sheetData>"))


def test_distinct_texts_have_a_limit_of_their_own(monkeypatch: pytest.MonkeyPatch) -> None:
    rows = [{"a": f"a{n}", "b": f"b{n}", "c": f"c{n}"} for n in range(1_000)]
    packed = io.BytesIO()
    with xlsxwriter.Workbook(packed) as book:
        sheet = book.add_worksheet()
        for number, row in enumerate([{name: name for name in "abc"}, *rows]):
            sheet.write_row(number, 0, row.values())
    monkeypatch.setattr(excel_archive, "_ELEMENTS_MAX", 2_000)
    progress = []
    options = ReadOptions(
        "excel", layout=read_layout("excel", None), on_progress=lambda: progress.append(1)
    )
    records = read([packed.getvalue()], options)
    assert (next(records).value, bool(progress)) == (rows[0], True)
    assert [one.value for one in records] == rows[1:]
    monkeypatch.setattr(excel_archive, "_STRINGS_MAX", 3_000)
    with pytest.raises(UnreadableInput, match="more distinct texts than the limit of 3000"):
        read_records(packed.getvalue())


def test_an_archive_that_lies_about_a_size_is_not_believed() -> None:
    """The library of Python unpacks all at once, and only then cuts off what is too much."""
    whole = b"<a>%b</a>" % (b" " * 5_000_000)
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr(SHEET, whole)
    content = packed.getvalue()
    for result in (len, zlib.crc32):
        content = content.replace(
            struct.pack("<L", result(whole)), struct.pack("<L", result(whole[:10]))
        )
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        assert archive.read(SHEET) == whole[:10], "who believes it notices nothing"
    with pytest.raises(UnreadableInput, match="does not match the size that the archive declares"):
        read_records(content)


def test_rows_without_end_are_not_waited_for() -> None:
    book = changed(a_book(["a"], [1]), SHEET, '<row r="2">', '<row r="99999999999">')
    book = changed(book, SHEET, 'r="A2"', 'r="A99999999999"')
    with pytest.raises(UnreadableInput, match="limit of 1048576 rows"):
        read_records(book)


@pytest.mark.parametrize(
    ("old", "new", "told"),
    [
        (
            "<worksheet",
            "<!DOCTYPE a [<!ENTITY b 'c'>]><worksheet",
            "entity declarations are not supported",
        ),
        ("schemas.openxmlformats.org/spreadsheetml/2006/main", "purl.oclc.org/ooxml/x", "Strict"),
        ("</row>", "", "invalid Excel file: mismatched tag"),
    ],
)
def test_a_malformed_or_unsupported_sheet_is_refused(old: str, new: str, told: str) -> None:
    with pytest.raises(UnreadableInput, match=told):
        read_records(changed(a_book(["a"], [1]), SHEET, old, new))


@pytest.mark.parametrize("name", ["openpyxl", "xlsxwriter"])
def test_a_node_without_the_library_says_what_to_install(
    monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    book = a_book(["a"], [1])
    monkeypatch.setitem(sys.modules, name, None)
    with pytest.raises(
        StepError,
        match=rf"{name} library, .* on this node; install Molecule again",
    ) as raised:
        read_records(book) if name == "openpyxl" else written([{"a": 1}])
    assert raised.value.error_class is ErrorClass.PERMANENT


def test_another_kind_of_file_is_told() -> None:
    with pytest.raises(UnreadableInput, match=r"save the file as \.xlsx without a password"):
        read_records(b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1 old")
    with pytest.raises(UnreadableInput, match="invalid Excel file"):
        read_records(b"a;b\n")
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr("a.txt", "a")
    with pytest.raises(UnreadableInput, match="invalid Excel file"):
        read_records(packed.getvalue())


def test_damage_anywhere_is_seen_or_harmless() -> None:
    book = a_book(["a", "b"], [1, "x"], [2, "y"])
    right = values(book)
    for at in range(0, len(book), 37):
        damaged = book[:at] + bytes([book[at] ^ 0xFF]) + book[at + 1 :]
        try:
            assert values(damaged) == right
        except UnreadableInput:
            continue


def written(value: Any, **layout: Any) -> bytes:
    return write(value, "excel", layout=read_layout("excel", layout))


def test_written_rows_are_read_back_and_strings_stay_strings() -> None:
    rows = [
        {"a": text, "b": number}
        for text, number in [
            ("=1+1", 1), ("http://x.invalid", 0.1), ("007", -5), ("_x0041_ ü\n ", 10**15 - 1),
            ("Main Street 1\r\nHalle", 2), ("a\vb _x000D_ x005F_1", 3), ("<r>a & b</r>", 4),
            ("#N/A", 1e300), ("{=1}", 1e-7), ("x" * 32_767, None),
        ]
    ]  # fmt: skip
    content = written(rows, sheet="März")
    assert [one.value for one in read_records(content, bytes_max=40_000)] == rows
    sheet = openpyxl.load_workbook(io.BytesIO(content))["März"]
    assert {cell.data_type for (cell,) in sheet.iter_rows(min_row=2, max_col=1)} == {"s"}


def test_dates_are_dates_of_excel_when_the_layout_says_so() -> None:
    rows = [{"day": "2026-03-01", "at": "2026-03-01T10:00:00", "code": 7, "n": "12.50"}]
    kinds = {"day": "date", "at": "date_time", "code": "text", "n": "number"}
    content = written(
        rows, kinds=kinds, first_row=3, header=False, columns=["day", "at", "code", "n"]
    )
    sheet = openpyxl.load_workbook(io.BytesIO(content)).active
    assert sheet is not None
    assert [cell.value for cell in sheet[3]] == [
        at(2026, 3, 1), at(2026, 3, 1, 10), "7", 12.5
    ]  # fmt: skip


def test_equal_documents_give_equal_bytes() -> None:
    content = written([{"a": 1}])
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        assert {member.date_time for member in archive.infolist()} == {(1980, 1, 1, 0, 0, 0)}
        assert archive.read("docProps/core.xml").count(b"2000-01-01T00:00:00Z") == 2


@pytest.mark.parametrize(
    ("value", "kind", "told"),
    [
        ("x" * 32_768, "", "longer than Excel's limit of 32767 characters"),
        ("a\x00b", "", r"cannot contain the character '\\x00'"),
        (1234567890123456, "number", "more than 15 digits"),
        ("12345678901234567890", "number", "more digits than an Excel number can store"),
        ("much", "number", "expected a number"),
        ("yes", "boolean", "expected true or false"),
        ("soon", "date", "expected an ISO 8601 date, got 'soon'"),
        (7, "date_time", "expected an ISO 8601 date and time, got 7"),
        ("2026-03-01T10:00:00+01:00", "date_time", "cannot store time zones or microseconds"),
        ("1899-12-31", "date", "cannot store dates before 1900"),
    ],
)
def test_a_value_that_excel_would_change_is_a_data_error(value: Any, kind: str, told: str) -> None:
    with pytest.raises(StepError, match=told) as raised:
        written([{"a": value}], **({"kinds": {"a": kind}} if kind else {}))
    assert raised.value.error_class is ErrorClass.DATA


@pytest.mark.parametrize(
    ("layout", "told"),
    [
        ({"sheet": "a/b"}, "layout.sheet: invalid Excel sheet name"),
        ({"sheet": "x" * 32}, "layout.sheet"),
        ({"header": False}, "layout.columns: is required when `header` is false"),
        (
            {"columns": ["a"], "kinds": {"b": "date"}},
            "layout.kinds.b: this column is not listed in layout.columns",
        ),
        ({"kinds": {"a": "day"}}, "layout.kinds.a: unknown type day"),
        ({"first_row": 0}, "layout.first_row: must be an integer from 1"),
    ],
)
def test_a_fault_in_the_layout_is_told_with_its_place(layout: Any, told: str) -> None:
    with pytest.raises(InvalidConfig, match=told):
        read_layout("excel", layout)
