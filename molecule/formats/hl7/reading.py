"""Read HL7 v2: one record per message, with the headers of its batch and file.

A message maps each tag to the list of its segments, and each segment holds its `position`. An
invalid message is a bad record, as is a trailer whose count is wrong.
"""

import codecs
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.formats.hl7.charsets import CHARSET_FIELD, codec_of, known_codec
from molecule.formats.hl7.layout import Hl7Layout
from molecule.formats.hl7.original_formatting import (
    CHARSET,
    LINE_END,
    SPELLING,
    may_have_padding,
    record_padding,
    segment_key,
)
from molecule.formats.hl7.segments import (
    POSITION,
    TAG,
    InvalidHl7,
    Segment,
    declared_delimiters,
    parse_segment,
    text_at,
)
from molecule.formats.hl7.times import add_iso_times, default_offset
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.formats.text_input import invalid_charset, lines

_BLOCK_START: Final = re.compile(rb"(?:MSH|[BF]HS)[^\w\s]|[BF]TS(?:[^\w\s]|\s*\Z)")
_PADDING: Final = b" \t\x00\x0b\x1a\x1c"
"""Ignored before a segment. Captured traffic still has the frame characters of MLLP."""
_UNPADDED: Final = r"[A-Z][^\r\n]*+(?<![ \0\x1a\x1c])"
_REGULAR_LINES: Final = re.compile(rf"{_UNPADDED}(?P<end>\r\n|\r|\n)(?:{_UNPADDED}(?P=end))*+")
"""Matches segments without padding that all have the same line end."""
_HEADER_OF: Final = {"BTS": "BHS", "FTS": "FHS"}
_NESTING_MAX: Final = 16


@dataclass(slots=True)
class _Block:
    """A message, a header or trailer of a batch file, or text that precedes the first of them."""

    line: int
    lines: list[bytes] = field(default_factory=list)
    size_bytes: int = 0


def hl7_records(
    chunks: Iterable[bytes], options: ReadOptions, layout: Hl7Layout
) -> Iterator[ReadResult]:
    """Yield each message. Raises `UnreadableInput` if the input has no HL7 at all."""
    reader, number = _Reader(options, layout), 0
    for block in _blocks(chunks, options.record_bytes_max):
        try:
            message = reader.read(block)
            if message is None:
                continue
            yield Record(number, block.line, message, block.size_bytes)
        except InvalidHl7 as error:
            yield BadRecord(number, block.line, str(error), b"".join(block.lines))
        number += 1
    if not reader.has_header:
        raise UnreadableInput("the input contains no HL7 message, which starts with MSH|")
    for tag in reader.headers:
        options.report.warn(f"{tag} has no trailer, so the file may be incomplete")


def _blocks(chunks: Iterable[bytes], bytes_max: int) -> Iterator[_Block]:
    block: _Block | None = None
    for number, line in enumerate(lines(chunks, bytes_max, at_cr=True), 1):
        content = line.removeprefix(codecs.BOM_UTF8).lstrip(_PADDING)
        if _BLOCK_START.match(content) or (block is None and content.strip()):
            if block is not None:
                yield block
            block = _Block(number)
        if block is not None:
            if block.size_bytes <= bytes_max:
                block.lines.append(line if block.lines else content)
            block.size_bytes += len(line)
    if block is not None:
        yield block


