"""In-memory queues and their items, which are small JSON values with a total size limit.

`item_queues.py` changes them.

Invariant: the indexes of a queue match its items, and among items with the same ordering key only
the first is available.
"""

from bisect import bisect_left, insort
from collections import OrderedDict
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.model.naming.ids import ExecutionId

_OVERHEAD_BYTES: Final = 250
"""Approximate memory overhead per item, so that many small ones count against the limit."""
NO_CONSUMER: Final = ExecutionId("")


class QueueName(NamedTuple):
    """The name of a queue, scoped to an environment."""

    environment: str
    queue: str


class ItemKey(NamedTuple):
    """An ordering key within a queue."""

    queue: str
    key: str


@dataclass(frozen=True, slots=True)
class Item:
    """A queue item whose value is a JSON string."""

    serial: int
    value: str
    key: str
    """Ordering key: items with the same key are delivered one at a time. Empty if unordered."""
    put_at_ms: int
    due_at_ms: int
    """Cluster time before which the item is not delivered."""
    tries: int = 0
    """Number of executions that took the item and failed."""
    holder: ExecutionId = NO_CONSUMER
    """The unfinished execution that took the item; empty if none."""
    effect: bytes = b""
    """Fingerprint of the effect that took the item; the same in every attempt."""
    tries_max: int = 0
    """Failures after which the item moves to the failed queue, as requested by its consumer."""
    depth: int = 0
    """The `Execution.depth` of an execution that a trigger creates from this item."""
    digests: tuple[str, ...] = ()
    """The stored documents that the value refers to: the parts of a collected `large` file."""
    link: str = ""
    """Identifies the effect that added the item, if its process tracks business keys."""
    tags: str = ""
    """The types in `value`. They are interned, and do not count against size limits."""

    @property
    def size_bytes(self) -> int:
        """The size counted against the queue limits."""
        return _OVERHEAD_BYTES + len(self.value.encode()) + len(self.key.encode())


@dataclass(slots=True)
class ItemQueue:
    """The items of one queue, by serial. Only the state machine changes it."""

    items: dict[int, Item] = field(default_factory=dict)
    by_key: dict[str, OrderedDict[int, None]] = field(default_factory=dict)
    """Ordering key -> serials of its items, in arrival order."""
    ready: list[tuple[int, int]] = field(default_factory=list)
    """Sorted (due time, serial) pairs of the items that are available once due."""
    size_bytes: int = 0
    """Total size of all items."""

    def add(self, item: Item) -> None:
        """Append a new item to the queue."""
        self.size_bytes += item.size_bytes
        self.items[item.serial] = item
        if item.key:
            self.by_key.setdefault(item.key, OrderedDict())[item.serial] = None
        self.offer(item)

    def offer(self, item: Item) -> None:
        """Make the item available if it is not taken and is the first of its ordering key."""
        if not item.holder and self._is_first(item):
            insort(self.ready, (item.due_at_ms, item.serial))

    def withdraw(self, item: Item) -> None:
        """Make the item unavailable, if it was available."""
        entry = (item.due_at_ms, item.serial)
        position = bisect_left(self.ready, entry)
        if self.ready[position : position + 1] == [entry]:
            del self.ready[position]

    def remove(self, item: Item) -> None:
        """Delete the item and make the next item with its ordering key available."""
        self.withdraw(item)
        is_first = self._is_first(item)
        del self.items[item.serial]
        self.size_bytes -= item.size_bytes
        if not item.key:
            return
        serials = self.by_key[item.key]
        del serials[item.serial]
        if not serials:
            del self.by_key[item.key]
        elif is_first:
            self.offer(self.items[next(iter(serials))])

    def _is_first(self, item: Item) -> bool:
        return not item.key or next(iter(self.by_key[item.key])) == item.serial
