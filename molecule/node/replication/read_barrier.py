"""Wait until this node's replica has applied everything that the cluster has committed."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from molecule.model.errors import MoleculeError, NoLeader


class ReadBarrier:
    """Brings this node's replica up to date with the committed log, within the request timeout."""

    def __init__(
        self, wait_for_commit_index: Callable[[], Awaitable[None]], within_s: float
    ) -> None:
        self._wait_for_commit_index = wait_for_commit_index
        self.within_s = within_s

    async def catch_up(self) -> None:
        """Wait until everything committed before this call is applied. Raises `NoLeader`."""
        try:
            async with asyncio.timeout(self.within_s):
                await self._wait_for_commit_index()
        except TimeoutError:
            raise NoLeader("the read was not confirmed by a majority of voters in time") from None
        except MoleculeError as error:
            if error.definite:
                raise
            # Asking a leader for its commit index changes nothing, so the failure is definite.
            raise NoLeader(
                f"the read was not confirmed by a majority of voters: {error.message}"
            ) from None

    async def catch_up_if_possible(self) -> None:
        """Catch up if a majority is available. Otherwise leave the replica as it is."""
        with contextlib.suppress(MoleculeError):
            await self.catch_up()


class SharedCatchUp:
    """Lets the reads of many triggers share one request for the leader's commit index.

    Invariant: a caller returns only after a successful request that started after its call.
    """

    def __init__(self, wait_for_commit_index: Callable[[], Awaitable[None]]) -> None:
        self._wait_for_commit_index = wait_for_commit_index
        self._started = 0
        self._succeeded = 0
        self._idle = asyncio.Event()
        self._idle.set()

    async def __call__(self) -> None:
        """Wait until everything committed before this call is applied."""
        needed = self._started + 1
        while self._succeeded < needed:
            if self._idle.is_set():
                await self._request()
            else:
                await self._idle.wait()

    async def _request(self) -> None:
        self._idle.clear()
        self._started += 1
        try:
            await self._wait_for_commit_index()
            self._succeeded = self._started
        finally:
            self._idle.set()
