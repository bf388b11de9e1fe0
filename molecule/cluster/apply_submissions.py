"""Handle the command that accepts an execution, once per idempotency key.

See `transitions.py` for state changes, `placement.py` for placement hints and `overlap.py` for the
effect on earlier executions.

Invariant: an accepted execution can be found by its key while that key is remembered, and every
other submission is rejected with a reason.
"""

import sys
from typing import Final

from molecule.cluster import (
    apply_letters,
    dedup,
    documents,
    forgotten_time,
    items,
    letters,
    maintaining,
    overlap,
    parts,
    placement,
    queues,
    retention,
    tokens,
    transitions,
    undoing,
)
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.bounds import KEY_AHEAD_MS_MAX, duration, instant
from molecule.cluster.changes import Changes
from molecule.cluster.execution import NO_GROUP, Execution, progress_of
from molecule.cluster.hashing import fingerprint
from molecule.cluster.item import QueueName
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState, DeploymentName, Group, Version
from molecule.model import part_ids
from molecule.model.execution import ExecutionState
from molecule.model.ids import ExecutionId, GroupId, IdempotencyKey, ProcessName, VersionId
from molecule.model.keys import made_at_ms
from molecule.model.trace_context import unpacked
from molecule.wire.v1 import commands_pb2 as wire

_UNDO_RULES: Final = 6
"""First rules version in which a replaced execution is compensated."""
_NAME_RULES: Final = 6
"""First rules version that rejects ids that could collide with a child execution or another payload
owner.
"""
_OTHERS: Final = frozenset({part_ids.MARK, "/"})


def submit_from_outside(
    state: ClusterState, command: wire.SubmitExecution, changes: Changes
) -> Outcome:
    """Submit new external work, which maintenance mode may reject.

    Maintenance never rejects work started by an accepted execution, and a known idempotency key
    still gets its original outcome.
    """
    closed = maintaining.refusal(state)
    if closed is not None and _known(state, command) is None:
        return closed
    return submit_execution(state, command, changes)


def submit_execution(
    state: ClusterState, command: wire.SubmitExecution, changes: Changes, *, beside: bool = False
) -> Outcome:
    """Accept an execution once per idempotency key, and assign it at once if its hint is valid.

    With `ignore_overlap`, the execution queues regardless of the process's `overlap` policy.
    """
    is_redrive = command.HasField("redrive")
    known = _known(state, command)
    if known is not None:
        if command.names_event and isinstance(known, Applied):
            dedup.bring_again(state, ExecutionId(str(known.facts["execution"])), changes)
        return known
    version = _version_for(state, command)
    if version is None:
        return Rejected("unknown_process")
    refusal = _refusal(state, command, version)
    if is_redrive:
        # A redrive is neither skipped for newer executions of its key nor replaces them; it queues.
        refusal = refusal or letters.refusal(state, command.redrive.letter)
    elif not beside:
        refusal = refusal or overlap.refusal(state, version, command)
    if refusal is not None:
        if refusal.reason == "overloaded":
            changes.turned_away.add(command.trigger_token)
        return refusal

    for older in () if is_redrive or beside else overlap.replaced(state, version, command):
        _give_way(state, older, changes, to=command.execution)
    node = None
    hint_refused = "no_hint"
    if command.HasField("hint"):
        node, hint_refused = placement.hinted_node(state, version, command)
    group = _join_group(state, command, changes)
    execution = _new_execution(state, command, version, changes, group=group)
    facts = {"actor": execution.actor, "hint": hint_refused}
    if is_redrive:
        facts["letter"] = command.redrive.letter.id
        place = letters.place_of(state, command.redrive.letter, queues.key_of(execution))
        if place:
            progress_of(execution).key_serial = place
    queue = QueueName(command.environment, command.item.queue)
    taken = items.find(state, queue, command.item.serial) if command.item.queue else None
    if forgotten_time.is_asked(state, execution, command, taken):
        facts |= forgotten_time.FACT
    transitions.accept(state, execution, changes)
    changes.tell(state, execution, "accepted", facts)
    if taken is not None:
        execution.depth = taken.depth
        items.remove(state, queue, taken, changes)
    if is_redrive:
        apply_letters.settle_by(state, command, execution, changes)
    if node is not None:
        transitions.assign(state, execution, node, changes, facts={"reason": "hint"})
    told = {"execution": execution.id, "state": execution.state.value}
    return Applied(execution.token, told)


def _give_way(state: ClusterState, older: Execution, changes: Changes, *, to: str) -> None:
    """Cancel a replaced execution, after compensation if its version registered any."""
    is_to_undo = bool(older.undo) and state.rules_version >= _UNDO_RULES
    if is_to_undo and older.is_cancelled:
        return
    changes.tell(state, older, "replaced", {"by": to})
    if is_to_undo:
        undoing.cancel(state, older, changes, reason="replaced")
    for one in parts.open_of(state, older) if is_to_undo else (older,):
        transitions.end(state, one, ExecutionState.CANCELLED, changes, reason="replaced")


def _known(state: ClusterState, command: wire.SubmitExecution) -> Outcome | None:
    """Return the outcome for a repeated submission: a resolved dead letter or a known key."""
    is_redrive = command.HasField("redrive")
    known = apply_letters.first_answer(state, command) if is_redrive else None
    return known or _first_answer(state, command)


