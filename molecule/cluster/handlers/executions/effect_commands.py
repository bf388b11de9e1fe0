"""Handle commands that record intents, confirm effects and resolve in-doubt effects.

`fencing.py` checks the fencing tokens.

Invariant: an in-doubt effect of class `once` is never started again, and it cannot be declared not
done while one of its requests may be in flight.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Final

import orjson

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.lifecycle import failover, transitions
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import document_refs, once_per_record
from molecule.cluster.rules.executions import (
    child_executions,
    event_reruns,
    fencing,
    state_effect_results,
    step_records,
)
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, Intent, ensure_progress
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.effect import Effect
from molecule.model.naming.ids import EffectKey, ExecutionId
from molecule.model.records.record_keys import RESULT_BYTES_MAX, Verdict
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_EFFECTS: Final = {Effect.ONCE.value: Effect.ONCE, Effect.IDEMPOTENT.value: Effect.IDEMPOTENT}

_CONFIRMED: Final = {
    "sent": "done",
    "verified_done": "done",
    "verified_not_done": "not_done",
    "failed_definitely": "not_done",
}

_ANSWERS: Final = ("done", "not_done", "fail", "ask")


def record_intents(state: ClusterState, command: wire.RecordIntents, changes: Changes) -> Outcome:
    """Record effects that are about to be sent, except those that their record's key rules out."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_intend(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="intent"
        )
    if command.sequence and command.sequence != execution.sequence:
        # This is a delayed duplicate. Its effects are finished and must not become in doubt again.
        return Rejected("stale_sequence", {"current": execution.sequence})
    if command.extends:
        return _extend_intents(state, execution, command, changes)
    fresh: dict[EffectKey, wire.Intent] = {}
    for requested in command.intents:
        key = EffectKey(requested.effect_key)
        refusal = _validate_intent(execution, requested)
        if refusal is not None:
            return refusal
        if not _is_open_already(execution, key):
            fresh[key] = requested
    open_now = sum(intent.is_open for intent in execution.intents.values())
    if open_now + len(fresh) > state.bounds.intents_open_per_execution_max:
        return Rejected("limit", {"limit": "intents_open_per_execution_max"})

    changes.touch(execution)
    begun, refused = 0, []
    for key, requested in {EffectKey(one.effect_key): one for one in command.intents}.items():
        record = None
        if requested.HasField("record"):
            record, answer = once_per_record.acquire(state, execution, requested)
            refused += [(key, *answer)] if answer else []
            # An inherited key stands for a duplicate, and a key without a request compares none.
            is_compared = requested.record.request and not requested.record.step
            if answer and answer.verdict is Verdict.DIFFERS and is_compared:
                changes.differing[execution.id] = (execution.environment, execution.process)
            if record is None:
                continue
        if key in fresh:
            _record_intent(state, execution, requested, record, changes)
            begun += 1
    deadlines = [intent.deadline_at_ms for intent in execution.intents.values() if intent.is_open]
    facts = {"value": orjson.dumps(refused).decode()} if refused else {}
    return Applied(max(deadlines, default=0), {"begun": begun, **facts})


def _extend_intents(
    state: ClusterState, execution: Execution, command: wire.RecordIntents, changes: Changes
) -> Outcome:
    """Postpone the deadlines before which the owner's open effects cannot be verified."""
    extended = {}
    for requested in command.intents:
        intent = execution.intents.get(EffectKey(requested.effect_key))
        if intent is None or not intent.is_open or intent.token != execution.token:
            return Rejected("invalid", {"field": "effect_key"})
        deadline_at_ms = clamp_instant(state.time_ms + clamp_duration(requested.timeout_ms))
        if deadline_at_ms > intent.deadline_at_ms:
            extended[intent.effect_key] = replace(intent, deadline_at_ms=deadline_at_ms)
    changes.touch(execution)
    ensure_progress(execution).intents.update(extended)
    return Applied()


def _validate_intent(execution: Execution, requested: wire.Intent) -> Rejected | None:
    if not requested.effect_key or requested.effect not in _EFFECTS:
        return Rejected("invalid", {"field": "effect" if requested.effect_key else "effect_key"})
    recorded = execution.intents.get(EffectKey(requested.effect_key))
    if recorded is None:
        return None
    if recorded.resolution in ("done", "fail"):
        return Rejected(
            "effect_settled", {"effect": recorded.effect_key, "how": recorded.resolution}
        )
    if recorded.is_in_doubt and recorded.token != execution.token:
        return Rejected("effect_in_doubt", {"effect": recorded.effect_key})
    return None


