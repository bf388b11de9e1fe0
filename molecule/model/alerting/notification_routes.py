"""Define notification routes: which notifications are delivered, and through which channel."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Final, NamedTuple
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

CHANNELS: Final = ("mail", "webhook", "slack", "pagerduty")
SEVERITIES: Final = ("page", "ticket", "info")


class QuietHours(NamedTuple):
    """Daily hours in which only notifications of severity `page` are delivered.

    The range may span midnight.
    """

    begin: str
    end: str
    zone: str = "UTC"

    def covers(self, at_ms: int) -> bool:
        """Return True if `at_ms` is within the quiet hours; False if the time zone is unknown."""
        try:
            zone = ZoneInfo(self.zone)
        except ZoneInfoNotFoundError, ValueError, OSError:
            return False  # An unwanted notification is better than a missed one.
        now = f"{datetime.fromtimestamp(at_ms / 1000, UTC).astimezone(zone):%H:%M}"
        if self.begin <= self.end:
            return self.begin <= now < self.end
        return now >= self.begin or now < self.end


@dataclass(frozen=True, slots=True, kw_only=True)
class Route:
    """A notification route of an environment.

    Times are in milliseconds, and 0 means never or unlimited.
    """

    environment: str
    name: str
    by: str
    """The delivery channel, one of `CHANNELS`."""
    connection: str
    credential: str = ""
    """A reference to a secret needed in addition to the connection's, such as a key or a
    URL path.
    """
    path: str = ""
    sender: str = ""
    to: tuple[str, ...] = ()
    alerts: tuple[str, ...] = ()
    """The alert severities that this route subscribes to. A notification that names this route is
    delivered whatever its severity.
    """
    processes: tuple[str, ...] = ()
    """The processes whose alerts and failures this route receives; empty means all."""
    cluster: bool = True
    """Whether the route also receives alerts that belong to no environment."""
    group_ms: int = 0
    repeat_ms: int = 0
    rate_limit: int = 0
    rate_per_ms: int = 0
    quiet: QuietHours | None = None
    resolved: bool = True
    escalate_after_ms: int = 0
    escalate_to: str = ""
    """The name of another route in the same environment."""
    heartbeat_ms: int = 0
    failures: bool = False
    """Whether the route is notified when an execution fails."""
    error_messages: bool = False
    """Whether notifications may quote error messages, which can contain a record's values."""

    @property
    def key(self) -> str:
        """The cluster-wide name of the route: `ENVIRONMENT/NAME`."""
        return f"{self.environment}/{self.name}"

    @property
    def cluster_alerts(self) -> tuple[str, ...]:
        """The severities at which the route receives alerts that belong to no environment."""
        return self.alerts if self.cluster and not self.processes else ()


def routes_from_settings(environment: str, routes: Mapping[str, Any]) -> Iterator[Route]:
    """Yield the routes defined under `routes` in an environment's settings."""
    for name, settings in routes.items():
        route = dict(settings["route"])
        quiet = route.pop("quiet")
        for field in ("to", "alerts", "processes"):
            route[field] = tuple(route[field])
        yield Route(
            environment=environment,
            name=name,
            quiet=QuietHours(*quiet) if quiet else None,
            **route,
        )


def failure_routes(environment: str, routes: Mapping[str, Any]) -> dict[str, str]:
    """Return the routes that receive failures, in the form of `PutEnvironment.failure_routes`."""
    return {
        route.name: " ".join(route.processes)
        for route in routes_from_settings(environment, routes)
        if route.failures
    }
