"""Report breaches of a process's `deadline`: lateness, unexpected document counts, missed runs.

A finishing execution is checked in the log entry that finishes it. Running executions and schedules
that did not fire are checked when the leader reports that their time is up.

Invariant: each breach is reported once, and a breach never stops an execution.
"""

import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.cluster import notices
from molecule.cluster.bounds import duration, instant
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Execution
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState, Deployment, DeploymentName
from molecule.model import part_ids
from molecule.model.deadline import DOCUMENTS, LATE, NEVER_RAN, Breaches, Deadline
from molecule.model.ids import ExecutionId, GroupId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1 import state_pb2

RULES: Final = 5
"""First rules version in which a version can have a deadline."""
_EARLIER: Final = 6
"""First rules version in which the next due time may move earlier."""
_AT: Final = re.compile(r"([01][0-9]|2[0-3]):[0-5][0-9]")


def deadline(told: wire.Deadline, *, rules_version: int = RULES) -> Deadline | None:
    """Decode a deadline; return None if it sets no limit or the rules version ignores it."""
    found = Deadline(
        told.at if _AT.fullmatch(told.at) else "",
        told.zone,
        duration(told.within_ms),
        max(told.documents_min, 0),
        max(told.documents_max, 0),
        told.notify,
    )
    says_something = found.at or found.within_ms or found.documents_max
    return found if says_something and rules_version >= RULES else None


def deadline_row(kept: Deadline | None) -> wire.Deadline | None:
    """Encode a deadline for a row."""
    if kept is None:
        return None
    return wire.Deadline(
        at=kept.at,
        zone=kept.zone,
        within_ms=kept.within_ms,
        documents_min=kept.documents_min,
        documents_max=kept.documents_max,
        notify=kept.notify,
    )


def breaches(rows: state_pb2.DeploymentRow) -> tuple[Breaches, ...]:
    """Decode the breach counters from a deployment row."""
    return tuple(
        Breaches(one.kind, one.times, one.last_at_ms, one.execution) for one in rows.breaches
    )


def of(state: ClusterState, execution: Execution) -> Deadline | None:
    """Return the deadline of the execution's version; None for a part, whose parent is checked."""
    if part_ids.whole_of(execution.id) is not None:
        return None
    return state.versions[execution.process, execution.version].deadline


def schedule_of(name: DeploymentName) -> GroupId:
    """Return the id of the group in which a `schedule` trigger stores its progress."""
    return GroupId(f"{name[0]}/{name[1]}/schedule")


def judge_end(state: ClusterState, execution: Execution, changes: Changes) -> None:
    """Report a breach if a finishing execution is late and has not been reported yet."""
    known = of(state, execution)
    if known is None or execution.is_late:
        return
    if known.within_ms:
        is_late = execution.accepted_at_ms + known.within_ms < state.time_ms
    else:
        deployment = state.deployments.get((execution.environment, execution.process))
        is_same = deployment is not None and deployment.version == execution.version
        due_ms = deployment.due_ms if deployment is not None and is_same else 0
        is_late = execution.accepted_at_ms < due_ms < state.time_ms
    if is_late:
        _tell_late(state, execution, changes)


def judge_documents(
    state: ClusterState, execution: Execution, documents: int, changes: Changes
) -> None:
    """Report a breach if a completed execution's document count is out of range."""
    known = of(state, execution)
    if known is None or not known.documents_max:
        return
    if not known.documents_min <= documents <= known.documents_max:
        _tell(state, execution, DOCUMENTS, {"documents": documents}, changes)


def judge_deadline(state: ClusterState, command: wire.JudgeDeadline, changes: Changes) -> Outcome:
    """Record the breaches and next due time that the leader computed in the deadline's zone.

    The outcome value is the number of breaches recorded.
    """
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None or state.rules_version < RULES:
        return Rejected("unknown_deployment")

    told = 0
    for execution_id in command.late:
        execution = state.executions.get(ExecutionId(execution_id))
        is_of_it = execution is not None and (execution.environment, execution.process) == name
        if execution is None or not is_of_it or execution.is_late or of(state, execution) is None:
            continue
        _tell_late(state, execution, changes)
        told += 1
    group = state.groups.get(schedule_of(name))
    if group is not None and 0 < group.next_ms == command.never_ran_ms <= state.time_ms:
        changes.dirty.mark("groups", group.id)
        group.next_ms = 0
        _count(state, name, NEVER_RAN, "", changes)
        told += 1
    if is_due_anew(state, deployment, due_ms=command.due_ms):
        changes.dirty.mark("deployments", "/".join(name))
        due_ms = instant(command.due_ms)
        state.deployments[name] = replace(state.deployments[name], due_ms=due_ms)
    return Applied(told)


def is_due_anew(state: ClusterState, deployment: Deployment, *, due_ms: int) -> bool:
    """Return whether `due_ms` is a new due time; a new version may make it earlier."""
    if state.rules_version < _EARLIER:
        return due_ms > deployment.due_ms
    return due_ms not in (0, deployment.due_ms)


def _tell_late(state: ClusterState, execution: Execution, changes: Changes) -> None:
    changes.touch(execution)
    execution.is_late = True
    after_ms = state.time_ms - execution.accepted_at_ms
    _tell(state, execution, LATE, {"after_ms": after_ms}, changes)


def _tell(
    state: ClusterState,
    execution: Execution,
    kind: str,
    facts: Mapping[str, Any],
    changes: Changes,
) -> None:
    changes.tell(state, execution, "deadline_breached", {"breach": kind, **facts}, always=True)
    _count(state, (execution.environment, execution.process), kind, execution.id, changes)


def _count(
    state: ClusterState, name: DeploymentName, kind: str, execution: str, changes: Changes
) -> None:
    changes.breaches.append((name[1], kind))
    notices.breach(state, name, kind, execution, changes)
    deployment = state.deployments.get(name)
    if deployment is None:
        return  # the execution named its version explicitly, and no version is active
    changes.dirty.mark("deployments", "/".join(name))
    known = {one.kind: one for one in deployment.breaches}
    times = known[kind].times + 1 if kind in known else 1
    known[kind] = Breaches(kind, times, state.time_ms, execution)
    kept = tuple(known[one] for one in sorted(known))
    state.deployments[name] = replace(deployment, breaches=kept)
