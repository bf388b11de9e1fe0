"""The `file.read` operation."""

import asyncio
import os
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Iterator,
)
from functools import partial
from pathlib import Path
from typing import BinaryIO, Final

from molecule.component.contract import CallContext, Reply, Request
from molecule.component.registry import operation
from molecule.component.spec import Example, Spec
from molecule.connector_base.file.connector import (
    as_step_error,
)
from molecule.connector_base.file.read import (
    FIELDS,
    PART_BYTES,
    BaseRead,
    changed_error,
    store_parts,
    stored_reply,
)
from molecule.connectors.file.connector import File, open_regular_file
from molecule.model.document import DocumentRef
from molecule.support.call_timeouts import time_limit

_CHUNK_BYTES: Final = 256 * 1024


@operation(
    "file.read",
    Spec(
        title="Read a file",
        main_fields=("format", "charset"),
        search_terms=("csv", "excel", "xlsx", "json", "xml", "parquet", "avro", "import"),
        summary="Read a file and output its records.",
        fields=FIELDS,
        effect=None,
        connection=True,
        reads_outside=True,
        errors=(
            "permanent: file not found, or access denied. data: invalid record, reported "
            "with its line; `on_error: dead_letter`, `fail_document` and `drop` apply to that "
            "record alone. limit: content larger than `file_bytes_max` (8 GB with "
            "`large`). transient.definite: disk error, or the file changed during "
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
class FileRead(BaseRead, standard=True):
    """Reads a file on the node's file system."""

    async def perform(self, client: File, request: Request, call: CallContext) -> Reply:
        """Return all records of the file; never return a partial result."""
        name = request.body["path"]
        call.before_send()
        try:
            async with time_limit(call):
                if self.is_large and call.keep is not None:
                    return await _store_file(client.resolve(name), name, call.keep)
                return await asyncio.to_thread(self._read, client, name, call)
        except OSError as error:  # Includes timeouts.
            raise as_step_error(error, name) from None

    def _read(self, client: File, name: str, call: CallContext) -> Reply:
        with open_regular_file(client.resolve(name), name) as file:
            before = os.fstat(file.fileno())
            chunks = partial(self._chunks, file, name, self.bytes_max(client, call))
            try:
                return self.reply(chunks(), name, client, call, before.st_size, reopen=chunks)
            finally:
                # A change also explains an invalid record, such as a row that is half written.
                if self.builder_of(call) and _has_changed(file, before):
                    raise changed_error(name)

    def _chunks(self, file: BinaryIO, name: str, bytes_max: float) -> Iterator[bytes]:
        size_bytes = 0
        while True:
            file.seek(size_bytes)  # Several of these iterators may read the file in turns.
            if not (chunk := file.read(_CHUNK_BYTES)):
                return
            size_bytes += len(chunk)
            self.check_size(size_bytes, name, bytes_max)
            yield chunk


def _has_changed(file: BinaryIO, before: os.stat_result) -> bool:
    after = os.fstat(file.fileno())
    return (before.st_size, before.st_mtime_ns) != (after.st_size, after.st_mtime_ns)


async def _store_file(
    path: Path, name: str, keep: Callable[[bytes], Awaitable[DocumentRef]]
) -> Reply:
    with await asyncio.to_thread(open_regular_file, path, name) as file:
        before = os.fstat(file.fileno())
        stored_file = await store_parts(_read_parts(file), name, keep)
        return stored_reply(stored_file, name, is_unchanged=not _has_changed(file, before))


async def _read_parts(file: BinaryIO) -> AsyncIterator[bytes]:
    while content := await asyncio.to_thread(file.read, PART_BYTES):
        yield content
