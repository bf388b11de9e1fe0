"""Handle commands that assign, checkpoint, end, cancel and wake executions.

See `submission_commands.py` for acceptance, `transitions.py` for state changes, `fencing.py` for
token checks and `effect_commands.py` for effects.

Invariant: an accepted execution finishes exactly once, and a finished execution never resumes.
"""

from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.handlers.executions import (
    foreach_child_commands,
    parked_execution_commands,
    signal_commands,
)
from molecule.cluster.lifecycle import (
    compensation,
    deadline_breaches,
    failover,
    transitions,
    unrecorded_requests,
)
from molecule.cluster.rules import replay_table, standby_protection
from molecule.cluster.rules.data import document_refs, once_per_question
from molecule.cluster.rules.executions import (
    child_executions,
    data_loss_window,
    fencing,
    held_resources,
    http_responses,
    record_journals,
    resume_points,
    state_effect_results,
    step_records,
    straggler_key_locks,
)
from molecule.cluster.rules.reporting import balance_postings, notification_outbox
from molecule.cluster.rules.scheduling import connection_gates, placement, quotas, run_queues
from molecule.cluster.rules.write_order import writers
from molecule.cluster.state.cluster_state import ClusterState, Node
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import (
    NO_NODE,
    NO_PAYLOAD,
    Execution,
    PayloadSummary,
    ensure_progress,
)
from molecule.cluster.state.replicated_limits import clamp_duration
from molecule.model.effect import Effect
from molecule.model.naming.ids import ExecutionId, NodeId
from molecule.model.records.record_keys import WAIT_MS_MAX
from molecule.model.runtime.execution_states import ExecutionState, WaitReason
from molecule.model.runtime.scheduling_reasons import DOCUMENTS_MISSING
from molecule.wire.v1 import commands_pb2 as wire

_S: Final = ExecutionState


def assign_execution(
    state: ClusterState, command: wire.AssignExecution, changes: Changes
) -> Outcome:
    """Assign a pending execution to the node that the leader chose, with a new fencing token.

    The choice is validated again, because the state may have changed since it was made.
    """
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        return Rejected("unknown_execution")
    if execution.state is not _S.PENDING:
        return Rejected("not_pending", {"state": execution.state.value})
    node = state.nodes.get(NodeId(command.node))
    if node is None or node.incarnation != command.incarnation:
        return Rejected("stale_incarnation")
    refusal = _assignment_blocker(state, execution, node)
    if refusal:
        return Rejected(refusal)

    not_chosen = [{"node": other.node, "reason": other.reason} for other in command.not_chosen]
    facts = {"reason": command.reason, "not_chosen": not_chosen}
    token = transitions.assign(state, execution, node, changes, facts=facts)
    return Applied(token, {"attempt": execution.attempts})


def _assignment_blocker(state: ClusterState, execution: Execution, node: Node) -> str:
    """Return why the pending execution cannot be assigned to the node now; empty if it can."""
    if not node.is_schedulable:
        return "not_schedulable"
    if node.slots_free <= 0:
        return "no_slot"
    if not execution.ready_serial:
        return "key_held"
    if run_queues.is_paused(state, execution.environment, execution.process):
        return "paused"
    if quotas.is_at_running_quota(state, execution.environment):
        return "quota"
    if not execution.started_at_ms and 0 < execution.expires_at_ms <= state.time_ms:
        return "expired"
    if execution.progress is not None and execution.progress.held_for not in (NO_NODE, node.id):
        return "held_for"
    version = run_queues.version_of(state, execution)
    return "" if placement.fits(state, execution.environment, version, node) else "labels"


