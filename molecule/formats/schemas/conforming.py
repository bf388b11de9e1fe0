"""Conform values to a shape: convert them without loss, and put their fields in order.

An empty string is null unless the shape allows text. A null in an optional field that is not
nullable is left out.

Invariant: the input is never changed, and conforming a result again returns an equal value.
"""

import difflib
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Final

from molecule.formats.schemas import scalars
from molecule.formats.schemas.mismatch import MISSING, Mismatch, mismatch_error
from molecule.model.types import field_types
from molecule.model.types.conversions import KEEPS_EMPTY, Converter, converter
from molecule.model.types.field_types import Family, FieldTypes
from molecule.model.types.shapes import Kind, Shape

_MISMATCHES_MAX: Final = 20
_TYPED_DEPTH_MAX: Final = 6
"""Each level of `field_types.nest` doubles the escapes, so deeper fields declare no types."""
_SHARED_TYPES_MAX: Final = 500


class _NestedError(ValueError):
    """Carries the mismatches inside an object or a list."""


class Conformer:
    """A shape compiled into a function. Each object type is compiled when a value reaches it."""

    def __init__(self, shape: Shape, name: str = "") -> None:
        self._shape = shape
        self._name = name
        self._plans: dict[int, list[tuple[str, Converter, Shape]]] = {}
        self._convert = self._compile(shape)

    def __call__(self, value: Any) -> Any:
        """Return the conformed value. Raises a `StepError` with the code `schema_mismatch`."""
        result, mismatches = self.attempt(value)
        if mismatches:
            raise mismatch_error(mismatches, self._name)
        return result

    def attempt(self, value: Any) -> tuple[Any, Sequence[Mismatch]]:
        """Return the conformed value, or else the unchanged value and its first mismatches."""
        try:
            return self._convert(value), ()
        except ValueError as error:
            return value, _mismatches(error, value)[:_MISMATCHES_MAX]
        except RecursionError:
            return value, [Mismatch((), value, "a value that is nested less deeply")]

    def types(self, value: Any) -> FieldTypes:
        """Return the declared types of a conformed value. A small shape shares one mapping."""
        shared = self.shared_types
        return _types(self._shape, [value], 1) if shared is None else shared

    @cached_property
    def shared_types(self) -> FieldTypes | None:
        """The types of all conformed values, or None if they depend on the value."""
        level, count = [self._shape], 0
        for _ in range(_TYPED_DEPTH_MAX):
            count += sum(len(shape.innermost.fields) for shape in level)
            if count > max(_SHARED_TYPES_MAX, len(self._shape.innermost.fields)):
                return None
            level = [one for shape in level for one in shape.innermost.fields.values()]
            if any(map(scalars.has_optional_zone, level)):
                return None
        return _types(self._shape, None, 1)

    def _compile(self, shape: Shape, *, is_field: bool = False) -> Converter:
        if shape.items is not None:
            convert = self._list(shape.items)
        elif shape.kind is Kind.OBJECT:
            convert = self._object(shape)
        elif scalars.has_optional_zone(shape):
            convert = scalars.with_optional_zone(shape.family)
        else:
            convert = converter(shape.type if shape.kind is Kind.SCALAR else Family.JSON)
        checks, expected = tuple(scalars.checks(shape)), scalars.expectation(shape)
        keeps_empty = shape.kind in (Kind.SCALAR, Kind.UNKNOWN) and shape.family in KEEPS_EMPTY

        def conform(value: Any) -> Any:
            if value is None or (not keeps_empty and value == ""):
                if shape.nullable:
                    return None
                if is_field and not shape.required:
                    return MISSING
                raise ValueError(expected)
            value = convert(value)
            for holds, constraint in checks:
                if not holds(value):
                    raise ValueError(constraint)
            return value

        is_plain_text = shape.kind is Kind.SCALAR and shape.family is Family.TEXT and not checks
        if is_plain_text:
            return lambda value: value if type(value) is str else conform(value)
        return conform

    def _list(self, items: Shape) -> Converter:
        convert = self._compile(items)

        def conform(value: Any) -> list[Any]:
            result, wrong = [], []
            for index, item in enumerate(value if isinstance(value, list) else (value,)):
                try:
                    result.append(convert(item))
                except ValueError as error:
                    wrong += _mismatches(error, item, index)
                    if len(wrong) >= _MISMATCHES_MAX:
                        break
            if wrong:
                raise _NestedError(*wrong)
            return result

        return conform

    def _object(self, shape: Shape) -> Converter:
        fields, plans = shape.fields, self._plans

        def conform(value: Any) -> dict[str, Any]:
            if type(value) is not dict:
                raise ValueError("an object")
            result, wrong, known = {}, [], 0
            for name, convert, field in plans.get(id(fields)) or self._plan(fields):
                if name not in value:
                    if field.required:
                        wrong.append(Mismatch((name,), MISSING, scalars.expectation(field)))
                    continue
                known += 1
                try:
                    if (converted := convert(value[name])) is not MISSING:
                        result[name] = converted
                except ValueError as error:
                    wrong += _mismatches(error, value[name], name)
            if known < len(value) and shape.is_open:
                result.update(item for item in value.items() if item[0] not in fields)
            elif known < len(value):
                wrong = _undeclared(value, fields) + wrong
            if wrong:
                raise _NestedError(*wrong)
            return result

        return conform

    def _plan(self, fields: Mapping[str, Shape]) -> list[tuple[str, Converter, Shape]]:
        plan = [(name, self._compile(one, is_field=True), one) for name, one in fields.items()]
        self._plans[id(fields)] = plan
        return plan


def _mismatches(error: ValueError, value: Any, *location: str | int) -> list[Mismatch]:
    if isinstance(error, _NestedError):
        return [one._replace(location=location + one.location) for one in error.args]
    return [Mismatch(location, value, str(error))]


def _undeclared(value: Mapping[str, Any], fields: Mapping[str, Shape]) -> list[Mismatch]:
    absent = {name.lower(): name for name in fields if name not in value}
    result = []
    for name in [name for name in value if name not in fields][:_MISMATCHES_MAX]:
        nearest = difflib.get_close_matches(name.lower(), absent, n=1)
        hint = f" (did you mean {absent[nearest[0]]}?)" if nearest else ""
        result.append(Mismatch((name,), value[name], f"no field of this name{hint}"))
    return result


def _types(shape: Shape, values: list[Any] | None, depth: int) -> FieldTypes:
    """Return the types of the fields that occur in `values`, or of all fields if that is None."""
    fields, types = shape.innermost.fields, {}
    items = (item for one in values or () for item in (one if type(one) is list else (one,)))
    objects = [item for item in items if type(item) is dict]
    present = {name: None for one in objects for name, value in one.items() if value != []}
    for name in fields if values is None else present:
        if (field := fields.get(name)) is None:
            continue
        declared = field.type
        if declared.startswith(("date", "time")) and scalars.has_optional_zone(field):
            declared = scalars.zoned_type(field.family, [one.get(name) for one in objects])
        elif not declared and field.innermost.family is Family.BINARY:
            declared = f"{field_types.BINARY}[]"
        elif not declared and field.innermost.kind is Kind.OBJECT and depth < _TYPED_DEPTH_MAX:
            inner = None if values is None else [one.get(name) for one in objects]
            declared = field_types.nest(_types(field, inner, depth + 1))
        if declared:
            types[name] = declared
    return types
