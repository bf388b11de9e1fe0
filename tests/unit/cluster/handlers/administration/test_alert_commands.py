"""Replicated alert state: firing, notified, acknowledged and silenced."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.handlers.administration import alert_commands
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.cluster.views import alert_views
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica

ADA = wire.Actor(kind="user", name="ada")


def began(id_: str = "1", name: str = "QuorumAtRisk", **labels: str) -> wire.RecordAlerts.Began:
    return wire.RecordAlerts.Began(id=id_, name=name, severity="page", labels=labels, text="risk")


def record(replica: Replica, **fields: object) -> object:
    result = wire.RecordAlerts(epoch=replica.state.epoch, **fields)  # type: ignore[arg-type]
    return replica.say(record_alerts=result)


def told(replica: Replica, id_: str, state: str) -> object:
    since_ms = replica.state.alerts.fired[id_].since_ms
    return record(replica, told=[wire.RecordAlerts.Told(id=id_, since_ms=since_ms, state=state)])


def to_tell(replica: Replica) -> list[str]:
    return [one.state for one in replica.state.alerts.fired.values() if one.needs_notification]


def test_an_alert_is_notified_when_it_fires_and_when_it_resolves() -> None:
    replica = Replica()
    assert record(replica, began=[began()]) == Applied(1)
    assert record(replica, began=[began()]) == Applied(0), "it fires already"
    assert to_tell(replica) == ["firing"]
    told(replica, "1", "firing")
    assert to_tell(replica) == []
    record(replica, over=["1"])
    assert to_tell(replica) == ["resolved"]
    told(replica, "1", "resolved")
    assert to_tell(replica) == []


def test_an_alert_resolved_before_its_first_notification_is_not_sent() -> None:
    replica = Replica()
    record(replica, began=[began()])
    record(replica, over=["1"])
    assert to_tell(replica) == []


def test_an_alert_that_begins_again_is_a_new_one() -> None:
    replica = Replica()
    record(replica, began=[began()])
    first_ms = replica.state.alerts.fired["1"].since_ms
    told(replica, "1", "firing")
    record(replica, over=["1"])
    replica.at_ms += 60_000
    record(replica, began=[began()])
    late = wire.RecordAlerts.Told(id="1", since_ms=first_ms, state="resolved")
    assert record(replica, told=[late]) == Applied(0), "it was about the one before"
    assert to_tell(replica) == ["firing"]


def test_an_old_leader_changes_nothing() -> None:
    replica = Replica()
    late = wire.RecordAlerts(epoch=replica.state.epoch - 1, began=[began()])
    assert isinstance(replica.say(record_alerts=late), Rejected)
    assert replica.state.alerts.fired == {}


def test_a_firing_alert_is_acknowledged_only_once() -> None:
    replica = Replica()
    taken = wire.AcknowledgeAlert(id="1", actor=ADA, reason="on my way")
    assert replica.say(acknowledge_alert=taken) == Rejected("unknown_alert", {"alert": "1"})
    record(replica, began=[began()])
    assert replica.say(acknowledge_alert=taken) == Applied(1)
    again = Applied(0, {"repeated": True, "by": "user:ada"})
    assert replica.say(acknowledge_alert=taken) == again
    record(replica, over=["1"])
    assert replica.say(acknowledge_alert=taken) == Rejected("alert_over", {"alert": "1"})


def test_a_silence_covers_alerts_with_its_labels_until_it_is_over() -> None:
    replica = Replica()
    record(replica, began=[began("1", process="orders"), began("2", process="mail")])
    result = wire.SilenceAlerts(
        id="s", name="QuorumAtRisk", labels={"process": "mail"}, for_ms=60_000, actor=ADA
    )
    until_ms = replica.state.time_ms + 60_000
    assert replica.say(silence_alerts=result) == Applied(until_ms)
    shown = alert_views.list_alerts(replica.state, include_resolved=False)
    assert {one["id"]: one["silent_until_ms"] for one in shown} == {"1": 0, "2": until_ms}
    replica.at_ms += 60_001
    record(replica)
    assert replica.state.alerts.silences == {}
    assert replica.say(end_silence=wire.EndSilence(id="s")) == Rejected(
        "unknown_silence", {"silence": "s"}
    )


@pytest.mark.parametrize("for_ms", [0, -1, alert_commands.SILENCE_MS_MAX + 1])
def test_a_silence_has_an_end(for_ms: int) -> None:
    result = wire.SilenceAlerts(id="s", name="*", for_ms=for_ms)
    assert Replica().say(silence_alerts=result) == Rejected("invalid", {"field": "for_ms"})


def test_both_tables_are_bounded_and_what_fires_is_never_dropped() -> None:
    replica = Replica()
    record(replica, began=[began("old")])
    for round_ in range(3):
        ids = [f"{round_}.{number}" for number in range(alert_commands.FIRING_MAX)]
        record(replica, began=[began(id_) for id_ in ids])
        assert sum(one.is_firing for one in replica.state.alerts.fired.values()) == (
            alert_commands.FIRING_MAX
        )
        record(replica, over=ids)
    assert replica.state.alerts.fired["old"].is_firing
    assert len(replica.state.alerts.fired) == alert_commands.RESOLVED_MAX + 1


def test_a_storm_of_tickets_leaves_room_for_a_page() -> None:
    replica = Replica()
    tickets = [began(f"t{number}") for number in range(alert_commands.FIRING_MAX + 1)]
    for ticket in tickets:
        ticket.severity = "ticket"
    page = began("gap")
    page.severity = "page"
    assert record(replica, began=tickets) == Applied(alert_commands.FIRING_MAX)
    assert record(replica, began=[page]) == Applied(1)
    assert replica.state.alerts.fired["gap"].is_firing


def test_a_test_fires_once() -> None:
    replica = Replica()
    result = wire.TestAlert(id="t", severity="ticket", actor=ADA)
    assert replica.say(test_alert=result) == Applied(1)
    assert replica.say(test_alert=result) == Applied(0, {"repeated": True})
    assert to_tell(replica) == ["firing"]


def test_all_of_it_survives_a_snapshot() -> None:
    replica = Replica()
    record(replica, began=[began(process="orders", environment="prod")])
    replica.say(acknowledge_alert=wire.AcknowledgeAlert(id="1", actor=ADA))
    replica.say(silence_alerts=wire.SilenceAlerts(id="s", name="*", for_ms=1, labels={"a": "b"}))
    machine = replica.machine
    again = StateMachine.restore(machine.rows(), index=machine.index, term=1, rolling_hash=b"1")
    assert again.state.alerts == replica.state.alerts
    assert again.state_hash() == machine.state_hash()
