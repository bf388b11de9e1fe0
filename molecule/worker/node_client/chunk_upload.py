"""Upload the chunks of a large document, and keep them alive until a checkpoint refers to them.

Voters delete unreferenced documents after an hour, and a large file may take longer to upload.

Invariant: when a call finishes, all its chunks are retained for at least half of that period.
"""

import time
from collections import deque
from collections.abc import Callable
from typing import Protocol

from molecule.model.document import DocumentRef
from molecule.model.naming.ids import Digest
from molecule.wire.v1 import commands_pb2 as c


class DocumentStore(Protocol):
    """The document storage methods that the uploader needs."""

    async def put(self, content: bytes) -> c.DocumentRef:
        """Store bytes temporarily on a majority of voters."""
        ...

    async def fetch(self, reference: c.DocumentRef) -> bytes:
        """Return the stored bytes."""
        ...


class ChunkUploader:
    """Uploads the chunks of one connector call."""

    def __init__(
        self, store: DocumentStore, *, pin_ms: int, now_s: Callable[[], float] = time.monotonic
    ) -> None:
        """Create an uploader; `pin_ms` is how long voters retain unreferenced documents."""
        self._store = store
        self._refresh_after_s = pin_ms / 2_000
        self._now_s = now_s
        self._uploaded: deque[tuple[float, c.DocumentRef]] = deque()

    async def upload(self, content: bytes) -> DocumentRef:
        """Store one chunk, and return once a majority of voters has it."""
        reference = await self._put(content)
        # Refresh old chunks. The extra cost is small, because chunks only get old if the upload is
        # slow.
        while self._now_s() - self._uploaded[0][0] > self._refresh_after_s:
            _, old = self._uploaded.popleft()
            await self._put(await self._store.fetch(old))
        return DocumentRef(Digest(reference.digest), reference.size_bytes)

    async def _put(self, content: bytes) -> c.DocumentRef:
        put_s = self._now_s()
        reference = await self._store.put(content)
        self._uploaded.append((put_s, reference))
        return reference
