"""Bulk actions process each item once across leader changes and record its outcome."""

import pytest

from molecule.cluster.handlers.administration import bulk_commands
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.records.operator_controls import BulkAction
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import Replica, reason
from tests.unit.cluster.state.test_operator_controls import restored

ANNA = wire.Actor(kind="user", name="anna")


def begin(replica: Replica, *items: str, name: str = "b1", action: str = "cancel") -> Outcome:
    result = wire.BeginBulk(bulk=name, action=action, items=items, actor=ANNA, filter="orders")
    return replica.say(begin_bulk=result)


def known(replica: Replica, name: str = "b1") -> BulkAction:
    return replica.state.controls.bulks[name]


def cancel(name: str) -> wire.BulkStep:
    result = wire.CancelExecution(execution=name, actor=ANNA)
    return wire.BulkStep(item=name, command=wire.Command(version=1, cancel_execution=result))


def work(replica: Replica, *steps: wire.BulkStep, epoch: int = 0, name: str = "b1") -> Outcome:
    result = wire.WorkBulk(epoch=epoch or replica.state.epoch, bulk=name, steps=steps)
    return replica.say(work_bulk=result)


def test_each_item_has_an_outcome_and_the_last_one_ends_it() -> None:
    replica = Replica()
    replica.submit("e1")
    replica.end("e2", replica.start("e2"))
    assert begin(replica, "e1", "e2", "e3", "e1") == Applied(3)
    work(replica, cancel("e1"), cancel("e2"))
    assert (bulk_commands.open_items(known(replica), 5), known(replica).is_finished) == (
        ["e3"],
        False,
    )
    work(replica, wire.BulkStep(item="e3", refused="not_found", detail="nobody knows it"))
    assert known(replica).outcomes == [
        "done",
        "wrong_state: state COMPLETED",
        "not_found: nobody knows it",
    ]
    assert known(replica).is_finished
    assert bulk_commands.running(replica.state) == []


def test_an_item_is_done_once_although_a_second_leader_says_it_again() -> None:
    replica = Replica()
    token = replica.start("e1")
    replica.intend("e1", token, "k1")
    replica.end("e1", token, "IN_DOUBT")
    answer = wire.Answer(effect_key="k1", answer="done")
    result = wire.ResolveEffects(execution="e1", answers=[answer])
    step = wire.BulkStep(item="e1", command=wire.Command(version=1, resolve_effects=result))
    begin(replica, "e1", "e2", action="resolve")
    work(replica, step)
    first = replica.execution("e1").state
    old = replica.state.epoch
    replica.say(claim_leadership=wire.ClaimLeadership(node="n2", rules_version=6))
    assert reason(work(replica, step, epoch=old)) == "stale_epoch"
    assert work(replica, step) == Applied(0)
    assert (first, known(replica).outcomes) == ("PENDING", ["done", ""])


def test_a_partly_done_bulk_action_survives_a_snapshot() -> None:
    replica = Replica()
    names = [f"e{number}" for number in range(2 * bulk_commands.ITEMS_PER_ROW + 3)]
    begin(replica, *names)
    begin(replica, "x", name="a0")
    work(replica, *(cancel(name) for name in names[: bulk_commands.ITEMS_PER_ROW + 1]))
    again = restored(replica).controls.bulks
    assert list(again) == ["b1", "a0"]
    assert again == replica.state.controls.bulks


def again(replica: Replica, name: str) -> wire.BulkStep:
    result = replica.submission(f"again-{name}")
    return wire.BulkStep(item=name, command=wire.Command(version=1, submit_execution=result))


def test_a_bulk_retry_without_capacity_defers_all_later_items() -> None:
    """Else a newer one of the same key would be accepted before it."""
    replica = Replica(pending_executions_max=2)
    replica.submit("other")
    begin(replica, "e1", "e2", "e3", action="retry")
    steps = [again(replica, name) for name in ("e1", "e2", "e3")]
    assert work(replica, *steps) == Applied(1)
    assert work(replica, *steps) == Applied(0)
    replica.say(cancel_execution=wire.CancelExecution(execution="other"))
    assert work(replica, *steps) == Applied(1)
    assert known(replica).outcomes == ["done: again-e1", "done: again-e2", ""]


def test_stopped_it_does_nothing_more() -> None:
    replica = Replica()
    replica.submit("e1")
    begin(replica, "e1")
    replica.say(stop_bulk=wire.StopBulk(bulk="b1", actor=ANNA))
    assert reason(work(replica, cancel("e1"))) == "bulk_over"
    assert (replica.execution("e1").state, known(replica).stopped_by) == ("PENDING", "user:anna")


def test_nothing_but_actions_for_many_is_carried_out() -> None:
    replica = Replica()
    begin(replica, "e1")
    leave = wire.ForgetNode(node="n2", actor=ANNA)
    work(replica, wire.BulkStep(item="e1", command=wire.Command(version=1, forget_node=leave)))
    assert "n2" in replica.state.nodes
    assert known(replica).outcomes[0].startswith("invalid")


@pytest.mark.parametrize(
    ("action", "items", "field"), [("melt", ["e1"], "action"), ("cancel", [], "items")]
)
def test_nonsense_is_refused(action: str, items: list[str], field: str) -> None:
    outcome = begin(Replica(), *items, action=action)
    assert (reason(outcome), outcome.facts) == ("invalid", {"field": field})


def test_only_so_many_run_and_the_oldest_that_are_over_are_forgotten(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(bulk_commands, "STORED_ITEMS_MAX", 3)
    replica = Replica()
    for number in range(4):
        begin(replica, "x", name=f"b{number}")
        replica.say(stop_bulk=wire.StopBulk(bulk=f"b{number}"))
    assert list(replica.state.controls.bulks) == ["b1", "b2", "b3"]
    for number in range(bulk_commands.RUNNING_MAX):
        assert reason(begin(replica, "x", name=f"r{number}")) == ""
    assert reason(begin(replica, "x", name="more")) == "bulks_running"
    assert state_checks.violations(replica.state) == []
