"""Define cluster-wide metrics. Only the leader reports them, to avoid double counting."""

from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import Final

from prometheus_client import CollectorRegistry, Counter, Histogram

from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.sync.links import LONG_WAIT_MS
from molecule.telemetry.metrics.label_cardinality import (
    PROCESS,
    IsProblem,
    LabelLimiter,
    Labels,
    ProcessLimiter,
    SeriesCache,
    SnapshotGauge,
    above,
    total,
)

LOST: Final = "lost"
_DURATION_BUCKETS: Final = (0.01, 0.05, 0.25, 1.0, 5.0, 30.0, 120.0, 600.0, 3600.0, 21600.0)
_FAILOVER_BUCKETS: Final = (0.25, 0.5, 1.0, 2.0, 3.0, 5.0, 10.0, 30.0, 60.0)
Values = Mapping[Labels, float]


@dataclass(frozen=True, slots=True)
class ClusterGauges:
    """The current cluster gauge values, by the labels in `_GAUGES`. Empty on followers."""

    active: Values = field(default_factory=dict)
    waiting: Values = field(default_factory=dict)
    waiting_oldest_s: Values = field(default_factory=dict)
    pending_oldest_s: Values = field(default_factory=dict)
    in_doubt: Values = field(default_factory=dict)
    in_doubt_oldest_s: Values = field(default_factory=dict)
    quarantined: Values = field(default_factory=dict)
    environment_usage: Values = field(default_factory=dict)
    environment_quota: Values = field(default_factory=dict)
    queue_depth: Values = field(default_factory=dict)
    queue_oldest_s: Values = field(default_factory=dict)
    edi_overdue: Values = field(default_factory=dict)
    stored_keys: Values = field(default_factory=dict)
    keyed_store_fill: Values = field(default_factory=dict)
    keyed_store_scanned: Values = field(default_factory=dict)
    keyed_store_damaged: Values = field(default_factory=dict)
    sync_records: Values = field(default_factory=dict)
    sync_held: Values = field(default_factory=dict)
    sync_undecided: Values = field(default_factory=dict)
    sync_refused: Values = field(default_factory=dict)
    sync_oldest_wait_s: Values = field(default_factory=dict)
    sync_differences: Values = field(default_factory=dict)
    outbox_depth: Values = field(default_factory=dict)
    outbox_oldest_s: Values = field(default_factory=dict)
    outbox_fill: Values = field(default_factory=dict)
    outbox_missing: Values = field(default_factory=dict)
    letters: Values = field(default_factory=dict)
    letters_oldest_s: Values = field(default_factory=dict)
    letters_recent: Values = field(default_factory=dict)
    nodes_down: Values = field(default_factory=dict)
    held: Values = field(default_factory=dict)
    paused: Values = field(default_factory=dict)
    backup_failed: Values = field(default_factory=dict)
    backup_missing: Values = field(default_factory=dict)
    voters: Values = field(default_factory=dict)
    lags: Values = field(default_factory=dict)
    standby_waiting: Values = field(default_factory=dict)
    standby_protection: Values = field(default_factory=dict)


