"""Store notifications in the replicated state until they have been delivered.

A notification therefore survives the leader that created it.

Invariant: the table is limited in size. When it is full, the least important notification is
evicted, and never a page in favour of a ticket.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from molecule.cluster import apply_tables, notice_messages, records, tokens
from molecule.cluster.changes import Changes
from molecule.cluster.execution import Answer, Awaited, Execution
from molecule.cluster.notice import Kept, Told
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model import approvals, deadline
from molecule.model.execution import ExecutionState
from molecule.model.ids import ExecutionId, ProcessName
from molecule.model.notices import Notice
from molecule.wire.v1 import commands_pb2 as wire

KEPT_MAX: Final = 1_000
LABELS_MAX: Final = 16
KEPT: Final = "kept"
_WEIGHT: Final = {"info": 0, "ticket": 1, "page": 2}
_STATES: Final = ("firing", "resolved")


def tell_notices(state: ClusterState, command: wire.TellNotices, changes: Changes) -> Outcome:
    """Store notifications raised by the leader; the outcome value is the number of new ones."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    return Applied(sum(_take(state, told, changes) for told in command.notices))


def _take(state: ClusterState, told: wire.Notice, changes: Changes) -> bool:
    if not told.id or told.severity not in _WEIGHT or told.state not in _STATES:
        return False
    return keep(state, _bounded(state, told), changes, route=told.route)


def record_notices(state: ClusterState, command: wire.RecordNotices, changes: Changes) -> Outcome:
    """Record the leader's delivery results; the outcome value is the number of changed rows."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    kept, changed = state.steering.notices, 0
    for told in command.told:
        known = kept.get(told.id)
        if known is None:
            continue
        # A notification that changed while it was being delivered must be delivered again.
        if (known.notice.state, known.notice.at_ms) != (told.state, told.at_ms):
            if not known.lasts:
                _put(state, replace(known, since_ms=max(state.time_ms, 1)), changes)
            continue
        by_route = {**known.told, told.route: Told(told.state, state.time_ms)}
        _put(state, replace(known, told=dict(sorted(by_route.items()))), changes)
        changed += 1
    for id_ in command.over:
        known = kept.get(id_)
        if known is not None and known.notice.state == "firing":
            over = replace(known.notice, state="resolved", at_ms=max(state.time_ms, 1))
            _put(state, replace(known, notice=over), changes)
            changed += 1
    for told in command.done:
        known = kept.get(told.id)
        # Keep a notification whose event has recurred, because the recurrence is still undelivered.
        if known is not None and (known.notice.state, known.notice.at_ms) == (
            told.state,
            told.at_ms,
        ):
            _drop(state, told.id, changes)
            changed += 1
    return Applied(changed)


def send_notice(state: ClusterState, command: wire.SendNotice, changes: Changes) -> Outcome:
    """Store a notification from a step, unless the same effect has already sent it."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_use_tables(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="notice")
    known = apply_tables.settled(state, execution, command.effect_key, command.sequence)
    if known is not None:
        return known
    if not command.notice.route or command.notice.severity not in _WEIGHT:
        return Rejected("invalid", {"field": "route" if command.notice.severity else "severity"})
    said = wire.Notice()
    said.CopyFrom(command.notice)
    said.id, said.kind = f"step:{execution.id}:{command.effect_key}", "step"
    said.name, said.state = said.name or "Step", "firing"
    said.environment, said.at_ms = execution.environment, state.time_ms
    notice = _bounded(state, said)
    labels = {**notice.labels, "process": execution.process, "execution": execution.id}
    keep(state, replace(notice, labels=labels), changes, route=said.route)
    return apply_tables.answered(execution, command.effect_key, Answer(KEPT), changes)


def ask(
    state: ClusterState, execution: Execution, asked: Mapping[Awaited, str], changes: Changes
) -> None:
    """Notify the approvers of a waiting execution, using the route of each approval."""
    if execution.state is not ExecutionState.WAITING:
        return
    for awaited, route in asked.items():
        id_, step = approvals.name_of(execution.id, awaited.correlation), awaited.name
        if not route or id_ in state.steering.notices:
            continue
        notice = Notice(
            id=id_,
            kind="approval",
            name="ApprovalWaiting",
            severity="ticket",
            state="firing",
            title=f"{execution.process} waits for a decision at {approvals.step_of(step)}",
            text=f"molecule approval show {id_}\nmolecule approval decide {id_} --choice CHOICE",
            labels={"process": execution.process, "execution": execution.id, "approval": id_},
            environment=execution.environment,
            runbook="",
            at_ms=max(state.time_ms, 1),
        )
        keep(state, notice, changes, route=route)


