"""Handle operator commands that pause and resume processes, triggers, queues or the cluster.

Connection overrides are in `connection_overrides.py`.

Invariant: an override loses no accepted work unless the operator asks for it (`cancel`, `purge`),
and each override records who set it and why.
"""

from dataclasses import replace
from itertools import islice
from typing import Final

from molecule.cluster.handlers.administration import pause_records
from molecule.cluster.handlers.deployments.deployment_commands import (
    actor_text,
    pause_process,
    unassign_trigger,
)
from molecule.cluster.handlers.executions import execution_commands
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import item_queues
from molecule.cluster.rules.executions import child_executions, data_loss_window, step_records
from molecule.cluster.rules.scheduling import maintenance_mode
from molecule.cluster.state.cluster_state import ClusterState, Group
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records import retention_policy
from molecule.cluster.state.records.connection import Override
from molecule.cluster.state.records.operator_controls import Maintenance, TriggerOrder
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming import queue_names
from molecule.model.naming.ids import ExecutionId, GroupId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

_PURGED_MAX: Final = 1_000
"""Maximum number of queue items that one command removes."""

_CommandWithReason = wire.PauseTrigger | wire.PauseQueue | wire.SetMaintenance


def override_process(state: ClusterState, command: wire.PauseProcess, changes: Changes) -> Outcome:
    """Pause, freeze, stop or resume a process; `cancel` also cancels its running executions."""
    outcome = pause_process(state, command, changes)
    if isinstance(outcome, Applied):
        subject = (command.environment, "process", command.process)
        pause_records.record(state, changes, subject, command.actor, is_paused=command.paused)
    is_cancelling = (
        command.paused and command.cancel and state.rules_version >= replay_table.OPERATOR_CONTROLS
    )
    if not is_cancelling or not isinstance(outcome, Applied):
        return outcome
    name = (command.environment, command.process)
    running = [
        execution
        for node in state.nodes.values()
        for execution in map(state.executions.__getitem__, node.held)
        if (execution.environment, execution.process) == name
    ]
    # Sort explicitly: node order changes after a restart, and completions get serial numbers.
    in_order = sorted(running, key=lambda candidate: candidate.token)

    def try_cancel(name: ExecutionId) -> bool:
        cancellation = wire.CancelExecution(
            execution=name, actor=command.actor, reason=command.reason
        )
        return isinstance(
            execution_commands.cancel_execution(state, cancellation, changes), Applied
        )

    # For a child execution, cancel the parent, which cancels all its children.
    parents = dict.fromkeys(
        child_executions.parent_or_self(state, candidate).id for candidate in in_order
    )
    refused = [name for name in parents if not try_cancel(name)]
    # A parked parent with an in-doubt effect cannot be cancelled yet, so cancel its running
    # children.
    children = [
        candidate.id
        for candidate in in_order
        if child_executions.parent_or_self(state, candidate).id in refused
    ]
    return Applied(len(parents) - len(refused) + sum(map(try_cancel, children)))


def pause_trigger(state: ClusterState, command: wire.PauseTrigger, changes: Changes) -> Outcome:
    """Pause or resume a trigger; a pause persists across deployments."""
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None or deployment.is_deleted:
        return Rejected("unknown_process")
    version = state.versions[deployment.process, deployment.version]
    if command.paused and not version.has_trigger and version.listener is None:
        return Rejected("no_trigger")
    subject = (command.environment, "trigger", command.process)
    pause_records.record(state, changes, subject, command.actor, is_paused=command.paused)
    if command.paused == (name in state.controls.triggers):
        return Applied(0, {"repeated": True})

    _mark_dirty(changes, "trigger", *name)
    changes.deployments_changed = True
    if command.paused:
        state.controls.triggers[name] = _new_override(state, command)
        data_loss_window.suspend_trigger_period(state, name, changes)
        if name in state.triggers:
            unassign_trigger(state, changes, name)
    else:
        del state.controls.triggers[name]
    return Applied()


def lift_trigger_pause(
    state: ClusterState, name: tuple[str, ProcessName], changes: Changes
) -> None:
    """Remove an operator's pause of a trigger, if there is one."""
    if name in state.controls.triggers:
        _mark_dirty(changes, "trigger", *name)
        del state.controls.triggers[name]


def order_trigger(state: ClusterState, command: wire.OrderTrigger, changes: Changes) -> Outcome:
    """Record an operator's request that a trigger fire now or rewind.

    The request is attached to the group that tracks the trigger's progress. The trigger is then
    restarted and reads the request from there.
    """
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None:
        return Rejected("unknown_process")
    if not deployment.trigger_on or not command.group:
        return Rejected("trigger_off")
    if command.fire and (name in state.controls.triggers or state.controls.maintenance is not None):
        return Rejected("trigger_paused")
    group_id = GroupId(command.group)
    group = state.groups.get(group_id)
    if group is not None and (group.environment, group.process) != name:
        return Rejected("invalid", {"field": "group"})

    changes.dirty.mark("groups", command.group)
    _mark_dirty(changes, "order", command.group)
    if group is None:
        group = state.groups[group_id] = Group(group_id, *name)
    order = state.controls.orders.get(group_id, TriggerOrder())
    if command.fire:
        state.controls.orders[group_id] = replace(order, fire=state.index)
    else:
        group.name, group.through = command.name, clamp_instant(command.through)
        state.controls.orders[group_id] = replace(order, round=order.round + 1)
        # Times when a trigger was disabled do not count as missed, but times an operator rewinds to
        # do.
        changes.dirty.mark("deployments", "/".join(name))
        since_ms = min(deployment.trigger_since_ms, group.through)
        state.deployments[name] = replace(deployment, trigger_since_ms=since_ms)
    changes.deployments_changed = True
    if name in state.triggers:
        unassign_trigger(state, changes, name)
    return Applied()


