"""Convert between the tags of binary properties and the property `$types`, which names them.

The API and plug-ins see no tags, so encoded documents have both forms. The names are part of the
JSON from which the digests of submissions and requests are computed.
"""

import re
from typing import Any, Final

from molecule.model.document import TYPES_PROPERTY
from molecule.model.types import typed_objects
from molecule.model.types.field_types import (
    binary_part,
    nest,
    unnest,
)

_PARENT: Final = "$parent"
_BINARY_NAME: Final = re.compile("bytea|blob", re.IGNORECASE)


def may_be_in(encoded: bytes) -> bool:
    """Return False if encoded documents or properties certainly name no binary property."""
    return b"$" in encoded and b'"$types"' in encoded


def may_be_needed(tags: str) -> bool:
    """Return False if values with these encoded tags are certainly not binary."""
    return _BINARY_NAME.search(tags) is not None


def with_names(properties: dict[str, Any]) -> dict[str, Any]:
    """Return properties in which the binary ones are named."""
    types = typed_objects.types_of(properties)
    binary = {
        name: part
        for name, value in properties.items()
        if value is not None and name != _PARENT
        if (part := binary_part(typed_objects.tag_of(value) or types.get(name, "")))
    }
    if not binary:
        return properties
    return typed_objects.updated(properties, {TYPES_PROPERTY: nest(dict(sorted(binary.items())))})


def with_tags(properties: dict[str, Any]) -> dict[str, Any]:
    """Reverse `with_names`, also for properties that were stored without tags."""
    if not isinstance(declared := properties.get(TYPES_PROPERTY), str):
        return properties
    types, known = unnest(declared), typed_objects.types_of(properties)
    fields = {name: properties[name] for name in types if name in properties and name not in known}
    return typed_objects.updated(properties, fields, types, without=(TYPES_PROPERTY,))
