"""A redriven document resumes at the step that failed, without repeating earlier steps."""

from dataclasses import replace

import pytest

from molecule.engine.protocol.instructions import FailedDocument
from molecule.model.effect import ErrorClass
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Crash, Execution, a_process, at_points, documents, never
from tests.fakes.repair_plans import RedriveRequest, check_redrive
from tests.fakes.target import Target

COMPLETED = ExecutionState.COMPLETED
REFUSED = (ErrorClass.PERMANENT, False)
INNER = """
      - {id: first, type: target.tell}
      - {id: bad, type: target.tell, on_error: dead_letter}
      - {id: behind, type: target.tell}
"""
CATCH = "    catch: [{errors: [limit], steps: [{id: late, type: target.put}]}]\n"
CALLED = {"inner": f"trigger: {{type: called}}\nsteps:{INNER}"}
SHAPES = {
    "top": INNER.replace("      -", "  -"),
    "foreach": f"  - id: each\n    type: foreach\n    steps:{INNER}",
    "try": f"  - id: safe\n    type: try\n    body:{INNER}{CATCH}",
    "route": f"""  - id: way
    type: route
    paths:
      all:
        if: n > 0
        steps:{INNER.replace("      -", "          -")}""",
    "call": "  - {id: other, type: call, process: inner}",
}
LAST = "\n  - {id: last, type: target.tell}\n"


def redriven(
    former: Execution, letter: FailedDocument, *, at: str = "", crash: Crash = never
) -> Execution:
    """The execution that is accepted instead of a letter."""
    made = Execution(former.process, (letter.document,), target=former.target, crash=crash)
    made.name, made.origin, made.begins_at = "e2", "e1", at or letter.stood_at
    return made


def redrive_request(letter: FailedDocument, ended_as: str = "") -> RedriveRequest:
    """It is to go on where it stood, and nobody agreed to a repeat."""
    at, failure = letter.stood_at, letter.failure
    error = (failure.error_class, failure.code)
    return RedriveRequest(at, at, failure.step, *error, may_repeat=False, ended_as=ended_as)


def failed_once(steps: str, **failures: list[tuple[ErrorClass, bool]]) -> Execution:
    """Two documents, of which the first fails at the step `bad`."""
    process = a_process(f"steps:\n{steps}{LAST}", called=CALLED)
    (path,) = (step.path for step in process.definition.all_steps() if step.id == "bad")
    target = Target(failures={path: [REFUSED]} | failures)
    execution = Execution(process, documents({"n": 1}, {"n": 2}), target=target)
    assert execution.run().state is COMPLETED
    return execution


@pytest.mark.parametrize("shape", SHAPES)
def test_each_effect_happens_once_with_the_key_of_the_first_time(shape: str) -> None:
    execution = failed_once(SHAPES[shape])
    (letter,) = execution.letters
    assert letter.stood_at.endswith("bad")
    before = len(execution.target.keys())
    finish = redriven(execution, letter).run()
    assert (finish.state, [item.value for item in finish.documents]) == (COMPLETED, [{"n": 1}])
    keys = execution.target.keys()
    assert len(set(keys)) == len(keys) == 8
    assert {key.rpartition("/")[2] for key in keys[before:]} == {"0"}
    assert all(key.startswith("e1/") for key in keys)


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize("point", range(8))
def test_so_it_is_when_its_owner_dies_in_between(shape: str, point: int) -> None:
    execution = failed_once(SHAPES[shape])
    made = redriven(execution, execution.letters[0], crash=at_points([point]))
    finish = made.run()
    if finish.state is ExecutionState.IN_DOUBT:
        (key,) = made.kept.intents
        made.answer(key, "done" if key in set(execution.target.keys()) else "not_done")
        finish = made.run()
    assert finish.state is COMPLETED
    assert execution.target.step_counts() == dict.fromkeys(execution.target.step_counts(), 2)
    assert len(set(execution.target.keys())) == 8


def test_a_block_that_failed_keeps_the_document_that_it_got() -> None:
    steps = """
  - id: safe
    type: try
    each: false
    on_error: dead_letter
    body:
      - {id: more, type: map, to: {n: n + 1}}
      - {id: bad, type: target.tell}
"""
    execution = failed_once(steps + CATCH)
    result = [(one.document.value, one.stood_at, one.failure.step) for one in execution.letters]
    assert result == [({"n": 1}, "safe", "safe/bad"), ({"n": 2}, "safe", "safe/bad")]


