"""Read and submit the records of one watched file, tracking progress and bad records."""

import asyncio
from collections.abc import Iterator, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any, Final

from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    GroupProgress,
    GroupRecord,
    Stamp,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connector_base.file.watch.folder_scanner import (
    FileTooLarge,
    FolderScanner,
    OpenFile,
    StableFile,
)
from molecule.formats import records
from molecule.formats.reading import read
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.naming.ids import DocumentId
from molecule.triggers.messages import PERMANENT_REJECTIONS, submit_each

_BATCH: Final = 1_000
_BATCH_BYTES: Final = 1024 * 1024


@dataclass(frozen=True, slots=True)
class EndOfFile:
    """Marks the end of a file, or with `error` the point after which it is unreadable."""

    error: records.UnreadableInput | None = None


def next_batch(
    parsed: Iterator[records.ReadResult],
) -> tuple[list[records.ReadResult], EndOfFile | None]:
    """Return the next batch, limited by count and size, and the end marker if it was reached."""
    batch: list[records.ReadResult] = []
    size = 0
    try:
        for record in parsed:
            batch.append(record)
            size += record.size_bytes
            if (len(batch) >= _BATCH or size >= _BATCH_BYTES) and not record.is_continued:
                return batch, None
    except records.UnreadableInput as error:
        return batch, EndOfFile(error)
    return batch, EndOfFile()


@contextmanager
def dedicated_thread() -> Iterator[Executor]:
    """Provide one thread for reading a whole file, because some parsers use thread-local state."""
    thread = ThreadPoolExecutor(1, thread_name_prefix="watch")
    try:
        yield thread
    finally:
        thread.shutdown(wait=False)


@dataclass(slots=True)
class FileProgress:
    """The progress through one file, and the bad records found since the last submission."""

    trigger: str
    content: OpenFile
    group: str
    progress: GroupProgress
    opened_at_ms: int
    arrival: str = ""
    """A prefix for idempotency keys, which tells apart files with the same content."""
    may_be_corrected: bool = False
    """Whether a later file of this name takes this file's place in the order of writes."""
    through: int = 0
    rejected: int = 0
    bad: list[BadRecord] = field(default_factory=list)
    failed_before: list[str] = field(default_factory=list)
    """Earlier executions of the same records that did not complete successfully."""

    def __post_init__(self) -> None:
        self.through = self.progress.through
        self.rejected = self.progress.rejected

    def document(self, at: int, record: records.Record) -> Document:
        """Build the document for a record, with its file and line in `$trigger`."""
        return record_document(self.trigger, self.content.source.display_name, at, record)

    def submission(
        self, documents: Sequence[Document], name: str, stamp: Stamp, *, through: int = 0
    ) -> TriggerSubmission:
        """Build the submission of the file's part `name`, which is rerun if it failed earlier."""
        # The key is based on the content, so a renamed copy of the file is the same submission.
        key = f"{self.group}/{self.arrival}{name}"
        return TriggerSubmission(
            tuple(documents),
            key,
            stamp,
            content=key,
            through=through,
            came_at_ms=self.content.source.version.came_at_ms,
            rerun_failed_before_ms=self.opened_at_ms,
            file_modified_ms=self.content.source.version.modified_ns // 1_000_000,
            file_name=self.content.source.display_name if self.may_be_corrected else "",
        )

    def add_bad_record(self, record: records.BadRecord) -> None:
        """Add a record that could not be parsed to the pending dead letters."""
        location = f"{self.content.source.display_name}:{record.place}"
        self.add_dead_letter(record.number, location, record.reason, record.content)
        facts = _record_facts(self.trigger, self.content.source.display_name, record)
        self.bad[-1] = replace(self.bad[-1], facts=facts, fields=record.fields, cells=record.cells)

    def add_dead_letter(self, number: int, location: str, reason: str, content: Any) -> None:
        """Add the content found at `location` to the pending dead letters."""
        self.rejected += 1
        self.bad.append(BadRecord(DocumentId(str(number)), location, reason, content, number))

    def blame_file(self) -> None:
        """Make the last dead letter that of the whole file, which an operator can have reread."""
        facts = file_facts(self.trigger, self.content.source.display_name)
        self.bad[-1] = replace(self.bad[-1], facts=facts)

    def record(self, *, closed: bool) -> GroupRecord:
        """Return the progress record for the next submission, and clear the dead letters."""
        bad, self.bad = tuple(self.bad), []
        return GroupRecord(
            self.group, self.content.source.display_name, self.through, closed, self.rejected, bad
        )


