"""Decide which fields of a step's output keep a type of its input.

A field keeps its type if the input has a field with the same name and value, at any depth. A
decimal, time, UUID or binary value also keeps its type under another name. Bytes count as unchanged
in their base64 form, which is how expressions and scripts return them.
"""

import base64
from typing import Any, Final

from molecule.model.field_types import (
    BINARY,
    NO_TYPES,
    Family,
    FieldTypes,
    is_binary,
    nest,
    parse,
    shared_type,
    unnest,
    widest,
)

_ABSENT: Final = object()
_DISTINCTIVE_LENGTH: Final = 4
"""Shorter strings, such as "0", are too often equal by chance."""
_DEPTH_MAX: Final = 4
_PLAIN: Final = frozenset({Family.UNKNOWN, Family.TEXT, Family.JSON})


def has_types(value: Any, types: FieldTypes) -> bool:
    """Return whether anything can be inherited from a value."""
    return bool(types) or (type(value) is dict and bytes in map(type, value.values()))


class TypeSource:
    """A value with its types, from which any number of outputs inherit."""

    __slots__ = ("_by_array", "_by_field", "_by_text", "_is_indexed", "_types", "_value")

    def __init__(self, value: Any, types: FieldTypes) -> None:
        self._value, self._types = value, types
        self._by_field: dict[tuple[str, type, Any], str] = {}
        self._by_text: dict[str, str] = {}
        self._by_array: dict[tuple[str | None, str], str] = {}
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
            self._is_indexed = True
            self._index(self._value, self._types)
        if isinstance(cell, str):
            return self._by_field.get((name, str, cell)) or self._by_text.get(cell, "")
        if cell is None or isinstance(cell, int | float):
            return self._by_field.get((name, type(cell), cell), "")
        if self._by_array and type(cell) is list:
            key = array_key(cell)
            if declared := self._by_array.get((name, key)) or self._by_array.get((None, key)):
                return declared
        if depth < _DEPTH_MAX and type(cell) is dict:
            fields = ((key, self.type_of(key, item, depth + 1)) for key, item in cell.items())
            return nest({key: declared for key, declared in fields if declared})
        if depth < _DEPTH_MAX and type(cell) is list:
            objects = [item for item in cell if type(item) is dict]
            return shared_type([self.type_of("", item, depth) for item in objects], objects)
        return ""

    def _index(self, value: Any, types: FieldTypes) -> None:
        for item in value if type(value) is list else (value,):
            for name, cell in item.items() if type(item) is dict else ():
                if type(cell) is bytes:
                    self._add_text(name, base64.b64encode(cell).decode(), BINARY)
                elif not (declared := types.get(name)):
                    continue
                elif isinstance(cell, str):
                    self._add_text(name, cell, declared)
                elif cell is None or isinstance(cell, int | float):
                    _add(self._by_field, (name, type(cell), cell), declared)
                elif (inner := unnest(declared)) is not NO_TYPES:
                    self._index(cell, inner)
                elif type(cell) is list and declared.endswith("[]"):
                    self._add_array(name, cell, declared)

    def _add_array(self, name: str, items: list[Any], declared: str) -> None:
        key = array_key(items)
        _add(self._by_array, (name, key), declared)
        if any(items) and is_binary(declared.rstrip("[]")):
            _add(self._by_array, (None, key), declared)

    def _add_text(self, name: str, text: str, declared: str) -> None:
        _add(self._by_field, (name, str, text), declared)
        if len(text) >= _DISTINCTIVE_LENGTH:
            _add(self._by_text, text, "" if parse(declared).family in _PLAIN else declared)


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
