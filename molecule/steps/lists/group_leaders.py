"""Find each row's *leader*: the position in the list of the first row of its group.

Keys are looked up in memory until there are too many. From then on, they are spilled to partitions
by their hash, and each partition is looked up by itself.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, Final

from molecule.component.batches import external_sort
from molecule.component.batches.contract import LongList
from molecule.data.lists.list_builder import Spilled
from molecule.model.codec import payload

_ENTRY_BYTES: Final = 130
_KEYS_PER_BLOCK: Final = 2_048


class GroupLeaders:
    """Receives the keys of each batch. With `size`, a full group is followed by a new one."""

    def __init__(self, source: LongList, size: int) -> None:
        self._source, self._size = source, size
        self._known: dict[Hashable, Any] = {}
        self._known_bytes = self.count = 0
        self._leaders: list[Spilled] = []
        self._partitions: list[list[Spilled]] = []
        """The known groups of each partition, and then blocks of its keys and positions."""
        self._pending: list[list[Any]] = []
        self._routes: list[Spilled] = []
        """The partition of each row, for the batches that follow those in `_leaders`."""

    def add(self, keys: Sequence[Hashable]) -> None:
        """Add the keys of the next batch, which are strings, bytes, integers or None."""
        positions = range(self.count, self.count + len(keys))
        self.count += len(keys)
        if self._partitions:
            self._route(keys, positions)
            return
        before, sample = len(self._known), keys[:: len(keys) // 16 + 1]
        self._leaders.append(self._spill(self._look_up(self._known, keys, positions)))
        key_bytes = _ENTRY_BYTES + len(repr(sample)) // len(sample)
        self._known_bytes += (len(self._known) - before) * key_bytes
        if self._known_bytes > external_sort.MEMORY_BYTES_MAX:
            self._start_partitions()

    def finish(self) -> None:
        """Look up the spilled keys, after the last batch."""
        self._known = {}
        if not self._partitions:
            return
        self._spill_pending(1)
        streams = [chain.from_iterable(map(_read, self._resolve(one))) for one in self._partitions]
        for routes in map(_read, self._routes):
            self._leaders.append(self._spill(list(map(next, map(streams.__getitem__, routes)))))
        self._partitions, self._routes = [], []

    def __iter__(self) -> Iterator[list[int]]:
        """Yield the leaders of each batch."""
        return map(_read, self._leaders)

    def _look_up(
        self, known: dict[Hashable, Any], keys: Iterable[Hashable], positions: Iterable[int]
    ) -> list[int]:
        if not self._size:
            return list(map(known.setdefault, keys, positions))
        leaders = []
        for key, position in zip(keys, positions, strict=True):
            leader, count = known.pop(key, (position, 0))
            if count + 1 < self._size:
                known[key] = leader, count + 1
            leaders.append(leader)
        return leaders

    def _start_partitions(self) -> None:
        count = self._source.count // max(len(self._known), 1) + 1
        parts: list[dict[Hashable, Any]] = [{} for _ in range(count)]
        for key, group in self._known.items():
            parts[hash((key,)) % count][key] = group  # An integer alone is its own hash.
        self._partitions = [[self._spill([list(part), list(part.values())])] for part in parts]
        self._known, self._pending = {}, [[] for _ in parts]

    def _route(self, keys: Sequence[Hashable], positions: range) -> None:
        pending, count = self._pending, len(self._pending)
        routes = [hash((key,)) % count for key in keys]
        for route, entry in zip(routes, zip(keys, positions, strict=True), strict=True):
            pending[route] += entry
        self._routes.append(self._spill(routes))
        self._spill_pending(_KEYS_PER_BLOCK)

    def _spill_pending(self, keys_min: int) -> None:
        for partition, entries in zip(self._partitions, self._pending, strict=True):
            if len(entries) >= 2 * keys_min:
                partition.append(self._spill(entries))
                entries.clear()

    def _resolve(self, partition: list[Spilled]) -> list[Spilled]:
        blocks = map(_read, partition)
        known = dict(zip(*next(blocks), strict=True))
        return [self._spill(self._look_up(known, block[::2], block[1::2])) for block in blocks]

    def _spill(self, value: Any) -> Spilled:
        return self._source.spill(payload.encode_value(value, in_order=True))


def _read(spilled: Spilled) -> Any:
    return payload.decode_value(spilled.read())