_BROKEN: Final = {
    deadline.LATE: "is late",
    deadline.DOCUMENTS: "gave an odd number of documents",
    deadline.NEVER_RAN: "did not run",
}


def breach(
    state: ClusterState, name: tuple[str, str], kind: str, execution: str, changes: Changes
) -> None:
    """Raise a notification for a deadline breach, unless the version names no route.

    There is one notification per process and kind of breach, naming the latest execution.
    """
    environment, process = name
    id_ = f"deadline:{environment}/{process}/{kind}"
    known = state.executions.get(ExecutionId(execution))
    deployment = state.deployments.get((environment, ProcessName(process)))
    running = known or deployment
    version = state.versions.get((running.process, running.version)) if running else None
    if version is None or version.deadline is None or not version.deadline.notify:
        return
    before = state.steering.notices.get(id_)
    counted = before.notice.labels.get("times", "") if before is not None else ""
    times = int(counted) + 1 if counted.isdecimal() else 1
    labels = {"process": process, "breach": kind, "times": str(times)}
    trigger = f"molecule trigger show {process} --environment {environment}"
    look = f"molecule execution timeline {execution}" if execution else trigger
    notice = Notice(
        id=id_,
        kind="deadline",
        name="DeadlineBreached",
        severity="page",
        state="firing",
        title=f"{process} {_BROKEN[kind]}" + (f" ({times} times)" if times > 1 else ""),
        text=look,
        labels={**labels, "execution": execution} if execution else labels,
        environment=environment,
        runbook="",
        # Keep timestamps distinct, so that two breaches at the same instant are both notified.
        at_ms=max(state.time_ms, before.notice.at_ms + 1 if before is not None else 1),
    )
    keep(state, notice, changes, route=version.deadline.notify)


def keep(state: ClusterState, notice: Notice, changes: Changes, *, route: str) -> bool:
    """Queue a notification; return False if it is a duplicate or is outranked in a full table."""
    kept = state.steering.notices
    known = kept.get(notice.id)
    if known is not None:
        if (known.notice.state, known.notice.at_ms) == (notice.state, notice.at_ms):
            return False
        changed = replace(known, notice=notice, route=route)
        if known.told and not known.lasts:
            # A recurring one-off event is delivered again. An ongoing one keeps its delivery
            # history.
            changed = replace(changed, told={}, since_ms=max(state.time_ms, 1))
        _put(state, changed, changes)
        return True
    if len(kept) >= KEPT_MAX:
        least = min(kept.values(), key=_rank)
        if _WEIGHT[least.notice.severity] > _WEIGHT[notice.severity]:
            return False
        _drop(state, least.notice.id, changes)
    _put(state, Kept(notice, max(state.time_ms, 1), route), changes)
    return True


def forget_all(state: ClusterState, changes: Changes) -> None:
    """Drop all notifications after a restore.

    They have already been delivered, and approvals are notified again when their executions wait.
    """
    for id_ in list(state.steering.notices):
        _drop(state, id_, changes)


def _rank(one: Kept) -> tuple[int, bool, int, str]:
    """Return the eviction order: lowest severity, then already delivered, then oldest."""
    return (_WEIGHT[one.notice.severity], not one.told, one.since_ms, one.notice.id)


def _bounded(state: ClusterState, told: wire.Notice) -> Notice:
    labels = {
        name: records.text(state, told.labels[name]) for name in sorted(told.labels)[:LABELS_MAX]
    }
    return replace(
        notice_messages.notice(told),
        title=records.text(state, told.title),
        text=records.text(state, told.text),
        labels=labels,
    )


def _put(state: ClusterState, kept: Kept, changes: Changes) -> None:
    changes.dirty.mark("notices", kept.notice.id)
    state.steering.notices[kept.notice.id] = kept


def _drop(state: ClusterState, id_: str, changes: Changes) -> None:
    changes.dirty.mark("notices", id_)
    del state.steering.notices[id_]
