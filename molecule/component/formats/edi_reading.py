"""Read X12 and EDIFACT: one document per transaction set or message, with its envelopes.

The counts and control numbers of all envelopes are verified. A message that does not match its
trailer is a bad record. A mismatched group or interchange trailer is also a bad record, reported
after its messages. A truncated interchange raises `UnreadableInput`.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from molecule.component.formats.edi_segments import Raw, Segment, Source, parsed
from molecule.component.formats.edi_standards import (
    DELIMITERS,
    X12,
    Level,
    NoInterchange,
    Standard,
    begin_reading,
    isa_shape,
)
from molecule.component.formats.records import (
    KEPT_BYTES,
    BadRecord,
    Declared,
    Read,
    Record,
    Unreadable,
)


def edi_records(
    chunks: Iterable[bytes],
    declared: Declared,
    standard: Standard,
    below: Mapping[str, frozenset[str]],
) -> Iterator[Read]:
    """Yield the messages of all interchanges. Raises `UnreadableInput`."""
    reader = _Reader(Source(chunks, declared.record_bytes_max), declared, standard, below)
    try:
        while reader.source.ahead(1):
            yield from reader.interchange()
    except NoInterchange as error:
        raise Unreadable(f"expected the start of an interchange: {error}") from None
    if not reader.number and not reader.interchanges:
        raise Unreadable("the input contains no interchange")


@dataclass(slots=True)
class _Envelope:
    """An open interchange, group or message, with the number of items read in it so far."""

    level: Level
    header: Segment
    raw: Raw
    count: int = 0

    def mismatch(self, end: Segment) -> str:
        """Describe how the trailer segment disagrees with the envelope; empty if it matches."""
        count, control = _text(end, 1), _text(end, 2)
        own = _text(self.header, self.level.control)
        if not _equal(count, str(self.count)):
            return (
                f"the trailer's count is {count or 'missing'}, but the actual count is {self.count}"
            )
        if not _equal(control, own):
            return (
                f"the trailer's control number is {control or 'missing'}, but "
                f"{self.level.begin} has {own}"
            )
        return ""


@dataclass(slots=True)
class _Message(_Envelope):
    """The message currently being read."""

    segments: list[Segment] = field(default_factory=list)
    open: list[Segment] = field(default_factory=list)
    """The open parent segments that later segments can nest under, outermost first."""
    size_bytes: int = 0
    fault: tuple[Raw, str] | None = None
    """The first invalid segment and the reason."""


class _Spoiled(ValueError):
    """The bytes between two terminators are not a valid segment."""


class _Reader:
    def __init__(
        self,
        source: Source,
        declared: Declared,
        standard: Standard,
        below: Mapping[str, frozenset[str]],
    ) -> None:
        self.source = source
        self.number = 0
        self.interchanges = 0
        self._declared = declared
        self._standard = standard
        self._below = below
        self._delimiters = DELIMITERS[standard.name]
        self._group: _Envelope | None = None
        self._message: _Message | None = None

    def interchange(self) -> Iterator[Read]:
        """Yield all records of the next interchange."""
        self._delimiters = begin_reading(self.source, self._standard)
        standard = self._standard
        first = self._next(standard.interchange)
        if self._tag(first) != standard.interchange.begin:
            raise NoInterchange(
                f"found {self._tag(first)!r} instead of {standard.interchange.begin}"
            )
        try:
            interchange = _Envelope(standard.interchange, self._shape(first), first)
        except _Spoiled as error:
            raise Unreadable(f"{_place(first, self._tag(first))}: {error}") from None
        self.interchanges += 1
        group = standard.group
        envelopes = {standard.message.begin, group.begin, group.end, standard.interchange.end}
        while True:
            raw = self._next(standard.interchange)
            tag = self._tag(raw)
            if tag == standard.interchange.begin:
                raise Unreadable(
                    f"{_place(raw, tag)}: a new interchange starts before the previous one "
                    "has ended"
                )
            if tag == standard.message.end and self._message is not None:
                yield self._end_message(interchange, self._message, raw)
            elif tag in envelopes:
                yield from self._unended(raw)
                yield from self._envelope(interchange, raw, tag)
                if tag == standard.interchange.end:
                    return
            elif self._message is not None:
                self._take(self._message, raw)
            else:
                yield self._bad(raw, f"{_place(raw, tag)}: the segment is outside any message")

    def _envelope(self, interchange: _Envelope, raw: Raw, tag: str) -> Iterator[Read]:
        """Handle a group or message header, or a group or interchange trailer."""
        standard = self._standard
        if tag == standard.message.begin:
            (self._group or interchange).count += 1
            self._message = self._begin_message(raw)
        elif tag == standard.group.begin:
            if self._group is not None:
                yield self._no_end(self._group, raw)
            interchange.count += 1
            self._group = _Envelope(standard.group, {"tag": tag}, raw)
            try:
                self._group.header = self._shape(raw)
            except _Spoiled as error:
                yield self._bad(raw, f"{_place(raw, tag)}: {error}")
        elif tag == standard.group.end:
            yield from self._end(self._group, raw, tag)
            self._group = None
        else:
            if self._group is not None:
                yield self._no_end(self._group, raw)
                self._group = None
            yield from self._end(interchange, raw, tag)

    def _end(self, envelope: _Envelope | None, raw: Raw, tag: str) -> Iterator[Read]:
        wrong = self._mismatch(envelope, raw) if envelope else "the trailer has no matching header"
        if wrong:
            yield self._bad(raw, f"{_place(raw, tag)}: {wrong}")

    def _mismatch(self, envelope: _Envelope, raw: Raw) -> str:
        try:
            return envelope.mismatch(self._shape(raw))
        except _Spoiled as error:
            return str(error)

    def _unended(self, raw: Raw) -> Iterator[Read]:
        if self._message is not None:
            yield self._no_end(self._message, raw)
            self._message = None

    def _no_end(self, envelope: _Envelope, raw: Raw) -> BadRecord:
        told = (
            f"{_place(envelope.raw, envelope.level.begin)}: missing the {envelope.level.end} "
            "trailer"
        )
        return self._bad(envelope.raw, f"{told} before segment {raw.number}")

    def _begin_message(self, raw: Raw) -> _Message:
        standard = self._standard
        message = _Message(standard.message, {"tag": standard.message.begin}, raw, count=1)
        message.size_bytes = raw.size_bytes
        try:
            message.header = self._shape(raw)
        except _Spoiled as error:
            message.fault = (raw, str(error))
        if standard.has_groups and self._group is None:
            message.fault = (raw, f"the message is not inside a {standard.group.begin} group")
        return message

    def _take(self, message: _Message, raw: Raw) -> None:
        message.count += 1
        message.size_bytes += raw.size_bytes
        if message.size_bytes > self._declared.record_bytes_max and message.fault is None:
            message.fault = (
                raw,
                (
                    f"the message is longer than the limit of {self._declared.record_bytes_max} "
                    "bytes"
                ),
            )
        if message.fault is not None:
            message.segments.clear()
            return
        try:
            self._place_below(message, self._shape(raw))
        except _Spoiled as error:
            message.fault = (raw, str(error))

    def _place_below(self, message: _Message, segment: Segment) -> None:
        tag = segment["tag"]
        # Never nest a segment under one with the same tag. This keeps the nesting depth finite.
        while message.open and (
            tag not in self._below[message.open[-1]["tag"]]
            or any(tag == above["tag"] for above in message.open)
        ):
            message.open.pop()
        place = message.open[-1].setdefault("segments", []) if message.open else message.segments
        place.append(segment)
        if segment["tag"] in self._below:
            message.open.append(segment)

    def _end_message(self, interchange: _Envelope, message: _Message, raw: Raw) -> Read:
        self._message = None
        message.count += 1
        message.size_bytes += raw.size_bytes
        wrong = self._mismatch(message, raw)
        if message.fault is None and wrong:
            message.fault = (raw, wrong)
        if message.fault is not None:
            at, reason = message.fault
            return self._bad(at, f"{_place(at, self._tag(at))}: {reason}", message.raw.content)
        value: dict[str, Any] = {"interchange": interchange.header}
        if self._group is not None:
            value["group"] = self._group.header
        value |= {"message": message.header, "segments": message.segments}
        self.number += 1
        return Record(self.number - 1, message.raw.line, value, message.size_bytes)

    def _bad(self, raw: Raw, reason: str, content: bytes | None = None) -> BadRecord:
        kept = (content or raw.content)[:KEPT_BYTES]
        self.number += 1
        return BadRecord(self.number - 1, raw.line, reason, kept, raw.column)

    def _next(self, interchange: Level) -> Raw:
        raw = self.source.next()
        if raw is None:
            raise Unreadable(
                f"the interchange is truncated: the input ends before the {interchange.end} trailer"
            )
        return raw

    def _tag(self, raw: Raw) -> str:
        element = self._delimiters.element.encode()
        return raw.content.partition(element)[0].decode("latin-1")

    def _shape(self, raw: Raw) -> Segment:
        if raw.is_long:
            raise _Spoiled(
                f"the segment is longer than the limit of {self._declared.record_bytes_max} bytes"
            )
        try:
            text = raw.content.decode(self._declared.codec)
            if self._standard is X12 and text.startswith("ISA"):
                return isa_shape(text, self._delimiters)
            return parsed(text, self._delimiters)
        except UnicodeDecodeError as error:
            raise _Spoiled(
                f"invalid {self._declared.charset} at byte {error.start} of the segment"
            ) from None
        except ValueError as error:
            raise _Spoiled(str(error)) from None


def _place(raw: Raw, tag: str) -> str:
    return f"segment {raw.number} ({tag[:10]})"


def _text(segment: Segment, place: int) -> str:
    found = segment.get(f"e{place}")
    return str(found[0].get("c1", "")) if found else ""


def _equal(one: str, other: str) -> bool:
    """Compare two values, ignoring leading zeros if both are numbers."""
    if one.isdecimal() and other.isdecimal():
        return one.lstrip("0") == other.lstrip("0")
    return one == other
