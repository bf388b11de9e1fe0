"""Concurrency slots of a connection: taking, queueing and releasing."""

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.scheduler.explanations import wait_causes
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason
from tests.unit.cluster.rules.scheduling.test_connection_gates import (
    a_replica,
    activate,
    crm,
    go_on,
    hold,
    told,
)

TWO = wire.GatePolicy(connection="crm", at_once=2)
UNDER_WAY_MS = 30_000
LEASE_MS = 2_750


def take(
    replica: Replica, name: str, *, number: int = 1, token: int = 0, gives: int = 0
) -> Outcome:
    """Its request is about to leave."""
    return replica.say(
        take_place=wire.TakePlace(
            environment=ENVIRONMENT,
            connection="crm",
            execution=name,
            token=token or replica.execution(name).token,
            number=number,
            gives=gives,
            under_way_ms=UNDER_WAY_MS,
        )
    )


def give(replica: Replica, name: str, *, token: int, number: int = 1) -> None:
    """Its request was answered."""
    given = wire.GivePlace(
        environment=ENVIRONMENT, connection="crm", execution=name, token=token, number=number
    )
    assert isinstance(replica.say(give_place=given), Applied)


def start(replica: Replica, *names: str) -> None:
    for name in names:
        replica.start(name, version="v2")


def test_no_more_are_under_way_than_may_be_at_once() -> None:
    replica = a_replica(TWO)
    start(replica, "e1", "e2", "e3")
    assert [reason(take(replica, name)) for name in ("e1", "e2", "e3")] == ["", "", "at_once"]
    give(replica, "e1", token=replica.execution("e1").token)
    assert reason(take(replica, "e3")) == ""


def test_an_execution_may_hold_several_slots_and_a_repeated_take_counts_once() -> None:
    replica = a_replica(TWO)
    start(replica, "e1")
    assert [reason(take(replica, "e1", number=number)) for number in (1, 1, 2, 3)] == [
        "", "", "", "at_once",
    ]  # fmt: skip


def test_a_slot_is_passed_on_but_not_ahead_of_older_waiters() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm", at_once=1))
    start(replica, "e1", "e2")
    take(replica, "e2")
    assert reason(take(replica, "e2", number=2)) == "at_once"
    assert reason(take(replica, "e2", number=2, gives=1)) == ""
    assert len(crm(replica).places) == 1
    hold(replica, "e1")
    assert reason(take(replica, "e2", number=3, gives=2)) == "at_once"
    assert len(crm(replica).places) == 1, "what is refused changes nothing"


def test_a_held_slot_is_extended_despite_an_older_waiter_and_a_released_one_is_not() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm", at_once=1))
    start(replica, "e1", "e2")
    take(replica, "e2")
    (first_ms,) = crm(replica).places.values()
    hold(replica, "e1")
    replica.at_ms += 1_000
    assert reason(take(replica, "e2", gives=1)) == ""
    (extended_ms,) = crm(replica).places.values()
    assert extended_ms == replica.state.time_ms + UNDER_WAY_MS > first_ms
    give(replica, "e2", token=replica.execution("e2").token)
    assert reason(take(replica, "e2", gives=1)) == "at_once"
    assert crm(replica).places == {}


def test_waiters_resume_in_order_as_slots_are_released() -> None:
    replica = a_replica(TWO)
    start(replica, "e1", "e2", "e3", "e4", "e5")
    tokens = {name: replica.execution(name).token for name in ("e1", "e2")}
    take(replica, "e1")
    take(replica, "e2")
    hold(replica, "e4", "e3", "e5")
    assert go_on(replica) == []
    give(replica, "e2", token=tokens["e2"])
    assert go_on(replica) == ["e3"]
    assert go_on(replica) == [], "the place is kept for the one that was let through"
    start(replica, "e6")
    assert reason(take(replica, "e6")) == "at_once"
    assert reason(take(replica, "e3")) == ""
    assert crm(replica).passes == {}
    assert state_checks.violations(replica.state) == []


def test_an_execution_accepted_before_all_waiters_takes_a_slot_at_once() -> None:
    replica = a_replica(TWO)
    start(replica, "e1", "e2", "e3")
    hold(replica, "e2")
    assert reason(take(replica, "e3")) == "at_once"
    assert reason(take(replica, "e1")) == ""


