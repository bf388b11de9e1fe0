"""Read values from documents, in the form in which the interpreter would return them.

The interpreter reads and writes JSON text. A value is *normalized* if that round trip leaves it
unchanged: it has only built-in types, its keys are sorted, its numbers are within 2^53, and its
whole numbers are integers.
"""

import base64
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum, auto
from operator import itemgetter
from types import NoneType
from typing import Any, Final

import orjson

from molecule.expression.nothing import NOTHING, Nothing
from molecule.model.types.exact_number import SAFE_INTEGER_MAX

Types = frozenset[type]

STRING: Final[Types] = frozenset({str})
INTEGER: Final[Types] = frozenset({int})
NUMBER: Final[Types] = frozenset({int, float})
BOOLEAN: Final[Types] = frozenset({bool})
LIST: Final[Types] = frozenset({list})
OBJECT: Final[Types] = frozenset({dict})
MISSING: Final[Types] = frozenset({Nothing})
EMPTY: Final[Types] = frozenset({NoneType, Nothing})
SCALAR: Final[Types] = STRING | NUMBER | BOOLEAN | EMPTY
ANY: Final[Types] = SCALAR | LIST | OBJECT

_STRICT: Final = orjson.OPT_STRICT_INTEGER | orjson.OPT_PASSTHROUGH_SUBCLASS
_DEPTH_MAX: Final = 32
_READABLE_DEPTH: Final = 120
"""A depth of nesting that the interpreter's JSON parser accepts."""
_ORJSON_DEPTH_MAX: Final = 255


class Use(Enum):
    """The way in which an expression uses a value, which decides how the value is read."""

    OPERAND = auto()
    """It is normalized."""
    COPY = auto()
    """It goes into the result unexamined, so a 64-bit integer can stay as it is."""
    SHALLOW = auto()
    """It is only tested or converted to text. A 64-bit integer becomes its digits."""


class Unsupported(Exception):
    """Raised for an expression or a value that only the interpreter can evaluate."""


DECLINED: Final = object()
"""Takes the place of a value for which `Unsupported` was raised."""


def require_json(value: Any, *, has_64_bits: bool = False) -> bytes:
    """Return a value as JSON. Raises `Unsupported` for bytes, long numbers and invalid Unicode."""
    try:
        option = orjson.OPT_PASSTHROUGH_SUBCLASS if has_64_bits else _STRICT
        return orjson.dumps(value, option=option)
    except orjson.JSONEncodeError:
        raise Unsupported from None


def require_readable(value: Any, *, has_64_bits: bool = False) -> None:
    """Raise `Unsupported` unless the interpreter would read all of a value as it is."""
    text = require_json(value, has_64_bits=has_64_bits)
    if len(text) <= 2 * _READABLE_DEPTH or (text.find(b"[") < 0 and text.find(b"{", 1) < 0):
        return
    if text.count(b"[") + text.count(b"{") > _READABLE_DEPTH:
        # Use up the rest of the serializer's depth limit, which is faster than walking the value.
        for _ in range(_ORJSON_DEPTH_MAX - _READABLE_DEPTH):
            value = [value]
        require_json(value, has_64_bits=has_64_bits)


def number(value: float) -> float:
    """Normalize a number."""
    if not -SAFE_INTEGER_MAX <= value <= SAFE_INTEGER_MAX:
        raise Unsupported
    return int(value) if type(value) is float and value.is_integer() else value


def step(value: Any, key: str | int) -> Any:
    """Follow one step of a path. Steps that JSONata would map over or flatten are unsupported."""
    kind = type(value)
    if type(key) is str:
        if kind is dict:
            return value.get(key, NOTHING)
        if kind in SCALAR:
            return NOTHING
    elif kind is list:
        item = value[key] if -len(value) <= int(key) < len(value) else NOTHING
        if type(item) is not list:
            return item
    elif kind in ANY:
        return value if key in {0, -1} else NOTHING
    raise Unsupported


