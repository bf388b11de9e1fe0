"""Handle commands that resolve a dead letter by discarding or redriving it.

`dead_letter_resolution.py` updates the affected concurrency keys and documents.

Invariant: the first command for a dead letter wins. Repeating it changes nothing and is reported as
a repeat.
"""

from molecule.cluster import documents, letters, records
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.changes import Changes
from molecule.cluster.execution import NO_PAYLOAD, Execution
from molecule.cluster.hashing import fingerprint
from molecule.cluster.letter import Letter
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model.ids import ExecutionId, LetterId
from molecule.wire.v1 import commands_pb2 as wire


def discard_letter(state: ClusterState, command: wire.DiscardLetter, changes: Changes) -> Outcome:
    """Discard a dead letter; it stays stored until retention purges it."""
    known = letters.settled(state, command.letter.id)
    if known is not None and known.execution:
        return Rejected("letter_redriven", {"execution": known.execution})
    if known is not None:
        return Applied(0, {"repeated": True})
    refusal = letters.refusal(state, command.letter)
    if refusal is not None:
        return refusal

    how = Letter(
        actor=actor_text(command.actor),
        reason=records.text(state, command.reason),
    )
    letters.settle(state, command.letter, changes, how)
    return Applied()


def first_answer(state: ClusterState, command: wire.SubmitExecution) -> Outcome | None:
    """Return the outcome of redriving an already resolved dead letter; None while it is open.

    The dead letter outlives its idempotency key, so a redrive that is requested twice still happens
    once.
    """
    known = letters.settled(state, command.redrive.letter.id)
    if known is None:
        return None
    if not known.execution:
        return Rejected("letter_discarded", {"by": known.actor})
    if known.body_digest != fingerprint(command.body_digest):
        return Rejected("letter_redriven", {"execution": known.execution})
    return Applied(0, {"execution": known.execution, "state": "", "repeated": True})


def settle_by(
    state: ClusterState, command: wire.SubmitExecution, execution: Execution, changes: Changes
) -> None:
    """Resolve a dead letter as redriven by `execution`."""
    redrive = command.redrive
    edit = NO_PAYLOAD
    if redrive.edited:
        name = letters.owner(LetterId(redrive.letter.id))
        edit = documents.keep(state, changes, name, slot=letters.EDIT, payload=command.input)
    how = Letter(
        execution=ExecutionId(execution.id),
        body_digest=fingerprint(command.body_digest),
        actor=execution.actor,
        reason=records.text(state, redrive.reason),
        edit=edit,
    )
    letters.settle(state, redrive.letter, changes, how)
