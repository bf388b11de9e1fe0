"""Let a mapping calculate with the numbers of a record as they are written, not as floats."""

import re
from collections.abc import Callable, Iterable
from functools import lru_cache
from typing import Any, Final

from molecule.expression.backend import ExpressionError
from molecule.expression.field_paths import paths_read
from molecule.expression.source_tree import Form, Term, parse_completely
from molecule.model.errors import StepError
from molecule.model.sync.links import Values
from molecule.model.types.exact_number import FLOATS
from molecule.model.types.field_types import FieldTypes, nest

_CALCULATION: Final = re.compile(r"[-+*/%]|\$?(sum|average|round)")
_MAGNITUDE_MIN: Final = 1e-20
"""A decimal has a bounded number of places, so a product of smaller numbers could become zero."""


def exactly(
    evaluate: Callable[[Values, FieldTypes], Any], sources: Iterable[str], declared: FieldTypes
) -> Callable[[Values], Any]:
    """Return a function that evaluates expressions with a record's JSON numbers as decimals.

    `declared` has the side's decimal fields, whose values may be strings. It is filled in later.
    """
    inputs = {path[0] for one in sources if uses(one, _CALCULATION) for path, _ in paths_read(one)}
    if not inputs:
        return lambda record: evaluate(record, declared)

    def evaluate_exactly(record: Values) -> Any:
        try:
            numbers = {
                name: own for name in inputs if (own := decimal_type(record.get(name), _is_number))
            }
            return evaluate(record, {**numbers, **declared})
        except StepError, OverflowError:
            return evaluate(record, declared)  # A float has a wider range than a decimal.

    return evaluate_exactly


@lru_cache(maxsize=1024)
def uses(source: str, operations: re.Pattern[str]) -> bool:
    """Return whether an expression has one of these operators or functions."""

    def has_operation(term: Term) -> bool:
        is_operation = term.form in (Form.OPERATOR, Form.CALL)
        return (is_operation and operations.fullmatch(term.text) is not None) or any(
            map(has_operation, term.operands)
        )

    try:
        return has_operation(parse_completely(source))
    except ExpressionError:
        return False


def decimal_type(value: Any, is_decimal: Callable[[Any], bool]) -> str:
    """Return the type of a value in which the selected scalars are decimals, or else ""."""
    if is_decimal(value):
        return "decimal"
    items = value if isinstance(value, list) else [value]
    if isinstance(value, list) and "decimal" in {decimal_type(one, is_decimal) for one in items}:
        return nest({"[]": "decimal"})
    fields = (pair for one in items if isinstance(one, dict) for pair in one.items())
    return nest({name: own for name, inner in fields if (own := decimal_type(inner, is_decimal))})


def _is_number(value: Any) -> bool:
    """Return whether a value is a JSON number. Raises `OverflowError` for a tiny one."""
    if type(value) not in (int, *FLOATS):
        return False
    if 0 < abs(value) < _MAGNITUDE_MIN:
        raise OverflowError(value)
    return True
