"""What looks like a broken promise and is none: no check may alarm."""

from collections.abc import Callable
from itertools import pairwise

import pytest

from chaos import checker
from molecule.chaos.history import records as r
from molecule.chaos.history.queries import History
from molecule.chaos.history.record_base import Record
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness.history_edits import Edit
from tests.unit.chaos_harness.mutants_steps_and_effects import woken_owner_repeats_an_effect
from tests.unit.chaos_harness.run_builder import PROCESSES
from tests.unit.chaos_harness.valid_histories import FINAL_US, good

GOOD = good(5)


def broken(change: Callable[[Edit], None], good: History = GOOD) -> set[str]:
    edit = Edit(good)
    change(edit)
    history: History = edit.build()
    return {f"{one.invariant} {one.rule}" for one in checker.check_history(history).violations}


def test_a_process_that_may_restart_may_repeat_its_steps() -> None:
    def again(edit: Edit, *, may_restart: bool) -> None:
        execution = edit.ending("orders").execution
        edit.rows(execution, lambda row: [row, row] if row.facts.get("step") == "note" else [row])
        orders = PROCESSES["orders"].model_copy(update={"may_restart": may_restart})
        edit.change(GOOD.header, processes={**PROCESSES, "orders": orders})

    assert broken(lambda edit: again(edit, may_restart=False)) == {"I2 a committed step ran again"}
    assert broken(lambda edit: again(edit, may_restart=True)) == set()


def test_a_timeline_that_was_cut_misses_no_step() -> None:
    def cut(edit: Edit, *, is_told: bool) -> None:
        execution = edit.ending("orders").execution
        truncated = r.TimelineRow(index=1, kind="truncated")
        edit.rows(
            execution,
            lambda row: (
                ([truncated] if is_told else []) if row.facts.get("step") == "pay" else [row]
            ),
        )

    assert broken(lambda edit: cut(edit, is_told=False)) == {
        "I2 a step is missing from a completed timeline"
    }
    assert broken(lambda edit: cut(edit, is_told=True)) == set()


def test_on_a_busy_machine_a_step_may_be_repeated_when_it_timed_out() -> None:
    def again(edit: Edit, *, timed_out_ms: int | None) -> None:
        same = GOOD.each(r.EffectSeen)[0].model_dump(exclude={"kind", "wall_ms", "at_us"})
        fields = {**same, "step": "put", "effect_key": "k", "digest": "x", "applied": False}
        execution = next(
            result[0].execution
            for result in GOOD.endings.values()
            if result[0].process == "rows" and len(edit.assignments(result[0].execution)) == 1
        )
        edit.drop(r.EffectSeen, lambda one: one.origin == execution)
        for at_us in (700_000, 705_000):
            edit.add(r.EffectSeen, at_us=at_us, **{**fields, "origin": execution, "node": ""})
        bounds = GOOD.header.bounds.model_copy(update={"timed_out_ms": timed_out_ms})
        edit.change(GOOD.header, bounds=bounds)

    for timed_out_ms in (None, 6):
        found = broken(lambda edit, ms=timed_out_ms: again(edit, timed_out_ms=ms))  # type: ignore[misc]
        assert "I3 an effect was repeated without a cause" in found
    assert "I3 an effect was repeated without a cause" not in broken(
        lambda edit: again(edit, timed_out_ms=5)
    )


def test_descriptors_opened_during_warm_up_are_no_leak() -> None:
    def growing(edit: Edit, *, looks: int) -> None:
        first = GOOD.each(r.Measured)[0]
        for number in range(1, looks + 1):
            fields = {**first.model_dump(exclude={"kind", "wall_ms"}), "at_us": number + 1}
            edit.add(r.Measured, **fields)
        edit.change(first, descriptors=4)

    assert broken(lambda edit: growing(edit, looks=0)) == {
        "I9 descriptors did not return to the baseline"
    }
    assert broken(lambda edit: growing(edit, looks=1)) == set()


def test_a_replaced_execution_needs_no_cancel_request() -> None:
    def replaced(edit: Edit, *, is_declared: bool) -> None:
        ending = edit.ending(state=ExecutionState.CANCELLED)
        edit.refuse_cancels(ending.execution)
        declared = PROCESSES[ending.process].model_copy(update={"may_be_replaced": is_declared})
        edit.change(GOOD.header, processes={**PROCESSES, ending.process: declared})

    assert broken(lambda edit: replaced(edit, is_declared=False)) == {
        "I1 an execution was cancelled without a request"
    }
    assert broken(lambda edit: replaced(edit, is_declared=True)) == set()


