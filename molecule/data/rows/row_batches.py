"""Hold consecutive documents of a long list by column, and encode them as one compressed batch.

A batch is the length of its header in four bytes, the header as JSON, and the compressed columns in
the order of the header. A column is a JSON array or, in version 2, may be an Arrow array.

Invariant: `Rows.documents` returns exactly the documents that the rows were made of, with their
ids, properties, field types and field order.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, compress, groupby, repeat, takewhile
from typing import Any, Final

import orjson

from molecule.data.rows.columns import Column, Kind, Selection
from molecule.model.codec import binary_properties
from molecule.model.document import Batch, Document
from molecule.model.errors import DamagedData
from molecule.model.naming.ids import DocumentId
from molecule.model.types.absent_fields import ABSENT
from molecule.model.types.exact_equality import is_identical
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
    nest,
    unnest,
)
from molecule.model.types.value_matching import has_types, inherited_types

_VERSION: Final = 1
_ARROW_VERSION: Final = 2
_ARROW_ROWS_MIN: Final = 256
"""Fewer rows are stored as JSON, which has no schema to pay for."""
_LENGTH_BYTES: Final = 4
_NAME_BYTES: Final = len('"":')
_JSON: Final = "application/json"


@dataclass(frozen=True, slots=True)
class Rows:
    """A table of documents.

    If all values are objects with the same fields, `columns` has one column per field. Otherwise
    `whole` holds the values, as it does if any has `absent_fields`. Either way, the columns carry
    the types of the fields.

    A document's id is `parent`, a full stop and its entry in `ids`. Without `ids`, the entries are
    consecutive numbers that start at `first`. All documents have `media_type` and `properties`,
    unless `own` holds that pair for each.
    """

    count: int
    columns: Mapping[str, Column] | None = None
    whole: Column | None = None
    parent: str = ""
    first: int = 0
    ids: Column | None = None
    media_type: str = _JSON
    properties: dict[str, Any] = field(default_factory=dict)
    own: Column | None = None

    @classmethod
    def of_values(cls, values: list[Any], types: FieldTypes = NO_TYPES) -> Rows:
        """Return rows with these values, and neither ids nor properties."""
        return cls(len(values)).with_values(values, types)

    @classmethod
    def of_documents(cls, documents: Sequence[Document]) -> Rows:
        """Return the rows for one or more documents."""
        head = documents[0]
        rows = cls(len(documents)).with_typed_values(
            [document.value for document in documents], [document.types for document in documents]
        )
        rows = rows.with_ids([document.id for document in documents])
        if all(
            is_identical(item.properties, head.properties) and item.media_type == head.media_type
            for item in documents
        ):
            return replace(rows, media_type=head.media_type, properties=head.properties)
        return replace(rows, own=Column([[item.media_type, item.properties] for item in documents]))

    @classmethod
    def concat(cls, parts: Sequence[Rows]) -> Rows:
        """Return the documents of all parts in order, with their ids, properties and types."""
        parts = [part for part in parts if part.count] or parts[:1] or [cls(0)]
        head = parts[0]
        if len(parts) == 1:
            return head
        rows = cls(sum(map(len, parts)))
        if head.names and all(part.names == head.names for part in parts):
            tables = [part.fields() for part in parts]
            rows = rows.with_columns(
                {name: Column.concat([table[name] for table in tables]) for name in head.names}
            )
        else:
            rows = replace(rows, whole=Column.concat([part.as_column() for part in parts]))
        if all(part.parent == head.parent and part.numbers() is not None for part in parts):
            numbers = list(chain.from_iterable(part.numbers() or () for part in parts))
            rows = replace(rows, parent=head.parent, ids=Column(numbers, Kind.INTEGER))
        else:
            rows = rows.with_ids([name for part in parts for name in part.document_ids()])
        shared = (None, head.media_type, head.properties)
        if all(is_identical((one.own, one.media_type, one.properties), shared) for one in parts):
            return replace(rows, media_type=head.media_type, properties=head.properties)
        own = [
            part.own or Column([[part.media_type, part.properties]] * len(part)) for part in parts
        ]
        return replace(rows, own=Column.concat(own))

    def __len__(self) -> int:
        return self.count

    @property
    def names(self) -> tuple[str, ...] | None:
        """The fields that every value has, or None if the values differ in shape."""
        return None if self.columns is None else tuple(self.columns)

    def column(self, name: str) -> list[Any]:
        """Return the values of one of `names`."""
        return (self.columns or {})[name].values

    def values(self) -> list[Any]:
        """Return the value of each document."""
        if self.columns is None:
            return self.whole.values if self.whole is not None else []
        cells = zip(*(column.values for column in self.columns.values()), strict=True)
        return list(map(dict, map(zip, repeat(tuple(self.columns)), cells)))

    def fields(self) -> Mapping[str, Column]:
        """Return a typed column for each field that any row has, with null where it is absent."""
        if self.whole is None:
            return self.columns or {}
        objects = (value for value in self.whole.values if type(value) is dict)
        return {
            name: self.whole.field(name) for name in dict.fromkeys(chain.from_iterable(objects))
        }

    def as_column(self) -> Column:
        """Return the whole values as one typed column."""
        return self.whole or _whole_column(self.values(), self.row_types())

    @property
    def types(self) -> FieldTypes:
        """For each field with a declared type, the type that holds its values in all rows."""
        if self.whole is not None:
            return unnest(self.whole.declared)
        return {
            name: one.declared for name, one in self.fields().items() if one.declared
        } or NO_TYPES

    def row_types(self) -> list[FieldTypes]:
        """Return the field types of each document."""
        if self.whole is not None:
            return list(map(unnest, self.whole.value_types()))
        typed = {name: column for name, column in self.fields().items() if column.has_types}
        if not any(column.mixed for column in typed.values()):
            return [self.types] * self.count
        each = list(zip(*(column.value_types() for column in typed.values()), strict=True))
        shared = {row: dict(compress(zip(typed, row, strict=True), row)) for row in set(each)}
        return [shared[row] for row in each]

    def numbers(self) -> Sequence[int] | None:
        """Return each document's position under `parent`, or None if not all are its children."""
        if self.ids is None:
            return range(self.first, self.first + self.count)
        return self.ids.values if self.ids.kind is Kind.INTEGER else None

    def document_ids(self) -> list[DocumentId]:
        """Return the id of each document."""
        prefix = f"{self.parent}." if self.parent else ""
        return [DocumentId(f"{prefix}{entry}") for entry in self._id_column().values]

    def documents(self) -> list[Document]:
        """Return the rows as documents."""
        ids, values, types = self.document_ids(), self.values(), self.row_types()
        if self.own is None:
            shared = repeat(self.media_type), repeat(self.properties)
            return list(map(Document, ids, values, *shared, types))
        return list(map(Document, ids, values, *zip(*self.own.values, strict=True), types))

    @property
    def size_bytes(self) -> int:
        """The approximate size of all values as JSON."""
        names = sum(len(name) + _NAME_BYTES for name in self.columns or ())
        return names * self.count + self.content_bytes

    @property
    def content_bytes(self) -> int:
        """The approximate size of all values as JSON, without the names of `columns`."""
        if self.columns is None:
            return self.whole.size_bytes if self.whole is not None else 0
        return sum(column.size_bytes for column in self.columns.values())

    def with_columns(self, columns: Mapping[str, Column]) -> Rows:
        """Return the same documents with objects of these fields as their values."""
        if not columns:
            return replace(self, columns=None, whole=Column([{} for _ in range(self.count)]))
        return replace(self, columns=columns, whole=None)

    def with_values(self, values: list[Any], types: FieldTypes | None = None) -> Rows:
        """Return the same documents with other values.

        Without `types`, unchanged fields keep their types, as in `Document.with_value`.
        """
        if types is None:
            return self._with_inherited_types(values)
        names = tuple(values[0]) if set(map(type, values)) == {dict} else ()
        if not names or ABSENT in types or not all(map(names.__eq__, map(tuple, values))):
            return replace(self, columns=None, whole=Column(values, declared=nest(types)))
        cells = zip(names, zip(*map(dict.values, values), strict=True), strict=True)
        return self.with_columns(
            {name: Column(list(each), declared=types.get(name, "")) for name, each in cells}
        )

    def with_typed_values(self, values: list[Any], types: Sequence[FieldTypes]) -> Rows:
        """Return the same documents with other values, given the field types of each."""
        if not types or types.count(types[0]) == len(types):
            return self.with_values(values, types[0] if types else NO_TYPES)
        has_absent = any(ABSENT in each for each in types)
        columns = None if has_absent else self.with_values(values, NO_TYPES).columns
        if columns is None:
            return replace(self, columns=None, whole=_whole_column(values, types))
        return self.with_columns(
            {
                name: Column.of_typed(column.values, [each.get(name, "") for each in types])
                for name, column in columns.items()
            }
        )

    def _with_inherited_types(self, values: list[Any]) -> Rows:
        if self.whole is not None:
            is_typed = any(map(has_types, self.whole.values, self.row_types()))
        else:
            is_typed = any(one.has_types or one.has_bytes for one in self.fields().values())
        if not is_typed:
            return self.with_values(values, NO_TYPES)
        types = list(map(inherited_types, self.values(), self.row_types(), values))
        return self.with_typed_values(values, types)

    def with_ids(self, ids: Sequence[str]) -> Rows:
        """Return the same values with these ids."""
        parent = _common_parent(min(ids), max(ids))
        cut = len(parent) + 1 if parent else 0
        entries = [name[cut:] for name in ids]
        if all(map(str.isdecimal, entries)):
            numbers = list(map(int, entries))
            if list(map(str, numbers)) == entries and _is_integer(column := Column(numbers)):
                return replace(self, parent=parent, first=0, ids=column)
        return replace(self, parent=parent, first=0, ids=Column(entries, Kind.TEXT))

    def where(self, mask: Sequence[object]) -> Rows:
        """Return the rows whose entry in `mask` is true."""
        if not any(mask):
            return self.slice(0, 0)  # This decodes no column.
        return (
            self
            if all(mask)
            else self._select(Selection(lambda values: list(compress(values, mask))))
        )

    def take(self, indexes: Sequence[int]) -> Rows:
        """Return the rows at these indexes, in that order."""
        return self._select(
            Selection(lambda values: list(map(values.__getitem__, indexes)), listed=indexes)
        )

    def slice(self, start: int, stop: int) -> Rows:
        """Return the rows from `start` up to `stop`."""
        is_whole = start == 0 and stop >= self.count
        span = slice(start, stop)
        return self if is_whole else self._select(Selection(lambda values: values[span], span))

    def _select(self, select: Selection) -> Rows:
        def of(column: Column) -> Column:
            return column.select(select)

        if self.ids is None and select.span is not None:
            ids = Column(
                list(range(self.first, self.first + self.count)[select.span]), Kind.INTEGER
            )
        else:
            ids = of(self._id_column())
        return replace(
            self,
            count=len(ids.values),
            columns=self.columns and {name: of(column) for name, column in self.columns.items()},
            whole=self.whole and of(self.whole),
            first=0,
            ids=ids,
            own=self.own and of(self.own),
        )

    def _id_column(self) -> Column:
        return self.ids or Column(list(range(self.first, self.first + self.count)), Kind.INTEGER)

    def stored_columns(self) -> Iterator[tuple[str, str, Column]]:
        """Yield the role, the name and the content of each column that a batch stores."""
        for name, column in (self.columns or {}).items():
            yield "field", name, column
        for role, other in (("whole", self.whole), ("ids", self.ids), ("own", self.own)):
            if other is not None:
                yield role, "", other


