"""Notify executions that wait for an execution they started.

The completion is delivered as a signal in the log entry that finishes the awaited execution.

Invariant: each waiting caller is signalled exactly once, however the awaited execution finishes,
even if it finished before the wait started.
"""

from collections.abc import Mapping

from molecule.cluster import documents, forgotten_time, queues, retention
from molecule.cluster.changes import Changes
from molecule.cluster.concurrency import KeyName
from molecule.cluster.execution import Awaited, Ended, Execution, Progress, Signal
from molecule.cluster.state import ClusterState
from molecule.model import dispatches, part_ids, payload
from molecule.model.ids import ExecutionId, SignalId
from molecule.model.retention import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire


def wait_for(
    state: ClusterState, caller: Execution, started: ExecutionId, changes: Changes
) -> None:
    """Register `caller` for the completion of `started`; signal it now if already finished."""
    other = state.executions.get(started)
    if other is None:
        _tell(state, caller, started, _known_of(state, state.ended[started]), changes)
    elif caller.id not in other.callers:
        changes.touch(other)
        open_ = (one for one in other.callers if one in state.executions)
        other.callers = (*open_, caller.id)


def tell_end(
    state: ClusterState,
    ended: Execution,
    changes: Changes,
    *,
    outcome: Mapping[str, str],
    has_result: bool,
) -> list[Execution]:
    """Signal the callers of a finished execution and return them so that they can resume.

    `outcome` holds the execution's error, if any.
    """
    told = {**outcome, "state": ended.state.value, "result": "kept" if has_result else "none"}
    if part_ids.whole_of(ended.id):
        told["node"] = ended.node
    waiting = [state.executions[one] for one in ended.callers if one in state.executions]
    for caller in waiting:
        _tell(state, caller, ended.id, told, changes)
        forgotten_time.note_result(state, caller, ended, changes)
    return waiting


def would_wait_for_itself(state: ClusterState, caller: Execution, key: KeyName, limit: int) -> bool:
    """Return whether waiting for an execution with this concurrency key would deadlock.

    That happens if `caller` and the executions that wait for it already fill the key's limit.
    """
    holding, seen, waiting = 0, set(), [caller.id]
    while waiting:
        execution = state.executions.get(waiting.pop())
        if execution is not None and execution.id not in seen:
            seen.add(execution.id)
            holding += queues.key_of(execution) == key
            waiting.extend(execution.callers)
    return holding >= limit


def _known_of(state: ClusterState, ended: Ended) -> dict[str, str]:
    purged_ms = max(
        retention.horizon_ms(state, RetentionClass.COMPLETED_DOCUMENTS),
        retention.own_horizon_ms(state, ended.environment, ended.process),
    )
    result = "purged" if ended.ended_at_ms < purged_ms else "perhaps"
    return {"state": ended.state.value, "result": result}


def _tell(
    state: ClusterState,
    caller: Execution,
    ended: ExecutionId,
    told: Mapping[str, str],
    changes: Changes,
) -> None:
    name = dispatches.signal_of(ended)
    signal_id = SignalId(name)
    if signal_id in caller.signals:
        return
    changes.touch(caller)
    content = wire.Payload(inline=payload.encode_value({"execution": ended, **told}))
    slot = documents.signal_slot(signal_id)
    mark = documents.keep(state, changes, caller.id, slot=slot, payload=content)
    if caller.progress is None:
        caller.progress = Progress()
    caller.progress.signals[signal_id] = Signal(signal_id, Awaited(name), b"", mark, state.time_ms)
    facts = {"execution": ended, "state": told["state"]}
    if "node" in told:
        changes.tell(state, caller, "part_ended", {**facts, "node": told["node"]})
    else:
        changes.tell(state, caller, "dispatched_ended", facts)
