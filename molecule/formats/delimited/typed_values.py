"""Convert between a table's text and the values that `layout.kinds` and `layout.nulls` declare."""

import re
from collections.abc import Mapping
from datetime import date, datetime
from decimal import Decimal
from typing import Any, Final

from molecule.data.rows.columns import Column
from molecule.formats.column_kinds import (
    CELL_KINDS,
    cell_kind,
    converted,
    recorded_type,
)
from molecule.formats.decimal_strings import number_text
from molecule.formats.delimited.date_formats import UnknownCentury
from molecule.formats.delimited.table_layout import TableLayout
from molecule.formats.schemas.columns import ColumnConformer
from molecule.model.types.exact_number import exact_fraction, exact_integer
from molecule.model.types.field_types import Family, parse
from molecule.model.types.shapes import scalar

_BOOLEANS: Final[Mapping[str, bool]] = {
    **dict.fromkeys(("true", "yes", "y", "t", "1"), True),
    **dict.fromkeys(("false", "no", "n", "f", "0"), False),
}
_GROUP_MARKS: Final[Mapping[str, str]] = {" ": " \u00a0\u202f", "'": "'\u2019"}
"""Spreadsheets write these thousands separators in typographic variants."""
_ISO_8601: Final[Mapping[str, re.Pattern[str]]] = {
    "date": re.compile(r"\d{4}-\d\d-\d\d", re.ASCII),
    "date_time": re.compile(
        r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d{1,6}0*)?)?(?:Z|[+-]\d\d(?::?\d\d)?)?)?",
        re.ASCII,
    ),
}
_HAS_ZONE: Final = re.compile(r"T.*[-+]")
_PLAIN_NUMBER: Final = re.compile(r"[+-]?[0-9]+(?:\.[0-9]+)?")
_NUMBER_LENGTH_MAX: Final = 100
_PREVIEW_LENGTH: Final = 40


