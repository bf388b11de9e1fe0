"""A request held by a connection gate uses no retry and leaves no effect in doubt."""

from dataclasses import replace
from typing import Any

import pytest

from molecule.engine.protocol.events import Event, RequestFailed, RequestHeld
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Finish, Instruction, PerformRequest, StartTimer
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState, WaitReason
from tests.fakes.executions import ANSWER_MS, Execution, a_process, documents
from tests.fakes.target import Target

WAITING, COMPLETED = ExecutionState.WAITING, ExecutionState.COMPLETED


class Gated(Execution):
    """Requests are held so often before the gate opens; the leader lets it go on each time."""

    def __init__(self, *given: Any, held: int, reason: WaitReason, **more: Any) -> None:
        super().__init__(*given, **more)
        self.held_left, self.reason = held, reason
        self.held = 0

    def _perform(self, item: PerformRequest, at_ms: int) -> Event:
        if self.held_left > 0:
            self.held_left -= 1
            self.held += 1
            return RequestHeld(item.call, at_ms, self.reason)
        return super()._perform(item, at_ms)

    def _wait(self, finish: Finish) -> bool:
        return super()._wait(finish) or bool(finish.reason in tuple(WaitReason))


def gated(
    steps: str,
    count: int = 1,
    *,
    held: int = 1,
    reason: WaitReason = WaitReason.BREAKER,
    **more: Any,
) -> Gated:
    values = [{"n": number} for number in range(count)]
    return Gated(
        a_process(f"steps:\n{steps}"), documents(*values), held=held, reason=reason, **more
    )


@pytest.mark.parametrize("kind", ["target.put", "target.tell"])
@pytest.mark.parametrize("reason", [WaitReason.BREAKER, WaitReason.RATE])
def test_a_held_request_ends_the_attempt_and_is_sent_once_when_it_may(
    kind: str, reason: WaitReason
) -> None:
    execution = gated(f"  - {{id: a, type: {kind}}}", held=3, reason=reason)
    assert execution.run().state is COMPLETED
    waits = [finish for finish in execution.finishes if finish.state is WAITING]
    assert [(one.reason, one.wait_until_ms, one.step) for one in waits] == [(reason, 0, "a")] * 3
    assert execution.attempts == 4
    assert execution.target.keys() == ["e1/a/0"]


def test_a_held_request_waits_at_the_limiter_that_held_it() -> None:
    """Its own connection's, or that of a guard around the step."""

    class Guarded(Gated):
        def _perform(self, item: PerformRequest, at_ms: int) -> Event:
            event = super()._perform(item, at_ms)
            return replace(event, gate="guard:g") if isinstance(event, RequestHeld) else event

    process = a_process("steps:\n  - {id: a, type: target.put}")
    execution = Guarded(process, documents({"n": 1}), held=2, reason=WaitReason.RATE)
    assert execution.run().state is COMPLETED
    assert [finish.gate for finish in execution.finishes] == ["guard:g", "guard:g", ""]


def test_a_held_request_burns_no_try() -> None:
    target = Target(failures={"a": [(ErrorClass.TRANSIENT_DEFINITE, False)]})
    steps = "  - {id: a, type: target.put, retry: {max: 1, first: 1ms}}"
    execution = gated(steps, held=10, target=target)
    assert execution.run().state is COMPLETED
    assert execution.held == 10


def test_a_held_once_request_is_known_not_to_have_left() -> None:
    execution = gated("  - {id: a, type: target.tell}", held=2)
    assert execution.run().state is COMPLETED
    assert [finish.state for finish in execution.finishes].count(ExecutionState.IN_DOUBT) == 0
    assert execution.target.keys() == ["e1/a/0"]


def test_concurrent_requests_all_complete_when_some_are_held() -> None:
    steps = """
  - id: each
    type: foreach
    size: 1
    concurrency: 3
    steps: [{id: a, type: target.put}]
"""
    execution = gated(steps, count=6, held=2)
    assert execution.run().state is COMPLETED
    assert sorted(execution.target.keys()) == sorted(f"e1/each/a/{n}" for n in range(6))


@pytest.mark.parametrize("kind", ["target.put", "target.tell"])
def test_concurrent_held_requests_put_the_execution_in_the_breaker_queue(
    kind: str,
) -> None:
    steps = f"""
  - id: each
    type: foreach
    concurrency: 3
    steps: [{{id: a, type: {kind}}}]
"""
    for seed in range(20):
        execution = gated(steps, count=6, held=30, seed=seed)
        first = execution.attempt()
        assert (first.state, first.reason, first.wait_until_ms) == (WAITING, WaitReason.BREAKER, 0)
        assert execution.run().state is COMPLETED
        assert sorted(execution.target.keys()) == sorted(f"e1/each/a/{n}" for n in range(6))


