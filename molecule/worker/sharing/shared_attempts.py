"""Run the requests of a shared attempt together, and likewise first attempts that arrive together.

Requests share an attempt if they can start when they are accepted. Those that have had to wait,
as in a backlog, arrive with an attempt each.

Invariant: every order that is added either has its end committed, or is started alone. An order
with other requests is never started alone, because they would wait for it.
"""

import asyncio
import contextlib
import time
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field

import structlog

from molecule.model.codec import payload
from molecule.model.errors import MoleculeError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.scheduling_reasons import GROUP_ABANDONED, RUNS_ALONE
from molecule.model.runtime.shared_requests import GROUP_SIZE_MAX, PAUSE_MS
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.sharing.shared_runner import SharedRunner, may_share
from molecule.worker.sharing.shared_writes import SharedWrites

_log = structlog.get_logger()


@dataclass(slots=True)
class _Group:
    orders: list[w.RunExecution] = field(default_factory=list)
    runner: SharedRunner | None = None
    writes: SharedWrites | None = None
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
        is_paused = time.monotonic() < self._paused_until_s.get(order.process, 0)
        if not order.requests and (is_paused or not order.may_share):
            return False
        # `$now()` is the time of acceptance, which the requests of one log entry share.
        alike = (order.version, order.environment, order.environment_digest, order.submitted_at_ms)
        key = (order.execution,) if order.requests else alike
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
        first, ends = group.orders[0], dict[str, c.EndAttempt]()
        with _error_boundary(first):
            if first.may_share and not group.deferred:
                ends = await self._run_together(group)
        if first.requests:
            # The end of the carrier releases the unfinished requests, so it comes last.
            reason = RUNS_ALONE if ends else GROUP_ABANDONED
            unfinished = c.EndAttempt(state=ExecutionState.PENDING.value, reason=reason)
            ends[first.execution] = ends.pop(first.execution, unfinished)
        ended: Collection[str] = ()
        with _error_boundary(first):
            ended = await self._commit(group, ends)
        for order in group.orders:
            del self._groups[order.execution]
            if order.execution not in ended and not order.requests:
                order.may_repeat = group.runner is not None
                self._start_alone(order)
        for message in group.deferred:
            self._handle(message)

    async def _run_together(self, group: _Group) -> dict[str, c.EndAttempt]:
        """Return the ends of the requests that have finished."""
        services = self._services
        each = [
            (order, one)
            for order in group.orders
            for one in _requests_of(order)
            if not services.metrics.is_traced(one.execution, one.trace)
        ]
        if len(each) < 2:
            return {}
        inputs = [payload.decode_documents(one.input) for _, one in each]
        common = w.RunExecution()
        common.CopyFrom(group.orders[0])
        common.trace = b""
        opened = services.packages.open(common.version, common.environment)
        if not may_share(opened) or any(len(one) != 1 for one in inputs):
            return {}
        group.writes = SharedWrites([order for order, _ in each], services.calls)
        documents = [document for (document,) in inputs]
        group.runner = SharedRunner(common, services, opened.process, documents, group.writes)
        started_s, limit_ms = time.monotonic(), services.limits.speculative_run_ms_max
        outcomes = await group.runner.run_within(limit_ms)
        if not outcomes and (now_s := time.monotonic()) - started_s > limit_ms / 2_000:
            self._paused_until_s[common.process] = now_s + PAUSE_MS / 1_000
        results = zip(each, outcomes, strict=False)
        return {one.execution: outcome.end for (_, one), outcome in results if outcome is not None}

    async def _commit(self, group: _Group, ends: dict[str, c.EndAttempt]) -> Collection[str]:
        """End these requests in one log entry, and return them."""
        first, message, services = group.orders[0], w.FromWorker(), self._services
        tokens = {one.execution: one.token for one in group.orders}
        for execution, end in ends.items():
            end.execution, end.token = execution, tokens.get(execution, first.token)
            if group.writes is not None:
                group.writes.report(end)
            message.word.commands.add(version=1).end_attempt.CopyFrom(end)
        if ends:
            client = AssignmentClient(services.calls, first.execution, first.token, services.limits)
            # An end can only be rejected as stale, and its execution then has another owner.
            await client.query(message)
        return ends


def _requests_of(order: w.RunExecution) -> list[w.RunExecution | w.RunShared.Request]:
    return [order, *order.requests]


@contextlib.contextmanager
def _error_boundary(order: w.RunExecution) -> Iterator[None]:
    """Leave an error for each request to meet alone."""
    try:
        yield
    except (Exception, Fenced) as error:  # noqa: BLE001  # error boundary
        if not isinstance(error, (MoleculeError, Fenced)):
            _log.exception("shared_run_broken", process=order.process)
