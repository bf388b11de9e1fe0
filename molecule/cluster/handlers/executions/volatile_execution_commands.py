"""Handle the command that writes finished volatile executions to history.

Volatile executions are not in the state, so the command changes no counters and has no further
effects.

Invariant: a repeated record writes the same row. No row is written before the history cutoff,
because it would never be purged.
"""

from typing import Any, Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules.data import retention
from molecule.cluster.rules.executions import step_records
from molecule.cluster.rules.reporting import failure_notifications
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes, HistoryRow
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime import destination_totals
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.wire.v1 import commands_pb2 as wire

RECORDS_MAX: Final = 1_000
STEPS_MAX: Final = 100
PREFIX: Final = "v"
"""The prefix of volatile execution ids. It keeps their history rows from being mistaken for those
of durable executions.
"""

_STATES: Final = {state.value: state for state in (ExecutionState.COMPLETED, ExecutionState.FAILED)}
_US_PER_MS: Final = 1_000


def record_volatile(state: ClusterState, command: wire.RecordVolatile, changes: Changes) -> Outcome:
    """Write a history row for each finished volatile execution in the command."""
    if len(command.records) > RECORDS_MAX:
        return Rejected("invalid", {"field": "records"})
    if any(not _is_valid(record) for record in command.records):
        return Rejected("invalid", {"field": "records"})

    written = 0
    for record in command.records:
        view = _history_view(state, record, index=changes.index)
        if record.state == ExecutionState.FAILED and not record.dry_run:
            failure_notifications.notify(state, view, changes)
        owner = (record.environment, record.process)
        if view["ended_at_ms"] < retention.cutoff_for(state, RetentionClass.HISTORY, *owner):
            continue
        written += 1
        changes.history.append(
            HistoryRow(
                execution=ExecutionId(record.execution),
                index=changes.index,
                environment=record.environment,
                process=record.process,
                version=record.version,
                group="",
                state=_STATES[record.state],
                accepted_at_ms=view["accepted_at_ms"],
                ended_at_ms=view["ended_at_ms"],
                view=view,
                tally=record.tally,
            )
        )
    return Applied(written)


def _is_valid(record: wire.VolatileRecord) -> bool:
    return (
        record.execution.startswith(PREFIX)
        and bool(record.process and record.environment)
        and record.state in _STATES
        and len(record.steps) <= STEPS_MAX
    )


def _history_view(
    state: ClusterState, record: wire.VolatileRecord, *, index: int
) -> dict[str, Any]:
    """Build a volatile execution's history view, with the same fields as a durable one's.

    Fields that do not apply are left empty.
    """
    submitted_ms = max(0, min(record.submitted_at_ms, state.time_ms))
    took_ms = max(0, record.duration_us) // _US_PER_MS
    ended_ms = min(submitted_ms + took_ms, state.time_ms)
    sent = [entry._asdict() for entry in destination_totals.merge(record.sent_to)]
    return {
        "id": record.execution,
        "durability": "dry run" if record.dry_run else "volatile",
        "state": record.state,
        "reason": "",
        "step": record.step,
        "error": step_records.truncate(state, record.error),
        "error_code": step_records.truncate(state, record.error_code),
        "environment": record.environment,
        "process": record.process,
        "version": record.version,
        "idempotency_key": record.idempotency_key,
        "concurrency_key": "",
        "track": {},
        "group": "",
        "origin": record.origin or record.execution,
        "actor": actor_text(record.actor),
        "priority": 0,
        "node": record.node,
        "token": 0,
        "attempts": record.tries,
        "accepted_at_ms": submitted_ms,
        "started_at_ms": submitted_ms,
        "changed_at_ms": ended_ms,
        "ended_at_ms": ended_ms,
        "deadline_at_ms": 0,
        "expires_at_ms": 0,
        "input_size_bytes": record.input_size_bytes,
        "sequence": 0,
        "position_size_bytes": 0,
        "steps": len(record.steps),
        "begins_at": "",
        "traceparent": "",
        "assume": "",
        "part_of": "",
        "parts_begun": 0,
        "dead_letters": 0,
        "documents_failed": 0,
        "crashes": 0,
        "runs_alone": False,
        "last_death": None,
        "held_for": "",
        "held_until_ms": 0,
        "doubts": [],
        **({"caught_errors": record.caught_errors} if record.caught_errors > 0 else {}),
        **({"sent_to": sent} if sent else {}),
        "lines": _timeline(state, record, ended_ms, index=index),
    }


def _timeline(
    state: ClusterState, record: wire.VolatileRecord, ended_ms: int, *, index: int
) -> list[dict[str, Any]]:
    """Build a volatile execution's timeline.

    It is embedded in the history row, so that a repeated command cannot duplicate its events.
    """
    events = [("step", step_records.step_facts(state, step)) for step in record.steps]
    ended: dict[str, Any] = {"state": record.state, "error_code": record.error_code}
    if record.dry_run:
        ended |= {"dry_run": True, "effects_not_sent": record.effects}
    events.append(("ended", ended))
    return [
        {
            "index": index,
            "number": number,
            "at_ms": ended_ms,
            "kind": kind,
            "node": record.node,
            "token": 0,
            "attempt": record.tries,
            "facts": facts,
        }
        for number, (kind, facts) in enumerate(events)
    ]