class _StoredProperties(Column):
    """The `own` column of a stored batch."""

    __slots__ = ()

    def _from_json(self) -> list[Any]:
        pairs = super()._from_json()
        if not binary_properties.may_be_in(self.json):
            return pairs
        return [[kind, binary_properties.with_tags(one)] for kind, one in pairs]


def _whole_column(values: list[Any], types: Sequence[FieldTypes]) -> Column:
    nested: list[str] = []
    for each, run in groupby(types):
        nested += [nest(each)] * len(list(run))
    return Column.of_typed(values, nested)


def _common_parent(lowest: str, highest: str) -> str:
    pairs = zip(lowest.split(".")[:-1], highest.split(".")[:-1], strict=False)
    return ".".join(part for part, _ in takewhile(lambda pair: pair[0] == pair[1], pairs))


def _is_integer(column: Column) -> bool:
    return column.kind is Kind.INTEGER


def encode(rows: Rows) -> bytes:
    """Return the content of a batch. Raises `TypeError` for a value that no document can hold."""
    if rows.own is not None and binary_properties.may_be_needed(rows.own.encoded_tags):
        own = [[kind, binary_properties.with_names(one)] for kind, one in rows.own.values]
        rows = replace(rows, own=Column(own))
    columns = list(rows.stored_columns())
    with_arrow = rows.count >= _ARROW_ROWS_MIN
    parts = [column.packed if with_arrow else column.compressed for _, _, column in columns]
    described = [
        [role, name, len(part), column.size_bytes, column.kind, column.declared]
        for (role, name, column), part in zip(columns, parts, strict=True)
    ]
    facts = {"version": _VERSION, "count": rows.count, "columns": described}
    if with_arrow and (arrow := [at for at, (*_, column) in enumerate(columns) if column.is_arrow]):
        facts |= {"version": _ARROW_VERSION, "arrow": arrow}
    if any(column.mixed for _, _, column in columns):
        facts["mixed"] = [_numbered(column.mixed or []) for _, _, column in columns]
    if any(tags := [column.encoded_tags for _, _, column in columns]):
        facts["tags"] = tags
    header = orjson.dumps(facts)
    return b"".join((len(header).to_bytes(_LENGTH_BYTES), header, *parts))


