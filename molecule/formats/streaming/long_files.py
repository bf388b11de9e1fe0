"""Read a file of any size, with many records at a time where the format allows it."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from molecule.data.lists.list_builder import BATCH_BYTES, BATCH_ROWS
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.formats.reading import MEMORY_LIMIT, RECORD_BYTES, read
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    RecordBlock,
    UnreadableInput,
)

_EXPANSION_MAX: Final = 500
"""Real files stay far below this ratio, and an uncompressed file cannot reach it."""


def read_long(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Read like `read_guarded`, but results may be `RecordBlock`s and have arbitrary numbers."""
    return _joined(read_guarded(chunks, replace(options, in_blocks=True)))


def read_guarded(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Read like `read`, for callers that keep the records outside memory.

    Also raises `UnreadableInput` for a decompression bomb, but never where `read_all` succeeds.
    """
    input_bytes = output_bytes = 0
    free_bytes = MEMORY_LIMIT.bytes_max // 2

    def counted() -> Iterator[bytes]:
        nonlocal input_bytes
        for chunk in chunks:
            input_bytes += len(chunk)
            yield chunk

    for record in read(counted(), options):
        if isinstance(record, BadRecord):
            output_bytes += len(record.content) + RECORD_BYTES
        else:
            count = len(record.value) if isinstance(record, RecordBlock) else 1
            output_bytes += record.size_bytes + count * RECORD_BYTES
        if output_bytes > free_bytes and output_bytes > input_bytes * _EXPANSION_MAX:
            raise UnreadableInput(
                f"the file has too many records for its size: they exceed the limit of "
                f"{_EXPANSION_MAX} times its bytes, as in a decompression bomb; if the file is "
                "genuine, store it without compression"
            )
        yield record


def _joined(records: Iterable[ReadResult]) -> Iterator[ReadResult]:
    """Join consecutive blocks, up to the size of a batch."""
    run: _BlockRun | None = None
    try:
        for record in records:
            if run is not None and not (isinstance(record, RecordBlock) and run.takes(record)):
                yield run.block()
                run = None
            if isinstance(record, RecordBlock) and record.value.columns:
                run = run or _BlockRun(record)
                run.add(record)
            else:
                yield record
    except UnreadableInput:
        if run is not None:
            yield run.block()
        raise
    if run is not None:
        yield run.block()


class _BlockRun:
    """Consecutive blocks of the same table."""

    def __init__(self, first: RecordBlock) -> None:
        self._first = replace(first, source=None)
        self._parts: dict[str, list[Column]] = {name: [] for name in first.value.names or ()}
        self._count = self._size_bytes = self._row_bytes = 0

    def takes(self, block: RecordBlock) -> bool:
        """Return whether the block belongs to the same table, and a batch has room for it."""
        return (
            block.member == self._first.member
            and block.value.names == self._first.value.names
            and self._count + len(block.value) <= BATCH_ROWS
            and self._row_bytes < BATCH_BYTES
        )

    def add(self, block: RecordBlock) -> None:
        """Append a block."""
        for name, column in (block.value.columns or {}).items():
            # Python values are encoded now, while they are in the processor's cache.
            self._parts[name].append(
                column
                if column.is_arrow or column.mixed
                else Column.from_json(column.json, column.kind, column.declared)
            )
        self._count += len(block.value)
        self._size_bytes += block.size_bytes
        self._row_bytes += block.value.size_bytes

    def block(self) -> RecordBlock:
        """Return all rows as one block."""
        columns = {name: _concat(parts) for name, parts in self._parts.items()}
        return replace(self._first, value=Rows(self._count, columns), size_bytes=self._size_bytes)


def _concat(parts: list[Column]) -> Column:
    if len(parts) == 1:
        return parts[0]
    if any(part.is_arrow or part.mixed or part.declared != parts[0].declared for part in parts):
        return Column.concat(parts)
    # A part with only nulls fits every kind.
    kinds = {part.kind for part in parts if part.kind is not Kind.TEXT or b'"' in part.json}
    kind, *others = kinds or {Kind.TEXT}
    content = b"[%b]" % b",".join(part.json[1:-1] for part in parts)
    return Column.from_json(content, Kind.ANY if others else kind, parts[0].declared)
