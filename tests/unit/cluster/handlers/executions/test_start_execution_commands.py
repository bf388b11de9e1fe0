"""Dispatching executions: once per effect, with a depth limit and no self-deadlock."""

from typing import Any

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.model.naming.ids import ExecutionId, SignalId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

PENDING, WAITING = ExecutionState.PENDING, ExecutionState.WAITING


def dispatch(replica: Replica, by: str, token: int, started: str, **fields: Any) -> Outcome:
    """The holder of `by` starts an execution for an effect, in the first try under this id."""
    result = {"effect_key": "k", "sequence": 0, "wait": False, **fields}
    submission = replica.submission(
        started,
        idempotency_key=f"key of {result['effect_key']}",
        **result.pop("submission", {}),
    )
    return replica.say(
        dispatch_execution=wire.DispatchExecution(
            execution=by, token=token, submission=submission, **result
        )
    )


def value(outcome: Outcome) -> str:
    assert isinstance(outcome, Applied), outcome
    return str(outcome.facts["value"])


def ended(replica: Replica, name: str, state: str = "COMPLETED", **fields: Any) -> None:
    token = replica.assign(name)
    assert isinstance(token, Applied), token
    replica.end(name, token.value, state, **fields)


def waiting(**fields: Any) -> Replica:
    """e1 waits for e2, which it started."""
    replica = Replica()
    token = replica.start("e1")
    dispatch(replica, "e1", token, "e2", wait=True, **fields)
    replica.end("e1", token, "WAITING", awaited=[wire.Awaited(name="ended:e2")])
    return replica


def test_an_effect_starts_one_execution_across_repeats_and_owners() -> None:
    replica = Replica()
    token = replica.start("e1")
    assert value(dispatch(replica, "e1", token, "e2")) == "e2"
    assert value(dispatch(replica, "e1", token, "e3")) == "e2"
    replica.end("e1", token, "PENDING")
    later = replica.assign("e1")
    assert isinstance(later, Applied)
    assert value(dispatch(replica, "e1", later.value, "e4")) == "e2"
    assert reason(dispatch(replica, "e1", token, "e5")) == "stale_token"
    assert list(replica.state.executions) == ["e1", "e2"]


def test_a_started_execution_is_remembered_beyond_the_dedup_window() -> None:
    replica = Replica(dedup_window_ms=1_000)
    token = replica.start("e1")
    dispatch(replica, "e1", token, "e2")
    ended(replica, "e2")
    replica.at_ms += 3_600_000
    replica.submit("e9")
    assert ExecutionId("e2") not in replica.state.ended, "forgotten"
    assert value(dispatch(replica, "e1", token, "e3")) == "e2"


def test_a_copy_that_was_held_up_behind_a_checkpoint_starts_nothing() -> None:
    replica = Replica()
    token = replica.start("e1")
    dispatch(replica, "e1", token, "e2")
    replica.confirm("e1", token, "k")
    replica.checkpoint("e1", token, 1)
    late = dispatch(replica, "e1", token, "e3", effect_key="k")
    assert late == Rejected("stale_sequence", {"current": 1})


def test_a_chain_that_starts_itself_comes_to_its_end() -> None:
    replica = Replica(dispatch_depth_max=3)
    token = replica.start("e0")
    for depth in range(1, 4):
        dispatch(replica, f"e{depth - 1}", token, f"e{depth}", effect_key=f"k{depth}")
        outcome = replica.assign(f"e{depth}")
        assert isinstance(outcome, Applied)
        token = outcome.value
    refused = dispatch(replica, "e3", token, "e4", effect_key="k4")
    assert refused == Rejected("limit", {"limit": "dispatch_depth_max"})


def test_a_refused_start_is_not_remembered() -> None:
    replica = Replica(pending_executions_max=1)
    token = replica.start("e1")
    assert reason(dispatch(replica, "e1", token, "e2")) == "overloaded"
    assert replica.execution("e1").answers == {}
    there = {"environment": "other"}
    assert reason(dispatch(replica, "e1", token, "e2", submission=there)) == "invalid"
    nowhere = {"process": "nowhere"}
    assert reason(dispatch(replica, "e1", token, "e2", submission=nowhere)) == "unknown_process"


def test_the_end_of_what_it_waits_for_lets_it_go_on() -> None:
    replica = waiting()
    assert replica.execution("e1").state is WAITING
    ended(replica, "e2", result=wire.Payload(inline=b"[1]"))
    execution = replica.execution("e1")
    assert (execution.state, execution.reason) == (PENDING, "dispatched_ended")
    assert list(execution.signals) == ["ended:e2"]


