"""Broker and mail content that does not fit a document's usual form is kept."""

from molecule.connectors.mail import mime
from molecule.triggers.messages import header_facts


def test_a_body_that_its_charset_cannot_decode_is_also_an_attachment():
    head = b"Content-Type: text/plain; charset=%s\r\n\r\n"
    right, wrong = (mime.parse(head % name + b"5 \xa3") for name in (b"iso-8859-1", b"utf-8"))
    assert (right["text"], right["attachments"]) == ("5 £", [])
    assert wrong["text"] == "5 \ufffd"
    assert wrong["attachments"] == [
        {"name": "", "media_type": "text/plain", "charset": "utf-8", "content": b"5 \xa3"}
    ]


def test_a_repeated_header_keeps_all_its_values():
    assert header_facts([("a", b"1")]) == {"headers": {"a": "1"}}
    assert header_facts([("a", b"1"), ("b", None), ("a", b"2")]) == {
        "headers": {"a": "2", "b": None},
        "repeated_headers": {"a": ["1", "2"]},
    }
