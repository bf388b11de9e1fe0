"""Mutants of I10 (effects stored on real servers), and of I1 and I5 for broker messages."""

from molecule.chaos.history.external_records import Held, Publish
from molecule.chaos.history.records import Answered, Ending, Outcome
from tests.unit.chaos_harness.history_edits import Edit, first
from tests.unit.chaos_harness.mutants import Mutants
from tests.unit.chaos_harness.valid_histories import CALM_US, FINAL_US

MUTANTS = Mutants()
_PLACE = "broker/told"


@MUTANTS.of("I10", "a message started no execution")
def acknowledged_message_is_lost(edit: Edit) -> str:
    ask = Publish(process="relay", idempotency_key="lost message", order_key="gate")
    edit.ask(ask, at_us=CALM_US, outcome=Outcome.OK)
    return ask.idempotency_key


@MUTANTS.of("I10", "an execution completed without its stored effect")
def effect_is_missing_at_its_server(edit: Edit) -> str:
    missing = edit.good.each(Held)[1]
    edit.drop(Held, lambda one: one == missing)
    return missing.idempotency_key


@MUTANTS.of("I10", "an effect is stored twice")
def effect_was_applied_again_after_its_answer_was_lost(edit: Edit) -> str:
    key = edit.good.each(Held)[-1].idempotency_key
    edit.add(Held, at_us=FINAL_US + 36, place=_PLACE, idempotency_key=key)
    return key


@MUTANTS.of("I10", "a stored effect belongs to no execution")
def effect_of_an_execution_that_is_not_there(edit: Edit) -> str:
    edit.add(Held, at_us=FINAL_US + 36, place=_PLACE, idempotency_key="strange")
    return "strange"


@MUTANTS.of("I10", "effects are stored out of order")
def later_message_came_first(edit: Edit) -> str:
    one, other = edit.good.each(Held)[:2]
    edit.change(one, idempotency_key=other.idempotency_key)
    edit.change(other, idempotency_key=one.idempotency_key)
    return one.idempotency_key


@MUTANTS.of("I10", "effects are stored out of order")
def later_message_came_first_and_nobody_was_told_of_either(edit: Edit) -> str:
    """The broker's answers were lost, so only the cluster knows which one it accepted first."""
    one, other = edit.good.each(Held)[:2]
    keys = {one.idempotency_key, other.idempotency_key}
    lost = {
        operation.invoked.operation
        for ask, operation in edit.good.messages
        if ask.idempotency_key in keys
    }
    edit.change_each(
        Answered,
        lambda answer: answer.operation in lost,
        lambda answer: answer.model_copy(update={"outcome": Outcome.UNKNOWN}),
    )
    edit.change(one, idempotency_key=other.idempotency_key)
    edit.change(other, idempotency_key=one.idempotency_key)
    return one.idempotency_key


@MUTANTS.of("I1", "an execution does not match its request")
def message_lost_its_concurrency_key(edit: Edit) -> str:
    """Then nobody would judge its place in the order of that key."""
    result = _relayed(edit)
    edit.change_each(
        Ending,
        lambda one: one.execution == result.execution,
        lambda one: one.model_copy(update={"order_key": ""}),
    )
    return result.execution


@MUTANTS.of("I1", "a key has more than one execution")
def redelivered_message_became_another_execution(edit: Edit) -> str:
    return edit.add_copy(_relayed(edit), "e-twin", order_key="")


@MUTANTS.of("I5", "acceptance order differs from acknowledgement order")
def messages_were_submitted_in_another_order(edit: Edit) -> str:
    one, other = (held.idempotency_key for held in edit.good.each(Held)[:2])
    swapped = {one: other, other: one}
    edit.change_each(
        Ending,
        lambda told: told.idempotency_key in swapped,
        lambda told: told.model_copy(update={"idempotency_key": swapped[told.idempotency_key]}),
    )
    for held in edit.good.each(Held)[:2]:
        edit.change(held, idempotency_key=swapped[held.idempotency_key])
    return _relayed(edit).execution


def _relayed(edit: Edit) -> Ending:
    """The execution of the first message."""
    key = edit.good.each(Held)[0].idempotency_key
    return first(
        result[0] for result in edit.good.endings.values() if result[0].idempotency_key == key
    )
