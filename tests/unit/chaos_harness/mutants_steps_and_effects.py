"""Mutants of I2 to I4: steps, effects and tokens."""

from collections import Counter

from molecule.chaos.history import records as r
from molecule.chaos.history.queries import InjectedFault
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness.history_edits import Edit, first, require
from tests.unit.chaos_harness.mutants import Mutants
from tests.unit.chaos_harness.run_builder import LATE_EFFECT_MS
from tests.unit.chaos_harness.valid_histories import FINAL_US

MUTANTS = Mutants()
_LOST = ("pending", "waiting", "in_doubt")
COMPLETED, FAILED, CANCELLED = (
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
    ExecutionState.CANCELLED,
)


# --- I2 -------------------------------------------------------------------


@MUTANTS.of("I2", "an execution completed without running a step")
def completed_and_a_step_never_happened(edit: Edit) -> str:
    execution = edit.ending("orders").execution
    edit.drop(r.EffectSeen, lambda one: (one.origin, one.step) == (execution, "note"))
    return execution


@MUTANTS.of("I2", "a step is missing from a completed timeline")
def completed_and_a_step_is_not_told(edit: Edit) -> str:
    execution = edit.ending("orders").execution
    edit.rows(execution, lambda row: [] if row.facts.get("step") == "pay" else [row])
    return execution


@MUTANTS.of("I2", "a committed step left no effect")
def committed_step_without_effect(edit: Edit) -> str:
    execution = edit.ending("orders", FAILED).execution
    edit.drop(r.EffectSeen, lambda one: (one.origin, one.step) == (execution, "pay"))
    return execution


@MUTANTS.of("I2", "a committed step ran again")
def committed_step_repeated(edit: Edit) -> str:
    execution = edit.ending("orders").execution
    edit.rows(execution, lambda row: [row, row] if row.facts.get("step") == "note" else [row])
    return execution


@MUTANTS.of("I2", "steps ran out of order")
def later_step_did_not_wait(edit: Edit) -> str:
    execution = edit.ending("orders").execution
    edit.change(edit.effect(execution, "pay"), at_us=edit.effect(execution, "note").at_us - 1)
    return execution


# --- I3 -------------------------------------------------------------------


def repeated(edit: Edit, effect: r.EffectSeen, **fields: object) -> str:
    """The effect arrives once more, a moment later."""
    same = effect.model_dump(exclude={"kind", "wall_ms"}) | {"at_us": effect.at_us + 1}
    edit.add(r.EffectSeen, **{**same, **fields})
    return effect.origin


@MUTANTS.of("I3", "`once` happened twice")
def once_effect_repeated(edit: Edit) -> str:
    return repeated(edit, edit.effect(edit.ending("orders").execution, "pay"))


@MUTANTS.of("I3", "`once` happened twice")
def once_effect_repeated_in_an_ordered_lane(edit: Edit) -> str:
    return repeated(edit, edit.effect(edit.ending("queue").execution, "tell"))


@MUTANTS.of("I3", "a key was applied twice")
def key_applied_twice_at_its_target(edit: Edit) -> str:
    return repeated(edit, edit.effect(edit.ending("rows").execution, "put"), applied=True)


@MUTANTS.of("I3", "a repeated effect had a different body")
def repeat_with_other_bytes(edit: Edit) -> str:
    return repeated(edit, edit.effect(edit.ending("orders").execution, "note"), digest="other")


@MUTANTS.of("I3", "one effect used two keys")
def repeat_under_another_key(edit: Edit) -> str:
    effect = edit.effect(edit.ending("orders").execution, "note")
    return repeated(edit, effect, effect_key=f"{effect.effect_key}-2")


@MUTANTS.of("I3", "two effects shared one key")
def later_step_has_the_key_of_an_earlier_one(edit: Edit) -> str:
    """A target that takes keys would have left it out."""
    execution = edit.ending("orders").execution
    key = edit.effect(execution, "note").effect_key
    edit.change(edit.effect(execution, "pay"), effect_key=key)
    return execution


@MUTANTS.of("I3", "an effect carried another execution's document")
def executions_exchanged_their_documents(edit: Edit) -> str:
    """Each step was done once for each of them, and for whom it was not meant."""
    execution, other = (
        edit.ending("orders").execution,
        edit.ending("rows").execution,
    )
    about = {execution: edit.effect(other, "put").about, other: edit.effect(execution, "pay").about}
    edit.change_each(
        r.EffectSeen,
        lambda one: one.origin in about,
        lambda one: one.model_copy(update={"about": about[one.origin]}),
    )
    return execution


@MUTANTS.of("I3", "an effect was repeated without a cause")
def effect_repeated_by_its_only_owner(edit: Edit) -> str:
    execution = edit.ending("rows").execution
    require(len(edit.assignments(execution)) == 1)
    effect = edit.effect(execution, "put")
    require(all(not _is_within(fault, effect.at_us) for fault in edit.good.faults))
    return repeated(edit, effect, applied=False)


def _is_within(fault: InjectedFault, at_us: int) -> bool:
    return fault.ended is None or fault.began.at_us <= at_us + 1 <= fault.ended.at_us + 1


@MUTANTS.of("I3", "an effect came from an undeclared step")
def effect_of_an_unknown_step(edit: Edit) -> str:
    effect = edit.effect(edit.ending("orders").execution, "pay")
    return repeated(edit, effect, step="strange", effect_key=f"{effect.origin}/strange/d1")


