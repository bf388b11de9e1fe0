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
from functools import partial
from typing import Any, Final

import structlog

from molecule.cluster.commands import VERSION
from molecule.cluster.rules.reporting import notification_codec
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.model.alerting.notification_routes import Route
from molecule.model.alerting.notifications import Notification
from molecule.model.errors import MoleculeError, NoLeader
from molecule.node.clocks import aligned_timers
from molecule.node.leader.connection_tests import ClusterConnectionTest
from molecule.node.monitoring import alert_evaluator
from molecule.node.notifications.approval_messages import ApprovalReader, ApprovalStatus
from molecule.node.notifications.failure_messages import FailureMessages
from molecule.node.notifications.refusal_pacing import RefusalPacing
from molecule.node.notifications.retry_policy import RetryPolicy
from molecule.node.notifications.routes import NotificationRoutes
from molecule.scheduler import notification_routing
from molecule.scheduler.notification_routing import DeliveryPlan, Message
from molecule.telemetry.metrics.notification_metrics import NotificationMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_EVERY_S: Final = 1.0
_SEND_TIMES_MAX: Final = 10_000

Propose = Callable[[Sequence[c.Command]], Awaitable[Any]]
LastError = Callable[[str], Awaitable[tuple[str, str] | None]]
"""Returns the code and the message of the latest error of ENVIRONMENT/CONNECTION."""
FirstDeadLetter = Callable[[str], Awaitable[tuple[str, str] | None]]
"""Returns the error code and message of an execution's first dead letter."""


