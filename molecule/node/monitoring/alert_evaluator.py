"""Evaluate the built-in alerts on the leader, for sites without Prometheus.

Each voter periodically attaches its metric readings to a heartbeat. The leader evaluates them with
the scheduler's alert rules, commits the changes and sends notifications.

Invariant: only alerts in the replicated state are notified, and the state also records which ones
were. A new leader therefore carries on, and at worst repeats a notification.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

import structlog
from prometheus_client import CollectorRegistry

from molecule.cluster.commands import VERSION
from molecule.cluster.handlers.administration import alert_commands
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.alert import AlertInstance
from molecule.model.alerting.alert_catalog import ALERTS, render_text
from molecule.model.alerting.conditions import required_metrics
from molecule.model.alerting.notifications import Notification
from molecule.model.errors import MoleculeError
from molecule.node.clocks import aligned_timers
from molecule.node.clocks.cluster_clock import boottime_us
from molecule.scheduler import alert_evaluator
from molecule.scheduler.alert_conditions import Reading, is_about_process, is_needed
from molecule.scheduler.alert_evaluator import ActiveAlert
from molecule.scheduler.alert_evaluator import AlertEvaluator as Alerting
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p

_log = structlog.get_logger()

_EVERY_S: Final = 10.0
_READINGS_STALE_S: Final = 3 * _EVERY_S
"""A node that has sent no readings for this long is treated as absent."""
_READINGS_MAX: Final = 2_000
_RESERVED_ALERTS: Final = 50
"""The capacity that alerts about processes leave for alerts about nodes and connections."""
_METRIC_NAMES: Final = frozenset(
    {
        alert_evaluator.MAINTENANCE,
        *(name for one in ALERTS.values() for name in required_metrics(one.condition)),
    }
)
_GATEWAY_RESTARTS: Final = "molecule_gateway_restarts_total"

Notify = Callable[[Notification], Awaitable[None]]
"""A callback that returns once the notification is safely queued. If it raises, it is retried."""


async def log_notice(notice: Notification) -> None:
    """Write the notification to the log. This is the default when no route is configured."""
    _log.warning(
        "alert",
        alert=notice.name,
        state=notice.state,
        severity=notice.severity,
        told=notice.title,
        runbook=notice.runbook,
    )


class AlertEvaluator:
    """Reads this voter's metrics and, on the leader, evaluates the alert rules."""

    def __init__(
        self,
        *,
        node: str,
        registry: CollectorRegistry,
        state: Callable[[], ClusterState],
        now_ms: Callable[[], int],
        epoch: Callable[[], int | None],
        propose: Callable[[Sequence[c.Command]], Awaitable[Any]],
        notify: Notify = log_notice,
        now_us: Callable[[], int] = boottime_us,
        gateway_restarts: Callable[[], Mapping[str, int]] = dict,
        public_url: str = "",
    ) -> None:
        self._public_url = public_url
        self.notify = notify
        self._node = node
        self._registry = registry
        self._state = state
        self._now_ms = now_ms
        """Returns the cluster time."""
        self._epoch = epoch
        self._propose = propose
        self._now_us = now_us
        self._gateway_restarts = gateway_restarts
        """Returns gateway restarts by reason. Nodes cannot read these from the gateway's
        metrics.
        """
        self._alerting = Alerting()
        self._peer_readings: dict[str, tuple[float, Sequence[Reading]]] = {}
        self._local_readings: Sequence[Reading] = ()
        self._has_unsent_readings = False

    async def run(self) -> None:
        """Evaluate the alerts periodically, until cancelled."""
        while True:
            await aligned_timers.sleep(_EVERY_S)
            try:
                await self.evaluate()
            except MoleculeError as error:
                _log.info("alerts_put_off", reason=error.message)
            # boundary: a bug here would crash each leader in turn
            except Exception:  # noqa: BLE001
                _log.exception("alerts_not_looked_at")

    def readings(self) -> Iterable[p.Heartbeat.Reading]:
        """Return the latest metric values for the next heartbeat, unless already sent."""
        if not self._has_unsent_readings:
            return ()
        self._has_unsent_readings = False
        if len(self._local_readings) > _READINGS_MAX:
            _log.warning("alert_readings_omitted", count=len(self._local_readings) - _READINGS_MAX)
        return [
            p.Heartbeat.Reading(metric=metric, labels=dict(labels), value=value)
            for metric, labels, value in self._local_readings[:_READINGS_MAX]
        ]

    def receive_readings(self, node: str, heartbeat: p.Heartbeat) -> None:
        """Store the metric values from another voter's heartbeat."""
        if node != self._node:
            readings = [
                Reading(reading.metric, tuple(sorted(reading.labels.items())), reading.value)
                for reading in heartbeat.readings
            ]
            self._peer_readings[node] = (self._now_us() / 1_000_000, readings)

    async def evaluate(self) -> None:
        """Read the local metrics.

        On the leader, also evaluate alerts, commit changes and notify.
        """
        now_s, epoch, state = self._now_us() / 1_000_000, self._epoch(), self._state()
        # Use a thread: with hundreds of processes this takes as long as an election timeout.
        self._local_readings = await asyncio.to_thread(self._read_metrics)
        if epoch is None:
            self._has_unsent_readings = True
            self._peer_readings.clear()
            self._alerting.record({self._node: self._local_readings}, now_s=now_s)
            return
        fresh_readings = {
            node: readings
            for node, (at_s, readings) in self._peer_readings.items()
            if now_s - at_s <= _READINGS_STALE_S
        }
        changes = await asyncio.to_thread(
            self._alerting.evaluate,
            {**fresh_readings, self._node: self._local_readings},
            dict(state.alerts.fired),
            now_s=now_s,
            wall_s=self._now_ms() / 1000,
        )
        began = list(_within_capacity(state, changes.started))
        if len(began) < len(changes.started):
            _log.warning("alerts_over_capacity", count=len(changes.started) - len(began))
        if began or changes.resolved:
            await self._commit(_record_command(epoch, began, changes.resolved))
        await self._send_notifications(epoch)

    def _read_metrics(self) -> Sequence[Reading]:
        families = self._registry.restricted_registry(_METRIC_NAMES).collect()
        measured = [
            Reading(sample.name, tuple(sorted(sample.labels.items())), sample.value)
            for family in families
            for sample in family.samples
        ]
        ended = [
            Reading(_GATEWAY_RESTARTS, (("reason", reason),), times)
            for reason, times in self._gateway_restarts().items()
        ]
        # A heartbeat may not hold them all, and only this node knows the readings about itself.
        needed = filter(is_needed, measured + ended)
        return sorted(needed, key=lambda reading: is_about_process(reading.labels))

    async def _send_notifications(self, epoch: int) -> None:
        alert_state, time_ms = self._state().alerts, self._now_ms()
        notified = []
        for fired in list(alert_state.fired.values()):
            if fired.needs_notification and not alert_state.is_suppressed(fired, time_ms=time_ms):
                try:
                    await self.notify(notice_for_alert(fired, self._public_url))
                except MoleculeError as error:
                    _log.warning("notice_not_taken", alert=fired.name, reason=error.message)
                    continue
                state = fired.state
                notified.append(
                    c.RecordAlerts.Told(id=fired.id, since_ms=fired.since_ms, state=state)
                )
        if notified:
            await self._commit(c.RecordAlerts(epoch=epoch, told=notified))

    async def _commit(self, command: c.RecordAlerts) -> None:
        await self._propose([c.Command(version=VERSION, record_alerts=command)])


