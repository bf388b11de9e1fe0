"""Parse a response body as its content type and charset say."""

import asyncio
import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.connector_base.http.responses import web_pages
from molecule.expression.expression import data_error
from molecule.formats.bodies import decode_body, format_of
from molecule.formats.http.content_types import ContentType
from molecule.formats.http.declared_charsets import with_declaration
from molecule.formats.reading import parse_json
from molecule.formats.records import UnreadableInput
from molecule.formats.schemas.json_schema import Schema
from molecule.model import error_text
from molecule.model.types.field_types import FieldTypes

FORMATS: Final = ("auto", "json", "text", "bytes")
_LARGE_BYTES: Final = 1024 * 1024
_JSON_START: Final = re.compile(rb"(?:\xef\xbb\xbf)?\s*[\[{]")


def parse_body(
    content: bytes, headers: Mapping[str, str], *, strict: bool, format_: str = "auto"
) -> Any:
    """Parse a body as `auto`, `json`, `text` or `bytes`. If malformed, raise only if `strict`."""
    if not content:
        return None
    declared = ContentType.parse(headers.get("content-type", ""))
    if format_ == "json" or (format_ == "auto" and declared.is_json):
        if strict:
            web_pages.refuse(content)
        return _parse_json(content, declared, strict=strict)
    if format_ == "text" or (format_ == "auto" and declared.media_type.startswith("text/")):
        return decode_text(content, declared, strict=strict)
    return with_declaration(content, declared) if format_ == "auto" else content


async def parse_body_async(
    content: bytes, headers: Mapping[str, str], format_: str = "auto"
) -> Any:
    """Parse the response to a read request, raising a data error if it is malformed.

    A large body is parsed in a thread, so that the event loop can keep renewing the lease.
    """
    if len(content) < _LARGE_BYTES:
        return parse_body(content, headers, strict=True, format_=format_)
    return await asyncio.to_thread(parse_body, content, headers, strict=True, format_=format_)


def format_by_content(content: bytes) -> str:
    """Return `json` for a body that starts like JSON, whatever its content type is, else `auto`."""
    return "json" if _JSON_START.match(content) else "auto"


def conform_body(body: Any, headers: Mapping[str, str], schema: Schema) -> tuple[Any, FieldTypes]:
    """Conform a result of `parse_body`, which leaves XML and CSV unparsed. Raises `StepError`."""
    from molecule.formats.typed.writing import conform_value

    format_ = format_of(headers.get("content-type", ""))
    if format_ in ("", "json") or not isinstance(body, str | bytes):
        value = conform_value(body, schema)
        return value, schema.types(value)
    try:
        return decode_body(body, format_, schema)
    except UnreadableInput as error:
        raise data_error(f"the response cannot be read as {format_}: {error}") from None


def decode_text(content: bytes, declared: ContentType, *, strict: bool) -> str:
    """Decode a body by its declared charset. Unless `strict`, replace what is invalid."""
    charset = declared.charset_of(content)
    try:
        text = content.decode(charset, "strict" if strict else "replace")
        text.encode()  # Some codecs yield lone surrogates, which a document cannot hold.
    # Python's own `undefined` codec raises a plain `UnicodeError`.
    except (UnicodeError, LookupError) as error:
        if strict:
            raise data_error(
                f"the response is not valid {charset} text: {error_text.describe(error)}"
            ) from None
        return content.decode("utf-8", "replace")
    return text


def _parse_json(content: bytes, declared: ContentType, *, strict: bool) -> Any:
    # JSON is UTF-8 by definition, and servers often label it with a default charset. Text in
    # another charset is hardly ever valid UTF-8, so try UTF-8 first.
    try:
        return parse_json(content)
    except ValueError:
        text = decode_text(content, declared, strict=strict)
    try:
        return parse_json(text.encode())
    except ValueError as error:
        if strict:
            raise data_error(
                f"the response is declared as JSON but cannot be parsed: {error}"
            ) from None
        return text
