"""The base class of the operations that read a file on a node, a file server or a bucket."""

import asyncio
import contextlib
import math
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Iterable,
    Iterator,
    Mapping,
)
from dataclasses import replace
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import READS_MANY
from molecule.component.failed_records import FailedRecordList
from molecule.component.spec import Field
from molecule.connector_base.file.connector import (
    FILE_BYTES_DEFAULT,
    SizeLimits,
    check_name,
)
from molecule.connector_base.file.path_style import PathStyle
from molecule.data.lists.list_builder import ListBuilder
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.expression.places import within
from molecule.formats.compression.zip_archives import MEMBERS, members_pattern
from molecule.formats.layouts import read_layout
from molecule.formats.reading import failed_record, read_all, record_facts
from molecule.formats.records import (
    CHARSETS,
    COMPRESSIONS,
    JSON_ITEMS_FIX,
    READ_FORMATS,
    READ_ONLY_FORMATS,
    SINGLE_RECORD_FORMATS,
    BadRecord,
    ReadOptions,
    ReadResult,
    Record,
    RecordBlock,
    UnreadableInput,
)
from molecule.formats.reported_rows import ROW_FORMATS, FileRows, KeepsFileRows, LocatedReply
from molecule.formats.schema_field import SCHEMA, record_schema, schema_of
from molecule.formats.streaming.long_files import read_guarded, read_long
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.types.field_types import nest, shared_type, unnest
from molecule.support.call_timeouts import time_limit
from molecule.support.concurrency.abandoned_tasks import discard
from molecule.support.concurrency.pipelining import packing, pipelined
from molecule.support.scratch_files import spooled

PART_BYTES: Final = 8 * 1024 * 1024
DOWNLOAD_BYTES_MAX: Final = 2 * PART_BYTES
"""A larger remote file is parsed while it arrives, if its records are held in batches."""
_PARTS_MAX: Final = 1_024
"""The maximum number of chunks in a file that is stored in the cluster. The limit exists because
every checkpoint lists all of them.
"""

FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template("Path of the file, relative to the connection root."),
    "format": Field.choice("Format of the file.", READ_FORMATS, default="json").added_in(
        "0.9.0", values=READ_ONLY_FORMATS
    ),
    "charset": Field.choice(
        "Character encoding of the file. Ignored for JSON.", CHARSETS, default="utf-8"
    ).added_in("0.9.0", values=["cp932"]),
    "compression": Field.choice("Compression of the file.", COMPRESSIONS, default="none"),
    "members": MEMBERS,
    "layout": Field.layout(),
    "schema": SCHEMA,
    "on_error_scope": Field.choice(
        "Whether `dead_letter`, `fail_document` or `drop` in `on_error` applies to an invalid "
        "`record` alone, or to its whole `file`.",
        ("record", "file"),
        default="record",
    ),
    "large": Field.boolean(
        "Store the file in the cluster instead of memory, so that a `split` step "
        "can stream its records. Requires `format: bytes`."
    ),
}


