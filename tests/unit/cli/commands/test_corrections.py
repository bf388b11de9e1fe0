"""An exported file of rejected rows, after people and spreadsheets have changed it."""

import pytest

from molecule.api.http.rejected_rows_file import RejectedRowsFile
from molecule.cli.client.failures import Failure
from molecule.cli.repair import cells, correction_sheet
from molecule.model.codec import lossless_json

FIRST = {"zip": "00417", "name": " Gödel", "count": -3, "step": "=A1", "paid": True, "note": None}
SECOND = {"zip": "1", "name": "two\nlines", "count": -4}


def export(rows, code="invalid"):
    file = RejectedRowsFile()
    failure = {"step": "check", "error_code": code, "error": "no"}
    file.add(
        {**failure, "id": f"7.{n}", "document": f"0.{n}", "documents": [{"value": row}]}
        for n, row in zip((1, 10), rows, strict=False)
    )
    return file


def correct(edit, rows=(FIRST, SECOND), *, encoding="utf-8-sig", accepted=(), code="invalid"):
    text = edit(b"".join(export(rows, code).csv()).decode("utf-8-sig"))
    lines = b"".join(export(rows, code).json_lines()).splitlines()
    sheet = correction_sheet.read(text.encode(encoding), "bad.csv")
    result = correction_sheet.corrections(sheet, list(map(lossless_json.loads, lines)), accepted)
    return [(one.dead_letter, one.document) for one in result]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("separator", ",;\t")
def test_only_changed_cells_change_and_rows_keep_their_source_order(encoding, separator):
    def edit(text):
        for old, new in {"-3": "3", "-4": "4.5", "7.10": "7.1", "true": "TRUE"}.items():
            text = text.replace(old, new)
        header, *rows = text.replace(",", separator).split("\r\n")
        return "\r\n".join(["Bad rows", header, *reversed(rows), separator * 3])

    expected = [("7.1", FIRST | {"count": 3}), ("7.10", SECOND | {"count": 4.5})]
    assert correct(edit, encoding=encoding) == expected


def test_a_file_in_another_encoding_is_refused():
    with pytest.raises(Failure) as raised:
        correct(lambda text: f"Köln\r\n{text}", encoding="cp1252")
    assert raised.value.why == "byte 1 is not valid UTF-8; save the file as CSV UTF-8"


def test_deleted_rows_and_columns_stay_as_they_were():
    text = "Count ;dead_letter;record_number\n2,5;7,1;11\n"
    assert correct(lambda _: text) == [("7.10", SECOND | {"count": 2.5})]


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ("00417", "417", "row 2, column zip: a spreadsheet may have changed '00417' to '417'"),
        ("-3", "three", "expected a JSON number"),
        ("-3", '"1,234"', "ambiguous"),
        ("7.10", "07. Okt", "row 3, columns dead_letter and record_number"),
        ("zip", "code", "no rejected row has this field"),
        ("zip", "name", "the column name twice"),
        ("-4,,,", "-4,,,,x", "row 3 has 12 cells"),
    ],
)
def test_a_doubtful_file_is_refused(old, new, problem):
    with pytest.raises(Failure) as raised:
        correct(lambda text: text.replace(old, new))
    assert problem in raised.value.why


def test_an_accepted_column_takes_its_new_format():
    result = correct(lambda text: text.replace("00417", "417"), accepted=["zip"])
    assert result == [("7.1", FIRST | {"zip": "417"})]


def test_an_unparsed_row_needs_a_whole_record():
    with pytest.raises(Failure):
        correct(lambda text: text.replace("a|b", "a"), ["a|b"], code="bad_record")
    result = correct(lambda text: text.replace("a|b", '{"a":1}'), ["a|b"], code="bad_record")
    assert result == [("7.1", {"a": 1})]


@pytest.mark.parametrize(
    ("old", "converted", "corrected"),
    [
        ("4006381333931", "4,00638E+12", "4006381333932"),
        ("1234567890123456789", "1234567890123450000", "2234567890123456789"),
        ("+4930123", "4930123", "+4930124"),
        ("9.90", "9.9", "9.95"),
        (0.123456789012, "0.123456789", "0.2"),
        ("2026-01-02", "1/2/2026", "2026-01-03"),
        ("2026-01-02", "46024", "2025-01-02"),
        ("SEPT2", "02-Sep", "SEPT3"),
        ("1.5", "01. Mai", "1.6"),
        ("true", "TRUE", "false"),
        ("Łukasz", "?ukasz", "Lukasz"),
        ("a b", "a\xa0b", "ab"),
        ("=x", "#NAME?", "x"),
    ],
)
def test_a_conversion_is_told_from_a_correction(old, converted, corrected):
    assert cells.is_reformatted(old, converted)
    assert not cells.is_reformatted(old, corrected)
