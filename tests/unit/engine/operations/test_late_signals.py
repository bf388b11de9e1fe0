"""Signals accepted after an attempt has started are still delivered."""

from molecule.engine.protocol.instructions import Instruction, PerformRequest, StartTimer
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, documents

AWAIT = "steps: [{id: answer, type: await, signal: go, timeout: %s, output: {into: answer}}]"


def signal_at_first_timer(execution: Execution) -> None:
    """Somebody says `go` while the attempt waits for the time of its `await`."""

    def tell(point: str, instruction: Instruction) -> bool:
        if point == "before" and isinstance(instruction, StartTimer) and not execution.signals:
            execution.signal("go", 7)
        return False

    execution.crash = tell


def earliest(choices: list[Instruction]) -> Instruction:
    """Timers fire in the order of their time, behind all else."""
    return min(choices, key=lambda one: one.delay_ms if isinstance(one, StartTimer) else 0)


def test_a_signal_in_time_counts_although_the_attempt_that_waits_does_not_know_it() -> None:
    execution = Execution(a_process(AWAIT % "1s"), documents({"n": 1}))
    signal_at_first_timer(execution)
    finish = execution.run()
    assert [document.value for document in finish.documents] == [{"n": 1, "answer": 7}]


def test_an_await_without_a_signal_times_out_in_the_next_attempt() -> None:
    execution = Execution(a_process(AWAIT % "1s"), documents({"n": 1}))
    finish = execution.run()
    assert finish.failure is not None
    assert (finish.failure.code, execution.attempts) == ("await_timeout", 2)


def test_an_expired_await_is_not_delayed_by_a_longer_wait() -> None:
    steps = """
steps:
  - id: each
    type: foreach
    concurrency: 2
    steps:
      - {id: answer, type: await, signal: go, timeout: 1s, on_timeout: continue, when: n = 1}
      - {id: rest, type: wait, for: 1h, when: n = 2}
      - {id: put, type: target.put}
"""
    execution = Execution(a_process(steps), documents({"n": 1}, {"n": 2}))
    execution.choose = earliest  # type: ignore[method-assign]
    first = execution.attempt()
    assert first.state is ExecutionState.WAITING
    assert first.wait_until_ms < execution.now_ms + 2_000
    execution.now_ms = max(execution.now_ms, first.wait_until_ms)
    execution.attempt()
    assert execution.target.keys() == ["e1/each/put/0"]


def test_a_time_out_that_was_acted_upon_is_not_taken_back_by_a_signal() -> None:
    process = a_process("""
steps:
  - id: all
    type: try
    body:
      - {id: answer, type: await, signal: go, timeout: 1h}
      - {id: told, type: target.put}
    catch: [{steps: [{id: late, type: target.put}]}]
""")

    def crash(point: str, instruction: Instruction) -> bool:
        is_sent = isinstance(instruction, PerformRequest) and not execution.signals
        if point == "after" and is_sent:
            execution.signal("go")
            return True
        return False

    execution = Execution(process, documents({"n": 1}), crash=crash)
    assert execution.run().state is ExecutionState.COMPLETED
    assert set(execution.target.keys()) == {"e1/all/late/0"}
