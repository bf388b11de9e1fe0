"""Mutants of I1: accepted work is lost, finishes twice, or was never requested."""

from molecule.chaos.history import records as r
from molecule.chaos.history.records import Outcome
from molecule.model.runtime.execution_states import ExecutionState
from tests.unit.chaos_harness.history_edits import Edit, first
from tests.unit.chaos_harness.mutants import Mutants

MUTANTS = Mutants()
COMPLETED, FAILED, CANCELLED = (
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
    ExecutionState.CANCELLED,
)


# --- I1 -------------------------------------------------------------------


@MUTANTS.of("I1", "an acknowledged submission is lost")
def execution_lost_everywhere(edit: Edit) -> str:
    execution = edit.ending("orders").execution
    edit.drop(r.Ending, lambda one: one.execution == execution)
    return execution


@MUTANTS.of("I1", "an acknowledged submission is lost")
def execution_lost_on_one_node(edit: Edit) -> str:
    execution = edit.ending().execution
    edit.drop(r.Ending, lambda one: one.execution == execution and one.node == "n2")
    return execution


@MUTANTS.of("I1", "an acknowledged submission is lost")
def node_forgot_everything(edit: Edit) -> str:
    """Its books balance: nothing was accepted, nothing is there."""
    edit.drop(r.Ending, lambda one: one.node == "n2")
    books = first(one for one in edit.good.each(r.Books) if one.node == "n2")
    edit.change(books, accepted=0, completed=0, failed=0, cancelled=0)
    return edit.ending().execution


@MUTANTS.of("I1", "an execution does not match its request")
def key_of_the_order_is_lost(edit: Edit) -> str:
    ending = edit.ending("queue")
    edit.change(ending, order_key="")
    return ending.execution


@MUTANTS.of("I1", "an execution does not match its request")
def another_process_is_told(edit: Edit) -> str:
    ending = edit.ending("orders")
    edit.change(ending, process="ghost")
    return ending.execution


@MUTANTS.of("I1", "an execution does not match its request")
def two_keys_are_exchanged(edit: Edit) -> str:
    ending = edit.ending("orders")
    other = first(
        result[0]
        for result in edit.good.endings.values()
        if result[0].process == "orders" and result[0].execution != ending.execution
    )
    keys = {
        ending.execution: other.idempotency_key,
        other.execution: ending.idempotency_key,
    }
    edit.change_each(
        r.Ending,
        lambda one: one.execution in keys,
        lambda one: one.model_copy(update={"idempotency_key": keys[one.execution]}),
    )
    return ending.execution


@MUTANTS.of("I1", "a caller received the wrong result")
def caller_is_given_the_result_of_another(edit: Edit) -> str:
    ending = edit.ending("rows")
    ask = edit.acknowledged(ending.idempotency_key).ask
    answer = {"execution": ending.execution, "state": COMPLETED, "digest": "of another"}
    edit.ask(ask, at_us=800_000, outcome=Outcome.OK, **answer)
    return ending.execution


@MUTANTS.of("I1", "a timeline is incomplete")
def end_is_not_told(edit: Edit) -> str:
    execution = edit.ending("rows").execution
    edit.rows(execution, lambda row: [] if row.kind == "ended" else [row])
    return execution


@MUTANTS.of("I1", "a timeline is incomplete")
def acceptance_is_not_told(edit: Edit) -> str:
    """Then nobody would judge its place in the order of its key."""
    execution = edit.ending("queue").execution
    edit.rows(execution, lambda row: [] if row.kind == "accepted" else [row])
    return execution


@MUTANTS.of("I1", "two terminal states")
def two_nodes_tell_different_ends(edit: Edit) -> str:
    ending = edit.ending()
    edit.change(ending, state=FAILED, reason="timeout")
    return ending.execution


@MUTANTS.of("I1", "two terminal states")
def client_is_told_another_end(edit: Edit) -> str:
    execution = edit.ending().execution
    edit.add_final_show(execution, CANCELLED)
    return execution


@MUTANTS.of("I1", "two terminal states")
def timeline_ends_twice(edit: Edit) -> str:
    execution = edit.ending().execution
    end = {"facts": {"state": "FAILED"}}
    edit.rows(
        execution,
        lambda row: [row, row.model_copy(update=end)] if row.kind == "ended" else [row],
    )
    return execution


@MUTANTS.of("I1", "an execution continued after it finished")
def cancelled_execution_resurrected(edit: Edit) -> str:
    execution = edit.ending(state=CANCELLED).execution
    again = {"kind": "assigned", "token": 99_999, "attempt": 2, "facts": {}}
    edit.rows(
        execution,
        lambda row: [row, row.model_copy(update=again)] if row.kind == "ended" else [row],
    )
    return execution


@MUTANTS.of("I1", "no terminal state")
def execution_stuck(edit: Edit) -> str:
    execution = edit.ending("rows").execution
    edit.rows(execution, lambda row: [] if row.kind == "ended" else [row])
    edit.change_each(
        r.Ending,
        lambda one: one.execution == execution,
        lambda one: one.model_copy(update={"state": ExecutionState.PENDING}),
    )
    edit.change_each(
        r.Books,
        lambda _: True,
        lambda one: one.model_copy(update={"completed": one.completed - 1, "active": 1}),
    )
    return execution


@MUTANTS.of("I1", "no terminal state")
def execution_left_in_doubt(edit: Edit) -> str:
    ending = edit.ending("orders")
    edit.change(ending, state=ExecutionState.IN_DOUBT)
    return ending.execution


