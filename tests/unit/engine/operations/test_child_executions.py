"""`foreach` gives the same result with `spread`, which runs iterations as child executions."""

from typing import Any

import pytest

from molecule.config import Limits
from molecule.data.record_journal.journal import key_digest
from molecule.definition.process.model import MaxFailed
from molecule.definition.resources.build_results import RunnableProcess
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.dispatching_execution import PayloadReplica
from tests.fakes.distributed_execution import DistributedExecution
from tests.fakes.executions import Execution, a_process, documents

COMPLETED, FAILED, WAITING = (
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
    ExecutionState.WAITING,
)


def spread(steps: str, **options: Any) -> RunnableProcess:
    """The process with these steps, whose `SPREAD` is on."""
    return a_process(steps.replace("SPREAD", "spread: true"), **options)


def outcome_of(execution: Execution) -> Any:
    """All that users can tell apart."""
    finish = execution.run()
    letters = [*execution.kept.dead_letters]
    if isinstance(execution, DistributedExecution):
        assert execution.parts, "nothing was spread"
        letters += [one for part in execution.parts.values() for one in part.kept.dead_letters]
    return (
        finish.state,
        finish.failure,
        finish.documents,
        sorted(execution.target.received),
        sorted(letters, key=str),
        sum(one.documents_failed for one in execution.finishes),
        finish.caught_errors,
    )


def assert_same_with_spread(steps: str, *values: Any, **options: Any) -> Any:
    """What comes of these steps, in their place and as parts."""
    plain = a_process(steps.replace("SPREAD", "spread: false"), **options)
    found = outcome_of(Execution(plain, documents(*values)))
    assert (
        outcome_of(
            DistributedExecution(PayloadReplica(), spread(steps, **options), documents(*values))
        )
        == found
    )
    return found


def foreach_step(inner: str, more: str = "") -> str:
    return f"{{id: each, type: foreach, size: 2, concurrency: 3, SPREAD, steps: [{inner}]{more}}}"


NUMBERS = tuple({"n": n} for n in range(7))
PUT = "{id: put, type: target.put}"


def test_results_stand_in_input_order_and_effects_have_the_same_keys() -> None:
    double = "{id: double, type: map, to: {n: n * 2}}"
    found = assert_same_with_spread(f"steps: [{foreach_step(f'{double}, {PUT}')}]", *NUMBERS)
    assert [one.value["n"] for one in found[2]] == [0, 2, 4, 6, 8, 10, 12]
    assert ("e1/each/put/3", b'{"n":6}') in found[3]


@pytest.mark.parametrize(
    "inner",
    [
        "{id: some, type: filter, if: n != 3}",
        "{id: cut, type: split, path: '[n, n + 1]'}, {id: up, type: map, to: $ & $parent.n}",
        "{id: me, type: map, to: {id: $execution.id, at: $execution.started, now: $now()}}",
        "{id: out, type: return, when: n = 4}, {id: more, type: map, to: {n: n + 1}}",
        "{id: over, type: stop, when: n = 13}",
        "{id: p, type: set, set: {a: n}}",
        "{id: pause, type: wait, for: 1h}",
    ],
)
def test_steps_see_and_do_the_same(inner: str) -> None:
    assert_same_with_spread(
        f"steps: [{foreach_step(inner)}, {{id: last, type: target.put}}]", *NUMBERS
    )


def test_documents_that_were_split_before_and_inside_are_parents() -> None:
    cut = "{id: cut, type: split, path: items}"
    inner = "{id: up, type: map, to: {n: n, of: $parent.name, all: $count(items)}}"
    deeper = "{id: cut2, type: split, path: '[n, n]'}"
    last = "{id: last, type: map, to: {n: $, of: $parent.of}}"
    value = {"name": "order", "items": [{"n": n} for n in range(5)]}
    found = assert_same_with_spread(
        f"steps: [{cut}, {foreach_step(f'{inner}, {deeper}')}, {last}]", value
    )
    assert found[2][0].value == {"n": 0, "of": "order"}


