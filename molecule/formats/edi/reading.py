"""Read X12 and EDIFACT: one document per transaction set or message, with its envelopes.

The counts and control numbers of all envelopes are verified. A message that does not match its
trailer is a bad record. A mismatched group or interchange trailer is also a bad record, reported
after its messages. Reading resumes at the next interchange after anything that is not one. Input
that ends inside an interchange raises `UnreadableInput`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final, override

from molecule.formats.edi.detection import (
    INTERCHANGE_START,
    NoInterchange,
    detect_delimiters,
)
from molecule.formats.edi.layout import EdiLayout
from molecule.formats.edi.messages.files import to_document
from molecule.formats.edi.messages.model import describe_violations
from molecule.formats.edi.scanner import RawSegment, SegmentScanner
from molecule.formats.edi.segments import (
    Segment,
    element_value,
    parse_binary_segment,
    parse_segment,
)
from molecule.formats.edi.standards import DELIMITERS, X12, EnvelopeLevel, parse_isa
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
    link_parts,
)
from molecule.model.types.field_types import NO_TYPES

_DECLARED_CODECS: Final = {
    b"UNOC": "windows-1252", b"UNOD": "iso-8859-2", b"UNOE": "iso-8859-5", b"UNOF": "iso-8859-7",
}  # fmt: skip
"""The encodings of EDIFACT's syntax identifiers, used for segments that are not valid UTF-8."""
_WRAPPING_HINT: Final = "if the file is wrapped into lines, set `wrapped: true` in `layout`"


def edi_records(
    chunks: Iterable[bytes],
    options: ReadOptions,
    layout: EdiLayout,
    reader: type[EdiReader] | None = None,
) -> Iterator[ReadResult]:
    """Yield the messages of all interchanges. Raises `UnreadableInput`."""
    source = SegmentScanner(chunks, options.record_bytes_max, options.codec)
    counter = _Counter(source, options, replace(layout, schema=None))
    return link_parts(_messages((reader or EdiReader)(source, options, layout), counter))


def _messages(reader: EdiReader, counter: _Counter) -> Iterator[ReadResult]:
    while reader.source.peek(1):
        try:
            yield from reader.read_interchange(counter)
        except NoInterchange as error:
            yield reader.skip_to_interchange(f"expected the start of an interchange: {error}")
    if not reader.number and not reader.interchanges:
        raise UnreadableInput("the input contains no interchange")


@dataclass(slots=True)
class OpenEnvelope:
    """An open interchange, group or message, with the number of items read in it so far."""

    level: EnvelopeLevel
    header: Segment
    raw: RawSegment
    count: int = 0

    def wrong_count(self, trailer: Segment) -> str:
        """Describe how the trailer's count disagrees with the envelope; empty if it matches."""
        count = element_value(trailer, 1)
        if _equal(count, str(self.count)):
            return ""
        return f"the trailer's count is {count or 'missing'}, but the actual count is {self.count}"

    def wrong_control_number(self, trailer: Segment) -> str:
        """Describe how the trailer's control number disagrees; empty if it matches."""
        control = element_value(trailer, 2)
        header_control = element_value(self.header, self.level.control)
        if not _equal(control, header_control):
            return (
                f"the trailer's control number is {control or 'missing'}, but "
                f"{self.level.begin} has {header_control}"
            )
        return ""


@dataclass(slots=True)
class OpenMessage(OpenEnvelope):
    """The message currently being read."""

    segments: list[Segment] = field(default_factory=list)
    open: list[Segment] = field(default_factory=list)
    """The open parent segments that later segments can nest under, outermost first."""
    contents: list[bytes] = field(default_factory=list)
    """The unparsed segments after the header, up to the size limit."""
    size_bytes: int = 0
    first_error: tuple[RawSegment, str] | None = None
    """The first invalid segment and the reason."""


class InvalidSegment(ValueError):
    """The bytes between two terminators are not a valid segment."""


