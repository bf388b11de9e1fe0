"""Convert between document values and OData's URL literals and JSON formats.

Documents look the same for both versions: no envelopes, ISO 8601 dates, and the ETag in `_etag`.
"""

import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from itertools import chain
from typing import Any, Final, Protocol

from molecule.component.conversions.exact_numbers import decimal_of
from molecule.expression.expression import data_error, format_value
from molecule.expression.template import format_scalar
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, ExactNumber
from molecule.model.types.field_types import (
    CALCULATED,
    FieldTypes,
    is_decimal,
    item_type,
    nest,
    unnest,
)
from molecule.model.types.long_fractions import as_float, is_long_result
from molecule.model.types.typed_values import unwrapped

ETAG: Final = "_etag"
NEXT_LINK: Final = "@odata.nextLink"
"""Follows the name of a list that is incomplete, in documents of both versions."""
_INTEGERS: Final = frozenset({"Byte", "SByte", "Int16", "Int32", "Int64"})
_NUMBERS: Final = _INTEGERS | {"Decimal", "Double", "Single"}
_INSTANTS: Final = frozenset({"DateTime", "DateTimeOffset"})
_V2_SUFFIXES: Final = {"Int64": "L", "Decimal": "M", "Double": "d", "Single": "f"}
_PATTERNS: Final = {
    "Guid": re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"),
    "Date": re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}"),
    "TimeOfDay": re.compile(r"[0-9]{2}:[0-9]{2}(:[0-9]{2}(\.[0-9]{1,12})?)?"),
    "Time": re.compile(r"-?P[0-9DTHMS.]+"),
    "Duration": re.compile(r"-?P[0-9DTHMS.]+"),
}
TYPE_NAMES: Final = frozenset({"String", "Boolean", *_NUMBERS, *_INSTANTS, *_PATTERNS})
_V2_DATE: Final = re.compile(r"/Date\((-?[0-9]{1,15})(?:[+-][0-9]{1,4})?\)/")
_V2_ENVELOPE: Final = frozenset({"results", "__count", "__next", "__delta", "__metadata"})
_NOT_FINITE: Final = ("INF", "-INF", "NaN")
_NANOSECONDS: Final = re.compile(r"[.,][0-9]{6}([0-9]{1,6})")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_CONTROL_FIELDS: Final = ("@odata.context", "@odata.metadataEtag", "@odata.etag", "@etag")


class Types(Protocol):
    """EDM type names without `Edm.`, by property path, such as `to_Item/NetAmount`."""

    def get(self, path: str, default: str, /) -> str:
        """Return the type at `path`, or `default` if it is unknown."""
        ...


def literal(value: Any, type_: str, version: int, name: str) -> str:
    """Return `value` as a URL literal. Without `type_`, its JSON type decides.

    Invariant: the result is a single literal, so a value cannot change the meaning of a query.
    """
    if value is None:
        return "null"
    if not isinstance(value, str | int | float):
        raise _invalid(name, "a string, number or boolean", value)
    text = format_scalar(value)
    is_number = isinstance(value, int | float | ExactNumber) and not isinstance(value, bool)
    if not type_ and is_number:
        type_ = "Int32" if text.lstrip("-").isdecimal() else "Decimal"
    if type_ in _NUMBERS:
        return _number(value, type_, name) + (_V2_SUFFIXES.get(type_, "") if version == 2 else "")
    if type_ == "Boolean" or (not type_ and isinstance(value, bool)):
        if text not in ("true", "false"):
            raise _invalid(name, "true or false", value)
        return text
    if type_ in _INSTANTS:
        instant = _in_utc(value, name)
        if version == 4:
            return instant
        is_local = type_ == "DateTime"
        return f"datetime'{instant[:-1]}'" if is_local else f"datetimeoffset'{instant}'"
    if type_ in _PATTERNS:
        if not _PATTERNS[type_].fullmatch(text):
            raise _invalid(name, f"an Edm.{type_}", value)
        return f"{type_.lower()}'{text}'" if version == 2 or type_ == "Duration" else text
    return "'" + text.replace("'", "''") + "'"


