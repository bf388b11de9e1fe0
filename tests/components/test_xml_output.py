"""An XML parser reads back the text of an XML string, whichever step made its bytes."""

import base64
import gzip
import hashlib

import pytest
from lxml import etree

from molecule.connectors.mail import mime
from molecule.formats.http.body_encoding import BodyEncoder
from molecule.formats.text_encoding import transcode
from molecule.formats.writing import write
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
from tests.fakes.loads import Load

WRITE = "type: file.write, connection: f, path: a.xml"
POST = "type: http.request, connection: h, method: POST, path: /"


def request(fields, document):
    return a_step(f"{{{fields}}}").component.prepare(document, a_context()).body


def output(fields, document, context=None):
    return a_step(f"{{{fields}}}").component.process(document, context or a_context()).document


def transform(select, version="1.0", method="xml"):
    return (
        f'type: xml.transform, xslt: \'<x:stylesheet version="{version}" '
        f'xmlns:x="http://www.w3.org/1999/XSL/Transform"><x:output method="{method}"/>'
        f'<x:template match="/"><b><x:value-of select="{select}"/></b></x:template>'
        "</x:stylesheet>'"
    )


def uploaded(document, **file):
    form = {"f": {"filename": "a", **file}}
    body, _ = BodyEncoder().encode(form, {"Content-Type": "multipart/form-data"}, document)
    return body.split(b"\r\n")[4]


@pytest.mark.parametrize("encoding", ["", ' encoding="UTF-8"', " encoding='ISO-8859-1'"])
@pytest.mark.parametrize("charset", ["utf-8", "windows-1252", "utf-16"])
def test_the_declaration_matches_the_bytes(encoding, charset):
    text = f'<?xml version="1.0"{encoding} standalone="yes"?><a>Müller</a>'
    document, context = a_document(text), a_context()
    headers = f"headers: {{Content-Type: text/xml; charset={charset}}}"
    output(f"type: respond, {headers}", document, context)
    mail = "type: mail.send, connection: m, from: a@b.c, to: a@b.c, subject: s, attachments: [{}]"
    contents = [
        request(f"{WRITE}, format: text, charset: {charset}", document)["content"],
        request(f"{POST}, {headers}", document)["content"],
        context.answers[0].body,
        output(f"type: data.charset, write: {charset}", document).value,
        b"".join(transcode(iter([text.encode()]), "utf-8", charset, replace=False)),
    ]
    assert all("Müller" in content.decode(charset) for content in contents)
    contents += [
        uploaded(document),
        mime.parse(request(mail, document)["content"])["attachments"][0]["content"],
        gzip.decompress(output("type: data.compress, as: gzip", document).value),
        base64.b64decode(output("type: data.encode, as: base64", document).value),
    ]
    assert [etree.fromstring(one).text for one in contents] == ["Müller"] * len(contents)


def test_a_declaration_that_fits_is_unchanged():
    text = "<?xml version='1.0' encoding='ISO-8859-1'?><a>plain</a>"
    assert write(text, "text") == text.encode()


def test_xslt_output_is_not_quoted_by_default():
    result = output(transform("a"), a_document("<a>ü</a>"))
    for step in (WRITE, POST):
        assert etree.fromstring(request(step, result)["content"]).text == "ü"
    assert request(POST, result)["headers"]["Content-Type"] == "application/xml"


@pytest.mark.parametrize(
    ("method", "name", "setting", "content"),
    [
        ("text", "a.csv", "", "1"),
        ("html", "a.html", "", "<b>1</b>"),
        ("text", "a.dat", "", "1"),
        ("text", "a.txt", "format: json", '"1"'),
    ],
)
async def test_xslt_output_is_text_in_any_file(tmp_path, method, name, setting, content):
    first = f"{{id: t, {transform('a', method=method)}}}, {{id: l, type: log, message: done}}"
    last = "{id: w, type: file.write, connection: f, path: %s, %s}"
    disk = {"f": ("file", f"{{root: {tmp_path}}}")}
    load = Load(f"steps: [{first}, {last % (name, setting)}]", disk, "<a>1</a>")
    assert (await load.outcome()).state == "COMPLETED"
    assert (tmp_path / name).read_text().strip() == content


@pytest.mark.parametrize(
    "step",
    [
        "file.write, path: a",
        "sftp.write, path: a",
        "object.put, path: a",
        "amqp.publish, routing_key: q",
        "amqp1.publish, queue: q",
        "kafka.publish, topic: t",
        "mqtt.publish, topic: t",
        "nats.publish, subject: s",
        "redis.publish, channel: s",
    ],
)
def test_a_string_is_text_and_bytes_are_unchanged_unless_a_format_is_named(step):
    def content(value, setting=""):
        return request(f"type: {step}, connection: c, {setting}", a_document(value))["content"]

    assert (content("ü"), content(b"\xff"), content(["a"])) == ("ü".encode(), b"\xff", b'["a"]')
    assert content({"a": "Ann"}, "content: 'Dear ${a}'") == b"Dear Ann"
    assert content("a", "format: json") == b'"a"'


@pytest.mark.parametrize(
    ("value", "media_type"),
    [
        ("a", "text/plain; charset=utf-8"),
        (b"a", "application/octet-stream"),
        (1, "application/json"),
    ],
)
def test_a_message_has_the_content_type_of_its_value(value, media_type):
    body = request("type: mqtt.publish, connection: m, topic: t", a_document(value))
    assert body["content_type"] == media_type


@pytest.mark.parametrize(
    ("text", "header", "media_type", "content"),
    [
        ("a", "", "text/plain; charset=utf-8", b"a"),
        ("a", "application/json", "application/json", b'"a"'),
        ("7", "application/json", "application/json", b'"7"'),
        ('{"a": 1}', "", "application/json", b'{"a": 1}'),
        ('{"a": 1}', "application/json", "application/json", b'{"a": 1}'),
        ("<?xml version='1.0'?><a/>", "", "application/xml", b"<?xml version='1.0'?><a/>"),
    ],
)
def test_a_request_sends_a_string_as_text(text, header, media_type, content):
    headers = f"headers: {{Content-Type: {header}}}" if header else ""
    body = request(f"{POST}, {headers}", a_document(text))
    assert (body["headers"]["Content-Type"], body["content"]) == (media_type, content)


def test_a_hash_or_signature_covers_the_bytes_that_are_written_or_sent():
    document = a_document('<?xml version="1.0" encoding="ISO-8859-1"?><a>Müller</a>')
    written, context = request(WRITE, document)["content"], a_context()
    assert etree.fromstring(written).text == "Müller"
    assert (
        output("type: data.hash, as: sha256", document).value == hashlib.sha256(written).hexdigest()
    )
    for step in ("data.sign, as: ed25519", "pgp.sign", "mqtt.publish, topic: t"):
        assert request(f"type: {step}, connection: k", document)["content"] == written
    assert request(POST, document)["content"] == written
    output("type: respond, headers: {Content-Type: text/xml}", document, context)
    assert context.answers[0].body == written


def test_an_empty_response_is_an_empty_file_but_a_missing_field_is_not():
    empty = a_document(None)
    assert uploaded(empty) == b""
    assert request(f"{WRITE}, format: bytes", empty)["content"] == b""
    assert request(f"{POST}, headers: {{Content-Type: application/pdf}}", empty)["content"] == b""
    with pytest.raises(StepError, match="a file needs"):
        uploaded(a_document({}), content=None)
