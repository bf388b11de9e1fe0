"""Hold effects and acknowledgements back until the standby has caught up (protected mode).

Invariant: the leader confirms an execution's checkpoint only if its own state contains that
checkpoint and a majority of the standby's replicas has stored the log up to that state.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from itertools import islice
from typing import Final

from molecule.cluster.rules import standby_protection
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import MoleculeError, NoLeader, OutcomeUnknown
from molecule.model.naming.ids import ExecutionId
from molecule.node.replication.proposer import Proposer
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

AskStandby = Callable[[w.StandbyAsk], Awaitable[w.StandbyAnswer]]

_POLL_S: Final = 0.5


class StandbyBarrier:
    """Waits for the standby on the leader, and resumes the executions that had to stop for it."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        until_stored: Callable[[int], Awaitable[None]],
        epoch: Callable[[], int | None],
        now_ms: Callable[[], int],
        proposer: Proposer,
        limits: Limits,
        until_documents_stored: Callable[[int], Awaitable[None]] | None = None,
    ) -> None:
        """Create a barrier. `until_stored` returns once the standby has a log index on disk."""
        self._state = state
        self._until_stored = until_stored
        self._until_documents_stored = until_documents_stored
        self._epoch = epoch
        self._now_ms = now_ms
        self._proposer = proposer
        self._limits = limits
        self._is_unreachable = False

    async def ask(self, request: w.StandbyAsk) -> w.StandbyAnswer:
        """Return whether the execution may send its request. Raises `NoLeader` on other nodes.

        A request without an execution asks whether the standby has the whole log, in any mode.
        With `input_index`, it asks whether the input up to that index may be acknowledged.
        """
        if self._epoch() is None:
            raise NoLeader("only the leader knows what the standby has stored")
        if request.input_index:
            return w.StandbyAnswer(stored=await self._has_input(request.input_index))
        if not request.execution:
            return w.StandbyAnswer(stored=await self._has_log())
        state = self._state()
        execution = state.executions.get(ExecutionId(request.execution))
        if execution is None or execution.token != request.token:
            return w.StandbyAnswer(stored=False)
        if execution.sequence < request.sequence:
            raise NoLeader("another leader has committed this checkpoint")
        if not standby_protection.is_protected(state):
            return w.StandbyAnswer(stored=True)
        # During an outage, waiting for each effect would occupy every worker slot.
        return w.StandbyAnswer(stored=not self._is_unreachable and await self._has_log())

    async def _has_input(self, index: int) -> bool:
        if self._state().index < index:
            raise NoLeader("another leader has committed this input")
        if not standby_protection.is_protected(self._state()):
            return True
        try:
            async with asyncio.timeout(self._limits.standby_wait_ms_max / 1000):
                await self._until_stored(index)
                if self._until_documents_stored is not None:
                    await self._until_documents_stored(index)
        except TimeoutError:
            return False
        return True

    async def _has_log(self) -> bool:
        try:
            async with asyncio.timeout(self._limits.standby_wait_ms_max / 1000):
                await self._until_stored(self._state().index)
        except TimeoutError:
            self._is_unreachable = True
            return False
        self._is_unreachable = False
        return True

    async def run(self) -> None:
        """Resume waiting executions whenever the standby is back or protection has ended."""
        while True:
            await asyncio.sleep(_POLL_S)
            with contextlib.suppress(MoleculeError):
                while await self._release_some():
                    pass

    async def _release_some(self) -> bool:
        """Resume one log entry's worth of executions, and return whether more may be due."""
        epoch, state = self._epoch(), self._state()
        is_protected = standby_protection.is_protected(state)
        self._is_unreachable &= is_protected and epoch is not None
        if epoch is None or not (self._is_unreachable or state.standby_waits):
            return False
        if is_protected and not await self._has_log():
            return False
        state, count_max = self._state(), self._limits.entry_commands_gathered_max
        releases = [
            c.ReleaseExecution(epoch=epoch, execution=due, wait_number=progress.wait_number)
            for due in islice(state.standby_waits.due(self._now_ms()), count_max)
            if (progress := state.executions[due].progress) is not None
        ]
        if releases:
            await self._proposer.propose_all(
                [[c.Command(version=1, release_execution=release)] for release in releases]
            )
        return len(releases) == count_max


async def confirm_input(ask: AskStandby, index: int, *, within_s: float) -> None:
    """Wait until the input up to `index` may be acknowledged, or raise `OutcomeUnknown`."""
    try:
        async with asyncio.timeout(within_s):
            while True:
                with contextlib.suppress(MoleculeError):
                    if (await ask(w.StandbyAsk(input_index=index))).stored:
                        return
                await asyncio.sleep(_POLL_S)
    except TimeoutError:
        raise OutcomeUnknown(
            "the standby has not stored this input, so a promotion could lose it: send it again "
            "with the same idempotency key, and see `molecule standby status`"
        ) from None


def at_leader(
    leader: Callable[[], str | None],
    remote: Callable[[str, w.StandbyAsk], Awaitable[w.StandbyAnswer]],
    local: tuple[str, StandbyBarrier] | None = None,
) -> AskStandby:
    """Return a function that asks the leader's barrier. `local` is this node's ID and barrier."""

    async def ask(request: w.StandbyAsk) -> w.StandbyAnswer:
        node = leader()
        if node is None:
            raise NoLeader("the cluster has no leader at the moment")
        if local is not None and node == local[0]:
            return await local[1].ask(request)
        return await remote(node, request)

    return ask
