"""Handle the command that erases executions, dead letters, queue items and table rows.

A node finds the data, because only its state store knows the history. The command names the data
without quoting it.

The remaining records of a partly erased input could get each other's effect keys in a retry.

Invariant: erasure keeps whatever stops an effect from repeating. Idempotency keys and claims stay
as digests, and an execution is not erased while a retry of it runs.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from molecule.cluster.lifecycle import dedup_window, transitions
from molecule.cluster.rules.data import (
    item_queues,
    key_claims,
    key_table_changes,
    once_per_record,
    record_removal,
    retention,
    stored_rows,
    sync_pages,
)
from molecule.cluster.rules.executions import child_executions, dead_letter_resolution
from molecule.cluster.state import collection_timers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records import retention_policy
from molecule.cluster.state.records.key_table import KeyTable, TableName
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, LetterId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_ERASED: Final = "(erased)"


def erase_data(state: ClusterState, command: wire.EraseData, changes: Changes) -> Outcome:
    """Erase all of the named data or none of it. Data that is already gone is skipped."""
    rejection = _validate(state, command)
    if rejection is not None:
        return rejection

    for execution in list(_to_cancel(state, command)):
        # Releasing the claims would let a duplicate message repeat the execution's effects.
        key_claims.commit(state, execution, changes)
        if execution.progress is not None:
            execution.progress.claims.clear()
        transitions.end(state, execution, ExecutionState.CANCELLED, changes, reason="cancelled")
    record_removal.apply(state, command, changes)
    for rewritten in command.rewritten_executions:
        once_per_record.erase_results(state, rewritten.execution)
        if rewritten.erases_idempotency_key:
            dedup_window.erase_key(state, ExecutionId(rewritten.execution), changes)
    for batch in command.batches:
        dead_letter_resolution.rewrite_batch(state, batch, changes)
    for letter in command.letters:
        dead_letter_resolution.erase(state, letter, changes)
    for name in map(ExecutionId, command.executions):
        changes.erased_executions.append(name)
        once_per_record.erase_results(state, name)
        dedup_window.erase_key(state, name, changes)
        if (retained := retention.find(state, name)) is not None:
            retention.release(state, changes, retained)
    for key in command.record_results:
        once_per_record.erase_result(state, command.environment, key)
    for link in command.links:
        sync_pages.erase_link(state, command.environment, link)
    _erase_items(state, command, changes)
    _erase_rows(state, command, changes)
    for bulk in command.bulk_filters:
        _erase_bulk_filter(state, bulk, changes)
    return Applied(state.index)


def is_in_use(state: ClusterState, execution: str) -> bool:
    """Return whether an execution, a retry of it or its last request may still be running."""
    tables = (state.executions, state.retries, state.stragglers, state.leftovers)
    return any(execution in table for table in tables)


def can_cancel(execution: Execution) -> bool:
    """Return whether cancelling ends the execution at once, and lets no effect happen again."""
    return not (
        execution.undo
        or part_ids.parent_of(execution.id)
        or child_executions.any_unfinished(execution)
        or any(intent.is_in_doubt for intent in execution.intents.values())
        or (execution.progress is not None and execution.progress.items)
    )


def _to_cancel(state: ClusterState, command: wire.EraseData) -> Iterator[Execution]:
    for name in dict.fromkeys(command.cancel):
        execution = state.executions.get(ExecutionId(name))
        if execution is not None and can_cancel(execution):
            yield execution


def _validate(state: ClusterState, command: wire.EraseData) -> Rejected | None:
    for process in command.processes:
        if hold := retention_policy.hold_on(state.access, command.environment, process):
            return Rejected("legal_hold", {"hold": hold})
    # Other payloads, such as packages, are stored under names with a slash.
    if any("/" in name for name in command.executions):
        return Rejected("invalid", {"field": "executions"})
    if not all(dead_letter_resolution.is_id(letter.id) for letter in command.letters):
        return Rejected("invalid", {"field": "letters"})
    if not all(map(record_removal.is_valid, command.rewritten_executions)):
        return Rejected("invalid", {"field": "rewritten_executions"})
    items = (
        item_queues.find(state, QueueName(command.environment, item.queue), item.serial)
        for item in command.items
    )
    if (
        any(is_in_use(state, name) for name in command.executions)
        or any(is_in_use(state, each.execution) for each in command.rewritten_executions)
        or record_removal.is_outdated(state, command)
        or any(letter.execution in state.executions for letter in command.letters)
        # A repeated command must not count a dead letter twice against its concurrency key.
        or any(letter.seen_index < state.letters_purged_index for letter in command.letters)
        or not all(_is_current(state, batch) for batch in command.batches)
        or any(item is not None and item.holder for item in items)
    ):
        return Rejected("erasure_outdated")
    return None


def _is_current(state: ClusterState, batch: wire.RewrittenBatch) -> bool:
    """Return False if the copy could bring back a dead letter that was erased in the meantime."""
    record = state.letters.get(LetterId(batch.id))
    return record is not None and record.digests == (batch.previous_digest,)


def _erase_items(state: ClusterState, command: wire.EraseData, changes: Changes) -> None:
    for named in command.items:
        name = QueueName(command.environment, named.queue)
        if (item := item_queues.find(state, name, named.serial)) is not None:
            item_queues.remove(state, name, item, changes)
        if name in state.collections and name not in state.item_queues:
            changes.dirty.mark("collections", join_row_key(name))
            collection_timers.remove(state, name)
    for labels in command.collections:
        name = QueueName(command.environment, labels.queue)
        if (collection := state.collections.get(name)) is not None:
            changes.dirty.mark("collections", join_row_key(name))
            key = _ERASED if labels.concurrency_key else collection.concurrency_key
            state.collections[name] = replace(
                collection, key=_ERASED, track=(), concurrency_key=key
            )


def _erase_rows(state: ClusterState, command: wire.EraseData, changes: Changes) -> None:
    for table in dict.fromkeys(row.table for row in command.rows):
        name = TableName(command.environment, table)
        digests = {row.key_digest for row in command.rows if row.table == table}
        times = {row.changed_at_ms for row in command.rows if row.table == table}
        rows = state.key_tables.get(name, KeyTable()).rows
        stored = filter(None, (stored_rows.find(state, name, one) for one in sorted(digests)))
        candidates = [key for key, row in (*rows.items(), *stored) if row.changed_at_ms in times]
        for key in sorted(key for key in candidates if fingerprint(key) in digests):
            change = wire.TableChange(action="delete", key=key)
            key_table_changes.apply_change(state, name, change, changes)


def _erase_bulk_filter(state: ClusterState, name: str, changes: Changes) -> None:
    controls = state.controls
    if name in controls.bulks:
        changes.dirty.mark("bulks", name)
        controls.bulks[name].filter = _ERASED
    for (index, number), change in list(controls.history.items()):
        summary, separator, _ = change.text.partition(": ")
        if (change.kind, change.subject) == ("bulk", name) and separator:
            changes.dirty.mark("happenings", f"{index}.{number}")
            controls.history[index, number] = replace(change, text=f"{summary}: {_ERASED}")
