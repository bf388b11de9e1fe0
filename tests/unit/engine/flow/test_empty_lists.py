"""`when_empty`: what a step does about a list in which nothing is left."""

from typing import Any

import pytest

from molecule.engine.protocol.instructions import Instruction
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.target import Target
from tests.unit.definition.builders import with_steps

COMPLETED, FAILED = ExecutionState.COMPLETED, ExecutionState.FAILED
UNKNOWN = ErrorClass.TRANSIENT_UNKNOWN
NONE = "  - {id: none, type: filter, if: n > 9}\n"


def an_execution(steps: str, *values: Any, **given: Any) -> Execution:
    return Execution(a_process(f"steps:\n{steps}"), documents(*(values or ({"n": 1},))), **given)


def ids(execution: Execution) -> list[str]:
    return [document.id for document in execution.run().documents]


def test_run_gives_the_step_one_empty_document() -> None:
    steps = (
        NONE
        + """
  - {id: skipped, type: target.put}
  - {id: tell, type: target.tell, body: "{'none': true}", when_empty: run}
  - {id: after, type: map, to: {given: $}}
"""
    )
    execution = an_execution(steps, {"n": 1}, {"n": 2})
    finish = execution.run()
    assert [(d.id, d.value) for d in finish.documents] == [("0.empty:tell", {"given": {}})]
    assert execution.target.keys() == ["e1/tell/0.empty:tell"]


def test_a_list_with_documents_has_no_use_for_it() -> None:
    execution = an_execution("  - {id: put, type: target.put, when_empty: run}")
    assert ids(execution) == ["0"]


def test_an_execution_without_documents_runs_such_a_step() -> None:
    process = a_process("steps: [{id: one, type: map, to: {n: 1}, when_empty: run}]")
    assert [d.value for d in Execution(process, ()).run().documents] == [{"n": 1}]


def test_the_empty_document_knows_the_trigger_and_what_was_read_for() -> None:
    steps = """
  - {id: rows, type: target.find}
  - {id: tell, type: map, to: {order: $parent.order, of: $trigger.name}, when_empty: run}
"""
    told_by = {"trigger": {"name": "orders"}}
    given = (Document(DocumentId("0"), {"order": 7}, properties=told_by),)
    finish = Execution(a_process(f"steps:\n{steps}"), given).run()
    assert [d.value for d in finish.documents] == [{"order": 7, "of": "orders"}]


def test_a_block_gets_it_too_and_when_is_asked_first() -> None:
    steps = (
        NONE
        + """
  - {id: never, type: map, to: {n: 1}, when_empty: run, when: $exists(n)}
  - id: each
    type: foreach
    when_empty: run
    steps: [{id: line, type: map, to: {n: 2}}]
"""
    )
    finish = an_execution(steps).run()
    assert [(d.id, d.value) for d in finish.documents] == [("0.empty:each", {"n": 2})]


def test_fail_is_an_error_of_class_data_that_can_be_caught() -> None:
    finish = an_execution(NONE + "  - {id: put, type: target.put, when_empty: fail}").run()
    assert finish.state is FAILED
    assert finish.failure is not None
    assert (finish.failure.error_class, finish.failure.code) == (ErrorClass.DATA, "empty")
    assert finish.failure.step == "put"
    steps = """
  - id: safe
    type: try
    body:
      - {id: none, type: filter, if: n > 9}
      - {id: some, type: log, message: x, when_empty: fail}
    catch: [{errors: [empty], steps: [{id: caught, type: map, to: {code: $error.code}}]}]
"""
    caught = an_execution(steps)
    assert [d.value for d in caught.run().documents] == [{"code": "empty"}]
    assert [(n.step, n.error_code) for n in caught.kept.notes][:2] == [
        ("safe/none", ""),
        ("safe/some", "empty"),
    ]


FOUND = "  - {{id: found, type: target.find, when_empty: {0}}}\n  - {{id: put, type: target.put}}"


@pytest.mark.parametrize(
    ("when_empty", "expected"), [("run", []), ("pass", [{"n": 1}]), ("fail", None)]
)
def test_a_step_that_finds_nothing_hands_on_its_input_or_fails(
    when_empty: str, expected: list[Any] | None
) -> None:
    finish = an_execution(FOUND.format(when_empty)).run()
    assert finish.state is (FAILED if expected is None else COMPLETED)
    assert [d.value for d in finish.documents] == (expected or [])


