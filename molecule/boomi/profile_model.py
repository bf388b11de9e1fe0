"""The elements of a Boomi profile, and where each one is in a parsed document."""

from dataclasses import dataclass, field
from typing import Any, Final
from xml.etree.ElementTree import Element

from molecule.boomi.translation import UntranslatableError, is_set

FieldPath = tuple[str | None, ...]
"""Field names from the document's root. None stands for each item of a list."""

FORMAT_HINT: Final = "parse the document with `split` and a `layout`, then write a `map` step"
_IMPLIED_DECIMALS: Final = {f"N{places}": places for places in range(10)}
_EDI_TYPES: Final = {
    **dict.fromkeys(("DT", "TM"), "datetime"),
    **dict.fromkeys(("N", "R", *_IMPLIED_DECIMALS), "number"),
}
_DIGITS_MAX: Final = 6


@dataclass(frozen=True, slots=True)
class Node:
    """An element of a profile. `mask` is its date or number format, if it has one."""

    path: FieldPath
    data_type: str
    mask: str
    column: str = ""
    """The name of the query's column that fills the element, in any case."""
    implied_decimals: int = 0
    is_signed: bool = False
    """Whether the last digit carries the sign, as in COBOL."""
    is_unique: bool = False
    """Whether a map writes only one row for each value."""


@dataclass(slots=True)
class Profile:
    """The elements of a profile by key.

    `format` is a format of the `split` step, `rows` for a database, or `edi` or `records` for text
    that the functions in `record_functions` read and write.
    """

    name: str
    format: str
    nodes: dict[str, Node] = field(default_factory=dict)
    layout: dict[str, Any] = field(default_factory=dict)
    order: dict[str, list[str]] = field(default_factory=dict)
    refusals: dict[str | None, UntranslatableError] = field(default_factory=dict)
    instances: dict[str, Element] = field(default_factory=dict)
    """The instance identifiers by key."""
    unique: set[FieldPath] = field(default_factory=set)
    """The list items of which a map writes no duplicates. The empty path stands for documents."""
    required: dict[FieldPath, list[str]] = field(default_factory=dict)
    """The children that are written even if they are empty, by parent."""

    @property
    def is_table(self) -> bool:
        """Whether a document consists of rows of one type."""
        return self.format in {"csv", "fixed_width", "rows"}

    @property
    def is_list(self) -> bool:
        """Whether a document is a JSON array."""
        return any(node.path[:1] == (None,) for node in self.nodes.values())

    @property
    def reading_layout(self) -> dict[str, Any]:
        """The layout for parsing. Boomi reads by position, and detects no titles or totals."""
        if self.format != "csv":
            return self.layout
        start = 2 if self.layout["header"] else 1
        literal = {"footer_rows": 0, "trim": False, "decimal": "."}
        return self.layout | {"header": False, "first_row": start, **literal}

    def node(self, key: str | None) -> Node:
        if key in self.refusals:
            raise self.refusals[key]
        if key not in self.nodes:
            raise UntranslatableError(
                f"the profile {self.name} has no supported element with the key {key}",
                "export the profile's current version, or write the step yourself",
            )
        return self.nodes[key]

    def add(self, element: Element, path: FieldPath, column: str = "") -> None:
        declared = element.get("dataType", "character")
        data_type = _EDI_TYPES.get(declared, declared)
        mask, decimals, is_signed = "", _IMPLIED_DECIMALS.get(declared, 0), False
        if data_type in {"datetime", "number"}:
            for options in element.findall("DataFormat/*"):
                mask = options.get("dateFormat" if data_type == "datetime" else "numberFormat", "")
                decimals = size(options, "impliedDecimal") or decimals
                is_signed = is_set(options.get("signedField"))
        is_unique = element.get("enforceUnique") == "true"
        node = Node(path, data_type, mask, column, decimals, is_signed, is_unique)
        self.nodes[element.get("key", "")] = node

    def positions(self) -> dict[FieldPath, int]:
        """Return the position of each element and each of its ancestors in the profile."""
        positions: dict[FieldPath, int] = {}
        for node in self.nodes.values():
            for length in range(len(node.path) + 1):
                positions.setdefault(node.path[:length], len(positions))
        return positions


def size(element: Element, name: str) -> int:
    """Return a length or position, which is 0 if it is not set."""
    text = element.get(name, "").strip()
    if not is_set(text):
        return 0
    if not text.isdecimal() or len(text) > _DIGITS_MAX:
        reason = f"{name} of {element.get('name', element.tag)} is not a valid size"
        raise UntranslatableError(reason, "correct it in Boomi and import again")
    return int(text)