def test_a_redrive_has_its_parent_or_fails_without_it() -> None:
    steps = """
steps:
  - {id: rows, type: split, path: lines}
  - {id: bad, type: target.tell, on_error: dead_letter}
  - {id: with, type: map, to: {order: $parent.order}}
"""
    target = Target(failures={"bad": [REFUSED]})
    given = documents({"order": 7, "lines": [1]})
    execution = Execution(a_process(steps), given, target=target)
    execution.run()
    letter = execution.letters[0]
    finish = redriven(execution, letter).run()
    assert [(one.value, one.properties) for one in finish.documents] == [({"order": 7}, {})]

    of_earlier_release = replace(letter, document=replace(letter.document, properties={}))
    finish = redriven(execution, of_earlier_release).run()
    assert finish.failure is not None
    assert (finish.state, finish.failure.code) == (ExecutionState.FAILED, "not_kept")


PROCESS = a_process("""
steps:
  - {id: pay, type: target.tell}
  - id: loop
    type: foreach
    steps:
      - {id: book, type: target.tell}
      - {id: put, type: target.put}
      - {id: mail, type: target.tell}
  - id: both
    type: parallel
    paths:
      a: [{id: one, type: target.put}]
      b: [{id: two, type: target.put}]
  - id: safe
    type: try
    body: [{id: three, type: target.put}]
    catch:
      - {errors: [data], steps: [{id: four, type: target.put}]}
""").definition


def request_redrive(
    begins_at: str, stood_at: str, failed_at: str = "", *, error: tuple[str, str] = ("data", "")
) -> None:
    asked = RedriveRequest(begins_at, stood_at, failed_at or stood_at, *error, may_repeat=False)
    check_redrive(PROCESS, asked)


@pytest.mark.parametrize(
    ("step", "whole"), [("both/one", "both"), ("safe/four", "safe"), ("gone", "no step gone")]
)
def test_an_invalid_start_step_is_refused_with_the_enclosing_step(step: str, whole: str) -> None:
    with pytest.raises(InvalidInput, match=whole):
        request_redrive(step, step)


@pytest.mark.parametrize(
    ("option", "steps"), [("", ": loop/post\\."), ("input: previous,", ": loop/put, loop/post\\.")]
)
def test_a_redrive_of_a_loop_names_the_effects_of_earlier_iterations(option, steps) -> None:
    body = "{id: bad, type: map, to: n}, {id: put, type: target.put}, {id: post, type: target.tell}"
    loop = f"{{id: loop, type: repeat, until: done, max: 3, {option} steps: [{body}]}}"
    asked = RedriveRequest("loop", "loop/bad", "loop/bad", "data", "", may_repeat=False)
    with pytest.raises(Conflict, match=steps):
        check_redrive(a_process(f"steps: [{loop}]").definition, asked)


def test_going_on_behind_what_was_done_needs_no_agreement() -> None:
    request_redrive("loop/put", "loop/put")
    request_redrive("loop/mail", "loop/mail")
    request_redrive("both", "loop/mail", error=("transient.unknown", "given_up"))


@pytest.mark.parametrize(
    ("begins_at", "stood_at", "failed_at", "steps"),
    [
        ("", "loop/put", "", "pay, loop/book"),
        ("loop", "loop/put", "", "loop/book"),
        ("loop", "loop", "loop/put", "loop/book, loop/mail"),
        ("pay", "gone", "", "pay, loop/book, loop/mail"),
    ],
)
def test_effects_that_would_happen_again_ask_for_agreement(
    begins_at: str, stood_at: str, failed_at: str, steps: str
) -> None:
    with pytest.raises(Conflict) as refused:
        request_redrive(begins_at, stood_at, failed_at)
    assert refused.value.facts["steps"] == steps
    agreed = RedriveRequest(begins_at, stood_at, failed_at, "data", "", may_repeat=True)
    check_redrive(PROCESS, agreed)


def test_a_repeat_that_gave_up_has_done_what_is_in_it() -> None:
    process = a_process("""
steps:
  - id: poll
    type: repeat
    until: "false"
    max: 2
    on_error: dead_letter
    steps: [{id: book, type: target.tell}]
""")
    execution = Execution(process, documents({"n": 1}))
    assert execution.run().state is COMPLETED
    (letter,) = execution.letters
    with pytest.raises(Conflict, match="poll/book"):
        check_redrive(process.definition, redrive_request(letter))


def test_a_redrive_that_would_repeat_a_finally_effect_is_refused() -> None:
    steps = """
  - id: safe
    type: try
    body: [{id: bad, type: target.tell, on_error: dead_letter}]
    finally: [{id: after, type: target.tell}]
"""
    execution = failed_once(steps)
    asked = RedriveRequest("safe/bad", "safe/bad", "safe/bad", "permanent", "", may_repeat=False)
    with pytest.raises(Conflict, match="safe/after"):
        check_redrive(execution.process.definition, asked)


