"""Hold any number of rejected records in little memory."""

import zlib
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from molecule.component.contract import FailedRecord
from molecule.model.codec import payload

BAD_RECORD: Final = "bad_record"
"""The error code of a record that a reader cannot parse."""
_BLOCK_RECORDS: Final = 1_000
_BLOCK_BYTES: Final = 1 << 20


@dataclass(frozen=True, slots=True)
class RecordBlock:
    """Consecutive records with the same error code. All but the first are compressed."""

    first: FailedRecord
    count: int = 1
    others: bytes = b""

    def __iter__(self) -> Iterator[FailedRecord]:
        yield self.first
        if self.others:
            for position, value, message, details, fields, cells in payload.unpack(
                zlib.decompress(self.others)
            ):
                yield FailedRecord(
                    position, value, self.first.code, message, details, fields=fields, cells=cells
                )


class FailedRecordList(Collection[FailedRecord]):
    """A value for `Reply.failed_records` that compresses records as they are appended."""

    def __init__(self) -> None:
        self._blocks: list[RecordBlock] = []
        self._recent: list[FailedRecord] = []
        self._recent_bytes = 0

    def append(self, record: FailedRecord) -> None:
        """Add a record at the end."""
        recent = self._recent
        is_full = len(recent) == _BLOCK_RECORDS or self._recent_bytes >= _BLOCK_BYTES
        if recent and (is_full or record.code != recent[0].code):
            fields = [
                (one.position, one.value, one.message, one.details, one.fields, one.cells)
                for one in recent[1:]
            ]
            content = zlib.compress(payload.pack(fields), 1)
            self._blocks.append(RecordBlock(recent[0], len(recent), content))
            recent.clear()
            self._recent_bytes = 0
        recent.append(record)
        self._recent_bytes += len(record.value) if isinstance(record.value, str | bytes) else 0

    def blocks(self) -> list[RecordBlock]:
        """Return all records, without decompressing any."""
        return [*self._blocks, *map(RecordBlock, self._recent)]

    def __len__(self) -> int:
        return sum(block.count for block in self._blocks) + len(self._recent)

    def __iter__(self) -> Iterator[FailedRecord]:
        return (record for block in self.blocks() for record in block)

    def __contains__(self, record: object) -> bool:
        return any(record == each for each in self)


def in_blocks(records: Iterable[FailedRecord]) -> Iterable[RecordBlock]:
    """Return the rejected records of any reply as blocks."""
    return records.blocks() if isinstance(records, FailedRecordList) else map(RecordBlock, records)
