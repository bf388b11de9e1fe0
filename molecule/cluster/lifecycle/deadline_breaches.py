"""Report breaches of a process's `deadline`: lateness, unexpected document counts, missed runs.

A finishing execution is checked in the log entry that finishes it. Running executions and schedules
that did not fire are checked when the leader reports that their time is up.

Invariant: each breach is reported once, and a breach never stops an execution.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.reporting import notification_outbox
from molecule.cluster.state.cluster_state import ClusterState, Deployment, DeploymentName, Version
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.alerting.deadline import DOCUMENTS, LATE, NEVER_RAN, Breaches, Deadline
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, GroupId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1 import state_pb2

_TIME_OF_DAY: Final = re.compile(r"([01][0-9]|2[0-3]):[0-5][0-9]")


def decode_deadline(message: wire.Deadline) -> Deadline | None:
    """Decode a deadline; return None if it sets no limit or the rules version ignores it."""
    decoded = Deadline(
        message.at if _TIME_OF_DAY.fullmatch(message.at) else "",
        message.zone,
        clamp_duration(message.within_ms),
        max(message.documents_min, 0),
        max(message.documents_max, 0),
        message.notify,
        clamp_duration(message.every_ms),
    )
    has_limit = decoded.at or decoded.within_ms or decoded.documents_max or decoded.every_ms
    return decoded if has_limit else None


def encode_deadline(configured: Deadline | None) -> wire.Deadline | None:
    """Encode a deadline for a row."""
    if configured is None:
        return None
    return wire.Deadline(
        at=configured.at,
        zone=configured.zone,
        within_ms=configured.within_ms,
        documents_min=configured.documents_min,
        documents_max=configured.documents_max,
        notify=configured.notify,
        every_ms=configured.every_ms,
    )


def decode_breaches(rows: state_pb2.DeploymentRow) -> tuple[Breaches, ...]:
    """Decode the breach counters from a deployment row."""
    return tuple(
        Breaches(counter.kind, counter.times, counter.last_at_ms, counter.execution)
        for counter in rows.breaches
    )


def deadline_of(state: ClusterState, execution: Execution) -> Deadline | None:
    """Return the `deadline` option of the execution's process version, if any.

    Return None for a child execution, because only its parent is checked.
    """
    if part_ids.parent_of(execution.id) is not None:
        return None
    return state.versions[execution.process, execution.version].deadline


def schedule_group_id(name: DeploymentName) -> GroupId:
    """Return the id of the record (`Group`) in which a schedule stores its progress."""
    return GroupId(f"{name[0]}/{name[1]}/schedule")


def interval_on_activation(
    state: ClusterState, current: Deployment | None, version: Version
) -> int:
    """Return the start of the interval of `deadline.every`. A new version does not restart it."""
    if version.deadline is None or not version.deadline.every_ms:
        return 0
    if current is None or current.is_deleted:
        return state.time_ms
    return current.interval_since_ms or state.time_ms


def record_acceptance(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Restart the interval of `deadline.every`, unless the execution is a child."""
    name = (execution.environment, execution.process)
    deployment = state.deployments.get(name)
    if deployment and deployment.interval_since_ms and part_ids.parent_of(execution.id) is None:
        _restart_interval(state, name, changes)


def expected_by_ms(state: ClusterState, deployment: Deployment) -> int:
    """Return the time by which `deadline.every` expects the next execution, or 0."""
    version = state.versions[deployment.process, deployment.version]
    has_switch = version.has_trigger or version.listener is not None or version.hearing is not None
    if (
        version.deadline is None
        or not deployment.interval_since_ms
        or deployment.is_deleted
        or deployment.held is not None
        or (has_switch and not deployment.trigger_on)
        or not state.runs_here(deployment.environment, deployment.process)
    ):
        return 0
    since_ms = max(deployment.interval_since_ms, deployment.trigger_since_ms)
    return since_ms + version.deadline.every_ms


def _restart_interval(state: ClusterState, name: DeploymentName, changes: Changes) -> None:
    if state.deployments[name].interval_since_ms != state.time_ms:
        changes.dirty.mark("deployments", "/".join(name))
        state.deployments[name] = replace(state.deployments[name], interval_since_ms=state.time_ms)


