"""JSONata's functions of numbers. All but `$sqrt` and a fractional `$power` are exact."""

import math
import re
from collections.abc import Callable
from decimal import Decimal
from functools import partial, reduce
from typing import Any, Final

from molecule.expression.custom_function import function_error, preview, reject_argument
from molecule.expression.evaluator import comparisons
from molecule.expression.evaluator.arithmetic import (
    EXACT,
    OPERATORS,
    Number,
    rounded,
    settled,
    to_number,
    too_many_digits,
)
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.values import (
    BOOLEAN,
    KINDS,
    NUMBER,
    TEXT,
    Tagged,
    is_empty,
    with_type,
)
from molecule.expression.functions.declaration import standard
from molecule.expression.nothing import NOTHING
from molecule.expression.pictures import decimals, integers
from molecule.model.types.exact_number import exact_fraction
from molecule.model.types.field_types import CALCULATED

_JSON_NUMBER: Final = re.compile(r"-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?")
_OTHER_BASE: Final = re.compile(r"0(?:[xX][0-9a-fA-F]{1,80}|[oO][0-7]{1,110}|[bB][01]{1,330})")
_SHORT_DIGITS: Final = 18
_DIGITS: Final = "0123456789abcdefghijklmnopqrstuvwxyz"
_POWER_DIGITS_MAX: Final = 10_000


def _number(value: Any) -> Any:
    if type(value) is str and len(value) <= _SHORT_DIGITS and value.isdigit() and value.isascii():
        return int(value)
    kind = KINDS[type(value)]
    if kind is NUMBER or kind is BOOLEAN:
        return value if kind is NUMBER else int(bool(value))
    if _OTHER_BASE.fullmatch(value):
        return settled(int(value, 0))
    number, form = to_number(value), _JSON_NUMBER.fullmatch(value)
    if number is not None and isinstance(value, Tagged) and value.quantity_type:
        return settled(number)
    if number is None or form is None:
        advice = "read other formats with $parse_decimal" if value else "write $number(a ?: null)"
        raise function_error(f"$number: {preview(value)} is not a number; {advice}")
    if form[1] and not form[2]:
        result = exact_fraction(format(number, "f"))
        return result if kind is TEXT else with_type(result, CALCULATED)
    return settled(int(number) if kind is TEXT and not form[2] else number)


def _absolute(number: Number) -> Any:
    return settled(OPERATORS["*"](number, -1 if number < 0 else 1))


def _round(number: Number, places: Number | None = None) -> Any:
    most = current().limits.expression_digits_max
    if places is not None and (not -most <= places <= most or places != int(places)):
        reject_argument("round", 2, f"an integer from {-most} to {most}", places)
    result = rounded(number, int(places or 0))
    return settled(result if places and places > 0 else int(result))


def _approximate(name: str, function: Callable[..., float], *operands: Number) -> Any:
    if not all(math.isfinite(Decimal(one)) for one in operands):
        raise too_many_digits(f"${name}: ")
    try:
        return settled(Decimal(repr(function(*map(float, operands)))))
    except ValueError, OverflowError:
        shown = " and ".join(map(preview, operands))
        raise function_error(f"${name}: there is no result for {shown}") from None


def _power(base: Number, exponent: Number) -> Any:
    if exponent != int(exponent):
        return _approximate("power", math.pow, base, exponent)
    _, digits, scale = Decimal(base).as_tuple()
    if abs(int(exponent)) * (len(digits) + abs(int(scale))) > _POWER_DIGITS_MAX:
        if abs(float(exponent) * math.log10(abs(float(base)) or 1)) < _SHORT_DIGITS:
            return _approximate("power", math.pow, base, exponent)
        raise too_many_digits("$power: ")
    times = abs(int(exponent))
    result = base**times if type(base) is int else EXACT.power(base, times) if times else 1
    return settled(result if exponent >= 0 else OPERATORS["/"](1, result))


def _random() -> float:
    return current().random.random()


def _total(items: list[Any]) -> Number:
    current().work(len(items))
    if set(map(type, items)) <= {int}:
        return sum(items)
    return reduce(EXACT.add, filter(None, map(to_number, items)), Decimal(0))


def _average(items: list[Any]) -> Any:
    return settled(OPERATORS["/"](_total(items), len(items))) if items else NOTHING


def _extreme(choose: Callable[..., int], items: list[Any]) -> Any:
    """Return the greatest or least number, or else date."""
    items = [item for item in items if not is_empty(item) and item != ""]
    are_times = all(isinstance(one, str) and comparisons.may_be_time(one) for one in items)
    keys: list[Any] = comparisons.sort_keys(items) if are_times else list(map(to_number, items))
    for item, key in zip(items, keys, strict=True):
        if key is None:
            reject_argument(choose.__name__, 1, "a list of numbers or of dates", item)
    if not items:
        return NOTHING
    at = choose(range(len(items)), key=keys.__getitem__)
    return items[at] if are_times else settled(keys[at])


def _format_base(number: Number, radix: Number | None = None) -> str:
    base = 10 if radix is None else int(rounded(radix, 0))
    if not 2 <= base <= len(_DIGITS):
        reject_argument("formatBase", 2, "from 2 to 36", radix)
    whole = int(rounded(number, 0))
    rest, digits = abs(whole), ""
    while rest:
        rest, digit = divmod(rest, base)
        digits = _DIGITS[digit] + digits
    return ("-" if whole < 0 else "") + (digits or "0")


def _format_number(number: Number, picture: str, options: Any = None) -> str:
    return decimals.format_number(Decimal(number), picture, options)


_of_numbers: Final = partial(standard, is_arithmetic=True)
FUNCTIONS: Final = (
    standard("number", "<(nsb)->", _number, gives_type=True),
    _of_numbers("abs", "<n->", _absolute),
    _of_numbers("floor", "<n->", lambda number: settled(math.floor(number))),
    _of_numbers("ceil", "<n->", lambda number: settled(math.ceil(number))),
    _of_numbers("round", "<n-n?>", _round),
    _of_numbers("power", "<n-n>", _power),
    _of_numbers("sqrt", "<n->", partial(_approximate, "sqrt", math.sqrt)),
    _of_numbers("sum", "<a<n>>", lambda items: settled(_total(items))),
    _of_numbers("average", "<a<n>>", _average),
    _of_numbers("max", "<a>", partial(_extreme, max)),
    _of_numbers("min", "<a>", partial(_extreme, min)),
    standard("random", "<>", _random),
    standard("formatBase", "<n-n?>", _format_base),
    standard("formatNumber", "<n-so?>", _format_number),
    standard(
        "formatInteger", "<n-s>", lambda one, form: integers.format_integer(math.floor(one), form)
    ),
    standard("parseInteger", "<s-s>", lambda one, form: settled(integers.parse_integer(one, form))),
)
