"""Handle the command that accepts an execution, once per idempotency key.

See `transitions.py` for state changes, `placement.py` for placement hints and `overlap_policy.py`
for the effect on earlier executions.

Invariant: an accepted execution can be found by its key while that key is remembered, and every
other submission is rejected with a reason.
"""

import sys
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.handlers.executions import dead_letter_commands, import_commands
from molecule.cluster.lifecycle import compensation, dedup_window, transitions
from molecule.cluster.rules import replay_table, standby_protection
from molecule.cluster.rules.data import document_refs, item_queues, retention
from molecule.cluster.rules.executions import (
    child_executions,
    concurrent_retries,
    data_loss_window,
    dead_letter_resolution,
    event_reruns,
    fencing,
    imported_executions,
    lost_keys,
    repairs,
    resume_points,
    stored_keys,
)
from molecule.cluster.rules.scheduling import (
    maintenance_mode,
    newest_events,
    overlap_policy,
    placement,
    quotas,
    run_queues,
    shared_attempts,
)
from molecule.cluster.rules.write_order import record_queues, returned_files, writers
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Group, Version
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import NO_GROUP, Execution, ensure_progress
from molecule.cluster.state.hashing import fingerprint
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.state.replicated_limits import KEY_AHEAD_MS_MAX, clamp_duration, clamp_instant
from molecule.model.encoding.trace_context import unpack
from molecule.model.naming import part_ids
from molecule.model.naming.ids import ExecutionId, GroupId, IdempotencyKey, ProcessName, VersionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire

_RESERVED_ID_CHARACTERS: Final = frozenset({part_ids.SEPARATOR, "/"})


@standby_protection.accepts_input
def submit_external(
    state: ClusterState, command: wire.SubmitExecution, changes: Changes
) -> Outcome:
    """Submit new external work, which maintenance mode, a quota or a deleted process may reject.

    Maintenance and quotas never reject work started by an accepted execution, and a known
    idempotency key still gets its original outcome.
    """
    if command.HasField("imported"):
        return import_commands.import_execution(state, command, changes)
    rejection = _closed_rejection(state, command)
    if rejection is not None and _repeat_outcome(state, command) is None:
        return rejection
    return submit_execution(state, command, changes, is_external=True)


