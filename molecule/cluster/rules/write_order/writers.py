"""Track the attempts that may write a process's records, and log what they have written.

An attempt normally claims its records before each request, which costs a commit. If no other work
can concern them, it is *exclusive*, and reports them with a commit that it needs anyway.

An exclusive load lists only its first 1,000 records. It starts to claim at its first bad row, or
within a second after other work has arrived.

Invariant: no claim is granted while an exclusive attempt may have written its records.
"""

from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.scheduling.list_queues import KEY_PREFIX
from molecule.cluster.rules.write_order import interrupted_writes, pages, stored_versions
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.concurrency_key import KeyName
from molecule.cluster.state.records.write_log import DataAge, Position, WriteLog, Writer
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ProcessName
from molecule.model.records.record_labels import SCHEME_LENGTH
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import write_log_pb2 as wire

_AGES: Final = "input_ages"
_QUEUE_COMPARED_MAX: Final = 16
_CLOCK_AHEAD_MS_MAX: Final = 1_000
"""A due time beyond this has not come from a wait, and must not keep out future writes."""


def decode_age(age: wire.DataAge) -> DataAge:
    """Convert the protobuf message."""
    return DataAge(*(getattr(age, name) for name in DataAge._fields))


def age_of(state: ClusterState, execution: Execution) -> DataAge:
    """Return the age of an execution's data. A child execution starts with its parent's."""
    whole = _whole(state, execution)
    accepted = (whole.accepted_at_ms, whole.accepted_serial)
    return execution.data_age or whole.data_age or DataAge(*accepted, *accepted)


def _whole(state: ClusterState, execution: Execution) -> Execution:
    parent = part_ids.parent_of(execution.id)
    return state.executions.get(parent, execution) if parent else execution


def inherit_age(state: ClusterState, execution: Execution, planned: wire.DataAge) -> None:
    """Give a repair, or an event that was delivered again, the age of its original input."""
    if state.rules_version < replay_table.WRITE_LOG:
        return
    stored = state.keyed.get(_AGES, execution.origin.encode()) or b""
    age = decode_age(wire.DataAge.FromString(planned.SerializeToString() + stored))
    if age.input_ms:
        own = age._replace(read_ms=execution.accepted_at_ms, read_serial=execution.accepted_serial)
        execution.data_age = age if age.read_ms else own


def on_dispatched(
    state: ClusterState, caller: Execution, child: Execution, changes: Changes
) -> None:
    """Give a dispatched execution the age of its caller's input, if its data comes from there."""
    if not _passes_age_on(state, caller):
        return
    age, serial = age_of(state, caller), child.accepted_serial
    child.data_age = DataAge(
        age.input_ms, age.input_serial, child.accepted_at_ms, serial, rank=serial
    )
    if child.state is ExecutionState.ASSIGNED:
        on_assigned(state, child, changes)


def _passes_age_on(state: ClusterState, caller: Execution) -> bool:
    traits = state.versions[caller.process, caller.version].traits
    is_active = state.rules_version >= replay_table.WRITE_LOG
    return is_active and version_traits.DISPATCHES_INPUT in traits


