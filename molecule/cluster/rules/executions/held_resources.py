"""Release the queue items, `dedup` claims and ordering key of a finished execution.

An execution that is cancelled or times out ends immediately, but its last request may still be in
flight. Another execution must not receive the same item or claim until that request has ended.

Invariant: an execution has leftovers only while it or one of its children is a straggler.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import (
    diff_baselines,
    item_queues,
    key_claims,
    key_reservations,
    key_sets,
)
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.cluster.state.records.held_resources import Leftovers
from molecule.model.effect import PROGRESS_SAVED
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_PROGRESS_PAST_FAILURES_RULES: Final = 13
"""An execution that has failed only because of its dead letters saves its progress."""


def has_any(state: ClusterState, execution: Execution) -> bool:
    """Return whether the execution holds something that it would keep as a straggler."""
    progress = execution.progress
    has_taken = progress is not None and bool(progress.items or progress.claims)
    has_taken = has_taken or execution.id in state.held_key_sets
    return state.rules_version >= replay_table.STRAGGLER_RESOURCES and (
        has_taken or execution.item_key is not None
    )


def record_delivery(execution: Execution, command: wire.RecordCheckpoint | wire.EndAttempt) -> None:
    """Store what later executions must not repeat if this one does not complete."""
    if command.HasField("partial_delivery"):
        progress = ensure_progress(execution)
        progress.reserves_keys = command.partial_delivery.reserves_keys
        for one in command.partial_delivery.sent:
            if (comparison := progress.compared.get(one.step)) is not None:
                progress.compared[one.step] = comparison._replace(sent=one.changes)


def hold_back(
    state: ClusterState, execution: Execution, held: wire.HeldBack, changes: Changes
) -> None:
    """Discard the cursors, baselines and claims that a completing execution must not save."""
    diff_baselines.hold_back(state, execution, held, changes)
    claims, effects = ensure_progress(execution).claims, set(held.effects)
    names = [name for name in claims if held.all_claims or state.claims[name].effect in effects]
    key_claims.release(state, execution.id, names, changes)
    for name in names:
        del claims[name]
    if held.all_claims:
        key_sets.release(state, execution.id, changes)
    else:
        key_sets.release_effects(state, execution.id, effects, changes)


def save_progress(
    state: ClusterState, execution: Execution, held: wire.HeldBack, changes: Changes
) -> None:
    """Save the progress of a failing execution whose failed documents are all dead letters."""
    if state.rules_version < _PROGRESS_PAST_FAILURES_RULES:
        return
    hold_back(state, execution, held, changes)
    progress = ensure_progress(execution)
    diff_baselines.finish(state, execution, changes, is_delivered=True)
    key_claims.commit(state, execution, changes)
    items, completed = progress.items, ExecutionState.COMPLETED
    item_queues.finish(state, execution.environment, items, completed, changes)
    progress.compared, progress.claims, progress.items = {}, {}, {}
    progress.reserves_keys = False
    changes.add_event(state, execution, PROGRESS_SAVED, {}, always=True)


def finish(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Commit or release a finished execution's claims and queue items, unless it may still run."""
    progress, item_key = execution.progress, execution.item_key
    claims, items = (progress.claims, progress.items) if progress is not None else ({}, {})
    key_sets.on_finished(state, execution, changes)
    if not (claims or items or item_key or execution.id in state.held_key_sets):
        return
    item_queues.count_key(state, execution.environment, item_key, execution.process, -1)
    if execution.state is ExecutionState.COMPLETED:
        key_claims.commit(state, execution, changes)
        item_queues.finish(state, execution.environment, items, execution.state, changes)
        return
    if progress is not None and progress.reserves_keys:
        key_reservations.reserve(state, execution, changes)
    leftovers = Leftovers(execution.environment, execution.state, items, tuple(claims), item_key)
    key = KeyName(execution.environment, execution.process, execution.concurrency_key)
    if state.rules_version >= replay_table.STRAGGLER_RESOURCES and has_stragglers(
        state, execution.id, key
    ):
        changes.dirty.mark("leftovers", execution.id)
        put(state, execution.id, leftovers)
    else:
        _release(state, execution.id, leftovers, changes)


def put(state: ClusterState, execution: ExecutionId, leftovers: Leftovers) -> None:
    """Insert leftovers into the table, and block their ordering key for every process."""
    state.leftovers[execution] = leftovers
    item_queues.count_key(state, leftovers.environment, leftovers.item_key, "", 1)


def on_straggler_gone(
    state: ClusterState, straggler: ExecutionId, key: KeyName, changes: Changes
) -> None:
    """Release the leftovers of a former straggler or its parent, unless another one remains."""
    execution = _whole(straggler)
    leftovers = state.leftovers.get(execution)
    if leftovers is None or has_stragglers(state, execution, key):
        return
    changes.dirty.mark("leftovers", execution)
    del state.leftovers[execution]
    item_queues.count_key(state, leftovers.environment, leftovers.item_key, "", -1)
    _release(state, execution, leftovers, changes)


def has_stragglers(state: ClusterState, execution: ExecutionId, key: KeyName) -> bool:
    """Return whether the execution or one of its children is a straggler."""
    return any(_whole(name) == execution for name in state.key_stragglers.get(key, ()))


def _whole(execution: ExecutionId) -> ExecutionId:
    return part_ids.parent_of(execution) or execution


def _release(
    state: ClusterState, execution: ExecutionId, leftovers: Leftovers, changes: Changes
) -> None:
    key_sets.release(state, execution, changes)
    key_claims.release(state, execution, leftovers.claims, changes)
    item_queues.finish(state, leftovers.environment, leftovers.items, leftovers.state, changes)
