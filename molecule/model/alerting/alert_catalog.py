"""Define every built-in alert: its name, condition, severity, owner and first action.

The Prometheus rules, the leader's alert evaluator, the CLI and the table in the docs all use this
catalog. Each alert has a runbook at `docs/runbooks/NAME.md`.

Conditions are data, because implementing PromQL would be too much code. Only the leader evaluates
them, because evaluating on each node would duplicate notifications.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, Literal

from molecule.model.alerting.conditions import (
    Aggregation,
    Always,
    Condition,
    CounterIncrease,
    GaugeDifference,
    LabelMismatch,
    NoVoterToSpare,
    PredictedExhaustion,
    Threshold,
    ValueTransform,
)
from molecule.model.sync.links import LONG_WAIT_MS

_MINUTE: Final = 60
_HOUR: Final = 3_600
_DAY: Final = 24 * _HOUR

Owner = Literal["platform", "processes"]
"""The team responsible for an alert: the cluster operators or the process authors."""


@dataclass(frozen=True, slots=True)
class Alert:
    """The definition of one alert.

    `summary` and `first_action` may contain label placeholders such as `{process}`.
    """

    name: str
    severity: Literal["page", "ticket"]
    owner: Owner
    for_s: int
    """How long the condition must hold before the alert fires."""
    condition: Condition
    summary: str
    first_action: str
    """The first thing an operator should do when the alert fires."""
    muted_in_maintenance: bool = False
    """True if the alert is suppressed during maintenance, when its condition is expected."""
    extent: str = ""
    """A sentence after the summary, in which `{value}` is the value of the condition."""

    @property
    def runbook(self) -> str:
        """The path of the alert's runbook, relative to the repository root."""
        return f"docs/runbooks/{self.name}.md"

    def describe_extent(self, value: str) -> str:
        """Return the text to append to the summary, if there is any."""
        return f" {self.extent.format(value=value)}" if self.extent else ""

    def runbook_url(self, public_url: str = "") -> str:
        """Return the URL at which nodes serve the runbook. By default, it has no host."""
        return f"{public_url}/{self.runbook}"


_REPAIR: Final = (
    "After the fix, run `molecule repair --environment {environment} --process {process}`."
)
_LIST_FAILED: Final = (
    "Run `molecule execution list --environment {environment} --process {process} --state FAILED`, "
    "then `molecule why ID`."
)

