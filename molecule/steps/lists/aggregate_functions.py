"""The functions of the `aggregate` step, which take a group's values in several parts.

The values are valid for their function; see `aggregate_inputs`.

Invariant: only `result` raises an error, and it does not depend on how the values were divided.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, Final, Protocol

from molecule.component.batches.decimal_keys import instant_key
from molecule.component.conversions.exact_numbers import (
    document_value,
    exact_sum,
    is_number,
    quotient,
)
from molecule.expression.expression import NOTHING, data_error
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import Family
from molecule.model.types.quantities import is_quantity, quantity


class Accumulator(Protocol):
    """The state of one function for one group."""

    def add(self, values: Sequence[Any]) -> None:
        """Add the next values, which may include `NOTHING`."""
        ...

    def result(self, where: str, /) -> Any:
        """Return the result, or None. Raises a `StepError` that names the field `where`."""
        ...


class _List:
    __slots__ = ("_values",)

    def __init__(self) -> None:
        self._values: list[Any] = []

    def add(self, values: Sequence[Any]) -> None:
        self._values += [value for value in values if value is not NOTHING]

    def result(self, _where: str) -> Any:
        return self._values


class _First:
    __slots__ = ("_value",)

    def __init__(self) -> None:
        self._value: Any = NOTHING

    def add(self, values: Sequence[Any]) -> None:
        if self._value is NOTHING:
            self._value = next((value for value in values if value is not NOTHING), NOTHING)

    def result(self, _where: str) -> Any:
        return None if self._value is NOTHING else self._value


class _Last(_First):
    __slots__ = ()

    def add(self, values: Sequence[Any]) -> None:
        self._value = next((item for item in reversed(values) if item is not NOTHING), self._value)


class _Sum:
    __slots__ = ("_count", "_has_text", "_overflow", "_total")

    def __init__(self) -> None:
        self._total, self._count, self._has_text = Decimal(0), 0, False
        self._overflow = ""

    def add(self, values: Sequence[Any]) -> None:
        present = _present(values)
        self._count += len(present)
        types = set(map(type, present))
        numbers: list[Decimal] = []
        if types == {int}:
            numbers.append(Decimal(sum(present)))
        else:
            self._has_text |= any(issubclass(kind, str) for kind in types - {ExactNumber})
            numbers += map(_decimal, present)
        try:
            self._total = exact_sum([self._total, *numbers])
        except ValueError as error:
            self._overflow = str(error)

    def result(self, where: str) -> Any:
        self._check(where)
        return document_value(self._total, as_text=self._has_text)

    def _check(self, where: str) -> None:
        if self._overflow:
            raise data_error(f"{where}: {self._overflow}", field=where)


class _Average(_Sum):
    __slots__ = ()

    def result(self, where: str) -> Any:
        self._check(where)
        if not self._count:
            return None
        return quotient(self._total, self._count, as_text=self._has_text)


class _Extreme:
    """The first smallest or largest value. Values compare all as numbers, or all as strings."""

    __slots__ = ("_best", "_found", "_string_key")

    def __init__(self, best: Callable[..., Any], string_key: Callable[[Any], Any]) -> None:
        self._best, self._string_key = best, string_key
        self._found: list[Any] = []

    def add(self, values: Sequence[Any]) -> None:
        if candidates := self._found + _present(values):
            key = _decimal if is_number(candidates[0]) else self._string_key
            self._found = [self._best(candidates, key=key)]

    def result(self, _where: str) -> Any:
        return self._found[0] if self._found else None


def _decimal(number: Any) -> Decimal:
    return Decimal(str(number))


def _by_instant(text: str) -> str:
    return instant_key(text) or text


def _by_length(interval: str) -> Decimal:
    seconds = quantity(interval, Family.INTERVAL)
    return Decimal("-inf" if interval.startswith("-") else "inf") if seconds is None else seconds


def _present(values: Sequence[Any]) -> list[Any]:
    return [value for value in values if value is not None and value is not NOTHING]


FUNCTIONS: Final[Mapping[str, Callable[[], Accumulator]]] = {
    "sum": _Sum,
    "min": partial(_Extreme, min, _by_instant),
    "max": partial(_Extreme, max, _by_instant),
    "average": _Average,
    "first": _First,
    "last": _Last,
    "list": _List,
}
_OF_INTERVALS: Final = {
    "min": partial(_Extreme, min, _by_length),
    "max": partial(_Extreme, max, _by_length),
}


def accumulator_class(function: str, types: Iterable[str]) -> Callable[[], Accumulator]:
    """Return the constructor of a function's state, for values of these types."""
    if function in _OF_INTERVALS and any(map(is_quantity, types)):
        return _OF_INTERVALS[function]
    return FUNCTIONS[function]