class _Reader:
    """Parses blocks, and tracks the open batch and file."""

    def __init__(self, options: ReadOptions, layout: Hl7Layout) -> None:
        self._options = options
        self._below = layout.below
        self._keeps_line_ends = not layout.line_end
        self._counts = {"BTS": 0, "FTS": 0}
        self.headers: dict[str, list[Segment]] = {}
        self.has_header = False

    def read(self, block: _Block) -> Segment | None:
        """Return the block's message, or None for a header or trailer. Raises `InvalidHl7`."""
        if not _BLOCK_START.match(block.lines[0]):
            raise InvalidHl7("expected a message, which starts with MSH|")
        tag = block.lines[0][:3].decode()
        self.has_header = True
        self._counts["BTS"] += tag == "MSH"
        if block.size_bytes > self._options.record_bytes_max:
            raise InvalidHl7(f"the message is larger than {self._options.size_limit()}")
        text, codec = self._decode(block)
        texts, ends = _segment_texts(text)
        if not self._keeps_line_ends:
            ends = [end.removesuffix(end.lstrip(" ")) + "\r" for end in ends]
        if tag == "MSH":
            message = self._message(texts, codec)
            _record_spelling(message[tag][0], texts, ends, codec)
            return message | self.headers
        if tag in _HEADER_OF:
            self._close(tag, texts[0])
        else:
            self.headers[tag] = [parse_segment(texts[0], declared_delimiters(texts[0]), codec)]
            _record_spelling(self.headers[tag][0], texts[:1], ends[:1], "utf-8")
            self._counts = {"BTS": 0, "FTS": self._counts["FTS"] + 1 if tag == "BHS" else 0}
        if len(texts) > 1:
            raise InvalidHl7(f"the segments after {tag} belong to no message; MSH is missing")
        return None

    def _close(self, tag: str, trailer: str) -> None:
        self.headers.pop(_HEADER_OF[tag], None)
        actual, self._counts[tag] = self._counts[tag], 0
        stated = trailer[4:].partition(trailer[3:4] or "|")[0].strip()
        if tag == "FTS" and not actual:  # A file's only batch may have no header.
            return
        if stated.isdecimal() and stated.lstrip("0") != str(actual).lstrip("0"):
            raise InvalidHl7(f"{tag}-1 is {stated[:20]}, but the actual count is {actual}")

    def _decode(self, block: _Block) -> tuple[str, str]:
        """Return the block's text, and the codec."""
        options, content = self._options, b"".join(block.lines)
        codec = options.codec
        if not options.is_text and "charset" not in options.report.detected:
            codec = _declared_codec(block.lines[0], content) or codec
        for attempt in (codec, options.codec):
            try:
                return content.decode(attempt), attempt
            except UnicodeDecodeError as error:
                where = f"at byte {error.start} of the message"
        raise InvalidHl7(invalid_charset(codec, where))

    def _message(self, texts: list[str], codec: str) -> Segment:
        delimiters = declared_delimiters(texts[0])
        message: Segment = {}
        parents: list[tuple[str, Segment]] = []
        offset = ""
        for position, text in enumerate(texts, 1):
            tag = text[:3]
            if not TAG.fullmatch(tag) or text[3:4] not in {delimiters.field, ""}:
                raise InvalidHl7(
                    f"segment {position} does not start with a tag and {delimiters.field}; "
                    "a line break inside a field must be escaped"
                )
            segment = {POSITION: position, **parse_segment(text, delimiters, codec)}
            if position == 1:
                offset = default_offset(segment)
            add_iso_times(tag, segment, offset)
            if tag[0] != "Z" or any(tag in self._below[parent] for parent, _ in parents):
                while parents and tag not in self._below[parents[-1][0]]:
                    parents.pop()
                owner = parents[-1][1] if parents else message
            else:
                owner = message  # A custom segment may occur anywhere, and ends no group.
            owner.setdefault(tag, []).append(segment)
            if tag in self._below and len(parents) < _NESTING_MAX:
                parents.append((tag, segment))
        return message


def _declared_codec(header: bytes, content: bytes) -> str:
    """Return the codec that MSH-18 selects, or "" to use the configured one."""
    text = header.decode("iso-8859-1").rstrip("\r\n")
    if not text.startswith("MSH"):
        return ""
    delimiters = declared_delimiters(text)
    own = text.split(delimiters.field)[CHARSET_FIELD - 1 : CHARSET_FIELD]
    segment = parse_segment(delimiters.field.join(["", *own]), delimiters, "iso-8859-1")
    try:
        codec = codec_of(text_at(segment, 1))
    except InvalidHl7:
        if content.isascii() and b"\x1b" not in content:  # ESC switches ISO 2022 character sets.
            return ""
        raise
    return "" if codec == "ascii" else codec


def _segment_texts(text: str) -> tuple[list[str], list[str]]:
    """Return a message's segments, and the characters after each one.

    If segments end with CR, an LF inside a field is data.
    """
    if regular := _REGULAR_LINES.fullmatch(text):
        segments = text.split(regular["end"])[:-1]
        return segments, [regular["end"]] * len(segments)
    header = text.partition("\n")[0]
    ends = rf"\r|\n(?=[A-Z][A-Z0-9]{{2}}{re.escape(text[3:4])})" if "\r" in header else r"[\r\n]"
    padding = _PADDING.decode() + "\n"
    texts: list[str] = []
    gaps: list[str] = []
    end = 0
    for piece in re.split(ends, text):
        if segment := piece.lstrip(padding).rstrip(" \n\x00\x1a\x1c"):
            start = text.index(segment, end)
            texts.append(segment)
            gaps.append(text[end:start])
            end = start + len(segment)
    return texts, [*gaps[1:], text[end:].partition("\x1c")[0]]


def _record_spelling(header: Segment, texts: list[str], ends: list[str], codec: str) -> None:
    delimiters = declared_delimiters(texts[0])
    line_end = ends[0].lstrip(" ") or "\r"
    spelling: dict[str, Any] = {} if line_end == "\r" else {LINE_END: line_end}
    if ends.count(line_end) < len(ends) or may_have_padding(texts, delimiters):
        for position, (text, end) in enumerate(zip(texts, ends, strict=True), 1):
            own_end = {} if end == line_end else {"end": end}
            if entry := record_padding(text, delimiters) | own_end:
                spelling[segment_key(text[:3], position)] = entry
    if not (declared := text_at(header, CHARSET_FIELD)):
        is_unexpected = codec != "utf-8"
    else:
        is_unexpected = not all(map(str.isascii, texts)) and codec != known_codec(declared)
    if is_unexpected:
        spelling[CHARSET] = {"codec": codec, "declared": declared}
    if spelling:
        header["f2"][0][SPELLING] = spelling
