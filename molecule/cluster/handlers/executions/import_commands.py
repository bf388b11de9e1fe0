"""Add an execution that only the replaced primary had to the history, without running it.

Invariant: the execution keeps its time of acceptance and its known effects, so that the repair
planner treats it like a failure in this cluster.
"""

from typing import Any, Final

import orjson

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.lifecycle import dedup_window, transitions
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs, once_per_record, retention
from molecule.cluster.rules.executions import (
    data_loss_window,
    imported_executions,
    lost_keys,
    repairs,
    stored_keys,
)
from molecule.cluster.rules.reporting import audit_log
from molecule.cluster.rules.write_order import pages, writers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import (
    NO_GROUP,
    NO_PAYLOAD,
    Execution,
    PayloadSummary,
    ensure_progress,
)
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.write_log import WriteLog
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, IdempotencyKey, ProcessName, VersionId
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1.write_log_pb2 import ImportRecords, WriteEntry

_ERASURE_KIND: Final = "erasure"
_OPEN_FAILURE: Final = {
    "error_code": "imported",
    "error": "the replaced primary left this work undelivered: run `molecule repair`",
}


def import_execution(
    state: ClusterState, command: wire.SubmitExecution, changes: Changes
) -> Outcome:
    """Record the execution and its audit event, unless the cluster already has its input."""
    imported = command.imported
    if known := _present_as(state, command):
        return Applied(0, {"execution": known, "repeated": True})
    deployment = state.deployments.get((command.environment, ProcessName(command.process)))
    if deployment is None or deployment.is_deleted:
        return Rejected("unknown_process")
    effects = _decode_effects(imported.effects)
    if effects is None or not _is_valid(state, command):
        return Rejected("invalid", {"field": "imported"})
    if _has_erasure_after(state, imported.erasures_index):
        return Rejected("import_outdated")

    # The execution's own version may have been deployed in the data-loss window.
    version = state.versions[deployment.process, deployment.version]
    may_have_duplicate = (
        imported.may_have_run
        or command.idempotency_key in state.keys
        or imported_executions.may_have_forgotten_keys(
            state, dedup_window.window_ms(state, version)
        )
    )
    execution = _new_execution(state, command, changes)
    changes.add_event(state, execution, "accepted", {"actor": execution.actor, "hint": "no_hint"})
    changes.add_event(state, execution, "imported", {"performed": effects})
    is_expired = not imported.attempts and 0 < command.expires_at_ms <= state.time_ms
    transitions.record_imported(
        state,
        execution,
        version,
        changes,
        target=ExecutionState.CANCELLED if is_expired else ExecutionState(imported.state),
        error=_OPEN_FAILURE if imported.is_open and not is_expired else {},
        result=_store(state, changes, execution.id, "result", imported.result),
    )
    if imported.is_input_erased:
        row = changes.history[-1]
        changes.history[-1] = row._replace(view={**row.view, "input_erased": True})
    is_closed = imported.state == ExecutionState.FAILED and not imported.is_open
    repairs.on_imported(
        state, execution, changes, is_closed=is_closed, may_have_duplicate=may_have_duplicate
    )
    _update_write_log(state, execution, imported, changes)
    if effects.get("once"):
        lost_keys.on_effects_imported(state, (execution.environment, execution.process), changes)
    audit_log.append(state, wire.AppendAudit(events=[imported.audit]), changes)
    return Applied(0, {"execution": execution.id})


