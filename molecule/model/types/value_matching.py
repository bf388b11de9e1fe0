"""Find types by comparing values, for code whose copies cannot be traced.

Scripts, JavaScript functions, extensions, an operator's corrections and `sql.transform` with
`types: values` return plain values. A process with `keep_types: by_value` also compares the results
of its expressions, as release 0.5.0 did. Nothing else may use this module.

A field keeps its type if the input has a field with the same name and value, at any depth. Bytes
count as unchanged in their base64 form.
"""

import base64
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import lru_cache
from typing import Any, Final

import orjson

from molecule.model.types.field_types import (
    BINARY,
    NO_TYPES,
    Family,
    FieldTypes,
    binary_part,
    completed,
    document_types,
    is_binary,
    item_type,
    list_type,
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
_SHOWN_BY_VALUES: Final = _PLAIN | {Family.BOOLEAN, Family.INTEGER, Family.FLOAT}
_SAMPLE_PER_PART: Final = 32
_NESTED_COLUMNS_MAX: Final = 256
"""Bounds the work for objects whose keys are data."""

_Path = tuple[str | None, ...]
"""Field names, with None for the items of a list."""


def has_types(value: Any, types: FieldTypes) -> bool:
    """Return whether anything can be inherited from a value."""
    return bool(types) or (type(value) is not bytes and may_hold_types(value))


class TypeSource:
    """Values with their types, from which any number of outputs inherit.

    With `by_name`, only binary and JSON strings keep their types under another name, and no other
    field prevents that. Otherwise any distinctive string does, unless fields of two types hold it.
    `doubts` receives the strings of an output that lack a type for either of those reasons.
    With `by_name` or `keeps_items`, a whole document or an item that is one value has a type too.
    """

    def __init__(
        self,
        *inputs: tuple[Any, str],
        by_name: bool = False,
        keeps_items: bool = False,
        doubts: set[str] | None = None,
    ) -> None:
        self._doubts = set() if doubts is None else doubts
        self._keeps_items = by_name or keeps_items
        self._typed_texts: set[str] = set()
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
            return output, document_types(declared if self._keeps_items else of_fields(declared))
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
        return fields, types if inherited == types else inherited

    def typed(self, name: str, cell: Any, depth: int = 0) -> tuple[Any, str]:
        """Return one field of an output with its type."""
        if not self._is_indexed:
            self._is_indexed = True
            for value, declared in self._inputs:
                self._index(
                    "", value, declared if self._keeps_items else without_item_types(declared)
                )
        if isinstance(cell, str):
            renamed = "" if (name, cell) in self._untyped else self._by_text.get(cell, "")
            declared = self._by_field.get((name, str, cell)) or renamed
            if not declared and cell in self._typed_texts:
                self._doubts.add(cell)
            return cell, declared
        if cell is None or isinstance(cell, int | float):
            return cell, self._by_field.get((name, type(cell), cell), "")
        is_array = self._by_array and type(cell) is list
        if is_array and (declared := self._by_array.get((name, _array_key(cell)), "")):
            return cell, declared
        if depth < _DEPTH_MAX and type(cell) is dict:
            return object_of({key: self.typed(key, item, depth + 1) for key, item in cell.items()})
        if depth < _DEPTH_MAX and type(cell) is list:
            items = [self.typed(f"{name}[]", item, depth + 1) for item in cell]
            return list_of(items) if self._keeps_items else _list_by_value(items)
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
        if family not in _PLAIN:
            self._typed_texts.add(text)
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


def _list_by_value(items: list[tuple[Any, str]]) -> tuple[Any, str]:
    """Like `list_of`, but a single value in a list keeps no other type than binary."""
    values, declared = list_of(items)
    if may_hold_types(values):
        values = list_of([(item, binary_part(own)) for item, own in items])[0]
    return values, without_item_types(declared)


@lru_cache(maxsize=1024)
def without_item_types(declared: str) -> str:
    """Return a type in which a list of single values has a type only if it is an SQL array."""
    if not (types := unnest(declared)):
        return declared
    kept = {name: without_item_types(own) for name, own in types.items() if name != "[]"}
    return nest({name: own for name, own in kept.items() if own})


def of_fields(declared: str) -> str:
    """Return the type of a whole document under `by_value`, where only fields have types."""
    return without_item_types(declared) if unnest(declared) else ""


def kept_in(container: str, declared: str) -> str:
    """Return what remains of a type under `by_value`, in the document or in a variable."""
    is_binary_only = container in ("properties", "cached")
    return without_item_types(binary_part(declared) if is_binary_only else declared)


def of_strings(value: Any, declared: str, texts: Collection[str]) -> str:
    """Return a value's type without the fields that hold none of these strings."""
    items = value if isinstance(value, list) else [value]
    while list in map(type, items):
        items = [item for one in items for item in (one if type(one) is list else (one,))]
    if not (types := unnest(declared)):
        is_held = any(isinstance(item, str) and item in texts for item in items)
        return declared if is_held and _is_hidden(declared.rstrip("[]")) else ""
    objects = [item for item in items if isinstance(item, dict)]
    kept = {at: of_strings([one.get(at) for one in objects], types[at], texts) for at in types}
    return nest({name: own for name, own in kept.items() if own})


def completed_by_value(output: Any, declared: str, value: Any, types: FieldTypes) -> str:
    """Return the type of a container, whose untyped fields take the types of equal inputs."""
    if not isinstance(output, dict | list):
        return declared
    return completed(without_item_types(declared), nest(inherited_types(value, types, output)))


def stored_type(result: Any, declared: str, value: Any, types: FieldTypes) -> str:
    """Return the type of a step's result that `output` stores in the step's input."""
    if declared or not isinstance(result, str | list) or not has_types(value, types):
        return declared
    return TypeSource((value, value_type(value, types))).typed("", result)[1]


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


class ColumnMatcher:
    """Samples each part of a statement's result, and then looks for the samples in the input."""

    def __init__(self) -> None:
        self._computed: dict[str, str] = {}
        self._samples: dict[_Path, set[int]] = {}

    def add(self, name: str, values: list[Any], sql_type: str) -> None:
        """Sample a part of a column that has this type in the database."""
        # Every sum of integers is a HUGEINT, however small it is.
        if _is_hidden(sql_type) and sql_type != "HUGEINT":
            self._computed[name] = sql_type
            return
        for path, inner, _ in _with_nested(name, values, ""):
            self._samples.setdefault(path, set()).update(_sample(inner))

    def resolve(self, inputs: Iterable[tuple[str, list[Any], str]]) -> FieldTypes:
        """Return the result's types, given the name, values and type of each input column."""
        wanted = set[int]().union(*self._samples.values())
        seen: dict[_Path, set[int]] = {}
        declared: dict[_Path, set[str]] = {}
        for field, values, kind in (one for each in inputs for one in _typed_columns(*each)):
            if field in self._samples or _is_hidden(kind):
                hashes = map(hash, _comparable(values))
                seen.setdefault(field, set()).update(wanted.intersection(hashes))
                declared.setdefault(field, set()).add(kind)
        types = nest(self._computed)
        for path, sample in self._samples.items():
            origins = [field for field, hashes in seen.items() if sample <= hashes]
            found = {kind for field in origins for kind in declared[field] if sample}
            kind = widest(declared[path] if path in origins else set(filter(_is_hidden, found)))
            for step in reversed(path):
                kind = kind and (list_type(kind) if step is None else nest({step: kind}))
            types = completed(types, kind)
        return unnest(types)


def _typed_columns(
    name: str, values: list[Any], declared: str
) -> Iterator[tuple[_Path, list[Any], str]]:
    for path, inner, kind in _with_nested(name, values, declared):
        if kind and not unnest(kind):
            yield path, inner, kind
        elif content := [one for one in inner if type(one) is bytes]:
            yield path, content, BINARY


def _with_nested(
    name: str, values: list[Any], declared: str
) -> Iterator[tuple[_Path, list[Any], str]]:
    """Yield a column, and then the columns of the fields and items inside its values."""
    pending: list[tuple[_Path, list[Any], str]] = [((name,), values, declared)]
    for path, outer, kind in pending:
        yield path, outer, kind
        if {dict, list}.isdisjoint(map(type, outer)):
            continue
        if items := [item for one in outer if type(one) is list for item in one]:
            pending.append(((*path, None), items, kind.rstrip("[]")))
        objects = [one for one in outer if type(one) is dict]
        keys = list(dict.fromkeys(key for one in objects for key in one))
        pending.extend(
            ((*path, key), [one.get(key) for one in objects], unnest(kind).get(key, ""))
            for key in keys[: max(_NESTED_COLUMNS_MAX - len(pending), 0)]
        )


def _sample(values: list[Any]) -> Iterable[int]:
    """Hash the first values, the extremes and one of each length, where a stray value shows."""
    keys = _comparable(values)
    by_length = dict(zip(map(len, keys), keys, strict=True))
    numbers = list(filter(None, values)) if set(map(type, values)) <= {int, type(None)} else []
    extremes = [_key(pick(numbers or keys)) for pick in (min, max) if keys]
    return map(hash, (*keys[:_SAMPLE_PER_PART], *by_length.values(), *extremes))


def _is_hidden(declared: str) -> bool:
    return parse(declared).family not in _SHOWN_BY_VALUES


def _comparable(values: list[Any]) -> list[str]:
    return [one if type(one) is str else _key(one) for one in values if one is not None]


def _key(value: Any) -> str:
    """Return the same key for a value, whichever other values its batch has."""
    if type(value) is list:
        return _array_key(value)
    if type(value) is bytes:
        return base64.b64encode(value).decode()
    return value if isinstance(value, str) else f"\0{value!r}"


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
