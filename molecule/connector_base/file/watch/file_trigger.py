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
import hashlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import Executor
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice
from typing import Any, ClassVar, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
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
from molecule.connector_base.file.connector import FileLocked, SizeLimits
from molecule.connector_base.file.path_style import PathStyle
from molecule.connector_base.file.watch.archiving import Archiver, MoveResult
from molecule.connector_base.file.watch.concurrent_files import (
    FILES_MAX,
    ConcurrentFiles,
    EarlyCopies,
)
from molecule.connector_base.file.watch.file_records import (
    EndOfFile,
    FileProgress,
    dedicated_thread,
    describe_earlier_failures,
    flatten_arrays,
    is_unreadable,
    next_batch,
    record_document,
    submit_batch,
)
from molecule.connector_base.file.watch.folder_scanner import (
    FileChanged,
    FileTooLarge,
    FileVersion,
    FolderScanner,
    OpenFile,
    StableFile,
    WatchedFolder,
    equals_newest,
)
from molecule.connector_base.file.watch.grown_files import Readings, unchanged_records
from molecule.connector_base.file.watch.markers import Markers
from molecule.connector_base.file.watch.shared_listing import SharedListing, subscribe
from molecule.connector_base.file.watch.whole_file import WholeFile
from molecule.formats import records
from molecule.formats.compression.zip_archives import MEMBERS, members_pattern
from molecule.formats.layouts import read_layout
from molecule.formats.reading import read, read_all
from molecule.formats.reported_rows import ROW_FORMATS
from molecule.formats.schema_field import SCHEMA, record_schema, schema_of
from molecule.formats.streaming.long_files import read_guarded
from molecule.model.codec.payload import encode_value
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import DocumentId
from molecule.support.scratch_files import spooled
from molecule.triggers.messages import (
    PERMANENT_REJECTIONS,
    TimeSlicer,
    log_warnings,
    with_default_order,
)
from molecule.triggers.sampling import TriggerSample, no_sample

_FILES_OPEN_MAX: Final = 10_000
"""Maximum number of files with unfinished executions. It is high so that executions that wait for
users do not block other files.
"""
_SUBMITTED_PER_POLL_MAX: Final = 16
_CHECKED_PER_POLL_MAX: Final = 64
"""Maximum number of files to check for completion in one poll."""
_CLOCK_TICKS_MS: Final = 2
"""Rounding must not shorten an interval, or a file would just miss an equal `stable_for`."""
_STATES: Final = ("completed", "failed")
_SAMPLE_CHUNK_BYTES: Final = 64 * 1024
_FINAL: Final = ErrorClass.PERMANENT
_REMOVED: Final = "the file was removed or replaced before it was read to its end"
_ADVICE: Final = "raise `stable_for`, or have the writer rename finished files"
_RUNS_AGAIN: Final = (
    "the file grew after it was read, and all its records run again; set `if_grown: new_records`, "
    f"{_ADVICE}"
)
_DUPLICATE: Final = (
    "was not processed and moves to the `failed` folder, because it is a duplicate of an earlier "
    "file; to process a file that restores earlier data, set `if_duplicate: run`"
)
_UNREADABLE: Final = (
    "moved to the `failed` folder, because it is unreadable or has only bad records; its dead "
    "letters give the reasons"
)
_INCOMPLETE_RECORD: Final = (
    "the file grew after it was read, and its last record then was incomplete; that record runs "
    f"again in full; {_ADVICE}"
)

