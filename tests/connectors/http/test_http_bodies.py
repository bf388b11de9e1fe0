"""Request bodies, response charsets and error responses of the `http` connector."""

import codecs
import json
from dataclasses import replace
from types import SimpleNamespace

import pytest
from aiohttp import web

from molecule.component.contract import Reply, Request
from molecule.connector_base.http.responses.error_responses import ERROR_BYTES_MAX, status_error
from molecule.connector_base.http.responses.response_bodies import parse_body
from molecule.engine.protocol import failures
from molecule.model.document import DocumentRef, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.exact_number import ExactNumber
from molecule.sdk import testing
from molecule.worker.security.redaction import Redactor

FORM = "application/x-www-form-urlencoded"
MULTIPART = "multipart/form-data"
LATIN_XML = '<?xml version="1.0" encoding="ISO-8859-1"?><a>ü</a>'


def post(content_type=None, **fields):
    headers = {"content-type": content_type} if content_type else {}
    step = {"type": "http.request", "connection": "api", "method": "POST", "headers": headers}
    return json.dumps(step | fields)


def prepared(config, value, media_type="application/json"):
    document = replace(testing.make_document(value), media_type=media_type)
    return testing.make_step(config).component.prepare(document, testing.make_context()).body


@pytest.fixture
async def api():
    """A server that records parsed forms and returns `api.response()`."""
    state = SimpleNamespace(forms=[], response=web.Response)

    async def respond(request):
        form = await request.post()
        state.sent = request.headers.get("Content-Type"), request.content_length
        state.length = request.content_length
        state.forms.append([(name, describe(value)) for name, value in form.items()])
        return state.response()

    def describe(value):
        if not isinstance(value, web.FileField):
            return value
        with value.file as file:
            return value.filename, value.content_type, file.read()

    app = web.Application()
    app.router.add_route("*", "/", respond)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    url = f"http://127.0.0.1:{runner.addresses[0][1]}"
    state.client = testing.make_client("http", f"{{base_url: '{url}', response_bytes_max: 5000}}")
    state.url = url
    await state.client.open()
    yield state
    await state.client.close()
    await runner.cleanup()


@pytest.mark.parametrize(
    ("content_type", "value", "content"),
    [
        (None, "hi", b"hi"),
        (None, {"n": ExactNumber("1234567890.1234567891")}, b'{"n":1234567890.1234567891}'),
        ("application/json", "hi", b'"hi"'),
        ("application/json; charset=iso-8859-1", {"a": "ü"}, b'{"a":"\xfc"}'),
        ("application/x-amz-json-1.1", {"b": 1, "a": 2}, b'{"b":1,"a":2}'),
        ("application/x-ndjson", [{"a": 1}, {"a": 2}], b'{"a":1}\n{"a":2}\n'),
        ("text/plain", 'say "ü"', 'say "ü"'.encode()),
        ("text/plain; charset=windows-1252", "5 €", b"5 \x80"),
        ("text/xml; charset=iso-8859-1", LATIN_XML, LATIN_XML.encode("latin-1")),
        ("text/xml", b"\xff raw", b"\xff raw"),
        ("text/csv", [{"a": 1, "b": "x,y"}], b'a,b\r\n1,"x,y"\r\n'),
        (FORM, {"b": "x&y=ü", "a": [1, True], "c": None}, b"b=x%26y%3D%C3%BC&a=1&a=true&c="),
        (FORM, {"i": [{"p": 5}], "m": {"k": ["v"]}}, b"i%5B0%5D%5Bp%5D=5&m%5Bk%5D%5B0%5D=v"),
        (f"{FORM}; charset=iso-8859-1", {"a": "ü"}, b"a=%FC"),
        (FORM, "a=1&b=2", b"a=1&b=2"),
    ],
)
def test_the_body_is_encoded_as_its_content_type_says(content_type, value, content):
    request = prepared(post(content_type), value)
    assert request["content"] == content
    default = "text/plain; charset=utf-8" if isinstance(value, str) else "application/json"
    assert list(request["headers"].values()) == [content_type or default]


