"""Give each row of a read the id that an equal row had in earlier reads of the same list.

Each read that finds new rows adds a record of their digests and numbers, called a generation. The
first generation keeps its positions as numbers. This code blocks, so use a thread.

Invariant: within an execution and its retries, rows with different content never share an id.
"""

from array import array
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import compress
from typing import Any, Final

from molecule.data.lists import merging
from molecule.data.lists.key_partitions import Partitions, Record
from molecule.data.lists.list_operations import Lists
from molecule.data.rows.row_batches import Rows
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import MatchRows
from molecule.model.codec import payload
from molecule.model.document import Document, DocumentRef, Stored, count_documents, is_batch
from molecule.model.effect import ErrorClass
from molecule.model.encoding import key_sets
from molecule.model.naming.ids import DocumentId
from molecule.worker.node_client.key_set_client import KeySetClient, StoredKeySet
from molecule.worker.spilling.batch_store import BatchStore

_GENERATION_SIZE: Final = 10**9
_UNCHANGED: Final = -1


class RowMatching:
    """One comparison of a list with its read records."""

    def __init__(
        self,
        item: MatchRows,
        store: BatchStore,
        client: KeySetClient,
        keep: Callable[[bytes], DocumentRef],
    ) -> None:
        self._item, self._store, self._client, self._keep = item, store, client, keep
        count = count_documents(item.documents)
        self._partitions = Partitions(count, store.spill.put)
        self._numbers = array("q", [_UNCHANGED]) * count
        """The new last part of each row's id."""
        self._known = self._new = 0

    def run(self) -> tuple[Document, ...] | Failure:
        """Return the documents with their ids, or a failure if they cannot be matched."""
        item, wait_for = self._item, self._store.wait_for
        listing = wait_for(self._client.record_read)
        if not listing.sets and not listing.has_room:
            return item.documents  # A retry is refused, because the records are incomplete.
        if not (listing.sets or item.source.is_always_list) and all(
            name.endswith(".0") or name.count(".") <= item.input_depth
            for name in Lists(self._store).ids(item.documents)
        ):
            return item.documents  # This is a lookup.
        start = 0
        for rows in merging.tables(self._store, item.documents):
            self._partitions.add(self._records(start, rows))
            start += len(rows)
        while True:
            earlier, self._known, self._new = listing.sets, 0, 0
            parts = [self._match(index, earlier) for index in range(self._partitions.count)]
            if earlier and item.source.combined_by and self._differs_from(earlier[0]):
                return self._refusal(f"step {item.source.combined_by} takes them as a whole")
            if not self._new:
                break
            listing = wait_for(partial(self._client.record_read, parts, len(earlier)))
            if len(listing.sets) <= len(earlier):
                return self._refusal("they cannot be recorded") if earlier else item.documents
            if listing.sets[len(earlier)].parts == parts:  # Otherwise another retry was faster.
                break
        if not earlier:
            return item.documents
        item.context.log(f"read again: {self._known} known rows, {self._new} new or changed")
        return tuple(self._renumbered())

    def _records(self, start: int, rows: Rows) -> Iterator[Record]:
        """Return a record for each row that has not bypassed the step."""
        depth, numbers = self._item.input_depth, rows.numbers()
        positions: Iterable[int] = range(start, start + len(rows))
        if numbers is not None and rows.parent and rows.parent.count(".") >= depth:
            parents = [rows.parent] * len(rows)
        else:
            ids = [name.rpartition(".") for name in rows.document_ids()]
            is_read = [
                last.isdecimal() and (head + dot).count(".") > depth for head, dot, last in ids
            ]
            rows, positions = rows.where(is_read), compress(positions, is_read)
            parents = [head for head, _, _ in compress(ids, is_read)]
            numbers = [int(last) for _, _, last in compress(ids, is_read)]
        contents = payload.encode_each(zip(parents, self._identities(rows), strict=True))
        own = [number.to_bytes(key_sets.KEY_BYTES) for number in numbers]
        return zip(key_sets.digests(contents), own, positions, strict=True)

    def _identities(self, rows: Rows) -> list[Any]:
        values = rows.values()
        if rows.columns is None:
            values = [
                [part.digest for part in one.parts] if isinstance(one, Stored) else one
                for one in values
            ]
        if self._item.step.type.endswith(".list"):
            # A corrected file is still the same file, whose rows are matched when it is read.
            return [one.get("path", one) if isinstance(one, dict) else one for one in values]
        return values

    def _match(self, index: int, earlier: Sequence[StoredKeySet]) -> DocumentRef:
        """Match the rows of one partition, and store the entries of the new ones."""
        if not earlier and (content := self._partitions.distinct_entries(index)) is not None:
            self._new += len(content) // key_sets.ENTRY_BYTES
            return self._keep(content)
        rows: dict[bytes, tuple[int, int]] = {}
        repeats: Counter[bytes] = Counter()
        for digest, number, position in self._partitions.records(index):
            key = digest
            if key in rows:  # Equal rows are told apart by their occurrence.
                repeats[digest] += 1
                key = digest[:-4] + (int.from_bytes(digest[-4:]) ^ repeats[digest]).to_bytes(4)
            rows[key] = int.from_bytes(number), position
        for record in earlier:
            for key, value in self._partitions.stored_entries(
                index, record.parts, self._store.fetch
            ):
                if key in rows:
                    (own, position), known = rows.pop(key), int.from_bytes(value)
                    self._numbers[position] = _UNCHANGED if known == own else known
                    self._known += 1
        offset, entries = len(earlier) * _GENERATION_SIZE, []
        for key, (own, position) in rows.items():
            self._numbers[position] = offset + own
            entries.append((key, (offset + own).to_bytes(key_sets.KEY_BYTES)))
        self._new += len(rows)
        return self._keep(key_sets.encode(entries))

    def _differs_from(self, record: StoredKeySet) -> bool:
        count = sum(part.size_bytes for part in record.parts) // key_sets.ENTRY_BYTES
        return count != self._known or max(self._numbers) != _UNCHANGED

    def _refusal(self, reason: str) -> Failure:
        message = (
            f"the rows have changed since they were first read, and {reason}, so step "
            f"{self._item.source.writer} cannot tell which it has already delivered; start a new "
            "execution, which sends all rows, or give that step an `effect_key`"
        )
        return Failure(ErrorClass.PERMANENT, "source_changed", message, self._item.step.path)

    def _renumbered(self) -> Iterator[Document]:
        start = 0
        for document in self._item.documents:
            numbers = self._numbers[start : start + count_documents((document,))]
            start += len(numbers)
            if max(numbers) == _UNCHANGED:
                yield document
            elif is_batch(document):
                rows = self._store.load(document)
                ids = list(map(_with_number, rows.document_ids(), numbers))
                yield self._store.document(rows.with_ids(ids))
            else:
                yield replace(document, id=_with_number(document.id, numbers[0]))


def _with_number(name: DocumentId, number: int) -> DocumentId:
    return name if number == _UNCHANGED else DocumentId(f"{name.rpartition('.')[0]}.{number}")
