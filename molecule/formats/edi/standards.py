"""The differences between X12 and EDIFACT: envelopes and interchange headers."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, Literal

from molecule.formats.edi.segments import (
    Delimiters,
    Segment,
    UnwritableSegment,
    format_segment,
    simple_element,
)


@dataclass(frozen=True, slots=True)
class EnvelopeLevel:
    """One envelope level, with the tags of its header and trailer segments.

    `control` is the position of the control number in the header. The trailer holds a count and
    repeats that number.
    """

    name: str
    begin: str
    end: str
    control: int


@dataclass(frozen=True, slots=True)
class Standard:
    """An EDI standard and its three envelope levels, outermost first."""

    name: Literal["x12", "edifact"]
    interchange: EnvelopeLevel
    group: EnvelopeLevel
    message: EnvelopeLevel
    has_groups: bool
    """True if every message must be inside a group."""

    @property
    def envelope_tags(self) -> set[str]:
        """The tags of all header and trailer segments."""
        levels = (self.interchange, self.group, self.message)
        return {tag for level in levels for tag in (level.begin, level.end)}


X12: Final = Standard(
    "x12",
    EnvelopeLevel("interchange", "ISA", "IEA", 13),
    EnvelopeLevel("group", "GS", "GE", 6),
    EnvelopeLevel("message", "ST", "SE", 2),
    has_groups=True,
)
EDIFACT: Final = Standard(
    "edifact",
    EnvelopeLevel("interchange", "UNB", "UNZ", 5),
    EnvelopeLevel("group", "UNG", "UNE", 5),
    EnvelopeLevel("message", "UNH", "UNT", 1),
    has_groups=False,
)
STANDARDS: Final = {standard.name: standard for standard in (X12, EDIFACT)}
DELIMITERS: Final = {
    "x12": Delimiters("*", ":", "^", "~"),
    "edifact": Delimiters("+", ":", "*", "'", "?"),
}
"""The default delimiters of each standard."""

ISA_WIDTHS: Final = (2, 10, 2, 10, 2, 15, 2, 15, 6, 4, 1, 5, 9, 1, 1, 1)
_ISA_PADDED: Final = frozenset({2, 4, 6, 8})
_ISA_DEFAULTS: Final = {"e1": "00", "e3": "00", "e14": "0"}
_ISA_REQUIRED: Final = {
    "e5": "sender ID qualifier, such as ZZ",
    "e7": "receiver ID qualifier",
    "e9": "date, such as 260301",
    "e10": "time, such as 1200",
    "e12": "version, such as 00501",
    "e13": "control number",
    "e15": "usage indicator: P for production or T for test",
}
"""The ISA elements that have no default, with descriptions for the error message."""
REPEATING_SINCE: Final = {"x12": "00402", "edifact": "4"}
"""The first version of each standard that supports repeating elements."""


def without_repetition(delimiters: Delimiters) -> Delimiters:
    """Return the delimiters without a repetition separator, for versions that have none."""
    return replace(delimiters, repetition="")


def parse_isa(text: str, delimiters: Delimiters) -> Segment:
    """Parse an ISA segment, omitting its padding and the elements that declare delimiters."""
    elements = text.split(delimiters.element)[1:]
    return {"tag": "ISA"} | {
        f"e{position}": [{"c1": element.rstrip(" ")}]
        for position, element in enumerate(elements, start=1)
        if element.strip(" ") and position not in {11, 16}
    }


def format_interchange_header(
    header: Mapping[str, Any], standard: Standard, delimiters: Delimiters
) -> tuple[list[str], Delimiters]:
    """Return the opening segments of an interchange and the delimiters for the rest of it.

    Raises `UnwritableSegment`.
    """
    if standard is X12:
        version = simple_element(header.get("e12"), "interchange.e12")
        if version < REPEATING_SINCE["x12"]:
            delimiters = without_repetition(delimiters)
        return [_format_isa(header, delimiters)], delimiters
    syntax = header.get("e1")
    first = syntax[0] if isinstance(syntax, list) and syntax else syntax
    version = str(first.get("c2", "")) if isinstance(first, Mapping) else ""
    if version < REPEATING_SINCE["edifact"]:
        delimiters = without_repetition(delimiters)
    repetition = delimiters.repetition or " "
    declared = f"{delimiters.component}{delimiters.element}{delimiters.decimal}{delimiters.release}"
    una = f"UNA{declared}{repetition}{delimiters.segment}"
    return [una, format_segment(header, delimiters, "interchange")], delimiters


def _format_isa(header: Mapping[str, Any], delimiters: Delimiters) -> str:
    missing = [
        f"{name} ({meaning})"
        for name, meaning in _ISA_REQUIRED.items()
        if not simple_element(header.get(name), f"interchange.{name}")
    ]
    if missing:
        raise UnwritableSegment("interchange", f"missing required elements: {', '.join(missing)}")
    elements = ["ISA"]
    declared = {11: delimiters.repetition or "U", 16: delimiters.component}
    for position, width in enumerate(ISA_WIDTHS, start=1):
        name = f"e{position}"
        text = simple_element(header.get(name, _ISA_DEFAULTS.get(name)), f"interchange.{name}")
        if position in declared:
            text = declared[position]
        elif position in _ISA_PADDED:
            text = text.ljust(width)
        elif position == X12.interchange.control:
            text = text.zfill(width)
        reserved = {delimiters.element, delimiters.segment}
        if position not in declared and (used := reserved & set(text)):
            raise UnwritableSegment(
                f"interchange.{name}",
                f"contains the delimiter {min(used)!r}; choose a different delimiter in `layout`",
            )
        if len(text) != width or not text.isascii() or {"\r", "\n"} & set(text):
            raise UnwritableSegment(
                f"interchange.{name}",
                f"must be {width} ASCII characters with no line break, got {text!r}",
            )
        elements.append(text)
    return delimiters.element.join(elements) + delimiters.segment