def test_the_round_of_a_repeat_and_a_caught_error_are_known_inside() -> None:
    inner = "{id: put, type: target.put, body: '[n, $execution.round, $error.code]'}"
    raised = "{id: no, type: raise, code: X}"
    caught = f"catch: [{{errors: [X], steps: [{foreach_step(inner)}]}}]"
    again = f"{{id: again, type: try, each: false, body: [{raised}], {caught}}}"
    repeat = f"{{id: r, type: repeat, until: '$execution.round = 2', max: 3, steps: [{again}]}}"
    found = assert_same_with_spread(f"steps: [{repeat}]", *NUMBERS)
    assert ("e1/r/again/each/put/0~2", b'[0,2,"X"]') in found[3]


def test_tracked_keys_are_committed_before_a_child_can_record_events() -> None:
    committed = []

    class Observed(DistributedExecution):
        def _perform(self, item, at_ms):
            committed.append(b"".join(part.content for _, part in self.kept.journal))
            return super()._perform(item, at_ms)

    process = spread(f"options: {{track: {{number: n}}}}\nsteps: [{foreach_step(PUT)}]")
    parent = Observed(PayloadReplica(), process, documents(*NUMBERS))

    assert parent.run().state is COMPLETED
    assert all(key_digest("number", str(one["n"])) in committed[0] for one in NUMBERS)


BAD = "{id: no, type: raise, code: X, when: n = 3%s}"


def test_a_document_that_fails_alone_is_a_dead_letter_and_counts() -> None:
    steps = f"steps: [{foreach_step(BAD % '')}, {{id: last, type: target.put}}]"
    found = assert_same_with_spread(steps, *NUMBERS, max_failed=MaxFailed(count=1))
    assert (found[0], len(found[2]), found[4], found[5]) == (COMPLETED, 6, [({"n": 3}, "X")], 1)
    found = assert_same_with_spread(steps, *NUMBERS)
    assert (found[0], found[1].code) == (FAILED, "max_failed")


@pytest.mark.parametrize("more", ["", ", on_error: drop", ", on_error: continue"])
def test_an_error_of_a_round_is_that_of_the_foreach(more: str) -> None:
    found = assert_same_with_spread(
        f"steps: [{foreach_step(BAD % ', on_error: fail', more)}]", *NUMBERS
    )
    assert found[0] is (COMPLETED if more else FAILED)
    if not more:
        assert (found[1].error_class, found[1].step) == (ErrorClass.RAISED, "each/no")


def test_an_error_of_a_round_is_caught_by_its_class_around_the_foreach() -> None:
    caught = "catch: [{errors: [raised], steps: [{id: last, type: map, to: $error}]}]"
    body = f"body: [{foreach_step(BAD % ', on_error: fail')}]"
    steps = f"steps: [{{id: t, type: try, each: false, {body}, {caught}}}]"
    found = assert_same_with_spread(steps, *NUMBERS)
    assert found[2][0].value["step"] == "t/each/no"


def test_nothing_goes_on_behind_an_error_before_each_part_has_ended() -> None:
    inner = (
        "{id: no, type: raise, code: X, when: n = 0, on_error: fail}, {id: put, type: target.put}"
    )
    caught = "catch: [{steps: [{id: late, type: target.put}]}]"
    process = spread(f"steps: [{{id: t, type: try, body: [{foreach_step(inner)}], {caught}}}]")
    execution = DistributedExecution(PayloadReplica(), process, documents(*NUMBERS[:6]))
    execution.attempt()
    execution.run_part("e1~1")
    assert execution.attempt().state is WAITING
    execution.run_part("e1~3")
    assert execution.attempt().state is WAITING
    assert "t/late" not in execution.target.step_counts()
    execution.run_part("e1~2")
    assert execution.attempt().state is COMPLETED
    assert execution.target.step_counts() == {"t/each/put": 4, "t/late": 6}


