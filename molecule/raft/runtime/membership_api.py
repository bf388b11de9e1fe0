"""The driver's membership methods. They only delegate; the replica makes the decisions."""

import asyncio
import time
from abc import ABC, abstractmethod
from collections.abc import Callable

from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.membership_changes import (
    AddLearner,
    Change,
    Promote,
    Remove,
)
from molecule.raft.protocol.learner_progress import LearnerProgress
from molecule.raft.protocol.replica import Replica
from molecule.raft.runtime.waiters import Waiters


class MembershipApi(ABC):
    """The driver's methods for reading and changing the configuration. Call them on its loop.

    Each change returns the resulting configuration once it is committed. It raises a definite error
    if nothing was proposed, and OutcomeUnknown if leadership was lost meanwhile. Repeating a
    completed change is not an error.
    """

    _replica: Replica
    _loop: asyncio.AbstractEventLoop
    _waiters: Waiters
    _configuration_callbacks: list[Callable[[Configuration], None]]

    @property
    def configuration(self) -> Configuration:
        """The configuration in effect on this node: the latest in the log, committed or not."""
        return self._replica.configuration

    @property
    def is_change_committed(self) -> bool:
        """Whether the latest configuration is known to be committed."""
        return self._replica.is_change_committed

    def links(self) -> dict[str, bool]:
        """Return, for each other member, whether a link to it is open."""
        return self._replica.link_states()

    def on_configuration(self, callback: Callable[[Configuration], None]) -> None:
        """Register `callback` to run on the loop at startup and after each configuration change."""
        self._configuration_callbacks.append(callback)

    def learners(self) -> tuple[LearnerProgress, ...]:
        """Return the progress of each learner, or nothing if this node is not the leader."""
        return self._replica.learners(self._loop.time())

    def voters_alive(self) -> tuple[str, ...]:
        """Return the voters that responded recently, including this node. Leader only."""
        return self._replica.voters_alive(self._loop.time())

    def lags(self) -> dict[str, int]:
        """Return how many entries each other member lacks; empty unless this node leads."""
        return self._replica.lags()

    def stored_indexes(self) -> dict[str, int]:
        """Return the last entry that each voter has on disk; empty unless this node leads."""
        return self._replica.stored_indexes()

    def sync_age_s(self) -> float:
        """Return how long the current journal sync has been running, or 0 if there is none."""
        return self._replica.sync_age(self._loop.time())

    @property
    def journal_bytes(self) -> int:
        """The disk space used by this node's journal segments, in bytes."""
        return sum(segment.size_bytes for segment in self._replica.journal.segments)

    async def add_learner(self, learner: Member) -> Configuration:
        """Add a joining node as a learner, which receives the log but does not vote."""
        return await self.change(AddLearner(learner))

    async def promote(self, node: str) -> Configuration:
        """Promote a learner to a voter. The caller must check that it has every live document."""
        return await self.change(Promote(node))

    async def remove(self, node: str) -> Configuration:
        """Remove a voter or a learner.

        If `node` is the leader, it starts a leadership transfer and raises LeadershipMoving
        instead.
        """
        return await self.change(Remove(node))

    async def change(self, change: Change) -> Configuration:
        """Commit any change of the configuration."""
        self._require_running()
        ticket = self._waiters.next_ticket()
        try:
            is_proposed = self._replica.change(change, ticket, self._loop.time())
        finally:
            # A rejected removal of the leader starts a leadership transfer, which needs a tick.
            self._wake()
        if is_proposed:
            future: asyncio.Future[object] = self._loop.create_future()
            self._waiters.add_proposal(ticket, future, time.monotonic())
            await future
        return self._replica.configuration

    @abstractmethod
    def _require_running(self) -> None:
        """Raise NoLeader if the driver is not running."""

    @abstractmethod
    def _wake(self) -> None:
        """Schedule a tick."""
