"""Child executions start once, are counted, and finish no later than their parent."""

from typing import Any

import pytest

from molecule.cluster.invariants import state_checks
from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.views import core_views
from molecule.model.naming.ids import ExecutionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.leader import assignment_messages
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason, stored

PENDING, WAITING, ASSIGNED = (
    ExecutionState.PENDING,
    ExecutionState.WAITING,
    ExecutionState.ASSIGNED,
)


def begin(replica: Replica, by: str, token: int, key: str, **fields: Any) -> Outcome:
    """The holder of `by` begins a part for an effect."""
    result = {"sequence": 0, "step": "each", "input": wire.Payload(inline=b"[]"), **fields}
    actual = wire.BeginPart(execution=by, token=token, effect_key=key, **result)
    return replica.say(begin_part=actual)


def value(outcome: Outcome) -> str:
    assert isinstance(outcome, Applied), outcome
    return str(outcome.facts["value"])


def waiting(replica: Replica, *, parts: int = 2, **fields: Any) -> int:
    """e1 waits for its parts e1~1, e1~2, ...; its last token."""
    token = replica.start("e1", **fields)
    names = [value(begin(replica, "e1", token, f"k{number}")) for number in range(parts)]
    replica.end("e1", token, "WAITING", awaited=[wire.Awaited(name=f"ended:{n}") for n in names])
    assert replica.execution("e1").state is WAITING
    return token


def held(replica: Replica, name: str, node: str = "n2") -> int:
    outcome = replica.assign(name, node)
    assert isinstance(outcome, Applied), outcome
    return outcome.value


def test_an_effect_starts_one_part_across_repeats_and_owners() -> None:
    replica = Replica()
    token = replica.start("e1")
    assert value(begin(replica, "e1", token, "k")) == "e1~1"
    assert value(begin(replica, "e1", token, "k")) == "e1~1"
    assert value(begin(replica, "e1", token, "other")) == "e1~2"
    replica.end("e1", token, "PENDING")
    assert value(begin(replica, "e1", held(replica, "e1"), "k")) == "e1~1"
    assert reason(begin(replica, "e1", token, "k")) == "stale_token"
    assert list(replica.state.executions) == ["e1", "e1~1", "e1~2"]


def test_a_part_is_like_its_execution_and_has_no_parts() -> None:
    replica = Replica()
    replica.deploy("slow", timeout_ms=9_000, priority=7, keyed=True, overlap="queue")
    replica.start("e1", process="slow", concurrency_key="a", origin="e0", expires_in_ms=5_000)
    replica.at_ms += 1_000
    begin(replica, "e1", replica.execution("e1").token, "k")
    whole, part = replica.execution("e1"), replica.execution("e1~1")
    same = ("process", "version", "priority", "origin", "deadline_at_ms", "environment")
    assert [getattr(whole, name) for name in same] == [getattr(part, name) for name in same]
    assert (part.concurrency_key, part.expires_at_ms, part.begins_at) == ("", 0, "each")
    token = held(replica, "e1~1")
    assert begin(replica, "e1~1", token, "k") == Rejected("invalid", {"field": "execution"})


def test_a_part_runs_although_its_execution_has_the_key_of_the_whole_process() -> None:
    replica = Replica()
    replica.deploy("alone", overlap="queue")
    waiting(replica, process="alone")
    replica.submit("e2", process="alone")
    assert reason(replica.assign("e2")) == "key_held"
    replica.end("e1~1", held(replica, "e1~1"))
    assert replica.execution("e1").state is PENDING
    assert state_checks.violations(replica.state) == []


def test_the_end_of_a_part_is_told_with_its_node() -> None:
    replica = Replica()
    waiting(replica)
    token = held(replica, "e1~1", "n2")
    ended = replica.end("e1~1", token, result=wire.Payload(inline=b"[1]"))
    result = [row for row in ended.changes.timeline if row.execution == "e1"]
    assert [row.kind for row in result] == ["part_ended", "pending"]
    assert result[0].facts == {"execution": "e1~1", "state": "COMPLETED", "node": "n2"}


