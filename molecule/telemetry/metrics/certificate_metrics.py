"""Define certificate expiry metrics. Certificates that expire together cause an outage."""

from datetime import datetime

from prometheus_client import CollectorRegistry, Gauge


class CertificateMetrics:
    """The expiry times of the certificates that a node uses."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._expiry = Gauge(
            "molecule_certificate_expiry_timestamp_seconds",
            "Expiry time of this node's certificates, by kind: `node`, `gateway` or "
            "`authority` (the CA that expires first).",
            ("kind",),
            registry=registry,
        )

    def set_expiry(self, kind: str, at: datetime) -> None:
        """Set the expiry time of the certificate of this kind that is in use."""
        self._expiry.labels(kind).set(at.timestamp())