def _is_open_already(execution: Execution, key: EffectKey) -> bool:
    # A repeat must keep the original request and deadline, because those may have been sent.
    recorded = execution.intents.get(key)
    return recorded is not None and recorded.is_open


def _record_intent(
    state: ClusterState,
    execution: Execution,
    requested: wire.Intent,
    record: once_per_record.Record | None,
    changes: Changes,
) -> None:
    progress, key = ensure_progress(execution), EffectKey(requested.effect_key)
    progress.once_started = progress.once_started or _EFFECTS[requested.effect] is Effect.ONCE
    if _EFFECTS[requested.effect] is Effect.ONCE:
        event_reruns.count_lasting_effects(state, execution, 1, changes)
    intents = progress.intents
    former = intents.pop(key, None)
    if former is not None and former.request_digest:
        document_refs.release(state, changes, (former.request_digest,))
    if requested.request.digest:
        document_refs.add_reference(
            state, changes, digest=requested.request.digest, size_bytes=requested.request.size_bytes
        )
    intents[key] = Intent(
        effect_key=key,
        step=requested.step,
        document=requested.document,
        effect=_EFFECTS[requested.effect],
        target=step_records.truncate(state, requested.target),
        request_digest=requested.request.digest,
        request_size_bytes=requested.request.size_bytes,
        verifiable=requested.verifiable,
        token=execution.token,
        recorded_at_ms=state.time_ms,
        deadline_at_ms=clamp_instant(state.time_ms + clamp_duration(requested.timeout_ms)),
        record=record.name if record else b"",
    )
    target = intents[key].target
    facts: dict[str, str | bool] = {
        "effect": key,
        "step": requested.step,
        "class": requested.effect,
        "target": target,
    }
    if record is not None:
        facts["has_record"] = True
        if record.row.held.is_repeat:
            facts["repeats_record"] = record.row.last.execution
    changes.add_event(state, execution, "intent", facts)


def confirm_effects(state: ClusterState, command: wire.ConfirmEffects, changes: Changes) -> Outcome:
    """Record the results of effects; the batch is applied atomically.

    An unknown effect is skipped: it was confirmed earlier and a checkpoint has since covered it.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_confirm(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="confirm"
        )
    if 0 < command.sequence <= execution.sequence:
        # This is a delayed duplicate. The same effect may have been started again since.
        return Applied(0, {"repeated": True})
    confirmed: dict[EffectKey, str] = {}
    for confirmation in command.confirmations:
        key = EffectKey(confirmation.effect_key)
        recorded = execution.intents.get(key)
        resolution = _CONFIRMED.get(confirmation.how)
        if resolution is None:
            return Rejected("invalid", {"field": "how"})
        if recorded is None:
            continue
        if recorded.is_open:
            confirmed[key] = confirmation.how
        elif recorded.resolution != resolution:
            return Rejected("effect_settled", {"effect": key, "how": recorded.resolution})

    changes.touch(execution)
    intents = ensure_progress(execution).intents
    for outcome in command.records:
        once_per_record.on_outcome(state, execution, outcome)
    for key, how in confirmed.items():
        intents[key] = replace(intents[key], resolution=_CONFIRMED[how])
        if how != "sent":
            is_checked = how != "failed_definitely"
            once_per_record.on_resolved(state, execution, intents[key], is_checked=is_checked)
        if intents[key].effect is Effect.ONCE and intents[key].resolution == "not_done":
            event_reruns.count_lasting_effects(state, execution, -1, changes)
        changes.add_event(state, execution, "confirmed", {"effect": key, "how": how})
    for confirmation in command.confirmations:
        state_effect_results.confirm_result(execution, EffectKey(confirmation.effect_key))
    return Applied(0, {"confirmed": len(confirmed)})


def resolve_effects(state: ClusterState, command: wire.ResolveEffects, changes: Changes) -> Outcome:
    """Apply an operator's answers to in-doubt effects; resume or fail once all are answered."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None:
        ended = state.ended.get(ExecutionId(command.execution))
        if ended is None:
            return Rejected("unknown_execution")
        return Rejected("wrong_state", {"state": ended.state.value})
    if execution.state is not ExecutionState.IN_DOUBT:
        return Rejected("wrong_state", {"state": execution.state.value})
    answers: dict[EffectKey, str] = {}
    for answer in command.answers:
        recorded = execution.intents.get(EffectKey(answer.effect_key))
        if answer.answer not in _ANSWERS:
            return Rejected("invalid", {"field": "answer"})
        if len(answer.result) > (RESULT_BYTES_MAX if answer.answer == "done" else 0):
            return Rejected("invalid", {"field": "result"})
        if recorded is None or not recorded.is_in_doubt:
            return Rejected("unknown_effect", {"effect": answer.effect_key})
        if answer.occurrence not in ("", recorded.occurrence(state.generation.number)):
            return Rejected("newer_doubt", {"effect": recorded.effect_key})
        # Before this time, the old owner's request may still arrive after the answer.
        not_before_ms = clamp_instant(recorded.deadline_at_ms + state.lease_hold_ms)
        if answer.answer in ("not_done", "ask") and state.time_ms < not_before_ms:
            return Rejected(
                "too_early", {"effect": recorded.effect_key, "not_before_ms": not_before_ms}
            )
        if answer.answer == "ask" and failover.must_fail(state, execution):
            return Rejected("nobody_asks", {"effect": recorded.effect_key})
        answers[recorded.effect_key] = answer.answer
    early = _check_safe_to_resume(state, execution, answers)
    if early is not None:
        return early

    changes.touch(execution)
    intents = ensure_progress(execution).intents
    actor = actor_text(command.actor)
    reason = step_records.truncate(state, command.reason)
    results = {answer.effect_key: answer.result for answer in command.answers}
    for key, resolution in answers.items():
        intents[key] = replace(intents[key], resolution=resolution, result=results[key])
        once_per_record.on_resolved(state, execution, intents[key])
        facts = {"effect": key, "answer": resolution, "actor": actor, "reason": reason}
        changes.add_event(state, execution, "resolved", facts)
    _resume_if_resolved(state, execution, changes)
    return Applied(0, {"state": execution.state.value})