def test_a_parent_resumes_when_half_of_its_parts_have_ended() -> None:
    replica = Replica()
    waiting(replica, parts=5)
    states = []
    for number in (4, 2, 5):
        replica.end(f"e1~{number}", held(replica, f"e1~{number}"))
        states.append(replica.execution("e1").state)
    assert states == [WAITING, WAITING, PENDING]
    assert state_checks.violations(replica.state) == []


def test_cancelling_a_parent_cancels_its_parts() -> None:
    replica = Replica()
    waiting(replica)
    token = held(replica, "e1~1")
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    assert not replica.state.executions
    assert [str(one.state) for one in replica.state.ended.values()] == ["CANCELLED"] * 3
    assert "stale_token" in str(replica.end("e1~1", token).outcomes)
    sides = core_views.conservation(replica.state)
    assert (sides["accepted"], sides["cancelled"], core_views.conservation_gap(sides)) == (3, 3, 0)
    assert state_checks.violations(replica.state) == []


def test_the_key_of_a_cancelled_parent_is_held_until_its_running_part_stops() -> None:
    replica = Replica()
    replica.deploy("keyed", keyed=True)
    fields: dict[str, Any] = {"process": "keyed", "concurrency_key": "a"}
    waiting(replica, **fields)
    token = held(replica, "e1~1")
    replica.submit("e2", **fields)
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    assert reason(replica.assign("e2")) == "key_held"
    replica.end("e1~1", token, "PENDING", reason="stopped")
    assert isinstance(replica.assign("e2"), Applied)
    assert state_checks.violations(replica.state) == []


def test_parts_end_at_once_when_their_execution_is_to_undo_what_it_did() -> None:
    replica = Replica()
    token = replica.start("e1")
    begin(replica, "e1", token, "k")
    replica.checkpoint("e1", token, 1, undo="registered")
    replica.end("e1", token, "WAITING", awaited=[wire.Awaited(name="ended:e1~1")])
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    execution = replica.execution("e1")
    assert (execution.state, list(execution.signals)) == (PENDING, ["ended:e1~1"])
    assert list(replica.state.executions) == ["e1"]
    assert state_checks.violations(replica.state) == []


def test_a_node_that_dies_loses_the_part_that_it_had_and_nothing_else() -> None:
    replica = Replica()
    waiting(replica)
    held(replica, "e1~1", "n2")
    other = held(replica, "e1~2", "n1")
    incarnation = replica.state.nodes["n2"].incarnation  # type: ignore[index]  # a NodeId
    replica.say(
        expire_node=wire.ExpireNode(epoch=replica.state.epoch, node="n2", incarnation=incarnation)
    )
    states = {name: one.state for name, one in replica.state.executions.items()}
    assert states == {"e1": WAITING, "e1~1": PENDING, "e1~2": ASSIGNED}
    assert replica.execution("e1~2").token == other


def test_a_lost_node_may_have_had_a_part_that_ends_with_its_execution() -> None:
    """No version may say so, but an entry that stops all voters would stop them for ever."""
    replica = Replica()
    replica.deploy("ends", failover="fail")
    begin(replica, "e1", replica.start("e1", process="ends"), "k")
    held(replica, "e1~1", "n1")
    lost = replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    assert isinstance(lost, Applied)
    assert lost.facts == {"moved": 1}
    ended = {name: one.state for name, one in replica.state.ended.items()}
    assert ended == {"e1~1": ExecutionState.CANCELLED, "e1": ExecutionState.FAILED}
    assert state_checks.violations(replica.state) == []


def test_an_execution_with_parts_resumes_instead_of_restarting() -> None:
    replica = Replica()
    replica.deploy("again", failover="restart")
    token = replica.start("e1", process="again")
    replica.checkpoint("e1", token, 1, position=stored("p"))
    begin(replica, "e1", token, "k", sequence=1)
    incarnation = replica.state.nodes["n1"].incarnation  # type: ignore[index]  # a NodeId
    replica.say(
        expire_node=wire.ExpireNode(epoch=replica.state.epoch, node="n1", incarnation=incarnation)
    )
    position = replica.execution("e1").progress.position  # type: ignore[union-attr]  # it ran
    assert position.digests == ("p",)


