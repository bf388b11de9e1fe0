"""Convert values to column types, for databases that would round or misread them.

Each value gets its column's type here, so the database performs no lossy conversion.
"""

import datetime as dt
import decimal
import re
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from typing import Any, Final

import orjson

from molecule.connector_base.sql.encoded_bytes import restore_bytes
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.dialects.base import check_storable
from molecule.connectors.sql.dialects.date_forms import Temporal
from molecule.connectors.sql.dialects.error_causes import with_nulls_hint
from molecule.expression.expression import data_error
from molecule.model.codec import lossless_json
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types.exact_number import ExactNumber, unspelled
from molecule.model.types.long_fractions import as_float, is_long_result, shortened

INT64: Final = range(-(2**63), 2**63)
_NONE: Final[AbstractSet[str]] = frozenset()
_MODIFIERS: Final = re.compile(r"\((-?\d+)(?:, ?(-?\d+))?\)")
_FRACTION: Final = re.compile(r":\d\d[.,](\d+)")
_EXPONENT_MAX: Final = 2_000
"""No column has more digits. The limit keeps `1e999999999` from being expanded."""
_PLACES_MAX: Final = 30
"""Every database takes a decimal parameter with so many places."""
_EXCERPT_LENGTH: Final = 40


@dataclass(frozen=True, slots=True)
class ColumnTypes:
    """A database's lower-case type names, by category. All other types hold strings."""

    integers: AbstractSet[str]
    decimals: AbstractSet[str]
    floats: AbstractSet[str]
    timestamps: AbstractSet[str]
    """Timestamp types without a time zone, which receive UTC."""
    zoned_timestamps: AbstractSet[str]
    binaries: AbstractSet[str]
    dates: AbstractSet[str] = _NONE
    booleans: AbstractSet[str] = _NONE
    json_types: AbstractSet[str] = _NONE
    long_texts: AbstractSet[str] = _NONE
    """Types without a length, which store an object or a list as JSON."""

    def numbers(self) -> AbstractSet[str]:
        """Return all numeric types."""
        return self.integers | self.decimals | self.floats


def column_value(name: str, value: Any, declared: str, kinds: ColumnTypes) -> Any:
    """Convert a value for the lower-case column type `declared`.

    Raises a data error that names the field.
    """
    kind = _MODIFIERS.sub("", declared)
    is_structured = declared in kinds.long_texts and isinstance(value, dict | list)
    if is_structured or (kind in kinds.json_types and value is not None):
        return json_text(name, value)
    value = check_storable(name, restore_bytes(value) if kind in kinds.binaries else value)
    if value is None or isinstance(value, bytes):
        return value
    if kind in kinds.booleans and isinstance(value, bool):
        return value
    if kind in kinds.numbers():
        return to_number(
            name, value, declared, whole=kind in kinds.integers, exact=kind in kinds.decimals
        )
    if isinstance(value, bool):
        return "true" if value else "false"
    if kind == "time":
        time_rules.check_date(name, str(value), Temporal.TIME)
    if kind in kinds.dates:
        time_rules.check_date(name, str(value), Temporal.DATE)
        return _parse_timestamp(name, value, declared, in_utc=False).date()
    if kind in kinds.timestamps or kind in kinds.zoned_timestamps:
        time_rules.check_date(name, str(value), Temporal.TIMESTAMP)
        text = _timestamp_text(name, value, declared)
        if kind in kinds.zoned_timestamps or kind.endswith("local time zone"):
            text = _timestamp_text(name, time_rules.with_zone(name, str(value).strip()), declared)
        return f"{text}+00:00" if kind in kinds.zoned_timestamps else text
    return str(value)


def statement_values(values: Mapping[str, Any], *, exact_fractions: bool) -> dict[str, Any]:
    """Convert the parameters of a statement, for a database that does not report their types.

    With `exact_fractions`, 0.1 is sent as a decimal, because `amount + 0.1` with a float would
    round the amount. Queries do without it, because it would turn computed numbers into strings.
    """
    converted = {}
    for name, given in values.items():
        value = given
        if is_long_result(given):
            value = shortened(given, _PLACES_MAX) if exact_fractions else as_float(given)
        if isinstance(value, dict | list):
            raise data_error(
                f"{name}: only PostgreSQL accepts a list or an object as a parameter; pass "
                "JSON text with $serialize(...) and use the database's JSON functions",
                field=name,
            )
        is_exact = (
            isinstance(value, ExactNumber)
            or (isinstance(value, int) and value not in INT64)
            or (exact_fractions and isinstance(value, float) and "e" not in repr(value))
        )
        # Drivers reject subclasses.
        plain = str(value) if isinstance(value, str) else unspelled(value)
        converted[name] = to_decimal(name, value, "decimal") if is_exact else plain
    return converted


