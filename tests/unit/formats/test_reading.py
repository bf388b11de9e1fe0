"""Reading bytes into records, however the bytes are split into chunks."""

import csv
import gzip
import io
from collections.abc import Iterator
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.formats import writing
from molecule.formats.compression.decompression import decompress_gzip
from molecule.formats.layouts import CsvLayout
from molecule.formats.reading import read
from molecule.formats.records import BadRecord, ReadOptions, Record, UnreadableInput
from molecule.formats.text_input import lines
from molecule.model.codec import lossless_json

CSV = ReadOptions("csv")
CELL = st.text(alphabet=st.sampled_from('ab,"\n \r;'), max_size=6)


def split_into_chunks(content: bytes, size: int) -> Iterator[bytes]:
    return (content[at : at + size] for at in range(0, len(content), size))


def valid_values(content: bytes, declared: ReadOptions = CSV, size: int = 7) -> list[Any]:
    found = list(read(split_into_chunks(content, size), declared))
    assert all(isinstance(record, Record) for record in found), found
    return [record.value for record in found if isinstance(record, Record)]


def read_outcomes(content: bytes, declared: ReadOptions = CSV) -> list[tuple[int, int, str]]:
    """(number, line, "" or reason) of every record."""
    return [
        (r.number, r.line, r.reason if isinstance(r, BadRecord) else "")
        for r in read(split_into_chunks(content, 5), declared)
    ]


def test_csv_rows_are_texts_by_the_names_of_the_header() -> None:
    assert valid_values(b"a,b\r\n1,\r\n\r\n 2 ,x\n") == [
        {"a": "1", "b": ""},
        {"a": " 2 ", "b": "x"},
    ]
    assert valid_values(b"\xef\xbb\xbfa\n1") == [{"a": "1"}]
    assert valid_values(b"a;b\n1;2\n", ReadOptions("csv", layout=CsvLayout(";"))) == [
        {"a": "1", "b": "2"}
    ]
    assert valid_values("a\nKöln\n".encode("iso-8859-1"), ReadOptions("csv", "iso-8859-1")) == [
        {"a": "Köln"}
    ]


def test_a_quoted_field_goes_over_line_ends_and_lines_are_still_counted() -> None:
    assert valid_values(b'a,b\n"x\ny","""q"""\nz,1\n') == [
        {"a": "x\ny", "b": '"q"'},
        {"a": "z", "b": "1"},
    ]
    assert read_outcomes(b'a,b\n"x\ny",1\nz\n') == [
        (0, 2, ""),
        (1, 4, "the row has 1 fields, but the header has 2"),
    ]


def test_a_quote_inside_an_unquoted_field_is_an_ordinary_character() -> None:
    assert valid_values(b'a,b\n5" pipe,1\n6" pipe,2\n') == [
        {"a": '5" pipe', "b": "1"},
        {"a": '6" pipe', "b": "2"},
    ]


@pytest.mark.parametrize("format_", ["csv", "json_lines"])
def test_no_part_of_an_oversized_record_is_read_as_another_record(format_: str) -> None:
    row = {"csv": b"x,1\n", "json_lines": b"[1]\n"}[format_]
    content = row + b"y" * 50 + row + row
    header = b"a,b\n" if format_ == "csv" else b""
    found = read_outcomes(header + content, ReadOptions(format_, record_bytes_max=20))
    unit = "row" if format_ == "csv" else "line"
    too_long = f"the {unit} is longer than the limit of 20 bytes"
    assert [reason for _, _, reason in found] == ["", too_long, ""]


@pytest.mark.parametrize("content", [b"", b"a,,b\n1,2,3\n", b"a,a\n", b"\xff\n", b'"a\n'])
def test_a_header_that_names_no_columns_makes_all_unreadable(content: bytes) -> None:
    with pytest.raises(UnreadableInput):
        list(read([content], CSV))


def test_json_lines_keep_bad_lines_apart() -> None:
    declared = ReadOptions("json_lines")
    assert read_outcomes(b'{"a":1}\n\n{oops\n2\n', declared) == [
        (0, 1, ""),
        (
            1,
            3,
            "invalid JSON: unexpected character, expected a string key: line 1 column 2 (char 1)",
        ),
        (2, 4, ""),
    ]


def test_json_numbers_keep_their_digits_and_stay_numbers() -> None:
    content = b"[9007199254740993,123456789012345678901234567890,12345678901234567.89,0.5]"
    (numbers,) = valid_values(content, ReadOptions("json"))
    assert lossless_json.dumps(numbers) == content


def test_a_whole_over_the_bound_is_unreadable() -> None:
    with pytest.raises(UnreadableInput, match="larger than the limit of 10 bytes"):
        list(read([b"x" * 6, b"x" * 6], ReadOptions("text", record_bytes_max=10)))


