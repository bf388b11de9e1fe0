"""Claim the `dedup` keys of a long list with a few commands. This code blocks, so use a thread.

Invariant: a row is a duplicate exactly if a single claim of its key would have made it one.
"""

from array import array
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Final

from molecule.component.batches.contract import LongList
from molecule.component.batches.list_step import reject_rows
from molecule.component.batches.mapping import keys_and_errors
from molecule.data.lists.key_partitions import Partitions, Record
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import OutputMode, StepNode
from molecule.engine.flow import record_marks, step_outcomes
from molecule.engine.protocol.failures import Failure
from molecule.model.document import Document, DocumentRef
from molecule.model.encoding import key_sets
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.node_client.key_set_client import Holder, Listing
from molecule.worker.spilling.batch_store import BatchStore

_CHECKED_AT_ONCE: Final = 4_096
_CLAIMED: Final = -1
_REJECTED: Final = -2


class ListClaims:
    """One run of a `dedup` step on a whole list."""

    def __init__(
        self,
        step: StepNode,
        source: LongList,
        store: BatchStore,
        cluster: ClusterOperations,
        key_ends: tuple[str, str],
    ) -> None:
        """Prepare the run. An effect key is a row's id between the two `key_ends`."""
        self._step, self._source, self._store, self._cluster = step, source, store, cluster
        self._dedup, self._key_ends = step.component, key_ends
        first = next(source.batches()).slice(0, 1).document_ids()[0]
        self._client = cluster.key_sets(EffectKey(first.join(key_ends)))
        self._partitions = Partitions(source.count, source.spill)
        self._verdicts = array("i", [_CLAIMED]) * source.count
        """For each row, the number of its key's holder if it is a duplicate."""
        self._holders = {Holder(cluster.execution, key_sets.RUNNING): 0}

    def _claim(self) -> None:
        """Claim the keys, and decide which rows are duplicates."""
        indexes, keep = range(self._partitions.count), self._source.keep
        # All keys are stored first, so that a concurrent claim finds them.
        parts = [keep(key_sets.encode(self._first_rows(index).items())) for index in indexes]
        listing = self._store_claims("open", parts, b"")
        short_bytes = self._store.size.short_list_max * key_sets.ENTRY_BYTES
        entries = b""
        for index in indexes:
            content = self._decide(index, listing)
            if len(content) != parts[index].size_bytes:
                parts[index] = keep(content)
            if len(entries) <= short_bytes:
                entries += content
        short_entries = entries if len(entries) <= short_bytes else b""
        self._store_claims("close", parts if entries else (), short_entries)

    def outputs(self) -> Iterator[Rows | Document]:
        """Claim the keys, and yield the rows that continue."""
        failure = self._add_keys()
        # As in a short list, the rows before one that fails the step have their claims.
        self._claim()
        if failure is not None:
            raise failure
        dedup, holders = self._dedup, list(self._holders)
        conflicts = self._conflicts()
        passing = {_CLAIMED}
        if dedup.passes_duplicates:
            passing |= set(range(len(holders))) - conflicts.keys()
        for start, rows in self._batches():
            verdicts = self._verdicts[start : start + len(rows)]
            errors = {at: conflicts[one] for at, one in enumerate(verdicts) if one in conflicts}
            reject_rows(self._source, rows, errors)
            if not (kept := rows.where([one in passing for one in verdicts])):
                continue
            if self._step.path in self._cluster.marking:
                kept = self._marked(kept, [one for one in verdicts if one in passing])
            if self._step.output.mode is OutputMode.KEEP:
                yield kept
                continue
            for document, verdict in zip(
                kept.documents(), filter(passing.__contains__, verdicts), strict=True
            ):
                holder = holders[verdict].execution if verdict >= 0 else ""
                yield from self._with_result(document, holder)

    def _marked(self, rows: Rows, verdicts: list[int]) -> Rows:
        keys, _ = keys_and_errors(self._dedup.key, rows, self._source.context(rows).names)
        marked = [
            record_marks.with_claim(document, key if verdict == _CLAIMED else None)
            for document, key, verdict in zip(rows.documents(), keys, verdicts, strict=True)
        ]
        return Rows.of_documents(marked)

    def _conflicts(self) -> dict[int, StepError]:
        return {
            number: error
            for holder, number in self._holders.items()
            if (error := holder.conflict(self._cluster.execution, wait=self._dedup.waits))
        }

    def _with_result(self, document: Document, holder: str) -> list[Document]:
        result = document.with_typed({"duplicate": bool(holder), "execution": holder})
        outputs = step_outcomes.with_documents(self._step, document, [result])
        if not isinstance(outputs, Failure):
            return outputs
        error = StepError(outputs.message, error_class=outputs.error_class, error_code=outputs.code)
        self._source.reject(document, error)
        return []

    def _batches(self) -> Iterator[tuple[int, Rows]]:
        start = 0
        for rows in self._source.batches():
            yield start, rows
            start += len(rows)

    def _add_keys(self) -> StepError | None:
        """Collect the keys up to the first row that fails the step, and return that row's error."""
        for start, rows in self._batches():
            keys, errors = keys_and_errors(self._dedup.key, rows, self._source.context(rows).names)
            for at in errors:
                self._verdicts[start + at] = _REJECTED
            try:
                reject_rows(self._source, rows, errors)
            except StepError as error:
                self._partitions.add(islice(self._records(start, rows, keys), min(errors)))
                return error
            self._partitions.add(self._records(start, rows, keys))
        return None

    def _records(self, start: int, rows: Rows, keys: Sequence[str]) -> Iterator[Record]:
        claim_key = partial(key_sets.claim_key, self._cluster.environment, self._dedup.scope)
        for at, (key, name) in enumerate(zip(keys, rows.document_ids(), strict=True), start):
            if self._verdicts[at] == _CLAIMED:
                yield claim_key(key), key_sets.digest(name.join(self._key_ends).encode()), at

    def _first_rows(self, index: int) -> dict[bytes, bytes]:
        """Return the effect of the first row with each key of a partition."""
        effects: dict[bytes, bytes] = {}
        for key, effect, _ in self._partitions.records(index):
            effects.setdefault(key, effect)
        return effects

    def _decide(self, index: int, listing: Listing) -> bytes:
        """Mark the duplicates of a partition, and return the entries that this list claims."""
        effects = self._first_rows(index)
        taken: dict[bytes, int] = {}
        for older in listing.sets:
            number = self._holders.setdefault(older.holder, len(self._holders))
            for key, effect in self._partitions.stored_entries(
                index, older.parts, self._store.fetch
            ):
                if effects.get(key, effect) != effect and effect not in older.released:
                    taken[key] = number
                    del effects[key]
        unchecked = iter(list(effects.items()) if listing.has_claims else ())
        while chunk := list(islice(unchecked, _CHECKED_AT_ONCE)):
            check = partial(self._client.single_claims, key_sets.encode(chunk))
            for at, holder in self._store.wait_for(check).items():
                taken[chunk[at][0]] = self._holders.setdefault(holder, len(self._holders))
                del effects[chunk[at][0]]
        for key, effect, position in self._partitions.records(index):
            if effects.get(key) != effect:
                self._verdicts[position] = taken.get(key, 0)
        return key_sets.encode(effects.items())

    def _store_claims(self, stage: str, parts: Sequence[DocumentRef], entries: bytes) -> Listing:
        scope, window_ms = self._dedup.scope, self._dedup.window_ms
        return self._store.wait_for(
            lambda: self._client.store_claims(stage, scope, window_ms, parts, entries)
        )