def _numbered(types: list[str]) -> tuple[list[str], list[int]]:
    numbers = {declared: number for number, declared in enumerate(dict.fromkeys(types))}
    return list(numbers), [numbers[declared] for declared in types]


def decode(content: bytes, document: Document) -> Rows:
    """Return all rows of a batch's content, of which the document may stand for only some."""
    batch: Batch = document.value
    offset = _LENGTH_BYTES + int.from_bytes(content[:_LENGTH_BYTES])
    header = orjson.loads(content[_LENGTH_BYTES:offset])
    if header["version"] not in (_VERSION, _ARROW_VERSION):
        raise DamagedData(f"a batch has version {header['version']}, which is not known")
    fields: dict[str, Column] = {}
    others: dict[str, Column] = {}
    for at, (role, name, length, size_bytes, kind, declared) in enumerate(header["columns"]):
        compressed, offset = content[offset : offset + length], offset + length
        if at in header.get("arrow", ()):
            from molecule.data.rows.arrow_columns import ArrowColumn

            column: Column = ArrowColumn(compressed, Kind(kind), declared, size_bytes)
        else:
            tags = header["tags"][at] if "tags" in header else ""
            stored = _StoredProperties if role == "own" else Column
            column = stored.from_compressed(compressed, size_bytes, Kind(kind), declared, tags)
        if "mixed" in header:
            distinct, numbers = header["mixed"][at]
            column.mixed = [distinct[number] for number in numbers] or None
        (fields if role == "field" else others)[name if role == "field" else role] = column
    return Rows(
        header["count"],
        fields or None,
        others.get("whole"),
        batch.parent,
        batch.first,
        others.get("ids"),
        document.media_type,
        document.properties,
        others.get("own"),
    )


def selected(rows: Rows, batch: Batch) -> Rows:
    """Return those of the decoded rows that belong to the batch."""
    return rows.slice(batch.start, batch.start + batch.count)
