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
import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping
from concurrent.futures import Executor
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice, takewhile
from typing import Any, ClassVar, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.spec import Field
from molecule.component.triggering import (
    TRIGGER_PROPERTY,
    BadRecord,
    FileReruns,
    GroupProgress,
    GroupRecord,
    Stamp,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.connector_base.file.connector import FileLocked, SizeLimits
from molecule.connector_base.file.path_style import PathStyle
from molecule.connector_base.file.watch import reread_requests, unfinished_files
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
    file_facts,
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
)
from molecule.connector_base.file.watch.grown_files import EarlierPart, Readings, compare
from molecule.connector_base.file.watch.late_writes import LateWrites
from molecule.connector_base.file.watch.markers import Markers
from molecule.connector_base.file.watch.moved_files import MARKER_KEY, MovedFile, MovedFiles
from molecule.connector_base.file.watch.repeated_files import RepeatedFiles, arrival
from molecule.connector_base.file.watch.shared_listing import SharedListing, subscribe
from molecule.connector_base.file.watch.whole_file import WholeFile
from molecule.connector_base.support.lenient_utf8 import escape_invalid_bytes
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
_SETTING_ASIDE: Final = ("auto", "set_aside")
_STATES: Final = ("completed", "failed")
_SAMPLE_CHUNK_BYTES: Final = 64 * 1024
_FINAL: Final = ErrorClass.PERMANENT
_REMOVED: Final = "the file was removed or replaced before it was read to its end"
_ADVICE: Final = "have the sender write under another name, and rename the finished file"
_DUPLICATE: Final = (
    "was not processed and moves to the `failed` folder, because it is a duplicate of an earlier "
    "file; to process such files, and repeat their effects, set `if_duplicate: run`"
)
_UNREADABLE: Final = (
    "moved to the `failed` folder, because it is unreadable or has only bad records; its dead "
    "letters give the reasons"
)
_CUT_RECORD: Final = (
    "this record was processed while it was still cut off, and has been submitted again in full; "
    f"check that the target kept nothing of its first form; to prevent this, {_ADVICE}"
)
_CUT_FILE: Final = (
    "the file grew after its first part was processed, and a step needs the whole file; undo the "
    f"effects of that part, and move the file into the watched folder; to prevent this, {_ADVICE}"
)
_NO_HEADER: Final = (
    "the file lacks the columns of the previous file of its name, so it may be the rest of that "
    "file, which was moved while its writer paused; add the header or join the two files, and "
    f"move the result into the watched folder; to prevent this, {_ADVICE}"
)
_SAME_NAME: Final = (
    "a file of this name has failed, and other files have run since; if this file corrects it, add "
    "`if_same_name: correction` to the trigger, so that their newer data stays; if it has new "
    "data, add `if_same_name: newest`; then move it into the watched folder"
)