def to_wire(value: Any, types: Types, version: int, path: str = "") -> Any:
    """Return a request body in the JSON format of `version`."""
    if isinstance(value, dict):
        return {
            name: to_wire(item, types, version, _child(path, name))
            for name, item in value.items()
            if name != ETAG
        }
    if isinstance(value, list):
        return [to_wire(item, types, version, path) for item in value]
    if isinstance(value, bytes):
        raise data_error(f"{path or 'body'}: bytes cannot be sent; encode them as Base64 first")
    type_ = types.get(path, "") or types.get(without_envelopes(path), "")
    if type_ in ("Double", "Single") or is_long_result(value):
        value = as_float(value)
    if value is None or not type_ or (type_ in ("Double", "Single") and value in _NOT_FINITE):
        return value
    if type_ in _NUMBERS:
        digits = _number(value, type_, path)
        is_quoted = version == 2 and type_ in _V2_SUFFIXES
        return digits if is_quoted else lossless_json.loads(digits)
    if type_ in _INSTANTS:
        if version == 4:
            return _in_utc(value, path)
        instant = parse_instant(value, path)
        offset = "+0000" if type_ == "DateTimeOffset" else ""
        return f"/Date({(instant - _EPOCH) // timedelta(milliseconds=1)}{offset})/"
    return value


def decimal_paths(value: Any, path: str = "", declared: str = "") -> Iterator[str]:
    """Yield the path of each value in a tagged entity that its source declares as a decimal."""
    value, declared = unwrapped(value, declared)
    if isinstance(value, dict):
        types = unnest(declared)
        for name, item in value.items():
            yield from decimal_paths(item, _child(path, name), types.get(name, ""))
    elif isinstance(value, list):
        for item in value:
            yield from decimal_paths(item, path, item_type(declared))
    elif value is not None and is_decimal(declared):
        yield path


def has_long_number(value: Any) -> bool:
    """Return whether a service that parses JSON numbers as doubles would round part of a body."""
    if isinstance(value, dict | list):
        return any(map(has_long_number, value.values() if isinstance(value, dict) else value))
    return isinstance(value, ExactNumber) or (
        isinstance(value, int) and abs(value) > SAFE_INTEGER_MAX
    )


def quote_numbers(value: Any, types: Types, path: str = "") -> Any:
    """Return a result of `to_wire` with each `Int64` and `Decimal` as a string.

    A long number without a declared type must have one of these two.
    """
    if isinstance(value, dict):
        return {
            name: quote_numbers(item, types, _child(path, name)) for name, item in value.items()
        }
    if isinstance(value, list):
        return [quote_numbers(item, types, path) for item in value]
    type_ = types.get(path, "") or ("Decimal" if has_long_number(value) else "")
    is_quoted = value is not None and type_ in ("Int64", "Decimal")
    return _number(value, type_, path) if is_quoted else value


def without_envelopes(path: str) -> str:
    """Return a property path without the `results` that OData v2 may put around a list."""
    first, *rest = path.split("/")
    return "/".join([first, *(name for name in rest if name != "results")])


def from_wire(value: Any, version: int, types: Types, path: str = "") -> Any:
    """Return an entity or another result without the envelopes and metadata of its version.

    Invariant: an incomplete list keeps its `NEXT_LINK`.
    """
    if isinstance(value, list):
        return [from_wire(item, version, types, path) for item in value]
    if isinstance(value, str):
        is_date = version == 2 and value.startswith("/Date(") and types.get(path, "") != "String"
        return _from_v2_date(value) if is_date else value
    if not isinstance(value, dict):
        return value
    if version == 4:
        etag = value.get("@odata.etag") or value.get("@etag")
        fields = {
            name.replace("@nextLink", NEXT_LINK): item
            for name, item in value.items()
            if name not in _CONTROL_FIELDS
        }
    elif is_v2_list(value):
        items = from_wire(value["results"], version, types, path)
        return {"value": items, NEXT_LINK: value["__next"]} if value.get("__next") else items
    else:
        etag, fields = _v2_metadata(value).get("etag"), _v2_fields(value)
    entity = {
        name: from_wire(item, version, types, _child(path, name))
        if isinstance(item, dict | list) or version == 2
        else item
        for name, item in fields.items()
    }
    return {**entity, ETAG: etag} if etag else entity