class EdiReader:
    """Reads interchanges one segment at a time."""

    declared_codecs: Mapping[bytes, str] = _DECLARED_CODECS

    def __init__(self, source: SegmentScanner, options: ReadOptions, layout: EdiLayout) -> None:
        self.source = source
        self.number = 0
        self.interchanges = 0
        self._options, self._layout = options, layout
        self._standard = layout.standard
        self._envelope_tags = layout.standard.envelope_tags
        self._below = layout.below
        self._rejects_wrong_counts = layout.rejects_wrong_counts
        self._wrapped = layout.wrapped
        self._start = INTERCHANGE_START[layout.standard.name]
        self.delimiters = DELIMITERS[layout.standard.name]
        self._element = b""
        self._declared_codec = ""
        self._group: OpenEnvelope | None = None
        self._message: OpenMessage | None = None

    def skip_to_interchange(self, reason: str) -> BadRecord:
        """Skip to the next interchange. Raises `UnreadableInput` if there is none."""
        skipped = self.source.skip_to(self._start)
        if skipped is None:
            raise UnreadableInput(reason) from None
        return self._bad_record(skipped, reason)

    def _open_interchange(self) -> OpenEnvelope:
        """Read the interchange header. Raises `NoInterchange`."""
        level = self._standard.interchange
        self.delimiters = detect_delimiters(self.source, self._standard, wrapped=self._wrapped)
        self._element = self.source.encode(self.delimiters.element)
        if self.source.is_wrapped:
            self._options.report.layout["wrapped"] = True
        first = self._next(level)
        if self._tag(first) != level.begin:
            raise NoInterchange(f"found {self._tag(first)[:20]!r} instead of {level.begin}")
        is_default = self._options.charset == "utf-8"
        self._declared_codec = (
            self.declared_codecs.get(first.content[4:8], "") if is_default else ""
        )
        try:
            interchange = OpenEnvelope(level, self._parse_segment(first), first)
        except InvalidSegment as error:
            raise NoInterchange(f"{_describe_position(first, level.begin)}: {error}") from None
        self.interchanges += 1
        return interchange

    def read_interchange(self, counter: _Counter) -> Iterator[ReadResult]:
        """Yield all records of the next interchange. Raises `NoInterchange`."""
        level, interchange = self._standard.interchange, self._open_interchange()
        counter.start(self, interchange)
        while not self.source.is_at(self._start):
            raw = self._next(level)
            tag = self._tag(raw)
            if tag == level.begin:
                raise UnreadableInput(
                    f"{_describe_position(raw, tag)}: a new interchange starts before the "
                    "previous one has ended"
                )
            number = counter.count(raw, tag)
            if self._message is not None and tag not in self._envelope_tags:
                self._add_segment(self._message, raw)
            else:
                self.number = max(number, self.number - 1)
                yield from self._handle_segment(interchange, raw, tag)
            if tag == level.end:
                self.number = max(self.number, counter.number)
                return
        for envelope in (self._message, interchange):
            if envelope is not None:
                yield self._missing_trailer(envelope, "the next interchange")
        self._group = self._message = None

    def _handle_segment(
        self, interchange: OpenEnvelope, raw: RawSegment, tag: str
    ) -> Iterator[ReadResult]:
        is_message_end = tag == self._standard.message.end
        if is_message_end and self._message is not None:
            yield self._end_message(interchange, self._message, raw)
        elif tag in self._envelope_tags and not is_message_end:
            yield from self._close_unterminated_message(raw)
            yield from self._handle_envelope(interchange, raw, tag)
        elif self._message is not None:
            self._add_segment(self._message, raw)
        else:
            yield self._bad_record(
                raw, f"{_describe_position(raw, tag)}: the segment is outside any message"
            )

    def _handle_envelope(
        self, interchange: OpenEnvelope, raw: RawSegment, tag: str
    ) -> Iterator[ReadResult]:
        """Handle a group or message header, or a group or interchange trailer."""
        standard = self._standard
        if tag == standard.message.begin:
            (self._group or interchange).count += 1
            self._message = self._start_message(raw)
        elif tag == standard.group.begin:
            if self._group is not None:
                yield self._missing_trailer(self._group, f"segment {raw.number}")
            interchange.count += 1
            self._group = OpenEnvelope(standard.group, {"tag": tag}, raw)
            try:
                self._group.header = self._parse_segment(raw)
            except InvalidSegment as error:
                yield self._bad_record(raw, f"{_describe_position(raw, tag)}: {error}")
        elif tag == standard.group.end:
            yield from self._check_trailer(self._group, raw, tag)
            self._group = None
        else:
            if self._group is not None:
                yield self._missing_trailer(self._group, f"segment {raw.number}")
                self._group = None
            yield from self._check_trailer(interchange, raw, tag)

    def _check_trailer(
        self, envelope: OpenEnvelope | None, raw: RawSegment, tag: str
    ) -> Iterator[ReadResult]:
        mismatch = (
            self._mismatch(envelope, raw) if envelope else "the trailer has no matching header"
        )
        if mismatch:
            yield self._bad_record(raw, f"{_describe_position(raw, tag)}: {mismatch}")

    def _mismatch(self, envelope: OpenEnvelope, raw: RawSegment) -> str:
        try:
            trailer = self._parse_segment(raw)
        except InvalidSegment as error:
            return str(error)
        if wrong_count := envelope.wrong_count(trailer):
            if self._rejects_wrong_counts:
                return f"{wrong_count}; to accept this, set `wrong_counts: warn` in `layout`"
            self._options.report.warn(f"{_describe_position(raw, trailer['tag'])}: {wrong_count}")
        return envelope.wrong_control_number(trailer)

    def _close_unterminated_message(self, raw: RawSegment) -> Iterator[ReadResult]:
        if self._message is not None:
            yield self._missing_trailer(self._message, f"segment {raw.number}")
            self._message = None

    def _missing_trailer(self, envelope: OpenEnvelope, before: str) -> BadRecord:
        reason = (
            f"{_describe_position(envelope.raw, envelope.level.begin)}: missing the "
            f"{envelope.level.end} trailer"
        )
        return self._bad_record(envelope.raw, f"{reason} before {before}", self._content(envelope))

    def _start_message(self, raw: RawSegment) -> OpenMessage:
        standard = self._standard
        message = OpenMessage(standard.message, {"tag": standard.message.begin}, raw, count=1)
        message.size_bytes = raw.size_bytes
        try:
            message.header = self._parse_segment(raw)
        except InvalidSegment as error:
            message.first_error = (raw, str(error))
        if standard.has_groups and self._group is None:
            message.first_error = (raw, f"the message is not inside a {standard.group.begin} group")
        return message

    def _add_segment(self, message: OpenMessage, raw: RawSegment) -> None:
        message.count += 1
        message.size_bytes += raw.size_bytes
        if message.size_bytes <= self._options.record_bytes_max:
            message.contents.append(raw.content)
        elif message.first_error is None:
            message.first_error = (
                raw,
                (f"the message is longer than {self._options.size_limit()}"),
            )
        if message.first_error is not None:
            message.segments.clear()
            return
        try:
            self._nest_segment(message, self._parse_segment(raw))
        except InvalidSegment as error:
            message.first_error = (raw, str(error))

    def _nest_segment(self, message: OpenMessage, segment: Segment) -> None:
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
        self, interchange: OpenEnvelope, message: OpenMessage, raw: RawSegment
    ) -> ReadResult:
        self._message = None
        message.count += 1
        message.size_bytes += raw.size_bytes
        mismatch = self._mismatch(message, raw)
        if message.first_error is None and mismatch:
            message.first_error = (raw, mismatch)
        if message.first_error is not None:
            at, reason = message.first_error
            message.contents.append(raw.content)
            return self._bad_record(
                at, f"{_describe_position(at, self._tag(at))}: {reason}", self._content(message)
            )
        value: dict[str, Any] = {"interchange": interchange.header}
        if self._group is not None:
            value["group"] = self._group.header
        value |= {"message": message.header, "segments": message.segments}
        types = NO_TYPES
        if (schema := self._layout.schema) is not None:
            value, violations = to_document(value, schema, self._layout)
            if violations:
                message.contents.append(raw.content)
                reason = f"{describe_violations(violations)} (schema {schema.name})"
                bad = self._bad_record(message.raw, reason, self._content(message))
                return replace(bad, mismatch=violations[0].facts(schema.name))
            types = schema.types(value)
        self.number += 1
        return Record(self.number - 1, message.raw.line, value, message.size_bytes, types=types)

    def _content(self, envelope: OpenEnvelope) -> bytes:
        """Return all segments of a message, or the header of another envelope."""
        if not isinstance(envelope, OpenMessage):
            return envelope.raw.content
        terminator = self.source.encode(self.delimiters.segment)
        return terminator.join([envelope.raw.content, *envelope.contents, b""])

    def _bad_record(self, raw: RawSegment, reason: str, content: bytes | None = None) -> BadRecord:
        self.number += 1
        return BadRecord(self.number - 1, raw.line, reason, content or raw.content, raw.column)

    def _next(self, interchange: EnvelopeLevel) -> RawSegment:
        raw = self.source.next()
        if raw is None:
            raise UnreadableInput(
                f"the interchange is truncated: the input ends before the {interchange.end} trailer"
            )
        return raw

    def _tag(self, raw: RawSegment) -> str:
        return raw.content.partition(self._element)[0].decode("latin-1")

    def _parse_segment(self, raw: RawSegment) -> Segment:
        if raw.is_long:
            raise InvalidSegment(f"the segment is longer than {self._options.size_limit()}")
        content, codec = raw.content, self._options.codec
        try:
            if (
                self._standard is X12
                and content.startswith(b"B")
                and (binary := parse_binary_segment(content, self.delimiters, codec))
            ):
                return binary
            text = self._decode(content)
            if self._standard is X12 and text.startswith("ISA"):
                return parse_isa(text, self.delimiters)
            return self._parse_text(text)
        except UnicodeDecodeError as error:
            raise InvalidSegment(
                f"invalid {self._options.charset} at byte {error.start} of the segment; set "
                "`charset` to the encoding of the file"
            ) from None
        except ValueError as error:
            raise InvalidSegment(str(error)) from None

    def _decode(self, content: bytes) -> str:
        try:
            return content.decode(self._options.codec)
        except UnicodeDecodeError:
            if not self._declared_codec:
                raise
            return content.decode(self._declared_codec)

    def _parse_text(self, text: str) -> Segment:
        if self._wrapped is not None or ("\n" not in text and "\r" not in text):
            return parse_segment(text, self.delimiters)
        try:
            segment = parse_segment(text, self.delimiters)
        except ValueError as error:
            raise ValueError(f"{error}; {_WRAPPING_HINT}") from None
        self._options.report.warn(
            f"a line break inside a {segment['tag']} segment is read as data; {_WRAPPING_HINT}"
        )
        return segment


