"""Maintain a failover report for each lost node incarnation: the evidence and the impact.

These functions only record the results of commands; no decision depends on a report.

Invariant: the number of reports and the number of executions listed in each are limited.
"""

from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.failover_report import FailoverReport, MovedExecution
from molecule.model.naming.ids import ExecutionId, NodeId

REPORTS_MAX: Final = 64
"""Maximum number of reports; the oldest is dropped first."""
_MOVED_LISTED_MAX: Final = 256
"""Maximum number of executions listed in a report; the rest are only counted."""
_RECENT_LEADER_FACTOR: Final = 2


@dataclass(slots=True)
class LossEvidence:
    """The evidence on which a node incarnation was declared lost."""

    reason: str
    detail: str = ""
    silent_for_ms: int = 0


def open_report(
    state: ClusterState, node: Node, changes: Changes, evidence: LossEvidence
) -> FailoverReport:
    """Open the failover report for the current incarnation of `node`.

    If executions already left the incarnation while it was unreachable, the report includes them.
    """
    led = _was_leader(state, node.id)
    loss = FailoverReport(
        id=f"{node.id}.{node.incarnation}",
        node=node.id,
        incarnation=node.incarnation,
        reason=evidence.reason,
        evidence=evidence.detail,
        silent_for_ms=max(evidence.silent_for_ms, 0),
        index=state.index,
        at_ms=state.time_ms,
        registered_at_ms=node.registered_at_ms,
        epoch=state.epoch,
        led=led,
        without_leader_ms=state.claim_leaderless_ms if led else 0,
    )
    if (earlier := state.losses.pop(loss.id, None)) is not None:
        loss.moved, loss.doubts, loss.executions = earlier.moved, earlier.doubts, earlier.executions
        loss.repeated, loss.late_words = earlier.repeated, earlier.late_words
    changes.dirty.mark("losses", loss.id)
    state.losses[loss.id] = loss
    while len(state.losses) > REPORTS_MAX:
        # Do not rely on table order. Reports created by one entry are in command order, but in
        # incarnation order after a snapshot is loaded.
        oldest = min(
            state.losses.values(), key=lambda report: (report.index, report.incarnation)
        ).id
        changes.dirty.mark("losses", oldest)
        del state.losses[oldest]
    return loss


def _was_leader(state: ClusterState, node: NodeId) -> bool:
    """Return whether the node was the leader until a very recent leadership claim."""
    since_ms = state.time_ms - state.claim_at_ms
    return state.claim_former == node and since_ms <= _RECENT_LEADER_FACTOR * state.lease_hold_ms


def record_moved(
    loss: FailoverReport, execution: Execution, *, doubts: int, index: int = 0
) -> None:
    """Record an execution taken from the node; call after its state has changed.

    `index` is the current log index if the node has not been declared lost.
    """
    loss.moved += 1
    loss.doubts += doubts
    if len(loss.executions) < _MOVED_LISTED_MAX:
        became = execution.state.value
        loss.executions[execution.id] = MovedExecution(execution.token, became, doubts, index)
    if execution.progress is not None:
        execution.progress.lost_with = loss.id


def record_resumed(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Count one repeated step in the failover report when a failed-over execution resumes.

    The first step of the new attempt counts as repeated, because the lost node may have started it.
    """
    progress = execution.progress
    if progress is None or not progress.lost_with:
        return
    loss = state.losses.get(progress.lost_with)
    progress.lost_with = ""
    if loss is not None:
        changes.dirty.mark("losses", loss.id)
        loss.repeated += 1


def record_stale_command(
    state: ClusterState, execution: ExecutionId, token: int, changes: Changes
) -> None:
    """Count a rejected stale command in the report of the failover that revoked its token."""
    for loss in reversed(state.losses.values()):
        moved_execution = loss.executions.get(execution)
        if moved_execution is not None and moved_execution.token == token:
            changes.dirty.mark("losses", loss.id)
            loss.late_words += 1
            return