_PAGES: Final = (
    Alert(
        "NoLeader",
        "page",
        "platform",
        30,
        Threshold("molecule_raft_has_leader", 1, below=True, or_absent=True),
        "No voter has a leader, so the cluster cannot accept or run any work.",
        "Start the voters that are down. A majority must be running and able to reach each other.",
    ),
    Alert(
        "QuorumAtRisk",
        "page",
        "platform",
        2 * _MINUTE,
        NoVoterToSpare(),
        "Losing one more voter would stop the cluster.",
        "Bring back the voter that is down or stalled, or add one. Do not restart any other voter "
        "until then.",
    ),
    Alert(
        "NodeUnhealthy",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_node_unhealthy", 0),
        "Node {peer} is unhealthy because of its {cause}.",
        "Run `molecule node show {peer}` and fix the cause. The node then returns by itself.",
    ),
    Alert(
        "DiskSlow",
        "page",
        "platform",
        30,
        Threshold("molecule_storage_slow_sync_seconds", 0, by_node=True),
        "A voter's disk syncs so slowly that the voter cannot help to commit.",
        "Fix or replace that voter's disk. Do not restart any other voter until then.",
    ),
    Alert(
        "ConservationGap",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_conservation_gap", 0, measure=ValueTransform.SIZE),
        "Some accepted executions are missing from the cluster state.",
        "Change nothing. Preserve the logs and data directories, and report this as a bug.",
    ),
    Alert(
        "RecordsUnexplained",
        "page",
        "processes",
        0,
        Threshold("molecule_records_unexplained", 0),
        "Some records of {process} in {environment} were neither delivered, filtered nor rejected.",
        "Run `molecule balance --environment {environment} --process {process}` to find the step.",
    ),
    Alert(
        "DiskFull24h",
        "page",
        "platform",
        30 * _MINUTE,
        PredictedExhaustion("molecule_storage_free_bytes", _HOUR, _DAY),
        "A disk will be full within 24 hours at the growth rate of the last hour.",
        "Run `molecule retention show` to see what is growing, then purge data or "
        "enlarge the volume.",
    ),
    Alert(
        "DiskReserveInUse",
        "page",
        "platform",
        _MINUTE,
        GaugeDifference("molecule_storage_reserve_bytes", "molecule_storage_free_bytes", 0),
        "A disk is full except for its reserve, which accepted work is now using.",
        "Free disk space now, starting with `molecule retention purge --plan`.",
    ),
    Alert(
        "KeyedStoreNearlyFull",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_keyed_store_fill_ratio", 0.8),
        "The keyed store is over 80% full; at 100% it refuses new keys.",
        "Check the free disk space of every voter, then raise `limits.stored_keys_max` on each.",
    ),
    Alert(
        "KeyedStoreDamaged",
        "page",
        "platform",
        0,
        Threshold("molecule_keyed_store_damaged", 0),
        "The keyed store of voter {peer} is {cause}.",
        "Run `molecule doctor`. Replace a damaged voter, because a restart does not repair it.",
    ),
    Alert(
        "AdmissionRefusing",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_storage_level", 1),
        "Submissions are being rejected because a disk is nearly full.",
        "Free disk space on the fullest voter. `molecule retention show` identifies it.",
    ),
    Alert(
        "InDoubtOldest",
        "page",
        "processes",
        _MINUTE,
        Threshold("molecule_effects_in_doubt_oldest_seconds", 15 * _MINUTE),
        "An effect of {process} has been in doubt for more than 15 minutes.",
        "Check in the target system whether the effect happened, then run `molecule "
        "execution resolve`.",
    ),
    Alert(
        "TriggerUnplaced",
        "page",
        "platform",
        5 * _MINUTE,
        Threshold(
            "molecule_trigger_state", 0, where=(("state", ("waiting",)),), without=("state",)
        ),
        "No node is running the trigger of {process}, so it starts no executions.",
        "Check which nodes can run the trigger with `molecule process show {process}` "
        "and `molecule node list`.",
        muted_in_maintenance=True,
    ),
    Alert(
        "TriggerFailing",
        "page",
        "processes",
        5 * _MINUTE,
        # The window bridges the moments in which a trigger moves to another node or worker.
        Threshold(
            "molecule_trigger_state",
            0,
            where=(("state", ("failing",)),),
            without=("state",),
            over_s=_MINUTE,
        ),
        "The trigger of {process} in {environment} keeps failing.",
        "Run `molecule trigger list --environment {environment}`, which shows the last error.",
        muted_in_maintenance=True,
    ),
    Alert(
        "TriggerSilent",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_trigger_silent_seconds", 2 * _MINUTE),
        "The trigger of {process} in {environment} has stopped reading, and reports no error.",
        "Find its node with `molecule trigger list --environment {environment}`, then run "
        "`molecule doctor`.",
        muted_in_maintenance=True,
    ),
    Alert(
        "ManyExecutionsFailed",
        "page",
        "processes",
        0,
        CounterIncrease(
            "molecule_executions_total",
            15 * _MINUTE,
            10,
            where=(("state", ("FAILED",)),),
            without=("state",),
        ),
        "More than ten executions of {process} in {environment} failed within 15 minutes.",
        _LIST_FAILED,
    ),
    Alert(
        "DeadlineBreached",
        "page",
        "processes",
        0,
        CounterIncrease(
            "molecule_deadline_breached_total", _HOUR, where=(("kind", ("late", "documents")),)
        ),
        "{process} breached its deadline: {kind}.",
        "Run `molecule process show {process}` to find the execution that caused the breach.",
    ),
    Alert(
        "LeaderFlapping",
        "page",
        "platform",
        0,
        CounterIncrease("molecule_raft_leader_changes_total", 15 * _MINUTE, 4, Aggregation.MOST),
        "The leader changed more than four times in 15 minutes.",
        "Compare the clocks, disks and network links of the voters before restarting any of them.",
    ),
    Alert(
        "CertificateExpires72h",
        "page",
        "platform",
        10 * _MINUTE,
        Threshold(
            "molecule_certificate_expiry_timestamp_seconds",
            3 * _DAY,
            below=True,
            measure=ValueTransform.LEFT,
            fold=Aggregation.LEAST,
            by_node=True,
        ),
        "A certificate ({kind}) expires within three days, which will lock its node out.",
        "Renew the certificate today, and find out why it was not renewed earlier.",
    ),
    Alert(
        "ClockOffset",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_raft_clock_offset_seconds", 2, measure=ValueTransform.SIZE),
        "The clock of {peer} is off by more than two seconds.",
        "Fix time synchronization on {peer}. No restart is needed.",
    ),
    Alert(
        "BackupTooOld",
        "page",
        "platform",
        _HOUR,
        Threshold(
            "molecule_backup_last_success_timestamp_seconds",
            26 * _HOUR,
            measure=ValueTransform.AGE,
            fold=Aggregation.LEAST,
            or_absent=True,
        ),
        "No backup has succeeded in the last 26 hours.",
        "Create a backup manually, then find out why the last one failed.",
    ),
    Alert(
        "BackupFailed",
        "ticket",
        "platform",
        0,
        Threshold("molecule_backup_last_failed", 0),
        "The last attempt to back up the cluster failed.",
        "Run `molecule cluster backup`, which reports the cause.",
    ),
    Alert(
        "BackupMissing",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_backup_last_missing", 0),
        "The last backup is no longer in the backup location.",
        "Put the files back, or run `molecule cluster backup`.",
    ),
    Alert(
        "WorkHeld",
        "page",
        "processes",
        5 * _MINUTE,
        Threshold("molecule_process_held", 0, without=("process",)),
        "Processes in {environment} are on hold after a restore.",
        "Review them with `molecule cluster held`, then run "
        "`molecule cluster release --all --assume verify`.",
    ),
    Alert(
        "BackupsOfAnotherCluster",
        "ticket",
        "platform",
        _MINUTE,
        Threshold("molecule_backup_foreign_backups", 0),
        "The backup location has another cluster's backups, so this one may have started empty.",
        "Restore those backups if this cluster should have their data. Otherwise, move them away.",
    ),
    Alert(
        "RestoreSkipped",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_backup_restore_skipped", 0),
        "A restore was requested, but nothing was restored, because the cluster already had data.",
        "Install the release again on empty volumes, or remove the value `restore.backup`.",
    ),
    Alert(
        "LedgerNotWritten",
        "ticket",
        "platform",
        5 * _MINUTE,
        Threshold("molecule_backup_ledger_failing", 0, by_node=True),
        "A voter cannot write its ledger, so a restore could undo revocations and erasures.",
        "Search that voter's log for `ledger_not_written`, and fix the backup location.",
    ),
    Alert(
        "LogArchiveBehind",
        "page",
        "platform",
        _MINUTE,
        GaugeDifference(
            "molecule_backup_log_due_timestamp_seconds",
            "molecule_backup_log_archived_timestamp_seconds",
            0,
        ),
        "The log archive is more than 15 minutes behind, so a restore would lose recent work.",
        "Search the voters' logs for `log_not_archived`, and fix the backup location.",
    ),
    Alert(
        "StandbyLagging",
        "page",
        "platform",
        2 * _MINUTE,  # Long enough to restart a replica.
        Threshold("molecule_standby_lag_seconds", 30, without=("data",)),
        "Standby replica {replica} is unreachable or more than 30 seconds behind.",
        "Run `molecule standby status`, then check the replica and the link to its location.",
    ),
    Alert(
        "EffectsWaitingForStandby",
        "page",
        "platform",
        30,
        Threshold("molecule_standby_waiting_executions", 0),
        "Protected mode is holding effects back, because the standby is unreachable.",
        "Run `molecule standby status`, and bring back a majority of the standby's replicas.",
    ),
    Alert(
        "AuditStreamFailing",
        "page",
        "platform",
        _MINUTE,
        Threshold("molecule_audit_stream_failing", 0),
        "The audit log is not reaching the SIEM.",
        "Run `molecule audit status` for the cause. Records are kept until they are delivered.",
    ),
    Alert(
        "NotificationsFailing",
        "page",
        "platform",
        5 * _MINUTE,
        CounterIncrease(
            "molecule_notifications_total",
            15 * _MINUTE,
            where=(("outcome", ("failed",)),),
            without=("outcome",),
        ),
        "Notifications are not being delivered through route {route}.",
        "Run `molecule alert list`, because other alerts may not have been delivered.",
    ),
    Alert(
        "SiteOutboxNearlyFull",
        "page",
        "platform",
        5 * _MINUTE,
        Threshold("molecule_site_outbox_fill_ratio", 0.8),
        "An outbox from {environment} to {site} is over 80% full; at 100% its senders wait.",
        "Run `molecule site outbox --environment {environment}`, which shows the reason.",
    ),
    Alert(
        "SiteOffline",
        "page",
        "platform",
        5 * _MINUTE,  # Far longer than sites need to find the hub's next leader.
        Threshold("molecule_site_link_up", 1, below=True),
        "Site {site} has not been connected for five minutes.",
        "Run `molecule site show {site}` at the hub, and `molecule site show` at the site.",
    ),
    Alert(
        "SiteRefused",
        "page",
        "platform",
        0,
        Threshold("molecule_site_link_refused", 0),
        "The hub refuses site {site}, or a copy of it: {reason}.",
        "Run `molecule site show {site}`, and make sure that only one copy of the site runs.",
    ),
    Alert(
        "SiteTriggersHeld",
        "page",
        "platform",
        0,
        Threshold("molecule_site_triggers_held", 0),
        "Site {site} is held in {environment}: its triggers would repeat work, or it knows more "
        "than the hub.",
        "Run `molecule site rollout {environment}`, which names the cause and the command that "
        "ends the hold.",
    ),
    Alert(
        "SiteOrderDropped",
        "page",
        "platform",
        0,
        Threshold("molecule_site_orders_dropped", 0),
        "A delayed pause or resume in {environment} did not take effect at site {site}.",
        "Run `molecule site show {site}` for the cause, and repeat the command.",
    ),
    Alert(
        "SiteCriticalAlerts",
        "page",
        "platform",
        _MINUTE,
        Threshold(
            "molecule_site_alerts", 0, where=(("severity", ("page",)),), without=("severity",)
        ),
        "Site {site} reports alerts of severity page.",
        "Run `molecule site alerts {site}`.",
    ),
    Alert(
        "Watchdog",
        "page",
        "platform",
        0,
        Always(),
        "This alert always fires. If it stops arriving, alert delivery is broken.",
        "No action is needed as long as this alert keeps arriving.",
    ),
)

