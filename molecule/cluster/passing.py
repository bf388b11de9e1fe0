"""Advance cluster time, and protect safety timeouts when the clock is stepped forward.

A leader that could not learn cluster time from another node, for example after all nodes were
stopped, steps it forward to the wall clock.

Invariant: an in-doubt effect is treated as in flight for its full announced timeout in elapsed
time. The same holds for the leases of earlier leaders.
"""

from dataclasses import replace

from molecule.cluster import bounds, gates, stragglers
from molecule.cluster.bounds import instant
from molecule.cluster.changes import Changes
from molecule.cluster.state import ClusterState
from molecule.wire.v1 import commands_pb2 as wire


def pass_to(state: ClusterState, entry: wire.Entry, changes: Changes) -> None:
    """Advance cluster time to the timestamp of an entry; it never goes back."""
    before_ms = state.time_ms
    state.time_ms = max(before_ms, instant(entry.at_ms))
    changes.at_ms = state.time_ms
    set_ms = bounds.duration(entry.set_forward_ms)
    if set_ms > state.set_forward_ms:
        late_ms = min(set_ms - state.set_forward_ms, state.time_ms - before_ms)
        state.set_forward_ms = set_ms
        _put_off_doubts(state, late_ms, changes, before_ms=before_ms)


def _put_off_doubts(state: ClusterState, late_ms: int, changes: Changes, *, before_ms: int) -> None:
    """Extend safety timeouts by the clock step, since that time may not really have passed.

    Timeouts that had already expired stay expired, because that has been reported.
    """
    counts_given_up = state.rules_version >= stragglers.GIVEN_UP_RULES
    for execution in state.executions.values():
        intents = execution.progress.intents if execution.progress is not None else {}
        open_ = [
            intent
            for intent in intents.values()
            if (intent.is_in_doubt or (counts_given_up and intent.resolution == "fail"))
            and intent.deadline_at_ms + state.lease_hold_ms > before_ms
        ]
        if open_:
            changes.touch(execution)
        for intent in open_:
            until_ms = instant(intent.deadline_at_ms + late_ms)
            intents[intent.effect_key] = replace(intent, deadline_at_ms=until_ms)
    stragglers.put_off(state, late_ms, changes)
    gates.put_off(state, late_ms, changes, before_ms=before_ms)
    state.former_leases = tuple(
        (hold_ms, instant(until_ms + late_ms)) for hold_ms, until_ms in state.former_leases
    )
