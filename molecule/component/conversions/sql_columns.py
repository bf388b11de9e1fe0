"""Convert documents to the columns of an SQL table.

Invariant: no digit is lost. A value that does not fit its declared type is a data error.
"""

import base64
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final

from molecule.component.conversions.exact_numbers import decimal_of
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error, format_value
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig
from molecule.model.types import time_zones, type_names
from molecule.model.types.conversions import cell_converter
from molecule.model.types.field_types import Family, FieldType, parse
from molecule.model.types.inference import InferenceTable, Values, infer
from molecule.model.types.long_fractions import shortened

DUCKDB_NAMES: Final = re.compile(
    r"BOOLEAN|INTEGER|BIGINT|HUGEINT|DOUBLE|VARCHAR|DATE|TIME|TIMESTAMP|TIMESTAMPTZ|UUID|JSON"
    r"|DECIMAL\([0-9]{1,2}(?:, ?(?P<places>[0-9]{1,2}))?\)"
)
"""The type names that DuckDB converts to by its own, more lenient rules."""
_INTEGER_TYPES: Final = ("INTEGER", "BIGINT", "HUGEINT")
_DATE_TYPES: Final = ("DATE", "TIMESTAMP", "TIMESTAMPTZ")
_SHORT_YEAR: Final = re.compile(r"\s*-?[0-9]{1,3}(?![0-9])")
"""DuckDB takes the first number of a date as its year, so `01/03/26` would be in the year 1."""
_INFERRED: Final[InferenceTable[str]] = (
    ("VARCHAR", Values.TEXT),
    ("BOOLEAN", Values.BOOLEAN),
    ("BIGINT", Values.INT63),
    ("HUGEINT", Values.INT128),
    ("DOUBLE", Values.SAFE_INTEGER | Values.FLOAT),
    ("BLOB", Values.BYTES),
    ("VARCHAR", Values.SCALAR & ~Values.UNBOUNDED_INTEGER),
    ("JSON", Values.ANY),
)
_BY_FAMILY: Final = {
    Family.UNKNOWN: "VARCHAR",
    Family.TEXT: "VARCHAR",
    Family.DECIMAL: "DECIMAL",
    Family.FLOAT: "DOUBLE",
    Family.BINARY: "BLOB",
    Family.JSON: "JSON",
}
"""The families whose own name is not DuckDB's."""
_SMALL_INTEGERS: Final = {
    **dict.fromkeys(("smallint", "int2"), "SMALLINT"),
    **dict.fromkeys(("integer", "int", "int4"), "INTEGER"),
}
_INTEGER_BITS: Final = {"SMALLINT": 16, "INTEGER": 32, "BIGINT": 64}
_DECIMAL_DIGITS_MAX: Final = 38
_SECOND_DIGITS: Final = 6


@dataclass(frozen=True, slots=True)
class Column:
    """A table column: its SQL type, the type its cells are passed as, and their converter."""

    name: str
    kind: str
    input_type: str
    convert: Callable[[Any], Any] | None = None

    def cells(self, rows: Iterable[Mapping[str, Any]]) -> list[Any]:
        """Return this column's values from `rows`, converted for the database."""
        return self.converted([row.get(self.name) for row in rows])

    def converted(self, values: list[Any]) -> list[Any]:
        """Return the values converted for the database."""
        if self.convert is None:
            return values
        return [None if value is None else self.convert(value) for value in values]


def read_types(names: Mapping[str, str], setting: str) -> dict[str, str]:
    """Return the type of each column, given its type name. Raises `InvalidConfig`."""
    types = {}
    for column, name in names.items():
        types[column] = name if DUCKDB_NAMES.fullmatch(name) else type_names.declared_type(name)
        if not types[column]:
            raise InvalidConfig(f"{setting}.{column}: {type_names.unknown_type(name)}")
    return types


def with_scales(types: Mapping[str, str], batches: Callable[[], Iterable[Rows]]) -> dict[str, str]:
    """Give each decimal without a size the places that its values need, as far as they fit."""
    digits = {
        name: (1, 0)
        for name, kind in types.items()
        if parse(kind) == FieldType(Family.DECIMAL) and not DUCKDB_NAMES.fullmatch(kind)
    }
    for rows in batches() if digits else ():
        fields = rows.fields() or {"value": rows.as_column()}
        for name in digits.keys() & fields.keys():
            for number in filter(None, map(decimal_of, fields[name].values)):
                whole, _, fraction = format(number, "f").lstrip("-").partition(".")
                before, after = len(whole), len(fraction.rstrip("0"))
                if before + after <= _DECIMAL_DIGITS_MAX:
                    digits[name] = max(digits[name][0], before), max(digits[name][1], after)
    return dict(types) | {
        name: f"numeric({_DECIMAL_DIGITS_MAX},{min(after, _DECIMAL_DIGITS_MAX - before)})"
        for name, (before, after) in digits.items()
    }


