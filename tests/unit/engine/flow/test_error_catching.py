"""`try` with `each: true`: a document that fails goes to its catch alone, the others go on."""

from typing import Any

import pytest

from molecule.engine.protocol.instructions import Finish
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, at_points, documents
from tests.fakes.target import Target

S = ExecutionState
UNKNOWN, PERMANENT = ErrorClass.TRANSIENT_UNKNOWN, ErrorClass.PERMANENT
BAD = "{id: bad, type: raise, code: X, when: n = 2}"
WORSE = "{id: worse, type: raise, code: Y, when: n = 3}"
TOLD = "{id: told, type: map, to: {caught: n, code: $error.code}}"


def an_execution(steps: str, *numbers: int, **given: Any) -> Execution:
    values = documents(*({"n": n} for n in numbers or (1, 2, 3)))
    return Execution(a_process(f"steps:\n{steps}"), values, **given)


def values(finish: Finish) -> list[Any]:
    return [document.value for document in finish.documents]


def a_try(body: str, catch: str = TOLD, more: str = "") -> str:
    return f"""
  - id: safe
    type: try
    each: true
    body: [{body}]
    catch: [{{steps: [{catch}]}}]
    {more}
"""


def test_only_the_failed_document_is_caught_and_all_go_on_in_input_order() -> None:
    execution = an_execution(
        a_try(f"{{id: put, type: target.put}}, {BAD}, {{id: end, type: set, set: {{p: 1}}}}")
    )
    finish = execution.run()
    assert values(finish) == [{"n": 1}, {"caught": 2, "code": "X"}, {"n": 3}]
    assert execution.target.step_counts() == {"safe/put": 3}
    (row,) = [note for note in execution.kept.notes if note.step == "safe"]
    assert (row.documents_in, row.documents_out, row.detail) == (3, 3, "failed individually: 1")


def test_without_it_one_takes_all_along() -> None:
    finish = an_execution(a_try(BAD).replace("each: true", "each: false")).run()
    assert values(finish) == [{"caught": n, "code": "X"} for n in (1, 2, 3)]


def test_each_error_goes_to_the_catch_that_names_it_together_with_those_like_it() -> None:
    execution = an_execution(
        f"""
  - id: safe
    type: try
    each: true
    body: [{BAD}, {WORSE}]
    catch:
      - {{errors: [Y], steps: [{{id: y, type: map, to: {{y: n, why: $error.message}}}}]}}
      - {{errors: [X], steps: [{{id: all, type: combine}}, {{id: x, type: map, to: {{x: "$.n"}}}}]}}
""",
        *(1, 2, 3, 2),
    )
    assert values(execution.run()) == [{"n": 1}, {"x": [2, 2]}, {"y": 3, "why": "Y"}]


def test_an_error_that_no_catch_names_ends_as_on_error_says_for_its_document_alone() -> None:
    execution = an_execution(f"""
  - id: safe
    type: try
    each: true
    on_error: dead_letter
    body: [{{id: put, type: target.put}}, {BAD}, {WORSE}]
    catch: [{{errors: [X], steps: [{TOLD}]}}]
    finally: [{{id: end, type: target.tell, body: $error.code = 'Y'}}]
""")
    assert values(execution.run()) == [{"n": 1}, {"caught": 2, "code": "X"}]
    assert execution.kept.dead_letters == [({"n": 3}, "Y")]
    result = dict(execution.target.received)
    assert [result[f"e1/safe/end/{n}"] for n in range(3)] == [b"false", b"false", b"true"]


def test_an_error_that_nobody_handles_fails_the_execution() -> None:
    steps = a_try(f"{BAD}, {WORSE}").replace("- {steps", "- {errors: [X], steps")
    execution = an_execution(steps.replace("[{steps", "[{errors: [X], steps"))
    assert execution.run().state is S.FAILED
    assert [one.failure.code for one in execution.letters] == ["Y"]


def test_an_error_raised_in_a_catch_reaches_the_outer_try_for_its_document_only() -> None:
    finish = an_execution(f"""
  - id: outer
    type: try
    each: true
    body:
      - id: inner
        type: try
        each: true
        body: [{BAD}, {WORSE}]
        catch: [{{errors: [X], steps: [{{id: again, type: raise}}]}}]
      - {{id: done, type: map, to: {{done: n}}}}
    catch: [{{steps: [{TOLD}]}}]
""").run()
    assert values(finish) == [
        {"done": 1},
        {"caught": 2, "code": "X"},
        {"caught": 3, "code": "Y"},
    ]


