"""Circuit breakers: opening, waiting, probing and closing."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.lifecycle import execution_json
from molecule.cluster.rules.scheduling import connection_gates
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.records.connection import Connection
from molecule.config import Limits
from molecule.model import instants
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.scheduler.explanations import execution_explanation, wait_causes
from molecule.scheduler.gate_releases import plan_releases
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

S = ExecutionState
CRM = wire.GatePolicy(connection="crm", failures=3, within_ms=10_000, open_ms=60_000)
LIMITED = wire.GatePolicy(connection="crm", rate_limit=2, rate_per_ms=1_000)


def a_replica(*policies: wire.GatePolicy, slots: int = 20) -> Replica:
    replica = Replica(nodes=1, slots=slots)
    replica.say(
        put_version=wire.PutVersion(
            process="orders",
            version="v2",
            options=wire.VersionOptions(gates=policies or (CRM,)),
            package=wire.Payload(inline=b"package"),
        )
    )
    activate(replica, "v2")
    return replica


def activate(replica: Replica, version: str) -> None:
    replica.say(
        activate_version=wire.ActivateVersion(
            environment=ENVIRONMENT, process="orders", version=version
        )
    )


def crm(replica: Replica) -> Connection:
    return replica.state.connections[ENVIRONMENT, "crm"]


def told(
    replica: Replica,
    failures: int = 0,
    *,
    well: tuple[str, ...] = (),
    wrong: tuple[str, ...] = (),
) -> Outcome:
    result = wire.RecordCalls(
        environment=ENVIRONMENT,
        connection="crm",
        failures=failures + len(wrong),
        succeeded=well,
        failed=wrong,
    )
    return replica.say(record_calls=result)


def hold(replica: Replica, *names: str, gate: str = "crm") -> None:
    """Each runs, comes to the closed gate and waits before it."""
    for name in names:
        if ExecutionId(name) not in replica.state.executions:
            replica.start(name, version="v2")
        token = replica.execution(name).token
        replica.end(name, token, "WAITING", reason="breaker", until_released=True, gate=gate)


def go_on(replica: Replica) -> list[str]:
    """One round of the planner, committed: who was let through, and each runs."""
    planned = list(plan_releases(replica.state, time_ms=replica.at_ms, limits=Limits()))
    for release in planned:
        assert isinstance(replica.say(release_execution=release), Applied)
    for release in planned:
        node = replica.state.nodes["n1"]  # type: ignore[index]  # a NodeId
        replica.say(
            assign_execution=wire.AssignExecution(
                epoch=replica.state.epoch,
                execution=release.execution,
                node="n1",
                incarnation=node.incarnation,
            )
        )
    assert state_checks.violations(replica.state) == []
    return [release.execution for release in planned]


def end(replica: Replica, *names: str) -> None:
    for name in names:
        replica.end(name, replica.execution(name).token, "COMPLETED")


def phase(replica: Replica) -> str:
    return connection_gates.phase(crm(replica), time_ms=replica.state.time_ms)


def test_failures_within_the_window_open_the_breaker() -> None:
    replica = a_replica()
    told(replica, 2)
    assert phase(replica) == "closed"
    told(replica, 1)
    assert phase(replica) == "open"
    assert crm(replica).open_until_ms == replica.at_ms + 60_000


def test_failures_of_long_ago_do_not_count() -> None:
    replica = a_replica()
    told(replica, 2)
    replica.at_ms += 10_000
    told(replica, 2)
    assert phase(replica) == "closed"


def test_an_opened_breaker_is_told_to_people() -> None:
    replica = a_replica()
    actual = wire.RecordCalls(environment=ENVIRONMENT, connection="crm", failures=3)
    result = replica.result(record_calls=actual)
    assert [alarm.name for alarm in result.changes.alarms] == ["breaker_opened"]


def test_a_waiter_holds_no_slot_and_resumes_only_after_the_open_period() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1")
    assert replica.execution("e1").state is S.WAITING
    assert not replica.state.nodes["n1"].held  # type: ignore[index]  # a NodeId
    assert go_on(replica) == []
    release = wire.ReleaseExecution(epoch=replica.state.epoch, execution="e1", wait_number=1)
    assert reason(replica.say(release_execution=release)) == "gate_closed"
    replica.at_ms += 60_000
    assert go_on(replica) == ["e1"]


def test_waiters_resume_in_order_of_acceptance_in_doubling_batches() -> None:
    replica = a_replica()
    names = [f"e{number}" for number in range(1, 9)]
    for name in names:
        replica.start(name, version="v2")
    told(replica, 3)
    hold(replica, *reversed(names))
    replica.at_ms += 60_000
    told(replica)
    order = []
    while waves := go_on(replica):
        order.append(waves)
        told(replica, well=tuple(waves))
        end(replica, *waves)
    assert order == [["e1"], ["e2", "e3"], ["e4", "e5", "e6", "e7"], ["e8"]]
    assert phase(replica) == "closed"


def test_a_failed_trial_opens_it_again() -> None:
    replica = a_replica()
    hold(replica, "e1", "e2")
    told(replica, 3)
    replica.at_ms += 60_000
    assert go_on(replica) == ["e1"]
    told(replica, wrong=("e1",))
    assert phase(replica) == "open"
    assert crm(replica).trips == 2
    hold(replica, "e1")
    assert [id_ for _, id_ in crm(replica).waiting] == ["e1", "e2"]


def test_a_late_failure_of_one_without_a_pass_does_not_open_it_again() -> None:
    replica = a_replica()
    told(replica, 3)
    replica.at_ms += 60_000
    told(replica, 5)
    assert phase(replica) == "half_open"


def test_a_cancelled_trial_passes_its_turn_on_and_leaves_the_breaker_half_open() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1", "e2")
    replica.at_ms += 60_000
    assert go_on(replica) == ["e1"]
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    assert phase(replica) == "half_open"
    assert go_on(replica) == ["e2"]


def test_a_lost_holder_keeps_its_pass() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1")
    replica.at_ms += 60_000
    go_on(replica)
    token = replica.execution("e1").token
    replica.end("e1", token, "PENDING", reason="drained")
    assert list(crm(replica).passes) == ["e1"]
    assert state_checks.violations(replica.state) == []


def test_an_unreported_trial_pass_expires_and_the_next_waiter_resumes() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1", "e2")
    replica.at_ms += 60_000
    assert go_on(replica) == ["e1"]
    assert go_on(replica) == []
    replica.at_ms += connection_gates.PASS_MS
    assert go_on(replica) == ["e2"]


def test_a_paused_process_lets_others_go_first() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1")
    replica.at_ms += 60_000
    paused = wire.PauseProcess(environment=ENVIRONMENT, process="orders", paused=True)
    replica.say(pause_process=paused)
    assert go_on(replica) == []


def test_however_many_of_a_paused_process_wait_others_go_on() -> None:
    replica = a_replica()
    replica.deploy("others")
    told(replica, 3)
    hold(replica, "e1", "e2", "e3")
    replica.start("o1", process="others")
    hold(replica, "o1")
    replica.say(
        pause_process=wire.PauseProcess(environment=ENVIRONMENT, process="orders", paused=True)
    )
    few = Limits(gate_waiting_seen_per_round_max=2)
    found = plan_releases(replica.state, time_ms=replica.at_ms + 60_000, limits=few)
    assert [release.execution for release in found] == ["o1"]


def test_removing_the_breaker_policy_resumes_all_waiters() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1", "e2")
    replica.say(
        put_version=wire.PutVersion(
            process="orders",
            version="v3",
            options=wire.VersionOptions(gates=[wire.GatePolicy(connection="crm")]),
            package=wire.Payload(inline=b"package"),
        )
    )
    activate(replica, "v3")
    assert phase(replica) == "closed"
    assert go_on(replica) == ["e1", "e2"]


def test_a_wait_for_an_unknown_connection_is_due_at_once() -> None:
    replica = a_replica()
    hold(replica, "e1", gate="unknown")
    assert list(replica.state.waits.due(replica.at_ms)) == ["e1"]


def test_a_timed_wait_at_an_open_breaker_ends_at_its_time() -> None:
    replica = a_replica()
    told(replica, 3)
    token = replica.start("e1", version="v2")
    until_ms = replica.at_ms + 5_000
    replica.end("e1", token, "WAITING", wait_until_ms=until_ms, gate="crm")
    replica.at_ms += 5_000
    release = wire.ReleaseExecution(epoch=replica.state.epoch, execution="e1", wait_number=1)
    assert isinstance(replica.say(release_execution=release), Applied)
    assert crm(replica).passes == {}
    assert state_checks.violations(replica.state) == []


@pytest.mark.parametrize("failures", [-1, connection_gates.FAILURES_REPORTED_MAX + 1])
def test_senseless_counts_are_refused(failures: int) -> None:
    assert reason(told(a_replica(), failures)) == "invalid"


def test_calls_of_a_connection_without_a_breaker_are_refused() -> None:
    assert reason(told(a_replica(LIMITED), 1)) == "no_breaker"


def permits(replica: Replica, count: int, **fields: object) -> Outcome:
    result = wire.TakePermits(
        environment=ENVIRONMENT,
        connection="crm",
        count=count,
        **fields,  # type: ignore[arg-type]  # fields of the message
    )
    return replica.say(take_permits=result)


def given(outcome: Outcome) -> int:
    assert isinstance(outcome, Applied)
    return outcome.value


def test_permits_are_given_up_to_the_horizon() -> None:
    replica = a_replica(LIMITED)
    # 1.1 s for two calls: 550 ms between them, and none further off than two seconds.
    assert given(permits(replica, 10)) == 4
    assert given(permits(replica, 10)) == 0
    replica.at_ms += 600
    assert given(permits(replica, 10)) == 1


def test_a_pass_is_used_by_a_permit() -> None:
    replica = a_replica(LIMITED)
    hold(replica, "e1")
    assert go_on(replica) == ["e1"]
    permits(replica, 1, executions=["e1"])
    assert crm(replica).passes == {}
    assert state_checks.violations(replica.state) == []


def test_no_more_are_let_through_than_there_are_permits() -> None:
    replica = a_replica(LIMITED)
    hold(replica, *(f"e{number}" for number in range(1, 9)))
    assert go_on(replica) == ["e1", "e2", "e3", "e4"]
    assert go_on(replica) == []
    permits(replica, 4, executions=["e1", "e2", "e3", "e4"])
    assert go_on(replica) == []
    replica.at_ms += 600
    assert go_on(replica) == ["e5"]


def test_why_reports_when_a_rate_limited_execution_may_resume() -> None:
    replica = a_replica(LIMITED)
    hold(replica, "e1", "e2", "e3")
    given(permits(replica, 4))
    (cause,) = wait_causes.gate_causes(replica.state, "e3")
    # Four are booked, two wait before it: its instant is the seventh, 550 ms from one to the next.
    assert cause.facts["expected_at_ms"] == replica.state.time_ms + 6 * 550
    assert instants.format_utc(cause.facts["expected_at_ms"]) in cause.text


def test_why_reports_until_when_a_breaker_is_open() -> None:
    replica = a_replica()
    replica.start("e1", version="v2")
    told(replica, 3)
    hold(replica, "e1")
    opened, _ = wait_causes.gate_causes(replica.state, "e1")
    assert instants.format_utc(crm(replica).open_until_ms) in opened.text


def test_breaker_and_rate_limiter_state_survive_a_snapshot() -> None:
    replica = a_replica(
        wire.GatePolicy(
            connection="crm",
            failures=3,
            within_ms=10_000,
            open_ms=60_000,
            rate_limit=50,
            rate_per_ms=1_000,
            rate_burst=5,
        )
    )
    permits(replica, 3)
    told(replica, 3)
    hold(replica, "e1", "e2", "e3")
    replica.at_ms += 60_000
    go_on(replica)
    machine = replica.machine
    twin = StateMachine.restore(machine.rows(), index=machine.index, term=1, rolling_hash=b"")
    assert twin.state_hash() == machine.state_hash()
    assert twin.state.connections == machine.state.connections


def test_why_gives_no_queue_position_for_an_execution_that_just_resumed() -> None:
    replica = a_replica()
    told(replica, 3)
    hold(replica, "e1")
    seen = execution_json.execution_view(replica.state, replica.execution("e1"))
    replica.at_ms += 60_000
    assert go_on(replica) == ["e1"]
    line = {"index": 7, "at_ms": 0, "node": "n1", "token": 1, "attempt": 1, "kind": "waiting"}
    lines = [{**line, "facts": {"reason": "breaker"}}]
    answers = execution_explanation.explain(seen, lines, replica.state, blockers={}, leader="n1")[
        "answers"
    ]
    assert all("it is number" not in answer["text"] for answer in answers)


def report_outage(replica: Replica, name: str) -> None:
    calls = wire.RecordCalls(
        environment=ENVIRONMENT, connection="crm", failures=1, failed=[name], outage=True
    )
    replica.say(record_calls=calls)


def test_the_automatic_breaker_backs_off_and_is_failing_until_a_probe_succeeds() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm"))
    replica.start("e1", version="v2")
    hold(replica, "e2", "e3")
    for open_s in (2, 4, 8, 16, 30, 30):
        report_outage(replica, "e1")
        hold(replica, "e1")
        assert crm(replica).open_until_ms - crm(replica).opened_at_ms == open_s * 1_000
        assert go_on(replica) == []
        replica.at_ms += open_s * 1_000
        assert go_on(replica) == ["e1"]
        assert connection_gates.is_failing(crm(replica), time_ms=replica.at_ms)
    told(replica, well=("e1",))
    assert not connection_gates.is_failing(crm(replica), time_ms=replica.at_ms)
    assert go_on(replica) == ["e2", "e3"]
    assert not crm(replica).is_overridden_or_open
    assert state_checks.violations(replica.state) == []


def test_why_does_not_guess_the_cause_of_an_outage() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm"))
    replica.start("e1", version="v2")
    report_outage(replica, "e1")  # A rejected credential is reported like a lost connection.
    hold(replica, "e1")
    opened, _ = wait_causes.gate_causes(replica.state, "e1")
    assert opened.text.startswith("crm keeps failing or refusing calls, so")


def test_an_automatic_breaker_without_waiting_work_raises_no_alert() -> None:
    replica = a_replica(wire.GatePolicy(connection="crm"))
    report_outage(replica, "e1")
    assert not connection_gates.is_failing(crm(replica), time_ms=replica.at_ms + 2_000)
