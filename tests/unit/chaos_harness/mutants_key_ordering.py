"""Mutants of I5: the order of executions that share a concurrency key."""

from itertools import pairwise

from molecule.chaos.history import records as r
from molecule.chaos.history.records import Outcome
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness.history_edits import Edit, first, require
from tests.unit.chaos_harness.mutants import Mutants

MUTANTS = Mutants()
COMPLETED, CANCELLED = ExecutionState.COMPLETED, ExecutionState.CANCELLED


@MUTANTS.of("I5", "a later execution overtook an earlier one")
def later_execution_of_a_key_runs_first(edit: Edit) -> str:
    one, two = edit.lane()[:2]
    require({edit.good.endings[each][0].state for each in (one, two)} == {COMPLETED})
    timelines = edit.good.timelines
    swapped = {one: timelines[two].rows[1:], two: timelines[one].rows[1:]}
    other = {one: two, two: one}
    edit.change_each(
        r.Timeline,
        lambda told: told.execution in swapped,
        lambda told: told.model_copy(update={"rows": (told.rows[0], *swapped[told.execution])}),
    )
    edit.change_each(
        r.Word,
        lambda word: word.execution in other,
        lambda word: word.model_copy(update={"execution": other[word.execution]}),
    )
    edit.change_each(
        r.EffectSeen,
        lambda effect: effect.origin in other,
        lambda effect: effect.model_copy(update={"node": ""}),
    )
    return two


@MUTANTS.of("I5", "two executions of one key ran concurrently")
def two_of_a_key_at_once(edit: Edit) -> str:
    one, two = edit.lane()[1:3]
    end = first(row for row in edit.good.timelines[one].rows if row.kind == "ended")
    start = edit.assignments(two)[0]
    require(edit.assignments(one)[0].index < end.index)
    edit.rows(
        two,
        lambda row: [row.model_copy(update={"index": end.index - 1})] if row is start else [row],
    )
    return two


@MUTANTS.of("I5", "two executions of one key ran concurrently")
def next_one_did_not_wait_until_its_key_was_free(edit: Edit) -> str:
    """Somebody was still at work for the one that was cancelled."""
    one, two = first(
        pair for pair in pairwise(edit.lane()) if edit.good.endings[pair[0]][0].state is CANCELLED
    )
    free = {"kind": "key_free", "index": edit.assignments(two)[0].index + 1}
    free["facts"] = {"reason": "stopped"}
    edit.rows(one, lambda row: [row, row.model_copy(update=free)] if row.kind == "ended" else [row])
    return one


@MUTANTS.of("I5", "effects arrived out of order")
def effects_of_a_key_in_the_wrong_order(edit: Edit) -> str:
    one, two = edit.lane()[:2]
    require(edit.good.endings[one][0].state is COMPLETED)
    effect = edit.effect(two, "tell")
    edit.change(effect, at_us=edit.effect(one, "tell").at_us - 1)
    return two


@MUTANTS.of("I5", "effects arrived out of order")
def effects_in_the_wrong_order_around_one_that_never_began(edit: Edit) -> str:
    one, between, two = first(
        three
        for three in zip(edit.lane(), edit.lane()[1:], edit.lane()[2:], strict=False)
        if [edit.good.endings[each][0].state for each in three] == [COMPLETED, CANCELLED, COMPLETED]
    )
    edit.drop(r.EffectSeen, lambda effect: effect.origin == between)
    edit.change(edit.effect(two, "tell"), at_us=edit.effect(one, "tell").at_us - 1)
    return two


@MUTANTS.of("I5", "an execution kept running after the next one started")
def cancelled_one_is_heard_after_the_next(edit: Edit) -> str:
    one, two = first(
        pair for pair in pairwise(edit.lane()) if edit.good.endings[pair[0]][0].state is CANCELLED
    )
    edit.change(edit.effect(one, "tell"), at_us=edit.effect(two, "tell").at_us + 1)
    return one


@MUTANTS.of("I5", "an execution kept running after the next one started")
def request_of_a_cancelled_one_is_under_way_when_the_next_begins(edit: Edit) -> str:
    one, two = first(
        pair for pair in pairwise(edit.lane()) if edit.good.endings[pair[0]][0].state is CANCELLED
    )
    last, after = edit.effect(one, "tell"), edit.effect(two, "tell")
    require(not edit.good.has_fault_between(last.at_us, after.at_us))
    edit.change(last, arrival=77)
    edit.add(r.EffectOver, at_us=after.at_us + 1, arrival=77)
    # A fault of somebody else is no reason.
    edit.add(r.FaultBegan, at_us=last.at_us, fault=9, fault_kind="kill", nodes=("n2",))
    edit.add(r.FaultEnded, at_us=after.at_us, fault=9)
    return one


@MUTANTS.of("I5", "acceptance order differs from acknowledgement order")
def acceptance_against_the_acknowledgement(edit: Edit) -> str:
    one, two = first(pair for pair in pairwise(edit.lane()) if _one_by_one(edit, *pair))
    before, after = (edit.good.timelines[each].rows[0] for each in (one, two))
    edit.rows(one, lambda row: [after] if row is before else [row])
    edit.rows(two, lambda row: [before] if row is after else [row])
    return two


@MUTANTS.of("I5", "acceptance order differs from acknowledgement order")
def refused_submission_kept_its_place(edit: Edit) -> str:
    """It was told that nothing happened, and overtook with that whoever came before it returned."""
    one = acceptance_against_the_acknowledgement(edit)
    ending = edit.good.endings[one][0]
    refused = edit.acknowledged(ending.idempotency_key).ask
    edit.ask(refused, at_us=3, outcome=Outcome.REFUSED, code="no_leader")
    return one


def _one_by_one(edit: Edit, one: str, two: str) -> bool:
    """The first was acknowledged before the second was asked for."""
    keys = [edit.good.endings[each][0].idempotency_key for each in (one, two)]
    asked = edit.good.submissions
    result = [op.answered.at_us for ask, op in asked if op.is_ok and ask.idempotency_key == keys[0]]
    sent = [op.invoked.at_us for ask, op in asked if ask.idempotency_key == keys[1]]
    entries = [edit.good.timelines[each].rows[0].index for each in (one, two)]
    return bool(result) and min(result) < min(sent) and entries[0] < entries[1]
