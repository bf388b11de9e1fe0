"""Limit the executions assigned to a node that loses its lease repeatedly.

When CPU is scarce, moving work costs more than running it. Each further consecutive lease loss
therefore halves the node's limit, and each execution that it finishes raises the limit by one.
Every voter derives the same limits from the entries that it applies, and a restarted voter starts
with none.

Invariant: the limit is always at least one. Neither a single lease loss nor a process crash limits
a node.
"""

from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.entry_changes import Changes
from molecule.model.naming.ids import NodeId
from molecule.model.runtime.execution_states import ExecutionState

QUIET_MS: Final = 60_000
"""Each period of this length without a lease loss cancels one loss."""
_SAME_LOSS_WINDOW_MS: Final = 5_000
"""Losses within this window count as one, because a node's workers do not all die at once."""
_LEASE_CAUSES: Final = frozenset({"lease", "starved", "silent"})
"""The causes of worker death that mean the worker could not renew its lease."""
_REVOCATION_REASONS: Final = frozenset(
    {"lease_expired", "node_dead", "higher_incarnation", "worker_died"}
)
_DONE: Final = frozenset({ExecutionState.COMPLETED, ExecutionState.WAITING})
"""The states that count as progress for a node: the execution completed or began to wait."""


@dataclass(slots=True)
class _Losses:
    in_a_row: int
    at_ms: int
    """The cluster time of the latest loss."""
    done: int = 0
    """How many executions completed or started waiting on the node since the latest loss."""

    def remaining(self, node: Node, time_ms: int) -> int:
        """Return the number of consecutive lease losses that still count against the node.

        Each `QUIET_MS` since the latest loss or the node's registration, whichever is later,
        cancels one.
        """
        quiet_ms = time_ms - max(self.at_ms, node.registered_at_ms)
        return max(0, self.in_a_row - max(0, quiet_ms) // QUIET_MS)


class SlowStart:
    """The slow start state of one voter. Call `record` after applying each entry, in order."""

    __slots__ = ("_losses",)

    def __init__(self) -> None:
        self._losses: dict[NodeId, _Losses] = {}

    def limit(self, node: Node, *, time_ms: int) -> int:
        """Return how many executions `node` may own now: at most its number of slots."""
        losses = self._losses.get(node.id)
        halvings = losses.remaining(node, time_ms) - 1 if losses is not None else 0
        if losses is None or halvings <= 0:
            return node.slots
        return min(node.slots, max(1, node.slots >> halvings) + losses.done)

    def record(self, state: ClusterState, changes: Changes) -> None:
        """Update the limits from an entry's changes. `state` is the state after that entry."""
        if self._losses:
            self._count_progress(state, changes)
        for name in _nodes_with_expired_lease(state, changes):
            if (node := state.nodes.get(name)) is not None:
                self._record_loss(node, at_ms=state.time_ms)

    def _count_progress(self, state: ClusterState, changes: Changes) -> None:
        for name, losses in list(self._losses.items()):
            node = state.nodes.get(name)
            if node is None or (node.is_up and not losses.remaining(node, state.time_ms)):
                del self._losses[name]
        done = {
            change.execution
            for change in changes.transitions
            if change.source is ExecutionState.ASSIGNED
            and change.target in _DONE
            and change.facts.get("reason") not in _REVOCATION_REASONS
        }
        for row in changes.timeline if done else ():
            if (
                row.kind in ("ended", "waiting")
                and row.execution in done
                and row.node in self._losses
            ):
                self._losses[row.node].done += 1

    def _record_loss(self, node: Node, *, at_ms: int) -> None:
        losses = self._losses.get(node.id)
        if losses is not None and at_ms - losses.at_ms < _SAME_LOSS_WINDOW_MS:
            return
        before = losses.remaining(node, at_ms) if losses is not None else 0
        # Cap the count where the limit reaches one. More losses would only delay recovery.
        self._losses[node.id] = _Losses(min(before, node.slots.bit_length()) + 1, at_ms)


def _nodes_with_expired_lease(state: ClusterState, changes: Changes) -> set[NodeId]:
    """Return the nodes that lost work in this entry because a lease expired."""
    lost = set()
    for loss in reversed(state.losses.values()):
        if loss.index != changes.index:
            break
        moved_earlier = sum(bool(moved.early_index) for moved in loss.executions.values())
        if loss.reason == "lease_expired" and loss.moved > moved_earlier:
            lost.add(loss.node)
    deaths = [row for row in changes.timeline if row.kind == "worker_died"]
    stuck = {row.node for row in deaths if row.facts["charged"]}
    return lost | {row.node for row in deaths if row.facts["cause"] in _LEASE_CAUSES} - stuck
