"""Notification routing: recipients, timing and batching."""

from typing import Any

import pytest

from molecule.cluster.state.records.notification import PendingNotification, RouteDelivery
from molecule.model.alerting.alert_catalog import ALERTS
from molecule.model.alerting.notification_routes import QuietHours, Route
from molecule.model.alerting.notifications import Notification
from molecule.scheduler import notification_routing
from molecule.scheduler.notification_routing import DeliveryPlan
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

NOW_MS = 1_700_000_000_000  # 22:13 in UTC
MINUTE_MS = 60_000


def a_notice(id_: str = "a", **fields: Any) -> Notification:
    defaults = {
        "kind": "alert",
        "name": "DiskFull24h",
        "severity": "page",
        "state": "firing",
        "title": "The disk fills",
        "text": "",
        "labels": {},
        "environment": "",
        "runbook": "",
        "at_ms": NOW_MS - MINUTE_MS,
    }
    return Notification(id=id_, **{**defaults, **fields})


def kept(id_: str = "a", *, route: str = "", told: str = "", **fields: Any) -> PendingNotification:
    """`told`: the state that the route `prod/ops` has told a minute ago."""
    since_ms = NOW_MS - MINUTE_MS
    by_route = {"prod/ops": RouteDelivery(told, since_ms)} if told else {}
    return PendingNotification(a_notice(id_, **fields), since_ms, route, by_route)


def a_route(name: str = "ops", **fields: Any) -> Route:
    defaults = {"environment": "prod", "by": "slack", "connection": "chat"}
    return Route(name=name, **{**defaults, "alerts": ("page", "ticket"), **fields})


def plan(
    *notices: PendingNotification, routes: list[Route] | None = None, **more: Any
) -> DeliveryPlan:
    return notification_routing.plan(notices, routes or [a_route()], **{"now_ms": NOW_MS, **more})


def sent(planned: DeliveryPlan) -> list[tuple[str, list[str]]]:
    return [(one.route.name, [each.id for each in one.notices]) for one in planned.messages]


def test_an_alert_never_reaches_the_routes_of_another_environment() -> None:
    doubt = kept("a", name="InDoubtOldest", environment="test")
    failure = kept("b", name="ExecutionFailed", environment="test")
    foreign = plan(*(kept(name, name=name, environment="test") for name in ALERTS))
    assert (sent(foreign), len(foreign.unrouted)) == ([], len(ALERTS))
    routes = [a_route(), a_route("testers", environment="test")]
    assert sent(plan(doubt, failure, routes=routes)) == [("testers", ["a", "b"])]


def test_400_alarms_are_one_message_and_have_one_key() -> None:
    storm = [kept(f"a{at}") for at in range(400)]
    (message,) = plan(*storm).messages
    assert len(message.notices) == 400
    assert plan(*reversed(storm)).messages[0].key == message.key
    assert plan(*storm[1:]).messages[0].key != message.key


def test_a_notification_is_sent_when_its_grouping_window_ends() -> None:
    patient = [a_route(group_ms=2 * MINUTE_MS)]
    assert sent(plan(kept(), routes=patient)) == []
    assert sent(plan(kept(), routes=patient, now_ms=NOW_MS + MINUTE_MS)) == [("ops", ["a"])]


@pytest.mark.parametrize(
    ("fields", "route", "hears"),
    [
        ({}, {}, True),
        ({}, {"cluster": False}, False),
        ({}, {"alerts": ("ticket",)}, False),
        ({"environment": "prod"}, {"cluster": False}, True),
        ({"environment": "test"}, {}, False),
        ({"labels": {"process": "orders"}}, {"processes": ("orders",)}, True),
        ({"labels": {"process": "other"}}, {"processes": ("orders",)}, False),
        ({"route": "ops", "environment": "prod", "kind": "step"}, {"alerts": ()}, True),
        ({"route": "ops", "environment": "test", "kind": "step"}, {}, False),
    ],
)
def test_a_route_gets_notifications_that_match_it_or_name_it(
    fields: dict[str, Any], route: dict[str, Any], hears: bool
) -> None:
    planned = plan(kept(**fields), routes=[a_route(**route)])
    assert bool(planned.messages) is hears
    assert bool(planned.unrouted) is not hears


def test_a_firing_alert_is_repeated_until_it_is_acknowledged() -> None:
    routes = [a_route(repeat_ms=MINUTE_MS)]
    assert sent(plan(kept(told="firing"), routes=routes)) == [("ops", ["a"])]
    assert sent(plan(kept(told="firing"), routes=routes, now_ms=NOW_MS - 1)) == []
    known = plan(kept(told="firing"), routes=routes, acknowledged=lambda _: True)
    assert (sent(known), known.done) == ([], [])
    assert sent(plan(kept(told="firing"))) == []


def test_a_resolution_is_sent_to_notified_routes_and_then_done() -> None:
    assert sent(plan(kept(told="firing", state="resolved"))) == [("ops", ["a"])]
    assert len(plan(kept(told="resolved", state="resolved")).done) == 1
    silent = plan(kept(told="firing", state="resolved"), routes=[a_route(resolved=False)])
    assert (sent(silent), len(silent.done)) == ([], 1)
    # Nobody heard while it lasted: of a page people are told all the same.
    assert sent(plan(kept(state="resolved"))) == [("ops", ["a"])]
    assert len(plan(kept(state="resolved", severity="ticket")).done) == 1


