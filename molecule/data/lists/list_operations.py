"""The operations that blocks need on lists, whether their documents are in memory or in batches.

Invariant: a result has the same documents in the same order, however the lists are divided.
"""

from array import array
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate, chain, filterfalse
from typing import Final

from molecule.data.lists import document_lists, merging
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_writer import BatchAccess, ListWriter, store_rows
from molecule.data.lists.merging import SortedRun
from molecule.data.lists.row_index import ABSENT, RowIndex
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document, is_batch
from molecule.model.errors import BrokenInvariant
from molecule.model.naming.ids import DocumentId

Items = Sequence[Document]


class Lists:
    """Works on lists. Only an instance with a store can look inside batches."""

    def __init__(self, store: BatchAccess | None = None) -> None:
        self._store = store

    @property
    def store(self) -> BatchAccess:
        """The batches of the attempt."""
        if self._store is None:
            raise BrokenInvariant("the rows of a batch are needed outside `Run.with_batches`")
        return self._store

    def writer(self) -> ListWriter:
        """Return a writer for a new list."""
        return ListWriter(self._store)

    def collect(self, documents: Iterable[Document]) -> DocumentList:
        """Return a list of these documents, in batches if they are many."""
        collected = DocumentList(self.writer().extend(documents).finish())
        collected.packed = len(collected)
        return collected

    def documents(self, items: Iterable[Document]) -> Iterator[Document]:
        """Yield the documents, with each batch replaced by those that it stands for."""
        for item in items:
            if is_batch(item):
                yield from self.store.load(item).documents()
            else:
                yield item

    def ids(self, items: Iterable[Document]) -> Iterator[DocumentId]:
        """Yield the id of each document, without decoding any value."""
        for item in items:
            if is_batch(item):
                yield from self.store.load(item).document_ids()
            else:
                yield item.id

    def index(self, listed: DocumentList) -> RowIndex:
        """Index the list's rows, which lets its `find` methods see inside its batches."""
        if listed.index is None or listed.index.count != listed.count:
            listed.index = RowIndex()
            for rows in merging.tables(self.store, listed):
                listed.index.add(rows)
        return listed.index

    def searchable(self, listed: DocumentList) -> DocumentList:
        """Return the list, with an index if it has batches."""
        if listed.has_batches:
            self.index(listed)
        return listed

    def ancestor(self, inputs: DocumentList, document: Document) -> Document:
        """Return the input that a document descends from, with its value."""
        position = ABSENT if inputs.index is None else inputs.index.origin(document.id)
        if position == ABSENT:
            return inputs.find_ancestor(document.id) or document
        return next(self.documents(inputs.between(position, position + 1)))

    def select(
        self, items: Iterable[Document], keep: Callable[[DocumentId], object]
    ) -> DocumentList:
        """Return the documents whose id satisfies `keep`."""
        selected = DocumentList()
        for item in items:
            if is_batch(item):
                rows = self.store.load(item)
                mask = list(map(keep, rows.document_ids()))
                if any(mask):
                    selected.extend(
                        [item] if all(mask) else store_rows(self.store, rows.where(mask))
                    )
            elif keep(item.id):
                selected.append(item)
        return selected

    def without(self, items: Iterable[Document], names: set[DocumentId]) -> DocumentList:
        """Return the documents that have none of these ids."""
        return self.select(items, lambda name: name not in names) if names else DocumentList(items)

    def has_output(
        self, inputs: DocumentList, outputs: DocumentList
    ) -> Callable[[DocumentId], bool]:
        """Return a test of whether an input, or a descendant but no copy, is among `outputs`."""
        if not outputs.has_batches:
            return outputs.has_descendant_of
        index = self.index(inputs)
        marks = bytearray(index.count)
        for name in filterfalse(document_lists.is_copy, self.ids(outputs)):
            if (position := index.origin(name)) != ABSENT:
                marks[position] = 1
        return lambda name: bool(marks[index.position(name)])

    def in_input_order(self, inputs: DocumentList, outputs: Items) -> Items:
        """Order the outputs by the input that each descends from.

        An output that descends from no input stays after its predecessor. Outputs that are already
        in order are returned as the same object.
        """
        if inputs.count < 2 or not self._reads_rows(inputs, outputs):
            return document_lists.in_input_order(inputs.items, outputs)
        if are_same_batches(inputs.items, outputs):
            return outputs
        runs: list[SortedRun] = []
        is_unchanged = True
        for part, rows, keys in self._keyed(inputs, outputs):
            ascending = sorted(keys)
            if not runs or runs[-1].keys[-1] > ascending[0]:
                runs.append(SortedRun())
            runs[-1].keys.extend(ascending)
            if ascending == keys:
                runs[-1].items += part
            else:
                runs[-1].items += store_rows(self.store, merging.sorted_by(rows, keys))
                is_unchanged = False
        return outputs if is_unchanged and len(runs) < 2 else merging.merge(self.store, runs)

    def interleave(self, inputs: DocumentList, passed: Items, produced: Items) -> Items:
        """Place each document that bypassed a step before the first output of a later input."""
        if not (passed and produced and self._reads_rows(inputs, passed, produced)):
            return document_lists.interleave(inputs.items, passed, produced)
        runs = []
        for items in (produced, passed):
            keys = chain.from_iterable(keys for _, _, keys in self._keyed(inputs, items))
            runs.append(SortedRun(list(items), array("i", accumulate(keys, max))))
        return merging.merge(self.store, runs)

    def merge_in_order(self, inputs: DocumentList, first: Items, second: Items) -> Items:
        """Merge two lists in input order.

        If steps have reordered one of them, it keeps its order and the other is interleaved.
        """
        if not first or not second:
            return first or second
        for own, other in ((second, first), (first, second)):
            if self.in_input_order(inputs, own) is not own:
                return self.interleave(inputs, self.in_input_order(inputs, other), own)
        return self.in_input_order(inputs, [*first, *second])

    def reinsert(self, inputs: DocumentList, others: Items, detached: Iterable[Document]) -> Items:
        """Merge documents that continued separately back into a list, in input order."""
        waiting = list(detached)
        if not waiting:
            return others
        if not self._reads_rows(inputs, others, waiting):
            positions = {document.id: place for place, document in enumerate(inputs)}
            return list(
                document_lists.reinsert(lambda name: positions.get(name, ABSENT), others, waiting)
            )
        position = self.index(inputs).position
        merged = document_lists.reinsert(position, self.documents(others), self.documents(waiting))
        return self.collect(merged).items

    def _reads_rows(self, inputs: DocumentList, *others: Items) -> bool:
        return inputs.has_batches or any(map(is_batch, chain(*others)))

    def _keyed(
        self, inputs: DocumentList, outputs: Items
    ) -> Iterator[tuple[list[Document], Rows, list[int]]]:
        """Yield the outputs in parts, with the position of each row's input."""
        index, last = self.index(inputs), 0
        for part, rows in merging.parts(self.store, outputs):
            keys = index.origins(rows)
            if ABSENT in keys:
                keys = [last := (last if key == ABSENT else key) for key in keys]
            last = keys[-1]
            yield part, rows, keys


def are_same_batches(first: Items, second: Items) -> bool:
    """Return True if two lists are known to be equal without reading their rows."""
    return len(first) == len(second) and all(
        one is other or (is_batch(one) and one.properties is other.properties and one == other)
        for one, other in zip(first, second, strict=True)
    )


IN_MEMORY: Final = Lists()