def submit_execution(
    state: ClusterState,
    command: wire.SubmitExecution,
    changes: Changes,
    *,
    ignore_overlap: bool = False,
    is_external: bool = False,
) -> Outcome:
    """Accept an execution, once per idempotency key.

    If the submission suggests a node (its placement hint) and that node is eligible, the execution
    is assigned to it immediately. With `ignore_overlap`, the execution queues regardless of the
    process's `overlap` policy.
    """
    is_redrive = command.HasField("redrive")
    command = _as_rerun(state, command)
    previous_outcome = _repeat_outcome(state, command)
    if previous_outcome is not None:
        if command.names_event and isinstance(previous_outcome, Applied):
            dedup_window.renew(
                state, ExecutionId(str(previous_outcome.facts["execution"])), changes
            )
        return previous_outcome
    version = _version_for(state, command)
    if version is None:
        return Rejected("unknown_process")
    refusal = _validate(state, command, version) or concurrent_retries.check(
        state, command, version
    )
    if command.HasField("repair"):
        refusal = refusal or repairs.check(state, command.origin, command.repair)
        refusal = refusal or overlap_policy.check_next(state, version, command)
    is_resume = command.HasField("resume")
    if is_resume:
        refusal = refusal or resume_points.check(state, command)
    if is_redrive:
        # A redrive is neither skipped for newer executions of its key nor replaces them; it queues.
        refusal = refusal or dead_letter_resolution.check_resolvable(state, command.redrive.letter)
        refusal = refusal or event_reruns.check_redrive(state, command)
    elif not ignore_overlap:
        refusal = refusal or overlap_policy.check_skip(state, version, command)
    if is_external:
        refusal = refusal or _quota_rejection(state, command, state.time_ms)
    if refusal is not None:
        if refusal.reason == "overloaded":
            changes.overloaded_triggers.add(command.trigger_token)
        return refusal

    if is_external:
        quotas.charge_rate(state, command.environment, changes)
    newer = newest_events.newer_than(state, version, command)
    # The repair of an older event is an operator's decision, so it queues instead of ending.
    is_outdated = bool(newer) and not command.origin
    if not (is_redrive or ignore_overlap or newer):
        newest_events.remember(state, version, command)
        for older in overlap_policy.executions_to_replace(state, version, command):
            _cancel_replaced(state, older, changes, replaced_by=command.execution)
    label = record_queues.derive_key(state, version, command)
    node = None
    hint_refused = "no_hint"
    carrier = None
    if command.shares_attempt:
        carrier = shared_attempts.open_carrier(state, command.environment, version, changes)
    if carrier is not None:
        hint_refused = "in_group"
    elif command.HasField("hint"):
        node, hint_refused = placement.hinted_node(state, version, command)
    group = _join_group(state, command, changes)
    execution = new_execution(state, command, version, changes, group=group)
    execution.record_label = label
    facts = {"actor": execution.actor, "hint": hint_refused}
    if is_resume:
        resume_points.start(state, execution, command.resume, changes)
    if is_redrive:
        facts["letter"] = command.redrive.letter.id
    if execution.origin or is_redrive:
        _inherit_key_position(state, execution, command)
        writers.inherit_age(state, execution, command.repair.age)
    elif command.file_modified_ms:
        returned_files.on_accepted(
            state, execution, command.file_modified_ms, command.file_name_digest
        )
    queue = QueueName(command.environment, command.item.queue) if command.item.queue else None
    taken = item_queues.find(state, queue, command.item.serial) if queue is not None else None
    if (
        imported_executions.flag_repair(state, execution)
        or data_loss_window.flag_submission(state, execution, command, taken)
        or (is_external and data_loss_window.flag_unknown_age(state, execution, command, changes))
        or lost_keys.flag_first_run(state, execution)
    ):
        facts |= data_loss_window.FACT
    event_reruns.on_accepted(state, execution, command, changes)
    transitions.accept(state, execution, changes)
    name = (execution.environment, execution.process)
    if state.generation.number and limit_reached(state, name):
        data_loss_window.suspend_trigger_period(state, name, changes)
    changes.add_event(state, execution, "accepted", facts)
    if queue is not None and taken is not None:
        item_queues.consume(state, execution, queue, taken, changes)
        for serial in command.more_items:
            if (item := item_queues.find(state, queue, serial)) is not None:
                item_queues.consume(state, execution, queue, item, changes)
    if is_redrive:
        dead_letter_commands.resolve_by_redrive(state, command, execution, changes)
    if execution.origin or is_redrive:
        repairs.on_accepted(state, execution, command, changes)
    if is_outdated:
        _cancel_replaced(state, execution, changes, replaced_by=newer)
    elif carrier is not None and shared_attempts.may_join(state, execution, carrier):
        transitions.share_attempt(state, execution, carrier, changes)
    elif node is not None:
        transitions.assign(state, execution, node, changes, facts={"reason": "hint"})
        if command.shares_attempt and shared_attempts.may_carry(state, execution):
            changes.carrier = execution
    outcome_facts = {"execution": execution.id, "state": str(execution.state)}
    return Applied(execution.token, outcome_facts)


def _as_rerun(state: ClusterState, command: wire.SubmitExecution) -> wire.SubmitExecution:
    """Return a failed event's resend as its retry, unless a newer event has replaced it since."""
    rerun = event_reruns.as_rerun(state, command)
    if rerun is command or command.trigger_token:
        return rerun
    version = _version_for(state, command)
    return command if version and newest_events.newer_than(state, version, rerun) else rerun


def _inherit_key_position(
    state: ClusterState, execution: Execution, command: wire.SubmitExecution
) -> None:
    """Put a repair before the executions that its dead letters have kept waiting."""
    letters = [command.redrive.letter] if command.HasField("redrive") else command.repair.letters
    for letter in letters[:1]:
        key = run_queues.key_of(execution)
        if position := dead_letter_resolution.reserved_position(state, letter, key):
            ensure_progress(execution).key_serial = position


def is_new_and_admitted(
    state: ClusterState, command: wire.SubmitExecution, version: Version
) -> bool:
    """Return whether `submit_external` would accept the submission as a new execution.

    The submission must have no concurrency key, and must not be a redrive or a rerun.
    """
    return not (
        command.idempotency_key in state.keys
        or _closed_rejection(state, command)
        or _validate(state, command, version)
        or _quota_rejection(state, command, state.time_ms)
    )


def _closed_rejection(state: ClusterState, command: wire.SubmitExecution) -> Rejected | None:
    """Return the rejection for a deleted process or for maintenance mode."""
    deployment = state.deployments.get((command.environment, ProcessName(command.process)))
    # A trigger's submission is rejected for its stale fencing token instead, so that the trigger
    # leaves the message at its source.
    if deployment is not None and deployment.is_deleted and not command.trigger_token:
        return Rejected("process_deleted")
    return maintenance_mode.rejection(state)


