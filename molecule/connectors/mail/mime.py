"""Compose emails as MIME bytes and parse them into documents, without any I/O.

Invariant: the same input produces the same bytes, so a retry sends an identical email.

Invariant: no value from a document can inject a header or a recipient.
"""

import hashlib
import re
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
from itertools import chain
from typing import Any, Final

from molecule.sdk import data_error

# 7-bit content passes through every server unchanged.
_POLICY: Final = policy.SMTP.clone(cte_type="7bit")
_DATE_HEADER: Final = re.compile(rb"\r\nDate: [^\r]*")
_BOUNDARY_DIGEST: Final = re.compile(rb'\r\nContent-Type: multipart/\w+;\s+boundary="=_(\w+)_0"')
"""Captures the digest that all the boundaries of a composed email share."""
_PARTS_MAX: Final = 1_000
"""The maximum number of MIME parts in a parsed email. Even a small email can contain very many."""
_FORWARDS_MAX: Final = 10
"""Each level of forwarding holds another copy of the files inside it."""
_CONTROL_CATEGORIES: Final = frozenset({"Cc", "Cs", "Zl", "Zp"})
"""The Unicode categories of controls, surrogates, and line and paragraph separators."""
_LIST_ITEM: Final = re.compile(r'(?:"(?:\\.|[^"\\])*"|\([^()]*\)|[^,;])+')
"""The text between commas and semicolons, except those in a quoted name or a comment."""

