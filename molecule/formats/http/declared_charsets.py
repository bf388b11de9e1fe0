"""Apply the charset that a message, an attachment or an HTTP body declares outside its content."""

import codecs
from dataclasses import replace
from typing import Final

from molecule.formats.http.content_types import ContentType, xml_charset
from molecule.formats.records import CHARSETS, ReadOptions, UnreadableInput
from molecule.formats.text_input import marked_charset

_WITHOUT_CHARSET: Final = ("json", "json_lines", "bytes", "excel", "parquet", "avro", "protobuf")


def codec_name(label: str) -> str:
    """Return Python's name for a charset, or "" if `label` names none."""
    try:
        "".encode(label)  # Unlike a lookup, this refuses codecs such as base64.
    except LookupError, ValueError:
        return ""
    return codecs.lookup(label).name


def as_declared(content: bytes, label: str, options: ReadOptions) -> tuple[bytes, ReadOptions]:
    """Return the content and the options for reading it in a charset. Raises `UnreadableInput`.

    A byte order mark or an XML declaration is closer to the content, so it overrides `label`.
    """
    codec = codec_name(label) if options.format not in _WITHOUT_CHARSET else ""
    if codec in ("", "utf-8", "ascii") or options.compression != "none":
        return content, options
    if marked_charset(content) or xml_charset(content):
        return content, options
    if name := next((one for one in CHARSETS if codec_name(one) == codec), ""):
        return content, replace(options, charset=name)
    try:
        return content.decode(codec).encode(), replace(options, is_text=True)
    except UnicodeError:
        raise UnreadableInput(
            f"the content is not valid {label}, which it declares; set `charset` to its encoding"
        ) from None


def with_declaration(content: bytes, declared: ContentType) -> bytes:
    """Add an XML declaration if only the header names the charset, which bytes would lose."""
    if not declared.is_xml or not content.startswith(b"<") or content.startswith(b"<?xml"):
        return content
    codec = codec_name(declared.charset)
    if not codec or codec.startswith(("utf-", "ascii")):
        return content
    return f'<?xml version="1.0" encoding="{declared.charset}"?>'.encode() + content
