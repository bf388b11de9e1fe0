"""Replace typed values by marker strings, which pass through an engine that knows only JSON.

A marker names one input value. Finding it in a result therefore proves that the value was copied,
whatever other values it equals.
"""

import base64
from collections.abc import Callable
from contextvars import ContextVar
from math import isclose
from typing import Any, Final

import orjson

from molecule.expression.compiled.values import SCALAR
from molecule.expression.json_text import to_text
from molecule.expression.nothing import NOTHING
from molecule.expression.precision import long_numbers
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.field_types import BINARY, Family, item_type, nest, parse, unnest
from molecule.model.types.typed_values import list_of, may_hold_types, unwrapped

PREFIX: Final = "\ufdd0"
"""Unicode reserves this noncharacter for a program's internal use."""

Untraced = Callable[[str, Any], str]
"""Returns the type of a named part of the result for which the markers give no answer."""


class Markers:
    """The markers of one evaluation."""

    def __init__(self, *, marks_empty: bool) -> None:
        self.marks_empty = marks_empty
        """Whether an empty list or object, which has no scalar to mark, is marked as a whole."""
        self.has_empty = False
        self.was_read = False
        """Whether the evaluation has asked for any marked value."""
        self._cells: dict[str, tuple[Any, str]] = {}
        self._wholes: dict[str, tuple[Any, str]] = {}
        """Each marked array or JSON value with its type, by the marker of its first scalar."""

    def mark(self, value: Any, declared: str) -> Any:
        """Return a copy of a value in which each typed scalar is a marker."""
        if type(value) in SCALAR:
            return self._marker(value, declared) if declared else value
        if not declared and not may_hold_types(value):
            return value
        value, declared = unwrapped(value, declared)
        if type(value) is bytes:
            return self._marker(base64.b64encode(value).decode(), declared or BINARY)
        if type(value) is not dict and type(value) is not list:
            return self._marker(value, declared)
        if not value:
            self.has_empty = True
            return self._marker(value, declared) if self.marks_empty else value
        types = unnest(declared)
        marked: Any
        if type(value) is dict:
            marked = {name: self.mark(cell, types.get(name, "")) for name, cell in value.items()}
        else:
            shared = item_type(declared)
            marked = [self.mark(item, shared) for item in value]
        if declared.endswith("[]") or parse(declared).family is Family.JSON:
            marked = self._with_first_marked(marked)
            if type(first := _first_scalar(marked)) is str:
                self._wholes[first] = (marked, declared)
        return marked

    def _marker(self, value: Any, declared: str) -> str:
        self._cells[marker := f"{PREFIX}{len(self._cells)}"] = (value, declared)
        return marker

    def _with_first_marked(self, value: Any) -> Any:
        if type(value) is dict and value:
            return value | {(name := min(value)): self._with_first_marked(value[name])}
        if type(value) is list and value:
            return [self._with_first_marked(value[0]), *value[1:]]
        if type(value) in (dict, list):
            self.has_empty = True
            return self._marker(value, "") if self.marks_empty else value
        return value if type(value) is str and value in self._cells else self._marker(value, "")

    def type_of(self, marker: str) -> str:
        """Return the type of the scalar that a string marks, or "" for any other string."""
        value, declared = self._cells.get(marker, (None, ""))
        return "" if type(value) in (dict, list) else declared

    def plain(self, marked: Any) -> Any:
        """Return a value as the engine would have it without markers."""
        if type(marked) is dict:
            return {name: self.plain(cell) for name, cell in marked.items()}
        if type(marked) is list:
            return list(map(self.plain, marked))
        if type(marked) is not str or marked not in self._cells:
            return marked
        value, self.was_read = self._cells[marked][0], True
        is_short = type(value) in SCALAR and (type(value) is not int or value.bit_length() <= 53)
        return value if is_short else long_numbers.for_engine(value)

    def for_engine(self, value: Any, declared: str) -> Any:
        """Mark a value that a function returns to the engine."""
        return orjson.loads(to_text(long_numbers.for_engine(self.mark(value, declared))))

    def combined(self, result: Any, first: Any, second: Any) -> Any:
        """Return the `second` marked result, with the `first` one's markers of empty values."""
        if type(first) is str and first in self._cells and self._cells[first][0] == result:
            return first
        if type(scalar := _first_scalar(first)) is str and scalar in self._wholes:
            whole = self._wholes[scalar][0]
            if whole == first:
                return first
        if not type(result) is type(first) is type(second):
            return second
        if type(result) is dict:
            return {at: self.combined(result.get(at), first.get(at), second[at]) for at in second}
        if type(result) is list and len(result) == len(first) == len(second):
            return list(map(self.combined, result, first, second))
        return second

    def typed(
        self, result: Any, marked: Any, untraced: Untraced, name: str = ""
    ) -> tuple[Any, str]:
        """Return a result and its type, given the result for the marked input."""
        kind: Any = type(result)
        if type(marked) is str and marked in self._cells:
            value, declared = self._cells[marked]
            return result, declared if _is_copy(result, value) else untraced(name, result)
        if kind is not dict and kind is not list:
            return result, "" if marked == result else untraced(name, result)
        if type(marked) is not kind or (kind is list and len(marked) != len(result)):
            return result, untraced(name, result)
        if self._wholes and type(first := _first_scalar(marked)) is str:
            whole, declared = self._wholes.get(first, (None, ""))
            if whole == marked:
                return result, declared
        if marked == result:
            return result, ""
        if isinstance(marked, list):
            pairs = zip(result, marked, strict=True)
            return list_of([self.typed(item, twin, untraced) for item, twin in pairs])
        fields, types, cells = dict(result), {}, self._cells
        for at, value in result.items():
            twin = marked.get(at, NOTHING)
            if type(twin) is str and (cell := cells.get(twin)) and cell[0] == value:
                declared = cell[1]
            else:
                fields[at], declared = self.typed(value, twin, untraced, at)
            if declared:
                types[at] = declared
        return fields, nest(types)


CURRENT: Final[ContextVar[Markers]] = ContextVar("markers")
"""The markers of the evaluation that is calling a function."""


def _first_scalar(value: Any) -> Any:
    while type(value) in (dict, list) and value:
        value = value[min(value) if type(value) is dict else 0]
    return value


def _is_copy(result: Any, value: Any) -> bool:
    if type(result) is float and isinstance(value, float | ExactNumber):
        return isclose(result, float(value))  # JSONata's `$clone` keeps only 15 digits.
    return bool(result == value)
