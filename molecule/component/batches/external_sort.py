"""Sort more records than fit into memory, by merging sorted runs that are spilled.

List steps group, join and restore the input order with this one primitive.

DuckDB is several times as fast, but compares by other rules than a short list does. This sort also
encrypts what it spills.
"""

import sys
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from decimal import Decimal
from itertools import chain, islice, repeat, zip_longest
from operator import is_
from typing import Any, Final

from molecule.data.lists.list_builder import BATCH_BYTES, BATCH_ROWS, Spilled
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING
from molecule.model.codec import payload
from molecule.model.types.exact_equality import is_identical
from molecule.model.types.field_types import unnest

Record = tuple[Any, ...]

MEMORY_BYTES_MAX = 64 * 1024 * 1024
"""The estimated memory of the records that one sort holds."""
_RUNS_PER_MERGE: Final = 256
_RECORD_BYTES: Final = 250
_MEMORY_PER_JSON_BYTE: Final = 4


def memory_bytes(count: int, json_bytes: int) -> int:
    """Estimate the memory of records whose values have this total size as JSON."""
    return count * _RECORD_BYTES + json_bytes * _MEMORY_PER_JSON_BYTE


class ExternalSort:
    """Collects tuples, and yields them once in ascending order.

    Any two records must differ before their first item that cannot be compared. A position in the
    list ensures that, and makes the sort stable.

    An item is a document value, a `Decimal` or `NOTHING`. A spilled record comes back with its
    tuples as lists, and padded with None to the length of the other records.
    """

    def __init__(self, spill: Callable[[bytes], Spilled]) -> None:
        self._spill = spill
        self._records: list[Record] = []
        self._memory_bytes = 0
        self._runs: list[list[Spilled]] = []
        self._block_records = BATCH_ROWS
        """The length of a block in the run with the largest records."""
        self._count = self._json_bytes = 0

    @property
    def record_bytes(self) -> int:
        """The mean size of a record as JSON."""
        return self._json_bytes // max(self._count, 1)

    def add(self, records: Iterable[Record], record_bytes: int) -> None:
        """Add up to about a batch of records, each with about this size as JSON."""
        before = len(self._records)
        self._records += records
        count = len(self._records) - before
        self._count += count
        self._json_bytes += count * record_bytes
        self._memory_bytes += memory_bytes(count, count * record_bytes)
        if self._memory_bytes > MEMORY_BYTES_MAX:
            self._spill_records()

    def __iter__(self) -> Iterator[Record]:
        if not self._runs:
            records, self._records = self._records, []
            records.sort()
            return iter(records)
        self._spill_records()
        runs, self._runs = self._runs, []
        while len(runs) > _RUNS_PER_MERGE:
            count = min(_RUNS_PER_MERGE, len(runs) - _RUNS_PER_MERGE + 1)
            merged = chain.from_iterable(_merge(runs[:count]))
            runs = [*runs[count:], self._write(merged, self._block_records)]
        return chain.from_iterable(_merge(runs))

    def parts(self) -> Iterator[list[Record]]:
        """Yield the sorted records in lists of the size of a batch."""
        records = iter(self)
        size = max(1, min(BATCH_ROWS, BATCH_BYTES // max(self.record_bytes, 1)))
        while part := list(islice(records, size)):
            yield part

    def documents(self) -> Iterator[Rows]:
        """Yield the sorted documents of records that end as those of `document_fields` do."""
        for part in self.parts():
            *_, ids, media_types, properties, types, values = zip(*part, strict=True)
            rows = Rows(len(part)).with_typed_values(list(values), list(map(unnest, types)))
            yield _with_metadata(rows.with_ids(ids), media_types, properties)

    def _spill_records(self) -> None:
        records, self._records = self._records, []
        if records:
            records.sort()
            # A merge holds up to two blocks of each run.
            block_bytes = MEMORY_BYTES_MAX // _RUNS_PER_MERGE
            block_records = max(1, len(records) * block_bytes // self._memory_bytes)
            self._block_records = min(self._block_records, block_records)
            self._runs.append(self._write(iter(records), block_records))
        self._memory_bytes = 0

    def _write(self, records: Iterator[Record], block_records: int) -> list[Spilled]:
        blocks = []
        while block := list(islice(records, block_records)):
            blocks.append(self._spill(_encode(block)))
        blocks.reverse()
        return blocks


def document_fields(rows: Rows) -> tuple[list[Any], ...]:
    """Return the ids, media types, properties, nested field types and values of rows."""
    own = rows.own.values if rows.own else [(rows.media_type, rows.properties)] * len(rows)
    whole = rows.as_column()
    # A spilled block stores identical items once.
    types = list(map(sys.intern, whole.value_types()))
    return rows.document_ids(), [at[0] for at in own], [at[1] for at in own], types, whole.values


def _with_metadata(rows: Rows, media_types: Record, properties: Record) -> Rows:
    first = properties[0]
    are_equal = media_types.count(media_types[0]) == properties.count(first) == len(rows)
    if are_equal and (not first or all(is_identical(one, first) for one in properties)):
        return replace(rows, media_type=media_types[0], properties=properties[0])
    return replace(rows, own=Column(list(map(list, zip(media_types, properties, strict=True)))))


def _merge(runs: list[list[Spilled]]) -> Iterator[list[Record]]:
    """Yield the records of runs, whose blocks are listed from last to first, in sorted parts.

    `list.sort` merges the parts, which is several times faster than a heap.
    """
    buffers: list[list[Record]] = [[] for _ in runs]
    refill_at = [0] * len(runs)
    while any(runs) or any(buffers):
        for index, run in enumerate(runs):
            if run and len(buffers[index]) <= refill_at[index]:
                block = _decode(run.pop().read())
                buffers[index] += block
                refill_at[index] = len(block) // 2
        unfinished = (buffer[-1] for buffer, run in zip(buffers, runs, strict=True) if run)
        last = min(unfinished, default=None)
        part: list[Record] = []
        for buffer in buffers:
            stop = len(buffer) if last is None else bisect_right(buffer, last)
            part += buffer[:stop]
            del buffer[:stop]
        part.sort()
        yield part


def _encode(records: list[Record]) -> bytes:
    import cramjam

    columns = [_encode_column(items) for items in zip_longest(*records)]
    content = payload.pack([len(records), columns])
    return bytes(cramjam.lz4.compress_block(content))


def _encode_column(items: Record) -> list[Any]:
    """Return the items that JSON can hold, and the digits or None for each of the others."""
    types = set(map(type, items))
    if types.isdisjoint((Decimal, type(NOTHING))):
        return [items[:1] if all(map(is_, items, repeat(items[0]))) else items, []]
    others = {
        index: None if item is NOTHING else str(item)
        for index, item in enumerate(items)
        if item is NOTHING or type(item) is Decimal
    }
    return [[None if at in others else item for at, item in enumerate(items)], [*others.items()]]


def _decode(content: bytes) -> list[Record]:
    import cramjam

    count, columns = payload.unpack(bytes(cramjam.lz4.decompress_block(content)))
    for items, others in columns:
        for index, digits in others:
            items[index] = NOTHING if digits is None else Decimal(digits)
    return list(zip(*(items * (count // len(items)) for items, _ in columns), strict=True))
