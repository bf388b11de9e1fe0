"""Handle commands that assign triggers and record the progress of their events.

A group holds the executions of one trigger event. The scheduler chooses the node for each trigger.

Invariant: a trigger runs on at most one node, and the read position of a group never moves back.
"""

from molecule.cluster.handlers.administration import override_commands
from molecule.cluster.handlers.deployments.deployment_commands import unassign_trigger
from molecule.cluster.rules import replay_table, standby_protection
from molecule.cluster.rules.executions import fencing, step_records
from molecule.cluster.rules.reporting import failure_notifications
from molecule.cluster.rules.scheduling import placement, trigger_index
from molecule.cluster.rules.write_order import returned_files
from molecule.cluster.state.cluster_state import ClusterState, Group, TriggerAssignment
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming.ids import GroupId, NodeId, ProcessName, Token
from molecule.wire.v1 import commands_pb2 as wire


def assign_trigger(state: ClusterState, command: wire.AssignTrigger, changes: Changes) -> Outcome:
    """Assign a trigger to a node with a new fencing token, or unassign it if no node is given."""
    if command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    name = (command.environment, ProcessName(command.process))
    if command.node and (name in state.controls.triggers or state.controls.maintenance is not None):
        return Rejected("trigger_paused")
    if not command.node:
        if name not in state.triggers:
            return Applied(0, {"repeated": True})
        unassign_trigger(state, changes, name)
        return Applied()
    deployment = state.deployments.get(name)
    if deployment is None:
        return Rejected("unknown_deployment")
    version = state.versions[deployment.process, deployment.version]
    is_on = deployment.trigger_on and state.runs_here(*name)
    if not is_on or not version.has_trigger or deployment.held is not None:
        return Rejected("trigger_off")
    node = state.nodes.get(NodeId(command.node))
    if node is None or node.incarnation != command.incarnation:
        return Rejected("stale_incarnation")
    if not node.is_schedulable:
        return Rejected("not_schedulable")
    if not placement.fits(state, command.environment, version, node):
        return Rejected("labels")

    changes.dirty.mark("triggers", "/".join(name))
    changes.triggers[name] = None
    state.token_last = Token(state.token_last + 1)
    assignment = TriggerAssignment(
        environment=command.environment,
        process=name[1],
        version=version.id,
        node=node.id,
        incarnation=node.incarnation,
        token=state.token_last,
        assigned_at_ms=state.time_ms,
    )
    trigger_index.update(state, name, assignment)
    return Applied(state.token_last)


@standby_protection.accepts_input
def record_group(state: ClusterState, command: wire.RecordGroup, changes: Changes) -> Outcome:
    """Record how far a trigger has read an event with many records, such as a file.

    The position and the counters only increase. The command is rejected if a submission of this
    trigger in the same log entry was rejected as `overloaded`.
    """
    name = (command.environment, ProcessName(command.process))
    if not fencing.may_fire(state, name, command.trigger_token):
        return _reject_stale(state, name)
    if command.trigger_token in changes.overloaded_triggers:
        # Advancing past a record that was rejected would lose that record permanently.
        return Rejected("overloaded")
    if not command.group:
        return Rejected("invalid", {"field": "group"})
    group = state.groups.get(GroupId(command.group))
    if group is not None and (group.environment, group.process) != name:
        return Rejected("already_exists")
    if any(key not in state.keys for key in command.required_keys):
        return Applied(0, {"skipped": True})  # The submission's own outcome has the reason.
    if command.is_conditional:
        through, position = (group.through, group.name) if group is not None else (0, "")
        is_repeat = (command.through, command.name) == (through, position)
        if command.through != through + 1 and not is_repeat:
            return Rejected("position_moved")

    changes.dirty.mark("groups", command.group)
    changes.groups[command.group] = None
    if group is None:
        group = state.groups[GroupId(command.group)] = Group(GroupId(command.group), *name)
    # A repeated command makes no progress and must not write its bad records twice.
    is_new = (command.through, command.rejected) > (group.through, group.rejected)
    # A command whose outcome the node missed may be resent after later commands.
    is_late = (
        command.through < group.through and state.rules_version >= replay_table.MONOTONIC_GROUP_NAME
    )
    if not is_late:
        group.name = command.name or group.name
    if not is_late:
        group.next_ms = clamp_instant(command.next_ms)
    group.through = max(group.through, command.through)
    group.closed = group.closed or command.closed
    group.rejected = max(group.rejected, command.rejected)
    override_commands.complete_fire_order(state, command, changes)
    if is_new:
        step_records.store_bad_records(state, group, command.bad_records, changes)
        failure_notifications.notify_bad_records(state, group, command.bad_records, changes)
    return Applied(group.through)


def settle_group(state: ClusterState, command: wire.SettleGroup, changes: Changes) -> Outcome:
    """Delete a trigger event's finished group of executions once the trigger has handled it."""
    group = state.groups.get(GroupId(command.group))
    if group is None:
        return Applied(0, {"repeated": True})
    name = (group.environment, group.process)
    if not fencing.may_fire(state, name, command.trigger_token):
        return _reject_stale(state, name)
    if not group.is_done:
        return Rejected("not_done", {"open": group.open, "closed": group.closed})

    changes.dirty.mark("groups", group.id)
    changes.groups[group.id] = None
    del state.groups[group.id]
    returned_files.on_settled(state, group.id, has_failed=bool(group.failed or group.cancelled))
    override_commands.remove_order(state, group.id, changes)
    return Applied()


def _reject_stale(state: ClusterState, name: tuple[str, ProcessName]) -> Outcome:
    state.totals["late_words"] += 1
    trigger = state.triggers.get(name)
    return Rejected("stale_token", {"current": trigger.token if trigger is not None else 0})