def decimal_types(entities: Sequence[Any], types: Types, path: str = "") -> FieldTypes:
    """Mark the `Decimal` properties of results as decimals, which version 2 sends as strings."""
    objects = [one for one in entities if isinstance(one, dict)]
    declared = {}
    for name in dict.fromkeys(chain.from_iterable(objects)):
        if types.get(child := _child(path, name), "") == "Decimal":
            declared[name] = CALCULATED
            continue
        cells = [one[name] for one in objects if isinstance(one.get(name), dict | list)]
        items = [item for one in cells for item in (one if isinstance(one, list) else [one])]
        if items and (inner := decimal_types(items, types, child)):
            declared[name] = nest(inner)
    return declared


def is_v2_list(value: Any) -> bool:
    """Return whether a value is the envelope of a list, not an object with its own `results`."""
    if not isinstance(value, dict) or not isinstance(value.get("results"), list):
        return False
    is_typed_list = str(_v2_metadata(value).get("type")).startswith("Collection(")
    return value.keys() <= _V2_ENVELOPE and ("__metadata" not in value or is_typed_list)


def _v2_metadata(value: dict[str, Any]) -> dict[str, Any]:
    metadata = value.get("__metadata")
    return metadata if isinstance(metadata, dict) else {}


def _v2_fields(value: dict[str, Any]) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    for name, item in value.items():
        if is_v2_list(item) and item.get("__next"):
            fields |= {name: item["results"], name + NEXT_LINK: item["__next"]}
        elif name != "__metadata" and not (isinstance(item, dict) and "__deferred" in item):
            fields[name] = item
    return fields


def parse_instant(value: Any, name: str) -> datetime:
    """Parse an ISO 8601 date or timestamp. Without an offset, it is in UTC."""
    try:
        instant = datetime.fromisoformat(_from_v2_date(value))
        return instant.astimezone(UTC) if instant.tzinfo else instant.replace(tzinfo=UTC)
    except TypeError, ValueError, OverflowError:
        raise _invalid(name, "an ISO 8601 date or timestamp", value) from None


def format_instant(instant: datetime) -> str:
    """Format a UTC timestamp with as many digits as it needs."""
    micros = instant.microsecond
    precision = "microseconds" if micros % 1000 else "milliseconds" if micros else "seconds"
    return instant.replace(tzinfo=None).isoformat(timespec=precision) + "Z"


def _in_utc(value: Any, name: str) -> str:
    """Format a timestamp in UTC, including the digits that `datetime` cannot hold."""
    instant = parse_instant(value, name)
    finer = _NANOSECONDS.search(value)
    if finer is None or not int(finer[1]):
        return format_instant(instant)
    return f"{instant.replace(tzinfo=None).isoformat(timespec='microseconds')}{finer[1]}Z"


def _from_v2_date(text: str) -> str:
    date = _V2_DATE.fullmatch(text)
    try:
        return format_instant(_EPOCH + timedelta(milliseconds=int(date[1]))) if date else text
    except OverflowError:
        return text


def _number(value: Any, type_: str, name: str) -> str:
    number = decimal_of(value)
    if number is None or (type_ in _INTEGERS and number != number.to_integral_value()):
        raise _invalid(name, f"an Edm.{type_}", value)
    return str(int(number)) if type_ in _INTEGERS else format(number, "f")


def _child(path: str, name: str) -> str:
    return f"{path}/{name}" if path else name


def _invalid(name: str, expected: str, value: Any) -> Exception:
    return data_error(f"{name}: must be {expected}, got {format_value(value)}")
