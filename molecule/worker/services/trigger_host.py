"""Start and stop the triggers of this worker, and collect their health."""

import asyncio
import math
from itertools import islice
from typing import Final

from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.services.trigger_runner import TriggerRunner

_SUBMITTING_MAX: Final = 32
"""Concurrent submissions of schedules and queue triggers. Hundreds can be due at one instant, and
the node process must keep answering its peers.
"""
_START_PAUSE_S: Final = 0.001
"""The time left to other work between two starts, each of which compiles a process."""
_POLLS_PER_REPORT_MIN: Final = 8
_REPORTS_PER_ROUND: Final = 20
"""The routine polls of all triggers are spread over this many reports, or at most ten seconds."""


class TriggerHost:
    """Hosts at most one trigger for each deployment: the one with the newest fencing token."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._running: dict[tuple[str, str], tuple[TriggerRunner, asyncio.Task[None]]] = {}
        self._starting = asyncio.Lock()
        self._submitting = asyncio.Semaphore(_SUBMITTING_MAX)
        self._changed: dict[TriggerRunner, None] = {}
        """The triggers whose health has changed since the last report."""
        self._polled: dict[TriggerRunner, None] = {}
        """The triggers with unreported routine polls, oldest first."""

    def start(self, order: w.RunTrigger, group: asyncio.TaskGroup) -> None:
        """Run a trigger in `group`, first stopping one with an older fencing token."""
        name = (order.environment, order.process)
        current = self._running.get(name)
        if current is not None:
            if current[0].token >= order.token:
                return
            current[1].cancel()
        runner = TriggerRunner(order, self._services, self._submitting)
        task = group.create_task(self._run(runner))
        self._running[name] = (runner, task)
        # A trigger that fails opens its process again, however long ago the package arrived.
        received = self._services.packages.received
        received.retain(order.version)
        task.add_done_callback(lambda _: received.release(order.version))

    async def _run(self, runner: TriggerRunner) -> None:
        async with self._starting:
            await asyncio.sleep(_START_PAUSE_S)
        self._changed[runner] = None
        with runner.health.observed_by(
            lambda: self._changed.setdefault(runner), lambda: self._polled.setdefault(runner)
        ):
            await runner.run()

    def stop(self, order: w.StopTrigger) -> None:
        """Stop a trigger, unless it has a newer fencing token than the order."""
        name = (order.environment, order.process)
        current = self._running.get(name)
        if current is not None and current[0].token <= order.token:
            del self._running[name]
            current[1].cancel()

    async def drain(self) -> None:
        """Wait until the triggers have finished their input in flight."""
        finishing = [one.finish_input() for one, _ in self._running.values() if one.finish_input]
        # A broken trigger must not end the worker, whose executions are still running.
        await asyncio.gather(*finishing, return_exceptions=True)

    def take_statuses(self) -> list[w.TriggerStatus]:
        """Return the health of the triggers that have started or changed, and some others."""
        changed, self._changed = self._changed, {}
        count = max(_POLLS_PER_REPORT_MIN, math.ceil(len(self._running) / _REPORTS_PER_ROUND))
        changed.update(dict.fromkeys(islice(self._polled, count)))
        for runner in changed:
            self._polled.pop(runner, None)
        return [
            w.TriggerStatus(
                environment=runner.environment,
                process=runner.process,
                token=runner.token,
                health=runner.health.snapshot(),
            )
            for runner in changed
        ]

    def tasks(self) -> list[asyncio.Task[None]]:
        """Return the tasks to cancel when the worker stops."""
        return [task for _, task in self._running.values()]
