"""Base class of the triggers that turn new files in a watched folder into executions.

A file is identified by the digest of its content, and a record by its number in the file. Reading a
file again therefore submits the same idempotency keys. Each file has a progress record in the
cluster (its group), which is committed together with the submissions, so a successor on another
node resumes from it. If a failed file arrives again, the cluster reruns its failed executions.

Invariant: a file is moved only after all its executions have finished, and its progress record is
deleted (settled) only after the move.
"""

import asyncio
import fnmatch
from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping
from concurrent.futures import Executor
from itertools import islice
from typing import Any, ClassVar, Final

from molecule.component.config import Config
from molecule.component.formats import records
from molecule.component.formats.layouts import read_layout
from molecule.component.formats.reading import read, read_all
from molecule.component.formats.zip_archives import MEMBERS, members_pattern
from molecule.component.spec import Field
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
from molecule.connectors.file.connector import SizeLimits
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding.payload import encode_value
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId
from molecule.triggers.messages import PERMANENT_REJECTIONS, TimeSlicer, log_warnings
from molecule.triggers.watch.file_records import (
    EndOfFile,
    FileProgress,
    dedicated_thread,
    describe_earlier_failures,
    flatten_arrays,
    is_unreadable,
    next_batch,
    submit_batch,
)
from molecule.triggers.watch.folder_scanner import (
    FileChanged,
    FileTooLarge,
    FolderScanner,
    OpenFile,
    StableFile,
    WatchedFolder,
    finish_moves,
    markers_folder,
    move,
    remove_move_marker,
    write_move_marker,
)

_FILES_OPEN_MAX: Final = 10_000
"""Maximum number of files with unfinished executions. It is high so that executions that wait for
users do not block other files.
"""
_SUBMITTED_PER_POLL_MAX: Final = 16
_CHECKED_PER_POLL_MAX: Final = 64
"""Maximum number of files to check for completion in one poll."""
_STATES: Final = ("completed", "failed")
_FINAL: Final = ErrorClass.PERMANENT

FIELDS: Final[Mapping[str, Field]] = {
    "pattern": Field.text("File name pattern without folders, such as `flights-*.csv.gz`."),
    "format": Field.choice("Format of the files.", records.FORMATS, default="csv"),
    "charset": Field.choice(
        "Character encoding of the files. Ignored for JSON.", records.CHARSETS, default="utf-8"
    ),
    "compression": Field.choice("Compression of the files.", records.COMPRESSIONS, default="none"),
    "members": MEMBERS,
    "layout": Field.layout(),
    "per": Field.choice(
        "Whether to start one execution per record (`document`) or one per file (`event`).",
        ("document", "event"),
        default="event",
    ),
    "stable_for": Field.duration(
        "How long a file must stay unchanged before it is read. Set this above the "
        "longest pause of the program that writes the file, or have that program rename "
        "finished files; otherwise a partial file is read, and later read again in full.",
        default="1s",
    ),
    "every": Field.duration("Polling interval.", default="1s"),
    "order": Field.choice("Order in which files are processed.", ("name", "age"), default="name"),
    "after": Field.any(
        "Where to move a file once all its executions have finished: `{completed: {move: "
        "done/}, failed: {move: failed/}}`. `failed` applies if any execution failed or "
        "the file was unreadable.",
        required=True,
    ),
}
"""The fields that all file-watching triggers share."""
ACROSS_FAILOVER: Final = (
    "The next node resumes after the last committed record; nothing is submitted twice. "
    "Within the process's `dedup_window`, a file with the same content as an earlier one reruns "
    "only the executions that failed without performing a `once` effect."
)


