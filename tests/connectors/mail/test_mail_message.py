"""Mails as bytes: what is written is read again, and nothing sneaks in."""

import sys
from collections.abc import Iterator
from typing import Any

import pytest

from molecule.connectors.mail.mime import UnreadableMail, parse
from molecule.model.codec.payload import encode_value
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document, a_step

GIVEN = {
    "who": "Änne <anne@example.com>",
    "subject": "Grüße, und ein langer Betreff, der auf einer Zeile keinen Platz hat: 1234567890",
    "photo": b"\x00\xff\r\n.\r\n",
    "files": [{"name": "ü.txt", "media_type": "text/plain", "content": b"hi"}],
}
SEND = "{type: mail.send, connection: post, from: shop@example.com, to: '${who}', subject: s"


@pytest.fixture
def shallow() -> Iterator[None]:
    """Python's own limit of recursion; whoever has used JSONata has another one from then on."""
    limit = sys.getrecursionlimit()
    sys.setrecursionlimit(1_000)
    yield
    sys.setrecursionlimit(limit)


def prepared(more: str = "", value: Any = GIVEN, head: str = SEND) -> dict[str, Any]:
    operation = a_step(head + more + "}").component
    body: dict[str, Any] = operation.prepare(a_document(value), a_context()).body
    return body


def refused(more: str = "", value: Any = GIVEN, head: str = SEND) -> StepError:
    with pytest.raises(StepError) as caught:
        prepared(more, value, head)
    return caught.value


def test_a_composed_mail_parses_back_to_the_same_fields() -> None:
    files = "[{from: photo, name: a.jpg, media_type: image/jpeg}, {from: files}]"
    more = ", text: \"a ü\\nb\", html: '<b>ü</b>', cc: [c@example.com, d@example.com]"
    more += f", attachments: {files}"
    body = prepared(more, head=SEND.replace("subject: s", "subject: '${subject}'"))
    found = parse(body["content"])
    assert found["from"] == {"name": "", "address": "shop@example.com"}
    assert found["to"] == [{"name": "Änne", "address": "anne@example.com"}]
    assert [one["address"] for one in found["cc"]] == ["c@example.com", "d@example.com"]
    assert (found["subject"], found["html"]) == (GIVEN["subject"], "<b>ü</b>\n")
    assert found["text"] == "a ü\nb\n"
    assert found["date"] == "1970-01-01T00:00:00Z"
    assert found["attachments"] == [
        {"name": "a.jpg", "media_type": "image/jpeg", "content": GIVEN["photo"]},
        {"name": "ü.txt", "media_type": "text/plain", "content": b"hi"},
    ]
    assert body["content"].isascii()


def test_a_whole_document_may_go_along() -> None:
    head = SEND.replace("'${who}'", "ann@example.com")
    body = prepared(", attachments: [{name: a.csv, media_type: text/csv}]", b"a;b\n", head)
    (file,) = parse(body["content"])["attachments"]
    assert file == {"name": "a.csv", "media_type": "text/csv", "content": b"a;b\n"}


def test_the_same_words_are_the_same_bytes() -> None:
    more = ", text: a, html: b, attachments: [{from: photo}]"
    assert prepared(more) == prepared(more)


def test_bcc_recipients_appear_only_in_the_envelope() -> None:
    body = prepared(", bcc: 'x@example.com, anne@example.com', text: a")
    assert body["recipients"] == ["anne@example.com", "x@example.com"]
    assert b"x@example.com" not in body["content"]


@pytest.mark.parametrize(
    "who",
    ["", "ann", "ann@", "@example.com", "a@example.com\r\nBcc: b@example.com", 7, [], ["a", 1]],
)
def test_an_invalid_address_is_a_data_error(who: Any) -> None:
    assert refused(value={"who": who}).error_class is ErrorClass.DATA


