"""Each deadline breach is reported once, by the log entry that causes it."""

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants.state_checks import violations
from molecule.cluster.state.cluster_state import Deployment
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.model.alerting.deadline import Breaches
from molecule.model.naming.ids import ExecutionId, ProcessName
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica, reason

MINUTE_MS = 60_000
PROCESS = "nightly"


def a_replica(*, rules: int = 5, **bounds: object) -> Replica:
    replica = Replica(rules=rules)
    replica.deploy(PROCESS, deadline=wire.Deadline(**bounds))  # type: ignore[arg-type]
    return replica


def deployment(replica: Replica) -> Deployment:
    return replica.state.deployments[ENVIRONMENT, ProcessName(PROCESS)]


def judge(replica: Replica, **fields: object) -> Outcome:
    command = wire.JudgeDeadline(
        epoch=replica.state.epoch,
        environment=ENVIRONMENT,
        process=PROCESS,
        **fields,  # type: ignore[arg-type]
    )
    return replica.say(judge_deadline=command)


def test_a_late_end_is_recorded_as_a_breach_and_keeps_its_state() -> None:
    replica = a_replica(within_ms=MINUTE_MS)
    first, second = (replica.start(name, process=PROCESS) for name in ("e1", "e2"))
    replica.at_ms = NOW_MS + MINUTE_MS
    assert replica.end("e1", first).changes.breaches == []
    replica.at_ms += 1
    changes = replica.end("e2", second).changes
    assert changes.breaches == [((ENVIRONMENT, PROCESS), "late")]
    (line,) = [line for line in changes.timeline if line.kind == "deadline_breached"]
    assert line.facts == {"breach": "late", "after_ms": MINUTE_MS + 1}
    assert replica.state.ended[ExecutionId("e2")].state is ExecutionState.COMPLETED
    assert deployment(replica).breaches == (Breaches("late", 1, replica.at_ms, "e2"),)


def test_a_late_running_execution_is_reported_once_and_not_ended() -> None:
    replica = a_replica(within_ms=MINUTE_MS)
    token = replica.start("e1", process=PROCESS)
    replica.submit("other")
    replica.at_ms = NOW_MS + 2 * MINUTE_MS
    assert judge(replica, late=["e1", "other", "nobody"]) == Applied(1)
    assert judge(replica, late=["e1"]) == Applied(0)
    assert replica.execution("e1").state is ExecutionState.ASSIGNED
    assert replica.end("e1", token).changes.breaches == []
    assert deployment(replica).breaches[0].times == 1


def test_a_document_count_out_of_bounds_is_a_breach_only_on_completion() -> None:
    replica = a_replica(documents_min=2, documents_max=3)
    recorded = {}
    for documents in (1, 2, 3, 4):
        token = replica.start(f"e{documents}", process=PROCESS)
        recorded[documents] = replica.end(
            f"e{documents}", token, documents=documents
        ).changes.breaches
    assert recorded == {
        1: [((ENVIRONMENT, PROCESS), "documents")],
        2: [],
        3: [],
        4: [((ENVIRONMENT, PROCESS), "documents")],
    }
    token = replica.start("e5", process=PROCESS)
    assert replica.end("e5", token, "FAILED").changes.breaches == []


def test_a_wall_clock_deadline_uses_the_due_time_set_by_the_leader() -> None:
    replica = a_replica(at="03:00", zone="Europe/Berlin")
    before = replica.start("e1", process=PROCESS)
    assert judge(replica, due_ms=NOW_MS + MINUTE_MS) == Applied(0)
    judge(replica, due_ms=5)
    replica.at_ms = NOW_MS + 2 * MINUTE_MS
    behind = replica.start("e2", process=PROCESS)
    replica.at_ms += 1
    assert replica.end("e2", behind).changes.breaches == []
    assert replica.end("e1", before).changes.breaches == [((ENVIRONMENT, PROCESS), "late")]


def fire(replica: Replica, next_ms: int) -> None:
    """The trigger says when it fires next."""
    name = f"{ENVIRONMENT}/{PROCESS}"
    assign = wire.AssignTrigger(
        epoch=replica.state.epoch,
        environment=ENVIRONMENT,
        process=PROCESS,
        node="n1",
        incarnation=replica.state.nodes[next(iter(replica.state.nodes))].incarnation,
    )
    token = replica.say(assign_trigger=assign)
    assert isinstance(token, Applied), token
    group = wire.RecordGroup(
        group=f"{name}/schedule",
        environment=ENVIRONMENT,
        process=PROCESS,
        trigger_token=token.value,
        next_ms=next_ms,
    )
    assert isinstance(replica.say(record_group=group), Applied)


def test_a_firing_that_never_ran_is_reported_once() -> None:
    replica = Replica()
    bounds = wire.Deadline(within_ms=MINUTE_MS)
    replica.deploy(PROCESS, trigger_on=True, has_trigger=True, deadline=bounds)
    fire(replica, NOW_MS + 5)
    assert judge(replica, never_ran_ms=NOW_MS + 5) == Applied(0)  # its time has not come
    replica.at_ms = NOW_MS + 2 * MINUTE_MS
    assert judge(replica, never_ran_ms=NOW_MS + 4) == Applied(0)
    assert judge(replica, never_ran_ms=NOW_MS + 5) == Applied(1)
    assert judge(replica, never_ran_ms=NOW_MS + 5) == Applied(0)
    assert deployment(replica).breaches == (Breaches("never_ran", 1, replica.at_ms, ""),)


def test_all_of_it_outlives_a_restore_and_the_next_version() -> None:
    replica = a_replica(within_ms=MINUTE_MS, documents_max=7)
    replica.start("e1", process=PROCESS)
    replica.at_ms = NOW_MS + 2 * MINUTE_MS
    judge(replica, late=["e1"], due_ms=replica.at_ms + 1)
    machine = replica.machine
    again = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert again.state.versions == machine.state.versions
    assert again.state.deployments == machine.state.deployments
    assert again.state.executions[ExecutionId("e1")].is_late
    assert again.state_hash() == machine.state_hash()
    replica.deploy(PROCESS, trigger_on=True)
    assert deployment(replica).breaches[0].times == 1
    assert violations(replica.state) == []


def test_an_old_leader_judges_nothing() -> None:
    replica = a_replica(within_ms=MINUTE_MS)
    old = wire.JudgeDeadline(epoch=99, environment=ENVIRONMENT, process=PROCESS)
    assert reason(replica.say(judge_deadline=old)) == "stale_epoch"