FIELDS: Final[Mapping[str, Field]] = {
    "pattern": Field.text("File name pattern without folders, such as `flights-*.csv.gz`."),
    "format": Field.choice("Format of the files.", records.READ_FORMATS, default="csv").added_in(
        "0.9.0", values=records.READ_ONLY_FORMATS
    ),
    "charset": Field.choice(
        "Character encoding of the files. Ignored for JSON.", records.CHARSETS, default="utf-8"
    ),
    "compression": Field.choice("Compression of the files.", records.COMPRESSIONS, default="none"),
    "members": MEMBERS,
    "layout": Field.layout(),
    "schema": SCHEMA,
    "per": Field.choice(
        "Whether to start one execution per record (`document`) or one per file (`event`).",
        ("document", "event"),
        default="event",
    ),
    "stable_for": Field.duration(
        "How long a file must stay unchanged before it is read. Set this above the "
        "longest pause of the program that writes the file, or have that program rename "
        "finished files; otherwise a partial file is read.",
        default="1s",
    ),
    "if_grown": Field.choice(
        "Which records run if a file grows after it was read and before it is moved. The "
        "default is `new_records` with `per: document`, and `all_records` with `per: event`.",
        ("new_records", "all_records"),
        required=False,
    ),
    "if_duplicate": Field.choice(
        "Handling of a file with the same content as an earlier one within the `dedup_window`. "
        "`run` processes it if its name or modification time differs. `skip` treats it as "
        "completed. `set_aside` does that only if it repeats the latest file, and otherwise "
        "moves it to the `failed` folder with a warning.",
        ("set_aside", "skip", "run"),
        default="set_aside",
    ),
    "if_same_name": Field.choice(
        "The meaning of a file with the name of one that has failed in the last 90 days. A "
        "`correction` is as old as the failed file, so it replaces no record that a later file "
        "has written. `newest` suits names that are used again for new data. Required if `pattern` "
        "has a wildcard and a step overwrites records without a `source_version`.",
        ("correction", "newest"),
        required=False,
    ),
    "every": Field.duration("Polling interval.", default="1s"),
    "order": Field.choice("Order in which files are processed.", ("name", "age"), default="name"),
    "after": Field.any(
        "Where to move a file once all its executions have finished: `{completed: {move: "
        "done/}, failed: {move: failed/}}`. `failed` applies if any execution failed, or "
        "if the file was unreadable or had only bad records.",
        required=True,
    ),
}
"""The fields that all file-watching triggers share."""
ACROSS_FAILOVER: Final = (
    "The next node resumes after the last committed record; nothing is submitted twice. "
    "Within the process's `dedup_window`, a file with the same content as an earlier one reruns "
    "only the executions that failed without performing a `once` effect."
)


@dataclass(slots=True)
class _Watch:
    """The state of one run of a trigger."""

    context: TriggerContext
    scanner: FolderScanner
    archiver: Archiver
    readings: Readings
    in_progress: dict[str, StableFile] = field(default_factory=dict)
    """The files that are submitted and not yet moved, by digest."""
    read_errors: set[str] = field(default_factory=set)
    """The names of the files whose read error was reported."""
    locked: set[str] = field(default_factory=set)
    """The digests of the finished files whose lock was reported."""
    latest: str = ""
    """The digest of the last file that was not a duplicate; empty after a restart."""
    set_aside: set[str] = field(default_factory=set)
    """The digests of the duplicates in progress that may have been meant to undo a later file."""


