"""Parse `multipart/form-data` bodies (RFC 7578).

The `email` package reads only the headers of each part. It reads content line by line, which would
block the gateway during a large upload. python-multipart rejects forms that listeners accept: those
with LF line endings, folded headers or a preamble that starts with a hyphen.

Invariant: the content of a file is exactly the bytes that were sent.
"""

import base64
import quopri
from collections.abc import Iterator
from email.message import Message
from email.parser import HeaderParser
from email.utils import collapse_rfc2231_value
from typing import Any, Final

from molecule.model.errors import InvalidInput

PARTS_MAX: Final = 1_000
_HEADER_BYTES_MAX: Final = 8 * 1024
_PARAMETERS_MAX: Final = 16
_PLAIN_ENCODINGS: Final = frozenset({"binary", "8bit", "7bit"})


def parse_parts(body: bytes, boundary: str) -> Iterator[tuple[str, Any]]:
    """Yield the name and value of each part. Raises `InvalidInput`.

    A field's value is a string. A file's value has `name`, `media_type`, `content` and any
    declared `charset`.
    """
    delimiter = b"--" + boundary.encode("latin-1")
    start = body.find(delimiter)
    if start < 0:
        raise InvalidInput("the multipart body does not contain the boundary of its content-type")
    start += len(delimiter)
    # Some clients end lines with LF alone. The first delimiter line shows which kind this is.
    newline = b"\n" if body.startswith(b"\n", start) else b"\r\n"
    parts = body[start:].split(newline + delimiter, PARTS_MAX + 1)
    for number, part in enumerate(parts, 1):
        if part.startswith(b"--"):
            return
        if number > PARTS_MAX:
            raise InvalidInput(f"the multipart body has more than {PARTS_MAX} parts")
        if number == len(parts):
            break
        try:
            yield _parse_part(part, newline, number)
        except ValueError, TypeError:  # The `email` package fails on some extended parameters.
            raise InvalidInput(f"multipart part {number} has a malformed header") from None
    raise InvalidInput("the multipart body is incomplete: its closing boundary is missing")


def _parse_part(part: bytes, newline: bytes, number: int) -> tuple[str, Any]:
    head, blank_line, content = part.partition(newline * 2)
    if not blank_line and not head.endswith(newline):
        raise InvalidInput(f"multipart part {number} has no empty line after its headers")
    if len(head) > _HEADER_BYTES_MAX or head.count(b";") > _PARAMETERS_MAX:
        raise InvalidInput(
            f"the headers of multipart part {number} exceed {_HEADER_BYTES_MAX} bytes or "
            f"{_PARAMETERS_MAX} parameters"
        )
    try:
        text = head.decode()
    except UnicodeDecodeError:
        text = head.decode("latin-1")
    headers = HeaderParser().parsestr(text.lstrip())
    name, file_name = _parameter(headers, "name"), _parameter(headers, "filename")
    if name is None:
        raise InvalidInput(f"multipart part {number} has no name in its Content-Disposition header")
    content = _decode_transfer(headers, content, number)
    is_text = headers.get_content_maintype() == "text" or headers.get_content_type().endswith(
        "json"
    )
    if file_name is not None or not is_text:
        if file_name == "" and not content:
            return name, None  # A browser sends this for a file input that was left empty.
        media_type = headers.get_content_type() if "content-type" in headers else ""
        # A sender's folders must not end up in a path that a process builds from the name.
        base_name = (file_name or "").replace("\\", "/").rpartition("/")[2]
        declared = headers.get_content_charset()
        return name, {
            "name": base_name,
            "media_type": media_type or "application/octet-stream",
            **({"charset": declared} if declared else {}),
            "content": content,
        }
    charset = headers.get_content_charset("utf-8")
    try:
        return name, content.decode(charset).encode().decode()  # Rejects lone surrogates.
    except ValueError, LookupError:
        raise InvalidInput(
            f"multipart part {number} is not valid {charset}; declare its charset, or send it "
            "as a file"
        ) from None


def _parameter(headers: Message, name: str) -> str | None:
    """Return a Content-Disposition parameter, preferring its extended form (`filename*`)."""
    parameters: list[tuple[str, Any]] = headers.get_params([], "content-disposition")
    values = [value for key, value in parameters if key == name]
    for value in values:
        if isinstance(value, tuple):
            return collapse_rfc2231_value(value)
    return values[0] if values else None


def _decode_transfer(headers: Message, content: bytes, number: int) -> bytes:
    encoding = headers.get("content-transfer-encoding", "binary").strip().lower()
    if encoding in _PLAIN_ENCODINGS:
        return content
    try:
        if encoding == "base64":
            return base64.b64decode(b"".join(content.split()), validate=True)
        if encoding == "quoted-printable":
            return quopri.decodestring(content)
    except ValueError:
        raise InvalidInput(f"multipart part {number} is not valid base64") from None
    raise InvalidInput(
        f"multipart part {number} has an unsupported Content-Transfer-Encoding; send it unencoded"
    )
