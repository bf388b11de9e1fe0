"""Decide which alerts start and stop firing, from the metrics that nodes report to the leader.

This serves sites without Prometheus, using the same rules, durations and results. The module is
pure; the node collects the metrics and proposes the changes.

Invariant: firing alerts are stored in the replicated state, so a new leader does not notify again.
It resolves an alert only after it has observed enough data.
"""

import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.cluster.state.records.alert import FIRING, TEST, AlertInstance
from molecule.model.alerting import alert_catalog
from molecule.model.alerting.alert_catalog import ALERTS, Alert
from molecule.model.alerting.conditions import (
    Aggregation,
    Always,
    CounterIncrease,
    lookback_s,
)
from molecule.model.alerting.problems import ProblemName
from molecule.scheduler.alert_conditions import (
    Labels,
    MetricHistory,
    ReadingsByNode,
    SamplesByMetric,
    evaluate_condition,
    group_by_metric,
)

KEEP_S: Final = 60.0
"""How long an alert keeps firing after its condition clears. Also the time that a new leader allows
for all nodes to report.
"""
_TEST_ALERT_WAIT_S: Final = 600.0
"""How long a test alert waits to be delivered.

After delivery it keeps firing for `KEEP_S`, because routes group notifications for a while and drop
alerts that have resolved by then.
"""
MAINTENANCE: Final = "molecule_maintenance_mode"
_ID_LENGTH: Final = 10


class ActiveAlert(NamedTuple):
    """An alert whose condition holds, with the labels that it holds for."""

    id: str
    alert: Alert
    labels: Labels
    value: float = 0

    @property
    def text(self) -> str:
        """The alert's summary, with its labels filled in."""
        summary = alert_catalog.render_text(self.alert.summary, dict(self.labels))
        return summary + self.alert.describe_extent(f"{self.value:.0f}")


@dataclass(frozen=True, slots=True)
class AlertChanges:
    """The alerts that started firing or resolved in one evaluation."""

    started: list[ActiveAlert] = field(default_factory=list)
    resolved: list[str] = field(default_factory=list)
    """The IDs of the resolved alerts."""


class AlertEvaluator:
    """The alert evaluator of one voter. It always records metrics, but evaluates only as leader."""

    def __init__(self) -> None:
        self._history = MetricHistory()
        self._since_s: dict[str, float] = {}
        """Since when the condition of each alert has held, by alert ID."""
        self._clear_since_s: dict[str, float] = {}
        """Since when the condition of each firing alert has been clear, by alert ID."""
        self._led_since_s: float | None = None

    def record(self, readings: ReadingsByNode, *, now_s: float) -> None:
        """Record metrics without evaluating them, while another node is the leader."""
        self._history.record(readings, now_s=now_s)
        self._led_since_s = None
        self._since_s.clear()
        self._clear_since_s.clear()

    def evaluate(
        self,
        readings: ReadingsByNode,
        stored_alerts: Mapping[str, AlertInstance],
        *,
        now_s: float,
        wall_s: float,
    ) -> AlertChanges:
        """Compare the metrics with the stored alerts and return the changes.

        `wall_s` is a Unix time.
        """
        self._history.record(readings, now_s=now_s)
        if self._led_since_s is None:
            self._led_since_s = now_s
        led_s = now_s - self._led_since_s
        active = {
            candidate.id: candidate
            for candidate in self._active_alerts(group_by_metric(readings), now_s, wall_s)
        }
        self._since_s = {id_: self._since_s.get(id_, now_s) for id_ in active}
        firing = {id_: candidate for id_, candidate in stored_alerts.items() if candidate.is_firing}
        self._clear_since_s = {
            id_: self._clear_since_s.get(id_, now_s) for id_ in firing if id_ not in active
        }
        return AlertChanges(
            started=[
                candidate
                for id_, candidate in active.items()
                if id_ not in firing
                and (led_s >= KEEP_S or _needs_only_local_metrics(candidate.alert))
                and now_s - self._since_s[id_] >= candidate.alert.for_s
            ],
            resolved=[
                id_
                for id_, since_s in self._clear_since_s.items()
                if _is_resolved(firing[id_], clear_for_s=now_s - since_s, led_for_s=led_s)
            ],
        )

    def _active_alerts(
        self, metrics: SamplesByMetric, now_s: float, wall_s: float
    ) -> Iterator[ActiveAlert]:
        in_maintenance = any(value > 0 for _, _, value in metrics.get(MAINTENANCE, ()))
        for alert in ALERTS.values():
            # Skip the always-firing heartbeat alert, which the notification sender handles.
            if isinstance(alert.condition, Always) or (
                alert.muted_in_maintenance and in_maintenance
            ):
                continue
            matching = evaluate_condition(
                alert.condition, metrics, self._history, now_s=now_s, wall_s=wall_s
            )
            for labels, value in matching.items():
                yield ActiveAlert(alert_id(alert.name, labels), alert, labels, value)


def alert_id(name: str, labels: Labels) -> str:
    """Return the ID of an alert instance, which is the same on every leader."""
    text = "\n".join([name, *(f"{label}={value}" for label, value in labels)])
    return hashlib.sha256(text.encode()).hexdigest()[:_ID_LENGTH]


def _needs_only_local_metrics(alert: Alert) -> bool:
    """Return whether a new leader can evaluate `alert` before other nodes have reported.

    Such conditions are evaluated at once. If they waited too, leader changes less than a minute
    apart would never raise an alert.
    """
    condition = alert.condition
    is_maximum = isinstance(condition, CounterIncrease) and condition.fold is Aggregation.MOST
    return is_maximum or alert.name in ProblemName


def _is_resolved(fired: AlertInstance, *, clear_for_s: float, led_for_s: float) -> bool:
    if fired.name == TEST:
        # An acknowledged or silenced test alert is never delivered, so it must resolve by itself.
        enough_s = KEEP_S if fired.notified_state == FIRING else _TEST_ALERT_WAIT_S
        return fired.acknowledged is not None or clear_for_s >= enough_s
    alert = ALERTS.get(fired.name)
    observation_s = max(KEEP_S, lookback_s(alert.condition)) if alert is not None else KEEP_S
    return clear_for_s >= KEEP_S and led_for_s >= observation_s
