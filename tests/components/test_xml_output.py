"""An XML parser reads back the text of an XML string, whichever step made its bytes."""

import base64
import gzip
import hashlib
from dataclasses import replace

import pytest
from lxml import etree

from molecule.connectors.mail import mime
from molecule.expression.names import Names
from molecule.formats.http.body_encoding import BodyEncoder
from molecule.formats.text_encoding import transcode
from molecule.formats.writing import write
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
from tests.fakes.loads import Load
from tests.unit.definition.authoring.test_combined_files import warnings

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
    ("method", "name", "setting", "is_quoted", "warns"),
    [
        ("text", "a.csv", "", False, False),
        ("html", "a.html", "", False, False),
        ("xml", "a.txt", "", False, False),
        ("xml", "a.dat", "", True, True),
        ("text", "a.dat", "format: text", False, False),
        ("text", "a.txt", "format: json", True, False),
    ],
)
async def test_xslt_output_is_text_in_a_text_file_and_otherwise_warns(
    tmp_path, method, name, setting, *, is_quoted, warns
):
    first = f"{{id: t, {transform('a', method=method)}}}, {{id: l, type: log, message: done}}"
    last = "{id: w, type: file.write, connection: f, path: %s, %s}"
    disk = {"f": ("file", f"{{root: {tmp_path}}}")}
    load = Load(f"steps: [{first}, {last % (name, setting)}]", disk, "<a>1</a>")
    assert (await load.outcome()).state == "COMPLETED"
    assert (tmp_path / name).read_text().startswith('"') is is_quoted
    assert ("quoted JSON string" in load.warnings) is warns
    assert ("quoted" in warnings(f"{first}, {last % (name, setting)}")) is is_quoted


@pytest.mark.parametrize(("setting", "count"), [("", 1), ("format: json", 0), ("format: text", 0)])
def test_a_broker_warns_of_quotes_that_nobody_chose(setting, count):
    result, lines = output(transform("a"), a_document("<a>1</a>")), []
    context = replace(a_context(), names=Names(warn=lines.append))
    step = a_step(f"{{type: mqtt.publish, connection: m, topic: t, {setting}}}").component
    assert step.prepare(result, context).body["content"].startswith(b'"') is ("text" not in setting)
    assert len(lines) == count


@pytest.mark.parametrize("setting", ["warn", "correct", "keep"])
def test_a_hash_or_signature_covers_the_written_xml_or_warns(setting):
    text = '<?xml version="1.0" encoding="ISO-8859-1"?><a>Müller</a>'
    document, context = a_document(text), a_context()
    written = request(WRITE, document)["content"]
    covered = written if setting == "correct" else text.encode()
    field = "" if setting == "warn" else f"xml_declaration: {setting}"
    digest = output(f"type: data.hash, as: sha256, {field}", document, context).value
    assert digest == hashlib.sha256(covered).hexdigest()
    assert bool(context.lines) is (setting == "warn")
    for sign in ("data.sign, as: ed25519", "pgp.sign"):
        body = request(f"type: {sign}, connection: k, {field}", document)
        assert (body["content"], "warning" in body) == (covered, setting == "warn")


def test_lint_reports_quoting_and_uneven_lines():
    def lint(first, format_="text"):
        return warnings(f"{{id: t, {first}}}, {{id: w, {WRITE}.out, format: {format_}}}")

    assert "quoted" in lint(transform("a"), "json")
    assert "quoted" not in lint(transform("a"))
    post = "{id: t, %s}, {id: p, %s}"
    assert "quoted" in warnings(post % (transform("a", method="text"), POST))
    assert "quoted" not in warnings(post % (transform("a"), POST))
    fixed = "fixed_width, layout: {columns: [{name: a, width: 1}]%s}"
    assert "in bytes" in lint(transform("a"), fixed % "")
    assert "in bytes" not in lint(transform("a"), fixed % ", widths: bytes")


def test_an_empty_response_is_an_empty_file_but_a_missing_field_is_not():
    empty = a_document(None)
    assert uploaded(empty) == b""
    assert request(f"{WRITE}, format: bytes", empty)["content"] == b""
    assert request(f"{POST}, headers: {{Content-Type: application/pdf}}", empty)["content"] == b""
    with pytest.raises(StepError, match="a file needs"):
        uploaded(a_document({}), content=None)
