"""The settings of CSV: delimiter, quote, header, columns."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, Record, UnreadableInput
from molecule.formats.writing import write
from molecule.model.errors import InvalidConfig, StepError


def read_rows(content: bytes, layout: Any) -> list[Any]:
    declared = ReadOptions("csv", layout=read_layout("csv", layout))
    return [
        one.value if isinstance(one, Record) else one.reason for one in read([content], declared)
    ]


def written(rows: Any, layout: Any) -> bytes:
    return write(rows, "csv", layout=read_layout("csv", layout))


def test_delimiter_and_quote_are_those_of_the_layout() -> None:
    layout = {"delimiter": ";", "quote": "'", "line_end": "lf"}
    content = b"a;b\n'x;''y''\n';1,5\n\"z\";2\n"
    assert read_rows(content, layout) == [{"a": "x;'y'\n", "b": "1,5"}, {"a": '"z"', "b": "2"}]
    assert written(read_rows(content, layout), layout) == content


def test_without_quoting_a_quote_is_an_ordinary_character() -> None:
    layout = {"delimiter": "\t", "quote": "none", "line_end": "lf"}
    assert read_rows(b'a\tb\n"x\t"\n', layout) == [{"a": '"x', "b": '"'}]
    assert written({"a": '"x', "b": '"'}, layout) == b'a\tb\n"x\t"\n'
    for text in ("1\t2", "1\n2"):
        with pytest.raises(StepError, match="quoting is disabled"):
            written({"a": text, "b": ""}, layout)


def test_columns_name_what_has_no_header() -> None:
    layout = {"header": False, "columns": ["b", "a"]}
    assert read_rows(b"\xef\xbb\xbf1,2\n\n3,4,5\n", layout) == [
        {"b": "1", "a": "2"},
        "the row has 3 fields, but layout.columns has 2",
    ]
    assert read_rows(b"", layout) == []
    assert written([{"a": 1, "b": 2}, {"a": 3}], layout) == b"2,1\r\n,3\r\n"


def test_columns_are_written_in_their_order_and_no_others() -> None:
    layout = {"columns": ["b", "a"]}
    assert written({"a": 1, "b": 2}, layout) == b"b,a\r\n2,1\r\n"
    assert written([], layout) == b"b,a\r\n"
    with pytest.raises(StepError, match="c: this field is not a column in the layout"):
        written({"a": 1, "c": 2}, layout)


def test_a_header_with_other_columns_than_the_layout_makes_all_unreadable() -> None:
    assert read_rows(b"a,b\n1,2\n", {"columns": ["b", "a"]}) == [{"a": "1", "b": "2"}]
    with pytest.raises(
        UnreadableInput, match=r"does not match layout\.columns; missing: 'b'; unknown: 'c'"
    ):
        read_rows(b"a,c\n1,2\n", {"columns": ["b", "a"]})


@pytest.mark.parametrize(
    ("layout", "place"),
    [
        ({"delimiter": ";;"}, "layout.delimiter: must be a single character in quotes, got ';;'"),
        (
            {"delimiter": "x"},
            ("layout.delimiter: must be an ASCII character other than a letter or digit, got 'x'"),
        ),
        ({"delimiter": '"'}, "layout.quote: must be different from the delimiter"),
        (
            {"separator": ";"},
            "layout.separator: unknown setting; valid settings are delimiter, quote, header",
        ),
        ({"header": False}, "layout.columns: is required when `header` is false"),
        ({"header": "no"}, "layout.header: must be true or false, got 'no'"),
        ({"columns": ["a", "a"]}, "layout.columns: column names must be unique and non-empty"),
    ],
)
def test_a_fault_in_the_layout_is_told(layout: Any, place: str) -> None:
    with pytest.raises(InvalidConfig) as raised:
        read_layout("csv", layout)
    assert raised.value.message.startswith(place)


CELL = st.text(alphabet=st.sampled_from("ab,\"\n \r;'|"), max_size=6)


@given(
    st.lists(st.fixed_dictionaries({"x": CELL, "y": CELL}), max_size=5),
    st.sampled_from([",", ";", "|", "'"]),
    st.booleans(),
)
def test_written_rows_are_read_back(
    rows: list[dict[str, str]], delimiter: str, has_header: bool
) -> None:
    layout = {"delimiter": delimiter, "header": has_header, "columns": ["x", "y"], "quote": '"'}
    assert read_rows(written(rows, layout), layout) == rows
