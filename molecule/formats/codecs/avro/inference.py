"""Choose an Avro schema that holds a list of values exactly.

A field has its declared type if all its values fit that type. Otherwise their JSON types decide.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from itertools import count
from typing import Any, Final

from molecule.data.rows.row_batches import Rows
from molecule.formats.codecs import scalars, times
from molecule.formats.codecs.avro.derived_schemas import (
    USUAL_PRECISION,
    field_entry,
    schema_of_declared,
)
from molecule.formats.codecs.avro.encoding import JSON_KINDS
from molecule.formats.codecs.avro.scalar_types import conversions_of
from molecule.formats.codecs.avro.types import NAME, parse_type
from molecule.formats.codecs.errors import Misfit
from molecule.model.types.exact_number import FLOATS
from molecule.model.types.field_types import Family, nest, parse, unnest, widest
from molecule.model.types.inference import InferenceTable, Values, classify, infer
from molecule.model.types.long_fractions import is_long_fraction, is_long_result

_BRANCHES: Final = ("boolean", "number", "string")
_INFERRED: Final[InferenceTable[tuple[str, ...]]] = (
    (("boolean",), Values.BOOLEAN),
    (("bigint", "double precision", "numeric"), Values.NUMBER & ~Values.FLOAT),
    (("double precision", "numeric"), Values.NUMBER),
    (("text", "bytea"), Values.ANY),
)
"""The types to try for a branch of a union, in order. The encoder decides which is exact."""
_FIELDS_MAX: Final = 1_000
"""A nested object with more distinct keys is a map."""


def infer_schema(batches: Callable[[], Iterable[Rows]]) -> Any:
    """Return the schema, after reading the rows twice. Raises `InvalidConfig`."""
    root = _Position(is_root=True)
    for rows in batches():
        root.survey(rows.values(), nest(rows.types))
    for rows in batches():
        root.narrow(rows.values())
    return root.schema(f"Record{number or ''}" for number in count())


class _Candidate:
    """A declared type that holds all values so far. A decimal widens as they require."""

    def __init__(self, declared: str) -> None:
        self._declared = declared
        self._family, self._size, self._scale = parse(declared)
        self._whole = 0
        type_ = parse_type(schema_of_declared(declared))
        self._write = conversions_of(type_).write
        self._has_year = type_.logical == "date" or "timestamp" in type_.logical

    def holds(self, values: list[Any]) -> bool:
        if self._has_year and any(map(times.is_distant, values)):
            return False  # Some readers, such as fastavro, would fail on the file.
        if self._family is Family.FLOAT and any(map(_needs_decimal, values)):
            return False
        check = self._widen if self._family is Family.DECIMAL else self._write
        try:
            for value in values:
                check(value)
        except Misfit:
            return False
        return self._family is not Family.INTEGER or FLOATS.isdisjoint(map(type, values))

    def _widen(self, value: Any) -> None:
        whole, _, fraction = format(scalars.to_decimal(value), "f").lstrip("-0").partition(".")
        digits = fraction.rstrip("0") if isinstance(value, float) else fraction
        self._whole, self._scale = max(self._whole, len(whole)), max(self._scale, len(digits))

    def schema(self) -> Any:
        if self._family is not Family.DECIMAL:
            return schema_of_declared(self._declared)
        needed = self._whole + self._scale
        size = self._size if self._size and needed <= self._size else max(needed, USUAL_PRECISION)
        return schema_of_declared(f"numeric({size},{self._scale})")


class _Position:
    """The values at one path. The first pass finds their structure, and the second their types."""

    def __init__(self, *, is_root: bool = False) -> None:
        self._is_root = is_root
        self._is_map = False
        self._classes: set[type] = set()
        self._declared: set[str] = set()
        self._fields: dict[str, _Position] = defaultdict(_Position)
        self._members: dict[str, _Position] = defaultdict(_Position)
        """The positions of the `items` of lists and the `values` of maps."""
        self._candidates: dict[str, list[_Candidate]] = {}
        """By JSON type. The key "" has the declared type, which must hold all scalars."""

    def survey(self, values: list[Any], declared: str) -> None:
        self._declared.add(declared)
        if items := _items(values):
            self._members["items"].survey(items, declared.removesuffix("[]"))
        columns = _columns(values)
        self._is_map |= not self._is_root and (
            parse(declared).family is Family.JSON
            or len(columns.keys() | self._fields) > _FIELDS_MAX
            or not all(map(NAME.fullmatch, columns))
        )
        for name, cells in () if self._is_map else columns.items():
            self._fields[name].survey(cells, unnest(declared).get(name, ""))

    def narrow(self, values: list[Any]) -> None:
        # A position without a survey is inside a map, where all objects are maps.
        self._is_map |= not self._declared
        self._classes.update(map(type, values))
        if items := _items(values):
            self._members["items"].narrow(items)
        for name, cells in _columns(values).items():
            (self._members["values"] if self._is_map else self._fields[name]).narrow(cells)
        declared = widest(self._declared - {""})
        if (family := parse(declared).family) not in (Family.UNKNOWN, Family.JSON, Family.TEXT):
            self._keep("", (declared, family.value), [one for one in values if one is not None])
        for kind in _BRANCHES:
            if cells := [one for one in values if JSON_KINDS.get(type(one)) == kind]:
                seen = classify(cells)
                deciding = [min(cells), max(cells)] if seen is Values.SAFE_INTEGER else cells
                self._keep(kind, infer(seen, _INFERRED), deciding)

    def _keep(self, kind: str, types: Iterable[str], values: list[Any]) -> None:
        candidates = self._candidates[kind] if kind in self._candidates else map(_Candidate, types)
        self._candidates[kind] = [one for one in candidates if one.holds(values)]

    def schema(self, names: Iterator[str], *, is_field: bool = False) -> Any:
        typed = self._candidates.get("")
        remaining = [typed] if typed else list(map(self._candidates.get, _BRANCHES))
        branches = [candidates[0].schema() for candidates in remaining if candidates]
        if list in self._classes:
            branches.append({"type": "array", "items": self._members["items"].schema(names)})
        if dict in self._classes and self._is_map:
            branches.append({"type": "map", "values": self._members["values"].schema(names)})
        elif dict in self._classes or (self._is_root and not self._classes):
            name = next(names)
            fields = [
                field_entry(key, field.schema(names, is_field=True))
                for key, field in self._fields.items()
            ]
            branches.append({"type": "record", "name": name, "fields": fields})
        branches = branches or ["string"]
        if is_field or type(None) in self._classes:
            return ["null", *branches]
        return branches if len(branches) > 1 else branches[0]


def _needs_decimal(value: Any) -> bool:
    return is_long_fraction(value) and not is_long_result(value)


def _items(values: list[Any]) -> list[Any]:
    return [item for value in values if type(value) is list for item in value]


def _columns(values: list[Any]) -> dict[str, list[Any]]:
    columns = defaultdict(list)
    for value in values:
        for name, cell in value.items() if type(value) is dict else ():
            columns[name].append(cell)
    return columns
