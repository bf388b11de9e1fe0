"""Find types by comparing values, for code whose copies cannot be traced.

Scripts, JavaScript functions, extensions and an operator's corrections return plain values.

A field keeps its type if the input has a field with the same name and value, at any depth. Bytes
count as unchanged in their base64 form.
"""

import base64
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Any, Final

import orjson

from molecule.model.types.absent_fields import ABSENT
from molecule.model.types.field_types import (
    BINARY,
    NO_TYPES,
    Family,
    FieldTypes,
    binary_part,
    document_types,
    is_binary,
    item_type,
    nest,
    parse,
    unnest,
    value_type,
    widest,
)
from molecule.model.types.typed_values import list_of, may_hold_types, object_of, unwrapped

_ABSENT: Final = object()
_DISTINCTIVE_LENGTH: Final = 4
"""Shorter strings without a decimal point, such as "0", are too often equal by chance."""
_DEPTH_MAX: Final = 32
_PLAIN: Final = frozenset({Family.UNKNOWN, Family.TEXT, Family.JSON})


def has_types(value: Any, types: FieldTypes) -> bool:
    """Return whether anything can be inherited from a value."""
    return bool(types) or (type(value) is not bytes and may_hold_types(value))


class TypeSource:
    """Values with their types, from which any number of outputs inherit.

    With `by_name`, only binary and JSON strings keep their types under another name, and no other
    field prevents that. Otherwise any distinctive string does, unless fields of two types hold it.
    With `by_name` or `keeps_items`, a whole document or an item that is one value has a type too.
    """

    def __init__(
        self,
        *inputs: tuple[Any, str],
        by_name: bool = False,
        keeps_items: bool = False,
    ) -> None:
        self._keeps_items = by_name or keeps_items
        self._inputs, self._by_name = inputs, by_name
        self._by_field: dict[tuple[str, type, Any], str] = {}
        self._by_text: dict[str, str] = {}
        self._by_array: dict[tuple[str, str], str] = {}
        self._untyped: set[tuple[str, str]] = set()
        self._is_indexed = False

    def typed_document(self, output: Any) -> tuple[Any, FieldTypes]:
        """Return the value that replaces the first input, with its `Document.types`."""
        before, declared = self._inputs[0]
        if output is before:
            return output, document_types(declared)
        if type(output) is not dict or type(before) is not dict:
            output, declared = self.typed("", output)
            return output, document_types(declared if self._keeps_items else _of_fields(declared))
        fields, inherited, types = dict(output), {}, unnest(declared)
        for name, cell in output.items():
            old = before.get(name, _ABSENT)
            is_same = old == cell and (type(old) is bool) == (type(cell) is bool)
            if old is cell or (is_same and not may_hold_types(old)):
                own = types.get(name, "")
            else:
                fields[name], own = self.typed(name, cell)
            if own:
                inherited[name] = own
        if ABSENT in types and before.keys() <= output.keys():  # It is still the mapped record.
            inherited[ABSENT] = types[ABSENT]
        return fields, types if inherited == types else inherited

    def typed(self, name: str, cell: Any, depth: int = 0) -> tuple[Any, str]:
        """Return one field of an output with its type."""
        if not self._is_indexed:
            self._is_indexed = True
            for value, declared in self._inputs:
                self._index(
                    "", value, declared if self._keeps_items else _without_item_types(declared)
                )
        if isinstance(cell, str):
            renamed = "" if (name, cell) in self._untyped else self._by_text.get(cell, "")
            return cell, self._by_field.get((name, str, cell)) or renamed
        if cell is None or isinstance(cell, int | float):
            return cell, self._by_field.get((name, type(cell), cell), "")
        is_array = self._by_array and type(cell) is list
        if is_array and (declared := self._by_array.get((name, _array_key(cell)), "")):
            return cell, declared
        if depth < _DEPTH_MAX and type(cell) is dict:
            return object_of({key: self.typed(key, item, depth + 1) for key, item in cell.items()})
        if depth < _DEPTH_MAX and type(cell) is list:
            items = [self.typed(f"{name}[]", item, depth + 1) for item in cell]
            return list_of(items) if self._keeps_items else _list_without_item_types(items)
        return cell, ""

    def _index(self, name: str, cell: Any, declared: str) -> None:
        cell, declared = unwrapped(cell, declared)
        if type(cell) is bytes:
            self._index_text(name, base64.b64encode(cell).decode(), BINARY)
        elif isinstance(cell, str):
            self._index_text(name, cell, declared)
        elif type(cell) is dict:
            if (types := unnest(declared)) or may_hold_types(cell):
                for key, item in cell.items():
                    self._index(key, item, types.get(key, ""))
        elif type(cell) is list:
            shared = item_type(declared)
            if declared.endswith("[]"):
                _add(self._by_array, (name, _array_key(cell)), declared)
                shared = shared if is_binary(shared) else ""
            for item in cell if shared or may_hold_types(cell) else ():
                self._index(f"{name}[]", item, shared)
        elif declared and (cell is None or isinstance(cell, int | float)):
            _add(self._by_field, (name, type(cell), cell), declared)

    def _index_text(self, name: str, text: str, declared: str) -> None:
        family = parse(declared).family
        if declared:
            _add(self._by_field, (name, str, text), declared)
        else:
            self._untyped.add((name, text))
        is_json = family is Family.JSON and _is_json(text)  # A writer would otherwise parse it.
        if self._by_name:
            if text and (family is Family.BINARY or (is_json and text not in self._by_text)):
                self._by_text[text] = declared
        elif is_json:
            _add(self._by_text, text, declared)
        elif declared if len(text) >= _DISTINCTIVE_LENGTH else "." in text:
            _add(self._by_text, text, "" if family in _PLAIN else declared)