@MUTANTS.of("I1", "an unsuccessful execution has no reason")
def end_without_reason(edit: Edit) -> str:
    ending = edit.ending(state=CANCELLED)
    edit.change(ending, reason="")
    return ending.execution


@MUTANTS.of("I1", "an execution was never submitted")
def execution_from_nowhere(edit: Edit) -> str:
    edit.add_copy(
        edit.ending(),
        execution="e-strange",
        idempotency_key="strange",
        state=CANCELLED,
        reason="x",
    )
    return "e-strange"


@MUTANTS.of("I1", "a rejected submission exists")
def refused_submission_runs(edit: Edit) -> str:
    submit = r.Submit(process="rows", idempotency_key="refused", digest="x")
    edit.ask(submit, at_us=700_000, outcome=Outcome.REFUSED, code="overloaded")
    edit.add_copy(
        edit.ending(),
        execution="e-refused",
        idempotency_key="refused",
        state=CANCELLED,
        reason="x",
    )
    return "e-refused"


@MUTANTS.of("I1", "an effect belongs to an unknown execution")
def effect_without_a_submission(edit: Edit) -> str:
    effect = first(edit.good.each(r.EffectSeen))
    key = "e-nobody/put/d1"
    edit.add(
        r.EffectSeen,
        **{
            **effect.model_dump(exclude={"kind", "wall_ms"}),
            "origin": "e-nobody",
            "effect_key": key,
        },
    )
    return "e-nobody"


@MUTANTS.of("I1", "an execution was cancelled without a request")
def cancelled_by_nobody(edit: Edit) -> str:
    return edit.add_copy(edit.ending("rows"), "e-gone")


@MUTANTS.of("I1", "an execution was cancelled without a request")
def refused_cancel_was_done(edit: Edit) -> str:
    execution = edit.ending(state=CANCELLED).execution
    edit.refuse_cancels(execution)
    return execution


@MUTANTS.of("I1", "an acknowledged cancellation was lost")
def cancel_was_forgotten(edit: Edit) -> str:
    """Its answer told a state that was old by then."""
    execution = edit.ending("rows").execution
    cancel = r.Cancel(execution=execution)
    edit.ask(cancel, at_us=4_500, outcome=Outcome.OK, state=ExecutionState.ASSIGNED)
    return execution


@MUTANTS.of("I1", "an execution failed unexpectedly")
def failed_without_need(edit: Edit) -> str:
    ending = edit.ending("orders", FAILED)
    processes = edit.good.header.processes
    strict = processes["orders"].model_copy(update={"may_fail": False})
    edit.change(edit.good.header, processes={**processes, "orders": strict})
    return ending.execution


@MUTANTS.of("I1", "a key was acknowledged with different executions")
def same_key_gives_another_execution(edit: Edit) -> str:
    ending, other = edit.ending("orders"), edit.ending("rows")
    ask = edit.acknowledged(ending.idempotency_key).ask
    edit.ask(ask, at_us=800_000, outcome=Outcome.OK, execution=other.execution)
    return ending.idempotency_key


@MUTANTS.of("I1", "an unchanged request was rejected as a key conflict")
def repeat_is_taken_for_something_else(edit: Edit) -> str:
    key = edit.ending("orders").idempotency_key
    ask = edit.acknowledged(key).ask
    edit.ask(ask, at_us=800_000, outcome=Outcome.REFUSED, code="key_conflict")
    return key


@MUTANTS.of("I1", "a key has more than one execution")
def key_with_two_executions(edit: Edit) -> str:
    return edit.add_copy(edit.ending(), "e-twin")


@MUTANTS.of("I1", "a key was accepted with different bodies")
def other_body_accepted_under_a_key(edit: Edit) -> str:
    ending = edit.ending()
    ask = edit.acknowledged(ending.idempotency_key).ask.model_copy(update={"digest": "other"})
    edit.ask(ask, at_us=800_000, outcome=Outcome.OK, execution=ending.execution)
    return ending.idempotency_key


def firing(edit: Edit) -> r.Ending:
    """The first execution of the schedule."""
    return first(result[0] for result in edit.good.endings.values() if result[0].schedule)


@MUTANTS.of("I1", "a scheduled time never fired")
def nominal_time_left_out(edit: Edit) -> str:
    execution = firing(edit).execution
    edit.drop(r.Ending, lambda one: one.execution == execution)
    edit.drop(r.EffectSeen, lambda one: one.origin == execution)
    return "daily"


@MUTANTS.of("I1", "a scheduled time fired twice")
def nominal_time_fired_twice(edit: Edit) -> str:
    edit.add_copy(
        firing(edit), execution="e-again", idempotency_key="again", state=CANCELLED, reason="x"
    )
    return "e-again"


@MUTANTS.of("I1", "a schedule fired at an unscheduled time")
def schedule_fired_between_its_times(edit: Edit) -> str:
    return edit.add_copy(firing(edit), "e-between", idempotency_key="between", nominal_at_ms=77)


@MUTANTS.of("I1", "the conservation counters do not add up")
def conservation_broken_under_way(edit: Edit) -> str:
    books = edit.good.each(r.Books)[0].model_dump(exclude={"kind", "wall_ms", "at_us"})
    edit.add(r.Books, at_us=400_000, **{**books, "accepted": books["accepted"] + 1})
    return "n1"


@MUTANTS.of("I1", "the conservation counters do not match the executions")
def books_balance_and_are_wrong(edit: Edit) -> str:
    books = edit.good.each(r.Books)[1]
    edit.change(books, accepted=books.accepted + 1, completed=books.completed + 1)
    return books.node
