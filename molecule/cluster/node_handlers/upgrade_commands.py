"""Finalize an upgrade by switching the state to the rules version of the new software.

Invariant: only an operator finalizes an upgrade, only when every member supports the new rules
version, and it cannot be reversed.
"""

from molecule.cluster.handlers.deployments.deployment_commands import actor_text, unassign_trigger
from molecule.cluster.rules import feature_gates, replay_table
from molecule.cluster.rules.executions import step_records
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.upgrade import Upgrade
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire
from molecule.wire.v1 import state_pb2


def finalize_upgrade(
    state: ClusterState, command: wire.FinalizeUpgrade, changes: Changes
) -> Outcome:
    """Replay the first upgrade. Every later one uses `activate_rules`."""
    if command.rules != replay_table.FIRST_UPGRADE:
        return Rejected("invalid", {"field": "rules"})
    return finalize_later_upgrade(state, command, changes)


def finalize_later_upgrade(
    state: ClusterState, command: wire.FinalizeUpgrade, changes: Changes
) -> Outcome:
    """Switch to the requested rules version; repeating the command is harmless."""
    if not replay_table.FIRST_RELEASE < command.rules <= RULES_VERSION:
        return Rejected("invalid", {"field": "rules"})
    if command.rules <= state.rules_version:
        return Applied(state.rules_version, {"repeated": True})
    old = feature_gates.old_nodes(state, rules=command.rules)
    if old:
        return Rejected("old_nodes", {"nodes": ", ".join(old)})
    upgrade = Upgrade(
        state.time_ms, actor_text(command.actor), step_records.truncate(state, command.reason)
    )
    if state.rules_version < replay_table.REPLICATED_ROWS <= command.rules:
        _restart_replications(state, changes)
    activate_rules(state, command.rules, upgrade, changes)
    return Applied(state.rules_version)


def _restart_replications(state: ClusterState, changes: Changes) -> None:
    """Restart the triggers that learn the rules version only when they start."""
    for name, assigned in sorted(state.triggers.items()):
        version = state.versions.get((assigned.process, assigned.version))
        if version is not None and version_traits.REPLICATES in version.traits:
            changes.deployments_changed = True
            unassign_trigger(state, changes, name)


def activate_rules(state: ClusterState, rules: int, upgrade: Upgrade, changes: Changes) -> None:
    """Switch to a rules version if it is newer than the active one, and record the upgrade.

    No upgrade row is written for the rules version of the first release.
    """
    if rules <= state.rules_version:
        return
    changes.dirty.mark("header", "")
    state.rules_version = rules
    if rules > replay_table.FIRST_RELEASE:
        changes.dirty.mark("upgrades", str(rules))
        state.upgrades[rules] = upgrade


def encode(state: ClusterState, key: str) -> bytes | None:
    """Encode the row of one upgrade, keyed by its rules version."""
    upgrade = state.upgrades.get(int(key))
    if upgrade is None:
        return None
    return state_pb2.UpgradeRow(
        at_ms=upgrade.at_ms, actor=upgrade.actor, reason=upgrade.reason
    ).SerializeToString(deterministic=True)


def restore(state: ClusterState, key: str, value: bytes) -> None:
    """Load an upgrade from its row."""
    row = state_pb2.UpgradeRow.FromString(value)
    state.upgrades[int(key)] = Upgrade(row.at_ms, row.actor, row.reason)
