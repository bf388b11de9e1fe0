"""Define the documents that pass between steps, and references to stored payloads.

A document's value is JSON-like (None, bool, int, float, str, list, dict), bytes, or `Stored`. A
document's id is derived from its parent and position, so repeating a step produces the same ids.
In a long list, one document with a `Batch` value stands for many.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model.naming.ids import Digest, DocumentId
from molecule.model.types import typed_objects
from molecule.model.types.field_types import (
    NO_TYPES,
    FieldTypes,
    merged_types,
    nest,
    own_types,
    shared_type,
    unnest,
    value_type,
)
from molecule.model.types.typed_values import list_of, untagged
from molecule.model.types.value_matching import inherited_types

TYPES_PROPERTY: Final = "$types"
"""Names the binary properties for the API and plug-ins."""


@dataclass(frozen=True, slots=True)
class DocumentRef:
    """A reference to a payload in the document store: its SHA-256 digest in hex and its size."""

    digest: Digest
    size_bytes: int


class Stored:
    """Binary content that may be too large for memory, stored by the cluster as ordered parts.

    A `Stored` is always a document's entire value and is never nested in one. `name` identifies the
    content's origin for users.
    """

    # Not a dataclass, because the JSON library would silently serialize one as an object.
    __slots__ = ("name", "parts")

    def __init__(self, name: str, parts: Iterable[DocumentRef]) -> None:
        self.name = name
        self.parts = tuple(parts)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Stored):
            return NotImplemented
        return (self.name, self.parts) == (other.name, other.parts)

    def __hash__(self) -> int:
        return hash((self.name, self.parts))

    def __repr__(self) -> str:
        return f"Stored({self.name!r}, {self.size_bytes} bytes)"

    @property
    def size_bytes(self) -> int:
        """The total size of all parts."""
        return sum(part.size_bytes for part in self.parts)


class Batch(Stored):
    """Consecutive documents of a long list: `count` rows of one stored part, from row `start`.

    `parent` and `first` determine the documents' ids; see `row_batches.py`. `row_bytes` is the
    mean size of a value as JSON. `local` keeps the worker's own copy of the part for as long as the
    batch is in use. Only the engine and the worker see batches, never a step's ordinary methods.
    """

    __slots__ = ("count", "first", "local", "parent", "row_bytes", "start")

    def __init__(
        self,
        part: DocumentRef,
        count: int,
        row_bytes: int,
        *,
        start: int = 0,
        parent: str = "",
        first: int = 0,
        local: object = None,
    ) -> None:
        super().__init__("batch", (part,))
        self.count, self.row_bytes, self.start = count, row_bytes, start
        self.parent, self.first, self.local = parent, first, local

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Batch) and (self.id, self.parts) == (other.id, other.parts)

    def __hash__(self) -> int:
        return hash(self.id)

    def __repr__(self) -> str:
        return f"Batch({self.id})"

    @property
    def id(self) -> DocumentId:
        """The id of the document that holds this batch. It descends from `parent`."""
        name = f"{self.first + self.start}+{self.count}-{self.parts[0].digest[:12]}"
        return DocumentId(f"{self.parent}.{name}" if self.parent else name)

    def changed(self, **fields: Any) -> Batch:
        """Return a copy with other values for some attributes."""
        current = {name: getattr(self, name) for name in Batch.__slots__}
        return Batch(self.parts[0], **current | fields)

    def held_by(self, like: Document) -> Document:
        """Return a document for this batch, with the media type and properties of `like`."""
        return Document(self.id, self, like.media_type, like.properties)

    def divide(self, document: Document, count: int) -> list[Document]:
        """Return documents for the first `count` rows and for the rest."""
        rest = self.changed(start=self.start + count, count=self.count - count)
        return [self.changed(count=count).held_by(document), rest.held_by(document)]

    def join(self, document: Document, following: Document) -> Document | None:
        """Reverse `divide`, or return None if `following` does not continue this batch."""
        rest = self.changed(start=self.start + self.count, count=following.value.count)
        if rest.held_by(document) != following:
            return None
        return self.changed(count=self.count + rest.count).held_by(document)


@dataclass(frozen=True, slots=True)
class Document:
    """A payload with its media type and properties. Steps create new documents and never mutate."""

    id: DocumentId
    value: Any
    media_type: str = "application/json"
    properties: dict[str, Any] = field(default_factory=dict)
    types: FieldTypes = field(default_factory=lambda: NO_TYPES, compare=False, repr=False)
    """The types that the value's fields, or those of its items, have at their source."""

    def child(self, position: int, value: Any, types: FieldTypes = NO_TYPES) -> Document:
        """Return a child of this document with `value`, at the zero-based `position`."""
        name = DocumentId(f"{self.id}.{position}")
        return Document(name, value, self.media_type, typed_objects.copied(self.properties), types)

    def with_value(self, value: Any, types: FieldTypes | None = None) -> Document:
        """Return a copy with a different value. By default, unchanged fields keep their types."""
        if types is None:
            types = inherited_types(self.value, self.types, value)
        return Document(self.id, value, self.media_type, self.properties, types)

    @property
    def declared(self) -> str:
        """The type of the whole value, as a field or a tag that holds it would have it."""
        return value_type(self.value, self.types) if self.types else ""

    def with_typed(self, value: Any, declared: str = "") -> Document:
        """Return a copy with a value of this type. Tags in the value become field types."""
        value, declared = untagged(value, declared)
        types = own_types(value, declared)
        return Document(self.id, value, self.media_type, self.properties, types)

    def with_fields(self, fields: dict[str, Any], types: FieldTypes) -> Document:
        """Return a copy in which these fields, with these types, are added or replaced."""
        return self.with_value(
            {**(self.fields or {}), **fields}, merged_types(self.types, fields, types)
        )

    def with_properties(
        self,
        properties: Mapping[str, Any],
        types: FieldTypes = NO_TYPES,
        *,
        without: Collection[str] = (),
    ) -> Document:
        """Return a copy with these properties added or replaced. The others keep their types."""
        merged = typed_objects.updated(self.properties, properties, types, without=without)
        if isinstance(named := self.properties.get(TYPES_PROPERTY), str):
            kept = {name: own for name, own in unnest(named).items() if name not in properties}
            merged[TYPES_PROPERTY] = nest(kept)
        return Document(self.id, self.value, self.media_type, merged, self.types)

    @property
    def fields(self) -> dict[str, Any] | None:
        """The value's fields, or None if the value is not an object that fields can be added to.

        A null value counts as an empty object, so steps can add fields to a request that had no
        body.
        """
        if self.value is None:
            return {}
        return self.value if isinstance(self.value, dict) else None

    def summarized(self) -> Document:
        """Return the document as it is shown and retained after its execution finishes.

        A `Stored` value is replaced by its name and size. Other values are unchanged.
        """
        if not isinstance(self.value, Stored) or isinstance(self.value, Batch):
            return self
        return self.with_value(
            {"name": self.value.name, "size_bytes": self.value.size_bytes}, NO_TYPES
        )


def nested_type(documents: Sequence[Document]) -> str:
    """Return the declared type of a field that holds the values of these documents."""
    return shared_type([nest(one.types) for one in documents], [one.value for one in documents])


def as_list(documents: Sequence[Document]) -> tuple[list[Any], str]:
    """Return the values of documents as one list, and its type."""
    if not any(one.types for one in documents):
        return [one.value for one in documents], ""
    return list_of([(one.value, one.declared) for one in documents])


def as_result(documents: Sequence[Document]) -> tuple[Any, str]:
    """Return the only value, a list of several values or null, with its type."""
    if len(documents) == 1:
        return documents[0].value, documents[0].declared
    return as_list(documents) if documents else (None, "")


def is_batch(document: Document) -> bool:
    """Return whether the document stands for several documents of a long list."""
    return type(document.value) is Batch


def count_documents(documents: Iterable[Document]) -> int:
    """Return the number of documents, counting all that a batch stands for."""
    return sum(item.value.count if type(item.value) is Batch else 1 for item in documents)


def source_id_part(join_path: str) -> str:
    """Return the part of an id that only the documents of this join's `source` have.

    It starts like the id of a placeholder, so that no input is blamed for the source's failure.
    """
    return f"empty:{join_path.replace('/', ':')}:_source"
