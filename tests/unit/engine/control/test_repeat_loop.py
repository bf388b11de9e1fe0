"""`repeat`: iterating until a condition holds, with each iteration a separate unit."""

from typing import Any

import pytest

from molecule.engine.protocol.instructions import Instruction
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import NOW_MS, Crash, Execution, a_process, documents
from tests.fakes.target import Target
from tests.unit.definition.builders import with_steps

WAITING, COMPLETED, FAILED = (
    ExecutionState.WAITING,
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
)
UNKNOWN = ErrorClass.TRANSIENT_UNKNOWN
HOUR_MS = 3_600_000


def an_execution(steps: str, *values: Any, **given: Any) -> Execution:
    return Execution(a_process(f"steps:\n{steps}"), documents(*(values or ({"n": 1},))), **given)


POLL = """
  - id: poll
    type: repeat
    until: seen >= 3
    max: 5
    delay: 1h
    steps: [{id: look, type: target.read}]
  - {id: put, type: target.put, body: seen}
"""


def due_times(execution: Execution) -> list[int]:
    """After how many milliseconds each wait was over, counted from the one before."""
    ends = [finish.wait_until_ms for finish in execution.finishes if finish.state is WAITING]
    return [end - start for start, end in zip([NOW_MS, *ends], ends, strict=False)]


def test_repeat_starts_each_iteration_from_its_input_and_outputs_the_last_result() -> None:
    execution = an_execution(POLL)
    finish = execution.run()
    assert [(d.id, d.value) for d in finish.documents] == [("0.0", {"n": 1, "seen": 3})]
    assert execution.target.keys() == ["e1/put/0.0"]


