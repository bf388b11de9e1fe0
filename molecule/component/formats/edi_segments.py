"""Parse X12 and EDIFACT segments into document values, and format them again.

A segment looks like `{"tag": "DTM", "e1": [{"c1": "137", "c2": "20260301"}]}`. Elements and
components are named by their 1-based position. An element is always a list, because it may repeat,
and a component is always a string. Empty parts are omitted, so equal segments produce equal values.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.formats import decimals

Segment = dict[str, Any]

_TAG: Final = re.compile(r"[A-Z][A-Z0-9]{1,2}")
_PLACE: Final = re.compile(r"([ec])([1-9][0-9]{0,2})")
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
class Raw:
    """The unparsed bytes of a segment, with its sequence number, line and column."""

    content: bytes
    number: int
    line: int
    column: int
    size_bytes: int
    is_long: bool = False
    """True if the segment exceeded the size limit, in which case `content` is truncated."""


class Source:
    """Splits a byte stream into segments, buffering one chunk and one segment at most."""

    def __init__(self, chunks: Iterable[bytes], bytes_max: int) -> None:
        self._chunks = iter(chunks)
        self._waiting = bytearray()
        self._bytes_max = bytes_max
        self._terminator = b"\n"
        self._release = b""
        self._number = 0
        self._line = 1
        self._column = 1

    def delimit(self, delimiters: Delimiters) -> None:
        """Use these delimiters for all following segments."""
        self._terminator = delimiters.segment.encode()
        self._release = delimiters.release.encode()

    def ahead(self, length: int) -> bytes:
        """Skip whitespace and return the next `length` bytes, or fewer, without consuming them."""
        self._skip(_SPACE)
        while len(self._waiting) < length and self._more():
            pass
        return bytes(self._waiting[:length])

    def drop(self, length: int) -> None:
        """Consume `length` bytes and update the line and column."""
        passed = self._waiting[:length]
        lines = passed.count(b"\n")
        self._line += lines
        self._column = length - passed.rfind(b"\n") if lines else self._column + length
        del self._waiting[:length]

    def next(self) -> Raw | None:
        """Return the next segment, or None if the input ends before a terminator."""
        self._skip(_LINE_ENDS)
        line, column, size, searched = self._line, self._column, 0, 0
        beginning = b""
        while (end := self._waiting.find(self._terminator, searched)) < 0 or self._released(end):
            searched = end + 1 if end >= 0 else len(self._waiting)
            if searched > self._bytes_max:
                beginning = beginning or bytes(self._waiting[: self._bytes_max])
                # Discard the excess, but keep a final release character, which escapes the next
                # byte.
                gone = searched - self._releases(searched) % 2
                size += gone
                self.drop(gone)
                searched = 0
            elif end < 0 and not self._more():
                return None
        size += end + 1
        is_long = size > self._bytes_max
        content = beginning or bytes(self._waiting[: min(end, self._bytes_max)])
        self.drop(end + 1)
        self._number += 1
        return Raw(content, self._number, line, column, size, is_long)

    def _releases(self, end: int) -> int:
        """Count the consecutive release characters immediately before offset `end`."""
        if not self._release:
            return 0
        start = end
        while start and self._waiting[start - 1] == self._release[0]:
            start -= 1
        return end - start

    def _released(self, end: int) -> bool:
        return self._releases(end) % 2 == 1

    def _skip(self, what: bytes) -> None:
        while self._waiting or self._more():
            length = next(
                (at for at, byte in enumerate(self._waiting) if byte not in what),
                len(self._waiting),
            )
            self.drop(length)
            if self._waiting:
                return

    def _more(self) -> bool:
        chunk = next(self._chunks, None)
        self._waiting += chunk or b""
        return chunk is not None


def parsed(text: str, delimiters: Delimiters) -> Segment:
    """Parse one segment. Raises `ValueError` if it does not start with a valid tag."""
    tag, *elements = _split(text, delimiters.element, delimiters.release)
    if _TAG.fullmatch(tag) is None:
        raise ValueError(f"expected a segment tag at the start of {text[:20]!r}")
    found: Segment = {"tag": tag}
    for place, element in enumerate(elements, start=1):
        repeated = [
            _components(one, delimiters)
            for one in _split(element, delimiters.repetition, delimiters.release)
        ]
        while repeated and not repeated[-1]:
            repeated.pop()
        if repeated:
            found[f"e{place}"] = repeated
    return found


def _components(text: str, delimiters: Delimiters) -> dict[str, str]:
    parts = _split(text, delimiters.component, delimiters.release)
    return {
        f"c{place}": _plain(part, delimiters.release)
        for place, part in enumerate(parts, start=1)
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


def _plain(text: str, release: str) -> str:
    if not release or release not in text:
        return text
    return re.sub(re.escape(release) + "(.)", r"\1", text, flags=re.DOTALL)


class Unwritable(ValueError):
    """A document value cannot be written as EDI. The message starts with the value's path."""

    def __init__(self, place: str, reason: str) -> None:
        super().__init__(f"{place}: {reason}")


