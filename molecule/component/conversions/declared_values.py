"""Convert the values of a record or a request to the types that its profile declares.

Invariant: a value is converted only if it has exactly one meaning in its type. Any other value is
kept, so that the application or `connector check` can report it.
"""

import html
import re
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from types import NoneType
from typing import Any, Final

from molecule.component.conversions.exact_numbers import decimal_of, document_value
from molecule.component.conversions.record_columns import column
from molecule.model.types.field_types import is_decimal, item_type, unnest
from molecule.model.types.typed_values import unwrapped

EACH_ITEM: Final = "[]"
"""The part of a field's dotted name that stands for every item of a list."""
_BOOLEANS: Final = {0: False, 1: True, "0": False, "1": True, "false": False, "true": True}
_PADDED: Final = re.compile(r"-?0[0-9]")
_MIDNIGHT: Final = re.compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2})[T ]00:00(?::00(?:\.0+)?)?(?:Z|[+-][0-9:]{2,5})?"
)
_TIMESTAMP: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}")
UTC_FORMS: Final = {"iso": "T", "sql": " "}
"""The character between the date and the time, for each value of a field's `utc_as`."""


def _number_in(value: Any) -> Decimal | None:
    # Leading zeros belong to a code.
    is_code = isinstance(value, str) and _PADDED.match(value)
    number = None if is_code else decimal_of(value)
    return number if number is not None and number.is_finite() else None


def _boolean(value: Any) -> Any:
    return _BOOLEANS.get(value, value) if type(value) in (int, str) else value


def _integer(value: Any) -> Any:
    number = None if isinstance(value, int) else _number_in(value)
    if number is None or number != number.to_integral_value():
        return value
    return document_value(number, as_text=False)


def _number(value: Any) -> Any:
    number = _number_in(value) if isinstance(value, str) else None
    return value if number is None else document_value(number, as_text=False)


def quoted_number(value: Any) -> Any:
    """Return a number as a string, and any other value as it is."""
    number = None if type(value) is str else _number_in(value)  # `ExactNumber` is a subclass.
    if number is None:
        return value
    return str(int(number)) if number == number.to_integral_value() else format(number, "f")


def _date(value: Any) -> Any:
    midnight = _MIDNIGHT.fullmatch(value) if isinstance(value, str) else None
    return midnight[1] if midnight else value


def _escaped(value: Any) -> Any:
    # Quotes need no escape in HTML text, and applications store them as they are.
    return html.escape(value, quote=False) if type(value) is str else value


def _unescaped(value: Any) -> Any:
    return html.unescape(value) if type(value) is str else value


def _in_utc(value: Any) -> datetime | None:
    """Return a timestamp as UTC without an offset. A value without one is in UTC already."""
    if not (isinstance(value, str) and _TIMESTAMP.match(value)):
        return None
    try:
        time = datetime.fromisoformat(value)
        return time.astimezone(UTC).replace(tzinfo=None) if time.tzinfo else time
    except ValueError, OverflowError:
        return None


def _without_offset(separator: str, value: Any) -> Any:
    time = _in_utc(value)
    return value if time is None else time.isoformat(separator, "seconds")


def _with_offset(value: Any) -> Any:
    time = _in_utc(value)
    return value if time is None else f"{time.isoformat()}Z"


def _codec(field: Mapping[str, Any]) -> tuple[Callable[[Any], Any], Callable[[Any], Any]] | None:
    """Return the conversions to and from the application's own spelling, if the field has one."""
    if form := field.get("utc_as"):
        return partial(_without_offset, UTC_FORMS[form]), _with_offset
    return (_escaped, _unescaped) if field.get("html") else None


_READ: Final[Mapping[str, Callable[[Any], Any]]] = {
    "boolean": _boolean,
    "integer": _integer,
    "number": _number,
    "string": quoted_number,
}
_KEPT_CLASSES: Final[Mapping[Callable[[Any], Any], set[type]]] = {
    _boolean: {NoneType, bool},
    _integer: {NoneType, int},
    _number: {NoneType, int, float},
    quoted_number: {NoneType, str},
}
"""For each of these conversions, the classes whose values it never changes."""
_SENT: Final = {**_READ, "date": _date}


