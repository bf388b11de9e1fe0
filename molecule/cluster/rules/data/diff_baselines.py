"""Track baselines: the previous set of documents that a `diff` step compares against.

The sets are in the document store; the state only references them.

Invariant: once no execution is running, the target's document for each key is that of one of the
baseline's sets. A set stays in the store while a baseline or a comparison has it.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs
from molecule.cluster.rules.executions import fencing, state_effect_results
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import (
    Baseline,
    CachedResult,
    Execution,
    SetComparison,
    StoredSet,
    ensure_progress,
)
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.document import DocumentRef
from molecule.model.encoding.uncertain_baselines import AMEND, MERGE, RENAMED, UncertainBaseline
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
    compared = ensure_progress(execution).compared
    former = compared.get(command.step)
    for field, is_bad in (
        ("step", not command.step),
        ("set", not command.set.digest),
        ("stage", command.stage not in (("", AMEND, MERGE) if former else ("",))),
    ):
        if is_bad:
            return Rejected("invalid", {"field": field})

    parts = (DocumentRef(Digest(part.digest), part.size_bytes) for part in command.refers_to)
    given = StoredSet(Digest(command.set.digest), max(command.set.size_bytes, 0), tuple(parts))
    if former is not None and command.stage == AMEND:
        comparison = former._replace(submitted=given)
    elif former is not None and command.stage == MERGE:
        comparison = former._replace(merged=given)
    else:
        if former is not None:  # A restarted execution may have written that set's changes.
            _abandon(state, execution, command.step, former, changes)
        before = _adopt(state, execution, command, changes)
        comparison = SetComparison(given, before, command.name, command.has_target, command.source)
        if command.has_target and state.rules_version >= replay_table.DIFF_READ_INDEX:
            comparison = comparison._replace(read_index=state.index)
    _add_references(state, comparison.sets, changes)
    if former is not None:
        document_refs.release(state, changes, former.digests)
    compared[command.step] = comparison
    before = comparison.before
    answer = _answer(before)
    if command.is_indexed:
        answer = f"@{comparison.read_index} {before.read_index} {before.previous_index}\n{answer}"
    return state_effect_results.cache_result(
        execution, command.effect_key, CachedResult(COMPARED, answer), changes
    )


def hold_back(
    state: ClusterState, execution: Execution, held: wire.HeldBack, changes: Changes
) -> None:
    """Finish the comparisons whose changes a completing execution has not all delivered."""
    compared, steps = ensure_progress(execution).compared, set(held.steps)
    undelivered = {one.step: tuple(one.positions) for one in held.undelivered}
    for step, comparison in sorted(compared.items()):
        if step.partition("@")[0] in steps:  # A cursor's name is its step, `@` and a digest.
            _abandon(state, execution, step, comparison, changes)
        elif step in undelivered:
            _settle(state, execution, step, comparison, changes, undelivered=undelivered[step])
        else:
            continue
        document_refs.release(state, changes, compared.pop(step).digests)


def finish(
    state: ClusterState, execution: Execution, changes: Changes, *, is_delivered: bool = False
) -> None:
    """Update the baselines that a finished execution compared with, and release its sets."""
    # Known limit: the last baseline of a `diff` step stays in the document store after the step is
    # removed from all versions.
    progress = execution.progress
    for step, comparison in sorted(progress.compared.items()) if progress is not None else ():
        if is_delivered or execution.state is ExecutionState.COMPLETED:
            _settle(state, execution, step, comparison, changes)
        else:
            _abandon(state, execution, step, comparison, changes)
        document_refs.release(state, changes, comparison.digests)


def _settle(
    state: ClusterState,
    execution: Execution,
    step: str,
    comparison: SetComparison,
    changes: Changes,
    *,
    undelivered: tuple[int, ...] = (),
) -> None:
    """Make the submitted set the settled one. The sets of concurrent executions stay unsettled."""
    name, before = comparison.name or step, comparison.before
    current = _get(state, execution, name)
    sent = _without(current.sent, before.sent)
    unseen = _without(current.sets, [*before.sets, comparison.submitted])
    baseline = Baseline(
        comparison.submitted,
        unseen if comparison.has_target or sent else (),
        undelivered,
        (comparison.merged or before.settled) if undelivered else None,
        comparison.source,
        sent if unseen else (),
        comparison.read_index,
        before.read_index if undelivered else 0,
    )
    _put(state, execution, name, baseline, changes)


def _abandon(
    state: ClusterState,
    execution: Execution,
    step: str,
    comparison: SetComparison,
    changes: Changes,
) -> None:
    """Keep the submitted set as unsettled, because any of its changes may have been written."""
    name, before = comparison.name or step, comparison.before
    # The step outputs nothing until it has merged an uncertain baseline.
    if not (comparison.has_target or comparison.sent) or not (
        before.is_certain or comparison.merged
    ):
        return
    current = _get(state, execution, name)
    if (
        comparison.merged
        and current._replace(unsettled=before.unsettled, sent=before.sent) == before
    ):
        # This bounds the number of sets, however many executions fail in a row.
        current = Baseline(
            comparison.merged,
            _without(current.unsettled, before.unsettled),
            sent=_without(current.sent, before.sent),
            read_index=current.read_index,
        )
    if comparison.submitted != current.settled:
        current = current._replace(unsettled=(*current.unsettled, comparison.submitted))
        if comparison.sent:
            base = comparison.merged or before.settled
            sent = f"{comparison.submitted.digest} {base.digest if base else ''} {comparison.sent}"
            current = current._replace(sent=(*current.sent, sent))
    _put(state, execution, name, current._replace(source=comparison.source), changes)


def _adopt(
    state: ClusterState, execution: Execution, command: wire.CompareSet, changes: Changes
) -> Baseline:
    """Return a step's baseline, after taking it over from the step's former name if necessary."""
    name, former = command.name or command.step, command.step
    baseline = _get(state, execution, former)  # It may be stored under the path.
    if not baseline.sets:
        former, baseline = name, _get(state, execution, name)
    if not baseline.sets and command.names_in_use:
        former, baseline = _orphan(state, execution, command) or (name, baseline)
    if former != name:
        _put(state, execution, name, baseline, changes)
        _put(state, execution, former, Baseline(), changes)
    return baseline


def _orphan(
    state: ClusterState, execution: Execution, command: wire.CompareSet
) -> tuple[str, Baseline] | None:
    """Return the only baseline that this version does not use, and that was this step's."""
    step_id, matches = command.step.rpartition("/")[2], []
    for (environment, process, name), baseline in state.baselines.items():
        if (environment, process) != (execution.environment, execution.process):
            continue
        if name in command.names_in_use or baseline.source not in ("", command.source):
            continue
        if name.rpartition("/")[2] == step_id:
            matches.append((name, baseline))
        elif baseline.source:
            # A new id asks for all documents again, so only the removals are taken over.
            sets = tuple(baseline.sets)
            sent = tuple(f"{one.digest} {RENAMED}" for one in sets)
            matches.append((name, Baseline(None, sets, source=baseline.source, sent=sent)))
    return matches[0] if len(matches) == 1 else None


