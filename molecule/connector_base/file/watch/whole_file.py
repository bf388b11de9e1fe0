"""Turn a watched file of any size into the input of one execution, in bounded memory.

The first records stay ordinary documents, from which the node computes keys and samples. The others
become batches. Batches and bad records wait in a temporary file, so that nothing of an unreadable
file reaches the cluster.

Invariant: the batches hold exactly the documents that a submission without batches would.
"""

import asyncio
from collections.abc import Iterable, Iterator
from dataclasses import asdict, replace
from functools import partial
from typing import Final

from molecule.component.triggering import BAD_RECORDS, TRIGGER_PROPERTY, TriggerContext
from molecule.connector_base.file.watch.file_records import FileProgress
from molecule.data.lists.list_builder import BATCH_BYTES, BATCHES_MAX
from molecule.data.rows import row_batches
from molecule.data.rows.row_batches import Rows
from molecule.formats.records import (
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    UnreadableInput,
)
from molecule.formats.reported_rows import UNREAD_PROPERTY, unread_row
from molecule.model.codec import payload
from molecule.model.document import Batch, Document
from molecule.model.settings.batch_size import BatchSize
from molecule.support.scratch_files import EncryptedFile

_BAD_RECORDS_PER_COMMAND: Final = 200
_BAD_BYTES_PER_COMMAND: Final = 256 * 1024
_UPLOAD_MS_MAX: Final = 30 * 60 * 1_000
"""The time for which `TriggerContext.keep` retains a part."""
_Span = tuple[int, int]


class WholeFile:
    """The documents and bad records of one file.

    With `reported_as`, the options of the read, bad records become documents for the process's
    report instead of dead letters.
    """

    def __init__(
        self, reading: FileProgress, size: BatchSize, *, reported_as: ReadOptions | None
    ) -> None:
        self._reading, self._size = reading, size
        self.first_documents: list[Document] = []
        self.first_valid: Document | None = None
        self._reported_as = reported_as
        self._file: EncryptedFile | None = None
        self._batches: list[tuple[_Span, partial[Batch], Document]] = []
        self._bad: list[BadRecord] = []
        self._bad_bytes = 0
        self._earlier_bad: list[_Span] = []

    def close(self) -> None:
        if self._file is not None:
            self._file.close()

    def read(self, records: Iterable[ReadResult]) -> None:
        """Consume the records. Blocks, and raises `UnreadableInput` and `OSError`."""
        for documents in self._document_runs(records):
            if not self.first_documents:
                self.first_documents = documents
                continue
            if len(self._batches) >= BATCHES_MAX:
                raise UnreadableInput(
                    f"the file is longer than the limit of {BATCHES_MAX} batches; divide it, or "
                    "watch it with `per: document`"
                )
            rows = Rows.of_documents(documents)
            rows = replace(rows, ids=None, first=int(documents[0].id))
            batch = partial(
                Batch, count=len(rows), row_bytes=rows.size_bytes // len(rows), first=rows.first
            )
            like = Document(documents[0].id, None, rows.media_type, rows.properties)
            if rows.own and any(UNREAD_PROPERTY in one.properties for one in documents):
                # The engine checks for unread rows without loading the batch.
                like = replace(like, properties={UNREAD_PROPERTY: None})
            self._batches.append((self._write(row_batches.encode(rows)), batch, like))

    async def report_bad_records(self, context: TriggerContext) -> None:
        """Commit all but the last few dead letters, which are left for the submission."""
        reading = self._reading
        for span in self._earlier_bad:
            for fields in payload.decode_value(await asyncio.to_thread(self._read, span)):
                reading.add_bad_record(BadRecord(**fields))
            await context.submit((), reading.record(closed=False))
        for record in self._bad:
            reading.add_bad_record(record)

    async def upload(self, context: TriggerContext) -> list[Document]:
        """Store the batches in the cluster, and return the documents to submit."""
        documents, started_ms = list(self.first_documents), context.now_ms()
        if self._reading.rejected:
            documents[0].properties[TRIGGER_PROPERTY][BAD_RECORDS] = self._reading.rejected
        for span, batch, like in self._batches:
            part = await context.keep(await asyncio.to_thread(self._read, span))
            documents.append(batch(part).held_by(like))
            if context.now_ms() - started_ms > _UPLOAD_MS_MAX:
                raise TimeoutError("storing its records in the cluster took more than half an hour")
        return documents

    def _document_runs(self, records: Iterable[ReadResult]) -> Iterator[list[Document]]:
        run: list[Document] = []
        count, size_bytes, rows_max = 0, 0, self._size.short_list_max
        reported = self._reading.progress.rejected  # By a trigger that stopped before submitting.
        for record in records:
            if isinstance(record, Record):
                run.append(self._reading.document(count, record))
                self.first_valid = self.first_valid or run[-1]
            elif self._reported_as is not None:
                value, error = unread_row(record, self._reported_as)
                row = Record(
                    record.number, record.line, value, member=record.member, part=record.part
                )
                run.append(self._reading.document(count, row))
                run[-1].properties[UNREAD_PROPERTY] = error
            else:
                if (reported := reported - 1) < 0:
                    self._add_bad(record)
                continue
            count, size_bytes = count + 1, size_bytes + record.size_bytes
            if len(run) >= rows_max or size_bytes >= BATCH_BYTES:
                yield run
                run, size_bytes, rows_max = [], 0, self._size.rows
        if run:
            yield run

    def _add_bad(self, record: BadRecord) -> None:
        if len(self._bad) == _BAD_RECORDS_PER_COMMAND or self._bad_bytes >= _BAD_BYTES_PER_COMMAND:
            content = payload.encode_value(list(map(asdict, self._bad)), in_order=True)
            self._earlier_bad.append(self._write(content))
            self._bad, self._bad_bytes = [], 0
        self._bad.append(record)
        self._bad_bytes += record.size_bytes

    def _write(self, content: bytes) -> _Span:
        file = self._file = self._file or EncryptedFile()
        span = file.size, len(content)
        file.write(file.size, content)
        return span

    def _read(self, span: _Span) -> bytes:
        return self._file.read(*span) if self._file else b""
