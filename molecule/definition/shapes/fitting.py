"""Find the ways in which the values of one shape can fail to conform to another."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from molecule.definition.shapes import problems
from molecule.definition.shapes.inferred import Mark, is_many, item_of
from molecule.formats.schemas import scalars
from molecule.formats.schemas.conforming import Conformer
from molecule.formats.schemas.field_lists import type_name
from molecule.formats.schemas.mismatch import show
from molecule.model.types import field_types
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import Kind, Shape

_DEPTH_MAX: Final = 32
_FLOAT_DIGITS: Final = 15
_UNTYPED: Final = (Family.UNKNOWN, Family.TEXT, Family.JSON)
_CONVERTIBLE: Final = {(Family.DATE, Family.TIMESTAMP), (Family.INTEGER, Family.BOOLEAN)}
_CONVERSIONS: Final = {
    (Family.TIMESTAMP, Family.DATE): "drop the time with $substring(VALUE, 0, 10)",
    (Family.TIMESTAMP_WITH_ZONE, Family.DATE): "drop the time with $local_date(VALUE, ZONE)",
    (Family.TIMESTAMP_WITH_ZONE, Family.TIMESTAMP): "drop the zone with $format_time",
    (Family.TIMESTAMP, Family.TIMESTAMP_WITH_ZONE): "add a zone with $instant(VALUE, ZONE)",
    (Family.DATE, Family.TIMESTAMP_WITH_ZONE): "add a zone with $instant(VALUE, ZONE)",
}
_WIDEN: Final = "widen the target's type, or validate the value against it first"


class Misfit(NamedTuple):
    """A field that does not fit, by its path of field names."""

    path: tuple[str, ...]
    what: str
    hint: str
    is_undeclared: bool = False
    is_certain: bool = False


def misfits(source: Shape, target: Shape, target_name: str) -> Iterator[Misfit]:
    """Yield each misfit once. `target_name` is a phrase such as "the schema order"."""
    return _Fitting(target_name).check(source, target, ())


class _Fitting:
    def __init__(self, target_name: str) -> None:
        self._name = target_name
        self._seen: set[tuple[int, int]] = set()

    def check(self, source: Shape, target: Shape, path: tuple[str, ...]) -> Iterator[Misfit]:
        if _is_anything(source) or _is_anything(target) or len(path) > _DEPTH_MAX:
            return
        if target.items is not None or (source.items is not None and not is_many(source)):
            yield from self.check(item_of(source), item_of(target), path)
        elif source.kind is target.kind is Kind.OBJECT:
            key = (id(source.fields), id(target.fields))
            if source.fields is not target.fields and key not in self._seen:
                self._seen.add(key)
                yield from self._fields(source, target, path)
        elif difference := _difference(source, target):
            actual, expected, hint = difference
            what = (
                f"{'.'.join(path) or 'the value'} is {actual}, but {self._name} expects {expected}"
            )
            # A list may have one item, and a value of a wider type may still fit.
            is_unlike = source.kind is not target.kind and source.kind is not Kind.LIST
            is_certain = is_unlike or Mark.LITERAL in source.annotations
            yield Misfit(path, what, hint, is_certain=is_certain)

    def _fields(self, source: Shape, target: Shape, path: tuple[str, ...]) -> Iterator[Misfit]:
        absent = {name: one for name, one in target.fields.items() if name not in source.fields}
        for name, shape in source.fields.items():
            at = (*path, name)
            if name in target.fields:
                yield from self.check(shape, target.fields[name], at)
            elif Mark.MIXED not in source.annotations and (
                not target.is_open or (not source.is_open and problems.is_typo(name, absent))
            ):
                meant = problems.nearest(name, absent)
                absent.pop(meant, None)
                hint = (
                    f"did you mean {meant}?" if meant else "leave it out, or add it to the schema"
                )
                what = f"{self._name} has no field {'.'.join(at)}"
                yield Misfit(at, what, hint, is_undeclared=True, is_certain=not target.is_open)
        for name, shape in absent.items():
            if shape.required and not source.is_open:
                what = (
                    f"{self._name} requires the field {'.'.join((*path, name))}, which is missing"
                )
                yield Misfit(path, what, "map a value to it", is_certain=True)


def _is_anything(shape: Shape) -> bool:
    return shape.kind is Kind.UNKNOWN or shape.family is Family.JSON


def _difference(source: Shape, target: Shape) -> tuple[str, str, str] | None:
    """Return the words for both shapes and a hint, unless every value converts without loss."""
    if Mark.LITERAL in source.annotations:
        value = source.annotations[Mark.LITERAL]
        wrong = Conformer(target).attempt(value)[1] if value != "" else ()
        return (show(value), wrong[0].expected, "") if wrong else None
    if source.kind is not target.kind:
        words = {Kind.LIST: "a list", Kind.OBJECT: "an object", Kind.SCALAR: "a single value"}
        hints = {Kind.LIST: problems.LIST_HINT, Kind.OBJECT: "select one of its fields"}
        return words[source.kind], words[target.kind], hints.get(source.kind, "map its fields")
    length, limit = (scalars.constraints_of(one).get("max_length") for one in (source, target))
    if length and limit and length > limit:
        hint = f"shorten it with $substring(VALUE, 0, {limit})"
        return f"up to {length} characters long", f"at most {limit}", hint
    hint = _conversion_hint(source, target)
    expected = f"{type_name(target)}, which cannot hold every such value"
    return (f"of type {type_name(source)}", expected, hint) if hint else None


def _conversion_hint(source: Shape, target: Shape) -> str:
    own, wanted = field_types.parse(source.type), field_types.parse(target.type)
    families = (own.family, wanted.family)
    if own.family in _UNTYPED or wanted.family in _UNTYPED or families in _CONVERTIBLE:
        return ""
    if not set(families) <= set(scalars.NUMERIC):
        other = "convert it, or map another field"
        return "" if own.family is wanted.family else _CONVERSIONS.get(families, other)
    if own.family is Family.INTEGER or Mark.ANY_SCALE in source.annotations:
        return ""
    rounding = f"round it with $round_half_up(VALUE, {wanted.scale})"
    if wanted.family is Family.INTEGER:
        return rounding if own.size is None or own.scale else ""
    if own.family is Family.FLOAT or own.size is None:
        return ""
    if wanted.family is Family.FLOAT:
        return _WIDEN if own.size > _FLOAT_DIGITS else ""
    if wanted.size is not None and own.scale > wanted.scale:
        return rounding
    return _WIDEN if wanted.size and own.size - own.scale > wanted.size - wanted.scale else ""
