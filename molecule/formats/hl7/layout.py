"""Parse the `layout` field of the HL7 v2 format."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from molecule.formats.hl7.segments import HEADER_TAGS, TAG, InvalidHl7, delimiters_of
from molecule.formats.layout_validation import SettingsReader

_LINE_ENDS: Final = {"cr": "\r", "lf": "\n", "crlf": "\r\n", "keep": ""}


@dataclass(frozen=True, slots=True)
class Hl7Layout:
    """HL7 v2 settings. `delimiters` applies only to writing."""

    delimiters: str = ""
    """The characters of MSH-1 and MSH-2. If empty, each message keeps its own."""
    line_end: str = "\r"
    """The line end to write. If empty, the reader records line ends and the writer uses them."""
    below: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """For each parent tag, the tags of the segments that nest under it."""


def hl7_layout(settings: SettingsReader) -> Hl7Layout:
    """Return the validated layout. Raises `InvalidConfig`."""
    settings.reject_unknown("delimiters", "line_end", "below")
    delimiters = ""
    if settings.has("delimiters"):
        try:
            delimiters = delimiters_of(settings.text("delimiters")).characters
        except InvalidHl7 as error:
            raise settings.error("delimiters", str(error)) from None
    below = {}
    if settings.has("below"):
        inner = settings.nested("below")
        below = {tag: frozenset(inner.texts(tag)) for tag in inner.names()}
    for parent, children in below.items():
        if not all(TAG.fullmatch(tag) and tag not in HEADER_TAGS for tag in (parent, *children)):
            raise settings.error(f"below.{parent}", "must name segments after MSH, such as OBX")
        if parent in children:
            raise settings.error(f"below.{parent}", "a segment cannot nest under itself")
    line_end = _LINE_ENDS[settings.choice("line_end", tuple(_LINE_ENDS), "cr")]
    return Hl7Layout(delimiters, line_end, below)
