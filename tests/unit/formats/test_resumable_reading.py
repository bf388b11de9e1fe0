"""Resuming in the middle of a file gives the same records as reading from the start."""

from collections.abc import Iterator

import pytest
from hypothesis import given
from hypothesis import strategies as st

from molecule.formats.layouts import read_layout
from molecule.formats.reading import read
from molecule.formats.records import ReadOptions, ReadResult
from molecule.formats.resumable_reading import Mark, ResumableRecords

_ROWS = st.sampled_from(
    ["", "1,2,3", '1,"two\nlines",3', '1,"",3', '1,"open,3', "1,2", "longer than the bound" * 9]
)


@given(
    rows=st.lists(_ROWS, max_size=25),
    end=st.sampled_from(["\n", "\r\n"]),
    chunk=st.sampled_from([1, 3, 7, 20, 64]),
)
def test_from_every_mark_the_same_rows_come(rows: list[str], end: str, chunk: int) -> None:
    content = end.join(["a,b,c", *rows]).encode()
    _check(content, ReadOptions("csv", record_bytes_max=100), chunk)


@pytest.mark.parametrize(
    ("content", "declared"),
    [
        (b'{"n": 1}\n\n{"n": 2}\nwrong\n{"n": 3}\n' * 5, ReadOptions("json_lines")),
        (b"a,b\n" + b"x,2\n" * 9 + b"Total,18\n", ReadOptions("csv")),
        (b"a,b,c\n" + b"x,y,2\n" * 9 + b"Total,,18\nDraft,,\nOf,May,\n", ReadOptions("csv")),
        (b"n;m\n1,5;1\n" + b"1.250;2\n" * 9, ReadOptions("csv", layout=read_layout(
            "csv", {"kinds": {"n": "decimal"}}
        ))),
        (b"one\r\n\ntwo\n" * 9, ReadOptions("lines")),
        (b"\xef\xbb\xbfone\n\xef\xbb\xbftwo\n" * 9, ReadOptions("lines")),
        (b"\xef\xbb\xbf\xc3\xbc\n" * 9, ReadOptions("lines", "iso-8859-1")),
        (b"\xc3\xbc\n\xef\xbb\xbf\xc3\xbc\n" * 9, ReadOptions("lines", "iso-8859-1")),
        (b'{"n": 1}\n\xef\xbb\xbf{"n": 2}\n' * 9, ReadOptions("json_lines")),
        (b"\xef\xbb\xbf1\n2\n" * 9, ReadOptions("csv", layout=read_layout(
            "csv", {"columns": ["n"], "header": False}
        ))),
        ("a,b\nä,ö\n".encode("utf-16") * 1, ReadOptions("csv", "utf-16")),
        (b"1 a\n2 b\n" * 9, ReadOptions("fixed_width", layout=read_layout(
            "fixed_width", {"columns": [{"name": "n", "width": 2}, {"name": "t", "width": 1}]}
        ))),
    ],
)  # fmt: skip
def test_so_it_is_for_other_formats(content: bytes, declared: ReadOptions) -> None:
    _check(content, declared, 5)


def test_a_long_file_of_lines_has_marks_on_its_way() -> None:
    content = b"a,b\n" + b"1,2\n" * 100
    assert _check(content, ReadOptions("csv"), 40) > 5


def _check(content: bytes, declared: ReadOptions, chunk: int) -> int:
    """Compares reading from each mark with reading from the beginning; how many there were."""

    def chunks(at: int) -> Iterator[bytes]:
        return (content[start : start + chunk] for start in range(at, len(content), chunk))

    whole = list(read(chunks(0), declared))
    records = ResumableRecords(chunks, declared, Mark())
    found: list[ReadResult] = []
    marks: dict[Mark, None] = {}
    for record in records:
        found.append(record)
        marks[records.mark] = None
    assert found == whole
    for mark in marks:
        rest = [record for record in whole if record.number >= mark.records]
        assert list(ResumableRecords(chunks, declared, mark)) == rest, mark
    return len(marks)