def test_an_execution_may_stay_in_doubt_when_the_run_allows_parked_work() -> None:
    def in_doubt(edit: Edit, *, may_remain: bool) -> None:
        execution = edit.ending("orders").execution
        edit.rows(execution, lambda row: [] if row.kind == "ended" else [row])
        edit.change_each(
            r.Ending,
            lambda one: one.execution == execution,
            lambda one: one.model_copy(
                update={"state": ExecutionState.IN_DOUBT, "reason": "in_doubt"}
            ),
        )
        # No client was ever told of an end.
        edit.change_each(
            r.Answered,
            lambda one: one.state is not None and one.execution == execution,
            lambda one: one.model_copy(update={"state": ExecutionState.IN_DOUBT}),
        )
        shows = {
            one.invoked.operation
            for one in GOOD.operations
            if isinstance(one.ask, r.Show) and one.ask.execution == execution
        }
        edit.change_each(
            r.Answered,
            lambda one: one.operation in shows,
            lambda one: one.model_copy(update={"state": ExecutionState.IN_DOUBT}),
        )
        edit.change_each(
            r.Books,
            lambda _: True,
            lambda one: one.model_copy(update={"completed": one.completed - 1, "parked": 1}),
        )
        edit.change(GOOD.header, parked_may_remain=may_remain)

    assert broken(lambda edit: in_doubt(edit, may_remain=False)) == {"I1 no terminal state"}
    assert broken(lambda edit: in_doubt(edit, may_remain=True)) == set()


def test_an_effect_may_arrive_late_until_the_late_effect_bound() -> None:
    def late(edit: Edit, *, by_us: int) -> None:
        execution = edit.ending("orders").execution
        edit.add_final_show(execution, ExecutionState.COMPLETED)
        result = FINAL_US + 6
        same = edit.effect(execution, "note").model_dump(exclude={"kind", "wall_ms", "at_us"})
        allowed_us = GOOD.header.bounds.late_effect_ms * 1000
        # Nobody was told of its end before.
        edit.change_each(
            r.Answered,
            lambda one: one.at_us < FINAL_US and one.execution == execution,
            lambda one: one.model_copy(update={"state": None}),
        )
        shows = {
            one.invoked.operation
            for one in GOOD.operations
            if isinstance(one.ask, r.Show) and one.ask.execution == execution
        }
        edit.change_each(
            r.Answered,
            lambda one: one.operation in shows,
            lambda one: one.model_copy(update={"state": ExecutionState.ASSIGNED}),
        )
        edit.add(r.EffectSeen, at_us=result + allowed_us + by_us, **same)

    assert broken(lambda edit: late(edit, by_us=0)) == set()
    assert broken(lambda edit: late(edit, by_us=1)) == {
        "I4 an effect arrived after its execution finished"
    }


def test_a_command_may_commit_in_the_entry_that_revokes_its_token() -> None:
    def last_word(edit: Edit, *, behind: int) -> None:
        execution = edit.ending(moved=True).execution
        rows = GOOD.timelines[execution].rows
        lost = next(row for row in rows if row.kind == "pending")
        edit.add(
            r.Word,
            at_us=1_500_000,
            index=lost.index + behind,
            execution=execution,
            word="checkpoint",
            token=lost.token,
            accepted=True,
        )

    assert broken(lambda edit: last_word(edit, behind=0)) == set()
    assert broken(lambda edit: last_word(edit, behind=1)) == {"I4 a stale fencing token committed"}


def test_a_disk_that_was_taken_on_purpose_may_be_empty_and_vote_again() -> None:
    assert broken(lambda edit: edit.drop(r.Wiped)) == {
        "I6 an acknowledged log entry was not durable",
        "I6 two votes in one term",
    }


@pytest.mark.parametrize("kind", [r.Timeline, r.Measured, r.Books, r.Led])
def test_missing_records_cause_no_violation(kind: type[Record]) -> None:
    """That it lacks is for the verdict to say."""
    assert broken(lambda edit: edit.drop(kind)) == set()


def test_a_request_of_an_owner_whose_lease_expired_may_overlap_the_next_execution() -> None:
    """Also where no fault took him: a busy machine may leave a node without its lease."""
    cancelling = good(2)

    def beside(edit: Edit, *, reason: str) -> None:
        one, two = next(
            pair
            for pair in pairwise(edit.lane())
            if cancelling.endings[pair[0]][0].state is ExecutionState.CANCELLED
        )
        edit.change(edit.effect(one, "tell"), arrival=77)
        edit.add(r.EffectOver, at_us=edit.effect(two, "tell").at_us + 1, arrival=77)
        edit.rows(one, lambda row: [row, free(row, reason)] if row.kind == "ended" else [row])

    def free(ended: r.TimelineRow, reason: str) -> r.TimelineRow:
        return ended.model_copy(update={"kind": "key_free", "facts": {"reason": reason}})

    result = "I5 an execution kept running after the next one started"
    assert result in broken(lambda edit: beside(edit, reason="stopped"), cancelling)
    assert result not in broken(lambda edit: beside(edit, reason="lease_expired"), cancelling)


def test_owner_that_fast_failover_replaced_may_keep_sending() -> None:
    def overlap(edit: Edit, *, reason: str) -> None:
        execution = woken_owner_repeats_an_effect(edit)
        moved = {"facts": {"reason": reason}}
        edit.rows(
            execution, lambda row: [row.model_copy(update=moved) if row.kind == "pending" else row]
        )

    history, rule = good(10), "I4 a former owner kept running"
    assert rule in broken(lambda edit: overlap(edit, reason="node_dead"), history)
    assert rule not in broken(lambda edit: overlap(edit, reason="unreachable"), history)
