"""Convert between tags and the forms in which release 0.5.0 stores types.

That release names a document's binary properties in the property `$types`, keeps the types of a
dead letter's parent among the document's own, and wraps a queue item together with its types. These
forms are still written, because a node of that release may continue the work during an upgrade.
"""

import re
from dataclasses import replace
from typing import Any, Final

from molecule.model.document import TYPES_PROPERTY, Document
from molecule.model.types import typed_objects
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
    binary_part,
    nest,
    unnest,
    value_type,
)
from molecule.model.types.typed_values import tagged

WRAPPED_ITEM_RULES: Final = 9
"""The first rules version in which every node reads wrapped queue items."""
_PARENT: Final = "$parent"
_CACHED_PROPERTIES: Final = "own"
_ITEM_TYPES: Final = "$field_types"
_BINARY_NAME: Final = re.compile("bytea|blob", re.IGNORECASE)


def may_be_in(encoded: bytes) -> bool:
    """Return False if encoded documents or properties certainly have none of these forms."""
    return b"$" in encoded and (b'"$types"' in encoded or b'"$parent"' in encoded)


def may_be_needed(tags: str) -> bool:
    """Return False if values with these encoded tags certainly need none of these forms."""
    return _PARENT in tags or _BINARY_NAME.search(tags) is not None


def write_properties(properties: dict[str, Any]) -> dict[str, Any]:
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


def read_properties(properties: dict[str, Any]) -> dict[str, Any]:
    """Reverse `write_properties`, also for properties that were stored without tags."""
    if not isinstance(declared := properties.get(TYPES_PROPERTY), str):
        return properties
    types, known = unnest(declared), typed_objects.types_of(properties)
    fields = {name: properties[name] for name in types if name in properties and name not in known}
    return typed_objects.updated(properties, fields, types, without=(TYPES_PROPERTY,))


def write_document(document: Document) -> Document:
    """Return a document in whose encoding that release finds all the types that it supports."""
    properties, types = document.properties, document.types
    if _is_cache_entry(document):
        own = write_properties(properties[_CACHED_PROPERTIES])
        return replace(document, properties=properties | {_CACHED_PROPERTIES: own})
    if declared := typed_objects.tag_of(properties.get(_PARENT)):
        types = {**types, _PARENT: declared}
    return replace(document, properties=write_properties(properties), types=types)


def read_document(document: Document) -> Document:
    """Reverse `write_document`, also for a document that was stored without tags."""
    properties, types = read_properties(document.properties), document.types
    if _is_cache_entry(document):
        own = read_properties(properties[_CACHED_PROPERTIES])
        properties = properties | {_CACHED_PROPERTIES: own}
    elif _PARENT in types and _PARENT in properties:
        types = dict(types)
        parent = tagged(properties[_PARENT], types.pop(_PARENT))
        properties = typed_objects.updated(properties, {_PARENT: parent})
    return replace(document, properties=properties, types=types or NO_TYPES)


def _is_cache_entry(document: Document) -> bool:
    return not document.id and isinstance(document.properties.get(_CACHED_PROPERTIES), dict)


def write_item(value_json: str, types: FieldTypes = NO_TYPES) -> str:
    """Return a queue item's JSON. A value without types stays as it is, unless it looks wrapped."""
    if not types and _ITEM_TYPES not in value_json:
        return value_json
    return f'{{"{_ITEM_TYPES}":{nest(types) or "{}"},"value":{value_json}}}'


def read_item(item: Any) -> Any:
    """Return the tagged value of a parsed queue item."""
    is_wrapped = type(item) is dict and item.keys() == {_ITEM_TYPES, "value"}
    if not is_wrapped or type(item[_ITEM_TYPES]) is not dict:
        return item
    return tagged(item["value"], value_type(item["value"], item[_ITEM_TYPES]))