def test_cancelling_a_started_execution_wakes_its_waiting_caller() -> None:
    replica = waiting()
    replica.say(cancel_execution=wire.CancelExecution(execution="e2"))
    assert replica.execution("e1").state is PENDING


def test_an_end_that_comes_before_the_wait_is_kept() -> None:
    replica = Replica()
    token = replica.start("e1")
    dispatch(replica, "e1", token, "e2", wait=True)
    ended(replica, "e2")
    replica.end("e1", token, "WAITING", awaited=[wire.Awaited(name="ended:e2")])
    assert replica.execution("e1").state is PENDING


def test_an_end_that_was_taken_leaves_nothing_behind() -> None:
    replica = waiting()
    ended(replica, "e2")
    token = replica.assign("e1")
    assert isinstance(token, Applied)
    replica.checkpoint("e1", token.value, 1, consumed=["ended:e2"])
    assert replica.execution("e1").signals == {}


def test_a_retry_of_the_caller_gets_what_completed_and_starts_anew_what_failed() -> None:
    replica = Replica()
    token = replica.start("e1")
    dispatch(replica, "e1", token, "good", effect_key="good", wait=True)
    dispatch(replica, "e1", token, "bad", effect_key="bad", wait=True)
    ended(replica, "good")
    ended(replica, "bad", "FAILED")
    replica.end("e1", token, "FAILED")
    again = replica.start("e9", origin="e1")
    assert value(dispatch(replica, "e9", again, "x1", effect_key="good", wait=True)) == "good"
    assert list(replica.execution("e9").signals) == ["ended:good"], "told at once"
    assert value(dispatch(replica, "e9", again, "x2", effect_key="bad", wait=True)) == "x2"
    assert value(dispatch(replica, "e9", again, "x3", effect_key="bad", wait=True)) == "x2"


def test_a_retry_waits_for_what_the_first_run_left_running() -> None:
    replica = Replica()
    token = replica.start("e1")
    dispatch(replica, "e1", token, "e2", wait=True)
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    again = replica.start("e9", origin="e1")
    assert value(dispatch(replica, "e9", again, "e3", wait=True)) == "e2"
    assert replica.execution("e2").callers == ("e9",)


def test_none_waits_for_one_that_needs_its_own_key() -> None:
    replica = Replica()
    replica.deploy("keyed", keyed=True, concurrency_limit=1)
    keyed = {"process": "keyed", "concurrency_key": "a"}
    token = replica.start("e1", **keyed)
    refused = dispatch(replica, "e1", token, "e2", wait=True, submission=keyed)
    assert refused == Rejected("waits_for_itself", {"concurrency_key": "a"})
    assert value(dispatch(replica, "e1", token, "e2", submission=keyed)) == "e2", "it may follow"
    dispatch(replica, "e1", token, "e3", wait=True, effect_key="between")
    between = replica.assign("e3")
    assert isinstance(between, Applied)
    refused = dispatch(replica, "e3", between.value, "e4", wait=True, submission=keyed)
    assert reason(refused) == "waits_for_itself"


def test_an_execution_can_be_replaced_by_the_one_it_starts() -> None:
    replica = Replica()
    replica.deploy("latest", overlap="replace")
    token = replica.start("e1", process="latest")
    assert value(dispatch(replica, "e1", token, "e2", submission={"process": "latest"})) == "e2"
    assert list(replica.state.executions) == ["e2"]
    assert state_checks.violations(replica.state) == []


def test_a_restarted_caller_gets_the_end_signal_again() -> None:
    replica = Replica()
    replica.deploy("again", failover="restart")
    token = replica.start("e1", process="again")
    dispatch(replica, "e1", token, "e2", wait=True)
    ended(replica, "e2")
    replica.confirm("e1", token, "k")
    replica.checkpoint("e1", token, 1, consumed=["ended:e2"])
    held = wire.ReportWorkerDeath.Held(execution="e1", token=token)
    replica.say(report_worker_death=wire.ReportWorkerDeath(node="n1", incarnation=1, held=[held]))
    assert not replica.execution("e1").signals[SignalId("ended:e2")].consumed
    later = replica.assign("e1")
    assert isinstance(later, Applied)
    assert value(dispatch(replica, "e1", later.value, "e3", wait=True, sequence=1)) == "e2"


def test_callers_and_depth_survive_a_snapshot() -> None:
    machine = waiting().machine
    twin = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert twin.state_hash() == machine.state_hash()
    started = twin.state.executions[ExecutionId("e2")]
    assert (started.depth, started.callers, started.environment) == (1, ("e1",), ENVIRONMENT)
