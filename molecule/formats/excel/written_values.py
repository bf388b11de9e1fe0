"""Read the numbers, dates and nulls that a sheet holds as text, as those of a CSV file are read."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from molecule.formats.column_kinds import CELL_KIND_OF, cell_kind
from molecule.formats.delimited.date_formats import UnknownCentury
from molecule.formats.delimited.typed_values import FieldTypes
from molecule.formats.excel.cells import InvalidCell, cell_value, is_blank, typed_value, value_for
from molecule.formats.excel.layout import ExcelLayout
from molecule.formats.typed import notations
from molecule.model.types.field_types import Family, parse
from molecule.model.types.shapes import Shape


class WrittenValues:
    """Converts the cells of one sheet. Its methods raise `InvalidCell`.

    A cell that holds a number or a date itself does not depend on the layout's notation.
    """

    def __init__(self, layout: ExcelLayout, record: Shape | None) -> None:
        self._layout = layout
        self._types = FieldTypes(layout)
        self._nulls = frozenset(layout.nulls)
        self._is_local = layout.decimal != "." or bool(layout.thousands)
        parsers = notations.parsers(record, layout) if record else {}
        self._parsers = {name.casefold(): one for name, one in parsers.items()} | parsers
        self._names: Mapping[str, Shape] = record.fields if record else {}

    def cleaned(self, cell: Any, kind: str) -> Any:
        """Return a cell after `layout.trim`, or None if it holds one of `layout.nulls`."""
        is_text = kind == "text" or (kind and parse(kind).family is Family.TEXT)
        if not is_text and cell.data_type != "f" and str(cell.value).strip() in self._nulls:
            return None
        if self._layout.trim and isinstance(cell.value, str):
            return replace(cell, value=cell.value.strip())
        return cell

    def of_kind(self, cell: Any, kind: str) -> Any:
        """Convert a cell of a column in `layout.kinds`."""
        written = cell_kind(kind)
        if written == "text" or (text := _text(cell, written)) is None:
            return typed_value(cell, kind)
        if not (written in self._layout.date_formats or (written == "number" and self._is_local)):
            try:
                return typed_value(cell, kind)
            except InvalidCell:
                if not isinstance(cell.value, str):
                    raise
        try:
            return self._types.parse(text, kind)
        except ValueError as error:
            raise InvalidCell(str(error)) from None

    def of_field(self, cell: Any, name: str, family: Family) -> Any:
        """Convert a cell for a field of the schema, which checks the result."""
        parser = self._parsers.get(name if name in self._names else name.casefold())
        written = CELL_KIND_OF.get(family, "")
        if parser and written == "number" and (text := _text(cell, written)):
            try:
                return parser(text)
            except ValueError as error:
                raise InvalidCell(str(error)) from None
        if parser and written.startswith("date") and (text := _text(cell, written)):
            # A schema's format may describe other files, so a sheet can still have ISO 8601 text.
            try:
                return parser(text)
            except UnknownCentury as error:
                raise InvalidCell(str(error)) from None
            except ValueError:
                pass
        return value_for(cell, family)


def _text(cell: Any, kind: str) -> str | None:
    """Return what was typed into a cell. Excel stores a date such as 20260301 as a number."""
    if isinstance(cell.value, str) and not is_blank(cell):
        return str(cell_value(cell))
    return str(cell.value) if type(cell.value) is int and kind.startswith("date") else None
