"""Run the first attempts of a listener's executions together, if they are assigned together.

Each execution keeps its own assignment, so a failover treats it like any other.

Invariant: every attempt that is added either has its end committed, or is started alone.
"""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

import structlog

from molecule.model.codec import payload
from molecule.model.errors import MoleculeError
from molecule.model.runtime.shared_requests import GROUP_SIZE_MAX
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.sharing.shared_runner import SharedRunner, may_share
from molecule.worker.sharing.shared_writes import SharedWrites

_log = structlog.get_logger()

_PAUSE_S: Final = 5.0
"""After a slow run was abandoned, a process's attempts start alone for this long."""


@dataclass(slots=True)
class _Group:
    orders: list[w.RunExecution] = field(default_factory=list)
    runner: SharedRunner | None = None
    deferred: list[w.ToWorker] = field(default_factory=list)
    """The node's later orders for these executions."""


class SharedAttempts:
    """Gathers the orders that arrive in one iteration of the event loop."""

    def __init__(
        self,
        services: Services,
        tasks: asyncio.TaskGroup,
        start_alone: Callable[[w.RunExecution], None],
        handle: Callable[[w.ToWorker], None],
    ) -> None:
        self._services, self._task_group = services, tasks
        self._start_alone, self._handle = start_alone, handle
        self._forming: dict[tuple[object, ...], _Group] = {}
        self._groups: dict[str, _Group] = {}
        self._paused_until_s: dict[str, float] = {}
        self.tasks: set[asyncio.Task[None]] = set()

    def add(self, order: w.RunExecution) -> bool:
        """Take an order that may join others, or return False if it must start alone."""
        if not order.may_share or time.monotonic() < self._paused_until_s.get(order.process, 0):
            return False
        # `$now()` is the time of acceptance, which the requests of one log entry share.
        key = (order.version, order.environment, order.environment_digest, order.submitted_at_ms)
        group = self._forming.get(key)
        if group is None or len(group.orders) == GROUP_SIZE_MAX:
            group = self._forming[key] = _Group()
            task = self._task_group.create_task(self._run(key, group))
            self.tasks.add(task)
            task.add_done_callback(self.tasks.discard)
        group.orders.append(order)
        self._groups[order.execution] = group
        return True

    def defers(self, message: w.ToWorker) -> bool:
        """Keep an order for an execution until its group has ended. A stop also ends the group."""
        execution = message.run.execution or message.stop.execution or message.hand_back.execution
        if (group := self._groups.get(execution)) is None:
            return False
        is_repeat = any(one.token == message.run.token for one in group.orders)
        if not is_repeat:
            group.deferred.append(message)
            if group.runner is not None:
                group.runner.stop()
        return True

    def running(self) -> list[w.WorkerStatus.Running]:
        """Describe the attempts for the worker's status."""
        return [
            w.WorkerStatus.Running(
                execution=order.execution,
                token=order.token,
                step=group.runner.running_steps.step if group.runner else "",
            )
            for execution, group in self._groups.items()
            for order in group.orders
            if order.execution == execution
        ]

    async def _run(self, key: tuple[object, ...], group: _Group) -> None:
        if self._forming.get(key) is group:
            del self._forming[key]
        ended: set[str] = set()
        try:
            if len(group.orders) > 1 and not group.deferred:
                ended = await self._run_together(group)
        except Exception as error:  # noqa: BLE001  # error boundary: each attempt meets it alone
            if not isinstance(error, MoleculeError):
                _log.exception("shared_run_broken", process=group.orders[0].process)
        for order in group.orders:
            del self._groups[order.execution]
            if order.execution not in ended:
                order.may_repeat = group.runner is not None
                self._start_alone(order)
        for message in group.deferred:
            self._handle(message)

    async def _run_together(self, group: _Group) -> set[str]:
        """Return the executions whose attempts have ended."""
        services = self._services
        orders = [
            one for one in group.orders if not services.metrics.is_traced(one.execution, one.trace)
        ]
        inputs = [payload.decode_documents(one.input) for one in orders]
        if len(orders) < 2 or any(len(one) != 1 for one in inputs):
            return set()
        common = w.RunExecution()
        common.CopyFrom(orders[0])
        common.trace = b""
        opened = services.packages.open(common.version, common.environment)
        if not may_share(opened):
            return set()
        writes = SharedWrites(orders, services.calls)
        documents = [document for (document,) in inputs]
        group.runner = SharedRunner(common, services, opened.process, documents, writes)
        started_s, limit_ms = time.monotonic(), services.limits.speculative_run_ms_max
        outcomes = await group.runner.run_within(limit_ms)
        if not outcomes and (now_s := time.monotonic()) - started_s > limit_ms / 2_000:
            self._paused_until_s[common.process] = now_s + _PAUSE_S
        message, ended = w.FromWorker(), set[str]()
        for number, (order, outcome) in enumerate(zip(orders, outcomes, strict=False)):
            if outcome is not None:
                end = outcome.end
                end.execution, end.token = order.execution, order.token
                writes.report(number, end)
                message.word.commands.add(version=1).end_attempt.CopyFrom(end)
                ended.add(order.execution)
        if ended:
            client = AssignmentClient(
                services.calls, common.execution, common.token, services.limits
            )
            # An end can only be rejected as stale, and its execution then has another owner.
            await client.query(message)
        return ended