_PARSE_ERRORS: Final = (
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
"""The default length limit of a parsed header, which is enough for hundreds of recipients."""
_ADDRESS_HEADER_LENGTH_MAX: Final = 96 * 1024
"""The length limit of address headers, which is enough for over a thousand addresses. Long ones are
read with a faster but less lenient parser.
"""
_CONTENT_HEADER_LENGTH_MAX: Final = 4 * 1024
_TEXT_HEADER_LENGTH_MAX: Final = 100_000
"""The limit for headers such as the subject, whose encoded words are also slow to decode."""


class UnreadableMail(Exception):
    """The content cannot be parsed as an email."""


class _LimitedHeaderRegistry(HeaderRegistry):
    """Limits header length, because the parser can take hours on a crafted long header."""

    def __call__(self, name: str, value: Any) -> Any:
        """Parse a header; raise `ValueError` if it is too long."""
        is_content = name.lower().startswith("content-")
        length_max = _CONTENT_HEADER_LENGTH_MAX if is_content else _HEADER_LENGTH_MAX
        if issubclass(self[name], UnstructuredHeader):
            length_max = _TEXT_HEADER_LENGTH_MAX
        if (
            issubclass(self[name], AddressHeader)
            and length_max < len(value) < _ADDRESS_HEADER_LENGTH_MAX
        ):
            # `_parse_addresses` parses this string. The library holds non-ASCII bytes as
            # surrogates.
            return value.encode("utf-8", "surrogateescape").decode("utf-8", "replace")
        if len(value) > length_max:
            raise ValueError(f"the header {name[:40]} is longer than {length_max} characters")
        return super().__call__(name, value)


class _ParsedPart(EmailMessage):
    def is_attachment(self) -> bool:
        """Count an inline text file as an attachment, so that it is not taken for the body."""
        if super().is_attachment():
            return True
        # Some senders name an HTML body in its content type, but give it no disposition.
        is_file = self.get_content_type() == "text/plain" or "content-disposition" in self
        return is_file and not self.is_multipart() and bool(self.get_filename())


_PARSE_POLICY: Final = policy.default.clone(
    header_factory=_LimitedHeaderRegistry(), message_factory=_ParsedPart
)


@dataclass(frozen=True, slots=True)
class Attachment:
    """A file attached to an email."""

    name: str
    content: bytes
    media_type: str = "application/octet-stream"
    charset: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingMail:
    """The content of an email to send. Addresses are validated by `check_addresses`."""

    sender: Address
    to: Sequence[Address]
    subject: str
    at_ms: int
    cc: Sequence[Address] = ()
    reply_to: Sequence[Address] = ()
    text: str | None = None
    html: str | None = None
    in_reply_to: str = ""
    """The message ID of the email that this one replies to."""
    attachments: Sequence[Attachment] = field(default=())


def check_addresses(value: Any, name: str) -> tuple[Address, ...]:
    """Parse addresses in a list or between commas or semicolons, or raise a data error."""
    texts = [value] if isinstance(value, str) else value
    if not isinstance(texts, list) or not all(isinstance(text, str) for text in texts):
        raise data_error(f"{name}: must be an address or a list of addresses", field=name)
    texts = list(map(_with_plain_spaces, texts))
    if not all(is_one_line(text) for text in texts):
        raise data_error(f"{name}: must be a single line of text", field=name)
    parsed = []
    for source, display_name, address in chain.from_iterable(map(_split_addresses, texts)):
        try:
            candidate = Address(display_name, addr_spec=_with_ascii_domain(address))
        except MessageError, ValueError, IndexError:
            candidate = Address()
        if not (candidate.username and candidate.domain) or not candidate.addr_spec.isascii():
            shown = address if "@" in address else display_name or address or source
            raise data_error(f"{name}: {shown!r} is not a valid email address", field=name)
        parsed.append(candidate)
    return tuple(parsed)


def _with_plain_spaces(text: str) -> str:
    """Replace tabs, and drop the line break that ends a cell or a block of YAML."""
    return text.replace("\t", " ").strip("\r\n")


def _with_ascii_domain(address: str) -> str:
    if address.isascii():
        return address
    # Unlike Python's `idna` codec, it keeps `straße` and `strasse` apart.
    from yarl import URL

    user, _, domain = address.rpartition("@")
    return f"{user}@{URL.build(scheme='smtp', host=domain).raw_host}"


def _split_addresses(text: str) -> list[tuple[str, str, str]]:
    """Return the source text, display name and address of each item."""
    pairs = getaddresses([text])
    if all(address for _, address in pairs):
        return [(text, *pair) for pair in pairs]
    items = filter(None, map(str.strip, _LIST_ITEM.findall(text)))
    return [(item, *pair) for item in items for pair in getaddresses([item])]


def is_one_line(text: str) -> bool:
    """Return whether `text` is free of line breaks and control characters.

    All Unicode spaces and emoji joiners are allowed.
    """
    return _CONTROL_CATEGORIES.isdisjoint(map(unicodedata.category, text))


def compose(outgoing: OutgoingMail) -> bytes:
    """Return the email as bytes, without a message ID.

    Raises a data error for a value that is not allowed in a header.
    """
    mail = EmailMessage(policy=_POLICY)
    headers = {
        "From": outgoing.sender,
        "To": outgoing.to,
        "Cc": outgoing.cc,
        "Reply-To": outgoing.reply_to,
        "Subject": _with_plain_spaces(outgoing.subject),
        "In-Reply-To": outgoing.in_reply_to,
        "References": outgoing.in_reply_to,
    }
    for name, value in headers.items():
        if isinstance(value, str) and not is_one_line(value):
            raise data_error(f"{name}: must be a single line of text", field=name.lower())
        if value:
            mail[name] = value
    mail["Date"] = format_datetime(datetime.fromtimestamp(outgoing.at_ms / 1000, UTC))
    if outgoing.text is not None or outgoing.html is None:
        mail.set_content(outgoing.text or "")
        if outgoing.html is not None:
            mail.add_alternative(outgoing.html, subtype="html")
    else:
        mail.set_content(outgoing.html, subtype="html")
    for attachment in outgoing.attachments:
        kind, _, subtype = attachment.media_type.partition("/")
        if not (kind and subtype) or not is_one_line(
            attachment.name + attachment.media_type + attachment.charset
        ):
            description = f"{attachment.name!r} of type {attachment.media_type!r}"
            raise data_error(
                f"attachments: invalid name or media type: {description}", field="attachments"
            )
        mail.add_attachment(
            attachment.content,
            maintype=kind,
            subtype=subtype,
            filename=attachment.name,
            params={"charset": attachment.charset} if attachment.charset else None,
        )
    _set_boundaries(mail, outgoing)
    _check_headers(mail)
    return mail.as_bytes()


def without_date(content: bytes) -> bytes:
    """Return a composed email without its `Date` header and the boundaries derived from it."""
    head, separator, body = content.partition(b"\r\n\r\n")
    undated = _DATE_HEADER.sub(b"", head) + separator + body
    boundary = _BOUNDARY_DIGEST.search(head)
    return undated.replace(boundary[1], b"") if boundary else undated


def _check_headers(mail: EmailMessage) -> None:
    """Reject line breaks hidden in encoded words such as `=?utf-8?q?a=0Ab?=`."""
    for part in mail.walk():
        for name, value in part.items():
            try:
                # Display names are decoded a second time during serialization.
                reparsed = str(_POLICY.header_factory(name, str(value)))
            except ValueError:  # Raised for a line break in an address.
                reparsed = "\n"
            if not is_one_line(f"{value}{reparsed}"):
                raise data_error(f"{name}: must be a single line of text", field=name.lower())


def _set_boundaries(mail: EmailMessage, outgoing: OutgoingMail) -> None:
    """Derive the MIME boundaries from the content, instead of using random ones."""
    digest = hashlib.sha256(repr((outgoing.text, outgoing.html, outgoing.at_ms)).encode())
    for attachment in outgoing.attachments:
        digest.update(hashlib.sha256(attachment.content).digest())
    for number, part in enumerate(mail.walk()):
        if part.is_multipart():
            part.set_boundary(f"=_{digest.hexdigest()[:40]}_{number}")


def parse(content: bytes) -> dict[str, Any]:
    """Parse an email into a document value. Raises `UnreadableMail`.

    `text` and `html` are null if absent. Each attachment has `name`, `media_type`, `content` and
    any declared `charset`.
    """
    try:
        mail = BytesParser(policy=_PARSE_POLICY).parsebytes(content)
        text, html = (_body(mail, kind) for kind in ("plain", "html"))
        return {
            "id": _header(mail, "message-id"),
            "from": next(iter(_parse_addresses(mail, "from")), None),
            "to": _parse_addresses(mail, "to"),
            "cc": _parse_addresses(mail, "cc"),
            "reply_to": _parse_addresses(mail, "reply-to"),
            "subject": _header(mail, "subject"),
            "date": _date(mail),
            "answers": _header(mail, "in-reply-to"),
            "text": text,
            "html": html,
            "attachments": list(_attachments(mail)),
        }
    except _PARSE_ERRORS as error:
        raise UnreadableMail(f"the email cannot be parsed: {error}") from None


def header_contains(content: bytes, name: str, text: str) -> bool:
    """Return whether an email's decoded header contains `text`, ignoring case as IMAP does."""
    try:
        value = _header(BytesParser(policy=_PARSE_POLICY).parsebytes(content), name)
    except _PARSE_ERRORS:
        return False
    return _folded(text) in _folded(value)


def _folded(text: str) -> str:
    return unicodedata.normalize("NFKC", " ".join(text.split())).casefold()


def _header(mail: EmailMessage, name: str) -> str:
    return " ".join(str(mail.get(name, "")).split())


def _parse_addresses(mail: EmailMessage, name: str) -> list[dict[str, str]]:
    headers = mail.get_all(name, [])
    pairs = getaddresses([str(header) for header in headers])
    if not all(isinstance(header, BaseHeader) for header in headers):
        pairs = [(_decode_name(display_name), address) for display_name, address in pairs]
    return [
        {"name": display_name, "address": address} for display_name, address in pairs if address
    ]


def _decode_name(name: str) -> str:
    return str(_PARSE_POLICY.header_factory("subject", name)) if "=?" in name else name


def _date(mail: EmailMessage) -> str | None:
    try:
        parsed = parsedate_to_datetime(_header(mail, "date"))
        aware = parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)
        return aware.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    except ValueError, TypeError, OverflowError:
        return None


