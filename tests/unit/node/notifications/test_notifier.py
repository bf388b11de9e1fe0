"""The leader sends what the state has to tell, and says what arrived."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace

import pytest
from prometheus_client import CollectorRegistry

from molecule.cluster.handlers.administration.alert_commands import RESOLVED_MAX
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.model.alerting.notification_routes import Route
from molecule.model.errors import NoLeader, NotFound
from molecule.node.monitoring.alert_evaluator import notice_for_alert
from molecule.node.notifications import notifier
from molecule.node.replication.proposer import GroupResult
from molecule.telemetry.metrics.notification_metrics import NotificationMetrics
from molecule.wire.v1 import commands_pb2 as c
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS
from tests.unit.node.notifications.notifier_fixture import Site, make_notification


async def test_a_logged_delivery_is_not_sent_again_by_the_next_leader() -> None:
    site = Site()
    await site.notifier.notify(make_notification())
    assert await site.round() == [["a"]]
    assert site.sent[0].environment == ENVIRONMENT
    site.notifier = site.leader()
    assert await site.round() == []
    await site.notifier.notify(make_notification(state="resolved"))
    assert await site.round() == [["a"]]
    assert await site.round() == []
    assert site.kept == []


async def test_a_route_with_unknown_fields_keeps_its_notifications_for_a_newer_leader() -> None:
    site = Site(by_pigeon=True)
    await site.notifier.notify(make_notification())
    assert await site.round() == []
    assert site.kept == ["a"]
    del site.route["by_pigeon"]
    assert await site.round() == [["a"]]


async def test_a_fault_that_nobody_thought_of_ends_no_leader(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(notifier, "_EVERY_S", 0)
    site = Site()
    await site.notifier.notify(make_notification())
    routes, faults = site.notifier._routes.all, [TypeError("a fault of ours")]

    async def first_fails(*, unread: list[str] | None = None) -> list[Route]:
        if faults:
            raise faults.pop()
        return await routes(unread=unread)

    monkeypatch.setattr(site.notifier._routes, "all", first_fails)
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        running = group.create_task(site.notifier.run())
        for _ in range(1_000):
            await asyncio.sleep(0)
        running.cancel()
    assert [one.id for one in site.sent[0].delivery.notices] == ["a"]


async def test_an_environment_that_cannot_be_read_silences_no_other(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    site = Site()
    site.replica.say(put_environment=c.PutEnvironment(environment="damaged", digest="1"))
    settings = site.notifier._routes._settings

    async def some(environment: str) -> bytes:
        if environment == "damaged":
            raise NotFound("no voter has the document")
        return await settings(environment)

    monkeypatch.setattr(site.notifier._routes, "_settings", some)
    await site.notifier.notify(make_notification())
    await site.notifier.notify(make_notification(state="resolved"))
    assert await site.round() == [["a"]]
    assert await site.round() == []
    assert site.kept == ["a"], "the other routes may still have to hear of it"


async def test_a_failed_delivery_is_retried_later_under_the_same_key() -> None:
    site = Site()
    site.arrives = False
    await site.notifier.notify(make_notification())
    assert [await site.round(), await site.round()] == [[["a"]], []]
    site.now_s += 5
    assert await site.round() == [["a"]]
    site.now_s += 5
    assert await site.round() == []
    site.now_s += 5
    site.arrives = True
    assert await site.round() == [["a"]]
    assert len({order.delivery.key for order in site.sent}) == 1
    # The next leader would have tried at once.
    assert site.replica.state.controls.notices["a"].deliveries


async def test_a_route_has_one_message_in_flight_at_a_time() -> None:
    site = Site()
    await site.notifier.notify(make_notification())
    first = await site.notifier.tick()
    assert await site.notifier.tick() == []
    await asyncio.gather(*first)
    assert len(site.sent) == 1


async def test_a_rate_holds_tickets_back_and_no_page() -> None:
    site = Site(alerts=["page", "ticket"], rate_limit=1, rate_per_ms=60_000)
    for id_ in ("t1", "t2"):
        await site.notifier.notify(make_notification(id_, severity="ticket"))
        await site.round()
    assert len(site.sent) == 1
    await site.notifier.notify(make_notification("p"))
    assert await site.round() == [["t2", "p"]]
    await site.notifier.notify(make_notification("t3", severity="ticket"))
    assert await site.round() == []
    site.now_s += 60
    assert await site.round() == [["t3"]]


async def test_a_heartbeat_goes_out_while_a_majority_follows_and_not_else() -> None:
    site = Site(heartbeat_ms=60_000)
    assert len(await site.round()) == 1
    assert await site.round() == []
    site.now_s += 60
    site.has_majority = False
    assert await site.round() == []
    site.has_majority = True
    assert await site.round() == []
    site.now_s += 60
    assert len(await site.round()) == 1
    assert {order.delivery.notices[0].kind for order in site.sent} == {"heartbeat"}
    assert site.kept == []


async def test_an_unrouted_notification_is_counted_once_and_sent_when_a_route_matches() -> None:
    site = Site(alerts=[])
    registry = CollectorRegistry()
    site.notifier._metrics = NotificationMetrics(registry)
    await site.notifier.notify(make_notification())
    await site.notifier.notify(make_notification("late", kind="deadline"))
    assert [await site.round() for _ in range(3)] == [[], [], []]
    labels = {"route": "", "outcome": "unheard"}
    assert registry.get_sample_value("molecule_notifications_total", labels) == 2
    assert site.kept == ["a"], "what goes on may find a route"
    site.route["alerts"] = ["page"]
    site.notifier = site.leader()  # which reads the routes anew
    assert await site.round() == [["a"]]


async def test_an_unrouted_notification_is_dropped_when_it_is_resolved() -> None:
    site = Site(alerts=[])
    await site.notifier.notify(make_notification())
    await site.round()
    await site.notifier.notify(make_notification(state="resolved"))
    await site.round()
    assert site.kept == []


async def test_messages_are_counted_by_route_and_outcome_from_nothing_on() -> None:
    site, registry = Site(), CollectorRegistry()
    site.notifier._metrics = NotificationMetrics(registry)

    def counted(outcome: str) -> float | None:
        labels = {"route": f"{ENVIRONMENT}/ops", "outcome": outcome}
        return registry.get_sample_value("molecule_notifications_total", labels)

    await site.round()
    assert (counted("sent"), counted("failed")) == (0, 0)
    await site.notifier.notify(make_notification())
    site.arrives = False
    await site.round()
    site.arrives, site.now_s = True, site.now_s + 5
    await site.round()
    assert (counted("sent"), counted("failed")) == (1, 1)
    assert registry.get_sample_value("molecule_notifications_stored") == 1
    site.notifier._epoch = lambda: None
    await site.round()
    assert registry.get_sample_value("molecule_notifications_stored") == 0, (
        "another leader tells it"
    )


async def test_a_replaced_leader_refuses_notifications() -> None:
    site = Site()
    site.notifier._epoch = lambda: None
    with pytest.raises(NoLeader):
        await site.notifier.notify(make_notification())
    assert await site.notifier.tick() == []


async def test_a_restored_cluster_sends_nothing_until_a_process_is_released() -> None:
    """It may be a sandbox, whose routes lead to people who look after the real one."""
    site = Site(heartbeat_ms=60_000)
    await site.notifier.notify(make_notification("before"))
    begin = c.BeginGeneration(generation=NOW_MS, cause="restore")
    site.replica.say(begin_generation=begin)
    assert site.kept == []
    site.replica.say(claim_leadership=c.ClaimLeadership(node="n1", rules_version=RULES_VERSION))
    await site.notifier.notify(make_notification())
    assert await site.round() == []
    site.replica.at_ms += 600_000
    released = c.ReleaseProcess(environment=ENVIRONMENT, process="orders", assume="verify")
    site.replica.say(release_process=released)
    assert sorted(await site.round()) == [["a"], [f"heartbeat:{ENVIRONMENT}/ops:{NOW_MS}"]]


async def test_an_acknowledged_alert_is_not_repeated_but_its_resolution_is_sent() -> None:
    site = Site(repeat_ms=1)
    state, epoch = site.replica.state, site.replica.state.epoch
    began = c.RecordAlerts.Began(id="d1", name="NoLeader", severity="page", text="No leader")
    site.replica.say(record_alerts=c.RecordAlerts(epoch=epoch, began=[began]))
    notice = notice_for_alert(state.alerts.fired["d1"])
    await site.notifier.notify(notice)
    assert await site.round() == [[notice.id]]
    site.replica.at_ms += 10
    site.replica.say(record_alerts=c.RecordAlerts(epoch=epoch))
    assert await site.round() == [[notice.id]]
    site.replica.at_ms += 10
    site.replica.say(acknowledge_alert=c.AcknowledgeAlert(id="d1", reason="on it"))
    assert await site.round() == []
    site.replica.say(record_alerts=c.RecordAlerts(epoch=epoch, over=["d1"]))
    await site.notifier.notify(notice_for_alert(state.alerts.fired["d1"]))
    assert await site.round() == [[notice.id]]
    assert [order.delivery.notices[0].state for order in site.sent[-2:]] == ["firing", "resolved"]


async def test_a_recurring_event_is_sent_once_per_window() -> None:
    site = Site(group_ms=10_000)
    sent: list[int] = []
    for second in range(33):
        happened = make_notification("late", kind="deadline", title=f"late ({second + 1} times)")
        site.replica.at_ms = NOW_MS + second * 1_000
        await site.notifier.notify(replace(happened, at_ms=site.replica.at_ms))
        sent += [second for _ in await site.round()]
    assert sent == [10, 21, 32]


async def test_an_event_that_recurs_during_delivery_waits_for_the_next_window() -> None:
    site = Site(group_ms=10_000)
    await site.notifier.notify(make_notification("late", kind="deadline"))
    site.replica.at_ms = NOW_MS + 10_000
    site.replica.say(record_alerts=c.RecordAlerts(epoch=site.replica.state.epoch))
    (message,) = await site.notifier.tick()
    again = make_notification("late", kind="deadline", title="late (2 times)")
    await site.notifier.notify(replace(again, at_ms=NOW_MS + 10_000))
    await message
    assert await site.round() == []
    site.replica.at_ms += 10_000
    site.replica.say(record_alerts=c.RecordAlerts(epoch=site.replica.state.epoch))
    assert await site.round() == [["late"]]


async def test_while_the_log_takes_nothing_people_are_not_told_the_same_each_second() -> None:
    site = Site()
    await site.notifier.notify(make_notification())
    site.has_majority = False
    assert [await site.round() for _ in range(3)] == [[["a"]], [], []]
    site.now_s += 5
    assert await site.round() == [["a"]]
    site.now_s += 5
    assert await site.round() == []


async def test_the_end_of_more_alerts_than_are_remembered_is_told_of_each() -> None:
    site = Site(repeat_ms=1)
    state, epoch = site.replica.state, site.replica.state.epoch
    ids = [f"d{at}" for at in range(RESOLVED_MAX + 50)]
    began = [c.RecordAlerts.Began(id=id_, name="NoLeader", severity="page") for id_ in ids]
    site.replica.say(record_alerts=c.RecordAlerts(epoch=epoch, began=began))
    for fired in list(state.alerts.fired.values()):
        await site.notifier.notify(notice_for_alert(fired))
    result = [c.RecordAlerts.Told(id=id_, since_ms=NOW_MS, state="firing") for id_ in ids]
    site.replica.say(record_alerts=c.RecordAlerts(epoch=epoch, told=result))
    assert [len(one) for one in await site.round()] == [len(ids)]
    site.replica.at_ms += 10
    site.replica.say(record_alerts=c.RecordAlerts(epoch=epoch, over=ids))
    for fired in list(state.alerts.fired.values()):
        await site.notifier.notify(notice_for_alert(fired))
    for _ in range(4):
        await site.round()
    assert site.kept == []
    assert {one.state for one in site.sent[-1].delivery.notices} == {"resolved"}


async def _rounds(site: Site, count: int) -> set[str]:
    """Notices that arrived within so many rounds, five seconds apart."""
    for _ in range(count):
        await site.round()
        site.now_s += 5
    notices = site.replica.state.controls.notices.values()
    return {one.notice.id for one in notices if one.deliveries}


async def test_a_notification_refused_by_its_receiver_blocks_no_other() -> None:
    site = Site()
    site.refuses = lambda said: "http_400" if any(n.id == "bad" for n in said.notices) else ""
    for id_ in ("bad", *"abcdefg"):
        await site.notifier.notify(make_notification(id_))
    assert await _rounds(site, 8) == set("abcdefg")
    await site.notifier.notify(make_notification("new"))
    assert "new" in await _rounds(site, 4)
    asked = sum(any(n.id == "bad" for n in one.delivery.notices) for one in site.sent)
    site.refuses = lambda _: ""
    assert "bad" in await _rounds(site, 20)
    assert asked < 8, "it is tried less and less often"


async def test_a_message_that_is_too_large_for_its_receiver_is_divided() -> None:
    site = Site()
    site.refuses = lambda said: "http_413" if len(said.notices) > 30 else ""
    for number in range(100):
        await site.notifier.notify(make_notification(f"a{number}"))
    assert len(await _rounds(site, 12)) == 100
    assert len(site.sent) < 12


async def test_a_message_that_arrives_while_the_next_ones_are_planned_is_not_sent_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    site = Site()
    await site.notifier.notify(make_notification())
    (first,) = await site.notifier.tick()
    await site.notifier.notify(make_notification("over", severity="ticket", state="resolved"))
    propose = site._propose

    async def slowly(commands: Sequence[c.Command]) -> GroupResult:
        monkeypatch.setattr(site.notifier, "_propose", propose)
        await first
        return await propose(commands)

    monkeypatch.setattr(site.notifier, "_propose", slowly)
    assert await site.notifier.tick() == []
    assert await site.round() == []
    assert len(site.sent) == 1
