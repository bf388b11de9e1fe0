"""A connection override applies until an operator removes it."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.scheduler.explanations import wait_causes
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason
from tests.unit.cluster.rules.scheduling.test_connection_gates import (
    CRM,
    LIMITED,
    a_replica,
    activate,
    crm,
    end,
    given,
    go_on,
    hold,
    permits,
    phase,
    told,
)

FREE = wire.GatePolicy(connection="crm")
ANNA = wire.Actor(kind="user", name="anna")


def steer(replica: Replica, lever: str, **fields: object) -> Outcome:
    result = wire.SteerConnection(
        environment=ENVIRONMENT,
        connection="crm",
        lever=lever,
        actor=ANNA,
        **fields,  # type: ignore[arg-type]  # fields of the message
    )
    return replica.say(steer_connection=result)


@pytest.mark.parametrize("policy", [FREE, CRM, LIMITED])
@pytest.mark.parametrize(("lever", "back"), [("pause", "resume"), ("trip", "reset")])
def test_an_override_blocks_all_calls_and_lifting_it_resumes_them_gradually(
    policy: wire.GatePolicy, lever: str, back: str
) -> None:
    replica = a_replica(policy)
    steer(replica, lever)
    hold(replica, "e1", "e2", "e3", "e4")
    replica.at_ms += 3_600_000
    assert (phase(replica), go_on(replica)) == ("open", [])
    steer(replica, back)
    waves = []
    while wave := go_on(replica):
        waves.append(wave)
        told(replica, well=tuple(wave))
        end(replica, *wave)
    assert waves == [["e1"], ["e2", "e3"], ["e4"]]
    assert (phase(replica), crm(replica).is_overridden_or_open) == ("closed", False)
    assert state_checks.violations(replica.state) == []


def test_a_pause_revokes_unused_trial_passes() -> None:
    replica = a_replica(CRM)
    told(replica, 3)
    hold(replica, "e1")
    replica.at_ms += 60_000
    assert go_on(replica) == ["e1"]
    steer(replica, "pause")
    assert crm(replica).passes == {}


def test_resuming_without_waiters_closes_the_breaker_at_once() -> None:
    replica = a_replica(CRM)
    steer(replica, "pause")
    steer(replica, "resume")
    assert phase(replica) == "closed"


def test_pause_and_trip_are_lifted_independently() -> None:
    replica = a_replica(CRM)
    steer(replica, "trip")
    steer(replica, "pause")
    steer(replica, "resume")
    assert phase(replica) == "open"
    steer(replica, "reset")
    assert phase(replica) == "closed"


def test_reset_closes_what_failures_opened_and_resume_does_not() -> None:
    replica = a_replica(CRM)
    told(replica, 3)
    steer(replica, "pause")
    steer(replica, "resume")
    assert phase(replica) == "open"
    steer(replica, "reset")
    assert phase(replica) == "closed"


def test_a_breaker_reset_during_a_pause_lets_calls_resume_afterwards() -> None:
    replica = a_replica(CRM)
    told(replica, 3)
    hold(replica, "e1")
    steer(replica, "pause")
    steer(replica, "reset")
    assert (phase(replica), go_on(replica)) == ("open", [])
    steer(replica, "resume")
    assert go_on(replica) == ["e1"]
    assert state_checks.violations(replica.state) == []


def test_without_a_breaker_a_failed_call_of_those_that_go_first_opens_nothing() -> None:
    replica = a_replica(FREE)
    steer(replica, "pause")
    hold(replica, "e1", "e2", "e3")
    steer(replica, "resume")
    assert go_on(replica) == ["e1"]
    told(replica, wrong=("e1",))
    assert (phase(replica), crm(replica).trips) == ("half_open", 0)
    assert go_on(replica) == ["e2"], "one at a time, as long as none goes well"


def test_a_limit_counts_instead_of_the_written_rate_until_it_is_taken_back() -> None:
    replica = a_replica(LIMITED)
    steer(replica, "limit", rate_limit=1, rate_per_ms=60_000)
    assert given(permits(replica, 10)) == 1
    activate(replica, "v2")
    assert crm(replica).policy.rate_limit == 1
    steer(replica, "limit")
    assert (crm(replica).policy.rate_limit, crm(replica).overrides) == (2, {})


def test_a_version_that_comes_meanwhile_counts_when_the_limit_is_taken_back() -> None:
    replica = a_replica(FREE)
    steer(replica, "limit", rate_limit=7, rate_per_ms=1_000)
    replica.say(
        put_version=wire.PutVersion(
            process="orders",
            version="v3",
            options=wire.VersionOptions(gates=[CRM]),
            package=wire.Payload(inline=b"package"),
        )
    )
    activate(replica, "v3")
    policy = crm(replica).policy
    assert (policy.rate_limit, policy.failures) == (7, 3)
    steer(replica, "limit")
    policy = crm(replica).policy
    assert (policy.rate_limit, policy.failures) == (0, 3)


def test_a_repeated_override_keeps_its_first_reason() -> None:
    replica = a_replica(FREE)
    steer(replica, "pause", reason="the desk moves")
    replica.at_ms += 5_000
    assert isinstance(steer(replica, "pause", reason="again"), Applied)
    assert crm(replica).overrides["pause"].reason == "the desk moves"


@pytest.mark.parametrize(
    ("lever", "fields", "code"),
    [
        ("push", {}, "invalid"),
        ("limit", {"rate_limit": -1, "rate_per_ms": 5}, "invalid"),
        ("limit", {"rate_limit": 1}, "invalid"),
    ],
)
def test_an_invalid_override_is_refused(lever: str, fields: dict[str, int], code: str) -> None:
    replica = a_replica(FREE)
    assert reason(steer(replica, lever, **fields)) == code
    assert crm(replica).overrides == {}


def test_an_override_of_an_unknown_connection_is_refused() -> None:
    result = wire.SteerConnection(environment=ENVIRONMENT, connection="other", lever="pause")
    assert reason(a_replica(FREE).say(steer_connection=result)) == "unknown_connection"


def test_why_names_the_actor_of_a_pause_and_the_gradual_resume() -> None:
    replica = a_replica(FREE)
    steer(replica, "pause", reason="the desk moves")
    hold(replica, "e1")
    held, _ = wait_causes.gate_causes(replica.state, "e1")
    assert "blocked by user:anna: the desk moves" in held.text
    assert held.index == crm(replica).overrides["pause"].index > 0
    steer(replica, "resume")
    let_go, _ = wait_causes.gate_causes(replica.state, "e1")
    assert "resuming with a single call" in let_go.text


def test_why_does_not_say_that_the_breaker_of_a_paused_connection_is_open() -> None:
    replica = a_replica(CRM)
    steer(replica, "pause")
    hold(replica, "e1")
    *_, place = wait_causes.gate_causes(replica.state, "e1")
    assert "whose circuit breaker is closed" in place.text


def test_overrides_are_in_the_snapshot() -> None:
    replica = a_replica(CRM)
    steer(replica, "trip", reason="a")
    steer(replica, "pause", reason="b")
    steer(replica, "limit", rate_limit=3, rate_per_ms=1_000)
    machine = replica.machine
    twin = StateMachine.restore(machine.rows(), index=machine.index, term=1, rolling_hash=b"")
    assert twin.state_hash() == machine.state_hash()
    assert twin.state.connections == machine.state.connections
    assert list(twin.state.connections[ENVIRONMENT, "crm"].overrides) == ["trip", "pause", "limit"]