def _within_capacity(state: ClusterState, began: Sequence[ActiveAlert]) -> Iterator[ActiveAlert]:
    """Yield the new alerts that fit in the state. The rest would be rejected every time."""
    for severity in ("page", "ticket"):
        capacity = alert_commands.remaining_capacity(state, severity)
        for firing in began:
            reserved = _RESERVED_ALERTS if is_about_process(firing.labels) else 0
            if firing.alert.severity == severity and capacity > reserved:
                capacity -= 1
                yield firing


def _record_command(
    epoch: int, began: Iterable[ActiveAlert], over: Iterable[str]
) -> c.RecordAlerts:
    messages = [
        c.RecordAlerts.Began(
            id=firing.id,
            name=firing.alert.name,
            severity=firing.alert.severity,
            labels=dict(firing.labels),
            text=firing.text,
        )
        for firing in began
    ]
    return c.RecordAlerts(epoch=epoch, began=messages, over=over)


def is_silenced(state: ClusterState, notice: Notification, *, time_ms: int) -> bool:
    """Return whether the notification's alert is silenced, so that it need not be repeated."""
    fired = state.alerts.fired.get(notice.id.rpartition("-")[0])
    if notice.kind != "alert" or fired is None:
        return False
    return state.alerts.is_suppressed(fired, time_ms=time_ms)


def notice_for_alert(fired: AlertInstance, public_url: str = "") -> Notification:
    """Build the notification for an alert. Each firing gets its own notification id."""
    alert = ALERTS.get(fired.name)
    return Notification(
        id=f"{fired.id}-{fired.since_ms}",
        kind="alert",
        name=fired.name,
        severity="page" if fired.severity == "page" else "ticket",
        state="firing" if fired.is_firing else "resolved",
        title=fired.text,
        text=render_text(alert.first_action, fired.labels) if alert is not None else "",
        labels=fired.labels,
        environment=fired.labels.get("environment", ""),
        runbook=alert.runbook_url(public_url) if alert is not None else "",
        at_ms=fired.since_ms if fired.is_firing else fired.resolved_at_ms,
    )
