"""Queue a notification for the routes with `failures: true` when work goes wrong.

The log entry that records the failure also stores its notification. Only facts are stored; the
leader words the message when it sends it.

Invariant: a route has one pending notification for each process and outcome, which counts the
executions or refusals since the last delivery and describes the latest.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import step_records
from molecule.cluster.rules.reporting import notification_outbox
from molecule.cluster.state.cluster_state import ClusterState, Group
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.model.alerting.notifications import Kind, Notification
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import PARKED, ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_LABELS: Final = ("state", "step", "error_code", "dead_letters")
"""Every route receives these, so they must be metadata. A `reason` can be an operator's note."""


class _Event(NamedTuple):
    kind: Kind
    name: str
    outcome: str
    labels: Mapping[str, str]
    error: str
    times: int = 1


def notify_outcome(
    state: ClusterState, execution: Execution, changes: Changes, error: Mapping[str, Any]
) -> None:
    """Notify if an execution has just failed, been parked, or completed with dead letters."""
    dead_letters = execution.progress.dead_letters if execution.progress else 0
    match execution.state:
        case ExecutionState.COMPLETED:
            is_failure = dead_letters > 0
        case ExecutionState.FAILED:  # The parent of a child execution may handle its error.
            is_failure = part_ids.parent_of(execution.id) is None
        case other:
            is_failure = other in PARKED and other is not ExecutionState.HELD
    if is_failure:
        facts = {
            "id": execution.id,
            "environment": execution.environment,
            "process": execution.process,
            "state": execution.state.value,
            "dead_letters": dead_letters,
        }
        notify(state, {**error, **facts}, changes)


def notify(state: ClusterState, view: Mapping[str, Any], changes: Changes) -> None:
    """Queue the notifications for an execution, which is given by the fields of its view."""
    labels = {name: str(view[name]) for name in _LABELS if view.get(name)}
    labels |= {"process": view["process"], "execution": view["id"]}
    event = _Event("failure", "Failure", view["state"], labels, view.get("error", ""))
    _enqueue(state, view["environment"], event, changes)


def notify_bad_records(
    state: ClusterState, group: Group, dead_letters: Sequence[wire.DeadLetter], changes: Changes
) -> None:
    """Notify of the files, rows or messages that a trigger has just stored as dead letters."""
    if dead_letters and state.rules_version >= replay_table.BAD_RECORD_NOTIFICATIONS:
        latest = dead_letters[-1]
        labels = {"process": group.process, "error_code": latest.error_code, "kept": "dead_letters"}
        event = _Event("refusal", "InputRefused", "kept", labels, latest.error, len(dead_letters))
        _enqueue(state, group.environment, event, changes)


def report_refusal(state: ClusterState, command: wire.ReportRefusal, changes: Changes) -> Outcome:
    """Notify of input that became neither an execution nor a dead letter."""
    if (command.environment, command.process) in state.deployments:
        code = step_records.truncate(state, command.error_code)
        labels = {"process": command.process, "error_code": code}
        count = max(command.count, 1)
        event = _Event("refusal", "InputRefused", "refused", labels, command.error, count)
        _enqueue(state, command.environment, event, changes)
    return Applied()


def _enqueue(state: ClusterState, environment_name: str, event: _Event, changes: Changes) -> None:
    environment, process = state.environments.get(environment_name), event.labels["process"]
    if environment is None:
        return
    for route, processes in environment.failure_routes.items():
        if processes and process not in processes.split():
            continue
        id_ = f"{event.kind}:{environment.name}/{route}/{process}/{event.outcome}"
        before = state.controls.notices.get(id_)
        unsent = before.notice.labels.get("times", "") if before and not before.deliveries else ""
        times = event.times + (int(unsent) if unsent.isdecimal() else 0)
        notice = Notification(
            id=id_,
            kind=event.kind,
            name=event.name,
            severity="ticket",
            state="firing",
            title=process,
            text=step_records.truncate(state, event.error),
            labels=dict(sorted({**event.labels, "times": str(times)}.items())),
            environment=environment.name,
            runbook="",
            # A notification with the same time would count as a duplicate.
            at_ms=max(state.time_ms, before.notice.at_ms + 1 if before else 1),
        )
        notification_outbox.enqueue(state, notice, changes, route=route)
