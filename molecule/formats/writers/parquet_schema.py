"""Choose the type of each column of a Parquet file, after seeing all its values.

The layout decides first. Otherwise a column has its type at the source, widened if a value needs
it. Fractions and calculated numbers are decimals. If no such type holds all values exactly,
the type follows from their JSON types.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Final

from molecule.component.conversions import sql_columns
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.formats.layouts import ParquetLayout
from molecule.formats.writers import parquet_arrays
from molecule.formats.writers.parquet_arrays import (
    DECIMAL_DIGITS_MAX,
    DECIMAL_DIGITS_USUAL,
)
from molecule.model.types.field_types import CALCULATED, Family, have_form, parse, widest
from molecule.model.types.inference import Values
from molecule.model.types.long_fractions import PLACES_KEPT

_USUAL_DECIMAL: Final = f"DECIMAL({DECIMAL_DIGITS_USUAL},{PLACES_KEPT})"
_USUAL_TYPE: Final = parquet_arrays.arrow_type(_USUAL_DECIMAL)


def fields_of(rows: Rows) -> Mapping[str, Column]:
    """Return the rows by field. Raises `StepError` (data) unless all are objects."""
    if rows.columns is None and not all(isinstance(value, dict) for value in rows.values()):
        raise data_error("format parquet requires each document to be an object", field="format")
    return rows.fields()


def choose_columns(
    batches: Callable[[], Iterable[Rows]], layout: ParquetLayout
) -> list[sql_columns.Column]:
    """Return the layout's columns, and then the other fields in order of appearance."""
    kinds: dict[str, Values] = {}
    declared: dict[str, set[str]] = {}
    for rows in batches():
        for name, column in fields_of(rows).items():
            if name not in layout.columns:
                kinds[name] = kinds.get(name, Values.NONE) | column.classes
                declared.setdefault(name, set()).update(column.mixed or (column.declared,))
    types = {name: widest(one - {""}) for name, one in declared.items()}
    if layout.has_source_types:
        types |= {
            name: CALCULATED
            for name, kind in types.items()
            if not kind and _has_fractions(kinds[name])
        }
    else:
        # Values alone cannot tell bytes from base64 text, or a JSON null from a missing value.
        kept = (Family.BINARY, Family.JSON)
        types = {name: kind for name, kind in types.items() if parse(kind).family in kept}
    stated = sql_columns.with_scales(layout.columns, batches)
    exact = _source_types(batches, types)
    columns = [
        replace(column, kind=exact.get(column.name, column.kind.replace("HUGEINT", "DECIMAL(38)")))
        for column in sql_columns.columns_of_types(kinds, stated)
    ]
    _check_names([column.name for column in columns])
    return columns


def _has_fractions(seen: Values) -> bool:
    return seen in Values.NUMBER and bool(seen & (Values.FLOAT | Values.LONG_FRACTION))


def _check_names(names: list[str]) -> None:
    if not names:
        raise data_error(
            "format parquet requires at least one column; declare one in layout.columns"
        )
    seen: dict[str, str] = {}
    for name in names:
        if (other := seen.setdefault(name.lower(), name)) != name:
            raise data_error(
                f"format parquet: the column {name} already exists as {other}, and many programs "
                "ignore case; rename one of the fields",
                field="format",
            )


def _source_types(
    batches: Callable[[], Iterable[Rows]], declared: Mapping[str, str]
) -> dict[str, str]:
    """Return those of the declared types that hold all values, if necessary after widening."""
    fits = {
        name: _Fit(kind)
        for name, kind in declared.items()
        if kind == CALCULATED or parse(kind).family not in (Family.UNKNOWN, Family.TEXT)
    }
    for rows in batches() if fits else ():
        for name, column in rows.fields().items():
            if name in fits and not fits[name].add(column):
                del fits[name]
    return {name: fit.declared for name, fit in fits.items()}


class _Fit:
    """A column's type at its source, which widens as the values require."""

    def __init__(self, declared: str) -> None:
        self.declared = declared
        self._is_calculated = declared == CALCULATED
        # The files of later runs get the same type, unless a value needs more digits.
        self._source = parse(_USUAL_DECIMAL if self._is_calculated else declared)
        self._whole = self._fraction = 0

    def add(self, column: Column) -> bool:
        """Widen the type for these values; return False if no type of its family holds them."""
        family = self._source.family
        if family is Family.FLOAT:
            column = parquet_arrays.with_shorter_fractions(
                column, parquet_arrays.arrow_type(family)
            )
        if self._is_calculated:
            return self._add_decimals(column)
        if not column.declared and not have_form(family, column.values):
            return False
        if family is Family.DECIMAL:
            return self._add_decimals(column)
        for declared in (self.declared, widest({self.declared, family.value})):
            if parquet_arrays.exact_array(column, parquet_arrays.arrow_type(declared)) is not None:
                self.declared = declared
                return True
        return False

    def _add_decimals(self, column: Column) -> bool:
        column = parquet_arrays.with_shorter_fractions(column, _USUAL_TYPE)
        if (digits := parquet_arrays.decimal_digits(column)) is None:
            return False
        self._whole, self._fraction = max(self._whole, digits[0]), max(self._fraction, digits[1])
        scale = max(self._fraction, self._source.scale)
        sizes = (self._source.size or 0, DECIMAL_DIGITS_USUAL, DECIMAL_DIGITS_MAX)
        needed = max(self._whole + scale, 1)
        size = next((size for size in sizes if needed <= size <= DECIMAL_DIGITS_MAX), None)
        self.declared = f"DECIMAL({size},{scale})"
        return size is not None
