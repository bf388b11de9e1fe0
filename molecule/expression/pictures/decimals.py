"""`$formatNumber`: XPath's decimal pictures, with exact digits and ties rounded to even."""

import re
import sys
from dataclasses import dataclass
from decimal import MAX_EMAX, MAX_PREC, MIN_EMIN, ROUND_HALF_EVEN, Context, Decimal
from functools import lru_cache
from typing import Any, Final, NamedTuple

from molecule.expression.custom_function import function_error, reject_argument
from molecule.expression.pictures.integers import group, group_from_left, in_family
from molecule.expression.pictures.words import DIGITS_MAX

_EXACT: Final = Context(MAX_PREC, ROUND_HALF_EVEN, MIN_EMIN, MAX_EMAX)
_SHAPE: Final = re.compile(r"([#,]*+[0,]*+)(?:\.([0,]*+[#,]*+))?(?:e(0+))?")
_MISPLACED_SEPARATOR: Final = re.compile(r",[,.]|\.,|^[^.]*,(?:e|$)")
_SYMBOL_LENGTH_MAX: Final = 20


class _Symbols(NamedTuple):
    """The options of `$formatNumber`, whose names have hyphens instead of underscores."""

    decimal_separator: str = "."
    grouping_separator: str = ","
    exponent_separator: str = "e"
    zero_digit: str = "0"
    digit: str = "#"
    pattern_separator: str = ";"
    minus_sign: str = "-"
    percent: str = "%"
    per_mille: str = "‰"
    infinity: str = "Infinity"
    NaN: str = "NaN"

    @property
    def roles(self) -> dict[str, str]:
        """The default symbol for each character that can be part of a picture's number."""
        return {
            **dict.fromkeys(in_family("0123456789", self.zero_digit), "0"),
            self.decimal_separator: ".",
            self.grouping_separator: ",",
            self.digit: "#",
            self.exponent_separator: "e",
        }


_DEFAULTS: Final = _Symbols()
_OPTIONS: Final = {name.replace("_", "-"): name for name in _Symbols._fields}
_SINGLE_CHARACTERS: Final = _Symbols._fields[:6]


@dataclass(frozen=True, slots=True)
class _Picture:
    symbols: _Symbols
    prefix: str
    suffix: str
    shift: int
    """The power of ten of a percent or per mille sign."""
    integer_min: int
    fraction_min: int
    fraction_max: int
    integer_separators: dict[int, str]
    fraction_separators: dict[int, str]
    exponent_min: int
    mantissa_digits: int
    """The digits before the point if there is an exponent."""

    def format(self, magnitude: Decimal) -> str:
        symbols, zero, exponent = self.symbols, self.symbols.zero_digit, ""
        number = magnitude.scaleb(self.shift, _EXACT)
        if self.exponent_min:
            # Rounding comes first, because it can carry into another digit.
            precision = self.mantissa_digits + self.fraction_max
            number = Context(precision, ROUND_HALF_EVEN, MIN_EMIN, MAX_EMAX).plus(number)
            power = number.adjusted() + 1 - self.mantissa_digits if number else 0
            number = number.scaleb(-power, _EXACT)
            exponent = symbols.exponent_separator + (symbols.minus_sign if power < 0 else "")
            exponent += in_family(str(abs(power)).zfill(self.exponent_min), zero)
        rounded = _EXACT.quantize(number, Decimal((0, (1,), -self.fraction_max)))
        integer, _, fraction = f"{rounded:f}".partition(".")
        integer = in_family(integer.lstrip("0").zfill(self.integer_min), zero)
        text = group(integer, self.integer_separators)
        if fraction := in_family(fraction.rstrip("0").ljust(self.fraction_min, "0"), zero):
            text += symbols.decimal_separator + group_from_left(fraction, self.fraction_separators)
        return f"{self.prefix}{text}{exponent}{self.suffix}"


