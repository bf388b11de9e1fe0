"""Compose emails as MIME bytes and parse them into documents, without any I/O.

Invariant: the same input produces the same bytes, so a retry sends an identical email.

Invariant: no value from a document can inject a header or a recipient.
"""

import hashlib
import unicodedata
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email import policy
from email.errors import MessageError
from email.headerregistry import (
    Address,
    AddressHeader,
    BaseHeader,
    HeaderRegistry,
    UnstructuredHeader,
)
from email.message import EmailMessage, MIMEPart
from email.parser import BytesParser
from email.utils import format_datetime, getaddresses, parsedate_to_datetime
from typing import Any, Final

from molecule.component.formats.records import Unreadable
from molecule.expression.expression import data_error

# 7-bit content passes through every server unchanged.
_POLICY: Final = policy.SMTP.clone(cte_type="7bit")
_PARTS_MAX: Final = 1_000
"""The limit when parsing, because a small email can contain very many parts."""
_STEERING: Final = frozenset({"Cc", "Cs", "Zl", "Zp"})
"""The Unicode categories of controls, surrogates, and line and paragraph separators."""

_ERRORS: Final = (
    MessageError,
    LookupError,
    ValueError,
    AttributeError,
    TypeError,
    RecursionError,
    ArithmeticError,
    AssertionError,
)
"""The `email` package raises many different exceptions for malformed input."""
_HEADER_LENGTH_MAX: Final = 32 * 1024
"""Enough for hundreds of recipients."""
_PEOPLE_LENGTH_MAX: Final = 96 * 1024
"""Enough for over a thousand addresses, which use a faster but less lenient parser."""
_CONTENT_HEADER_LENGTH_MAX: Final = 4 * 1024
_TEXT_HEADER_LENGTH_MAX: Final = 100_000
"""The limit for headers such as the subject, whose encoded words are also slow to decode."""


class _Headers(HeaderRegistry):
    """Limits header length, because the parser can take hours on a crafted long header."""

    def __call__(self, name: str, value: Any) -> Any:
        """Parse a header; raise `ValueError` if it is too long."""
        is_content = name.lower().startswith("content-")
        length_max = _CONTENT_HEADER_LENGTH_MAX if is_content else _HEADER_LENGTH_MAX
        if issubclass(self[name], UnstructuredHeader):
            length_max = _TEXT_HEADER_LENGTH_MAX
        if issubclass(self[name], AddressHeader) and length_max < len(value) < _PEOPLE_LENGTH_MAX:
            # `_parse_addresses` parses this string. The library holds non-ASCII bytes as
            # surrogates.
            return value.encode("utf-8", "surrogateescape").decode("utf-8", "replace")
        if len(value) > length_max:
            raise ValueError(f"the header {name[:40]} is longer than {length_max} characters")
        return super().__call__(name, value)


_READING: Final = policy.default.clone(header_factory=_Headers())


@dataclass(frozen=True, slots=True)
class Attachment:
    """A file attached to an email."""

    name: str
    content: bytes
    media_type: str = "application/octet-stream"


@dataclass(frozen=True, slots=True, kw_only=True)
class Letter:
    """The content of an email to send. Addresses are validated by `check_addresses`."""

    sender: Address
    to: Sequence[Address]
    subject: str
    at_ms: int
    cc: Sequence[Address] = ()
    reply_to: Sequence[Address] = ()
    text: str | None = None
    html: str | None = None
    answers: str = ""
    """The message ID of the email that this one replies to."""
    attachments: Sequence[Attachment] = field(default=())


def addresses(told: Any, name: str) -> tuple[Address, ...]:
    """Parse a comma-separated string or a list of addresses, or raise a data error."""
    texts = [told] if isinstance(told, str) else told
    if not isinstance(texts, list) or not all(isinstance(text, str) for text in texts):
        raise data_error(f"{name}: must be an address or a list of addresses", field=name)
    if not all(is_one_line(text) for text in texts):
        raise data_error(f"{name}: must be a single line of text", field=name)
    found = []
    for shown, address in getaddresses([text for text in texts if text.strip()]):
        try:
            made = Address(shown, addr_spec=address)
        except (MessageError, ValueError, IndexError):
            made = Address()
        if not (made.username and made.domain) or not address.isascii():
            raise data_error(
                f"{name}: {(shown or address)!r} is not a valid email address", field=name
            )
        found.append(made)
    return tuple(found)


def is_one_line(text: str) -> bool:
    """Return whether `text` is free of line breaks and control characters.

    All Unicode spaces and emoji joiners are allowed.
    """
    return _STEERING.isdisjoint(map(unicodedata.category, text))


