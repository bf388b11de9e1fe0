"""Hold the values of one column of a batch, and compress or decode them on demand.

A step that leaves a column as it is passes on its compressed bytes without touching any value.
"""

import base64
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import chain, pairwise
from typing import Any, ClassVar, Final

import orjson

from molecule.model.codec import payload
from molecule.model.types.exact_number import SAFE_INTEGER_MAX
from molecule.model.types.field_types import (
    is_binary,
    shared_type,
    unnest,
)
from molecule.model.types.inference import Values, classify
from molecule.model.types.typed_values import TypedString, may_hold_types

_TEXT_TYPES: Final = frozenset({str, type(None)})
_INTEGER_TYPES: Final = frozenset({int, type(None)})
_COMPRESSION_LEVEL: Final = 1


class Kind(StrEnum):
    """The type of all values of a column that are not null."""

    TEXT = "text"
    INTEGER = "integer"
    """Integers that a float holds exactly."""
    ANY = "any"


@dataclass(slots=True)
class Selection:
    """A function that selects values by their position, with what the columns of a batch share."""

    select: Callable[[list[Any]], list[Any]]
    span: slice | None = None
    listed: Sequence[int] | None = None
    array: Any = None
    """The indexes as an Arrow array, once a column has needed them."""

    def __call__(self, values: list[Any]) -> list[Any]:
        return self.select(values)

    def indexes(self, count: int) -> Sequence[int]:
        """Return the positions that are selected from so many values."""
        return self.select(list(range(count))) if self.listed is None else self.listed


