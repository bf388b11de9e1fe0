"""Keep the documents that were split, which their descendants read as `$parent`."""

from collections.abc import Iterable
from dataclasses import replace

from molecule.data.lists.document_lists import DocumentList, lineage
from molecule.data.lists.list_writer import BatchAccess
from molecule.engine.state.packed_documents import PackedDocuments
from molecule.model.document import Document, is_batch
from molecule.model.naming.ids import DocumentId
from molecule.model.types.exact_equality import is_identical
from molecule.model.types.typed_values import tagged


class Parents:
    """The documents that were split, by id, which supply `$parent` to their descendants.

    If an id reappears with a different value, for example after a `call`, the new value applies
    once it is split again. `of_path` marks the registry of one path of `branch` or `parallel`,
    whose other paths hold the same documents.

    Only compensation needs the first version of a document, so batches do not keep theirs.
    """

    __slots__ = (
        "_above",
        "_by_id",
        "_first",
        "_last_tagged",
        "_packed",
        "_packed_below",
        "_unopened",
        "listed",
        "of_path",
    )

    def __init__(self, items: Iterable[Document] = (), *, of_path: bool = False) -> None:
        self._by_id: dict[DocumentId, Document] = {}
        self._first: dict[DocumentId, Document] = {}
        """The first version of each document that was split more than once."""
        self._last_tagged: tuple[Document | None, object] = None, None
        self._above: set[str] = set()
        self._packed: PackedDocuments | None = None
        self._packed_below: set[str] = set()
        self._unopened: list[Document] = []
        """The first batch whose rows are not loaded yet, and everything registered after it."""
        self.listed = DocumentList()
        self.of_path = of_path
        for document in items:
            self.add(document)

    def add(self, document: Document) -> None:
        """Register a document or a batch, replacing any earlier document with the same id."""
        if self._unopened or is_batch(document):
            self._unopened.append(document)
        elif (
            (known := self._by_id.get(document.id))
            and known == document
            and _has_same_value(known, document)
        ):
            return
        else:
            self._remember(document)
        self.listed.append(document)

    @property
    def is_open(self) -> bool:
        """Whether `get` finds all that is registered. After a batch, that takes `open`."""
        return not self._unopened

    def open(self, store: BatchAccess) -> None:
        """Load the rows of the registered batches."""
        unopened, self._unopened = self._unopened, []
        for item in unopened:
            if not is_batch(item):
                self._remember(item)
                continue
            rows, self._packed = store.load(item), self._packed or PackedDocuments()
            self._packed.add(rows)
            self._packed_below.add(rows.parent)
            self._above.update(("", *lineage(DocumentId(rows.parent))))
            for name in self._by_id.keys() & rows.document_ids():
                del self._by_id[name]

    def _remember(self, document: Document) -> None:
        if (existing := self._by_id.get(document.id)) is not None:
            self._first.setdefault(document.id, existing)
        self._by_id[document.id] = document
        above = document.id.rpartition(".")[0]
        if above not in self._above:
            self._above.update(("", *lineage(DocumentId(above))))

    def has_any_below(self, name: str) -> bool:
        """Return True if a descendant of this id may be registered."""
        around = ("", *lineage(DocumentId(name)))
        return name in self._above or not self._packed_below.isdisjoint(around)

    def add_if_absent(self, document: Document) -> None:
        """Register a document unless one with the same id is already registered."""
        if not is_batch(document) and self.get(document.id) is None:
            self.add(document)

    def get(self, name: DocumentId) -> Document | None:
        """Return the parent document most recently registered under this id, or None."""
        return self._by_id.get(name) or (self._packed.get(name) if self._packed else None)

    def tagged_value(self, parent: Document) -> object:
        """Return `$parent`. Tagging copies the value, so consecutive calls share the result."""
        if not parent.types:
            return parent.value
        last = self._last_tagged
        if last[0] is not parent:
            last = self._last_tagged = parent, tagged(parent.value, parent.declared)
        return last[1]

    def first(self, name: DocumentId) -> Document | None:
        """Return the parent document first registered under this id, or None."""
        return self._first.get(name) or self.get(name)

    def add_unique(self, document: Document) -> DocumentId:
        """Register a document under a new unique id that is never replaced; return that id."""
        number = 1
        while True:
            name = DocumentId(f"{document.id}~{number}")
            existing = self._by_id.get(name)
            if existing is None or _has_same_value(existing, document):
                self.add_if_absent(replace(document, id=name))
                return name
            number += 1


def _has_same_value(one: Document, other: Document) -> bool:
    return one.types == other.types and is_identical(one.value, other.value)
