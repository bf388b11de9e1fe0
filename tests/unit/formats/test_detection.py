"""The whole sample decides a file's format and delimiter, not its first line."""

import pytest

from molecule.formats.format_detection import detect_format
from molecule.formats.preview import Preview, Settings, Source, read_values

EDIFACT = "UNB+ANSI:1+A+B+260301:1200+42'\nUNH+1+ORDERS:D:96A:UN'\nBGM+220'\nUNT+3+1'\nUNZ+1+42'\n"
TITLES = [
    "Sales report",
    "Sales report, March 2026",
    "Sales; March 2026",
    "Sales | March | 2026",
    "Sales, March, 2026, final, v2",
    "Sales report\nACME, Inc.",
    "[Confidential] Sales",
    "<Internal> sales",
    "{draft} sales",
]
TABLES = [
    [
        ["name", "town", "sum"],
        ["Ann", "Halle", "12,5"],
        ["Bob", "Jena", "7,1"],
        ["Eve", "Ulm", "9"],
    ],
    [["name", "sum"], ["Ann", "12,5"], ["Bob", "7,1"], ["Eve", "9,0"]],
    [["name", "town", "land"], ["Ann", "Halle", "DE"], ["Bob", "Jena", "DE"], ["Eve", "Ulm", "DE"]],
]


def preview(text, **settings):
    result = Preview()
    source = Source("input.txt", lambda: iter([text.encode()]))
    result.records = list(read_values(source, Settings(**settings), result))
    return result


@pytest.mark.parametrize("title", TITLES)
def test_a_title_decides_neither_the_format_nor_the_delimiter(title):
    for table in TABLES:
        for delimiter in ",;\t":
            rows = [[cell.replace(delimiter, ".") for cell in row] for row in table]
            result = preview("\n".join([title, *map(delimiter.join, rows)]))
            expected = [dict(zip(rows[0], row, strict=True)) for row in rows[1:]]
            assert (result.records, result.rejected) == (expected, []), (table[0], delimiter)
            assert ["skipped as a title" in one for one in result.warnings] == [True]


@pytest.mark.parametrize(
    "text",
    [
        "name, sum\ntext,EUR\nAnn,12\nBob,7\n",
        "id,the tags\n1,a;b;c\n2,d;e;f\n3,g;h;i\n4,j;k;l\n",
    ],
)
def test_a_first_row_that_fits_the_others_stays_the_header(text):
    result = preview(text)
    assert (result.layout, len(result.records)) == ({"delimiter": ","}, text.count("\n") - 1)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (EDIFACT, "edifact"),
        (f"Orders of 1 March\n{EDIFACT}", "edifact"),
        ('Export, March\n{"a": 1, "b": 2}\n{"a": 3, "b": 4}\n', "json_lines"),
        ("Export\n<a>\n<b>1</b>\n</a>\n", "xml"),
        ("<data>\n1,2\n3,4\n5,6\n</data>\n", "xml"),
        ("[1,2\n,3,4\n,5,6\n,7,8]\n", "json"),
        ("{a: 1,\nb: 2,\nc: 3,\nd: 4}\n", "json"),
        ("[1,2]\n[3,4]\n[5,6]\n", "json_lines"),
        (f'id,message\n1,"\n{EDIFACT}"\n', "csv"),
    ],
)
def test_the_format_is_that_of_most_of_the_sample(text, expected):
    assert detect_format("input.txt", text.encode()) == expected


@pytest.mark.parametrize(("right", "wrong"), [("UNT+3", "UNT+4"), ("UNZ+1", "UNZ+2")])
def test_a_wrong_trailer_count_can_be_a_warning(right, wrong):
    text, lenient = EDIFACT.replace(right, wrong), {"wrong_counts": "warn"}
    assert ["wrong_counts: warn" in one["reason"] for one in preview(text).rejected] == [True]
    result = preview(text, layout=lenient)
    assert (result.records, result.rejected) == (preview(EDIFACT).records, [])
    assert [f"count is {wrong[-1]}" in one for one in result.warnings] == [True]
    misnumbered = preview(text.replace("UNH+1", "UNH+2"), layout=lenient)
    assert "control number" in misnumbered.rejected[0]["reason"]