def test_a_cancelled_part_is_an_error() -> None:
    process = spread(f"steps: [{foreach_step(PUT)}]")
    replica = PayloadReplica()
    execution = DistributedExecution(replica, process, documents(*NUMBERS))
    execution.attempt()
    replica.say(cancel_execution=c.CancelExecution(execution="e1~2"))
    finish = execution.run()
    assert finish.failure is not None
    assert (finish.state, finish.failure.code) == (FAILED, "cancelled")


def test_a_single_iteration_needs_no_part() -> None:
    process = spread(f"steps: [{foreach_step(PUT)}]")
    execution = DistributedExecution(PayloadReplica(), process, documents(*NUMBERS[:2]))
    assert execution.run().state is COMPLETED
    assert (execution.attempts, execution.parts) == (1, {})


def test_a_full_cluster_makes_it_slower_and_lets_nothing_fail() -> None:
    process = spread(f"steps: [{foreach_step(PUT)}]")
    execution = DistributedExecution(
        PayloadReplica(pending_executions_max=1), process, documents(*NUMBERS)
    )
    assert execution.run().state is COMPLETED
    assert len(execution.parts) == 4


def test_a_part_does_not_carry_what_nobody_asks_for() -> None:
    cut = "{id: cut, type: split, path: items}"
    large = {"items": [{"n": n} for n in range(4)], "text": "x" * 1_000}
    process = spread(f"steps: [{cut}, {foreach_step(PUT)}]")
    execution = DistributedExecution(PayloadReplica(), process, documents(large))
    execution.attempt()
    given = execution.replica.rows["e1~1", "input"].inline
    assert given is not None
    assert b"xxx" not in given
    assert isinstance(execution.run().documents[0], Document)


def test_parts_may_not_leave_more_dead_letters_together_than_their_execution_may() -> None:
    process = spread(f"steps: [{foreach_step(BAD % ' or n < 5')}]", max_failed=MaxFailed(count=9))
    limits = Limits(dead_letters_per_execution_max=2)
    execution = DistributedExecution(PayloadReplica(), process, documents(*NUMBERS), limits=limits)
    finish = execution.run()
    assert finish.failure is not None
    assert (finish.state, finish.failure.code) == (FAILED, "dead_letters")
    assert finish.failure.step == "each"


def test_max_failed_names_the_root_cause_from_a_nested_step_of_a_child_after_a_wait() -> None:
    steps = """
steps:
  - id: each
    type: foreach
    concurrency: 2
    SPREAD
    steps:
      - {id: bad, type: raise, code: X, message: no such customer, on_error: fail_document}
  - {id: rest, type: wait, for: 1h}
"""
    _, failure, *_ = assert_same_with_spread(steps, {"n": 1}, {"n": 2})
    assert (failure.code, failure.step) == ("max_failed", "each/bad")
    assert failure.message.endswith("the first failed in step each/bad: no such customer")


def test_the_parent_counts_the_errors_that_its_parts_caught():
    bad = "{id: bad, type: raise, code: X, when: n > 0, on_error: continue}"
    outcome = assert_same_with_spread(
        f"steps: [{foreach_step(bad)}]", *({"n": n} for n in range(3))
    )
    assert outcome[-1] == 2


@pytest.mark.parametrize(("percent", "state"), [(10, COMPLETED), (9, FAILED)])
def test_a_percentage_counts_the_documents_that_parts_split(percent, state):
    inner = "{id: s, type: split, path: rows}, {id: bad, type: raise, code: X, when: $ = 0}"
    values = [{"rows": list(range(10))}] * 3
    steps = f"steps: [{foreach_step(inner)}]"
    assert (
        assert_same_with_spread(steps, *values, max_failed=MaxFailed(percent=percent))[0] is state
    )
