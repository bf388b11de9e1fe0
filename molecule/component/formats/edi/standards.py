"""The differences between X12 and EDIFACT: envelopes and interchange headers."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final, Literal

from molecule.component.formats.edi.segments import (
    Delimiters,
    Segment,
    SegmentScanner,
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

_ISA_WIDTHS: Final = (2, 10, 2, 10, 2, 15, 2, 15, 6, 4, 1, 5, 9, 1, 1, 1)
_ISA_PADDED: Final = frozenset({2, 4, 6, 8})
_ISA_LENGTH: Final = 106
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
_REPEATING_SINCE: Final = {"x12": "00402", "edifact": "4"}
"""The first version of each standard that supports repeating elements."""
_UNA_LENGTH: Final = 9


class NoInterchange(ValueError):
    """The input at the current position is not the start of an interchange."""


def detect_delimiters(source: SegmentScanner, standard: Standard) -> Delimiters:
    """Detect and return the delimiters that the interchange declares. Raises `NoInterchange`.

    The UNA segment of EDIFACT is consumed. The ISA segment of X12 is left in the input.
    """
    delimiters = _isa_delimiters(source) if standard is X12 else _una_delimiters(source)
    used = [
        character
        for character in (
            delimiters.element,
            delimiters.component,
            delimiters.repetition,
            delimiters.segment,
        )
        if character
    ]
    invalid = [character for character in used if not character.isascii() or character.isalnum()]
    if invalid or len(set(used)) < len(used):
        raise NoInterchange(
            "the delimiters must be distinct ASCII characters other than letters and digits, "
            f"got {' '.join(map(repr, used))}"
        )
    source.set_delimiters(delimiters)
    return delimiters


def _isa_delimiters(source: SegmentScanner) -> Delimiters:
    text = source.peek(_ISA_LENGTH).decode("latin-1")
    is_complete = text.startswith("ISA") and len(text) == _ISA_LENGTH
    elements = text[:-1].split(text[3]) if is_complete else []
    if tuple(map(len, elements[1:])) != _ISA_WIDTHS:
        raise NoInterchange(
            f"found {text[:20]!r} instead of an ISA segment of {_ISA_LENGTH} characters"
        )
    repetition = elements[11]
    is_not_separator = repetition.isalnum() or repetition == " "
    return Delimiters(text[3], elements[16], "" if is_not_separator else repetition, text[-1])


def _una_delimiters(source: SegmentScanner) -> Delimiters:
    delimiters = DELIMITERS["edifact"]
    text = source.peek(_UNA_LENGTH).decode("latin-1")
    if text.startswith("UNA") and len(text) == _UNA_LENGTH:
        source.drop(_UNA_LENGTH)
        component, element, _, release, repetition, segment = tuple(text[3:])
        delimiters = Delimiters(element, component, repetition.strip(), segment, release.strip())
    elif not text.startswith("UNB"):
        raise NoInterchange(f"found {text!r} instead of UNA or UNB")
    # Before version 4 the repetition position is reserved. Some senders put `*` there and still use
    # `*` as ordinary data.
    version = source.peek(_UNA_LENGTH + 2).decode("latin-1").rpartition(delimiters.component)[2]
    repeats = version[:1] >= _REPEATING_SINCE["edifact"]
    return delimiters if repeats else without_repetition(delimiters)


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
        if version < _REPEATING_SINCE["x12"]:
            delimiters = without_repetition(delimiters)
        return [_format_isa(header, delimiters)], delimiters
    syntax = header.get("e1")
    first = syntax[0] if isinstance(syntax, list) and syntax else syntax
    version = str(first.get("c2", "")) if isinstance(first, Mapping) else ""
    if version < _REPEATING_SINCE["edifact"]:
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
    for position, width in enumerate(_ISA_WIDTHS, start=1):
        name = f"e{position}"
        text = simple_element(header.get(name, _ISA_DEFAULTS.get(name)), f"interchange.{name}")
        if position in declared:
            text = declared[position]
        elif position in _ISA_PADDED:
            text = text.ljust(width)
        elif position == X12.interchange.control:
            text = text.zfill(width)
        if len(text) != width or not text.isascii() or {delimiters.element, "\n"} & set(text):
            raise UnwritableSegment(
                f"interchange.{name}",
                f"must be {width} ASCII characters with no element delimiter or newline, got "
                f"{text!r}",
            )
        elements.append(text)
    return delimiters.element.join(elements) + delimiters.segment
