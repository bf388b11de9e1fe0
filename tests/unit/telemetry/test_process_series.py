"""The number of series with many processes, with removed ones, and in the compact set."""

import re
import time
from dataclasses import fields
from unittest.mock import Mock

from prometheus_client import generate_latest
from prometheus_client.openmetrics import exposition as openmetrics

from molecule.cli.commands import prometheus_rules
from molecule.config import Limits
from molecule.telemetry.metrics import exposition
from molecule.telemetry.metrics import worker_metric_definitions as families
from molecule.telemetry.metrics.cluster_metrics import _GAUGES, ClusterGauges
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.telemetry.metrics.metric_buffer import MetricBuffer
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.telemetry.metrics.trigger_metrics import TriggerSample
from tests.fakes.metric_values import figure
from tools import metric_reference
from tools.dashboards import grafana


def a_node(*, is_compact: bool = False) -> NodeMetrics:
    limits = Limits(metric_process_labels_max=1, metric_problem_labels_max=1)
    return NodeMetrics(software="1", limits=limits, is_compact=is_compact)


def run(metrics: NodeMetrics, process: str, environment: str = "prod") -> None:
    name, tally = (environment, process), MetricBuffer()
    metrics.register_deployment(name, ["desk"], has_trigger=True, has_deadline=False)
    metrics.accepted(name)
    metrics.execution_finished(name, "COMPLETED")
    metrics.cluster.execution_started(name, 0.1)
    metrics.cluster.execution_finished(name, 0.3, trace="4bf92f")
    for step in ("map", "http.request"):
        tally.observe(families.STEP_DURATION, *name, step, value=0.1, trace="4bf92f")
    metrics.workers.add(f"worker-{process}", tally.take())
    metrics.workers.remove_worker(f"worker-{process}")


def fail_in_every_way(metrics: NodeMetrics, process: str) -> None:
    name, tally, day_s = ("prod", process), MetricBuffer(), 86_400
    run(metrics, process)
    metrics.execution_finished(name, "FAILED")
    metrics.execution_failed(name, "e1", at_ms=1)
    metrics.open_failure.replace({name: time.time()})
    metrics.records_unexplained.replace({name: 1})
    metrics.source_field_missing.replace({(*name, "cost", "price"): 1})
    metrics.request_differed(name, at_ms=int(time.time() * 1000))
    metrics.dead_letters(name, 1)
    metrics.deadline_breached(name, "late")
    metrics.triggers.moved(name)
    metrics.volatile.started(name)
    metrics.volatile.retried(name)
    metrics.volatile.ended(name, "failed")
    metrics.triggers.update([TriggerSample(*name, "failing", *[day_s] * 8, {"t": day_s})])
    gauges = {
        field.name: {(*name, "approval")[: len(labels)]: day_s}
        for field in fields(ClusterGauges)
        if "process" in (labels := _GAUGES[field.name][1])
    }
    metrics.cluster.update(ClusterGauges(**gauges))
    for family in families.FAMILIES:
        if family.kind is families.Kind.COUNTER and "process" in family.labels:
            tally.count(family, *name, *family.labels[2:])
    metrics.workers.add("w1", tally.take())


def series(metrics: NodeMetrics, process: str) -> list[str]:
    return re.findall(rf'^(\w+){{.*process="{process}"', metrics.render().decode(), re.MULTILINE)


def process_metrics_in(shipped: object) -> set[str]:
    known = {each.name for each in metric_reference.all_metrics() if "process" in each.labels}
    used = re.findall(r"molecule_\w+", str(shipped))
    assert known.intersection(used)
    return {name for name in used if name.removesuffix("_bucket") in known}


def test_healthy_processes_beyond_the_limit_add_no_series_and_are_counted() -> None:
    metrics = a_node()
    for number in range(100):
        run(metrics, f"p{number}")
    assert len(series(metrics, r"\w+")) == 2 * len(series(metrics, "p0"))
    metrics.sweep({("prod", f"p{number}") for number in range(100)}, now_ms=0)
    assert figure(metrics.registry, "metric_deployments_unnamed") == 99


def test_every_alert_can_name_a_process_beyond_the_limit() -> None:
    metrics = a_node()
    run(metrics, "first")
    fail_in_every_way(metrics, "late")
    assert process_metrics_in(prometheus_rules.rules()) <= set(series(metrics, "late"))


def test_a_named_problem_keeps_its_name_when_there_are_too_many() -> None:
    metrics = a_node()
    run(metrics, "first")
    for names in ("c", "abc"):
        metrics.cluster.update(ClusterGauges(quarantined={("prod", name): 1 for name in names}))
        assert series(metrics, "c") == ["molecule_quarantined"]
    assert figure(metrics.registry, "quarantined", environment="prod", process="other") == 2


def test_a_past_problem_leaves_its_name_to_the_next() -> None:
    metrics = a_node()
    for name in "abc":
        metrics.execution_finished(("prod", name), "FAILED")
    assert [len(series(metrics, name)) for name in "abc"] == [1, 1, 0]
    for _ in range(120):
        metrics.sweep({("prod", name) for name in "abc"}, now_ms=0)
    metrics.execution_finished(("prod", "c"), "FAILED")
    assert [len(series(metrics, name)) for name in "abc"] == [1, 0, 1]


def test_a_removed_process_leaves_no_series_and_frees_its_name() -> None:
    metrics = a_node()
    fail_in_every_way(metrics, "old")
    metrics.triggers.update(())
    metrics.cluster.update(ClusterGauges())
    metrics.open_failure.replace({})
    metrics.records_unexplained.replace({})
    metrics.source_field_missing.replace({})
    for is_exported in (True, False):
        metrics.sweep({("prod", "new")}, now_ms=10**13)
        assert bool(series(metrics, "old")) is is_exported
    assert not metrics.latest_open_failures
    run(metrics, "new")
    assert figure(metrics.registry, "accepted_total", environment="prod", process="new") == 1


def test_the_compact_set_is_small_and_serves_the_alerts_and_dashboards() -> None:
    full, compact = a_node(), a_node(is_compact=True)
    run(full, "orders")
    run(compact, "orders")
    assert (len(series(full, "orders")), len(series(compact, "orders"))) == (62, 29)
    fail_in_every_way(compact, "orders")
    needed = process_metrics_in((prometheus_rules.rules(), grafana.files()))
    assert needed <= set(series(compact, "orders"))


def test_the_text_equals_that_of_the_library() -> None:
    metrics = a_node()
    fail_in_every_way(metrics, 'a"b\\c\né')
    metrics.render()
    frozen = Mock(collect=Mock(return_value=list(metrics.registry.collect())))
    assert exposition.render(frozen, MetricsFormat.TEXT) == generate_latest(frozen)
    rendered = exposition.render(frozen, MetricsFormat.OPEN)
    assert rendered + b"# EOF\n" == openmetrics.generate_latest(frozen)
