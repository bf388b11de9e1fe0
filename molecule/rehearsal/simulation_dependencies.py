"""The dependencies of a simulated execution: targets, approvers, cluster state and step executor.

A test case simulates all of them. A dry run supplies its own, in which reads are real.
"""

from dataclasses import dataclass
from typing import Final, Protocol

from molecule.component.contract import Request
from molecule.engine.protocol.events import Outcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PrepareRequests, RunStep
from molecule.model.naming.ids import ExecutionId
from molecule.rehearsal.case_files import Case
from molecule.rehearsal.in_memory_cluster import InMemoryCluster
from molecule.rehearsal.mock_approvers import MockApprovers
from molecule.rehearsal.mock_targets import MockTargets, Responses
from molecule.worker.steps import component_calls
from molecule.worker.steps.in_memory import InMemoryLists
from molecule.worker.steps.long_lists import LongLists

EXECUTION_ID: Final = ExecutionId("rehearsal")
"""The id of every simulated execution, fixed so that two runs can be compared."""


class LocalExecutor(Protocol):
    """Runs the parts of steps that call no target: local steps and request preparation."""

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        """Run a local step and return its outcomes."""
        ...

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        """Return the prepared request or failure for each document."""
        ...


class InlineExecutor:
    """Runs local steps and request preparation directly in the calling task."""

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        """Run a local step and return its outcomes."""
        return component_calls.run_step(instruction)

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        """Return the prepared request or failure for each document."""
        return component_calls.prepare(instruction)


@dataclass(frozen=True, slots=True)
class Surroundings:
    """The dependencies of one simulated execution."""

    targets: MockTargets
    approvers: MockApprovers
    cluster: InMemoryCluster
    local: LocalExecutor
    lists: type[LongLists] = InMemoryLists


def for_test_case(case: Case, environment: str, before: Responses) -> Surroundings:
    """Build the mocks that a test case describes; `before` holds an earlier run's responses."""
    targets = MockTargets(case.answers, before, case.answer_types)
    approvers = MockApprovers(case.answers, before, targets.responses)
    return Surroundings(
        targets,
        approvers,
        InMemoryCluster(EXECUTION_ID, environment, at_ms=case.at_ms),
        InlineExecutor(),
    )
