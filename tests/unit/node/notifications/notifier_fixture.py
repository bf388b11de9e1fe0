"""A leader's notifier with a clock, routes and receivers that the test controls."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

import orjson
from prometheus_client import CollectorRegistry

from molecule.cluster.state.command_outcome import Outcome
from molecule.hybrid.residency import Residency
from molecule.model.alerting.notifications import Notification
from molecule.model.errors import NoLeader, OutcomeUnknown
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.notifications.failure_messages import FailureMessages
from molecule.node.notifications.notifier import FirstDeadLetter, Notifier
from molecule.node.notifications.routes import NotificationRoutes
from molecule.node.replication.proposer import GroupResult
from molecule.telemetry.metrics.notification_metrics import NotificationMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.cluster.builders import NOW_MS, Replica

ROUTE: dict[str, Any] = {
    "by": "webhook",
    "connection": "web",
    "to": [],
    "alerts": ["page"],
    "processes": [],
    "quiet": None,
}


def make_notification(id_: str = "a", **fields: Any) -> Notification:
    defaults = {"kind": "alert", "severity": "page", "state": "firing", "environment": ""}
    content = {"name": "NoLeader", "title": "No leader", "text": "", "runbook": "", "labels": {}}
    return Notification(id=id_, at_ms=NOW_MS, **{**defaults, **content, **fields})


class Site:
    """A notifier on top of a replica, with one route and a fake delivery channel."""

    def __init__(self, **route: Any) -> None:
        self.replica = Replica()
        self.cluster = "east"
        self.now_s = 1_000.0
        self.wall_ms = NOW_MS
        self.arrives = True
        self.refuses: Callable[[w.Delivery], str] = lambda _: ""
        """Returns the error code with which a delivery fails, or an empty string for success."""
        self.has_majority = True
        self.last_errors: dict[str, tuple[str, str]] = {}
        self.approvals: Any = None
        self.first_dead_letter: FirstDeadLetter | None = None
        self.sent: list[w.TestConnection] = []
        self.route = {**ROUTE, **route}
        self.notifier = self.leader()

    def leader(self) -> Notifier:
        return Notifier(
            cluster=self.cluster,
            epoch=lambda: self.replica.state.epoch,
            state=lambda: self.replica.state,
            routes=NotificationRoutes(state=lambda: self.replica.state, settings=self._settings),
            propose=self._propose,
            send=self._send,
            confirm=self._confirm,
            now_ms=lambda: self.wall_ms,
            metrics=NotificationMetrics(CollectorRegistry()),
            failures=FailureMessages("https://molecule.example.com", Residency(SiteSettings())),
            now_s=lambda: self.now_s,
            last_error=self._last_error,
            approvals=self.approvals,
            first_dead_letter=self.first_dead_letter,
        )

    async def _last_error(self, connection: str) -> tuple[str, str] | None:
        return self.last_errors.get(connection)

    async def _settings(self, environment: str) -> bytes:
        return orjson.dumps({"environment": environment, "routes": {"ops": {"route": self.route}}})

    async def _propose(self, commands: Sequence[c.Command]) -> GroupResult:
        if not self.has_majority:
            raise OutcomeUnknown("nothing commits")
        outcomes: tuple[Outcome, ...] = self.replica.commit(*commands).outcomes
        return GroupResult(self.replica.state.index, outcomes)

    async def _send(self, order: w.TestConnection) -> p.TestReply:
        self.sent.append(order)
        code = self.refuses(order.delivery) if self.arrives else "refused"
        result = w.ConnectionTested(delivered=not code, code=code)
        return p.TestReply(nodes=[p.TestReply.OfNode(node="n1", told=result)])

    async def _confirm(self) -> None:
        if not self.has_majority:
            raise NoLeader("no majority")

    async def round(self) -> list[list[str]]:
        """Run one pass of the notifier and return the notification IDs of each message sent."""
        before = len(self.sent)
        await asyncio.gather(*await self.notifier.tick())
        return [[one.id for one in order.delivery.notices] for order in self.sent[before:]]

    @property
    def kept(self) -> list[str]:
        return list(self.replica.state.controls.notices)
