"""Replicated records of firing alerts, recently resolved alerts and silences."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

FIRING = "firing"
RESOLVED = "resolved"
PAGE = "page"
TEST = "Test"
"""Name of the alert that an operator fires to test notification delivery."""
ALL = "*"
"""Wildcard with which a silence matches every alert name."""


class Acknowledgement(NamedTuple):
    """The acknowledgement by which an operator took responsibility for an alert."""

    at_ms: int
    actor: str
    reason: str


@dataclass(frozen=True, slots=True)
class AlertInstance:
    """One alert with a specific set of labels, from when it fires until it is pruned."""

    id: str
    name: str
    severity: str
    labels: Mapping[str, str]
    text: str
    since_ms: int
    resolved_at_ms: int = 0
    notified_state: str = ""
    """The last alert state for which a notification was sent; empty if none was sent."""
    acknowledged: Acknowledgement | None = None

    @property
    def state(self) -> str:
        """The alert state: `firing` or `resolved`."""
        return RESOLVED if self.resolved_at_ms else FIRING

    @property
    def is_firing(self) -> bool:
        """True until the alert is resolved."""
        return not self.resolved_at_ms

    @property
    def needs_notification(self) -> bool:
        """True if the current state still has to be notified.

        An alert that resolved before its first notification is never notified.
        """
        return self.notified_state != self.state and (
            self.is_firing or self.notified_state == FIRING
        )


@dataclass(frozen=True, slots=True)
class Silence:
    """A rule that suppresses notifications for matching alerts for a limited time."""

    id: str
    name: str
    """Name of the alerts to silence, or `*` for all."""
    labels: Mapping[str, str]
    """Labels that an alert must have to match; empty matches any labels."""
    at_ms: int
    until_ms: int
    actor: str
    reason: str

    def covers(self, alert: AlertInstance, *, time_ms: int) -> bool:
        """Return whether this silence applies to the alert at `time_ms`."""
        return (
            time_ms < self.until_ms
            and self.name in (ALL, alert.name)
            and all(alert.labels.get(name) == value for name, value in self.labels.items())
        )


@dataclass(slots=True)
class Alerts:
    """The alerts and silences in the replicated state. Only the state machine changes them."""

    fired: dict[str, AlertInstance] = field(default_factory=dict)
    silences: dict[str, Silence] = field(default_factory=dict)

    def is_suppressed(self, alert: AlertInstance, *, time_ms: int) -> bool:
        """Return whether the alert is firing and is either acknowledged or silenced."""
        return alert.is_firing and (
            alert.acknowledged is not None
            or any(silence.covers(alert, time_ms=time_ms) for silence in self.silences.values())
        )
