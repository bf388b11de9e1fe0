"""Build and combine inferred shapes, which carry marks for what a schema cannot express.

Invariant: a result describes every value that can occur. In doubt, it is unknown.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from enum import StrEnum
from functools import reduce
from typing import Any, Final

from molecule.model.types import field_types
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import UNKNOWN, Kind, Shape, list_of, object_of, scalar

_UNION_DEPTH_MAX: Final = 16
_NARROWED_DEPTH_MAX: Final = 6


class Mark(StrEnum):
    """A key of an inferred shape's annotations."""

    SEQUENCE = "sequence"
    """A list that is a single value whenever it has one item, as the result of a path is."""
    MAY_BE_SINGLE = "may_be_single"
    """A sequence that may never have several items, such as the matches of a predicate."""
    COMPUTED = "computed"
    """An object that an expression has built, as opposed to one that a schema declares."""
    PARTIAL = "partial"
    """An object of which only some added fields are known."""
    MIXED = "mixed"
    """An object with the fields of several alternatives."""
    ANY_SCALE = "any_scale"
    """A number that may or may not have a fraction."""
    LITERAL = "literal"
    """A constant. The annotation is its value."""


TEXT: Final = scalar(Family.TEXT)
BOOLEAN: Final = scalar(Family.BOOLEAN)
INTEGER: Final = scalar(Family.INTEGER)
NUMBER: Final = scalar(Family.DECIMAL, annotations={Mark.ANY_SCALE: True})
SINGLE: Final = scalar("")
NULL: Final = Shape()
"""Null or no value, which adds nothing to a union."""
_LITERAL_TYPES: Final = {str: TEXT, bool: BOOLEAN, int: INTEGER, float: NUMBER}


def literal(value: Any) -> Shape:
    """Return the shape of a constant scalar."""
    if value is None:
        return NULL
    marks: dict[str, Any] = {Mark.LITERAL: value}
    return scalar(_LITERAL_TYPES.get(type(value), NUMBER).type, annotations=marks)


def sequence(shape: Shape, *, may_be_single: bool = False) -> Shape:
    """Return the shape of several such values, of which lists are concatenated."""
    marks: dict[str, Any] = {Mark.SEQUENCE: True, Mark.MAY_BE_SINGLE: may_be_single}
    return list_of(item_of(shape), annotations=marks)


def item_of(shape: Shape) -> Shape:
    """Return the shape of a list's items. Any other value is its own only item."""
    return shape.items or shape


def is_many(shape: Shape) -> bool:
    """Return whether a value is known to be a list that can have several items."""
    is_bounded = (
        shape.annotations.get(Mark.MAY_BE_SINGLE) or shape.constraints.get("max_items") == 1
    )
    return shape.items is not None and not is_bounded


def record(fields: Mapping[str, Shape]) -> Shape:
    """Return the shape of a computed object, in which a field without a result is absent."""
    optional = {name: _optional(shape) for name, shape in fields.items()}
    return object_of(optional, annotations={Mark.COMPUTED: True})


def with_fields(base: Shape, added: Shape) -> Shape:
    """Return the shape of an object after the fields of `added` that have a value were written."""
    if added.kind is not Kind.OBJECT or added.is_open:
        return UNKNOWN
    if base.kind is not Kind.OBJECT:
        return object_of(added.fields, is_open=True, annotations={Mark.PARTIAL: True})
    marks = {**added.annotations, **base.annotations}
    return replace(base, fields={**base.fields, **added.fields}, name="", annotations=marks)


def with_field(base: Shape, name: str, shape: Shape) -> Shape:
    """Return the shape of an object after one field was written."""
    return with_fields(base, record({name: shape}))


def narrowed(shape: Shape, schema: Shape, depth: int = 0) -> Shape:
    """Return the shape of the values that have passed a schema."""
    if schema.kind is Kind.UNKNOWN:
        return shape
    if schema.items is not None:
        return replace(schema, items=narrowed(item_of(shape), schema.items, depth))
    is_informative = Mark.COMPUTED in shape.annotations or (schema.is_open and not depth)
    if (
        not (is_informative and shape.kind is schema.kind is Kind.OBJECT)
        or depth > _NARROWED_DEPTH_MAX
    ):
        return schema
    # An optional field that was not mapped is still absent.
    fields = {
        name: narrowed(shape.fields.get(name, UNKNOWN), one, depth + 1)
        for name, one in schema.fields.items()
        if name in shape.fields or shape.is_open or one.required
    }
    if schema.is_open:
        fields = {**shape.fields, **fields}
    return replace(shape, fields=fields, name="", is_open=shape.is_open and schema.is_open)


def union(shapes: Iterable[Shape]) -> Shape:
    """Return the shape of a value that has any one of these shapes."""
    return reduce(lambda first, second: _union(first, second, {}, 0), shapes, NULL)


def _optional(shape: Shape) -> Shape:
    return replace(shape, required=False) if shape.required else shape


def _union(first: Shape, second: Shape, done: dict[tuple[int, int], Shape], depth: int) -> Shape:
    if first is second or second is NULL:
        return first
    if first is NULL:
        return second
    if Kind.UNKNOWN in (first.kind, second.kind) or depth > _UNION_DEPTH_MAX:
        return UNKNOWN
    if first.items or second.items:
        items = _union(item_of(first), item_of(second), done, depth + 1)
        marks: dict[str, Any] = {**first.annotations, **second.annotations}
        if not (is_many(first) and is_many(second)):
            marks = {Mark.SEQUENCE: True, Mark.MAY_BE_SINGLE: True}
        return list_of(items, annotations=marks)
    if first.kind is not second.kind:
        return UNKNOWN
    if first.kind is Kind.SCALAR:
        widest = field_types.widest({first.type, second.type})
        return NUMBER if widest == NUMBER.type else scalar(widest)
    if first.fields is second.fields and first.is_open == second.is_open:
        return _optional(first)
    key = (id(first.fields), id(second.fields))
    if key not in done:
        fields: dict[str, Shape] = {}
        marks = {**first.annotations, **second.annotations}
        if first.fields.keys() != second.fields.keys():
            marks[Mark.MIXED] = True
        done[key] = object_of(fields, is_open=first.is_open or second.is_open, annotations=marks)
        for name in {**first.fields, **second.fields}:
            one = first.fields.get(name, UNKNOWN if first.is_open else NULL)
            other = second.fields.get(name, UNKNOWN if second.is_open else NULL)
            fields[name] = one if one is other else _optional(_union(one, other, done, depth + 1))
    return done[key]
