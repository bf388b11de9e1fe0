"""Functions of lists, of objects and of any value."""

from collections.abc import Hashable, Iterator
from functools import cmp_to_key, partial
from typing import Any, Final, NoReturn

from molecule.expression.custom_function import function_error, reject_argument
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator import constructors, paths
from molecule.expression.evaluator.budget import check_items, current
from molecule.expression.evaluator.comparisons import identity, sorted_positions, truth
from molecule.expression.evaluator.procedures import apply
from molecule.expression.evaluator.values import (
    BOOLEAN,
    DIGITS,
    EMPTY,
    FUNCTION,
    KINDS,
    LIST,
    NUMBER,
    OBJECT,
    TEXT,
    Procedure,
    Sequence,
    TaggedObject,
    collapsed,
    is_empty,
    list_of,
    long_id_as_text,
)
from molecule.expression.functions.declaration import added, standard
from molecule.expression.nothing import NOTHING
from molecule.model.types.absent_fields import PRESENT, states_of, with_states
from molecule.model.types.field_types import nest, unnest

_ZIPPED_LISTS: Final = 16
"""So many lists of the greatest length can be zipped."""
_TYPE_NAMES: Final = {
    TEXT: "string",
    NUMBER: "number",
    DIGITS: "number",
    BOOLEAN: "boolean",
    EMPTY: "null",
    LIST: "array",
    OBJECT: "object",
    FUNCTION: "function",
}


def _append(first: Any, second: Any) -> Any:
    if first is NOTHING or second is NOTHING:
        return second if first is NOTHING else first
    return constructors.build_list(first, second)


def _sort(items: list[Any], follows: Procedure | None = None) -> list[Any]:
    if follows is not None:
        return sorted(items, key=cmp_to_key(lambda a, b: -truth(apply(follows, b, a))))
    return [items[at] for at in sorted_positions([items], "<")] if len(items) > 1 else items


def _shuffle(items: list[Any]) -> list[Any]:
    return current().random.sample(items, len(items))


def _distinct(value: Any) -> Any:
    if not isinstance(value, list):
        return value
    first: dict[Hashable, Any] = {}
    work = current().work
    for key, item in zip(paths.mapped(identity, value), value, strict=True):
        work(1)
        first.setdefault(key, item)
    items = list(first.values())
    return collapsed(items) if type(value) is Sequence else items


