"""Start and stop this worker's executions and triggers as ordered by the node process.

`WorkerHost.handle` dispatches all orders.

Invariant: nothing runs before the first lease is armed, and everything stops when the stream to the
node process ends.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Final

import structlog

from molecule.component.registry import Registry
from molecule.model import reasons
from molecule.model.errors import MoleculeError
from molecule.telemetry import logs
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import kernel, requests, volatile
from molecule.worker.kernel import Fenced
from molecule.worker.line import Line
from molecule.worker.runner import ExecutionRunner, Services
from molecule.worker.speaker import Speaker
from molecule.worker.stream import NodeStream, OpenStream
from molecule.worker.triggers import TriggerRunner

_log = structlog.get_logger()

_STATUS_S: Final = 0.25
_COUNTS_S: Final = 1.0

DryRun = Callable[[w.DryRun, Services, Registry], Awaitable[w.WorkerReply]]


@dataclass(slots=True)
class _Attempt:
    """An attempt that is running, or that has stopped and is sending its final acknowledgement."""

    runner: ExecutionRunner
    line: Line
    task: asyncio.Task[None]
    is_ending: bool = False


class WorkerHost:
    """Hosts all work of one worker process. It is created at startup and run once."""

    def __init__(
        self,
        stream: NodeStream,
        services: Services,
        registry: Registry,
        dry_run: DryRun | None = None,
    ) -> None:
        self._dry_run = (
            None if dry_run is None else lambda order: dry_run(order, services, registry)
        )
        self._stream = stream
        self._services = services
        self._registry = registry
        self._executions: dict[str, _Attempt] = {}
        self._last_words: dict[int, asyncio.Task[None]] = {}
        """The tasks that acknowledge stopped attempts whose concurrency key is awaited, by fencing
        token.
        """
        self._token_cut_off = 0
        """The highest fencing token of an attempt that ended in the middle of a step."""
        self._triggers: dict[tuple[str, str], tuple[TriggerRunner, asyncio.Task[None]]] = {}
        self._requests: dict[int, asyncio.Task[None]] = {}
        self._held_back: list[w.ToWorker] = []
        self._group = asyncio.TaskGroup()
        self._ended = asyncio.Event()

    async def run(self, hello: w.WorkerHello, open_stream: OpenStream) -> None:
        """Run until the node process ends the stream or orders a shutdown."""
        async with self._group:
            tasks = [
                self._group.create_task(self._carry(hello, open_stream)),
                self._group.create_task(self._report()),
                self._group.create_task(self._tidy_up()),
                self._group.create_task(self._tell_counts()),
            ]
            await self._ended.wait()
            for task in [*tasks, *self._tasks()]:
                task.cancel()

    def tell_status(self) -> None:
        """Send the running steps, trigger health and memory use to the node process."""
        running = [
            w.WorkerStatus.Running(
                execution=execution,
                token=attempt.runner.token,
                step=attempt.runner.progress.step,
            )
            for execution, attempt in self._executions.items()
        ]
        triggers = [
            w.TriggerStatus(
                environment=environment,
                process=process,
                token=runner.token,
                health=runner.faring.told(),
            )
            for (environment, process), (runner, _) in self._triggers.items()
        ]
        status = w.WorkerStatus(
            resident_bytes=kernel.resident_bytes(),
            running=running,
            complete=True,
            triggers=triggers,
        )
        self._stream.tell(w.FromWorker(status=status))

    def _tell_step(self, execution: str, token: int, step: str) -> Awaitable[object]:
        running = [w.WorkerStatus.Running(execution=execution, token=token, step=step)]
        status = w.WorkerStatus(resident_bytes=kernel.resident_bytes(), running=running)
        return self._stream.ask(w.FromWorker(status=status))

    async def _carry(self, hello: w.WorkerHello, open_stream: OpenStream) -> None:
        try:
            await self._stream.run(hello, open_stream, self.handle)
        finally:
            self._ended.set()

    async def _report(self) -> None:
        tells = False
        while True:
            await asyncio.sleep(_STATUS_S)
            # While idle, every second report is enough as a sign of life.
            tells = not tells or bool(self._executions)
            if tells:
                self.tell_status()

    async def _tell_counts(self) -> None:
        counting = self._services.counting
        while True:
            await asyncio.sleep(_COUNTS_S)
            counting.look(self._services.packages)
            counting.tell()

    async def _tidy_up(self) -> None:
        while True:
            await asyncio.sleep(_STATUS_S)
            await self._services.packages.close_unused()

    def handle(self, order: w.ToWorker) -> None:
        """Carry out one order from the node process."""
        match order.WhichOneof("kind"):
            case "lease":
                self._services.lease.renew(order.lease.until_boottime_us)
                self._services.clock.hear(order.lease.cluster_time_ms)
                self._services.steered.clear()
                told = {one.connection: one.held for one in order.lease.steered}
                self._services.steered.update(told)
                logs.heed({one.process: one.level for one in order.lease.log_levels})
                held, self._held_back = self._held_back, []
                for waiting in held:
                    self.handle(waiting)
            case "package":
                self._services.packages.put(order.package.version, order.package.content)
            case "run" | "run_trigger" if not self._services.lease.until_us:
                self._held_back.append(order)
            case "request":
                self._begin_request(order.request)
            case "stop_request":
                self._stop_request(order.stop_request.number)
            case "run":
                self._begin(order.run)
            case "stop":
                self._forget_held_back(order.stop)
                if order.stop.key_waits:
                    self._let_end(order.stop)
                else:
                    self._stop(order.stop)
            case "hand_back":
                self._hand_back(order.hand_back)
            case "run_trigger":
                self._begin_trigger(order.run_trigger)
            case "stop_trigger":
                self._forget_held_back(order.stop_trigger)
                self._stop_trigger(order.stop_trigger)
            case "ended":
                self._services.counting.ended_elsewhere(order.ended)
            case "shutdown":
                self._ended.set()
            case unknown:
                _log.warning("order_unknown", kind=unknown)

    def _begin(self, order: w.RunExecution) -> None:
        known = self._executions.get(order.execution)
        if known is not None:
            if known.runner.token >= order.token:
                return
            self._cancel(order.execution)
        line = Line(self._services.calls)
        runner = ExecutionRunner(order, replace(self._services, calls=line), self._tell_step)
        task = self._group.create_task(self._run(order.execution, runner))
        self._executions[order.execution] = _Attempt(runner, line, task)

    async def _run(self, execution: str, runner: ExecutionRunner) -> None:
        try:
            await runner.run()
        finally:
            if runner.progress.step or runner.has_left_doubt:
                self._token_cut_off = max(self._token_cut_off, runner.token)
            runner.progress.over()
            known = self._executions.get(execution)
            if known is not None and known.runner is runner and not known.is_ending:
                del self._executions[execution]

    def _stop(self, order: w.StopExecution) -> None:
        known = self._executions.get(order.execution)
        if known is not None and known.runner.token <= order.token:
            self._cancel(order.execution)

    def _let_end(self, order: w.StopExecution) -> None:
        """Stop an execution that was ended externally and whose concurrency key others await.

        Nothing new starts, running steps may finish, and then the stop is acknowledged.
        """
        if order.token in self._last_words:
            return
        known = self._executions.get(order.execution)
        if known is not None and known.runner.token != order.token:
            return
        # A cancelled attempt may have left a request in flight at its target. Send no
        # acknowledgement: the node sees that it no longer runs, and reports it like a worker crash.
        if known is None and order.token <= self._token_cut_off:
            return
        if known is not None:
            known.is_ending = True
            known.line.cut()
            known.runner.hand_back(at_once=False)
        task = self._group.create_task(self._end(order, known))
        self._last_words[order.token] = task
        task.add_done_callback(lambda _: self._last_words.pop(order.token, None))

    async def _end(self, order: w.StopExecution, attempt: _Attempt | None) -> None:
        reason = reasons.STOPPED
        try:
            if attempt is not None:
                within_s = self._services.limits.worker_late_step_ms_max / 1_000
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(attempt.runner.progress.quiet(), within_s)
                attempt.task.cancel()
                await asyncio.wait([attempt.task])
                if attempt.runner.progress.step:
                    return
                if attempt.runner.has_left_doubt:
                    reason = reasons.IN_DOUBT
            services = self._services
            speaker = Speaker(services.calls, order.execution, order.token, services.limits)
            with contextlib.suppress(Fenced, MoleculeError):
                await speaker.hand_back(None, reason=reason)
        finally:
            if attempt is not None and self._executions.get(order.execution) is attempt:
                del self._executions[order.execution]

    def _hand_back(self, order: w.HandBack) -> None:
        known = self._executions.get(order.execution)
        if known is None or known.runner.token != order.token or known.is_ending:
            return
        known.runner.hand_back(at_once=order.at_once)
        if order.at_once:
            known.task.cancel()

    def _forget_held_back(self, order: w.StopExecution | w.StopTrigger) -> None:
        """Discard a held-back run order with the same (unique) fencing token as a stop order."""
        self._held_back = [
            held
            for held in self._held_back
            if order.token not in (held.run.token, held.run_trigger.token)
        ]

    def _cancel(self, execution: str) -> None:
        attempt = self._executions.pop(execution)
        attempt.runner.stop()
        attempt.task.cancel()

    def _begin_trigger(self, order: w.RunTrigger) -> None:
        name = (order.environment, order.process)
        known = self._triggers.get(name)
        if known is not None:
            if known[0].token >= order.token:
                return
            known[1].cancel()
        services = self._services
        runner = TriggerRunner(order, services)
        self._triggers[name] = (runner, self._group.create_task(runner.run()))

    def _stop_trigger(self, order: w.StopTrigger) -> None:
        name = (order.environment, order.process)
        known = self._triggers.get(name)
        if known is not None and known[0].token <= order.token:
            del self._triggers[name]
            known[1].cancel()

    def _begin_request(self, request: w.WorkerRequest) -> None:
        task = self._group.create_task(self._answer(request))
        self._requests[request.number] = task
        task.add_done_callback(lambda _: self._requests.pop(request.number, None))

    def _stop_request(self, number: int) -> None:
        task = self._requests.get(number)
        if task is not None:
            task.cancel()

    async def _answer(self, request: w.WorkerRequest) -> None:
        services = self._services
        if request.WhichOneof("kind") == "volatile":
            await volatile.run(request.volatile, services, self._reply_to(request.number))
            return
        reply = await requests.answer(
            request, services.packages, self._registry, services.limits, dry_run=self._dry_run
        )
        self._reply_to(request.number)(reply)

    def _reply_to(self, number: int) -> volatile.Say:
        redactor = self._services.packages.credentials.redactor

        def say(reply: w.WorkerReply) -> None:
            reply.number = number
            reply.message = redactor.text(reply.message)
            self._stream.tell(w.FromWorker(reply=reply))

        return say

    def _tasks(self) -> list[asyncio.Task[None]]:
        running = [attempt.task for attempt in self._executions.values()]
        triggers = [task for _, task in self._triggers.values()]
        return [*running, *triggers, *self._requests.values(), *self._last_words.values()]
