"""Parse X12 and EDIFACT segments into document values, and format them again.

A segment looks like `{"tag": "DTM", "e1": [{"c1": "137", "c2": "20260301"}]}`. Elements and
components are named by their 1-based position. An element is always a list, because it may repeat,
and a component is always a string. Empty parts are omitted, so equal segments produce equal values.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

from molecule.formats import decimal_strings

Segment = dict[str, Any]

_TAG: Final = re.compile(r"[A-Z][A-Z0-9]{1,2}")
_POSITION_KEY: Final = re.compile(r"([ec])([1-9][0-9]{0,2})")
_BINARY_DATA: Final = {"BIN": 2, "BDS": 3}
"""The position of the data element in X12's binary segments. The one before holds its size."""


class PositionKeys(dict[int, str]):
    """Keys such as `e3` by position. All segments share the strings of the usual positions."""

    def __init__(self, letter: str) -> None:
        super().__init__({position: f"{letter}{position}" for position in range(100)})
        self._letter = letter

    def __missing__(self, position: int) -> str:
        return f"{self._letter}{position}"


_ELEMENT_KEYS: Final = PositionKeys("e")
_COMPONENT_KEYS: Final = PositionKeys("c")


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


@lru_cache(maxsize=16)
def binary_prefix(element: bytes) -> re.Pattern[bytes]:
    """Return the pattern of an X12 binary segment up to its data, with the group `count`."""
    return re.compile(
        rb"(?:BIN|BDS%(e)b[A-Z0-9]{3})%(e)b(?P<count>[0-9]{1,15})%(e)b" % {b"e": re.escape(element)}
    )


def parse_binary_segment(content: bytes, delimiters: Delimiters, codec: str) -> Segment | None:
    """Parse an X12 binary segment, or return None for any other segment. Raises `ValueError`."""
    match = binary_prefix(delimiters.element.encode(codec)).match(content)
    if match is None:
        return None
    data, count = content[match.end() :], int(match["count"])
    if len(data) != count:
        raise ValueError(f"the segment declares {count} bytes of data, but has {len(data)}")
    segment = parse_segment(match[0].decode(codec), delimiters)
    if data:
        text = content.decode(codec).removeprefix(match[0].decode(codec))
        segment[f"e{_BINARY_DATA[segment['tag']]}"] = [{"c1": text}]
    return segment


def parse_segment(text: str, delimiters: Delimiters) -> Segment:
    """Parse one segment. Raises `ValueError` if it does not start with a valid tag."""
    release = delimiters.release if delimiters.release in text else ""
    tag, *elements = _split(text, delimiters.element, release)
    if _TAG.fullmatch(tag) is None:
        raise ValueError(f"expected a segment tag at the start of {text[:20]!r}")
    segment: Segment = {"tag": tag}
    component, repetition = delimiters.component, delimiters.repetition
    is_flat = not (release or component in text or (repetition and repetition in text))
    for position, element in enumerate(elements, start=1):
        if not element:
            continue
        if is_flat or not (
            release or component in element or (repetition and repetition in element)
        ):
            segment[_ELEMENT_KEYS[position]] = [{"c1": element}]
        else:
            repeated = [
                _components(each, component, release)
                for each in _split(element, repetition, release)
            ]
            while repeated and not repeated[-1]:
                repeated.pop()
            if repeated:
                segment[_ELEMENT_KEYS[position]] = repeated
    return segment


def element_value(segment: Segment, position: int, component: int = 1) -> str:
    """Return one component of an element of a parsed segment, or "" if it is absent."""
    element = segment.get(_ELEMENT_KEYS[position])
    return str(element[0].get(_COMPONENT_KEYS[component], "")) if element else ""


def flatten(segments: list[Segment]) -> list[Segment]:
    """Return parsed segments and those nested under them, in input order."""
    return [inner for each in segments for inner in (each, *flatten(each.get("segments", [])))]


def _components(text: str, delimiter: str, release: str) -> dict[str, str]:
    return {
        _COMPONENT_KEYS[position]: _unescape(part, release) if release else part
        for position, part in enumerate(_split(text, delimiter, release), start=1)
        if part
    }


def _split(text: str, delimiter: str, release: str) -> list[str]:
    """Split on unescaped delimiters, keeping the release characters in the parts."""
    if not delimiter:
        return [text]
    parts = text.split(delimiter)
    if not release or release not in text:
        return parts
    joined, start = [], 0
    for end, part in enumerate(parts, start=1):
        if end == len(parts) or not (len(part) - len(part.rstrip(release))) % 2:
            joined.append(delimiter.join(parts[start:end]))
            start = end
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
    data = _pop_binary_data(tag, values) if not delimiters.release else ""
    elements = [
        _format_element(value, delimiters, f"{path}.{name}") if value is not None else ""
        for name, value in _by_position(values, "e", path)
    ]
    return _join_trimmed([tag, *elements, data], delimiters.element) + delimiters.segment


def _pop_binary_data(tag: str, values: dict[str, Any]) -> str:
    """Remove and return the data of a binary segment, which may contain delimiters."""
    position = _BINARY_DATA.get(tag)
    if position is None or len(values) != position:
        return ""
    try:
        count, data = (simple_element(values.get(f"e{at}"), "") for at in (position - 1, position))
    except UnwritableSegment:
        return ""
    if count.lstrip("0") not in {str(len(data)), str(len(data.encode(errors="replace")))}:
        return ""
    del values[f"e{position}"]
    return data


def _format_element(value: Any, delimiters: Delimiters, path: str) -> str:
    if isinstance(value, str | int):
        return _format_component(value, delimiters, f"{path}.c1")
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
            text = decimal_strings.shortest_decimal(value).replace(".", delimiters.decimal)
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