def import_records(state: ClusterState, command: ImportRecords, changes: Changes) -> Outcome:
    """Add the keys and writes of a lost execution or of a draft, so that later ones check them."""
    if _has_erasure_after(state, command.erasures_index):
        return Rejected("import_outdated")
    wanted = (key.name for key in command.keys if key.must_be_free)
    if not all(once_per_record.Record(state, command.environment, one).is_new for one in wanted):
        return Rejected("record_taken")
    for key in command.keys:
        once_per_record.on_imported(state, command.environment, key)
    if command.reconciled:
        lost_keys.on_reconciled(state, command.environment, command.reconciled)
    name = (command.environment, ProcessName(command.process))
    if command.writes and name in state.deployments:
        log = state.write_logs.setdefault(name, WriteLog())
        writers.touch(name, changes)
        for given in command.writes:
            entry = WriteEntry()
            entry.CopyFrom(given)
            # A clock that was ahead must not keep this cluster's next inputs from being written.
            entry.at_ms = min(entry.at_ms, state.time_ms - 1)
            pages.append(state, name, log, entry)
    return Applied(0, {})


def _has_erasure_after(state: ClusterState, index: int) -> bool:
    return any(one.version > index for one in state.access.kinds.get(_ERASURE_KIND, {}).values())


def _update_write_log(
    state: ClusterState, execution: Execution, imported: wire.ImportedExecution, changes: Changes
) -> None:
    if state.rules_version < replay_table.WRITE_LOG:
        return
    name = (execution.environment, execution.process)
    log = state.write_logs.setdefault(name, WriteLog())
    writers.touch(name, changes)
    writers.count_failures(state, *name, imported.is_open, changes)
    if not imported.has_logged_writes:
        # Its serial is another cluster's, so it may be newer than anything of its millisecond.
        log.unlisted = max(log.unlisted, (execution.accepted_at_ms + 1, 0))


def _present_as(state: ClusterState, command: wire.SubmitExecution) -> str:
    name = ExecutionId(command.execution)
    tables = (state.executions, state.ended, state.repairs)
    if any(name in table for table in tables) or retention.find(state, name) is not None:
        return name
    if (other := state.keys.get(command.idempotency_key)) is None:
        return ""
    record = state.executions.get(other) or stored_keys.require(state, other)
    return other if record.body_digest == command.imported.body_fingerprint else ""


def _decode_effects(encoded: bytes) -> dict[str, Any] | None:
    try:
        effects = orjson.loads(encoded)
    except ValueError:
        return None
    return effects if isinstance(effects, dict) else None


def _is_valid(state: ClusterState, command: wire.SubmitExecution) -> bool:
    name = command.execution
    return (
        bool(name and command.idempotency_key)
        and {part_ids.SEPARATOR, "/"}.isdisjoint(name)
        and command.imported.state in TERMINAL
        and imported_executions.substitute_key(name) not in state.keys
    )


def _new_execution(
    state: ClusterState, command: wire.SubmitExecution, changes: Changes
) -> Execution:
    name, key, imported = command.execution, command.idempotency_key, command.imported
    execution = Execution(
        id=ExecutionId(name),
        environment=command.environment,
        process=ProcessName(command.process),
        version=VersionId(command.version),
        idempotency_key=IdempotencyKey(
            imported_executions.substitute_key(name) if key in state.keys else key
        ),
        body_digest=imported.body_fingerprint or fingerprint(""),
        key_kept_ms=clamp_duration(command.key_kept_ms),
        concurrency_key=command.concurrency_key,
        group=NO_GROUP,
        origin="",
        actor=actor_text(command.actor),
        token_owner=command.token_owner,
        track=tuple(sorted(command.track.items())),
        file=command.file,
        input=_store(state, changes, name, "input", command.input),
        priority=command.priority,
        accepted_at_ms=min(imported.accepted_at_ms, state.time_ms),
        deadline_at_ms=0,
        accepted_serial=imported.serial,
        attempts=imported.attempts,
    )
    progress = ensure_progress(execution)
    progress.caught_errors = imported.caught_errors
    # Another replica of an unprotected primary may have recorded further effects.
    progress.assume = "verify" if data_loss_window.primary_lost_at_ms(state) else ""
    return execution


def _store(
    state: ClusterState, changes: Changes, execution: str, slot: str, payload: wire.Payload
) -> PayloadSummary:
    if payload.WhichOneof("body") is None:
        return NO_PAYLOAD
    return document_refs.store_payload(state, changes, execution, slot=slot, payload=payload)
