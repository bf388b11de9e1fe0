"""Read the records of stored documents in batches, in a thread, for one attempt.

Readers stay open, so continuing is cheap. Otherwise a reader is opened at the requested cursor.

Invariant: memory holds only one chunk of a stored document and the requested records.
"""

import asyncio
import hashlib
from collections import OrderedDict
from collections.abc import Callable, Coroutine, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from typing import Any, Final

import structlog

from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.checkpoints import positions
from molecule.engine.protocol import failures
from molecule.engine.protocol.failures import Failure
from molecule.expression.expression import data_error
from molecule.formats.streaming_split import Cursor, PartReader, Parts
from molecule.model.document import Document, DocumentRef, Stored
from molecule.model.errors import MoleculeError, StepError
from molecule.model.naming.ids import Digest, DocumentId
from molecule.wire.v1 import commands_pb2 as c

_log = structlog.get_logger()

_OPEN_MAX: Final = 4
_CHUNK_BYTES: Final = 256 * 1024

Fetch = Callable[[c.DocumentRef], Coroutine[Any, Any, bytes]]


class RecordReader:
    """Reads records for one attempt, on one thread because some formats use thread-local state."""

    def __init__(self, fetch: Fetch) -> None:
        self._fetch = fetch
        self._thread: ThreadPoolExecutor | None = None
        self._pending_fetch: Future[bytes] | None = None
        """The fetch of the chunk that the thread is waiting for."""
        self._is_closed = False
        self._open: OrderedDict[tuple[str, DocumentId, Cursor], PartReader] = OrderedDict()

    def close(self) -> None:
        """Stop reading, and release the thread if it is waiting for the event loop."""
        self._is_closed = True
        if self._pending_fetch is not None:
            self._pending_fetch.cancel()
        if self._thread is not None:
            self._thread.shutdown(wait=False, cancel_futures=True)

    async def read(
        self, step: StepNode, document: Document, cursor: Cursor, *, size: int = 1, until: int = 0
    ) -> Parts | Failure:
        """Read the next batch of a stored document's records, starting at `cursor`.

        `size` and `until` are passed to `PartReader.take`. A `StepError` is returned as a
        `Failure`.
        """
        if self._thread is None:
            self._thread = ThreadPoolExecutor(1, thread_name_prefix="parts")
        loop = asyncio.get_running_loop()

        def take() -> Parts:
            place = (step.path, document.id, cursor)
            reader = self._open.pop(place, None)
            if reader is None:
                chunks = partial(self._chunks, document.value, loop)
                reader = PartReader(document, step.component.declared(), chunks, cursor)
            batch = reader.take(size=size, until=until)
            for warning in reader.report.take_warnings():
                source = reader.name
                _log.warning("input_may_be_misread", step=step.path, source=source, reason=warning)
            if cursor.readers is None:
                self._open[step.path, document.id, batch.cursor] = reader
            while len(self._open) > _OPEN_MAX:
                self._open.popitem(last=False)
            return batch

        try:
            return await loop.run_in_executor(self._thread, take)
        except StepError as error:
            return failures.from_error(error).at(step.path)

    async def reread(
        self, process: RunnableProcess, position: bytes, blobs: Mapping[Digest, bytes]
    ) -> dict[int, tuple[Document, ...]]:
        """Read again the records that were in progress at a checkpoint, to resume from it."""
        steps = {step.path: step for step in process.definition.all_steps()}
        parts = {}
        for item in positions.records_to_reread(position, blobs) if position else ():
            step, until = steps[item.step], item.until
            batch = await self.read(step, item.document, item.cursor, until=until)
            if isinstance(batch, Failure):
                raise MoleculeError(
                    f"cannot reread the records of the last checkpoint: {batch.message}"
                )
            parts[item.number] = batch.documents
        return parts

    def _chunks(
        self, stored: object, loop: asyncio.AbstractEventLoop, offset: int
    ) -> Iterator[bytes]:
        """Yield the document's bytes from `offset`; this runs in the reader thread."""
        if isinstance(stored, bytes):  # A small file among large ones.
            yield stored[offset:]
            return
        if not isinstance(stored, Stored):
            message = (
                "format: a list with stored files can only be split if all documents are bytes"
            )
            raise data_error(message, field="format")
        begins = 0
        for part in stored.parts:
            ends = begins + part.size_bytes
            if offset < ends:
                content = self._content(part, loop)
                for start in range(max(0, offset - begins), part.size_bytes, _CHUNK_BYTES):
                    yield content[start : start + _CHUNK_BYTES]
            begins = ends

    def _content(self, part: DocumentRef, loop: asyncio.AbstractEventLoop) -> bytes:
        wanted = c.DocumentRef(digest=part.digest, size_bytes=part.size_bytes)
        self._pending_fetch = asyncio.run_coroutine_threadsafe(self._fetch(wanted), loop)
        if self._is_closed:
            self._pending_fetch.cancel()
        content = self._pending_fetch.result()
        if hashlib.sha256(content).hexdigest() != part.digest:
            raise MoleculeError(
                f"the document {part.digest} is corrupt: its content does not match its digest"
            )
        return content
