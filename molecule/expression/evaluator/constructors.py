"""Build lists, objects and edited copies."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from molecule.expression.custom_function import preview
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import paths
from molecule.expression.evaluator.arithmetic import to_number
from molecule.expression.evaluator.budget import STRIDE, check_items, current
from molecule.expression.evaluator.values import (
    KINDS,
    Tagged,
    TaggedList,
    TaggedObject,
    is_empty,
    items_of,
    list_of,
    long_id_as_text,
    tagger,
    untagged,
    with_type,
)
from molecule.expression.nothing import NOTHING
from molecule.model.types.field_types import CALCULATED, admits, unnest

ANY_FRACTION: Final = float("0.5")
"""Stands for the result of a calculation, whose precision no column's type limits."""


def build_list(*parts: Any) -> list[Any]:
    """Apply `[...]`. A part that is a list adds its items."""
    items: list[Any] = []
    for part in parts:
        if isinstance(part, list):
            if len(part) > STRIDE:
                check_items(len(items) + len(part))
                current().work()
            items += part
        elif part is not NOTHING:
            items.append(part)
    return items


def build_range(first: Any, last: Any) -> list[int]:
    """Apply `..`."""
    bounds = []
    for value in (first, last):
        number = to_number(value)
        if number is not None and number == int(number):
            bounds.append(int(number))
        elif not is_empty(value):
            message = f"the ends of a range must be whole numbers, but got {preview(value)}"
            raise ExpressionError(message, code="T2003")
    if len(bounds) < 2:
        return []
    check_items(count := bounds[1] - bounds[0] + 1)
    current().work(max(count, 0))
    return list(range(bounds[0], bounds[1] + 1))


def without_missing(fields: dict[str, Any]) -> dict[str, Any]:
    """Return an object without the fields that have no result."""
    for value in fields.values():
        if value is NOTHING:
            return {name: one for name, one in fields.items() if one is not NOTHING}
    return fields


def _name_of(key: Any) -> str:
    if not isinstance(key, str) and not isinstance(key := long_id_as_text(key), str):
        message = f"the key of an object must be a string, but got {preview(key)}; use $string"
        raise ExpressionError(message, code="T1003")
    return str.__str__(key) if type(key) is not str else key


def _repeated(name: str) -> ExpressionError:
    return ExpressionError(f"two keys of an object are both {preview(name)}", code="D1009")


def build_object(*pairs: Any) -> dict[str, Any]:
    """Apply `{...}` to one value, given each key and a function that returns its value."""
    fields = {}
    for key, function in zip(pairs[::2], pairs[1::2], strict=True):
        if key is not NOTHING:
            if (name := _name_of(key)) in fields:
                raise _repeated(name)
            fields[name] = function()
    return without_missing(fields)


def grouped(value: Any, *pairs: paths.OfItem) -> dict[str, Any]:
    """Apply `{...}` to the items of a value, given a function for each key and each value."""
    return groups(items_of(value) or [NOTHING], pairs, _joined)


def _joined(items: list[Any]) -> Any:
    return items[0] if len(items) == 1 else build_list(*items)


def groups(
    items: list[Any], pairs: Sequence[paths.OfItem], join: Callable[[list[Any]], Any]
) -> dict[str, Any]:
    """Return an object with a field for each key, whose value is computed from its items."""
    members: dict[str, tuple[int, list[Any]]] = {}
    keys = [paths.mapped(function, items) for function in pairs[::2]]
    for at, item in enumerate(items):
        for number, column in enumerate(keys):
            if (key := column[at]) is not NOTHING:
                owner, group = members.setdefault(name := _name_of(key), (number, []))
                if owner != number:
                    raise _repeated(name)
                group.append(item)
    values = paths.mapped(lambda one: pairs[2 * one[0] + 1](join(one[1])), list(members.values()))
    return without_missing(dict(zip(members, values, strict=True)))


def cloned(value: Any) -> Any:
    """Return a deep copy."""
    if not isinstance(value, dict | list):
        return value
    current().work(len(value) + 1)
    copy: Any = (
        {name: cloned(cell) for name, cell in value.items()}
        if isinstance(value, dict)
        else list(map(cloned, value))
    )
    # A record's type follows from its fields, which a transform may change.
    if isinstance(value, TaggedObject | TaggedList) and not unnest(value.declared):
        copy = type(value)(copy)
        copy.declared, copy.original = value.declared, None
    return copy


def transformed(
    value: Any, location: paths.OfItem, update: paths.OfItem, removal: paths.OfItem | None = None
) -> Any:
    """Apply `|location|update, removal|` to a copy of a value."""
    result = cloned(value)
    for match in items_of(location(result)):
        current().spend(1)
        fields = update(match)
        if not isinstance(fields, dict) and not is_empty(fields):
            message = f"a transform's update must be an object, but got {preview(fields)}"
            raise ExpressionError(message, code="T2011")
        if isinstance(match, dict) and fields:
            match.update(cloned(fields))  # It may contain the match itself.
        for name in list_of(removal(match)) if removal else ():
            if not isinstance(name, str):
                message = f"a transform deletes fields by name, but got {preview(name)}"
                raise ExpressionError(message, code="T2012")
            if isinstance(match, dict):
                match.pop(name, None)
    return result


class Admission(dict[type, Callable[[Any], Any] | None]):
    """Removes a type from a conditional's result if another branch may not fit that type.

    With `paid ?? "never"`, a later row would not fit a column that was created as a date.
    """

    def __init__(self, others: Iterable[Any]) -> None:
        self._others = list(others)
        self._has_calculation = any(one is ANY_FRACTION for one in self._others)

    def __missing__(self, class_: type) -> Callable[[Any], Any] | None:
        self[class_] = None
        if issubclass(class_, Tagged) and not self._fits(class_):
            self[class_] = untagged
            if class_.is_decimal and KINDS[class_] is not KINDS[class_.base]:
                self[class_] = tagger(class_.base, CALCULATED, hides_type=True)
        elif issubclass(class_, Tagged) and class_.is_decimal and self._has_calculation:
            self[class_] = lambda value: with_type(untagged(value), CALCULATED)
        return self[class_]

    def _fits(self, class_: type[Tagged]) -> bool:
        return admits("numeric" if class_.is_decimal else class_.declared, self._others)

    def admitted(self, value: Any) -> Any:
        """Return the value with or without its type."""
        convert = self[type(value)]
        return value if convert is None else convert(value)
