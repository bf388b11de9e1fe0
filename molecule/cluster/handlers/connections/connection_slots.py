"""Handle commands that take and release the concurrency slots of a connection (`at_once`).

A request takes a slot before it is sent and releases it after the response or a timeout. If its
worker dies or freezes, the request may still be in flight. The slot is then freed after the
request's timeout plus one lease, as for in-doubt effects, so slots do not need to track nodes.

Invariant: no more slots are taken than the connection has, and waiting executions go first.
"""

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import fencing
from molecule.cluster.rules.scheduling import connection_gates
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.connection import Connection
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import WaitReason
from molecule.wire.v1 import commands_pb2 as wire


def take_place(state: ClusterState, command: wire.TakePlace, changes: Changes) -> Outcome:
    """Take a concurrency slot of a connection, or reject with the reason for having to wait.

    An execution that the connection gate has just admitted from its wait queue holds a pass and may
    take any free slot. Any other execution overtakes waiting ones only if it was accepted before
    them. Requesting the same slot again is idempotent. A slot that `gives` itself is extended.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_take_slot(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="place"
        )
    connection = state.connections.get((command.environment, command.connection))
    if connection is None or not connection.policy.at_once:
        return Applied()
    name = _slot_name(command)
    is_extension = 0 < command.gives == command.number
    if is_extension and state.rules_version >= replay_table.EXTENDED_SLOTS:
        return _extend(state, connection, command, changes)
    if name in connection.places:
        return Applied()
    # The automatic breaker holds back only some calls, which it does after they have a slot.
    has_pass = execution.id in connection.passes or connection.is_in_outage
    if connection_gates.requires_pass(connection) and not has_pass:
        return Rejected(connection_gates.restriction_reason(connection).value)
    released_slot = _slot_name(command, number=command.gives)
    taken = connection_gates.in_flight(
        state, connection, time_ms=state.time_ms, excluding=released_slot
    )
    free = connection.policy.at_once - taken
    if not has_pass:
        free -= connection_gates.outstanding_passes(connection, time_ms=state.time_ms)
        if connection_gates.has_earlier_waiter(
            state, connection, (execution.accepted_serial, execution.id)
        ):
            free = 0
    if free <= 0:
        return Rejected(WaitReason.AT_ONCE.value)

    connection_gates.mark_dirty(changes, connection.key)
    connection_gates.expire_slots(state, connection)
    connection.places.pop(released_slot, None)
    connection.places[name] = _until_ms(state, command)
    if not connection_gates.requires_pass(connection) and not connection.policy.has_rate:
        # Otherwise the pass is consumed when the call gets its permit or reports its result.
        connection_gates.use_pass(state, connection, execution.id, changes)
    return Applied()


def _extend(
    state: ClusterState, connection: Connection, command: wire.TakePlace, changes: Changes
) -> Outcome:
    """Extend a slot that is still held. Its request is in flight, so it overtakes no waiter."""
    name = _slot_name(command)
    if name not in connection.places:
        return Rejected(WaitReason.AT_ONCE.value)
    connection_gates.mark_dirty(changes, connection.key)
    connection.places[name] = max(connection.places[name], _until_ms(state, command))
    return Applied()


def _until_ms(state: ClusterState, command: wire.TakePlace) -> int:
    return clamp_instant(state.time_ms + clamp_duration(command.under_way_ms))


def give_place(state: ClusterState, command: wire.GivePlace, changes: Changes) -> Outcome:
    """Release a connection's concurrency slot after its request has finished.

    The command is harmless if it is repeated or if the execution has ended.
    """
    connection = state.connections.get((command.environment, command.connection))
    if connection is None or _slot_name(command) not in connection.places:
        return Applied()
    connection_gates.mark_dirty(changes, connection.key)
    del connection.places[_slot_name(command)]
    changes.gate_opened = changes.gate_opened or bool(connection.waiting)
    return Applied()


def _slot_name(command: wire.TakePlace | wire.GivePlace, *, number: int = 0) -> str:
    return f"{command.execution}/{command.token}/{number or command.number}"
