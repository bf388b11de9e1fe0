"""Convert document values to the text that PostgreSQL parses for each type."""

import re
from datetime import UTC, datetime
from typing import Any, Final

from molecule.connector_base.sql.encoded_bytes import (
    is_decimal_string,
    is_json_string,
    restore_bytes,
)
from molecule.connectors.sql import time_rules
from molecule.connectors.sql.dialects.base import nested_value_error
from molecule.connectors.sql.dialects.date_forms import Temporal
from molecule.connectors.sql.dialects.postgresql.catalog_types import PostgresqlType
from molecule.connectors.sql.dialects.value_conversion import (
    excerpt,
    json_text,
    mismatch,
    to_decimal,
    to_integer,
)
from molecule.data.rows.columns import Column
from molecule.data.rows.json_nulls import JSON_NULL
from molecule.expression.expression import data_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.runtime.failures.failure_causes import FailureCause
from molecule.model.types.exact_number import ExactNumber

INTEGER_TYPES: Final = frozenset({"int2", "int4", "int8"})
_TEMPORAL_TYPES: Final = {
    **dict.fromkeys(("date", "daterange", "datemultirange"), Temporal.DATE),
    **dict.fromkeys(("time", "timetz"), Temporal.TIME),
    **dict.fromkeys(("timestamp", "tsrange", "tsmultirange"), Temporal.TIMESTAMP),
    **dict.fromkeys(("timestamptz", "tstzrange", "tstzmultirange"), Temporal.INSTANT),
}
_ZONED_TYPES: Final = frozenset({"timestamptz", "tstzrange", "tstzmultirange"})
_ELEMENT: Final = re.compile(r'[^][(){},"\s][^][(){},"]*')
"""A time in the text form of an array or a range."""
_LIST_DEPTHS: Final = {"point": 1, "line": 1, "tid": 1, "lseg": 2, "box": 2, "circle": 2}
"""The types that are written as lists of numbers, and how deeply those lists are nested."""
_WITH_OFFSET: Final = re.compile(
    r"(.*[\dT ]\d:\d\d|.*T\d{4,6})([.,]\d+)? ?([+-])(\d\d?(?::?\d\d){0,2})"
)
_OFFSET_AT_END: Final = re.compile(rb'[+-](?!00:00")[\d:]+ *"')


def as_text(name: str, value: Any, type_: PostgresqlType) -> str | None:
    """Return the string form of a value for a type, or raise a data error that names the field."""
    if value is None:
        return None
    if value is JSON_NULL:
        return "null" if type_.is_json else None
    if type_.is_json:
        return _json_text(name, str(value) if is_decimal_string(value) else value, type_)
    if type_.name == "bytea" and is_json_string(value):
        fix = "if it is base64, read it with a schema that declares it `binary`"
        raise data_error(f"{name}: a JSON string is not binary data; {fix}", field=name)
    if type_.name in ("bytea", "char"):
        value = restore_bytes(value)
    match value:
        case bool():
            return "true" if value else "false"
        case str() | int() | float():
            return _scalar_text(name, value, type_)
        case bytes():
            return value.decode("latin-1") if type_.name == "char" else f"\\x{value.hex()}"
        case list() if type_.element is not None:
            return _array_text(name, value, type_.element)
        case list() if type_.is_multirange and all(isinstance(each, str) for each in value):
            return _scalar_text(name, "{" + ",".join(value) + "}", type_)
        case list() if type_.name in _LIST_DEPTHS:
            text = _coordinates_text(name, value, type_)
            return "{" + text[1:-1] + "}" if type_.name == "line" else text
        case dict() if type_.fields:
            return _composite_text(name, value, type_)
    raise nested_value_error(name, value, f"a column of type {type_.label}")


def quoted(text: str) -> str:
    """Quote an element of an array, a field of a composite value or a bound of a range."""
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _json_text(name: str, value: Any, type_: PostgresqlType) -> str:
    text = json_text(name, value)
    if type_.name == "jsonb" and r"\u0000" in text and r"\u0000" in text.replace(r"\\", ""):
        raise _nul_error(name, type_)
    return text


def _nul_error(name: str, type_: PostgresqlType) -> Exception:
    return StepError(
        f"{name}: the value contains the character NUL, which PostgreSQL does not accept for the "
        rf'type {type_.label}; remove it at the source, or with $replace({name}, "\u0000", "")',
        error_class=ErrorClass.DATA,
        error_code="value",
        field=name,
        column=name,
    )