def test_a_repeat_delay_ends_the_attempt_and_holds_no_slot() -> None:
    execution = an_execution(POLL)
    execution.run()
    assert execution.attempts == 3
    waits = [(f.reason, f.step) for f in execution.finishes if f.state is WAITING]
    assert waits == [("timer", "poll")] * 2
    assert [span // HOUR_MS for span in due_times(execution)] == [1, 1]


def test_a_short_delay_stays_in_the_worker() -> None:
    execution = an_execution(POLL.replace("1h", "1s"))
    assert execution.run().state is COMPLETED
    assert (execution.attempts, execution.delays) == (1, [1_000, 1_000])


def test_a_delay_doubles_up_to_its_cap() -> None:
    steps = POLL.replace("delay: 1h", "delay: 1h\n    cap: 3h").replace(">= 3", ">= 5")
    execution = an_execution(steps)
    assert execution.run().state is COMPLETED
    assert [span // HOUR_MS for span in due_times(execution)] == [1, 2, 3, 3]


def test_too_many_rounds_are_an_error_that_can_be_caught() -> None:
    execution = an_execution(POLL.replace("max: 5", "max: 2"))
    finish = execution.run()
    assert finish.state is FAILED
    assert finish.failure is not None
    result = (finish.failure.error_class, finish.failure.code, finish.failure.step)
    assert result == (ErrorClass.LIMIT, "repeat_max", "poll")
    assert execution.target.reads == 2
    steps = """
  - id: safe
    type: try
    body:
      - id: poll
        type: repeat
        until: seen >= 9
        max: 2
        steps: [{id: look, type: target.read}]
    catch: [{errors: [repeat_max], steps: [{id: late, type: map, to: {n: n, code: $error.code}}]}]
"""
    caught = an_execution(steps).run()
    assert [d.value for d in caught.documents] == [{"n": 1, "code": "repeat_max"}]


def test_on_error_lets_what_came_in_go_on() -> None:
    poll = POLL.partition("  - {id: put")[0]
    finish = an_execution(poll.replace("max: 5", "max: 2\n    on_error: continue")).run()
    (document,) = finish.documents
    assert (document.value, document.properties["error"]["code"]) == ({"n": 1}, "repeat_max")


def test_repeat_runs_a_last_iteration_at_its_timeout() -> None:
    timed = POLL.replace("delay: 1h", "delay: 1h\n    timeout: 90m")
    execution = an_execution(timed.replace(">= 3", ">= 9"))
    finish = execution.run()
    assert finish.failure is not None
    assert (finish.failure.error_class, finish.failure.code) == (ErrorClass.LIMIT, "repeat_timeout")
    assert [span // (HOUR_MS // 60) for span in due_times(execution)] == [60, 29]
    assert execution.target.reads == 3
    assert an_execution(timed).run().state is COMPLETED


def test_repeat_resumes_after_an_outage_longer_than_its_timeout() -> None:
    timed = POLL.replace("delay: 1h", "delay: 1h\n    timeout: 90m").replace(">= 3", ">= 2")
    before = an_execution(timed)
    assert before.attempt().state is WAITING
    after = an_execution(timed, target=before.target)
    after.kept, after.now_ms = before.kept, NOW_MS + 48 * HOUR_MS
    assert after.run().state is COMPLETED
    assert (after.attempts, after.target.reads) == (1, 2)


def test_a_round_that_hands_on_nothing_is_not_the_last() -> None:
    steps = """
  - id: poll
    type: repeat
    until: "true"
    max: 9
    steps: [{id: look, type: target.read}, {id: there, type: filter, if: seen > 2}]
"""
    assert [d.value["seen"] for d in an_execution(steps).run().documents] == [3]


def test_repeat_ends_when_the_condition_holds_for_all_documents() -> None:
    steps = """
  - id: poll
    type: repeat
    until: $execution.round >= n
    max: 9
    steps: [{id: tell, type: target.tell}]
"""
    execution = an_execution(steps, {"n": 1}, {"n": 3})
    assert [d.value["n"] for d in execution.run().documents] == [1, 3]
    assert execution.target.keys() == [f"e1/poll/tell/{at}~{n}" for n in (1, 2, 3) for at in (0, 1)]


def test_a_condition_that_is_no_condition_is_an_error_of_class_data() -> None:
    finish = an_execution(POLL.replace("seen >= 3", "nothing")).run()
    assert finish.failure is not None
    assert (finish.failure.error_class, finish.failure.step) == (ErrorClass.DATA, "poll")


def test_a_dead_lettered_or_returned_document_is_in_no_later_iteration() -> None:
    steps = """
  - id: poll
    type: repeat
    until: $execution.round = 2
    max: 9
    steps:
      - {id: bad, type: raise, code: X, when: n = 1, on_error: dead_letter}
      - {id: back, type: return, when: n = 2}
      - {id: tell, type: target.tell}
"""
    execution = an_execution(steps, {"n": 1}, {"n": 2}, {"n": 3})
    assert [d.value["n"] for d in execution.run().documents] == [2, 3]
    assert execution.target.keys() == ["e1/poll/tell/2~1", "e1/poll/tell/2~2"]
    assert execution.kept.dead_letters == [({"n": 1}, "X")]


def test_each_round_sees_its_own_parents_and_so_do_steps_behind_the_last() -> None:
    steps = """
  - id: poll
    type: repeat
    until: was = 3
    max: 9
    steps:
      - {id: one, type: target.read}
      - {id: two, type: target.read}
      - {id: shape, type: map, to: {was: $parent.seen}}
  - {id: after, type: map, to: {was: was, still: $parent.seen}}
"""
    assert [d.value for d in an_execution(steps).run().documents] == [{"was": 3, "still": 3}]


def test_the_checkpoint_does_not_grow_with_the_iterations() -> None:
    steps = """
  - id: poll
    type: repeat
    until: $execution.round = 90
    max: 100
    delay: 1h
    steps: [{id: look, type: target.read}, {id: tell, type: target.tell, body: seen}]
"""
    execution = an_execution(steps)
    sizes: list[int] = []
    while not sizes or execution.finishes[-1].state is WAITING:
        execution.attempt()
        sizes.append(len(execution.kept.position))
        execution.now_ms += HOUR_MS
    assert len(sizes) == 90
    assert max(sizes[10:-1]) <= max(sizes[:10]) + 20  # numbers with more digits
    assert len(execution.kept.notes) == 2 * execution.limits.timeline_iterations_max + 1
    assert (execution.kept.notes[-1].step, execution.kept.notes[-1].detail) == (
        "poll",
        "rounds: 90",
    )


def test_a_document_in_doubt_goes_on_in_its_round_alone() -> None:
    steps = """
  - id: poll
    type: repeat
    until: $execution.round = 2
    max: 9
    steps: [{id: tell, type: target.tell}]
  - {id: put, type: target.put}
"""
    target = Target(failures={"poll/tell": [(UNKNOWN, True)]})
    execution = an_execution(steps, {"n": 1}, {"n": 2}, target=target)
    assert execution.run().state is ExecutionState.IN_DOUBT
    execution.answer("e1/poll/tell/0~1", "done")
    assert [d.value["n"] for d in execution.run().documents] == [1, 2]
    result = [f"e1/poll/tell/{at}~{n}" for at in (0, 1) for n in (1, 2)]
    assert sorted(target.keys()) == [*result, "e1/put/0", "e1/put/1"]


VERIFY = "verify: {steps: [{id: ask-%s, type: target.ask, of: %s}], done_if: count > 0,"
VERIFY += " not_done_if: count = 0}"
SCENARIO = a_process(f"""
steps:
  - id: all
    type: foreach
    concurrency: 2
    steps:
      - {{id: s1, type: target.tell, {VERIFY % ("s1", "all/s1")}}}
      - id: s2
        type: repeat
        until: $execution.round = 3
        max: 9
        delay: 1s
        cap: 1h
        steps:
          - {{id: s3, type: target.put}}
          - {{id: s4, type: target.tell, {VERIFY % ("s4", "all/s2/s4")}}}
          - {{id: s5, type: wait, for: 1h, when: $execution.round = 2}}
      - {{id: s6, type: target.tell, {VERIFY % ("s6", "all/s6")}}}
""")
ONCE = sorted(
    [f"e1/all/{step}/{at}" for step in ("s1", "s6") for at in (0, 1)]
    + [f"e1/all/s2/s4/{at}~{n}" for at in (0, 1) for n in (1, 2, 3)]
)


def scenario_execution(crash: Crash) -> Execution:
    return Execution(SCENARIO, documents({"n": 1}, {"n": 2}), crash=crash)


def test_each_iteration_sends_its_once_effect_once_wherever_it_crashes() -> None:
    points = 0
    while True:
        passed, hit = 0, False

        def crash(point: str, instruction: Instruction, limit: int = points) -> bool:
            nonlocal passed, hit
            del point, instruction
            passed += 1
            hit = hit or passed == limit + 1
            return passed == limit + 1

        execution = scenario_execution(crash)
        finish = execution.run()
        assert (finish.state, [d.value["n"] for d in finish.documents]) == (COMPLETED, [1, 2])
        keys = execution.target.keys()
        assert sorted(key for key in keys if "/s3/" not in key) == ONCE, points
        puts = [key for key in keys if "/s3/" in key]
        assert (len(set(puts)), len(puts) <= 8) == (6, True), points
        assert execution.kept.intents == {}
        if not hit:
            break
        points += 1
    assert points > 60


@pytest.mark.parametrize(
    ("fields", "fault"),
    [
        ("delay: 10ms", "delay: must be at least 100ms"),
        ("delay: 10s, cap: 1s", "cap: must not be less than delay"),
    ],
)
def test_delays_that_make_no_sense_are_refused(fields: str, fault: str) -> None:
    steps = "[{id: a, type: log, message: x}]"
    text = f"  [{{id: it, type: repeat, until: a, max: 3, {fields}, steps: {steps}}}]"
    (found,) = with_steps(text).findings
    assert fault in str(found)