class FileTrigger(CoreCapabilities, ABC):
    """Watches a folder on one node. Many files may be in progress, but they start in order."""

    consumes_input = True
    handles_files = True
    name: ClassVar[str]
    """The trigger's type name, such as `file.watch`."""
    paths = PathStyle()
    _reports_rows = False

    def __init__(self, config: Config) -> None:
        self._pattern = self.paths.comparable(config.text("pattern"))
        self._format = config.text("format")
        self._charset = config.text("charset")
        self._compression = config.text("compression")
        self._members = members_pattern(config)
        self._schema = schema_of(config)
        self._layout = read_layout(self._format, config.anything("layout"), self._schema)
        if self._schema is not None:
            self.record_schema = record_schema(self._schema, self._layout)
            self.output_shape = self.record_schema.shape
        self._per_document = config.text("per") == "document"
        default = "new_records" if self._per_document else "all_records"
        self._skips_submitted = (config.optional_text("if_grown") or default) == "new_records"
        self._if_duplicate = config.text("if_duplicate")
        self._takes_corrections = config.optional_text("if_same_name") == "correction"
        self._batch_size = config.limits.batch_size
        self._stable_ms = config.duration_ms("stable_for")
        self._every_s = config.duration_ms("every") / 1000
        self._by_age = config.text("order") == "age"
        self._after = _parse_after(config.anything("after"), self.paths)
        self._concurrent = ConcurrentFiles()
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

    def _shared_folder(self, client: Any, matches: Callable[[str], bool]) -> WatchedFolder:
        """Return the folder for shared listings, which must include every name that `matches`."""
        del matches
        return self.folder(client)

    def _can_share(self) -> bool:
        """Return whether the connection and `pattern` alone decide which files are watched."""
        return type(self).matches is FileTrigger.matches

    def report_rows(self) -> None:
        """Submit the bad rows of a whole file with the others, because the process reports them."""
        self._reports_rows = self._format in ROW_FORMATS

    async def run(self, context: TriggerContext) -> None:
        """Poll the folder, submit new files and move finished ones until cancelled."""
        is_shared = context.connection_key is not None and self._can_share()
        key = (type(self), context.connection_key) if is_shared else object()
        pattern = self._pattern if is_shared else "*"
        with subscribe(key, pattern, self.paths) as shared:
            watch = await self._start(context, shared)
            folder = watch.scanner.folder
            if is_shared:
                folder = self._shared_folder(context.client, shared.matches)
            outdated = shared.started
            while True:
                listing = await shared.files(folder, context.now_ms, after=outdated)
                # The interval counts from the listing, so that the folder's triggers poll together.
                age_s = max(0, context.now_ms() - listing.finished_ms - _CLOCK_TICKS_MS) / 1000
                files = listing.by_pattern.get(pattern, {})
                is_full = await self._poll(watch, files, listing.finished_ms)
                outdated = shared.started
                await context.wait(0 if is_full else max(0, self._every_s - age_s))

    async def _poll(self, watch: _Watch, files: Mapping[str, FileVersion], listed_ms: int) -> bool:
        """Submit new files and move finished ones; return True if more files may be waiting."""
        taken, in_progress = 0, watch.in_progress
        names = {file.name for file in in_progress.values()}
        stable = watch.scanner.stable_files(
            files, self.matches, now_ms=listed_ms, by_age=self._by_age
        )
        due = (file for file in stable if _is_due(file, in_progress, names))
        readable = (file for file in due if file.name not in watch.read_errors)
        first = list(islice(readable, _SUBMITTED_PER_POLL_MAX))
        with closing(EarlyCopies(watch.scanner, watch.context.now_ms)) as copies:
            if len(first) > 1 and len(in_progress) + len(first) <= _FILES_OPEN_MAX:
                await copies.fetch(self._concurrent, first, watch.readings, in_progress)
            for file in stable:
                if taken < _SUBMITTED_PER_POLL_MAX and _is_due(file, in_progress, names):
                    taken += await self._try_to_take(watch, file, copies)
        is_full = taken >= _SUBMITTED_PER_POLL_MAX
        fault = await self._move_finished_files(watch)
        await self._forget_obsolete(watch)
        if fault is not None and not is_full:
            raise fault
        return is_full

    async def sample(self, client: Any, count: int) -> TriggerSample:
        """Return the first records of the file that would be read next, and leave it in place."""
        folder = self.folder(client)
        files = FolderScanner(folder, 0).stable_files(
            await folder.files(), self.matches, now_ms=0, by_age=self._by_age
        )
        if not files:
            raise no_sample(f"no file in the folder matches {self._pattern}: put one there first")
        name = files[0].display_name

        def first_records(chunks: Iterator[bytes]) -> list[records.ReadResult]:
            parsed = (read if self._per_document else read_all)(chunks, self._declared(client))
            is_flat = self._per_document and self._format == "json"
            return list(islice(flatten_arrays(parsed) if is_flat else parsed, count))

        try:
            with await folder.open(files[0].name) as file:
                chunks = iter(partial(file.read, _SAMPLE_CHUNK_BYTES), b"")
                found = await asyncio.to_thread(first_records, chunks)
        except (records.UnreadableInput, FileTooLarge) as error:
            raise no_sample(f"{name}: {error}") from None
        except OSError as error:
            raise no_sample(f"{name} cannot be read: {error.strerror or error}") from None
        valid = [record for record in found if isinstance(record, records.Record)]
        problems = [
            f"{name}:{record.place}: {record.reason}"
            for record in found
            if isinstance(record, records.BadRecord)
        ]
        if not valid:
            raise no_sample(problems[0] if problems else f"{name} has no records")
        documents = [record_document(self.name, name, at, each) for at, each in enumerate(valid)]
        return TriggerSample(name, documents, problems)

    async def _start(self, context: TriggerContext, listing: SharedListing) -> _Watch:
        """Continue from the markers that an earlier run of the trigger left."""

        async def report_unread(file: StableFile, reason: str) -> None:
            await self._reject_file(context, file, reason)
            await context.settle_group(self._group(context, file.digest))

        folder = self.folder(context.client)
        markers = Markers(folder, context.environment, context.process)
        archiver = Archiver(folder, markers, self._after["failed"], report_unread)
        readings = Readings(markers)
        for key in await markers.load(listing):
            if not readings.restore(key):
                if await archiver.finish_interrupted(key):
                    await context.settle_group(self._group(context, key))
                await markers.remove(key)
        return _Watch(context, FolderScanner(folder, self._stable_ms), archiver, readings)

    async def _move_finished_files(self, watch: _Watch) -> Exception | None:
        """Check the next files in progress, and move those that have finished.

        If a file cannot be moved, its error is returned instead of raised, so that it does not
        block the others.
        """
        fault, files = None, list(islice(watch.in_progress.values(), _CHECKED_PER_POLL_MAX))
        for begin in range(0, len(files), FILES_MAX):
            fault = await self._move_together(watch, files[begin : begin + FILES_MAX]) or fault
        return fault

    async def _move_together(self, watch: _Watch, files: list[StableFile]) -> Exception | None:
        fault, in_progress = None, watch.in_progress
        move = partial(self._move_if_finished, watch)
        moved = await self._concurrent.run(
            watch.scanner.folder, files, move, watch.context.now_ms()
        )
        for file in files:
            digest = file.digest
            try:
                is_over = moved[file.name] if file.name in moved else await move(file)
                if isinstance(is_over, Exception):
                    raise is_over
            except FileLocked as error:
                is_over = False
                if digest not in watch.locked:
                    watch.locked.add(digest)
                    watch.context.report_warning(
                        f"{file.display_name}: cannot be moved, and is tried again at each poll: "
                        f"{error.strerror}"
                    )
            except (OSError, StepError) as error:
                if getattr(error, "error_class", _FINAL) is not _FINAL:
                    raise
                is_over, fault = False, error
            del in_progress[digest]
            if is_over:
                watch.locked.discard(digest)
            else:
                # Requeue it at the end, so that others are checked next.
                in_progress[digest] = file
        return fault

    async def _forget_obsolete(self, watch: _Watch) -> None:
        """Delete the progress records of content that is no longer in the folder."""
        obsolete = watch.readings.obsolete(watch.scanner.seen, watch.in_progress)
        for reading in obsolete[:_CHECKED_PER_POLL_MAX]:
            group = self._group(watch.context, reading.digest)
            progress = await watch.context.group(group)
            if progress.open:
                continue
            if progress.known:
                await _close(watch.context, group, progress, _REMOVED)
                await watch.context.settle_group(group)
            await watch.readings.remove(reading)

    def matches(self, name: str) -> bool:
        """Return whether a file name matches the pattern."""
        return fnmatch.fnmatchcase(self.paths.comparable(name), self._pattern)

    def _group(self, context: TriggerContext, digest: str) -> str:
        return f"{context.environment}/{context.process}/{digest}"

    async def _try_to_take(self, watch: _Watch, file: StableFile, copies: EarlyCopies) -> bool:
        """Submit a file; return True if it is newly in progress. A read error is retried later."""
        try:
            is_taken = await self._take(watch, file, copies)
        except OSError as error:
            if file.name not in watch.read_errors:
                message = (
                    f"{file.display_name}: cannot be read, and is tried again at each poll: "
                    f"{error.strerror or error}"
                )
                watch.context.report_warning(message)
                watch.context.report_refusal(message)
            watch.read_errors = {file.name} | (watch.read_errors & watch.scanner.seen.keys())
            return False
        watch.read_errors.discard(file.name)
        return is_taken

    async def _take(self, watch: _Watch, file: StableFile, copies: EarlyCopies) -> bool:
        in_progress = watch.in_progress
        try:
            content = await copies.open(file)
        except FileTooLarge as error:
            identified = watch.scanner.identify_unread(file)
            await watch.readings.add(identified, None)
            await self._reject_file(watch.context, identified, str(error))
            in_progress[identified.digest] = identified
            return True
        if content is None:
            return False
        with content:
            identified = content.source
            existing = in_progress.get(identified.digest)
            if existing is not None and existing.name == identified.name:
                in_progress[identified.digest] = identified  # Only its metadata changed.
            if existing is not None or len(in_progress) >= _FILES_OPEN_MAX:
                return False
            await watch.readings.add(identified, content)
            if not await self._submit_file(watch, content):
                return False
            in_progress[identified.digest] = identified
            return True

    async def _skip_submitted(self, watch: _Watch, content: OpenFile) -> int:
        """Return the record number below which a grown file was submitted before it grew."""
        context, name = watch.context, content.source.display_name
        skipped = 0
        for earlier in watch.readings.grown_from(content.source):
            group = self._group(context, earlier.digest)
            progress = await context.group(group)
            await _close(context, group, progress)
            if not progress.through:
                continue
            if not self._skips_submitted:
                context.report_warning(f"{name}: {_RUNS_AGAIN}")
                continue
            through, is_cut = await asyncio.to_thread(
                unchanged_records,
                self._read(context, content.chunks(earlier.size)),
                self._read(context, content.chunks()),
            )
            if is_cut:
                context.report_warning(f"{name}: {_INCOMPLETE_RECORD}")
            if self._per_document:
                skipped = max(skipped, min(through, progress.through))
            elif progress.accepted:
                skipped = max(skipped, through)
        return skipped

    def _read(
        self, context: TriggerContext, chunks: Iterator[bytes]
    ) -> Iterator[records.ReadResult]:
        parsed = read(chunks, self._declared(context.client))
        return flatten_arrays(parsed) if self._per_document and self._format == "json" else parsed

    async def _submit_file(self, watch: _Watch, content: OpenFile) -> bool:
        """Submit the records that are not yet submitted.

        Returns False if the file grew or was touched during the read. A later poll finds it again.
        Raises `OSError` if the file cannot be read now.
        """
        context = watch.context
        # Known limit: a delayed duplicate of `record_group` can recreate a settled group as closed.
        # If the trigger then dies while reading a later file with the same content, its successor
        # skips the rest of that file.
        file = content.source
        group = self._group(context, file.digest)
        progress = await context.group(group)
        if progress.closed and progress.accepted:
            watch.latest = file.digest
            return True
        if progress.closed:
            # The group is closed but empty: a delayed command from an earlier run recreated it. If
            # this is the same file after all, the idempotency keys catch that.
            progress = GroupProgress()
        skipped = await self._skip_submitted(watch, content)
        if self._per_document:
            progress = replace(progress, through=max(progress.through, skipped))
        arrival = _arrival(file) if self._if_duplicate == "run" else ""
        reading = FileProgress(self.name, content, group, progress, context.now_ms(), arrival)
        reading.may_be_corrected = self._takes_corrections
        duplicates_before = context.duplicate_count
        declared = self._declared(context.client)
        try:
            if self._per_document:
                parsed = read(content.chunks(), declared)
                with dedicated_thread() as thread:
                    await self._submit_records(context, reading, parsed, thread)
            else:
                parsed = read_guarded(content.chunks(), declared)
                added = (record for record in parsed if record.number >= skipped)
                await self._submit_whole(context, reading, added)
        except FileChanged:
            if await asyncio.to_thread(content.has_same_start):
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
        except records.UnreadableInput as error:
            reading.add_dead_letter(reading.through, file.display_name, str(error), None)
            await context.submit((), reading.record(closed=True))
        log_warnings(context, declared.report, file.display_name)
        if reading.failed_before:
            watch.scanner.failed_before.add(file.digest)
            reading.add_dead_letter(
                reading.through,
                file.display_name,
                describe_earlier_failures(reading.failed_before),
                None,
            )
            await context.submit((), reading.record(closed=True))
        elif context.duplicate_count == duplicates_before or (await context.group(group)).accepted:
            watch.latest = file.digest
        elif self._if_duplicate == "set_aside" and not await self._repeats_latest(watch, file):
            watch.set_aside.add(file.digest)
            context.report_warning(f"{file.display_name}: {_DUPLICATE}")
        return True

    async def _repeats_latest(self, watch: _Watch, file: StableFile) -> bool:
        if watch.latest:
            return file.digest == watch.latest
        return await equals_newest(watch.scanner.folder, self._after["completed"], file)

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
            limit_setting="file_bytes_max" if whole else "record_bytes_max",
            layout=self._layout,
            members=self._members,
            schema=self._schema,
            spool=spooled,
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
        submissions = []
        options = self._declared(context.client) if self._reports_rows else None
        whole = WholeFile(reading, self._batch_size, reported_as=options)
        with closing(whole):
            await asyncio.to_thread(whole.read, parsed)
            await asyncio.to_thread(reading.content.check_unchanged)
            await whole.report_bad_records(context)
            first = [whole.first_valid] if whole.first_valid else whole.first_documents
            if first and not whole.first_valid:
                name = reading.content.source.display_name
                reading.add_dead_letter(len(first), name, "the file has no valid row", None)
            if first and (stamp := self._stamp(context, reading, first, 0)):
                stamp = with_default_order(stamp, source=self.name)
                submissions.append(reading.submission(await whole.upload(context), "event", stamp))
        reading.through = 1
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
            content = encode_value(documents[0].value, in_order=True)
            reading.add_dead_letter(number, place, error.message, content)
            return None

    async def _move_if_finished(self, watch: _Watch, file: StableFile) -> bool:
        """Move a file whose executions have finished; return True if nothing is left to do."""
        context, scanner = watch.context, watch.scanner
        group = self._group(context, file.digest)
        progress = await context.group(group)
        if not progress.done:
            return not progress.known
        before_growth = [
            await context.group(self._group(context, earlier.digest))
            for earlier in watch.readings.grown_from(file)
        ]
        if any(earlier.open for earlier in before_growth):
            return False
        unreadable = progress.rejected > 0 and (
            progress.through == 0
            or await is_unreadable(scanner, file, self._declared(context.client))
        )
        is_failed = (
            progress.failed
            or unreadable
            or file.digest in watch.set_aside
            or file.digest in scanner.failed_before
            or (self._skips_submitted and any(earlier.failed for earlier in before_growth))
        )
        result = await watch.archiver.move(
            file, self._after["failed" if is_failed else "completed"]
        )
        if result is MoveResult.TOUCHED:
            return False
        scanner.failed_before.discard(file.digest)
        watch.set_aside.discard(file.digest)
        if result is MoveResult.REPLACED:
            # The group is kept until it is known whether the new content has grown from this one.
            scanner.digests.pop(file.name, None)
            return True
        if unreadable:
            context.report_warning(f"{file.display_name}: {_UNREADABLE}")
        await context.settle_group(group)
        await watch.readings.remove_file(file)
        await watch.archiver.markers.remove(file.digest)
        scanner.forget(file.name)
        return True


