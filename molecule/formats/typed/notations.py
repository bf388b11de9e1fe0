"""Decide how a text file spells the numbers, dates and booleans of a schema's fields."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from molecule.formats.column_kinds import (
    CELL_KIND_OF,
    cell_kind,
)
from molecule.formats.decimal_strings import number_text
from molecule.formats.delimited.date_formats import FIRST_YEARS, DateFormat
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.delimited.typed_values import FieldTypes
from molecule.model.errors import InvalidConfig
from molecule.model.types import field_types
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Shape


def format_settings(shape: Shape) -> Mapping[str, Any]:
    """Return the settings in a shape's `format` annotation."""
    settings = shape.annotations.get("format")
    return settings if isinstance(settings, Mapping) else {}


def parsers(record: Shape, layout: object) -> dict[str, Callable[[str], Any]]:
    """Return a parser for each field with a special notation. Raises `InvalidConfig`."""
    return {
        name: partial(notation.parse, kind=CELL_KIND_OF[field.family])
        for name, field in record.fields.items()
        if (notation := _notation(name, field, layout))
    }


def formatters(record: Shape, layout: object) -> dict[str, Callable[[Any], str]]:
    """Return a function for each field that `str` would spell wrongly. It raises `ValueError`."""
    result: dict[str, Callable[[Any], str]] = {}
    for name, field in record.fields.items():
        notation, kind = _notation(name, field, layout), CELL_KIND_OF.get(field.family)
        if field.family in (Family.DECIMAL, Family.FLOAT):
            point = layout.decimal if notation and isinstance(layout, TableLayout) else "."
            _, size, scale = field_types.parse(field.type)
            places = None if size is None else scale
            result[name] = partial(number_text, places=places, point=point)
        elif notation:
            result[name] = partial(notation.format, kind=kind)
    return result


def _notation(name: str, field: Shape, layout: object) -> FieldTypes | None:
    layout = getattr(layout, "dates", layout)  # A fixed-width layout has its formats there.
    table = layout if isinstance(layout, TableLayout) else TableLayout()
    kind = CELL_KIND_OF.get(field.family)
    if kind is None or cell_kind(table.kinds.get(name, "text")) != "text":
        return None  # The format's reader converts those.
    if kind.startswith("date") and (pattern := format_settings(field).get("date_format")):
        first_year = format_settings(field).get("first_year", table.first_year)
        if first_year is not None and (
            type(first_year) is not int or first_year not in FIRST_YEARS
        ):
            raise InvalidConfig(f"schema: {name}: format.first_year: must be a year such as 1950")
        try:
            own = DateFormat(str(pattern), has_time=kind == "date_time", first_year=first_year)
        except ValueError as error:
            raise InvalidConfig(f"schema: {name}: format.date_format: {error}") from None
        table = replace(table, date_formats={kind: own})
    is_local_number = kind == "number" and (table.decimal != "." or table.thousands)
    is_special = is_local_number or kind == "boolean" or kind in table.date_formats
    return FieldTypes(table) if is_special else None
