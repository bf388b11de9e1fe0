"""Find the declared types of the columns that `sql.transform` outputs.

A statement sees decimals and times as text, unless `columns` declares them. A result column
therefore inherits the type of the input field that its values come from.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from molecule.model.encoding.columns import Column, Kind
from molecule.model.encoding.row_batches import Rows
from molecule.model.field_types import Family, FieldTypes, parse, widest
from molecule.model.type_inheritance import array_key

_SAMPLE_PER_PART: Final = 32
_SHOWN_BY_VALUES: Final = frozenset(
    {Family.UNKNOWN, Family.TEXT, Family.BOOLEAN, Family.INTEGER, Family.FLOAT, Family.JSON}
)


class ResultTypes:
    """Samples each part of a result, and then looks for the samples in the input."""

    def __init__(self) -> None:
        self._computed: dict[str, str] = {}
        self._samples: dict[str, set[int]] = {}

    def add(self, part: Rows, sql_types: Mapping[str, str]) -> None:
        """Sample a part, whose columns have these types in the database."""
        for name, column in part.fields().items():
            kind = sql_types[name]
            # Every sum of integers is a HUGEINT, however small it is.
            if parse(kind).family in _SHOWN_BY_VALUES or kind == "HUGEINT":
                self._samples.setdefault(name, set()).update(_sample(column))
            else:
                self._computed[name] = kind

    def resolve(self, inputs: Iterable[Rows]) -> FieldTypes:
        """Return the type of each result column that has one."""
        wanted = set[int]().union(*self._samples.values())
        seen: dict[str, set[int]] = {}
        declared: dict[str, set[str]] = {}
        for rows in inputs:
            for field, column in rows.fields().items():
                is_candidate = field in self._samples or _is_hidden(column.declared)
                if column.declared and is_candidate:
                    hashes = map(hash, _comparable(column))
                    seen.setdefault(field, set()).update(wanted.intersection(hashes))
                    declared.setdefault(field, set()).add(column.declared)
        types = dict(self._computed)
        for name, sample in self._samples.items():
            origins = [field for field, hashes in seen.items() if sample <= hashes]
            if name in origins:
                types[name] = widest(declared[name])
            elif sample:
                found = {kind for field in origins for kind in declared[field]}
                types[name] = widest(set(filter(_is_hidden, found)))
        return {name: kind for name, kind in types.items() if kind}


def _is_hidden(declared: str) -> bool:
    return parse(declared).family not in _SHOWN_BY_VALUES


def _comparable(column: Column) -> list[Any]:
    values = [value for value in column.values if value is not None]
    return values if column.kind is Kind.TEXT else list(map(_key, values))


def _key(value: Any) -> str:
    """Return the same key for a value, whichever other values its batch has."""
    if type(value) is list:
        return array_key(value)
    return value if isinstance(value, str) else f"\0{value!r}"


def _sample(column: Column) -> Iterable[int]:
    """Hash the first values, the extremes and one of each length, where a stray value shows."""
    values = _comparable(column)
    by_length = dict(zip(map(len, values), values, strict=True))
    ordered = list(filter(None, column.values)) if column.kind is Kind.INTEGER else []
    extremes = [_key(pick(ordered)) if ordered else pick(values) for pick in (min, max) if values]
    return map(hash, (*values[:_SAMPLE_PER_PART], *by_length.values(), *extremes))