def format_number(
    number: Decimal | int, picture: str, options: dict[str, Any] | None = None
) -> str:
    """Write a number with a picture such as `#,##0.00`."""
    if isinstance(number, bool) or not isinstance(number, int | Decimal):
        reject_argument("formatNumber", 1, "a number", number)
    if not isinstance(picture, str) or len(picture) > DIGITS_MAX:
        reject_argument("formatNumber", 2, "a picture such as #,##0.00", picture)
    number = Decimal(number)
    if not number.is_finite() or (number and number.adjusted() >= DIGITS_MAX):
        raise function_error(f"$formatNumber: the number has more than {DIGITS_MAX} digits")
    symbols = _DEFAULTS if options is None else _read_options(options)
    try:
        positive, negative = _read_picture(picture, symbols)
    except ValueError as error:
        message = f"$formatNumber: unsupported picture {picture[:60]}: {error}"
        raise function_error(message) from None
    if number >= 0:
        return positive.format(number.copy_abs())
    sign = "" if negative else symbols.minus_sign
    return sign + (negative or positive).format(number.copy_abs())


def _read_options(options: Any) -> _Symbols:
    if not isinstance(options, dict) or options.keys() - _OPTIONS.keys():
        reject_argument("formatNumber", 3, f"an object with any of {', '.join(_OPTIONS)}", options)
    for option, symbol in options.items():
        length_max = 1 if _OPTIONS[option] in _SINGLE_CHARACTERS else _SYMBOL_LENGTH_MAX
        if not isinstance(symbol, str) or not 0 < len(symbol) <= length_max:
            length = "one character" if length_max == 1 else f"1 to {length_max} characters"
            reject_argument("formatNumber", 3, f"an object whose {option} has {length}", options)
    symbols = _Symbols(**{_OPTIONS[option]: symbol for option, symbol in options.items()})
    nine = ord(symbols.zero_digit) + 9
    if nine > sys.maxunicode or not chr(nine).isprintable():
        reject_argument("formatNumber", 3, "an object whose zero-digit starts ten digits", options)
    return symbols


@lru_cache(maxsize=256)
def _read_picture(picture: str, symbols: _Symbols) -> tuple[_Picture, _Picture | None]:
    positive, *negative = picture.split(symbols.pattern_separator)
    if len(negative) > 1:
        raise ValueError("it has more parts than one for positive and one for negative numbers")
    return _read_part(positive, symbols), _read_part(negative[0], symbols) if negative else None


def _read_part(part: str, symbols: _Symbols) -> _Picture:
    roles = symbols.roles
    if symbols.decimal_separator == symbols.grouping_separator:
        # A decimal comma replaces the default grouping separator.
        roles[symbols.decimal_separator] = "."
    shape = "".join(roles.get(sign, " ") for sign in part)
    # Outside the digits, an exponent separator is ordinary text.
    start, end = len(shape) - len(shape.lstrip(" e")), len(shape.rstrip(" e"))
    match = _SHAPE.fullmatch(shape[start:end])
    if match is None or _MISPLACED_SEPARATOR.search(match[0]):
        raise ValueError("its digits and separators are not in an order such as #,##0.0#e0")
    integer, fraction, exponent = match.groups("")
    if not (integer + fraction).strip(","):
        raise ValueError("it has no digit")
    prefix, suffix = part[:start], part[end:]
    percents, per_milles = (
        prefix.count(sign) + suffix.count(sign) for sign in (symbols.percent, symbols.per_mille)
    )
    if percents + per_milles + bool(exponent) > 1:
        raise ValueError("it may have only one percent sign, per mille sign or exponent")
    integer_min, fraction_min = integer.count("0"), fraction.count("0")
    fraction_max = len(fraction.replace(",", ""))
    # XPath's adjustments make sure that every number shows a digit.
    if not integer_min and not fraction_max and exponent:
        fraction_min = fraction_max = 1
    if not integer_min and (not fraction_max or (exponent and "#" in integer)):
        integer_min = 1
    return _Picture(
        symbols,
        prefix,
        suffix,
        shift=2 * percents + 3 * per_milles,
        integer_min=integer_min,
        fraction_min=fraction_min or int(not integer_min),
        fraction_max=fraction_max,
        integer_separators=_separators(integer[::-1], symbols.grouping_separator),
        fraction_separators=_separators(fraction, symbols.grouping_separator),
        exponent_min=len(exponent),
        mantissa_digits=integer.count("0"),
    )


def _separators(shape: str, separator: str) -> dict[int, str]:
    indexes = (index for index, sign in enumerate(shape) if sign == ",")
    return {index - earlier: separator for earlier, index in enumerate(indexes)}
