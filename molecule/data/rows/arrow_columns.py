"""A column whose values are an Arrow array, so that moving rows needs no object for each value.

Invariant: expressions read the values as they are. Integers are within 2^53.
"""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

import orjson

from molecule.data.rows import arrow_arrays
from molecule.data.rows.arrow_arrays import Array, pa, pc
from molecule.data.rows.columns import Column, Kind, Selection
from molecule.model.types.field_types import nest


class ArrowColumn(Column):
    """Holds an array, its packed form or both, and creates Python values on demand."""

    __slots__ = ("_array", "_estimated_bytes", "_packed")
    is_arrow = True

    def __init__(
        self, source: Array | bytes, kind: Kind, declared: str = "", size_bytes: int = 0
    ) -> None:
        super().__init__([], kind, declared)
        self._values, self._estimated_bytes = None, size_bytes
        self._array: Array = None if isinstance(source, bytes) else source
        self._packed = source if isinstance(source, bytes) else b""

    @property
    def array(self) -> Array:
        if self._array is None:
            self._array = arrow_arrays.unpack(self._packed)
        return self._array

    @property
    def packed(self) -> bytes:
        if not self._packed:
            self._packed = arrow_arrays.pack(self._array)
        return self._packed

    @property
    def values(self) -> list[Any]:
        if self._values is None:
            self._values = list(self.array.to_pylist())
        return self._values

    @property
    def size_bytes(self) -> int:
        """The length of `json`, which is an estimate until that has been created."""
        if not (self._size_bytes or self._estimated_bytes):
            self._estimated_bytes = arrow_arrays.json_bytes(self.array)
        return self._size_bytes or self._estimated_bytes

    @property
    def has_bytes(self) -> bool:
        return False

    @property
    def searchable(self) -> bytes:
        if self.kind is not Kind.TEXT:
            return self.json
        return arrow_arrays.joined(self.array.drop_null(), '"')

    @property
    def characters(self) -> bytes:
        return arrow_arrays.characters(self.array) if self.kind is Kind.TEXT else self.json

    @property
    def may_have_empty_string(self) -> bool:
        if self.kind is not Kind.TEXT:
            return False
        return bool(pc.min(pc.binary_length(self.array)).as_py() == 0)

    def select(self, select: Callable[[list[Any]], list[Any]]) -> Column:
        selection = select if isinstance(select, Selection) else Selection(select)
        if selection.span is not None:
            return ArrowColumn(self.array[selection.span], self.kind, self.declared)
        if selection.array is None:
            selection.array = arrow_arrays.integers(selection.indexes(len(self.array)))
        return ArrowColumn(self.array.take(selection.array), self.kind, self.declared)

    def in_lists(self, offsets: Sequence[int], declared: str) -> Column:
        return ArrowColumn(arrow_arrays.lists(self.array, offsets), Kind.ANY, declared)

    def _to_json(self) -> bytes:
        return arrow_arrays.plain_json(self.array) or super()._to_json()

    def _concat(self, parts: Sequence[Column]) -> Column:
        arrays = [_with_type(part, self.array.type) for part in parts]
        if any(array is None for array in arrays):
            return super()._concat(parts)
        return ArrowColumn(pa.concat_arrays(arrays), self.kind, self.declared)


def array_of(column: Column) -> Array | None:
    """Return a column's values as an array, or None if an array cannot hold them exactly."""
    if isinstance(column, ArrowColumn):
        return column.array
    if column.kind is Kind.ANY or column.mixed:
        return None
    try:
        return pa.array(column.values, pa.string() if column.kind is Kind.TEXT else pa.int64())
    except UnicodeEncodeError:
        return None


def _with_type(column: Column, wanted: Any) -> Array | None:
    """Return a column's values as an array of this type, or None if that would change any."""
    array = array_of(column)
    if array is None and pa.types.is_nested(wanted) and not column.has_bytes:
        with suppress(TypeError, ValueError, OverflowError):
            array = pa.array(column.values, wanted)
            # Arrow converts leniently, for example by adding or reordering fields.
            written = orjson.dumps(array.to_pylist(), option=orjson.OPT_STRICT_INTEGER)
            return array if written == column.json and not _has_nested_null(array) else None
        return None
    return array if array is not None and array.type == wanted else None


def _has_nested_null(array: Array) -> bool:
    is_list = pa.types.is_list(array.type)
    has_null = pa.types.is_nested(array.type) and array.null_count > 0
    return bool(has_null or (is_list and _has_nested_null(array.flatten())))


def as_arrow(column: Column) -> Column:
    """Return the column as an Arrow column, if an array can hold its values."""
    array = None if column.is_arrow else array_of(column)
    return column if array is None else ArrowColumn(array, column.kind, column.declared)


def objects_of(fields: Mapping[str, Column]) -> ArrowColumn | None:
    """Return a column of objects with these flat fields, or None unless all are Arrow columns."""
    if any(
        not one.is_arrow or one.kind is Kind.ANY or "\0" in name for name, one in fields.items()
    ):
        return None
    named = list(fields.items())
    packed = arrow_arrays.pack_objects({name: one.packed for name, one in named})
    count = len(named[0][1].array)
    size_bytes = sum(one.size_bytes + count * len(f'"{name}":') for name, one in named)
    declared = nest({name: one.declared for name, one in named if one.declared})
    return ArrowColumn(packed, Kind.ANY, declared, size_bytes)