class FileTrigger(ABC):
    """Watches a folder on one node. Many files may be in progress, but one is read at a time."""

    name: ClassVar[str]
    """The trigger's type name, such as `file.watch`."""

    def __init__(self, config: Config) -> None:
        self._pattern = config.text("pattern")
        self._format = config.text("format")
        self._charset = config.text("charset")
        self._compression = config.text("compression")
        self._members = members_pattern(config)
        self._layout = read_layout(self._format, config.anything("layout"))
        self._per_document = config.text("per") == "document"
        self._stable_ms = config.duration_ms("stable_for")
        self._every_s = config.duration_ms("every") / 1000
        self._by_age = config.text("order") == "age"
        self._after = _parse_after(config.anything("after"))
        if "/" in self._pattern or self._pattern.startswith("."):
            raise InvalidConfig(
                "pattern: must be a file name pattern without folders, and must not start "
                "with a dot"
            )
        if self._every_s <= 0:
            raise InvalidConfig("every: must be greater than 0")

    @abstractmethod
    def folder(self, client: Any) -> WatchedFolder:
        """Return the folder to watch through this connection."""

    async def run(self, context: TriggerContext) -> None:
        """Poll the folder, submit new files and move finished ones until cancelled."""
        folder = self.folder(context.client)
        scanner = FolderScanner(folder, self._stable_ms)
        in_progress: dict[str, StableFile] = {}
        markers = markers_folder(context.environment, context.process)
        for digest in await finish_moves(folder, markers):
            await context.settle_group(self._group(context, digest))
            await remove_move_marker(folder, markers, digest)
        while True:
            before = len(in_progress)
            names = {file.name for file in in_progress.values()}
            for file in await scanner.stable_files(
                self.matches, now_ms=context.now_ms(), by_age=self._by_age
            ):
                if len(in_progress) - before < _SUBMITTED_PER_POLL_MAX and _is_due(
                    file, in_progress, names
                ):
                    await self._take(context, scanner, file, in_progress)
            is_full = len(in_progress) - before >= _SUBMITTED_PER_POLL_MAX
            fault = await self._move_finished_files(context, scanner, in_progress)
            if fault is not None and not is_full:
                raise fault
            await context.wait(0 if is_full else self._every_s)

    async def _move_finished_files(
        self, context: TriggerContext, scanner: FolderScanner, in_progress: dict[str, StableFile]
    ) -> Exception | None:
        """Check the next files in progress, and move those that have finished.

        If a file cannot be moved, its error is returned instead of raised, so that it does not
        block the others.
        """
        fault = None
        for digest, file in list(islice(in_progress.items(), _CHECKED_PER_POLL_MAX)):
            try:
                is_over = await self._move_if_finished(context, scanner, file)
            except (OSError, StepError) as error:
                if getattr(error, "error_class", _FINAL) is not _FINAL:
                    raise
                is_over, fault = False, error
            del in_progress[digest]
            if is_over:
                scanner.forget(file.name)
            else:
                # Requeue it at the end, so that others are checked next.
                in_progress[digest] = file
        return fault

    def matches(self, name: str) -> bool:
        """Return whether a file name matches the pattern."""
        return fnmatch.fnmatchcase(name, self._pattern)

    def _group(self, context: TriggerContext, digest: str) -> str:
        return f"{context.environment}/{context.process}/{digest}"

    async def _take(
        self,
        context: TriggerContext,
        scanner: FolderScanner,
        file: StableFile,
        in_progress: dict[str, StableFile],
    ) -> None:
        try:
            content = await scanner.open(file)
        except FileTooLarge as error:
            identified = scanner.identify_unread(file)
            await self._reject_file(context, identified, str(error))
            in_progress[identified.digest] = identified
            return
        if content is None:
            return
        with content:
            identified = content.source
            existing = in_progress.get(identified.digest)
            if existing is not None:
                if existing.name == identified.name:
                    in_progress[identified.digest] = identified  # Only its metadata changed.
            elif len(in_progress) < _FILES_OPEN_MAX and await self._submit_file(
                context, scanner, content
            ):
                in_progress[identified.digest] = identified

    async def _submit_file(
        self, context: TriggerContext, scanner: FolderScanner, content: OpenFile
    ) -> bool:
        """Submit the records that are not yet submitted.

        Returns False if only the file's metadata changed during the read. A later poll finds it
        again.
        """
        # Known limit: a delayed duplicate of `record_group` can recreate a settled group as closed.
        # If the trigger then dies while reading a later file with the same content, its successor
        # skips the rest of that file.
        file = content.source
        group = self._group(context, file.digest)
        progress = await context.group(group)
        if progress.closed and progress.accepted:
            return True
        if progress.closed:
            # The group is closed but empty: a delayed command from an earlier run recreated it. If
            # this is the same file after all, the idempotency keys catch that.
            progress = GroupProgress()
        reading = FileProgress(self.name, content, group, progress, context.now_ms())
        declared = self._declared(context.client)
        try:
            if self._per_document:
                parsed = read(content.chunks(), declared)
                with dedicated_thread() as thread:
                    await self._submit_records(context, reading, parsed, thread)
            else:
                await self._submit_whole(context, reading, read_all(content.chunks(), declared))
        except FileChanged:
            if await asyncio.to_thread(content.has_same_content):
                return False
            # The content changed, so a later poll finds it as a new file. Records that were read
            # from the old content are kept, and its group must still be closed.
            if reading.through:
                reading.add_dead_letter(
                    reading.through,
                    file.display_name,
                    "the file changed while it was being read",
                    None,
                )
                await context.submit((), reading.record(closed=True))
        except SubmissionRefused as error:
            if error.reason_code not in PERMANENT_REJECTIONS:
                raise
            reading.through = progress.through
            reading.add_dead_letter(reading.through, file.display_name, error.message, None)
            await context.submit((), reading.record(closed=True))
        except (records.UnreadableInput, OSError) as error:
            reading.add_dead_letter(reading.through, file.display_name, str(error), None)
            await context.submit((), reading.record(closed=True))
        log_warnings(context, declared.report, file.display_name)
        if reading.failed_before:
            scanner.failed_before.add(file.digest)
            reading.add_dead_letter(
                reading.through,
                file.display_name,
                describe_earlier_failures(reading.failed_before),
                None,
            )
            await context.submit((), reading.record(closed=True))
        return True

    async def _reject_file(self, context: TriggerContext, file: StableFile, reason: str) -> None:
        """Record a dead letter for a file of which nothing can be submitted."""
        group = self._group(context, file.digest)
        if not (await context.group(group)).closed:
            bad = BadRecord(DocumentId("0"), file.display_name, reason, None)
            await context.submit((), GroupRecord(group, file.display_name, 0, True, 1, (bad,)))

    def _declared(self, client: SizeLimits) -> records.ReadOptions:
        whole = self._format in records.SINGLE_RECORD_FORMATS
        return records.ReadOptions(
            self._format,
            self._charset,
            self._compression,
            record_bytes_max=client.file_bytes_max if whole else client.record_bytes_max,
            layout=self._layout,
            members=self._members,
        )

    async def _submit_records(
        self,
        context: TriggerContext,
        reading: FileProgress,
        parsed: Iterator[records.ReadResult],
        thread: Executor,
    ) -> None:
        loop = asyncio.get_running_loop()
        parsed = flatten_arrays(parsed) if self._format == "json" else parsed
        end: EndOfFile | None = None
        while end is None:
            batch, end = await loop.run_in_executor(thread, next_batch, parsed)
            await asyncio.to_thread(reading.content.check_unchanged)
            submissions, time_slicer = [], TimeSlicer()
            for record in batch:
                await time_slicer.give()
                if record.number < reading.progress.through:
                    continue
                reading.through = record.number + 1
                submission = self._submission(context, reading, record)
                if submission is not None:
                    submissions.append(submission)
            closed = end is not None and end.error is None
            if submissions or closed or reading.bad:
                await submit_batch(context, reading, submissions, closed=closed)
        if end.error is not None:
            raise end.error

    async def _submit_whole(
        self, context: TriggerContext, reading: FileProgress, parsed: Iterator[records.ReadResult]
    ) -> None:
        documents: list[Document] = []
        for record in await asyncio.to_thread(lambda: list(parsed)):
            if isinstance(record, records.BadRecord):
                reading.add_bad_record(record)
            else:
                documents.append(reading.document(len(documents), record))
        await asyncio.to_thread(reading.content.check_unchanged)
        reading.through = 1
        submissions = []
        if documents:
            stamp = self._stamp(context, reading, documents, 0)
            if stamp is not None:
                submissions.append(reading.submission(documents, "event", stamp))
        reading.failed_before += await context.submit(submissions, reading.record(closed=True))

    def _submission(
        self, context: TriggerContext, reading: FileProgress, record: records.ReadResult
    ) -> TriggerSubmission | None:
        if isinstance(record, records.BadRecord):
            reading.add_bad_record(record)
            return None
        documents = [reading.document(0, record)]
        stamp = self._stamp(context, reading, documents, record.number)
        if stamp is None:
            return None
        through = record.number if record.is_continued else record.number + 1
        return reading.submission(
            documents, str(records.record_key(record)), stamp, through=through
        )

    def _stamp(
        self, context: TriggerContext, reading: FileProgress, documents: list[Document], number: int
    ) -> Stamp | None:
        try:
            return context.stamper.stamp(documents, now_ms=context.now_ms())
        except StepError as error:
            trigger_facts = documents[0].properties[TRIGGER_PROPERTY]
            place = f"{reading.content.source.display_name}:{trigger_facts['line']}"
            content = encode_value(documents[0].value)[: records.EXCERPT_BYTES]
            reading.add_dead_letter(number, place, error.message, content)
            return None

    async def _move_if_finished(
        self, context: TriggerContext, scanner: FolderScanner, file: StableFile
    ) -> bool:
        group = self._group(context, file.digest)
        progress = await context.group(group)
        if not progress.done:
            return not progress.known
        unreadable = progress.rejected > 0 and (
            progress.through == 0
            or await is_unreadable(scanner, file, self._declared(context.client))
        )
        is_failed = progress.failed or unreadable or file.digest in scanner.failed_before
        into = self._after["failed" if is_failed else "completed"]
        markers = markers_folder(context.environment, context.process)
        await write_move_marker(scanner.folder, markers, file, into)
        if not await move(scanner.folder, file, into):
            return False
        await context.settle_group(group)
        await remove_move_marker(scanner.folder, markers, file.digest)
        scanner.failed_before.discard(file.digest)
        return True


