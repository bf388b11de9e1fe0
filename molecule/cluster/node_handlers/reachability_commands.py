"""Handle a node that lost its links but may still hold a lease, and its return.

The node may still be running its executions. Only those for which that overlap is harmless move;
the others stay assigned until the node returns or is declared lost.

Invariant: an execution with a concurrency key or a `once` effect never moves here, whatever its
version declares.
"""

from molecule.cluster.lifecycle import failover
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import child_executions
from molecule.cluster.rules.reporting import failover_tracking
from molecule.cluster.rules.reporting.failover_tracking import LossEvidence
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.model.effect import Effect
from molecule.model.naming.ids import NodeId
from molecule.model.runtime import scheduling_reasons
from molecule.wire.v1 import commands_pb2 as wire


def mark_unreachable(
    state: ClusterState, command: wire.MarkUnreachable, changes: Changes
) -> Outcome:
    """Stop placing work on a node, and fail over its executions that have `fast_failover`."""
    node = current_node(state, command)
    if isinstance(node, Rejected):
        return node

    _set_unreachable(node, changes, is_unreachable=True)
    held = map(state.executions.__getitem__, node.held)
    moving = [execution for execution in held if _may_overlap(state, execution)]
    report = None
    if moving and state.rules_version >= replay_table.UNREACHABLE_FAILOVERS:
        detail = f"links lost from {', '.join(command.reporters)}" if command.reporters else ""
        evidence = LossEvidence(scheduling_reasons.UNREACHABLE, detail)
        report = failover_tracking.open_report(state, node, changes, evidence)
    for execution in moving:
        failover.fail_over(state, execution, changes, reason=scheduling_reasons.UNREACHABLE)
        if report is not None:
            failover_tracking.record_moved(report, execution, doubts=0, index=state.index)
    return Applied(node.incarnation, {"moved": len(moving)})


def mark_reachable(state: ClusterState, command: wire.MarkReachable, changes: Changes) -> Outcome:
    """Let a node that was unreachable receive work again."""
    node = current_node(state, command)
    if isinstance(node, Rejected):
        return node

    _set_unreachable(node, changes, is_unreachable=False)
    return Applied(node.incarnation)


def current_node(
    state: ClusterState,
    command: wire.MarkUnreachable
    | wire.MarkReachable
    | wire.ExpireNode
    | wire.SetNodeHealth
    | wire.SetConnectionReach,
) -> Node | Rejected:
    """Return the node that a leader's verdict names, or a rejection if the verdict is stale."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    node = state.nodes.get(NodeId(command.node))
    if node is None:
        return Rejected("unknown_node")
    if node.incarnation != command.incarnation or not node.is_up:
        return Rejected("stale_incarnation", {"current": node.incarnation, "up": node.is_up})
    return node


def _set_unreachable(node: Node, changes: Changes, *, is_unreachable: bool) -> None:
    changes.dirty.mark("nodes", node.id)
    changes.nodes[node.id] = None
    node.is_unreachable = is_unreachable


def _may_overlap(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution may run elsewhere while its owner is still running it.

    A third-party trigger can add a concurrency key that the check at deployment cannot see.
    """
    version = run_queues.version_of(state, execution)
    return (
        version.fast_failover
        and version.failover in ("resume", "restart")
        and not child_executions.parent_or_self(state, execution).concurrency_key
        and all(intent.effect is not Effect.ONCE for intent in execution.intents.values())
    )