def _get(state: ClusterState, execution: Execution, name: str) -> Baseline:
    return state.baselines.get((execution.environment, execution.process, name), Baseline())


def _put(
    state: ClusterState, execution: Execution, name: str, baseline: Baseline, changes: Changes
) -> None:
    key = (execution.environment, execution.process, name)
    changes.dirty.mark("baselines", join_row_key(key))
    _add_references(state, baseline.sets, changes)
    document_refs.release(state, changes, state.baselines.pop(key, Baseline()).digests)
    if baseline.sets:
        state.baselines[key] = baseline


def _without[Item](sets: Sequence[Item], seen: Sequence[Item]) -> tuple[Item, ...]:
    """Remove each seen set once. A second copy comes from an execution that ended later."""
    return tuple((Counter(sets) - Counter(seen)).elements())


def _answer(baseline: Baseline) -> str:
    settled, previous = baseline.settled, baseline.previous
    if baseline.is_certain:
        return f"{settled.digest} {settled.size_bytes}" if settled else ""
    reports = [one.partition(" ") for one in baseline.sent]
    unsettled = [
        (one.references[0], sent)
        for one in dict.fromkeys(baseline.unsettled)
        for sent in [rest for digest, _, rest in reports if digest == one.digest] or [""]
    ]
    return UncertainBaseline(
        settled.references[0] if settled else None,
        [reference for reference, _ in unsettled],
        baseline.undelivered,
        previous.references[0] if previous else None,
        [sent for _, sent in unsettled],
    ).encode()


def _add_references(state: ClusterState, sets: Sequence[StoredSet], changes: Changes) -> None:
    for part in (part for one in sets for part in one.references):
        document_refs.add_reference(state, changes, digest=part.digest, size_bytes=part.size_bytes)
