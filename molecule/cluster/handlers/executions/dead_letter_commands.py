"""Handle commands that resolve a dead letter by discarding or redriving it.

`dead_letter_resolution.py` updates the affected concurrency keys and documents.

Invariant: the first command for a dead letter wins. Repeating it changes nothing and is reported as
a repeat.
"""

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.executions import dead_letter_resolution, repairs, step_records
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import NO_PAYLOAD, Execution
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.dead_letter import DeadLetterRecord
from molecule.model.naming.ids import ExecutionId, LetterId
from molecule.wire.v1 import commands_pb2 as wire


def discard_letter(state: ClusterState, command: wire.DiscardLetter, changes: Changes) -> Outcome:
    """Discard a dead letter; it stays stored until retention purges it."""
    resolved = dead_letter_resolution.find_resolved(state, command.letter.id)
    if resolved is not None and resolved.execution and resolved.body_digest:
        return Rejected("letter_redriven", {"execution": resolved.execution})
    if resolved is not None:
        return Applied(0, {"repeated": True})
    refusal = dead_letter_resolution.check_resolvable(state, command.letter)
    if refusal is not None:
        return refusal

    resolution = DeadLetterRecord(
        actor=actor_text(command.actor),
        reason=step_records.truncate(state, command.reason),
    )
    dead_letter_resolution.resolve(state, command.letter, changes, resolution)
    repairs.on_letter_resolved(state, command.letter, changes)
    return Applied()


def previous_redrive_outcome(state: ClusterState, command: wire.SubmitExecution) -> Outcome | None:
    """Return the outcome of redriving an already resolved dead letter; None while it is open.

    The dead letter outlives its idempotency key, so a redrive that is requested twice still happens
    once.
    """
    resolved = dead_letter_resolution.find_resolved(state, command.redrive.letter.id)
    if resolved is None:
        return None
    if not resolved.execution:
        return Rejected("letter_discarded", {"by": resolved.actor})
    if not resolved.body_digest:
        # Another repair has taken the document over, but knows nothing of an edit.
        if command.redrive.edited or not command.redrive.unless_superseded:
            return Rejected("already_repaired", {"by": resolved.execution})
    elif resolved.body_digest != fingerprint(command.body_digest):
        return Rejected("letter_redriven", {"execution": resolved.execution})
    return Applied(0, {"execution": resolved.execution, "state": "", "repeated": True})


def resolve_by_redrive(
    state: ClusterState, command: wire.SubmitExecution, execution: Execution, changes: Changes
) -> None:
    """Resolve a dead letter as redriven by `execution`."""
    redrive = command.redrive
    edit = NO_PAYLOAD
    if redrive.edited:
        name = dead_letter_resolution.payload_owner(LetterId(redrive.letter.id))
        edit = document_refs.store_payload(
            state, changes, name, slot=dead_letter_resolution.EDIT, payload=command.input
        )
    resolution = DeadLetterRecord(
        execution=ExecutionId(execution.id),
        body_digest=fingerprint(command.body_digest),
        actor=execution.actor,
        reason=step_records.truncate(state, redrive.reason),
        edit=edit,
    )
    dead_letter_resolution.resolve(state, redrive.letter, changes, resolution)
    repairs.on_letter_resolved(state, redrive.letter, changes)


def close_failure(state: ClusterState, command: wire.CloseFailure, changes: Changes) -> Outcome:
    """Record that some dead letters and failed executions need no repair."""
    if refusal := repairs.check(state, command.origin, command.repair):
        return refusal
    resolution = DeadLetterRecord(
        execution=ExecutionId(command.covered_by),
        actor=actor_text(command.actor),
        reason=step_records.truncate(state, command.reason),
    )
    owner = (command.environment, command.process)
    repairs.close(state, owner, command.repair, resolution, changes)
    return Applied()
