"""Replicated records of notifications that have not been fully delivered.

`notification_outbox.py` changes them. The scheduler on the leader decides when and where to deliver
them.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from molecule.model.alerting.notifications import Notification


class RouteDelivery(NamedTuple):
    """The state (`firing` or `resolved`) last delivered through one route, and when."""

    state: str
    at_ms: int
    """Cluster time of the delivery."""


@dataclass(frozen=True, slots=True)
class PendingNotification:
    """A notification, stored from its creation until it is no longer needed."""

    notice: Notification
    since_ms: int
    """Cluster time of creation. For a one-off event, the time since which delivery is pending."""
    route: str = ""
    """The notification route to deliver through, in the notification's environment. Empty means
    every route that accepts alerts.
    """
    deliveries: Mapping[str, RouteDelivery] = field(default_factory=dict)
    """The last delivery per route, keyed by `ENVIRONMENT/NAME`."""

    @property
    def is_ongoing(self) -> bool:
        """True for an ongoing condition (alert or approval); other kinds are delivered once."""
        return self.notice.kind in ("alert", "approval")
