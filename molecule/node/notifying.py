"""Deliver the notifications in the replicated state through each environment's routes.

The leader runs this module. The scheduler decides which route gets which notification, and a worker
on any available node sends the message.

Invariant: a notification only counts as delivered once the receiver has accepted it and the log has
recorded that. At worst, a new leader sends the same message again with the same key.
"""

import asyncio
import time
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import replace
from typing import Any, Final

import structlog

from molecule.cluster import notice_messages
from molecule.cluster.commands import VERSION
from molecule.cluster.outcome import Rejected
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import RULES
from molecule.model.errors import MoleculeError, NoLeader
from molecule.model.notices import Notice
from molecule.model.routes import Route
from molecule.node import alert_looks
from molecule.node.connection_tests import TestEverywhere
from molecule.node.notice_tries import Tries
from molecule.node.routes import Routes
from molecule.scheduler import notifying
from molecule.scheduler.notifying import Message, Planned
from molecule.telemetry.notice_metrics import NoticeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_EVERY_S: Final = 1.0
_SENT_KEPT: Final = 10_000

Propose = Callable[[Sequence[c.Command]], Awaitable[Any]]


class Notifying:
    """Delivers notifications and route heartbeats while this node leads."""

    def __init__(
        self,
        *,
        cluster: str,
        epoch: Callable[[], int | None],
        state: Callable[[], ClusterState],
        routes: Routes,
        propose: Propose,
        send: TestEverywhere,
        confirm: Callable[[], Awaitable[None]],
        now_ms: Callable[[], int],
        metrics: NoticeMetrics,
        now_s: Callable[[], float] = time.monotonic,
    ) -> None:
        """Create the notifier. `confirm` must return once a majority has confirmed this leader."""
        self._cluster = cluster
        self._epoch, self._state, self._routes = epoch, state, routes
        self._propose, self._send, self._confirm = propose, send, confirm
        self._now_ms, self._now_s = now_ms, now_s
        self._metrics = metrics
        self._stamped = (0, 0.0)
        """The latest time in the state, and the local time at which it was first seen."""
        self._under_way: set[str] = set()
        """The message parts and route heartbeats that are being sent."""
        self._tries = Tries(now_s)
        self._sent: dict[str, deque[float]] = {}
        """The send times within each route's rate-limit window, by route key."""
        self._beat_s: dict[str, float] = {}
        self._unheard: set[str] = set()
        """The ids of notifications that matched no route in the last tick."""
        self._unread: list[str] = []
        """The environments whose routes could not be read in the last tick, with the reasons."""

    async def tell(self, notice: Notice) -> None:
        """Queue a notification from the leader, and return once it is committed.

        Raises `MoleculeError` if it cannot be committed.
        """
        said = c.TellNotices(epoch=self._epoch() or 0, notices=[notice_messages.message(notice)])
        result = await self._propose([c.Command(version=VERSION, tell_notices=said)])
        if isinstance(result.outcomes[0], Rejected):
            raise NoLeader("leadership has moved to another node, which will send the notification")
        await alert_looks.log_notice(notice)

    async def run(self) -> None:
        """Deliver notifications until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                try:
                    for sending in await self.round():
                        group.create_task(sending)
                except MoleculeError as error:
                    _log.info("notices_put_off", reason=error.message)
                # boundary: a bug here would crash each leader in turn
                except Exception:  # noqa: BLE001
                    _log.exception("notices_not_looked_at")
                await asyncio.sleep(_EVERY_S)

    async def round(self) -> list[Any]:
        """Commit finished notifications, and return one coroutine per message that is due now."""
        epoch, state = self._epoch(), self._state()
        if epoch is None or state.rules_version < RULES or _is_held(state):
            self._tries.forget()
            self._beat_s.clear()
            self._metrics.kept(0)
            return []
        unread: list[str] = []
        routes = await self._routes.all(unread=unread)
        if unread and unread != self._unread:
            _log.error("routes_not_read", reason="; ".join(unread))
        self._unread = unread
        kept = list(state.steering.notices.values())
        self._metrics.kept(len(kept))
        for route in routes:
            self._metrics.known(route.key)
        time_ms = self._time_ms(state)
        # Copy the set now: a delivery that completes from here on is not reflected in the plan.
        busy = set(self._under_way)
        planned = notifying.plan(
            kept,
            routes,
            now_ms=time_ms,
            slow=[route.key for route in routes if self._is_slow(route)],
            acknowledged=lambda notice: alert_looks.is_silent(state, notice, time_ms=time_ms),
            resting=self._tries.resting(),
            most=self._tries.most,
        )
        # An unreadable route may still need notifications that all other routes have received.
        if unread:
            planned = replace(planned, done=[], unheard=[])
        await self._say(epoch, planned, over=notifying.ended(state))
        asked = {one.part for one in planned.messages} | busy
        self._tries.keep(parts=asked, notices=state.steering.notices)
        return [
            *(
                self._deliver(one)
                for one in planned.messages
                if one.part not in busy and self._may_go(one.part)
            ),
            *(self._beat(route) for route in routes if self._is_to_beat(route)),
        ]

    def _time_ms(self, state: ClusterState) -> int:
        """Estimate the current cluster time, in which delivery times are recorded.

        The local wall clock may be hours ahead, which would make every reminder due at once.
        """
        if state.time_ms != self._stamped[0]:
            self._stamped = state.time_ms, self._now_s()
        stamped_ms, since_s = self._stamped
        return stamped_ms + int((self._now_s() - since_s) * 1000)

    async def _say(self, epoch: int, planned: Planned, *, over: list[str]) -> None:
        for notice in planned.unheard:
            if notice.id not in self._unheard:
                self._metrics.ended("", "unheard")
                _log.warning("notice_unheard", notice=notice.name, told=notice.title, id=notice.id)
        self._unheard = {notice.id for notice in planned.unheard}
        silent = [_told(notice, route) for notice, route in planned.silent]
        if silent or over or planned.done:
            done = [_told(notice) for notice in planned.done]
            await self._record(c.RecordNotices(epoch=epoch, told=silent, over=over, done=done))

    async def _record(self, said: c.RecordNotices) -> None:
        await self._propose([c.Command(version=VERSION, record_notices=said)])

    def _may_go(self, part: str) -> bool:
        """Mark the part as in flight if it may be sent now, and return whether it was marked."""
        if part in self._under_way or not self._tries.is_due(part):
            return False
        self._under_way.add(part)
        return True

    def _is_slow(self, route: Route) -> bool:
        sent = self._sent.get(route.key)
        if not route.rate_limit or sent is None:
            return False
        while sent and sent[0] <= self._now_s() - route.rate_per_ms / 1000:
            sent.popleft()
        return len(sent) >= route.rate_limit

    async def _deliver(self, message: Message) -> None:
        epoch, route = self._epoch() or 0, message.route
        try:
            why = await self._send_by(route, message.notices, key=message.key, part=message.part)
            if why is None:
                self._sent.setdefault(route.key, deque(maxlen=_SENT_KEPT)).append(self._now_s())
                told = [_told(notice, route) for notice in message.notices]
                await self._record(c.RecordNotices(epoch=epoch, told=told))
                self._tries.arrived(message)
            else:
                self._tries.failed(message, why)
        except MoleculeError as error:
            # The message may have been delivered. Back off so that recipients do not get it every
            # second while the log is unavailable.
            self._tries.failed(message)
            _log.info("notices_put_off", route=route.key, reason=error.message)
        finally:
            self._under_way.discard(message.part)

    async def _send_by(
        self, route: Route, notices: Sequence[Notice], *, key: str, part: str
    ) -> Collection[str] | None:
        """Send a message.

        Return None on success, or else the error codes from the nodes that tried.
        """
        # Clusters may share a receiver, and one must not resolve another's incident.
        part = f"{self._cluster}/{part}"
        reply = await self._send(
            order(self._state(), route, notices, key=key, part=part, at_ms=self._now_ms())
        )
        if any(one.told.delivered for one in reply.nodes):
            self._metrics.ended(route.key, "sent")
            return None
        self._metrics.ended(route.key, "failed")
        why = {one.node: one.told.error for one in reply.nodes}
        _log.warning("notice_not_delivered", route=route.key, why=why or "no node has a session")
        return {one.told.code for one in reply.nodes}

    def _is_to_beat(self, route: Route) -> bool:
        mark = f"heartbeat:{route.key}"
        if not route.heartbeat_ms or mark in self._under_way:
            return False
        if self._now_s() < self._beat_s.get(route.key, 0.0):
            return False
        self._beat_s[route.key] = self._now_s() + route.heartbeat_ms / 1000
        self._under_way.add(mark)
        return True

    async def _beat(self, route: Route) -> None:
        """Send a heartbeat for a dead man's switch.

        A missing heartbeat is the alarm, so it is only sent while a majority follows this leader,
        and is never retried.
        """
        at_ms = self._now_ms()
        notice = Notice(
            id=f"heartbeat:{route.key}:{at_ms}",
            kind="heartbeat",
            name="Heartbeat",
            severity="info",
            state="firing",
            title="the cluster has a leader and a majority",
            text="",
            labels={},
            environment=route.environment,
            runbook="",
            at_ms=at_ms,
        )
        try:
            await self._confirm()
            await self._send_by(route, [notice], key=notice.id, part=route.key)
        except MoleculeError as error:
            _log.warning("heartbeat_not_sent", route=route.key, reason=error.message)
        finally:
            self._under_way.discard(f"heartbeat:{route.key}")


def order(
    state: ClusterState,
    route: Route,
    notices: Sequence[Notice],
    *,
    key: str,
    part: str,
    at_ms: int,
) -> w.TestConnection:
    """Build the request that asks a worker to send the notifications."""
    return w.TestConnection(
        environment=route.environment,
        environment_digest=state.environments[route.environment].digest,
        connection=route.connection,
        credentials_version=state.credentials_version,
        delivery=w.Delivery(
            route=route.name,
            key=key,
            part=part,
            notices=[notice_messages.message(one) for one in notices],
            at_ms=at_ms,
        ),
    )


def _is_held(state: ClusterState) -> bool:
    """Return whether the cluster was restored and all its deployments are still on hold.

    Such a cluster may be a sandbox copy of the real one, so it must not send notifications.
    """
    held = [one.held for one in state.deployments.values()]
    is_restored = state.generation.number > 0 and bool(held)
    return is_restored and all(one is not None and not one.trigger_only for one in held)


def _told(notice: Notice, route: Route | None = None) -> c.RecordNotices.Told:
    key = route.key if route is not None else ""
    return c.RecordNotices.Told(id=notice.id, route=key, state=notice.state, at_ms=notice.at_ms)
