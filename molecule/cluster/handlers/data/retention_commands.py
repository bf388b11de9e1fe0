"""Handle the command that purges the data of executions that finished long ago.

The command commits retention cutoffs and releases document references in batches. Each voter
deletes the rows before a cutoff at its own pace.

Invariant: a cutoff never moves back and is never later than cluster time. An execution that is
still running therefore cannot end up with a finish time before a cutoff.
"""

from dataclasses import replace

from molecule.cluster.handlers.administration.access_commands import store_record
from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules.data import retention, unused_versions
from molecule.cluster.rules.executions import dead_letter_resolution, repairs
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records import retention_policy
from molecule.cluster.state.records.access import AccessRecord
from molecule.cluster.state.records.retention_policy import Cutoffs
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.retention_classes import DOCUMENT_CLASSES, RetentionClass
from molecule.wire.v1 import commands_pb2 as wire


def purge_ended(state: ClusterState, command: wire.PurgeEnded, changes: Changes) -> Outcome:
    """Advance the retention cutoffs and release the documents of expired executions.

    One command handles at most `slice_max` executions. If the outcome's `left` field is true, more
    remain, and repeating the command continues with them.
    """
    if command.epoch and command.epoch != state.epoch:
        return Rejected("stale_epoch", {"current": state.epoch})
    if not command.epoch and not actor_text(command.actor):
        return Rejected("invalid", {"field": "actor"})
    class_names = {str(name) for name in RetentionClass}
    if any(horizon.retention_class not in class_names for horizon in command.horizons):
        return Rejected("invalid", {"field": "retention_class"})
    if command.slice_max <= 0:
        return Rejected("invalid", {"field": "slice_max"})

    changes.dirty.mark("header", "")
    owners = retention.with_own_cutoffs(state)
    own_cutoffs = {owner: retention.current_cutoffs(state, *owner) for owner in owners}
    for cutoff in command.horizons:
        name = RetentionClass(cutoff.retention_class)
        before_ms = min(cutoff.before_ms, state.time_ms)
        state.horizons[name] = max(state.horizons[name], before_ms)
    for owner, current in own_cutoffs.items():
        _advance_own_cutoffs(state, owner, current, changes)
    for process_cutoff in command.processes:
        _advance_process_cutoff(state, process_cutoff, changes)
    if command.versions:
        unused_versions.delete(state, command.versions, changes)
    changes.cutoffs_advanced = True
    budget = command.slice_max
    for name in DOCUMENT_CLASSES:
        budget -= retention.release_expired(state, changes, name, at_most=budget)
    budget -= retention.release_expired_by_process(state, changes, at_most=budget)
    budget -= dead_letter_resolution.purge_expired(state, changes, at_most=budget)
    repairs.purge_expired(state, changes, at_most=command.slice_max)
    left = has_expired_data(state)
    return Applied(command.slice_max - budget, {"left": left})


def _advance_own_cutoffs(
    state: ClusterState, owner: DeploymentName, current: Cutoffs, changes: Changes
) -> None:
    cutoffs = retention.next_cutoffs(state, owner, current, now_ms=state.time_ms)
    record = AccessRecord(retention_policy.encode_cutoffs(cutoffs), state.index, state.time_ms, "")
    store_record(state, retention_policy.CUTOFFS_KIND, "/".join(owner), record, changes)


def _advance_process_cutoff(
    state: ClusterState, cutoff: wire.ProcessHorizon, changes: Changes
) -> None:
    name = (cutoff.environment, ProcessName(cutoff.process))
    deployment = state.deployments.get(name)
    before_ms = min(cutoff.before_ms, state.time_ms)
    if (
        deployment is None
        or before_ms < deployment.purged_before_ms
        or retention_policy.is_covered(state.access, *name)
    ):
        return
    changes.dirty.mark("deployments", "/".join(name))
    state.deployments[name] = replace(deployment, purged_before_ms=before_ms)


def has_expired_data(state: ClusterState) -> bool:
    """Return whether expired data remains for another purge command."""
    by_class = any(retention.has_expired(state, name) for name in DOCUMENT_CLASSES)
    by_process = any(
        retention.oldest_expired_of_process(state, owner) for owner in state.retained_of
    )
    return (
        by_class
        or by_process
        or dead_letter_resolution.has_expired(state)
        or repairs.has_expired(state)
    )
