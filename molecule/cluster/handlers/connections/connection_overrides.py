"""Handle operator overrides of a connection, which last until an operator lifts them.

`pause` and `trip` block all calls. `resume` and `reset` admit the waiting executions gradually.
`limit` replaces the configured rate limit.

Invariant: an override and its author are replicated, so they survive leader changes and restarts.
"""

from typing import Final

from molecule.cluster.handlers.administration import pause_records
from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import step_records
from molecule.cluster.rules.scheduling import connection_gates
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.connection import Connection, Override
from molecule.model.settings.connection_gate_policy import RATE_LIMIT_MAX, RATE_PER_MS_MAX
from molecule.wire.v1 import commands_pb2 as wire

_LIFTS: Final = {"resume": "pause", "reset": "trip"}


def steer_connection(
    state: ClusterState, command: wire.SteerConnection, changes: Changes
) -> Outcome:
    """Set or lift an override; repeating the same command changes nothing."""
    connection = state.connections.get((command.environment, command.connection))
    if connection is None:
        return Rejected("unknown_connection", {"connection": command.connection})
    if command.lever in ("pause", "resume"):
        subject = (command.environment, "connection", command.connection)
        is_paused = command.lever == "pause"
        pause_records.record(state, changes, subject, command.actor, is_paused=is_paused)
    match command.lever:
        case "pause" | "trip":
            if command.lever in connection.overrides:
                return Applied(0, {"repeated": True})
            _set_override(state, connection, command, changes)
            connection_gates.revoke_all_passes(state, connection, changes)
        case "resume" | "reset":
            _lift_override(state, connection, command.lever, changes)
        case "limit":
            return _override_rate(state, connection, command, changes)
        case _:
            return Rejected("invalid", {"field": "lever"})
    return Applied()


def _set_override(
    state: ClusterState, connection: Connection, command: wire.SteerConnection, changes: Changes
) -> None:
    connection_gates.mark_dirty(changes, connection.key)
    reason = step_records.truncate(state, command.reason)
    override = Override(state.time_ms, actor_text(command.actor), reason, state.index)
    connection.overrides[command.lever] = override


def _lift_override(
    state: ClusterState, connection: Connection, verb: str, changes: Changes
) -> None:
    """Lift an override. `reset` also closes a breaker that failures opened; `resume` does not."""
    was_set = connection.overrides.pop(_LIFTS[verb], None) is not None
    if not was_set and not (verb == "reset" and connection.open_until_ms):
        return
    connection_gates.mark_dirty(changes, connection.key)
    if not connection.is_blocked and (verb == "reset" or connection.open_until_ms <= state.time_ms):
        connection_gates.ramp_up(state, connection, changes)
    elif verb == "reset" and state.rules_version >= replay_table.RESET_WHILE_PAUSED:
        connection_gates.close_breaker(state, connection, changes)


def _override_rate(
    state: ClusterState, connection: Connection, command: wire.SteerConnection, changes: Changes
) -> Outcome:
    if command.rate_limit == 0:
        if connection.written is not None:
            connection_gates.mark_dirty(changes, connection.key)
            connection.policy, connection.written = connection.written, None
            del connection.overrides["limit"]
            changes.gate_opened = True
        return Applied()
    if not 0 < command.rate_limit <= RATE_LIMIT_MAX:
        return Rejected("invalid", {"field": "limit"})
    if not 0 < command.rate_per_ms <= RATE_PER_MS_MAX:
        return Rejected("invalid", {"field": "per"})
    _set_override(state, connection, command, changes)
    connection.written = connection.written or connection.policy
    connection.policy = connection_gates.with_rate(
        connection.written, limit=command.rate_limit, per_ms=command.rate_per_ms
    )
    changes.gate_opened = True
    return Applied()
