"""Parse the `layout` field of the X12 and EDIFACT formats."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from molecule.formats.edi.messages.named import is_loaded, message_schema
from molecule.formats.edi.segments import Delimiters
from molecule.formats.edi.standards import DELIMITERS, EDIFACT, X12, Standard
from molecule.formats.layout_validation import SettingsReader
from molecule.formats.schemas.json_schema import Schema


@dataclass(frozen=True, slots=True)
class EdiLayout:
    """X12 and EDIFACT settings. `delimiters` applies only to writing; input declares its own."""

    standard: Standard
    delimiters: Delimiters
    line_end: str = ""
    """The line ending written after each segment."""
    below: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """For each parent tag, the tags of the segments that nest under it."""
    wrapped: bool | None = None
    """Whether line breaks inside segments are ignored when reading. None detects it."""
    rejects_wrong_counts: bool = True
    """Whether a trailer with a wrong count is an invalid record instead of a warning."""
    schema: Schema | None = None


def parse_edi_layout(standard: str, settings: object) -> EdiLayout:
    """Validate the `layout` of `x12` or `edifact`. Raises `InvalidConfig`."""
    return edi_layout(SettingsReader(settings, "layout"), X12 if standard == "x12" else EDIFACT)


def edi_layout(
    settings: SettingsReader, standard: Standard, schema: Schema | None = None
) -> EdiLayout:
    if schema is not None and is_loaded(schema):
        message_schema(schema, standard.name)
    defaults = DELIMITERS[standard.name]
    names = ["element", "component", "repetition", "segment"]
    if defaults.release:
        names += ["release", "decimal"]
    settings.reject_unknown(*names, "line_end", "below", "wrapped", "wrong_counts")
    characters = {name: settings.character(name, getattr(defaults, name, ".")) for name in names}
    for at, (name, character) in enumerate(characters.items()):
        if not character.isascii() or character.isalnum() or character in " \t":
            raise settings.error(
                name, "must be an ASCII character other than a letter, digit, space or tab"
            )
        if name != "decimal" and character in list(characters.values())[:at]:
            raise settings.error(name, f"{character} is already used as another delimiter")
    line_ends = {"none": "", "lf": "\n", "crlf": "\r\n"}
    line_end = line_ends[settings.choice("line_end", tuple(line_ends), "none")]
    wrapped = settings.boolean("wrapped", default=False) if settings.has("wrapped") else None
    rejects = settings.choice("wrong_counts", ("reject", "warn"), "reject") == "reject"
    return EdiLayout(
        standard, Delimiters(**characters), line_end, _below(settings), wrapped, rejects, schema
    )


def _below(settings: SettingsReader) -> dict[str, frozenset[str]]:
    if not settings.has("below"):
        return {}
    inner = settings.nested("below")
    return {tag: frozenset(inner.texts(tag)) for tag in inner.names()}
