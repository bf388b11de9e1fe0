"""Prepare the bytes of a text format for its reader: select the charset and split the lines.

Every decision depends only on the start of the input and not on the size of its chunks, so a
resumed reader comes to the same result.
"""

import codecs
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from io import BytesIO
from itertools import chain
from typing import Final

from molecule.formats.format_detection import detect_compression, document_kind
from molecule.formats.records import (
    EBCDIC_CHARSETS,
    TRANSCODED_CHARSETS,
    ReadOptions,
    UnreadableInput,
)

NumberedLine = tuple[int, bytes]
"""A 1-based line number, and the line with its line ending."""

_BYTE_ORDER_MARKS: Final[Mapping[bytes, str]] = {
    codecs.BOM_UTF8: "utf-8",
    codecs.BOM_UTF32_LE: "utf-32",  # It starts with the mark of UTF-16, so it is tested first.
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
_UNMARKED_UTF16: Final = re.compile(rb"(?:[\t-~]\0){4}|(?:\0[\t-~]){4}")
"""Such text is valid in most other charsets, so decoding it would not fail."""
_JSON_FORMATS: Final = ("json", "json_lines")
_CHARSET_PROBE_BYTES: Final = 10
_LINE_PROBE_BYTES: Final = 64 * 1024
_GROUP_BYTES: Final = 256 * 1024


def peek[T](
    items: Iterable[T], weight: Callable[[T], int], enough: int
) -> tuple[list[T], Iterator[T], bool]:
    """Return the first items up to a total weight, the others, and whether the input ended.

    An `UnreadableInput` is postponed to the others, so the items before the damage are not lost.
    """
    rest, first = iter(items), []
    try:
        for item in rest:
            first.append(item)
            enough -= weight(item)
            if enough <= 0:
                return first, rest, False
    except UnreadableInput as error:
        return first, _raising(error), False
    return first, rest, True


def _raising[T](error: UnreadableInput) -> Iterator[T]:
    yield from ()
    raise error


def marked_charset(content: bytes) -> str:
    """Return the charset that a leading byte order mark selects, or "" if there is none."""
    return next((name for mark, name in _BYTE_ORDER_MARKS.items() if content.startswith(mark)), "")


def select_charset(
    chunks: Iterable[bytes], options: ReadOptions
) -> tuple[Iterator[bytes], ReadOptions]:
    """Return the input in `options.codec`, and the options with the charset that applies.

    A byte order mark (BOM) overrides the configured charset, because every non-ASCII character
    would otherwise be garbled. The mark is removed, except for UTF-8 in the `text` format.
    """
    first, rest, _ = peek(chunks, len, _CHARSET_PROBE_BYTES)
    beginning = b"".join(first)
    if options.format == "csv" and not options.is_text:
        _require_uncompressed(beginning[:_CHARSET_PROBE_BYTES])
    is_text = options.format == "text"
    if not options.is_text and _UNMARKED_UTF16.match(beginning):
        if options.charset == "utf-16":
            beginning = (codecs.BOM_UTF16_LE if beginning[0] else codecs.BOM_UTF16_BE) + beginning
        elif not is_text:
            raise UnreadableInput("the text has zero bytes, as in UTF-16; set `charset: utf-16`")
    charset = marked_charset(beginning)
    if charset:
        options.report.detected["charset"] = charset
    elif options.format in _JSON_FORMATS:
        charset = "utf-8"
    options = replace(options, charset=charset or options.charset)
    if not is_text:
        beginning = beginning.removeprefix(codecs.BOM_UTF8)
    rest = chain((beginning,), rest)
    if options.charset in EBCDIC_CHARSETS and not is_text:
        rest = (chunk.replace(b"\x15", b"\x25") for chunk in rest)  # z/OS ends lines with NL.
    if options.charset in TRANSCODED_CHARSETS:
        return transcode_to_utf8(rest, options.charset), options
    return rest, options


def _require_uncompressed(beginning: bytes) -> None:
    if (compression := detect_compression("", beginning)) != "none":
        workbook = ", or `format: excel` if it is a workbook" if compression == "zip" else ""
        raise UnreadableInput(
            f"the file is compressed with {compression}; set `compression: {compression}`{workbook}"
        )


def require_table(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Return the input. Raises `UnreadableInput` for a document such as a server's error page."""
    first, rest, is_whole = peek(chunks, len, _LINE_PROBE_BYTES + 1)
    if kind := document_kind(b"".join(first)[:_LINE_PROBE_BYTES], is_whole=is_whole):
        raise UnreadableInput(
            f"the file is no table but {kind}, such as the error of a failed download; fetch it "
            "again, or set `format`"
        )
    return chain(first, rest)


def invalid_charset(charset: str, where: str) -> str:
    """Return the reason for rejecting bytes that are invalid in the charset."""
    example = {"utf-8": "windows-1252", "shift_jis": "cp932"}.get(charset, "utf-8")
    return f"invalid {charset} {where}; set `charset` to the file's encoding, such as {example}"


def transcode_to_utf8(chunks: Iterable[bytes], charset: str) -> Iterator[bytes]:
    """Transcode the input from `charset` to UTF-8. Raises `UnreadableInput`."""
    return (text.encode() for _, text in _decoded(chunks, charset))


def valid_text(chunks: Iterable[bytes], options: ReadOptions, offset: int = 0) -> Iterator[bytes]:
    """Pass on the result of `select_charset`. Raises `UnreadableInput` at an invalid byte."""
    if options.is_text or options.readers or options.charset in TRANSCODED_CHARSETS:
        return iter(chunks)
    fix = "save the file as UTF-8, as JSON requires" if options.format in _JSON_FORMATS else ""
    return (chunk for chunk, _ in _decoded(chunks, options.charset, offset, fix))


def _decoded(
    chunks: Iterable[bytes], charset: str, offset: int = 0, fix: str = ""
) -> Iterator[tuple[bytes, str]]:
    """Yield each chunk with its text."""
    decoder = codecs.getincrementaldecoder(charset)()
    try:
        for chunk in chunks:
            offset += len(chunk)
            yield chunk, decoder.decode(chunk)
        decoder.decode(b"", final=True)
    except UnicodeDecodeError as error:
        where = f"at byte {offset - len(error.object) + error.start}"
        reason = f"invalid {charset} {where}; {fix}" if fix else invalid_charset(charset, where)
        raise UnreadableInput(reason) from None


def detect_cr_lines(chunks: Iterable[bytes], quote: str = "") -> tuple[Iterator[bytes], bool]:
    """Return the input, and whether its first line ends with CR alone.

    Line breaks between two `quote` characters do not count.
    """
    first, rest, is_whole = peek(chunks, len, _LINE_PROBE_BYTES + 1)
    probe = b"".join(first)[: _LINE_PROBE_BYTES + 1]
    mark = re.escape(quote.encode())
    quoted = rb"(?<!\w)%b[^%b]*%b|" % (mark, mark, mark) if quote else b""
    ends = (match for match in re.finditer(quoted + rb"(\r*\n|\r)", probe) if match[1])
    end = next(ends, None)
    is_cr = end is not None and end[1] == b"\r" and (is_whole or end.end() < len(probe))
    return chain(first, rest), is_cr


def lines(chunks: Iterable[bytes], bytes_max: int, *, at_cr: bool = False) -> Iterator[bytes]:
    """Yield lines with their line endings, truncating long lines to `bytes_max + 1` bytes.

    A line ends at LF, and also at a lone CR if `at_cr` is set.
    """
    return chain.from_iterable(line_groups(chunks, bytes_max, at_cr=at_cr))


def line_groups(chunks: Iterable[bytes], bytes_max: int, *, at_cr: bool) -> Iterator[list[bytes]]:
    """Yield the result of `lines` in lists of bounded size, none of them empty."""
    partial = bytearray()
    ends = (b"\n", b"\r") if at_cr else b"\n"
    pieces: Iterable[bytes] = (
        chunk[at : at + _GROUP_BYTES]
        for chunk in chunks
        for at in range(0, len(chunk), _GROUP_BYTES)
    )
    for piece in filter(None, _without_split_crlf(pieces) if at_cr else pieces):
        group = piece.splitlines(keepends=True) if at_cr else BytesIO(piece).readlines()
        unfinished = b"" if piece.endswith(ends) else group.pop()
        if len(piece) > bytes_max:
            group = [line[: bytes_max + 1] for line in group]
        if group and partial:
            group[0] = bytes(partial) + group[0][: bytes_max + 1 - len(partial)]
            partial.clear()
        partial += unfinished[: bytes_max + 1 - len(partial)]
        if group:
            yield group
    if partial:
        yield [bytes(partial)]


def _without_split_crlf(chunks: Iterable[bytes]) -> Iterator[bytes]:
    """Move a CR from the end of a chunk to the next one, which may start with its LF."""
    held = b""
    for chunk in chunks:
        joined = held + chunk
        held = b"\r" if joined.endswith(b"\r") else b""
        yield joined.removesuffix(held)
    yield held