def _first_answer(state: ClusterState, command: wire.SubmitExecution) -> Outcome | None:
    """Return the outcome for a known idempotency key; None for a new key."""
    execution_id = state.keys.get(IdempotencyKey(command.idempotency_key))
    if execution_id is None:
        return None
    known = state.executions.get(execution_id) or state.ended[execution_id]
    if known.body_digest != fingerprint(command.body_digest):
        return Rejected("key_conflict", {"execution": known.id})
    return Applied(
        known.token, {"execution": known.id, "state": known.state.value, "repeated": True}
    )


def _version_for(state: ClusterState, command: wire.SubmitExecution) -> Version | None:
    process = ProcessName(command.process)
    deployment = state.deployments.get((command.environment, process))
    if command.version:
        return state.versions.get((process, VersionId(command.version)))
    if deployment is None:
        return None
    return state.versions.get((process, deployment.version))


def _refusal(
    state: ClusterState, command: wire.SubmitExecution, version: Version
) -> Rejected | None:
    """Return a rejection if a new submission cannot be accepted."""
    if not command.execution or not command.idempotency_key:
        return Rejected("invalid", {"field": "execution" if command.idempotency_key else "key"})
    if state.rules_version >= _NAME_RULES and _OTHERS & set(command.execution):
        return Rejected("invalid", {"field": "execution"})
    execution_id = ExecutionId(command.execution)
    is_known = execution_id in state.executions or execution_id in state.ended
    if is_known or retention.retained(state, execution_id) is not None:
        return Rejected("already_exists", {"execution": command.execution})
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    name = (command.environment, ProcessName(command.process))
    made_ms = made_at_ms(command.idempotency_key)
    if made_ms is not None:
        if dedup.is_too_old(state, name, version, made_ms):
            return Rejected("too_old", {"made_at_ms": made_ms})
        # A key is remembered until its timestamp has passed, so limit how far ahead a wrong clock
        # can set it.
        if made_ms > state.time_ms + KEY_AHEAD_MS_MAX:
            return Rejected("invalid", {"field": "key", "made_at_ms": made_ms})
    if command.trigger_token and not tokens.may_fire(state, name, command.trigger_token):
        trigger = state.triggers.get(name)
        return Rejected("stale_token", {"current": trigger.token if trigger else 0})
    if 0 < command.expires_at_ms <= state.time_ms:
        return Rejected("expired", {"expires_at_ms": command.expires_at_ms})
    item = command.item
    if item.queue:
        found = items.find(state, QueueName(command.environment, item.queue), item.serial)
        if found is None or found.holder:
            return Rejected("item_taken", {"queue": item.queue})
    limit = limit_reached(state, name)
    return Rejected("overloaded", {"limit": limit}) if limit else None


def limit_reached(state: ClusterState, name: DeploymentName) -> str:
    """Return the name of the limit that blocks submissions of this process; empty if none does."""
    # Blocked keys and stragglers count as open work, because they still have to be resolved or
    # stopped.
    open_ = len(state.executions) + len(state.key_holds) + len(state.stragglers)
    if open_ >= state.bounds.pending_executions_max:
        return "pending_executions_max"
    share = state.shares.get(name)
    is_full = share is not None and share.open >= state.bounds.pending_per_process_max
    return "pending_per_process_max" if is_full else ""


def waits_for_room(state: ClusterState, command: wire.SubmitExecution) -> bool:
    """Return whether the submission would be rejected because too many executions are open."""
    name = (command.environment, ProcessName(command.process))
    return bool(limit_reached(state, name)) and _known(state, command) is None


def _new_execution(
    state: ClusterState,
    command: wire.SubmitExecution,
    version: Version,
    changes: Changes,
    *,
    group: GroupId,
) -> Execution:
    payload = documents.keep(state, changes, command.execution, slot="input", payload=command.input)
    state.serial_last += 1
    return Execution(
        id=ExecutionId(command.execution),
        # Share common strings, so that a queued execution stays under 1 KB.
        environment=state.environments[command.environment].name,
        process=version.process,
        version=version.id,
        idempotency_key=IdempotencyKey(command.idempotency_key),
        body_digest=fingerprint(command.body_digest),
        concurrency_key=sys.intern(overlap.key_text(version, command)),
        group=group,
        origin=command.origin,
        actor=sys.intern(actor_text(command.actor)),
        track=tuple((sys.intern(name), value) for name, value in sorted(command.track.items())),
        input=payload,
        priority=overlap.priority_of(version, command),
        accepted_at_ms=state.time_ms,
        deadline_at_ms=instant(state.time_ms + version.timeout_ms) if version.timeout_ms else 0,
        expires_at_ms=_expires_at_ms(state, command, version),
        begins_at=sys.intern(command.begins_at),
        accepted_serial=state.serial_last,
        trace=command.trace if unpacked(command.trace) is not None else b"",
    )


def _expires_at_ms(state: ClusterState, command: wire.SubmitExecution, version: Version) -> int:
    """Return the earliest expiry set by the submission or its process; 0 if neither sets one."""
    spans = [span for span in (command.expires_in_ms, version.expires_ms) if span > 0]
    instants = [state.time_ms + duration(span) for span in spans]
    instants += [command.expires_at_ms] if command.expires_at_ms > 0 else []
    return instant(min(instants, default=0))


def _join_group(state: ClusterState, command: wire.SubmitExecution, changes: Changes) -> GroupId:
    if not command.group:
        return NO_GROUP
    changes.dirty.mark("groups", command.group)
    changes.groups[command.group] = None
    group = state.groups.get(GroupId(command.group))
    if group is None:
        group = Group(GroupId(command.group), command.environment, ProcessName(command.process))
        state.groups[group.id] = group
    group.accepted += 1
    group.open += 1
    return group.id