def _cancel_replaced(
    state: ClusterState, older: Execution, changes: Changes, *, replaced_by: str
) -> None:
    """Cancel an execution that a newer one replaces, running its compensation first if any."""
    needs_compensation = (
        bool(older.undo) and state.rules_version >= replay_table.COMPENSATED_REPLACE
    )
    if needs_compensation and older.is_cancelled:
        return
    changes.add_event(state, older, "replaced", {"by": replaced_by})
    if needs_compensation:
        compensation.cancel(state, older, changes, reason="replaced")
    for execution in child_executions.unfinished(state, older) if needs_compensation else (older,):
        transitions.end(state, execution, ExecutionState.CANCELLED, changes, reason="replaced")


def _repeat_outcome(state: ClusterState, command: wire.SubmitExecution) -> Outcome | None:
    """Return the outcome for a submission that repeats an earlier one; None if it is new.

    A submission is a repeat if its idempotency key is known, or if it redrives a dead letter that
    is already resolved.
    """
    is_redrive = command.HasField("redrive")
    previous_outcome = (
        dead_letter_commands.previous_redrive_outcome(state, command) if is_redrive else None
    )
    return previous_outcome or _outcome_for_known_key(state, command)


def _outcome_for_known_key(state: ClusterState, command: wire.SubmitExecution) -> Outcome | None:
    """Return the outcome for a known idempotency key; None for a new key."""
    execution_id = state.keys.get(IdempotencyKey(command.idempotency_key))
    if execution_id is None:
        return None
    original = state.executions.get(execution_id) or stored_keys.require(state, execution_id)
    if original.body_digest != fingerprint(command.body_digest):
        if stored_keys.is_past_window(state, execution_id):
            return None
        return Rejected("key_conflict", {"execution": original.id})
    if (successor := event_reruns.successor_outcome(state, original.id, command)) is not None:
        return successor
    return Applied(
        original.token, {"execution": original.id, "state": original.state.value, "repeated": True}
    )


def _version_for(state: ClusterState, command: wire.SubmitExecution) -> Version | None:
    process = ProcessName(command.process)
    deployment = state.deployments.get((command.environment, process))
    if command.version:
        return state.versions.get((process, VersionId(command.version)))
    if deployment is None:
        return None
    return state.versions.get((process, deployment.version))


def _validate(
    state: ClusterState, command: wire.SubmitExecution, version: Version
) -> Rejected | None:
    """Return a rejection if a new submission cannot be accepted."""
    if not command.execution or not command.idempotency_key:
        return Rejected("invalid", {"field": "execution" if command.idempotency_key else "key"})
    execution_id = ExecutionId(command.execution)
    if (
        state.rules_version >= replay_table.RESERVED_ID_CHARACTERS
        and not _RESERVED_ID_CHARACTERS.isdisjoint(execution_id)
    ):
        return Rejected("invalid", {"field": "execution"})
    is_known = execution_id in state.executions or execution_id in state.ended
    if is_known or retention.find(state, execution_id) is not None:
        return Rejected("already_exists", {"execution": command.execution})
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    name = (command.environment, ProcessName(command.process))
    created_ms = dedup_window.key_created_ms(state, command.idempotency_key)
    if created_ms is not None:
        if dedup_window.is_too_old(state, name, version, command.idempotency_key, created_ms):
            return Rejected("too_old", {"made_at_ms": created_ms})
        # A key is remembered until its timestamp has passed, so limit how far ahead a wrong clock
        # can set it.
        if created_ms > state.time_ms + KEY_AHEAD_MS_MAX:
            return Rejected("invalid", {"field": "key", "made_at_ms": created_ms})
    if command.trigger_token and not fencing.may_fire(state, name, command.trigger_token):
        trigger = state.triggers.get(name)
        return Rejected("stale_token", {"current": trigger.token if trigger else 0})
    if 0 < command.expires_at_ms <= state.time_ms:
        return Rejected("expired", {"expires_at_ms": command.expires_at_ms})
    if command.HasField("item") and (item := command.item).queue:
        queue = QueueName(command.environment, item.queue)
        for serial in (item.serial, *command.more_items):
            queue_item = item_queues.find(state, queue, serial)
            if queue_item is None or queue_item.holder:
                return Rejected("item_taken", {"queue": item.queue})
            if item_queues.is_key_busy(state, queue, queue_item, trigger=command.process):
                return Rejected("item_key_busy", {"queue": item.queue})
    if command.next_through:
        group = state.groups.get(GroupId(command.group))
        if command.next_through != (group.through if group is not None else 0) + 1:
            return Rejected("position_moved")
    limit = limit_reached(state, name)
    if not limit and (
        stored_keys.lacks_room(state, command) or newest_events.lacks_room(state, version, command)
    ):
        limit = "stored_keys_max"
    return Rejected("overloaded", {"limit": limit}) if limit else None