@pytest.mark.parametrize(
    ("more", "what"),
    [
        (", attachments: [{from: nothing}]", "nothing: must be a string or bytes"),
        (", attachments: [photo]", "must be a list of"),
        (", attachments: [{from: photo, media_type: jpeg}]", "invalid name or media type"),
        (', in_reply_to: "a\\r\\nBcc: b@example.com"', "single line"),
        (", cc: 'a@example.com', recipients_max: 1", "exceed the limit of 1"),
    ],
)
def test_invalid_mail_fields_are_refused(more: str, what: str) -> None:
    assert what in refused(more).message


def test_an_international_domain_a_tab_and_a_final_line_break_are_accepted() -> None:
    head = SEND.replace("subject: s", 'subject: "a\\tb\\n"')
    body = prepared(value={"who": "A\tB\xa0C <b@straße.example>"}, head=head)
    assert body["recipients"] == ["b@xn--strae-oqa.example"]
    assert parse(body["content"])["subject"] == "a b"
    assert "'ü@example.com' is not" in refused(value={"who": "A <ü@example.com>"}).message


def test_a_subject_of_several_lines_is_refused() -> None:
    head = SEND.replace("subject: s", "subject: '${who}'").replace(
        "to: '${who}'", "to: a@b.example"
    )
    assert "single line" in refused(value={"who": "a\r\nBcc: b@example.com"}, head=head).message


@pytest.mark.parametrize(
    "hidden", ["=?utf-8?q?a=0D=0ABcc:_b@example.com?=", "=?utf-8?b?YQ0KDQphbm90aGVyIG1haWw=?="]
)
@pytest.mark.parametrize(
    "where",
    [
        "to: ann@example.com, subject: '${it}'",
        "to: '\"${it}\" <ann@example.com>', subject: s",
        "to: ann@example.com, subject: s, attachments: [{name: '${it}', from: it}]",
    ],
)
def test_a_line_end_in_an_encoded_word_adds_no_header(hidden: str, where: str) -> None:
    head = f"{{type: mail.send, connection: post, from: shop@example.com, {where}"
    assert "single line" in refused(value={"it": hidden}, head=head).message


@pytest.mark.parametrize("subject", ["10\u202f000\xa0€", "御注文\u3000七", "👨\u200d👩\u200d👧"])
def test_spaces_and_signs_of_any_language_are_text(subject: str) -> None:
    body = prepared(head=SEND.replace("subject: s", f"subject: '{subject}'"))
    # Reading makes each kind of space a plain one.
    assert parse(body["content"])["subject"].split() == subject.split()


def test_a_text_that_is_looked_for_in_a_mailbox_is_no_command() -> None:
    head = "{type: mail.fetch, connection: post, subject: '${who}'"
    assert "single line" in refused(value={"who": "x\r\nA1 DELETE Archive\r\n"}, head=head).message


@pytest.mark.parametrize(
    ("content", "told"),
    [
        (b"", {"from": None, "subject": "", "text": "", "date": None}),
        (b"Date: soon\r\nSubject: a\r\n\tb\r\n\r\nhi", {"subject": "a b", "text": "hi"}),
        (b"Content-Type: text/plain; charset=klingon\r\n\r\n\xc3\xbc", {"text": "ü"}),
        (b"Content-Type: text/html\r\n\r\n<p>", {"text": None, "html": "<p>"}),
        (b"Content-Type: multipart/mixed\r\n\r\nno boundary", {"text": None}),
        (b"From: \xff\xfe <a@example.com>\r\nTo: ,,;\r\n\r\n", {"to": []}),
        (b"Content-Type: text/plain; charset=utf-7\r\n\r\nhi +2AA-", {"text": "hi ?"}),
        (b"Date: Fri, 31 Dec 9999 23:59:59 -2359\r\n\r\n", {"date": None}),
    ],
)
def test_a_malformed_mail_is_parsed_as_far_as_possible(
    content: bytes, told: dict[str, Any]
) -> None:
    found = parse(content)
    assert found.items() >= told.items()
    assert encode_value(found)