def test_the_parts_of_a_failed_document_stop_and_it_is_caught_as_it_came() -> None:
    execution = Execution(
        a_process(
            "steps:\n"
            + a_try("{id: parts, type: split, path: parts}, {id: tell, type: target.tell}")
        ),
        documents({"n": 1, "parts": [1, 2]}, {"n": 2, "parts": [3, 4, 5]}),
        target=Target(failures={"safe/tell": [(PERMANENT, False)]}),
    )
    assert values(execution.run()) == [{"caught": 1, "code": "permanent"}, 3, 4, 5]
    assert [body for _, body in execution.target.received] == [b"3", b"4", b"5"]


def test_a_failure_of_a_combined_document_is_caught_for_each_of_its_sources() -> None:
    body = f"{BAD}, {{id: all, type: combine}}, {{id: write, type: target.tell}}"
    refused = Target(failures={"safe/write": [(PERMANENT, False)]})
    finish = an_execution(a_try(body), target=refused).run()
    assert values(finish) == [
        {"caught": 1, "code": "permanent"},
        {"caught": 2, "code": "X"},
        {"caught": 3, "code": "permanent"},
    ]
    assert values(an_execution(a_try(body)).run()) == [
        [{"n": 1}, {"n": 3}],
        {"caught": 2, "code": "X"},
    ]


def test_only_what_was_done_for_the_failed_document_is_undone() -> None:
    book = "{id: book, type: target.tell, undo: [{id: unbook, type: target.put}]}"
    execution = an_execution(a_try(f"{book}, {BAD}", "{id: tell, type: target.tell}"))
    assert values(execution.run()) == [{"n": 1}, {"n": 2}, {"n": 3}]
    assert execution.target.keys()[3:] == ["e1/safe/book/unbook/1", "e1/safe/tell/1"]


def test_documents_that_passed_a_try_are_compensated_when_the_execution_fails() -> None:
    book = "{id: book, type: target.tell, undo: [{id: unbook, type: target.put}]}"
    execution = an_execution(a_try(f"{book}, {BAD}") + "  - {id: no, type: raise, code: Z}")
    assert execution.run().state is S.FAILED
    keys = execution.target.keys()
    assert keys[3:] == [f"e1/safe/book/unbook/{n}" for n in (1, 2, 0)]


def test_a_document_in_doubt_goes_its_own_way_through_the_same_catch() -> None:
    target = Target(failures={"safe/tell": [(UNKNOWN, False)]})
    execution = an_execution(
        a_try(f"{{id: tell, type: target.tell}}, {BAD}") + "  - {id: after, type: target.put}",
        target=target,
    )
    assert execution.run().state is S.IN_DOUBT
    assert target.step_counts() == {"safe/tell": 2, "after": 2}
    target.failures["safe/tell"] = [(PERMANENT, False)]
    execution.answer("e1/safe/tell/0", "not_done")
    assert values(execution.run()) == [
        {"caught": 1, "code": "permanent"},
        {"caught": 2, "code": "X"},
        {"n": 3},
    ]
    assert target.step_counts() == {"safe/tell": 2, "after": 3}


def test_a_document_in_doubt_in_the_catch_keeps_its_error() -> None:
    target = Target(failures={"safe/tell": [(UNKNOWN, False)]})
    execution = an_execution(
        a_try(f"{BAD}, {WORSE}", f"{{id: tell, type: target.tell}}, {TOLD}"), target=target
    )
    assert execution.run().state is S.IN_DOUBT
    execution.answer("e1/safe/tell/1", "not_done")
    finish = execution.run()
    assert values(finish) == [{"n": 1}, {"caught": 2, "code": "X"}, {"caught": 3, "code": "Y"}]


@pytest.mark.parametrize("seed", range(2))
def test_killed_at_every_single_point_it_comes_to_the_same(seed: int) -> None:
    steps = f"""
  - id: safe
    type: try
    each: true
    body:
      - id: both
        type: parallel
        paths:
          one: [{{id: put, type: target.put}}, {BAD}]
          two: [{{id: tell, type: target.tell, verify: {{steps: [{{id: ask, type: target.ask,
            of: safe/both/tell}}], done_if: count > 0, not_done_if: count = 0}}}}]
    catch: [{{steps: [{{id: seen, type: target.read, output: {{into: seen}}}}, {TOLD}]}}]
    finally: [{{id: end, type: target.put, body: n}}]
"""
    for point in range(60):
        execution = an_execution(steps, seed=seed, crash=at_points({point}))
        assert values(execution.run()) == [{"n": 1}, {"caught": 2, "code": "X"}, {"n": 3}]
        keys = execution.target.keys()
        result = [key for key in keys if "/tell/" in key]
        assert len(set(result)) == len(result) >= 2, "the failed one may have been told or not"
        if execution.attempts == 1:
            break
    else:
        raise AssertionError("not every point was tried")