def _body(mail: EmailMessage, kind: str) -> str | None:
    part = mail.get_body((kind,))
    return None if part is None else _text(part)


def _text(part: MIMEPart, errors: str = "replace") -> str:
    content = part.get_payload(decode=True)
    raw = content if isinstance(content, bytes) else b""
    try:
        text = raw.decode(part.get_content_charset("utf-8"), errors)
    except LookupError:
        text = raw.decode("utf-8", errors)
    # Charsets such as UTF-7 can yield lone surrogates, which documents cannot hold.
    return text.encode("utf-8", errors).decode().replace("\r\n", "\n")


def _is_decodable(part: MIMEPart) -> bool:
    try:
        _text(part, "strict")
    except UnicodeError:
        return False
    return True


def _attachments(mail: EmailMessage) -> Iterable[dict[str, Any]]:
    """Yield the attached files and emails, and any body that its charset cannot decode.

    The attachments of a forwarded email follow it. Those of a bounced one are left out, because
    they are the recipient's own files.
    """
    bodies = [mail.get_body((kind,)) for kind in ("plain", "html")]
    queue: list[tuple[Any, int, bool]] = [(mail, 0, False)]
    count = 0
    while queue:
        part, depth, is_bounced = queue.pop(0)
        count += 1
        if count > _PARTS_MAX:
            raise ValueError(f"more than {_PARTS_MAX} MIME parts")
        if any(part is body for body in bodies) and (depth or _is_decodable(part)):
            continue
        media_type = part.get_content_type()
        if media_type == "message/rfc822":
            inner = part.get_payload(0)
            content = inner.as_bytes()
            if depth == _FORWARDS_MAX:
                raise ValueError(f"emails are nested more than {_FORWARDS_MAX} levels deep")
            if not is_bounced:
                bodies += [inner.get_body((kind,)) for kind in ("plain", "html")]
                queue.insert(0, (inner, depth + 1, False))
        elif part.is_multipart():
            is_bounced |= media_type == "multipart/report"
            queue[:0] = [(one, depth, is_bounced) for one in part.iter_parts()]
            continue
        else:
            content = part.get_payload(decode=True) or b""
        name, charset = part.get_filename() or "", part.get_content_charset()
        if name or content:
            declared = {"charset": charset} if charset else {}
            yield {"name": name, "media_type": media_type, **declared, "content": content}
