"""Track baselines: the previous set of documents that a `diff` step compares against.

The sets are in the document store; the state only references them.

Invariant: a step's baseline is the set submitted by the last execution that completed. A set stays
in the store while it is the baseline or an execution is comparing against it.
"""

from typing import Final

from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.executions import fencing, state_effect_results
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import (
    CachedResult,
    Execution,
    SetComparison,
    StoredSet,
    ensure_progress,
)
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.document import DocumentRef
from molecule.model.naming.ids import Digest, ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

COMPARED: Final = "compared"


def compare_set(state: ClusterState, command: wire.CompareSet, changes: Changes) -> Outcome:
    """Return a `diff` step's baseline, the previous set of documents to compare against.

    The new set of documents in the command is kept until the execution finishes.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_compare(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="compare"
        )
    early_outcome = state_effect_results.check_repeat(
        state, execution, command.effect_key, command.sequence
    )
    if early_outcome is not None:
        return early_outcome
    for field, is_bad in (("step", not command.step), ("set", not command.set.digest)):
        if is_bad:
            return Rejected("invalid", {"field": field})

    parts = (DocumentRef(Digest(part.digest), part.size_bytes) for part in command.refers_to)
    submitted = StoredSet(Digest(command.set.digest), max(command.set.size_bytes, 0), tuple(parts))
    before = state.baselines.get((execution.environment, execution.process, command.step))
    compared = ensure_progress(execution).compared
    former = compared.get(command.step)
    for stored_set in (submitted, before):
        if stored_set is not None:
            _add_references(state, stored_set, changes)
    if former is not None:
        document_refs.release(state, changes, former.digests)
    compared[command.step] = SetComparison(submitted, before)
    baseline_ref = f"{before.digest} {before.size_bytes}" if before is not None else ""
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(COMPARED, baseline_ref), changes
    )


def discard(state: ClusterState, execution: Execution, steps: set[str], changes: Changes) -> None:
    """Forget the sets that these steps submitted. A cursor's name is its step, `@` and a digest."""
    compared = ensure_progress(execution).compared
    for name in sorted(name for name in compared if name.partition("@")[0] in steps):
        document_refs.release(state, changes, compared.pop(name).digests)


def finish(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Release the document sets that a finished execution's `diff` steps compared.

    If the execution completed, the sets that it submitted become the new baselines.
    """
    # Known limit: the last baseline of a `diff` step stays in the document store after the step is
    # removed from all versions.
    progress = execution.progress
    for step, compared in sorted(progress.compared.items()) if progress is not None else ():
        if execution.state is ExecutionState.COMPLETED:
            name, submitted = (execution.environment, execution.process, step), compared.submitted
            changes.dirty.mark("baselines", join_row_key(name))
            _add_references(state, submitted, changes)
            former = state.baselines.get(name)
            if former is not None:
                document_refs.release(state, changes, former.digests)
            state.baselines[name] = submitted
        document_refs.release(state, changes, compared.digests)


def _add_references(state: ClusterState, stored_set: StoredSet, changes: Changes) -> None:
    for part in stored_set.references:
        document_refs.add_reference(state, changes, digest=part.digest, size_bytes=part.size_bytes)
