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
