"""For each alert, metrics that must fire it and similar metrics that must not.

The same cases test both Prometheus and the leader's own evaluator. Series have one value per
minute, start at time 0, and use the notation of `promtool test rules`.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final

DAY: Final = 86_400
_RUN: Final = re.compile(r"(_|-?\d+)([+-]\d+)?(?:x(\d+))?")


@dataclass(frozen=True)
class Line:
    """One series as one node reports it."""

    metric: str
    values: str
    labels: Mapping[str, str] = field(default_factory=dict)
    node: str = "n1"


@dataclass(frozen=True)
class Case:
    """The cases of one alert. `labels` are its labels in addition to the common ones."""

    alert: str
    fires: tuple[Line, ...]
    quiet: tuple[Line, ...]
    labels: Mapping[str, str] = field(default_factory=dict)
    at_m: int = 90


def values(notation: str) -> Iterator[float | None]:
    """Yield one value per minute, or None where there is no sample."""
    for run in notation.split():
        found = _RUN.fullmatch(run)
        assert found is not None, run
        first, step, times = found[1], int(found[2] or 0), found[3]
        if first == "_":
            yield from [None] * int(times or 1)
        else:
            yield from (float(int(first) + step * at) for at in range(int(times or 0) + 1))


def _voters(up: str, down: str, node: str = "n1") -> tuple[Line, ...]:
    return (
        Line("raft_voters", up, {"state": "up"}, node),
        Line("raft_voters", down, {"state": "down"}, node),
    )


_DATA: Final = {"path": "/data"}
_ORDERS: Final = {"process": "orders"}
_RENAMED = {**_ORDERS, "field": "cost", "new_name": "price"}
_DEPLOYED: Final = {"environment": "prod", **_ORDERS}
_FAILED: Final = {**_DEPLOYED, "state": "FAILED"}
_FAILED_AT: Final = "execution_open_failure_timestamp_seconds"
_OUTBOX = {"environment": "prod", "site": "plant"}
_DESK: Final = {"environment": "prod", "connection": "desk"}
_PROBED: Final = {**_DESK, "destination": "desk.example.com:443"}
_PROBED_EXPIRY: Final = "network_certificate_expiry_timestamp_seconds"
_EAST: Final = {"site": "east"}
_CLONED: Final = {**_EAST, "reason": "site_cloned"}
_SITE_EXPIRY: Final = "site_certificate_expiry_timestamp_seconds"
_LATE: Final = {"process": "orders", "kind": "late"}
_LOST: Final = {"process": "orders", "kind": "never_ran"}

CASES: Final = (
    Case(
        "NoLeader",
        fires=(Line("raft_has_leader", "1x80 0x20"), Line("raft_has_leader", "0x100", node="n2")),
        quiet=(Line("raft_has_leader", "1x100"), Line("raft_has_leader", "0x100", node="n2")),
    ),
    Case(
        "QuorumAtRisk",
        fires=_voters("3x80 2x20", "0x80 1x20"),
        quiet=_voters("5x80 4x20", "0x80 1x20"),
    ),
    Case(
        "QuorumAtRisk",
        fires=_voters("3x40 2x60", "0x40 1x10 0x50"),  # The dead voter is removed.
        quiet=_voters("1x99", "0x99"),
    ),
    Case(
        "RequestDiffers",
        fires=(Line("request_differs_timestamp_seconds", "60x99", _DEPLOYED),),
        quiet=(Line("request_differs_timestamp_seconds", "-90000x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "ExecutionFailed",
        # The leader died before it was scraped.
        fires=(
            Line(_FAILED_AT, "60x79", _DEPLOYED),
            Line(_FAILED_AT, "60x79 4800x20", _DEPLOYED, "n2"),
        ),
        quiet=(Line(_FAILED_AT, "60x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "ManyExecutionsFailed",
        fires=(
            Line("executions_total", "0x80 6x20", _FAILED),
            Line("executions_total", "0x85 6x15", _FAILED, "n2"),
        ),
        quiet=(
            Line("executions_total", "0x80 6x20", _FAILED),
            Line("executions_total", "0x80 6x20", {**_FAILED, "environment": "test"}),
            Line("executions_total", "0+9x99", {**_DEPLOYED, "state": "COMPLETED"}),
        ),
        labels=_DEPLOYED,
    ),
    Case(
        "ManyExecutionsFailed",
        fires=(Line("executions_total", "12x9", _FAILED), Line("node_uptime_seconds", "20+60x9")),
        quiet=(Line("executions_total", "8x9", _FAILED), Line("node_uptime_seconds", "20+60x9")),
        labels=_DEPLOYED,
        at_m=5,
    ),
    Case(
        "TriggerFailing",
        fires=(Line("trigger_state", "_x80 1x20", {**_DEPLOYED, "state": "failing"}),),
        quiet=(
            Line("trigger_state", "1x84 _x2 1x10", {**_DEPLOYED, "state": "running"}),
            Line("trigger_state", "_x85 1 1", {**_DEPLOYED, "state": "failing"}),
        ),
        labels=_DEPLOYED,
    ),
    Case(
        "TriggerSilent",
        fires=(Line("trigger_silent_seconds", "0x85 60+60x15", _DEPLOYED),),
        quiet=(Line("trigger_silent_seconds", "100x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "ScheduleOverdue",
        fires=(Line("trigger_overdue_seconds", "0x80 60+60x20", _DEPLOYED),),
        quiet=(Line("trigger_overdue_seconds", "1x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "ScheduleMissed",
        # After an outage, the run is skipped before the node is first scraped.
        fires=(
            Line("schedule_missed_total", "1x9", _DEPLOYED),
            Line("node_uptime_seconds", "20+60x9"),
        ),
        quiet=(
            Line("schedule_missed_total", "1x9", _DEPLOYED),
            Line("node_uptime_seconds", f"{DAY}+60x9"),
        ),
        labels=_DEPLOYED,
        at_m=5,
    ),
    Case(
        "StandbyLagging",
        fires=(
            Line("standby_lag_seconds", "1x99", {"replica": "s1", "data": "log"}),
            Line("standby_lag_seconds", "1x80 40x20", {"replica": "s1", "data": "documents"}),
        ),
        quiet=(Line("standby_lag_seconds", "20x99", {"replica": "s1", "data": "log"}),),
        labels={"replica": "s1"},
    ),
    Case(
        "EffectsWaitingForStandby",
        fires=(Line("standby_waiting_executions", "0x80 1x20"),),
        quiet=(Line("standby_waiting_executions", "1x80 0x20"),),
    ),
    Case(
        "StandbyProtectionSuspended",
        fires=(Line("standby_protection", "1x99", {"mode": "suspended"}),),
        quiet=(Line("standby_protection", "1x99", {"mode": "off"}),),
    ),
    Case(
        "ConservationGap",
        fires=(Line("conservation_gap", "0x80 -1x20", node="n2"), Line("conservation_gap", "0x99")),
        quiet=(Line("conservation_gap", "0x99"),),
    ),
    Case(
        "RecordsUnexplained",
        fires=(Line("records_unexplained", "_x80 3x20", {"environment": "prod", **_ORDERS}),),
        quiet=(Line("records_unexplained", "3x20 0x80", {"environment": "prod", **_ORDERS}),),
        labels={"environment": "prod", **_ORDERS},
    ),
    Case(
        "DiskFull24h",
        fires=(Line("storage_free_bytes", "2000000-2000x199", {"path": "/data"}),),
        quiet=(Line("storage_free_bytes", "2000000-100x199", {"path": "/data"}),),
        labels={"path": "/data", "node": "n1"},
    ),
    Case(
        "DiskReserveInUse",
        fires=(
            Line("storage_reserve_bytes", "900x99", _DATA),
            Line("storage_free_bytes", "9000x80 600x20", _DATA),
        ),
        quiet=(
            # No reserve is allocated while there is plenty of free space.
            Line("storage_reserve_bytes", "900x99", _DATA),
            Line("storage_reserve_held_bytes", "0x99"),
            Line("storage_free_bytes", "9000x99", _DATA),
        ),
        labels={**_DATA, "node": "n1"},
    ),
    Case(
        "AdmissionRefusing",
        fires=(Line("storage_level", "0x99"), Line("storage_level", "0x80 2x20", node="n2")),
        quiet=(Line("storage_level", "1x99"),),
    ),
    Case(
        "InDoubtOldest",
        fires=(Line("effects_in_doubt_oldest_seconds", "0+60x99", _ORDERS),),
        quiet=(Line("effects_in_doubt_oldest_seconds", "800x99", _ORDERS),),
        labels=_ORDERS,
    ),
    Case(
        "TriggerUnplaced",
        fires=(Line("trigger_state", "1x99", {**_ORDERS, "state": "waiting"}),),
        quiet=(
            Line("trigger_state", "1x99", {**_ORDERS, "state": "waiting"}),
            Line("maintenance_mode", "1x99"),
        ),
        labels=_ORDERS,
    ),
    Case(
        "DeadlineBreached",
        # The first breach ever, so the series starts with it.
        fires=(Line("deadline_breached_total", "_x80 1x20", _LATE),),
        quiet=(
            Line("deadline_breached_total", "3x99", _LATE),
            Line("deadline_breached_total", "_x80 1x20", _LOST),
        ),
        labels=_LATE,
    ),
    Case(
        "LeaderFlapping",
        fires=(Line("raft_leader_changes_total", "1x80 2+1x20"),),
        quiet=(
            Line("raft_leader_changes_total", "1x80 2x20"),
            Line("raft_leader_changes_total", "1x80 2x20", node="n2"),
            Line("raft_leader_changes_total", "1x80 2x20", node="n3"),
        ),
    ),
    Case(
        "CertificateExpires72h",
        fires=(
            Line("certificate_expiry_timestamp_seconds", f"{2 * DAY}x99", {"kind": "node"}, "n2"),
            Line("certificate_expiry_timestamp_seconds", f"{80 * DAY}x99", {"kind": "node"}),
        ),
        quiet=(Line("certificate_expiry_timestamp_seconds", f"{4 * DAY}x99", {"kind": "node"}),),
        labels={"kind": "node", "node": "n2"},
    ),
    Case(
        "NodeUnhealthy",
        fires=(Line("node_unhealthy", "1x99", {"peer": "n2", "cause": "disk"}),),
        quiet=(Line("node_unhealthy", "1x9", {"peer": "n2", "cause": "disk"}),),
        labels={"peer": "n2", "cause": "disk"},
    ),
    Case(
        "DiskSlow",
        fires=(Line("storage_slow_sync_seconds", "5x99", {}, "n2"),),
        quiet=(Line("storage_slow_sync_seconds", "0x99", {}, "n2"),),
        labels={"node": "n2"},
    ),
    Case(
        "ClockOffset",
        fires=(Line("raft_clock_offset_seconds", "-3x99", {"peer": "n2"}),),
        quiet=(Line("raft_clock_offset_seconds", "-1x99", {"peer": "n2"}),),
        labels={"peer": "n2"},
    ),
    Case(
        "NodeDown",
        fires=(Line("node_down", "1x99", {"peer": "n2"}),),
        quiet=(Line("node_down", "1x9", {"peer": "n2"}),),
        labels={"peer": "n2"},
    ),
    Case(
        "WorkHeld",
        fires=(Line("process_held", "1x99", _DEPLOYED),),
        quiet=(Line("process_held", "1x9", _DEPLOYED),),
        labels={"environment": "prod"},
    ),
    Case(
        "ProcessPaused",
        fires=(Line("process_paused", "1x99", _DEPLOYED),),
        quiet=(Line("process_paused", "_x60 1x39", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "TriggerPaused",
        fires=(Line("trigger_state", "1x99", {**_DEPLOYED, "state": "paused"}),),
        quiet=(Line("trigger_state", "1x99", {**_DEPLOYED, "state": "running"}),),
        labels=_DEPLOYED,
    ),
    Case(
        "BackupFailed",
        fires=(Line("backup_last_failed", "1x99"),),
        quiet=(Line("backup_last_failed", "1x9"),),
    ),
    Case(
        "BackupMissing",
        fires=(Line("backup_last_missing", "1x99"),),
        quiet=(Line("backup_last_missing", "1x9"),),
    ),
    Case(
        "BackupsOfAnotherCluster",
        fires=(Line("backup_foreign_backups", "48x99"),),
        quiet=(Line("backup_foreign_backups", "0x99"),),
    ),
    Case(
        "RestoreSkipped",
        fires=(Line("backup_restore_skipped", "1x99"),),
        quiet=(Line("backup_restore_skipped", "0x99"),),
    ),
    Case(
        "LedgerNotWritten",
        fires=(Line("backup_ledger_failing", "1x99"),),
        quiet=(Line("backup_ledger_failing", "0x99"),),
        labels={"node": "n1"},
    ),
    Case(
        "LogArchiveBehind",
        fires=(
            Line("backup_log_due_timestamp_seconds", "0+60x99"),
            Line("backup_log_archived_timestamp_seconds", "900+60x60 4500x39"),
        ),
        quiet=(
            Line("backup_log_due_timestamp_seconds", "0+60x99"),
            Line("backup_log_archived_timestamp_seconds", "840+60x99"),
            # A cluster without an archive.
            Line("backup_log_due_timestamp_seconds", "0x99", node="n2"),
            Line("backup_log_archived_timestamp_seconds", "0x99", node="n2"),
        ),
        labels={"node": "n1"},
    ),
    Case(
        "ApiTokenExpires",
        fires=(Line("api_token_expiry_timestamp_seconds", f"{13 * DAY}x99", {"api_token": "ci"}),),
        quiet=(Line("api_token_expiry_timestamp_seconds", f"{15 * DAY}x99", {"api_token": "ci"}),),
        labels={"api_token": "ci"},
    ),
    Case(
        "DirectoryUnreachable",
        fires=(Line("ldap_up", "1x80 0x20", {"server": "ldaps://dc1"}),),
        quiet=(Line("ldap_up", "1x87 0 1x20", {"server": "ldaps://dc1"}),),
        labels={"server": "ldaps://dc1"},
    ),
    Case(
        "BackupTooOld",
        # The metric is 0 until the first backup. Both values here are later.
        fires=(Line("backup_last_success_timestamp_seconds", "60x1800"),),
        quiet=(
            Line("backup_last_success_timestamp_seconds", "60x1800"),
            Line("backup_last_success_timestamp_seconds", "60x900 54060x900", node="n2"),
        ),
        at_m=1_700,
    ),
    Case(
        "AuditStreamFailing",
        fires=(Line("audit_stream_failing", "1x99"),),
        quiet=(Line("audit_stream_failing", "0x99"),),
    ),
    Case(
        "NotificationsFailing",
        fires=(Line("notifications_total", "0+1x99", {"route": "mail", "outcome": "failed"}),),
        quiet=(Line("notifications_total", "0+1x99", {"route": "mail", "outcome": "delivered"}),),
        labels={"route": "mail"},
    ),
    Case(
        "DeadLettersGrowing",
        fires=(Line("dead_letters_recent", "_x80 1x20", _DEPLOYED),),
        quiet=(Line("dead_letters_recent", "0x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "SyncPaused",
        fires=(Line("sync_held_records", "1x99", _DEPLOYED),),
        quiet=(Line("sync_held_records", "0x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "SyncNeedsDecision",
        fires=(Line("sync_undecided_records", "1x99", _DEPLOYED),),
        quiet=(Line("sync_undecided_records", "0x80 1x19", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "SyncRecordsRefused",
        fires=(Line("sync_refused_records", "1x79 0 1x19", _DEPLOYED),),
        quiet=(Line("sync_refused_records", "0x80 1x19", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "SyncRecordsWaiting",
        fires=(Line("sync_oldest_wait_seconds", "1801x99", _DEPLOYED),),
        quiet=(Line("sync_oldest_wait_seconds", "1800x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "SyncDifferences",
        fires=(Line("sync_differences", "1x99", _DEPLOYED),),
        quiet=(Line("sync_differences", "0x99", _DEPLOYED),),
        labels=_DEPLOYED,
    ),
    Case(
        "AcknowledgementOverdue",
        fires=(
            Line(
                "edi_acknowledgements_overdue", "1x99", {"environment": "prod", "partner": "ACME"}
            ),
        ),
        quiet=(
            Line(
                "edi_acknowledgements_overdue", "0x99", {"environment": "prod", "partner": "ACME"}
            ),
        ),
        labels={"environment": "prod", "partner": "ACME"},
    ),
    Case(
        "Quarantined",
        fires=(Line("quarantined", "1x99", _ORDERS),),
        quiet=(Line("quarantined", "0x99", _ORDERS),),
        labels=_ORDERS,
    ),
    Case(
        "CertificateExpires21d",
        fires=(
            Line("certificate_expiry_timestamp_seconds", f"{20 * DAY}x99", {"kind": "gateway"}),
        ),
        quiet=(Line("certificate_expiry_timestamp_seconds", f"{29 * DAY}x99", {"kind": "node"}),),
        labels={"kind": "gateway", "node": "n1"},
    ),
    Case(
        "CredentialExpires",
        fires=(
            Line(
                "credential_expiry_timestamp_seconds",
                f"{5 * DAY}x99",
                {"environment": "prod", "credential": "desk"},
            ),
        ),
        quiet=(
            Line(
                "credential_expiry_timestamp_seconds",
                f"{9 * DAY}x99",
                {"environment": "prod", "credential": "desk"},
            ),
        ),
        labels={"environment": "prod", "credential": "desk"},
    ),
    Case(
        "RetentionBehind",
        fires=(Line("storage_level", "1x99"),),
        quiet=(Line("storage_level", "0x60 1x30"),),
    ),
    Case(
        "BreakerOpen",
        fires=(Line("connection_failing", "0x70 1x30", _DESK),),
        quiet=(Line("connection_failing", "0x70 1 0x30", _DESK),),
        labels=_DESK,
    ),
    Case(
        "DestinationUnreachable",
        fires=(Line("network_reachable", "0x99", {**_PROBED, "node": "w1"}),),
        quiet=(Line("network_reachable", "0x70 1x20", {**_PROBED, "node": "w1"}),),
        labels={**_PROBED, "node": "w1"},
    ),
    Case(
        "DestinationCertificateExpires",
        fires=(Line(_PROBED_EXPIRY, f"{5 * DAY}x99", {**_PROBED, "kind": "server"}),),
        quiet=(Line(_PROBED_EXPIRY, f"{30 * DAY}x99", {**_PROBED, "kind": "server"}),),
        labels={**_PROBED, "kind": "server"},
    ),
    Case(
        "ConnectionUnreachableFromNode",
        fires=(
            Line("connection_reachable", "1x99", {**_DESK, "node": "n1"}),
            Line("connection_reachable", "0x99", {**_DESK, "node": "w1"}),
        ),
        quiet=(Line("connection_reachable", "0x70 1x20", {**_DESK, "node": "w1"}),),
        labels={**_DESK, "node": "w1"},
    ),
    Case(
        "SiteOutboxStuck",
        fires=(Line("site_outbox_oldest_seconds", "0+60x99", _OUTBOX),),
        quiet=(Line("site_outbox_oldest_seconds", "500x99", _OUTBOX),),
        labels=_OUTBOX,
    ),
    Case(
        "KeyedStoreNearlyFull",
        fires=(Line("keyed_store_fill_ratio", "1x99"),),
        quiet=(Line("keyed_store_fill_ratio", "0x99"),),
    ),
    Case(
        "KeyedStoreDamaged",
        fires=(Line("keyed_store_damaged", "1x99", {"peer": "n2", "cause": "damaged"}),),
        quiet=(Line("keyed_store_damaged", "0x99", {"peer": "n2", "cause": "damaged"}),),
        labels={"peer": "n2", "cause": "damaged"},
    ),
    Case(
        "SiteOutboxNearlyFull",
        fires=(Line("site_outbox_fill_ratio", "1x99", _OUTBOX),),
        quiet=(Line("site_outbox_fill_ratio", "0x80 1x2 0x20", _OUTBOX),),
        labels=_OUTBOX,
    ),
    Case(
        "SiteEventsMissing",
        fires=(Line("site_outbox_missing_events", "2x99", _OUTBOX),),
        quiet=(Line("site_outbox_missing_events", "0x99", _OUTBOX),),
        labels=_OUTBOX,
    ),
    Case(
        "SnapshotStale",
        fires=(Line("raft_applied_index", "0+5000x99"), Line("raft_snapshot_index", "10x99")),
        quiet=(
            Line("raft_applied_index", "0+5000x99"),
            Line("raft_snapshot_index", "0+4900x99"),
        ),
        labels={"node": "n1"},
    ),
    Case(
        "VersionSkew",
        fires=(
            Line("build_info", "1x300", {"version": "0.1.0"}),
            Line("build_info", "1x300", {"version": "0.2.0"}, "n2"),
        ),
        quiet=(
            Line("build_info", "1x300", {"version": "0.2.0"}),
            Line("build_info", "1x300", {"version": "0.2.0"}, "n2"),
        ),
        at_m=260,
    ),
    Case(
        "ProcessNeverRan",
        fires=(Line("deadline_breached_total", "_x80 1x20", _LOST),),
        quiet=(Line("deadline_breached_total", "_x80 1x20", _LATE),),
        labels=_ORDERS,
    ),
    Case(
        "GatewayRestarts",
        fires=(Line("gateway_restarts_total", "0x70 1+1x20", {"reason": "SIGKILL"}),),
        quiet=tuple(
            Line("gateway_restarts_total", "0x70 1x20", {"reason": "SIGKILL"}, node)
            for node in ("n1", "n2", "n3")
        ),
        labels={"node": "n1"},
    ),
    Case(
        "TelemetryDropped",
        fires=(Line("telemetry_dropped_total", "0+1x99", {"kind": "span"}),),
        quiet=(
            Line("telemetry_dropped_total", "5x99", {"kind": "span"}),
            # A dozen executions that fail within one second are enough to drop log lines.
            Line("telemetry_dropped_total", "0+1x99", {"kind": "log_line"}),
        ),
    ),
    Case(
        "PendingOldest",
        fires=(Line("pending_oldest_seconds", "0+60x99", _ORDERS),),
        quiet=(Line("pending_oldest_seconds", "500x99", _ORDERS),),
        labels=_ORDERS,
    ),
    Case(
        "SiteOffline",
        fires=(Line("site_link_up", "1x80 0x20", _EAST),),
        quiet=(
            # The hub fails over, and the new leader at first has no links.
            Line("site_link_up", "1x87", _EAST),
            Line("site_link_up", "_x88 0x2 1x20", _EAST, "n2"),
        ),
        labels=_EAST,
    ),
    Case(
        "SiteRefused",
        fires=(Line("site_link_refused", "_x80 1x20", _CLONED),),
        quiet=(Line("site_link_refused", "1x60", _CLONED),),
        labels=_CLONED,
    ),
    Case(
        "SiteTriggersHeld",
        fires=(Line("site_triggers_held", "_x80 1x20", {**_EAST, "environment": "prod"}),),
        quiet=(Line("site_triggers_held", "1x60", {**_EAST, "environment": "prod"}),),
        labels={**_EAST, "environment": "prod"},
    ),
    Case(
        "SiteOrderDropped",
        fires=(Line("site_orders_dropped", "_x80 1x20", {**_EAST, "environment": "prod"}),),
        quiet=(Line("site_orders_dropped", "1x60", {**_EAST, "environment": "prod"}),),
        labels={**_EAST, "environment": "prod"},
    ),
    Case(
        "SiteCriticalAlerts",
        fires=(Line("site_alerts", "0x80 2x20", {**_EAST, "severity": "page"}),),
        quiet=(Line("site_alerts", "2x99", {**_EAST, "severity": "ticket"}),),
        labels=_EAST,
    ),
    Case(
        "SiteCertificateExpires",
        fires=(Line(_SITE_EXPIRY, f"{20 * DAY}x99", _EAST),),
        quiet=(Line(_SITE_EXPIRY, f"{30 * DAY}x99", _EAST),),
        labels=_EAST,
    ),
    Case(
        "RolloutHalted",
        fires=(Line("site_rollout_halted", "_x80 1x20", {"environment": "prod"}),),
        quiet=(Line("site_rollout_halted", "1x60", {"environment": "prod"}),),
        labels={"environment": "prod"},
    ),
    Case(
        "HubUnreachable",
        fires=(Line("hub_link_up", "1x80 0x20"),),
        quiet=(Line("hub_link_up", "1x87 0x2 1x20"),),
    ),
    Case(
        "SourceFieldMissing",
        fires=(Line("source_field_missing", "1x99", _RENAMED),),
        quiet=(Line("source_field_missing", "1x20 0x80", _RENAMED),),
        labels=_RENAMED,
    ),
    Case(
        "SourceGap",
        fires=(Line("trigger_gap_messages", "20x99", _ORDERS),),
        quiet=(Line("trigger_gap_messages", "0x99", _ORDERS),),
        labels=_ORDERS,
    ),
    Case(
        "ReplicationSlotBehind",
        fires=(Line("trigger_slot_lag_seconds", "1000x99", _ORDERS),),
        quiet=(Line("trigger_slot_lag_seconds", "30x99", _ORDERS),),
        labels=_ORDERS,
    ),
    Case(
        "ApprovalWaiting",
        fires=(Line("waiting_oldest_seconds", "90000x99", {**_ORDERS, "reason": "approval"}),),
        quiet=(Line("waiting_oldest_seconds", "90000x99", {**_ORDERS, "reason": "timer"}),),
        labels=_ORDERS,
    ),
)
