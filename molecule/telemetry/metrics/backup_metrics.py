"""Define backup metrics. The timestamps come from the replicated state on every voter."""

from prometheus_client import CollectorRegistry, Counter, Gauge


class BackupMetrics:
    """The backup metrics of a node process."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._success = Gauge(
            "molecule_backup_last_success_timestamp_seconds",
            "Time when the cluster's last backup completed; 0 if there has been none.",
            registry=registry,
        )
        self._verified = Gauge(
            "molecule_backup_last_verified_timestamp_seconds",
            "Time when a backup was last read back and verified; 0 if never.",
            registry=registry,
        )
        self.log_archived = Gauge(
            "molecule_backup_log_archived_timestamp_seconds",
            "Time up to which the log is completely archived with the backups; 0 if it "
            "is not archived.",
            registry=registry,
        )
        self.log_due = Gauge(
            "molecule_backup_log_due_timestamp_seconds",
            "Time up to which the log should be archived by now; 0 if it is not archived, and on "
            "voters other than the leader.",
            registry=registry,
        )
        self.log_failed = Counter(
            "molecule_backup_log_failures",
            "Log archive files that this node failed to write to the backup destination.",
            registry=registry,
        )
        self.ledger_failing = Gauge(
            "molecule_backup_ledger_failing",
            "1 while this voter cannot write its ledger of revocations and erasures.",
            registry=registry,
        )
        self.foreign = Gauge(
            "molecule_backup_foreign_backups",
            "Backups in this cluster's location that another cluster with the same name has "
            "written. After a restore, only later ones are counted.",
            registry=registry,
        )
        self.restore_skipped = Gauge(
            "molecule_backup_restore_skipped",
            "1 while the Helm values request a restore that was not performed.",
            registry=registry,
        )
        self.failed = Counter(
            "molecule_backup_failures",
            "Backups that this node started but failed to complete.",
            registry=registry,
        )

    def set_last_backup(self, *, success_ms: int, verified_ms: int) -> None:
        """Set the times of the last successful backup and the last verified backup."""
        self._success.set(success_ms / 1000)
        self._verified.set(verified_ms / 1000)