def limit_reached(state: ClusterState, name: DeploymentName) -> str:
    """Return the name of the limit that blocks submissions of this process; empty if none does."""
    # Blocked keys and stragglers count as open work, because they still have to be resolved or
    # stopped.
    open_ = len(state.executions) + len(state.key_holds) + len(state.stragglers)
    if open_ >= state.bounds.pending_executions_max:
        return "pending_executions_max"
    if quotas.exceeds_tenant_share(
        state, name[0], free=state.bounds.pending_executions_max - open_
    ):
        return quotas.TENANT_SHARE
    share = state.shares.get(name)
    is_full = share is not None and share.open >= state.bounds.pending_per_process_max
    return "pending_per_process_max" if is_full else ""


def _quota_rejection(
    state: ClusterState, command: wire.SubmitExecution, time_ms: int | None
) -> Rejected | None:
    if quotas.quota_of(state, command.environment) is None:
        return None
    is_stored = bool(command.item.queue) or command.HasField("redrive")
    return quotas.rejection(state, command.environment, time_ms=time_ms, is_stored=is_stored)


def is_overloaded(
    state: ClusterState, command: wire.SubmitExecution, *, time_ms: int | None = None
) -> bool:
    """Return whether the submission would be rejected for a limit on open executions or a quota.

    The rate quota is checked only if the current time is given, because the state's own time
    stands still while no entry commits.
    """
    name = (command.environment, ProcessName(command.process))
    if not limit_reached(state, name) and _quota_rejection(state, command, time_ms) is None:
        return False
    return _repeat_outcome(state, _as_rerun(state, command)) is None


def new_execution(
    state: ClusterState,
    command: wire.SubmitExecution,
    version: Version,
    changes: Changes,
    *,
    group: GroupId,
) -> Execution:
    """Store the input of an admitted submission, and return its execution record."""
    payload = document_refs.store_payload(
        state, changes, command.execution, slot="input", payload=command.input
    )
    state.serial_last += 1
    return Execution(
        id=ExecutionId(command.execution),
        # Share common strings, so that a queued execution stays under 1 KB.
        environment=state.environments[command.environment].name,
        process=version.process,
        version=version.id,
        idempotency_key=IdempotencyKey(command.idempotency_key),
        body_digest=fingerprint(command.body_digest),
        concurrency_key=sys.intern(overlap_policy.effective_key(state, version, command)),
        group=group,
        origin=command.origin,
        actor=sys.intern(actor_text(command.actor)),
        token_owner=sys.intern(command.token_owner),
        key_kept_ms=clamp_duration(command.key_kept_ms),
        has_waiting_caller=command.has_waiting_caller,
        track=_business_keys(command) if command.track else (),
        file=command.file,
        input=payload,
        priority=overlap_policy.priority_of(version, command),
        # A speculative run has already used its start as `$execution.started`.
        accepted_at_ms=min(command.running_since_ms or state.time_ms, state.time_ms),
        deadline_at_ms=clamp_instant(state.time_ms + version.timeout_ms)
        if version.timeout_ms
        else 0,
        expires_at_ms=_expires_at_ms(state, command, version),
        begins_at=sys.intern(command.begins_at),
        accepted_serial=state.serial_last,
        trace=command.trace if unpack(command.trace) is not None else b"",
    )


def _business_keys(command: wire.SubmitExecution) -> tuple[tuple[str, str], ...]:
    return tuple((sys.intern(name), value) for name, value in sorted(command.track.items()))


def _expires_at_ms(state: ClusterState, command: wire.SubmitExecution, version: Version) -> int:
    """Return the earliest expiry set by the submission or its process; 0 if neither sets one."""
    if not (command.expires_in_ms or command.expires_at_ms or version.expires_ms):
        return 0
    spans = [span for span in (command.expires_in_ms, version.expires_ms) if span > 0]
    instants = [state.time_ms + clamp_duration(span) for span in spans]
    instants += [command.expires_at_ms] if command.expires_at_ms > 0 else []
    return clamp_instant(min(instants, default=0))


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
