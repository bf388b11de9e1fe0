"""Collect what a worker needs to turn an execution into a test case."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import InvalidInput, NotFound, WrongState
from molecule.model.operations import design
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.request_guard import current_caller
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.deployed.source_files import SourceQueries, find_version
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.storage.state_store import StateStore

_INPUT_BYTES_MAX: Final = 256 * 1024


@dataclass(frozen=True, slots=True)
class ExecutionCaseQueries:
    """Reads an execution's input and version."""

    state: Callable[[], ClusterState]
    executions: ExecutionQueries
    sources: SourceQueries
    store: StateStore
    payloads: PayloadStore
    tasks: WorkerTasks

    @handles_read(design.GET_TEST_CASE)
    async def _test_case(self, name: str, _query: Mapping[str, str]) -> View:
        execution = await self.executions.get(name, {})
        environment, process = execution["environment"], execution["process"]
        policy.require(current_caller(), READ_PAYLOADS, Resource(environment, process))
        _require_suitable(execution)
        row = await self.store.payload(name, "input")
        if row is None:
            raise NotFound(f"the input of {name} is not stored; it is volatile or has been purged")
        files = {
            "input": await self.payloads.expand(await self.payloads.read_row(row)) or b"[]",
            "package": await self.sources.package(
                find_version(self.state(), process, execution["version"])
            ),
        }
        values = lossless_json.loads_stored(await self.sources.settings(environment))["values"]
        arguments = {"execution": execution, "values": values}
        return await self.tasks.run(Task.BUILD_TEST_CASE, arguments, files)


def _require_suitable(execution: View) -> None:
    name, state = execution["id"], execution["state"]
    if state not in (ExecutionState.COMPLETED, ExecutionState.FAILED):
        raise WrongState(
            f"execution {name} is {state}; only a completed or failed one can become a test case",
            state=state,
        )
    if execution.get("part_of") or execution.get("begins_at"):
        raise InvalidInput(
            f"execution {name} started in the middle of its process, but a test case starts at "
            "the first step: use the execution that it came from"
        )
    if execution["input_size_bytes"] > _INPUT_BYTES_MAX:
        raise InvalidInput(
            f"the input of {name} exceeds {_INPUT_BYTES_MAX} bytes: write the test case with only "
            "the documents that matter"
        )
