"""Track baselines: the previous complete set of documents that a step compares against.

The sets are in the document store; the state only references them.

Invariant: a step's baseline is the set submitted by the last execution that completed. A set stays
in the store while it is the baseline or an execution is comparing against it.
"""

from typing import Final

from molecule.cluster import apply_tables, documents, tokens
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Answer, Compared, Execution, StoredSet, progress_of
from molecule.cluster.outcome import Outcome, Rejected
from molecule.cluster.row_parts import joined
from molecule.cluster.state import ClusterState
from molecule.model.execution import ExecutionState
from molecule.model.ids import Digest, ExecutionId
from molecule.wire.v1 import commands_pb2 as wire

COMPARED: Final = "compared"


def compare_set(state: ClusterState, command: wire.CompareSet, changes: Changes) -> Outcome:
    """Return the current baseline, and store the new set until the execution finishes."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_compare(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="compare")
    known = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if known is not None:
        return known
    for field, is_bad in (("step", not command.step), ("set", not command.set.digest)):
        if is_bad:
            return Rejected("invalid", {"field": field})

    brought = StoredSet(Digest(command.set.digest), max(command.set.size_bytes, 0))
    before = state.baselines.get((execution.environment, execution.process, command.step))
    compared = progress_of(execution).compared
    former = compared.get(command.step)
    for one in (brought, before):
        if one is not None:
            documents.refer(state, changes, digest=one.digest, size_bytes=one.size_bytes)
    if former is not None:
        _release(state, former, changes)
    compared[command.step] = Compared(brought, before)
    told = f"{before.digest} {before.size_bytes}" if before is not None else ""
    return apply_tables.answered(execution, command.effect_key, Answer(COMPARED, told), changes)


def settle(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Release the sets of a finished execution; if it completed, they become the baselines."""
    progress = execution.progress
    for step, compared in sorted(progress.compared.items()) if progress is not None else ():
        if execution.state is ExecutionState.COMPLETED:
            name, brought = (execution.environment, execution.process, step), compared.brought
            changes.dirty.mark("baselines", joined(name))
            documents.refer(state, changes, digest=brought.digest, size_bytes=brought.size_bytes)
            former = state.baselines.get(name)
            if former is not None:
                documents.release(state, changes, (former.digest,))
            state.baselines[name] = brought
        _release(state, compared, changes)


def _release(state: ClusterState, compared: Compared, changes: Changes) -> None:
    digests = [one.digest for one in compared if one is not None]
    documents.release(state, changes, digests)
