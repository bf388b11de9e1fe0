"""Turn the types that documents and queue items stored without tags into tags.

Up to release 0.8.0, a dead letter kept the types of its parent among the document's own, and a
cache entry named its binary properties. Release 0.5.0 wrapped a queue item together with its types.
"""

from dataclasses import replace
from typing import Any, Final

from molecule.model.codec import binary_properties
from molecule.model.document import Document
from molecule.model.types import typed_objects
from molecule.model.types.field_types import NO_TYPES, value_type
from molecule.model.types.typed_values import tagged

_PARENT: Final = "$parent"
_CACHED_PROPERTIES: Final = "own"
_ITEM_TYPES: Final = "$field_types"


def may_need_upgrade(encoded: bytes) -> bool:
    """Return False if `upgraded_document` certainly changes none of these encoded documents."""
    return b"$" in encoded and (b'"$types"' in encoded or b'"$parent"' in encoded)


def upgraded_document(document: Document) -> Document:
    """Return a decoded document whose parent or cached properties carry their own types."""
    properties, types = document.properties, document.types
    if not document.id and isinstance(properties.get(_CACHED_PROPERTIES), dict):
        own = binary_properties.with_tags(properties[_CACHED_PROPERTIES])
        return replace(document, properties=properties | {_CACHED_PROPERTIES: own})
    if _PARENT not in types or _PARENT not in properties:
        return document
    types = dict(types)
    parent = tagged(properties[_PARENT], types.pop(_PARENT))
    properties = typed_objects.updated(properties, {_PARENT: parent})
    return replace(document, properties=properties, types=types or NO_TYPES)


def unwrapped_item(item: Any) -> Any:
    """Return the tagged value of a parsed queue item."""
    is_wrapped = type(item) is dict and item.keys() == {_ITEM_TYPES, "value"}
    if not is_wrapped or type(item[_ITEM_TYPES]) is not dict:
        return item
    return tagged(item["value"], value_type(item["value"], item[_ITEM_TYPES]))


def escaped_item(value_json: str) -> str:
    """Wrap the JSON of a new queue item if `unwrapped_item` could mistake it for a wrapper."""
    if _ITEM_TYPES not in value_json:
        return value_json
    return f'{{"{_ITEM_TYPES}":{{}},"value":{value_json}}}'
