"""JSONata's operators on normalized values, for operands whose types are not known in advance."""

import math
import operator
from collections.abc import Callable
from typing import Any, Final, NoReturn

import orjson

from molecule.expression.compiled.values import (
    MISSING,
    NUMBER,
    SCALAR,
    STRING,
    Reader,
    Unsupported,
    number,
    require_json,
)
from molecule.expression.nothing import NOTHING

Binary = Callable[[Any, Any], Any]


def _remainder(left: float, right: float) -> float:
    if not right:
        raise Unsupported
    return math.fmod(left, right)


ARITHMETIC: Final[dict[str, Binary]] = {
    "+": operator.add,
    "-": operator.sub,
    "*": operator.mul,
    "/": operator.truediv,
    "%": _remainder,
}
ORDERINGS: Final[dict[str, Binary]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}
_CALCULABLE: Final = NUMBER | MISSING
_ORDERED: Final = NUMBER | STRING | MISSING


def decline() -> NoReturn:
    raise Unsupported


def calculate(operation: Binary, left: Any, right: Any) -> Any:
    if type(left) in NUMBER and type(right) in NUMBER:
        return number(operation(left, right))
    if type(left) in _CALCULABLE and type(right) in _CALCULABLE:
        return NOTHING
    raise Unsupported


def compare(operation: Binary, left: Any, right: Any) -> Any:
    if type(left) in NUMBER and type(right) in NUMBER:
        return operation(left, right)
    # JSONata orders by UTF-16 code units, which agrees with Python if one side is ASCII.
    if type(left) is str and type(right) is str and (left.isascii() or right.isascii()):
        return operation(left, right)
    if (left is NOTHING or right is NOTHING) and {type(left), type(right)} <= _ORDERED:
        return NOTHING
    raise Unsupported


def equality(expected: bool, reader: Reader, left: Any, right: Any) -> bool:  # noqa: FBT001
    """Evaluate `=` if `expected` is true, or else `!=`. The operands may be shallow."""
    if left is NOTHING or right is NOTHING:
        return False
    if type(left) in SCALAR or type(right) in SCALAR:
        return (left == right and (type(left) is bool) is (type(right) is bool)) is expected
    left_text, right_text = require_json(left), require_json(right)
    if len(left_text) <= reader.length_max:
        if left_text == right_text:
            return expected
        if orjson.loads(left_text) != orjson.loads(right_text):
            return not expected
    return _are_equal(reader.normalized(left), reader.normalized(right)) is expected


def _are_equal(left: Any, right: Any) -> bool:
    if type(left) is not type(right) or left != right:
        return False
    # Python takes true for 1, also inside an object or a list.
    if type(left) is dict:
        return all(_are_equal(item, right[key]) for key, item in left.items())
    return type(left) is not list or all(map(_are_equal, left, right))


def is_member(value: Any, items: Any) -> bool:
    if type(value) not in SCALAR:
        raise Unsupported
    candidates = items if type(items) is list else [items]
    return value is not NOTHING and any(_are_equal(value, item) for item in candidates)


def is_truthy(value: Any) -> bool:
    return any(map(is_truthy, value)) if type(value) is list else bool(value)


def to_string(value: Any) -> str:
    """Convert an operand of `&` to a string."""
    kind = type(value)
    if kind is str or kind is int:
        return str(value)
    if kind is float:
        text = f"{value:.15g}"
        # Python writes exponents differently, and rounds a tie to the even digit.
        if "e" in text or (float(text) != value and f"{value:.16g}".endswith("5")):
            raise Unsupported
        return text
    if kind is bool:
        return "true" if value else "false"
    if kind in SCALAR:
        return "null" if value is None else ""
    raise Unsupported


def build_list(*items: Any) -> list[Any]:
    if list in map(type, items):
        raise Unsupported  # Whether it is flattened depends on the syntax that produced it.
    return [item for item in items if item is not NOTHING]


def without_missing(fields: dict[str, Any]) -> dict[str, Any]:
    if NOTHING not in fields.values():
        return fields
    return {key: value for key, value in fields.items() if value is not NOTHING}
