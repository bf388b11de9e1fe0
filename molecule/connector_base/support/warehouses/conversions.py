"""The changes that a write may make to values which their columns cannot hold exactly.

Invariant: a key is never changed, because two keys could become one.
"""

import decimal
import re
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any, Final
from zoneinfo import ZoneInfo

from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.connector_base.support.warehouses.target import match_column
from molecule.data.rows.columns import Column, Kind
from molecule.model.types import field_types, time_zones
from molecule.model.types.field_types import CALCULATED, Family
from molecule.model.types.long_fractions import PLACES_KEPT, as_float, is_long_fraction, shortened

ROUNDED_SCALE_MIN: Final = 9
"""A column with fewer decimal places would lose too much, so it refuses what it cannot hold."""
ZERO_DATE: Final = re.compile(r"0000-00-00([T ]00:00:00(\.0+)?(Z|\+00:00)?)?")
CONVERSION_FIELDS: Final = {
    "zero_dates": Field.choice(
        "How to treat MySQL's date `0000-00-00` if its column cannot hold it: `set_null`, or "
        "`fail` the row.",
        ("set_null", "fail"),
        default="set_null",
    ),
    "unbounded_decimals": Field.choice(
        "How to store a decimal type that the target lacks, such as a plain `numeric`: `round` "
        "excess decimal places, `fail` their rows, or create a `text` column that holds any value.",
        ("round", "fail", "text"),
        default="round",
    ),
    "time_zone": Field.text(
        "IANA time zone of the times without an offset that go to a column with a zone. Without "
        "it, their rows fail.",
        required=False,
    ).added_in("0.9.0"),
}
_BOUNDED_DIGITS_MAX: Final = 38
_ROUNDING: Final = decimal.Context(prec=200, rounding=decimal.ROUND_HALF_UP)


@dataclass(frozen=True, slots=True)
class Conversions:
    """The conversions that a step declares. `key` is the step's own."""

    zero_dates: str = "fail"
    unbounded_decimals: str = "fail"
    key: tuple[str, ...] = ()
    zone: ZoneInfo | None = None

    @classmethod
    def of(cls, config: Config) -> Conversions:
        """Read the fields of a write."""
        return cls(
            config.text("zero_dates"),
            config.text("unbounded_decimals"),
            config.texts("key"),
            time_zones.read_zone(config.optional_text("time_zone")),
        )

    def for_column(self, name: str, key: Collection[str]) -> Conversions:
        """Return the conversions of one column of a table with this key."""
        if match_column(name, (*self.key, *key)) is None:
            return self
        decimals = "text" if self.unbounded_decimals == "text" else "fail"
        return Conversions(unbounded_decimals=decimals, zone=self.zone)

    def fitted(self, column: Column, type_: Any, *, is_key: bool) -> Column:
        """Return the same values in the form that an Arrow type takes, which is not reported.

        A local time gets its offset, and a long fraction drops the digits that it may always lose.
        """
        from molecule.data.rows.arrow_arrays import pa

        if pa.types.is_timestamp(type_) and type_.tz and self.zone is not None:
            values = [_with_offset(value, self.zone) for value in column.values]
        elif is_key or column.kind is not Kind.ANY or not any(map(is_long_fraction, column.values)):
            return column
        elif pa.types.is_floating(type_):
            values = [as_float(one) for one in column.values]
        elif pa.types.is_decimal(type_):
            typed = zip(column.values, column.value_types(), strict=True)
            values = [shortened(value, type_.scale, own) for value, own in typed]
        else:
            return column
        return Column.of_typed(values, column.value_types())

    def clears_zero_dates(self, type_: Any) -> bool:
        """Return whether zero dates become null in a column of this Arrow type."""
        from molecule.data.rows.arrow_arrays import pa

        has_dates = pa.types.is_date(type_) or pa.types.is_timestamp(type_)
        return self.zero_dates == "set_null" and bool(has_dates)

    def rounds(self, declared: str, type_: Any) -> bool:
        """Return whether values of the declared type are rounded to this Arrow type's scale."""
        from molecule.data.rows.arrow_arrays import pa

        is_fine = pa.types.is_decimal(type_) and type_.scale >= ROUNDED_SCALE_MIN
        return self.unbounded_decimals == "round" and bool(is_fine) and _is_unbounded(declared)

    def replacements(self, column: Column, declared: str, type_: Any) -> dict[int, str | None]:
        """Return the new values by position. `declared` is the type of values that have none."""
        if self.clears_zero_dates(type_) and b"0000-00-00" in column.characters:
            values = enumerate(column.values)
            return {at: None for at, one in values if type(one) is str and ZERO_DATE.fullmatch(one)}
        own_types = set(column.mixed or [column.declared])
        rounded_types = {one for one in own_types if self.rounds(one or declared, type_)}
        rounds_floats = (
            column.kind is Kind.ANY
            and not declared
            and self.rounds(CALCULATED, type_)
            and type_.scale >= PLACES_KEPT
        )
        if not (rounded_types or rounds_floats) or not _may_exceed(column, type_.scale):
            return {}
        unit = decimal.Decimal((0, (1,), -type_.scale))
        typed = enumerate(zip(column.values, column.value_types(), strict=True))
        return {
            at: rounded
            for at, (value, own) in typed
            if (own in rounded_types or (rounds_floats and not own and _is_usual_float(value)))
            and (rounded := _rounded(value, unit))
        }


EXACT: Final = Conversions()


def _with_offset(value: Any, zone: ZoneInfo) -> Any:
    """Leave a time that does not exist as it is, so that its row fails."""
    try:
        return (isinstance(value, str) and time_zones.with_offset(value, zone)) or value
    except ValueError:
        return value


def _is_usual_float(value: Any) -> bool:
    """Return whether rounding to 18 places leaves at least nine digits of a float."""
    return isinstance(value, float) and abs(value) >= 10 ** (ROUNDED_SCALE_MIN - PLACES_KEPT - 1)


def _is_unbounded(declared: str) -> bool:
    if declared == CALCULATED:
        return True
    family, digits, _ = field_types.parse(declared)
    return family is Family.DECIMAL and (digits is None or digits > _BOUNDED_DIGITS_MAX)


def _may_exceed(column: Column, scale: int) -> bool:
    """Return False if it is quick to see that no value has more decimal places."""
    from molecule.data.rows.arrow_arrays import pc

    if not column.is_arrow or column.kind is not Kind.TEXT:
        return column.kind is not Kind.INTEGER
    return bool(pc.match_substring_regex(column.array, rf"\.\d{{{scale + 1}}}|[eE]").true_count)


def _rounded(value: Any, unit: decimal.Decimal) -> str | None:
    """Return the rounded number, or None if the value needs no rounding or is not a number."""
    try:
        number = decimal.Decimal(str(value))
        rounded = _ROUNDING.quantize(number, unit)
    except decimal.InvalidOperation:
        return None
    return f"{rounded:f}" if number.is_finite() and rounded != number else None
