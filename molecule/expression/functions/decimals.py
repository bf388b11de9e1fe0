"""Functions whose decimals keep their places, such as `$mul` and `$round_half_up`.

They return decimal strings, which are numbers wherever they go.

Invariant: only `$div`, `$round_half_up` and `$format_decimal` round, to the requested places.
"""

from collections.abc import Callable
from decimal import ROUND_HALF_UP, Decimal
from functools import partial
from typing import Any, Final

from molecule.expression import number_pictures
from molecule.expression.custom_function import function_error, preview, reject_argument
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.arithmetic import (
    EXACT,
    Number,
    rounded,
    to_number,
    too_many_digits,
)
from molecule.expression.evaluator.budget import current
from molecule.expression.evaluator.comparisons import equal
from molecule.expression.evaluator.procedures import apply
from molecule.expression.evaluator.results import plain
from molecule.expression.evaluator.values import (
    KINDS,
    NUMERIC,
    Procedure,
    is_empty,
    list_of,
    tagger,
)
from molecule.expression.functions.declaration import added
from molecule.model.types.field_types import CALCULATED

_AS_DECIMAL: Final = tagger(str, CALCULATED)
_SHORT_LENGTH: Final = 20
_FEW_PLACES: Final = 6


def _written(name: str, number: Number) -> Any:
    text = str(number)
    if "E" in text or not number:
        text = format(number or EXACT.abs(number), "f")
    if len(text) > _SHORT_LENGTH:
        digits = len(text.lstrip("-").removeprefix("0.").replace(".", ""))
        if digits > current().limits.expression_digits_max:
            raise too_many_digits(f"${name}: ")
    return _AS_DECIMAL(text)


def _of_two(name: str, operation: Callable[..., Decimal]) -> Callable[[Number, Number], Any]:
    return lambda left, right: _written(name, operation(left, right))


def _places(name: str, position: int, value: Number) -> int:
    if type(value) is int and 0 <= value <= _FEW_PLACES:
        return value
    most = current().limits.expression_digits_max
    if not 0 <= value <= most or value != int(value):
        reject_argument(name, position, f"an integer from 0 to {most}", value)
    return int(value)


def divide_half_up(dividend: Number, divisor: Number, places: int) -> Decimal:
    """Return the quotient with `places` decimal places, rounding ties away from zero."""
    top, top_scale = dividend.as_integer_ratio()
    bottom, bottom_scale = divisor.as_integer_ratio()
    numerator, denominator = abs(top) * bottom_scale * 10**places, abs(bottom) * top_scale
    units = (2 * numerator + denominator) // (2 * denominator)
    return EXACT.scaleb(-units if (top < 0) != (bottom < 0) else units, -places)


def _divide(dividend: Number, divisor: Number, places: Number) -> Any:
    if not divisor:
        raise function_error("$div: division by zero")
    return _written("div", divide_half_up(dividend, divisor, _places("div", 3, places)))


def _round_half_up(number: Number, places: Number) -> Any:
    result = rounded(number, _places("round_half_up", 2, places), ROUND_HALF_UP)
    return _written("round_half_up", result)


def _format_of(
    name: str, picture: str, options: Any
) -> tuple[number_pictures.Picture, number_pictures.Style]:
    try:
        style = number_pictures.read_style(options and plain(options))
        return number_pictures.read_picture(picture), style
    except ValueError as error:
        raise function_error(f"${name}: {error}") from None


def _format(number: Number, picture: str, options: Any = None) -> str:
    form, style = _format_of("format_decimal", picture, options)
    return form.format(Decimal(number), style)


def _parse(text: Any, picture: str, options: Any = None) -> Any:
    form, style = _format_of("parse_decimal", picture, options)
    # A reader may have converted the text already. The point of a number never groups digits.
    if KINDS[type(text)] in NUMERIC and (parsed := to_number(text)) is not None:
        return _written("parse_decimal", parsed)
    if len(text) > 2 * current().limits.expression_digits_max + len(picture):
        raise too_many_digits("$parse_decimal: ")
    if (number := form.parse(text, style)) is None:
        example = form.format(Decimal("1234.5"), style)
        message = f"{preview(text)} is not a number such as {example}, in the format {picture}"
        raise ExpressionError(message, code="number_format")
    return _written("parse_decimal", number)


def _running_total(
    items: Any, amount_of: Procedure | None = None, key_of: Procedure | None = None
) -> list[Any]:
    totals, total, last_key = [], Decimal(0), None
    for item in list_of(items):
        current().spend(1)
        if key_of is not None and not equal(key := apply(key_of, item), last_key):
            total, last_key = Decimal(0), key
        amount = item if amount_of is None else apply(amount_of, item)
        if not is_empty(amount) and amount != "":
            if (number := to_number(amount)) is None:
                reject_argument("running_total", 1, "a number or a decimal string", amount)
            total = EXACT.add(total, number)
        totals.append(_written("running_total", total))
    return totals


_of_numbers: Final = partial(added, is_arithmetic=True)
FUNCTIONS: Final = (
    _of_numbers("decimal", "<n>", partial(_written, "decimal")),
    _of_numbers("add", "<nn>", _of_two("add", EXACT.add), operation=EXACT.add),
    _of_numbers("sub", "<nn>", _of_two("sub", EXACT.subtract), operation=EXACT.subtract),
    _of_numbers("mul", "<nn>", _of_two("mul", EXACT.multiply), operation=EXACT.multiply),
    _of_numbers("div", "<nnn>", _divide),
    _of_numbers("round_half_up", "<nn>", _round_half_up),
    added("format_decimal", "<nso?>", _format, check=number_pictures.check_call),
    added("parse_decimal", "<(sn)so?>", _parse, check=number_pictures.check_call, gives_type=True),
    added("running_total", "<xf?f?>", _running_total, gives_type=True),
)
