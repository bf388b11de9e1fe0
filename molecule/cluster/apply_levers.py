"""Handle operator commands that pause and resume processes, triggers, queues or the cluster.

Connection overrides are in `connection_overrides.py`.

Invariant: an override loses no accepted work unless the operator asks for it (`cancel`, `purge`),
and each override records who set it and why.
"""

from dataclasses import replace
from itertools import islice
from typing import Final

from molecule.cluster import apply_executions, items, maintaining, parts, records
from molecule.cluster.apply_deployments import actor_text, drop_trigger, pause_process
from molecule.cluster.bounds import duration, instant
from molecule.cluster.changes import Changes
from molecule.cluster.connection import Lever
from molecule.cluster.item import QueueName
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.row_parts import joined
from molecule.cluster.state import ClusterState, Group
from molecule.cluster.steering import RULES, Maintenance, Order
from molecule.model import queues
from molecule.model.ids import ExecutionId, GroupId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

_PURGED_MAX: Final = 1_000
"""Maximum number of queue items that one command removes."""

_Reasoned = wire.PauseTrigger | wire.PauseQueue | wire.SetMaintenance


def steer_process(state: ClusterState, command: wire.PauseProcess, changes: Changes) -> Outcome:
    """Pause, freeze, stop or resume a process; `cancel` also cancels its running executions."""
    outcome = pause_process(state, command, changes)
    is_cancelling = command.paused and command.cancel and state.rules_version >= RULES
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
    in_order = sorted(running, key=lambda one: one.token)

    def is_cancelled(name: ExecutionId) -> bool:
        said = wire.CancelExecution(execution=name, actor=command.actor, reason=command.reason)
        return isinstance(apply_executions.cancel_execution(state, said, changes), Applied)

    # For a child execution, cancel the parent, which cancels all its children.
    wholes = dict.fromkeys(parts.whole(state, one).id for one in in_order)
    refused = [name for name in wholes if not is_cancelled(name)]
    # A parked parent with an in-doubt effect cannot be cancelled yet, so cancel its running
    # children.
    alone = [one.id for one in in_order if parts.whole(state, one).id in refused]
    return Applied(len(wholes) - len(refused) + sum(map(is_cancelled, alone)))


def pause_trigger(state: ClusterState, command: wire.PauseTrigger, changes: Changes) -> Outcome:
    """Pause or resume a trigger; a pause persists across deployments."""
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None:
        return Rejected("unknown_process")
    version = state.versions[deployment.process, deployment.version]
    if command.paused and not version.has_trigger and version.listener is None:
        return Rejected("no_trigger")
    if command.paused == (name in state.steering.triggers):
        return Applied(0, {"repeated": True})

    _mark(changes, "trigger", *name)
    changes.deployments_changed = True
    if command.paused:
        state.steering.triggers[name] = _lever(state, command)
        if name in state.triggers:
            drop_trigger(state, changes, name)
    else:
        del state.steering.triggers[name]
    return Applied()


def order_trigger(state: ClusterState, command: wire.OrderTrigger, changes: Changes) -> Outcome:
    """Make a trigger fire now or rewind; it restarts and reads the order from its group."""
    name = (command.environment, ProcessName(command.process))
    deployment = state.deployments.get(name)
    if deployment is None:
        return Rejected("unknown_process")
    if not deployment.trigger_on or not command.group:
        return Rejected("trigger_off")
    if command.fire and (name in state.steering.triggers or state.steering.maintenance is not None):
        return Rejected("trigger_paused")
    group_id = GroupId(command.group)
    group = state.groups.get(group_id)
    if group is not None and (group.environment, group.process) != name:
        return Rejected("invalid", {"field": "group"})

    changes.dirty.mark("groups", command.group)
    _mark(changes, "order", command.group)
    if group is None:
        group = state.groups[group_id] = Group(group_id, *name)
    order = state.steering.orders.get(group_id, Order())
    if command.fire:
        state.steering.orders[group_id] = replace(order, fire=state.index)
    else:
        group.name, group.through = command.name, instant(command.through)
        state.steering.orders[group_id] = replace(order, round=order.round + 1)
        # Times when a trigger was disabled do not count as missed, but times an operator rewinds to
        # do.
        changes.dirty.mark("deployments", "/".join(name))
        since_ms = min(deployment.trigger_since_ms, group.through)
        state.deployments[name] = replace(deployment, trigger_since_ms=since_ms)
    changes.deployments_changed = True
    if name in state.triggers:
        drop_trigger(state, changes, name)
    return Applied()


