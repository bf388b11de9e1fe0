"""Spell the result of an expression as releases up to 0.8.0 did, because keys were stored so.

Those releases sorted fields, calculated with floats unless an operand had the type decimal, wrote
15 digits of a number, and wrote null as `null`. Their conditions are not kept, because those gave
several records one key. `key_conditions` finds the stored versions that have such a key.
"""

import math
import operator
import re
from collections.abc import Callable
from copy import copy
from dataclasses import replace
from decimal import ROUND_HALF_UP, Context, Decimal
from functools import partial, reduce
from typing import Any, Final

import orjson

from molecule.expression.custom_function import Function
from molecule.expression.evaluator import text_forms
from molecule.expression.evaluator.arithmetic import OPERATORS, Quotient, settled
from molecule.expression.evaluator.budget import check_size, current
from molecule.expression.evaluator.library import Dialect
from molecule.expression.evaluator.procedures import Native
from molecule.expression.evaluator.values import FUNCTION, KINDS, Tagged, is_empty, untagged
from molecule.expression.expression import Expression
from molecule.expression.functions import numbers, strings, times
from molecule.expression.nothing import NOTHING
from molecule.expression.source_tree import Form, Term, is_operator, walk
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import SAFE_INTEGER_MAX, ExactNumber
from molecule.model.types.field_types import CALCULATED

_TEXT_DIGITS: Final = Context(prec=15, rounding=ROUND_HALF_UP)
_BELOW_MILLISECOND: Final = re.compile(r"(?<=\.[0-9]{3})[0-9]+")
_BUILT_IN: Final = {
    one.name: one for one in (*numbers.FUNCTIONS, *strings.FUNCTIONS, *times.FUNCTIONS)
}
_ROUND: Final = Native(_BUILT_IN["round"]).value


def as_0_8(expression: Expression) -> Expression:
    """Return the form of an expression that spells its result as a stored key has it."""
    keeps_null = not has_fallback(expression.program.tree)
    return expression.in_dialect(_KEEPING_NULL if keeps_null else _DIALECT)


def has_fallback(tree: Term) -> bool:
    """Return whether an expression has a `??` whose right side is not a constant."""
    constants = (Form.STRING, Form.NUMBER, Form.CONSTANT)
    defaults = (one.operands[1] for one in walk(tree) if is_operator(one, "??"))
    return any(one.form not in constants for one in defaults)


def _sorted(value: Any) -> Any:
    if not isinstance(value, dict | list):
        return value
    result = copy(value)  # A copy keeps the evaluator's class, with its type.
    result.clear()
    if isinstance(result, dict):
        result.update((name, _sorted(value[name])) for name in sorted(value))
    else:
        result.extend(map(_sorted, value))
    return result


class _Float(Tagged, float):
    """A float result with its exact value, which counts if a decimal joins the calculation."""

    declared = ""
    is_decimal = False
    base = float
    plain = staticmethod(lossless_json.normalize)  # type: ignore[assignment]
    exact: Any


class _Quotient(_Float):
    """An endless quotient of decimals, which became a float only at the end of a calculation."""

    is_decimal = True


def _is_float(value: Any) -> bool:
    """Return whether a value was calculated with as a float, which holds small integers too."""
    if getattr(value, "is_decimal", False) or isinstance(value, bool):
        return False
    return isinstance(value, float) or (isinstance(value, int) and abs(value) <= SAFE_INTEGER_MAX)


def _exact(value: Any) -> Any:
    return value.exact if isinstance(value, _Float) else value


def _calculate(
    symbol: str, of_floats: Callable[[float, float], float], left: Any, right: Any
) -> Any:
    exact = OPERATORS[symbol](_exact(left), _exact(right))
    if not isinstance(exact, Decimal) or abs(exact) > SAFE_INTEGER_MAX:
        return exact
    if _is_float(left) and _is_float(right) and (right or symbol not in "/%"):
        result = _Float(of_floats(float(left), float(right)))
    elif isinstance(exact, Quotient):
        result = _Quotient(exact)
    else:
        return exact
    result.exact = exact
    return result


_OPERATORS: Final = {
    symbol: partial(_calculate, symbol, of_floats)
    for symbol, of_floats in {
        "+": operator.add,
        "-": operator.sub,
        "*": operator.mul,
        "/": operator.truediv,
        "%": math.fmod,
    }.items()
}


