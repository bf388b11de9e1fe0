"""Match stored notifications against the notification routes, and decide what to send now.

The module is pure; the node sends the messages and records their delivery.

Invariant: a notification is dropped only after every matching route has delivered its final state,
so a page waits for as long as delivery fails.
"""

import hashlib
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.notification import PendingNotification
from molecule.cluster.views import display_text
from molecule.model.alerting.notification_routes import Route
from molecule.model.alerting.notifications import Notification
from molecule.model.naming import approval_ids
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.runtime.execution_states import ExecutionState

NOTIFICATIONS_PER_MESSAGE_MAX: Final = 500
_KEY_LENGTH: Final = 32
_NO_LIMITS: Final[Mapping[str, int]] = {}

_BLOCKING_ALERTS: Final = frozenset(
    {
        *("TriggerFailing", "TriggerSilent", "TriggerUnplaced", "SourceGap", "BreakerOpen"),
        *("ScheduleMissed", "ScheduleOverdue", "RecordsUnexplained"),
        *("SyncPaused", "SyncNeedsDecision", "SyncRecordsRefused", "SyncRecordsWaiting"),
        *("SiteTriggersHeld", "SiteOrderDropped", "SiteOutboxStuck", "SiteEventsMissing"),
    }
)
"""The alerts that a route with `failures` receives, because work is missing but nothing fails."""

UsesConnection = Callable[[Route, str], bool]
Acknowledged = Callable[[Notification], bool]
"""Returns True if an operator acknowledged the notification, which stops repeats and escalation."""


class Message(NamedTuple):
    """A group of notifications that is sent as one message."""

    route: Route
    part: str
    """The delivery group within the route. Each group has at most one message in flight."""
    key: str
    """A deduplication key that is equal for the same notifications, so that a receiver can detect
    repeats.
    """
    notices: tuple[Notification, ...]


@dataclass(frozen=True, slots=True)
class DeliveryPlan:
    """The result of routing the stored notifications."""

    messages: list[Message] = field(default_factory=list)
    covered: list[tuple[Notification, Route]] = field(default_factory=list)
    """Notifications that count as delivered, because another notification covers them."""
    done: list[Notification] = field(default_factory=list)
    unrouted: list[Notification] = field(default_factory=list)
    """Notifications that match no route. They are listed again in every plan while they last."""


class _Due(NamedTuple):
    kept: PendingNotification
    since_ms: int
    """Since when the notification has been waiting for delivery."""


def plan(
    kept: Iterable[PendingNotification],
    routes: Sequence[Route],
    *,
    now_ms: int,
    slow: Collection[str] = (),
    acknowledged: Acknowledged = lambda _: False,
    resting: Collection[tuple[str, str]] = (),
    most: Mapping[str, int] = _NO_LIMITS,
    uses: UsesConnection = lambda _route, _connection: False,
) -> DeliveryPlan:
    """Return the messages to send now, and the notifications that need no more delivery.

    `slow` lists the keys of routes that have used up their rate limit. `resting` lists the (route
    key, notification ID) pairs not to try now. `most` limits the number of notifications per
    message, by delivery group.
    """
    planned = DeliveryPlan()
    due: dict[str, list[_Due]] = {}
    stored_by_route: dict[str, list[PendingNotification]] = {}
    matcher = _RouteMatcher(routes, uses)
    quiet = {route.key for route in routes if route.quiet and route.quiet.covers(now_ms)}
    for stored in kept:
        is_acknowledged = acknowledged(stored.notice)
        matching = matcher.routes_for(stored, now_ms=now_ms, known=is_acknowledged)
        if not matching and not stored.deliveries:
            planned.unrouted.append(stored.notice)
        if not matching and stored.is_ongoing and stored.notice.state == "firing":
            continue  # a matching route may be added while it is firing
        if all(_is_final(route, stored) for route in matching):
            planned.done.append(stored.notice)
            continue
        for route in matching:
            stored_by_route.setdefault(route.key, []).append(stored)
            since_ms = _due_since(route, stored, known=is_acknowledged)
            if since_ms is None or since_ms > now_ms or (route.key, stored.notice.id) in resting:
                continue  # delivered with no repeat due, or backing off
            if route.key in quiet and stored.notice.severity != "page":
                continue
            due.setdefault(route.key, []).append(_Due(stored, since_ms))
    for route in routes:
        waiting = due.get(route.key, [])
        if (
            min((stored.since_ms for stored in waiting), default=now_ms + 1) + route.group_ms
            > now_ms
        ):
            continue
        if route.key in slow and all(stored.kept.notice.severity != "page" for stored in waiting):
            continue
        _build_messages(
            route, [stored.kept for stored in waiting], stored_by_route[route.key], planned, most
        )
    return planned


