"""Evaluate rounded decimal arithmetic and changes of case on Arrow columns of strings.

Decimals are calculated as scaled 64-bit integers. If any row overflows, fails or is unusual, the
whole batch is left to the generated Python code.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from molecule.data.rows.arrow_arrays import Array, characters, integers, pa, pc, text
from molecule.data.rows.arrow_columns import ArrowColumn
from molecule.data.rows.columns import Column, Kind
from molecule.expression.source_tree import Form, Term, without_parentheses
from molecule.model.types.field_types import CALCULATED, Family, is_decimal, parse
from molecule.model.types.quantities import MONEY

_DIGITS: Final = 18
_PLACES_MAX: Final = 6
"""Arrow formats smaller numbers with an exponent."""
_DECIMAL: Final = r"^-?[0-9]{1,12}(?:\.[0-9]{1,6})?$"
_CASES: Final = {"$uppercase": pc.ascii_upper, "$lowercase": pc.ascii_lower}
_SUMS: Final = {
    **dict.fromkeys(("$add", "+"), pc.add_checked),
    **dict.fromkeys(("$sub", "-"), pc.subtract_checked),
}


class Unsupported(Exception):
    """The batch is left to the generated code."""


class _Scaled(NamedTuple):
    units: Array
    places: int


def evaluate(tree: Term, columns: Mapping[str, Column], digits_max: int) -> Column | None:
    """Return the result for each row, or None if the expression or a row is not supported."""
    try:
        match tree:
            case Term(Form.CALL, "$round_half_up") if digits_max > 2 * _DIGITS:
                return ArrowColumn(_formatted(_decimals(tree, columns)), Kind.TEXT, CALCULATED)
            case Term(Form.CALL, name, _, (operand,)) if name in _CASES:
                strings = _strings(operand, columns)
                if characters(strings).isascii():
                    return ArrowColumn(_CASES[name](strings), Kind.TEXT)
    except Unsupported, pa.ArrowInvalid:
        pass
    return None


def _strings(term: Term, columns: Mapping[str, Column], *, as_test: bool = False) -> Array:
    column = columns.get(term.text) if term.form is Form.NAME else None
    if not (column and column.is_arrow and column.kind is Kind.TEXT and column.mixed is None):
        raise Unsupported
    is_text = parse(column.declared).family in (Family.TEXT, Family.UNKNOWN)
    is_text &= column.declared != MONEY
    if not (is_text or is_decimal(column.declared)) or (as_test and is_decimal(column.declared)):
        raise Unsupported
    return column.array


def _digits(term: Term, columns: Mapping[str, Column]) -> Array:
    """Return an operand of a decimal function as strings, or as one string if it is constant."""
    match term := without_parentheses(term):
        case Term(Form.STRING | Form.NUMBER, value) if value.isascii():
            return text(value)
        case Term(Form.OPERATOR, "-", _, (Term(Form.NUMBER, value),)):
            return text(f"-{value}")
        case Term(Form.OPERATOR, "?:", _, (then, otherwise)):
            return _digits(term._replace(text="?", operands=(then, then, otherwise)), columns)
        # Unless the test guards its own value, text that spells zero is an error.
        case Term(Form.OPERATOR, "?", _, (condition, then, otherwise)) if condition[:2] == then[:2]:
            tested = _strings(condition, columns, as_test=True).fill_null(text(""))
            is_true = pc.not_equal(tested, text(""))
            return pc.if_else(is_true, _digits(then, columns), _digits(otherwise, columns))
    return _strings(term, columns)


def _decimals(term: Term, columns: Mapping[str, Column]) -> _Scaled:
    match without_parentheses(term):
        case Term(Form.CALL | Form.OPERATOR, "$mul" | "*", _, (first, second)):
            left, right = _decimals(first, columns), _decimals(second, columns)
            if left.places + right.places > _DIGITS:
                raise Unsupported
            return _Scaled(pc.multiply_checked(left.units, right.units), left.places + right.places)
        case Term(Form.CALL | Form.OPERATOR, name, _, (first, second)) if name in _SUMS:
            left, right = _decimals(first, columns), _decimals(second, columns)
            places = max(left.places, right.places)
            return _Scaled(_SUMS[name](_rescaled(left, places), _rescaled(right, places)), places)
        case Term(Form.CALL, "$round_half_up", _, (first, Term(Form.NUMBER, number))):
            if number in map(str, range(_PLACES_MAX + 1)):
                return _Scaled(_rescaled(_decimals(first, columns), int(number)), int(number))
    digits = _digits(term, columns)
    if isinstance(digits, pa.Scalar):
        units, places = _parsed(pa.repeat(digits, 1))
        return _Scaled(units[0], places)
    return _parsed(digits)


def _parsed(strings: Array) -> _Scaled:
    encoded = strings.dictionary_encode()  # Quantities and rates repeat, and checking is slow.
    distinct = encoded.dictionary
    if strings.null_count or pc.match_substring_regex(distinct, _DECIMAL).false_count:
        raise Unsupported
    fractions = pc.ascii_ltrim(distinct, "-0123456789")
    places = (pc.max(pc.binary_length(fractions)).as_py() or 1) - 1
    units = distinct.cast(pa.decimal64(_DIGITS, places)).view(pa.int64())
    return _Scaled(units.take(encoded.indices), places)


def _rescaled(number: _Scaled, places: int) -> Array:
    """Return the units for so many places, rounding ties away from zero."""
    power = 10 ** abs(places - number.places)
    factor, half = integers([power, power // 2])
    if places >= number.places:
        return pc.multiply_checked(number.units, factor)
    return pc.divide(pc.add_checked(number.units, pc.multiply(pc.sign(number.units), half)), factor)


def _formatted(number: _Scaled) -> Array:
    units = number.units
    if isinstance(units, pa.Scalar) or (pc.max(pc.abs_checked(units)).as_py() or 0) >= 10**_DIGITS:
        raise Unsupported
    return units.view(pa.decimal64(_DIGITS, number.places)).cast(pa.string())