class BaseRead(CoreCapabilities):
    """Base class of the local and remote read operations.

    The JSON, text and bytes formats output one document. The others output one per record.
    """

    data_flow = READS_MANY
    handles_files = True
    effect = Effect.PURE
    default_output = "replace"
    paths = PathStyle()
    _locates_rows = _outputs_unread = False

    def __init__(self, config: Config) -> None:
        self._path = within(config.template("path"), self.paths.place)
        self._format = config.text("format")
        self._charset = config.text("charset")
        self._compression = config.text("compression")
        self._members = members_pattern(config)
        self._schema = schema_of(config)
        self._layout = read_layout(self._format, config.anything("layout"), self._schema)
        self.row_options = ReadOptions(self._format, layout=self._layout, schema=self._schema)
        self.fails_alone = self._schema is not None
        if self._schema is not None:
            self.record_schema = record_schema(self._schema, self._layout)
            self.output_shape = self.record_schema.shape
        self._is_whole = self._format in SINGLE_RECORD_FORMATS and self._layout is None
        self.reads_batches = not self._is_whole or self._schema is not None
        self._rejects_records = self.reads_batches and config.text("on_error_scope") == "record"
        self.is_large = config.boolean("large")
        if self.is_large and (self._format, self._compression) != ("bytes", "none"):
            raise InvalidConfig(
                "large: requires `format: bytes` and no compression; declare both on the "
                "split step instead"
            )

    def report_rows(self, *, with_unread: bool) -> None:
        """Reply with the line of each row, and optionally with the rows that are invalid."""
        self._locates_rows, self._outputs_unread = self._format in ROW_FORMATS, with_unread

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the file's path."""
        name = self.paths.normalize(self._path.text(document, context.names))
        check_name(name)
        return Request(f"read {name}", {"path": name})

    def builder_of(self, call: CallContext) -> ListBuilder | None:
        """Return the builder that receives the records, or None if they are kept in memory."""
        return call.list_builder if self.reads_batches else None

    def bytes_max(self, client: SizeLimits, call: CallContext) -> float:
        """Return the size limit of a file. The default limit protects only memory."""
        is_unlimited = self.builder_of(call) and client.file_bytes_max == FILE_BYTES_DEFAULT
        return math.inf if is_unlimited else client.file_bytes_max

    def check_size(self, size_bytes: int, name: str, bytes_max: float) -> None:
        """Raise `StepError` if a file is too large."""
        if size_bytes > bytes_max:
            is_one_json = self._format == "json" and self._layout is None
            fix = "raise it or split the file" + (f"; {JSON_ITEMS_FIX}" if is_one_json else "")
            raise StepError(
                f"{name}: larger than {bytes_max} bytes (file_bytes_max); {fix}",
                error_class=ErrorClass.LIMIT,
                error_code="file_bytes_max",
            )

    def reply(
        self,
        chunks: Iterable[bytes],
        name: str,
        client: SizeLimits,
        call: CallContext,
        size_bytes: int,
        *,
        reopen: Callable[[], Iterator[bytes]] | None = None,
    ) -> Reply:
        """Parse `chunks`, which are expected to have `size_bytes`, and return all records.

        Raises `StepError` for an invalid record, unless the call rejects records one by one. An
        `OSError` from `chunks` propagates.
        """
        declared = ReadOptions(
            self._format,
            self._charset,
            self._compression,
            client.file_bytes_max if self._is_whole else client.record_bytes_max,
            limit_setting="file_bytes_max" if self._is_whole else "record_bytes_max",
            layout=self._layout,
            members=self._members,
            schema=self._schema,
            spool=spooled if self.builder_of(call) else None,
            reopen=reopen,
        )
        failed = FailedRecordList() if call.rejects_records and self._rejects_records else None
        rows = FileRows()

        def valid_of(records: Iterable[ReadResult]) -> Iterator[Record]:
            if self._locates_rows:
                records = rows.note(records, name, declared, takes_unread=self._outputs_unread)
            return _valid(records, name, declared, failed)

        try:
            if builder := self.builder_of(call):
                if isinstance(builder, KeepsFileRows):
                    builder.file_rows = rows
                declared = replace(declared, on_progress=builder.report_progress)
                read = read_guarded if self._locates_rows else read_long
                records = read(_with_progress(chunks, size_bytes, builder), declared)
                values = _build_list(valid_of(records), builder)
                count, types = builder.count, builder.types
            else:
                valid = list(valid_of(read_all(chunks, declared)))
                values, count = tuple(record.value for record in valid), len(valid)
                types = unnest(shared_type([nest(record.types) for record in valid], values))
        except UnreadableInput as error:
            raise data_error(f"{name}: {error}", field="path") from None
        warnings = "".join(f"; warning: {warning}" for warning in declared.report.warnings)
        invalid = f", {len(failed or rows.unread)} invalid" if failed or rows.unread else ""
        detail = f"{name}: {count} records{invalid}{warnings}"
        if self._locates_rows:
            return LocatedReply(values, detail, types=types, failed_records=failed or (), rows=rows)
        return Reply(values, detail, types=types, failed_records=failed or ())

    async def streamed_reply(
        self,
        chunks: AsyncGenerator[bytes],
        name: str,
        client: SizeLimits,
        call: CallContext,
        size_bytes: int,
    ) -> Reply:
        """Parse a download while it arrives. Raises `TimeoutError` if the call's time is up."""
        async with time_limit(call), _blocking_chunks(chunks) as source:
            return await asyncio.to_thread(self.reply, source, name, client, call, size_bytes)