def uses_connection(state: ClusterState, route: Route, connection: str) -> bool:
    """Return whether one of a route's `processes` uses a connection."""
    deployments = (
        state.deployments.get((route.environment, ProcessName(name))) for name in route.processes
    )
    return any(
        gate.connection == connection
        for each in deployments
        if each is not None and not each.is_deleted
        for gate in state.versions[each.process, each.version].gates
    )


def obsolete_notifications(state: ClusterState) -> list[str]:
    """Return the IDs of notifications that still fire although their alert or approval ended."""
    return [*_obsolete_approvals(state), *_obsolete_alerts(state)]


def _obsolete_alerts(state: ClusterState) -> list[str]:
    """Return the IDs of firing notifications whose alert is gone or has fired again since.

    This includes resolved alerts whose delivery was never recorded, because the leader failed after
    sending it and an operator then acknowledged the alert.
    """
    obsolete_ids = []
    for id_, kept in state.controls.notices.items():
        alert, _, since_ms = id_.rpartition("-")
        if kept.notice.kind != "alert" or kept.notice.state != "firing" or not alert:
            continue
        fired = state.alerts.fired.get(alert)
        is_same_firing = fired is not None and str(fired.since_ms) == since_ms
        if fired is None or not is_same_firing or not (fired.is_firing or fired.needs_notification):
            obsolete_ids.append(id_)
    return obsolete_ids


def _obsolete_approvals(state: ClusterState) -> list[str]:
    """Return the IDs of notifications about approvals that are no longer pending.

    A running execution may request the same approval again shortly, so only waiting and finished
    executions are considered.
    """
    obsolete_ids = []
    for id_, kept in state.controls.notices.items():
        if kept.notice.kind != "approval" or kept.notice.state != "firing":
            continue
        name, correlation = approval_ids.split_approval_id(id_)
        execution = state.executions.get(ExecutionId(name))
        waiting = execution.progress if execution is not None else None
        if execution is None:
            obsolete_ids.append(id_)
        elif execution.state is not ExecutionState.WAITING or waiting is None:
            continue
        elif correlation not in {awaited.correlation for awaited in waiting.awaited}:
            obsolete_ids.append(id_)
    return obsolete_ids


class _RouteMatcher:
    """Finds the routes that match a notification.

    Matches are cached, because an alert storm produces many notifications with the same
    environment, severity and process.
    """

    def __init__(self, routes: Sequence[Route], uses: UsesConnection) -> None:
        self._uses = uses
        self._routes = {route.key: route for route in routes}
        self._cache: dict[tuple[object, ...], list[str]] = {}

    def routes_for(self, stored: PendingNotification, *, now_ms: int, known: bool) -> list[Route]:
        """Return the routes that match `stored`, delivered it before, or are due by escalation."""
        notice = stored.notice
        cache_key = (
            stored.route,
            notice.environment,
            notice.severity,
            notice.labels.get("process", ""),
        )
        matching = self._cache.get(cache_key)
        if matching is None:
            matching = self._cache[cache_key] = self._matching(stored)
        if notice.kind == "alert" and notice.name in _BLOCKING_ALERTS:
            matching = [
                *matching,
                *(key for key, route in self._routes.items() if self._blocks(notice, route)),
            ]
        route_keys = dict.fromkeys((*matching, *stored.deliveries))
        if not known and stored.is_ongoing and notice.state == "firing":
            for route in map(self._routes.__getitem__, matching):
                if route.escalate_to and stored.since_ms + route.escalate_after_ms <= now_ms:
                    route_keys[f"{route.environment}/{route.escalate_to}"] = None
        return [self._routes[key] for key in route_keys if key in self._routes]

    def _blocks(self, alert: Notification, route: Route) -> bool:
        """Return whether an alert concerns a process whose failures the route receives."""
        if not route.failures or route.environment != alert.environment:
            return False
        is_listed = not route.processes or alert.labels.get("process") in route.processes
        return is_listed or self._uses(route, alert.labels.get("connection", ""))

    def _matching(self, stored: PendingNotification) -> list[str]:
        return [key for key, route in self._routes.items() if _route_matches(route, stored)]