FIELDS: Final[Mapping[str, Field]] = {
    "pattern": Field.text("File name pattern without folders, such as `flights-*.csv.gz`."),
    "format": Field.choice("Format of the files.", records.READ_FORMATS, default="csv").added_in(
        "0.9.0", values=records.READ_ONLY_FORMATS
    ),
    "charset": Field.choice(
        "Character encoding of the files. Ignored for JSON.", records.CHARSETS, default="utf-8"
    ).added_in("0.9.0", values=["cp932"]),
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
        "How long a file must stay unchanged before it is read. If a file "
        "[grows later](../reference/formats.md#files-that-are-still-being-written), its new "
        "records run then.",
        default="1s",
    ),
    "if_duplicate": Field.choice(
        "Handling of a file with the same content as an earlier one within the `dedup_window`. "
        "`run` processes it if its name or modification time differs. `skip` treats it as "
        "completed. `set_aside` does that only if it repeats the latest file, and otherwise "
        "moves it to the `failed` folder with a warning. `auto` processes such a file instead, "
        "unless a step would send or add its records twice.",
        ("auto", "set_aside", "skip", "run"),
        default="auto",
    ).added_in("0.9.0", values=["auto"]),
    "if_same_name": Field.choice(
        "The meaning of a file with the name of one that has failed in the last 90 days. A "
        "`correction` is as old as the failed file, so it replaces no record that a later file "
        "has written. `newest` suits names that are used again for new data. Without this setting, "
        "such a file is refused if other files have run in between, and a step overwrites records "
        "without a `source_version`.",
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
    moved: MovedFiles
    repeats: RepeatedFiles
    late_writes: LateWrites
    in_progress: dict[str, StableFile] = field(default_factory=dict)
    """The files that are submitted and not yet moved, by digest."""
    read_errors: set[str] = field(default_factory=set)
    """The names of the files whose read error was reported."""
    locked: set[str] = field(default_factory=set)
    """The digests of the finished files whose lock was reported."""
    columns: dict[str, list[int]] = field(default_factory=dict)
    """The checksums of the column names of the files in progress, by digest."""
    just_moved: list[StableFile] = field(default_factory=list)
    """The moved files whose markers remain until `moved` is saved."""
    set_aside: set[str] = field(default_factory=set)
    """The digests of the duplicates in progress that may have been meant to undo a later file."""


class FileTrigger(CoreCapabilities, ABC):
    """Watches a folder on one node. Many files may be in progress, but they start in order."""

    consumes_input = True
    handles_files = True
    name: ClassVar[str]
    """The trigger's type name, such as `file.watch`."""
    paths = PathStyle()
    reruns = FileReruns()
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
        self.row_options = records.ReadOptions(
            self._format, layout=self._layout, schema=self._schema
        )
        reader = [self._format, self._charset, self._compression, config.anything("layout")]
        encoded = json.dumps(reader, default=str).encode()
        self._reader = hashlib.blake2b(encoded, digest_size=8).hexdigest()
        self._per_document = config.text("per") == "document"
        self._if_duplicate = config.text("if_duplicate")
        self._if_same_name = config.optional_text("if_same_name")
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
            files, self._is_watched, now_ms=listed_ms, by_age=self._by_age
        )
        is_in_turn = partial(_is_in_turn, watch)
        due = (file for file in takewhile(is_in_turn, stable) if _is_due(file, in_progress, names))
        readable = (file for file in due if file.name not in watch.read_errors)
        first = list(islice(readable, _SUBMITTED_PER_POLL_MAX))
        with closing(EarlyCopies(watch.scanner, watch.context.now_ms)) as copies:
            if len(first) > 1 and len(in_progress) + len(first) <= _FILES_OPEN_MAX:
                await copies.fetch(self._concurrent, first, watch.readings, in_progress)
            for file in stable:
                if taken < _SUBMITTED_PER_POLL_MAX and _is_due(file, in_progress, names):
                    taken += await self._try_to_take(watch, file, copies)
                if not is_in_turn(file):
                    break
        is_full = taken >= _SUBMITTED_PER_POLL_MAX
        fault = await self._move_finished_files(watch)
        await self._forget_obsolete(watch)
        if not is_full:
            await watch.late_writes.check()
            if fault is not None:
                raise fault
        return is_full

    async def sample(self, client: Any, count: int) -> TriggerSample:
        """Return the first records of the file that would be read next, and leave it in place."""
        folder = self.folder(client)
        files = FolderScanner(folder, 0).stable_files(
            await folder.files(), self._is_watched, now_ms=0, by_age=self._by_age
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
            await self._reject_file(context, file, reason, is_kept=False)
            await context.settle_group(self._group(context, file.digest))

        folder = self.folder(context.client)
        markers = Markers(folder, context.environment, context.process)
        keys = [key for key in await markers.load(listing) if key != MARKER_KEY]
        moved = MovedFiles(markers, self._reader)
        await moved.load()
        archiver = Archiver(folder, markers, moved, self._after["failed"], report_unread)
        readings = Readings(markers, moved)
        interrupted = [key for key in keys if not readings.restore(key)]
        if {*interrupted, *readings.digests()} - {moved.latest}:
            moved.latest = ""  # Another file may have run since the marker was saved.
        for key in interrupted:
            if await archiver.finish_interrupted(key):
                await context.settle_group(self._group(context, key))
            await markers.remove(key)
        await reread_requests.carry_out(context, archiver)
        scanner = FolderScanner(folder, self._stable_ms)
        repeats = RepeatedFiles(moved, self._if_duplicate == "auto" and self.reruns.is_repeatable)
        late_writes = LateWrites(context, scanner, moved, self._concurrent)
        return _Watch(context, scanner, archiver, readings, moved, repeats, late_writes)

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
                watch.columns.pop(digest, None)
            else:
                # Requeue it at the end, so that others are checked next.
                in_progress[digest] = file
        await self._finish_moves(watch)
        return fault

    async def _finish_moves(self, watch: _Watch) -> None:
        """Save the moved files with one write, and delete the markers of their moves."""
        files, watch.just_moved = watch.just_moved, []
        if not files:
            return
        await watch.moved.save()

        async def unmark(file: StableFile) -> None:
            await watch.archiver.markers.remove(file.digest)

        await self._concurrent.run(watch.scanner.folder, files, unmark, watch.context.now_ms())
        for file in files:
            await unmark(file)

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

    def _is_watched(self, name: str) -> bool:
        return self.matches(name) and not unfinished_files.is_temporary(name, self._pattern)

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
        in_progress, scanner = watch.in_progress, watch.scanner
        if await unfinished_files.has_writer(scanner, file, watch.context.now_ms()):
            return False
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
            if existing is not None:
                if existing.name == file.name and not watch.repeats.is_replaced(existing.digest):
                    in_progress[identified.digest] = identified  # Only its metadata changed.
                else:
                    watch.repeats.on_twin(identified)
            if existing is not None or len(in_progress) >= _FILES_OPEN_MAX:
                return False
            options, now_ms = self._declared(watch.context.client), watch.context.now_ms()
            if await unfinished_files.must_wait(scanner, content, options, now_ms):
                return False
            await watch.readings.add(identified, content)
            if not await self._submit_file(watch, content):
                return False
            watch.repeats.on_submitted(identified)
            in_progress[identified.digest] = identified
            return True

    async def _earlier_part(self, watch: _Watch, file: StableFile) -> EarlierPart | None:
        """Return the longest start of a file that was submitted, and close the earlier groups."""
        has_resends = (
            self._if_duplicate != "run" and self._format not in records.SINGLE_RECORD_FORMATS
        )
        parts = [
            EarlierPart(one.size, one.through, is_resend=not one.is_returned)
            for one in watch.readings.continued(file)
            if one.is_returned or has_resends
        ]
        for earlier in watch.readings.grown_from(file):
            group = self._group(watch.context, earlier.digest)
            progress = await watch.context.group(group)
            await _close(watch.context, group, progress)
            if progress.through and (self._per_document or progress.accepted):
                parts.append(EarlierPart(earlier.size, progress.through))
        return max(parts, key=lambda part: (part.size, not part.is_resend), default=None)

    @property
    def _needs_whole_file(self) -> bool:
        return self.reruns.needs_whole_file and not self._per_document

    async def _first_record(
        self, watch: _Watch, content: OpenFile, *, is_started: bool
    ) -> int | None:
        """Return the number of the first record to submit, or None if the file was rejected."""
        context, file = watch.context, content.source
        if (earlier := await self._earlier_part(watch, file)) is None:
            if not is_started and self._has_unknown_age(watch, file):
                await self._reject_file(context, file, _SAME_NAME)
                return None
            if not await self._lacks_header(watch, content):
                return 0
            await self._reject_file(context, file, _NO_HEADER)
            return None
        through, cut, has_more = await asyncio.to_thread(
            compare,
            self._read(context, content.chunks(earlier.size)),
            self._read(context, content.chunks()),
        )
        if self._per_document and through >= earlier.through:
            through, cut = earlier.through, None
        is_whole = self._needs_whole_file and has_more
        if is_whole and not (earlier.is_resend or self.reruns.only_overwrites):
            await self._reject_file(context, file, _CUT_FILE)
            return None
        if cut is not None and not is_started:
            # A group of its own keeps this dead letter from counting as an unreadable record.
            digest = hashlib.sha256(f"cut {file.digest}".encode()).hexdigest()
            place = StableFile(f"{file.name}:{cut.line}", file.version, digest)
            await watch.archiver.report_unread(place, _CUT_RECORD)
        return through if self._skips(earlier) or not has_more else 0

    def _has_unknown_age(self, watch: _Watch, file: StableFile) -> bool:
        """Return whether it matters if a file corrects a failed one, and only the author knows."""
        if self._if_same_name or not self.reruns.orders_records:
            return False
        later = watch.moved.since_failure(file.name, file.digest, watch.context.now_ms())
        others = (one for one in watch.in_progress.values() if one.name != file.name)
        return later is not None and (bool(later) or next(others, None) is not None)

    def _skips(self, earlier: EarlierPart) -> bool:
        """Return whether the records of an earlier part are left out of the grown file."""
        return not (self._needs_whole_file or (earlier.is_resend and self.reruns.is_repeatable))

    async def _lacks_header(self, watch: _Watch, content: OpenFile) -> bool:
        """Return whether a writer seems to have appended to the name of a file that was moved."""
        file = content.source
        earlier = [one.columns for one in watch.moved.with_name(file.name) if one.is_completed]
        if not any(earlier) or watch.moved.with_digest(file.digest) is not None:
            return False
        columns, declared = list(filter(None, earlier))[-1], self._declared(watch.context.client)
        return await asyncio.to_thread(unfinished_files.lacks_header, content, declared, columns)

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
        if progress.known and watch.repeats.is_replaced(file.digest):
            if not progress.done:
                return False
            await context.settle_group(group)  # It belongs to the first arrival of this content.
            progress = GroupProgress()
        if progress.closed and progress.accepted:
            watch.moved.latest = file.digest
            return True
        if progress.closed:
            # The group is closed but empty: a delayed command from an earlier run recreated it. If
            # this is the same file after all, the idempotency keys catch that.
            progress = GroupProgress()
        if await self._repeats_grown_file(watch, file):
            return True
        skipped = await self._first_record(watch, content, is_started=progress.known)
        if skipped is None:
            return True
        if self._per_document:
            progress = replace(progress, through=max(progress.through, skipped))
        prefix = await watch.repeats.key_prefix(file, context.now_ms(), is_started=progress.known)
        watch.repeats.on_submitted(file)  # Even if the submission is interrupted.
        prefix = arrival(file) if self._if_duplicate == "run" else prefix
        if skipped and not self._per_document:
            # If the file fails and is put back, the whole of it must not count as a duplicate.
            prefix = f"{prefix}from-{skipped}/"
        reading = FileProgress(self.name, content, group, progress, context.now_ms(), prefix)
        # Until the author has answered, the cluster must keep the age that a correction would get.
        is_open = not self._if_same_name and self.reruns.orders_records
        reading.may_be_corrected = is_open or self._if_same_name == "correction"
        duplicates_before = context.duplicate_count
        declared = replace(self._declared(context.client), reopen=content.chunks)
        try:
            if self._per_document:
                parsed = read(content.chunks(), replace(declared, refuses_early=True))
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
            if not reading.through:
                reading.blame_file()
            await context.submit((), reading.record(closed=True))
        except records.UnreadableInput as error:
            reading.add_dead_letter(reading.through, file.display_name, str(error), None)
            reading.blame_file()
            await context.submit((), reading.record(closed=True))
        log_warnings(context, declared.report, file.display_name)
        if self._format == "csv":
            watch.columns[file.digest] = unfinished_files.column_checksums(declared.report.columns)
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
            watch.moved.latest = file.digest
        elif self._if_duplicate in _SETTING_ASIDE and not watch.repeats.repeats_latest(file):
            watch.set_aside.add(file.digest)
            context.report_warning(f"{file.display_name}: {_DUPLICATE}")
        return True

    async def _repeats_grown_file(self, watch: _Watch, file: StableFile) -> bool:
        """Skip a duplicate that the cluster cannot recognize, because it ran in several parts."""
        earlier = watch.moved.with_digest(file.digest)
        if earlier is None or not (earlier.has_grown and earlier.is_completed):
            return False
        is_latest = watch.repeats.repeats_latest(file)
        if self._if_duplicate == "run" or (watch.repeats.restores and not is_latest):
            return False
        group, name = self._group(watch.context, file.digest), file.display_name
        await watch.context.submit((), GroupRecord(group, name, earlier.through, closed=True))
        original = escape_invalid_bytes(earlier.name)
        watch.context.report_duplicate(
            f"the file {name}, which has the same content as the earlier file {original}"
        )
        if self._if_duplicate in _SETTING_ASIDE and not is_latest:
            watch.set_aside.add(file.digest)
            watch.context.report_warning(f"{name}: {_DUPLICATE}")
        return True

    async def _reject_file(
        self, context: TriggerContext, file: StableFile, reason: str, *, is_kept: bool = True
    ) -> None:
        """Record a dead letter for a file of which nothing can be submitted.

        If the file `is_kept` in the `failed` folder, an operator can have it read again.
        """
        group = self._group(context, file.digest)
        if not (await context.group(group)).closed:
            facts = file_facts(self.name, file.display_name) if is_kept else None
            bad = BadRecord(DocumentId("0"), file.display_name, reason, None, facts=facts)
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
                submission = reading.submission(await whole.upload(context), "event", stamp)
                submissions.append(replace(submission, file=reading.content.source.display_name))
        if first and not submissions:
            reading.blame_file()  # Without any progress, the file moves to the `failed` folder.
        else:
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
        if watch.repeats.is_replaced(file.digest):
            return True  # The name belongs to a later file, even if that has this content again.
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
        continued = watch.readings.continued(file)
        has_failed_part = any(one.failed for one in before_growth) or any(
            one.has_failed_runs for one in continued
        )
        has_failed_runs = (
            progress.failed > 0
            or file.digest in scanner.failed_before
            or (has_failed_part and not self._needs_whole_file)
        )
        is_set_aside = file.digest in watch.set_aside
        is_completed = not (has_failed_runs or unreadable or is_set_aside)
        has_run = progress.accepted > 0 or is_completed or (self._per_document and unreadable)
        twin = watch.moved.with_digest(file.digest) if not progress.accepted else None
        part = await self._earlier_part(watch, file)
        facts = MovedFile(
            file.name,
            file.digest,
            file.version.size,
            context.now_ms(),
            is_completed,
            through=progress.through if has_run else 0,
            has_failed_runs=has_failed_runs,
            has_grown=bool((part and self._skips(part)) or (twin and twin.has_grown)),
            columns=watch.columns.get(file.digest, []),
        )
        into = self._after["completed" if is_completed else "failed"]
        result = await watch.archiver.move(file, into, facts)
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
        watch.repeats.on_moved(file)
        watch.just_moved.append(file)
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


def _is_in_turn(watch: _Watch, file: StableFile) -> bool:
    """Return False for a file that restores content in progress, which no later file may pass."""
    waiting = watch.repeats.waiting.get(file.name) if watch.repeats.waiting else None
    return not (waiting and waiting.version == file.version and waiting.digest in watch.in_progress)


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
