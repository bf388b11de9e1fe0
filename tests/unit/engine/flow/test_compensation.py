"""`undo`: effects are compensated in reverse order when a `try` or the execution fails."""

from typing import Any

import pytest

from molecule.engine.protocol.instructions import Instruction
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import (
    LIMITS,
    Crash,
    Execution,
    a_process,
    at_points,
    documents,
)
from tests.fakes.target import Target
from tests.unit.definition.builders import with_steps

S = ExecutionState
UNKNOWN, PERMANENT, DEFINITE = (
    ErrorClass.TRANSIENT_UNKNOWN,
    ErrorClass.PERMANENT,
    ErrorClass.TRANSIENT_DEFINITE,
)


def an_execution(steps: str, *values: Any, **given: Any) -> Execution:
    return Execution(a_process(f"steps:\n{steps}"), documents(*(values or ({"n": 1},))), **given)


def received_effects(execution: Execution) -> list[str]:
    """Steps in the order in which their effects arrived, without their paths."""
    return [key.split("/", 1)[1].rsplit("/", 1)[0] for key, _ in execution.target.received]


def compensable_step(id_: str, path: str = "", **fields: str) -> str:
    """A `once` step with `verify` that can be undone."""
    more = "".join(f", {name}: {value}" for name, value in fields.items())
    asks = f"{{id: ask-{id_}, type: target.ask, of: {path}{id_}}}"
    verify = f"{{steps: [{asks}], done_if: count > 0, not_done_if: count = 0}}"
    undo = f"[{{id: un{id_}, type: target.put, body: '[n, $result]'}}]"
    return f"{{id: {id_}, type: target.tell, verify: {verify}, undo: {undo}{more}}}"


BAD = "{id: bad, type: raise, code: X}"
BOOK = f"""
  - {compensable_step("flight")}
  - {compensable_step("hotel")}
  - {BAD}
"""


def test_when_the_execution_fails_all_is_undone_the_last_first() -> None:
    execution = an_execution(BOOK)
    finish = execution.run()
    assert (finish.state, finish.failure and finish.failure.code) == (S.FAILED, "X")
    assert received_effects(execution) == ["flight", "hotel", "hotel/unhotel", "flight/unflight"]
    assert execution.target.received[-1] == ("e1/flight/unflight/0", b'[1,{"stored":true}]')


def test_an_execution_that_completes_undoes_nothing() -> None:
    execution = an_execution(BOOK.replace(BAD, "{id: good, type: log, message: x}"))
    assert execution.run().state is S.COMPLETED
    assert received_effects(execution) == ["flight", "hotel"]


def test_the_body_of_a_try_is_undone_before_its_catch_and_nothing_else_is() -> None:
    execution = an_execution(f"""
  - {compensable_step("flight")}
  - id: safe
    type: try
    body: [{compensable_step("hotel", "safe/")}, {BAD}]
    catch: [{{steps: [{{id: other, type: target.tell}}]}}]
""")
    finish = execution.run()
    assert [document.value for document in finish.documents] == [{"n": 1}]
    assert received_effects(execution) == [
        "flight",
        "safe/hotel",
        "safe/hotel/unhotel",
        "safe/other",
    ]


def test_a_try_that_ended_well_is_undone_with_what_is_around_it() -> None:
    execution = an_execution(f"""
  - id: outer
    type: try
    body:
      - id: inner
        type: try
        body: [{compensable_step("hotel", "outer/inner/")}]
        finally: [{{id: log, type: log, message: x}}]
      - {BAD}
    catch: [{{steps: [{{id: caught, type: log, message: x}}]}}]
""")
    assert execution.run().state is S.COMPLETED
    assert received_effects(execution) == ["outer/inner/hotel", "outer/inner/hotel/unhotel"]


def test_a_try_without_a_catch_for_it_undoes_and_fails_on() -> None:
    execution = an_execution(f"""
  - id: safe
    type: try
    on_error: continue
    body: [{compensable_step("hotel", "safe/")}, {BAD}]
    catch: [{{errors: [Y], steps: [{{id: caught, type: log, message: x}}]}}]
""")
    finish = execution.run()
    assert finish.documents[0].properties["error"]["code"] == "X"
    assert received_effects(execution) == ["safe/hotel", "safe/hotel/unhotel"]