def fired(state: ClusterState, command: wire.RecordGroup, changes: Changes) -> None:
    """Clear an order to fire, in the same entry as the submissions that carried it out."""
    group_id = GroupId(command.group)
    order = state.steering.orders.get(group_id)
    if order is not None and command.fired and order.fire == command.fired:
        _mark(changes, "order", command.group)
        state.steering.orders[group_id] = replace(order, fire=0)


def forget_fires(state: ClusterState, changes: Changes) -> None:
    """Cancel all pending orders to fire."""
    for group_id, order in state.steering.orders.items():
        if order.fire:
            _mark(changes, "order", group_id)
            state.steering.orders[group_id] = replace(order, fire=0)


def forget_order(state: ClusterState, group: GroupId, changes: Changes) -> None:
    """Remove the order of a group that is being deleted."""
    if state.steering.orders.pop(group, None) is not None:
        _mark(changes, "order", group)


def pause_queue(state: ClusterState, command: wire.PauseQueue, changes: Changes) -> Outcome:
    """Pause or resume delivery from a queue; items can still be added while it is paused."""
    name = QueueName(command.environment, command.queue)
    if command.environment not in state.environments:
        return Rejected("unknown_environment")
    if not queues.NAME.match(command.queue):
        return Rejected("invalid", {"field": "queue"})
    if command.paused == (name in state.steering.queues):
        return Applied(0, {"repeated": True})

    _mark(changes, "queue", *name)
    if command.paused:
        state.steering.queues[name] = _lever(state, command)
    else:
        del state.steering.queues[name]
    return Applied()


def purge_queue(state: ClusterState, command: wire.PurgeQueue, changes: Changes) -> Outcome:
    """Remove the oldest items that are not taken; the fact `left` says whether more remain."""
    name = QueueName(command.environment, command.queue)
    if name in state.collections:
        # The documents belong to a `collect` step that is waiting for them.
        return Rejected("queue_collects")
    queue = state.item_queues.get(name)
    held = queue.items.values() if queue is not None else ()
    free = (item for item in held if not item.holder and item.serial <= command.through)
    slice_max = min(max(command.items_max, 1), _PURGED_MAX)
    found = list(islice(free, slice_max + 1))
    for item in found[:slice_max]:
        items.remove(state, name, item, changes)
    return Applied(min(len(found), slice_max), {"left": len(found) > slice_max})


def set_maintenance(state: ClusterState, command: wire.SetMaintenance, changes: Changes) -> Outcome:
    """Enter or leave maintenance mode; running executions continue and triggers are paused."""
    known = state.steering.maintenance
    if not command.mode:
        if known is None:
            return Applied(0, {"repeated": True})
        _end(state, changes)
        return Applied()
    if command.mode not in maintaining.MODES:
        return Rejected("invalid", {"field": "mode"})

    _mark(changes, "maintenance")
    until_ms = instant(state.time_ms + duration(command.for_ms)) if command.for_ms > 0 else 0
    state.steering.maintenance = Maintenance(command.mode, until_ms, _lever(state, command))
    for name in list(state.triggers):
        drop_trigger(state, changes, name)
    return Applied()


def end_maintenance(state: ClusterState, command: wire.EndMaintenance, changes: Changes) -> Outcome:
    """End maintenance mode at the leader's request, after checking that its time is up."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    known = state.steering.maintenance
    if known is None or known.until_ms != command.until_ms or not known.until_ms:
        return Rejected("no_maintenance")
    if state.time_ms < known.until_ms:
        return Rejected("too_early", {"not_before_ms": known.until_ms})
    _end(state, changes)
    return Applied()


def _end(state: ClusterState, changes: Changes) -> None:
    _mark(changes, "maintenance")
    state.steering.maintenance = None
    changes.deployments_changed = True


def _lever(state: ClusterState, command: _Reasoned) -> Lever:
    reason = records.text(state, command.reason)
    return Lever(state.time_ms, actor_text(command.actor), reason, state.index)


def _mark(changes: Changes, *key: str) -> None:
    changes.dirty.mark("levers", joined(key))
