"""The stores of this node that an erasure reads."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import Digest
from molecule.node.access.records.record_store import RecordStore
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.erasure.content import plain_text
from molecule.node.erasure.content.removal import Fetch
from molecule.node.erasure.subject import Subject
from molecule.storage.documents.store import DocumentStore
from molecule.storage.row_types import DeadLetterRow
from molecule.storage.state_store import StateStore

_THREADS: Final = ThreadPoolExecutor(1, thread_name_prefix="erasure")
"""Not the default pool, because the work waits for reads that need a thread of that pool."""
_FETCH_S: Final = 120.0
"""Frees a thread whose event loop has stopped."""


@dataclass(frozen=True, slots=True)
class Sources:
    """The data of this node that a search reads."""

    state: Callable[[], ClusterState]
    store: StateStore
    payloads: PayloadStore
    until_flushed: Callable[[], Awaitable[None]]
    records: RecordStore
    documents: DocumentStore

    def dead_letters(self) -> DeadLetterReader:
        """Return a new reader of dead letters."""
        return DeadLetterReader(self.state, self.store, self.payloads)

    async def letter_content(self, row: DeadLetterRow) -> str:
        """Return the encoded document of a dead letter, or an empty string if it has none."""
        if row.inline is None and not row.digest:
            return ""
        return (await self.payloads.read_row(row)).decode(errors="replace")

    async def in_thread[T](self, work: Callable[[Fetch], T]) -> T:
        """Run blocking work that reads stored documents."""
        loop = asyncio.get_running_loop()

        def fetch(digest: Digest) -> bytes:
            return asyncio.run_coroutine_threadsafe(self.payloads.get(digest), loop).result(
                _FETCH_S
            )

        return await loop.run_in_executor(_THREADS, work, fetch)

    async def mention(self, subject: Subject, digests: Iterable[str]) -> bool:
        """Return whether any of these stored documents contains the value of the subject's key."""
        names = list(map(Digest, dict.fromkeys(digests)))

        def search(fetch: Fetch) -> bool:
            return any(subject.is_mentioned(*plain_text.texts(fetch(name))) for name in names)

        return bool(names) and await self.in_thread(search)
