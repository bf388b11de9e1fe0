"""Describe commands for the change history. `commands.COMMANDS` maps each to its function here.

Invariant: these strings are replicated state, so they cannot change without a new rules version. To
change what users read, edit `views/display_text.py`.
"""

from typing import Final

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import NodeId, ProcessName
from molecule.model.runtime import replicated_tables
from molecule.wire.v1 import commands_pb2 as wire

_SHORT_VERSION_LENGTH: Final = 12

Description = tuple[str, str, str]
"""The kind, subject and text of a change history entry."""


def activation(state: ClusterState, command: wire.ActivateVersion) -> Description:
    where = f"{command.environment}/{command.process}"
    deployment = state.deployments.get((command.environment, ProcessName(command.process)))
    short = command.version[:_SHORT_VERSION_LENGTH]
    if deployment is None:
        return "deployment", where, f"version {short} is the first one here"
    if deployment.is_deleted:
        return "deployment", where, f"deployed again with version {short}"
    if deployment.version == command.version:
        return "deployment", where, f"its trigger is {'on' if command.trigger_on else 'off'}"
    is_rollback = any(former.version == command.version for former in deployment.former)
    verb = "rolled back to" if is_rollback else "activated"
    kind = "rollback" if is_rollback else "deployment"
    return (
        kind,
        where,
        f"{verb} version {short} instead of {deployment.version[:_SHORT_VERSION_LENGTH]}",
    )


def environment(state: ClusterState, command: wire.PutEnvironment) -> Description:
    is_new = command.environment not in state.environments
    return "settings", command.environment, "new environment" if is_new else "other settings"


def process_deletion(_state: ClusterState, command: wire.DeleteProcess) -> Description:
    return "deployment", f"{command.environment}/{command.process}", "deleted"


def process_pause(_state: ClusterState, command: wire.PauseProcess) -> Description:
    done = {"freeze": "frozen", "stop": "stopped"}.get(command.mode, "paused")
    text = (done if command.paused else "resumed") + (", what ran is cancelled" * command.cancel)
    return "lever", f"process {command.environment}/{command.process}", text


def trigger_pause(_state: ClusterState, command: wire.PauseTrigger) -> Description:
    text = "paused" if command.paused else "resumed"
    return "lever", f"trigger {command.environment}/{command.process}", text


def trigger_order(_state: ClusterState, command: wire.OrderTrigger) -> Description:
    text = "fired by hand" if command.fire else "went back to an earlier place"
    prefix = f"{replicated_tables.source_group(command.environment, command.process)}/"
    if command.group.startswith(prefix):
        verb, *names = command.group.removeprefix(prefix).split("/")
        text = f"{verb} {'.'.join(names)}"
    return "lever", f"trigger {command.environment}/{command.process}", text


def queue_pause(_state: ClusterState, command: wire.PauseQueue) -> Description:
    text = "paused" if command.paused else "resumed"
    return "lever", f"queue {command.environment}/{command.queue}", text


def queue_purge(_state: ClusterState, command: wire.PurgeQueue) -> Description:
    return "lever", f"queue {command.environment}/{command.queue}", "purged"


def table_edit(_state: ClusterState, command: wire.EditTable) -> Description:
    text = "row deleted" if command.change.action == "delete" else "row put"
    return "table", f"table {command.environment}/{command.change.table}", text


def retention_purge(_state: ClusterState, command: wire.PurgeEnded) -> Description | None:
    if command.epoch:
        return None  # a routine purge by the leader, as configured
    what = [horizon.retention_class.replace("_", " ") for horizon in command.horizons]
    what += [f"all of {own.environment}/{own.process}" for own in command.processes]
    return "purge", "cluster", f"purged of what had ended: {', '.join(what)}"


def connection_override(_state: ClusterState, command: wire.SteerConnection) -> Description:
    text = command.lever
    if command.lever == "limit":
        has_limit = command.rate_limit > 0
        text = (
            f"limit {command.rate_limit} in {command.rate_per_ms} ms" if has_limit else "no limit"
        )
    return "lever", f"connection {command.environment}/{command.connection}", text


def credential_set(_state: ClusterState, command: wire.SetCredential) -> Description:
    return "credential", f"{command.environment}/{command.name}", "set"


def credential_deletion(_state: ClusterState, command: wire.DeleteCredential) -> Description:
    return "credential", f"{command.environment}/{command.name}", "deleted"


def key_release(_state: ClusterState, command: wire.SettleKey) -> Description:
    return "lever", f"key of {command.environment}/{command.process}", "settled"


def bulk_start(_state: ClusterState, command: wire.BeginBulk) -> Description:
    return "bulk", command.bulk, f"{command.action} {len(command.items)}: {command.filter}"


