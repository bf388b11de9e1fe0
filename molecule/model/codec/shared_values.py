"""Encode the values that executions share through key tables, queues and sites.

Their JSON has bytes as base64 strings, because the API shows it. The text carries the value's
encoded tags until a command takes them.
"""

from collections.abc import Sequence
from typing import Any, Final

from molecule.migrations.document_types import escaped_item, unwrapped_item
from molecule.model.codec import lossless_json, type_tags
from molecule.model.types.field_types import (
    BINARY,
    NO_TYPES,
    FieldTypes,
    document_types,
    own_types,
    shared_type,
)
from molecule.model.types.typed_objects import tag_of
from molecule.model.types.typed_values import may_hold_types, tagged, untagged, unwrapped

EQUAL_ROWS_RULES: Final = 13
"""From this rules version, the condition `equals` compares a row's value instead of its text."""


def encode(value: Any, declared: str = "") -> str:
    """Return the JSON of a value of this type. Raises `orjson.JSONEncodeError`."""
    value, declared = unwrapped(value, declared)
    if type(value) is not bytes and may_hold_types(value):
        value, declared = untagged(_with_base64(value), declared)
        tags = type_tags.extract(tagged(value, declared))
    else:
        tags = type_tags.of_type(declared)
    text: str = tagged(lossless_json.dumps(value).decode(), tags)
    return text


def canonical(text: str) -> str:
    """Return the same JSON for equal values. A string that is not JSON stays as it is."""
    try:
        return lossless_json.canonical_json(lossless_json.loads_stored(text))
    except ValueError, TypeError:
        return text


def for_rules(text: str, rules: int) -> str:
    """Return a row's value in a form that a cluster with this rules version can compare."""
    return text if rules >= EQUAL_ROWS_RULES else canonical(text)


def as_item(text: str) -> str:
    """Return a result of `encode` as a queue stores it."""
    return escaped_item(text)


def tags_in(text: str) -> str:
    """Return the encoded tags that a result of `encode` carries, or "" for any other JSON."""
    return tag_of(text)


def decode(text: str, tags: str) -> Any:
    """Return a stored value with its tags."""
    return type_tags.restore(lossless_json.loads_stored(text), tags)


def decode_items(text: str, tags: str) -> list[Any]:
    """Like `decode`, for each queue item of a JSON array."""
    items = list(map(unwrapped_item, lossless_json.loads_stored(text)))
    return list(type_tags.restore(items, tags))


def lone_types(value: Any, tags: str) -> FieldTypes:
    """Return the `Document.types` of a null or boolean, to which `decode` cannot give its tag."""
    return lone_item_types([value], type_tags.of_items([tags])) if _is_lone(value) else NO_TYPES


def lone_item_types(items: Sequence[Any], tags: str) -> FieldTypes:
    """Like `lone_types`, for all the results of `decode_items` that have no tag."""
    if not tags or not any(map(_is_lone, items)):
        return NO_TYPES
    stand_ins = type_tags.restore([""] * len(items), tags)
    bare = [at for at, item in enumerate(items) if not tag_of(item)]
    declared = shared_type([tag_of(stand_ins[at]) for at in bare], [items[at] for at in bare])
    return NO_TYPES if declared.endswith("[]") else own_types(None, declared)


def _is_lone(value: Any) -> bool:
    return value is None or type(value) is bool


def decode_item(text: str, tags: str = "") -> tuple[Any, FieldTypes]:
    """Return the value and the field types of one queue item."""
    item = type_tags.restore(unwrapped_item(lossless_json.loads_stored(text)), tags)
    value, declared = untagged(item) if tags else unwrapped(item)
    return value, document_types(declared) or lone_types(value, tags)


def _with_base64(value: Any) -> Any:
    if isinstance(value, dict):
        return tagged({name: _with_base64(cell) for name, cell in value.items()}, tag_of(value))
    if isinstance(value, list):
        return tagged(list(map(_with_base64, value)), tag_of(value))
    return tagged(lossless_json.as_base64(value), BINARY) if type(value) is bytes else value
