"""Run the local steps of a draft, and stop them when the run's time is up.

Invariant: however many runs have timed out, at most one of their steps is still running.
"""

import asyncio
import contextvars
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Final, TypeVar

from molecule.component import time_limit
from molecule.component.contract import Request
from molecule.engine.protocol.events import Outcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import PrepareRequests, RunStep
from molecule.worker.runtime import component_calls

_LIST_STEP_THREAD: Final = ThreadPoolExecutor(1, thread_name_prefix="design-list-step")
"""A list step cannot stop between documents, so a run that times out leaves it behind here."""

_WorkT = TypeVar("_WorkT", RunStep, PrepareRequests)
_ResultT = TypeVar("_ResultT")


class LimitedExecutor:
    """A `LocalExecutor` that obeys `time_limit`. Its methods raise `TimeoutError`."""

    async def run_step(self, instruction: RunStep) -> tuple[Outcome, ...]:
        """Run a local step and return its outcomes."""
        return await _run(component_calls.run_step, instruction)

    async def prepare(self, instruction: PrepareRequests) -> tuple[Request | Failure, ...]:
        """Return the prepared request or failure for each document."""
        return await _run(component_calls.prepare, instruction)


async def _run(work: Callable[[_WorkT, float], _ResultT], instruction: _WorkT) -> _ResultT:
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