async def group_into_parts(chunks: AsyncIterator[bytes], part_bytes: int) -> AsyncIterator[bytes]:
    """Regroup `chunks` into parts of `part_bytes`, each to be stored as one document."""
    buffer = bytearray()
    async for chunk in chunks:
        buffer += chunk
        while len(buffer) >= part_bytes:
            yield bytes(buffer[:part_bytes])
            del buffer[:part_bytes]
    if buffer:
        yield bytes(buffer)


async def store_parts(
    parts: AsyncIterator[bytes], name: str, keep: Callable[[bytes], Awaitable[DocumentRef]]
) -> Stored:
    """Store a large file in the cluster chunk by chunk, and return references to the chunks."""
    storing: list[asyncio.Future[DocumentRef]] = []
    try:
        async for content in parts:
            if len(storing) >= _PARTS_MAX:
                raise StepError(
                    f"{name}: larger than {_PARTS_MAX * PART_BYTES} bytes",
                    error_class=ErrorClass.LIMIT,
                    error_code="parts_max",
                )
            if storing:
                await storing[-1]
            # The next part arrives while this one is being stored.
            storing.append(asyncio.ensure_future(keep(content)))
        return Stored(name, [await reference for reference in storing])
    finally:
        if storing:
            discard(storing[-1])


def stored_reply(stored_file: Stored, name: str, *, is_unchanged: bool) -> Reply:
    """Return the reply for a large file that was copied into the cluster's document store.

    Raises `StepError` if the file changed while it was being read.
    """
    if not is_unchanged:
        raise changed_error(name)
    return Reply((stored_file,), f"{name}: {stored_file.size_bytes} bytes")


def without_time_limit(call: CallContext) -> CallContext:
    """Return the call with which to borrow a connection for `streamed_reply`, which is timed."""
    return replace(call, timeout_s=math.inf, deadline=math.inf, rolling_timeouts=None)


def changed_error(name: str) -> StepError:
    """Return the error for a file that changed while it was being read."""
    message = f"{name}: the file changed while it was being read"
    return StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="changed")


def _valid(
    records: Iterable[ReadResult], name: str, options: ReadOptions, failed: FailedRecordList | None
) -> Iterator[Record]:
    """Yield the valid records. Add the others to `failed`, or raise if that is None."""
    position = 0
    for record in records:
        if isinstance(record, BadRecord):
            bad = failed_record(record, position, name, options)
            if failed is None:
                raise data_error(bad.message, field="path", **record_facts(record, name))
            failed.append(bad)
        else:
            yield record
        position += len(record.value) if isinstance(record, RecordBlock) else 1


def _build_list(records: Iterable[Record], builder: ListBuilder) -> tuple[Any, ...]:
    rows_min = builder.size.rows_min
    for record in pipelined(records, lambda record: packing(record.value, rows_min)):
        if not isinstance(record, RecordBlock):
            builder.add(record.value, record.size_bytes, record.types)
        elif (rows := record.value).columns or len(rows) >= rows_min:
            builder.add_rows(Rows(len(rows), rows.columns, rows.whole), rows.size_bytes)
        else:
            for value in rows.values():
                builder.add(value, record.size_bytes // rows.count, rows.types)
    return builder.finish()


def _with_progress(
    chunks: Iterable[bytes], size_bytes: int, builder: ListBuilder
) -> Iterator[bytes]:
    read_bytes = 0
    for chunk in chunks:
        read_bytes += len(chunk)
        builder.share = read_bytes / max(size_bytes, read_bytes, 1)
        yield chunk


@contextlib.asynccontextmanager
async def _blocking_chunks(chunks: AsyncGenerator[bytes]) -> AsyncIterator[Iterator[bytes]]:
    """Provide a blocking iterator for a parser in a thread. It raises once the context ends."""
    loop = asyncio.get_running_loop()
    reading: asyncio.Task[object] | None = None
    is_open = True

    async def next_chunk() -> bytes | None:
        nonlocal reading
        if not is_open:
            raise asyncio.CancelledError
        reading = asyncio.current_task()
        return await anext(chunks, None)

    try:
        yield iter(lambda: asyncio.run_coroutine_threadsafe(next_chunk(), loop).result(), None)
    finally:
        is_open = False
        if reading is not None and reading.cancel():
            await asyncio.wait([reading])
        await chunks.aclose()
