"""Aggregate the metrics that workers report.

The leader also aggregates those of worker nodes, which need not be scraped.

Invariant: a worker's gauges disappear when the worker exits, and counters never decrease.
"""

import time
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from itertools import accumulate
from typing import Final

from prometheus_client import CollectorRegistry
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily
from prometheus_client.registry import Collector
from prometheus_client.samples import Exemplar

from molecule.model.effect import ErrorClass
from molecule.telemetry.metrics import worker_metric_definitions as families
from molecule.telemetry.metrics.label_cardinality import (
    PROCESS,
    LabelLimiter,
    Labels,
    ProcessLimiter,
    total,
)
from molecule.telemetry.metrics.worker_metric_definitions import FAMILIES, Family, Kind
from molecule.wire.v1 import worker_pb2 as w

Metric = CounterMetricFamily | GaugeMetricFamily | HistogramMetricFamily

_BY_NAME: Final = {family.name: family for family in FAMILIES}
_NODE_PREFIX: Final = "node/"
"""The prefix of a source that is another node reporting for its workers."""


@dataclass(slots=True)
class _HistogramSeries:
    """The aggregated observations of one histogram series."""

    buckets: list[int]
    total: float = 0.0
    exemplars: dict[int, Exemplar] = field(default_factory=dict)
    """The newest exemplar of each bucket."""


class WorkerMetrics:
    """Aggregates worker metrics in a node process."""

    def __init__(
        self, registry: CollectorRegistry, *, processes: ProcessLimiter, names_max: int
    ) -> None:
        self._processes = processes
        self._names: dict[Labels, LabelLimiter] = {PROCESS: processes, (): processes}
        for family in FAMILIES:
            name = family.labels[: family.named]
            if name not in self._names:
                self._names[name] = LabelLimiter(names_max, width=family.named)
        self._counts: dict[Family, dict[Labels, float]] = {family: {} for family in FAMILIES}
        self._sums: dict[Family, dict[Labels, _HistogramSeries]] = {
            family: {} for family in FAMILIES
        }
        self._gauges: dict[str, dict[Family, dict[Labels, float]]] = {}
        """Gauge values by reporting source."""
        for family in FAMILIES:
            registry.register(_FamilyCollector(family, self))
            if family.labels[:2] == PROCESS:
                processes.track(self._counts[family])
                processes.track(self._sums[family])
        for kind in ("span", "log_line"):
            self._start_at_zero(families.TELEMETRY_DROPPED, kind)

    def register_deployment(
        self, deployment: Labels, connections: Collection[str], *, has_trigger: bool
    ) -> None:
        """Start the counters of a process and its connections at zero."""
        for outcome in ("completed", "failed"):
            self._start_at_zero(families.DOCUMENTS, *deployment, outcome)
        self._start_at_zero(families.EXPRESSION_TIMEOUTS, *deployment)
        if has_trigger:
            self._start_at_zero(families.SCHEDULE_MISSED, *deployment)
        for connection in connections:
            for outcome in ("done", *ErrorClass):
                self._start_at_zero(families.REQUESTS, deployment[0], connection, outcome)
            for cause in (ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN, "unknown"):
                self._start_at_zero(families.RETRIES, *deployment, connection, cause)

    def _start_at_zero(self, family: Family, *labels: str) -> None:
        self._counts[family].setdefault(self._bounded(family, labels), 0.0)

    def add(self, source: str, measured: w.Measured) -> None:
        """Add the updates that a worker has collected since its last report."""
        if measured.gauges:
            self._gauges[source] = {}
        for series in measured.series:
            family = _BY_NAME.get(series.metric)
            labels = tuple(series.labels)
            if family is None or len(labels) != len(family.labels):
                continue  # Reported by a node with a different software version.
            if family is families.SCHEDULE_MISSED:
                labels = self._processes.for_alerts(labels, is_problem=series.value > 0)
            else:
                labels = self._bounded(family, labels)
            if family.kind is Kind.COUNTER:
                aggregate = self._counts[family]
                aggregate[labels] = aggregate.get(labels, 0.0) + series.value
            elif family.kind is Kind.HISTOGRAM:
                self._add_histogram(family, labels, series)
            else:
                values = self._gauges.setdefault(source, {}).setdefault(family, {})
                values[labels] = _combine_gauge(family, values, labels, series.value)

    def _bounded(self, family: Family, labels: Labels) -> Labels:
        return (
            self._names[family.labels[: family.named]].bounded(labels) if family.named else labels
        )

    def _add_histogram(self, family: Family, labels: Labels, series: w.Measured.Series) -> None:
        if len(series.buckets) != len(family.buckets) + 1:
            return
        aggregate = self._sums[family].setdefault(
            labels, _HistogramSeries([0] * len(series.buckets))
        )
        aggregate.buckets = [
            sum(both) for both in zip(aggregate.buckets, series.buckets, strict=True)
        ]
        aggregate.total += series.value
        if series.trace:
            upper_bounds = (*family.buckets, float("inf"))
            index = next(
                index for index, end in enumerate(upper_bounds) if series.traced_value <= end
            )
            aggregate.exemplars[index] = Exemplar(
                {"trace_id": series.trace}, series.traced_value, time.time()
            )

    def remove_worker(self, source: str) -> None:
        """Remove the gauges of a source that has exited."""
        self._gauges.pop(source, None)

    def retain_nodes(self, nodes: Collection[str]) -> None:
        """Remove the gauges of remote nodes not in `nodes`. Local workers are unaffected."""
        self._gauges = {
            source: source_gauges
            for source, source_gauges in self._gauges.items()
            if not source.startswith(_NODE_PREFIX) or source.removeprefix(_NODE_PREFIX) in nodes
        }

    def add_from_node(self, node: str, measured: w.Measured) -> None:
        """Add the updates that a worker node reported for its workers."""
        self.add(_NODE_PREFIX + node, measured)

    # ---- called from the scrape thread, which iterates over copies

    def collect_family(self, family: Family) -> Metric:
        """Return `family` with its current aggregated values."""
        name, text, labels = family.name, family.documentation, family.labels
        if family.kind is Kind.COUNTER:
            counter = CounterMetricFamily(name, text, labels=labels)
            for named, count in list(self._counts[family].items()):
                counter.add_metric(named, count)
            return counter
        if family.kind is Kind.HISTOGRAM:
            histogram = HistogramMetricFamily(name, text, labels=labels)
            for named, aggregate in list(self._sums[family].items()):
                histogram.add_metric(named, _cumulative_buckets(family, aggregate), aggregate.total)
            return histogram
        gauge = GaugeMetricFamily(name, text, labels=labels)
        values: dict[Labels, float] = {}
        for source_gauges in list(self._gauges.values()):
            for named, value in list(source_gauges.get(family, {}).items()):
                values[named] = _combine_gauge(family, values, named, value)
        for named, value in values.items():
            gauge.add_metric(named, float(value > 0) if family.kind is Kind.NEWEST else value)
        return gauge