def test_a_parent_times_out_only_after_its_parts() -> None:
    replica = Replica()
    replica.deploy("short", timeout_ms=1_000)
    waiting(replica, parts=1, process="short")
    replica.at_ms += 5_000

    def over(name: str) -> Outcome:
        epoch = replica.state.epoch
        result = wire.FailExecution(epoch=epoch, execution=name, error_code="timeout")
        return replica.say(fail_execution=result)

    assert reason(over("e1")) == "parts_open"
    assert isinstance(over("e1~1"), Applied)
    assert replica.execution("e1").state is PENDING
    assert isinstance(over("e1"), Applied)


def test_a_parent_does_not_end_while_a_part_unknown_to_its_owner_runs() -> None:
    replica = Replica()
    token = replica.start("e1")
    begin(replica, "e1", token, "k")
    theirs = held(replica, "e1~1")
    replica.end("e1", token, "FAILED", error_code="x")
    assert replica.execution("e1").state is WAITING
    replica.end("e1~1", theirs)
    assert replica.execution("e1").state is PENDING
    replica.end("e1", held(replica, "e1"), "FAILED", error_code="x")
    assert not replica.state.executions
    assert state_checks.violations(replica.state) == []


def test_a_dead_letter_of_a_part_belongs_to_its_parent() -> None:
    replica = Replica()
    replica.deploy("careful", keyed=True, on_dead_letter="hold_key")
    waiting(replica, parts=1, process="careful", concurrency_key="a")
    letter = wire.DeadLetter(document="0", step="each/tell", payload=wire.Payload(inline=b"[]"))
    ended = replica.end("e1~1", held(replica, "e1~1"), dead_letters=[letter])
    assert [row.execution for row in ended.changes.dead_letters] == ["e1"]
    replica.end("e1", held(replica, "e1"))
    assert [hold.execution for hold in replica.state.key_holds.values()] == ["e1"]


def test_parts_over_the_dead_letter_limit_block_no_command_of_their_parent() -> None:
    replica = Replica(dead_letters_per_execution_max=3)
    waiting(replica)
    letter = wire.DeadLetter(document="0", step="each/tell", payload=wire.Payload(inline=b"[]"))
    for name in ("e1~1", "e1~2"):
        replica.end(name, held(replica, name), dead_letters=[letter, letter])
    token = held(replica, "e1")
    assert isinstance(replica.checkpoint("e1", token, 1).outcomes[0], Applied)
    assert isinstance(replica.end("e1", token, "FAILED").outcomes[0], Applied)
    assert not replica.state.executions


def test_no_part_begins_for_what_was_cancelled_and_is_to_be_undone() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.checkpoint("e1", token, 1, undo="registered")
    replica.say(cancel_execution=wire.CancelExecution(execution="e1"))
    assert reason(begin(replica, "e1", token, "k", sequence=1)) == "cancelled"
    replica.end("e1", token, "PENDING")
    # What is undone may have rounds, too.
    assert value(begin(replica, "e1", held(replica, "e1"), "k", sequence=1)) == "e1~1"


def test_failing_an_effect_in_doubt_ends_no_part() -> None:
    replica = Replica()
    token = replica.start("e1")
    begin(replica, "e1", token, "k")
    replica.intend("e1", token, "effect")
    replica.end("e1", token, "IN_DOUBT")
    replica.at_ms += 60_000
    result = wire.Answer(effect_key="effect", answer="fail")
    replica.say(resolve_effects=wire.ResolveEffects(execution="e1", answers=[result]))
    assert [one.state for one in replica.state.executions.values()] == [PENDING, PENDING]