def file_facts(trigger: str, file: str) -> dict[str, Any]:
    """Return the part of `$trigger` that all records of a file share."""
    return {"name": trigger, "file": file}


def _record_facts(trigger: str, file: str, record: records.ReadResult) -> dict[str, Any]:
    facts = {
        "name": trigger,
        "file": file,
        "record": records.record_key(record),
        "line": record.line,
    }
    if record.member:
        facts["member"] = record.member
    return facts


def record_document(trigger: str, file: str, at: int, record: records.Record) -> Document:
    """Build the document that a trigger submits for a record of a file."""
    facts = _record_facts(trigger, file, record)
    media_type = "application/json"
    if isinstance(record.value, bytes):
        media_type = "application/octet-stream"
    return Document(
        DocumentId(str(at)), record.value, media_type, {TRIGGER_PROPERTY: facts}, record.types
    )


def flatten_arrays(parsed: Iterator[records.ReadResult]) -> Iterator[records.ReadResult]:
    """Yield each element of a JSON array as a separate record."""
    numbers = count()  # Record numbers are idempotency keys, so they span an archive's members.
    for record in parsed:
        if isinstance(record, records.Record) and isinstance(record.value, list):
            for value in record.value:
                yield records.Record(next(numbers), 1, value, member=record.member)
        else:
            yield replace(record, number=next(numbers))


def describe_earlier_failures(executions: Sequence[str]) -> str:
    """Explain why a file that was seen before is treated as failed."""
    return (
        f"this file was processed before, and {len(executions)} of its executions did not "
        "complete. They were not rerun, because that could repeat a `once` effect, or because "
        "they were already compensated, retried or redriven. Check `molecule why "
        f"{executions[0]}`, then redrive its dead letters, or run all of it again with: "
        f"molecule execution retry {executions[0]}"
    )


async def submit_batch(
    context: TriggerContext,
    reading: FileProgress,
    submissions: Sequence[TriggerSubmission],
    *,
    closed: bool,
) -> None:
    """Submit a batch. Permanently rejected records become dead letters and reading continues."""
    record = reading.record(closed=closed)
    try:
        reading.failed_before += await context.submit(submissions, record)
    except SubmissionRefused as error:
        if error.reason_code not in PERMANENT_REJECTIONS or not submissions:
            raise
        committed = await context.group(reading.group)
        group = GroupRecord(
            reading.group, record.name, committed.through, closed=False, rejected=committed.rejected
        )
        # Record no progress yet, so that a successor finds the rejected records again.
        without_progress = [replace(item, through=0) for item in submissions]
        refused = await submit_each(context, without_progress, group, reading.failed_before)
        reading.bad = [item for item in record.bad_records if item.number >= committed.through]
        for index, reason in refused.items():
            (document,) = submissions[index].documents
            facts = document.properties[TRIGGER_PROPERTY]
            content = encode_value(document.value, in_order=True)
            reading.add_dead_letter(
                facts["record"], f"{record.name}:{facts['line']}", reason, content
            )
        await context.submit((), reading.record(closed=closed))


async def is_unreadable(
    scanner: FolderScanner, file: StableFile, declared: records.ReadOptions
) -> bool:
    """Return whether the file cannot be parsed to its end, or has only bad records.

    Raises `OSError`.
    """
    try:
        content = await scanner.open(file)
    except FileTooLarge:
        return False  # The file has been replaced by another one.
    if content is None:
        return False
    with content:
        return await asyncio.to_thread(_has_parse_error, content, declared)


def _has_parse_error(content: OpenFile, declared: records.ReadOptions) -> bool:
    try:
        kinds = set(map(type, read(content.chunks(), declared)))
    except records.UnreadableInput:
        return True
    return kinds == {records.BadRecord}