def test_a_map_is_written_as_xml_with_escaped_text():
    config = post("application/xml", layout={"namespace": "urn:x", "order": {"o": ["z", "a"]}})
    content = prepared(config, {"o": {"_id": 7, "a": "<&>", "z": [1, 2]}})["content"]
    assert content.splitlines()[1] == (
        b'<o xmlns="urn:x" id="7"><z>1</z><z>2</z><a>&lt;&amp;&gt;</a></o>'
    )


def test_an_xml_document_keeps_its_media_type():
    request = prepared(post(), "<a/>", "text/xml")
    assert (request["content"], request["headers"]) == (b"<a/>", {"Content-Type": "text/xml"})


@pytest.mark.parametrize(
    ("content_type", "value", "message"),
    [
        ("text/plain; charset=ascii", "ü", "ascii lacks 'ü'"),
        ("text/plain; charset=klingon", "a", "klingon is unknown"),
        ("text/xml", {"a": 1, "b": 2}, "one key that names the root"),
        (FORM, [1], "must be a map"),
        (MULTIPART, {"f": {"filename": "a"}}, "a file needs"),
        (MULTIPART, {"f": {"filename": "a", "base64": "?"}}, "not valid base64"),
        (MULTIPART, {"f": {"filename": "a", "content_type": "a\r\nb: c"}}, "control character"),
    ],
)
def test_a_body_that_does_not_fit_its_type_is_a_data_error(content_type, value, message):
    with pytest.raises(StepError, match=message) as raised:
        prepared(post(content_type), value)
    assert raised.value.error_class is ErrorClass.DATA


@pytest.mark.parametrize(
    ("shared", "fields", "expected"),
    [
        ("text/xml", {"body": "<a>${t}</a>"}, ("text/xml; charset=utf-8", len("<a>&amp;</a>"))),
        ("application/vnd.api+json", {}, ("application/vnd.api+json", len('{"t":"&"}'))),
        ("application/json", {"body": "${t}"}, ("text/plain; charset=utf-8", 1)),
        ("text/xml", {"content_type": "application/json"}, ("application/json", len('{"t":"&"}'))),
        (FORM, {"body": "a=${t}"}, None),
        ("text/xml", {}, None),
    ],
)
async def test_a_body_has_the_content_type_of_its_connection(api, shared, fields, expected):
    settings = json.dumps({"base_url": api.url, "headers": {"Content-Type": shared}})
    client = testing.make_client("http", settings)
    await client.open()
    try:
        if expected:
            await testing.run_operation(client, post(**fields), {"t": "&"})
        else:
            with pytest.raises(StepError, match=f"add `Content-Type: {shared}`"):
                await testing.run_operation(client, post(**fields), {"t": "&"})
    finally:
        await client.close()
    assert getattr(api, "sent", None) == expected


async def test_a_server_reads_the_fields_and_files_of_a_multipart_body(api):
    value = {
        "text": {"filename": 'a"\r\n.csv', "content_type": "text/csv", "content": "ü"},
        "coded": {"filename": "b.bin", "base64": "/wA="},
        "raw": b"\xff",
        "tag": ["x", 2],
    }
    await testing.run_operation(api.client, post(MULTIPART), value)
    assert api.forms[0] == [
        ("tag", "x"),
        ("tag", "2"),
        ("text", ("a%22%0D%0A.csv", "text/csv", "ü".encode())),
        ("coded", ("b.bin", "application/octet-stream", b"\xff\x00")),
        ("raw", ("raw", "application/octet-stream", b"\xff")),
    ]
    assert prepared(post(MULTIPART), value) == prepared(post(MULTIPART), value)


async def test_stored_content_is_streamed_as_a_file(api):
    chunks = {"a": b"first ", "b": b"second"}
    stored = Stored("big.csv", [DocumentRef(name, len(chunk)) for name, chunk in chunks.items()])

    async def fetch(reference):
        return chunks[reference.digest]

    operation = testing.make_step(post(MULTIPART, body={"f": {"filename": "${name}"}})).component
    request = operation.prepare(testing.make_document(stored), testing.make_context())
    await operation.perform(api.client, request, replace(testing.make_call(), fetch=fetch))
    assert api.forms == [[("f", ("big.csv", "application/octet-stream", b"first second"))]]
    assert api.length is not None


