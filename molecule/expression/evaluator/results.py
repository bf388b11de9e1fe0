"""Turn the evaluator's values into JSON values and their declared types."""

from functools import lru_cache
from itertools import compress, repeat
from typing import Any, Final

from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.budget import check_size, current
from molecule.expression.evaluator.values import (
    FUNCTION,
    KINDS,
    PLAIN_SCALARS,
    Tagged,
    TaggedList,
    TaggedObject,
)
from molecule.model.types.field_types import completed, nest, unnest
from molecule.model.types.typed_values import list_of

_ITEM_BYTES: Final = 4
"""About the least that JSON needs for a value and its punctuation."""
_UNCHECKED_BYTES: Final = 4096


def exported(value: Any, *, keeps_types: bool = True) -> tuple[Any, str]:
    """Return a result and its type. Raises `ExpressionError` if it is too large or no data."""
    if type(value) in PLAIN_SCALARS:
        return value, ""
    if isinstance(value, Tagged):
        return type(value).plain(value), value.declared
    return _Exporter(keeps_types).container(value, 1)


def plain(value: Any) -> Any:
    """Return a result without its type."""
    return exported(value, keeps_types=False)[0]


def exported_column(results: list[Any], *, keeps_types: bool) -> tuple[list[Any], list[str] | str]:
    """Return results with the type of each, or with the one type that all have."""
    classes: set[Any] = set(map(type, results))
    tagged = classes - PLAIN_SCALARS
    if not tagged:
        return results, ""
    if classes == {dict} and (flat := _flat_objects(results, keeps_types)):
        return flat
    if not all(issubclass(one, Tagged) for one in tagged):
        pairs = [exported(one, keeps_types=keeps_types) for one in results]
        return [value for value, _ in pairs], [declared for _, declared in pairs]
    types = {one: getattr(one, "declared", "") for one in classes}
    if len(classes) == 1:
        values = list(map(classes.pop().plain, results))
    else:
        converters = {one: one.plain for one in tagged}
        values = [converters[type(one)](one) if type(one) in tagged else one for one in results]
    if len(distinct := set(types.values())) == 1 or not keeps_types:
        return values, distinct.pop()
    return values, list(map(types.__getitem__, map(type, results)))


def _flat_objects(objects: list[Any], keeps_types: bool) -> tuple[list[Any], list[str]] | None:  # noqa: FBT001
    """Export objects by column, if they have the same fields and only small single values."""
    names = tuple(objects[0])
    if not names or not all(map(names.__eq__, map(tuple, objects))):
        return None
    columns, types, size = [], [], 0
    for cells in zip(*map(dict.values, objects), strict=True):
        if not all(
            one in PLAIN_SCALARS or issubclass(one, Tagged) for one in set(map(type, cells))
        ):
            return None
        values, declared = exported_column(list(cells), keeps_types=keeps_types)
        size += max([len(one) for one in values if type(one) is str], default=0)
        columns.append(values)
        types.append([declared] * len(cells) if isinstance(declared, str) else declared)
    if size + len("".join(names)) > _UNCHECKED_BYTES:
        return None
    shapes = list(zip(*types, strict=True))
    nested = {one: nest(dict(compress(zip(names, one, strict=True), one))) for one in set(shapes)}
    rebuilt = map(dict, map(zip, repeat(names), zip(*columns, strict=True)))
    return list(rebuilt), list(map(nested.__getitem__, shapes))


class _Exporter:
    """Copies one result, and counts its size. A value can occur in it any number of times."""

    __slots__ = ("_checked", "_keeps_types", "_run", "_size")

    def __init__(self, keeps_types: bool) -> None:  # noqa: FBT001
        self._keeps_types, self._run = keeps_types, current()
        self._size = self._checked = 0

    def container(self, value: Any, depth: int) -> tuple[Any, str]:
        kind = type(value)
        if KINDS[kind] is FUNCTION:
            message = "the result is or contains a function; call it, as in $uppercase(name)"
            raise ExpressionError(message, code="function")
        if depth > self._run.limits.expression_depth_max:
            raise self._run.too_deep()
        own = value.declared if kind is TaggedObject or kind is TaggedList else ""
        if own and depth == 1 and value.original is not None:
            return value.original, own
        result, declared = (self._object if isinstance(value, dict) else self._list)(value, depth)
        if self._size - self._checked > _UNCHECKED_BYTES or depth == 1:
            self._checked = self._size
            if self._size > self._run.limits.expression_result_bytes_max:
                check_size(self._size)
            if depth > 1:
                self._run.work()
        # The parts of a record may have tags of their own, but those of an array or of JSON do not.
        return result, completed(declared, own) if unnest(own) else own or declared

    def _object(self, value: dict[str, Any], depth: int) -> tuple[Any, str]:
        fields, types, size = dict(value), [], _ITEM_BYTES * (len(value) + 1)
        for name, cell in value.items():
            size += len(name) + len(cell) if isinstance(cell, str) else len(name)
            if type(cell) in PLAIN_SCALARS:
                continue
            if isinstance(cell, Tagged):
                fields[name], declared = type(cell).plain(cell), cell.declared
            else:
                fields[name], declared = self.container(cell, depth + 1)
            if declared:
                types.append((name, declared))
        self._size += size
        return fields, _object_type(tuple(types)) if types and self._keeps_types else ""

    def _list(self, value: list[Any], depth: int) -> tuple[Any, str]:
        self._size += 2 * len(value) + 2 + sum(len(one) for one in value if isinstance(one, str))
        if PLAIN_SCALARS.issuperset(map(type, value)):
            return list(value), ""
        pairs = [
            exported(item)
            if type(item) in PLAIN_SCALARS or isinstance(item, Tagged)
            else self.container(item, depth + 1)
            for item in value
        ]
        if self._keeps_types and any(declared for _, declared in pairs):
            return list_of(pairs)
        return [item for item, _ in pairs], ""


@lru_cache(maxsize=1024)
def _object_type(types: tuple[tuple[str, str], ...]) -> str:
    return nest(dict(types))
