"""A decision is taken once, and only while its execution waits for it."""

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.queries.approvals import pending_correlations
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import NOW_MS, Replica, reason

PENDING, WAITING = ExecutionState.PENDING, ExecutionState.WAITING
ASKS = wire.Awaited(name="approval:ok", correlation="c1")


def decide(
    replica: Replica, choice: str = "approve", *, of: str = "c1", by: str = "ann"
) -> Outcome:
    signal = wire.SignalExecution(
        execution="e1",
        signal=f"approval:{of}",
        name="approval:ok",
        correlation=of,
        body_digest=f"{choice} {by}",
        payload=wire.Payload(inline=b"1"),
        actor=wire.Actor(kind="user", name=by),
    )
    result = wire.DecideApproval(signal=signal, choice=choice, comment="fine")
    return replica.say(decide_approval=result)


def waiting(*awaited: wire.Awaited) -> Replica:
    replica = Replica()
    replica.end("e1", replica.start("e1"), "WAITING", awaited=awaited or [ASKS])
    return replica


def test_a_decision_ends_the_wait_and_stands_in_the_timeline() -> None:
    replica = waiting()
    signal = wire.SignalExecution(
        execution="e1", signal="approval:c1", name="approval:ok", correlation="c1"
    )
    actual = wire.DecideApproval(signal=signal, choice="approve", comment="fine")
    result = replica.result(decide_approval=actual)
    execution = replica.execution("e1")
    assert (execution.state, execution.reason) == (PENDING, "decided")
    (line,) = [row for row in result.changes.timeline if row.kind == "decided"]
    fields = {
        "approval": "e1.c1",
        "step": "ok",
        "choice": "approve",
        "comment": "fine",
        "actor": "",
    }
    assert line.facts == fields


def test_another_decision_is_refused_with_the_first_one_and_the_same_again_is_not() -> None:
    replica = waiting()
    assert isinstance(decide(replica), Applied)
    replica.at_ms += 1_000
    refused = Rejected("decided", {"choice": "approve", "by": "user:ann", "at_ms": NOW_MS})
    assert decide(replica, "reject") == refused
    assert decide(replica, by="bob") == refused
    again = decide(replica)
    assert isinstance(again, Applied)
    assert again.facts["repeated"] is True


def test_a_decision_is_refused_while_the_execution_is_pending_or_running() -> None:
    replica = waiting()
    replica.say(
        release_execution=wire.ReleaseExecution(
            epoch=replica.state.epoch, execution="e1", wait_number=1
        )
    )
    assert decide(replica) == Rejected("not_asked", {"state": "PENDING"})
    replica.assign("e1")
    assert decide(replica) == Rejected("not_asked", {"state": "ASSIGNED"})
    assert replica.execution("e1").signals == {}, "nobody is told that it counts"


@pytest.mark.parametrize("of", ["c2", ""])
def test_a_decision_on_an_approval_that_is_not_awaited_is_refused(of: str) -> None:
    assert decide(waiting(), of=of) == Rejected("not_asked", {"state": "WAITING"})
    assert reason(decide(waiting(), "")) == "not_asked"


def test_deciding_one_of_two_approvals_resumes_the_execution_and_the_other_is_asked_again() -> None:
    other = wire.Awaited(name="approval:ok", correlation="c2")
    replica = waiting(ASKS, other)
    decide(replica)
    assert reason(decide(replica, of="c2")) == "not_asked"
    token = replica.assign("e1")
    assert isinstance(token, Applied)
    replica.checkpoint("e1", token.value, 1, consumed=["approval:c1"])
    replica.end("e1", token.value, "WAITING", awaited=[other])
    assert reason(decide(replica, "reject")) == "decided", "taken, and still known"
    assert isinstance(decide(replica, of="c2"), Applied)


def test_after_the_end_only_the_same_decision_is_known() -> None:
    replica = waiting()
    decide(replica)
    token = replica.assign("e1")
    assert isinstance(token, Applied)
    replica.end("e1", token.value)
    assert isinstance(decide(replica), Applied)
    assert reason(decide(replica, "reject")) == "wrong_state"


def test_a_decision_and_its_actor_survive_a_snapshot() -> None:
    replica = waiting()
    decide(replica)
    machine = replica.machine
    twin = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert twin.state_hash() == machine.state_hash()
    (signal,) = twin.state.executions[ExecutionId("e1")].signals.values()
    assert (signal.choice, signal.actor) == ("approve", "user:ann")


def test_a_running_execution_accepts_decisions_on_the_approvals_that_it_lists():
    replica = Replica()
    token = replica.start("e1")
    first = wire.Awaited(name="approval:ok", correlation="c1", notify="desk")
    second = wire.Awaited(name="approval:ok", correlation="c2")
    result = replica.checkpoint("e1", token, 1, approvals=[first, second], counts_signals=True)
    assert result.outcomes[0].facts == {"value": 0}
    assert list(replica.state.controls.notices) == ["e1.c1"]
    assert isinstance(decide(replica), Applied)
    assert pending_correlations(replica.execution("e1")) == ["c2"]

    assert replica.checkpoint("e1", token, 2, counts_signals=True).outcomes[0].facts == {"value": 1}
    assert reason(decide(replica, of="c2")) == "not_asked"


def test_the_approvals_of_a_running_execution_end_with_its_attempt():
    replica = Replica()
    token = replica.start("e1")
    replica.checkpoint("e1", token, 1, approvals=[ASKS])
    replica.end("e1", token, "PENDING")
    assert reason(decide(replica)) == "not_asked"
