"""Convert documents to the columns of an SQL table.

Invariant: no digit is lost. A value that does not fit its declared type is a data error.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Any, Final

from molecule.component.exact_numbers import decimal_of
from molecule.data.codec import lossless_json
from molecule.data.types.exact_number import ExactNumber
from molecule.expression.expression import data_error, format_value

TYPES: Final = re.compile(
    r"BOOLEAN|INTEGER|BIGINT|HUGEINT|DOUBLE|VARCHAR|DATE|TIME|TIMESTAMP|TIMESTAMPTZ|UUID|JSON"
    r"|DECIMAL\([0-9]{1,2}(?:, ?(?P<places>[0-9]{1,2}))?\)"
)
"""The column types that a process designer may declare."""
_INTEGER_TYPES: Final = ("INTEGER", "BIGINT", "HUGEINT")
_DATE_TYPES: Final = ("DATE", "TIMESTAMP", "TIMESTAMPTZ")
_SHORT_YEAR: Final = re.compile(r"\s*-?[0-9]{1,3}(?![0-9])")
"""DuckDB takes the first number of a date as its year, so `01/03/26` would be in the year 1."""
_EXACT_MAX: Final = 2**53 - 1
_BIGINT_MAX: Final = 2**63 - 1
_HUGEINT_DIGITS_MAX: Final = 38
_PLAIN_CLASSES: Final = {type(None): "", bool: "BOOLEAN", float: "DOUBLE", str: "VARCHAR"}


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


def types_of(values: Sequence[Any]) -> set[str]:
    """Return the types of the values, for `columns_of_types`."""
    classes = set(map(type, values))
    if classes <= _PLAIN_CLASSES.keys():
        return {_PLAIN_CLASSES[one] for one in classes}
    return set(map(_kind, values))


def columns_of_types(kinds: Mapping[str, set[str]], declared: Mapping[str, str]) -> list[Column]:
    """Return the declared columns, then one for each other field and the types of its values."""
    columns = [_declared_column(name, kind) for name, kind in declared.items()]
    return columns + [_inferred_column(name, seen - {""}) for name, seen in kinds.items()]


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


def _kind(value: Any) -> str:
    match value:
        case None:
            return ""
        case bool():
            return "BOOLEAN"
        case int():
            if abs(value) <= _EXACT_MAX:
                return "BIGINT"
            return "BIGINT beyond fractions" if abs(value) <= _BIGINT_MAX else "HUGEINT"
        case ExactNumber() if value.is_integer:
            return "HUGEINT" if len(value.lstrip("-")) <= _HUGEINT_DIGITS_MAX else "JSON"
        case float():
            return "DOUBLE"
        case str():
            return "VARCHAR"
        case bytes():
            return "BLOB"
        case _:
            return "JSON"


def _inferred_column(name: str, seen: set[str]) -> Column:
    if seen and seen <= {"BIGINT", "BIGINT beyond fractions", "HUGEINT"}:
        kind = "HUGEINT" if "HUGEINT" in seen else "BIGINT"
    elif seen == {"BIGINT", "DOUBLE"}:
        kind = "DOUBLE"
    elif len(seen) == 1:
        (kind,) = seen
    else:
        kind = "JSON" if "JSON" in seen else "VARCHAR"
    if kind == "HUGEINT":
        return Column(name, kind, "VARCHAR", str)
    if kind in {"JSON", "VARCHAR"}:
        return _text_column(name, kind)
    return Column(name, kind, kind)


def _declared_column(name: str, kind: str) -> Column:
    match = TYPES.fullmatch(kind)
    if kind in _INTEGER_TYPES or kind.startswith("DECIMAL"):
        places = int(match["places"] or 0) if match else 0
        return Column(name, kind, "VARCHAR", _number_converter(name, kind, places))
    if kind in _DATE_TYPES:
        convert = _date_converter(name, kind)
        return Column(name, kind, "VARCHAR", convert)
    return _text_column(name, kind)


def _text_column(name: str, kind: str) -> Column:
    if kind == "JSON":
        return Column(name, kind, "VARCHAR", json_text)
    return Column(name, kind, "VARCHAR", _text)


def _number_converter(name: str, kind: str, places: int) -> Callable[[Any], str]:
    """Return a converter that rejects numbers which the database would silently round."""

    def convert(value: Any) -> str:
        number = decimal_of(value)
        if number is None or not _fits_decimal_places(number, places):
            where = f"columns.{name}"
            raise data_error(f"{where}: {format_value(value)} is not a valid {kind}", field=where)
        return format(number, "f")

    return convert


def _date_converter(name: str, kind: str) -> Callable[[Any], str]:
    """Return a converter that rejects dates which do not start with a four-digit year."""

    def convert(value: Any) -> str:
        text = _text(value)
        if _SHORT_YEAR.match(text):
            where = f"columns.{name}"
            raise data_error(
                f"{where}: {format_value(value)} is not a valid {kind}; the date must have the "
                "form YYYY-MM-DD",
                field=where,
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