def test_a_waiter_of_a_paused_process_blocks_no_other_process() -> None:
    replica = a_replica(TWO)
    replica.deploy("other")
    start(replica, "e1")
    hold(replica, "e1")
    replica.start("e2", process="other")
    assert reason(take(replica, "e2")) == "at_once"
    paused = wire.PauseProcess(environment=ENVIRONMENT, process="orders", paused=True)
    replica.say(pause_process=paused)
    assert reason(take(replica, "e2")) == ""


def test_a_released_slot_wakes_the_leader_when_an_execution_waits() -> None:
    replica = a_replica(TWO)
    start(replica, "e1", "e2")
    take(replica, "e1")
    token = replica.execution("e1").token
    given = wire.GivePlace(
        environment=ENVIRONMENT, connection="crm", execution="e1", token=token, number=1
    )
    hold(replica, "e2")
    assert replica.result(give_place=given).changes.gate_opened
    assert not replica.result(give_place=given).changes.gate_opened


def test_a_lost_worker_keeps_its_slot_until_its_request_is_certainly_over() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm", at_once=1))
    start(replica, "e1", "e2")
    take(replica, "e1")
    hold(replica, "e2")
    replica.register("n1", life="2", slots=9)
    replica.at_ms += UNDER_WAY_MS + LEASE_MS - 1
    assert go_on(replica) == []
    replica.at_ms += 1
    assert go_on(replica) == ["e2"]
    assert reason(take(replica, "e2")) == ""
    assert len(crm(replica).places) == 1


def test_a_stale_token_takes_no_slot() -> None:
    replica = a_replica(TWO)
    start(replica, "e1")
    assert reason(take(replica, "e1", token=99)) == "stale_token"
    assert crm(replica).places == {}


def test_an_open_breaker_refuses_a_slot_with_the_reason_breaker() -> None:
    both = wire.GatePolicy(
        connection="crm", failures=3, within_ms=10_000, open_ms=60_000, at_once=2
    )
    replica = a_replica(both)
    start(replica, "e1")
    told(replica, 3)
    assert reason(take(replica, "e1")) == "breaker"


def test_no_slot_is_recorded_after_the_limit_is_removed() -> None:
    replica = a_replica(TWO)
    start(replica, "e1", "e2", "e3")
    replica.say(
        put_version=wire.PutVersion(
            process="orders",
            version="v3",
            options=wire.VersionOptions(gates=[wire.GatePolicy(connection="crm")]),
            package=wire.Payload(inline=b"package"),
        )
    )
    activate(replica, "v3")
    assert [reason(take(replica, name)) for name in ("e1", "e2", "e3")] == [""] * 3
    assert crm(replica).places == {}


def test_a_forward_clock_jump_frees_no_slot() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm", at_once=1))
    start(replica, "e1", "e2")
    take(replica, "e1")
    day_ms = 86_400_000
    replica.at_ms += day_ms
    entry = wire.Entry(at_ms=replica.at_ms, set_forward_ms=day_ms)
    replica.machine.apply_entry(replica.machine.index + 1, 1, entry.SerializeToString())
    assert reason(take(replica, "e2")) == "at_once"
    replica.at_ms += UNDER_WAY_MS + LEASE_MS
    assert reason(take(replica, "e2")) == ""


def test_places_are_in_the_snapshot() -> None:
    replica = a_replica(TWO)
    start(replica, "e2", "e1")
    take(replica, "e2")
    take(replica, "e1")
    machine = replica.machine
    twin = StateMachine.restore(machine.rows(), index=machine.index, term=1, rolling_hash=b"")
    assert twin.state_hash() == machine.state_hash()
    assert twin.state.connections == machine.state.connections


def test_why_reports_how_many_requests_are_in_flight() -> None:
    replica = a_replica(TWO)
    start(replica, "e1", "e2", "e3")
    take(replica, "e1")
    take(replica, "e2")
    hold(replica, "e3")
    (cause,) = wait_causes.gate_causes(replica.state, "e3")
    assert "2 of at most 2 concurrent requests are in flight" in cause.text
    assert (cause.facts["at_once"], cause.facts["under_way"]) == (2, 2)
