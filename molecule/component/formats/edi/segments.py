"""Parse X12 and EDIFACT segments into document values, and format them again.

A segment looks like `{"tag": "DTM", "e1": [{"c1": "137", "c2": "20260301"}]}`. Elements and
components are named by their 1-based position. An element is always a list, because it may repeat,
and a component is always a string. Empty parts are omitted, so equal segments produce equal values.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.formats import decimal_strings

Segment = dict[str, Any]

_TAG: Final = re.compile(r"[A-Z][A-Z0-9]{1,2}")
_POSITION_KEY: Final = re.compile(r"([ec])([1-9][0-9]{0,2})")
_LINE_ENDS: Final = b"\r\n"
_SPACE: Final = b" \t\r\n\0\x1a"
"""Bytes allowed between interchanges. Some systems pad files with NUL or Ctrl-Z."""


@dataclass(frozen=True, slots=True)
class Delimiters:
    """The delimiter characters of an interchange. An empty string means "not used"."""

    element: str
    component: str
    repetition: str
    segment: str
    release: str = ""
    """The escape character: a delimiter that follows it is ordinary data."""
    decimal: str = "."
    """The decimal mark used when writing numbers. Strings are written unchanged."""


@dataclass(frozen=True, slots=True)
class RawSegment:
    """The unparsed bytes of a segment, with its sequence number, line and column."""

    content: bytes
    number: int
    line: int
    column: int
    size_bytes: int
    is_long: bool = False
    """True if the segment exceeded the size limit, in which case `content` is truncated."""


class SegmentScanner:
    """Splits a byte stream into segments, buffering one chunk and one segment at most."""

    def __init__(self, chunks: Iterable[bytes], bytes_max: int) -> None:
        self._chunks = iter(chunks)
        self._buffer = bytearray()
        self._bytes_max = bytes_max
        self._terminator = b"\n"
        self._release = b""
        self._number = 0
        self._line = 1
        self._column = 1

    def set_delimiters(self, delimiters: Delimiters) -> None:
        """Use these delimiters for all following segments."""
        self._terminator = delimiters.segment.encode()
        self._release = delimiters.release.encode()

    def peek(self, length: int) -> bytes:
        """Skip whitespace and return the next `length` bytes, or fewer, without consuming them."""
        self._skip(_SPACE)
        while len(self._buffer) < length and self._read_chunk():
            pass
        return bytes(self._buffer[:length])

    def drop(self, length: int) -> None:
        """Consume `length` bytes and update the line and column."""
        passed = self._buffer[:length]
        lines = passed.count(b"\n")
        self._line += lines
        self._column = length - passed.rfind(b"\n") if lines else self._column + length
        del self._buffer[:length]

    def next(self) -> RawSegment | None:
        """Return the next segment, or None if the input ends before a terminator."""
        self._skip(_LINE_ENDS)
        line, column, size, searched = self._line, self._column, 0, 0
        beginning = b""
        while (end := self._buffer.find(self._terminator, searched)) < 0 or self._is_escaped(end):
            searched = end + 1 if end >= 0 else len(self._buffer)
            if searched > self._bytes_max:
                beginning = beginning or bytes(self._buffer[: self._bytes_max])
                # Discard the excess, but keep a final release character, which escapes the next
                # byte.
                discarded = searched - self._count_releases(searched) % 2
                size += discarded
                self.drop(discarded)
                searched = 0
            elif end < 0 and not self._read_chunk():
                return None
        size += end + 1
        is_long = size > self._bytes_max
        content = beginning or bytes(self._buffer[: min(end, self._bytes_max)])
        self.drop(end + 1)
        self._number += 1
        return RawSegment(content, self._number, line, column, size, is_long)

    def _count_releases(self, end: int) -> int:
        """Count the consecutive release characters immediately before offset `end`."""
        if not self._release:
            return 0
        start = end
        while start and self._buffer[start - 1] == self._release[0]:
            start -= 1
        return end - start

    def _is_escaped(self, end: int) -> bool:
        return self._count_releases(end) % 2 == 1

    def _skip(self, what: bytes) -> None:
        while self._buffer or self._read_chunk():
            length = next(
                (at for at, byte in enumerate(self._buffer) if byte not in what),
                len(self._buffer),
            )
            self.drop(length)
            if self._buffer:
                return

    def _read_chunk(self) -> bool:
        chunk = next(self._chunks, None)
        self._buffer += chunk or b""
        return chunk is not None


def parse_segment(text: str, delimiters: Delimiters) -> Segment:
    """Parse one segment. Raises `ValueError` if it does not start with a valid tag."""
    tag, *elements = _split(text, delimiters.element, delimiters.release)
    if _TAG.fullmatch(tag) is None:
        raise ValueError(f"expected a segment tag at the start of {text[:20]!r}")
    segment: Segment = {"tag": tag}
    for position, element in enumerate(elements, start=1):
        repeated = [
            _components(repetition, delimiters)
            for repetition in _split(element, delimiters.repetition, delimiters.release)
        ]
        while repeated and not repeated[-1]:
            repeated.pop()
        if repeated:
            segment[f"e{position}"] = repeated
    return segment


def _components(text: str, delimiters: Delimiters) -> dict[str, str]:
    parts = _split(text, delimiters.component, delimiters.release)
    return {
        f"c{position}": _unescape(part, delimiters.release)
        for position, part in enumerate(parts, start=1)
        if part
    }


def _split(text: str, delimiter: str, release: str) -> list[str]:
    """Split on unescaped delimiters, keeping the release characters in the parts."""
    if not delimiter:
        return [text]
    parts = text.split(delimiter)
    if not release or release not in text:
        return parts
    joined = [parts[0]]
    for part in parts[1:]:
        before = joined[-1]
        if (len(before) - len(before.rstrip(release))) % 2:
            joined[-1] = before + delimiter + part
        else:
            joined.append(part)
    return joined


def _unescape(text: str, release: str) -> str:
    if not release or release not in text:
        return text
    return re.sub(re.escape(release) + "(.)", r"\1", text, flags=re.DOTALL)


class UnwritableSegment(ValueError):
    """A document value cannot be written as EDI. The message starts with the value's path."""

    def __init__(self, path: str, reason: str) -> None:
        super().__init__(f"{path}: {reason}")


