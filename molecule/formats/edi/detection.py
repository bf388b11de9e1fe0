"""Detect the delimiters of an interchange, and whether it is wrapped into lines of fixed width."""

import re
from itertools import takewhile
from typing import Final

from molecule.formats.edi.scanner import SegmentScanner
from molecule.formats.edi.segments import Delimiters
from molecule.formats.edi.standards import (
    DELIMITERS,
    ISA_WIDTHS,
    REPEATING_SINCE,
    X12,
    Standard,
    without_repetition,
)

INTERCHANGE_START: Final = {
    "x12": re.compile(rb"ISA([^A-Za-z0-9\s]+)[0-9]{2}\1"),
    "edifact": re.compile(rb"UNA[^A-Za-z0-9\s]{2}[.,]|UNB[^A-Za-z0-9\s][A-Z]{4}"),
}
"""Recognizes the start of an interchange whose delimiters are not yet known."""

_ISA_LENGTH: Final = 106
_UNA_LENGTH: Final = 9
_LEVEL_B: Final = Delimiters("\x1d", "\x1f", "", "\x1c")
"""The default delimiters of EDIFACT syntax level B."""
_LINE_BREAK: Final = re.compile(r"\r\n|\r|\n")
_SAMPLE_BYTES: Final = 4096
_WIDTH_MIN: Final = 16
_USUAL_WIDTHS: Final = frozenset({64, 72, 76, 78, 80, 100, 120, 128, 132, 256, 512, 1024})
"""The widths at which a single line break is taken as wrapping."""


class NoInterchange(ValueError):
    """The input at the current position is not the start of an interchange."""


def detect_delimiters(
    source: SegmentScanner, standard: Standard, *, wrapped: bool | None
) -> Delimiters:
    """Configure `source` for the next interchange and return its delimiters.

    If `wrapped` is None, wrapping is detected. The UNA segment of EDIFACT is consumed. The ISA
    segment of X12 is left in the input. Raises `NoInterchange`.
    """
    delimiters = _isa_delimiters(source) if standard is X12 else _edifact_delimiters(source)
    _check(delimiters)
    if delimiters.segment in "\r\n":
        source.is_wrapped = False
    elif wrapped is not None:
        source.is_wrapped = wrapped
    elif not source.is_wrapped:
        sample = source.peek(_SAMPLE_BYTES)
        is_isa_broken = standard is X12 and _LINE_BREAK.search(
            source.peek_text(_ISA_LENGTH, unwrap=False)
        )
        # Senders count the width either in characters or in bytes.
        source.is_wrapped = bool(is_isa_broken) or any(
            _has_fixed_width(sample.decode(codec, "surrogateescape"), delimiters.segment)
            for codec in (source.codec, "ascii")
        )
    if standard is not X12:
        if (una := _header(source, _UNA_LENGTH)).startswith("UNA"):
            source.drop_text(una)
        # Before version 4 the repetition position is reserved. Some senders put `*` there and still
        # use `*` as ordinary data.
        syntax = source.peek_text(len("UNB+UNOC:4+"), unwrap=True)
        if syntax.rpartition(delimiters.component)[2][:1] < REPEATING_SINCE["edifact"]:
            delimiters = without_repetition(delimiters)
    source.set_delimiters(delimiters, has_binary=standard is X12)
    return delimiters


def _check(delimiters: Delimiters) -> None:
    separators = delimiters.element + delimiters.component + delimiters.repetition
    used = separators + delimiters.segment + delimiters.release
    if any(each.isascii() and each.isalnum() for each in used) or len(set(used)) < len(used):
        raise NoInterchange(
            "the delimiters must be distinct characters other than letters and digits, "
            f"got {' '.join(map(repr, used))}"
        )
    if any("\ud800" <= each <= "\udfff" for each in separators) or not delimiters.release.isascii():
        raise NoInterchange(
            "a delimiter is not a valid character; set `charset` to the encoding of the file"
        )


def _has_fixed_width(sample: str, terminator: str) -> bool:
    """Return whether the sample is cut into lines of equal width, regardless of its segments."""
    lines = _LINE_BREAK.split(sample)
    width = len(lines[0])
    full = list(takewhile(lambda line: len(line) == width, lines[:-1]))
    after = lines[len(full)]
    is_last = len(full) == len(lines) - 1 or after.rstrip(" \0\x1a").endswith(terminator)
    return (
        width >= _WIDTH_MIN
        and (len(full) > 1 or width in _USUAL_WIDTHS)
        and len(after) <= width
        and is_last
        and not all(line.rstrip().endswith(terminator) for line in full)
    )


def _header(source: SegmentScanner, length: int) -> str:
    """Return an ISA or UNA segment, whose last character is the segment terminator.

    A line break is the terminator only if it is at that position and a tag follows.
    """
    raw, joined = (source.peek_text(length, unwrap=unwrap) for unwrap in (False, True))
    is_before_tag = joined[-1:].isalnum() or joined[-1:] in " \t"
    return raw if raw[:-1] == joined[:-1] and is_before_tag else joined


def _isa_delimiters(source: SegmentScanner) -> Delimiters:
    text = _header(source, _ISA_LENGTH)
    is_complete = text.startswith("ISA") and len(text) == _ISA_LENGTH
    elements = text[:-1].split(text[3]) if is_complete else []
    if tuple(map(len, elements[1:])) != ISA_WIDTHS:
        hint = (
            "; the input is EDIFACT, so set `format: edifact`"
            if text.startswith(("UNA", "UNB"))
            else ""
        )
        raise NoInterchange(
            f"found {text[:20]!r} instead of an ISA segment of {_ISA_LENGTH} characters{hint}"
        )
    repetition = elements[11]
    is_not_separator = repetition.isalnum() or repetition == " "
    return Delimiters(text[3], elements[16], "" if is_not_separator else repetition, text[-1])


def _edifact_delimiters(source: SegmentScanner) -> Delimiters:
    text = _header(source, _UNA_LENGTH)
    if text.startswith("UNA") and len(text) == _UNA_LENGTH:
        component, element, _, release, repetition, segment = tuple(text[3:])
        return Delimiters(element, component, repetition.strip(" "), segment, release.strip(" "))
    if not text.startswith("UNB"):
        hint = "; the input is X12, so set `format: x12`" if text.startswith("ISA") else ""
        raise NoInterchange(f"found {text!r} instead of UNA or UNB{hint}")
    return _LEVEL_B if text[3:4] == _LEVEL_B.element else DELIMITERS["edifact"]