def _scalar_text(name: str, value: str | float, type_: PostgresqlType) -> str:
    text = str(value)
    if "\0" in text:
        raise _nul_error(name, type_)
    if type_.name in INTEGER_TYPES and (isinstance(value, float | ExactNumber) or "." in text):
        return str(to_integer(name, value, type_.label))
    if type_.money_format is not None:
        return type_.money_format.text(name, value)
    if type_.name == "pg_lsn" and isinstance(value, int):
        return f"{value >> 32:X}/{value & 0xFFFFFFFF:X}"
    kind = (type_.element or type_).name
    if temporal := _TEMPORAL_TYPES.get(kind):
        is_single = type_.element is None and not kind.endswith("range")
        for one in (text,) if is_single else _ELEMENT.findall(text.rpartition("]=")[2]):
            if is_single or one.strip().lower() not in ("null", "empty"):
                time_rules.check_date(name, one, temporal)
    if type_.name == "timestamptz":
        return time_rules.with_zone(name, text, takes_names=True)
    if kind in _ZONED_TYPES:
        return _ELEMENT.sub(lambda one: time_rules.with_zone(name, one[0], takes_names=True), text)
    if type_.name == "timetz":
        return time_rules.time_of_day_with_zone(name, text)
    return _in_utc(name, text) if type_.name == "timestamp" else text


def takes_as_written(column: Column, type_: PostgresqlType) -> bool:
    """Return whether a column of strings can be sent without `as_text`."""
    if type_.is_json or (type_.name == "timestamp" and _OFFSET_AT_END.search(column.json)):
        return False
    if type_.money_format is not None:
        return False
    content = column.characters
    if b"\0" in content or (b"\\" in content and rb"\u0000" in content):
        return False
    if type_.name in INTEGER_TYPES and b"." in content:
        return False
    kind = (type_.element or type_).name
    if (kind in _ZONED_TYPES or kind == "timetz") and time_rules.may_lack_zone(column):
        return False
    temporal = _TEMPORAL_TYPES.get(kind)
    return temporal is None or not time_rules.needs_date_check(column, temporal)


def _in_utc(name: str, text: str) -> str:
    """Apply a timestamp's offset, which PostgreSQL would ignore. All fractional digits are kept."""
    match = _WITH_OFFSET.fullmatch(text.strip())
    if match is None or not match[4].strip("0:"):
        return text
    local, fraction, sign, offset = match.groups("")
    try:
        instant = datetime.fromisoformat(local + sign + offset.zfill(2)).astimezone(UTC)
    except ValueError, OverflowError:
        problem = f"{excerpt(text)!r} has an offset that cannot be converted to UTC"
        fix = "; pass a valid ISO 8601 timestamp, or use a timestamptz column"
        raise mismatch(name, problem, "timestamp", fix, cause=FailureCause.BAD_DATE) from None
    return instant.replace(tzinfo=None).isoformat() + fraction.replace(",", ".")


def _array_text(name: str, items: list[Any], element: PostgresqlType) -> str:
    parts = []
    for item in items:
        if _is_dimension(item, element):
            parts.append(_array_text(name, item, element))
        else:
            text = as_text(name, item, element)
            parts.append("NULL" if text is None else quoted(text))
    return "{" + element.delimiter.join(parts) + "}"


def _is_dimension(item: Any, element: PostgresqlType) -> bool:
    """Return whether an item of an array is a further dimension rather than one element."""
    if element.is_json or element.element is not None:
        return False
    for _ in range(1 if element.is_multirange else _LIST_DEPTHS.get(element.name, 0)):
        item = item[0] if isinstance(item, list) and item else None
    return isinstance(item, list)


def _coordinates_text(name: str, value: Any, type_: PostgresqlType) -> str:
    if not isinstance(value, list):
        return str(to_decimal(name, value, type_.label))
    return "(" + ",".join(_coordinates_text(name, each, type_) for each in value) + ")"


def _composite_text(name: str, value: dict[str, Any], type_: PostgresqlType) -> str:
    if unknown := value.keys() - dict(type_.fields).keys():
        raise data_error(f"{name}: the type {type_.label} has no field {min(unknown)}", field=name)
    texts = (as_text(name, value.get(field), each) for field, each in type_.fields)
    return "(" + ",".join("" if text is None else quoted(text) for text in texts) + ")"