def record_checkpoint(
    state: ClusterState, command: wire.RecordCheckpoint, changes: Changes
) -> Outcome:
    """Record the position from which an execution resumes.

    A checkpoint whose sequence number has already been recorded is ignored.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_checkpoint(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="checkpoint"
        )
    # The mode can change during an attempt, so every checkpoint reports it.
    facts = {"answer": WaitReason.STANDBY.value} if standby_protection.is_protected(state) else {}
    if command.sequence != execution.sequence + 1:
        if 0 < command.sequence <= execution.sequence:
            return Applied(execution.sequence, {"repeated": True, **facts})
        return Rejected("gap", {"expected": execution.sequence + 1})
    dead_letters = command.dead_letters
    if not step_records.dead_letters_fit(state, execution, dead_letters):
        return Rejected("limit", {"limit": "dead_letters_per_execution_max"})
    if not http_responses.is_valid(command):
        return Rejected("invalid", {"field": "answer"})

    changes.touch(execution)
    progress = ensure_progress(execution)
    progress.position = document_refs.replace_payload(
        state,
        changes,
        execution.id,
        slot="position",
        payload=command.position,
        previous=progress.position,
    )
    progress.sequence += 1
    if command.HasField("writes"):
        writers.apply_report(state, execution, command.writes, changes)
    writers.on_checkpoint(state, execution, changes)
    step_records.record_sent(execution, command.sent_to)
    step_records.record_caught_errors(execution, command.caught_errors)
    balance_postings.record_tally(execution, command.tally)
    held_resources.record_delivery(execution, command)
    compensation.record_status(execution, command.undo)
    if progress.intents:
        _drop_checkpointed_intents(state, execution, command, changes)
    if progress.answers:
        state_effect_results.drop_confirmed_results(execution)
    if progress.signals:
        signal_commands.consume(state, execution, command.consumed, changes)
    http_responses.store(state, execution, command, changes)
    step_records.record_steps(state, execution, command.steps, changes)
    if command.samples:
        step_records.store_samples(execution, command.samples, changes)
    if dead_letters:
        step_records.store_dead_letters(state, execution, dead_letters, changes)
    record_journals.store(state, execution, command.journal, changes, sequence=command.sequence)
    changes.add_event(state, execution, "checkpoint", {"sequence": progress.sequence})
    if command.approvals or progress.awaited:
        # Only a checkpoint with a check for signals lists the approvals.
        kept = () if command.counts_signals else once_per_question.untimed(state, execution)
        signal_commands.open_approvals(state, execution, command.approvals, changes)
        progress.awaited = progress.awaited or kept
    if command.counts_signals:
        signals = signal_commands.count_unconsumed(execution)
        return Applied(progress.sequence, {"value": signals, **facts})
    return Applied(progress.sequence, facts)


def _drop_checkpointed_intents(
    state: ClusterState, execution: Execution, command: wire.RecordCheckpoint, changes: Changes
) -> None:
    """Remove the intents whose results the checkpoint now contains.

    An unconfirmed intent is kept, unless its effect is idempotent and its step has finished, which
    means that the request was sent.
    """
    passed = {step.step for step in command.steps}
    intents = ensure_progress(execution).intents
    for key, intent in list(intents.items()):
        is_over = intent.step in passed and intent.effect is Effect.IDEMPOTENT
        if is_over or not intent.is_open:
            if intent.request_digest:
                document_refs.release(state, changes, (intent.request_digest,))
            del intents[key]


def end_attempt(state: ClusterState, command: wire.EndAttempt, changes: Changes) -> Outcome:
    """Apply the owner's final report for the current attempt."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_end(execution, command.token):
        if _is_repeated_end(state, command):
            return fencing.repeated_outcome(command.token)
        if straggler_key_locks.handle_final_ack(state, command, changes):
            return Applied(command.token, {"stopped": True})
        command_name = f"end:{command.state}"
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name=command_name
        )
    is_terminal = command.state in _TERMINAL_ENDS
    # An attempt without open effects may always finish.
    if execution.intents or not is_terminal:
        rejection = _check_end_state(execution, command.state)
        if rejection is not None:
            return rejection
    if not step_records.dead_letters_fit(state, execution, command.dead_letters):
        return Rejected("limit", {"limit": "dead_letters_per_execution_max"})
    if not http_responses.is_valid(command):
        return Rejected("invalid", {"field": "answer"})

    changes.touch(execution)
    step_records.record_sent(execution, command.sent_to)
    step_records.record_caught_errors(execution, command.caught_errors)
    balance_postings.record_tally(execution, command.tally)
    held_resources.record_delivery(execution, command)
    if command.HasField("writes"):
        writers.apply_report(state, execution, command.writes, changes)
    if is_terminal and child_executions.any_unfinished(execution):
        foreach_child_commands.wait_for_children(state, execution, changes)
        return Applied(command.token, {"state": execution.state.value})

    http_responses.store(state, execution, command, changes)
    execution.token_ended = execution.token
    if command.state != _S.WAITING:
        unrecorded_requests.mark_possibly_unrecorded(state, execution)
    ensure_progress(execution).documents_failed += command.documents_failed
    step_records.record_steps(state, execution, command.steps, changes)
    step_records.store_samples(execution, command.samples, changes)
    step_records.store_dead_letters(state, execution, command.dead_letters, changes)
    record_journals.store(state, execution, command.journal, changes)
    if command.HasField("rows"):
        step_records.record_row_totals(state, execution, command.rows, changes)
    result = NO_PAYLOAD
    is_final = is_terminal and not execution.is_cancel_pending
    if command.HasField("result") and is_final:
        result = document_refs.store_payload(
            state, changes, execution.id, slot="result", payload=command.result
        )
    if is_final and command.state == _S.COMPLETED and command.HasField("held_back"):
        held_resources.hold_back(state, execution, command.held_back, changes)
    if is_final and command.state == _S.FAILED and command.HasField("held_back"):
        held_resources.save_progress(state, execution, command.held_back, changes)
    if is_final and command.state == _S.FAILED and command.HasField("resume_point"):
        result = resume_points.store(state, execution, command.resume_point, changes, result=result)
    _apply_end_state(state, execution, command, changes, result=result)
    return Applied(command.token, {"state": str(execution.state)})


