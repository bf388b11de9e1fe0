"""Interpret the type of a column in a CSV, Excel or fixed-width layout.

A column's *kind* is a cell kind, which a format reads and writes by its own rules, or a declared
type. A declared type is stored as the nearest cell kind, and then converted as in a schema.
"""

from collections.abc import Collection
from typing import Any, Final

from molecule.formats.layout_validation import SettingsReader
from molecule.model.types import conversions, type_names
from molecule.model.types.field_types import Family, parse

CELL_KINDS: Final = ("text", "number", "boolean", "date", "date_time")
FIXED_CELL_KINDS: Final = ("text", "number")
CELL_KIND_OF: Final = {
    **dict.fromkeys((Family.INTEGER, Family.DECIMAL, Family.FLOAT), "number"),
    **dict.fromkeys((Family.TIMESTAMP, Family.TIMESTAMP_WITH_ZONE), "date_time"),
    Family.DATE: "date",
    Family.BOOLEAN: "boolean",
}


def read_kinds(settings: SettingsReader, columns: tuple[str, ...]) -> dict[str, str]:
    """Return the `kinds` setting, whose names must be among `columns` if those are listed."""
    if not settings.has("kinds"):
        return {}
    inner = settings.nested("kinds")
    kinds = {name: read_kind(inner, name, CELL_KINDS) for name in inner.names()}
    if columns and (unknown := kinds.keys() - set(columns)):
        raise inner.error(min(unknown), "this column is not listed in layout.columns")
    return kinds


def read_kind(settings: SettingsReader, setting: str, cell_kinds: Collection[str]) -> str:
    """Return the kind that a setting names. Raises `InvalidConfig`."""
    name = settings.text(setting)
    kind = name if name in cell_kinds else type_names.declared_type(name)
    if not kind:
        raise settings.error(setting, type_names.unknown_type(name))
    return kind


def cell_kind(kind: str) -> str:
    """Return the kind of cell that holds the values of a column."""
    return kind if kind in CELL_KINDS else CELL_KIND_OF.get(parse(kind).family, "text")


def recorded_type(declared: str) -> str:
    """Return the type that a reader records. The JSON type would make JSON text a JSON string."""
    return "" if parse(declared).family is Family.JSON else declared


def converted(value: Any, declared: str) -> Any:
    """Convert a cell to a declared type. Raises `ValueError` with a message for users."""
    try:
        return conversions.cell_converter(declared)(value)
    except ValueError as error:
        raise ValueError(f"expected {error}, got {value!r:.42}") from None
