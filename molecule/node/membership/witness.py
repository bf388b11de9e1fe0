"""Keep leadership away from witnesses, and stop a witness that the cluster cannot use.

Invariant: a witness takes part in elections like any voter, because it may hold the only surviving
copy of the last entries. It gives up leadership only by a transfer to a caught-up full voter.
"""

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Protocol

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.naming.ids import NodeId
from molecule.scheduler import succession

_log = structlog.get_logger()
_EVERY_S: Final = 0.1
_RETRY_ELECTION_TIMEOUTS: Final = 10
"""The pause before the next transfer to the same voter. A failed transfer blocks writes for one
election timeout, so retrying at once would make the cluster unavailable.
"""


class RaftGroup(Protocol):
    """The part of the Raft driver that this module needs."""

    def voters_alive(self) -> tuple[str, ...]:
        """Return the voters that responded to this leader recently."""
        ...

    def lags(self) -> dict[str, int]:
        """Return how many entries each other member lacks."""
        ...

    def transfer_leadership(self, to: str | None = None) -> None:
        """Start a leadership transfer."""
        ...


@dataclass(slots=True)
class WitnessPolicy:
    """Chooses successors on every voter. On a witness, it also transfers leadership."""

    config: NodeConfig
    life: str
    group: RaftGroup
    state: Callable[[], ClusterState]
    voters: Callable[[], Sequence[str]]
    leads: Callable[[], bool]
    clock_offsets_ms: Callable[[], Mapping[str, int]]
    on_refused: Callable[[str], None]
    _asked_at_s: dict[str, float] = field(default_factory=dict)
    """When each voter was last asked to take over from the current leadership."""

    def preferred_successor(self) -> str | None:
        """Return the target of a transfer that names none, or None if any voter will do."""
        state = self.state()
        if not any(node.witness for node in state.nodes.values()):
            return None
        return succession.choose_successor(state, self._follower_lags())

    async def run(self) -> None:
        """On a witness, check until cancelled or refused. On a full voter, return at once."""
        while self.config.witness:
            await asyncio.sleep(_EVERY_S)
            if refusal := self.refusal():
                self.on_refused(refusal)
                return
            self.hand_off(now_s=time.monotonic())

    def hand_off(self, *, now_s: float) -> None:
        """Start a transfer if this node leads and a full voter can take over."""
        if not self.leads():
            self._asked_at_s.clear()
            return
        timeout_s = self.config.effective_timing.election_max_ms / 1000
        waited = {name: (now_s - at_s) / timeout_s for name, at_s in self._asked_at_s.items()}
        if any(timeouts <= 1 for timeouts in waited.values()):
            return  # A transfer is still in progress.
        lags = {
            name: lag
            for name, lag in self._follower_lags().items()
            if name not in waited or waited[name] >= _RETRY_ELECTION_TIMEOUTS
        }
        successor = succession.choose_successor(self.state(), lags)
        if successor is not None:
            _log.info("witness_transfers_leadership", to=successor)
            self._asked_at_s[successor] = now_s
            self.group.transfer_leadership(successor)

    def refusal(self) -> str:
        """Return why this node cannot be a witness of its cluster, or an empty string."""
        state, voters = self.state(), self.voters()
        me = state.nodes.get(NodeId(self.config.id))
        if me is None or me.life != self.life:
            return ""
        if succession.full_voters(state, voters):
            return ""
        # Only the witness that registered last stops, so that the others keep their quorum.
        if any(state.nodes[NodeId(name)].incarnation > me.incarnation for name in voters):
            return ""
        return (
            "every voter would be a witness, so none could run work: remove `witness` from this "
            "node's configuration"
        )

    def _follower_lags(self) -> dict[str, int]:
        """Return the lag of each responsive voter whose clock is right enough to lead."""
        alive, offsets_ms = self.group.voters_alive(), self.clock_offsets_ms()
        return {
            name: lag
            for name, lag in self.group.lags().items()
            if name in alive
            and abs(offsets_ms.get(name, 0)) <= self.config.limits.clock_offset_ms_max
        }