def _total(items: list[Any]) -> Any:
    current().work(len(items))
    addends = [one for one in items if not is_empty(one)]
    add = _OPERATORS["+"] if all(map(_is_float, addends)) else OPERATORS["+"]
    return _ended(reduce(add, addends, 0))


def _average(items: list[Any]) -> Any:
    return settled(_ended(_OPERATORS["/"](_total(items), len(items)))) if items else NOTHING


def _ended(result: Any) -> Any:
    """Return a function's float result, whose exact value no later operator could use."""
    return float(result) if type(result) is _Float else result


def _round(value: Any, places: Any = NOTHING) -> Any:
    is_float = _is_float(value)
    arguments = (value if is_float else _exact(value), places)
    result = _ROUND.call(NOTHING, arguments)
    return untagged(result) if is_float else result


def _shortened(number: Any) -> Any:
    """Return a float, or a calculated fraction of any length, with 15 digits."""
    if isinstance(number, float):
        is_long = not number.is_integer()
    else:
        is_calculated = (
            isinstance(number, ExactNumber) and getattr(number, "declared", "") == CALCULATED
        )
        is_long = is_calculated and "." in number and abs(float(number)) <= SAFE_INTEGER_MAX
    return float(_TEXT_DIGITS.plus(Decimal(float(number)))) if is_long else number


def _plain(value: Any, of_scalar: Callable[[Any], Any]) -> Any:
    if isinstance(value, dict):
        current().work(len(value) + 1)
        return {name: _plain(cell, of_scalar) for name, cell in value.items()}
    if isinstance(value, list):
        current().work(len(value) + 1)
        return [_plain(item, of_scalar) for item in value]
    is_function = KINDS[type(value)] is FUNCTION
    return "" if is_function else lossless_json.normalize(untagged(of_scalar(value)))


def _json(value: Any, of_scalar: Callable[[Any], Any], option: int = 0) -> str:
    text = lossless_json.dumps(_plain(value, of_scalar), option=option)
    check_size(len(text))
    return text.decode()


def _written(value: Any) -> Any:
    """Return a scalar for the JSON of `$string`, which has fewer exponents than `orjson`'s."""
    value = lossless_json.normalize(untagged(_shortened(value)))
    return ExactNumber(text_forms.number_text(value)) if isinstance(value, float) else value


def _text(value: Any) -> str:
    if isinstance(value, dict | list) or untagged(value) is None:
        return _json(value, _written)
    return text_forms.to_text(_plain(value, _shortened))


def _string(value: Any, is_indented: Any = None) -> Any:
    if is_indented and isinstance(value, dict | list):
        return _json(value, _written, orjson.OPT_INDENT_2)
    return NOTHING if value is NOTHING else _text(value)


def _serialize(value: Any) -> Any:
    return value if is_empty(value) else _json(value, untagged)


def _in_milliseconds(name: str, arguments: int = 1) -> Function:
    """Return a function whose times end at the millisecond if it gets this many arguments."""
    function = _BUILT_IN[name]

    def call(*given: Any) -> Any:
        text = function.call(*given) if function.call else None
        return _BELOW_MILLISECOND.sub("", text) if text and len(given) >= arguments else text

    return replace(function, call=call)


_FUNCTIONS: Final = (
    replace(_BUILT_IN["string"], call=_string),
    replace(_BUILT_IN["serialize"], call=_serialize),
    replace(_BUILT_IN["sum"], call=lambda items: settled(_total(items))),
    replace(_BUILT_IN["average"], call=_average),
    replace(_BUILT_IN["round"], call=_round, signature="<x-x?>"),
    *map(_in_milliseconds, ("instant", "parse_date")),
    *(_in_milliseconds(name, arguments=3) for name in ("add_days", "add_months")),
)
_DIALECT: Final = Dialect({**_OPERATORS, "text": _text}, _FUNCTIONS, _sorted)
_KEEPING_NULL: Final = _DIALECT._replace(
    operators={**_DIALECT.operators, "present": lambda value: value is not NOTHING}
)
"""With a constant default, a null tells records apart as well as that default does."""
