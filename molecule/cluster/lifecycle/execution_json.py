"""Build the JSON record of an execution, for the API and for its history row.

Invariant: an execution has the same view while it is live and in history.
"""

from dataclasses import asdict
from typing import Any

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution, Intent
from molecule.model.encoding import trace_context
from molecule.model.naming import approval_ids, completion_signals, part_ids
from molecule.model.records import field_counts
from molecule.model.runtime.execution_states import ExecutionState


def execution_view(state: ClusterState, execution: Execution) -> dict[str, Any]:
    """Return everything that the state knows about a live execution."""
    progress = execution.progress
    trace_parent = trace_context.unpack(execution.trace)
    view: dict[str, Any] = {
        "id": execution.id,
        "durability": "durable",
        "state": str(execution.state),
        "reason": execution.reason,
        "step": "",
        "error": "",
        "error_code": "",
        "environment": execution.environment,
        "process": execution.process,
        "version": execution.version,
        "idempotency_key": execution.idempotency_key,
        "concurrency_key": execution.concurrency_key,
        "track": dict(execution.track) if execution.track else {},
        "group": execution.group,
        "origin": execution.origin or execution.id,
        "actor": execution.actor,
        "priority": execution.priority,
        "node": execution.node,
        "token": execution.token,
        "attempts": execution.attempts,
        "accepted_at_ms": execution.accepted_at_ms,
        "started_at_ms": execution.started_at_ms,
        "changed_at_ms": execution.changed_at_ms,
        "deadline_at_ms": execution.deadline_at_ms,
        "expires_at_ms": execution.expires_at_ms,
        "begins_at": execution.begins_at,
        "traceparent": trace_parent.header if trace_parent is not None else "",
        "assume": progress.assume if progress else "",
        "part_of": part_ids.parent_of(execution.id) or "",
        "parts_begun": progress.parts_started if progress else 0,
        "input_size_bytes": execution.input.size_bytes,
        "sequence": execution.sequence,
        "position_size_bytes": progress.position.size_bytes if progress else 0,
        "steps": progress.steps if progress else 0,
        "dead_letters": progress.dead_letters if progress else 0,
        "documents_failed": progress.documents_failed if progress else 0,
        "crashes": progress.crashes if progress else 0,
        "runs_alone": execution.is_isolated,
        "last_death": asdict(progress.last_death) if progress and progress.last_death else None,
        "held_for": execution.held_for,
        "held_until_ms": progress.held_until_ms if progress else 0,
        "doubts": in_doubt_effects(state, execution) if progress and progress.intents else [],
    }
    if execution.state is ExecutionState.IN_DOUBT:
        for doubt in view["doubts"]:
            intent = execution.intents[doubt["effect_key"]]
            doubt["occurrence"] = intent.occurrence(state.generation.number)
    if execution.file:
        view["file"] = execution.file
    if execution.token_owner:
        view["token_owner"] = execution.token_owner
    if progress and progress.tally and state.rules_version >= replay_table.MISSING_FIELDS:
        with_mistakes = state.rules_version >= replay_table.MISTAKE_WARNINGS
        view |= field_counts.view(progress.tally, with_mistakes=with_mistakes)
    if progress and progress.caught_errors:
        view["caught_errors"] = progress.caught_errors
    if progress and progress.resumed_at:
        view["resumed_at"] = progress.resumed_at
    if state.rules_version >= replay_table.REPAIRS:
        view["serial"] = execution.accepted_serial
    if progress and (progress.repair_of or progress.skipped):
        view["repair_of"], view["skipped"] = progress.repair_of, list(progress.skipped)
    if progress and progress.sent_to:
        view["sent_to"] = [entry._asdict() for entry in progress.sent_to]
    if execution.state is ExecutionState.WAITING or (progress and progress.awaited):
        view.update(_wait_view(execution))
    if execution.state is ExecutionState.PENDING:
        view["blocked_by_key"] = not execution.ready_serial
        if run_queues.is_paused(state, execution.environment, execution.process):
            view["reason"] = "paused"
    return view


def _wait_view(execution: Execution) -> dict[str, Any]:
    """Return what ends an execution's wait: a time, signals, approvals or other executions."""
    awaited = execution.progress.awaited if execution.progress is not None else ()
    return {
        "wait_until_ms": execution.wait_until_ms,
        "awaited": [
            {
                "signal": signal.name,
                "correlation": signal.correlation,
                "callback": f"/api/v1/executions/{execution.id}/signals/{signal.name}",
            }
            for signal in awaited
            if not approval_ids.step_for_signal(signal.name)
            and not completion_signals.completed_execution(signal.name)
        ],
        "approvals": [
            approval_ids.make_approval_id(execution.id, signal.correlation)
            for signal in awaited
            if approval_ids.step_for_signal(signal.name)
        ],
        "waits_for": [
            ended
            for signal in awaited
            if (ended := completion_signals.completed_execution(signal.name))
        ],
    }


def in_doubt_effects(state: ClusterState, execution: Execution) -> list[dict[str, Any]]:
    """Return the in-doubt effects, each with the earliest time it may be declared not done."""
    return [
        {
            **_intent_view(intent),
            "answer_not_before_ms": intent.deadline_at_ms + state.lease_hold_ms,
        }
        for intent in execution.intents.values()
        if intent.is_in_doubt
    ]


def _intent_view(intent: Intent) -> dict[str, Any]:
    return {
        "effect_key": intent.effect_key,
        "step": intent.step,
        "document": intent.document,
        "target": intent.target,
        "request_digest": intent.request_digest,
        "verifiable": intent.verifiable,
        "token": intent.token,
        "sent_after_ms": intent.recorded_at_ms,
        "deadline_at_ms": intent.deadline_at_ms,
        "resolution": intent.resolution,
    }
