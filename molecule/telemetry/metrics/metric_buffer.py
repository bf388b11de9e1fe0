"""Buffer metric updates in one process for periodic delivery to another.

Invariant: each update is reported once, and recording one costs only a dictionary lookup.
"""

from bisect import bisect_left
from collections.abc import Mapping
from dataclasses import dataclass, field

from molecule.telemetry.metrics.label_cardinality import Labels
from molecule.telemetry.metrics.worker_metric_definitions import Family
from molecule.wire.v1 import worker_pb2 as w


@dataclass(slots=True)
class HistogramBuffer:
    """The buffered observations of one histogram series. The last bucket is unbounded."""

    buckets: list[int]
    total: float = 0.0
    trace: str = ""
    """The trace id of one observation, used as an exemplar; empty if none was traced."""
    traced_value: float = 0.0


@dataclass(slots=True)
class MetricBuffer:
    """The counter and histogram updates since the last `take`, and the current gauge values."""

    _counted: dict[tuple[Family, Labels], float] = field(default_factory=dict)
    _observed: dict[tuple[Family, Labels], HistogramBuffer] = field(default_factory=dict)
    _gauges: dict[Family, Mapping[Labels, float]] = field(default_factory=dict)
    _has_new_gauges: bool = False

    def count(self, family: Family, *labels: str, by: float = 1.0) -> None:
        """Increment a counter."""
        key = (family, labels)
        self._counted[key] = self._counted.get(key, 0.0) + by

    def observe(self, family: Family, *labels: str, value: float, trace: str = "") -> None:
        """Record a histogram observation. `trace` is the id of its trace, if any."""
        key = (family, labels)
        observed = self._observed.get(key)
        if observed is None:
            observed = self._observed[key] = HistogramBuffer([0] * (len(family.buckets) + 1))
        observed.buckets[bisect_left(family.buckets, value)] += 1
        observed.total += value
        if trace:
            observed.trace, observed.traced_value = trace, value

    def set_gauge(self, family: Family, values: Mapping[Labels, float]) -> None:
        """Replace all series of a gauge with `values`."""
        if values != self._gauges.get(family, {}):
            self._gauges[family] = dict(values)
            self._has_new_gauges = True

    def take(self) -> w.Measured | None:
        """Return the buffered updates and reset the counts, or return None if nothing changed."""
        if not (self._counted or self._observed or self._has_new_gauges):
            return None
        report = w.Measured(gauges=self._has_new_gauges)
        for (family, labels), value in self._counted.items():
            report.series.add(metric=family.name, labels=labels, value=value)
        for (family, labels), observed in self._observed.items():
            report.series.add(
                metric=family.name,
                labels=labels,
                value=observed.total,
                buckets=observed.buckets,
                trace=observed.trace,
                traced_value=observed.traced_value,
            )
        for family, gauges in self._gauges.items() if self._has_new_gauges else ():
            for labels, value in gauges.items():
                report.series.add(metric=family.name, labels=labels, value=value, is_gauge=True)
        self._counted, self._observed, self._has_new_gauges = {}, {}, False
        return report
