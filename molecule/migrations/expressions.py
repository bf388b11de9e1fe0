"""Spell the result of an expression as releases up to 0.8.0 did, because keys were stored so.

Those releases sorted fields, calculated with floats unless an operand had the type decimal, wrote
15 digits of a number, and wrote null as `null`. Their conditions are not kept, because those gave
several records one key. `key_conditions` finds the stored versions that have such a key.
"""

import math
import operator
from collections.abc import Callable
from copy import copy
from dataclasses import replace
from decimal import ROUND_HALF_UP, Context, Decimal
from functools import partial, reduce
from typing import Any, Final

import orjson

from molecule.expression.evaluator import text_forms
from molecule.expression.evaluator.arithmetic import OPERATORS, Quotient, settled
from molecule.expression.evaluator.budget import check_size, current
from molecule.expression.evaluator.library import Dialect
from molecule.expression.evaluator.values import FUNCTION, KINDS, is_empty, untagged
from molecule.expression.expression import Expression
from molecule.expression.functions import numbers, strings
from molecule.expression.nothing import NOTHING
from molecule.expression.source_tree import Form, Term, is_operator, walk
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import SAFE_INTEGER_MAX

_TEXT_DIGITS: Final = Context(prec=15, rounding=ROUND_HALF_UP)
_BUILT_IN: Final = {one.name: one for one in (*numbers.FUNCTIONS, *strings.FUNCTIONS)}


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


def _is_float(value: Any) -> bool:
    """Return whether a value was calculated with as a float, which holds small integers too."""
    if getattr(value, "is_decimal", False) or isinstance(value, bool):
        return False
    return isinstance(value, float) or (isinstance(value, int) and abs(value) <= SAFE_INTEGER_MAX)


def _calculate(symbol: str, of_floats: Callable[[Any, Any], Any], left: Any, right: Any) -> Any:
    has_fraction = isinstance(left, float) or isinstance(right, float) or symbol == "/"
    if has_fraction and _is_float(left) and _is_float(right) and (right or symbol not in "/%"):
        result = of_floats(float(left), float(right))
        if abs(result) <= SAFE_INTEGER_MAX:
            return lossless_json.normalize(result)
    result = OPERATORS[symbol](left, right)
    return float(result) if isinstance(result, Quotient) else result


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
    add = _OPERATORS["+"] if all(map(_is_float, items)) else OPERATORS["+"]
    return reduce(add, (one for one in items if not is_empty(one)), 0)


def _average(items: list[Any]) -> Any:
    return settled(_OPERATORS["/"](_total(items), len(items))) if items else NOTHING


def _shortened(number: float) -> float:
    return number if number.is_integer() else float(_TEXT_DIGITS.plus(Decimal(number)))


def _plain(value: Any, of_float: Callable[[float], float]) -> Any:
    if isinstance(value, dict):
        current().work(len(value) + 1)
        return {name: _plain(cell, of_float) for name, cell in value.items()}
    if isinstance(value, list):
        current().work(len(value) + 1)
        return [_plain(item, of_float) for item in value]
    if isinstance(value := untagged(value), float):
        return lossless_json.normalize(of_float(float(value)))
    return "" if KINDS[type(value)] is FUNCTION else value


def _json(value: Any, of_float: Callable[[float], float], option: int = 0) -> str:
    text = lossless_json.dumps(_plain(value, of_float), option=option)
    check_size(len(text))
    return text.decode()


def _text(value: Any) -> str:
    if isinstance(value, dict | list) or untagged(value) is None:
        return _json(value, _shortened)
    return text_forms.to_text(_plain(value, _shortened))


def _string(value: Any, is_indented: Any = None) -> Any:
    if is_indented and isinstance(value, dict | list):
        return _json(value, _shortened, orjson.OPT_INDENT_2)
    return NOTHING if value is NOTHING else _text(value)


def _serialize(value: Any) -> Any:
    return value if is_empty(value) else _json(value, float)


_FUNCTIONS: Final = tuple(
    replace(_BUILT_IN[name], call=call)
    for name, call in {
        "string": _string,
        "serialize": _serialize,
        "sum": lambda items: settled(_total(items)),
        "average": _average,
    }.items()
)
_DIALECT: Final = Dialect({**_OPERATORS, "text": _text}, _FUNCTIONS, _sorted)
_KEEPING_NULL: Final = _DIALECT._replace(
    operators={**_DIALECT.operators, "present": lambda value: value is not NOTHING}
)
"""With a constant default, a null tells records apart as well as that default does."""
