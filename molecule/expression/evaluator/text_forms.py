"""Write values as text, for `&`, `$string` and `$serialize`."""

from decimal import Decimal
from typing import Any, Final

import orjson

from molecule.expression.custom_function import function_error
from molecule.expression.evaluator.budget import check_size, current
from molecule.expression.evaluator.results import plain
from molecule.expression.evaluator.values import (
    BOOLEAN,
    EMPTY,
    FUNCTION,
    KINDS,
    LIST,
    OBJECT,
    untagged,
)
from molecule.model.codec import lossless_json

_PLAIN_EXPONENTS: Final = range(-6, 21)


def to_text(value: Any) -> str:
    """Return a value as `&` writes it. An empty value adds nothing."""
    if type(value) is int:
        return str(value)
    if isinstance(value, str):
        return str.__str__(value)
    kind = KINDS[type(value)]
    if kind is EMPTY or kind is FUNCTION:
        return ""
    if kind is BOOLEAN:
        return "true" if value else "false"
    if kind is LIST or kind is OBJECT:
        return to_json(value)
    return number_text(untagged(value))


def number_text(number: float) -> str:
    """Return a number's digits. Only a very large or small one has an exponent."""
    text = repr(number)
    if type(number) is not float or "e" not in text:
        return "0" if text == "-0.0" else text.removesuffix(".0")
    exact = Decimal(text)
    return format(exact, "f" if exact.adjusted() in _PLAIN_EXPONENTS else "e")


def to_json(value: Any, *, is_indented: bool = False) -> str:
    """Return a value as JSON, in which a function is an empty string."""
    data = plain(_for_json(value))
    try:
        text = lossless_json.dumps(data, option=orjson.OPT_INDENT_2 if is_indented else 0)
    except TypeError as error:
        raise function_error(f"a value cannot be written as JSON: {error}") from None
    check_size(len(text))
    return text.decode()


def _for_json(value: Any) -> Any:
    if isinstance(value, dict):
        current().work(len(value) + 1)
        return {name: _for_json(cell) for name, cell in value.items()}
    if isinstance(value, list):
        current().work(len(value) + 1)
        return list(map(_for_json, value))
    value = untagged(value)
    if type(value) is float:
        return lossless_json.normalize(value)
    return "" if KINDS[type(value)] is FUNCTION else value