def on_accepted(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Count a new execution, and create its process's log if it needs one."""
    name = (execution.environment, execution.process)
    if name not in state.write_logs and state.rules_version >= replay_table.WRITE_LOG:
        traits = state.versions[execution.process, execution.version].traits
        if execution.record_label or version_traits.ORDERS_WRITES in traits:
            state.write_logs[name] = WriteLog()
            touch(name, changes)
    count_label(state, execution, 1)


def count_label(state: ClusterState, execution: Execution, change: int) -> None:
    """Add an unfinished execution to the index of record labels (1), or remove it (-1)."""
    if label := execution.record_label:
        labels = state.write_logs[execution.environment, execution.process].labels
        for name in (label, label[:SCHEME_LENGTH]):
            labels[name] = labels.get(name, 0) + change
            if not labels[name]:
                del labels[name]


def on_assigned(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Register an attempt, and decide whether it is exclusive."""
    name = (execution.environment, execution.process)
    if (log := state.write_logs.get(name)) is None:
        return
    is_newest = age_of(state, execution)[:2] > log.newest
    is_first = execution.attempts == 1 and not execution.origin
    is_exclusive = is_first and is_newest and is_uncontested(state, log, execution)
    log.add_writer(execution.id, Writer(is_exclusive, _now(state)))
    touch(name, changes)


def is_exclusive(state: ClusterState, execution: Execution) -> bool:
    """Return whether the current attempt may write without claims."""
    log = state.write_logs.get((execution.environment, execution.process))
    writer = log.writers.get(execution.id) if log else None
    return writer is not None and writer.is_exclusive


def covers(state: ClusterState, carrier: Execution, request: Execution) -> bool:
    """Return whether an attempt may also write the records of a new request."""
    if bool(carrier.record_label) != bool(request.record_label):
        return False
    if not is_exclusive(state, carrier):
        return True
    name = (carrier.environment, carrier.process)
    is_only_group = state.shares[name].open == len(state.shared_attempts.get(carrier.id, ())) + 2
    return is_only_group or is_uncontested(state, state.write_logs[name], request)


def labels_of(state: ClusterState, execution: Execution) -> list[str]:
    """Return the record labels of all requests in an attempt."""
    others = state.shared_attempts.get(execution.id, {}).values()
    return [one.record_label for one in (execution, *others)]


def is_uncontested(state: ClusterState, log: WriteLog, execution: Execution) -> bool:
    """Return whether no failure is open, and all work on the same records waits behind this one."""
    if log.open_failures and state.time_ms < log.failed_at_ms + pages.KEPT_MS:
        return False
    if log.interrupted and interrupted_writes.pending(state, log):
        return False
    rivals = unfinished = state.shares[execution.environment, execution.process].open
    if label := execution.record_label:
        rivals += log.labels[label] - log.labels[label[:SCHEME_LENGTH]]
    if rivals == 1:
        return True
    key = KeyName(execution.environment, execution.process, execution.concurrency_key)
    queue = state.key_queues.get(key, ())
    if state.versions[execution.process, execution.version].concurrency_limit > 1:
        return False
    if len(queue) == unfinished:
        return not any(other != execution.id for other in log.writers)
    return len(queue) == rivals <= _QUEUE_COMPARED_MAX and all(
        state.executions[one].record_label == label for one in queue
    )


def writer_of(
    state: ClusterState, execution: Execution, changes: Changes
) -> tuple[WriteLog, Writer]:
    """Return the records of a running attempt, in order to change them.

    A stored version may have no trait that announces its writes, so they may be new.
    """
    name = (execution.environment, execution.process)
    touch(name, changes)
    log = state.write_logs.get(name) or state.write_logs.setdefault(name, WriteLog())
    if execution.id not in log.writers:
        assigned = (execution.changed_at_ms, execution.accepted_serial)
        log.add_writer(execution.id, Writer(is_exclusive=False, checkpoint=assigned))
    return log, log.writers[execution.id]


def apply_report(
    state: ClusterState, execution: Execution, report: wire.WriteReport, changes: Changes
) -> None:
    """Log the requests that have ended, and release their claims."""
    name = (execution.environment, execution.process)
    log, writer = writer_of(state, execution, changes)
    for entry in report.unclaimed:
        interrupted_writes.add(state, log, execution, entry)
        pages.append(state, name, log, stamped(state, execution, entry))
    for ended in report.ended:
        if (claim := log.remove_claim(writer, ended.number)) is not None:
            claim.outcome, claim.lands_within_ms = ended.outcome, ended.lands_within_ms
            interrupted_writes.add(state, log, execution, claim)
            stored_versions.take_back(state, execution, ended.number, ended.unwritten_versions)
            pages.append(state, name, log, claim)
    if report.has_read:
        changes.touch(execution)
        at_ms, serial = writer.checkpoint
        execution.data_age = age_of(state, execution)._replace(read_ms=at_ms, read_serial=serial)


def on_checkpoint(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Advance the position that the attempt's next read will get."""
    if (execution.environment, execution.process) in state.write_logs:
        writer_of(state, execution, changes)[1].checkpoint = _now(state)


def stamped(state: ClusterState, execution: Execution, entry: wire.WriteEntry) -> wire.WriteEntry:
    """Return a copy of a worker's entry with the position and the owner of its data."""
    age, result = age_of(state, execution), wire.WriteEntry()
    result.CopyFrom(entry)
    result.at_ms, result.serial = age[2:4] if entry.follows_read else age[:2]
    if entry.due_ms > result.at_ms and (entry.follows_read or not _keeps_turn(state, execution)):
        result.at_ms = min(entry.due_ms, state.time_ms + _CLOCK_AHEAD_MS_MAX)
    else:
        result.due_ms = 0
    result.token, result.origin = execution.token, execution.origin or execution.id
    result.rank = age.rank
    result.group = age.set_aside_from or _whole(state, execution).group
    return result


def _keeps_turn(state: ClusterState, execution: Execution) -> bool:
    """Return whether later inputs wait behind a due time. The order of the queue then decides."""
    key = _whole(state, execution).concurrency_key
    is_alone = state.versions[execution.process, execution.version].concurrency_limit <= 1
    return bool(key) and not key.startswith(KEY_PREFIX) and is_alone


def on_attempt_ended(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Release the attempt's claims, and log that their requests may have been performed."""
    name = (execution.environment, execution.process)
    log = state.write_logs.get(name)
    if log is not None and (writer := log.remove_writer(execution.id)) is not None:
        touch(name, changes)
        for number in sorted(writer.claims):
            # A cancelled owner can still send the request while its lease lasts.
            claim = writer.claims[number]
            interrupted_writes.add(state, log, execution, claim, state.lease_hold_ms)
            pages.append(state, name, log, claim)


def on_finished(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Stop counting an execution, and remember a failure."""
    count_label(state, execution, -1)
    name = (execution.environment, execution.process)
    needs_age = name in state.write_logs or _passes_age_on(state, execution)
    if not needs_age or part_ids.parent_of(execution.id):
        return
    if has_failed := execution.state is not ExecutionState.COMPLETED:
        count_failures(state, *name, 1, changes)
    # A trigger's rerun has no plan to pass the age on, and the history lacks an inherited one.
    age = execution.data_age
    if (has_failed and execution.is_rerunnable) or (age and age.rank):
        age, until_ms = age_of(state, execution), state.time_ms + pages.KEPT_MS
        kept = wire.DataAge(input_ms=age.input_ms, input_serial=age.input_serial, rank=age.rank)
        value = kept.SerializeToString(deterministic=True)
        state.keyed.put(_AGES, execution.id.encode(), value, expires_at_ms=until_ms)


def count_failures(
    state: ClusterState, environment: str, process: str, change: int, changes: Changes
) -> None:
    """Count failed executions and dead letters as they are opened or closed."""
    name = (environment, ProcessName(process))
    if (log := state.write_logs.get(name)) is not None:
        touch(name, changes)
        is_recent = state.time_ms < log.failed_at_ms + pages.KEPT_MS
        log.open_failures = max(log.open_failures * is_recent + change, 0)
        if change > 0:
            log.failed_at_ms = state.time_ms


def touch(name: DeploymentName, changes: Changes) -> None:
    """Mark the row of a process's log as changed."""
    changes.dirty.mark("write_logs", f"{name[0]}/{name[1]}")


def _now(state: ClusterState) -> Position:
    state.serial_last += 1
    return state.time_ms, state.serial_last
