"""Find the comparisons that the spelling of a value decides."""

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from molecule.definition.mistakes.expression_forms import DATE_HINT, is_local_date
from molecule.definition.mistakes.observed_terms import Visit, is_number
from molecule.definition.mistakes.terms import bare, text_of
from molecule.definition.mistakes.value_tests import all_present, is_day, is_on_day, present
from molecule.expression.dates import instant_order
from molecule.expression.source_tree import Form, Term

_AMOUNT: Final = re.compile(r"[-(]?([^\w\s])[ -]?\d[\d.,' ]*\)?|-?\d[\d.,'\s]*([^\w\s])")
_CURRENCY: Final = r"(?:[A-Z]{3}|[A-Z]{1,2}\$|kr\.?|Kč|zł|Ft|lei|Rp|R)"
_CENTS: Final = r"-?\d[\d.,'\u2019\s]*[.,]\d\d-?"
_NAMED_AMOUNT: Final = re.compile(rf"-?{_CURRENCY}\s?{_CENTS}|{_CENTS}\s?{_CURRENCY}")
_DURATION: Final = re.compile(r"-?P(?=.*\d)(?:-?\d+[YMWD])*(?:T(?:-?[\d.]+[HMS])+)?")
_LENGTH_MAX: Final = 60
_MONEY_HINT: Final = "cast a money column in SQL, as in price::numeric, or use $parse_decimal"
_DURATION_HINT: Final = "compare seconds, as in SQL's extract(epoch from COLUMN)"
_MIRRORED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}

_Found = Iterator[tuple[str, str]]


class Comparisons:
    """Checks the comparisons and the sort keys of one expression."""

    def __init__(self, source: str, visits: Mapping[Term, list[Visit]]) -> None:
        self._source, self._visits = source, visits

    def of_order(self, term: Term, values: Sequence[Any]) -> _Found:
        """Yield the mistake in ordering the values of a term, with its fix."""
        name = self._text(term)
        what = f"{name} is a string, and is ordered character by character"
        if all_present(values, _is_money):
            yield what, _MONEY_HINT
        elif all_present(values, _is_duration):
            yield what, _DURATION_HINT
        elif all_present(values, _is_date) and any(map(is_local_date, present(values))):
            yield what, DATE_HINT

    def of_operator(self, term: Term) -> _Found:
        """Yield the mistakes in a comparison, with their fixes."""
        columns = [[one.operands[side] for one in self._visits[term]] for side in (0, 1)]
        for side, symbol in enumerate((term.text, _MIRRORED.get(term.text, term.text))):
            operand, own, other = bare(term.operands[side]), columns[side], columns[1 - side]
            name, is_equality = self._text(operand), symbol in ("=", "!=")
            if is_equality and name == "$now()" and all_present(other, is_day):
                what = f"{name} has a time of day, so it never equals a date"
                yield what, _day_hint(name, own)
            elif operand.form is Form.STRING:
                continue
            elif symbol in ("=", "!=", "<=", ">") and any(map(is_on_day, own, other)):
                what = f"{name} has a time of day, so it is greater than the date of that day"
                yield what, _day_hint(name, own)
            elif not is_equality:
                # `ValueChecks` orders each pair of untyped strings.
                if any(all_present([*own, *other], test) for test in (_is_money, _is_duration)):
                    yield from self.of_order(operand, own)
            elif all_present(own, _is_money) and all_present(other, is_number):
                yield f"{name} is a string, so it never equals a number", _MONEY_HINT

    def _text(self, term: Term) -> str:
        return text_of(bare(term), self._source)


def _day_hint(name: str, times: Sequence[Any]) -> str:
    known = filter(instant_order.is_timestamp_text, times)
    # `$local_date` refuses a time without an offset.
    if any(datetime.fromisoformat(one).tzinfo is None for one in known):
        return f"compare $substring({name}, 0, 10)"
    return f'compare $local_date({name}, "UTC")'


def _is_short(value: Any) -> bool:
    return isinstance(value, str) and len(value) <= _LENGTH_MAX


def _is_money(value: Any) -> bool:
    if not _is_short(value):
        return False
    if match := _AMOUNT.fullmatch(value):
        return unicodedata.category(match[1] or match[2]) == "Sc"
    return _NAMED_AMOUNT.fullmatch(value) is not None


def _is_duration(value: Any) -> bool:
    return _is_short(value) and _DURATION.fullmatch(value) is not None


def _is_date(value: Any) -> bool:
    return isinstance(value, str) and (is_local_date(value) or is_day(value[:10]))
