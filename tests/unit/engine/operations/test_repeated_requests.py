"""Which requests are flagged to their operation as possible repeats."""

import pytest

from molecule.engine.protocol.instructions import Instruction, PerformRequest
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Crash, Execution, a_process, documents, never

DEFINITE, UNKNOWN = ErrorClass.TRANSIENT_DEFINITE, ErrorClass.TRANSIENT_UNKNOWN
PUT = "steps: [{id: put, type: target.put, retry: {max: 4}}]"


class Watched(Execution):
    """Remembers of each request whether it may have happened before."""

    def _carry_out(self, instruction: Instruction):  # type: ignore[no-untyped-def]
        if not hasattr(self, "told"):
            self.told: list[bool] = []
        if isinstance(instruction, PerformRequest):
            self.told.append(instruction.may_repeat)
        return super()._carry_out(instruction)


def lost_at(number: int) -> Crash:
    """The owner dies when its request of that number (from 1) has arrived."""
    arrived = iter(range(1, 1_000))

    def crash(point: str, instruction: Instruction) -> bool:
        is_after = point == "after" and isinstance(instruction, PerformRequest)
        return is_after and next(arrived) == number

    return crash


@pytest.mark.parametrize(
    ("failures", "told"),
    [
        ([(DEFINITE, False)], [False, False]),
        ([(UNKNOWN, True)], [False, True]),
        ([(UNKNOWN, True), (DEFINITE, False)], [False, True, True]),
    ],
)
def test_a_request_may_have_happened_once_an_answer_was_lost(
    failures: list[tuple[ErrorClass, bool]], told: list[bool]
) -> None:
    execution = Watched(a_process(PUT), documents(1))
    execution.target.failures["put"] = failures

    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.told == told


def test_an_answer_that_was_lost_is_known_to_the_next_owner() -> None:
    execution = Watched(a_process(PUT), documents(1))
    execution.target.failures["put"] = [(UNKNOWN, True)]
    execution.target.after_ms = 3_600_000  # longer than an owner waits

    assert execution.run().state is ExecutionState.COMPLETED
    assert (execution.attempts, execution.told) == (2, [False, True])


@pytest.mark.parametrize(("failure", "told"), [(UNKNOWN, True), (DEFINITE, False)])
def test_a_position_of_the_first_release_tells_of_a_lost_answer_by_its_failure(
    failure: ErrorClass, *, told: bool
) -> None:
    execution = Watched(a_process(PUT), documents(1, 2))
    execution.target.failures["put"] = [(failure, False)]
    execution.target.after_ms = 3_600_000
    execution.now_ms = execution.attempt().wait_until_ms
    execution.kept.position = execution.kept.position.replace(b'"unsure":true,', b"")
    assert b"unsure" not in execution.kept.position

    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.told == [False, told, False]


def test_requests_after_an_owner_loss_are_marked_as_possible_repeats() -> None:
    steps = f"{PUT[:-1]}, {{id: rest, type: wait, for: 1d}}, {{id: last, type: target.put}}]"
    execution = Watched(a_process(steps), documents(1, 2), crash=lost_at(1))

    assert execution.run().state is ExecutionState.COMPLETED
    # Also behind a wait, for which the second owner ended by itself.
    assert execution.attempts == 3
    assert execution.told == [False, True, True, True, True]


def test_nothing_may_have_happened_where_no_owner_was_lost() -> None:
    execution = Watched(a_process(PUT), documents(*range(6)), crash=never)

    assert execution.run().state is ExecutionState.COMPLETED
    assert not any(execution.told)


def test_requests_of_a_retried_execution_are_marked_as_possible_repeats() -> None:
    execution = Watched(a_process(PUT), documents(1))
    execution.origin = "e0"

    assert execution.run().state is ExecutionState.COMPLETED
    assert execution.told == [True]