def _route_matches(route: Route, stored: PendingNotification) -> bool:
    notice = stored.notice
    if stored.route:
        return (route.environment, route.name) == (notice.environment, stored.route)
    if notice.severity not in route.alerts:
        return False
    is_here = notice.environment == route.environment or (route.cluster and not notice.environment)
    return is_here and (not route.processes or notice.labels.get("process") in route.processes)


def _is_final(route: Route, stored: PendingNotification) -> bool:
    """Return whether `route` will never need to deliver this notification again."""
    delivery = stored.deliveries.get(route.key)
    if not stored.is_ongoing:
        return delivery is not None
    if stored.notice.state == "firing":
        return False
    if delivery is None:
        # It resolved before it was delivered. Operators still want to hear about a page.
        return stored.notice.severity != "page" or not route.resolved
    return delivery.state == "resolved" or not route.resolved


def _due_since(route: Route, stored: PendingNotification, *, known: bool) -> int | None:
    delivery, notice = stored.deliveries.get(route.key), stored.notice
    if _is_final(route, stored):
        return None
    if not stored.is_ongoing:
        # Use the first occurrence, or a notification that keeps recurring would never become due.
        return stored.since_ms
    if delivery is None or delivery.state != notice.state:
        return None if known and notice.state == "firing" else max(stored.since_ms, notice.at_ms)
    if known or not route.repeat_ms:
        return None
    # Repeat the notification once the route's repeat interval has passed.
    return delivery.at_ms + route.repeat_ms


def _build_messages(
    route: Route,
    waiting: Iterable[PendingNotification],
    all_stored: Iterable[PendingNotification],
    planned: DeliveryPlan,
    most: Mapping[str, int],
) -> None:
    groups: dict[str, list[PendingNotification]] = {}
    for stored in waiting:
        groups.setdefault(_delivery_group(route, stored), []).append(stored)
    # Count only delivered alerts, because the others may never be delivered.
    delivered = (
        stored
        for stored in all_stored
        if stored.notice.state == "firing" and route.key in stored.deliveries
    )
    firing = {_delivery_group(route, stored) for stored in delivered}
    for part, members in groups.items():
        batch = members[: most.get(part, NOTIFICATIONS_PER_MESSAGE_MAX)]
        if route.by == "pagerduty" and part in firing:
            # An incident that covers several alerts is resolved only with the last of them.
            resolved = [stored for stored in batch if stored.notice.state == "resolved"]
            planned.covered.extend((stored.notice, route) for stored in resolved)
            batch = [stored for stored in batch if stored.notice.state == "firing"]
        if batch:
            notices = tuple(display_text.notification(stored.notice) for stored in batch)
            planned.messages.append(Message(route, part, _deduplication_key(route, batch), notices))


def _delivery_group(route: Route, stored: PendingNotification) -> str:
    """Return the delivery group of a notification.

    PagerDuty opens one incident per message, so each kind of alert gets its own group there.
    People read approvals as business messages, so those do not share a message with alerts.
    """
    notice = stored.notice
    if notice.kind == "approval" and route.by in ("mail", "slack"):
        return f"{route.key}/approvals/{notice.state}"
    if route.by != "pagerduty":
        return route.key
    own = f"{notice.environment}/{notice.name}" if notice.kind == "alert" else notice.id
    return f"{route.key}/{own}"


def _deduplication_key(route: Route, batch: Iterable[PendingNotification]) -> str:
    lines = sorted(
        f"{stored.notice.id} {stored.notice.state} {stored.notice.at_ms} "
        f"{_last_delivery(stored.deliveries, route)}"
        for stored in batch
    )
    return hashlib.sha256("\n".join([route.key, *lines]).encode()).hexdigest()[:_KEY_LENGTH]


def _last_delivery(deliveries: Mapping[str, object], route: Route) -> object:
    return deliveries.get(route.key, "")
