"""Track an attempt's running steps, so that the node can attribute a worker crash to one.

The replicated state decides what counts against the crash budget. A `careful` attempt is one that
is suspected of crashing a worker.

Invariant: in a careful attempt, the node learns of each step before it runs. A worker runs the
local steps of careful attempts one at a time.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from typing import Any

from molecule.wire.v1 import worker_pb2 as w

ReportStep = Callable[[str, int, str], Awaitable[object]]
"""Immediately reports an execution, its fencing token and its running step (empty if none) to the
node process.

The returned awaitable completes when the node process has received the report; awaiting it is
optional.
"""


class RunningSteps:
    """The running steps of one attempt, changed only by its runner.

    The `turn` lock is shared by all attempts of a worker.
    """

    def __init__(
        self, order: w.RunExecution, report_step: ReportStep | None, turn: asyncio.Lock
    ) -> None:
        self._order = order
        self._report_step = report_step if order.careful else None
        self._turn = turn
        self._steps: dict[int, str] = {}
        self._changed = asyncio.Event()
        self._has_ended = False

    @property
    def step(self) -> str:
        """The oldest running step, or an empty string between steps."""
        return next(iter(self._steps.values()), "")

    async def wait_until_idle(self) -> None:
        """Wait until no step is running or the attempt has ended."""
        while self._steps and not self._has_ended:
            self._changed.clear()
            await self._changed.wait()

    def mark_ended(self) -> None:
        """Mark the attempt as ended; any step that is still registered was cancelled."""
        self._has_ended = True
        self._changed.set()

    async def begin(self, call: int, step: str) -> None:
        """Register a step that is about to run."""
        self._steps[call] = step
        if self._report_step is not None:
            # Wait for the report, so that the node process knows of this step if it kills the
            # worker.
            await self._report_step(self._order.execution, self._order.token, step)

    def end(self, call: int) -> None:
        """Unregister a step that has finished."""
        self._steps.pop(call, None)
        self._changed.set()
        if self._report_step is not None:
            # If another execution kills the worker, the crash must not count against this one.
            self._report_step(self._order.execution, self._order.token, self.step)

    def turn(self) -> contextlib.AbstractAsyncContextManager[Any]:
        """Return the lock to hold during a local step, so that a crash can be attributed to it.

        The lock is a no-op unless the attempt is suspected of crashing a worker.
        """
        return self._turn if self._order.careful else contextlib.nullcontext()
