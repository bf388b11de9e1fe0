"""Find the declared types of the columns that `sql.transform` outputs.

A statement sees decimals and times as text, unless `columns` declares them. A result column
therefore inherits the type of the input field that its values come from.
"""

import base64
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.data.types.field_types import (
    BINARY,
    Family,
    FieldTypes,
    completed,
    list_type,
    nest,
    parse,
    unnest,
    widest,
)
from molecule.data.types.value_matching import array_key

_SAMPLE_PER_PART: Final = 32
_SHOWN_BY_VALUES: Final = frozenset(
    {Family.UNKNOWN, Family.TEXT, Family.BOOLEAN, Family.INTEGER, Family.FLOAT, Family.JSON}
)
_NESTED_COLUMNS_MAX: Final = 256
"""Bounds the work for objects whose keys are data."""
_Path = tuple[str | None, ...]
"""Field names, with None for the items of a list."""


class ResultTypes:
    """Samples each part of a result, and then looks for the samples in the input."""

    def __init__(self) -> None:
        self._computed: dict[str, str] = {}
        self._samples: dict[_Path, set[int]] = {}

    def add(self, part: Rows, sql_types: Mapping[str, str]) -> None:
        """Sample a part, whose columns have these types in the database."""
        for name, column in part.fields().items():
            kind = sql_types[name]
            # Every sum of integers is a HUGEINT, however small it is.
            if parse(kind).family in _SHOWN_BY_VALUES or kind == "HUGEINT":
                for path, inner in _with_nested(name, column):
                    self._samples.setdefault(path, set()).update(_sample(inner))
            else:
                self._computed[name] = kind

    def resolve(self, inputs: Iterable[Rows]) -> FieldTypes:
        """Return the type of each result column that has one."""
        wanted = set[int]().union(*self._samples.values())
        seen: dict[_Path, set[int]] = {}
        declared: dict[_Path, set[str]] = {}
        for field, column, kind in _typed_columns(inputs):
            if field in self._samples or _is_hidden(kind):
                hashes = map(hash, _comparable(column))
                seen.setdefault(field, set()).update(wanted.intersection(hashes))
                declared.setdefault(field, set()).add(kind)
        types = nest(self._computed)
        for path, sample in self._samples.items():
            origins = [field for field, hashes in seen.items() if sample <= hashes]
            found = {kind for field in origins for kind in declared[field] if sample}
            kind = widest(declared[path] if path in origins else set(filter(_is_hidden, found)))
            for step in reversed(path):
                kind = kind and (list_type(kind) if step is None else nest({step: kind}))
            types = completed(types, kind)
        return unnest(types)


def _typed_columns(inputs: Iterable[Rows]) -> Iterator[tuple[_Path, Column, str]]:
    for rows in inputs:
        for name, column in rows.fields().items():
            if not column.declared and not column.has_bytes:
                continue
            for path, inner in _with_nested(name, column):
                if inner.declared and not unnest(inner.declared):
                    yield path, inner, inner.declared
                elif content := [one for one in inner.values if type(one) is bytes]:
                    yield path, Column(content), BINARY


def _with_nested(name: str, column: Column) -> Iterator[tuple[_Path, Column]]:
    """Yield a column, and then the columns of the fields and items inside its values."""
    pending: list[tuple[_Path, Column]] = [((name,), column)]
    for path, outer in pending:
        yield path, outer
        if outer.kind is not Kind.ANY:
            continue
        if items := [item for one in outer.values if type(one) is list for item in one]:
            pending.append(((*path, None), Column(items, declared=outer.declared.rstrip("[]"))))
        keys = dict.fromkeys(key for one in outer.values if type(one) is dict for key in one)
        room = max(_NESTED_COLUMNS_MAX - len(pending), 0)
        pending.extend(((*path, key), outer.field(key)) for key in list(keys)[:room])


def _is_hidden(declared: str) -> bool:
    return parse(declared).family not in _SHOWN_BY_VALUES


def _comparable(column: Column) -> list[Any]:
    values = [value for value in column.values if value is not None]
    return values if column.kind is Kind.TEXT else list(map(_key, values))


def _key(value: Any) -> str:
    """Return the same key for a value, whichever other values its batch has."""
    if type(value) is list:
        return array_key(value)
    if type(value) is bytes:
        return base64.b64encode(value).decode()
    return value if isinstance(value, str) else f"\0{value!r}"


def _sample(column: Column) -> Iterable[int]:
    """Hash the first values, the extremes and one of each length, where a stray value shows."""
    values = _comparable(column)
    by_length = dict(zip(map(len, values), values, strict=True))
    ordered = list(filter(None, column.values)) if column.kind is Kind.INTEGER else []
    extremes = [_key(pick(ordered)) if ordered else pick(values) for pick in (min, max) if values]
    return map(hash, (*values[:_SAMPLE_PER_PART], *by_length.values(), *extremes))
