"""Divide the keys of a list like the parts of a key set, to hold one part at a time."""

import struct
from collections.abc import Callable, Iterable, Iterator, Sequence
from operator import itemgetter
from typing import Final

from molecule.data.lists.list_builder import Spilled
from molecule.model.document import DocumentRef
from molecule.model.encoding import key_sets

ROWS_PER_PART = 65_536
_BUFFER_BYTES: Final = 64 * 1024
_RECORD: Final = struct.Struct("16s16sQ")

Record = tuple[bytes, bytes, int]
"""A key, its value and its position in the list."""


class Partitions:
    """The records of one list. Each partition keeps them in list order."""

    def __init__(self, rows: int, spill: Callable[[bytes], Spilled]) -> None:
        self.count = min(1 << (rows // ROWS_PER_PART).bit_length(), key_sets.PARTS_MAX)
        self._spill = spill
        self._buffers = [bytearray() for _ in range(self.count)]
        self._spilled: list[list[Spilled]] = [[] for _ in range(self.count)]

    def add(self, records: Iterable[Record]) -> None:
        """Add the records of one batch."""
        buffers, count = self._buffers, self.count
        for record in records:
            buffers[key_sets.part_of(record[0], count)] += _RECORD.pack(*record)
        for buffer, spilled in zip(buffers, self._spilled, strict=True):
            if len(buffer) > _BUFFER_BYTES:
                spilled.append(self._spill(bytes(buffer)))
                buffer.clear()

    def records(self, index: int) -> Iterator[Record]:
        """Yield the records of one partition."""
        for piece in self._spilled[index]:
            yield from _RECORD.iter_unpack(piece.read())
        yield from _RECORD.iter_unpack(self._buffers[index])

    def distinct_entries(self, index: int) -> bytes | None:
        """Return a partition as a part of a key set, or None if it repeats a key."""
        records = list(self.records(index))
        if len(set(map(itemgetter(0), records))) < len(records):
            return None
        return key_sets.encode(map(itemgetter(0, 1), records))

    def stored_entries(
        self, index: int, parts: Sequence[DocumentRef], fetch: Callable[[DocumentRef], bytes]
    ) -> Iterator[tuple[bytes, bytes]]:
        """Yield the entries of those parts of a key set that overlap a partition."""
        start, stop = (at * len(parts) // self.count for at in (index, index + 1))
        for part in parts[start : max(stop, start + 1)]:
            if part.size_bytes:
                yield from key_sets.decode(fetch(part))
