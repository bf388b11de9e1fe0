"""Report unhealthy nodes and stalled voters, and move leadership away from an unhealthy leader.

The scheduler's `NodeHealth` decides which nodes are unhealthy.

Invariant: leadership only moves to a healthy voter, so two unhealthy voters cannot pass it back and
forth.
"""

from collections.abc import Callable
from typing import Final, Protocol

import structlog

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import NodeId
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.cluster_clock import ClusterClock
from molecule.node.membership.witness import RaftGroup
from molecule.scheduler import succession
from molecule.scheduler.node_health import Cause, NodeHealth
from molecule.scheduler.stalled_voters import StalledVoters, VoterEvidence
from molecule.telemetry.metrics.node_metrics import NodeMetrics

_log = structlog.get_logger()
_EVERY_S: Final = 1.0
_CHECKS_BETWEEN_TRANSFERS: Final = 5
"""A failed transfer blocks writes for one election timeout, so it is not retried at once."""


class ReplicatingGroup(RaftGroup, Protocol):
    """The part of the Raft driver that this module needs."""

    def stored_indexes(self) -> dict[str, int]:
        """Return the last entry that each voter has on disk."""
        ...


class HealthMonitor:
    """Acts on the nodes' health while this node leads. `health` returns None on other nodes."""

    def __init__(
        self,
        *,
        me: str,
        state: Callable[[], ClusterState],
        health: Callable[[], NodeHealth | None],
        clock: ClusterClock,
        group: ReplicatingGroup,
        metrics: NodeMetrics,
        stalled: Callable[[], StalledVoters] = dict,
    ) -> None:
        self._stalled = stalled
        self._me = NodeId(me)
        self._state = state
        self._health = health
        self._clock = clock
        self._group = group
        self._metrics = metrics
        self._problems: dict[tuple[NodeId, Cause], str] = {}
        self._checks_until_transfer = 0

    async def run(self) -> None:
        """Check periodically, until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            self.check()

    def check(self) -> None:
        """Check once."""
        health, state = self._health(), self._state()
        offsets = self._clock.offsets_ms() if health is not None else {}
        self._metrics.clock_offsets(offsets)
        known = self._problems
        self._problems = {
            (node.id, cause): detail
            for node in state.nodes.values()
            for cause, detail in (health.problems(node) if health is not None else {}).items()
        }
        self._metrics.unhealthy_nodes(self._problems)
        for node, cause in sorted(self._problems.keys() - known.keys()):
            _log.error("node_unhealthy", node=node, reason=self._problems[node, cause])
            if cause is Cause.CLOCK:
                _log.error("clock_offset", node=node, offset_ms=offsets.get(node))
                self._metrics.alarms.labels("clock_offset").inc()
        if health is not None:
            self._check_stalls(state, health)
        self._checks_until_transfer -= 1
        own = next((cause for node, cause in self._problems if node == self._me), None)
        if health is not None and own is not None and self._checks_until_transfer <= 0:
            self._hand_over(state, health, own)

    def _check_stalls(self, state: ClusterState, health: NodeHealth) -> None:
        alive, known = self._group.voters_alive(), health.stalls.verdict or {}
        voters = {
            name: VoterEvidence(
                responds=name in alive,
                stored_index=stored_index,
                slow_sync_ms=health.slow_sync_ms.get(node.id, 0),
                full_disk=health.problems(node).get(Cause.DISK, ""),
            )
            for name, stored_index in self._group.stored_indexes().items()
            if (node := state.nodes.get(NodeId(name))) is not None and node.is_up
        }
        health.stalls.check(voters, committed=state.index, previous=self._stalled())
        for name, stall in (health.stalls.verdict or {}).items():
            if name not in known:
                _log.warning("voter_stalled", node=name, reason=stall.detail)

    def _hand_over(self, state: ClusterState, health: NodeHealth, cause: Cause) -> None:
        alive = self._group.voters_alive()
        healthy = {node.id for node in state.nodes.values() if health.is_healthy(node)}
        lags = {
            name: lag
            for name, lag in self._group.lags().items()
            if name in alive and name in healthy
        }
        successor = succession.choose_successor(state, lags)
        if successor is None:
            return
        reason = "clock_offset" if cause is Cause.CLOCK else cause.value
        _log.warning("leadership_declined", reason=reason, to=successor)
        self._checks_until_transfer = _CHECKS_BETWEEN_TRANSFERS
        try:
            self._group.transfer_leadership(successor)
        except MoleculeError as error:
            _log.warning("leadership_not_handed_over", to=successor, reason=error.message)