_OUTBOX: Final = ("environment", "site")
_GAUGES: Final[Mapping[str, tuple[str, Labels, str]]] = {
    "active": ("executions_active", ("state",), "Unfinished executions, by state"),
    "waiting": ("waiting", (*PROCESS, "reason"), "Executions in the WAITING state, by reason"),
    "waiting_oldest_s": (
        "waiting_oldest_seconds",
        (*PROCESS, "reason"),
        "Longest time that any execution has currently been WAITING, by reason",
    ),
    "pending_oldest_s": (
        "pending_oldest_seconds",
        PROCESS,
        "Longest time that any execution has currently been PENDING",
    ),
    "in_doubt": (
        "effects_in_doubt",
        PROCESS,
        "In-doubt effects that an operator must resolve",
    ),
    "in_doubt_oldest_s": (
        "effects_in_doubt_oldest_seconds",
        PROCESS,
        "Age of the oldest in-doubt effect",
    ),
    "quarantined": (
        "quarantined",
        PROCESS,
        "Executions quarantined because their workers crashed too often",
    ),
    "letters": (
        "dead_letters",
        (*PROCESS, "cause"),
        "Unresolved dead letters, by error class",
    ),
    "letters_oldest_s": (
        "dead_letters_oldest_seconds",
        PROCESS,
        "Age of the oldest unresolved dead letter",
    ),
    "letters_recent": (
        "dead_letters_recent",
        PROCESS,
        "Positive while a dead letter of the last hour is unresolved",
    ),
    "environment_usage": (
        "environment_usage",
        ("environment", "resource"),
        "An environment's use of `running`, `backlog`, `rate` or `storage_bytes`",
    ),
    "environment_quota": (
        "environment_quota",
        ("environment", "resource"),
        "An environment's quota for a resource, if it has one",
    ),
    "queue_depth": ("queue_depth", ("environment", "queue"), "Items in a cluster queue"),
    "queue_oldest_s": (
        "queue_oldest_seconds",
        ("environment", "queue"),
        "Age of the oldest item in a cluster queue",
    ),
    "edi_overdue": (
        "edi_acknowledgements_overdue",
        ("environment", "partner"),
        "Interchanges that a trading partner has not acknowledged in time",
    ),
    "outbox_depth": ("site_outbox_events", _OUTBOX, "Events that wait for delivery to a site"),
    "outbox_oldest_s": (
        "site_outbox_oldest_seconds",
        _OUTBOX,
        "Age of the oldest event that waits for delivery to a site",
    ),
    "outbox_fill": ("site_outbox_fill_ratio", _OUTBOX, "Fill of the fullest outbox for a site"),
    "outbox_missing": (
        "site_outbox_missing_events",
        _OUTBOX,
        "Delivered events that a site no longer had, for a day after the last such gap",
    ),
    "stored_keys": ("keyed_store_keys", (), "Keys in the keyed store"),
    "keyed_store_fill": ("keyed_store_fill_ratio", (), "Stored keys relative to stored_keys_max"),
    "keyed_store_scanned": (
        "keyed_store_scanned_keys",
        ("peer",),
        "Keys that a voter has checked for the last comparison that it took part in",
    ),
    "keyed_store_damaged": (
        "keyed_store_damaged",
        ("peer", "cause"),
        "1 for each voter whose keyed store is `damaged`, or `disputed` by another voter",
    ),
    "sync_records": ("sync_records", PROCESS, "Records that a sync tracks, in any state"),
    "sync_held": (
        "sync_held_records",
        PROCESS,
        "Records whose overwrite or deletion waits for approval",
    ),
    "sync_undecided": (
        "sync_undecided_records",
        PROCESS,
        "Records of a sync that are in conflict, ambiguous or in doubt",
    ),
    "sync_refused": (
        "sync_refused_records",
        PROCESS,
        "Records of a sync that an application has refused",
    ),
    "sync_oldest_wait_s": (
        "sync_oldest_wait_seconds",
        PROCESS,
        "Time for which the oldest `waiting` record of a sync has waited",
    ),
    "sync_differences": (
        "sync_differences",
        PROCESS,
        "Records that differed in a sync's last comparison",
    ),
    "nodes_down": ("node_down", ("peer",), "1 for each node that the cluster has lost"),
    "held": ("process_held", PROCESS, "1 for each process that is on hold after a restore"),
    "paused": ("process_paused", PROCESS, "1 for each process that an operator has paused"),
    "backup_failed": ("backup_last_failed", (), "1 if the last attempt to back up has failed"),
    "backup_missing": ("backup_last_missing", (), "1 if the last backup is gone from its location"),
    "voters": (
        "raft_voters",
        ("state",),
        "Voters, by whether they are up or down. One that lags or has a slow disk is down",
    ),
    "standby_waiting": (
        "standby_waiting_executions",
        (),
        "Executions whose effects wait for an unreachable standby in protected mode",
    ),
    "standby_protection": (
        "standby_protection",
        ("mode",),
        "1 for the state of protected mode: `off`, `on` or `suspended`",
    ),
    "lags": (
        "raft_replica_lag_entries",
        ("peer",),
        "Log entries that a member has not replicated yet",
    ),
}
"""The metric name, labels and help text for each field of `ClusterGauges`."""
_HOUR_S: Final = 3_600
_PROBLEMS: Final[Mapping[str, IsProblem]] = {
    **dict.fromkeys(("in_doubt", "in_doubt_oldest_s", "quarantined"), above(0)),
    **dict.fromkeys(("held", "paused"), above(0)),
    **dict.fromkeys(("letters", "letters_oldest_s", "letters_recent"), above(0)),
    **dict.fromkeys(("sync_held", "sync_undecided", "sync_refused", "sync_differences"), above(0)),
    "sync_oldest_wait_s": above(LONG_WAIT_MS // 1_000),
    "pending_oldest_s": above(120),
    "waiting_oldest_s": lambda labels, age_s: labels[2] == "approval" and age_s > _HOUR_S,
}


class ClusterMetrics:
    """The cluster-wide metrics of a node process."""

    def __init__(
        self, registry: CollectorRegistry, *, processes: ProcessLimiter, names_max: int
    ) -> None:
        self._processes = processes
        self._add_histograms(registry)
        self._queues = LabelLimiter(names_max, width=2)
        self._outboxes = LabelLimiter(names_max, width=2)
        environments = LabelLimiter(names_max)
        limiters: dict[Labels, LabelLimiter] = {
            ("environment", "queue"): self._queues,
            _OUTBOX: self._outboxes,
            ("environment", "partner"): LabelLimiter(names_max, width=2),
            ("environment", "resource"): environments,
        }
        self._gauges = {
            field_name: SnapshotGauge(
                f"molecule_{name}",
                f"{text}; reported by the leader.",
                labels,
                registry=registry,
                names=processes if labels[:2] == PROCESS else limiters.get(labels),
                fold=max if name.endswith(("_seconds", "_ratio")) else total,
                is_problem=_PROBLEMS.get(field_name),
            )
            for field_name, (name, labels, text) in _GAUGES.items()
        }

    def _add_histograms(self, registry: CollectorRegistry) -> None:
        self._durations = self._processes.track(
            SeriesCache(
                Histogram(
                    "molecule_execution_duration_seconds",
                    "Time from the acceptance of an execution to its completion; reported by "
                    "the leader.",
                    PROCESS,
                    buckets=_DURATION_BUCKETS,
                    registry=registry,
                )
            )
        )
        self._queued = self._processes.track(
            SeriesCache(
                Histogram(
                    "molecule_execution_queue_seconds",
                    "Time from the acceptance of an execution to its first assignment; "
                    "reported by the leader.",
                    PROCESS,
                    buckets=_DURATION_BUCKETS,
                    registry=registry,
                )
            )
        )
        self._failovers = Histogram(
            "molecule_failover_seconds",
            "Time from the last contact with a lost node to the reassignment of its "
            "executions; reported by the leader.",
            buckets=_FAILOVER_BUCKETS,
            registry=registry,
        )
        self._assignments = SeriesCache(
            Counter(
                "molecule_assignments",
                "Assignments that ended, by the resulting execution state or `lost`; "
                "reported by the leader.",
                ("outcome",),
                registry=registry,
            )
        )
        for outcome in (LOST, *ExecutionState):
            if outcome is not ExecutionState.ASSIGNED:
                self._assignments.start_at_zero((outcome,))

    def update(self, gauges: ClusterGauges) -> None:
        """Replace all gauge values."""
        # Documents can determine queue names, so release the labels of queues that no longer exist.
        self._queues.retain(gauges.queue_depth)
        self._outboxes.retain(gauges.outbox_depth)
        for gauge_field in fields(gauges):
            self._gauges[gauge_field.name].replace(getattr(gauges, gauge_field.name))

    def execution_finished(self, deployment: Labels, seconds: float, *, trace: str = "") -> None:
        """Record the duration of a finished execution. `trace` is its trace id, if known."""
        self._durations[self._processes.bounded(deployment)].observe(seconds, exemplar(trace))

    def execution_started(self, deployment: Labels, seconds: float, *, trace: str = "") -> None:
        """Record the time until an execution's first assignment."""
        self._queued[self._processes.bounded(deployment)].observe(seconds, exemplar(trace))

    def failover_completed(self, seconds: float) -> None:
        """Record the time from the last contact with a lost node to a reassignment."""
        self._failovers.observe(seconds)

    def assignment_ended(self, outcome: str) -> None:
        """Count an assignment that ended with `outcome`."""
        self._assignments[outcome,].inc()


def exemplar(trace: str) -> dict[str, str] | None:
    """Return the Prometheus exemplar for a trace id, or None if the id is empty."""
    return {"trace_id": trace} if trace else None
