"""Start and stop the triggers of this worker, and collect their health."""

import asyncio

from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.services.trigger_runner import TriggerRunner


class TriggerHost:
    """Hosts at most one trigger for each deployment: the one with the newest fencing token."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._running: dict[tuple[str, str], tuple[TriggerRunner, asyncio.Task[None]]] = {}

    def start(self, order: w.RunTrigger, group: asyncio.TaskGroup) -> None:
        """Run a trigger in `group`, first stopping one with an older fencing token."""
        name = (order.environment, order.process)
        current = self._running.get(name)
        if current is not None:
            if current[0].token >= order.token:
                return
            current[1].cancel()
        runner = TriggerRunner(order, self._services)
        self._running[name] = (runner, group.create_task(runner.run()))

    def stop(self, order: w.StopTrigger) -> None:
        """Stop a trigger, unless it has a newer fencing token than the order."""
        name = (order.environment, order.process)
        current = self._running.get(name)
        if current is not None and current[0].token <= order.token:
            del self._running[name]
            current[1].cancel()

    def take_statuses(self) -> list[w.TriggerStatus]:
        """Return the health to report to the node process."""
        return [
            w.TriggerStatus(
                environment=environment,
                process=process,
                token=runner.token,
                health=runner.health.snapshot(),
            )
            for (environment, process), (runner, _) in self._running.items()
        ]

    def tasks(self) -> list[asyncio.Task[None]]:
        """Return the tasks to cancel when the worker stops."""
        return [task for _, task in self._running.values()]
