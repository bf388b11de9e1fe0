"""Define the metrics of network probes, which the leader reports for all nodes."""

from typing import Final

from prometheus_client import CollectorRegistry

from molecule.telemetry.metrics.label_cardinality import SnapshotGauge

_DESTINATION: Final = ("environment", "connection", "destination", "node")


class NetworkMetrics:
    """The latest probe results."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self.reachable = SnapshotGauge(
            "molecule_network_reachable",
            "1 if the latest probe from a node that needs the destination succeeded, 0 if it "
            "failed; reported by the leader.",
            _DESTINATION,
            registry=registry,
        )
        self.durations = SnapshotGauge(
            "molecule_network_probe_seconds",
            "Durations in the latest probe by stage: `dns`, `tcp`, `tls` or `latency` (the "
            "round-trip time); reported by the leader.",
            (*_DESTINATION, "stage"),
            registry=registry,
        )
        self.expiries = SnapshotGauge(
            "molecule_network_certificate_expiry_timestamp_seconds",
            "Expiry of a connection's certificates by kind: `server`, `client` or `ca`; reported "
            "by the leader.",
            ("environment", "connection", "destination", "kind"),
            registry=registry,
        )