async def _close(
    context: TriggerContext, group: str, progress: GroupProgress, reason: str = ""
) -> None:
    """Close the group of a file that will not be read further, with a dead letter for `reason`."""
    if not progress.known or progress.closed:
        return
    bad = BadRecord(
        DocumentId(str(progress.through)), progress.name, reason, None, progress.through
    )
    bad_records = (bad,) if reason else ()
    rejected = progress.rejected + len(bad_records)
    await context.submit(
        (), GroupRecord(group, progress.name, progress.through, True, rejected, bad_records)
    )


def _arrival(file: StableFile) -> str:
    identity = f"{file.display_name}/{file.version.modified_ns}"
    return f"{hashlib.blake2b(identity.encode(), digest_size=8).hexdigest()}/"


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


def _parse_after(after: Any, paths: PathStyle) -> dict[str, str]:
    if not isinstance(after, dict) or set(after) != set(_STATES):
        raise InvalidConfig("after: needs completed and failed, each {move: FOLDER/}")
    folders = {}
    for state, action in after.items():
        folder = (
            action.get("move") if isinstance(action, dict) and set(action) == {"move"} else None
        )
        try:
            folder = paths.normalize(folder) if isinstance(folder, str) else ""
        except StepError as error:
            raise InvalidConfig(f"after.{state}: {error.message}") from None
        if not folder.strip("/") or folder.startswith("/"):
            raise InvalidConfig(
                f"after.{state}: needs {{move: FOLDER/}}, with a folder relative to the root"
            )
        if {"..", "."} & set(folder.split("/")):
            raise InvalidConfig(
                f"after.{state}: {folder} must stay inside the root, so it cannot contain . or .."
            )
        folders[str(state)] = folder
    return folders
