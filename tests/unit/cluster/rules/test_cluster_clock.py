"""Cluster time may jump forward, but an in-doubt wait counts elapsed time."""

from typing import Any

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import NOW_MS, Replica, reason

DAY_MS = 86_400_000
DOUBT_MS = 5_000 + 2_750


def in_doubt(**fields: Any) -> Replica:
    """One whose request may be under way for `DOUBT_MS` more."""
    replica = Replica()
    token = replica.start("e1", **fields)
    replica.intend("e1", token, "a")
    replica.end("e1", token, "IN_DOUBT")
    assert replica.execution("e1").state is ExecutionState.IN_DOUBT
    return replica


def set_forward(replica: Replica, set_ms: int, *, passed_ms: int = 0) -> None:
    """The leader stamps an entry after it did so, by so much in all."""
    replica.at_ms += passed_ms + set_ms
    entry = wire.Entry(at_ms=replica.at_ms, set_forward_ms=set_ms)
    replica.machine.apply_entry(replica.machine.index + 1, 1, entry.SerializeToString())
    assert state_checks.violations(replica.state) == []


def says_not_done(replica: Replica) -> str:
    answer = wire.Answer(effect_key="a", answer="not_done")
    result = wire.ResolveEffects(execution="e1", answers=[answer])
    outcome = replica.say(resolve_effects=result)
    return "" if isinstance(outcome, Applied) else reason(outcome)


def test_a_doubt_is_not_over_because_the_time_was_set() -> None:
    replica = in_doubt()
    set_forward(replica, DAY_MS)
    assert says_not_done(replica) == "too_early"
    replica.at_ms += DOUBT_MS - 1
    assert says_not_done(replica) == "too_early"
    replica.at_ms += 1
    assert says_not_done(replica) == ""


def test_elapsed_time_counts_after_earlier_clock_jumps() -> None:
    replica = in_doubt()
    set_forward(replica, DAY_MS)
    set_forward(replica, DAY_MS, passed_ms=DOUBT_MS - DAY_MS)
    assert says_not_done(replica) == ""


def test_a_clock_jump_does_not_change_an_intent_whose_doubt_period_is_over() -> None:
    replica = in_doubt()
    (before,) = replica.execution("e1").intents.values()
    replica.at_ms += DOUBT_MS
    set_forward(replica, 0)
    set_forward(replica, DAY_MS)
    assert list(replica.execution("e1").intents.values()) == [before]


def test_each_leader_begins_to_count_anew() -> None:
    replica = in_doubt()
    set_forward(replica, DAY_MS)
    replica.say(claim_leadership=wire.ClaimLeadership(node="n2"))
    set_forward(replica, DAY_MS - 1)
    replica.at_ms += DOUBT_MS - 1
    assert says_not_done(replica) == "too_early"


def test_a_key_waits_as_much_longer_for_the_doubt_of_what_has_ended() -> None:
    replica = in_doubt(concurrency_key="k")
    replica.submit("e2", concurrency_key="k")
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    set_forward(replica, DAY_MS)
    (late,) = replica.state.stragglers.values()
    assert late.until_ms == NOW_MS + DAY_MS + DOUBT_MS
    assert list(replica.state.straggler_ends.due(late.until_ms)) == [ExecutionId("e1")]
    assert list(replica.state.straggler_ends.due(late.until_ms - 1)) == []


def test_the_total_clock_jump_survives_a_snapshot() -> None:
    replica = in_doubt()
    set_forward(replica, DAY_MS)
    machine = replica.machine
    again = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert again.state.set_forward_ms == DAY_MS


def test_a_request_that_was_given_up_is_not_over_because_the_time_was_set() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.intend("e1", token, "a", "b")
    replica.end("e1", token, "IN_DOUBT")

    def says(effect: str, answer: str) -> str:
        answers = [wire.Answer(effect_key=effect, answer=answer)]
        result = wire.ResolveEffects(execution="e1", answers=answers)
        return reason(replica.say(resolve_effects=result))

    assert says("a", "fail") == ""
    set_forward(replica, DAY_MS)
    assert says("b", "done") == "too_early"
    replica.at_ms += DOUBT_MS
    assert says("b", "done") == ""