def test_a_part_that_takes_for_ever_holds_up_the_others_for_a_moment_only() -> None:
    replica = Replica()
    waiting(replica, parts=3)
    replica.end("e1~1", held(replica, "e1~1"))
    execution = replica.execution("e1")
    assert (execution.state, execution.wait_until_ms) == (WAITING, replica.at_ms + 10_000)
    replica.at_ms += 9_000
    replica.say(signal_execution=wire.SignalExecution(execution="e1", signal="s", name="other"))
    assert execution.wait_until_ms == replica.at_ms + 1_000
    assert state_checks.violations(replica.state) == []


def test_time_does_not_count_while_a_part_waits_for_people() -> None:
    replica = Replica()
    replica.deploy("short", timeout_ms=60_000)
    token = replica.start("e1", process="short")
    begin(replica, "e1", token, "k")
    theirs = held(replica, "e1~1")
    replica.intend("e1~1", theirs, "effect")
    replica.end("e1~1", theirs, "IN_DOUBT")
    before_ms = replica.execution("e1").deadline_at_ms
    replica.at_ms += 90_000
    begin(replica, "e1", token, "k2")
    assert replica.execution("e1~2").deadline_at_ms == before_ms + 90_000
    delivery = assignment_messages.run_message(replica.state, {}, replica.execution("e1"))
    assert delivery.deadline_in_ms == 60_000
    result = wire.Answer(effect_key="effect", answer="done")
    replica.say(resolve_effects=wire.ResolveEffects(execution="e1~1", answers=[result]))
    assert replica.execution("e1").deadline_at_ms == before_ms + 90_000
    assert state_checks.violations(replica.state) == []


def test_a_parent_always_gets_its_first_part_despite_the_pending_limit() -> None:
    replica = Replica(pending_per_process_max=2)
    first, second = replica.start("e1"), replica.start("e2")
    assert value(begin(replica, "e1", first, "k")) == "e1~1"
    assert value(begin(replica, "e2", second, "k")) == "e2~1"
    refused = begin(replica, "e1", first, "k2")
    assert refused == Rejected("overloaded", {"limit": "pending_per_process_max"})


def test_parts_go_ahead_of_what_has_not_begun() -> None:
    replica = Replica()
    replica.submit("e0")
    token = replica.start("e1")
    begin(replica, "e1", token, "k")
    lanes = {lane.returned: list(ids) for lane, ids in replica.state.lanes.items()}
    assert lanes == {False: ["e0"], True: ["e1~1"]}


def test_a_copy_of_the_state_knows_the_parts() -> None:
    replica = Replica()
    waiting(replica, parts=3)
    replica.end("e1~2", held(replica, "e1~2"))
    state = state_decoder.load_state(
        state_encoder.all_rows(replica.state), index=replica.state.index
    )
    progress = state.executions[ExecutionId("e1")].progress
    assert progress is not None
    assert (progress.parts_started, progress.parts_open) == (3, (1, 3))


def test_a_caller_who_took_the_key_of_a_part_does_not_stop_the_voters() -> None:
    """Behind its window each key is forgotten, by every voter: none could forget it twice."""
    replica = Replica()
    token = replica.start("e1")
    for number, key in enumerate(("part:e1~1", "part:e1~1~"), 2):
        replica.end(f"e{number}", replica.start(f"e{number}", idempotency_key=key))
    assert value(begin(replica, "e1", token, "k")) == "e1~1"
    assert state_checks.violations(replica.state) == []
    replica.end("e1~1", held(replica, "e1~1"))
    replica.at_ms += 2 * 3_600_000
    replica.submit("e4")
    assert not replica.state.ended
    assert state_checks.violations(replica.state) == []


@pytest.mark.parametrize("name", ["e1~1", "e1~x", "version/orders/v1"])
def test_no_submission_takes_the_name_of_a_part_or_of_what_else_is_kept(name: str) -> None:
    """A worker node that runs wild may say anything; the end of such a one stopped every voter."""
    replica = Replica()
    replica.start("e1")
    assert replica.submit(name) == Rejected("invalid", {"field": "execution"})
