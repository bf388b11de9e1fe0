"""Match stored notifications against the notification routes, and decide what to send now.

The module is pure; the node sends the messages and records their delivery.

Invariant: a notification is dropped only after every matching route has delivered its final state,
so a page waits for as long as delivery fails.
"""

import hashlib
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.cluster.notice import Kept
from molecule.cluster.state import ClusterState
from molecule.model import approvals
from molecule.model.execution import ExecutionState
from molecule.model.ids import ExecutionId
from molecule.model.notices import Notice
from molecule.model.routes import Route

TOGETHER_MAX: Final = 500
_KEY_LENGTH: Final = 32
_ANY_NUMBER: Final[Mapping[str, int]] = {}

Acknowledged = Callable[[Notice], bool]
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
    notices: tuple[Notice, ...]


@dataclass(frozen=True, slots=True)
class Planned:
    """The result of routing the stored notifications."""

    messages: list[Message] = field(default_factory=list)
    silent: list[tuple[Notice, Route]] = field(default_factory=list)
    """Notifications that count as delivered, because another notification covers them."""
    done: list[Notice] = field(default_factory=list)
    unheard: list[Notice] = field(default_factory=list)
    """Notifications that match no route. They are listed again in every plan while they last."""


class _Due(NamedTuple):
    kept: Kept
    since_ms: int
    """Since when the notification has been waiting for delivery."""


def plan(
    kept: Iterable[Kept],
    routes: Sequence[Route],
    *,
    now_ms: int,
    slow: Collection[str] = (),
    acknowledged: Acknowledged = lambda _: False,
    resting: Collection[tuple[str, str]] = (),
    most: Mapping[str, int] = _ANY_NUMBER,
) -> Planned:
    """Return the messages to send now, and the notifications that need no more delivery.

    `slow` lists the keys of routes that have used up their rate limit. `resting` lists the (route
    key, notification ID) pairs not to try now. `most` limits the number of notifications per
    message, by delivery group.
    """
    planned = Planned()
    due: dict[str, list[_Due]] = {}
    all_of: dict[str, list[Kept]] = {}
    of_whom = _Takers(routes)
    quiet = {route.key for route in routes if route.quiet and route.quiet.covers(now_ms)}
    for one in kept:
        is_known = acknowledged(one.notice)
        takers = of_whom.of(one, now_ms=now_ms, known=is_known)
        if not takers and not one.told:
            planned.unheard.append(one.notice)
        if not takers and one.lasts and one.notice.state == "firing":
            continue  # a matching route may be added while it is firing
        if all(_is_final(route, one) for route in takers):
            planned.done.append(one.notice)
            continue
        for route in takers:
            all_of.setdefault(route.key, []).append(one)
            since_ms = _due_since(route, one, known=is_known)
            if since_ms is None or since_ms > now_ms or (route.key, one.notice.id) in resting:
                continue  # delivered with no repeat due, or backing off
            if route.key in quiet and one.notice.severity != "page":
                continue
            due.setdefault(route.key, []).append(_Due(one, since_ms))
    for route in routes:
        waiting = due.get(route.key, [])
        if min((one.since_ms for one in waiting), default=now_ms + 1) + route.group_ms > now_ms:
            continue
        if route.key in slow and all(one.kept.notice.severity != "page" for one in waiting):
            continue
        _into_messages(route, [one.kept for one in waiting], all_of[route.key], planned, most)
    return planned


def ended(state: ClusterState) -> list[str]:
    """Return the IDs of firing notifications whose cause is over and must be resolved here."""
    return [*_answered(state), *_forgotten(state)]


def _forgotten(state: ClusterState) -> list[str]:
    """Return the IDs of firing notifications whose alert is gone or has fired again since.

    This includes resolved alerts whose delivery was never recorded, because the leader failed after
    sending it and an operator then acknowledged the alert.
    """
    found = []
    for id_, kept in state.steering.notices.items():
        alert, _, since_ms = id_.rpartition("-")
        if kept.notice.kind != "alert" or kept.notice.state != "firing" or not alert:
            continue
        fired = state.alerts.fired.get(alert)
        is_known = fired is not None and str(fired.since_ms) == since_ms
        if fired is None or not is_known or not (fired.is_firing or fired.is_to_tell):
            found.append(id_)
    return found