_TERMINAL_ENDS: Final = (_S.COMPLETED, _S.FAILED)
_ENDS: Final = (*_TERMINAL_ENDS, _S.IN_DOUBT, _S.WAITING, _S.PENDING)


def _check_end_state(execution: Execution, target: str) -> Rejected | None:
    """Return a rejection if the attempt may not end in the state `target`."""
    in_doubt = [key for key, intent in execution.intents.items() if intent.is_in_doubt]
    is_compensation_failed = target == _S.COMPENSATION_FAILED and compensation.may_park(execution)
    is_compensated = target == _S.CANCELLED and execution.is_cancelled
    if target not in _ENDS and not is_compensation_failed and not is_compensated:
        return Rejected("invalid", {"field": "state"})
    if (target in _TERMINAL_ENDS or is_compensated) and in_doubt:
        return Rejected("effects_open", {"count": len(in_doubt)})
    if target == _S.IN_DOUBT and not in_doubt:
        return Rejected("nothing_in_doubt")
    return None


def _is_repeated_end(state: ClusterState, command: wire.EndAttempt) -> bool:
    execution_id = ExecutionId(command.execution)
    execution = state.executions.get(execution_id) or state.ended.get(execution_id)
    return execution is not None and execution.token_ended == command.token > 0


def _apply_end_state(
    state: ClusterState,
    execution: Execution,
    command: wire.EndAttempt,
    changes: Changes,
    *,
    result: PayloadSummary,
) -> None:
    reason = step_records.truncate(state, command.reason)
    if command.state in _TERMINAL_ENDS and execution.is_cancel_pending:
        # The execution was cancelled before it finished, so another attempt must compensate it.
        transitions.requeue(state, execution, changes, reason="cancelled")
        return
    if data_loss_window.lacks_documents(state, execution, command):
        transitions.park(state, execution, _S.HELD, changes, reason=DOCUMENTS_MISSING, facts={})
        return
    # A cancelled execution must not start a possibly endless wait. It waits only for in-doubt
    # effects.
    is_waiting = command.state == _S.WAITING and execution.is_cancel_pending
    is_stopped = is_waiting and state.rules_version >= replay_table.COMPENSATED_CANCEL
    match ExecutionState(command.state):
        case _S.CANCELLED as target:
            cancelled = ensure_progress(execution).cancelled
            transitions.end(state, execution, target, changes, reason=cancelled)
        case _S.COMPLETED | _S.FAILED as target:
            if target is _S.COMPLETED:
                deadline_breaches.check_document_count(state, execution, command.documents, changes)
            transitions.end(
                state,
                execution,
                target,
                changes,
                reason=reason,
                error_code=step_records.truncate(state, command.error_code),
                error=step_records.truncate(state, command.error),
                step=step_records.truncate(state, command.step),
                result=result,
            )
        case _S.IN_DOUBT:
            state.totals["in_doubt"] += 1
            _, effects = failover.escalate_doubts(execution)
            facts = {"effects": effects, "step": command.step}
            if command.error_code and state.rules_version >= replay_table.DOUBT_ERROR_CODE:
                facts["error_code"] = step_records.truncate(state, command.error_code)
            transitions.park(
                state, execution, _S.IN_DOUBT, changes, reason=reason or "in_doubt", facts=facts
            )
        case _S.COMPENSATION_FAILED as target:
            error_fields = {
                "step": command.step,
                "error_code": command.error_code,
                "error": command.error,
            }
            facts = {
                name: step_records.truncate(state, text) for name, text in error_fields.items()
            }
            transitions.park(
                state, execution, target, changes, reason=reason or "undo", facts=facts
            )
        case _S.WAITING if not is_stopped:
            _wait(state, execution, command, changes, reason=reason or "wait")
        case _:
            until_ms = transitions.in_flight_until_ms(state, execution)
            reason = "cancelled" if is_stopped else reason or "handed_back"
            if until_ms:
                transitions.wait(state, execution, changes, until_ms=until_ms, reason=reason)
            else:
                transitions.requeue(state, execution, changes, reason=reason)


