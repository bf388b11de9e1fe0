"""Encode and decode strings in the charsets that partner systems use."""

import codecs
from collections.abc import Iterator
from itertools import chain
from typing import Final

from molecule.expression.expression import data_error
from molecule.formats.xml.declarations import with_xml_encoding

CHARSETS: Final = (
    "utf-8", "utf-16", "utf-16le", "utf-16be", "ascii",
    "iso-8859-1", "iso-8859-2", "iso-8859-5", "iso-8859-7", "iso-8859-9", "iso-8859-15",
    "windows-1250", "windows-1251", "windows-1252", "windows-1253", "windows-1254",
    "ibm037", "ibm273", "ibm437", "ibm500", "ibm850", "ibm1140",
    "koi8-r", "shift_jis", "cp932", "euc-jp", "gb18030", "big5", "euc-kr",
)  # fmt: skip
"""The supported charsets, by their IANA or code page names."""
_LITTLE_ENDIAN_BOM: Final = codecs.BOM_UTF16_LE
_BYTE_ORDER_MARKS: Final = {
    "utf-8": codecs.BOM_UTF8,
    "utf-16le": _LITTLE_ENDIAN_BOM,
    "utf-16be": codecs.BOM_UTF16_BE,
    "gb18030": "\ufeff".encode("gb18030"),
}
"""Byte order marks, which some systems write even if the charset has only one byte order."""


def decode_text(content: bytes, charset: str) -> str:
    """Decode `content` without its byte order mark.

    Raises a `data` error that gives the offset of the first invalid byte.
    """
    codec, mark = _codec_and_mark(content, charset)
    try:
        return content.removeprefix(mark).decode(codec)
    except UnicodeDecodeError as error:
        offset = error.start + (len(mark) if content.startswith(mark) else 0)
        raise data_error(f"not valid {charset} at byte {offset}", field="charset") from None


def _codec_and_mark(start: bytes, charset: str) -> tuple[str, bytes]:
    if charset == "utf-16":
        charset = "utf-16be" if start.startswith(codecs.BOM_UTF16_BE) else "utf-16le"
    return charset, _BYTE_ORDER_MARKS.get(charset, b"")


def transcode(chunks: Iterator[bytes], read: str, write: str, *, replace: bool) -> Iterator[bytes]:
    """Yield the result of `decode_text` and `encode_text` for content in large pieces."""
    first = next(chunks, b"")
    codec, mark = _codec_and_mark(first, read)
    decoder = codecs.getincrementaldecoder(codec)()
    end = len(mark) if first.startswith(mark) else 0
    yield (written_mark := encode_text("", write))
    for chunk in chain([first[end:]], chunks, [None]):
        end += len(chunk or b"")
        try:
            text = decoder.decode(chunk or b"", final=chunk is None)
        except UnicodeDecodeError as error:
            offset = end - len(error.object) + error.start
            raise data_error(f"not valid {read} at byte {offset}", field="charset") from None
        if chunk is not None and end == len(first):
            text = with_xml_encoding(text, write, is_whole=False)
        yield encode_text(text, write, replace=replace).removeprefix(written_mark)


def encode_text(text: str, charset: str, *, replace: bool = False) -> bytes:
    """Encode `text` in `charset`.

    A character that the charset lacks raises a `data` error or, with `replace`, becomes `?`.
    """
    errors = "replace" if replace else "strict"
    try:
        if charset == "utf-16":
            return _LITTLE_ENDIAN_BOM + text.encode("utf-16le", errors)
        return text.encode(charset, errors)
    except UnicodeEncodeError as error:
        lacking = text[error.start]
        raise data_error(f"{charset} cannot represent {lacking!r}", field="charset") from None
