"""Convert between document values and the types of Oracle."""

import array
import datetime as dt
import decimal
import re
from typing import TYPE_CHECKING, Any, Final

from molecule.connectors.sql.dialects import value_conversion
from molecule.connectors.sql.dialects.document_values import iso_duration, to_document_value
from molecule.connectors.sql.dialects.value_conversion import ColumnTypes, excerpt, mismatch
from molecule.model.codec import lossless_json

if TYPE_CHECKING:
    from sqlalchemy import ColumnElement

TIMESTAMP_FORMAT: Final = 'YYYY-MM-DD"T"HH24:MI:SS'
_COLUMN_TYPES: Final = ColumnTypes(
    integers=frozenset({"integer"}),
    decimals=frozenset({"number", "float"}),
    floats=frozenset({"binary_float", "binary_double"}),
    # The session's zone is UTC.
    timestamps=frozenset({"date", "timestamp", "timestamp with local time zone"}),
    zoned_timestamps=frozenset({"timestamp with time zone"}),
    binaries=frozenset({"raw", "long raw", "blob"}),
    booleans=frozenset({"boolean"}),
    json_types=frozenset({"json", "vector"}),
    long_texts=frozenset({"clob", "nclob"}),
)
_NOT_FINITE: Final = ("NaN", "Infinity", "-Infinity")
_YEARS_AND_MONTHS: Final = re.compile(r"P(?:(-?\d{1,9})Y)?(?:(-?\d{1,9})M)?(?:T0S)?")
_DAYS_AND_TIME: Final = re.compile(
    r"P(?:(-?\d{1,8})D)?(?:T(?:(-?\d{1,9})H)?(?:(-?\d{1,9})M)?(?:(-?\d{1,9}(?:\.\d{1,6})?)S)?)?"
)


def is_binary_type(declared: str) -> bool:
    """Return whether a lower-case column type stores bytes."""
    return declared.partition("(")[0] in _COLUMN_TYPES.binaries


def column_value(name: str, value: Any, declared: str) -> Any:
    """Convert a value for a column type from `read_columns`, or raise a data error."""
    if declared in _COLUMN_TYPES.floats and value in _NOT_FINITE:
        return float(value)
    if declared.startswith("interval") and isinstance(value, str) and value.startswith("P"):
        return _interval(name, value, declared)
    converted = value_conversion.column_value(name, value, declared, _COLUMN_TYPES)
    if declared == "date" and isinstance(converted, str):
        return dt.datetime.fromisoformat(converted).replace(microsecond=0)
    return converted


def document_value(value: Any) -> Any:
    """Convert a value that `oracledb` returned. SQLAlchemy has already read its LOBs."""
    import oracledb

    match value:
        case oracledb.IntervalYM():
            return iso_duration(value.years * 12 + value.months, 0, 0)
        case oracledb.DbObject() if value.type.iscollection:
            return [document_value(item) for item in value.aslist()]
        case oracledb.DbObject():
            names = [attribute.name for attribute in value.type.attributes]
            return {name.lower(): document_value(getattr(value, name)) for name in names}
        case array.array():
            return to_document_value(value.tolist())
        case dict() | list():
            return _json_value(value)
    return to_document_value(value)


def watermark_text(column: "ColumnElement[Any]", declared: str) -> "ColumnElement[Any] | None":
    """Return an expression for all digits of a timestamp, in UTC. The driver would cut them."""
    from sqlalchemy import func, literal_column

    if not declared.startswith("timestamp"):
        return None
    instant = func.sys_extract_utc(column) if declared.endswith("zone") else column
    return func.to_char(instant, literal_column(f"'{TIMESTAMP_FORMAT}.FF9'"))


def _json_value(value: Any) -> Any:
    """Convert the content of a JSON column, whose numbers the driver returns as decimals."""
    if isinstance(value, dict):
        return {name: _json_value(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_json_value(item) for item in value]
    if isinstance(value, decimal.Decimal) and value.is_finite():
        return lossless_json.loads(format(value, "f"))
    return document_value(value)


def _interval(name: str, value: str, declared: str) -> str | dt.timedelta:
    """Convert an ISO 8601 duration."""
    if "year" in declared and (match := _YEARS_AND_MONTHS.fullmatch(value)):
        months = int(match[1] or 0) * 12 + int(match[2] or 0)
        return f"{'-' if months < 0 else '+'}{abs(months) // 12}-{abs(months) % 12}"
    if "day" in declared and (match := _DAYS_AND_TIME.fullmatch(value)):
        days, hours, minutes, seconds = (float(part or 0) for part in match.groups())
        return dt.timedelta(days=days, hours=hours, minutes=minutes, seconds=seconds)
    raise mismatch(name, f"{excerpt(value)!r} is not a duration of this kind", declared)
