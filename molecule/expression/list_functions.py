"""Linear-time `$distinct` and `$keys`.

The engine's own take quadratic time, which `expression_ms_max` cannot interrupt.
"""

from collections.abc import Hashable
from typing import Any, Final

from molecule.expression.custom_function import Function

# The engine decides whether a single value stays in a list, and is fast if there is only one.
_DISTINCT: Final = """
function($values)<x:x> {(
  $_unique := $count($values) > 200 ? $_unique_values($values);
  $count($_unique) > 1 ? $_unique : $_distinct($values)
)}
"""
_KEYS: Final = """
function($value)<x-:a<s>> {
  $type($value) = "object" ? $each($value, function($_item, $_name) { $_name })
    : $type($value) = "array" ? $distinct($value.$keys($))
}
"""


def overrides() -> tuple[Function, ...]:
    """Return the replacements for the engine's functions."""
    return (
        # Defined first, while `$distinct` still refers to the JSONata function.
        Function("_distinct", 1, 1, source="$distinct"),
        Function("_unique_values", 1, 1, _unique_values),
        Function("distinct", 0, 1, source=_DISTINCT),
        Function("keys", 0, 1, source=_KEYS),
    )


def _unique_values(values: list[Any]) -> list[Any]:
    first: dict[Hashable, Any] = {}
    for value in values:
        first.setdefault(identity(value), value)
    return list(first.values())


def identity(value: Any) -> Hashable:
    """Return a key that is equal for values that JSONata considers equal."""
    if isinstance(value, dict):
        return frozenset((name, identity(item)) for name, item in value.items())
    if isinstance(value, list):
        return tuple(map(identity, value))
    if isinstance(value, bool):  # Python would take true for 1.
        return b"true" if value else b"false"
    key: Hashable = value
    return key
