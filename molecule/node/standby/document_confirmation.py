"""Wait until a majority of the standby's replicas has the documents that the log refers to."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Sequence
from itertools import islice, takewhile
from typing import Final

from molecule.cluster.rules.executions.data_loss_window import may_be_lost
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import Digest

_POLL_S: Final = 0.05
_DIGESTS_PER_CALL: Final = 1_000


class DocumentConfirmation:
    """Tracks the referenced documents that the standby has not confirmed yet."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        standby: Callable[[], Sequence[str]],
        has_all: Callable[[str, Sequence[str]], Awaitable[bool]],
    ) -> None:
        self._state, self._standby, self._has_all = state, standby, has_all
        self._scanned_index = -1
        self._unconfirmed: dict[Digest, int] = {}
        self._lock = asyncio.Lock()

    async def until_stored(self, index: int) -> None:
        """Wait, without a time limit, for the documents that were referenced up to `index`."""
        async with self._lock:
            self._scan()
            while batch := self._next_batch(index):
                await self._until_on_majority(batch)
                for digest in batch:
                    del self._unconfirmed[digest]

    def _scan(self) -> None:
        state = self._state()
        documents, scanned = state.documents, self._scanned_index
        self._unconfirmed = {d: at for d, at in self._unconfirmed.items() if d in documents}
        # The state machine appends new references, so the older ones need not be read.
        for digest in takewhile(lambda d: documents[d].since_index > scanned, reversed(documents)):
            if not may_be_lost(state, digest):
                self._unconfirmed[digest] = documents[digest].since_index
        self._scanned_index = state.index

    def _next_batch(self, index: int) -> list[Digest]:
        due = (digest for digest, since in self._unconfirmed.items() if since <= index)
        return list(islice(due, _DIGESTS_PER_CALL))

    async def _until_on_majority(self, digests: Sequence[Digest]) -> None:
        replicas, confirmations = self._standby(), asyncio.Semaphore(0)

        async def confirm(replica: str) -> None:
            # The standby does not fetch a document that is no longer referenced.
            while needed := [digest for digest in digests if digest in self._state().documents]:
                with contextlib.suppress(MoleculeError):
                    if await self._has_all(replica, needed):
                        break
                await asyncio.sleep(_POLL_S)
            confirmations.release()

        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(confirm(replica)) for replica in replicas]
            for _ in range(len(replicas) // 2 + 1):
                await confirmations.acquire()
            for task in tasks:
                task.cancel()
