"""`dispatch` starts one execution per document despite crashes, and can wait for its result."""

from typing import Any

import pytest

from molecule.config import Limits
from molecule.data.rows import long_results
from molecule.engine.protocol.instructions import Finish, Instruction
from molecule.model.codec import payload
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.dispatching_execution import DispatchingExecution, PayloadReplica
from tests.fakes.executions import Crash, a_process, documents, never

WAITING, COMPLETED, FAILED = (
    ExecutionState.WAITING,
    ExecutionState.COMPLETED,
    ExecutionState.FAILED,
)
START = "steps: [{id: start, type: dispatch, process: '${to}'%s}]"
AROUND = """
steps:
  - {id: before, type: target.put}
  - {id: start, type: dispatch, process: prices%s}
  - {id: behind, type: target.put}
"""


def an_execution(
    steps: str, *values: Any, crash: Crash = never, replica: PayloadReplica | None = None
) -> DispatchingExecution:
    if replica is None:
        replica = PayloadReplica()
        replica.deploy("prices")
    # A checkpoint behind each document, so that an owner may die with some of them started.
    limits = Limits().model_copy(update={"effects_per_checkpoint_max": 1})
    given = documents(*values)
    return DispatchingExecution(replica, "e1", a_process(steps), given, crash=crash, limits=limits)


def values_of(finish: Finish) -> list[Any]:
    return [document.value for document in finish.documents]


def test_dispatch_outputs_the_id_of_the_started_execution() -> None:
    execution = an_execution(START % ", output: {into: price}", {"to": "prices"})
    assert values_of(execution.run()) == [{"to": "prices", "price": {"execution": "e1-1"}}]
    assert execution.replica.started == ["e1-1"]
    assert execution.replica.execution("e1-1").process == "prices"


def test_the_document_stays_as_it_is_by_default() -> None:
    execution = an_execution(START % "", {"to": "prices"}, {"to": "prices"})
    assert values_of(execution.run()) == [{"to": "prices"}] * 2
    assert execution.replica.started == ["e1-1", "e1-2"]


def test_a_process_that_is_not_there_is_an_error_of_the_document() -> None:
    execution = an_execution(START % ", on_error: drop", {"to": "nowhere"}, {"to": "prices"})
    assert values_of(execution.run()) == [{"to": "prices"}]
    assert execution.kept.notes[0].error_code == "unknown_process"


def test_with_wait_the_results_take_the_places_of_the_documents() -> None:
    steps = START % ", wait: true, when: to != 'none'"
    execution = an_execution(steps, {"to": "prices"}, {"to": "none"}, {"to": "prices"})
    finish = execution.run()
    assert (finish.state, finish.reason) == (WAITING, "dispatched")
    assert execution.replica.execution("e1").node == "n1"
    assert not execution.replica.state.nodes["n1"].held, "it holds no slot"  # type: ignore[index]  # a NodeId
    execution.replica.end_started({"price": 1}, {"price": 3})
    assert values_of(execution.run()) == [{"price": 1}, {"to": "none"}, {"price": 3}]


def test_dispatch_keeps_waiting_for_the_rest_after_one_execution_ends() -> None:
    steps = START % ", wait: true, output: {into: price}"
    execution = an_execution(steps, {"to": "prices"}, {"to": "prices"})
    execution.run()
    first, second = execution.replica.started
    token = execution.replica.assign(first, "n2")
    execution.replica.end(first, token.value)  # type: ignore[union-attr]  # it is assigned
    finish = execution.run()
    assert [one.name for one in finish.awaited] == [f"ended:{second}"]
    execution.replica.end_started({"n": 2})
    assert [value["price"] for value in values_of(execution.run())] == [None, {"n": 2}]


def test_a_waiting_dispatch_fails_with_the_error_of_the_started_execution() -> None:
    execution = an_execution(START % ", wait: true", {"to": "prices"})
    execution.run()
    execution.replica.end_started(state="FAILED", error_code="too_dear", error="42 is too much")
    finish = execution.run()
    assert finish.failure is not None
    assert (finish.state, finish.failure.code) == (FAILED, "too_dear")
    assert "the dispatched execution e1-1 is FAILED: 42 is too much" in finish.failure.message


def test_a_result_that_was_purged_meanwhile_is_told() -> None:
    execution = an_execution(START % ", wait: true", {"to": "prices"})
    execution.run()
    execution.replica.end_started({"price": 1})
    del execution.replica.rows["e1-1", "result"]
    finish = execution.run()
    assert finish.failure is not None
    assert finish.failure.code == "result_purged"


@pytest.mark.parametrize(("output", "state"), [("replace", FAILED), ("keep", COMPLETED)])
def test_the_summary_of_a_large_result_is_not_used_as_its_documents(output, state) -> None:
    execution = an_execution(START % f", wait: true, output: {output}", {"to": "prices"})
    execution.run()
    summary = payload.encode_documents([long_results.summary(documents(1, 2))])
    execution.replica.end_started(result=c.Payload(inline=summary))
    finish = execution.run()
    assert (finish.state, finish.reason) == (state, "result_too_large" if state is FAILED else "")


@pytest.mark.parametrize("wait", [False, True], ids=["goes on", "waits"])
def test_killed_at_every_single_point_each_document_starts_one_execution(wait: bool) -> None:
    points = 0
    while True:
        passed, hit = 0, False

        def crash(point: str, instruction: Instruction, limit: int = points) -> bool:
            nonlocal passed, hit
            del point, instruction
            passed += 1
            if passed == limit + 1 and not hit:
                hit = True
                return True
            return False

        steps = AROUND % (", wait: true" if wait else "")
        execution = an_execution(steps, {"n": 1}, {"n": 2}, crash=crash)
        finish = execution.run()
        replica = execution.replica
        if wait:
            assert finish.state is WAITING, points
            assert len(replica.started) == 2, points
            replica.end_started({"n": 10}, {"n": 20})
            finish = execution.run()
        assert finish.state is COMPLETED, (points, finish)
        assert values_of(finish) == ([{"n": 10}, {"n": 20}] if wait else [{"n": 1}, {"n": 2}])
        assert replica.state.totals["accepted"] == 3, points
        if not hit:
            break
        points += 1
    assert points > 15