def test_an_event_notification_is_sent_once() -> None:
    fields = {"kind": "step", "route": "ops", "environment": "prod"}
    assert sent(plan(kept(**fields))) == [("ops", ["a"])]
    planned = plan(kept(told="firing", **fields), routes=[a_route(repeat_ms=1)])
    assert (sent(planned), len(planned.done)) == ([], 1)


def test_a_ticket_waits_for_the_end_of_quiet_hours_and_for_the_rate_and_a_page_does_not() -> None:
    quiet = [a_route(quiet=QuietHours("22:00", "07:00"))]
    ticket, page = kept("t", severity="ticket"), kept("p")
    assert sent(plan(ticket, page, routes=quiet)) == [("ops", ["p"])]
    by_day = plan(ticket, routes=quiet, now_ms=NOW_MS + 10 * 3_600_000)
    assert sent(by_day) == [("ops", ["t"])]
    assert sent(plan(ticket, slow=["prod/ops"])) == []
    # It goes along, since the message is sent anyway.
    assert sent(plan(ticket, page, slow=["prod/ops"])) == [("ops", ["t", "p"])]


def test_an_unacknowledged_alert_escalates_and_both_routes_get_its_resolution() -> None:
    routes = [
        a_route(escalate_after_ms=MINUTE_MS, escalate_to="boss"),
        a_route("boss", alerts=()),
    ]
    assert sent(plan(kept(told="firing"), routes=routes)) == [("boss", ["a"])]
    assert sent(plan(kept(told="firing"), routes=routes, now_ms=NOW_MS - 1)) == []
    assert sent(plan(kept(told="firing"), routes=routes, acknowledged=lambda _: True)) == []
    since_ms = NOW_MS - MINUTE_MS
    both = {key: RouteDelivery("firing", since_ms) for key in ("prod/ops", "prod/boss")}
    over = PendingNotification(a_notice(state="resolved"), since_ms, "", both)
    assert sent(plan(over, routes=routes)) == [("ops", ["a"]), ("boss", ["a"])]


def test_an_incident_of_pagerduty_is_over_with_the_last_of_its_alerts() -> None:
    routes = [a_route(by="pagerduty")]
    first, second = kept("a1", told="firing", state="resolved"), kept("a2", told="firing")
    planned = plan(first, second, routes=routes)
    assert (sent(planned), [one.id for one, _ in planned.covered]) == ([], ["a1"])
    other = kept("b", name="NoLeader")
    planned = plan(first, other, routes=routes)
    assert sent(planned) == [("ops", ["a1"]), ("ops", ["b"])]
    assert len({one.part for one in planned.messages}) == 2


def test_an_approval_is_over_when_it_waits_no_more_and_not_while_its_execution_works() -> None:
    replica = Replica()
    asks = [
        wire.Awaited(name="approval:ok", correlation=name, notify="desk") for name in ("c1", "c2")
    ]
    replica.end("e1", replica.start("e1"), "WAITING", awaited=asks)
    assert notification_routing.obsolete_notifications(replica.state) == []
    signal = wire.SignalExecution(
        execution="e1", signal="approval:c1", name="approval:ok", correlation="c1"
    )
    replica.say(decide_approval=wire.DecideApproval(signal=signal, choice="approve"))
    assert notification_routing.obsolete_notifications(replica.state) == []
    outcome = replica.assign("e1")
    token = getattr(outcome, "value", 0)
    replica.end("e1", token, "WAITING", awaited=asks[1:])
    assert notification_routing.obsolete_notifications(replica.state) == ["e1.c1"]


def test_a_new_alert_repeats_no_old_one_before_its_time_and_breaks_no_rate() -> None:
    routes = [a_route(repeat_ms=4 * 60 * MINUTE_MS)]
    page, ticket = kept("old", told="firing"), kept("new", severity="ticket")
    assert sent(plan(page, ticket, routes=routes)) == [("ops", ["new"])]
    assert sent(plan(page, ticket, routes=routes, slow=["prod/ops"])) == []


def test_quiet_hours_in_an_unknown_time_zone_suppress_nothing() -> None:
    """The node that built the settings knew it; whoever leads now must not stop for it."""
    quiet = [a_route(quiet=QuietHours("00:00", "23:59", "Mars/Olympus_Mons"))]
    assert sent(plan(kept(severity="ticket"), routes=quiet)) == [("ops", ["a"])]


def test_an_incident_of_pagerduty_is_ended_though_its_last_alert_could_not_be_told() -> None:
    """The first is over while PagerDuty cannot be reached; then so is a ticket that came later."""
    routes = [a_route(by="pagerduty")]
    first = kept("a1", told="firing", state="resolved", severity="ticket")
    planned = plan(first, kept("a2", severity="ticket"), routes=routes)
    assert (sent(planned), planned.covered) == ([("ops", ["a1", "a2"])], [])
    over = kept("a2", severity="ticket", state="resolved")
    assert sent(plan(first, over, routes=routes)) == [("ops", ["a1"])]


def test_in_a_storm_routes_are_not_asked_for_each_notice(monkeypatch: pytest.MonkeyPatch) -> None:
    """The leader plans each second, and is silent meanwhile."""
    is_for, asked = notification_routing._route_matches, []

    def counted(route: Route, one: PendingNotification) -> bool:
        asked.append(route)
        return is_for(route, one)

    monkeypatch.setattr(notification_routing, "_route_matches", counted)
    routes = [a_route(f"r{number}") for number in range(50)]
    planned = plan(*(kept(f"a{number}") for number in range(500)), routes=routes)
    assert [len(message.notices) for message in planned.messages] == [500] * 50
    assert len(asked) == 50
