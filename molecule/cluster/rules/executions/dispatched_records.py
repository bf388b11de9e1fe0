"""Start one execution for a record that `dispatch` gets again from `dedup` or `diff`.

The result of the record's key is the id of that execution. A caller that waits must also learn how
it ended, long after the cluster has forgotten it, so the keyed store lists those that failed.
"""

from typing import Final

from molecule.cluster.rules.data import once_per_record
from molecule.cluster.rules.executions import awaited_restarts, data_loss_window
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.model.records.record_keys import DEFAULT_KEEP_MS, Refusal, Verdict
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_UNDELIVERED: Final = "once-dispatched"
"""The awaited executions that have not completed, each with the repair that has taken it over."""


def judge(
    state: ClusterState, caller: Execution, command: wire.DispatchExecution
) -> Refusal | None:
    """Return `FULL`, or a refusal that names the execution which already has the record."""
    key = command.record
    record = once_per_record.look_up(state, caller, key)
    refusal = once_per_record.judge(state, caller, record, key)
    if refusal is None or refusal.verdict is Verdict.FULL:
        return refusal
    if refusal.verdict not in (Verdict.SENT, Verdict.DIFFERS):
        return None  # The change is new to the other process, which must decide what it means.
    return Refusal(Verdict.SENT, latest_repair(state, refusal.result))


def may_have_lost_key(state: ClusterState, caller: Execution, key: wire.RecordKey) -> bool:
    """Return whether a restore may have lost an execution that was started for this record."""
    lost_at_ms, _ = data_loss_window.missing_keys(state, caller)
    # A key from `diff` covers one change, which the first complete run has settled.
    return bool(lost_at_ms) and not key.version and state.time_ms < lost_at_ms + key.keep_ms


def latest_repair(state: ClusterState, started: str) -> str:
    """Return the execution that has last taken over an awaited one, or else that one."""
    while successor := state.keyed.get(_UNDELIVERED, started.encode()):
        started = successor.decode()
    return started


def on_awaited(state: ClusterState, child: Execution, submission: wire.SubmitExecution) -> None:
    """List a new execution for which its caller waits, with or without a record's key."""
    _list(state, child.id, "")
    awaited_restarts.on_started(state, child, submission)


def has_failed(state: ClusterState, started: str) -> bool:
    """Return whether an awaited execution has ended without completing."""
    is_listed = state.keyed.get(_UNDELIVERED, started.encode()) is not None
    return is_listed and started not in state.executions


def on_started(
    state: ClusterState, caller: Execution, command: wire.DispatchExecution, started: str
) -> None:
    """Confirm the record's key."""
    record = once_per_record.look_up(state, caller, command.record)
    record.hold(caller, command.record, command.effect_key)
    record.finish(started.encode())
    record.row.last.execution = ""  # The result holds none of the caller's data to erase.
    record.save()
    if command.wait and started in state.executions:
        _list(state, started, "")


def on_repaired(state: ClusterState, failed: str, repair: Execution) -> None:
    """Let later callers wait for the repair of an execution."""
    if state.keyed.count(_UNDELIVERED) and has_failed(state, failed):
        _list(state, failed, repair.id)
        _list(state, repair.id, "")
        awaited_restarts.on_repaired(state, failed, repair)


def on_finished(state: ClusterState, execution: Execution) -> None:
    """Remove a completed execution from the list."""
    awaited_restarts.on_finished(state, execution)
    if execution.state is ExecutionState.COMPLETED and state.keyed.count(_UNDELIVERED):
        name = execution.id.encode()
        if (execution.depth or execution.origin) and state.keyed.entry(_UNDELIVERED, name):
            state.keyed.delete(_UNDELIVERED, name)


def _list(state: ClusterState, execution: str, successor: str) -> None:
    until_ms = state.time_ms + DEFAULT_KEEP_MS
    state.keyed.put(_UNDELIVERED, execution.encode(), successor.encode(), expires_at_ms=until_ms)
