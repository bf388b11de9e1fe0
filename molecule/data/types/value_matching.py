"""Decide which fields of a step's output keep a type of its input.

A field keeps its type if the input has a field with the same name and value, at any depth. A
decimal, time, UUID or binary value also keeps its type under another name. Bytes count as unchanged
in their base64 form, which is how expressions and scripts return them.
"""

import base64
from collections.abc import Callable, Iterable
from typing import Any, Final

import orjson

from molecule.data.types.field_types import (
    BINARY,
    NO_TYPES,
    Family,
    FieldTypes,
    document_types,
    is_binary,
    nest,
    parse,
    shared_type,
    unnest,
    widest,
)
from molecule.data.types.typed_values import untagged

_ABSENT: Final = object()
_DISTINCTIVE_LENGTH: Final = 4
"""Shorter strings, such as "0", are too often equal by chance."""
_DEPTH_MAX: Final = 32
_PLAIN: Final = frozenset({Family.UNKNOWN, Family.TEXT, Family.JSON})


def has_types(value: Any, types: FieldTypes) -> bool:
    """Return whether anything can be inherited from a value."""
    return bool(types) or (type(value) is not bytes and may_hold_bytes(value))


def may_hold_bytes(value: Any) -> bool:
    """Return False only if a value has no bytes at any depth."""
    if type(value) is not dict and type(value) is not list:
        return type(value) is bytes
    classes = set(map(type, value.values() if type(value) is dict else value))
    if bytes in classes or classes.isdisjoint((dict, list)):
        return bytes in classes
    try:
        orjson.dumps(value)  # It rejects bytes, and is much faster than a walk.
    except TypeError:
        return True
    return False


class TypeSource:
    """A value with its types, from which any number of outputs inherit."""

    __slots__ = ("_by_array", "_by_field", "_by_text", "_is_indexed", "_types", "_value")

    def __init__(self, value: Any, types: FieldTypes) -> None:
        self._value, self._types = value, types
        self._by_field: dict[tuple[str, type, Any], str] = {}
        self._by_text: dict[str, str] = {}
        self._by_array: dict[tuple[str, str], str] = {}
        self._is_indexed = False

    def types_of(self, output: Any) -> FieldTypes:
        """Return the types of an output's fields."""
        if output is self._value:
            return self._types
        if type(output) is not dict or type(self._value) is not dict:
            return unnest(self.type_of("", output))
        inherited, before, types = {}, self._value, self._types
        for name, cell in output.items():
            old = before.get(name, _ABSENT)
            is_same = old is cell or (old == cell and (type(old) is bool) == (type(cell) is bool))
            if declared := types.get(name) if is_same else self.type_of(name, cell):
                inherited[name] = declared
        return types if inherited == types else inherited

    def type_of(self, name: str, cell: Any, depth: int = 0) -> str:
        """Return the type of one field of an output."""
        if not self._is_indexed:
            self.add(self._value, self._types)
            self._is_indexed = True
        if isinstance(cell, str):
            return self._by_field.get((name, str, cell)) or self._by_text.get(cell, "")
        if cell is None or isinstance(cell, int | float):
            return self._by_field.get((name, type(cell), cell), "")
        is_array = self._by_array and type(cell) is list
        if is_array and (declared := self._by_array.get((name, array_key(cell)))):
            return declared
        if depth < _DEPTH_MAX and type(cell) is dict:
            fields = ((key, self.type_of(key, item, depth + 1)) for key, item in cell.items())
            return nest({key: declared for key, declared in fields if declared})
        if depth < _DEPTH_MAX and type(cell) is list:
            if self._is_binary_list(cell):
                return f"{BINARY}[]"
            objects = [item for item in cell if type(item) in (dict, list)]
            return shared_type([self.type_of("", item, depth + 1) for item in objects], objects)
        return ""

    def _is_binary_list(self, items: list[Any]) -> bool:
        texts = (item for item in items if item not in (None, ""))
        return any(items) and all(
            type(text) is str and is_binary(self._by_text.get(text, "")) for text in texts
        )

    def add(self, value: Any, types: FieldTypes) -> None:
        """Let `type_of` inherit from another value too."""
        for item in value if type(value) is list else (value,):
            if type(item) is dict:
                for name, cell in item.items():
                    self._index_field(name, cell, types.get(name, ""))
            elif type(item) is list:
                self.add(item, types)
            elif type(item) is bytes:
                self._index_field("", item, BINARY)

    def _index_field(self, name: str, cell: Any, declared: str) -> None:
        if type(cell) is bytes:
            self._add_text(name, base64.b64encode(cell).decode(), BINARY)
        elif type(cell) is list and declared.endswith("[]"):
            _add(self._by_array, (name, array_key(cell)), declared)
            for item in cell if is_binary(declared.rstrip("[]")) else ():
                self._index_field("", item, declared if type(item) is list else BINARY)
        elif type(cell) in (dict, list):
            if (inner := unnest(declared)) or may_hold_bytes(cell):
                self.add(cell, inner)
        elif declared and isinstance(cell, str):
            self._add_text(name, cell, declared)
        elif declared and (cell is None or isinstance(cell, int | float)):
            _add(self._by_field, (name, type(cell), cell), declared)

    def _add_text(self, name: str, text: str, declared: str) -> None:
        _add(self._by_field, (name, str, text), declared)
        family = parse(declared).family
        if family is Family.JSON and _is_json(text):
            _add(self._by_text, text, declared)  # Without its type, a writer would parse it.
        elif len(text) >= _DISTINCTIVE_LENGTH:
            _add(self._by_text, text, "" if family in _PLAIN else declared)


def _is_json(text: str) -> bool:
    try:
        orjson.loads(str(text))
    except orjson.JSONDecodeError:
        return False
    return True


def array_key(value: Any) -> str:
    """Return a string that equal arrays share, whether their bytes are base64 or not."""
    if type(value) is list:
        return f"[{','.join(map(array_key, value))}]"
    return repr(base64.b64encode(value).decode() if type(value) is bytes else value)


def _add(index: dict[Any, str], key: Any, declared: str) -> None:
    earlier = index.setdefault(key, declared)
    if earlier != declared:
        index[key] = widest((earlier, declared))


def inherited_types(value: Any, types: FieldTypes, output: Any) -> FieldTypes:
    """Return the types of an output that was made from a value with `types`."""
    return TypeSource(value, types).types_of(output) if has_types(value, types) else NO_TYPES


def matcher(inputs: Iterable[tuple[Any, str]]) -> Callable[[str, Any], str]:
    """Return a function that finds the type of a named value among these values with types."""
    source, pending = TypeSource(None, NO_TYPES), list(inputs)

    def type_of(name: str, cell: Any) -> str:
        while pending:
            value, declared = untagged(*pending.pop())
            source.add(value, document_types(declared))
            if not name and type(value) is dict and len(value) == 1:
                (name,) = value
        return source.type_of(name, cell)

    return type_of
