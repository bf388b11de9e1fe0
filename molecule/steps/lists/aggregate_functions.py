"""The functions of the `aggregate` step, which take a group's values in several parts.

Invariant: only `result` raises an error, and it does not depend on how the values were divided.
"""

from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from functools import partial
from operator import itemgetter
from typing import Any, Final, Protocol

from molecule.component.exact_numbers import decimal_of, document_value, exact_sum, quotient
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.model.encoding.exact_number import ExactNumber


class Accumulator(Protocol):
    """The state of one function for one group."""

    def add(self, values: Sequence[Any]) -> None:
        """Add the next values, which may include `NOTHING`."""
        ...

    def result(self, where: str, /) -> Any:
        """Return the result or `NOTHING`. Raises a `StepError` that names the field `where`."""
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
        return self._value


class _Last(_First):
    __slots__ = ()

    def add(self, values: Sequence[Any]) -> None:
        self._value = next((item for item in reversed(values) if item is not NOTHING), self._value)


class _Sum:
    __slots__ = ("_count", "_has_text", "_invalid", "_overflow", "_total")

    def __init__(self) -> None:
        self._total, self._count, self._has_text = Decimal(0), 0, False
        self._invalid: Any = NOTHING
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
            for value in present:
                if (number := decimal_of(value)) is not None:
                    numbers.append(number)
                elif self._invalid is NOTHING:
                    self._invalid = value
        try:
            self._total = exact_sum([self._total, *numbers])
        except ValueError as error:
            self._overflow = str(error)

    def result(self, where: str) -> Any:
        self._check(where)
        return document_value(self._total, as_text=self._has_text)

    def _check(self, where: str) -> None:
        if self._invalid is not NOTHING:
            message = f"{where}: must return numbers, but returned {format_value(self._invalid)}"
            raise data_error(message, field=where)
        if self._overflow:
            raise data_error(f"{where}: {self._overflow}", field=where)


class _Average(_Sum):
    __slots__ = ()

    def result(self, where: str) -> Any:
        self._check(where)
        if not self._count:
            return NOTHING
        return quotient(self._total, self._count, as_text=self._has_text)


class _Extreme:
    """The first smallest or largest value. Values compare all as numbers, or all as strings."""

    __slots__ = ("_best", "_first_other", "_has_unordered", "_numbers", "_texts")

    def __init__(self, best: Callable[..., Any]) -> None:
        self._best = best
        self._numbers: list[tuple[Decimal, Any]] = []
        self._texts: list[str] = []
        self._first_other: Any = NOTHING
        self._has_unordered = False

    def add(self, values: Sequence[Any]) -> None:
        for value in _present(values):
            if (number := decimal_of(value)) is not None:
                self._numbers.append((number, value))
                continue
            if self._first_other is NOTHING:
                self._first_other = value
            if isinstance(value, str):
                self._texts.append(value)
            else:
                self._has_unordered = True
        if self._numbers:
            self._numbers = [self._best(self._numbers, key=itemgetter(0))]
        if self._texts:
            self._texts = [self._best(self._texts)]

    def result(self, where: str) -> Any:
        if self._first_other is NOTHING:
            return self._numbers[0][1] if self._numbers else NOTHING
        if self._numbers or self._has_unordered:
            raise data_error(
                f"{where}: {format_value(self._first_other)} cannot be compared with the other "
                "values of its group",
                field=where,
            )
        return self._texts[0]


def _present(values: Sequence[Any]) -> list[Any]:
    return [value for value in values if value is not None and value is not NOTHING]


FUNCTIONS: Final[Mapping[str, Callable[[], Accumulator]]] = {
    "sum": _Sum,
    "min": partial(_Extreme, min),
    "max": partial(_Extreme, max),
    "average": _Average,
    "first": _First,
    "last": _Last,
    "list": _List,
}