def _wait(
    state: ClusterState,
    execution: Execution,
    command: wire.EndAttempt,
    changes: Changes,
    *,
    reason: str,
) -> None:
    """Start the wait that the owner requested; an awaited signal may already have arrived."""
    waits = signal_commands.ask_questions(state, execution, command.awaited, changes)
    awaited = tuple(waits.awaited)
    until_ms = max(command.wait_until_ms, state.time_ms + clamp_duration(command.wait_ms))
    is_timed = command.wait_until_ms > 0 or command.wait_ms > 0
    if waits.follows_other:
        # The other execution may end without a decision, and this one must then ask.
        again_ms = state.time_ms + WAIT_MS_MAX
        until_ms, is_timed = min(until_ms, again_ms) if is_timed else again_ms, True
        reason = (
            WaitReason.RECORD.value if reason == WaitReason.APPROVAL and not awaited else reason
        )
    is_known_gate = (execution.environment, command.gate) in state.connections
    if not is_timed and (awaited or is_known_gate or (command.until_released and not command.gate)):
        until_ms = 0
    else:
        until_ms = max(until_ms, transitions.in_flight_until_ms(state, execution))
    transitions.wait(
        state,
        execution,
        changes,
        step=step_records.truncate(state, command.step),
        until_ms=until_ms,
        reason=reason,
        awaited=awaited,
        gate=command.gate,
    )
    # A question about a record is announced only now, even if the execution continues at once.
    notification_outbox.notify_approvers(state, execution, waits.first_routes, changes)
    transitions.resume_if_signalled(state, execution, changes)
    notification_outbox.notify_approvers(state, execution, waits.routes, changes)


def cancel_execution(
    state: ClusterState, command: wire.CancelExecution, changes: Changes
) -> Outcome:
    """End an execution as CANCELLED from any state; later commands of its owner are rejected.

    If compensation is required, the execution continues only to run it.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        ended = state.ended.get(ExecutionId(command.execution))
        if ended is None:
            return Rejected("unknown_execution")
        if ended.state is _S.CANCELLED:
            return Applied(0, {"repeated": True})
        return Rejected("wrong_state", {"state": ended.state.value})
    is_parked = execution.state in parked_execution_commands.RELEASABLE
    if execution.undo and is_parked and state.rules_version >= replay_table.COMPENSATED_CANCEL:
        # The execution resumes to compensate, and only an operator could resume it later, so reject
        # the command if it is too early now.
        early = parked_execution_commands.check_safe_to_resume(state, execution)
        if early is not None:
            return early

    actor = actor_text(command.actor)
    changes.touch(execution)
    changes.add_event(state, execution, "cancel", {"actor": actor})
    reason = step_records.truncate(state, command.reason) or "cancelled"
    if execution.undo:
        compensation.cancel(state, execution, changes, reason=reason)
        for part in child_executions.unfinished(state, execution):
            transitions.end(state, part, _S.CANCELLED, changes, reason=reason)
        return Applied(0, {"undoes": True})
    transitions.end(state, execution, _S.CANCELLED, changes, reason=reason)
    return Applied()


def release_execution(
    state: ClusterState, command: wire.ReleaseExecution, changes: Changes
) -> Outcome:
    """Resume a waiting execution whose time is up or that a connection gate admits."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        return Rejected("unknown_execution")
    progress = execution.progress
    if execution.state is not _S.WAITING or progress is None:
        return Rejected("wrong_state", {"state": execution.state.value})
    if progress.wait_number != command.wait_number:
        return Rejected("stale_wait", {"current": progress.wait_number})
    # A wait without a time limit may end at any moment, but not while a request may be in flight.
    in_doubt_until_ms = transitions.in_flight_until_ms(state, execution)
    not_before_ms = max(progress.wait_until_ms, in_doubt_until_ms)
    connection = connection_gates.connection_of(state, execution)
    is_at_gate = connection is not None and not 0 < progress.wait_until_ms <= state.time_ms
    if is_at_gate:
        not_before_ms = in_doubt_until_ms
    if state.time_ms < not_before_ms:
        return Rejected("too_early", {"not_before_ms": not_before_ms})
    if is_at_gate and connection is not None:
        if not connection_gates.admission_capacity(state, connection, time_ms=state.time_ms):
            return Rejected("gate_closed", {"until_ms": connection.open_until_ms})
        connection_gates.grant_pass(state, execution, changes)

    transitions.requeue(state, execution, changes, reason="wait_over")
    return Applied()