def written(letter: Letter) -> bytes:
    """Return the email as bytes, without a message ID.

    Raises a data error for a value that is not allowed in a header.
    """
    mail = EmailMessage(policy=_POLICY)
    headers = {
        "From": letter.sender,
        "To": letter.to,
        "Cc": letter.cc,
        "Reply-To": letter.reply_to,
        "Subject": letter.subject,
        "In-Reply-To": letter.answers,
        "References": letter.answers,
    }
    for name, value in headers.items():
        if isinstance(value, str) and not is_one_line(value):
            raise data_error(f"{name}: must be a single line of text", field=name.lower())
        if value:
            mail[name] = value
    mail["Date"] = format_datetime(datetime.fromtimestamp(letter.at_ms / 1000, UTC))
    if letter.text is not None or letter.html is None:
        mail.set_content(letter.text or "")
        if letter.html is not None:
            mail.add_alternative(letter.html, subtype="html")
    else:
        mail.set_content(letter.html, subtype="html")
    for one in letter.attachments:
        kind, _, subtype = one.media_type.partition("/")
        if not (kind and subtype) or not is_one_line(one.name + one.media_type):
            told = f"{one.name!r} of type {one.media_type!r}"
            raise data_error(
                f"attachments: invalid name or media type: {told}", field="attachments"
            )
        mail.add_attachment(one.content, maintype=kind, subtype=subtype, filename=one.name)
    _name_parts(mail, letter)
    _check_headers(mail)
    return mail.as_bytes()


def _check_headers(mail: EmailMessage) -> None:
    """Reject line breaks hidden in encoded words such as `=?utf-8?q?a=0Ab?=`."""
    for part in mail.walk():
        for name, value in part.items():
            try:
                # Display names are decoded a second time during serialization.
                again = str(_POLICY.header_factory(name, str(value)))
            except ValueError:  # Raised for a line break in an address.
                again = "\n"
            if not is_one_line(f"{value}{again}"):
                raise data_error(f"{name}: must be a single line of text", field=name.lower())


def _name_parts(mail: EmailMessage, letter: Letter) -> None:
    """Derive the MIME boundaries from the content, instead of using random ones."""
    digest = hashlib.sha256(repr((letter.text, letter.html, letter.at_ms)).encode())
    for one in letter.attachments:
        digest.update(hashlib.sha256(one.content).digest())
    for number, part in enumerate(mail.walk()):
        if part.is_multipart():
            part.set_boundary(f"=_{digest.hexdigest()[:40]}_{number}")


def read(content: bytes) -> dict[str, Any]:
    """Parse an email into a document value. Raises `Unreadable`.

    `text` and `html` are null if absent. Each attachment has `name`, `media_type` and `content`.
    """
    try:
        mail = BytesParser(policy=_READING).parsebytes(content)
        text, html = (_body(mail, kind) for kind in ("plain", "html"))
        return {
            "id": _header(mail, "message-id"),
            "from": next(iter(_people(mail, "from")), None),
            "to": _people(mail, "to"),
            "cc": _people(mail, "cc"),
            "reply_to": _people(mail, "reply-to"),
            "subject": _header(mail, "subject"),
            "date": _date(mail),
            "answers": _header(mail, "in-reply-to"),
            "text": text,
            "html": html,
            "attachments": list(_attachments(mail)),
        }
    except _ERRORS as error:
        raise Unreadable(f"the email cannot be parsed: {error}") from None


def _header(mail: EmailMessage, name: str) -> str:
    return " ".join(str(mail.get(name, "")).split())


def _people(mail: EmailMessage, name: str) -> list[dict[str, str]]:
    headers = mail.get_all(name, [])
    found = getaddresses([str(one) for one in headers])
    if not all(isinstance(one, BaseHeader) for one in headers):
        found = [(_decoded(shown), address) for shown, address in found]
    return [{"name": shown, "address": address} for shown, address in found if address]


def _decoded(name: str) -> str:
    return str(_READING.header_factory("subject", name)) if "=?" in name else name


def _date(mail: EmailMessage) -> str | None:
    try:
        found = parsedate_to_datetime(_header(mail, "date"))
        aware = found if found.tzinfo else found.replace(tzinfo=UTC)
        return aware.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    except (ValueError, TypeError, OverflowError):
        return None


def _body(mail: EmailMessage, kind: str) -> str | None:
    part = mail.get_body((kind,))
    return None if part is None else _text(part)


def _text(part: MIMEPart) -> str:
    content = part.get_payload(decode=True)
    held = content if isinstance(content, bytes) else b""
    try:
        text = held.decode(part.get_content_charset("utf-8"), "replace")
    except LookupError:
        text = held.decode("utf-8", "replace")
    # Charsets such as UTF-7 can yield lone surrogates, which documents cannot hold.
    return text.encode("utf-8", "replace").decode().replace("\r\n", "\n")


def _attachments(mail: EmailMessage) -> Iterable[dict[str, Any]]:
    """Yield the attached files and attached emails."""
    bodies = [mail.get_body((kind,)) for kind in ("plain", "html")]
    line: list[EmailMessage] = [mail]
    count = 0
    while line:
        part = line.pop(0)
        count += 1
        if count > _PARTS_MAX:
            raise ValueError(f"more than {_PARTS_MAX} MIME parts")
        if any(part is body for body in bodies):
            continue
        media_type = part.get_content_type()
        if media_type == "message/rfc822":
            # The payload is a message.
            content: Any = part.get_payload(0).as_bytes()  # type: ignore[union-attr]
        elif part.is_multipart():
            # Parts share the policy.
            line = [*part.iter_parts(), *line]  # type: ignore[list-item]
            continue
        else:
            content = part.get_payload(decode=True) or b""
        name = part.get_filename() or ""
        if name or content:
            yield {"name": name, "media_type": media_type, "content": content}
