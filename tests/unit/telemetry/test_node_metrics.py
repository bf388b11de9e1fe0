"""What a node's metrics say, as Prometheus scrapes it."""

import os
import re
import signal

import pytest

from molecule.api.middleware.metrics import GatewayMetrics
from molecule.cli.commands import prometheus_rules
from molecule.config import Limits
from molecule.telemetry.metrics.cluster_metrics import ClusterGauges
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.telemetry.metrics.os_metrics import RESTARTS
from molecule.telemetry.metrics.trigger_metrics import TriggerSample
from tests.fakes.metric_values import figure
from tools.dashboards import grafana


def a_node(names_max: int = 200) -> NodeMetrics:
    return NodeMetrics(
        software="1",
        limits=Limits(metric_process_labels_max=names_max, metric_problem_labels_max=0),
    )


def test_processes_beyond_the_limit_share_one_label() -> None:
    metrics = a_node(1)
    for process in ("orders", "orders", "late", "wishes"):
        metrics.accepted(("prod", process))
    assert figure(metrics.registry, "accepted_total", environment="prod", process="orders") == 2
    assert figure(metrics.registry, "accepted_total", environment="prod", process="other") == 2
    assert figure(metrics.registry, "accepted_total", environment="prod", process="late") is None


def test_a_process_keeps_its_name_in_any_number_of_environments() -> None:
    metrics = a_node(1)
    for number in range(8):
        metrics.accepted((f"tenant{number}", "orders"))
    assert figure(metrics.registry, "accepted_total", environment="tenant4", process="orders") == 1
    assert figure(metrics.registry, "accepted_total", environment="", process="orders") == 3


def test_every_counter_of_the_rules_and_dashboards_starts_at_zero() -> None:
    metrics = a_node()
    metrics.register_deployment(("prod", "orders"), ["desk"], has_trigger=True, has_deadline=True)
    metrics.notifications.register_route("prod/team")
    metrics.storage.register_refusal("storage_full", "http")
    metrics.gates.throttled(("prod", "desk", "calls"), 0, counts=True)
    text = GatewayMetrics(()).render(metrics.render().decode(), MetricsFormat.TEXT).decode()
    used = re.findall(r"molecule_\w+_total", f"{prometheus_rules.rules()} {grafana.files()}")
    assert "molecule_executions_total" in used
    assert set(used) <= set(re.findall(r"^(\w+).* 0.0$", text, re.MULTILINE))


def test_a_gauge_shows_the_sum_or_the_worst_of_those_that_share_a_label() -> None:
    metrics = a_node(1)
    metrics.cluster.update(
        ClusterGauges(
            quarantined={("prod", "orders"): 1, ("prod", "late"): 2, ("prod", "wishes"): 3},
            pending_oldest_s={("prod", "orders"): 1, ("prod", "late"): 2, ("prod", "wishes"): 3},
            queue_depth={("prod", "in"): 4, ("prod", "out"): 5, ("test", "in"): 6},
        )
    )
    assert figure(metrics.registry, "quarantined", environment="prod", process="other") == 5
    assert (
        figure(metrics.registry, "pending_oldest_seconds", environment="prod", process="other") == 3
    )
    assert figure(metrics.registry, "queue_depth", environment="prod", queue="in") == 4
    assert figure(metrics.registry, "queue_depth", environment="other", queue="other") == 11
    metrics.cluster.update(ClusterGauges())
    assert figure(metrics.registry, "quarantined", environment="prod", process="orders") is None


def test_triggers_are_reported_by_environment() -> None:
    metrics = a_node()
    metrics.triggers.update(
        [
            TriggerSample("prod", "files", "running", lag=3, lags_for_s=1.5, succeeded_s=100),
            TriggerSample("test", "files", "failing", failures=4, succeeded_s=50),
        ]
    )
    registry = metrics.registry
    assert (
        figure(registry, "trigger_state", environment="prod", process="files", state="running") == 1
    )
    assert (
        figure(registry, "trigger_state", environment="test", process="files", state="failing") == 1
    )
    assert figure(registry, "trigger_failures", environment="test", process="files") == 4
    assert figure(registry, "trigger_lag_messages", environment="prod", process="files") == 3
    assert figure(registry, "trigger_lag_seconds", environment="prod", process="files") == 1.5
    assert (
        figure(
            registry, "trigger_last_success_timestamp_seconds", environment="prod", process="files"
        )
        == 100
    )
    metrics.triggers.update([TriggerSample("prod", "files", "off")])
    assert figure(registry, "trigger_failures", environment="prod", process="files") == 0
    assert figure(registry, "trigger_lag_messages", environment="prod", process="files") is None


