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

from molecule.cluster import alerts
from molecule.cluster.alert import Fired
from molecule.cluster.commands import VERSION
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import RULES
from molecule.model.alerts import ALERTS, text
from molecule.model.conditions import metrics
from molecule.model.errors import MoleculeError
from molecule.model.notices import Notice
from molecule.node.clock import boottime_us
from molecule.scheduler import alerting
from molecule.scheduler.alerting import Alerting, Began
from molecule.scheduler.breaches import Reading
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p

_log = structlog.get_logger()

_EVERY_S: Final = 10.0
_SILENT_S: Final = 3 * _EVERY_S
"""A node that has sent no readings for this long is treated as absent."""
_READINGS_MAX: Final = 2_000
_NAMES: Final = frozenset(
    {alerting.MAINTENANCE, *(name for one in ALERTS.values() for name in metrics(one.condition))}
)
_GATEWAY_RESTARTS: Final = "molecule_gateway_restarts_total"

Tell = Callable[[Notice], Awaitable[None]]
"""A callback that returns once the notification is safely queued. If it raises, it is retried."""


async def log_notice(notice: Notice) -> None:
    """Write the notification to the log. This is the default when no route is configured."""
    _log.warning(
        "alert",
        alert=notice.name,
        state=notice.state,
        severity=notice.severity,
        told=notice.title,
        runbook=notice.runbook,
    )


class AlertLooks:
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
        tell: Tell = log_notice,
        now_us: Callable[[], int] = boottime_us,
        gateway_ends: Callable[[], Mapping[str, int]] = dict,
    ) -> None:
        self.tell = tell
        self._node = node
        self._registry = registry
        self._state = state
        self._now_ms = now_ms
        """Returns the cluster time."""
        self._epoch = epoch
        self._propose = propose
        self._now_us = now_us
        self._gateway_ends = gateway_ends
        """Returns gateway restarts by reason. Nodes cannot read these from the gateway's
        metrics.
        """
        self._alerting = Alerting()
        self._heard: dict[str, tuple[float, Sequence[Reading]]] = {}
        self._own: Sequence[Reading] = ()
        self._is_to_bring = False

    async def run(self) -> None:
        """Evaluate the alerts periodically, until cancelled."""
        while True:
            await asyncio.sleep(_EVERY_S)
            try:
                await self.look()
            except MoleculeError as error:
                _log.info("alerts_put_off", reason=error.message)
            # boundary: a bug here would crash each leader in turn
            except Exception:  # noqa: BLE001
                _log.exception("alerts_not_looked_at")

    def readings(self) -> Iterable[p.Heartbeat.Reading]:
        """Return the readings for the next heartbeat, or none if they have already been sent."""
        if not self._is_to_bring:
            return ()
        self._is_to_bring = False
        return [
            p.Heartbeat.Reading(metric=metric, labels=dict(labels), value=value)
            for metric, labels, value in self._own[:_READINGS_MAX]
        ]

    def heard(self, node: str, beat: p.Heartbeat) -> None:
        """Store the readings from another voter's heartbeat."""
        if node != self._node:
            told = [
                Reading(one.metric, tuple(sorted(one.labels.items())), one.value)
                for one in beat.readings
            ]
            self._heard[node] = (self._now_us() / 1_000_000, told)

    async def look(self) -> None:
        """Read the local metrics.

        On the leader, also evaluate alerts, commit changes and notify.
        """
        now_s, epoch, state = self._now_us() / 1_000_000, self._epoch(), self._state()
        # Use a thread: with hundreds of processes this takes as long as an election timeout.
        self._own = await asyncio.to_thread(self._read)
        if epoch is None or state.rules_version < RULES:
            self._is_to_bring = epoch is None
            self._heard.clear()
            self._alerting.note({self._node: self._own}, now_s=now_s)
            return
        seen = {
            node: told for node, (at_s, told) in self._heard.items() if now_s - at_s <= _SILENT_S
        }
        found = await asyncio.to_thread(
            self._alerting.judge,
            {**seen, self._node: self._own},
            dict(state.alerts.fired),
            now_s=now_s,
            wall_s=self._now_ms() / 1000,
        )
        began = list(_fitting(state, found.began))
        if began or found.over:
            await self._say(_recorded(epoch, began, found.over))
        await self._tell_people(epoch)

    def _read(self) -> Sequence[Reading]:
        families = self._registry.restricted_registry(_NAMES).collect()
        measured = [
            Reading(sample.name, tuple(sorted(sample.labels.items())), sample.value)
            for family in families
            for sample in family.samples
        ]
        ended = [
            Reading(_GATEWAY_RESTARTS, (("reason", reason),), times)
            for reason, times in self._gateway_ends().items()
        ]
        return measured + ended

    async def _tell_people(self, epoch: int) -> None:
        kept, time_ms = self._state().alerts, self._now_ms()
        told = []
        for fired in list(kept.fired.values()):
            if fired.is_to_tell and not kept.is_silent(fired, time_ms=time_ms):
                try:
                    await self.tell(notice_of(fired))
                except MoleculeError as error:
                    _log.warning("notice_not_taken", alert=fired.name, reason=error.message)
                    continue
                state = fired.state
                told.append(c.RecordAlerts.Told(id=fired.id, since_ms=fired.since_ms, state=state))
        if told:
            await self._say(c.RecordAlerts(epoch=epoch, told=told))

    async def _say(self, command: c.RecordAlerts) -> None:
        await self._propose([c.Command(version=VERSION, record_alerts=command)])


def _fitting(state: ClusterState, began: Sequence[Began]) -> Iterator[Began]:
    """Yield the new alerts that fit in the state. The rest would be rejected every time."""
    for severity in ("page", "ticket"):
        alike = [one for one in began if one.alert.severity == severity]
        yield from alike[: alerts.room(state, severity)]


def _recorded(epoch: int, began: Iterable[Began], over: Iterable[str]) -> c.RecordAlerts:
    said = [
        c.RecordAlerts.Began(
            id=one.id,
            name=one.alert.name,
            severity=one.alert.severity,
            labels=dict(one.labels),
            text=one.text,
        )
        for one in began
    ]
    return c.RecordAlerts(epoch=epoch, began=said, over=over)


def is_silent(state: ClusterState, notice: Notice, *, time_ms: int) -> bool:
    """Return whether the notification's alert is silenced, so that it need not be repeated."""
    fired = state.alerts.fired.get(notice.id.rpartition("-")[0])
    if notice.kind != "alert" or fired is None:
        return False
    return state.alerts.is_silent(fired, time_ms=time_ms)


def notice_of(fired: Fired) -> Notice:
    """Build the notification for an alert. Each firing gets its own notification id."""
    alert = ALERTS.get(fired.name)
    return Notice(
        id=f"{fired.id}-{fired.since_ms}",
        kind="alert",
        name=fired.name,
        severity="page" if fired.severity == "page" else "ticket",
        state="firing" if fired.is_firing else "resolved",
        title=fired.text,
        text=text(alert.first, fired.labels) if alert is not None else "",
        labels=fired.labels,
        environment=fired.labels.get("environment", ""),
        runbook=alert.runbook if alert is not None else "",
        at_ms=fired.since_ms if fired.is_firing else fired.resolved_at_ms,
    )