class DeclaredValues:
    """Converts the declared fields of a record type or an operation. It is false without any."""

    def __init__(self, fields: Mapping[str, Mapping[str, Any]]) -> None:
        self._read, self._written = (
            [
                (name.split("."), conversions[kind], field.get("empty"))
                for name, field in fields.items()
                if (kind := field.get(entry, field.get("type"))) in conversions
            ]
            for entry, conversions in (("type", _READ), ("sent_as", _SENT))
        )
        self._codecs = [
            (name.split("."), *codec) for name, field in fields.items() if (codec := _codec(field))
        ]
        self._codecs += [
            ([*name.split("."), EACH_ITEM, member], _escaped, _unescaped)
            for name, field in fields.items()
            for member in field.get("html_members") or ()
        ]

    def __bool__(self) -> bool:
        return bool(self._written or self._codecs)

    def read(self, record: Any) -> Any:
        """Return a record with its declared types. A decimal may be a number or a string."""
        for path, convert, empty in self._read:
            record = _converted(record, path, convert, empty)
        return self.decoded(record)

    def read_all(self, records: Sequence[Any]) -> Sequence[Any]:
        """Apply `read` to each record, skipping the fields that have their type in all of them."""
        for path, convert, empty in self._read:
            values = column(records, path)
            if values is None or not _KEPT_CLASSES[convert].issuperset(map(type, values)):
                records = [_converted(one, path, convert, empty) for one in records]
        return list(map(self.decoded, records)) if self._codecs else records

    def written(self, values: Any) -> Any:
        """Return the values of a write, a search or an operation in the application's forms."""
        for path, convert, empty in self._written:
            values = _converted(values, path, convert, empty)
        return self.encoded(values)

    def encoded(self, values: Any) -> Any:
        """Return values with each `html` or `utc_as` field as the application spells it."""
        for path, encode, _ in self._codecs:
            values = _converted(values, path, encode, None)
        return values

    def decoded(self, values: Any) -> Any:
        """Return stored values with `html` fields as plain text, and `utc_as` fields with a `Z`."""
        for path, _, decode in self._codecs:
            values = _converted(values, path, decode, None)
        return values


def has_own_type(field: Mapping[str, Any]) -> bool:
    """Return whether a profile gives a field a type, which wins over that of the value's source."""
    return field.get("type", "any") not in ("any", "object", "array")


class TypedDecimals:
    """Converts the values that their source declares as decimals. It is false without a `form`."""

    def __init__(self, form: str | None, fields: Mapping[str, Mapping[str, Any]]) -> None:
        self._convert = _SENT[form] if form else None
        self._declared = {name for name, field in fields.items() if has_own_type(field)}

    def __bool__(self) -> bool:
        return self._convert is not None

    def written(self, value: Any, declared: str = "", path: tuple[str, ...] = ()) -> Any:
        """Return a value without tags, with the decimals at any depth in the application's form."""
        value, declared = unwrapped(value, declared)
        if isinstance(value, dict):
            types = unnest(declared)
            return {k: self.written(x, types.get(k, ""), (*path, k)) for k, x in value.items()}
        if isinstance(value, list):
            return [self.written(x, item_type(declared), (*path, EACH_ITEM)) for x in value]
        if self._convert and is_decimal(declared) and ".".join(path) not in self._declared:
            return self._convert(value)
        return value


def _converted(holder: Any, path: Sequence[str], convert: Callable[[Any], Any], empty: Any) -> Any:
    if path[0] == EACH_ITEM and isinstance(holder, list):
        return [_converted(x, path[1:], convert, empty) if path[1:] else convert(x) for x in holder]
    if not isinstance(holder, Mapping):
        return holder
    whole = ".".join(path)
    name, *rest = (whole,) if whole in holder else path  # A name may contain a dot.
    value = holder.get(name)
    if value is None or (type(value) is type(empty) and value == empty):
        return holder
    result = _converted(value, rest, convert, empty) if rest else convert(value)
    return holder if result is value else {**holder, name: result}