def segment_text(segment: Any, delimiters: Delimiters, place: str) -> str:
    """Format one segment, including its terminator. Raises `UnwritableSegment`.

    A string or number is shorthand for an element with one component. A map is shorthand for an
    element that does not repeat.
    """
    if not isinstance(segment, Mapping):
        raise Unwritable(place, "must be a segment: a map such as {tag, e1, e2, ...}")
    tag = segment.get("tag")
    if not isinstance(tag, str) or _TAG.fullmatch(tag) is None:
        raise Unwritable(
            f"{place}.tag",
            f"must be a segment tag of 2 or 3 capital letters or digits, got {tag!r}",
        )
    values = {name: value for name, value in segment.items() if name != "tag"}
    elements = [
        _element_text(value, delimiters, f"{place}.{name}") if value is not None else ""
        for name, value in _placed(values, "e", place)
    ]
    return _joined([tag, *elements], delimiters.element) + delimiters.segment


def _element_text(value: Any, delimiters: Delimiters, place: str) -> str:
    repeated = value if isinstance(value, list) else [value]
    texts = []
    for one in repeated:
        components = one if isinstance(one, Mapping) else {"c1": one}
        parts = [
            _component_text(part, delimiters, f"{place}.{name}")
            for name, part in _placed(components, "c", place)
        ]
        texts.append(_joined(parts, delimiters.component))
    if len(texts) > 1 and not delimiters.repetition:
        raise Unwritable(
            place,
            "has several values, but this interchange version does not support repeating elements",
        )
    return _joined(texts, delimiters.repetition)


def single(value: Any, place: str) -> str:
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
        raise Unwritable(place, "must be a single string")
    return value


def _component_text(value: Any, delimiters: Delimiters, place: str) -> str:
    if value is None:
        return ""
    if isinstance(value, str):
        text = value
    else:
        try:
            text = decimals.written(value).replace(".", delimiters.decimal)
        except ValueError as error:
            raise Unwritable(place, str(error)) from None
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
        found = min(special & set(text))
        raise Unwritable(
            place, f"contains the delimiter {found!r}; choose a different delimiter in `layout`"
        )
    return "".join(delimiters.release + one if one in special else one for one in text)


def _placed(values: Mapping[str, Any], kind: str, place: str) -> Iterator[tuple[str, Any]]:
    """Return `(name, value)` for every position from 1 to the highest one present."""
    given = {}
    for name, value in values.items():
        found = _PLACE.fullmatch(name)
        if found is None or found[1] != kind:
            raise Unwritable(f"{place}.{name}", f"unknown key; expected {kind}1, {kind}2 and so on")
        given[int(found[2])] = value
    return ((f"{kind}{at}", given.get(at)) for at in range(1, max(given, default=0) + 1))


def _joined(parts: list[str], delimiter: str) -> str:
    while parts and not parts[-1]:
        parts.pop()
    return delimiter.join(parts)