class Column:
    """An immutable list of document values.

    `declared` is the column's SQL type at its source, if that is known; see `field_types`. If the
    values differ in type, `mixed` has the type of each, and `declared` is one that holds them all.
    """

    __slots__ = (
        "_compressed",
        "_has_bytes",
        "_json",
        "_kind",
        "_size_bytes",
        "_tags",
        "_values",
        "declared",
        "mixed",
    )
    is_arrow: ClassVar[bool] = False

    def __init__(self, values: list[Any], kind: Kind | None = None, declared: str = "") -> None:
        self._values: list[Any] | None = values
        self._kind = kind
        self._json: bytes | None = None
        self._compressed: bytes | None = None
        self._size_bytes = 0
        self._tags = ""
        self._has_bytes: bool | None = None
        self.declared = declared
        self.mixed: list[str] | None = None

    @classmethod
    def of_typed(cls, values: list[Any], types: list[str], kind: Kind | None = None) -> Column:
        """Return a column, given the declared type of each value."""
        column = cls(values, kind, shared_type(types, values))
        if types.count(column.declared) < len(types):
            column.mixed = types
        return column

    @classmethod
    def concat(cls, parts: Sequence[Column]) -> Column:
        """Return the values of one or more columns, in order and with their types."""
        if all(part.mixed is None and part.declared == parts[0].declared for part in parts):
            return next((part for part in parts if part.is_arrow), parts[0])._concat(parts)  # noqa: SLF001
        values = list(chain.from_iterable(part.values for part in parts))
        return cls.of_typed(values, list(chain.from_iterable(part.value_types() for part in parts)))

    def _concat(self, parts: Sequence[Column]) -> Column:
        kinds = {part._kind for part in parts}  # noqa: SLF001
        values = list(chain.from_iterable(part.values for part in parts))
        return Column(values, kinds.pop() if len(kinds) == 1 else None, self.declared)

    @classmethod
    def from_json(cls, content: bytes, kind: Kind, declared: str = "") -> Column:
        """Return the column whose `json` is `content`."""
        column = cls([], kind, declared)
        column._values, column._json, column._size_bytes = None, content, len(content)
        return column

    @classmethod
    def from_compressed(
        cls, content: bytes, size_bytes: int, kind: Kind, declared: str, tags: str = ""
    ) -> Column:
        """Return the column whose `compressed` is `content`."""
        column = cls([], kind, declared)
        column._values, column._compressed, column._size_bytes = None, content, size_bytes
        column._tags = tags
        return column

    @property
    def values(self) -> list[Any]:
        """The values, which the caller must not change."""
        if self._values is None:
            self._values = self._from_json()
            if self._compressed is not None:
                self._json = None
        return self._values

    @property
    def kind(self) -> Kind:
        """The type that the values share."""
        if self._kind is None:
            self._kind = _kind_of(self.values)
        return self._kind

    @property
    def known_kind(self) -> Kind | None:
        """The `kind`, if it is known without reading the values."""
        return self._kind

    @property
    def classes(self) -> Values:
        """The classes of the values, from which a target infers a type."""
        if self._kind in (None, Kind.ANY):
            return classify(self.values)
        if self.is_arrow:
            is_null = self.array.null_count == len(self.array)
        else:
            is_null = all(value is None for value in self.values)
        shared = Values.TEXT if self._kind is Kind.TEXT else Values.SAFE_INTEGER
        return Values.NONE if is_null else shared

    @property
    def json(self) -> bytes:
        """The values as a JSON array, with the escapes of `payload` if the kind is `ANY`."""
        if self._json is None:
            if self._compressed is not None:
                import cramjam

                decompressed = cramjam.zstd.decompress(self._compressed, self._size_bytes)
                self._json = bytes(decompressed)
            else:
                self._json = self._to_json()
            self._size_bytes = len(self._json)
        return self._json

    @property
    def searchable(self) -> bytes:
        """The values as one text, in which to search for anything that JSON does not escape."""
        return self.json

    @property
    def characters(self) -> bytes:
        """Like `searchable`, but faster, because values may adjoin and so match by chance."""
        return self.json

    @property
    def may_have_empty_string(self) -> bool:
        """False if no value is an empty string."""
        if self.kind is Kind.ANY:
            return "" in self.values
        return self.kind is Kind.TEXT and b'""' in self.json

    def with_null_for_empty(self) -> Column:
        """Return the column with null in place of each empty string."""
        if not self.may_have_empty_string:
            return self
        values = [None if value == "" else value for value in self.values]
        return Column.of_typed(values, self.value_types())

    @property
    def encoded_tags(self) -> str:
        """The tags inside the values, which `json` omits; see `type_tags`."""
        return self._tags if self.size_bytes else ""  # Measuring the values encodes them.

    def _from_json(self) -> list[Any]:
        is_plain = self._kind is not Kind.ANY
        values: list[Any] = (
            orjson.loads(self.json) if is_plain else payload.decode_typed(self.json, self._tags)
        )
        return values

    def _to_json(self) -> bytes:
        if self.kind is Kind.ANY:
            content, self._tags = payload.encode_typed(self.values)
            return content
        return orjson.dumps(self.values)

    @property
    def array(self) -> Any:
        """The values as an Arrow array if `is_arrow`, and otherwise None."""
        return None

    @property
    def packed(self) -> bytes:
        """The compressed `array`, or `compressed` if there is none."""
        return self.compressed

    @property
    def size_bytes(self) -> int:
        """The length of `json`."""
        return self._size_bytes or len(self.json)

    @property
    def compressed(self) -> bytes:
        """The result of compressing `json` with Zstandard."""
        if self._compressed is None:
            import cramjam

            self._compressed = bytes(cramjam.zstd.compress(self.json, _COMPRESSION_LEVEL))
        return self._compressed

    def with_values(self, values: list[Any]) -> Column:
        """Return a column with some of this column's values."""
        return Column(values, None if self._kind is Kind.ANY else self._kind, self.declared)

    def select(self, select: Callable[[list[Any]], list[Any]]) -> Column:
        """Return the values that a function selects by their position, with their types."""
        if self.mixed is None:
            if self._values is None and isinstance(select, Selection) and select.span is not None:
                return _Slice(self, select.span)
            return self.with_values(select(self.values))
        return Column.of_typed(select(self.values), select(self.mixed))

    def in_lists(self, offsets: Sequence[int], declared: str) -> Column:
        """Return the lists of the values between each two consecutive offsets."""
        values = self.values
        return Column([values[start:stop] for start, stop in pairwise(offsets)], Kind.ANY, declared)

    @property
    def has_types(self) -> bool:
        """Whether any value has a declared type."""
        return bool(self.declared or self.mixed)

    @property
    def has_bytes(self) -> bool:
        """Whether bytes or tagged values may occur in the values, at any depth."""
        if self._has_bytes is None:
            self._has_bytes = self.kind is Kind.ANY and may_hold_types(self.values)
        return self._has_bytes

    @property
    def has_tags(self) -> bool:
        """Whether any value is a tagged string, whose own type overrides that of the column."""
        return self.kind is Kind.ANY and TypedString in map(type, self.values)

    def value_types(self) -> list[str]:
        """Return the declared type of each value."""
        return self.mixed or [self.declared] * len(self.values)

    def field(self, name: str, absent: Any = None) -> Column:
        """Return one field of the objects in this column, with its type."""
        cells = [one.get(name, absent) if type(one) is dict else absent for one in self.values]
        if self.mixed is None:
            return Column(cells, declared=unnest(self.declared).get(name, ""))
        return Column.of_typed(cells, [unnest(each).get(name, "") for each in self.mixed])

    def with_bytes(self) -> Column:
        """Return the column with bytes in place of the base64 strings that stand for them."""
        if not any(map(is_binary, set(self.mixed or (self.declared,)))):
            return self
        values = [
            base64.b64decode(value) if type(value) is str and is_binary(declared) else value
            for value, declared in zip(self.values, self.value_types(), strict=True)
        ]
        return Column(values, declared=self.declared)


class _Slice(Column):
    """Consecutive values of an encoded column, which is decoded only if they are needed."""

    __slots__ = ("_source",)

    def __init__(self, whole: Column, span: slice) -> None:
        kind = whole._kind  # noqa: SLF001
        super().__init__([], None if kind is Kind.ANY else kind, whole.declared)
        self._values = None
        self._source: tuple[Column, slice] | None = whole, span

    @property
    def values(self) -> list[Any]:
        if (source := self._source) is not None:
            whole, span = source
            self._values, self._source = whole.values[span], None
        return super().values


def _kind_of(values: list[Any]) -> Kind:
    types = set(map(type, values))
    if types <= _TEXT_TYPES:
        return Kind.TEXT
    if types <= _INTEGER_TYPES:
        numbers = values if len(types) == 1 else [0, *filter(None, values)]
        if min(numbers) >= -SAFE_INTEGER_MAX and max(numbers) <= SAFE_INTEGER_MAX:
            return Kind.INTEGER
    return Kind.ANY