class _FamilyCollector(Collector):
    """The collector for one metric family. The registry needs one each to keep names distinct."""

    def __init__(self, family: Family, metrics: WorkerMetrics) -> None:
        self.labels = family.labels
        self._family, self._metrics = family, metrics

    def describe(self) -> Iterator[Metric]:
        """Return the metric family, for the registry's duplicate name check."""
        return self.collect()

    def collect(self) -> Iterator[Metric]:
        """Yield the metric family with its current values."""
        yield self._metrics.collect_family(self._family)


def _combine_gauge(
    family: Family, aggregate: dict[Labels, float], labels: Labels, value: float
) -> float:
    if labels not in aggregate:
        return value
    if family.kind is Kind.NEWEST:
        return max(aggregate[labels], value, key=abs)
    return (total if family.kind is Kind.SUM else min)(aggregate[labels], value)


def _cumulative_buckets(
    family: Family, aggregate: _HistogramSeries
) -> list[tuple[str, float] | tuple[str, float, Exemplar]]:
    """Return the cumulative buckets that the exposition format requires."""
    upper_bounds = [*(str(end) for end in family.buckets), "+Inf"]
    buckets: list[tuple[str, float] | tuple[str, float, Exemplar]] = []
    for index, (end, count) in enumerate(
        zip(upper_bounds, accumulate(aggregate.buckets), strict=True)
    ):
        exemplar = aggregate.exemplars.get(index)
        buckets.append((end, count) if exemplar is None else (end, count, exemplar))
    return buckets
