"""`split`: parts in order, with ids that a repeat gives again."""

import gzip
from typing import Any

import pytest

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
from tests.components.faults import faults_of


def parts(config: str, value: Any) -> list[Any]:
    emitted = a_step(config).component.process(a_document(value, p=1), a_context())
    assert [str(emit.document.id) for emit in emitted] == [f"0.{at}" for at in range(len(emitted))]
    assert all(emit.document.properties == {"p": 1} for emit in emitted)
    return [emit.document.value for emit in emitted]


@pytest.mark.parametrize(
    ("lines", "found"), [([{"a": 1}, 2], [{"a": 1}, 2]), ({"a": 1}, [{"a": 1}]), ([], [])]
)
def test_items_of_a_path(lines: Any, found: list[Any]) -> None:
    assert parts("{type: split, path: lines}", {"lines": lines}) == found


def test_a_path_that_gives_nothing_makes_no_documents() -> None:
    assert parts("{type: split, path: lines}", {}) == []


@pytest.mark.parametrize(
    ("format_", "content", "found"),
    [
        ("csv", b"a,b\n1,x\n2,y\n", [{"a": "1", "b": "x"}, {"a": "2", "b": "y"}]),
        ("json_lines", b'{"a":1}\n2\n', [{"a": 1}, 2]),
        ("lines", "one\r\ntwo\n\nfour", ["one", "two", "", "four"]),
        ("lines", b"caf\xc3\xa9\n", ["caf\u00e9"]),
        (
            "lines",
            "\ufeffPID|1\rOBX|a\x0bb\x0c\x1c\x85\u2028c\r\r",
            ["PID|1", "OBX|a\x0bb\x0c\x1c\x85\u2028c", ""],
        ),
        ("lines", "", []),
        ("json_lines", b'\xef\xbb\xbf{"a":1}\n', [{"a": 1}]),
        ("json", b"\xef\xbb\xbf[1]", [[1]]),
    ],
)
def test_records_of_a_format(format_: str, content: Any, found: list[Any]) -> None:
    assert parts(f"{{type: split, format: {format_}}}", content) == found


def test_packed_bytes_are_unpacked() -> None:
    config = "{type: split, format: lines, compression: gzip}"
    assert parts(config, gzip.compress(b"a\nb\n")) == ["a", "b"]


def test_more_parts_than_max_are_refused_before_any_is_handed_on() -> None:
    with pytest.raises(StepError, match=r"more than 2 parts \(max\)") as raised:
        parts("{type: split, path: lines, max: 2}", {"lines": [1, 2, 3]})
    assert raised.value.error_class is ErrorClass.LIMIT


@pytest.mark.parametrize(
    ("format_", "content", "told"),
    [
        ("csv", b"a,b\n1\n", "line 2: the row has 1 fields, but the header has 2"),
        ("json_lines", b"{}\nzzz\n", "line 2: invalid JSON"),
        ("csv", {"a": 1}, "the document must be a string or bytes"),
        ("lines", b"\xff", "invalid utf-8"),
    ],
)
def test_malformed_content_is_a_data_error(format_: str, content: Any, told: str) -> None:
    with pytest.raises(StepError, match=told) as raised:
        parts(f"{{type: split, format: {format_}}}", content)
    assert raised.value.error_class is ErrorClass.DATA


@pytest.mark.parametrize("fields", ["", ", path: a, format: csv"])
def test_split_needs_exactly_one_of_path_and_format(fields: str) -> None:
    result = faults_of(f"{{id: it, type: split{fields}}}")
    assert any("split needs exactly one of path and format" in fault for fault in result)


@pytest.mark.parametrize("declared", ["iso-8859-1", "utf-16", "utf-8"])
def test_the_declared_encoding_of_an_xml_string_is_ignored(declared: str) -> None:
    content = f'<?xml version="1.0" encoding="{declared}"?><a>K\u00f6ln</a>'
    config = "{type: split, format: xml, layout: {record: a}}"
    assert parts(config, content) == [{"_": "K\u00f6ln"}]