def test_a_guard_decides_nothing_about_what_is_undone() -> None:
    """An error goes through it; taken for a `try`, it took back what was done for the others."""
    guarded = f"""
  - id: safe
    type: try
    each: true
    body:
      - id: few
        type: guard
        name: few
        concurrency: 5
        body: [{compensable_step("hotel", "safe/few/")}, {BAD[:-1]}, when: n = 2}}]
    catch: [{{steps: [{{id: caught, type: target.put}}]}}]
"""
    execution = an_execution(guarded, {"n": 1}, {"n": 2}, {"n": 3})
    assert execution.run().state is S.COMPLETED
    result = [key.removeprefix("e1/safe/") for key in execution.target.keys()[3:]]
    assert result == ["few/hotel/unhotel/1", "caught/1"]


def test_effects_of_abandoned_paths_are_compensated_with_the_rest() -> None:
    execution = an_execution(f"""
  - id: safe
    type: try
    body:
      - id: both
        type: parallel
        wait_for: any
        paths:
          one: [{{id: in, type: try, body: [{compensable_step("hotel", "safe/both/in/")},
            {{id: w, type: wait, for: 1h}}], finally: [{{id: l, type: log, message: x}}]}}]
          two: [{{id: rest, type: wait, for: 1s}}]
      - {BAD}
    catch: [{{steps: [{{id: caught, type: log, message: x}}]}}]
""")
    assert execution.run().state is S.COMPLETED
    assert received_effects(execution) == ["safe/both/in/hotel", "safe/both/in/hotel/unhotel"]


def test_an_execution_in_which_too_many_documents_failed_is_undone() -> None:
    steps = (
        f"  - {compensable_step('flight')}\n"
        "  - {id: bad, type: raise, code: X, on_error: dead_letter}"
    )
    execution = an_execution(steps.replace("dead_letter", "fail_document"), {"n": 1}, {"n": 2})
    finish = execution.run()
    assert (finish.state, finish.failure and finish.failure.code) == (S.FAILED, "max_failed")
    assert execution.target.keys()[2:] == ["e1/flight/unflight/1", "e1/flight/unflight/0"]


def test_an_execution_that_took_too_long_is_undone() -> None:
    execution = an_execution(
        f"  - {compensable_step('flight')}\n  - {{id: w, type: wait, for: 1h}}"
    )
    assert execution.attempt().state is S.WAITING
    assert execution.undo == "registered"
    execution.is_late = True
    finish = execution.run()
    assert (finish.state, finish.failure and finish.failure.code) == (S.FAILED, "timeout")
    assert received_effects(execution) == ["flight", "flight/unflight"]


def test_an_execution_that_was_cancelled_is_undone_and_does_nothing_else() -> None:
    execution = an_execution(
        f"  - {compensable_step('flight')}\n"
        "  - {id: w, type: wait, for: 1h}\n"
        f"  - {compensable_step('hotel')}"
    )
    assert execution.attempt().state is S.WAITING
    execution.is_cancelled = True
    assert execution.run().state is S.CANCELLED
    assert received_effects(execution) == ["flight", "flight/unflight"]


def test_nothing_is_undone_before_it_is_known_whether_it_happened() -> None:
    target = Target(failures={"safe/both/hotel": [(UNKNOWN, True)]})
    hotel = "{id: hotel, type: target.tell, undo: [{id: unhotel, type: target.put}]}"
    execution = an_execution(
        f"""
  - id: safe
    type: try
    body:
      - id: both
        type: parallel
        paths:
          one: [{compensable_step("flight", "safe/both/")}, {{id: bad, type: raise, code: X}}]
          two: [{hotel}]
    catch: [{{steps: [{{id: caught, type: log, message: x}}]}}]
""",
        target=target,
    )
    assert execution.run().state is S.IN_DOUBT
    assert sorted(received_effects(execution)) == ["safe/both/flight", "safe/both/hotel"]
    execution.answer("e1/safe/both/hotel/0", "done")
    assert execution.run().state is S.COMPLETED
    assert sorted(received_effects(execution)[2:]) == [
        "safe/both/flight/unflight",
        "safe/both/hotel/unhotel",
    ]


