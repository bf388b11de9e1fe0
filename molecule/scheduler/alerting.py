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

from molecule.cluster.alert import FIRING, TEST, Fired
from molecule.model import alerts
from molecule.model.alerts import ALERTS, Alert
from molecule.model.conditions import Always, Condition, Fold, Grown, looks_back_s
from molecule.scheduler.breaches import Labels, Past, Seen, Told, breached, by_metric

KEEP_S: Final = 60.0
"""How long an alert keeps firing after its condition clears. Also the time that a new leader allows
for all nodes to report.
"""
_TEST_S: Final = 600.0
"""How long a test alert waits to be delivered.

After delivery it keeps firing for `KEEP_S`, because routes group notifications for a while and drop
alerts that have resolved by then.
"""
MAINTENANCE: Final = "molecule_maintenance_mode"
_ID_LENGTH: Final = 10


class Began(NamedTuple):
    """An alert whose condition holds, with the labels that it holds for."""

    id: str
    alert: Alert
    labels: Labels

    @property
    def text(self) -> str:
        """The alert's summary, with its labels filled in."""
        return alerts.text(self.alert.summary, dict(self.labels))


@dataclass(frozen=True, slots=True)
class Found:
    """The alerts that started firing or resolved in one evaluation."""

    began: list[Began] = field(default_factory=list)
    over: list[str] = field(default_factory=list)
    """The IDs of the resolved alerts."""


class Alerting:
    """The alert evaluator of one voter. It always records metrics, but evaluates only as leader."""

    def __init__(self) -> None:
        self._past = Past()
        self._since_s: dict[str, float] = {}
        """Since when the condition of each alert has held, by alert ID."""
        self._gone_s: dict[str, float] = {}
        """Since when the condition of each firing alert has been clear, by alert ID."""
        self._led_since_s: float | None = None

    def note(self, seen: Seen, *, now_s: float) -> None:
        """Record metrics without evaluating them, while another node is the leader."""
        self._past.note(seen, now_s=now_s)
        self._led_since_s = None
        self._since_s.clear()
        self._gone_s.clear()

    def judge(
        self, seen: Seen, known: Mapping[str, Fired], *, now_s: float, wall_s: float
    ) -> Found:
        """Compare the metrics with the stored alerts and return the changes.

        `wall_s` is a Unix time.
        """
        self._past.note(seen, now_s=now_s)
        if self._led_since_s is None:
            self._led_since_s = now_s
        led_s = now_s - self._led_since_s
        holding = {one.id: one for one in self._holding(by_metric(seen), now_s, wall_s)}
        self._since_s = {id_: self._since_s.get(id_, now_s) for id_ in holding}
        firing = {id_: one for id_, one in known.items() if one.is_firing}
        self._gone_s = {id_: self._gone_s.get(id_, now_s) for id_ in firing if id_ not in holding}
        return Found(
            began=[
                one
                for id_, one in holding.items()
                if id_ not in firing
                and (led_s >= KEEP_S or _is_seen_alone(one.alert.condition))
                and now_s - self._since_s[id_] >= one.alert.for_s
            ],
            over=[
                id_
                for id_, since_s in self._gone_s.items()
                if _is_over(firing[id_], gone_for_s=now_s - since_s, led_for_s=led_s)
            ],
        )

    def _holding(self, told: Told, now_s: float, wall_s: float) -> Iterator[Began]:
        rests = any(value > 0 for _, _, value in told.get(MAINTENANCE, ()))
        for alert in ALERTS.values():
            # Skip the always-firing heartbeat alert, which the notification sender handles.
            if isinstance(alert.condition, Always) or (alert.rests and rests):
                continue
            held = breached(alert.condition, told, self._past, now_s=now_s, wall_s=wall_s)
            for labels in held:
                yield Began(identity(alert.name, labels), alert, labels)


def identity(name: str, labels: Labels) -> str:
    """Return the ID of an alert instance, which is the same on every leader."""
    told = "\n".join([name, *(f"{label}={value}" for label, value in labels)])
    return hashlib.sha256(told.encode()).hexdigest()[:_ID_LENGTH]


def _is_seen_alone(condition: Condition) -> bool:
    """Return whether a new leader can evaluate `condition` before other nodes have reported.

    Otherwise, leader changes less than a minute apart would never raise an alert.
    """
    return isinstance(condition, Grown) and condition.fold is Fold.MOST


def _is_over(fired: Fired, *, gone_for_s: float, led_for_s: float) -> bool:
    if fired.name == TEST:
        # An acknowledged or silenced test alert is never delivered, so it must resolve by itself.
        enough_s = KEEP_S if fired.told == FIRING else _TEST_S
        return fired.acknowledged is not None or gone_for_s >= enough_s
    alert = ALERTS.get(fired.name)
    patience_s = max(KEEP_S, looks_back_s(alert.condition)) if alert is not None else KEEP_S
    return gone_for_s >= KEEP_S and led_for_s >= patience_s
