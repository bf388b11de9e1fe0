"""Character encodings, in every text format."""

from typing import Any

import pytest

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import (
    CHARSETS,
    ReadOptions,
    Record,
    UnreadableInput,
)
from molecule.formats.writing import write

HEADERS = {
    "interchange": {"e5": "ZZ", "e6": "A", "e7": "ZZ", "e8": "B", "e9": "260301", "e10": "1200"}
    | {"e12": "00501", "e13": 7, "e15": "T"},
    "group": {"e1": "PO", "e6": 7},
    "message": {"e1": "850"},
}
FORMATS: dict[str, tuple[Any, Any]] = {
    "csv": (None, [{"a": "é, x", "b": "\n"}, {"a": "ñ", "b": "1"}]),
    "fixed_width": (
        {"columns": [{"name": "a", "width": 3}], "widths": "characters"},
        [{"a": "é"}, {"a": "ñ"}],
    ),
    "x12": (None, [HEADERS | {"segments": [{"tag": "N1", "e1": [{"c1": "éñ"}]}]}]),
    "xml": ({"record": "all/r"}, [{"a": {"_": "é"}}, {"_b": "ñ"}]),
    "text": (None, "éñ\n"),
}


def read_back(content: bytes, format_: str, charset: str, size: int) -> list[Any]:
    pieces = (content[at : at + size] for at in range(0, len(content), size))
    layout = read_layout(format_, FORMATS[format_][0])
    found = list(read(pieces, ReadOptions(format_, charset, layout=layout)))
    assert all(isinstance(one, Record) for one in found), found
    return [one.value for one in found if isinstance(one, Record)]


@pytest.mark.parametrize(
    "charset", [name for name in CHARSETS if b"?" not in "éñ".encode(name, "replace")]
)
@pytest.mark.parametrize("format_", FORMATS)
def test_content_round_trips_in_each_charset(format_: str, charset: str) -> None:
    layout, value = FORMATS[format_]
    content = write(value, format_, charset=charset, layout=read_layout(format_, layout))
    for size in (1, 3, 1_000):
        found = read_back(content, format_, charset, size)
        if format_ == "x12":
            assert [one["segments"] for one in found] == [one["segments"] for one in value]
        else:
            assert found == (value if isinstance(value, list) else [value])


def test_half_a_pair_of_utf_16_makes_the_file_unreadable() -> None:
    content = "a\n1\n".encode("utf-16") + b"\x00\xd8" + "2\n3\n".encode("utf-16-le")
    with pytest.raises(UnreadableInput, match="invalid utf-16 at byte 10"):
        list(read([content], ReadOptions("csv", "utf-16")))


@pytest.mark.parametrize("format_", ["csv", "fixed_width", "json_lines", "lines"])
@pytest.mark.parametrize("is_reopened", [False, True])
def test_a_late_invalid_byte_refuses_the_file_before_its_first_record(
    format_: str, is_reopened: bool
) -> None:
    chunks = [b'"a"\n'] * 1_000 + ['"ü"\n'.encode("cp1252")]
    layout = read_layout(format_, FORMATS.get(format_, (None,))[0])
    reopen = chunks.__iter__ if is_reopened else None
    options = ReadOptions(format_, layout=layout, refuses_early=True, reopen=reopen)
    fix = "save the file as UTF-8" if format_ == "json_lines" else "set `charset`"
    with pytest.raises(UnreadableInput, match=f"invalid utf-8 at byte 4001; {fix}"):
        next(read(iter(chunks), options))


def test_half_a_character_at_the_end_makes_utf_16_unreadable() -> None:
    with pytest.raises(UnreadableInput, match="invalid utf-16 at byte 8"):
        list(read(["a\n1\n".encode("utf-16")[:-1]], ReadOptions("csv", "utf-16")))


@pytest.mark.parametrize("format_", ["csv", "fixed_width", "x12"])
def test_a_mark_before_everything_is_no_content(format_: str) -> None:
    layout, value = FORMATS[format_]
    content = write(value, format_, layout=read_layout(format_, layout))
    plain = read_back(content, format_, "utf-8", 1_000)
    for size in (1, 2, 3, 1_000):
        assert read_back(b"\xef\xbb\xbf" + content, format_, "utf-8", size) == plain
        # It says UTF-8, whatever was agreed upon once.
        assert read_back(b"\xef\xbb\xbf" + content, format_, "windows-1252", size) == plain
