"""Read a file of any size, with many records at a time where the format allows it."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from molecule.component.formats.reading import MEMORY_LIMIT, RECORD_BYTES, read
from molecule.component.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    RecordBlock,
    UnreadableInput,
)

_EXPANSION_MAX: Final = 500
"""Real files stay far below this ratio, and an uncompressed file cannot reach it."""


def read_long(chunks: Iterable[bytes], options: ReadOptions) -> Iterator[ReadResult]:
    """Read like `read`, except that results may be `RecordBlock`s and their numbers are arbitrary.

    Also raises `UnreadableInput` for a decompression bomb, but never where `read_all` succeeds.
    """
    input_bytes = output_bytes = 0
    free_bytes = MEMORY_LIMIT.bytes_max // 2

    def counted() -> Iterator[bytes]:
        nonlocal input_bytes
        for chunk in chunks:
            input_bytes += len(chunk)
            yield chunk

    for record in read(counted(), replace(options, in_blocks=True)):
        if not isinstance(record, BadRecord):
            count = len(record.value) if isinstance(record, RecordBlock) else 1
            output_bytes += record.size_bytes + count * RECORD_BYTES
        if output_bytes > free_bytes and output_bytes > input_bytes * _EXPANSION_MAX:
            raise UnreadableInput(
                f"the file has too many records for its size: they exceed the limit of "
                f"{_EXPANSION_MAX} times its bytes, as in a decompression bomb; if the file is "
                "genuine, store it without compression"
            )
        yield record
