"""Append-only document lists, their encoding, and helpers that restore input order.

A list only grows at its end, so each full block is encoded once and referenced by digest. Saving a
position repeatedly therefore costs only as much as the new documents.
"""

import hashlib
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, pairwise
from typing import Final

from molecule.data.lists.row_index import ABSENT, RowIndex
from molecule.data.lists.row_index import lineage as lineage  # noqa: PLC0414 - part of this API
from molecule.model.codec import payload
from molecule.model.document import Batch, Document, DocumentRef, Stored, is_batch
from molecule.model.errors import invariant
from molecule.model.naming.ids import Digest, DocumentId

BLOCK_DOCUMENTS: Final = 256
"""Documents per encoded block; a full block is never encoded again."""
_MERGED_BLOCKS: Final = 16
"""The number of full blocks that are merged into one, unless the result would be too large."""
_MERGED_BYTES_MAX: Final = 4 * 1024 * 1024
_REENCODED_BYTES_MAX: Final = 128 * 1024
BLOCK_BYTES_MAX: Final = 16 * 1024 * 1024
"""Larger blocks are divided, because a full block of documents of a few hundred KB each would
exceed the store's size limit.
"""
INLINE_BYTES_MAX: Final = 2048
"""The largest block that is written inline in the position; larger ones are stored by digest."""
COPY: Final = "copy:"
"""The start of the last id segment of a copy that `return` made."""


class Block:
    """Consecutive documents of a list, encoded together for a checkpoint.

    `reference` is None if the block is small enough to be inline. `holds` lists the chunks of any
    stored documents in it.
    """

    __slots__ = ("_content", "documents", "holds", "reference")

    def __init__(
        self, content: bytes, reference: DocumentRef | None, documents: Sequence[Document] = ()
    ) -> None:
        self._content: bytes | None = content
        self.documents = documents
        self.reference = reference
        stored = (
            document.value.parts for document in documents if isinstance(document.value, Stored)
        )
        self.holds: tuple[DocumentRef, ...] = tuple(chain.from_iterable(stored))

    @property
    def content(self) -> bytes:
        """The encoded bytes, which are encoded again if they were released."""
        if self._content is None:
            return payload.encode_documents(self.documents)
        return self._content

    def release_content(self) -> None:
        """Release the encoded bytes of a stored block, since they are rarely needed again."""
        if self.documents and self.reference is not None:
            self._content = None


def block_of(content: bytes) -> Block:
    """Wrap encoded bytes in a block, with a digest reference if they are too large to inline."""
    if len(content) <= INLINE_BYTES_MAX:
        return Block(content, None)
    return Block(content, reference_of(content))


def reference_of(content: bytes) -> DocumentRef:
    """Return the reference under which the document store holds these bytes."""
    return DocumentRef(Digest(hashlib.sha256(content).hexdigest()), len(content))


def _encode_blocks(documents: Sequence[Document]) -> list[Block]:
    """Encode documents as one block, or as several if one would be too large.

    The block boundaries stay the same as the list grows.
    """
    content = payload.encode_documents(documents)
    if len(content) <= INLINE_BYTES_MAX:
        return [Block(content, None, documents)]
    if len(content) <= BLOCK_BYTES_MAX or len(documents) == 1:
        return [Block(content, reference_of(content), documents)]
    del content  # It is large, and the documents are about to be encoded again.
    blocks: list[Block] = []
    parts: list[bytes] = []
    begin = size = 0
    for end, document in enumerate(documents):
        part = payload.encode_documents([document])[1:-1]
        if parts and size + len(part) > BLOCK_BYTES_MAX:
            blocks.append(_block_from_fragments(parts, documents[begin:end]))
            parts, begin, size = [], end, 0
        parts.append(part)
        size += len(part)
    return [*blocks, _block_from_fragments(parts, documents[begin:])]


def _block_from_fragments(parts: Sequence[bytes], documents: Sequence[Document]) -> Block:
    """Build a block from already encoded fragments."""
    content = b"[" + b",".join(parts) + b"]"
    return Block(content, reference_of(content), documents)


