"""A notification stays in the replicated state until it is delivered."""

from typing import Any

from molecule.cluster.rules.reporting import notification_outbox
from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.records.notification import PendingNotification, RouteDelivery
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica, reason

MINUTE_MS = 60_000


def a_notice(name: str = "a1", **fields: Any) -> wire.Notice:
    defaults = {"kind": "alert", "name": "NoLeader", "severity": "page", "state": "firing"}
    return wire.Notice(id=name, **{**defaults, "title": "No leader", "at_ms": NOW_MS, **fields})


def tell(replica: Replica, *said: wire.Notice, epoch: int | None = None) -> Outcome:
    by = replica.state.epoch if epoch is None else epoch
    return replica.say(tell_notices=wire.TellNotices(epoch=by, notices=said))


def record(replica: Replica, **said: Any) -> Outcome:
    return replica.say(record_notices=wire.RecordNotices(epoch=replica.state.epoch, **said))


def heard(name: str = "a1", state: str = "firing", at_ms: int = NOW_MS) -> Any:
    return wire.RecordNotices.Told(id=name, route="test/ops", state=state, at_ms=at_ms)


def kept(replica: Replica) -> dict[str, PendingNotification]:
    return replica.state.controls.notices


def test_a_notification_is_stored_once_and_keeps_its_deliveries_when_resolved() -> None:
    replica = Replica()
    assert tell(replica, a_notice()) == Applied(1)
    assert tell(replica, a_notice()) == Applied(0)
    assert record(replica, told=[heard()]) == Applied(1)
    assert tell(replica, a_notice(state="resolved", at_ms=NOW_MS + 1)) == Applied(1)
    assert kept(replica)["a1"].deliveries == {"test/ops": RouteDelivery("firing", NOW_MS)}
    # A message about the firing one that was under way says nothing of its end.
    assert record(replica, told=[heard()]) == Applied(0)
    assert record(replica, done=[heard(state="resolved", at_ms=NOW_MS + 1)]) == Applied(1)
    assert kept(replica) == {}


def test_a_breach_that_recurs_just_before_its_removal_is_notified_again() -> None:
    replica = Replica()
    replica.deploy("nightly", deadline=wire.Deadline(within_ms=MINUTE_MS, notify="ops"))
    tokens = {name: replica.start(name, process="nightly") for name in ("e1", "e2")}
    replica.at_ms += 2 * MINUTE_MS
    replica.end("e1", tokens["e1"])
    ((name, first),) = kept(replica).items()
    result = heard(name, at_ms=first.notice.at_ms)
    assert record(replica, told=[result]) == Applied(1)
    # The leader has seen that all have heard of it, and says so behind the next one.
    replica.end("e2", tokens["e2"])
    assert record(replica, done=[result]) == Applied(0)
    assert kept(replica)[name].deliveries == {}
    assert "e2" in kept(replica)[name].notice.text


def test_a_leader_that_was_replaced_says_nothing_any_more() -> None:
    replica = Replica()
    assert reason(tell(replica, a_notice(), epoch=9)) == "stale_epoch"
    assert reason(replica.say(record_notices=wire.RecordNotices(epoch=9))) == "stale_epoch"


def test_a_restored_state_has_the_same_notices() -> None:
    replica = Replica()
    tell(replica, a_notice(labels={"b": "2", "a": "1"}, route="ops", environment=ENVIRONMENT))
    record(replica, told=[heard()])
    restored = state_decoder.load_state(
        state_encoder.all_rows(replica.state), index=replica.state.index
    )
    assert restored.controls.notices == kept(replica)


def test_when_there_is_no_room_what_matters_least_gives_way() -> None:
    replica = Replica()
    many = [a_notice(f"t{at}", severity="ticket") for at in range(notification_outbox.PENDING_MAX)]
    tell(replica, *many)
    assert tell(replica, a_notice("i", severity="info")) == Applied(0)
    assert tell(replica, a_notice("p")) == Applied(1)
    assert "p" in kept(replica)
    assert "t0" not in kept(replica)
    assert len(kept(replica)) == notification_outbox.PENDING_MAX


def test_a_step_says_a_thing_once_however_often_it_is_repeated() -> None:
    replica = Replica()
    token = replica.start("e1")
    result = wire.Notice(route="ops", severity="info", title="Hello", labels={"a": "1"})

    def send(by: int = token) -> Outcome:
        return replica.say(
            send_notice=wire.SendNotice(execution="e1", token=by, effect_key="k", notice=result)
        )

    assert isinstance(send(), Applied)
    assert isinstance(send(), Applied)
    (one,) = kept(replica).values()
    assert (one.route, one.notice.kind, one.notice.environment) == ("ops", "step", ENVIRONMENT)
    assert one.notice.labels == {"a": "1", "process": "orders", "execution": "e1"}
    assert reason(send(token - 1)) == "stale_token"


def test_an_approval_tells_its_route_how_to_decide_and_only_once() -> None:
    replica = Replica()
    asks = wire.Awaited(name="approval:ok", correlation="c1", notify="desk")
    replica.end("e1", replica.start("e1"), "WAITING", awaited=[asks])
    (one,) = kept(replica).values()
    assert (one.route, one.notice.kind, one.notice.id) == ("desk", "approval", "e1.c1")
    assert "molecule approval decide e1.c1" in one.notice.text
    silent = wire.Awaited(name="approval:ok", correlation="c2")
    replica.end("e2", replica.start("e2"), "WAITING", awaited=[silent])
    assert len(kept(replica)) == 1


def test_a_broken_deadline_tells_its_route_with_how_often() -> None:
    replica = Replica()
    deadline = wire.Deadline(within_ms=MINUTE_MS, notify="ops")
    replica.deploy("nightly", deadline=deadline)
    tokens = {name: replica.start(name, process="nightly") for name in ("e1", "e2")}
    replica.at_ms += 2 * MINUTE_MS
    for name, token in tokens.items():
        replica.end(name, token)
    (one,) = kept(replica).values()
    assert (one.route, one.notice.severity) == ("ops", "page")
    assert one.notice.title == "nightly is late (2 times)"
    assert "e2" in one.notice.text


def test_a_deadline_notification_without_a_count_restarts_at_one() -> None:
    replica = Replica()
    name = "deadline:test/nightly/late"
    replica.deploy("nightly", deadline=wire.Deadline(within_ms=MINUTE_MS, notify="ops"))
    tell(replica, a_notice(name))
    token = replica.start("e1", process="nightly")
    replica.at_ms += 2 * MINUTE_MS
    replica.end("e1", token)
    assert kept(replica)[name].notice.labels["times"] == "1"


def test_earlier_rules_know_no_routes() -> None:
    replica = Replica(rules=5)
    replica.deploy("nightly", deadline=wire.Deadline(within_ms=MINUTE_MS, notify="ops"))
    token = replica.start("e1", process="nightly")
    replica.at_ms += 2 * MINUTE_MS
    replica.end("e1", token)
    assert kept(replica) == {}
