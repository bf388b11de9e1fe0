"""An XML parser reads back the text of an XML string, whichever step made its bytes."""

import base64
import gzip

import pytest
from lxml import etree

from molecule.connectors.http.request_bodies import BodyEncoder
from molecule.connectors.mail import mime
from molecule.formats.text_encoding import transcode
from molecule.formats.writing import write
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step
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