def json_text(name: str, value: Any) -> str:
    """Return the text for a JSON column. A string that holds JSON is that text already."""
    if type(value) is str:
        try:
            orjson.loads(value)
        except orjson.JSONDecodeError:
            pass
        else:
            return value
    try:
        return lossless_json.dumps(value).decode()
    except TypeError:
        message = f"{name}: bytes cannot be stored as JSON; convert them to a string first"
        raise data_error(message, field=name) from None


def modifiers(declared: str) -> tuple[int | None, int | None]:
    """Return the numbers in a type's brackets: a length or precision, and a scale."""
    match = _MODIFIERS.search(declared)
    if match is None:
        return None, None
    return int(match[1]), None if match[2] is None else int(match[2])


def to_number(
    name: str, value: Any, declared: str, *, whole: bool, exact: bool
) -> int | float | decimal.Decimal:
    """Convert a value for a numeric column; raise a data error if it does not fit."""
    if isinstance(value, bool):
        return int(value)
    if whole:
        return to_integer(name, value, declared)
    number = to_decimal(name, value, declared)
    return number if exact else float(number)


def to_decimal(name: str, value: Any, declared: str) -> decimal.Decimal:
    """Parse a finite number exactly, or raise a data error."""
    try:
        number = decimal.Decimal(str(value).strip())
    except decimal.InvalidOperation:
        number = decimal.Decimal("NaN")
    if not number.is_finite():
        raise mismatch(name, f"{excerpt(value)!r} is not a number", declared)
    if abs(number.adjusted()) > _EXPONENT_MAX:
        raise mismatch(
            name, f"{excerpt(value)} is out of range", declared, cause=FailureCause.OUT_OF_RANGE
        )
    return number


def to_integer(name: str, value: Any, declared: str) -> int:
    """Parse a number without a fraction, or raise a data error."""
    number = to_decimal(name, value, declared)
    if number != number.to_integral_value():
        fix = "; round it with $round, or use a decimal column"
        raise mismatch(name, f"{excerpt(value)} is not an integer", declared, fix)
    return int(number)


def mismatch(
    name: str,
    problem: str,
    declared: str,
    fix: str = "",
    *,
    cause: FailureCause = FailureCause.WRONG_TYPE,
) -> Exception:
    """Return the data error for a value that does not fit its type."""
    return data_error(
        with_nulls_hint(f"{name}: {problem}, but the column type is {declared}{fix}", cause),
        field=name,
        column=name,
        cause=cause,
    )


def excerpt(value: Any) -> str:
    """Return the start of a value, for a message."""
    return str(value)[:_EXCERPT_LENGTH]


def shortest_utc(value: str) -> str:
    """Return a time in UTC without a zone or trailing zeros, which coarser types would refuse."""
    return _timestamp_text("cursor", value, "timestamp").rstrip("0").removesuffix(".")


def _timestamp_text(name: str, value: Any, declared: str) -> str:
    """Return a timestamp in UTC, with as many fractional digits as the column has.

    The result is a string, because Python's timestamps end at microseconds and Oracle's driver
    sends them in whole seconds.
    """
    seconds = _parse_timestamp(name, value, declared).replace(tzinfo=None, microsecond=0)
    match = _FRACTION.search(str(value))
    digits = modifiers(declared)[0]
    fraction = match[1][: 9 if digits is None else digits] if match else ""
    return f"{seconds.isoformat()}.{fraction or 0}"


def _parse_timestamp(name: str, value: Any, declared: str, *, in_utc: bool = True) -> dt.datetime:
    """Parse an ISO timestamp or date."""
    try:
        timestamp = dt.datetime.fromisoformat(str(value).strip())
        return timestamp.astimezone(dt.UTC) if in_utc and timestamp.tzinfo else timestamp
    except ValueError, OverflowError:
        raise mismatch(
            name,
            f"{excerpt(value)!r} is not a timestamp or date",
            declared,
            "; convert it to ISO 8601 with `$parse_date`",
            cause=FailureCause.BAD_DATE,
        ) from None