@pytest.mark.parametrize(
    ("content_type", "content", "value"),
    [
        ("application/json; charset=ISO-8859-1", b'["\xfc"]', ["ü"]),
        ("application/json; charset=ISO-8859-1", '["ü"]'.encode(), ["ü"]),
        ("application/json", codecs.BOM_UTF8 + b"[1]", [1]),
        ("application/json", '["ü"]'.encode("utf-16"), ["ü"]),
        ("text/csv; charset=utf-8", codecs.BOM_UTF8 + b"a", "a"),
        ("text/plain; charset=Shift_JIS", "東".encode("shift_jis"), "東"),
        ("text/xml", LATIN_XML.encode("latin-1"), LATIN_XML),
        ("application/xml; charset=utf-8", b"<a/>", b"<a/>"),
        (
            "application/xml; charset=ISO-8859-1",
            b"<a>\xfc</a>",
            LATIN_XML.lower().encode("latin-1"),
        ),
    ],
)
def test_a_response_is_read_in_its_declared_charset(content_type, content, value):
    assert parse_body(content, {"content-type": content_type}, strict=True) == value


async def test_a_full_response_has_the_status_headers_and_xml_as_text(api):
    headers = [("Content-Type", "application/soap+xml; charset=latin1"), ("A", "1"), ("A", "2")]
    api.response = lambda: web.Response(status=409, body=b"<a>\xfc</a>", headers=headers)
    reply = await testing.run_operation(api.client, post(response="full", accept_status=409), {})
    (result,) = reply.values
    assert (result["status"], result["headers"]["a"], result["body"]) == (409, "1, 2", "<a>ü</a>")
    assert reply.may_quote_secrets


async def test_an_error_larger_than_the_response_limit_keeps_its_beginning(api):
    api.response = lambda: web.Response(status=400, text="too many " + "x" * 9000)
    with pytest.raises(StepError, match="400 too many") as raised:
        await testing.run_operation(api.client, post(), {})
    assert raised.value.facts["response"]["truncated"]


def error_for(content, content_type, **headers):
    request = Request("GET /", {"method": "GET"})
    return status_error(request, 400, {"content-type": content_type, **headers}, content.encode())


@pytest.mark.parametrize(
    ("content_type", "content", "summary"),
    [
        (
            "text/xml",
            (
                f'<s:Envelope xmlns:s="{"x" * 500}"><s:Header>id</s:Header><s:Body><s:Fault>'
                "<faultcode>s:Client</faultcode><faultstring>A &amp; B ended</faultstring>"
                "</s:Fault></s:Body></s:Envelope>"
            ),
            "s:Client A & B ended",
        ),
        ("text/html", f"<html><style>{'x' * 500}</style><h1>Bad\n gateway</h1>", "Bad gateway"),
        (
            "application/json",
            json.dumps({"echo": "x" * 500, "errors": [{"message": "no sku"}], "title": "Invalid"}),
            "Invalid; no sku",
        ),
        ("application/json", "[" * 300 + "]" * 300, "[" * 300 + "]" * 100),
    ],
    ids=["soap", "html", "json", "deep json"],
)
def test_the_error_message_shows_the_informative_part_of_the_body(content_type, content, summary):
    assert error_for(content, content_type).message == f"GET / -> 400 {summary}"


def test_an_error_body_is_whole_up_to_the_limit():
    for size, is_truncated in ((ERROR_BYTES_MAX, False), (ERROR_BYTES_MAX + 1, True)):
        response = error_for("x" * size, "text/plain").facts["response"]
        assert (len(response["body"]), response["truncated"]) == (ERROR_BYTES_MAX, is_truncated)


def test_an_echoed_secret_is_redacted_in_errors_and_accepted_responses():
    redactor = Redactor()
    redactor.learn("key", "s3cret-key")
    error = error_for('{"sent": ["s3cret-key"]}', "application/json", echo="Bearer s3cret-key")
    variable = failures.as_variable(redactor.failure(failures.from_error(error)).to_dict())
    assert variable["body"] == {"sent": ["[credential key]"]}
    assert "s3cret" not in json.dumps(variable)
    assert redactor.reply(Reply(({"a": "s3cret-key"},))).values == ({"a": "[credential key]"},)
