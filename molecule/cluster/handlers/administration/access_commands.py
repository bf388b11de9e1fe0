"""Handle changes to the records of access control.

The proposing node validates the values, because the rules for them need libraries and settings that
the state machine lacks. It names the version of every record that its decision depended on.

Invariant: all changes of a command are applied, or none.
"""

from dataclasses import replace

from molecule.cluster.handlers.deployments.deployment_commands import (
    actor_text,
    replace_deployment,
    restart_triggers,
)
from molecule.cluster.rules import replay_table, trigger_starts
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records import access
from molecule.cluster.state.records.access import AccessRecord
from molecule.cluster.state.records.restore import RestoreHold
from molecule.cluster.state.row_codec import join_row_key
from molecule.model.naming.ids import ProcessName
from molecule.model.settings import credential_bindings, outbound_grants, outbound_list
from molecule.wire.v1 import commands_pb2 as wire


def change_access(state: ClusterState, command: wire.ChangeAccess, changes: Changes) -> Outcome:
    """Write and delete records, and remove the expired records of the same kinds."""
    rejection = _validate(state, command)
    if rejection is not None:
        return rejection

    for kind in sorted({change.kind for change in command.changes}):
        expired = [name for name, record in _records(state, kind) if _has_expired(state, record)]
        for name in sorted(expired):
            store_record(state, kind, name, None, changes)
    actor = actor_text(command.actor)
    for change in command.changes:
        record = AccessRecord(
            change.value, state.index, state.time_ms, actor, max(change.expires_at_ms, 0)
        )
        if change.kind == trigger_starts.RECORD_KIND:
            _follow_trigger_start(state, change, changes)
        store_record(state, change.kind, change.name, record if change.value else None, changes)
        if change.kind in (outbound_list.RECORD_KIND, credential_bindings.RECORD_KIND):
            # Workers receive both with the credentials, which they cache by this version.
            state.credentials_version += 1
            restart_triggers(state, change.name, changes)
        elif change.kind == access.SITES_ONLY_KIND:
            changes.deployments_changed = True
            restart_triggers(state, change.name, changes)
    if any(change.kind == outbound_grants.RECORD_KIND for change in command.changes):
        state.credentials_version += 1
    return Applied(state.index)


def _follow_trigger_start(state: ClusterState, change: wire.AccessChange, changes: Changes) -> None:
    """Hold a deployed trigger whose position becomes undecided, or lift a hold that is withdrawn.

    A hub has every process deployed before it runs it, so no later activation would hold it.
    """
    environment, _, process = change.name.rpartition("/")
    name = (environment, ProcessName(process))
    current = state.deployments.get(name)
    if (
        state.rules_version < replay_table.HELD_DEPLOYED_TRIGGERS
        or current is None
        or current.is_deleted
    ):
        return
    if change.value == trigger_starts.UNDECIDED.encode() and current.held is None:
        hold = RestoreHold(state.time_ms, 0, trigger_only=True)
        replace_deployment(state, replace(current, held=hold), changes)
    elif not change.value and trigger_starts.is_undecided(state, name):
        is_only_moved = current.held and current.held.trigger_only and not current.held.serial
        if is_only_moved:
            replace_deployment(state, replace(current, held=None), changes)


def _validate(state: ClusterState, command: wire.ChangeAccess) -> Rejected | None:
    added: dict[str, int] = {}
    for change in command.changes:
        if not all(0 < len(text) <= access.NAME_LENGTH_MAX for text in (change.kind, change.name)):
            return Rejected("invalid", {"field": "name"})
        if len(change.value) > access.VALUE_BYTES_MAX:
            return Rejected("invalid", {"field": "value"})
        existing = state.access.get(change.kind, change.name)
        version = 0 if existing is None or _has_expired(state, existing) else existing.version
        if change.is_conditional and change.expected_version != version:
            return Rejected("access_changed", {"kind": change.kind, "name": change.name})
        if change.value and not version:
            added[change.kind] = added.get(change.kind, 0) + 1
    for kind, count in added.items():
        kept = sum(not _has_expired(state, record) for _, record in _records(state, kind))
        if kept + count > access.RECORDS_PER_KIND_MAX:
            return Rejected("access_full", {"kind": kind})
    return None


def _records(state: ClusterState, kind: str) -> list[tuple[str, AccessRecord]]:
    return list(state.access.kinds.get(kind, {}).items())


def _has_expired(state: ClusterState, record: AccessRecord) -> bool:
    return 0 < record.expires_at_ms <= state.time_ms


def store_record(
    state: ClusterState, kind: str, name: str, record: AccessRecord | None, changes: Changes
) -> None:
    """Write a record, or delete it if `record` is None."""
    changes.dirty.mark("access", join_row_key((kind, name)))
    records = state.access.kinds.setdefault(kind, {})
    if record is not None:
        records[name] = record
    else:
        records.pop(name, None)
    if not records:
        del state.access.kinds[kind]
    state.access.serials[kind] = state.access.serials.get(kind, 0) + 1
