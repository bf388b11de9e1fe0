"""Non-deterministic results are committed before an effect that depends on them is sent."""

from dataclasses import replace

import pytest

from molecule.engine.protocol.events import Event, StepRan
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Instruction, PerformRequest, RunStep
from molecule.model.codec import payload
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Crash, Execution, a_process, documents
from tests.fakes.target import Target

SEEDS = range(12)
"""Of them some let the first, some the second end first, before and after the crash."""


def crash_after_first(step: str) -> Crash:
    """The owner dies when the effect of this step has happened and is not committed."""
    left = [step]

    def crash(point: str, instruction: Instruction) -> bool:
        is_it = isinstance(instruction, PerformRequest) and instruction.step.path in left
        if point == "after" and is_it:
            left.clear()
            return True
        return False

    return crash


def test_a_combined_effect_has_the_same_content_after_a_doubt_and_a_crash() -> None:
    process = a_process("""
steps:
  - id: tell
    type: target.tell
    when: n = 0
    verify:
      steps: [{id: ask, type: target.ask, of: tell}]
      done_if: count > 0
      not_done_if: count = 0
  - {id: all, type: combine}
  - {id: put, type: target.put}
""")
    target = Target(failures={"tell": [(ErrorClass.TRANSIENT_UNKNOWN, True)]})
    execution = Execution(
        process, documents({"n": 0}, {"n": 1}), target=target, crash=crash_after_first("put")
    )
    assert execution.run().state is ExecutionState.COMPLETED
    put = {content for key, content in target.received if "/put/" in key}
    assert put == {payload.encode_value([{"n": 0}, {"n": 1}])}


RACES = {
    "foreach": """
steps:
  - id: each
    type: foreach
    concurrency: 2
    ordered: false
    steps: [{id: rest, type: wait, for: 1s}]
  - {id: all, type: combine}
  - {id: put, type: target.put}
""",
    "parallel": """
steps:
  - id: race
    type: parallel
    wait_for: any
    into: first
    paths:
      one: [{id: rest-one, type: wait, for: 1s}]
      two: [{id: rest-two, type: wait, for: 1s}]
  - {id: put, type: target.put}
""",
}


@pytest.mark.parametrize("steps", RACES.values(), ids=RACES)
def test_the_winner_of_a_race_is_the_same_for_the_next_owner(steps: str) -> None:
    process = a_process(steps)
    for seed in SEEDS:
        execution = Execution(
            process, documents({"n": 0}, {"n": 1}), crash=crash_after_first("put"), seed=seed
        )
        assert execution.run().state is ExecutionState.COMPLETED
        sent: dict[str, set[bytes]] = {}
        for key, content in execution.target.received:
            sent.setdefault(key, set()).add(content)
        assert all(len(contents) == 1 for contents in sent.values()), (seed, sent)
        assert steps is not RACES["foreach"] or len(sent) == 1, (seed, sent)


class Slow(Execution):
    """Its first owner is so busy that a local step takes too long."""

    def _event(self, item: Instruction) -> Event:
        event = super()._event(item)
        if isinstance(event, StepRan) and isinstance(item, RunStep) and self.attempts == 1:
            late = Failure(ErrorClass.LIMIT, "timeout", "it took too long")
            return replace(event, outcomes=(late,) * len(event.outcomes))
        return event


def test_a_timeout_before_an_effect_is_not_decided_differently_after_a_crash() -> None:
    process = a_process("""
steps:
  - id: all
    type: try
    body:
      - {id: shape, type: map, to: {n: n + 1}}
      - {id: put, type: target.put}
    catch: [{steps: [{id: instead, type: target.put}]}]
""")
    execution = Slow(process, documents({"n": 0}), crash=crash_after_first("all/instead"))
    assert execution.run().state is ExecutionState.COMPLETED
    assert set(execution.target.step_counts()) == {"all/instead"}