@pytest.mark.parametrize("answer", ["done", "not_done"])
def test_a_path_that_is_left_with_a_doubt_is_waited_for_by_the_next_owner_too(answer: str) -> None:
    target = Target(failures={"safe/any/hotel": [(UNKNOWN, answer == "done")]})
    hotel = "{id: hotel, type: target.tell, undo: [{id: unhotel, type: target.put}]}"
    execution = an_execution(
        f"""
  - id: safe
    type: try
    body:
      - id: any
        type: parallel
        wait_for: any
        paths:
          one: [{hotel}]
          two: [{{id: rest, type: await, signal: go, timeout: 1d}}]
      - {BAD}
    catch: [{{steps: [{{id: caught, type: log, message: x}}]}}]
""",
        target=target,
    )
    assert execution.attempt().state is S.WAITING
    execution.signal("go")
    assert execution.run().state is S.IN_DOUBT
    execution.answer("e1/safe/any/hotel/0", answer)
    assert execution.run().state is S.COMPLETED
    was_done = ["safe/any/hotel", "safe/any/hotel/unhotel"]
    assert received_effects(execution) == (was_done if answer == "done" else [])


def test_an_undo_can_ask_whether_the_answer_is_known() -> None:
    undo = """[{id: by-number, when: $result != null, type: target.put},
      {id: by-order, when: $result = null, type: target.put}]"""
    execution = an_execution(
        f"  - {{id: hotel, type: target.tell, undo: {undo}}}\n  - {BAD}",
        target=Target(failures={"hotel": [(UNKNOWN, True)]}),
    )
    assert execution.run().state is S.IN_DOUBT
    execution.answer("e1/hotel/0", "done")
    assert execution.run().state is S.FAILED
    assert received_effects(execution) == ["hotel", "hotel/by-order"]


def test_a_failing_undo_parks_the_execution_until_a_person_lets_it_try_again() -> None:
    target = Target(failures={"hotel/unhotel": [(PERMANENT, False)] * 2})
    execution = an_execution(BOOK, target=target)
    for _ in range(2):
        finish = execution.run()
        assert finish.state is S.COMPENSATION_FAILED
        assert finish.failure is not None
        assert (finish.step, finish.failure.error_class) == ("hotel/unhotel", PERMANENT)
        assert received_effects(execution) == ["flight", "hotel"]
    finish = execution.run()
    assert (finish.state, finish.failure and finish.failure.code) == (S.FAILED, "X")
    assert received_effects(execution) == ["flight", "hotel", "hotel/unhotel", "flight/unflight"]


def test_an_undo_is_retried_like_every_step_and_holds_no_slot_meanwhile() -> None:
    target = Target(failures={"hotel/unhotel": [(DEFINITE, False)] * 2})
    steps = BOOK.replace("{id: unhotel,", "{id: unhotel, retry: {max: 2, first: 1h, cap: 1h},")
    execution = an_execution(steps, target=target)
    assert execution.run().state is S.FAILED
    assert [finish.state for finish in execution.finishes] == [S.WAITING, S.WAITING, S.FAILED]
    assert received_effects(execution)[2:] == ["hotel/unhotel", "flight/unflight"]


def test_each_round_of_a_repeat_is_undone_for_itself() -> None:
    execution = an_execution(f"""
  - id: poll
    type: repeat
    until: $execution.round = 2
    max: 3
    steps: [{compensable_step("hotel", "poll/").replace("[n, $result]", "$execution.round")}]
  - {BAD}
""")
    assert execution.run().state is S.FAILED
    assert execution.target.received[2:] == [
        ("e1/poll/hotel/unhotel/0~2", b"2"),
        ("e1/poll/hotel/unhotel/0~1", b"1"),
    ]


def test_compensations_per_execution_are_bounded() -> None:
    limits = LIMITS.model_copy(update={"undo_per_execution_max": 2})
    execution = an_execution(
        f"  - {compensable_step('flight')}", *({"n": n} for n in range(5)), limits=limits
    )
    finish = execution.run()
    assert finish.failure is not None
    assert "undo_per_execution_max" in finish.failure.message
    assert sorted(received_effects(execution)) == ["flight"] * 3 + ["flight/unflight"] * 3


ONCE = "{{id: un{0}, type: target.tell, verify: {{steps: [{{id: ask-un{0}, type: target.ask, "
ONCE += "of: {1}{0}/un{0}}}], done_if: count > 0, not_done_if: count = 0}}}}"


