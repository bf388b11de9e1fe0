"""The steps of a path that binds variables with `@` or `#`, or that reads a parent with `%`."""

from collections.abc import Callable
from typing import Any, NamedTuple

from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import constructors, paths
from molecule.expression.evaluator.budget import check_items
from molecule.expression.evaluator.values import collapsed, items_of
from molecule.expression.nothing import NOTHING


class Item(NamedTuple):
    """A value that a path has reached, the item that it was read from, and the bound variables."""

    value: Any
    parent: Item | None
    bound: dict[str, Any]


type OfItem = Callable[[Item], Any]


def start(context: Any, parent: Item | None, *, is_whole: bool) -> list[Item]:
    """Return the items that the first step reads."""
    values = [context] if is_whole or not isinstance(context, list) else context
    return [Item(value, parent, {}) for value in values]


def parent_of(parent: Item | None) -> Item:
    """Apply `%`."""
    if parent is None:
        message = "% has no value here, because the path before it does not lead into a field"
        raise ExpressionError(message, code="S0217")
    return parent


def parents(items: list[Item]) -> list[Item]:
    """Apply the step `%`."""
    return [parent_of(item.parent)._replace(bound=item.bound) for item in items]


def children(
    items: list[Item], function: OfItem, *, has_parent: bool, focus: str = "", index: str = ""
) -> list[Item]:
    """Evaluate a step. With `focus`, its results are bound and the context stays."""
    reached: list[Item] = []
    for item, result in zip(items, paths.mapped(function, items), strict=True):
        parent = item if has_parent else item.parent if focus else None
        for at, value in enumerate(items_of(result)):
            bound = item.bound | {index: at} if index else item.bound
            if focus:
                reached.append(Item(item.value, parent, bound | {focus: value}))
            else:
                reached.append(Item(value, parent, bound))
        check_items(len(reached))
    return reached


def unflattened(function: OfItem) -> OfItem:
    """Return a step whose list is one result, as that of a step `[...]` is."""
    return lambda item: [function(item)]


def within(items: list[Item], path: Callable[[Item], list[Item]]) -> list[Item]:
    """Evaluate a step that is itself a path, whose items keep their parents."""
    reached: list[Item] = []
    for item, inner in zip(items, paths.mapped(path, items), strict=True):
        reached += [one._replace(bound=item.bound | one.bound) for one in inner]
        check_items(len(reached))
    return reached


def numbered(items: list[Item], index: str) -> list[Item]:
    """Apply `#` after a predicate or a sort."""
    return [item._replace(bound=item.bound | {index: at}) for at, item in enumerate(items)]


def values_of(items: list[Item]) -> list[Any]:
    """Return the values that a path has reached."""
    return [item.value for item in items]


def merged(items: list[Item]) -> Item:
    """Return the items of one group as one, in which each variable has all its values."""
    if len(items) <= 1:
        return items[0] if items else Item(NOTHING, None, {})
    bound = {name: paths.flattened(one.bound[name] for one in items) for name in items[0].bound}
    return Item(collapsed(paths.flattened(values_of(items))), items[0].parent, bound)


def grouped(items: list[Item], *pairs: OfItem) -> dict[str, Any]:
    """Apply `{...}`."""
    return constructors.groups(items or [merged([])], pairs, merged)