def _is_due(
    file: StableFile, in_progress: Mapping[str, StableFile], names: Collection[str]
) -> bool:
    """Return whether to read a file now: it is new and there is capacity, or it has changed.

    `names` holds the names of the files in progress. There may be thousands, so both collections
    must support fast lookup.
    """
    if file.digest in in_progress:
        return False  # This file, or an earlier one with the same content, is in progress.
    if len(in_progress) < _FILES_OPEN_MAX:
        return True
    return not file.digest and file.name in names


def _parse_after(after: Any) -> dict[str, str]:
    if not isinstance(after, dict) or set(after) != set(_STATES):
        raise InvalidConfig("after: needs completed and failed, each {move: FOLDER/}")
    folders = {}
    for state, action in after.items():
        folder = (
            action.get("move") if isinstance(action, dict) and set(action) == {"move"} else None
        )
        if not isinstance(folder, str) or not folder.strip("/") or folder.startswith("/"):
            raise InvalidConfig(
                f"after.{state}: needs {{move: FOLDER/}}, with a folder relative to the root"
            )
        if {"..", "."} & set(folder.split("/")):
            raise InvalidConfig(
                f"after.{state}: {folder} must stay inside the root, so it cannot contain . or .."
            )
        folders[str(state)] = folder
    return folders