def test_rounds_of_a_foreach_have_empty_documents_of_their_own() -> None:
    steps = """
  - id: each
    type: foreach
    concurrency: 2
    steps:
      - {id: none, type: filter, if: n > 9}
      - {id: tell, type: target.tell, when_empty: run}
"""
    execution = an_execution(steps, {"n": 1}, {"n": 2})
    assert ids(execution) == ["0.empty:each:tell", "1.empty:each:tell"]
    assert len(set(execution.target.keys())) == 2


def test_when_empty_does_not_run_after_dead_letters_or_returns_emptied_the_list() -> None:
    failed = """
  - {id: bad, type: raise, code: X, on_error: dead_letter}
  - {id: told, type: map, to: {none: 1}, when_empty: run}
"""
    assert ids(an_execution(failed)) == []
    back = "  - {id: back, type: return}\n  - {id: told, type: map, to: {n: 1}, when_empty: run}"
    assert ids(an_execution(back)) == ["0"]


DOUBTED = """
  - id: each
    type: foreach
    steps:
      - id: safe
        type: try
        body: [{id: tell, type: target.tell}]
        finally: [{id: log, type: log, message: x}]
      - {id: none, type: filter, if: n > 9}
      - {id: put, type: target.put, when_empty: run}
"""


def test_a_document_that_was_in_doubt_is_a_list_of_its_own_only_where_it_was_alone() -> None:
    target = Target(failures={"each/safe/tell": [(UNKNOWN, True)]})
    execution = an_execution(DOUBTED, {"n": 1}, {"n": 2}, target=target)
    assert execution.run().state is ExecutionState.IN_DOUBT
    assert execution.target.keys()[1:] == [
        "e1/each/safe/tell/1",
        "e1/each/put/1.empty:each:put",
    ]
    execution.answer("e1/each/safe/tell/0", "done")
    assert ids(execution) == ["0.empty:each:put", "1.empty:each:put"]
    together = "  - {id: tell, type: target.tell}\n" + NONE
    together += "  - {id: put, type: target.put, when_empty: run}"
    target = Target(failures={"tell": [(UNKNOWN, True)]})
    execution = an_execution(together, {"n": 1}, {"n": 2}, target=target)
    assert execution.run().state is ExecutionState.IN_DOUBT
    execution.answer("e1/tell/0", "done")
    assert ids(execution) == []


VERIFY = "verify: {steps: [{id: ask-%s, type: target.ask, of: %s}], done_if: count > 0,"
VERIFY += " not_done_if: count = 0}"
STORY = a_process(f"""
steps:
  - {{id: s1, type: target.put}}
  - {{id: s2, type: filter, if: n > 9}}
  - {{id: s3, type: target.tell, when_empty: run, {VERIFY % ("s3", "s3")}}}
  - {{id: s4, type: target.find}}
  - {{id: s5, type: wait, for: 1h, when_empty: run}}
  - {{id: s6, type: target.tell, {VERIFY % ("s6", "s6")}}}
""")


def test_killed_at_every_single_point_the_empty_document_stays_the_same() -> None:
    points = 0
    while True:
        passed, hit = 0, False

        def crash(point: str, instruction: Instruction, limit: int = points) -> bool:
            nonlocal passed, hit
            del point, instruction
            passed += 1
            hit = hit or passed == limit + 1
            return passed == limit + 1

        execution = Execution(STORY, documents({"n": 1}, {"n": 2}), crash=crash)
        assert ids(execution) == ["0.empty:s5"], points
        once = [key for key, _ in execution.target.received if "/s1/" not in key]
        assert once == ["e1/s3/0.empty:s3", "e1/s6/0.empty:s5"], points
        if not hit:
            break
        points += 1
    assert points > 15


@pytest.mark.parametrize(
    ("word", "fault"),
    [
        ("pass", "pass is only allowed on steps that read"),
        ("never", "must be one of run, fail, pass"),
    ],
)
def test_an_invalid_when_empty_value_is_refused(word: str, fault: str) -> None:
    (found,) = with_steps(f"  [{{id: one, type: map, to: {{n: n}}, when_empty: {word}}}]").findings
    assert fault in str(found)