def format_segment(segment: Any, delimiters: Delimiters, path: str) -> str:
    """Format one segment, including its terminator. Raises `UnwritableSegment`.

    A string or number is shorthand for an element with one component. A map is shorthand for an
    element that does not repeat.
    """
    if not isinstance(segment, Mapping):
        raise UnwritableSegment(path, "must be a segment: a map such as {tag, e1, e2, ...}")
    tag = segment.get("tag")
    if not isinstance(tag, str) or _TAG.fullmatch(tag) is None:
        raise UnwritableSegment(
            f"{path}.tag",
            f"must be a segment tag of 2 or 3 capital letters or digits, got {tag!r}",
        )
    values = {name: value for name, value in segment.items() if name != "tag"}
    elements = [
        _format_element(value, delimiters, f"{path}.{name}") if value is not None else ""
        for name, value in _by_position(values, "e", path)
    ]
    return _join_trimmed([tag, *elements], delimiters.element) + delimiters.segment


def _format_element(value: Any, delimiters: Delimiters, path: str) -> str:
    repeated = value if isinstance(value, list) else [value]
    texts = []
    for repetition in repeated:
        components = repetition if isinstance(repetition, Mapping) else {"c1": repetition}
        parts = [
            _format_component(part, delimiters, f"{path}.{name}")
            for name, part in _by_position(components, "c", path)
        ]
        texts.append(_join_trimmed(parts, delimiters.component))
    if len(texts) > 1 and not delimiters.repetition:
        raise UnwritableSegment(
            path,
            "has several values, but this interchange version does not support repeating elements",
        )
    return _join_trimmed(texts, delimiters.repetition)


def simple_element(value: Any, path: str) -> str:
    """Return the value of a simple, non-repeating element, or "" if it is absent.

    Raises `UnwritableSegment` for any other element.
    """
    if isinstance(value, list) and len(value) == 1:
        value = value[0]
    if isinstance(value, Mapping) and set(value) <= {"c1"}:
        value = value.get("c1")
    if value is None:
        return ""
    if isinstance(value, int) and not isinstance(value, bool):
        return str(value)
    if not isinstance(value, str):
        raise UnwritableSegment(path, "must be a single string")
    return value


def _format_component(value: Any, delimiters: Delimiters, path: str) -> str:
    if value is None:
        return ""
    if isinstance(value, str):
        text = value
    else:
        try:
            text = decimal_strings.format_decimal(value).replace(".", delimiters.decimal)
        except ValueError as error:
            raise UnwritableSegment(path, str(error)) from None
    special = {
        delimiters.element,
        delimiters.component,
        delimiters.repetition,
        delimiters.segment,
        delimiters.release,
    } - {""}
    if special.isdisjoint(text):
        return text
    if not delimiters.release:
        delimiter = min(special & set(text))
        raise UnwritableSegment(
            path, f"contains the delimiter {delimiter!r}; choose a different delimiter in `layout`"
        )
    return "".join(
        delimiters.release + character if character in special else character for character in text
    )


def _by_position(values: Mapping[str, Any], kind: str, path: str) -> Iterator[tuple[str, Any]]:
    """Return `(name, value)` for every position from 1 to the highest one present."""
    by_position = {}
    for name, value in values.items():
        match = _POSITION_KEY.fullmatch(name)
        if match is None or match[1] != kind:
            raise UnwritableSegment(
                f"{path}.{name}", f"unknown key; expected {kind}1, {kind}2 and so on"
            )
        by_position[int(match[2])] = value
    return (
        (f"{kind}{at}", by_position.get(at)) for at in range(1, max(by_position, default=0) + 1)
    )


def _join_trimmed(parts: list[str], delimiter: str) -> str:
    while parts and not parts[-1]:
        parts.pop()
    return delimiter.join(parts)
