"""The `file.read` operation, and the logic that it shares with FTP and SFTP."""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, BinaryIO, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.formats.layouts import read_layout
from molecule.component.formats.reading import read_all
from molecule.component.formats.records import (
    CHARSETS,
    COMPRESSIONS,
    FORMATS,
    SINGLE_RECORD_FORMATS,
    BadRecord,
    ReadOptions,
    UnreadableInput,
)
from molecule.component.formats.zip_archives import MEMBERS, members_pattern
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.connectors.file.connector import (
    File,
    SizeLimits,
    as_step_error,
    check_name,
    open_regular_file,
)
from molecule.expression.expression import data_error
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_CHUNK_BYTES: Final = 256 * 1024
PART_BYTES: Final = 8 * 1024 * 1024
_PARTS_MAX: Final = 1_024
"""The maximum number of chunks in a file that is stored in the cluster. The limit exists because
every checkpoint lists all of them.
"""

FIELDS: Final[Mapping[str, Field]] = {
    "path": Field.template("Path of the file, relative to the connection root."),
    "format": Field.choice("Format of the file.", FORMATS, default="json"),
    "charset": Field.choice(
        "Character encoding of the file. Ignored for JSON.", CHARSETS, default="utf-8"
    ),
    "compression": Field.choice("Compression of the file.", COMPRESSIONS, default="none"),
    "members": MEMBERS,
    "layout": Field.layout(),
    "large": Field.boolean(
        "Store the file in the cluster instead of memory, so that a `split` step "
        "directly before a `foreach` can stream its records. Requires `format: bytes`."
    ),
}


class BaseRead:
    """Base class of the local and remote read operations.

    The JSON, text and bytes formats output one document. The others output one per record.
    """

    effect = Effect.PURE
    default_output = "replace"

    def __init__(self, config: Config) -> None:
        self._path = config.template("path")
        self._format = config.text("format")
        self._charset = config.text("charset")
        self._compression = config.text("compression")
        self._members = members_pattern(config)
        self._layout = read_layout(self._format, config.anything("layout"))
        self.is_large = config.boolean("large")
        if self.is_large and (self._format, self._compression) != ("bytes", "none"):
            raise InvalidConfig(
                "large: requires `format: bytes` and no compression; declare both on the "
                "split step instead"
            )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request from the file's path."""
        name = self._path.text(document, context.names)
        check_name(name)
        return Request(f"read {name}", {"path": name})

    def reply(self, chunks: Iterable[bytes], name: str, client: SizeLimits) -> Reply:
        """Parse `chunks` and return all records as a reply.

        Raises `StepError` if any record is invalid. An `OSError` from `chunks` propagates.
        """
        bytes_max = (
            client.file_bytes_max
            if self._format in SINGLE_RECORD_FORMATS
            else client.record_bytes_max
        )
        declared = ReadOptions(
            self._format,
            self._charset,
            self._compression,
            record_bytes_max=bytes_max,
            layout=self._layout,
            members=self._members,
        )
        try:
            values = tuple(_record_value(record, name) for record in read_all(chunks, declared))
        except UnreadableInput as error:
            raise data_error(f"{name}: {error}", field="path") from None
        warnings = "".join(f"; warning: {warning}" for warning in declared.report.warnings)
        return Reply(values, f"{name}: {len(values)} records{warnings}")


@operation(
    "file.read",
    Spec(
        summary="Read a file and output its records.",
        fields=FIELDS,
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "permanent: file not found, or access denied. data: invalid record, reported "
            "with its line. limit: content larger than `file_bytes_max` (8 GB with "
            "`large`). transient.definite: disk error, or a large file changed during "
            "the read."
        ),
        across_failover="The file is read again, and it may have changed.",
        example=Example(
            config="{type: file.read, connection: inbox, path: 'orders/${number}.json'}",
            given=({"number": 7},),
            gives=(("read orders/7.json", {"path": "orders/7.json"}),),
        ),
    ),
)
class FileRead(BaseRead):
    """Reads a file on the node's file system."""

    async def perform(self, client: File, request: Request, call: CallContext) -> Reply:
        """Return all records of the file; never return a partial result."""
        name = request.body["path"]
        call.before_send()
        try:
            async with asyncio.timeout(call.timeout_s):
                if self.is_large and call.keep is not None:
                    return await _store_file(client.resolve(name), name, call.keep)
                return await asyncio.to_thread(self._read, client, name)
        except OSError as error:  # Includes timeouts.
            raise as_step_error(error, name) from None

    def _read(self, client: File, name: str) -> Reply:
        chunks = _read_chunks(client.resolve(name), name, client.file_bytes_max)
        return self.reply(chunks, name, client)


async def store_parts(
    parts: AsyncIterator[bytes], name: str, keep: Callable[[bytes], Awaitable[DocumentRef]]
) -> Stored:
    """Store a large file in the cluster chunk by chunk, and return references to the chunks."""
    references: list[DocumentRef] = []
    async for content in parts:
        if len(references) >= _PARTS_MAX:
            raise StepError(
                f"{name}: larger than {_PARTS_MAX * PART_BYTES} bytes",
                error_class=ErrorClass.LIMIT,
                error_code="parts_max",
            )
        references.append(await keep(content))
    return Stored(name, references)


def stored_reply(stored_file: Stored, name: str, *, is_unchanged: bool) -> Reply:
    """Return the reply for a large file that was copied into the cluster's document store.

    Raises `StepError` if the file changed while it was being read.
    """
    if not is_unchanged:
        message = f"{name}: the file changed while it was being read"
        raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="changed")
    return Reply((stored_file,), f"{name}: {stored_file.size_bytes} bytes")


def check_size(size_bytes: int, name: str, bytes_max: int) -> None:
    """Raise `StepError` if a file is too large to read into memory."""
    if size_bytes > bytes_max:
        raise StepError(
            f"{name}: larger than {bytes_max} bytes (file_bytes_max); raise it or split the file",
            error_class=ErrorClass.LIMIT,
            error_code="file_bytes_max",
        )


async def _store_file(
    path: Path, name: str, keep: Callable[[bytes], Awaitable[DocumentRef]]
) -> Reply:
    with await asyncio.to_thread(open_regular_file, path, name) as file:
        before = os.fstat(file.fileno())
        stored_file = await store_parts(_read_parts(file), name, keep)
        after = os.fstat(file.fileno())
    is_unchanged = (before.st_size, before.st_mtime_ns) == (after.st_size, after.st_mtime_ns)
    return stored_reply(stored_file, name, is_unchanged=is_unchanged)


async def _read_parts(file: BinaryIO) -> AsyncIterator[bytes]:
    while content := await asyncio.to_thread(file.read, PART_BYTES):
        yield content


def _record_value(record: Any, name: str) -> Any:
    if isinstance(record, BadRecord):
        raise data_error(f"{name}:{record.place}: {record.reason}", field="path")
    return record.value


def _read_chunks(path: Path, name: str, bytes_max: int) -> Iterator[bytes]:
    size_bytes = 0
    with open_regular_file(path, name) as file:
        while chunk := file.read(_CHUNK_BYTES):
            size_bytes += len(chunk)
            check_size(size_bytes, name, bytes_max)
            yield chunk