def check_finish_time(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Report a breach if a finishing execution is late and has not been reported yet."""
    configured = deadline_of(state, execution)
    if configured is None or execution.is_late:
        return
    if configured.within_ms:
        is_late = execution.accepted_at_ms + configured.within_ms < state.time_ms
    else:
        deployment = state.deployments.get((execution.environment, execution.process))
        is_same = deployment is not None and deployment.version == execution.version
        due_ms = deployment.due_ms if deployment is not None and is_same else 0
        is_late = execution.accepted_at_ms < due_ms < state.time_ms
    if is_late:
        _report_late(state, execution, changes)


def check_document_count(
    state: ClusterState, execution: Execution, documents: int, changes: Changes
) -> None:
    """Report a breach if a completed execution's document count is out of range."""
    configured = deadline_of(state, execution)
    if configured is None or not configured.documents_max:
        return
    if not configured.documents_min <= documents <= configured.documents_max:
        _report_breach(state, execution, DOCUMENTS, {"documents": documents}, changes)


def judge_deadline(state: ClusterState, command: wire.JudgeDeadline, changes: Changes) -> Outcome:
    """Record the deadline breaches that the leader found, and the next time-of-day deadline.

    The leader computes both in the deadline's time zone. The outcome value is the number of
    breaches recorded.
    """
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None:
        return Rejected("unknown_deployment")

    reported = 0
    for execution_id in command.late:
        execution = state.executions.get(ExecutionId(execution_id))
        is_same_process = (
            execution is not None and (execution.environment, execution.process) == name
        )
        if (
            execution is None
            or not is_same_process
            or execution.is_late
            or deadline_of(state, execution) is None
        ):
            continue
        _report_late(state, execution, changes)
        reported += 1
    group = state.groups.get(schedule_group_id(name))
    if group is not None and 0 < group.next_ms == command.never_ran_ms <= state.time_ms:
        changes.dirty.mark("groups", group.id)
        group.next_ms = 0
        _count_breach(state, name, NEVER_RAN, "", changes)
        reported += 1
    elif 0 < expected_by_ms(state, deployment) == command.never_ran_ms <= state.time_ms:
        _restart_interval(state, name, changes)
        _count_breach(state, name, NEVER_RAN, "", changes)
        reported += 1
    if is_new_due_time(state, deployment, due_ms=command.due_ms):
        changes.dirty.mark("deployments", "/".join(name))
        due_ms = clamp_instant(command.due_ms)
        state.deployments[name] = replace(state.deployments[name], due_ms=due_ms)
    return Applied(reported)


def is_new_due_time(state: ClusterState, deployment: Deployment, *, due_ms: int) -> bool:
    """Return whether `due_ms` should replace the deployment's next time-of-day deadline.

    An earlier time counts too, because a new process version may move the deadline.
    """
    if state.rules_version < replay_table.EARLIER_DEADLINE:
        return due_ms > deployment.due_ms
    return due_ms not in (0, deployment.due_ms)


def _report_late(state: ClusterState, execution: Execution, changes: Changes) -> None:
    changes.touch(execution)
    execution.is_late = True
    after_ms = state.time_ms - execution.accepted_at_ms
    _report_breach(state, execution, LATE, {"after_ms": after_ms}, changes)


def _report_breach(
    state: ClusterState,
    execution: Execution,
    kind: str,
    facts: Mapping[str, Any],
    changes: Changes,
) -> None:
    changes.add_event(state, execution, "deadline_breached", {"breach": kind, **facts}, always=True)
    _count_breach(state, (execution.environment, execution.process), kind, execution.id, changes)


def _count_breach(
    state: ClusterState, name: DeploymentName, kind: str, execution: str, changes: Changes
) -> None:
    changes.breaches.append((name, kind))
    notification_outbox.notify_breach(state, name, kind, execution, changes)
    deployment = state.deployments.get(name)
    if deployment is None:
        return  # the execution named its version explicitly, and no version is active
    changes.dirty.mark("deployments", "/".join(name))
    by_kind = {breach_kind.kind: breach_kind for breach_kind in deployment.breaches}
    times = by_kind[kind].times + 1 if kind in by_kind else 1
    by_kind[kind] = Breaches(kind, times, state.time_ms, execution)
    counters = tuple(by_kind[breach_kind] for breach_kind in sorted(by_kind))
    state.deployments[name] = replace(deployment, breaches=counters)