class _Counter(EdiReader):
    """Counts the records that a reader finds if it does not recognize irregular segments.

    Record numbers are stored in checkpoints and idempotency keys, so they must not depend on what
    the reader can recover.
    """

    _interchange: OpenEnvelope

    def start(self, reader: EdiReader, interchange: OpenEnvelope) -> None:
        """Start counting in the interchange that `reader` has opened."""
        self.number, self.delimiters = reader.number, reader.delimiters
        self._element = self.source.encode(self.delimiters.element)
        self._interchange = replace(interchange)
        self._group = self._message = None

    def count(self, raw: RawSegment, tag: str) -> int:
        """Count the records that end at a segment, and return the number of the first."""
        number, tag = self.number, "" if raw.is_irregular else tag
        if self._message is None or tag in self._envelope_tags:
            for _ in self._handle_segment(self._interchange, raw, tag):
                pass
        return number

    @override
    def _start_message(self, raw: RawSegment) -> OpenMessage:
        return OpenMessage(self._standard.message, {}, raw)

    @override
    def _end_message(
        self, interchange: OpenEnvelope, message: OpenMessage, raw: RawSegment
    ) -> ReadResult:
        """Count one record without parsing it, because a valid and a bad message count alike."""
        self._message = None
        return self._bad_record(raw, "")


def _describe_position(raw: RawSegment, tag: str) -> str:
    return f"segment {raw.number} ({tag[:10]})"


def _equal(left: str, right: str) -> bool:
    """Compare two values, ignoring leading zeros if both are numbers."""
    if left.isdecimal() and right.isdecimal():
        return left.lstrip("0") == right.lstrip("0")
    return left == right
