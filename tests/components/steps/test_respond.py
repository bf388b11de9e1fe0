"""`respond`: what is sent to the caller, and what is never sent."""

import pytest

from molecule.component.contract import Emit
from molecule.component.http.http_response import Answer
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step


def said(config: str, value: object = None) -> Answer:
    context = a_context()
    document = a_document(value)
    assert a_step(config).component.process(document, context) == Emit(None, document)
    (answer,) = context.answers
    return answer


@pytest.mark.parametrize(
    ("value", "media_type", "body"),
    [
        ({"a": 1}, "application/json", b'{"a":1}'),
        ("hi", "text/plain; charset=utf-8", b"hi"),
        (b"\x00", "application/octet-stream", b"\x00"),
    ],
)
def test_body_is_the_document_unless_it_is_given(
    value: object, media_type: str, body: bytes
) -> None:
    assert said("{type: respond}", value) == Answer(200, (("content-type", media_type),), body)


def test_status_and_headers_come_from_the_document() -> None:
    config = '{type: respond, status: "${code}", headers: {Content-Type: a/b}, body: x}'
    assert said(config, {"code": 404}) == Answer(404, (("content-type", "a/b"),), b"x")


XML = b'<?xml version="1.0" encoding="utf-8"?>\n'


@pytest.mark.parametrize(
    ("media_type", "value", "body"),
    [
        ("application/xml", {"ack": {"by": "A & B"}}, XML + b"<ack><by>A &amp; B</by></ack>\n"),
        ("application/xml", None, b""),
        ("text/csv", [{"a": 1, "b": "x,y"}, {"a": 2, "b": None}], b'a,b\r\n1,"x,y"\r\n2,\r\n'),
        ("text/csv; charset=iso-8859-1", {"a": "ü"}, b"a\r\n\xfc\r\n"),
        ("application/x-ndjson", [{"a": 1}, {"a": 2}], b'{"a":1}\n{"a":2}\n'),
        ("application/x-www-form-urlencoded", {"a": "b c"}, b"a=b+c"),
        ("application/problem+json", {"a": 1}, b'{"a":1}'),
        ("application/json", '{"a": 1}', b'{"a": 1}'),
        ("application/json", "done", b'"done"'),
        ("application/json", None, b"null"),
    ],
)
def test_the_body_is_encoded_as_its_content_type_says(
    media_type: str, value: object, body: bytes
) -> None:
    answer = said(f"{{type: respond, headers: {{Content-Type: '{media_type}'}}}}", value)
    assert answer == Answer(200, (("content-type", media_type),), body)


def test_a_layout_names_the_elements_of_a_list() -> None:
    config = "{type: respond, headers: {content-type: text/xml}, layout: {record: all/one}}"
    assert said(config, [{"a": 1}, {}]).body == XML + b"<all><one><a>1</a></one><one/></all>\n"


def test_headers_say_numbers_and_booleans_as_json_does() -> None:
    config = '{type: respond, status: 204, headers: {x-ok: "${ok}", x-n: "${n}"}}'
    assert said(config, {"ok": True, "n": 1.5}).headers == (("x-n", "1.5"), ("x-ok", "true"))
    assert said(config, {"ok": ["a", 1], "n": None}).headers == (("x-ok", '["a",1]'),)


def test_status_without_a_body_sends_none() -> None:
    assert said("{type: respond, status: 204, body: x}") == Answer(204, (), b"")


@pytest.mark.parametrize(
    ("config", "value", "what"),
    [
        ("{type: respond, status: 99}", None, "status"),
        ("{type: respond, status: 101}", None, "status"),
        ('{type: respond, status: "${s}"}', {"s": True}, "status"),
        ('{type: respond, headers: {x-a: "${v}"}}', {"v": "a\r\nset-cookie: b"}, "printable"),
        ('{type: respond, headers: {x-a: "${v}"}}', {"v": "é"}, "printable"),
        ("{type: respond, headers: {'x a': b}}", None, "not a valid header name"),
        ("{type: respond, headers: {Content-Length: 5}}", None, "gateway"),
        ("{type: respond, headers: {transfer-encoding: chunked}}", None, "gateway"),
        ("{type: respond, headers: {content-type: text/html}}", {"a": 1}, "sent as text/html"),
        ("{type: respond, headers: {content-type: text/xml}}", {"a": 1, "b": 2}, "root element"),
        ("{type: respond}", "x" * 70_000, "the limit is 65536"),
    ],
)
def test_an_invalid_status_or_header_is_a_step_error(config: str, value: object, what: str) -> None:
    with pytest.raises(StepError, match=what):
        said(config, value)
