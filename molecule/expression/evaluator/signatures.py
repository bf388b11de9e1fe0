"""Check and convert the arguments of a function by its JSONata signature, such as `<s-nn?:s>`.

An empty value fits every parameter. A built-in function reads text where it requires a number.
"""

import re
from collections.abc import Callable, Iterator
from decimal import Decimal
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple

from molecule.expression.custom_function import preview
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.arithmetic import READERS, to_number
from molecule.expression.evaluator.values import (
    BOOLEAN,
    DIGITS,
    EMPTY,
    KINDS,
    LIST,
    NUMBER,
    TEXT,
    Tagged,
    empty_of,
    is_empty,
    items_of,
    long_id_as_text,
)
from molecule.expression.nothing import NOTHING

_ANY: Final = "sndbaof"
_ACCEPTED: Final = {
    "s": "sd", "n": "nd", "b": "b", "l": "", "o": "o", "f": "f", "a": _ANY,
    "u": "sndb", "j": "sndbao", "x": _ANY,
}  # fmt: skip
_NOUNS: Final = {
    "s": "a string", "n": "a number", "b": "true or false", "l": "null", "o": "an object",
    "f": "a function", "a": "a list", "u": "a single value", "j": "data", "x": "a value",
}  # fmt: skip
_PARAMETER: Final = re.compile(r"(?:([snblofaujx])|\(([snblofa]+)\))(<)?")
_PARAMETERS_MAX: Final = 16
_CONTEXT: Final = -1
_NO_CONTEXT: Final = object()


class Parameter(NamedTuple):
    """One parameter. Its modifier is `?` if it is optional, `+` if it repeats, or `-`."""

    symbols: str
    items: str
    modifier: str
    reads_text: bool = False
    """Whether it takes text that spells a number, also as an item."""

    @property
    def pattern(self) -> str:
        """The regex for the kinds of its arguments."""
        is_choice = len(self.symbols) > 1
        kinds = "".join(
            LIST if one == LIST and is_choice else _ACCEPTED[one] for one in self.symbols
        )
        return f"([{kinds}{TEXT * self.reads_text}{EMPTY}]{self.modifier.replace('-', '?')})"

    @property
    def expectation(self) -> str:
        """The accepted values, for an error message."""
        if self.symbols == LIST and self.items in _NOUNS:
            return f"a list in which each item is {_NOUNS[self.items]}"
        return " or ".join(_NOUNS[one] for one in self.symbols)


class Signature:
    """The parameters of one function. Raises `ExpressionError` if the text is no signature."""

    def __init__(self, text: str, *, is_built_in: bool = True) -> None:
        self.parameters = tuple(
            one._replace(
                reads_text=is_built_in
                and one.modifier != "?"
                and NUMBER in (one.symbols, one.items)
            )
            for one in _parameters(text)
        )
        if len(self.parameters) > _PARAMETERS_MAX:
            raise _invalid(text)
        self.required = sum(one.modifier != "?" for one in self.parameters)
        self.takes_context = any("-" in one.modifier for one in self.parameters)
        self.places = lru_cache(maxsize=256)(self._places)

    def _places(self, kinds: str) -> list[tuple[Parameter, int | None]] | None:
        """Return each value that the function gets: an argument's index, `_CONTEXT` or None."""
        match = re.fullmatch("".join(one.pattern for one in self.parameters), kinds)
        if match is None:
            return None
        return [
            (one, at)
            for group, one in enumerate(self.parameters, 1)
            for at in range(*match.span(group)) or [_CONTEXT if "-" in one.modifier else None]
        ]

    def needs_context(self, kinds: str) -> bool:
        """Return whether a call with arguments of these kinds takes the context."""
        return any(at == _CONTEXT for _, at in self.places(kinds) or ())

    def bound(
        self, name: str, context: Any, arguments: tuple[Any, ...]
    ) -> list[tuple[Parameter, Any]]:
        """Return the value of each parameter, which is `NOTHING` for an omitted one."""
        places = self.places("".join([KINDS[type(one)] for one in arguments]))
        if places is None or (context is _NO_CONTEXT and _CONTEXT in (at for _, at in places)):
            raise self._mismatch(name, arguments)
        values = (*arguments, context)
        for one, at in places:
            if at == _CONTEXT and not re.fullmatch(one.pattern, KINDS[type(context)]):
                raise _rejected(name, 1, one, context)
        return [(one, NOTHING if at is None else values[at]) for one, at in places]

    def _mismatch(self, name: str, arguments: tuple[Any, ...]) -> ExpressionError:
        for at, (one, value) in enumerate(zip(self.parameters, arguments, strict=False), 1):
            if not re.fullmatch(one.pattern, KINDS[type(value)]):
                return _rejected(name, at, one, value)
        message = f"{name}: {len(arguments)} is the wrong number of arguments"
        return ExpressionError(message, code="T0410")

    def for_lambda(self, context: Any, arguments: tuple[Any, ...]) -> tuple[Any, ...]:
        """Return the arguments of a function that an expression defines."""
        values = []
        for at, (one, value) in enumerate(self.bound("the function", context, arguments), 1):
            if one.symbols == LIST and not is_empty(value):
                _checked_items("the function", at, one, value)
                values.append(items_of(value))
            elif value is not NOTHING or one.modifier != "?":
                values.append(value)
        return tuple(values)

    def plan(
        self, name: str, function: Callable[..., Any], classes: tuple[type, ...]
    ) -> Callable[..., Any]:
        """Return what to call with arguments of these classes, if no context is needed."""
        kinds = "".join(KINDS[one] for one in classes)
        places = self.places(kinds) or []
        given = [one for one, at in places if at is not None]
        is_direct = [at for _, at in places[: len(classes)]] == list(range(len(classes)))
        if not places or not is_direct or len(given) != len(classes):
            return lambda *arguments: self.call(name, function, _NO_CONTEXT, arguments)
        converters = [
            _converter(name, at, one, class_)
            for at, (one, class_) in enumerate(zip(given, classes, strict=True), 1)
        ]
        if any(converter is _passes_on for converter in converters):
            return empty_of
        if not any(converters):
            return function
        if {one.symbols for one in given} == {NUMBER} and len(given) <= 2 and EMPTY not in kinds:
            return _of_numbers(function, classes, partial(self.call, name, function, None))
        if (first := converters[0]) and not any(converters[1:]):
            return lambda value, *rest: function(first(value), *rest)
        return lambda *arguments: function(
            *[one if to is None else to(one) for to, one in zip(converters, arguments, strict=True)]
        )

    def call(
        self, name: str, function: Callable[..., Any], context: Any, arguments: tuple[Any, ...]
    ) -> Any:
        """Call a built-in function, whose first argument may be the context."""
        values, strings = [], [one.symbols in (TEXT, "sf") for one in self.parameters]
        arguments = tuple(
            long_id_as_text(one) if strings[at : at + 1] == [True] else one
            for at, one in enumerate(arguments)
        )
        context = long_id_as_text(context) if strings[:1] == [True] else context
        for at, (one, value) in enumerate(self.bound(name, context, arguments), 1):
            convert = _converter(name, at, one, type(value))
            if convert is _passes_on or (one.symbols == NUMBER and value == ""):
                return empty_of(value)
            values.append(value if convert is None else convert(value))
        return function(*values)


