"""Export a renamed metric under its former name too, so that existing dashboards keep working."""

from collections.abc import Iterator

from prometheus_client import Metric
from prometheus_client.registry import Collector


class MetricAlias(Collector):
    """Repeats the samples of `metric`, which has these `labels`, under `former_name`."""

    def __init__(self, metric: Collector, former_name: str, labels: tuple[str, ...] = ()) -> None:
        self.metric = metric
        self.labels = labels
        self._former_name = former_name

    def collect(self) -> Iterator[Metric]:
        """Yield the metric's current samples under the former name."""
        for family in self.metric.collect():
            alias = Metric(self._former_name, f"Former name of {family.name}.", family.type)
            alias.samples = [
                sample._replace(name=self._former_name + sample.name.removeprefix(family.name))
                for sample in family.samples
            ]
            yield alias