@MUTANTS.of("I3", "`once` happened twice")
def retry_does_a_once_effect_twice(edit: Edit) -> str:
    origins = Counter(result[0].origin for result in edit.good.endings.values())
    effect = first(
        one for one in edit.good.each(r.EffectSeen) if one.step == "pay" and origins[one.origin] > 1
    )
    repeated(edit, effect)
    return repeated(edit, effect)


# --- I4 -------------------------------------------------------------------


@MUTANTS.of("I4", "an execution was assigned while it had an owner")
def given_to_another_node_while_its_owner_has_it(edit: Edit) -> str:
    execution = edit.ending(moved=True).execution
    second = edit.assignments(execution)[1]
    edit.rows(
        execution,
        lambda row: [] if row.kind in _LOST and row.index <= second.index else [row],
    )
    return execution


@MUTANTS.of("I4", "an effect arrived after its execution finished")
def effect_after_an_acknowledged_cancel(edit: Edit) -> str:
    cancel = edit.cancelled()
    execution = cancel.ask.execution if isinstance(cancel.ask, r.Cancel) else ""
    process = edit.good.endings[execution][0].process
    step = edit.good.header.processes[process].steps[0].step
    key = f"{execution}/{step}/d1"
    edit.drop(r.EffectSeen, lambda one: one.origin == execution, needed=False)
    edit.add(
        r.EffectSeen,
        at_us=cancel.answered.at_us + LATE_EFFECT_MS * 1000 + 1,
        target="recorder",
        effect_key=key,
        origin=execution,
        step=step,
        digest=f"bytes of {key}",
        applied=True,
    )
    return execution


@MUTANTS.of("I4", "an effect arrived after its execution finished")
def zombie_repeats_an_effect_of_a_completed_execution(edit: Edit) -> str:
    execution = edit.ending("orders").execution
    edit.add_final_show(execution, COMPLETED)
    late_us = FINAL_US + LATE_EFFECT_MS * 1000 + 10
    return repeated(edit, edit.effect(execution, "note"), at_us=late_us)


@MUTANTS.of("I4", "a former owner kept running")
def woken_owner_repeats_an_effect(edit: Edit) -> str:
    execution = edit.ending("rows", moved=True).execution
    owners = [row.node for row in edit.assignments(execution)]
    require(owners[0] not in owners[1:])
    effect = first(
        one
        for one in edit.good.each(r.EffectSeen)
        if one.origin == execution and one.node != owners[0]
    )
    require(effect.at_us < edit.good.faults[0].began.at_us)
    late_us = edit.good.faults[0].began.at_us + 600_000
    return repeated(edit, effect, node=owners[0], applied=False, at_us=late_us)


@MUTANTS.of("I4", "an effect came from a node that was never the owner")
def effect_of_a_stranger(edit: Edit) -> str:
    execution = edit.ending("rows").execution
    owners = {row.node for row in edit.assignments(execution)}
    stranger = first(node for node in edit.good.header.nodes if node not in owners)
    edit.change(edit.effect(execution, "put"), node=stranger)
    return execution


@MUTANTS.of("I4", "a stale fencing token committed")
def late_word_accepted(edit: Edit) -> str:
    """One that stands in an entry of its own behind the end of its token."""
    ends = {
        (result.execution, row.token): row.index
        for result in edit.good.timelines.values()
        for row in result.rows
        if row.kind in {"pending", "ended"}
    }
    word = first(
        one
        for one in edit.good.each(r.Word)
        if not one.accepted and one.index > ends[one.execution, one.token]
    )
    edit.change(word, accepted=True)
    return word.execution


@MUTANTS.of("I4", "a stale fencing token committed")
def checkpoint_told_under_the_former_token(edit: Edit) -> str:
    execution = edit.ending("orders", moved=True).execution
    former, *_, last = edit.assignments(execution)
    steps = [
        row
        for row in edit.good.timelines[execution].rows
        if row.kind == "checkpoint" and row.token == last.token
    ]
    require(steps)
    edit.rows(
        execution,
        lambda row: [row.model_copy(update={"token": former.token})] if row in steps else [row],
    )
    return execution


@MUTANTS.of("I4", "a stale fencing token committed")
def word_accepted_behind_the_end(edit: Edit) -> str:
    execution = edit.ending("rows").execution
    end = edit.good.timelines[execution].rows[-1]
    require(end.kind == "ended")
    edit.add(
        r.Word,
        at_us=FINAL_US - 1,
        index=end.index + 1,
        execution=execution,
        word="checkpoint",
        token=end.token,
        accepted=True,
    )
    return execution


@MUTANTS.of("I4", "a fencing token did not increase")
def token_went_back(edit: Edit) -> str:
    execution = edit.ending(moved=True).execution
    former = edit.assignments(execution)[0].token
    edit.rows(
        execution,
        lambda row: [row.model_copy(update={"token": 99_999})] if row.token == former else [row],
    )
    return execution


@MUTANTS.of("I4", "a fencing token was issued twice")
def token_given_to_two_executions(edit: Edit) -> str:
    one, two = edit.ending("orders").execution, edit.ending("rows").execution
    shared, other = edit.assignments(one)[0].token, edit.assignments(two)[0].token
    require(len(edit.assignments(two)) == 1)
    edit.rows(
        two,
        lambda row: [row.model_copy(update={"token": shared})] if row.token == other else [row],
    )
    edit.change_each(
        r.Word,
        lambda word: word.execution == two,
        lambda word: word.model_copy(update={"token": shared}),
    )
    return two


@MUTANTS.of("I4", "an attempt was not counted")
def attempt_not_counted(edit: Edit) -> str:
    execution = edit.ending(moved=True).execution
    edit.rows(
        execution,
        lambda row: [row.model_copy(update={"attempt": 1})] if row.attempt == 2 else [row],
    )
    return execution
