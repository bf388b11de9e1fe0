"""Handle the command that purges the data of executions that finished long ago.

The command commits retention cutoffs and releases document references in batches. Each voter
deletes the rows before a cutoff at its own pace.

Invariant: cutoffs never move back and never pass cluster time, so an execution that finishes later
is never before one.
"""

from dataclasses import replace

from molecule.cluster import letters, retention
from molecule.cluster.apply_deployments import actor_text
from molecule.cluster.changes import Changes
from molecule.cluster.outcome import Applied, Outcome, Rejected
from molecule.cluster.state import ClusterState
from molecule.model.ids import ProcessName
from molecule.model.retention import DOCUMENT_CLASSES, RetentionClass
from molecule.wire.v1 import commands_pb2 as wire


def purge_ended(state: ClusterState, command: wire.PurgeEnded, changes: Changes) -> Outcome:
    """Advance the cutoffs and release the references of up to `slice_max` expired executions.

    The fact `left` says that more remain; repeating the command continues with them.
    """
    if command.epoch and command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    if not command.epoch and not actor_text(command.actor):
        return Rejected("invalid", {"field": "actor"})
    known = {str(name) for name in RetentionClass}
    if any(horizon.retention_class not in known for horizon in command.horizons):
        return Rejected("invalid", {"field": "retention_class"})
    if command.slice_max <= 0:
        return Rejected("invalid", {"field": "slice_max"})

    changes.dirty.mark("header", "")
    for asked in command.horizons:
        name = RetentionClass(asked.retention_class)
        before_ms = min(asked.before_ms, state.time_ms)
        state.horizons[name] = max(state.horizons[name], before_ms)
    for own in command.processes:
        _move_own(state, own, changes)
    changes.horizons_moved = True
    room = command.slice_max
    for name in DOCUMENT_CLASSES:
        room -= retention.release(state, changes, name, at_most=room)
    room -= retention.release_own(state, changes, at_most=room)
    room -= letters.release(state, changes, at_most=room)
    left = has_left(state)
    return Applied(command.slice_max - room, {"left": left})


def _move_own(state: ClusterState, asked: wire.ProcessHorizon, changes: Changes) -> None:
    name = (asked.environment, ProcessName(asked.process))
    known = state.deployments.get(name)
    before_ms = min(asked.before_ms, state.time_ms)
    if known is None or state.rules_version < retention.RULES or before_ms < known.purged_before_ms:
        return
    changes.dirty.mark("deployments", "/".join(name))
    state.deployments[name] = replace(known, purged_before_ms=before_ms)


def has_left(state: ClusterState) -> bool:
    """Return whether expired data remains for another purge command."""
    is_behind = any(retention.is_behind(state, name) for name in DOCUMENT_CLASSES)
    is_own = any(retention.behind_own(state, owner) for owner in state.retained_of)
    return is_behind or is_own or letters.is_behind(state)
