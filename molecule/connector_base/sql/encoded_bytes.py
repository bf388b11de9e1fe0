"""Tag the binary and JSON strings of a row, because a dialect converts each value on its own.

A binary column stores the bytes of a binary string, and any other column stores its base64 text. A
JSON string is never parsed, so `"123"` does not become a number.
"""

import base64
import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.data.rows.columns import Column
from molecule.model.types.field_types import Family, FieldTypes, is_binary, is_decimal, parse
from molecule.model.types.typed_values import TypedString, tagged, unwrapped

_BASE64: Final = re.compile(r"[A-Za-z0-9+/]{2,}+={1,2}|[A-Za-z0-9+/]{16,}+")


def marked_row(row: Mapping[str, Any], types: FieldTypes) -> Mapping[str, Any]:
    """Return a row in which only the strings of binary and JSON fields are tagged."""
    if not any(map(_needs_tags, types.values())) and TypedString not in map(type, row.values()):
        return row
    return {name: _marked(value, types.get(name, "")) for name, value in row.items()}


def marked_column(column: Column) -> Column:
    """Return a column in which only the strings of a binary or JSON type are tagged."""
    if not any(map(_needs_tags, set(column.mixed or (column.declared,)))) and not column.has_tags:
        return column
    types = column.value_types()
    marked = Column(list(map(_marked, column.values, types)), declared=column.declared)
    marked.mixed = column.mixed
    return marked


def with_marked_decimals(row: Mapping[str, Any], types: FieldTypes) -> dict[str, Any]:
    """Return a statement's parameters with tags on the strings that are decimal numbers."""
    return {
        name: tagged(value, types[name])
        if type(value) is str and is_decimal(types.get(name, ""))
        else value
        for name, value in row.items()
    }


def is_decimal_string(value: Any) -> bool:
    """Return whether a value is a string that is tagged as a decimal number."""
    return type(value) is TypedString and is_decimal(value.declared)


def is_encoded_bytes(value: Any) -> bool:
    """Return whether a value is a string that is tagged as the base64 form of bytes."""
    return type(value) is TypedString and is_binary(value.declared)


def is_json_string(value: Any) -> bool:
    """Return whether a value is a string that is tagged as the value of a JSON field."""
    return type(value) is TypedString and parse(value.declared).family is Family.JSON


def is_unmarked_base64(value: Any) -> bool:
    """Return whether a string without a binary type probably stands for bytes."""
    return type(value) is str and len(value) % 4 == 0 and bool(_BASE64.fullmatch(value))


def restore_bytes(value: Any) -> Any:
    """Return the bytes of a marked string, and any other value without its mark."""
    return base64.b64decode(value) if is_encoded_bytes(value) else unwrapped(value)[0]


def _needs_tags(declared: str) -> bool:
    return parse(declared.rstrip("[]")).family in (Family.BINARY, Family.JSON)


def _marked(value: Any, declared: str) -> Any:
    value, declared = unwrapped(value, declared)
    if not _needs_tags(declared):
        return value
    if type(value) is list:
        return [_marked(item, declared.rstrip("[]")) for item in value]
    return tagged(value, declared) if type(value) is str and declared[-1] != "]" else value