def bulk_stop(_state: ClusterState, command: wire.StopBulk) -> Description:
    return "bulk", command.bulk, "stopped"


def maintenance(_state: ClusterState, command: wire.SetMaintenance) -> Description:
    return "maintenance", "cluster", f"on: {command.mode}" if command.mode else "off"


def maintenance_end(_state: ClusterState, _command: wire.EndMaintenance) -> Description:
    return "maintenance", "cluster", "off: its time is over"


def protection(_state: ClusterState, command: wire.SetStandbyProtection) -> Description:
    return "standby", "protected mode", command.mode


def standby_declared(_state: ClusterState, command: wire.DeclareStandby) -> Description:
    return "location", command.standby, "is the standby"


def switchover(_state: ClusterState, command: wire.StartSwitchover) -> Description:
    return "location", command.to, "became active in a switchover"


def log_level(_state: ClusterState, command: wire.SetLogLevel) -> Description:
    text = f"is {command.level} for {command.for_ms // 1_000} s" if command.level else "is as ever"
    return "log_level", f"{command.environment}/{command.process}", text


def drain(_state: ClusterState, command: wire.DrainNode) -> Description:
    return (
        "drain",
        command.node,
        "drains, because it is about to stop" if command.life else "drains",
    )


def undrain(_state: ClusterState, command: wire.UndrainNode) -> Description:
    return "drain", command.node, "takes work again"


def admission(_state: ClusterState, command: wire.AdmitNode) -> Description:
    return "membership", command.node, f"let in as {command.role}"


def join_token(_state: ClusterState, command: wire.CreateJoinToken) -> Description:
    return "membership", "join token", f"made for a {command.role}"


def removal(_state: ClusterState, command: wire.ForgetNode) -> Description | None:
    # A node that the leader forgets automatically was recorded when it ended, and may return.
    return None if command.actor.kind == "node" else ("membership", command.node, "left for good")


def registration(state: ClusterState, command: wire.RegisterNode) -> Description | None:
    node = state.nodes.get(NodeId(command.node))
    if node is None:
        return "node", command.node, f"is new, software {_display_version(command.software)}"
    if node.software != command.software:
        new, old = _display_version(command.software), _display_version(node.software)
        return "upgrade", command.node, f"runs {new} instead of {old}"
    return ("node", command.node, "started") if node.life != command.life else None


def _display_version(software: str) -> str:
    return feature_gates.version_of(software) or "unknown"


def finalization(_state: ClusterState, command: wire.FinalizeUpgrade) -> Description:
    return "upgrade", "cluster", f"finalized: rules {command.rules}, no way back"


def restore(_state: ClusterState, command: wire.BeginGeneration) -> Description:
    source = "one survivor" if command.cause == "recover" else "a backup"
    return "restore", "cluster", f"goes on from {source}: what was active is held"


def standby_promotion(_state: ClusterState, command: wire.PromoteStandby) -> Description:
    return "location", command.location, "became active in a promotion"


def process_release(_state: ClusterState, command: wire.ReleaseProcess) -> Description:
    text = f"released, assumed of its effects: {command.assume}"
    if command.trusts_keys:
        text += "; its record keys are trusted"
    return "restore", f"process {command.environment}/{command.process}", text


def watchdog(_state: ClusterState, command: wire.NoteWatchdog) -> Description:
    return "watchdog", command.node, command.text


def duplicate_node(_state: ClusterState, command: wire.NoteDuplicateNode) -> Description:
    return "node", command.node, f"a second node with this ID was shut out: {command.location}"


def node_death(_state: ClusterState, command: wire.ReportNodeDeath) -> Description:
    cause = ", because its keyed store is damaged" if command.is_damaged else ""
    return "node", command.node, f"ended{cause}"


def node_expiry(_state: ClusterState, command: wire.ExpireNode) -> Description:
    return "node", command.node, "was given up, because it was silent"


def node_unreachable(_state: ClusterState, command: wire.MarkUnreachable) -> Description:
    return "node", command.node, f"is unreachable from {', '.join(command.reporters)}"


def node_reachable(_state: ClusterState, command: wire.MarkReachable) -> Description:
    return "node", command.node, "is reachable again"


def node_health(_state: ClusterState, command: wire.SetNodeHealth) -> Description:
    change = "is out of service" if command.cause else "is back in service"
    return "node", command.node, f"{change}: {command.detail or 'it is healthy'}"


def connection_reach(_state: ClusterState, command: wire.SetConnectionReach) -> Description:
    if command.error:
        return "node", command.node, f"cannot reach the connection {command.connection}"
    return "node", command.node, f"is no longer avoided for the connection {command.connection}"


def leader_change(state: ClusterState, command: wire.ClaimLeadership) -> Description:
    return "leader", command.node, f"leads instead of {state.leader}" if state.leader else "leads"