def complete_fire_order(state: ClusterState, command: wire.RecordGroup, changes: Changes) -> None:
    """Clear an operator's request to fire a trigger, once the trigger has carried it out.

    This happens in the same log entry as the resulting submissions.
    """
    group_id = GroupId(command.group)
    order = state.controls.orders.get(group_id)
    if order is not None and command.fired and order.fire == command.fired:
        _mark_dirty(changes, "order", command.group)
        state.controls.orders[group_id] = replace(order, fire=0)


def cancel_fire_orders(state: ClusterState, changes: Changes) -> None:
    """Cancel all pending operator requests to fire a trigger."""
    for group_id, order in state.controls.orders.items():
        if order.fire:
            _mark_dirty(changes, "order", group_id)
            state.controls.orders[group_id] = replace(order, fire=0)


def remove_order(state: ClusterState, group: GroupId, changes: Changes) -> None:
    """Remove the fire or rewind request of a trigger's event group that is being deleted."""
    if state.controls.orders.pop(group, None) is not None:
        _mark_dirty(changes, "order", group)


def pause_queue(state: ClusterState, command: wire.PauseQueue, changes: Changes) -> Outcome:
    """Pause or resume delivery from a queue; items can still be added while it is paused."""
    name = QueueName(command.environment, command.queue)
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    if not queue_names.NAME.match(command.queue):
        return Rejected("invalid", {"field": "queue"})
    if command.paused == (name in state.controls.queues):
        return Applied(0, {"repeated": True})

    _mark_dirty(changes, "queue", *name)
    if command.paused:
        state.controls.queues[name] = _new_override(state, command)
    else:
        del state.controls.queues[name]
    return Applied()


def purge_queue(state: ClusterState, command: wire.PurgeQueue, changes: Changes) -> Outcome:
    """Remove a batch of the oldest queue items that no execution has taken.

    The outcome's `left` field is true if more items remain to be purged.
    """
    name = QueueName(command.environment, command.queue)
    if name in state.collections:
        # The documents belong to a `collect` step that is waiting for them.
        return Rejected("queue_collects")
    if hold := retention_policy.hold_on(state.access, command.environment):
        return Rejected("legal_hold", {"hold": hold})
    queue = state.item_queues.get(name)
    queue_items = queue.items.values() if queue is not None else ()
    free = (item for item in queue_items if not item.holder and item.serial <= command.through)
    slice_max = min(max(command.items_max, 1), _PURGED_MAX)
    purgeable = list(islice(free, slice_max + 1))
    for item in purgeable[:slice_max]:
        item_queues.remove(state, name, item, changes)
    return Applied(min(len(purgeable), slice_max), {"left": len(purgeable) > slice_max})


def set_maintenance(state: ClusterState, command: wire.SetMaintenance, changes: Changes) -> Outcome:
    """Enter or leave maintenance mode; running executions continue and triggers are paused."""
    maintenance = state.controls.maintenance
    if not command.mode:
        if maintenance is None:
            return Applied(0, {"repeated": True})
        _leave_maintenance(state, changes)
        return Applied()
    if command.mode not in maintenance_mode.MODES:
        return Rejected("invalid", {"field": "mode"})

    _mark_dirty(changes, "maintenance")
    until_ms = (
        clamp_instant(state.time_ms + clamp_duration(command.for_ms)) if command.for_ms > 0 else 0
    )
    state.controls.maintenance = Maintenance(command.mode, until_ms, _new_override(state, command))
    for name in list(state.triggers):
        unassign_trigger(state, changes, name)
    return Applied()


def end_maintenance(state: ClusterState, command: wire.EndMaintenance, changes: Changes) -> Outcome:
    """End maintenance mode at the leader's request, after checking that its time is up."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    maintenance = state.controls.maintenance
    if maintenance is None or maintenance.until_ms != command.until_ms or not maintenance.until_ms:
        return Rejected("no_maintenance")
    if state.time_ms < maintenance.until_ms:
        return Rejected("too_early", {"not_before_ms": maintenance.until_ms})
    _leave_maintenance(state, changes)
    return Applied()


def _leave_maintenance(state: ClusterState, changes: Changes) -> None:
    _mark_dirty(changes, "maintenance")
    state.controls.maintenance = None
    changes.deployments_changed = True


def _new_override(state: ClusterState, command: _CommandWithReason) -> Override:
    reason = step_records.truncate(state, command.reason)
    return Override(state.time_ms, actor_text(command.actor), reason, state.index)


def _mark_dirty(changes: Changes, *key: str) -> None:
    changes.dirty.mark("levers", join_row_key(key))
