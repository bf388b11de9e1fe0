"""The steps of a path, with JSONata's rules for flattening.

A step takes and returns *results*: what the previous step gave for each of its items. The next step
flattens them, and `finished` turns the last ones into the path's value.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from itertools import batched
from typing import Any

from molecule.expression.evaluator.arithmetic import to_number
from molecule.expression.evaluator.budget import STRIDE, check_items, current
from molecule.expression.evaluator.comparisons import sorted_positions, truth
from molecule.expression.evaluator.values import (
    KINDS,
    NUMBER,
    KeptList,
    Sequence,
    collapsed,
    items_of,
)
from molecule.expression.nothing import NOTHING
from molecule.model.types.exact_number import ExactNumber

type OfItem = Callable[[Any], Any]


def mapped(function: OfItem, items: list[Any]) -> list[Any]:
    """Return the result of a function for each item, within the limits."""
    run = current()
    if len(items) <= STRIDE:
        run.spend(len(items))
        return list(map(function, items))
    results: list[Any] = []
    for part in batched(items, STRIDE, strict=False):
        run.spend(len(part))
        results += map(function, part)
    return results


def flattened(results: Iterable[Any]) -> Sequence:
    """Return the items of the results."""
    items = Sequence()
    for result in results:
        if isinstance(result, list) and type(result) is not KeptList:
            if len(result) > STRIDE:
                check_items(len(items) + len(result))
            items += result
        elif result is not NOTHING:
            items.append(result)
    return items


def step(results: list[Any], function: OfItem) -> list[Any]:
    """Evaluate a step for each item."""
    return [one for one in mapped(function, flattened(results)) if one is not NOTHING]


def field_step(results: list[Any], name: str) -> list[Any]:
    """Read a field of each item."""
    items = flattened(results)
    current().spend(len(items))
    return [
        found
        for item in items
        if (found := item.get(name, NOTHING) if isinstance(item, dict) else lookup(item, name))
        is not NOTHING
    ]


def finished(results: list[Any]) -> Any:
    """Return the value of a path. A list that is the only result stays a list."""
    if len(results) == 1 and type(results[0]) is not Sequence:
        return results[0]
    return collapsed(flattened(results))


def finished_list(results: list[Any]) -> Any:
    """Return the value of a path with `[]`, which is a list unless it is nothing."""
    only = results[0] if len(results) == 1 else None
    if isinstance(only, list) and not isinstance(only, Sequence | KeptList):
        return only
    return list(flattened(results)) or NOTHING


def kept(value: Any) -> Any:
    """Apply `[]` to a value that is no path."""
    if type(value) is Sequence:
        return list(value) or NOTHING
    return value if value is NOTHING else items_of(value)


def settled_selection(value: Any) -> Any:
    """Return the value of a predicate that no step follows."""
    return collapsed(value) if type(value) is Sequence else value


def lookup(value: Any, name: str) -> Any:
    """Return a field of an object, or of all objects in a list."""
    if isinstance(value, dict):
        return value.get(name, NOTHING)
    if not isinstance(value, list):
        return NOTHING
    current().spend(len(value))
    return collapsed(flattened(lookup(item, name) for item in value))


def follow(value: Any, names: Iterable[str]) -> Any:
    """Evaluate a path that has only field names."""
    rest = iter(names)
    for name in rest:
        if isinstance(value, dict):
            value = value.get(name, NOTHING)
        elif isinstance(value, list):
            results = field_step([value], name)
            for later in rest:
                results = field_step(results, later)
            return finished(results)
        else:
            return NOTHING
    return value


def wildcard(value: Any) -> Any:
    """Apply `*`."""
    cells = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return collapsed(Sequence(_leaves(cells)))


def _leaves(values: Iterable[Any]) -> Iterator[Any]:
    run = current()
    for value in values:
        run.spend(1)
        if isinstance(value, list):
            yield from _leaves(value)
        else:
            yield value


def descendants(value: Any) -> Any:
    """Apply `**`."""
    run, found, rest = current(), Sequence(), [value]
    while rest:
        run.spend(1)
        item = rest.pop()
        if isinstance(item, list):
            rest += reversed(item)
        elif item is not NOTHING:
            found.append(item)
            if isinstance(item, dict):
                rest += reversed(item.values())
    return collapsed(found)


def indexed(value: Any, index: int) -> Any:
    """Apply a predicate that is a number."""
    items = items_of(value)
    return items[index] if -len(items) <= index < len(items) else NOTHING


def filtered(value: Any, predicate: OfItem) -> Sequence:
    """Apply a predicate."""
    items = items_of(value)
    return selected(items, mapped(predicate, items))


def filtered_alike(value: Any, answer: Any) -> Sequence:
    """Apply a predicate that has one answer for all items, as in `$row[$column]`."""
    items = items_of(value)
    if type(answer) is not int:
        return selected(items, [answer] * len(items))
    return Sequence([items[answer]] if -len(items) <= answer < len(items) else [])


def selected(items: list[Any], answers: list[Any]) -> Sequence:
    """Return the items whose answer is true, or is a number that gives the item's position."""
    chosen = Sequence()
    for at, answer in enumerate(answers):
        if answer is True:
            chosen.append(items[at])
        elif answer is not False:
            chosen += [items[at]] * _times_selected(answer, at, len(items))
    return chosen


def _times_selected(answer: Any, position: int, count: int) -> int:
    numbers = items_of(answer)
    current().work(len(numbers))
    if not all(KINDS[type(one)] is NUMBER or isinstance(one, ExactNumber) for one in numbers):
        return truth(answer)
    indexes = [math.floor(to_number(one) or 0) for one in numbers]
    return indexes.count(position) + indexes.count(position - count)


def ordered(items: list[Any], directions: str, *keys: OfItem) -> Sequence:
    """Apply `^`. A single item needs no key."""
    if len(items) <= 1:
        return Sequence(items)
    order = sorted_positions([mapped(key, items) for key in keys], directions)
    return Sequence(map(items.__getitem__, order))
