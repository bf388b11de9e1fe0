"""Values that carry their own type, so that no container has to remember it.

In a document or a batch, the type belongs to the column. A value that leaves its row is *tagged*:
it becomes an instance of a subclass of its own class, which compares, hashes and prints like the
plain value. Bytes need no tag. Null, true and false cannot have one, so only the object or column
that holds them knows their type.

A tag is stored apart from the JSON, so digests and the API do not depend on it. Sandboxes see plain
values, and so do plug-ins without `takes_tagged_values`. The fields that they leave unchanged get
their types back.

Invariant: `untagged` reverses `tagged`, and a tag takes precedence over the type of its column.
"""

from collections.abc import Sequence
from typing import Any, Final

import orjson

from molecule.model.types.exact_number import ExactNumber, SpelledFloat
from molecule.model.types.field_types import (
    BINARY,
    Family,
    FieldTypes,
    item_type,
    list_type,
    nest,
    parse,
    shared_type,
    unnest,
    value_type,
)


class Typed:
    """The base of all tagged values. Create them with `tagged`."""

    declared: str = ""


class TypedString(Typed, str):  # noqa: SLOT000 - its tag is an attribute
    """A decimal, time or UUID, the base64 form of bytes, or any other string with a type."""


class TypedInteger(Typed, int):
    """An integer with a type."""


class TypedFloat(Typed, float):
    """A float with a type."""


class TypedSpelledFloat(Typed, SpelledFloat):
    """A float with its digits and a type."""


class TypedExactNumber(Typed, ExactNumber):
    """A long number with a type."""


class TypedObject(Typed, dict[str, Any]):
    """An object whose tag has the types of its fields, or a JSON type."""


class TypedList(Typed, list[Any]):
    """A list whose tag has the type of its items, or an array or JSON type."""


_TAGGED: Final[dict[type, Any]] = {
    str: TypedString,
    int: TypedInteger,
    float: TypedFloat,
    SpelledFloat: TypedSpelledFloat,
    ExactNumber: TypedExactNumber,
    dict: TypedObject,
    list: TypedList,
}
_PLAIN: Final = {subclass: base for base, subclass in _TAGGED.items()}
_SELF_TYPED: Final = frozenset({bytes, *_PLAIN})


def tagged(value: Any, declared: str) -> Any:
    """Return a value with this type, or the value itself if it has a tag or cannot take one."""
    subclass = _TAGGED.get(type(value))
    if subclass is None or not declared:
        return value
    result = subclass(value)
    result.declared = declared
    return result


def unwrapped(value: Any, declared: str = "") -> tuple[Any, str]:
    """Return a value without its outermost tag, and its type, which defaults to `declared`."""
    if isinstance(value, Typed):
        return _PLAIN[type(value)](value), value.declared
    return value, declared


def plain(value: Any) -> Any:
    """Return a value without tags at any depth, for code that accepts only built-in classes."""
    return _plain(value) if may_hold_types(value) else value


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _plain(cell) for name, cell in value.items()}
    return list(map(_plain, value)) if isinstance(value, list) else unwrapped(value)[0]


def untagged(value: Any, declared: str = "") -> tuple[Any, str]:
    """Move all tags of a value into one type for its column.

    The items of a list share a type. If no type holds them all, their strings stay tagged.
    """
    value, declared = unwrapped(value, declared)
    if not may_hold_types(value):
        return value, declared
    if type(value) is bytes:
        return value, declared or BINARY
    if type(value) is list:
        items, shared = list_of([untagged(item, item_type(declared)) for item in value])
    else:
        types = unnest(declared)
        cells = {name: untagged(cell, types.get(name, "")) for name, cell in value.items()}
        items, shared = object_of(cells)
    return items, shared if not declared or unnest(declared) else declared


def as_one(values: Sequence[Any], types: FieldTypes) -> tuple[Any, str]:
    """Return the values of a reply as one value with its type: null, the only one, or a list."""
    if len(values) <= 1:
        value = values[0] if values else None
        return unwrapped(value, value_type(value, types) if types else "")
    return as_list(values, types)


def as_list(values: Sequence[Any], types: FieldTypes) -> tuple[Any, str]:
    """Return the values of a reply as a list with its type."""
    items = list(values)
    has_tags = not _PLAIN.keys().isdisjoint(map(type, items))
    return (untagged if has_tags else unwrapped)(items, value_type(items, types))


def object_of(fields: dict[str, tuple[Any, str]]) -> tuple[Any, str]:
    """Return an object and its type, given the value and the type of each field."""
    types = {name: declared for name, (_, declared) in fields.items() if declared}
    return {name: value for name, (value, _) in fields.items()}, nest(types)


def list_of(items: list[tuple[Any, str]]) -> tuple[Any, str]:
    """Return a list and its type, given the value and the type of each item."""
    values, types = [value for value, _ in items], [declared for _, declared in items]
    declared = list_type(shared_type(types, values))
    shared = item_type(declared)
    return [_keeping(value, own, shared) for value, own in items], declared


def _keeping(value: Any, own: str, shared: str) -> Any:
    """Tag the strings of an item whose type the list's `shared` type does not have."""
    if not own or own == shared:
        return value
    if type(value) is list:
        return [_keeping(item, item_type(own), item_type(shared)) for item in value]
    if type(value) is dict:
        mine, common = unnest(own), unnest(shared)
        return {at: _keeping(value[at], mine.get(at, ""), common.get(at, "")) for at in value}
    is_lost = parse(own).family not in (Family.TEXT, Family.UNKNOWN, parse(shared).family)
    return tagged(value, own) if is_lost and type(value) is str else value


def may_hold_types(value: Any) -> bool:
    """Return False only if a value has neither a tag nor bytes at any depth."""
    if type(value) is not dict and type(value) is not list:
        return type(value) in _SELF_TYPED
    classes = set(map(type, value.values() if type(value) is dict else value))
    if not classes.isdisjoint(_SELF_TYPED):
        return True
    if classes.isdisjoint((dict, list)):
        return False
    try:
        # This is much faster than a walk.
        orjson.dumps(value, _skip_spelled_float, orjson.OPT_PASSTHROUGH_SUBCLASS)
    except TypeError:
        return True
    return False


def _skip_spelled_float(value: Any) -> None:
    if type(value) is not SpelledFloat:
        raise TypeError
