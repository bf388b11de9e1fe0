"""A timer index that finds due executions without scanning the others.

Waits and deadlines use it. Adding and removing take constant time, and the planner reads due ids in
order. The index is derived data and is rebuilt when a snapshot is loaded.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from molecule.model.naming.ids import ExecutionId

_BUCKET_MS: Final = 1_000
_SORTED_MAX: Final = 10_000
"""Larger buckets are not sorted, because sorting them on every tick would stall the leader loop."""


class DueTimes:
    """Executions indexed by due time in one-second buckets. Only the state machine changes it."""

    __slots__ = ("_buckets",)

    def __init__(self) -> None:
        self._buckets: dict[int, dict[ExecutionId, int]] = {}

    def add(self, at_ms: int, execution: ExecutionId) -> None:
        """Register `execution` as due at `at_ms`."""
        self._buckets.setdefault(at_ms // _BUCKET_MS, {})[execution] = at_ms

    def remove(self, at_ms: int, execution: ExecutionId) -> None:
        """Remove `execution` from the index, if present."""
        bucket = at_ms // _BUCKET_MS
        entries = self._buckets.get(bucket)
        if entries is None:
            return
        entries.pop(execution, None)
        if not entries:
            del self._buckets[bucket]

    def due(self, now_ms: int) -> Iterator[ExecutionId]:
        """Yield the due ids, earliest first; very large buckets keep their insertion order."""
        last = now_ms // _BUCKET_MS
        for bucket in sorted(bucket for bucket in self._buckets if bucket <= last):
            entries = self._buckets[bucket]
            timers: Iterable[tuple[int, ExecutionId]] = (
                (at_ms, id_) for id_, at_ms in entries.items()
            )
            for at_ms, execution in sorted(timers) if len(entries) <= _SORTED_MAX else timers:
                if at_ms <= now_ms:
                    yield execution

    def __len__(self) -> int:
        return sum(len(entries) for entries in self._buckets.values())