def test_deaths_of_workers_are_counted_by_their_cause_and_those_by_the_lease_once_more() -> None:
    metrics = a_node()
    metrics.worker_died("SIGKILL")
    assert figure(metrics.registry, "raft_self_fenced_total") == 0
    metrics.worker_died(signal.SIGALRM.name)
    assert figure(metrics.registry, "worker_restarts_total", reason="SIGKILL") == 1
    assert figure(metrics.registry, "raft_self_fenced_total") == 1


def test_consensus_and_disk_are_measured() -> None:
    metrics = a_node()
    raft, storage, registry = metrics.raft, metrics.storage, metrics.registry
    raft.journal_synced(0.1)
    raft.committed(0.2)
    raft.snapshot_written(7, 0.3)
    raft.role_changed(4, "n1")
    raft.role_changed(5, None)
    result = ("journal_sync_seconds_sum", "raft_commit_seconds_sum", "raft_snapshot_seconds_sum")
    assert [figure(registry, name) for name in result] == [0.1, 0.2, 0.3]
    assert figure(registry, "raft_snapshot_index") == 7
    assert figure(registry, "raft_term") == 5
    assert figure(registry, "raft_has_leader") == 0
    assert figure(registry, "raft_leader_changes_total") == 1
    for now_s, free in ((1.0, 100), (3.0, 80)):
        storage.record_disk(
            "/data", free_bytes=free, reserve_bytes=9, held_bytes=9, level=1, now_s=now_s
        )
    storage.set_stored_bytes("history", 11)
    storage.purged("history", 2)
    storage.refused("storage_full", "http")
    assert figure(registry, "storage_free_bytes", path="/data") == 80
    assert figure(registry, "storage_reserve_held_bytes") == 9
    assert figure(registry, "storage_level") == 1
    assert figure(registry, "storage_growth_bytes_per_second") == 10
    assert figure(registry, "storage_bytes", class_="history") == 11
    assert figure(registry, "retention_purged_total", class_="history") == 2
    refused = figure(registry, "admission_refused_total", reason="storage_full", door="http")
    assert refused == 1


def test_volatile_executions_have_counts_of_their_own() -> None:
    metrics = a_node()
    metrics.volatile.started(("prod", "quotes"))
    metrics.volatile.ended(("prod", "quotes"), "refused")
    ended = {"environment": "prod", "process": "quotes", "state": "refused"}
    assert (
        figure(metrics.registry, "volatile_started_total", environment="prod", process="quotes")
        == 1
    )
    assert figure(metrics.registry, "volatile_ended_total", **ended) == 1
    assert figure(metrics.registry, "accepted_total", environment="prod", process="quotes") is None


def test_memory_descriptors_and_restarts_are_those_of_the_operating_system(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv(RESTARTS, '{"SIGKILL": 2}')
    metrics = a_node()
    gone = 2**22 + 1  # no process has such a number
    metrics.processes.pids = lambda: {"node": [os.getpid()], "worker": [gone]}
    before = figure(metrics.registry, "node_open_descriptors", role="node")
    assert before
    with open(os.devnull):  # noqa: PTH123
        now = figure(metrics.registry, "node_open_descriptors", role="node")
    assert now == before + 1
    assert (figure(metrics.registry, "node_resident_memory_bytes", role="node") or 0) > 1_000_000
    assert figure(metrics.registry, "node_resident_memory_bytes", role="worker") is None
    assert figure(metrics.registry, "node_restarts_total", reason="SIGKILL") == 2


def test_a_trace_is_named_only_when_one_is_known_and_only_in_openmetrics() -> None:
    metrics = a_node()
    metrics.cluster.execution_finished(("prod", "orders"), 0.3)
    assert b"trace_id" not in metrics.render(MetricsFormat.OPEN)
    metrics.cluster.execution_finished(("prod", "orders"), 0.3, trace="4bf92f")
    assert b'# {trace_id="4bf92f"} 0.3' in metrics.render(MetricsFormat.OPEN)
    assert b"trace_id" not in metrics.render()
    both_formats = metrics.render() + metrics.render(MetricsFormat.OPEN)
    assert not re.search(rb"^\w+_created[{ ]", both_formats, re.MULTILINE)


def test_a_queue_that_is_empty_leaves_its_label_to_others() -> None:
    metrics = NodeMetrics(software="1", limits=Limits(metric_process_labels_max=1))
    for name in ("ann", "bob"):
        metrics.cluster.update(ClusterGauges(queue_depth={("prod", name): 3}))
        assert figure(metrics.registry, "queue_depth", environment="prod", queue=name) == 3
