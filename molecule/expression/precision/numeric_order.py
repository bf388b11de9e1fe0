"""Order numbers beyond 2^53 by their value, although the engine sees them as strings.

As a string, an 18-digit ID can follow a 19-digit one. An expression that orders values therefore
has a rewritten twin, which runs only for inputs that have such a number.
"""

import re
from collections.abc import Callable, Mapping
from decimal import Decimal
from functools import cache
from typing import Any, Final

from molecule.expression import source_tree
from molecule.expression.backend import ExpressionError, Program
from molecule.expression.custom_function import Function
from molecule.expression.precision import long_numbers

ORDERS: Final = re.compile(r"[<^]|(?<!~)>|\$sort\b")
"""Matches every source that may order values."""
_DECIMAL: Final = re.compile(r"-?[0-9]+(\.[0-9]+)?")
PRELUDE: Final = """
$_compared := function($l, $r, $test) {(
  $sign := $_sign($l, $r); $exists($sign) ? $test($sign, 0) : $test($l, $r)
)};
$_sort_key := function($key) {( $rank := $_rank($key); $exists($rank) ? $rank : $key )};
$_sort := $sort;
$sort := function($items, $follows) {
  $exists($follows) ? $_sort($items, $follows) : $exists($items.$_rank($))
    ? $_sort($items, function($l, $r) { $_compared($l, $r, function($l, $r) { $l > $r }) })
    : $_sort($items)
};
"""


def _sign(left: Any = None, right: Any = None) -> int | None:
    """Compare two numbers, or return None unless one of them is large."""
    large = list(map(long_numbers.large_number, (left, right)))
    if not any(large):
        return None
    first, second = large[0] or _number(left), large[1] or _number(right)
    return None if first is None or second is None else int(first.compare(second))


def _number(value: Any) -> Decimal | None:
    is_number = type(value) in (int, float) or (type(value) is str and _DECIMAL.fullmatch(value))
    return Decimal(str(value)) if is_number else None


def _rank(value: Any = None) -> str | None:
    """Return a string that sorts as a large number does. Its prefix orders the magnitudes."""
    if (number := long_numbers.large_number(value)) is None:
        return None
    digits = f"{number.adjusted():09}{number.copy_abs():f}".replace(".", "")
    return digits if number > 0 else f"-{''.join(str(9 - int(digit)) for digit in digits)}~"


FUNCTIONS: Final = (Function("_sign", 0, 2, _sign), Function("_rank", 0, 1, _rank))


def rewritten(source: str) -> str:
    """Return the source with its comparisons and sort keys passed through `PRELUDE`."""
    edits = []
    for start, operator, end in source_tree.orderings(source):
        if operator is None:
            edits += [(start, 0, " $_sort_key("), (end, 0, ") ")]
        else:
            test = f", function($l, $r) {{$l {operator.text} $r}}) "
            comma = (operator.position, len(operator.text), ",")
            edits += [(start, 0, " $_compared("), comma, (end, 0, test)]
    # At one position, an outer opening precedes an inner one, and an inner ending an outer one.
    places = [(at, -n if text.endswith("(") else n) for n, (at, _, text) in enumerate(edits)]
    for _, (at, length, text) in sorted(zip(places, edits, strict=True), reverse=True):
        source = source[:at] + text + source[at + length :]
    return source


class OrderingProgram:
    """Runs a program, or its rewritten twin if the input has a large number."""

    def __init__(self, plain: Program, compile_twin: Callable[[], Program]) -> None:
        self.source, self.names, self.fields = plain.source, plain.names, plain.fields
        self._plain, self._twin = plain, cache(compile_twin)

    def run(
        self, document: str | None, names: Mapping[str, Any], *, now_ms: int, seed: int
    ) -> str | None:
        """Return the result as JSON text."""
        if long_numbers.is_active():
            try:
                return self._twin().run(document, names, now_ms=now_ms, seed=seed)
            except ExpressionError as error:
                # The twin takes more steps, which must not fail a long list of ordinary values.
                if long_numbers.has_ordered():
                    error.position = None  # It refers to the rewritten source.
                    raise
        return self._plain.run(document, names, now_ms=now_ms, seed=seed)
