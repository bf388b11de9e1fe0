"""Steps that process the whole list wait for in-doubt documents, so totals are complete."""

import pytest

from molecule.definition.process.model import MaxFailed
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.target import Target

UNKNOWN = ErrorClass.TRANSIENT_UNKNOWN
TOLD = "{id: tell, type: target.tell}, {id: then, type: target.put}"
SUM = "{id: sum, type: aggregate, count: all, sum: {n: n}}"


def in_doubt(steps: str, *, step: str = "tell", doubts: int = 1) -> Execution:
    """Three documents, of which the first are in doubt, and people to ask."""
    target = Target(failures={step: [(UNKNOWN, True)] * doubts})
    process = a_process(f"steps: [{steps}]", max_failed=MaxFailed(1))
    execution = Execution(process, documents(*({"n": n} for n in (1, 2, 3))), target=target)
    assert execution.run().state is ExecutionState.IN_DOUBT
    return execution


def values(execution: Execution) -> list[object]:
    assert execution.run().state is ExecutionState.COMPLETED
    return [document.value for document in execution.finishes[-1].documents]


@pytest.mark.parametrize("whole", [SUM, f"{{id: in, type: decision, if: n > 0, then: [{SUM}]}}"])
def test_a_total_waits_and_the_steps_before_it_do_not(whole: str) -> None:
    execution = in_doubt(f"{TOLD}, {whole}, {{id: put, type: target.put}}")
    assert execution.target.step_counts() == {"tell": 3, "then": 2}
    execution.answer("e1/tell/0", "done")
    assert values(execution) == [{"all": 3, "n": 6}]
    assert execution.target.step_counts() == {"tell": 3, "then": 3, "put": 1}


def test_a_list_step_waits_for_documents_in_doubt_but_not_for_failed_ones() -> None:
    execution = in_doubt(f"{TOLD}, {SUM}", doubts=2)
    execution.answer("e1/tell/1", "done")
    assert execution.run().state is ExecutionState.IN_DOUBT
    assert execution.target.step_counts() == {"tell": 3, "then": 2}
    execution.answer("e1/tell/0", "fail")
    assert values(execution) == [{"all": 2, "n": 5}]


def test_a_list_step_waits_for_a_document_in_doubt_inside_a_foreach() -> None:
    each = "{id: each, type: foreach, steps: [{id: tell, type: target.tell}]}"
    execution = in_doubt(f"{each}, {SUM}", step="each/tell")
    execution.answer("e1/each/tell/0", "not_done")
    assert values(execution) == [{"all": 3, "n": 6}]


def test_per_document_steps_do_not_wait_for_documents_in_doubt() -> None:
    each = "{id: few, type: filter, if: n > 0}, {id: p, type: target.put}"
    execution = in_doubt(f"{TOLD}, {each}")
    assert execution.target.step_counts() == {"tell": 3, "then": 2, "p": 2}


def test_a_document_that_waited_across_attempts_sends_its_effect_once() -> None:
    doubts = {step: [(UNKNOWN, True)] for step in ("a", "b", "c")}
    steps = f"{{id: a, type: target.tell}}, {{id: b, type: target.tell}}, {SUM}"
    process = a_process(f"steps: [{steps}, {{id: c, type: target.tell}}]", max_failed=MaxFailed(1))
    target = Target(failures=doubts)
    execution = Execution(process, documents({"n": 1}, {"n": 2}), target=target)
    assert execution.run().state is ExecutionState.IN_DOUBT
    execution.answer("e1/a/0", "done")
    # The first one has come to the sum; the other one, which is in doubt before it, ends there.
    assert execution.run().state is ExecutionState.IN_DOUBT
    execution.answer("e1/b/1", "fail")
    assert execution.run().state is ExecutionState.IN_DOUBT
    execution.answer("e1/c/0", "done")
    assert values(execution) == [{"all": 1, "n": 1}]
    assert target.step_counts() == {"a": 2, "b": 2, "c": 1}


TELL = "{id: tell, type: target.tell}"
CATCH = "catch: [{errors: [limit], steps: [{id: c, type: stop}]}]"
TOTAL = f"{SUM}, {{id: put, type: target.put}}"
EACH = f"{{id: f, type: foreach, steps: [{TELL}]}}"


@pytest.mark.parametrize(
    ("block", "step"),
    [
        (f"type: decision, if: n > 0, then: [{TELL}, {TOTAL}]", "b/tell"),
        (f"type: try, body: [{TELL}, {TOTAL}], {CATCH}", "b/tell"),
        (f"type: try, body: [{TELL}], finally: [{TOTAL}]", "b/tell"),
        (f"type: foreach, size: 3, steps: [{TELL}, {TOTAL}]", "b/tell"),
        (f"type: repeat, max: 1, until: 'true', steps: [{TELL}, {TOTAL}]", "b/tell"),
        (f"type: branch, paths: {{x: [{TELL}], y: [{TOTAL}]}}", "b/tell"),
        (
            f"type: parallel, paths: {{x: [{TELL}, {TOTAL}], y: [{{id: s, type: stop}}]}}",
            "b/tell",
        ),
        (
            f"type: decision, if: n > 0, then: [{EACH}, {TOTAL}]",
            "b/f/tell",
        ),
    ],
)
def test_a_total_inside_a_block_is_computed_once(block, step):
    execution = in_doubt(f"{{id: b, {block}}}", step=step)
    execution.answer(next(iter(execution.kept.intents)), "done")
    assert execution.run().state is ExecutionState.COMPLETED
    totals = [body for key, body in execution.target.received if "/put/" in key]
    assert totals == [b'{"all":3,"n":6}']
    assert execution.target.step_counts()[step] == 3


def test_a_total_of_one_iteration_does_not_hold_up_the_other_iterations():
    execution = in_doubt(f"{{id: b, type: foreach, steps: [{TELL}, {TOTAL}]}}", step="b/tell")
    assert execution.target.step_counts() == {"b/tell": 3, "b/put": 2}
