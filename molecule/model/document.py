"""Define the documents that pass between steps, and references to stored payloads.

A document's value is JSON-like (None, bool, int, float, str, list, dict), bytes, or `Stored`. A
document's id is derived from its parent and position, so repeating a step produces the same ids.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from molecule.model.naming.ids import Digest, DocumentId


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


@dataclass(frozen=True, slots=True)
class Document:
    """A payload with its media type and properties. Steps create new documents and never mutate."""

    id: DocumentId
    value: Any
    media_type: str = "application/json"
    properties: dict[str, Any] = field(default_factory=dict)

    def child(self, position: int, value: Any) -> "Document":
        """Return a child of this document with `value`, at the zero-based `position`."""
        return Document(
            DocumentId(f"{self.id}.{position}"), value, self.media_type, dict(self.properties)
        )

    def with_value(self, value: Any) -> "Document":
        """Return a copy of this document with a different value."""
        return Document(self.id, value, self.media_type, self.properties)

    @property
    def fields(self) -> dict[str, Any] | None:
        """The value's fields, or None if the value is not an object that fields can be added to.

        A null value counts as an empty object, so steps can add fields to a request that had no
        body.
        """
        if self.value is None:
            return {}
        return self.value if isinstance(self.value, dict) else None

    def summarized(self) -> "Document":
        """Return the document as it is shown and retained after its execution finishes.

        A `Stored` value is replaced by its name and size. Other values are unchanged.
        """
        if not isinstance(self.value, Stored):
            return self
        return self.with_value({"name": self.value.name, "size_bytes": self.value.size_bytes})

    def told(self) -> "Document":
        """Return `summarized()`. This former name of the method is kept for compatibility."""
        return self.summarized()
