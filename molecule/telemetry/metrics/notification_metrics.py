"""Define notification metrics, so that failed deliveries are noticed."""

from prometheus_client import CollectorRegistry, Counter, Gauge


class NotificationMetrics:
    """The notification metrics of a node process. Only the leader sends notifications."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._sent = Counter(
            "molecule_notifications_total",
            "Notifications by route (ENVIRONMENT/NAME) and outcome: `sent`, `failed` or "
            "`unheard` (no route matched); reported by the leader.",
            ("route", "outcome"),
            registry=registry,
        )
        self._waiting = Gauge(
            "molecule_notifications_stored",
            "Notifications that are still active or not yet delivered to every route; "
            "reported by the leader.",
            registry=registry,
        )

    def delivery_finished(self, route: str, outcome: str) -> None:
        """Count a delivery with its outcome."""
        self._sent.labels(route, outcome).inc()

    def register_route(self, route: str) -> None:
        """Initialize a route's counters to zero, so that the first failure shows as an increase."""
        for outcome in ("sent", "failed"):
            self._sent.labels(route, outcome)

    def set_stored_count(self, count: int) -> None:
        """Set the number of stored notifications."""
        self._waiting.set(count)
