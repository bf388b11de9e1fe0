"""Combine the submissions of consecutive messages into one, for `per: batch`."""

from collections.abc import Sequence
from typing import Final

from molecule.component.triggering import Stamp, TriggerSubmission
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.naming.queue_names import BATCH_KEY

MESSAGES_MAX: Final = 1_000
BYTES_MAX: Final = 4 * 1024 * 1024


class BatchBoundary:
    """Decides where one batch ends."""

    def __init__(self) -> None:
        self._documents = self._bytes = 0
        self._keys: set[str] = set()

    def add(self, submission: TriggerSubmission, size_bytes: int = 0) -> bool:
        """Count a message, and return whether it still fits. The first one always fits."""
        is_first, stamp = not self._documents, submission.stamp
        if stamp.may_reorder and stamp.concurrency_key:
            if stamp.concurrency_key in self._keys:
                return False
            self._keys.add(stamp.concurrency_key)
        self._documents += len(submission.documents)
        self._bytes += size_bytes
        return is_first or (self._documents <= MESSAGES_MAX and self._bytes <= BYTES_MAX)


def combine(parts: Sequence[TriggerSubmission], key: str) -> TriggerSubmission:
    """Return one submission with the documents of all parts, in order."""
    first = parts[0]
    documents = tuple(
        Document(DocumentId(str(number)), one.value, one.media_type, one.properties, one.types)
        for number, one in enumerate(one for part in parts for one in part.documents)
    )
    is_ordered = any(part.stamp.concurrency_key for part in parts)
    # The record journal has the business keys of each message.
    track = {
        name: value
        for name, value in first.stamp.track.items()
        if all(part.stamp.track.get(name) == value for part in parts)
    }
    return TriggerSubmission(
        documents,
        key,
        Stamp(BATCH_KEY if is_ordered else "", track),
        content=key,
        queue=first.queue,
        item=first.item,
        more_items=tuple(part.item for part in parts[1:] if part.queue),
        traceparent=first.traceparent if len({part.traceparent for part in parts}) == 1 else "",
        came_at_ms=min(part.came_at_ms for part in parts),
        names_event=all(part.names_event for part in parts),
    )
