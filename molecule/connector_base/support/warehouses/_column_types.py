"""Translate between SQL and Arrow types, and choose the type of a new column."""

import math
from collections import Counter
from dataclasses import dataclass, field
from decimal import Decimal, InvalidOperation
from typing import Any, Final

from molecule.connector_base.support.warehouses import _verbatim
from molecule.connector_base.support.warehouses.conversions import (
    EXACT,
    ROUNDED_SCALE_MIN,
    Conversions,
)
from molecule.connector_base.support.warehouses.target import SQL_TYPE, TypeTable
from molecule.data.rows.arrow_arrays import pa
from molecule.data.rows.columns import Column
from molecule.model.types import field_types
from molecule.model.types.field_types import CALCULATED, Family, FieldType
from molecule.model.types.inference import InferenceTable, Values, infer
from molecule.model.types.long_fractions import PLACES_KEPT, is_long_result

UNIT_DIGITS: Final = {"s": 0, "ms": 3, "us": 6, "ns": 9}
_USUAL_SCALE: Final = 18
_SCALES: Final = sorted(range(29), key=lambda scale: abs(scale - _USUAL_SCALE))
"""The scales for a decimal without one, by preference."""
_WHOLE_DIGITS: Final = 20
"""The digits before the point that a column of rounded decimals has at least."""
_DECIMAL128_DIGITS: Final = 38
_INT64_DIGITS: Final = 19
_PLAIN: Final = {
    Family.BOOLEAN: pa.bool_(),
    Family.INTEGER: pa.int64(),
    Family.FLOAT: pa.float64(),
    Family.BINARY: pa.binary(),
    Family.DATE: pa.date32(),
    Family.UUID: pa.uuid(),
}
_NAMES: Final = {
    name: sql
    for sql, names in {
        "text": ("string", "large_string", "string_view"),
        "bytea": ("binary", "large_binary", "binary_view", "fixed_size_binary"),
        "boolean": ("bool",),
        "smallint": ("int8", "uint8", "int16"),
        "integer": ("uint16", "int32"),
        "bigint": ("uint32", "int64"),
        "numeric(20,0)": ("uint64",),
        "real": ("float",),
        "double precision": ("double",),
        "date": ("date32", "date64"),
        "uuid": ("extension<arrow.uuid>",),
    }.items()
    for name in names
}
_INFERRED: Final[InferenceTable[Family]] = (
    (Family.TEXT, Values.TEXT),
    (Family.BOOLEAN, Values.BOOLEAN),
    (Family.INTEGER, Values.INT64),
    (Family.DECIMAL, Values.NUMBER),
    (Family.BINARY, Values.BYTES),
    (Family.TEXT, Values.SCALAR),
    (Family.JSON, Values.ANY),
)


def is_list(type_: Any) -> bool:
    return bool(pa.types.is_list(type_) or pa.types.is_large_list(type_))


def sql_type(column: Any) -> str:
    """Return the declared type of an Arrow field, or an empty string if it has no equivalent."""
    type_ = column.type
    if narrowed := (column.metadata or {}).get(SQL_TYPE):
        return str(narrowed.decode())
    if pa.types.is_decimal(type_):
        return f"numeric({type_.precision},{type_.scale})"
    if pa.types.is_timestamp(type_) or pa.types.is_time(type_):
        name = "time" if pa.types.is_time(type_) else "timestamptz" if type_.tz else "timestamp"
        return name if type_.unit == "us" else f"{name}({UNIT_DIGITS[type_.unit]})"
    if pa.types.is_struct(type_):
        return field_types.nest({one.name: sql_type(one) for one in type_ if sql_type(one)})
    if is_list(type_) and pa.types.is_struct(type_.value_type):
        return sql_type(type_.value_field)
    return _NAMES.get(str(type_).partition("[")[0], "")


def holds(existing: Any, wanted: Any) -> bool:
    """Return whether a column has the wanted type, as far as a platform preserves types."""
    if _verbatim.is_verbatim(wanted):
        return False
    has, needs = (field_types.parse(sql_type(one)) for one in (existing, wanted))
    if needs.family is Family.INTEGER:
        is_whole = has.family is Family.DECIMAL and not has.scale
        return existing.type == wanted.type or (is_whole and (has.size or 0) >= _INT64_DIGITS)
    if needs.family in (Family.DECIMAL, Family.FLOAT):
        return bool(existing.type == wanted.type)
    return has.family is needs.family and (has.size or 0) >= (needs.size or 0)


