"""Read X12 and EDIFACT: one document per transaction set or message, with its envelopes.

The counts and control numbers of all envelopes are verified. A message that does not match its
trailer is a bad record. A mismatched group or interchange trailer is also a bad record, reported
after its messages. A truncated interchange raises `UnreadableInput`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from molecule.component.formats.edi.segments import (
    RawSegment,
    Segment,
    SegmentScanner,
    parse_segment,
)
from molecule.component.formats.edi.standards import (
    DELIMITERS,
    X12,
    EnvelopeLevel,
    NoInterchange,
    Standard,
    detect_delimiters,
    parse_isa,
)
from molecule.component.formats.records import (
    EXCERPT_BYTES,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)


def edi_records(
    chunks: Iterable[bytes],
    options: ReadOptions,
    standard: Standard,
    below: Mapping[str, frozenset[str]],
) -> Iterator[ReadResult]:
    """Yield the messages of all interchanges. Raises `UnreadableInput`."""
    reader = _Reader(SegmentScanner(chunks, options.record_bytes_max), options, standard, below)
    try:
        while reader.source.peek(1):
            yield from reader.read_interchange()
    except NoInterchange as error:
        raise UnreadableInput(f"expected the start of an interchange: {error}") from None
    if not reader.number and not reader.interchanges:
        raise UnreadableInput("the input contains no interchange")


@dataclass(slots=True)
class _Envelope:
    """An open interchange, group or message, with the number of items read in it so far."""

    level: EnvelopeLevel
    header: Segment
    raw: RawSegment
    count: int = 0

    def mismatch(self, trailer: Segment) -> str:
        """Describe how the trailer segment disagrees with the envelope; empty if it matches."""
        count, control = _element_value(trailer, 1), _element_value(trailer, 2)
        header_control = _element_value(self.header, self.level.control)
        if not _equal(count, str(self.count)):
            return (
                f"the trailer's count is {count or 'missing'}, but the actual count is {self.count}"
            )
        if not _equal(control, header_control):
            return (
                f"the trailer's control number is {control or 'missing'}, but "
                f"{self.level.begin} has {header_control}"
            )
        return ""


@dataclass(slots=True)
class _Message(_Envelope):
    """The message currently being read."""

    segments: list[Segment] = field(default_factory=list)
    open: list[Segment] = field(default_factory=list)
    """The open parent segments that later segments can nest under, outermost first."""
    size_bytes: int = 0
    first_error: tuple[RawSegment, str] | None = None
    """The first invalid segment and the reason."""


class _InvalidSegment(ValueError):
    """The bytes between two terminators are not a valid segment."""


class _Reader:
    def __init__(
        self,
        source: SegmentScanner,
        options: ReadOptions,
        standard: Standard,
        below: Mapping[str, frozenset[str]],
    ) -> None:
        self.source = source
        self.number = 0
        self.interchanges = 0
        self._options = options
        self._standard = standard
        self._below = below
        self._delimiters = DELIMITERS[standard.name]
        self._group: _Envelope | None = None
        self._message: _Message | None = None

    def read_interchange(self) -> Iterator[ReadResult]:
        """Yield all records of the next interchange."""
        self._delimiters = detect_delimiters(self.source, self._standard)
        standard = self._standard
        first = self._next(standard.interchange)
        if self._tag(first) != standard.interchange.begin:
            raise NoInterchange(
                f"found {self._tag(first)!r} instead of {standard.interchange.begin}"
            )
        try:
            interchange = _Envelope(standard.interchange, self._parse_segment(first), first)
        except _InvalidSegment as error:
            raise UnreadableInput(
                f"{_describe_position(first, self._tag(first))}: {error}"
            ) from None
        self.interchanges += 1
        group = standard.group
        envelopes = {standard.message.begin, group.begin, group.end, standard.interchange.end}
        while True:
            raw = self._next(standard.interchange)
            tag = self._tag(raw)
            if tag == standard.interchange.begin:
                raise UnreadableInput(
                    f"{_describe_position(raw, tag)}: a new interchange starts before the "
                    "previous one "
                    "has ended"
                )
            if tag == standard.message.end and self._message is not None:
                yield self._end_message(interchange, self._message, raw)
            elif tag in envelopes:
                yield from self._close_unterminated_message(raw)
                yield from self._handle_envelope(interchange, raw, tag)
                if tag == standard.interchange.end:
                    return
            elif self._message is not None:
                self._add_segment(self._message, raw)
            else:
                yield self._bad_record(
                    raw, f"{_describe_position(raw, tag)}: the segment is outside any message"
                )

    def _handle_envelope(
        self, interchange: _Envelope, raw: RawSegment, tag: str
    ) -> Iterator[ReadResult]:
        """Handle a group or message header, or a group or interchange trailer."""
        standard = self._standard
        if tag == standard.message.begin:
            (self._group or interchange).count += 1
            self._message = self._start_message(raw)
        elif tag == standard.group.begin:
            if self._group is not None:
                yield self._missing_trailer(self._group, raw)
            interchange.count += 1
            self._group = _Envelope(standard.group, {"tag": tag}, raw)
            try:
                self._group.header = self._parse_segment(raw)
            except _InvalidSegment as error:
                yield self._bad_record(raw, f"{_describe_position(raw, tag)}: {error}")
        elif tag == standard.group.end:
            yield from self._check_trailer(self._group, raw, tag)
            self._group = None
        else:
            if self._group is not None:
                yield self._missing_trailer(self._group, raw)
                self._group = None
            yield from self._check_trailer(interchange, raw, tag)

    def _check_trailer(
        self, envelope: _Envelope | None, raw: RawSegment, tag: str
    ) -> Iterator[ReadResult]:
        mismatch = (
            self._mismatch(envelope, raw) if envelope else "the trailer has no matching header"
        )
        if mismatch:
            yield self._bad_record(raw, f"{_describe_position(raw, tag)}: {mismatch}")

    def _mismatch(self, envelope: _Envelope, raw: RawSegment) -> str:
        try:
            return envelope.mismatch(self._parse_segment(raw))
        except _InvalidSegment as error:
            return str(error)

    def _close_unterminated_message(self, raw: RawSegment) -> Iterator[ReadResult]:
        if self._message is not None:
            yield self._missing_trailer(self._message, raw)
            self._message = None

    def _missing_trailer(self, envelope: _Envelope, raw: RawSegment) -> BadRecord:
        reason = (
            f"{_describe_position(envelope.raw, envelope.level.begin)}: missing the "
            f"{envelope.level.end} "
            "trailer"
        )
        return self._bad_record(envelope.raw, f"{reason} before segment {raw.number}")

    def _start_message(self, raw: RawSegment) -> _Message:
        standard = self._standard
        message = _Message(standard.message, {"tag": standard.message.begin}, raw, count=1)
        message.size_bytes = raw.size_bytes
        try:
            message.header = self._parse_segment(raw)
        except _InvalidSegment as error:
            message.first_error = (raw, str(error))
        if standard.has_groups and self._group is None:
            message.first_error = (raw, f"the message is not inside a {standard.group.begin} group")
        return message

    def _add_segment(self, message: _Message, raw: RawSegment) -> None:
        message.count += 1
        message.size_bytes += raw.size_bytes
        if message.size_bytes > self._options.record_bytes_max and message.first_error is None:
            message.first_error = (
                raw,
                (f"the message is longer than the limit of {self._options.record_bytes_max} bytes"),
            )
        if message.first_error is not None:
            message.segments.clear()
            return
        try:
            self._nest_segment(message, self._parse_segment(raw))
        except _InvalidSegment as error:
            message.first_error = (raw, str(error))

    def _nest_segment(self, message: _Message, segment: Segment) -> None:
        tag = segment["tag"]
        # Never nest a segment under one with the same tag. This keeps the nesting depth finite.
        while message.open and (
            tag not in self._below[message.open[-1]["tag"]]
            or any(tag == above["tag"] for above in message.open)
        ):
            message.open.pop()
        siblings = message.open[-1].setdefault("segments", []) if message.open else message.segments
        siblings.append(segment)
        if segment["tag"] in self._below:
            message.open.append(segment)

    def _end_message(
        self, interchange: _Envelope, message: _Message, raw: RawSegment
    ) -> ReadResult:
        self._message = None
        message.count += 1
        message.size_bytes += raw.size_bytes
        mismatch = self._mismatch(message, raw)
        if message.first_error is None and mismatch:
            message.first_error = (raw, mismatch)
        if message.first_error is not None:
            at, reason = message.first_error
            return self._bad_record(
                at, f"{_describe_position(at, self._tag(at))}: {reason}", message.raw.content
            )
        value: dict[str, Any] = {"interchange": interchange.header}
        if self._group is not None:
            value["group"] = self._group.header
        value |= {"message": message.header, "segments": message.segments}
        self.number += 1
        return Record(self.number - 1, message.raw.line, value, message.size_bytes)

    def _bad_record(self, raw: RawSegment, reason: str, content: bytes | None = None) -> BadRecord:
        excerpt = (content or raw.content)[:EXCERPT_BYTES]
        self.number += 1
        return BadRecord(self.number - 1, raw.line, reason, excerpt, raw.column)

    def _next(self, interchange: EnvelopeLevel) -> RawSegment:
        raw = self.source.next()
        if raw is None:
            raise UnreadableInput(
                f"the interchange is truncated: the input ends before the {interchange.end} trailer"
            )
        return raw

    def _tag(self, raw: RawSegment) -> str:
        element = self._delimiters.element.encode()
        return raw.content.partition(element)[0].decode("latin-1")

    def _parse_segment(self, raw: RawSegment) -> Segment:
        if raw.is_long:
            raise _InvalidSegment(
                f"the segment is longer than the limit of {self._options.record_bytes_max} bytes"
            )
        try:
            text = raw.content.decode(self._options.codec)
            if self._standard is X12 and text.startswith("ISA"):
                return parse_isa(text, self._delimiters)
            return parse_segment(text, self._delimiters)
        except UnicodeDecodeError as error:
            raise _InvalidSegment(
                f"invalid {self._options.charset} at byte {error.start} of the segment"
            ) from None
        except ValueError as error:
            raise _InvalidSegment(str(error)) from None


def _describe_position(raw: RawSegment, tag: str) -> str:
    return f"segment {raw.number} ({tag[:10]})"


def _element_value(segment: Segment, position: int) -> str:
    element = segment.get(f"e{position}")
    return str(element[0].get("c1", "")) if element else ""


def _equal(left: str, right: str) -> bool:
    """Compare two values, ignoring leading zeros if both are numbers."""
    if left.isdecimal() and right.isdecimal():
        return left.lstrip("0") == right.lstrip("0")
    return left == right
