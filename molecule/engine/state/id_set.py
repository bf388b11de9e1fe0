"""A growing set of document ids, of which a checkpoint encodes only the newest."""

from collections.abc import Iterable
from typing import Final

from molecule.data.lists.document_lists import DocumentList
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId

_CHUNK_IDS: Final = 256


class IdSet:
    """The ids as a set, and in the order of their addition as full `chunks` and a `tail`."""

    __slots__ = ("chunks", "ids", "tail")

    def __init__(self) -> None:
        self.ids: set[DocumentId] = set()
        self.chunks: DocumentList | None = None
        self.tail: list[DocumentId] = []

    def __contains__(self, name: DocumentId) -> bool:
        return name in self.ids

    def __len__(self) -> int:
        return len(self.ids)

    def add(self, name: DocumentId) -> None:
        """Add one id."""
        if name in self.ids:
            return
        self.ids.add(name)
        self.tail.append(name)
        if len(self.tail) == _CHUNK_IDS:
            self.chunks = self.chunks or DocumentList()
            self.chunks.append(Document(name, self.tail))
            self.tail = []

    def update(self, names: Iterable[DocumentId]) -> None:
        """Add several ids."""
        for name in names:
            self.add(name)