def strict(id_: str, path: str) -> str:
    """Its undo must not happen twice either."""
    made = compensable_step(id_, path)
    return made[: made.index("undo: [")] + f"undo: [{ONCE.format(id_, path)}]}}"


SCENARIO = a_process(f"""
steps:
  - {strict("s1", "")}
  - id: s2
    type: try
    body:
      - id: s3
        type: foreach
        concurrency: 2
        steps: [{strict("s4", "s2/s3/")}]
      - {{id: s5, type: raise, code: X}}
    catch: [{{errors: [X], steps: [{strict("s6", "s2/")}]}}]
  - {{id: s7, type: wait, for: 1h}}
  - {strict("s8", "")}
  - {{id: s9, type: raise, code: Y}}
""")
EXPECTED = sorted(
    f"e1/{step}/{at}"
    for path in ("s1", "s2/s3/s4", "s2/s6", "s8")
    for step in (path, f"{path}/un{path.rpartition('/')[2]}")
    for at in (0, 1)
)


def scenario_execution(crash: Crash) -> Execution:
    return Execution(SCENARIO, documents({"n": 1}, {"n": 2}), crash=crash)


def check(execution: Execution, told: object) -> None:
    finish = execution.run()
    assert (finish.state, finish.failure and finish.failure.code) == (S.FAILED, "Y"), told
    keys = execution.target.keys()
    assert sorted(keys) == EXPECTED, told
    for key in EXPECTED:
        step, _, document = key.rpartition("/")
        undone = f"{step}/un{step.rpartition('/')[2]}/{document}"
        assert undone not in keys or keys.index(key) < keys.index(undone), told
    assert keys.index("e1/s2/s3/s4/uns4/0") < keys.index("e1/s2/s6/0"), told
    assert execution.kept.intents == {}


def test_killed_at_every_single_point_each_effect_is_undone_once() -> None:
    points = 0
    while True:
        passed, hit = 0, False

        def crash(point: str, instruction: Instruction, limit: int = points) -> bool:
            nonlocal passed, hit
            del point, instruction
            passed += 1
            hit = hit or passed == limit + 1
            return passed == limit + 1

        check(scenario_execution(crash), points)
        if not hit:
            break
        points += 1
    assert points > 90


def test_killed_again_and_again_each_effect_is_undone_once() -> None:
    for start in range(5, 25):
        check(scenario_execution(at_points(range(start, 3_000, 17))), start)


@pytest.mark.parametrize(
    ("steps", "options", "fault"),
    [
        ("{id: a, type: map, to: {n: n}, undo: [STEP]}", "{}", "this step has effect pure"),
        (
            "{id: a, METHOD, undo: [{id: w, type: wait, for: 1s}]}",
            "{}",
            "wait is not allowed inside `undo`",
        ),
        ("{id: a, METHOD, undo: [{id: w, type: stop}]}", "{}", "stop is not allowed inside `undo`"),
        (
            "{id: a, METHOD, undo: [STEP]}",
            "{failover: fail}",
            "options.failover: fail cannot be used with `undo`",
        ),
        (
            "{id: a, METHOD, undo: [STEP]}",
            "{overlap: replace}",
            "options.overlap: replace cannot be used with `undo`",
        ),
    ],
)
def test_an_undo_that_could_not_run_is_refused(steps: str, options: str, fault: str) -> None:
    method = "type: http.request, connection: desk, method: POST, path: /a"
    step = f"{{id: b, {method.replace('POST', 'DELETE')}}}"
    text = steps.replace("METHOD", method).replace("STEP", step)
    (found,) = with_steps(f"  [{text}]", options).findings
    assert fault in str(found)


def test_the_timeline_tells_what_was_taken_back() -> None:
    execution = an_execution(BOOK)
    execution.run()
    result = {note.step: note.detail for note in execution.kept.notes if "/un" in note.step}
    assert result == {
        "flight/unflight": "takes back flight\ntaken",
        "hotel/unhotel": "takes back hotel\ntaken",
    }


def test_compensation_is_recorded_even_when_the_timeline_is_full() -> None:
    limits = LIMITS.model_copy(update={"timeline_rows_per_execution_max": 1})
    execution = an_execution(BOOK, limits=limits)
    execution.run()
    result = [note.step for note in execution.kept.notes]
    assert result == ["flight", "hotel/unhotel", "flight/unflight"]
