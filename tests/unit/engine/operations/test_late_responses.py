"""Late responses neither repeat nor revert anything."""

from typing import Any

from molecule.cluster.state.records.queue_item import QueueName
from molecule.engine.protocol.events import Event, RequestFailed
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Instruction, PerformRequest
from molecule.model.effect import ErrorClass
from molecule.model.runtime.execution_states import ExecutionState
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.keyed_execution import KeyedExecution
from tests.unit.cluster.builders import ENVIRONMENT, Replica


class LateResponses(KeyedExecution):
    """So many words are carried out without an answer in time, as while nobody leads."""

    late = 1

    def _perform(self, item: PerformRequest, at_ms: int) -> Event:
        event = super()._perform(item, at_ms)
        if not self.late:
            return event
        self.late -= 1
        failure = Failure(ErrorClass.TRANSIENT_UNKNOWN, "timeout", "no answer in time")
        return RequestFailed(item.call, at_ms, 10, failure, sent=True)


def items(replica: Replica) -> list[str]:
    queue = replica.state.item_queues.get(QueueName(ENVIRONMENT, "parcels"))
    return [item.value for item in queue.items.values()] if queue is not None else []


def run_to_values(replica: Replica, name: str, step: str, *, late: int) -> Any:
    process = a_process(f"steps: [{step}]")
    execution = LateResponses(replica, name, process, documents({"n": 1}))
    execution.late = late
    finish = execution.run()
    assert finish.state is ExecutionState.COMPLETED, finish.failure
    return [document.value for document in finish.documents]


def test_a_cluster_operation_with_a_lost_response_is_not_applied_again() -> None:
    replica = Replica()
    for name in ("e1", "e2"):
        run_to_values(replica, name, "{id: hand, type: queue.put, queue: parcels}", late=2)
    assert len(items(replica)) == 2
    took = run_to_values(replica, "e3", "{id: fetch, type: queue.get, queue: parcels}", late=1)
    assert took == [{"n": 1}]
    assert len(items(replica)) == 1
    # It has the lock itself.
    lock = "{id: lock, type: table.put, table: locks, key: \"'one'\", if: absent}"
    run_to_values(replica, "e4", lock, late=1)


class SlowResponse(Execution):
    """What is told by the path `a` comes last."""

    def choose(self, choices: list[Instruction]) -> Instruction:
        def is_slow(item: Instruction) -> bool:
            return isinstance(item, PerformRequest) and item.step.path == "all/a"

        return next((item for item in choices if not is_slow(item)), choices[0])


def test_a_response_for_an_abandoned_path_changes_nothing() -> None:
    process = a_process("""
steps:
  - id: all
    type: parallel
    wait_for: any
    paths:
      a: [{id: a, type: target.find, when_empty: fail, on_error: dead_letter}]
      b: [{id: b, type: target.put}]
""")
    for seed in range(8):
        execution = SlowResponse(process, documents({"n": 1}, {"n": 2}), seed=seed)
        assert execution.run().state is ExecutionState.COMPLETED
        assert [one.value for one in execution.finishes[-1].documents] == [{"n": 1}, {"n": 2}]
        assert (execution.letters, execution.target.step_counts()) == ([], {"all/b": 2})
