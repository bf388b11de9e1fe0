"""Spill whole batches, and sort them by their numbers, without taking their columns apart."""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from operator import itemgetter
from typing import Final

from molecule.component.batches import external_sort
from molecule.component.batches.contract import LongList
from molecule.data.lists.list_builder import Spilled
from molecule.data.rows import row_batches
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Batch, Document, DocumentRef
from molecule.model.naming.ids import Digest

SpilledRows = Callable[[], Rows]
_NO_PART: Final = DocumentRef(Digest(""), 0)
_BLOCK_ROWS_MIN: Final = 64
_NATURAL_RUNS_MAX: Final = 3
"""The merge holds a whole batch of each run that is sorted already, such as one file."""


def spill(source: LongList, rows: Rows) -> SpilledRows:
    """Return a function that reads the rows back."""
    if source.is_in_memory:
        return lambda: rows
    content = source.spill(row_batches.encode(rows))
    batch = Batch(_NO_PART, len(rows), 0, parent=rows.parent, first=rows.first)
    document = Document(batch.id, batch, rows.media_type, rows.properties)
    return partial(_read, content, document)


def _read(content: Spilled, document: Document) -> Rows:
    return row_batches.decode(content.read(), document)


def memory_bytes(source: LongList, rows: Rows) -> int:
    """Estimate the memory that working on the rows needs, unless they are in memory anyway."""
    if source.is_in_memory:
        return 0
    arrow_bytes = sum(one.size_bytes for one in (rows.columns or {}).values() if one.is_arrow)
    return 2 * arrow_bytes + external_sort.memory_bytes(len(rows), rows.content_bytes - arrow_bytes)


def sort_by_number(source: LongList, batches: Iterable[Rows]) -> Iterator[Rows]:
    """Yield the rows in the order of their `numbers`, which must be distinct.

    Sorted runs are spilled in blocks, and the blocks are read in the order of their first rows.
    All rows before the next unread block are then complete, and at most one block per run remains.
    """
    blocks: list[tuple[int, SpilledRows]] = []
    for parts, is_full in _runs(source, _unsorted(source, batches, blocks)):
        run = _sorted(parts)
        if not blocks and not is_full:
            yield run
            return
        size = max(len(run) ** 2 // source.count, min(_BLOCK_ROWS_MIN, len(run) // 64 + 1))
        for start in range(0, len(run), size):
            block = run.slice(start, start + size)
            blocks.append((_numbers(block)[0], spill(source, block)))
    blocks.sort(key=itemgetter(0), reverse=True)
    rest = Rows(0)
    for parts, _ in _runs(source, (blocks.pop()[1]() for _ in range(len(blocks)))):
        parts.append(rest)
        run = _sorted(parts)
        stop = bisect_left(_numbers(run), blocks[-1][0]) if blocks else len(run)
        yield run.slice(0, stop)
        rest = run.slice(stop, len(run))


def _unsorted(
    source: LongList, batches: Iterable[Rows], blocks: list[tuple[int, SpilledRows]]
) -> Iterator[Rows]:
    """Yield the batches that need sorting. The others join `blocks` without being decoded."""
    last, runs_left = -1, 0 if source.is_in_memory else _NATURAL_RUNS_MAX
    for rows in batches:
        numbers = _numbers(rows)
        if runs_left > (numbers[0] < last) and sorted(numbers) == numbers:
            last, runs_left = numbers[-1], runs_left - (numbers[0] < last)
            blocks.append((numbers[0], spill(source, rows)))
        else:
            yield rows


def _runs(source: LongList, batches: Iterable[Rows]) -> Iterator[tuple[list[Rows], bool]]:
    """Yield as many batches as fit in memory, and whether they fill it, without reading ahead."""
    parts, used_bytes = [], 0
    for rows in batches:
        parts.append(rows)
        used_bytes += memory_bytes(source, rows)
        if used_bytes > external_sort.MEMORY_BYTES_MAX // 2:
            yield parts, True
            parts, used_bytes = [], 0
    if parts:
        yield parts, False


def _sorted(parts: list[Rows]) -> Rows:
    rows = Rows.concat(parts)
    parts.clear()
    numbers = _numbers(rows)
    if sorted(numbers) == numbers:
        return rows
    return rows.take(sorted(range(len(rows)), key=numbers.__getitem__))


def _numbers(rows: Rows) -> list[int]:
    return rows.ids.values if rows.ids else []
