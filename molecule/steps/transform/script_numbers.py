"""Pass numbers through a script whose language has only floats for fractions."""

import math
from collections.abc import Callable, Iterator
from decimal import Decimal
from typing import Any

import orjson

from molecule.model.codec import lossless_json
from molecule.model.document import Stored
from molecule.model.types.exact_number import ExactNumber, SpelledFloat


class ScriptInput:
    """The JSON of a script's arguments. Raises `TypeError` if they are no JSON values.

    A long fraction becomes a float that nothing else in them has, so its copies can be restored.
    """

    def __init__(self, arguments: list[Any]) -> None:
        if isinstance(arguments[0], Stored):
            raise TypeError("stored content is too large to use in a script; split it first")
        self._originals: dict[float, ExactNumber] = {}
        self._spellings: dict[tuple[str, float], Any] = {}
        try:
            text = orjson.dumps(arguments, option=orjson.OPT_PASSTHROUGH_SUBCLASS)
        except TypeError:  # They have bytes, tags or special numbers.
            fractions = {one for _, one in _leaves("", arguments) if _is_long_fraction(one)}
            self._choose(fractions, arguments)
            stand_ins = {original: number for number, original in self._originals.items()}
            text = lossless_json.dumps_outgoing(
                _replaced(
                    "", arguments, lambda _, one: stand_ins[one] if _is_long_fraction(one) else one
                )
            )
        self.text = text.decode()

    def _choose(self, fractions: set[ExactNumber], arguments: list[Any]) -> None:
        taken = set()
        for name, one in _leaves("", arguments):
            if isinstance(one, int | float) and not isinstance(one, bool):
                taken.add(one)
                # A field that has a value in two spellings keeps neither.
                known = self._spellings.setdefault((name, one), one)
                self._spellings[name, one] = one if repr(known) == repr(one) else None
        for fraction in sorted(fractions, key=Decimal):
            number = float(fraction)
            while (
                number in taken or float(f"{number:.15g}") == number
            ):  # A script could compute it.
                number = math.nextafter(number, math.inf)
            taken.add(number)
            self._originals[number] = fraction

    def restored(self, result: Any) -> Any:
        """Return a result in which copied numbers have their digits again."""

        def original(name: str, value: Any) -> Any:
            if type(value) is not float and type(value) is not int:
                return value
            spelled = self._spellings.get((name, value))
            return (
                spelled if isinstance(spelled, SpelledFloat) else self._originals.get(value, value)
            )

        return _replaced("", result, original) if self._originals or self._spellings else result


def _is_long_fraction(value: Any) -> bool:
    return isinstance(value, ExactNumber) and not value.is_integer and math.isfinite(float(value))


def _leaves(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict | list):
        pairs = value.items() if isinstance(value, dict) else ((name, one) for one in value)
        for pair in pairs:
            yield from _leaves(*pair)
    else:
        yield name, value


def _replaced(name: str, value: Any, replace: Callable[[str, Any], Any]) -> Any:
    if isinstance(value, dict):
        return {at: _replaced(at, cell, replace) for at, cell in value.items()}
    if isinstance(value, list):
        return [_replaced(name, item, replace) for item in value]
    return replace(name, value)
