"""Encode the tags of a value apart from its JSON, so that readers without types can ignore them.

The encoded tags are a tree, as JSON text. A node is a value's own type, or a list that starts with
that type and continues with pairs. In an object, a pair is a field's name and its node. In a list,
it is a number of consecutive items and the node that they share.
"""

from itertools import groupby
from typing import Any

import orjson

from molecule.model.types.typed_values import Typed, tagged

_MAY_HAVE_TAGS = (Typed, dict, list, tuple)
_TYPE_DEPTH_MAX = 200


def extract(value: Any) -> str:
    """Return the encoded tags of a value at any depth, or "" if it has none."""
    node = _node(value)
    return orjson.dumps(node).decode() if node else ""


def _node(value: Any) -> Any:
    node: list[Any] = [value.declared if isinstance(value, Typed) else ""]
    if isinstance(value, dict):
        for name, cell in value.items():
            if isinstance(cell, _MAY_HAVE_TAGS) and (inner := _node(cell)):
                node += name, inner
    elif isinstance(value, list | tuple):
        items = [_node(item) if isinstance(item, _MAY_HAVE_TAGS) else "" for item in value]
        for inner, run in groupby(items) if any(items) else ():
            node += len(list(run)), inner
    return node if len(node) > 1 else node[0]


def restore(value: Any, tags: str) -> Any:
    """Return a freshly decoded value with its tags. The argument is changed.

    The tags of a part that has been erased from the value are skipped.
    """
    return _restore(value, orjson.loads(tags)) if tags else value


def _restore(value: Any, node: Any) -> Any:
    if type(node) is str:
        return tagged(value, node)
    places, nodes = node[1::2], node[2::2]
    if isinstance(value, dict):
        for name, inner in zip(places, nodes, strict=True):
            if name in value:
                value[name] = _restore(value[name], inner)
    elif isinstance(value, list) and type(places[0]) is int and sum(places) == len(value):
        start = 0
        for count, inner in zip(places, nodes, strict=True):
            for index in range(start, start + count) if inner else ():
                value[index] = _restore(value[index], inner)
            start += count
    return tagged(value, node[0])


def of_type(declared: str) -> str:
    """Return the tags of a value of this type that has none inside it."""
    return declared and orjson.dumps(declared).decode()


def of_field(name: str, tags: str) -> str:
    """Return the tags of an object in which only this field has any."""
    return tags and f'["",{orjson.dumps(name).decode()},{tags}]'


def of_items(tags: list[str]) -> str:
    """Return the tags of a list, given those of each item."""
    runs = (f",{len(list(run))}," + (own or '""') for own, run in groupby(tags))
    return f'[""{"".join(runs)}]' if any(tags) else ""


def are_valid(tags: str) -> bool:
    """Return whether tags from another cluster have the form that `extract` gives them."""
    try:
        return not tags or _is_node(orjson.loads(tags), _TYPE_DEPTH_MAX)
    except ValueError:
        return False


def _is_node(node: Any, depth: int) -> bool:
    if type(node) is not list:
        return _is_type(node)
    places = node[1::2]
    are_names = all(type(place) is str for place in places)
    return (
        bool(depth and places and len(node) % 2)
        and (are_names or all(type(place) is int and place > 0 for place in places))
        and _is_type(node[0])
        and all(_is_node(inner, depth - 1) for inner in node[2::2])
    )


def _is_type(declared: Any) -> bool:
    if type(declared) is not str:
        return False
    return not declared.startswith("{") or all(map(_is_type, orjson.loads(declared).values()))
