"""A request that misses its send deadline is announced again, so it is not verified early."""

from typing import Any

import pytest

from molecule.engine.protocol.events import Event, RequestDelayed
from molecule.engine.protocol.instructions import (
    Commit,
    Instruction,
    PerformRequest,
    PlannedIntent,
    PrepareRequests,
    RunStep,
)
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Crash, Execution, a_process, at_points, documents, never

COMPLETED, IN_DOUBT = ExecutionState.COMPLETED, ExecutionState.IN_DOUBT
TELL = "steps: [{id: tell, type: target.tell, timeout: 5s, retry: {max: 0}%s}]"
VERIFY = """, verify: {steps: [{id: ask, type: target.ask, of: tell}],
  done_if: count > 0, not_done_if: count = 0, after: 4s}"""


class Slow(Execution):
    """So many requests do not leave in time."""

    def __init__(self, *given: Any, delayed: int, **more: Any) -> None:
        super().__init__(*given, **more)
        self.delayed_left = delayed
        self.intents: list[PlannedIntent] = []

    def _perform(self, item: PerformRequest, at_ms: int) -> Event:
        if item.effect_key.endswith("tell/0") and self.delayed_left:
            self.delayed_left -= 1
            return RequestDelayed(item.call, at_ms)
        return super()._perform(item, at_ms)

    def _commit(self, item: Commit) -> None:
        self.intents.extend(item.intents)
        super()._commit(item)


def slow(steps: str, *, delayed: int = 1, crash: Crash = never) -> Slow:
    return Slow(a_process(steps), documents({"n": 1}), delayed=delayed, crash=crash)


@pytest.mark.parametrize("delayed", [1, 5])
def test_a_delayed_request_is_announced_anew_and_sent_without_burning_a_try(delayed: int) -> None:
    execution = slow(TELL % "", delayed=delayed)
    assert execution.run().state is COMPLETED
    assert execution.attempts == 1
    assert execution.target.keys() == ["e1/tell/0"]
    assert execution.kept.intents_ever == ["e1/tell/0"] * (delayed + 1)


def test_an_intent_covers_leaving_a_stop_of_the_worker_the_request_and_what_verify_waits() -> None:
    execution = slow(TELL % VERIFY)
    execution.run()
    lease_ms, timeout_ms, after_ms = 2_750, 5_000, 4_000
    # The second one may take its whole time-out to leave, else it might be too slow for ever.
    leaves = [1_000, 1_000 + timeout_ms]
    assert [intent.leaves_within_ms for intent in execution.intents] == leaves
    # The cluster adds the lease, and its time may run half as fast again as the clocks.
    assert [intent.under_way_ms + lease_ms for intent in execution.intents] == [
        (left_ms + lease_ms + timeout_ms + after_ms) * 3 // 2 for left_ms in leaves
    ]


def test_a_short_time_out_does_not_keep_a_request_from_leaving_while_commits_are_slow() -> None:
    execution = slow((TELL % "").replace("5s", "100ms"), delayed=4)
    execution.run()
    covered = [intent.leaves_within_ms for intent in execution.intents]
    assert covered == [1_000, 1_100, 2_200, 4_400, 8_800]


def test_the_next_document_is_expected_to_leave_at_once_again() -> None:
    execution = Slow(a_process(TELL % ""), documents({"n": 1}, {"n": 2}), delayed=1)
    execution.run()
    assert [(one.effect_key, one.leaves_within_ms) for one in execution.intents] == [
        ("e1/tell/0", 1_000),
        ("e1/tell/0", 6_000),
        ("e1/tell/1", 1_000),
    ]


@pytest.mark.parametrize("verify", ["", VERIFY], ids=["a person is asked", "verify is asked"])
def test_a_delayed_request_is_sent_once_or_in_doubt_wherever_it_crashes(verify: str) -> None:
    states = set()
    for point in range(14):
        execution = slow(TELL % verify, crash=at_points([point]))
        states.add(execution.run().state)
        assert execution.target.keys() in ([], ["e1/tell/0"]), point
    assert states == ({COMPLETED} if verify else {COMPLETED, IN_DOUBT})


def test_a_request_that_is_delayed_when_all_has_failed_is_neither_sent_nor_in_doubt() -> None:
    steps = """
steps:
  - id: both
    type: parallel
    paths: {one: [{id: tell, type: target.tell}], two: [{id: bad, type: raise, code: X}]}
"""

    class FailsMeanwhile(Slow):
        def choose(self, choices: list[Instruction]) -> Instruction:
            is_sending = any(isinstance(item, PerformRequest) for item in choices)
            first = RunStep if is_sending else (PrepareRequests, Commit)
            return next((item for item in choices if isinstance(item, first)), choices[0])

    execution = FailsMeanwhile(a_process(steps), documents({"n": 1}), delayed=1)
    assert execution.run().state is ExecutionState.FAILED
    assert execution.target.keys() == []
    assert (execution.delayed_left, execution.kept.intents) == (0, {})
