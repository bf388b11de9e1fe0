"""Queue a notification for the routes with `failures: true` when an execution goes wrong.

The log entry that records the failure also stores its notification. Only facts are stored; the
leader words the message when it sends it.

Invariant: a route has one pending notification for each process and outcome, which counts the
executions since the last delivery and describes the latest.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.cluster.rules.executions import step_records
from molecule.cluster.rules.reporting import notification_outbox
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.model.alerting.notifications import Notification
from molecule.model.naming import part_ids
from molecule.model.runtime.execution_states import PARKED, ExecutionState

_LABELS: Final = ("state", "step", "error_code", "dead_letters")
"""Every route receives these, so they must be metadata. A `reason` can be an operator's note."""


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
    environment, process = state.environments.get(view["environment"]), view["process"]
    if environment is None:
        return
    for route, processes in environment.failure_routes.items():
        if processes and process not in processes.split():
            continue
        id_ = f"failure:{environment.name}/{route}/{process}/{view['state']}"
        before = state.controls.notices.get(id_)
        unsent = before.notice.labels.get("times", "") if before and not before.deliveries else ""
        times = int(unsent) + 1 if unsent.isdecimal() else 1
        labels = {name: str(view[name]) for name in _LABELS if view.get(name)}
        labels |= {"process": process, "execution": view["id"], "times": str(times)}
        notice = Notification(
            id=id_,
            kind="failure",
            name="Failure",
            severity="ticket",
            state="firing",
            title=process,
            text=step_records.truncate(state, view.get("error", "")),
            labels=dict(sorted(labels.items())),
            environment=environment.name,
            runbook="",
            # A notification with the same time would count as a duplicate.
            at_ms=max(state.time_ms, before.notice.at_ms + 1 if before else 1),
        )
        notification_outbox.enqueue(state, notice, changes, route=route)