class DocumentList:
    """An ordered, append-only list of documents. Only the frame that owns it appends to it."""

    __slots__ = (
        "_above",
        "_above_until",
        "_after_last_batch",
        "_batched_rows",
        "_batches",
        "_by_id",
        "_counted_until",
        "_in_one_block",
        "_named_until",
        "_rest",
        "_rest_until",
        "_sealed",
        "_sealed_until",
        "index",
        "items",
        "packed",
        "window",
    )

    def __init__(self, items: Iterable[Document] = (), *, in_one_block: bool = False) -> None:
        self.items: list[Document] = list(items)
        self._in_one_block = in_one_block
        """Whether the list will not grow, so that one block can hold all of it."""
        self._sealed: list[Block] = []
        self._sealed_until = 0
        self._rest: list[Block] = []
        """The encoded documents after the last full block."""
        self._rest_until = 0
        self._by_id: dict[DocumentId, Document] = {}
        """An index by document id, built on first use."""
        self._named_until = 0
        self._above: set[DocumentId] | None = None
        """The ids of the documents and all their ancestors, built on first use."""
        self._above_until = 0
        self._batches = self._batched_rows = self._counted_until = self._after_last_batch = 0
        self.packed = 0
        """The number of items that are already in batches, as far as they can be."""
        self.index: RowIndex | None = None
        self.window: DocumentList | None = None
        """The rows that a `foreach` has loaded, which spare it an index of all rows."""

    def __len__(self) -> int:
        return len(self.items)

    def __iter__(self) -> Iterator[Document]:
        return iter(self.items)

    def __getitem__(self, index: int) -> Document:
        return self.items[index]

    @property
    def has_batches(self) -> bool:
        """Whether any document stands for several."""
        if self._counted_until < len(self.items):
            for end, item in enumerate(self.items[self._counted_until :], self._counted_until + 1):
                if type(item.value) is Batch:
                    self._batches += 1
                    self._batched_rows += item.value.count
                    self._after_last_batch = end
            self._counted_until = len(self.items)
        return self._batches > 0

    @property
    def after_last_batch(self) -> int:
        """The index in `items` that follows the last batch, or 0 if there is none."""
        return self._after_last_batch if self.has_batches else 0

    @property
    def count(self) -> int:
        """The number of documents, including all that a batch stands for."""
        length = len(self.items)
        if length == self._counted_until or self.has_batches:
            return length + self._batched_rows - self._batches
        return length

    def between(self, start: int, stop: int) -> list[Document]:
        """Return the documents and the parts of batches from position `start` up to `stop`."""
        if not self.has_batches:
            return self.items[start:stop]
        selected: list[Document] = []
        for item in self.items:
            count = item.value.count if is_batch(item) else 1
            first, last = max(start, 0), min(stop, count)
            if last - first == count:
                selected.append(item)
            elif first < last:
                part = item.value.changed(start=item.value.start + first, count=last - first)
                selected.append(part.held_by(item))
            start, stop = start - count, stop - count
        return selected

    def append(self, document: Document) -> None:
        """Append one document."""
        self.items.append(document)

    def extend(self, documents: Iterable[Document]) -> None:
        """Append several documents."""
        self.items.extend(documents)

    def find(self, name: DocumentId) -> Document | None:
        """Return the document with this id, or None. A row of a batch may lack its value."""
        item = self.find_item(name)
        if not self.has_batches or (item is not None and not is_batch(item)):
            return item
        if self.index is not None:
            return None if self.index.position(name) == ABSENT else Document(name, None)
        invariant(self.window is not None, "a list with batches is searched without an index")
        return self.window.find_item(name) if self.window else None

    def find_item(self, name: DocumentId) -> Document | None:
        """Return the first document or batch with this id, without looking inside batches."""
        if self._named_until < len(self.items):
            for document in self.items[self._named_until :]:
                self._by_id.setdefault(document.id, document)
            self._named_until = len(self.items)
        return self._by_id.get(name)

    def has_descendant_of(self, name: DocumentId) -> bool:
        """Return True if the list contains this document or a descendant, other than a copy."""
        if self._above is None:
            self._above = set()
        if self._above_until < len(self.items):
            for document in self.items[self._above_until :]:
                if not is_copy(document.id):
                    self._above.update(lineage(document.id))
            self._above_until = len(self.items)
        return name in self._above

    def find_ancestor(self, name: DocumentId) -> Document | None:
        """Return the document with this id or its nearest ancestor in the list, or None."""
        return next((document for each in lineage(name) if (document := self.find(each))), None)

    @property
    def unencoded(self) -> int:
        """The number of last items that `blocks` has not returned yet."""
        return len(self.items) - self._rest_until

    def blocks(self, omitted: int = 0) -> list[Block]:
        """Return the list as encoded blocks, without the last `omitted` of the unencoded items."""
        stop = len(self.items) - omitted
        full = 0 if self._in_one_block else stop // BLOCK_DOCUMENTS * BLOCK_DOCUMENTS
        while self._sealed_until < full:
            end = self._sealed_until + BLOCK_DOCUMENTS
            self._sealed += _encode_blocks(self.items[self._sealed_until : end])
            self._sealed_until = self._rest_until = end
            self._rest = []
            if end % (BLOCK_DOCUMENTS * _MERGED_BLOCKS) == 0:
                self._join()
        if self._rest_until != stop:
            self._encode_rest(stop)
        return [*self._sealed, *self._rest]

    def _encode_rest(self, stop: int) -> None:
        """Encode the new documents, together with the small blocks before them.

        A stored block is encoded again only if it then doubles, so a checkpoint after every
        document does not take quadratic time.
        """
        start, self._rest_until = self._rest_until, stop
        while self._rest:
            last = self._rest[-1]
            if last.reference is not None and (
                len(last.documents) > stop - start
                or last.reference.size_bytes > _REENCODED_BYTES_MAX
            ):
                break
            start -= len(self._rest.pop().documents)
        self._rest += _encode_blocks(self.items[start:stop])

    def _join(self) -> None:
        """Merge the most recent encoded blocks into one, to keep checkpoints small.

        Every checkpoint lists all blocks.
        """
        last = self._sealed[-_MERGED_BLOCKS:]
        contents = [block.content[1:-1] for block in last]
        if sum(map(len, contents)) > _MERGED_BYTES_MAX:
            return
        documents = list(chain.from_iterable(block.documents for block in last))
        self._sealed[-_MERGED_BLOCKS:] = [_block_from_fragments(contents, documents)]