def columns_of_types(kinds: Mapping[str, Values], declared: Mapping[str, str]) -> list[Column]:
    """Return the declared columns, then one for each other field and the types of its values."""
    columns = [_declared_column(name, kind) for name, kind in declared.items()]
    return columns + [_inferred_column(name, seen) for name, seen in kinds.items()]


def table(
    name: str, columns: Sequence[Column], rows: Sequence[Mapping[str, Any]]
) -> dict[str, Any]:
    """Return a table in the form that the SQL subprocess expects."""
    return {
        "name": name,
        "columns": [[column.name, column.kind, column.input_type] for column in columns],
        "cells": [column.cells(rows) for column in columns],
    }


def text_columns(names: Iterable[str]) -> list[Column]:
    """Return a VARCHAR column for each name."""
    return [Column(name, "VARCHAR", "VARCHAR") for name in names]


def _inferred_column(name: str, seen: Values) -> Column:
    kind = infer(seen, _INFERRED)
    if kind == "HUGEINT":
        return Column(name, kind, "VARCHAR", str)
    if kind in {"JSON", "VARCHAR"}:
        return _text_column(name, kind)
    return Column(name, kind, kind)


def _declared_column(name: str, kind: str) -> Column:
    match = DUCKDB_NAMES.fullmatch(kind)
    if match is None:
        return _exact_column(name, kind)
    if kind in _INTEGER_TYPES or kind.startswith("DECIMAL"):
        places = int(match["places"] or 0)
        return Column(name, kind, "VARCHAR", _number_converter(name, kind, places))
    if kind in _DATE_TYPES:
        convert = _date_converter(name, kind)
        return Column(name, kind, "VARCHAR", convert)
    return _text_column(name, kind)


def _exact_column(name: str, declared: str) -> Column:
    """Return a column that converts like a schema, and refuses what the database would cut."""
    family, size, scale = parse(declared)
    kind = _SMALL_INTEGERS.get(declared) or _BY_FAMILY.get(family, family.upper())
    is_time, bits = family.startswith("time"), _INTEGER_BITS.get(kind)
    places = max(size or 0, _SECOND_DIGITS)
    if family is Family.DECIMAL:
        kind += f"({size},{scale})"
    elif size and (family is Family.TEXT or (is_time and places > _SECOND_DIGITS)):
        kind += f"({size})"
    to_type, too_fine = cell_converter(declared), re.compile(rf"\.[0-9]{{{places}}}0*[1-9]")

    def to_cell(value: Any) -> Any:
        if bits and not -(2 ** (bits - 1)) <= int(value) < 2 ** (bits - 1):
            raise ValueError(f"a whole number of at most {bits} bits")
        if is_time and too_fine.search(value):
            raise ValueError(f"seconds with at most {places} decimal places")
        if family is Family.DECIMAL:
            return format(Decimal(str(value)), "f")
        if family is Family.BINARY:
            return base64.b64decode(value)
        return json_text(value) if family is Family.JSON else str(value)

    def convert(value: Any) -> Any:
        try:
            return None if (typed := to_type(value)) is None else to_cell(typed)
        except ValueError as error:
            message = f"columns.{name}: expected {error}, got {format_value(value)}"
            raise data_error(message, field=f"columns.{name}") from None

    return Column(name, kind, "BLOB" if family is Family.BINARY else "VARCHAR", convert)


def _text_column(name: str, kind: str) -> Column:
    if kind == "JSON":
        return Column(name, kind, "VARCHAR", json_text)
    return Column(name, kind, "VARCHAR", _text)


def _number_converter(name: str, kind: str, places: int) -> Callable[[Any], str]:
    """Return a converter that rejects numbers which the database would silently round."""

    def convert(value: Any) -> str:
        number = decimal_of(shortened(value, places))
        if number is None or not _fits_decimal_places(number, places):
            where = f"columns.{name}"
            raise data_error(f"{where}: {format_value(value)} is not a valid {kind}", field=where)
        return format(number, "f")

    return convert


def _date_converter(name: str, kind: str) -> Callable[[Any], str]:
    """Return a converter that rejects dates which lack a four-digit year or a needed zone."""

    def convert(value: Any) -> str:
        text = _text(value)
        if _SHORT_YEAR.match(text):
            where = f"columns.{name}"
            raise data_error(
                f"{where}: {format_value(value)} is not a valid {kind}; the date must have the "
                "form YYYY-MM-DD",
                field=where,
            )
        if kind == "TIMESTAMPTZ" and time_zones.lacks_zone(text):
            raise data_error(
                f"columns.{name}: {format_value(value)} has no time zone; name its zone in a map, "
                f'as in `{name}: $instant({name}, "Europe/Berlin")`',
                field=f"columns.{name}",
            )
        return text

    return convert


def _fits_decimal_places(number: Decimal, places: int) -> bool:
    _, _, fraction = format(number, "f").partition(".")
    return len(fraction.rstrip("0")) <= places


def _text(value: Any) -> str:
    return value if isinstance(value, str) else json_text(value).strip('"')


def json_text(value: Any) -> str:
    """Return a value as JSON, with bytes as base64 strings."""
    return lossless_json.dumps_outgoing(value).decode()
