"""Which owners are warned that their effects may have been sent before."""

import pytest

from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.command_outcome import Applied
from molecule.node.leader import assignment_messages
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.dispatching_execution import PayloadReplica
from tests.unit.cluster.node_handlers import test_restore_commands as generations
from tests.unit.cluster.rules.executions.test_child_executions import begin, held


def may_repeat(replica: PayloadReplica, name: str = "e1") -> bool:
    """What its next owner hears, once it has waited long enough."""
    execution = replica.execution(name)
    if execution.state == "WAITING" and execution.progress is not None:
        replica.at_ms = execution.wait_until_ms
        result = c.ReleaseExecution(
            epoch=replica.state.epoch, execution=name, wait_number=execution.progress.wait_number
        )
        assert isinstance(replica.say(release_execution=result), Applied)
    held(replica, name)
    # As a voter tells it that has started anew.
    state = state_decoder.load_state(
        state_encoder.all_rows(replica.state), index=replica.state.index
    )
    return assignment_messages.run_message(
        state, replica.rows, state.executions[execution.id]
    ).may_repeat


def cancel(replica: PayloadReplica) -> None:
    assert isinstance(replica.say(cancel_execution=c.CancelExecution(execution="e1")), Applied)


def test_an_execution_that_ended_before_its_parts_may_repeat_effects() -> None:
    """That end had no checkpoint: all that was sent behind the last one is sent again."""
    replica = PayloadReplica()
    token = replica.start("e1")
    begin(replica, "e1", token, "k")
    replica.end("e1", token, "FAILED")
    replica.end("e1~1", held(replica, "e1~1"))
    assert may_repeat(replica)


def test_a_doubt_that_its_own_holder_waits_for_makes_no_repeat_of_other_requests() -> None:
    replica = PayloadReplica()
    token = replica.start("e1")
    replica.intend("e1", token, "k", verifiable=True)
    replica.end("e1", token, "WAITING", wait_ms=5_000)
    assert not may_repeat(replica)


@pytest.mark.parametrize("rules", [5, 6])
def test_a_doubt_that_was_waited_for_does_not_hide_that_an_owner_was_lost(rules: int) -> None:
    replica = PayloadReplica(rules=rules)
    replica.intend("e1", replica.start("e1"), "k", verifiable=True)
    replica.register("n1", life="2")
    assert may_repeat(replica)


def test_compensation_after_a_cancel_during_a_wait_is_not_a_repeat() -> None:
    replica = PayloadReplica()
    token = replica.start("e1")
    replica.checkpoint("e1", token, 1, undo="registered")
    replica.end("e1", token, "WAITING", wait_ms=60_000)
    cancel(replica)
    assert not may_repeat(replica)


@pytest.mark.parametrize("rules", [5, 6])
@pytest.mark.parametrize("end", ["PENDING", "FAILED"])
def test_a_holder_that_was_cancelled_may_have_sent_more_than_it_kept(end: str, rules: int) -> None:
    replica = PayloadReplica(rules=rules)
    token = replica.start("e1")
    replica.checkpoint("e1", token, 1, undo="registered")
    cancel(replica)
    replica.end("e1", token, end)
    assert may_repeat(replica)


def test_a_holder_that_broke_down_with_a_doubt_may_have_sent_more_than_it_kept() -> None:
    replica = PayloadReplica()
    token = replica.start("e1")
    replica.intend("e1", token, "k")
    replica.end("e1", token, "IN_DOUBT", reason="internal")
    answer = c.Answer(effect_key="k", answer="done")
    replica.say(resolve_effects=c.ResolveEffects(execution="e1", answers=[answer]))
    assert may_repeat(replica)


@pytest.mark.parametrize(("name", "told"), [("e1", True), ("e2", False)])
def test_only_parts_of_a_restored_execution_may_repeat_effects(name: str, *, told: bool) -> None:
    replica = PayloadReplica()
    replica.submit("e1")
    generations.begin(replica)
    replica.at_ms = generations.LATER_MS + 1
    replica.register("n2", life="2", slots=4)
    generations.release(replica, "repeat")
    replica.submit("e2")
    begin(replica, name, held(replica, name), "k")
    assert may_repeat(replica, f"{name}~1") is told
