"""Generates the table of metrics from the registries of a node and its gateway."""

import re
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from prometheus_client import CollectorRegistry

from molecule.api.middleware.metrics import GatewayMetrics
from molecule.config import Limits
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from tools.markdown_format import code_list, table

_LEADER_SUFFIX: Final = re.compile(r"[;.] \w+ (?:only )?by the leader(?: only)?\.$")
"""Ends the help text of a metric that only the leader exports: "; reported by the leader."."""


class Metric(NamedTuple):
    """A metric under its Prometheus name. `source` is `node`, `leader` or `gateway`."""

    name: str
    kind: str
    labels: tuple[str, ...]
    source: str
    description: str


def all_metrics() -> list[Metric]:
    """Return every metric, sorted by name."""
    node = NodeMetrics(software="", limits=Limits()).registry
    gateway = GatewayMetrics(()).registry
    return sorted([*_registered(node, "node"), *_registered(gateway, "gateway")])


def metrics() -> str:
    """Return the table of all metrics."""
    rows = (
        (f"`{name}`", kind, code_list(labels), source, description)
        for name, kind, labels, source, description in all_metrics()
    )
    return table(("Name", "Type", "Labels", "Source", "Description"), rows)


def _collectors(registry: CollectorRegistry) -> list[Any]:
    # The public API does not expose the labels of a metric that has no samples yet.
    return list(registry._collector_to_names)  # noqa: SLF001


def _registered(registry: CollectorRegistry, source: str) -> Iterator[Metric]:
    for collector in _collectors(registry):
        for family in collector.collect():
            kind, name = family.type, family.name
            labels = getattr(collector, "_labelnames", None)
            if labels is None:
                labels = collector.labels
            if kind == "info":
                kind, name, labels = "gauge", f"{name}_info", family.samples[0].labels
            elif kind == "counter":
                name = f"{name}_total"
            description, is_leader_only = _LEADER_SUFFIX.subn(".", family.documentation)
            yield Metric(
                name, kind, tuple(labels), "leader" if is_leader_only else source, description
            )
