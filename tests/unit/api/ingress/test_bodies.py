"""Multipart and raw bodies at a listener, and the metrics label of its traffic."""

import random
import re

import httpx2
import pytest

from molecule.api.ingress import multipart
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.model.codec import payload
from molecule.model.errors import InvalidInput
from molecule.wire.v1.door_pb2 import SubmitRequest
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.api.ingress.test_handler import a_listener

PATH = "/in/dev/orders/7"
FIELD = b'--b\r\nContent-Disposition: form-data; name="a"\r\n\r\n1\r\n'


@pytest.fixture
def node_client():
    service = FakeGatewayService()
    listen(service)
    return service


def listen(service, **fields):
    service.resources["listeners"] = {"items": [a_listener(body_bytes_max=100_000, **fields)]}


def submissions(service):
    return [call.submissions[0] for call in service.calls if isinstance(call, SubmitRequest)]


def document(service):
    return payload.decode_documents(submissions(service)[-1].input)[0]


async def test_a_form_with_files_keeps_fields_and_exact_bytes(http, node_client):
    binary = b"\r\n--" + bytes(range(256)) + b"\r\n"
    files = [("file", ("März; 1.png", binary, "image/png")), ("file", ("b.csv", b"", "text/csv"))]
    for _ in range(2):
        response = await http.post(PATH, data={"subject": "Grüße", "tag": ["x", ""]}, files=files)
        assert response.status_code == 200, response.text
    assert document(node_client).value == {
        "subject": "Grüße",
        "tag": ["x", ""],
        "file": [
            {"name": "März; 1.png", "media_type": "image/png", "content": binary},
            {"name": "b.csv", "media_type": "text/csv", "content": b""},
        ],
    }
    first, retry = submissions(node_client)
    assert first.content == retry.content, "a retry has another boundary but is the same request"


@pytest.mark.parametrize(
    ("headers", "content", "expected"),
    [
        (b"\r\nContent-Type: text/plain; charset=windows-1252", b"\x80", "€"),
        (b"\r\nContent-Type: application/json", b'{"n": 1}', '{"n": 1}'),
        (b"\r\nContent-Transfer-Encoding: base64", b"aGk=\r\n", "hi"),
        (b'; filename=""', b"", None),
        (b'; filename="C:\\docs\\a.txt"', b"x", "a.txt"),
        (b'; filename="../a.txt"', b"x", "a.txt"),
        (b"; filename*=UTF-8''%E2%82%AC.txt; filename=\"E.txt\"", b"x", "€.txt"),
    ],
)
def test_parts_as_clients_write_them(headers, content, expected):
    head = b"preamble\r\n--b\r\ncontent-disposition: form-data; name=a" + headers
    ((name, value),) = multipart.parse_parts(head + b"\r\n\r\n" + content + b"\r\n--b--\r\n", "b")
    assert (name, value["name"] if isinstance(value, dict) else value) == ("a", expected)


@pytest.mark.parametrize(
    "start",
    [FIELD.replace(b"\r\n", b"\n"), FIELD.replace(b"; ", b";\r\n "), b"-- preamble\r\n" + FIELD],
    ids=["lf_line_endings", "folded_header", "preamble_with_hyphens"],
)
def test_unusual_framing_is_accepted(start):
    assert list(multipart.parse_parts(start + b"--b--", "b")) == [("a", "1")]


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (b"plain", "does not contain the boundary"),
        (FIELD, "closing boundary is missing"),
        (FIELD * 1_001 + b"--b--", "more than 1000 parts"),
        (b"--b\r\nX: y\r\n\r\n1\r\n--b--", "part 1 has no name"),
        (FIELD.replace(b"\n1", b"\n\xff") + b"--b--", "part 1 is not valid utf-8"),
        (FIELD.replace(b'"a"', b"a" * 9_000) + b"--b--", "exceed 8192 bytes"),
    ],
    ids=range(6),
)
async def test_a_malformed_form_starts_nothing(http, node_client, body, message):
    headers = {"content-type": 'multipart/form-data; boundary="b"'}
    response = await http.post(PATH, content=body, headers=headers)
    assert response.status_code == 400
    assert message in response.text
    assert submissions(node_client) == []


def test_damaged_forms_give_parts_or_a_clear_error():
    generator = random.Random(7)
    files = {"f": ("a.txt", b"text", "text/plain; charset=utf-8")}
    headers = {"content-type": "multipart/form-data; boundary=b"}
    body = httpx2.Request("POST", "http://x", data={"a": "1"}, files=files, headers=headers).read()
    outcomes = set()
    for _ in range(2_000):
        damaged = bytearray(body)
        for _ in range(2):
            damaged[generator.randrange(len(body))] = generator.choice(b"\r\n\"*;=-'\xff\0a")
        try:
            payload.encode_value(dict(multipart.parse_parts(bytes(damaged), "b")))
            outcomes.add("parsed")
        except InvalidInput:
            outcomes.add("refused")
    assert outcomes == {"parsed", "refused"}


@pytest.mark.parametrize("content_type", [None, "application/json", "multipart/mixed; boundary=x"])
async def test_a_raw_body_is_taken_whatever_its_type(http, node_client, content_type):
    listen(node_client, body="raw")
    headers = {"content-type": content_type} if content_type else {}
    await http.post(PATH, content=b"{ \xff", headers=headers)
    assert document(node_client).value == b"{ \xff"


async def test_both_keeps_the_bytes_of_a_parsed_body(http, node_client):
    listen(node_client, body="both")
    await http.post(PATH, content=b'{ "n": 1 }', headers={"content-type": "application/json"})
    assert document(node_client).value == {"n": 1}
    assert document(node_client).properties[TRIGGER_PROPERTY]["body"] == b'{ "n": 1 }'


async def test_no_known_route_is_counted_as_other(http):
    await http.post(PATH, json={})
    for path in (await http.get("/api/openapi.json")).json()["paths"]:
        await http.request("OPTIONS", path)
    labels = set(re.findall(r'door="([^"]*)".*} [1-9]', (await http.get("/metrics")).text))
    assert labels >= {"in", "triggers", "environments", "upgrade", "executions", "api"}
    assert "other" not in labels


@pytest.mark.parametrize(
    ("content_type", "value"),
    [
        ("application/json", None),
        ("application/vnd.api+json", None),
        ("multipart/form-data; boundary=b", None),
        ("text/plain", ""),
        ("application/x-www-form-urlencoded", {}),
    ],
)
async def test_a_request_without_a_body_is_accepted(http, node_client, content_type, value):
    response = await http.post(PATH, headers={"content-type": content_type})
    assert response.status_code == 200, response.text
    assert document(node_client).value == value
