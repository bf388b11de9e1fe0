"""Compare values so that one may replace the other, which `==` does not ensure for 1 and true."""

from dataclasses import fields, is_dataclass
from typing import Any

from molecule.model.types.exact_number import SpelledFloat
from molecule.model.types.typed_values import Typed, unwrapped


def is_identical(left: Any, right: Any) -> bool:
    """Return whether two values are equal and have the same types at every depth."""
    return left is right or (left == right and _has_same_types(left, right))


def _has_same_types(left: Any, right: Any) -> bool:
    kind = type(left)
    if kind is not type(right):
        return False
    if left is right or kind is str or kind is int:
        return True
    if kind is SpelledFloat:
        return bool(left.digits == right.digits)
    if isinstance(left, Typed):
        return is_identical(unwrapped(left), unwrapped(right))
    if kind is dict:
        return not left or all(map(_has_same_types, left.values(), map(right.get, left)))
    if kind is list or kind is tuple:
        return all(map(_has_same_types, left, right))
    names = [one.name for one in fields(left) if one.compare] if is_dataclass(left) else ()
    return all(_has_same_types(getattr(left, name), getattr(right, name)) for name in names)


class ExactKey:  # noqa: PLW1641 - its value need not be hashable
    """A key for `groupby` that compares with `is_identical`."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value

    def __eq__(self, other: object) -> bool:
        return isinstance(other, ExactKey) and is_identical(self.value, other.value)