class Notifier:
    """Delivers notifications and route heartbeats while this node leads."""

    def __init__(
        self,
        *,
        cluster: str,
        epoch: Callable[[], int | None],
        state: Callable[[], ClusterState],
        routes: NotificationRoutes,
        propose: Propose,
        send: ClusterConnectionTest,
        confirm: Callable[[], Awaitable[None]],
        now_ms: Callable[[], int],
        metrics: NotificationMetrics,
        failures: FailureMessages,
        now_s: Callable[[], float] = time.monotonic,
        first_dead_letter: FirstDeadLetter | None = None,
        last_error: LastError | None = None,
        approvals: ApprovalReader | None = None,
    ) -> None:
        """Create the notifier. `confirm` must return once a majority has confirmed this leader."""
        self._cluster, self._first_dead_letter = cluster, first_dead_letter
        self._last_error, self._approvals = last_error, approvals
        self._epoch, self._state, self._routes = epoch, state, routes
        self._propose, self._send, self._confirm = propose, send, confirm
        self._now_ms, self._now_s = now_ms, now_s
        self._metrics, self._failures = metrics, failures
        self._time_anchor = (0, 0.0)
        """The latest time in the state, and the local time at which it was first seen."""
        self._in_flight: set[str] = set()
        """The delivery groups (`Message.part`) and route heartbeats that have a message in
        flight.
        """
        self._retries = RetryPolicy(now_s)
        self._refusals = RefusalPacing()
        self._sent: dict[str, deque[float]] = {}
        """The send times within each route's rate-limit window, by route key."""
        self._next_heartbeat_s: dict[str, float] = {}
        self._unrouted: set[str] = set()
        """The ids of notifications that matched no route in the last tick."""
        self._unreadable: list[str] = []
        """The environments whose routes could not be read in the last tick, with the reasons."""

    async def notify(self, notice: Notification) -> None:
        """Queue a notification from the leader, and return once it is committed.

        Raises `MoleculeError` if it cannot be committed.
        """
        command = c.TellNotices(
            epoch=self._epoch() or 0, notices=[notification_codec.encode_notification(notice)]
        )
        result = await self._propose([c.Command(version=VERSION, tell_notices=command)])
        if isinstance(result.outcomes[0], Rejected):
            raise NoLeader("leadership has moved to another node, which will send the notification")
        await alert_evaluator.log_notice(notice)

    async def run(self) -> None:
        """Deliver notifications until cancelled."""
        async with asyncio.TaskGroup() as group:
            while True:
                try:
                    for sending in await self.tick():
                        group.create_task(sending)
                except MoleculeError as error:
                    _log.info("notices_put_off", reason=error.message)
                # boundary: a bug here would crash each leader in turn
                except Exception:  # noqa: BLE001
                    _log.exception("notices_not_looked_at")
                await aligned_timers.sleep(_EVERY_S)

    async def tick(self) -> list[Any]:
        """Record which notifications are finished, and return a coroutine per message to send."""
        epoch, state = self._epoch(), self._state()
        if epoch is None or _is_held_after_restore(state):
            self._retries.reset()
            self._next_heartbeat_s.clear()
            self._metrics.set_stored_count(0)
            return []
        unreadable: list[str] = []
        routes = await self._routes.all(unread=unreadable)
        if unreadable and unreadable != self._unreadable:
            _log.error("routes_not_read", reason="; ".join(unreadable))
        self._unreadable = unreadable
        notices = list(state.controls.notices.values())
        self._metrics.set_stored_count(len(notices))
        for route in routes:
            self._metrics.register_route(route.key)
        time_ms = self._time_ms(state)
        # Copy the set now: a delivery that completes from here on is not reflected in the plan.
        busy = set(self._in_flight)
        planned = notification_routing.plan(
            notices,
            routes,
            now_ms=time_ms,
            slow=[route.key for route in routes if self._is_rate_limited(route)],
            acknowledged=lambda notice: alert_evaluator.is_silenced(state, notice, time_ms=time_ms),
            resting={*self._retries.backing_off(), *self._refusals.resting(self._now_s())},
            most=self._retries.batch_limits,
            uses=partial(notification_routing.uses_connection, state),
        )
        # An unreadable route may still need notifications that all other routes have received.
        if unreadable:
            planned = replace(planned, done=[], unrouted=[])
        await self._commit_plan(
            epoch, planned, over=notification_routing.obsolete_notifications(state)
        )
        active_parts = {message.part for message in planned.messages} | busy
        self._retries.retain(parts=active_parts, notices=state.controls.notices)
        return [
            *(
                self._deliver(message)
                for message in planned.messages
                if message.part not in busy and self._try_claim(message.part)
            ),
            *(self._send_heartbeat(route) for route in routes if self._claim_heartbeat(route)),
        ]

    def _time_ms(self, state: ClusterState) -> int:
        """Estimate the current cluster time, in which delivery times are recorded.

        The local wall clock may be hours ahead, which would make every reminder due at once.
        """
        if state.time_ms != self._time_anchor[0]:
            self._time_anchor = state.time_ms, self._now_s()
        stamped_ms, since_s = self._time_anchor
        return stamped_ms + int((self._now_s() - since_s) * 1000)

    async def _commit_plan(self, epoch: int, planned: DeliveryPlan, *, over: list[str]) -> None:
        for notice in planned.unrouted:
            if notice.id not in self._unrouted:
                self._metrics.delivery_finished("", "unheard")
                _log.warning("notice_unheard", notice=notice.name, told=notice.title, id=notice.id)
        self._unrouted = {notice.id for notice in planned.unrouted}
        silent = [_delivery_record(notice, route) for notice, route in planned.covered]
        if silent or over or planned.done:
            done = [_delivery_record(notice) for notice in planned.done]
            await self._record(c.RecordNotices(epoch=epoch, told=silent, over=over, done=done))

    async def _record(self, command: c.RecordNotices) -> None:
        await self._propose([c.Command(version=VERSION, record_notices=command)])

    def _try_claim(self, part: str) -> bool:
        """Reserve the delivery group `part` for one message, and return whether that succeeded.

        It fails while the group has a message in flight or is backing off after a failure.
        """
        if part in self._in_flight or not self._retries.is_due(part):
            return False
        self._in_flight.add(part)
        return True

    def _is_rate_limited(self, route: Route) -> bool:
        sent = self._sent.get(route.key)
        if not route.rate_limit or sent is None:
            return False
        while sent and sent[0] <= self._now_s() - route.rate_per_ms / 1000:
            sent.popleft()
        return len(sent) >= route.rate_limit

    async def _deliver(self, message: Message) -> None:
        epoch, route = self._epoch() or 0, message.route
        try:
            error_codes = await self._send_via_route(
                route, message.notices, key=message.key, part=message.part
            )
            if error_codes is None:
                self._sent.setdefault(route.key, deque(maxlen=_SEND_TIMES_MAX)).append(
                    self._now_s()
                )
                records = [_delivery_record(notice, route) for notice in message.notices]
                await self._record(c.RecordNotices(epoch=epoch, told=records))
                self._retries.record_success(message)
                self._refusals.record_delivery(route.key, message.notices, self._now_s())
            else:
                self._retries.record_failure(message, error_codes)
        except MoleculeError as error:
            # The message may have been delivered. Back off so that recipients do not get it every
            # second while the log is unavailable.
            self._retries.record_failure(message)
            _log.info("notices_put_off", route=route.key, reason=error.message)
        finally:
            self._in_flight.discard(message.part)

    async def _send_via_route(
        self, route: Route, notices: Sequence[Notification], *, key: str, part: str
    ) -> Collection[str] | None:
        """Send a message.

        Return None on success, or else the error codes from the nodes that tried.
        """
        # Clusters may share a receiver, and one must not resolve another's incident.
        part = f"{self._cluster}/{part}"
        notices = [await self._word(route, notice) for notice in notices]
        reply = await self._send(
            delivery_request(
                self._state(), route, notices, key=key, part=part, at_ms=self._now_ms()
            )
        )
        if any(attempt.told.delivered for attempt in reply.nodes):
            self._metrics.delivery_finished(route.key, "sent")
            return None
        self._metrics.delivery_finished(route.key, "failed")
        errors = {attempt.node: attempt.told.error for attempt in reply.nodes}
        _log.warning("notice_not_delivered", route=route.key, why=errors or "no node has a session")
        return {attempt.told.code for attempt in reply.nodes}

    async def _word(self, route: Route, notice: Notification) -> Notification:
        if notice.kind == "approval":
            status = await self._approval_status(notice)
            return self._failures.word_approval(self._state(), route, notice, status)
        notice = await self._with_cause(notice)
        return self._failures.word(self._state(), route, notice)

    async def _approval_status(self, notice: Notification) -> ApprovalStatus | None:
        if self._approvals is None:
            return None
        try:
            if pending := await self._approvals.pending_question(notice.id):
                return ApprovalStatus(pending=pending)
            return ApprovalStatus(decision=await self._approvals.decision(notice.id))
        except MoleculeError as error:  # The link still leads the approver to the request.
            _log.warning("approval_not_read", approval=notice.id, reason=error.message)
            return None

    async def _with_cause(self, notice: Notification) -> Notification:
        """Add the error of a completed execution's dead letters, or of a failing connection."""
        if notice.name == "BreakerOpen" and notice.state == "firing" and self._last_error:
            latest = await self._last_error(f"{notice.environment}/{notice.labels['connection']}")
            if latest is None:
                return notice
            labels = {**notice.labels, "error_code": latest[0], "error": latest[1]}
            return replace(notice, labels=labels)
        is_completed = notice.kind == "failure" and notice.labels["state"] == "COMPLETED"
        if not is_completed or self._first_dead_letter is None:
            return notice
        try:
            cause = await self._first_dead_letter(notice.labels["execution"])
        except MoleculeError as error:  # The notification matters more than its cause.
            _log.warning("dead_letter_not_read", reason=error.message)
            return notice
        if cause is None:
            return notice
        return replace(notice, labels={**notice.labels, "error_code": cause[0]}, text=cause[1])

    def _claim_heartbeat(self, route: Route) -> bool:
        mark = f"heartbeat:{route.key}"
        if not route.heartbeat_ms or mark in self._in_flight:
            return False
        if self._now_s() < self._next_heartbeat_s.get(route.key, 0.0):
            return False
        self._next_heartbeat_s[route.key] = self._now_s() + route.heartbeat_ms / 1000
        self._in_flight.add(mark)
        return True

    async def _send_heartbeat(self, route: Route) -> None:
        """Send a heartbeat for a dead man's switch.

        A missing heartbeat is the alarm, so it is only sent while a majority follows this leader,
        and is never retried.
        """
        at_ms = self._now_ms()
        notice = Notification(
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
            await self._send_via_route(route, [notice], key=notice.id, part=route.key)
        except MoleculeError as error:
            _log.warning("heartbeat_not_sent", route=route.key, reason=error.message)
        finally:
            self._in_flight.discard(f"heartbeat:{route.key}")


def delivery_request(
    state: ClusterState,
    route: Route,
    notices: Sequence[Notification],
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
            notices=[notification_codec.encode_notification(notice) for notice in notices],
            at_ms=at_ms,
        ),
    )


def _is_held_after_restore(state: ClusterState) -> bool:
    """Return whether the cluster was restored and all its deployments are still on hold.

    Such a cluster may be a sandbox copy of the real one, so it must not send notifications.
    """
    held = [item.held for item in state.deployments.values()]
    is_restored = state.generation.number > 0 and bool(held)
    return is_restored and all(item is not None and not item.trigger_only for item in held)


def _delivery_record(notice: Notification, route: Route | None = None) -> c.RecordNotices.Told:
    key = route.key if route is not None else ""
    return c.RecordNotices.Told(id=notice.id, route=key, state=notice.state, at_ms=notice.at_ms)
