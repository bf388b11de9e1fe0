"""The compression and the charset that a message, an attachment or a request declares apply."""

import bz2
import gzip
import zlib
from email.message import EmailMessage

import pytest

from molecule.api.ingress import multipart, request_parser
from molecule.connectors.mail import mime
from molecule.model.errors import StepError
from molecule.sdk.testing import make_trigger
from molecule.triggers import messages
from molecule.triggers.messages import Message
from tests.components.builders import a_context, a_document, a_step

CSV = "name\nMüller\n"
ROWS = [{"name": "Müller"}]


def received(content, fields="format: csv", **facts):
    intake = make_trigger(f"{{type: amqp, connection: b, queue: q, {fields}}}")._intake
    (parsed,) = intake._documents([Message("1", content, facts)])
    return parsed if isinstance(parsed, str) else [one.value for one in parsed]


def split(value, fields):
    step = a_step(f"{{type: split, {fields}}}").component
    return [one.document.value for one in step.process(a_document(value), a_context())]


@pytest.mark.parametrize(
    ("content", "facts"),
    [
        (gzip.compress(CSV.encode()), {"content_encoding": "gzip"}),
        (zlib.compress(CSV.encode()), {"content_encoding": "deflate"}),
        (bz2.compress(CSV.encode()), {"content_encoding": "bzip2"}),
        (gzip.compress(CSV.encode("latin-1")), {"content_encoding": "gzip:ISO-8859-1"}),
        (CSV.encode("latin-1"), {"content_type": "text/csv; charset=latin1"}),
        (CSV.encode("mac-roman"), {"content_encoding": "macintosh"}),
        (CSV.encode(), {"content_encoding": "UTF-8"}),
        (CSV.encode(), {"content_encoding": "whatever"}),
    ],
)
def test_a_message_is_read_as_it_declares(content, facts):
    assert received(content, **facts) == ROWS


def test_a_message_is_decompressed_once_and_never_if_bytes_are_asked_for():
    packed = gzip.compress(b'{"a": 1}')
    for fields in ("format: json", "compression: gzip"):
        assert received(packed, fields, content_encoding="gzip") == [{"a": 1}]
    assert received(packed, "format: bytes", content_encoding="gzip") == [packed]


@pytest.mark.parametrize(
    ("encoding", "pack"), [("gzip", gzip.compress), ("deflate", zlib.compress)]
)
def test_a_message_that_expands_too_much_is_a_dead_letter(monkeypatch, encoding, pack):
    monkeypatch.setattr(messages, "_DECOMPRESSED_BYTES_MAX", 100_000)
    assert "larger than 100000 bytes" in received(pack(b"a\n" * 500_000), content_encoding=encoding)


def test_an_unsupported_encoding_is_named():
    reason = received(b"\x8b\x03", "format: json", content_encoding="br")
    assert reason.startswith("the content_encoding br is not supported")


def an_email(*attachments):
    mail = EmailMessage()
    mail.set_content("See the attachment.")
    for one in attachments:
        if isinstance(one, EmailMessage):
            mail.add_attachment(one)
        else:
            mail.add_attachment(one, subtype="csv", charset="iso-8859-1", filename="a.csv")
    return mail


@pytest.mark.parametrize("files", ["", "files: '*.csv'"])
def test_forwarded_attachments_are_read_in_their_declared_charset(files):
    mail = mime.parse(an_email("name\nAnn\n", an_email(an_email(CSV))).as_bytes())
    assert split(mail, f"format: csv, from: attachments, {files}") == [{"name": "Ann"}, *ROWS]


def test_the_charset_of_the_step_overrides_a_wrong_declaration():
    file = {"name": "a.csv", "charset": "iso-8859-1", "content": CSV.encode()}
    assert split(file, "format: csv, charset: utf-8") == ROWS


def test_an_attachment_that_is_sent_on_keeps_its_charset():
    send = "{type: mail.send, connection: m, from: a@b.c, to: a@b.c, subject: s, attachments: %s}"
    step = a_step(send % "[{from: attachments}]").component
    request = step.prepare(a_document(mime.parse(an_email(CSV).as_bytes())), a_context())
    assert split(mime.parse(request.body["content"]), "format: csv, from: attachments") == ROWS


def test_the_files_of_a_bounced_email_are_not_offered():
    bounce = an_email(an_email(CSV)).as_bytes().replace(b"multipart/mixed", b"multipart/report", 1)
    with pytest.raises(StepError, match="no file matches"):
        split(mime.parse(bounce), "format: csv, from: attachments, files: '*.csv'")


def test_forwarding_has_a_limit():
    mail = an_email()
    for _ in range(11):
        mail = an_email(mail)
    with pytest.raises(mime.UnreadableMail, match="more than 10 levels"):
        mime.parse(mail.as_bytes())


def test_an_upload_is_read_in_its_declared_charset():
    head = 'Content-Disposition: form-data; name="f"; filename="a"\r\n'
    body = f"--b\r\n{head}Content-Type: text/csv; charset=cp1252\r\n\r\n{CSV}\r\n--b--"
    assert (
        split(dict(multipart.parse_parts(body.encode("cp1252"), "b")), "format: csv, from: f")
        == ROWS
    )


@pytest.mark.parametrize("media_type", ["text/xml", "application/xml"])
@pytest.mark.parametrize(
    ("declaration", "label"),
    [('<?xml version="1.0" encoding="ISO-8859-1"?>', ""), ("", "iso-8859-1")],
)
def test_an_xml_request_declares_its_charset_in_either_place(media_type, declaration, label):
    content_type = request_parser.ContentType(media_type, label or "utf-8", label=label)
    body = request_parser.decode_body(f"{declaration}<a>Köln</a>".encode("latin-1"), content_type)
    assert split(body, "format: xml, layout: {record: a}") == [{"_": "Köln"}]