class FieldTypes:
    """The conversions of one layout. Its methods raise `ValueError` with a message for users."""

    def __init__(self, layout: TableLayout) -> None:
        self._layout = layout
        self._nulls = frozenset(layout.nulls)
        marks = _GROUP_MARKS.get(layout.thousands, layout.thousands)
        grouped = rf"[1-9][0-9]{{0,2}}(?:[{marks}][0-9]{{3}})+|" if marks else ""
        point = re.escape(layout.decimal)
        self._number = re.compile(
            rf"[+-]?(?:(?:{grouped}[0-9]+)(?:{point}[0-9]+)?|{point}[0-9]+)"
            r"(?:[eE][+-]?[0-9]{1,2})?"
        )
        self._to_plain = str.maketrans(layout.decimal, ".", marks)

    def parse(self, text: str, kind: str | None) -> Any:
        """Return the value of a field in a column of `kind`, which is None if undeclared."""
        if kind is None or kind in CELL_KINDS:
            return self._parse_cell(text, kind)
        cell = cell_kind(kind)
        if cell in ("number", "boolean", *self._layout.date_formats):
            return converted(self._parse_cell(text, cell), kind)
        if parse(kind).family is Family.TEXT:
            return converted(text, kind)
        return converted(self._parse_cell(text.strip(), None) or None, kind)

    def parse_column(self, texts: Column, kind: str) -> Column:
        """Parse a column of fields, all at once if they have the usual form of their kind."""
        if (conformer := self._conformer(kind)) and (usual := conformer.in_usual_form(texts)):
            return usual
        parsed = {text: self.parse(text, kind) for text in set(texts.values)}
        types = {text: declared_type(kind, value) for text, value in parsed.items()}
        return Column.of_typed(
            list(map(parsed.__getitem__, texts.values)), list(map(types.__getitem__, texts.values))
        )

    def _conformer(self, kind: str) -> ColumnConformer | None:
        """Return the conformer of numbers or dates that the layout gives no other meaning."""
        cell, layout = cell_kind(kind), self._layout
        is_local = cell == "number" and (layout.decimal != "." or layout.thousands == ".")
        if is_local or cell in ("text", "boolean", *layout.date_formats) or kind == "date_time":
            return None
        if any(map(str.isdigit, "".join(self._nulls))):
            return None
        shape = scalar(Family.DECIMAL if kind == "number" else kind)
        return ColumnConformer(shape, declared_type(kind, None), None, empty_is_null=True)

    def _parse_cell(self, text: str, kind: str | None) -> Any:
        if kind == "text":
            return text
        stripped = text.strip()
        if stripped in self._nulls:
            return None
        if kind is None:
            return text
        if not stripped:
            return None
        if kind == "number":
            return self._parse_number(stripped)
        if kind == "boolean":
            if stripped.lower() not in _BOOLEANS:
                raise ValueError(f"expected true, false, yes, no, 1 or 0, got {_preview(text)}")
            return _BOOLEANS[stripped.lower()]
        return self._parse_date(stripped, kind)

    def format(self, value: Any, kind: str | None) -> str:
        """Return the field for a value in a column of `kind`, which is None if undeclared."""
        if kind is None or kind in CELL_KINDS:
            return self._format_cell(value, kind)
        value, cell, (family, size, places) = converted(value, kind), cell_kind(kind), parse(kind)
        if cell == "number" and value is not None:
            value = number_text(value, None if size is None else places)
        has_rules = family is Family.TEXT or cell in (
            "number",
            "boolean",
            *self._layout.date_formats,
        )
        return self._format_cell(value, cell if has_rules else None)

    def _format_cell(self, value: Any, kind: str | None) -> str:
        if value is None:
            return self._layout.nulls[0] if self._nulls and kind != "text" else ""
        text = str(value)
        if isinstance(value, float) and "e" in text:
            text = format(Decimal(text), "f")  # Few receivers can parse exponents.
        if kind in {None, "text"} or not text:
            return text
        if kind == "number":
            if not _PLAIN_NUMBER.fullmatch(text):
                raise ValueError(f"expected a number, got {_preview(text)}")
            return text.replace(".", self._layout.decimal)
        if kind == "boolean":
            if not isinstance(value, bool):
                raise ValueError(f"expected true or false, got {_preview(text)}")
            return text.lower()
        return self._format_date(text, kind)

    def _parse_number(self, text: str) -> Any:
        number = text.replace("\u2212", "-")
        if len(number) > _NUMBER_LENGTH_MAX or not self._number.fullmatch(number):
            example = f"1{self._layout.thousands}234{self._layout.decimal}5"
            has_digits = any(character.isdigit() for character in text)
            fix = (
                "check layout.decimal and layout.thousands"
                if has_digits
                else "if it marks a missing value, add it to layout.nulls"
            )
            raise ValueError(f"expected a number such as {example}, got {_preview(text)}; {fix}")
        digits = format(Decimal(number.translate(self._to_plain)), "f")
        return exact_fraction(digits) if "." in digits else exact_integer(digits)

    def _parse_date(self, text: str, kind: str) -> str:
        pattern = self._layout.date_formats.get(kind)
        try:
            moment = pattern.parse(text) if pattern else _parse_iso(text, kind)
        except UnknownCentury:
            raise UnknownCentury(
                f"the year of {_preview(text)} has no century; add `first_year` beside "
                f"{kind}_format, as in `first_year: 1950` for the years 1950 to 2049"
            ) from None
        except ValueError:
            iso = "YYYY-MM-DD" if kind == "date" else "YYYY-MM-DDTHH:mm:ss"
            raise ValueError(
                f"expected an existing date in the format {pattern.pattern if pattern else iso}, "
                f"got {_preview(text)}; check layout.{kind}_format and layout.nulls"
            ) from None
        return date.isoformat(moment) if kind == "date" else moment.isoformat()

    def _format_date(self, text: str, kind: str) -> str:
        pattern = self._layout.date_formats.get(kind)
        try:
            moment = _parse_iso(text, kind)
            return pattern.format(moment) if pattern else text
        except ValueError:
            fit = f" that layout.{kind}_format can represent" if pattern else ""
            raise ValueError(f"expected an ISO 8601 {kind}{fit}, got {_preview(text)}") from None


def declared_type(kind: str, value: Any) -> str:
    """Return the SQL type of a parsed field, where its JSON value does not show it."""
    if kind not in CELL_KINDS:
        return recorded_type(kind)
    if kind == "date_time" and value is not None:
        return "timestamptz" if _HAS_ZONE.search(value) else "timestamp"
    return kind if kind == "date" else ""


def _parse_iso(text: str, kind: str) -> datetime:
    if not _ISO_8601[kind].fullmatch(text):
        raise ValueError(text)
    return datetime.fromisoformat(text)


def _preview(text: str) -> str:
    return repr(text if len(text) <= _PREVIEW_LENGTH else f"{text[:_PREVIEW_LENGTH]}...")
