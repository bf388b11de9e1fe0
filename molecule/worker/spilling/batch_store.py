"""Keep the batches of one attempt, and upload those that a checkpoint or a result refers to.

Batches that only exist between two checkpoints never reach the cluster.

Invariant: a command is sent only after a majority of voters has every batch that it refers to.
"""

import asyncio
import hashlib
import weakref
from collections.abc import Callable, Coroutine, Iterable
from concurrent.futures import Future
from typing import Any, Final

from molecule.data.rows import row_batches as row_codec
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import data_error
from molecule.model.document import Batch, Document, DocumentRef
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import Digest
from molecule.model.settings.batch_size import DEFAULT_BATCH_SIZE, BatchSize
from molecule.wire.v1 import commands_pb2 as c
from molecule.worker.node_client.chunk_upload import DocumentStore
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.spilling.spill import Spill, SpilledBytes

_UPLOADS_AT_ONCE: Final = 4


class BatchStore:
    """The batches of one attempt. All methods but `upload` and `close` block, so use a thread."""

    def __init__(
        self,
        documents: DocumentStore,
        spill: Spill,
        size: BatchSize = DEFAULT_BATCH_SIZE,
    ) -> None:
        self._documents = documents
        self.spill = spill
        self.size = size
        self._bind_loop()
        self._local: weakref.WeakValueDictionary[Digest, SpilledBytes] = (
            weakref.WeakValueDictionary()
        )
        self._waiting: set[Future[Any]] = set()
        self._is_closed = False
        self._last: tuple[Document, Rows] | None = None
        """The batch that is needed next, because it was loaded in part or ahead."""

    def _bind_loop(self) -> None:
        self._loop = asyncio.get_running_loop()

    def close(self) -> None:
        """Stop the threads that are still working for this attempt."""
        self._is_closed, self._last = True, None
        for future in list(self._waiting):
            future.cancel()

    def store(self, rows: Rows) -> Batch:
        """Keep the rows and return their batch. Raises `StepError`."""
        self._check_open()
        try:
            content = row_codec.encode(rows)
        except TypeError as error:
            raise data_error(f"a value cannot be stored: {error}") from None
        digest = Digest(hashlib.sha256(content).hexdigest())
        local = self._local.get(digest)
        if local is None:
            local = self._local[digest] = self.spill.put(content)
        return Batch(
            DocumentRef(digest, len(content)),
            rows.count,
            rows.size_bytes // rows.count,
            parent=rows.parent,
            first=rows.first,
            local=local,
        )

    def document(self, rows: Rows) -> Document:
        """Keep the rows and return the document that stands for them."""
        batch = self.store(rows)
        return Document(batch.id, batch, rows.media_type, rows.properties)

    def load(self, document: Document) -> Rows:
        """Return the rows of a batch, which is fetched if an earlier owner stored it."""
        key, rows = self._decode(document)
        batch: Batch = document.value
        if batch.start + batch.count < rows.count:
            self._last = key, rows
        elif (last := self._last) and last[1] is rows:
            self._last = None
        return row_codec.selected(rows, batch)

    def load_ahead(self, document: Document) -> None:
        """Decompress a batch for the next `load`."""
        _, rows = self._last = self._decode(document)
        for role, _, column in rows.stored_columns():
            _ = column.values if role == "ids" else column.array

    def _decode(self, document: Document) -> tuple[Document, Rows]:
        self._check_open()
        batch: Batch = document.value
        key, last = batch.changed(start=0, count=0, local=None).held_by(document), self._last
        if last and last[0] == key:
            return last
        return key, row_codec.decode(self._read(batch), document)

    def wait_for[Result](self, work: Callable[[], Coroutine[Any, Any, Result]]) -> Result:
        """Run a coroutine on the event loop and wait for its result."""
        self._check_open()
        future = asyncio.run_coroutine_threadsafe(work(), self._loop)
        self._waiting.add(future)
        try:
            if self._is_closed:
                future.cancel()
            return future.result()
        finally:
            self._waiting.discard(future)

    def pending(self, references: Iterable[DocumentRef]) -> list[SpilledBytes]:
        """Return those of the referenced batches that only this worker has."""
        copies = (self._local.get(part.digest) for part in references) if self._local else ()
        return [copy for copy in copies if copy is not None and not copy.is_uploaded]

    async def upload(self, copies: Iterable[SpilledBytes]) -> None:
        """Store batches in the cluster."""
        remaining = iter(copies)

        async def put_remaining() -> None:
            for copy in remaining:
                await self._documents.put(await asyncio.to_thread(copy.read))
                copy.is_uploaded = True

        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(_UPLOADS_AT_ONCE):
                    group.create_task(put_remaining())
        except BaseExceptionGroup as failed:
            raise (failed.subgroup(Fenced) or failed).exceptions[0] from None

    def _read(self, batch: Batch) -> bytes:
        local = batch.local
        return local.read() if isinstance(local, SpilledBytes) else self.fetch(batch.parts[0])

    def fetch(self, part: DocumentRef) -> bytes:
        """Return content that is stored in the cluster."""
        wanted = c.DocumentRef(digest=part.digest, size_bytes=part.size_bytes)
        content = self.wait_for(lambda: self._documents.fetch(wanted))
        if hashlib.sha256(content).hexdigest() != part.digest:
            raise MoleculeError(
                f"the document {part.digest} is corrupt: its content does not match its digest"
            )
        return content

    def _check_open(self) -> None:
        if self._is_closed:
            raise MoleculeError("the attempt has ended")
