"""Write documents as HL7 v2, in the structure that the reader produces.

Consecutive messages with equal `BHS` or `FHS` headers share a batch or file, whose trailer is
generated.
"""

import codecs
import re
from collections.abc import Iterator
from itertools import groupby
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.formats.hl7.charsets import CHARSET_FIELD, codec_of, is_codec, known_codec
from molecule.formats.hl7.layout import Hl7Layout
from molecule.formats.hl7.original_formatting import (
    CHARSET,
    FRAME,
    frame_start,
    restore_padding,
    segment_end,
    segment_key,
    spelling_of,
)
from molecule.formats.hl7.segments import (
    DEFAULT_DELIMITERS,
    HEADER_TAGS,
    POSITION,
    TAG,
    Delimiters,
    InvalidHl7,
    Segment,
    as_list,
    delimiters_of,
    format_segment,
    text_at,
)

_TRAILERS: Final = {"FHS": "FTS", "BHS": "BTS"}


def hl7_bytes(rows: list[Any], layout: Hl7Layout, charset: str) -> bytes:
    """Write each message in the charset of its MSH-18, or else `charset`.

    Raises `StepError` (data).
    """
    for row in rows:
        header_of(row)
    return _encode(_Writer(layout, charset).envelopes(rows, "FHS"), charset)


def hl7_frame_content(message: Segment, charset: str | None) -> bytes:
    """Write one message for MLLP, without batch headers. Raises `StepError` (data).

    A message that came from MLLP keeps its line ends and, unless `charset` is set, its charset.
    """
    header = header_of(message)
    spelling = spelling_of(header)
    is_relayed = FRAME in spelling
    charset = charset or (is_relayed and _recorded_codec(header)) or "utf-8"
    writer = _Writer(Hl7Layout(line_end="" if is_relayed else "\r"), charset)
    parts = (writer.message(one, is_last=True) for one in (message,))
    return frame_start(spelling) + _encode(parts, charset)


def _encode(lazy_parts: Iterator[tuple[str, str]], charset: str) -> bytes:
    try:
        parts = list(lazy_parts)
        if charset == "utf-16":
            return codecs.BOM_UTF16_LE + "".join(text for text, _ in parts).encode("utf-16-le")
        return b"".join(text.encode(codec) for text, codec in parts)
    except InvalidHl7 as error:
        raise data_error(str(error), field="format") from None
    except UnicodeEncodeError as error:
        raise data_error(
            f"the character {error.object[error.start]!r} is not in the message's character set; "
            "set MSH-18 to UNICODE UTF-8",
            field="charset",
        ) from None


def header_of(message: Any, tag: str = "MSH") -> Segment:
    """Return a message's only segment with this tag. Raises `StepError` (data)."""
    headers = as_list(message.get(tag)) if isinstance(message, dict) else []
    if len(headers) != 1 or not isinstance(headers[0], dict):
        raise data_error(
            f"an HL7 message must be an object with exactly one {tag} segment", field="format"
        )
    return headers[0]


class _Writer:
    def __init__(self, layout: Hl7Layout, charset: str) -> None:
        self._layout = layout
        self._charset = charset

    def envelopes(self, messages: list[Segment], tag: str) -> Iterator[tuple[str, str]]:
        """Yield the text and codec of each part of the files (`FHS`) or batches (`BHS`)."""
        for header, group in groupby(messages, key=lambda each: each.get(tag)):
            members = list(group)
            if tag == "FHS":
                parts = self.envelopes(members, "BHS")
                count = sum(1 for _ in groupby(members, key=lambda each: each.get("BHS")))
            else:
                parts, count = map(self.message, members), len(members)
            if header is None:
                yield from parts
                continue
            segment = header_of(members[0], tag)
            yield self._text([(tag, segment)], self._charset, is_last=False), self._charset
            yield from parts
            end = segment_end(spelling_of(segment), "", self._layout.line_end, is_last=False)
            yield f"{_TRAILERS[tag]}{self._delimiters(segment).field}{count}{end}", self._charset

    def message(self, message: Segment, *, is_last: bool = False) -> tuple[str, str]:
        """Return the text and codec of a message. Only the last one may lack its final line end."""
        header = header_of(message)
        body = {tag: value for tag, value in message.items() if tag not in HEADER_TAGS}
        declared, recorded = text_at(header, CHARSET_FIELD), _recorded_codec(header)
        codec = (declared and (recorded or known_codec(declared))) or self._charset
        text = self._text([("MSH", header), *_in_order(body)], codec, is_last=is_last)
        if not text.isascii() and not recorded:
            codec_of(declared)
        return text, codec

    def _text(self, segments: list[tuple[str, Segment]], codec: str, *, is_last: bool) -> str:
        """Return the text of a header and the segments that follow it."""
        header = segments[0][1]
        delimiters, spelling, texts, ends = self._delimiters(header), spelling_of(header), [], []
        codec = "utf-8" if codec in ("ascii", "utf-16") else codec  # For hexadecimal escapes.
        for number, (tag, segment) in enumerate(segments, 1):
            key = segment_key(tag, segment.get(POSITION) if number > 1 else 1)
            text = format_segment(tag, segment, delimiters, codec)
            texts.append(restore_padding(text, spelling.get(key), delimiters))
            is_final = is_last and number == len(segments)
            ends.append(segment_end(spelling, key, self._layout.line_end, is_last=is_final))
        if any("\n" in text for text in texts):
            # An LF stays unescaped only where a reader cannot take it for the end of a segment.
            tag_follows = rf"(?=[A-Z][A-Z0-9]{{2}}{re.escape(delimiters.field)})"
            unsafe = re.compile("\n" + (tag_follows if "\r" in ends[0] else ""))
            texts = [unsafe.sub(lambda _: delimiters.escaped("\n"), text) for text in texts]
        return "".join(text + end for text, end in zip(texts, ends, strict=True))

    def _delimiters(self, header: Segment) -> Delimiters:
        own = (text_at(header, 1) or DEFAULT_DELIMITERS[0]) + (
            text_at(header, 2) or DEFAULT_DELIMITERS[1:]
        )
        return delimiters_of(self._layout.delimiters or own)


def _recorded_codec(header: Segment) -> str:
    """Return the codec that a message was read with, unless MSH-18 has changed since."""
    charset = spelling_of(header).get(CHARSET)
    if isinstance(charset, dict) and charset.get("declared") == text_at(header, CHARSET_FIELD):
        return str(charset["codec"]) if is_codec(charset.get("codec")) else ""
    return ""


def _in_order(body: Segment) -> list[tuple[str, Segment]]:
    """Sort segments by position. One without a position follows all that are listed before it."""
    placed, last = [], 0.0
    for tag, segment in _flatten(body):
        position = segment.get(POSITION, last)
        if not isinstance(position, int | float):
            raise InvalidHl7(f"{tag}.{POSITION}: must be a number")
        last = max(last, position)
        placed.append((position, tag, segment))
    return [(tag, segment) for _, tag, segment in sorted(placed, key=lambda each: each[0])]


def _flatten(segments: Segment) -> Iterator[tuple[str, Segment]]:
    for tag, value in segments.items():
        if not TAG.fullmatch(tag) or tag in HEADER_TAGS or tag in _TRAILERS.values():
            raise InvalidHl7(f"{tag}: expected the tag of a segment in a message, such as PID")
        for segment in as_list(value):
            if not isinstance(segment, dict):
                raise InvalidHl7(f"{tag}: a segment must be an object of fields, such as f1")
            yield tag, segment
            yield from _flatten({key: item for key, item in segment.items() if TAG.fullmatch(key)})