def step_column(column: list[Any], key: str | int) -> list[Any]:
    """Follow one step of a path in each row."""
    types = set(map(type, column))
    if types == (OBJECT if type(key) is str else LIST):
        with suppress(LookupError):
            items = list(map(itemgetter(key), column))
            if type(key) is str or list not in set(map(type, items)):
                return items
    if type(key) is str and types <= SCALAR | OBJECT:
        return [value.get(key, NOTHING) if type(value) is dict else NOTHING for value in column]
    result = []
    for value in column:
        try:
            result.append(step(value, key))
        except Unsupported:
            result.append(DECLINED)
    return result


@dataclass(frozen=True, slots=True)
class Reader:
    """Normalizes values, and declines those so large that the interpreter could reach a limit."""

    length_max: int
    """The longest string, in characters, and the longest object or list, in bytes of JSON."""

    def for_use(self, use: Use) -> Callable[[Any], Any]:
        """Return the method that reads a value for this use."""
        if use is Use.OPERAND:
            return self.normalized
        return self._copied if use is Use.COPY else self._shallow

    def _copied(self, value: Any) -> Any:
        kind = type(value)
        if kind is dict or kind is list:
            if len(require_json(value, has_64_bits=True)) > self.length_max:
                raise Unsupported
            return _normalized(value, 0)
        return value if kind is int else self._scalar(value)

    def _shallow(self, value: Any) -> Any:
        if type(value) is int:
            return value if -SAFE_INTEGER_MAX <= value <= SAFE_INTEGER_MAX else str(value)
        return self._scalar(value)

    def normalized(self, value: Any) -> Any:
        """Return a normalized copy of a value."""
        kind = type(value)
        if kind is dict or kind is list:
            if len(require_json(value)) > self.length_max:
                raise Unsupported
            return _normalized(value, 0)
        return self._scalar(value)

    def _scalar(self, value: Any) -> Any:
        """Normalize a scalar, and return an object or a list as it is."""
        kind = type(value)
        if kind is int or kind is float:
            return number(value)
        if kind is str or kind is list:
            if len(value) > self.length_max:
                raise Unsupported
            if kind is str and not value.isascii():
                require_json(value)
        elif kind is bytes and len(value) <= self.length_max:
            return self._scalar(base64.b64encode(value).decode())
        elif kind not in ANY:
            raise Unsupported
        return value

    def column(self, column: list[Any], use: Use) -> tuple[list[Any], Types, list[int]]:
        """Return a normalized column, the types in it, and the indexes of the declined rows."""
        types = frozenset(map(type, column))
        if self._is_normalized(column, types, use):
            return column, types, []
        read = self.for_use(use)
        result: list[Any] = []
        declined = []
        for value in column:
            try:
                result.append(read(value))
            except Unsupported:
                declined.append(len(result))
                result.append(None)
        return result, frozenset(map(type, result)), declined

    def _is_normalized(self, column: list[Any], types: Types, use: Use) -> bool:
        present, is_shallow = types - EMPTY, use is Use.SHALLOW
        if present <= BOOLEAN or (is_shallow and present == OBJECT):
            return True
        values = column if present == types else list(filter(None, column))
        if not values:
            return present <= STRING | INTEGER
        if present == INTEGER:
            return use is Use.COPY or bool(
                min(values) >= -SAFE_INTEGER_MAX and max(values) <= SAFE_INTEGER_MAX
            )
        if present == STRING:
            text = "".join(values)
            if not text.isascii():
                try:
                    text.encode()
                except UnicodeEncodeError:
                    return False
            return len(text) <= self.length_max or max(map(len, values)) <= self.length_max
        return is_shallow and present == LIST and max(map(len, values)) <= self.length_max


def _normalized(value: Any, depth: int) -> Any:
    kind = type(value)
    if kind is str or kind is int or kind is bool or value is None:
        return value
    if kind is float:
        return number(value)
    if depth < _DEPTH_MAX:
        if kind is dict:
            return {
                key: item if type(item := value[key]) is str else _normalized(item, depth + 1)
                for key in sorted(value)
            }
        if kind is list:
            return [_normalized(item, depth + 1) for item in value]
    raise Unsupported