@pytest.mark.parametrize(
    "error",
    [("transient.unknown", "given_up"), ("limit", "response_bytes_max"), ("data", "output")],
)
def test_an_effect_that_failed_and_may_have_happened_asks_too(error: tuple[str, str]) -> None:
    with pytest.raises(Conflict, match="pay"):
        request_redrive("pay", "pay", error=error)


def test_a_redrive_is_refused_when_only_the_output_of_a_sent_effect_failed() -> None:
    steps = "  - {id: bad, type: target.tell, output: {into: found}, on_error: dead_letter}"
    execution = Execution(a_process(f"steps:\n{steps}"), documents("no object"))
    execution.run()
    (letter,) = execution.letters
    assert execution.target.step_counts() == {"bad": 1}
    with pytest.raises(Conflict, match="bad"):
        check_redrive(execution.process.definition, redrive_request(letter))


TRIP = """
      - {id: flight, type: target.tell, undo: [{id: cancel, type: target.put}]}
      - {id: bad, type: target.tell, on_error: dead_letter}
"""
LATE = "\n  - {id: end, type: raise, code: X}\n"


@pytest.mark.parametrize("shape", ["top", "foreach", "try"])
def test_a_document_does_not_go_on_behind_what_was_taken_back(shape: str) -> None:
    steps = TRIP.replace("      -", "  -")
    if shape != "top":
        steps = SHAPES[shape].replace(INNER, TRIP)
    process = a_process(f"steps:\n{steps}{LATE}")
    (path,) = (step.path for step in process.definition.all_steps() if step.id == "bad")
    execution = Execution(
        process, documents({"n": 1}, {"n": 2}), target=Target(failures={path: [REFUSED]})
    )
    finish = execution.run()
    assert finish.state is ExecutionState.FAILED
    (letter,) = execution.letters
    flight = path.replace("bad", "flight")
    assert execution.target.step_counts()[f"{flight}/cancel"] == 2
    with pytest.raises(Conflict, match="may have been compensated") as refused:
        check_redrive(process.definition, redrive_request(letter, finish.state))
    assert refused.value.facts["steps"] == flight
    check_redrive(process.definition, redrive_request(letter))  # somebody named the step


def test_a_redrive_inside_a_compensated_try_is_refused() -> None:
    process = a_process(f"""
steps:
  - {{id: early, type: target.tell, undo: [{{id: off, type: target.put}}]}}
  - id: safe
    type: try
    body:{TRIP}
      - {{id: late, type: raise, code: X}}
    catch: [{{steps: [{{id: told, type: target.put, on_error: dead_letter}}]}}]
  - {{id: after, type: target.put, on_error: dead_letter}}
""")
    failures = {"safe/bad": [REFUSED], "after": [REFUSED]}
    execution = Execution(process, documents({"n": 1}, {"n": 2}), target=Target(failures=failures))
    assert execution.run().state is COMPLETED
    inside, behind = execution.letters
    assert execution.target.step_counts()["safe/flight/cancel"] == 2
    with pytest.raises(Conflict, match="may have been compensated") as refused:
        check_redrive(process.definition, redrive_request(inside, COMPLETED))
    assert refused.value.facts["steps"] == "safe/flight"
    # What was caught before it is as the process wants it.
    check_redrive(process.definition, redrive_request(behind, COMPLETED))


def test_an_error_that_was_raised_again_hides_no_effect_of_its_catch() -> None:
    process = a_process("""
steps:
  - id: safe
    type: try
    body: [{id: bad, type: target.put}]
    catch:
      - steps:
          - {id: told, type: target.tell}
          - {id: again, type: raise, on_error: dead_letter}
""")
    target = Target(failures={"safe/bad": [REFUSED]})
    execution = Execution(process, documents({"n": 1}), target=target)
    assert execution.run().state is COMPLETED
    (letter,) = execution.letters
    assert (letter.stood_at, letter.failure.step) == ("safe/again", "safe/bad")
    asked = RedriveRequest(
        "", letter.stood_at, letter.failure.step, "permanent", "permanent", False
    )
    with pytest.raises(Conflict, match="told"):
        check_redrive(process.definition, asked)


def test_a_called_process_whose_result_becomes_a_field_is_begun_only_as_a_whole() -> None:
    steps = "steps: [{id: other, type: call, process: inner, into: told}]"
    process = a_process(steps, called=CALLED)
    asked = RedriveRequest("other/bad", "other/bad", "other/bad", "permanent", "permanent", True)
    with pytest.raises(InvalidInput, match="started as a whole: run the input again"):
        check_redrive(process.definition, asked)
