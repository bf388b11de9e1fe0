"""Combine the submissions of consecutive messages into one."""

from collections.abc import Iterator, Sequence
from itertools import batched, groupby
from typing import Final

from molecule.component.triggering import Stamp, TriggerSubmission
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.model.naming.queue_names import BATCH_KEY

MESSAGES_MAX: Final = 1_000
BYTES_MAX: Final = 4 * 1024 * 1024
_ORDERED_RUN_MAX: Final = 100
_UNORDERED_RUN_MAX: Final = 50
_UNORDERED_RUNS_MIN: Final = 20
"""Unordered messages must still fill the default pool of an HTTP connection."""
_MEAN_RUN_MIN: Final = 4
"""Each run has a commit of its own, whereas single messages share one."""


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


def runs(stamps: Sequence[Stamp], sizes_bytes: Sequence[int]) -> list[tuple[int, ...]]:
    """Return the indexes of the messages that share each execution, or nothing if none do.

    A run sends its requests one at a time. Its messages therefore either have one concurrency key,
    or are few enough that other runs keep the target as busy as single messages would.
    """
    if not stamps or stamps[0].sharing == "none":
        return []
    found = list(_runs(stamps, sizes_bytes))
    return found if len(found) * _MEAN_RUN_MIN <= len(stamps) else []


def _runs(stamps: Sequence[Stamp], sizes_bytes: Sequence[int]) -> Iterator[tuple[int, ...]]:
    for key, group in groupby(range(len(stamps)), lambda at: stamps[at].concurrency_key):
        indexes = list(group)
        length = min(len(indexes) // _UNORDERED_RUNS_MIN, _UNORDERED_RUN_MAX)
        if key:
            length = _ORDERED_RUN_MAX if stamps[0].sharing == "all" else 1
        fitting = BYTES_MAX // max(1, *(sizes_bytes[at] for at in indexes))
        yield from batched(indexes, max(min(length, fitting), 1), strict=False)


def combine(parts: Sequence[TriggerSubmission], key: str) -> TriggerSubmission:
    """Return one submission with the documents of all parts, in order."""
    first = parts[0]
    documents = tuple(
        Document(DocumentId(str(number)), one.value, one.media_type, one.properties, one.types)
        for number, one in enumerate(one for part in parts for one in part.documents)
    )
    order = BATCH_KEY if any(part.stamp.concurrency_key for part in parts) else ""
    if first.stamp.sharing != "none":
        order = first.stamp.concurrency_key  # A run waits for the single messages of its key.
    # The record journal has the business keys of each message.
    track = {
        name: value
        for name, value in first.stamp.track.items()
        if all(part.stamp.track.get(name) == value for part in parts)
    }
    return TriggerSubmission(
        documents,
        key,
        Stamp(order, track),
        content=key,
        queue=first.queue,
        item=first.item,
        more_items=tuple(part.item for part in parts[1:] if part.queue),
        traceparent=first.traceparent if len({part.traceparent for part in parts}) == 1 else "",
        came_at_ms=min(part.came_at_ms for part in parts),
        names_event=all(part.names_event for part in parts),
    )