_TICKETS: Final = (
    Alert(
        "NodeDown",
        "ticket",
        "platform",
        10,
        Threshold("molecule_node_down", 0),
        "Node {peer} is down.",
        "Start it again. If it is gone for good, run `molecule cluster leave {peer} --dead`.",
        muted_in_maintenance=True,
    ),
    Alert(
        "ProcessPaused",
        "ticket",
        "processes",
        _HOUR,
        Threshold("molecule_process_paused", 0),
        "{process} in {environment} has been paused for more than an hour.",
        "Run `molecule process resume {process} --environment {environment}` when it may run.",
        muted_in_maintenance=True,
    ),
    Alert(
        "TriggerPaused",
        "ticket",
        "processes",
        _HOUR,
        Threshold("molecule_trigger_state", 0, where=(("state", ("paused",)),), without=("state",)),
        "The trigger of {process} in {environment} has been paused for more than an hour.",
        "Run `molecule trigger resume {process} --environment {environment}` when it may run.",
        muted_in_maintenance=True,
    ),
    Alert(
        "ExecutionFailed",
        "ticket",
        "processes",
        0,
        Threshold(
            "molecule_execution_open_failure_timestamp_seconds",
            _HOUR,
            below=True,
            measure=ValueTransform.AGE,
            fold=Aggregation.LEAST,
        ),
        "An execution of {process} in {environment} failed within the last hour.",
        f"{_LIST_FAILED} {_REPAIR}",
    ),
    Alert(
        "ScheduleOverdue",
        "ticket",
        "processes",
        _MINUTE,
        Threshold("molecule_trigger_overdue_seconds", 5 * _MINUTE),
        "A scheduled run of {process} in {environment} has not started after five minutes.",
        "Check the trigger's state with `molecule trigger list --environment {environment}`.",
        muted_in_maintenance=True,
    ),
    Alert(
        "ScheduleMissed",
        "ticket",
        "processes",
        0,
        CounterIncrease("molecule_schedule_missed_total", _HOUR),
        "A scheduled run of {process} in {environment} was skipped.",
        "If the run is still needed, run `molecule trigger fire {process} --environment "
        "{environment}`.",
    ),
    Alert(
        "DeadLettersGrowing",
        "ticket",
        "processes",
        5 * _MINUTE,
        Threshold("molecule_dead_letters_recent", 0),
        "Documents of {process} are failing and being stored as dead letters.",
        "Look for a common cause with `molecule deadletter list --process {process}`. " + _REPAIR,
    ),
    Alert(
        "SyncPaused",
        "ticket",
        "processes",
        _MINUTE,
        Threshold("molecule_sync_held_records", 0),
        "The sync {process} in {environment} holds a mass change until it is approved.",
        "Review it with `molecule sync status {process} --environment {environment}`.",
    ),
    Alert(
        "SyncNeedsDecision",
        "ticket",
        "processes",
        15 * _MINUTE,
        Threshold("molecule_sync_undecided_records", 0),
        "Records of the sync {process} in {environment} wait for a decision.",
        "List them with `molecule sync records {process} --environment {environment} "
        "--state conflict,ambiguous,in_doubt`.",
    ),
    Alert(
        "SyncRecordsRefused",
        "ticket",
        "processes",
        30 * _MINUTE,
        # A record leaves this state while it is tried again.
        Threshold("molecule_sync_refused_records", 0, over_s=5 * _MINUTE),
        "Records of the sync {process} in {environment} keep being refused.",
        "See why with `molecule sync records {process} --environment {environment} "
        "--state refused`.",
    ),
    Alert(
        "SyncRecordsWaiting",
        "ticket",
        "processes",
        _MINUTE,
        Threshold("molecule_sync_oldest_wait_seconds", LONG_WAIT_MS // 1_000),
        "A record of the sync {process} in {environment} has waited for more than 30 minutes.",
        "See why with `molecule sync records {process} --environment {environment} "
        "--state waiting`.",
    ),
    Alert(
        "SyncDifferences",
        "ticket",
        "processes",
        0,
        Threshold("molecule_sync_differences", 0),
        "The last comparison of the sync {process} in {environment} found differences.",
        "Run `molecule sync compare {process} --environment {environment}` to see them.",
    ),
    Alert(
        "AcknowledgementOverdue",
        "ticket",
        "processes",
        _MINUTE,
        Threshold("molecule_edi_acknowledgements_overdue", 0),
        "Trading partner {partner} in {environment} has not acknowledged an interchange in time.",
        "Find the interchange on the console's Partners page, and check that it was delivered.",
    ),
    Alert(
        "Quarantined",
        "ticket",
        "processes",
        5 * _MINUTE,
        Threshold("molecule_quarantined", 0),
        "Executions of {process} are quarantined because their workers crashed too often.",
        "Run `molecule why EXECUTION` on one of the quarantined executions.",
    ),
    Alert(
        "CertificateExpires21d",
        "ticket",
        "platform",
        _HOUR,
        Threshold(
            "molecule_certificate_expiry_timestamp_seconds",
            21 * _DAY,
            below=True,
            measure=ValueTransform.LEFT,
            fold=Aggregation.LEAST,
            by_node=True,
        ),
        "A certificate ({kind}) expires within three weeks and has not been renewed.",
        "Find out why the certificate was not renewed. This is not urgent yet.",
    ),
    Alert(
        "CredentialExpires",
        "ticket",
        "processes",
        _HOUR,
        Threshold(
            "molecule_credential_expiry_timestamp_seconds",
            7 * _DAY,
            below=True,
            measure=ValueTransform.LEFT,
            fold=Aggregation.LEAST,
        ),
        "Credential {credential} in {environment} expires within a week.",
        "Get a new secret, then run `molecule credential rotate {credential} "
        "--environment {environment}`.",
    ),
    Alert(
        "ApiTokenExpires",
        "ticket",
        "platform",
        _MINUTE,
        Threshold(
            "molecule_api_token_expiry_timestamp_seconds",
            14 * _DAY,
            below=True,
            measure=ValueTransform.LEFT,
            fold=Aggregation.LEAST,
        ),
        "The API token {api_token} is in use and expires within two weeks.",
        "Give its callers a new token, then run `molecule token revoke {api_token}`.",
    ),
    Alert(
        "DirectoryUnreachable",
        "ticket",
        "platform",
        2 * _MINUTE,
        Threshold("molecule_ldap_up", 1, below=True, fold=Aggregation.LEAST),
        "A voter cannot use the LDAP server {server}, so sign-ins may fail.",
        "Search the voters' logs for `ldap_unavailable`, which gives the cause.",
    ),
    Alert(
        "RetentionBehind",
        "ticket",
        "platform",
        _HOUR,
        Threshold("molecule_storage_level", 0),
        "Finished executions are being purged early because a disk is filling up.",
        "Check `molecule retention show`, then retain less data or give the voters more "
        "disk space.",
    ),
    Alert(
        "BreakerOpen",
        "page",
        "processes",
        2 * _MINUTE,
        Threshold("molecule_connection_failing", 0),
        "Work is waiting for {connection} in {environment}: its requests keep failing, or its "
        "circuit breaker is open.",
        "Run `molecule connection test {connection} --environment {environment}`.",
    ),
    Alert(
        "ConnectionUnreachableFromNode",
        "ticket",
        "platform",
        10 * _MINUTE,
        Threshold("molecule_connection_reachable", 1, below=True, fold=Aggregation.LEAST),
        "{node} cannot reach the target system of {connection} in {environment}.",
        "Compare the nodes with `molecule connection test {connection} --environment "
        "{environment}`.",
    ),
    Alert(
        "DestinationUnreachable",
        "ticket",
        "platform",
        # Longer than the default probe interval, so that one failed probe is not enough.
        6 * _MINUTE,
        Threshold("molecule_network_reachable", 1, below=True, fold=Aggregation.LEAST),
        "Probes from {node} cannot reach {destination}, which {connection} in {environment} needs.",
        "Run `molecule network probe --environment {environment} --connection {connection}` to "
        "see which stage fails.",
    ),
    Alert(
        "DestinationCertificateExpires",
        "ticket",
        "processes",
        10 * _MINUTE,
        Threshold(
            "molecule_network_certificate_expiry_timestamp_seconds",
            14 * _DAY,
            below=True,
            measure=ValueTransform.LEFT,
            fold=Aggregation.LEAST,
        ),
        "The {kind} certificate for {destination} ({connection} in {environment}) expires within "
        "two weeks.",
        "Find the certificate with `molecule network list --environment {environment}`, and have "
        "it renewed.",
    ),
    Alert(
        "StandbyProtectionSuspended",
        "ticket",
        "platform",
        _MINUTE,
        Threshold(
            "molecule_standby_protection", 0, where=(("mode", ("suspended",)),), without=("mode",)
        ),
        "Protected mode is suspended, so effects run without waiting for a standby.",
        "When a standby follows again, run `molecule standby protect on`.",
    ),
    Alert(
        "SnapshotStale",
        "ticket",
        "platform",
        10 * _MINUTE,
        GaugeDifference("molecule_raft_applied_index", "molecule_raft_snapshot_index", 100_000),
        "A voter has not written a snapshot for a long time, so its journal is growing.",
        "Check that voter's log. Its disk is probably slow, full or failing.",
    ),
    Alert(
        "VersionSkew",
        "ticket",
        "platform",
        4 * _HOUR,
        LabelMismatch("molecule_build_info", "version"),
        "Nodes have been running different software versions for hours.",
        "Check `molecule upgrade status`, then finish the upgrade or roll it back.",
    ),
    Alert(
        "ProcessNeverRan",
        "ticket",
        "processes",
        0,
        CounterIncrease(
            "molecule_deadline_breached_total",
            _HOUR,
            where=(("kind", ("never_ran",)),),
            without=("kind",),
        ),
        "{process} was expected to run but did not.",
        "Check the trigger with `molecule process show {process}`.",
    ),
    Alert(
        "GatewayRestarts",
        "ticket",
        "platform",
        0,
        CounterIncrease(
            "molecule_gateway_restarts_total", _HOUR, 2, without=("reason",), by_node=True
        ),
        "The gateway of a node crashed more than twice within an hour.",
        "Search that node's log for `gateway_ended`. Its `exit` field gives the cause.",
    ),
    Alert(
        "TelemetryDropped",
        "ticket",
        "platform",
        10 * _MINUTE,
        # Only spans count. Repeated log lines that were suppressed are summarized, not lost.
        CounterIncrease(
            "molecule_telemetry_dropped_total",
            15 * _MINUTE,
            where=(("kind", ("span",)),),
            without=("kind",),
        ),
        "Trace spans are being dropped before export. Executions are not affected.",
        "Check that the trace collector is responding.",
    ),
    Alert(
        "PendingOldest",
        "ticket",
        "processes",
        5 * _MINUTE,
        Threshold("molecule_pending_oldest_seconds", 10 * _MINUTE),
        "An execution of {process} has been waiting for a worker slot for more than ten minutes.",
        "Find it with `molecule execution list --process {process} --state PENDING`, "
        "then run `molecule why ID`.",
        muted_in_maintenance=True,
    ),
    Alert(
        "SiteCertificateExpires",
        "ticket",
        "platform",
        _HOUR,
        Threshold(
            "molecule_site_certificate_expiry_timestamp_seconds",
            21 * _DAY,
            below=True,
            measure=ValueTransform.LEFT,
            fold=Aggregation.LEAST,
        ),
        "The link certificate of site {site} expires within three weeks.",
        "Restore the site's link, so that it can renew its certificate.",
    ),
    Alert(
        "RolloutHalted",
        "ticket",
        "processes",
        _MINUTE,
        Threshold("molecule_site_rollout_halted", 0),
        "The rollout of {environment} to its sites has halted.",
        "Run `molecule site rollout {environment}` to see which site halted it, and why.",
    ),
    Alert(
        "HubUnreachable",
        "ticket",
        "platform",
        5 * _MINUTE,
        Threshold("molecule_hub_link_up", 1, below=True),
        "This site has not been connected to its hub for five minutes. It keeps running.",
        "Run `molecule site show` to see why dialling fails.",
    ),
    Alert(
        "SiteOutboxStuck",
        "ticket",
        "platform",
        5 * _MINUTE,
        Threshold("molecule_site_outbox_oldest_seconds", 10 * _MINUTE),
        "Events from {environment} have been waiting for {site} for more than ten minutes.",
        "Run `molecule site outbox --environment {environment}`, which shows the reason.",
    ),
    Alert(
        "SiteEventsMissing",
        "ticket",
        "processes",
        _MINUTE,
        Threshold("molecule_site_outbox_missing_events", 0),
        "{site} no longer has some events that {environment} delivered to it.",
        "Find out whether {site} was restored or replaced, and send the lost documents again.",
    ),
    Alert(
        "RequestDiffers",
        "ticket",
        "processes",
        0,
        Threshold(
            "molecule_request_differs_timestamp_seconds",
            _DAY,
            below=True,
            measure=ValueTransform.AGE,
            fold=Aggregation.LEAST,
        ),
        "{process} in {environment} left out a changed request for a record that it had sent.",
        "Open the executions from that time, which name the record, and correct it in the target.",
    ),
    Alert(
        "SourceFieldMissing",
        "ticket",
        "processes",
        0,
        Threshold("molecule_source_field_missing", 0),
        "The source of {process} no longer sends {field}. Likely new name: {new_name}.",
        "Change {process} to read the new name, or list the field in `options.optional_fields`.",
    ),
    Alert(
        "SourceGap",
        "ticket",
        "processes",
        0,
        Threshold("molecule_trigger_gap_messages", 0),
        "The source of {process} discarded input before its trigger read it.",
        "Run `molecule process show {process}` to see the extent, and have that input sent again.",
        extent="The gap has {value} or more messages.",
    ),
    Alert(
        "ReplicationSlotBehind",
        "ticket",
        "processes",
        5 * _MINUTE,
        Threshold("molecule_trigger_slot_lag_seconds", 15 * _MINUTE),
        "The change capture of {process} is more than 15 minutes behind, so the database's log "
        "grows or may expire unread.",
        "Run `molecule process show {process}` to see whether the trigger is paused or failing.",
    ),
    Alert(
        "ApprovalWaiting",
        "ticket",
        "processes",
        _MINUTE,
        Threshold(
            "molecule_waiting_oldest_seconds",
            _DAY,
            where=(("reason", ("approval",)),),
            without=("reason",),
        ),
        "{process} has been waiting for an approval for more than a day.",
        "Run `molecule approval list --process {process}`.",
    ),
)

ALERTS: Final[Mapping[str, Alert]] = {one.name: one for one in (*_PAGES, *_TICKETS)}
"""All alerts by name."""


def render_text(template: str, labels: Mapping[str, str]) -> str:
    """Fill in an alert's text template with its labels; a missing label becomes `?`."""
    return template.format_map(_LabelsWithDefault(labels))


class _LabelsWithDefault(dict[str, str]):
    def __missing__(self, name: str) -> str:
        return "?"