def _check_safe_to_resume(
    state: ClusterState, execution: Execution, answers: Mapping[EffectKey, str]
) -> Rejected | None:
    """Return a rejection if an operator's answers would resume the execution too early.

    The request of an effect that was answered with `fail` may still be in flight, and the next
    checkpoint deletes its intent. If the execution resumed now, that request could reach the target
    after its compensation, or after the next execution with the same concurrency key has started.
    """
    if state.rules_version < replay_table.ABANDONED_IN_FLIGHT or failover.must_fail(
        state, execution
    ):
        return None
    intents = [
        replace(intent, resolution=answers.get(key, intent.resolution))
        for key, intent in execution.intents.items()
    ]
    if _lacks_answers(intents) or _is_abandoned(execution, intents):
        return None
    abandoned = [intent for intent in intents if intent.resolution == "fail"]
    last = max(
        abandoned,
        key=lambda candidate: (candidate.deadline_at_ms, candidate.effect_key),
        default=None,
    )
    if last is None:
        return None
    not_before_ms = clamp_instant(last.deadline_at_ms + state.lease_hold_ms)
    if state.time_ms >= not_before_ms:
        return None
    return Rejected("too_early", {"effect": last.effect_key, "not_before_ms": not_before_ms})


def _lacks_answers(intents: Collection[Intent]) -> bool:
    return any(intent.is_in_doubt and intent.resolution != "ask" for intent in intents)


def _is_abandoned(execution: Execution, intents: Collection[Intent]) -> bool:
    """Return whether the operator answered `fail` for every `once` effect of the execution.

    The execution can then fail immediately, whereas a single `fail` affects only that effect's
    document. The result is False if the execution has compensation to run or unfinished children.
    """
    if execution.undo or child_executions.any_unfinished(execution):
        return False
    return all(intent.resolution == "fail" for intent in intents if intent.effect is Effect.ONCE)


def _resume_if_resolved(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Leave IN_DOUBT once every in-doubt effect has an answer."""
    intents = execution.intents.values()
    if _lacks_answers(intents):
        return
    if failover.must_fail(state, execution):
        failover.fail(state, execution, changes, reason=execution.reason)
        return
    if _is_abandoned(execution, intents):
        once = [intent for intent in intents if intent.effect is Effect.ONCE]
        transitions.end(
            state,
            execution,
            ExecutionState.FAILED,
            changes,
            reason="resolved",
            error_code="in_doubt_failed",
            step=once[0].step,
        )
        return
    transitions.requeue(state, execution, changes, reason="resolved")
