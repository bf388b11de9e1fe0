"""Define the metrics of a node process in a dedicated registry.

Names follow Prometheus conventions: base units, `_total` for counters and no ids in labels. At most
`metric_process_labels_max` process names get their own label value, and the rest are reported as
`other`. If only the leader reports a metric, its help text ends by saying so.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, Info, generate_latest

from molecule.config import Limits
from molecule.model.alerting import deadline
from molecule.model.alerting.field_history import FieldHistory
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.model.runtime.scheduling_reasons import OWNER_LOST
from molecule.telemetry.metrics import compact_set, exposition
from molecule.telemetry.metrics.backup_metrics import BackupMetrics
from molecule.telemetry.metrics.certificate_metrics import CertificateMetrics
from molecule.telemetry.metrics.cluster_metrics import ClusterMetrics
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.telemetry.metrics.gate_metrics import GateMetrics
from molecule.telemetry.metrics.label_cardinality import (
    PROCESS,
    Labels,
    ProcessLimiter,
    SeriesCache,
    SnapshotGauge,
)
from molecule.telemetry.metrics.network_metrics import NetworkMetrics
from molecule.telemetry.metrics.notification_metrics import NotificationMetrics
from molecule.telemetry.metrics.os_metrics import COMMON_EXITS, OsMetrics, RestartCollector
from molecule.telemetry.metrics.override_metrics import OverrideMetrics
from molecule.telemetry.metrics.raft_metrics import SHORT_BUCKETS, RaftMetrics
from molecule.telemetry.metrics.site_metrics import SiteMetrics
from molecule.telemetry.metrics.standby_metrics import StandbyMetrics
from molecule.telemetry.metrics.storage_metrics import StorageMetrics
from molecule.telemetry.metrics.trigger_metrics import TriggerMetrics
from molecule.telemetry.metrics.volatile_metrics import VolatileMetrics
from molecule.telemetry.metrics.worker_metrics import WorkerMetrics

_LEASE_TIMER: Final = "SIGALRM"
"""The signal that kills a worker whose lease has expired."""
_RECENT_DIFFERENCE_S: Final = 86_400
_RECENT_FAILURE_S: Final = 3_900
"""A little longer than a failure raises an alert."""
_ALARMS: Final = (
    *("apply_failed", "breaker_opened", "clock_offset", "conservation_gap"),
    *("disk_level", "entry_malformed", "gray_failure"),
)
_WORKER_NODE_SERIES: Final = (
    "molecule_build_info",
    "molecule_certificate_expiry_timestamp_seconds",
    "molecule_node_open_descriptors",
    "molecule_node_resident_memory_bytes",
    "molecule_node_restarts_total",
    "molecule_node_slots",
    "molecule_raft_lease_margin_seconds",
    "molecule_raft_self_fenced_total",
    "molecule_worker_restarts_total",
)


class NodeMetrics:
    """All metrics of a node process, updated by its I/O layers."""

    def __init__(self, *, software: str, limits: Limits, is_compact: bool = False) -> None:
        self._includes = compact_set.includes if is_compact else None
        registry = self.registry = CollectorRegistry()
        names_max = limits.metric_process_labels_max
        processes = self._process_names = ProcessLimiter(
            names_max, limits.metric_problem_labels_max
        )
        self._bounded = processes.bounded
        self._for_alerts = processes.for_alerts
        self.trace_of: Callable[[str, str], str] = lambda _execution, _traceparent: ""
        """Returns the trace id for an execution id and its `traceparent`; empty if it is not
        traced.
        """
        self.raft, self.storage = RaftMetrics(registry), StorageMetrics(registry)
        self.certificates = CertificateMetrics(registry)
        self.gates = GateMetrics(registry, names_max=names_max)
        self.volatile = VolatileMetrics(registry, processes=processes)
        self.backups = BackupMetrics(registry)
        self.standby = StandbyMetrics(registry)
        self.sites = SiteMetrics(registry)
        self.overrides = OverrideMetrics(registry)
        self.notifications = NotificationMetrics(registry)
        self.network = NetworkMetrics(registry)
        self.triggers = TriggerMetrics(registry, processes=processes)
        self.cluster = ClusterMetrics(registry, processes=processes, names_max=names_max)
        self.workers = WorkerMetrics(registry, processes=processes, names_max=names_max)
        self.processes = OsMetrics(registry, "molecule_node")
        RestartCollector(registry, "molecule_node_restarts")
        self._add_executions(registry, processes)
        self._add_health(registry)
        self._add_loop(registry)
        for counter, values in (
            (self.alarms, _ALARMS),
            (self._reassignments, sorted(OWNER_LOST)),
            (self._worker_deaths, COMMON_EXITS),
        ):
            for value in values:
                counter.labels(value)
        Info("molecule_build", "Software version running on this node.", registry=registry).info(
            {"version": software}
        )

    def _add_executions(self, registry: CollectorRegistry, processes: ProcessLimiter) -> None:
        self._executions = processes.track(
            SeriesCache(
                Counter(
                    "molecule_executions",
                    "Finished executions, by final state; reported by the leader.",
                    (*PROCESS, "state"),
                    registry=registry,
                )
            )
        )
        self._failed_at_ms: dict[Labels, int] = processes.track({})
        self._last_failure = processes.track(
            SeriesCache(
                Gauge(
                    "molecule_execution_last_failure_timestamp_seconds",
                    "Time of the last failed execution. Every voter reports it, also after a "
                    "restart.",
                    PROCESS,
                    registry=registry,
                )
            )
        )
        self.latest_open_failures: dict[Labels, tuple[int, str]] = {}
        """The time and execution by process, which `recent_failures.py` checks and publishes."""
        self.open_failure = SnapshotGauge(
            "molecule_execution_open_failure_timestamp_seconds",
            "Time of the last failure that is not repaired or dismissed. Every voter reports it "
            "for at least an hour.",
            PROCESS,
            registry=registry,
            names=processes,
            is_problem=lambda _, at_s: time.time() - at_s < _RECENT_FAILURE_S,
        )
        self._differed_at_s: dict[Labels, float] = {}
        self._request_differs = SnapshotGauge(
            "molecule_request_differs_timestamp_seconds",
            "Time at which `once_per` last left out a request that differs from the one that was "
            "sent. Every voter reports it for a day, unless it restarts.",
            PROCESS,
            registry=registry,
            names=processes,
            is_problem=lambda _, at_s: time.time() - at_s < _RECENT_DIFFERENCE_S,
        )
        self._accepted = processes.track(
            SeriesCache(
                Counter(
                    "molecule_accepted",
                    "Submissions that were accepted and committed; reported by the leader.",
                    PROCESS,
                    registry=registry,
                )
            )
        )
        self._reassignments = Counter(
            "molecule_reassignments",
            "Executions taken back from a lost node or worker, by reason; reported by the leader.",
            ("reason",),
            registry=registry,
        )
        self._stale_commands = Counter(
            "molecule_stale_commands_rejected",
            "Worker commands rejected because their fencing token was stale; reported by "
            "the leader.",
            registry=registry,
        )
        dead_letters = Counter(
            "molecule_dead_letters_stored",
            "Failed documents that were stored as dead letters; reported by the leader.",
            PROCESS,
            registry=registry,
        )
        self._dead_letters = processes.track(SeriesCache(dead_letters))
        self._breaches = processes.track(
            SeriesCache(
                Counter(
                    "molecule_deadline_breached",
                    "Deadline breaches, by kind: `late`, `documents` or `never_ran`; reported by "
                    "the leader.",
                    (*PROCESS, "kind"),
                    registry=registry,
                )
            )
        )

    def _add_health(self, registry: CollectorRegistry) -> None:
        self.conservation_gap = Gauge(
            "molecule_conservation_gap",
            "Accepted executions that are unaccounted for in this node's replica of the state.",
            registry=registry,
        )
        self.records_unexplained = SnapshotGauge(
            "molecule_records_unexplained",
            "Records that the balances of today and yesterday (UTC) cannot account for.",
            PROCESS,
            registry=registry,
        )
        self.field_histories = defaultdict[tuple[str, str], FieldHistory](FieldHistory)
        """The missing fields by process, which `source_changes.py` records and publishes."""
        self.source_field_missing = SnapshotGauge(
            "molecule_source_field_missing",
            "1 for a field that a process reads and that its source no longer sends.",
            (*PROCESS, "field", "new_name"),
            registry=registry,
        )
        self.audit_chain_breaks = Counter(
            "molecule_audit_chain_breaks",
            "Times that verification or expiry found an altered or missing audit record.",
            registry=registry,
        )
        self._audit_stream_pending = SnapshotGauge(
            "molecule_audit_stream_pending_records",
            "Audit records that the SIEM has not received yet. Absent without `audit_stream`.",
            registry=registry,
        )
        self._audit_stream_failing = SnapshotGauge(
            "molecule_audit_stream_failing",
            "1 while the SIEM is unreachable or receives no records.",
            registry=registry,
        )
        self._clock_offset = SnapshotGauge(
            "molecule_raft_clock_offset_seconds",
            "Offset of a voter's wall clock from the median of all voters; reported by the leader.",
            ("peer",),
            registry=registry,
        )
        self._unhealthy = SnapshotGauge(
            "molecule_node_unhealthy",
            "1 for each cause (`workers`, `disk` or `clock`) that makes a node unhealthy; "
            "reported by the leader.",
            ("peer", "cause"),
            registry=registry,
        )
        self.slow_sync = Gauge(
            "molecule_storage_slow_sync_seconds",
            "Duration of a sync while this voter's disk is too slow for commits; otherwise 0.",
            registry=registry,
        )
        self._token_expiry = SnapshotGauge(
            "molecule_api_token_expiry_timestamp_seconds",
            "Expiry time of an API token that this node's callers use, in the second half of its "
            "lifetime.",
            ("api_token",),
            registry=registry,
        )
        self.ldap_up = Gauge(
            "molecule_ldap_up",
            "1 if this voter's last probe of an LDAP server succeeded, and otherwise 0.",
            ("server",),
            registry=registry,
        )
        self.public_url = SnapshotGauge(
            "molecule_public_url_info",
            "Always 1. The label holds the URL with which links to runbooks start.",
            ("url",),
            registry=registry,
        )
        self.slots = Gauge(
            "molecule_node_slots",
            "Worker slots on this node, by state.",
            ("state",),
            registry=registry,
        )
        self.missing_documents = Gauge(
            "molecule_storage_documents_missing",
            "Referenced documents that this voter does not have yet.",
            registry=registry,
        )
        self.alarms = Counter(
            "molecule_alarms",
            "Alarms raised for problems that need an operator's attention.",
            ("name",),
            registry=registry,
        )
        self._worker_deaths = Counter(
            "molecule_worker_restarts",
            "Worker processes that died, by signal or exit code.",
            ("reason",),
            registry=registry,
        )

    def _add_loop(self, registry: CollectorRegistry) -> None:
        started_s = time.monotonic()
        Gauge(
            "molecule_node_uptime_seconds",
            "Time since the node process started, when its counters were zero.",
            registry=registry,
        ).set_function(lambda: time.monotonic() - started_s)
        self._unnamed = Gauge(
            "molecule_metric_deployments_unnamed",
            "Deployed processes beyond `metric_process_labels_max`, counted once per environment.",
            registry=registry,
        )
        self.loop_lag = Histogram(
            "molecule_loop_lag_seconds",
            "Delay between when a callback was due and when the node's event loop ran it.",
            buckets=SHORT_BUCKETS,
            registry=registry,
        )
        self.loop_stall = Histogram(
            "molecule_loop_stall_seconds",
            "Event loop lag of the node process, excluding time spent waiting for a CPU.",
            buckets=SHORT_BUCKETS,
            registry=registry,
        )

    def render(self, form: MetricsFormat = MetricsFormat.TEXT) -> bytes:
        """Render this process's part of a scrape response. Safe to call from another thread."""
        return exposition.render(self.registry, form, self._includes)

    def render_for_worker_node(self) -> bytes:
        """Render only what a worker node measures. Zeros for the rest would raise false alerts."""
        return generate_latest(self.registry.restricted_registry(_WORKER_NODE_SERIES))

    def clock_offsets(self, offsets_ms: Mapping[str, int]) -> None:
        """Set each voter's clock offset from the median, and drop voters that are not listed."""
        self._clock_offset.replace({(peer,): ms / 1000 for peer, ms in offsets_ms.items()})

    def unhealthy_nodes(self, causes: Iterable[tuple[str, str]]) -> None:
        """Replace the (node, cause) pairs of the unhealthy nodes."""
        self._unhealthy.replace(dict.fromkeys(causes, 1))

    def audit_stream(self, pending: int, error: str) -> None:
        """Set the backlog and the health of the audit stream."""
        self._audit_stream_pending.replace({(): pending})
        self._audit_stream_failing.replace({(): 1 if error else 0})

    def token_expiries(self, expires_at_ms: Mapping[str, int]) -> None:
        """Replace the expiry times of the API tokens that are in use."""
        self._token_expiry.replace({(name,): ms / 1000 for name, ms in expires_at_ms.items()})

    # ---- execution events; `deployment` is an environment and a process

    def register_deployment(
        self,
        deployment: Labels,
        connections: Collection[str],
        *,
        has_trigger: bool,
        has_deadline: bool,
    ) -> None:
        """Start a process's counters at zero, so that Prometheus sees their first increase."""
        labels = self._bounded(deployment)
        self._accepted.start_at_zero(labels)
        for state in sorted(TERMINAL):
            self._executions.start_at_zero((*labels, state))
        self._dead_letters.start_at_zero(labels)
        if has_deadline:
            for kind in (deadline.LATE, deadline.DOCUMENTS, deadline.NEVER_RAN):
                self._breaches.start_at_zero((*labels, kind))
        self.workers.register_deployment(deployment, connections, has_trigger=has_trigger)

    def sweep(self, deployed: Collection[Labels], *, now_ms: int) -> bool:
        """Delete the series of removed processes; return True if that freed label values."""
        self._unnamed.set(self._process_names.count_excess(deployed))
        for name, (at_ms, _) in list(self.latest_open_failures.items()):
            is_over = now_ms - at_ms > _RECENT_FAILURE_S * 1000
            if is_over and (name not in deployed or self._bounded(name) != name):
                del self.latest_open_failures[name]
        for name, at_s in list(self._differed_at_s.items()):
            if now_ms / 1000 - at_s > _RECENT_DIFFERENCE_S:
                del self._differed_at_s[name]
                self._request_differs.replace(dict(self._differed_at_s))
        return self._process_names.sweep(deployed)

    def request_differed(self, deployment: Labels, *, at_ms: int) -> None:
        """Record that a corrected request was not sent, because its record's key was used."""
        self._differed_at_s[deployment] = at_ms / 1000
        self._request_differs.replace(dict(self._differed_at_s))

    def execution_failed(self, deployment: Labels, execution: str, *, at_ms: int) -> None:
        """Record the time of a process's latest failure."""
        if at_ms >= self.latest_open_failures.get(deployment, (0, ""))[0]:
            self.latest_open_failures[deployment] = (at_ms, execution)
        labels = self._bounded(deployment)
        if at_ms > self._failed_at_ms.get(labels, 0):
            self._failed_at_ms[labels] = at_ms
            self._last_failure[labels].set(at_ms / 1000)

    def accepted(self, deployment: Labels) -> None:
        """Count an accepted execution."""
        self._accepted[self._for_alerts(deployment)].inc()

    def execution_finished(self, deployment: Labels, state: str) -> None:
        """Count a finished execution."""
        is_failed = state == ExecutionState.FAILED
        self._executions[self._for_alerts((*deployment, state), is_problem=is_failed)].inc()

    def execution_reassigned(self, reason: str) -> None:
        """Count an execution taken back from a lost owner."""
        self._reassignments.labels(reason).inc()

    def stale_commands_rejected(self, count: int) -> None:
        """Count commands rejected because of a stale fencing token."""
        self._stale_commands.inc(count)

    def dead_letters(self, deployment: Labels, count: int) -> None:
        """Count documents stored as dead letters."""
        self._dead_letters[self._bounded(deployment)].inc(count)

    def deadline_breached(self, deployment: Labels, kind: str) -> None:
        """Count a deadline breach: late, document count out of range, or never ran."""
        self._breaches[self._for_alerts((*deployment, kind), is_problem=True)].inc()

    def worker_died(self, reason: str) -> None:
        """Count a worker that died. `reason` is its signal or exit code."""
        self._worker_deaths.labels(reason).inc()
        if reason == _LEASE_TIMER:
            self.raft.self_fenced.inc()