def _list_without_item_types(items: list[tuple[Any, str]]) -> tuple[Any, str]:
    """Like `list_of`, but a single value in a list keeps no other type than binary."""
    values, declared = list_of(items)
    if may_hold_types(values):
        values = list_of([(item, binary_part(own)) for item, own in items])[0]
    return values, _without_item_types(declared)


@lru_cache(maxsize=1024)
def _without_item_types(declared: str) -> str:
    """Return a type in which a list of single values has a type only if it is an SQL array."""
    if not (types := unnest(declared)):
        return declared
    kept = {name: _without_item_types(own) for name, own in types.items() if name != "[]"}
    return nest({name: own for name, own in kept.items() if own})


def _of_fields(declared: str) -> str:
    """Return the type of a whole document in which only fields have types."""
    return _without_item_types(declared) if unnest(declared) else ""


def inherited_types(value: Any, types: FieldTypes, output: Any) -> FieldTypes:
    """Return the types of an output that was made from a value with `types`."""
    if output is value:
        return types
    if not has_types(value, types):
        return NO_TYPES
    return TypeSource((value, value_type(value, types))).typed_document(output)[1]


def matcher(inputs: Iterable[tuple[Any, str]]) -> Callable[[str, Any], str]:
    """Return a function that finds the type of a named value among these values with types.

    A value without a name takes that of an input's only field.
    """
    listed = list(inputs)
    source = TypeSource(*listed, by_name=True)
    only = [
        at for value, _ in listed if isinstance(value, dict) and len(value) == 1 for at in value
    ]
    return lambda name, cell: source.typed(name or "".join(only[-1:]), cell)[1]


def _array_key(value: Any) -> str:
    """Return a string that equal arrays share, whether their bytes are base64 or not."""
    if type(value) is list:
        return f"[{','.join(map(_array_key, value))}]"
    return repr(base64.b64encode(value).decode() if type(value) is bytes else value)


def _is_json(text: str) -> bool:
    try:
        orjson.loads(str(text))
    except orjson.JSONDecodeError:
        return False
    return True


def _add(index: dict[Any, str], key: Any, declared: str) -> None:
    earlier = index.setdefault(key, declared)
    if earlier != declared:
        index[key] = widest((earlier, declared))
