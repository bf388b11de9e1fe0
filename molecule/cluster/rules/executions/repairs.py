"""Record that a failure was repaired, and reject a repair that another one has overtaken.

A node plans a repair from the history, which the state machine cannot read. The command therefore
names the log index that the plan has seen.

Invariant: a failure is taken over once, and no repair commits without knowing of every other
repair that works on the same documents.
"""

from collections.abc import Iterator
from itertools import islice

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import retention
from molecule.cluster.rules.executions import dead_letter_resolution, dispatched_records
from molecule.cluster.rules.write_order import writers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.records.dead_letter import DeadLetterRecord
from molecule.cluster.state.records.repair import RepairRecord
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire

_Owner = tuple[str, str]


def is_closed(state: ClusterState, execution: str) -> bool:
    """Return whether a repair has taken over or dismissed an execution's failure."""
    record = state.repairs.get(execution)
    return record is not None and record.is_closed


def check(state: ClusterState, origin: str, repair: wire.Repair) -> Rejected | None:
    """Return a rejection if the plan of a repair no longer holds."""
    family = state.repairs.get(origin)
    # Redrives and a resume have different documents, so only a rerun conflicts with them.
    index = family and (family.attempt_index if repair.is_whole else family.rerun_index)
    if (index and index > repair.seen_index) or any(is_closed(state, one) for one in repair.closes):
        return Rejected("repair_outdated")
    for letter in repair.letters:
        if refusal := dead_letter_resolution.check_resolvable(state, letter):
            return Rejected("repair_outdated") if refusal.reason == "stale_read" else refusal
    return None


def on_accepted(
    state: ClusterState, execution: Execution, command: wire.SubmitExecution, changes: Changes
) -> None:
    """Record a new execution that has an origin, or repairs a record without an execution."""
    if state.rules_version < replay_table.REPAIRS:
        return
    owner, repair = (execution.environment, execution.process), command.repair
    if repair.execution or repair.skipped:
        progress = ensure_progress(execution)
        progress.repair_of, progress.skipped = repair.execution, tuple(repair.skipped)
    dispatched_records.on_repaired(state, repair.execution, execution)
    if repair.repeats_records:
        ensure_progress(execution).repeats_records = True
    if not execution.origin:
        return
    # A trigger that delivers a failed event again has no plan.
    is_whole = repair.is_whole or command.rerun_failed_before_ms > 0
    family = _record(state, execution.origin, owner)
    family = family._replace(
        attempts=family.attempts + 1,
        attempt_index=state.index,
        rerun_index=state.index if is_whole else family.rerun_index,
    )
    _store(state, execution.origin, family, changes)
    resolution = DeadLetterRecord(
        execution=execution.id, actor=execution.actor, reason="its input was run again"
    )
    close(state, owner, repair, resolution, changes)


def on_redelivered(state: ClusterState, failed: str, rerun: Execution, changes: Changes) -> None:
    """Close the failure of an event that its trigger has delivered again."""
    if state.rules_version >= replay_table.REPAIRS and not is_closed(state, failed):
        record = _record(state, failed, (rerun.environment, rerun.process))
        _store(state, failed, record._replace(is_closed=True, successor=rerun.id), changes)


def on_imported(
    state: ClusterState,
    execution: Execution,
    changes: Changes,
    *,
    is_closed: bool,
    may_have_duplicate: bool,
) -> None:
    """Record an execution from a replaced primary."""
    owner = (execution.environment, execution.process)
    record = RepairRecord(*owner, is_closed=is_closed, may_have_duplicate=may_have_duplicate)
    _store(state, execution.id, record, changes)


def close(
    state: ClusterState,
    owner: _Owner,
    repair: wire.Repair,
    resolution: DeadLetterRecord,
    changes: Changes,
) -> None:
    """Close the executions and resolve the dead letters that a repair names."""
    for name in repair.closes:
        record = _record(state, name, owner)
        _store(
            state, name, record._replace(is_closed=True, successor=resolution.execution), changes
        )
    for letter in repair.letters:
        if dead_letter_resolution.find_resolved(state, letter.id) is None:
            dead_letter_resolution.resolve(state, letter, changes, resolution)
            on_letter_resolved(state, letter, changes)


def on_letter_resolved(state: ClusterState, letter: wire.LetterRef, changes: Changes) -> None:
    """Close an execution that failed only because of its dead letters, with the last of them."""
    if letter.failed_documents and not is_closed(state, letter.execution):
        record = _record(state, letter.execution, (letter.environment, letter.process))
        count = record.resolved_letters + 1
        record = record._replace(resolved_letters=count, is_closed=count >= letter.failed_documents)
        _store(state, letter.execution, record, changes)


def has_expired(state: ClusterState) -> bool:
    """Return whether any record has outlived the history of its execution."""
    return next(_expired(state), None) is not None


def purge_expired(state: ClusterState, changes: Changes, *, at_most: int) -> None:
    """Delete the oldest records whose executions have left the history."""
    for name in list(islice(_expired(state), at_most)):
        changes.dirty.mark("repairs", name)
        del state.repairs[name]


def _expired(state: ClusterState) -> Iterator[str]:
    cutoffs: dict[_Owner, int] = {}
    general_ms = retention.cutoff_ms(state, RetentionClass.HISTORY)
    for name, record in state.repairs.items():
        if record.at_ms >= general_ms:
            return
        owner = (record.environment, record.process)
        if owner not in cutoffs:
            cutoffs[owner] = retention.cutoff_for(state, RetentionClass.HISTORY, *owner)
        if record.at_ms < cutoffs[owner] and name not in state.retries:
            yield name


def _record(state: ClusterState, execution: str, owner: _Owner) -> RepairRecord:
    return state.repairs.get(execution) or RepairRecord(*owner)


def _store(state: ClusterState, execution: str, record: RepairRecord, changes: Changes) -> None:
    changes.dirty.mark("repairs", execution)
    if record.is_closed and not is_closed(state, execution):
        writers.count_failures(state, record.environment, record.process, -1, changes)
    state.serial_last += 1
    state.repairs[execution] = record._replace(at_ms=state.time_ms, serial=state.serial_last)
    state.repairs.move_to_end(execution)
