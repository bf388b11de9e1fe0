"""Compare the values of records with the types that a profile declares."""

import datetime as dt
import re
import uuid
from collections.abc import Callable, Mapping
from decimal import Decimal
from typing import Any, Final

ABSENT: Final = object()
_DECIMAL: Final = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d+)?")
_NUMBERS: Final = (int, float, Decimal)
_JSON_TYPES: Final[Mapping[str, tuple[type, ...]]] = {
    "boolean": (bool,),
    "integer": (int,),
    "number": _NUMBERS,
    "string": (str,),
    "object": (dict,),
    "array": (list,),
}
_PARSERS: Final[Mapping[str, Callable[[str], Any]]] = {
    "date": dt.date.fromisoformat,
    "time": dt.time.fromisoformat,
    "timestamp": dt.datetime.fromisoformat,
    "datetime": dt.datetime.fromisoformat,
    "timestamptz": lambda text: dt.datetime.fromisoformat(text).tzinfo,
    "uuid": uuid.UUID,
    "decimal": _DECIMAL.fullmatch,
}


def value_at(record: Any, name: str) -> Any:
    """Return a possibly nested field, None inside a null, or `ABSENT`."""
    if isinstance(record, dict) and name in record:
        return record[name]
    for part in name.split("."):
        if record is not None:
            record = record.get(part, ABSENT) if isinstance(record, dict) else ABSENT
    return record


def is_nothing(value: Any, field: Mapping[str, Any]) -> bool:
    """Return whether a step would output null for a field's value."""
    empty = field.get("empty")
    return value is ABSENT or value is None or (type(value) is type(empty) and value == empty)


def has_type(value: Any, declared: str) -> bool:
    """Return whether a value that is not null has a declared type."""
    if declared in _JSON_TYPES:
        is_whole = declared == "integer" and type(value) is float and value.is_integer()
        return is_whole or type(value) in _JSON_TYPES[declared]
    if declared == "any" or (declared == "decimal" and type(value) in _NUMBERS):
        return True
    try:
        return isinstance(value, str) and _PARSERS[declared](value) is not None
    except ValueError:
        return False


def describe(value: Any) -> str:
    """Return the kind of a value, without its content."""
    if value == "":
        return "an empty string"
    return next((name for name, types in _JSON_TYPES.items() if type(value) in types), "unknown")