def _answered(state: ClusterState) -> list[str]:
    """Return the IDs of notifications about approvals that are no longer pending.

    A running execution may request the same approval again shortly, so only waiting and finished
    executions are considered.
    """
    found = []
    for id_, kept in state.steering.notices.items():
        if kept.notice.kind != "approval" or kept.notice.state != "firing":
            continue
        name, correlation = approvals.parts_of(id_)
        execution = state.executions.get(ExecutionId(name))
        waiting = execution.progress if execution is not None else None
        if execution is None:
            found.append(id_)
        elif execution.state is not ExecutionState.WAITING or waiting is None:
            continue
        elif correlation not in {one.correlation for one in waiting.awaited}:
            found.append(id_)
    return found


class _Takers:
    """Finds the routes for notifications, with a cache because alert storms repeat many alike."""

    def __init__(self, routes: Sequence[Route]) -> None:
        self._routes = {route.key: route for route in routes}
        self._known: dict[tuple[str, ...], list[str]] = {}

    def of(self, one: Kept, *, now_ms: int, known: bool) -> list[Route]:
        """Return the routes that match `stored`, delivered it before, or are due by escalation."""
        notice = one.notice
        alike = (one.route, notice.environment, notice.severity, notice.labels.get("process", ""))
        own = self._known.get(alike)
        if own is None:
            own = [key for key, route in self._routes.items() if _is_for(route, one)]
            self._known[alike] = own
        found = dict.fromkeys((*own, *one.told))
        if not known and one.lasts and notice.state == "firing":
            for route in map(self._routes.__getitem__, own):
                if route.escalate_to and one.since_ms + route.escalate_after_ms <= now_ms:
                    found[f"{route.environment}/{route.escalate_to}"] = None
        return [self._routes[key] for key in found if key in self._routes]


def _is_for(route: Route, one: Kept) -> bool:
    notice = one.notice
    if one.route:
        return (route.environment, route.name) == (notice.environment, one.route)
    if notice.severity not in route.alerts:
        return False
    is_here = notice.environment == route.environment or (route.cluster and not notice.environment)
    return is_here and (not route.processes or notice.labels.get("process") in route.processes)


def _is_final(route: Route, one: Kept) -> bool:
    """Return whether `route` will never need to deliver this notification again."""
    told = one.told.get(route.key)
    if not one.lasts:
        return told is not None
    if one.notice.state == "firing":
        return False
    if told is None:
        # It resolved before it was delivered. Operators still want to hear about a page.
        return one.notice.severity != "page" or not route.resolved
    return told.state == "resolved" or not route.resolved


def _due_since(route: Route, one: Kept, *, known: bool) -> int | None:
    told, notice = one.told.get(route.key), one.notice
    if _is_final(route, one):
        return None
    if not one.lasts:
        # Use the first occurrence, or a notification that keeps recurring would never become due.
        return one.since_ms
    if told is None or told.state != notice.state:
        return None if known and notice.state == "firing" else max(one.since_ms, notice.at_ms)
    if known or not route.repeat_ms:
        return None
    # Repeat the notification once the route's repeat interval has passed.
    return told.at_ms + route.repeat_ms


def _into_messages(
    route: Route,
    waiting: Iterable[Kept],
    known: Iterable[Kept],
    planned: Planned,
    most: Mapping[str, int],
) -> None:
    parts: dict[str, list[Kept]] = {}
    for one in waiting:
        parts.setdefault(_part(route, one), []).append(one)
    # Count only delivered alerts, because the others may never be delivered.
    heard = (one for one in known if one.notice.state == "firing" and route.key in one.told)
    firing = {_part(route, one) for one in heard}
    for part, found in parts.items():
        told = found[: most.get(part, TOGETHER_MAX)]
        if route.by == "pagerduty" and part in firing:
            # An incident that covers several alerts is resolved only with the last of them.
            over = [one for one in told if one.notice.state == "resolved"]
            planned.silent.extend((one.notice, route) for one in over)
            told = [one for one in told if one.notice.state == "firing"]
        if told:
            notices = tuple(one.notice for one in told)
            planned.messages.append(Message(route, part, _key(route, told), notices))


def _part(route: Route, one: Kept) -> str:
    """Return the delivery group of a notification.

    PagerDuty opens one incident per message, so each kind of alert gets its own group there.
    """
    if route.by != "pagerduty":
        return route.key
    notice = one.notice
    own = f"{notice.environment}/{notice.name}" if notice.kind == "alert" else notice.id
    return f"{route.key}/{own}"


def _key(route: Route, told: Iterable[Kept]) -> str:
    lines = sorted(
        f"{one.notice.id} {one.notice.state} {one.notice.at_ms} {_round(one.told, route)}"
        for one in told
    )
    return hashlib.sha256("\n".join([route.key, *lines]).encode()).hexdigest()[:_KEY_LENGTH]


def _round(told: Mapping[str, object], route: Route) -> object:
    return told.get(route.key, "")
