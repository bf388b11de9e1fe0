"""Run an undeployed process against pinned responses, within a time limit.

Invariant: the process has no connections and no link to the cluster, so a run reaches nothing
outside it except through the targets that its caller supplies.
"""

import asyncio
import contextvars
import time
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any, Final

import yaml

from molecule.component import time_limit
from molecule.component.contract import CallContext, Reply, Request
from molecule.config import Limits
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.protocol.events import Outcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    InspectInput,
    PerformRequest,
    PrepareRequests,
    RunStep,
)
from molecule.engine.state.run_state import StepObserver
from molecule.model.effect import Effect
from molecule.model.types.field_types import FieldTypes
from molecule.rehearsal.case_files import Case
from molecule.rehearsal.in_memory_cluster import InMemoryCluster
from molecule.rehearsal.mock_approvers import MockApprovers
from molecule.rehearsal.mock_targets import MissingAnswer, MockTargets, example_answers
from molecule.rehearsal.simulated_execution import SimulatedExecution
from molecule.rehearsal.simulation_dependencies import EXECUTION_ID, LocalExecutor, Surroundings
from molecule.worker.steps import component_calls

TIME_S_MAX: Final = 10

_LIST_STEP_THREAD: Final = ThreadPoolExecutor(1, thread_name_prefix="design-list-step")
"""A list step cannot stop between documents, so a run that times out leaves it behind here."""


class PinnedTargets(MockTargets):
    """Mocked targets that remember the step that lacked a response, or assume an example for it."""

    needs_inherited_keys = False

    def __init__(
        self, answers: Mapping[str, Any], answer_types: Mapping[str, FieldTypes], *, assume: bool
    ) -> None:
        super().__init__(answers, answer_types=answer_types)
        self._assume = assume
        self.unanswered: dict[str, StepNode] = {}
        """The steps that had no usable response, by path."""

    async def perform(self, item: PerformRequest, call: CallContext) -> Reply | Failure:
        """Return the pinned reply or failure. Raises `MissingAnswer`."""
        try:
            return await super().perform(item, call)
        except MissingAnswer:
            self.unanswered[item.step.path] = item.step
            raise

    def _unanswered(self, item: PerformRequest) -> Any:
        if not self._assume:
            return super()._unanswered(item)
        self.unanswered[item.step.path] = item.step
        return example_answer(item.step)


def is_read(step: StepNode) -> bool:
    """Return whether a step only reads. Declaring a write as `effect: pure` does not count."""
    return step.effect is Effect.PURE and step.component.effect is Effect.PURE


def assumed_answer(step: StepNode) -> Any:
    """Return a response with which a write succeeds: its returned columns, or else an `id`."""
    if step.spec.output_schema is not None and step.spec.output_schema.root:
        return example_answer(step)
    returned = step.capabilities.returned_columns
    row = dict.fromkeys(sorted(returned.names) if returned and returned.names else ["id"], 1)
    return {"status": 200, "body": row} if step.is_over_http else row


def example_answer(step: StepNode) -> Any:
    """Return an entry for `answers`. It is a single response, which serves every call."""
    answers = yaml.safe_load(example_answers(step))
    while isinstance(answers, list):
        answers = answers[0]
    return answers


@dataclass(frozen=True, slots=True)
class Simulation:
    """One execution with its mocks. An approval without a response gets its first choice."""

    execution: SimulatedExecution
    targets: PinnedTargets
    approvers: MockApprovers


def prepare(
    process: RunnableProcess,
    case: Case,
    limits: Limits,
    local: LocalExecutor,
    *,
    observer: StepObserver | None = None,
    inspect: InspectInput | None = None,
    assume: bool = False,
    targets: PinnedTargets | None = None,
) -> Simulation:
    """Set up an execution of `case`. With `assume`, a missing response is an example instead."""
    targets = targets or PinnedTargets(case.answers, case.answer_types, assume=assume)
    approvers = MockApprovers(case.answers, {}, targets.responses, agree=True)
    cluster = InMemoryCluster(EXECUTION_ID, process.environment.name, at_ms=case.at_ms)
    world = Surroundings(targets, approvers, cluster, local)
    execution = SimulatedExecution(
        process,
        case,
        limits,
        world=world,
        observer=observer,
        inspect=inspect,
        inherits_keys=targets.needs_inherited_keys,
    )
    return Simulation(execution, targets, approvers)


def run_on_own_loop[ResultT](
    work: Callable[[LocalExecutor], Awaitable[ResultT]], *, time_s: float | None = None
) -> ResultT:
    """Run `work` on an event loop of this thread, with an executor that stops in time."""

    async def run() -> ResultT:
        with time_limit.within(time_s or TIME_S_MAX, time.monotonic):
            return await work(LimitedExecutor())

    return asyncio.run(run())


class LimitedExecutor:
    """A `LocalExecutor` that obeys `time_limit`. Its methods raise `TimeoutError`.

    Invariant: however many runs have timed out, at most one of their steps is still running.
    """

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        """Run a local step and return its outcomes."""
        return await _run_within_limit(component_calls.run_step, instruction)

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        """Return the prepared request or failure for each document."""
        return await _run_within_limit(component_calls.prepare, instruction)


async def _run_within_limit[WorkT: (RunStep, PrepareRequests), ResultT](
    work: Callable[[WorkT, float], ResultT], instruction: WorkT
) -> ResultT:
    stop_at = time.perf_counter() + time_limit.left_s()
    if instruction.step.spec.per == "list":
        loop, context = asyncio.get_running_loop(), contextvars.copy_context()
        results = await loop.run_in_executor(
            _LIST_STEP_THREAD, context.run, work, instruction, stop_at
        )
    else:
        results = work(instruction, stop_at)
    if time.perf_counter() >= stop_at:
        raise TimeoutError  # The results may be incomplete.
    return results
