"""While compensation is pending, only the owner or an operator can fail an execution."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica, reason, stored
from tests.unit.cluster.handlers.executions.test_timeout_commands import (
    MINUTE_MS,
    a_replica,
    ended,
    fail,
    planned,
)

S = ExecutionState
STUCK = {"reason": "undo", "step": "book/cancel", "error_code": "http_403", "error": "no"}


def registered(replica: Replica, undo: str = "registered", process: str = "timed") -> int:
    token = replica.start("e1", process=process)
    replica.checkpoint("e1", token, 1, undo=undo)
    return token


def test_a_time_out_is_left_to_the_holder_who_undoes() -> None:
    replica = a_replica(timeout_ms=MINUTE_MS)
    registered(replica)
    replica.at_ms += MINUTE_MS
    assert planned(replica) == []
    assert reason(fail(replica)) == "to_undo"


def test_a_timeout_ends_a_wait_so_that_compensation_can_run() -> None:
    replica = a_replica(timeout_ms=MINUTE_MS)
    replica.end("e1", registered(replica), "WAITING", wait_until_ms=NOW_MS + 60 * MINUTE_MS)
    replica.at_ms += MINUTE_MS
    assert planned(replica) == ["timeout"]
    assert isinstance(fail(replica), Applied)
    execution = replica.execution("e1")
    assert (execution.state, execution.wait_until_ms) == (S.WAITING, NOW_MS + MINUTE_MS)
    assert planned(replica) == []


def test_a_delay_of_what_is_being_undone_is_not_cut_short() -> None:
    replica = a_replica(timeout_ms=MINUTE_MS)
    token = registered(replica, "running")
    replica.end("e1", token, "WAITING", wait_until_ms=NOW_MS + 60 * MINUTE_MS)
    replica.at_ms += MINUTE_MS
    assert planned(replica) == []
    assert reason(fail(replica)) == "to_undo"


def test_when_nothing_is_left_to_undo_a_time_out_ends_it_again() -> None:
    replica = a_replica(timeout_ms=MINUTE_MS)
    token = registered(replica)
    replica.checkpoint("e1", token, 2)
    replica.at_ms += MINUTE_MS
    assert isinstance(fail(replica), Applied)
    assert ended(replica) is S.FAILED


def test_a_failed_compensation_is_parked_until_an_operator_releases_or_fails_it() -> None:
    for release in (True, False):
        replica = a_replica()
        replica.end("e1", registered(replica), "COMPENSATION_FAILED", **STUCK)
        assert replica.execution("e1").state is S.COMPENSATION_FAILED
        assert replica.state.counts[S.COMPENSATION_FAILED] == 1
        assert not replica.state.nodes["n1"].held  # type: ignore[index]  # a NodeId
        if release:
            replica.say(release_parked=wire.ReleaseParked(execution="e1"))
            assert replica.execution("e1").state is S.PENDING
            assert replica.execution("e1").undo == "registered"
        else:
            replica.say(fail_parked=wire.FailParked(execution="e1"))
            assert ended(replica) is S.FAILED


def test_compensation_failed_is_refused_without_registered_compensation() -> None:
    replica = a_replica()
    outcome = replica.end("e1", registered(replica, ""), "COMPENSATION_FAILED", **STUCK)
    assert reason(outcome.outcomes[0]) == "invalid"


def test_a_person_who_gives_a_doubt_up_still_has_the_rest_undone() -> None:
    replica = a_replica()
    token = registered(replica)
    replica.intend("e1", token, "k1")
    replica.end("e1", token, "IN_DOUBT")
    replica.at_ms += 60_000
    answer = wire.Answer(effect_key="k1", answer="fail")
    replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=[answer]))
    assert replica.execution("e1").state is S.PENDING


def cancel(replica: Replica) -> Outcome:
    return replica.say(cancel_execution=wire.CancelExecution(execution="e1", reason="changed mind"))


def test_a_cancelled_execution_is_given_back_and_ends_when_all_is_undone() -> None:
    replica = a_replica()
    token = registered(replica)
    assert isinstance(cancel(replica), Applied)
    assert replica.execution("e1").is_cancel_pending
    replica.end("e1", token, "PENDING")
    replica.assign("e1", "n2")
    execution = replica.execution("e1")
    assert (execution.is_cancelled, execution.is_cancel_pending) == (True, False)
    cancel(replica)
    assert not replica.execution("e1").is_cancel_pending, "it undoes already"
    replica.end("e1", execution.token, "CANCELLED", reason="cancelled")
    assert ended(replica) is S.CANCELLED


@pytest.mark.parametrize("said", ["COMPLETED", "FAILED"])
def test_an_end_that_was_on_its_way_when_it_was_cancelled_does_not_count(said: str) -> None:
    replica = a_replica()
    token = registered(replica)
    cancel(replica)
    replica.end("e1", token, said, result=stored("d1"))
    assert replica.execution("e1").state is S.PENDING
    assert "d1" not in replica.state.documents


def test_cancelling_a_waiting_or_parked_execution_starts_compensation_at_once() -> None:
    for state in ("WAITING", "COMPENSATION_FAILED"):
        replica = a_replica()
        replica.end("e1", registered(replica), state, wait_until_ms=NOW_MS + MINUTE_MS)
        cancel(replica)
        assert replica.execution("e1").state is S.PENDING


def test_a_wait_that_was_on_its_way_when_it_was_cancelled_does_not_hold_it_up() -> None:
    replica = a_replica()
    token = registered(replica)
    cancel(replica)
    replica.end("e1", token, "WAITING", awaited=[wire.Awaited(name="never")])
    assert replica.execution("e1").state is S.PENDING
    token = replica.assign("e1").value  # type: ignore[union-attr]  # it was given
    replica.end("e1", token, "WAITING", wait_ms=5_000)
    assert replica.execution("e1").state is S.WAITING, "what undoes may wait for its next try"


def test_cancelling_a_quarantined_execution_in_doubt_is_refused_until_it_can_compensate() -> None:
    replica = a_replica(crash_budget=1)
    token = registered(replica)
    replica.intend("e1", token, "k1", timeout_ms=5_000)
    dead = wire.ReportWorkerDeath.Held(execution="e1", token=token, running_step="a", alone=True)
    replica.say(report_worker_death=wire.ReportWorkerDeath(node="n1", held=[dead]))
    refused = cancel(replica)
    assert isinstance(refused, Rejected)
    assert refused.reason == "too_early"
    assert replica.execution("e1").state is S.QUARANTINED
    replica.at_ms = int(refused.facts["not_before_ms"])
    assert isinstance(cancel(replica), Applied)
    assert replica.execution("e1").state is S.PENDING


def test_an_execution_replaced_under_a_newer_version_is_compensated_first() -> None:
    """That version has no `undo`, so it may have `overlap: replace`."""
    replica = a_replica(overlap="queue")
    token = registered(replica)
    options = wire.VersionOptions(overlap="replace")
    replica.say(put_version=wire.PutVersion(process="timed", version="v2", options=options))
    replica.say(
        activate_version=wire.ActivateVersion(
            environment=ENVIRONMENT, process="timed", version="v2"
        )
    )
    for name in ("e2", "e3"):
        replica.submit(name, process="timed")
        assert replica.execution("e1").is_cancel_pending
    assert ended(replica, "e2") is S.CANCELLED
    replica.end("e1", token, "PENDING")
    assert reason(replica.assign("e3")) == "key_held"
    replica.assign("e1", "n2")
    replica.end("e1", replica.execution("e1").token, "CANCELLED")
    assert ended(replica) is S.CANCELLED
    assert reason(replica.assign("e3")) == ""


def test_a_cancel_waits_for_the_answers_to_doubts() -> None:
    replica = a_replica()
    token = registered(replica)
    replica.intend("e1", token, "k1")
    replica.end("e1", token, "IN_DOUBT")
    cancel(replica)
    assert replica.execution("e1").state is S.IN_DOUBT
    answer = wire.Answer(effect_key="k1", answer="done")
    replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=[answer]))
    assert replica.execution("e1").state is S.PENDING
    assert replica.execution("e1").is_cancelled


def test_only_a_cancelled_execution_ends_as_cancelled_by_its_holder() -> None:
    replica = a_replica()
    outcome = replica.end("e1", registered(replica), "CANCELLED")
    assert reason(outcome.outcomes[0]) == "invalid"


def test_registered_compensation_and_a_pending_cancel_survive_a_snapshot() -> None:
    replica = a_replica()
    registered(replica)
    cancel(replica)
    machine = replica.machine
    twin = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert twin.state_hash() == machine.state_hash()
    execution = twin.state.executions[ExecutionId("e1")]
    assert (execution.undo, execution.is_cancel_pending) == ("registered", True)
