"""Define the Raft metrics of a voter: elections, journal, snapshot and lease."""

from typing import Final

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram

SHORT_BUCKETS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0)
"""Histogram buckets for operations that should be fast."""


class RaftMetrics:
    """Implements the metrics interface of the Raft driver."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self.synced = (0, 0.0)
        """The number of journal syncs so far and their total duration in seconds."""
        self.applied_index = Gauge(
            "molecule_raft_applied_index", "Index of the last applied log entry.", registry=registry
        )
        self._sync = Histogram(
            "molecule_journal_sync_seconds",
            "Duration of one journal sync.",
            buckets=SHORT_BUCKETS,
            registry=registry,
        )
        self._commit = Histogram(
            "molecule_raft_commit_seconds",
            "Time from proposing a log entry to its commit, measured on the leader.",
            buckets=SHORT_BUCKETS,
            registry=registry,
        )
        self._snapshot = Histogram(
            "molecule_raft_snapshot_seconds",
            "Time taken to write state changes to the snapshot.",
            buckets=SHORT_BUCKETS,
            registry=registry,
        )
        self.snapshot_index = Gauge(
            "molecule_raft_snapshot_index",
            "Index of the last log entry included in the snapshot.",
            registry=registry,
        )
        self.journal_bytes = Gauge(
            "molecule_raft_journal_bytes", "Size of the Raft journal.", registry=registry
        )
        self.lease_margin = Gauge(
            "molecule_raft_lease_margin_seconds",
            "Time remaining on this node's lease; negative if the lease has expired.",
            registry=registry,
        )
        self.self_fenced = Counter(
            "molecule_raft_self_fenced",
            "Workers killed by their own lease timer because the lease expired.",
            registry=registry,
        )
        self._term = Gauge("molecule_raft_term", "Current Raft term.", registry=registry)
        self.has_leader = Gauge(
            "molecule_raft_has_leader",
            "1 if this voter is in contact with a leader, otherwise 0.",
            registry=registry,
        )
        self.is_leader = Gauge(
            "molecule_raft_is_leader",
            "1 if this node is the leader, otherwise 0.",
            registry=registry,
        )
        self._leader_changes = Counter(
            "molecule_raft_leader_changes",
            "Leader changes that this voter has observed.",
            registry=registry,
        )

    def journal_synced(self, seconds: float) -> None:
        """Record the duration of a journal sync."""
        self.synced = (self.synced[0] + 1, self.synced[1] + seconds)
        self._sync.observe(seconds)

    def committed(self, seconds: float) -> None:
        """Record the commit latency of an entry that this node proposed."""
        self._commit.observe(seconds)

    def snapshot_written(self, index: int, seconds: float) -> None:
        """Record that a snapshot up to `index` was written."""
        self.snapshot_index.set(index)
        self._snapshot.observe(seconds)

    def role_changed(self, term: int, leader: str | None) -> None:
        """Record a change of term or leader."""
        self._term.set(term)
        self.has_leader.set(0 if leader is None else 1)
        if leader is not None:
            self._leader_changes.inc()
