"""Split a stored document into records, one batch at a time.

Invariant: any worker that resumes from a cursor reads the same records, so a checkpoint only needs
to store the cursor.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.formats.reading import record_facts
from molecule.formats.records import (
    BadRecord,
    Readers,
    ReadOptions,
    ReadResult,
    UnreadableInput,
    record_key,
)
from molecule.formats.resumable_reading import ChunksFrom, Mark, ResumableRecords
from molecule.model.document import Document, Stored
from molecule.model.encoding.rejected_row_cells import CELLS_PROPERTY
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.failures import error_details
from molecule.model.types import typed_objects
from molecule.model.types.field_types import NO_TYPES, FieldTypes

_BATCH_RECORDS: Final = 1_000
_BATCH_BYTES: Final = 2 * 1024 * 1024
"""The input bytes per batch. As documents they use about ten times as much memory."""


@dataclass(frozen=True, slots=True)
class Cursor:
    """The progress of a split: the next record number and the position to resume reading at."""

    next: int = 0
    mark: Mark = field(default_factory=Mark)
    readers: Readers | None = None
    """Set at the start of a stored batch that the standard readers would not reproduce."""


START: Final = Cursor()


@dataclass(frozen=True, slots=True)
class BadPart:
    """An unreadable record, as a document with its bytes. `reason` includes file and line."""

    document: Document
    reason: str
    details: error_details.Details | None = None
    fields: dict[str, str] | None = None


@dataclass(frozen=True, slots=True)
class Parts:
    """A batch of records and the cursor for the next batch."""

    documents: tuple[Document, ...]
    bad: tuple[BadPart, ...]
    cursor: Cursor
    is_last: bool
    """True if no more records can follow. False does not guarantee that any do."""


def part_of(document: Document, number: int, value: Any, types: FieldTypes = NO_TYPES) -> Document:
    """Return the child document for record `number` of `document`."""
    kind = "text/plain" if isinstance(value, str) else "application/json"
    return Document(
        DocumentId(f"{document.id}.{number}"),
        value,
        kind,
        typed_objects.copied(document.properties),
        types,
    )


class PartReader:
    """Reads the records of one document, starting at a cursor. Not thread-safe."""

    def __init__(
        self, document: Document, options: ReadOptions, chunks: ChunksFrom, cursor: Cursor
    ) -> None:
        self.cursor = cursor
        self.report = options.report
        self._document = document
        options = replace(options, readers=cursor.readers, refuses_early=cursor == START)
        self._source = ResumableRecords(chunks, options, cursor.mark)
        self._records = self._records_from(cursor.next)
        self._read_error: UnreadableInput | None = None

    def take(self, *, size: int, until: int = 0) -> Parts:
        """Return the next batch of records.

        If `until` is set, the batch ends before the record with that number. Otherwise its number
        of readable records is a multiple of `size`, unless the input ends first.

        Raises `StepError` (data) when the rest of the input is unreadable.
        """
        documents: list[Document] = []
        bad: list[BadPart] = []
        taken_bytes, is_last = 0, True
        try:
            for record in () if self._read_error else self._records:
                self.cursor = Cursor(record.number + 1, self._source.mark)
                if 0 < until <= record.number:  # The row before `until` was blank.
                    is_last = False
                    break
                if isinstance(record, BadRecord):
                    bad.append(self._bad_part(record))
                else:
                    documents.append(
                        part_of(self._document, record_key(record), record.value, record.types)
                    )
                taken_bytes += record.size_bytes
                if record.is_continued:
                    continue
                is_enough = (
                    len(documents) + len(bad) >= _BATCH_RECORDS or taken_bytes >= _BATCH_BYTES
                )
                if until == self.cursor.next if until else is_enough and not len(documents) % size:
                    is_last = False
                    break
        except UnreadableInput as error:
            self._read_error = error
        if self._read_error is not None:
            if not documents and not bad:
                raise data_error(f"{self.name}: {self._read_error}", field="format") from None
            is_last = False
        return Parts(tuple(documents), tuple(bad), self.cursor, is_last)

    @property
    def name(self) -> str:
        """The name of the content in messages."""
        value = self._document.value
        return value.name if isinstance(value, Stored) else f"document {self._document.id}"

    def _records_from(self, number: int) -> Iterator[ReadResult]:
        return (record for record in self._source if record.number >= number)

    def _bad_part(self, record: BadRecord) -> BadPart:
        raw = self._document.child(record_key(record), record.content)
        raw = Document(raw.id, raw.value, "application/octet-stream", raw.properties)
        raw = raw.with_properties({CELLS_PROPERTY: record.cells}) if record.cells else raw
        details = error_details.from_facts(record_facts(record, self.name))
        return BadPart(raw, f"{self.name}:{record.place}: {record.reason}", details, record.fields)
