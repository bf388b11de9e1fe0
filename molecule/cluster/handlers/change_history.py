"""Record who changed what, when and why, for `cluster changes`.

Each command that changes how the cluster runs gets one entry; executions and documents get none.
The entries are replicated state, so their wording cannot change without a new rules version.

Invariant: an entry is written by the log entry that made the change, so no change lacks one.
Entries are stored for 30 days, up to `operator_controls.HISTORY_ENTRIES_MAX`.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from molecule.cluster.handlers.deployment_commands import actor_text
from molecule.cluster.rules import feature_gates, step_records
from molecule.cluster.state import operator_controls
from molecule.cluster.state.changes import Changes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.operator_controls import RULES, ChangeRecord
from molecule.cluster.state.outcome import Applied, Outcome
from molecule.model.naming.ids import NodeId, ProcessName
from molecule.wire.v1 import commands_pb2 as wire

_MERGE_WINDOW_MS: Final = 3_600_000
_MERGE_LOOKBACK: Final = 8
"""How many recent entries are searched to merge a recurring automatic change, such as a flapping
node, into one entry with a count. An operator's change is merged only with the entry directly
before it.
"""
_SHORT_VERSION_LENGTH: Final = 12

Description = tuple[str, str, str]
"""The kind, subject and text of an entry."""


def describe(state: ClusterState, command: wire.Command) -> ChangeRecord | None:
    """Return the entry for a command that is about to be applied; None if it gets none."""
    kind = command.WhichOneof("kind")
    describer = _DESCRIBERS.get(kind or "")
    if describer is None or kind is None or state.rules_version < RULES:
        return None
    body = getattr(command, kind)
    description = describer(state, body)
    if description is None:
        return None
    actor = getattr(body, "actor", None)
    return ChangeRecord(
        at_ms=state.time_ms,
        kind=description[0],
        subject=step_records.truncate(state, description[1]),
        text=step_records.truncate(state, description[2]),
        actor=actor_text(actor) if actor is not None else "",
        reason=step_records.truncate(state, getattr(body, "reason", "")),
        last_at_ms=state.time_ms,
    )


def add(
    state: ClusterState, entry: ChangeRecord | None, outcome: Outcome, changes: Changes
) -> None:
    """Store the entry of a command if the command was applied and was not a repeat."""
    if entry is None or not isinstance(outcome, Applied) or outcome.facts.get("repeated"):
        return
    entries = state.controls.history
    for key in islice(reversed(entries), 1 if entry.actor else _MERGE_LOOKBACK):
        earlier = entries[key]
        is_same = _merge_key(earlier) == _merge_key(entry)
        if is_same and earlier.at_ms > entry.at_ms - _MERGE_WINDOW_MS:
            _mark_dirty(changes, key)
            entries[key] = replace(earlier, times=earlier.times + 1, last_at_ms=entry.at_ms)
            return
    last = next(reversed(entries), (0, 0))
    key = (state.index, last[1] + 1 if last[0] == state.index else 0)
    _mark_dirty(changes, key)
    entries[key] = entry
    _prune(state, changes)


def _merge_key(entry: ChangeRecord) -> tuple[str, ...]:
    return entry.kind, entry.subject, entry.text, entry.actor, entry.reason if entry.actor else ""


def _prune(state: ClusterState, changes: Changes) -> None:
    entries = state.controls.history
    while entries:
        oldest = next(iter(entries))
        is_old = entries[oldest].last_at_ms < state.time_ms - operator_controls.HISTORY_RETENTION_MS
        if not is_old and len(entries) <= operator_controls.HISTORY_ENTRIES_MAX:
            return
        _mark_dirty(changes, oldest)
        del entries[oldest]


def _mark_dirty(changes: Changes, key: tuple[int, int]) -> None:
    changes.dirty.mark("happenings", f"{key[0]}.{key[1]}")


def _describe_activation(state: ClusterState, command: wire.ActivateVersion) -> Description:
    where = f"{command.environment}/{command.process}"
    deployment = state.deployments.get((command.environment, ProcessName(command.process)))
    short = command.version[:_SHORT_VERSION_LENGTH]
    if deployment is None:
        return "deployment", where, f"version {short} is the first one here"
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


def _describe_environment(state: ClusterState, command: wire.PutEnvironment) -> Description:
    is_new = command.environment not in state.environments
    return "settings", command.environment, "new environment" if is_new else "other settings"


def _describe_process_pause(_state: ClusterState, command: wire.PauseProcess) -> Description:
    done = {"freeze": "frozen", "stop": "stopped"}.get(command.mode, "paused")
    text = (done if command.paused else "resumed") + (", what ran is cancelled" * command.cancel)
    return "lever", f"process {command.environment}/{command.process}", text


def _describe_trigger_pause(_state: ClusterState, command: wire.PauseTrigger) -> Description:
    text = "paused" if command.paused else "resumed"
    return "lever", f"trigger {command.environment}/{command.process}", text


def _describe_trigger_order(_state: ClusterState, command: wire.OrderTrigger) -> Description:
    text = "fired by hand" if command.fire else "went back to an earlier place"
    return "lever", f"trigger {command.environment}/{command.process}", text


def _describe_queue_pause(_state: ClusterState, command: wire.PauseQueue) -> Description:
    text = "paused" if command.paused else "resumed"
    return "lever", f"queue {command.environment}/{command.queue}", text


def _describe_queue_purge(_state: ClusterState, command: wire.PurgeQueue) -> Description:
    return "lever", f"queue {command.environment}/{command.queue}", "purged"


def _describe_table_edit(_state: ClusterState, command: wire.EditTable) -> Description:
    text = "row deleted" if command.change.action == "delete" else "row put"
    return "table", f"table {command.environment}/{command.change.table}", text


def _describe_retention_purge(_state: ClusterState, command: wire.PurgeEnded) -> Description | None:
    if command.epoch:
        return None  # a routine purge by the leader, as configured
    what = [horizon.retention_class.replace("_", " ") for horizon in command.horizons]
    what += [f"all of {own.environment}/{own.process}" for own in command.processes]
    return "purge", "cluster", f"purged of what had ended: {', '.join(what)}"


def _describe_connection_override(
    _state: ClusterState, command: wire.SteerConnection
) -> Description:
    text = command.lever
    if command.lever == "limit":
        has_limit = command.rate_limit > 0
        text = (
            f"limit {command.rate_limit} in {command.rate_per_ms} ms" if has_limit else "no limit"
        )
    return "lever", f"connection {command.environment}/{command.connection}", text


def _describe_credential_set(_state: ClusterState, command: wire.SetCredential) -> Description:
    return "credential", f"{command.environment}/{command.name}", "set"


def _describe_credential_deletion(
    _state: ClusterState, command: wire.DeleteCredential
) -> Description:
    return "credential", f"{command.environment}/{command.name}", "deleted"


def _describe_key_release(_state: ClusterState, command: wire.SettleKey) -> Description:
    return "lever", f"key of {command.environment}/{command.process}", "settled"


def _describe_bulk_start(_state: ClusterState, command: wire.BeginBulk) -> Description:
    return "bulk", command.bulk, f"{command.action} {len(command.items)}: {command.filter}"


def _describe_bulk_stop(_state: ClusterState, command: wire.StopBulk) -> Description:
    return "bulk", command.bulk, "stopped"


def _describe_maintenance(_state: ClusterState, command: wire.SetMaintenance) -> Description:
    return "maintenance", "cluster", f"on: {command.mode}" if command.mode else "off"


def _describe_maintenance_end(_state: ClusterState, _command: wire.EndMaintenance) -> Description:
    return "maintenance", "cluster", "off: its time is over"


def _describe_log_level(_state: ClusterState, command: wire.SetLogLevel) -> Description:
    text = f"is {command.level} for {command.for_ms // 1_000} s" if command.level else "is as ever"
    return "log_level", f"{command.environment}/{command.process}", text


def _describe_drain(_state: ClusterState, command: wire.DrainNode) -> Description:
    return (
        "drain",
        command.node,
        "drains, because it is about to stop" if command.life else "drains",
    )


def _describe_undrain(_state: ClusterState, command: wire.UndrainNode) -> Description:
    return "drain", command.node, "takes work again"


def _describe_admission(_state: ClusterState, command: wire.AdmitNode) -> Description:
    return "membership", command.node, f"let in as {command.role}"


def _describe_join_token(_state: ClusterState, command: wire.CreateJoinToken) -> Description:
    return "membership", "join token", f"made for a {command.role}"


def _describe_removal(_state: ClusterState, command: wire.ForgetNode) -> Description | None:
    # A node that the leader forgets automatically was recorded when it ended, and may return.
    return None if command.actor.kind == "node" else ("membership", command.node, "left for good")


def _describe_registration(state: ClusterState, command: wire.RegisterNode) -> Description | None:
    node = state.nodes.get(NodeId(command.node))
    if node is None:
        return "node", command.node, f"is new, software {_display_version(command.software)}"
    if node.software != command.software:
        text = f"runs {_display_version(command.software)} instead of {_display_version(node.software)}"
        return "upgrade", command.node, text
    return ("node", command.node, "started") if node.life != command.life else None


def _display_version(software: str) -> str:
    return feature_gates.version_of(software) or "unknown"


def _describe_finalization(_state: ClusterState, command: wire.FinalizeUpgrade) -> Description:
    return "upgrade", "cluster", f"finalized: rules {command.rules}, no way back"


def _describe_restore(_state: ClusterState, command: wire.BeginGeneration) -> Description:
    source = "one survivor" if command.cause == "recover" else "a backup"
    return "restore", "cluster", f"goes on from {source}: what was active is held"


def _describe_process_release(_state: ClusterState, command: wire.ReleaseProcess) -> Description:
    text = f"released, assumed of its effects: {command.assume}"
    return "restore", f"process {command.environment}/{command.process}", text


def _describe_watchdog(_state: ClusterState, command: wire.NoteWatchdog) -> Description:
    return "watchdog", command.node, command.text


def _describe_node_death(_state: ClusterState, command: wire.ReportNodeDeath) -> Description:
    return "node", command.node, "ended"


def _describe_node_expiry(_state: ClusterState, command: wire.ExpireNode) -> Description:
    return "node", command.node, "was given up, because it was silent"


def _describe_leader_change(state: ClusterState, command: wire.ClaimLeadership) -> Description:
    return "leader", command.node, f"leads instead of {state.leader}" if state.leader else "leads"


_DESCRIBERS: Final[Mapping[str, Callable[[ClusterState, Any], Description | None]]] = {
    "activate_version": _describe_activation,
    "put_environment": _describe_environment,
    "pause_process": _describe_process_pause,
    "pause_trigger": _describe_trigger_pause,
    "order_trigger": _describe_trigger_order,
    "pause_queue": _describe_queue_pause,
    "purge_queue": _describe_queue_purge,
    "edit_table": _describe_table_edit,
    "purge_ended": _describe_retention_purge,
    "steer_connection": _describe_connection_override,
    "set_credential": _describe_credential_set,
    "delete_credential": _describe_credential_deletion,
    "settle_key": _describe_key_release,
    "begin_bulk": _describe_bulk_start,
    "stop_bulk": _describe_bulk_stop,
    "set_maintenance": _describe_maintenance,
    "end_maintenance": _describe_maintenance_end,
    "set_log_level": _describe_log_level,
    "drain_node": _describe_drain,
    "undrain_node": _describe_undrain,
    "admit_node": _describe_admission,
    "create_join_token": _describe_join_token,
    "forget_node": _describe_removal,
    "register_node": _describe_registration,
    "finalize_upgrade": _describe_finalization,
    "begin_generation": _describe_restore,
    "release_process": _describe_process_release,
    "note_watchdog": _describe_watchdog,
    "report_node_death": _describe_node_death,
    "expire_node": _describe_node_expiry,
    "claim_leadership": _describe_leader_change,
}