def _of_numbers(
    function: Callable[..., Any], classes: tuple[type, ...], general: Callable[..., Any]
) -> Callable[..., Any]:
    """Return a faster form of `general` for one or two numbers, which may be text."""
    read, read_other = READERS[classes[0]], READERS[classes[-1]]

    def of_one(value: Any) -> Any:
        return general((value,)) if (number := read(value)) is None else function(number)

    def of_two(left: Any, right: Any) -> Any:
        first, second = read(left), read_other(right)
        return (
            general((left, right)) if first is None or second is None else function(first, second)
        )

    return of_one if len(classes) == 1 else of_two


def _passes_on(value: Any) -> Any:
    return value


def _converter(name: str, at: int, one: Parameter, class_: type) -> Callable[[Any], Any] | None:
    """Return how a built-in function gets an argument, or None if it takes it as it is."""
    kind = KINDS[class_]
    if one.symbols == "x":
        return None
    if kind is EMPTY:
        if one.modifier == "?":
            return lambda _: None
        is_operand = at == 1 or one.symbols in (NUMBER, "sf")
        return _passes_on if is_operand else partial(_reject, name, at, one)
    if one.symbols == NUMBER:
        return (
            None
            if class_ is int or issubclass(class_, Decimal)
            else partial(_number, name, at, one)
        )
    if one.symbols == LIST:
        return partial(_checked_items, name, at, one) if one.items or kind is not LIST else None
    if kind in (TEXT, DIGITS) and TEXT in one.symbols and NUMBER not in one.symbols:
        return None if class_ is str else str.__str__
    return bool if kind is BOOLEAN and issubclass(class_, Tagged) else None


def _number(name: str, at: int, one: Parameter, value: Any) -> Any:
    number = to_number(value)
    if number is None:
        raise _rejected(name, at, one, value)
    return number


def _checked_items(name: str, at: int, one: Parameter, value: Any) -> list[Any]:
    """Return the items of a list. If they must have a type, empty ones are left out."""
    items = items_of(value)
    if one.items not in _ACCEPTED or one.items in "xj":
        return items
    accepted = LIST if one.items == LIST else _ACCEPTED[one.items]
    kinds = {KINDS[class_] for class_ in set(map(type, items))}
    if EMPTY in kinds:
        items = [item for item in items if not is_empty(item)]
    if one.reads_text and TEXT in kinds:
        items = [item for item in items if item != ""]
    if one.items == TEXT and NUMBER in kinds:
        items = list(map(long_id_as_text, items))
    for item in () if kinds <= {*accepted, EMPTY} else items:
        is_read = one.reads_text and to_number(item) is not None
        if KINDS[type(item)] not in accepted and not is_read:
            raise _rejected(name, at, one, item, "T0412")
    return items


def _reject(name: str, at: int, one: Parameter, value: Any) -> None:
    raise _rejected(name, at, one, value)


def _rejected(
    name: str, at: int, one: Parameter, value: Any, code: str = "T0410"
) -> ExpressionError:
    message = f"{name}: argument {at} must be {one.expectation}, got {preview(value)}"
    return ExpressionError(message, code=code)


def _invalid(text: str) -> ExpressionError:
    return ExpressionError(f"{text[:60]} is not a valid function signature", code="S0401")


def _parameters(text: str) -> Iterator[Parameter]:
    if not text.endswith(">"):
        raise _invalid(text)
    at = 1
    while text[at] not in ":>":
        match = _PARAMETER.match(text, at)
        if match is None or (match[3] and match[1] not in ("a", "f")):
            raise _invalid(text)
        at, depth = match.end(), int(bool(match[3]))
        items = text[at] if match[3] and match[1] == LIST else ""
        while depth and at < len(text) - 1:
            depth += {"<": 1, ">": -1}.get(text[at], 0)
            at += 1
        modifier = text[at : len(text) - len(text[at:].lstrip("?+-"))][:2]
        at += len(modifier)
        yield Parameter(match[1] or match[2], items, modifier)
