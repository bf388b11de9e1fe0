"""Continue a list step in a redrive from the state with which the original list ended.

Each run adds a read record whose first part names its writer. The others hold the final state.
This code blocks, so use a thread.

Invariant: a redriven document adds to the state once, however often it runs.
"""

import hashlib
from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from molecule.component.batches.contract import LongList
from molecule.data.rows.row_batches import Rows
from molecule.engine.protocol.instructions import RunBatches
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.worker.node_client.key_set_client import KeySetClient, Listing
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps.extension_calls import adapted

_WHOLE_LIST: Final = b"list"
_PART_BYTES: Final = 1024 * 1024


class CarriedState:
    """One run of a step that has `load_state`, `process_from` and `dump_state`."""

    def __init__(
        self, item: RunBatches, source: LongList, store: BatchStore, client: KeySetClient
    ) -> None:
        self._item, self._source, self._store, self._client = item, source, store, client
        self._step = item.step.component

    def start(self) -> Iterator[Rows | Document]:
        """Yield the output for a whole list, and keep the state if a redrive may follow."""
        state, count = self._step.load_state(b""), 0
        for output in adapted(self._step).process_from(state, self._source):
            count += len(output) if isinstance(output, Rows) else 1
            yield output
        if self._item.has_dead_letters or count < self._source.count:
            self._append(self._store.wait_for(self._client.record_read), _WHOLE_LIST, state)

    def resume(self) -> Iterator[Rows | Document]:
        """Yield the output for redriven documents, after those of all earlier redrives."""
        source, writer = self._source, f"redrive {self._item.documents[0].id}".encode()
        listing = self._store.wait_for(self._client.record_read)
        while (own := _position_of(writer, listing)) is None:
            if not listing.has_room:
                raise StepError(
                    "too many documents of this execution were redriven to continue its total; "
                    "correct the source and run it again",
                    error_class=ErrorClass.LIMIT,
                )
            state = self._state_before(listing, len(listing.sets))
            if not deque(adapted(self._step).process_from(state, source), maxlen=1):
                return  # All documents were rejected again.
            # If a concurrent redrive is faster, the cluster ignores this record.
            listing = self._append(listing, writer, state)
        if not own:
            self._item.context.log("no total of the original execution is stored; starting at zero")
        yield from adapted(self._step).process_from(self._state_before(listing, own), source)

    def _state_before(self, listing: Listing, position: int) -> Any:
        parts = listing.sets[position - 1].parts[1:] if position else []
        return self._step.load_state(b"".join(map(self._store.fetch, parts)))

    def _append(self, listing: Listing, writer: bytes, state: Any) -> Listing:
        content = self._step.dump_state(state)
        pieces = (content[at : at + _PART_BYTES] for at in range(0, len(content), _PART_BYTES))
        parts = list(map(self._source.keep, (writer, *pieces)))
        return self._store.wait_for(partial(self._client.record_read, parts, len(listing.sets)))


def _position_of(writer: bytes, listing: Listing) -> int | None:
    """Return the position of a writer's record, unless the whole list has run again since."""
    own, whole = (hashlib.sha256(one).hexdigest() for one in (writer, _WHOLE_LIST))
    for position in reversed(range(len(listing.sets))):
        if (digest := listing.sets[position].parts[0].digest) in (own, whole):
            return position if digest == own else None
    return None