def in_input_order(inputs: Sequence[Document], outputs: Sequence[Document]) -> Sequence[Document]:
    """Return the outputs, ordered by the input that each descends from.

    An output that descends from no input, such as an aggregate, stays after its predecessor.
    """
    if len(inputs) < 2 or len(outputs) < 2:
        return outputs
    if [document.id for document in inputs] == [document.id for document in outputs]:
        return outputs
    indexes = {document.id: place for place, document in enumerate(inputs)}
    keyed = []
    last = 0
    for document in outputs:
        last = _input_index(indexes, document.id, last)
        keyed.append(last)
    if all(before <= after for before, after in pairwise(keyed)):
        return outputs
    return [outputs[index] for index in sorted(range(len(outputs)), key=keyed.__getitem__)]


def interleave(
    inputs: Sequence[Document], passed: Sequence[Document], produced: Sequence[Document]
) -> Sequence[Document]:
    """Interleave the documents that bypassed a list step with the step's output.

    Both lists keep their order, so sorted output stays sorted. A document that bypassed the step is
    placed before the first output that descends from a later input.
    """
    if not passed or not produced:
        return passed or produced
    indexes = {document.id: place for place, document in enumerate(inputs)}
    result: list[Document] = []
    waiting = deque(passed)
    last = 0
    for document in produced:
        last = _input_index(indexes, document.id, last)
        while waiting and _input_index(indexes, waiting[0].id, 0) < last:
            result.append(waiting.popleft())
        result.append(document)
    return [*result, *waiting]


def reinsert(
    position: Callable[[DocumentId], int], others: Iterable[Document], detached: Iterable[Document]
) -> Iterator[Document]:
    """Merge documents that continued separately back into a list, given each input's position.

    Documents split from the same input are placed in the order in which they were split.
    """
    waiting = deque(sorted(detached, key=lambda document: _sort_key(position, document.id)))
    for document in others:
        while waiting and _sort_key(position, waiting[0].id) < _sort_key(position, document.id):
            yield waiting.popleft()
        yield document
    yield from waiting


def ancestor(inputs: DocumentList, document: Document) -> Document:
    """Return the input that a document descends from, or the document itself if there is none."""
    return inputs.find_ancestor(document.id) or document


def is_copy(document: DocumentId) -> bool:
    return document.rpartition(".")[2].startswith(COPY)


def _sort_key(
    position: Callable[[DocumentId], int], document: DocumentId
) -> tuple[int, list[tuple[int, str]]]:
    """Return a sort key: the index of the document's input, then its id segments below that."""
    above = next((name for name in lineage(document) if position(name) != ABSENT), document)
    below = document[len(above) :].split(".")[1:]
    return max(position(above), 0), [(int(n) if n.isdecimal() else 0, n) for n in below]


def _input_index(indexes: dict[DocumentId, int], document: DocumentId, default: int) -> int:
    for name in lineage(document):
        if name in indexes:
            return indexes[name]
    return default
