"""Read and submit the records of one watched file, tracking progress and bad records."""

import asyncio
from collections.abc import Iterator, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.formats import records
from molecule.component.formats.reading import read
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    GroupProgress,
    GroupRecord,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.model.document import Document
from molecule.model.ids import DocumentId
from molecule.model.payload import encode_value
from molecule.triggers.messages import NEVER, submit_each
from molecule.triggers.watched_files import Content, Found, TooLarge, Watched

_BATCH: Final = 1_000
_BATCH_BYTES: Final = 1024 * 1024


@dataclass(frozen=True, slots=True)
class End:
    """Marks the end of a file, or with `error` the point after which it is unreadable."""

    error: records.Unreadable | None = None


def next_batch(found: Iterator[records.Read]) -> tuple[list[records.Read], End | None]:
    """Return the next batch, limited by count and size, and the end marker if it was reached."""
    batch: list[records.Read] = []
    size = 0
    try:
        for record in found:
            batch.append(record)
            size += record.size_bytes if isinstance(record, records.Record) else 0
            if len(batch) >= _BATCH or size >= _BATCH_BYTES:
                return batch, None
    except records.Unreadable as error:
        return batch, End(error)
    return batch, End()


@contextmanager
def own_thread() -> Iterator[Executor]:
    """Provide one thread for reading a whole file, because some parsers use thread-local state."""
    thread = ThreadPoolExecutor(1, thread_name_prefix="watch")
    try:
        yield thread
    finally:
        thread.shutdown(wait=False)


@dataclass(slots=True)
class Reading:
    """The progress through one file, and the bad records found since the last submission."""

    trigger: str
    content: Content
    group: str
    progress: GroupProgress
    through: int = 0
    rejected: int = 0
    bad: list[BadRecord] = field(default_factory=list)
    in_vain: list[str] = field(default_factory=list)
    """Earlier executions of the same records that did not complete successfully."""

    def __post_init__(self) -> None:
        self.through = self.progress.through
        self.rejected = self.progress.rejected

    def document(self, at: int, record: records.Record) -> Document:
        """Build the document for a record, with its file and line in `$trigger`."""
        facts = {
            "name": self.trigger,
            "file": self.content.found.told,
            "record": record.number,
            "line": record.line,
        }
        media_type = "application/json"
        if isinstance(record.value, bytes):
            media_type = "application/octet-stream"
        return Document(DocumentId(str(at)), record.value, media_type, {TRIGGER_PROPERTY: facts})

    def keep(self, record: records.BadRecord) -> None:
        """Add a record that could not be parsed to the pending dead letters."""
        place = f"{self.content.found.told}:{record.place}"
        self.keep_apart(record.number, place, record.reason, record.content)

    def keep_apart(self, number: int, place: str, reason: str, content: Any) -> None:
        """Add the content found at `location` to the pending dead letters."""
        self.rejected += 1
        self.bad.append(BadRecord(DocumentId(str(number)), place, reason, content, number))

    def record(self, *, closed: bool) -> GroupRecord:
        """Return the progress record for the next submission, and clear the dead letters."""
        bad, self.bad = tuple(self.bad), []
        return GroupRecord(
            self.group, self.content.found.told, self.through, closed, self.rejected, bad
        )


def one_each(found: Iterator[records.Read]) -> Iterator[records.Read]:
    """Yield each element of a JSON array as a separate record."""
    for record in found:
        if isinstance(record, records.Record) and isinstance(record.value, list):
            for number, value in enumerate(record.value):
                yield records.Record(number, 1, value)
        else:
            yield record


def told_in_vain(executions: Sequence[str]) -> str:
    """Explain why a file that was seen before is treated as failed."""
    return (
        f"this file was processed before, and {len(executions)} of its executions did not "
        "complete. They are not rerun automatically: retry them, starting with "
        f"{executions[0]}"
    )


async def submit_batch(
    context: TriggerContext,
    reading: Reading,
    submissions: Sequence[TriggerSubmission],
    *,
    closed: bool,
) -> None:
    """Submit a batch. Permanently rejected records become dead letters and reading continues."""
    told = reading.record(closed=closed)
    try:
        reading.in_vain += await context.submit(submissions, told)
    except SubmissionRefused as error:
        if error.reason_code not in NEVER or not submissions:
            raise
        known = await context.group(reading.group)
        group = GroupRecord(
            reading.group, told.name, known.through, closed=False, rejected=known.rejected
        )
        # Record no progress yet, so that a successor finds the rejected records again.
        each = [replace(one, through=0) for one in submissions]
        refused = await submit_each(context, each, group, reading.in_vain)
        reading.bad = [one for one in told.bad_records if one.number >= known.through]
        for at, reason in refused.items():
            (document,) = submissions[at].documents
            line = document.properties[TRIGGER_PROPERTY]["line"]
            content = encode_value(document.value)[: records.KEPT_BYTES]
            number = submissions[at].through - 1
            reading.keep_apart(number, f"{told.name}:{line}", reason, content)
        await context.submit((), reading.record(closed=closed))


async def is_unreadable(watched: Watched, file: Found, declared: records.Declared) -> bool:
    """Return whether the file cannot be parsed to its end."""
    try:
        content = await watched.open(file)
    except TooLarge:
        return False  # The file has been replaced by another one.
    if content is None:
        return False
    with content:
        return await asyncio.to_thread(_breaks_off, content, declared)


def _breaks_off(content: Content, declared: records.Declared) -> bool:
    try:
        for _ in read(content.chunks(), declared):
            pass
    except records.Unreadable:
        return True
    except OSError:
        return False
    return False