def test_an_execution_blocked_at_one_connection_still_retries_another() -> None:
    class TwoGates(Gated):
        """That of the first step stays closed."""

        def _perform(self, item: PerformRequest, at_ms: int) -> Event:
            name = item.step.id
            if name == "a" and "b" not in "".join(self.target.keys()):
                return RequestHeld(item.call, at_ms, WaitReason.CONNECTION_PAUSED, name)
            event = super()._perform(item, at_ms)
            return replace(event, gate=name) if isinstance(event, RequestHeld) else event

    process = a_process("""
steps:
  - id: both
    type: parallel
    paths: {one: [{id: a, type: target.put}], two: [{id: b, type: target.put}]}
""")
    for seed in range(20):
        execution = TwoGates(
            process, documents({"n": 1}), held=9, reason=WaitReason.RATE, seed=seed
        )
        assert execution.run().state is COMPLETED
        assert execution.target.keys() == ["e1/both/b/0", "e1/both/a/0"]


def test_two_rate_limited_paths_take_turns() -> None:
    class Rates(Gated):
        """Each request is held once, as by a rate; timers fire behind all else."""

        def choose(self, choices: list[Instruction]) -> Instruction:
            first = min(isinstance(one, StartTimer) for one in choices)
            return super().choose([one for one in choices if isinstance(one, StartTimer) is first])

        def _perform(self, item: PerformRequest, at_ms: int) -> Event:
            if item.effect_key not in asked:
                asked.add(item.effect_key)
                return RequestHeld(item.call, at_ms, WaitReason.RATE, item.step.id)
            return super()._perform(item, at_ms)

        def _wait(self, finish: Finish) -> bool:
            self.now_ms += ANSWER_MS
            return bool(finish.gate)  # let through long before anything else ends its wait

    process = a_process("""
steps:
  - id: both
    type: parallel
    paths: {one: [{id: a, type: target.put}], two: [{id: b, type: target.put}]}
""")
    for seed in range(10):
        asked: set[str] = set()
        values = documents(*({"n": number} for number in range(20)))
        execution = Rates(process, values, held=0, reason=WaitReason.RATE, seed=seed)
        assert execution.run().state is COMPLETED
        steps = [key.split("/")[-2] for key, _ in execution.target.received]
        assert {"a", "b"} == set(steps[:10]), steps


@pytest.mark.parametrize("answer", ["held", "refused"])
def test_an_unreachable_verify_parks_the_execution_after_its_deadline(answer: str) -> None:
    """The cluster cuts each such wait short, so one attempt would follow the other without end."""

    class Unreachable(Execution):
        def _perform(self, item: PerformRequest, at_ms: int) -> Event:
            if item.step.id != "ask":
                return super()._perform(item, at_ms)
            if answer == "held":
                return RequestHeld(item.call, at_ms, WaitReason.BREAKER)
            failure = Failure(ErrorClass.TRANSIENT_DEFINITE, "unreachable", "nobody is there")
            return RequestFailed(item.call, at_ms, 10, failure, sent=False)

    process = a_process("""
steps:
  - id: tell
    type: target.tell
    verify: {steps: [{id: ask, type: target.ask, of: tell}], done_if: count > 0}
""")
    target = Target(failures={"tell": [(ErrorClass.TRANSIENT_UNKNOWN, True)]})
    execution = Unreachable(process, documents({"n": 1}), target=target)
    assert [execution.attempt().state, execution.attempt().state] == [WAITING, WAITING]
    execution.is_late = True
    assert execution.attempt().state is ExecutionState.IN_DOUBT
    assert list(execution.kept.intents) == ["e1/tell/0"]


class UndoIsHeld(Gated):
    """Only what undoes stands before the gate; timers fire behind all else."""

    def choose(self, choices: list[Instruction]) -> Instruction:
        return min(choices, key=lambda one: isinstance(one, StartTimer))

    def _perform(self, item: PerformRequest, at_ms: int) -> Event:
        held, self.held_left = self.held_left, self.held_left if item.step.id == "cancel" else 0
        event = super()._perform(item, at_ms)
        self.held_left = held - isinstance(event, RequestHeld)
        return event


def test_a_held_compensation_is_still_sent_when_the_enclosing_block_fails() -> None:
    process = a_process("""
steps:
  - id: safe
    type: try
    body:
      - id: both
        type: parallel
        paths:
          one:
            - id: inner
              type: try
              body:
                - {id: book, type: target.tell, undo: [{id: cancel, type: target.put}]}
                - {id: full, type: raise, code: FULL}
              finally: [{id: log, type: log, message: x}]
          two: [{id: rest, type: wait, for: 1h}, {id: bad, type: raise, code: BAD}]
    catch: [{steps: [{id: caught, type: target.put}]}]
""")
    for held in range(1, 6):
        execution = UndoIsHeld(process, documents({"n": 1}), held=held, reason=WaitReason.BREAKER)
        assert execution.run().state is COMPLETED
        steps = [key.split("/")[-2] for key, _ in execution.target.received]
        assert steps == ["book", "cancel", "caught"], held
