"""Write values for a test case, with the types that their JSON does not show."""

import base64
from collections.abc import Iterable, Mapping
from typing import Any

from molecule.model.types.field_types import (
    FieldTypes,
    document_types,
    shared_fields,
    value_type,
)
from molecule.model.types.typed_values import plain, untagged

TypedRecord = tuple[Any, FieldTypes]


def shared_by(records: Iterable[TypedRecord]) -> dict[str, str]:
    """Return the field types that hold for all records, including those in the values' tags."""
    values, types = [], []
    for record, fields in records:
        value, declared = untagged(record, value_type(record, fields))
        values.append(value)
        types.append(document_types(declared))
    shared = shared_fields(types, values)
    return {name: declared for name, declared in shared.items() if declared}


def encoded(value: Any) -> Any:
    """Return a value as JSON holds it, with its bytes in base64 and without tags."""
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, Mapping):
        return {str(name): encoded(item) for name, item in value.items()}
    return list(map(encoded, value)) if isinstance(value, list | tuple) else plain(value)