def test_a_packed_bomb_is_read_in_bounded_pieces() -> None:
    bomb = gzip.compress(b"\0" * 20_000_000)
    assert max(len(piece) for piece in decompress_gzip([bomb])) <= 256 * 1024
    found = list(lines(decompress_gzip([bomb]), 1_000_000))
    assert [len(piece) for piece in found] == [1_000_001]


@pytest.mark.parametrize("cut", [1, 8, 20])
def test_a_gzip_stream_that_ends_early_is_told(cut: int) -> None:
    with pytest.raises(UnreadableInput, match="is truncated"):
        list(decompress_gzip([gzip.compress(b"hello" * 100)[:-cut]]))


def test_nothing_is_no_gzip() -> None:
    for chunks in ([], [b""]):
        with pytest.raises(UnreadableInput, match="invalid gzip data"):
            list(decompress_gzip(chunks))


@pytest.mark.parametrize("size", [1, 7, 29, 31, 1_000])
def test_zeros_behind_a_member_are_padding_wherever_the_pieces_end(size: int) -> None:
    padded = gzip.compress(b"a") + b"\0" * 64
    assert b"".join(decompress_gzip(split_into_chunks(padded, size))) == b"a"
    assert b"".join(decompress_gzip(split_into_chunks(padded + gzip.compress(b"b"), size))) == b"ab"


@given(st.binary(max_size=400), st.binary(max_size=400), st.integers(1, 50))
def test_gzip_members_in_any_pieces_give_their_content(
    first: bytes, second: bytes, size: int
) -> None:
    packed = gzip.compress(first) + gzip.compress(second)
    assert b"".join(decompress_gzip(split_into_chunks(packed, size))) == first + second


@given(st.lists(st.tuples(CELL, CELL), max_size=8), st.integers(1, 30))
def test_output_of_the_csv_module_is_read_back(rows: list[tuple[str, str]], size: int) -> None:
    out = io.StringIO()
    writer = csv.writer(out, quoting=csv.QUOTE_ALL)
    writer.writerow(["a", "b"])
    writer.writerows(rows)
    found = valid_values(out.getvalue().encode(), size=size)
    assert found == [{"a": first, "b": second} for first, second in rows]


@given(st.text(max_size=150).map(str.encode), st.integers(1, 40))
def test_any_text_at_all_is_read_to_its_end(content: bytes, size: int) -> None:
    for format_ in ("csv", "json_lines", "json", "text"):
        # The first line decides whether the file has this format at all.
        header = {"csv": b"a,b\n", "json_lines": b"{}\n"}.get(format_, b"")
        found = list(read(split_into_chunks(header + content, size), ReadOptions(format_)))
        assert [record.number for record in found] == list(range(len(found)))


@given(
    st.lists(
        st.fixed_dictionaries({"a": st.text(alphabet="xy,\"\n;'", max_size=5), "b": st.text("z")}),
        min_size=1,
        max_size=5,
    )
)
def test_written_csv_is_read_back(rows: list[dict[str, str]]) -> None:
    filled = [{name: value or "-" for name, value in row.items()} for row in rows]
    assert valid_values(writing.write(filled, "csv")) == filled


def test_numbers_are_written_without_an_exponent() -> None:
    content = writing.write([{"a": 1e-7, "b": -1.5e22, "c": 0.1, "d": 5.0, "e": None}], "csv")
    assert content == b"a,b,c,d,e\r\n0.0000001,-15000000000000000000000,0.1,5.0,\r\n"


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_a_cr_at_the_end_of_a_field_is_not_lost_in_its_line_end(line_end: str) -> None:
    rows = [{"a": "x\ry", "b": "z\r"}, {"a": "", "b": "\n"}]
    content = writing.write(rows, "csv", layout=CsvLayout(line_end=line_end))
    assert content.startswith(f"a,b{line_end}".encode())
    assert valid_values(content) == rows


@pytest.mark.parametrize(
    ("format_", "content", "values"),
    [
        ("csv", b'a\r\n"x\n""y,"\n\0\xc3\xa9', [{"a": 'x\n"y,'}, {"a": "\0é"}]),
        ("json_lines", b'{"a":"\xc3\xa9"}\r\n\n[1]', [{"a": "é"}, [1]]),
        ("json", b'{"a":\n"\xc3\xa9"}', [{"a": "é"}]),
        ("text", b"a\n\0\xc3\xa9", ["a\n\0é"]),
    ],
)  # fmt: skip
def test_wherever_the_pieces_end_the_records_are_the_same(
    format_: str, content: bytes, values: list[Any]
) -> None:
    for cut in range(len(content) + 1):
        found = list(read([content[:cut], content[cut:]], ReadOptions(format_)))
        assert [record.value for record in found if isinstance(record, Record)] == values
        assert len(found) == len(values)
