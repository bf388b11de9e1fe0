"""Keep the position of a failed execution, and start a new execution from it.

Invariant: a resumed execution never runs from its first step, because it would repeat the effects
of the execution that it continues.
"""

from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.executions import event_reruns
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.entry_changes import Changes, PayloadRow
from molecule.cluster.state.execution import Execution, PayloadSummary, ensure_progress
from molecule.model.runtime.failures.failed_steps import RESUME_SLOT
from molecule.wire.v1 import commands_pb2 as wire


def store(
    state: ClusterState,
    execution: Execution,
    point: wire.ResumePoint,
    changes: Changes,
    *,
    result: PayloadSummary,
) -> PayloadSummary:
    """Store a resume point. Return `result` with its documents, so that they are retained too."""
    content = wire.Payload(inline=point.SerializeToString(deterministic=True))
    changes.payloads.append(PayloadRow(execution.id, RESUME_SLOT, content))
    position = document_refs.count_references(state, changes, point.position)
    return PayloadSummary(result.size_bytes, (*result.digests, *position.digests))


def is_retained(state: ClusterState, position: wire.Payload) -> bool:
    """Return whether the cluster still has every document that a position needs."""
    stored = [position.stored] if position.HasField("stored") else []
    return all(one.digest in state.documents for one in (*stored, *position.refers_to))


def check(state: ClusterState, command: wire.SubmitExecution) -> Rejected | None:
    """Return a rejection if the submission cannot start from its resume point."""
    point = command.resume
    if not point.step or point.position.WhichOneof("body") is None:
        return Rejected("invalid", {"field": "resume"})
    if not is_retained(state, point.position):
        return Rejected("resume_purged")
    for name in state.retries.get(command.origin, ()):
        other = state.executions[name]
        if other.begins_at == command.begins_at == "" and not event_reruns.is_redrive(other):
            return Rejected("resume_superseded", {"execution": name})
    return None


def start(
    state: ClusterState, execution: Execution, point: wire.ResumePoint, changes: Changes
) -> None:
    """Make the resume point the first checkpoint of a new execution."""
    progress = ensure_progress(execution)
    progress.position = document_refs.store_payload(
        state, changes, execution.id, slot="position", payload=point.position
    )
    progress.sequence, progress.resumed_at = 1, point.step
    progress.once_started = True  # Otherwise `failover: restart` would delete the checkpoint.