@pytest.mark.parametrize(
    ("content", "told"),
    [
        (b"From: " + b"(" * 5_000, "recursion"),
        (b"Content-Type: message/rfc822\r\n\r\n" * 2_000, "recursion"),
        (b"Subject: " + b"a " * 50_001, "Subject is longer than 100000"),
        (b"Content-Type: text/plain" + b"; a=b" * 2_001, "Content-Type is longer than"),
    ],
)
@pytest.mark.usefixtures("shallow")
def test_a_mail_that_nobody_can_read_in_time_is_refused(content: bytes, told: str) -> None:
    """Else it would stand in front of all others for ever."""
    with pytest.raises(UnreadableMail, match=told):
        parse(content + b"\r\n\r\nhi")


@pytest.mark.parametrize(
    "head",
    [
        b"To: " + b"(" * 2_000 + b")" * 2_000 + b" a@example.com",
        b"To: " + b'"' * 100_000,
        b"Content-Type: text/plain" + b";" * 100_000,
    ],
)
@pytest.mark.usefixtures("shallow")
def test_a_header_that_is_made_to_hold_up_who_reads_it_is_refused(head: bytes) -> None:
    with pytest.raises(UnreadableMail, match="the email cannot be parsed"):
        parse(head + b"\r\n\r\nhello")


def test_a_mail_of_very_many_parts_is_refused() -> None:
    head = b'Content-Type: multipart/mixed; boundary="b"\r\n\r\n'
    with pytest.raises(UnreadableMail, match="more than 1000 MIME parts"):
        parse(head + b"--b\r\n\r\nx\r\n" * 1_001 + b"--b--\r\n")


def test_a_mail_inside_of_a_mail_is_an_attachment() -> None:
    inner = b"Subject: inner\r\n\r\nhi"
    head = b'Content-Type: multipart/mixed; boundary="b"\r\n\r\n'
    parts = b"--b\r\n\r\nouter\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n" + inner
    found = parse(head + parts + b"\r\n--b--\r\n")
    (file,) = found["attachments"]
    assert (found["text"], file["media_type"]) == ("outer", "message/rfc822")
    assert parse(file["content"])["subject"] == "inner"


def test_a_mail_to_very_many_people_is_read() -> None:
    """The bound for headers that are made to take hours is for them as well."""
    people = [f'"Miller, Ann (Gate {n})" <ann.miller.{n}@example.com>' for n in range(1_000)]
    people.append("=?utf-8?q?M=C3=BCller=2C_J=C3=B6rg?= <joerg@example.com>")
    people.append("Zoë <zoë@example.com>")
    content = ",\r\n ".join(people)
    found = parse(f"To: {content}\r\n\r\nhi".encode())["to"]
    assert len(found) == 1_002
    assert found[0] == {"name": "Miller, Ann (Gate 0)", "address": "ann.miller.0@example.com"}
    assert found[-2] == {"name": "Müller, Jörg", "address": "joerg@example.com"}
    assert found[-1] == {"name": "Zoë", "address": "zoë@example.com"}


@pytest.mark.parametrize("body", [b"", b"--z\nContent-Type: text/html\n\n<p>hi\n"])
@pytest.mark.parametrize(
    "name", [b"; name=p.csv", b"\nContent-Disposition: inline; filename=p.csv"]
)
def test_a_named_inline_text_is_an_attachment(body: bytes, name: bytes) -> None:
    file = b"--z\nContent-Type: text/plain%b\n\nid,v\n--z--\n" % name
    mail = parse(b"Content-Type: multipart/mixed; boundary=z\n\n" + body + file)
    assert (mail["text"], mail["html"]) == (None, "<p>hi" if body else None)
    assert mail["attachments"] == [
        {"name": "p.csv", "media_type": "text/plain", "content": b"id,v"}
    ]
