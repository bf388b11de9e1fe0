"""Define metrics for operator overrides, so that a forgotten override is noticed."""

from collections.abc import Mapping
from typing import Final

from prometheus_client import CollectorRegistry, Gauge

_MODES: Final = {"off": 0, "accept": 1, "refuse": 2}


class OverrideMetrics:
    """The override metrics of a node process. Only the leader reports non-zero values."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._maintenance = Gauge(
            "molecule_maintenance_mode",
            "Maintenance mode: 0 off, 1 work is accepted but waits, 2 work is rejected; "
            "reported by the leader.",
            registry=registry,
        )
        self._paused = Gauge(
            "molecule_paused",
            "Resources paused by operators, by kind: process, trigger, queue or "
            "connection; reported by the leader.",
            ("kind",),
            registry=registry,
        )
        self._open = Gauge(
            "molecule_bulk_items_open",
            "Unprocessed items of running bulk actions; reported by the leader.",
            registry=registry,
        )

    def update(self, mode: str, paused: Mapping[str, int], items_open: int) -> None:
        """Set the maintenance mode and the counts of paused resources and open bulk items."""
        self._maintenance.set(_MODES[mode])
        self._open.set(items_open)
        for kind, count in paused.items():
            self._paused.labels(kind).set(count)
