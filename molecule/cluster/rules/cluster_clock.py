"""Advance cluster time, and protect safety timeouts when the clock is stepped forward.

A leader that could not learn cluster time from another node, for example after all nodes were
stopped, steps it forward to the wall clock.

Invariant: an in-doubt effect is treated as in flight for its full announced timeout in elapsed
time. The same holds for the leases of earlier leaders.
"""

from dataclasses import replace

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import straggler_key_locks
from molecule.cluster.rules.scheduling import connection_gates
from molecule.cluster.state import replicated_limits
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.wire.v1 import commands_pb2 as wire


def advance(state: ClusterState, entry: wire.Entry, changes: Changes) -> None:
    """Advance cluster time to the timestamp of an entry; it never goes back."""
    before_ms = state.time_ms
    state.time_ms = max(before_ms, clamp_instant(entry.at_ms))
    changes.at_ms = state.keyed.now_ms = state.time_ms
    set_ms = replicated_limits.clamp_duration(entry.set_forward_ms)
    if set_ms > state.set_forward_ms:
        step_ms = min(set_ms - state.set_forward_ms, state.time_ms - before_ms)
        state.set_forward_ms = set_ms
        _extend_timeouts(state, step_ms, changes, before_ms=before_ms)


def _extend_timeouts(
    state: ClusterState, step_ms: int, changes: Changes, *, before_ms: int
) -> None:
    """Extend in-flight and lease timeouts by the amount that cluster time jumped forward.

    That much time may not really have passed. Timeouts that had already expired stay expired,
    because their expiry has been reported.
    """
    counts_abandoned = state.rules_version >= replay_table.ABANDONED_IN_FLIGHT
    for execution in state.executions.values():
        intents = execution.progress.intents if execution.progress is not None else {}
        in_flight = [
            intent
            for intent in intents.values()
            if (intent.is_in_doubt or (counts_abandoned and intent.resolution == "fail"))
            and intent.deadline_at_ms + state.lease_hold_ms > before_ms
        ]
        if in_flight:
            changes.touch(execution)
        for intent in in_flight:
            until_ms = clamp_instant(intent.deadline_at_ms + step_ms)
            intents[intent.effect_key] = replace(intent, deadline_at_ms=until_ms)
    straggler_key_locks.extend(state, step_ms, changes)
    connection_gates.extend_slots(state, step_ms, changes, before_ms=before_ms)
    state.former_leases = tuple(
        (hold_ms, clamp_instant(until_ms + step_ms)) for hold_ms, until_ms in state.former_leases
    )
