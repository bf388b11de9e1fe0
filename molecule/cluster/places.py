"""Handle commands that take and release the concurrency slots of a connection (`at_once`).

A request takes a slot before it is sent and releases it after the response or a timeout. If its
worker dies or freezes, the request may still be in flight. The slot is then freed after the
request's timeout plus one lease, as for in-doubt effects, so slots do not need to track nodes.

Invariant: no more slots are taken than the connection has, and waiting executions go first.
"""

from molecule.cluster import gates, tokens
from molecule.cluster.bounds import duration, instant
from molecule.cluster.changes import Changes
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model.execution import WaitReason
from molecule.model.ids import ExecutionId
from molecule.wire.v1 import commands_pb2 as wire


def take_place(state: ClusterState, command: wire.TakePlace, changes: Changes) -> Outcome:
    """Take a slot for a request, or reject it with the reason its execution must wait.

    Without an admission pass, an execution overtakes waiting ones only if it was accepted before
    them. Requesting the same slot again is idempotent.
    """
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not tokens.may_take_place(execution, command.token):
        return tokens.refuse(state, command.execution, command.token, changes, word="place")
    connection = state.connections.get((command.environment, command.connection))
    if connection is None or not connection.policy.at_once:
        return Applied()
    name = _name(command)
    if name in connection.places:
        return Applied()
    has_pass = execution.id in connection.passes
    if gates.is_closed(connection) and not has_pass:
        return Rejected(gates.closed_by(connection).value)
    given = _name(command, number=command.gives)
    taken = gates.under_way(state, connection, time_ms=state.time_ms, but=given)
    free = connection.policy.at_once - taken
    if not has_pass:
        free -= gates.passes_out(connection, time_ms=state.time_ms)
        if gates.are_before(state, connection, (execution.accepted_serial, execution.id)):
            free = 0
    if free <= 0:
        return Rejected(WaitReason.AT_ONCE.value)

    gates.mark(changes, connection.key)
    gates.forget_over(state, connection)
    connection.places.pop(given, None)
    connection.places[name] = instant(state.time_ms + duration(command.under_way_ms))
    if not gates.is_closed(connection) and not connection.policy.has_rate:
        # Otherwise the pass is consumed when the call gets its permit or reports its result.
        gates.use_pass(state, connection, execution.id, changes)
    return Applied()


def give_place(state: ClusterState, command: wire.GivePlace, changes: Changes) -> Outcome:
    """Release the slot of a finished request; harmless if repeated or if the execution ended."""
    connection = state.connections.get((command.environment, command.connection))
    if connection is None or _name(command) not in connection.places:
        return Applied()
    gates.mark(changes, connection.key)
    del connection.places[_name(command)]
    changes.gate_opened = changes.gate_opened or bool(connection.waiting)
    return Applied()


def _name(command: wire.TakePlace | wire.GivePlace, *, number: int = 0) -> str:
    return f"{command.execution}/{command.token}/{number or command.number}"