@dataclass(slots=True)
class TypeChoice:
    """Collects the evidence for the type of one new column."""

    types: TypeTable
    declared: set[str]
    """The declared types of the column's values, with an empty string if some have none."""
    conversions: Conversions = EXACT
    _seen: Values = Values.NONE
    _digits: Counter[tuple[int, int]] = field(default_factory=Counter)
    """The number of values by their digits before and after the point."""

    def _declared_type(self) -> FieldType:
        named = {"jsonb" if one[-1] in "]}" else one for one in self.declared if one}
        if (declared := field_types.widest(named)) == CALCULATED:
            return FieldType(Family.DECIMAL)
        parsed = field_types.parse(declared)
        if parsed.family is Family.DECIMAL and (parsed.size or 0) > self.types.decimal_digits_max:
            parsed = FieldType(Family.DECIMAL)
        is_lacking = parsed == FieldType(Family.DECIMAL) and not self.types.has_unbounded_decimals
        if is_lacking and self.conversions.unbounded_decimals == "text":
            return FieldType(Family.TEXT)
        return parsed

    @property
    def needs_values(self) -> bool:
        """Whether `observe` must see the column."""
        if self.types.converts_values:
            return False
        if self._declared_type() == FieldType(Family.DECIMAL):
            return not self.types.has_unbounded_decimals
        return self._declared_type() == FieldType(Family.UNKNOWN)

    def observe(self, column: Column) -> None:
        classes = column.classes
        self._seen |= classes
        if self._declared_type().family is Family.DECIMAL or classes in Values.NUMBER:
            self._digits.update(filter(None, map(_digits_of, _deciding(column, classes))))

    def field(self, name: str) -> Any | None:
        """Return the Arrow field, or None if there are only nulls of an unknown type."""
        family, size, scale = self._declared_type()
        if self.types.converts_values:
            declared = field_types.widest(self.declared - {""})
            is_unbounded = field_types.parse(declared) == FieldType(Family.DECIMAL)
            if is_unbounded and not self.types.has_unbounded_decimals:
                is_text = self.conversions.unbounded_decimals == "text"
                declared = "text" if is_text else _verbatim.WIDEST_DECIMAL
            return _verbatim.field(name, declared, self.types, is_integer=family is Family.INTEGER)
        if family is Family.UNKNOWN:
            if not self._seen and not any(self.declared):
                return None
            family = infer(self._seen, _INFERRED)
            if family is Family.DECIMAL and self._needs_float():
                family = Family.FLOAT
        if family in self.types.as_text:
            return pa.field(name, pa.string())
        is_fine = self.types.has_nanoseconds and (size or 0) > UNIT_DIGITS["us"]
        unit = "ns" if is_fine else "us"
        match family:
            case Family.JSON:
                return pa.field(name, pa.string(), metadata={SQL_TYPE: b"jsonb"})
            case Family.DECIMAL if size is None and self.types.has_unbounded_decimals:
                return pa.field(name, pa.string(), metadata={SQL_TYPE: b"numeric"})
            case Family.DECIMAL:
                if size is None:
                    size, scale = self.types.decimal_digits_max, self._best_scale()
                decimal = pa.decimal128 if size <= _DECIMAL128_DIGITS else pa.decimal256
                type_ = decimal(size, scale)
            case Family.TIME:
                type_ = pa.time64(unit)
            case Family.TIMESTAMP | Family.TIMESTAMP_WITH_ZONE:
                type_ = pa.timestamp(unit, None if family is Family.TIMESTAMP else "UTC")
            case _:
                type_ = _PLAIN.get(family, pa.string())
        return pa.field(name, type_)

    def _needs_float(self) -> bool:
        """Return whether the values are floats, of which some are beyond any usable decimal."""
        digits_max = self.types.decimal_digits_max
        return self._seen in Values.SAFE_INTEGER | Values.FLOAT and any(
            before > digits_max - _USUAL_SCALE or before < -ROUNDED_SCALE_MIN
            for before, _ in self._digits
        )

    def _best_scale(self) -> int:
        """Return the scale that holds the most values."""
        is_decimal = self._declared_type().family is Family.DECIMAL
        rounds = is_decimal and self.conversions.unbounded_decimals == "round"
        scale_max = max(self.types.decimal_digits_max - _WHOLE_DIGITS, 0)
        scales = range(min(scale_max, max(_SCALES)), -1, -1) if rounds else _SCALES

        def fitting(scale: int) -> int:
            room = self.types.decimal_digits_max - scale
            counts = self._digits.items()
            places = math.inf if rounds and scale >= ROUNDED_SCALE_MIN else scale
            return sum(n for (before, after), n in counts if before <= room and after <= places)

        has_fractions = Values.FLOAT in self._seen or any(after for _, after in self._digits)
        return max(scales, key=fitting) if has_fractions or any(self.declared) else 0


def _deciding(column: Column, classes: Values) -> list[Any]:
    """Return the values whose digits decide a decimal's scale."""
    if classes is Values.SAFE_INTEGER:
        return [max(filter(None, column.values), key=abs, default=0)]
    if Values.LONG_FRACTION not in classes:
        return column.values
    return [
        f"{Decimal(value):.{PLACES_KEPT}f}" if is_long_result(value, declared) else value
        for value, declared in zip(column.values, column.value_types(), strict=True)
    ]


def _digits_of(value: Any) -> tuple[int, int] | None:
    before, _, after = str(value).lstrip("-").partition(".")
    if (before + after).isdecimal():
        return len(before.lstrip("0")), len(after.rstrip("0"))
    try:
        number = Decimal("NaN" if value is None else str(value))
    except InvalidOperation:
        return None
    exponent = number.as_tuple().exponent
    return (number.adjusted() + 1, max(-exponent, 0)) if isinstance(exponent, int) else None
