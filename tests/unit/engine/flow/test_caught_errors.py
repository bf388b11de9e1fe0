"""An execution counts the errors that its process handled, once each, across crashes."""

import pytest

from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, at_points, documents

BAD = "{id: bad, type: raise, code: X, when: n > 2%s}"
TRY = "{id: t, type: try, %s, body: [%s], catch: [{steps: [{id: c, type: target.tell}]}]}"
OK = "[{id: a, type: target.put}, {id: b, type: target.put}]"


@pytest.mark.parametrize(
    ("step", "count"),
    [
        (TRY % ("each: false", BAD % ""), 1),
        (TRY % ("each: true", BAD % ""), 2),
        (TRY % ("each: true", "{id: ok, type: target.put}"), 0),
        (BAD % ", on_error: continue", 2),
        (BAD % ", on_error: drop", 2),
        (BAD % ", on_error: dead_letter", 0),
    ],
)
def test_the_count_is_the_same_wherever_the_owner_dies(step, count):
    process = a_process(f"steps: [{step}, {{id: end, type: target.put}}]")
    for point in range(0, 40, 3):
        given = documents(*({"n": n} for n in range(5)))
        execution = Execution(process, given, crash=at_points([point]))
        while (finish := execution.run()).state is ExecutionState.IN_DOUBT:
            execution.answer(next(iter(execution.kept.intents)), "done")
        assert (finish.state, finish.caught_errors) == (ExecutionState.COMPLETED, count)


def test_a_tolerated_path_failure_counts():
    paths = f"{{x: [{BAD % ''}], y: {OK}}}"
    process = a_process(f"steps: [{{id: p, type: parallel, wait_for: any, paths: {paths}}}]")
    execution = Execution(process, documents({"n": 3}))
    execution.choose = lambda choices: choices[0]
    assert execution.run().caught_errors == 1