def _zip(*lists: Any) -> list[list[Any]]:
    columns = list(map(list_of, lists))
    check_items(len(columns) * min(map(len, columns)) // _ZIPPED_LISTS)
    return list(map(list, zip(*columns, strict=False)))


def _answers(items: list[Any], function: Procedure) -> Iterator[Any]:
    return (apply(function, item, at, items) for at, item in enumerate(items))


def _map(items: list[Any], function: Procedure) -> Any:
    return collapsed([one for one in _answers(items, function) if one is not NOTHING])


def _kept(items: list[Any], test: Procedure | None) -> list[Any]:
    answers = _answers(items, test) if test else [True] * len(items)
    return [item for item, answer in zip(items, answers, strict=True) if truth(answer)]


def _single(items: list[Any], test: Procedure | None = None) -> Any:
    if len(matches := _kept(items, test)) != 1:
        message = f"$single: exactly one item must match, but {len(matches)} do"
        raise ExpressionError(message, code="D3138" if matches else "D3139")
    return matches[0]


def _reduce(items: list[Any], function: Procedure, total: Any = NOTHING) -> Any:
    if function.arity < 2:
        reject_argument("reduce", 2, "a function of at least two arguments", function)
    start = int(total is NOTHING and bool(items))
    total = items[0] if start else total
    for at in range(start, len(items)):
        total = apply(function, total, items[at], at, items)
    return total


def _objects_in(value: Any) -> Iterator[Any]:
    current().spend(1)
    if isinstance(value, list):
        for item in value:
            yield from _objects_in(item)
    else:
        yield value


def _keys(value: Any) -> Any:
    objects = (one for one in _objects_in(value) if isinstance(one, dict))
    return collapsed(list({name: None for one in objects for name in one}))


def _spread(value: Any) -> Any:
    if not isinstance(value, dict | list):
        return value
    parts: list[Any] = []
    for one in _objects_in(value):
        parts += [{name: cell} for name, cell in one.items()] if isinstance(one, dict) else [one]
        current().work(len(parts))
    return parts if parts and isinstance(value, list) else collapsed(parts)


def _merge(objects: list[dict[str, Any]]) -> dict[str, Any]:
    merged: dict[str, Any] = {}
    for fields in objects:
        current().work(len(fields))
        merged.update(fields)
    known = [states_of(unnest(one.declared)) for one in objects if type(one) is TaggedObject]
    if not any(known):
        return merged
    # A field that a mapping has named, and that no object has, is still to be written.
    states = {name: state for each in known for name, state in each.items()}
    result = TaggedObject(merged)
    result.declared = nest(with_states({}, states | dict.fromkeys(merged, PRESENT)))
    result.original = None
    return result


def _each(fields: dict[str, Any], function: Procedure) -> Any:
    results = (apply(function, cell, name, fields) for name, cell in fields.items())
    return collapsed([one for one in results if one is not NOTHING])


def _sift(fields: dict[str, Any], test: Procedure) -> Any:
    return {at: one for at, one in fields.items() if truth(apply(test, one, at, fields))} or NOTHING


def _lookup(value: Any, name: Any) -> Any:
    name = long_id_as_text(name)
    if not isinstance(name, str) and not is_empty(name):
        reject_argument("lookup", 2, "a string", name)
    return NOTHING if is_empty(name) else paths.lookup(value, name)


def _error(message: str | None = None) -> NoReturn:
    raise ExpressionError(message or "$error was called", code="D3137")


def _assert(holds: Any, message: str | None = None) -> Any:
    if KINDS[type(holds)] not in (BOOLEAN, EMPTY):
        reject_argument("assert", 1, "true or false", holds)
    if not holds:
        raise ExpressionError(message or "$assert failed", code="D3141")
    return NOTHING


def _require(value: Any, message: Any) -> Any:
    if is_empty(value):
        shown = message if isinstance(message, str) else "a value is missing"
        raise function_error(f"$require: {shown}")
    return value


_copying: Final = partial(standard, copies=True)
FUNCTIONS: Final = (
    standard("boolean", "<x->", truth),
    standard("not", "<x->", lambda value: not truth(value)),
    standard("exists", "<x>", lambda value: not is_empty(value)),
    standard("type", "<x>", lambda one: one if one is NOTHING else _TYPE_NAMES[KINDS[type(one)]]),
    standard("count", "<x>", lambda value: len(list_of(value))),
    standard("keys", "<x->", _keys),
    standard("error", "<s?>", _error, gives_type=True),
    standard("assert", "<xs?>", _assert),
    _copying("append", "<xx>", _append),
    _copying("sort", "<af?>", _sort),
    _copying("reverse", "<a>", lambda items: items[::-1]),
    _copying("shuffle", "<a>", _shuffle),
    _copying("distinct", "<x>", _distinct),
    _copying("zip", "<x+>", _zip),
    _copying("map", "<af>", _map),
    _copying("filter", "<af>", lambda items, test: collapsed(_kept(items, test))),
    _copying("single", "<af?>", _single),
    _copying("reduce", "<afx?>", _reduce),
    _copying("lookup", "<x-x>", _lookup),
    _copying("spread", "<x->", _spread),
    _copying("merge", "<a<o>>", _merge),
    _copying("each", "<o-f>", _each),
    _copying("sift", "<o-f>", _sift),
    _copying("clone", "<(oa)->", constructors.cloned),
    added("list", "<x>", list_of, copies=True),
    added("require", "<xx>", _require, copies=True),
)
