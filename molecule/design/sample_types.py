"""Find the types that a test case must state, because its JSON values do not show them."""

from collections.abc import Iterable
from typing import Any

from molecule.model.types.field_types import (
    FieldTypes,
    document_types,
    shared_fields,
    value_type,
)
from molecule.model.types.typed_values import untagged

TypedRecord = tuple[Any, FieldTypes]


def shared_by(records: Iterable[TypedRecord]) -> dict[str, str]:
    """Return the field types that hold for all records, including those in the values' tags."""
    values, types = [], []
    for record, fields in records:
        value, declared = untagged(record, value_type(record, fields))
        values.append(value)
        types.append(document_types(declared))
    # A sample holds bytes as text, which a binary type would make a step decode as Base64.
    with_bytes = {name for value in values for name in _fields_with_bytes(value)}
    if any(type(value) is bytes for value in values):
        return {}
    shared = shared_fields(types, values)
    return {name: shared[name] for name in shared if shared[name] and name not in with_bytes}


def _fields_with_bytes(value: Any) -> set[str]:
    if isinstance(value, list):
        return {name for item in value for name in _fields_with_bytes(item)}
    if isinstance(value, dict):
        return {name for name, cell in value.items() if _has_bytes(cell)}
    return set()


def _has_bytes(value: Any) -> bool:
    if isinstance(value, dict | list):
        return any(map(_has_bytes, value.values() if isinstance(value, dict) else value))
    return type(value) is bytes
