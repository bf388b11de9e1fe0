"""Start and stop this worker's executions and triggers as ordered by the node process.

`WorkerHost.handle` dispatches all orders.

Invariant: nothing runs before the first lease is armed, and everything stops when the stream to the
node process ends.
"""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Final

import structlog

from molecule.component.registry import Registry
from molecule.model.errors import MoleculeError
from molecule.model.runtime import scheduling_reasons
from molecule.telemetry import logs
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import speculative_requests, speculative_runs, volatile_executions
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.attempts.speculative_reads import SpeculativeRead
from molecule.worker.node_client import kernel_lease
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.node_client.attempt_channel import AttemptChannel
from molecule.worker.node_client.kernel_lease import Fenced
from molecule.worker.node_client.node_stream import NodeStream, OpenStream
from molecule.worker.services import node_requests
from molecule.worker.services.comparison_jobs import ComparisonJobs
from molecule.worker.services.trigger_host import TriggerHost
from molecule.worker.sharing import shared_reads
from molecule.worker.sharing.shared_attempts import SharedAttempts

_log = structlog.get_logger()

_STATUS_S: Final = 0.25
_COUNTS_S: Final = 1.0

DryRun = Callable[[w.DryRun, Services, Registry], Awaitable[w.WorkerReply]]


@dataclass(slots=True)
class _Attempt:
    """An attempt that is running, or that has stopped and is sending its final acknowledgement."""

    runner: ExecutionRunner
    channel: AttemptChannel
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
        design: node_requests.Design | None = None,
    ) -> None:
        self._design = design
        self._dry_run = (
            None if dry_run is None else lambda order: dry_run(order, services, registry)
        )
        self._stream = stream
        self._services = services
        self._volatile_services = volatile_executions.services_for(services)
        self._registry = registry
        self._executions: dict[str, _Attempt] = {}
        self._unassigned: dict[str, tuple[SpeculativeRead, _Attempt]] = {}
        """The read-only runs that have started before their execution was assigned."""
        self._group = asyncio.TaskGroup()
        self._shared = SharedAttempts(services, self._group, self._start_alone, self.handle)
        self._final_acks: dict[int, asyncio.Task[None]] = {}
        """The tasks that acknowledge stop orders, by fencing token. A stop is acknowledged when
        other executions are waiting for the stopped execution's concurrency key.
        """
        self._last_interrupted_token = 0
        """The highest fencing token of an attempt that ended in the middle of a step."""
        self._triggers = TriggerHost(services)
        self._requests: dict[int, asyncio.Task[None]] = {}
        self._comparisons = ComparisonJobs(services.packages)
        self._held_back: list[w.ToWorker] = []
        self._ended = asyncio.Event()

    async def run(self, hello: w.WorkerHello, open_stream: OpenStream) -> None:
        """Run until the node process ends the stream or orders a shutdown."""
        async with self._group:
            tasks = [
                self._group.create_task(self._run_stream(hello, open_stream)),
                self._group.create_task(self._status_loop()),
                self._group.create_task(self._cleanup_loop()),
                self._group.create_task(self._metrics_loop()),
            ]
            await self._ended.wait()
            self._services.connections.close()
            self._comparisons.close()
            for task in [*tasks, *self._tasks()]:
                task.cancel()

    def send_status(self) -> None:
        """Send the running steps, trigger health and memory use to the node process."""
        running = [
            w.WorkerStatus.Running(
                execution=execution,
                token=attempt.runner.token,
                step=attempt.runner.running_steps.step,
            )
            for execution, attempt in self._executions.items()
        ]
        running += self._shared.running()
        status = w.WorkerStatus(
            resident_bytes=kernel_lease.resident_bytes(),
            running=running,
            complete=True,
            cpu_us=time.process_time_ns() // 1_000,
            requests=len(self._requests),
            triggers=self._triggers.take_statuses(),
            sessions=self._services.packages.clients.pools.report(),
            activity=self._services.metrics.take_activity(),
            suspected_connections=self._services.connections.suspected(),
        )
        self._stream.send(w.FromWorker(status=status))

    def _report_step(self, execution: str, token: int, step: str) -> Awaitable[object]:
        running = [w.WorkerStatus.Running(execution=execution, token=token, step=step)]
        status = w.WorkerStatus(resident_bytes=kernel_lease.resident_bytes(), running=running)
        return self._stream.start_call(w.FromWorker(status=status))

    async def _run_stream(self, hello: w.WorkerHello, open_stream: OpenStream) -> None:
        try:
            await self._stream.run(hello, open_stream, self.handle)
        finally:
            self._ended.set()

    async def _status_loop(self) -> None:
        while True:
            # While idle, half as many reports are enough as a sign of life.
            await asyncio.sleep(_STATUS_S if self._executions else 2 * _STATUS_S)
            self.send_status()

    async def _metrics_loop(self) -> None:
        metrics = self._services.metrics
        while True:
            await asyncio.sleep(_COUNTS_S)
            metrics.sample_clients(self._services.packages)
            metrics.report()

    async def _cleanup_loop(self) -> None:
        while True:
            await asyncio.sleep(_COUNTS_S)
            await self._services.packages.close_unused()

    def handle(self, order: w.ToWorker) -> None:
        """Carry out one order from the node process."""
        match order.WhichOneof("kind"):
            case "lease":
                self._services.lease.renew(order.lease.until_boottime_us)
                self._services.clock.update(order.lease.cluster_time_ms)
                self._services.connections.update(order.lease)
                self._services.packages.clients.pools.update(order.lease.sessions)
                self._services.overrides.clear()
                overrides = {entry.connection: entry.held for entry in order.lease.steered}
                self._services.overrides.update(overrides)
                logs.set_process_levels(
                    {entry.process: entry.level for entry in order.lease.log_levels}
                )
                if order.lease.is_encrypted_at_rest:
                    logs.withhold_data()
                for update in order.lease.outbound:
                    guard = self._services.packages.credentials.outbound(update.environment)
                    guard.update(update.version, update.outbound, update.bindings)
                held, self._held_back = self._held_back, []
                for waiting in held:
                    self.handle(waiting)
            case "package":
                self._services.packages.put(order.package.version, order.package.content)
            case "run" | "run_trigger" if not self._services.lease.until_us:
                self._held_back.append(order)
            case "run" | "stop" | "hand_back" if self._shared.defers(order):
                pass
            case "request":
                self._start_request(order.request)
            case "stop_request":
                self._stop_request(order.stop_request.number)
            case "run":
                self._start_execution(order.run)
            case "stop":
                self._forget_held_back(order.stop)
                if order.stop.key_waits:
                    self._stop_gracefully(order.stop)
                else:
                    self._stop(order.stop)
            case "hand_back":
                self._hand_back(order.hand_back)
            case "run_trigger":
                self._triggers.start(order.run_trigger, self._group)
            case "stop_trigger":
                self._forget_held_back(order.stop_trigger)
                self._triggers.stop(order.stop_trigger)
            case "ended":
                self._services.metrics.ended_elsewhere(order.ended)
            case "shutdown":
                self._ended.set()
            case unknown:
                _log.warning("order_unknown", kind=unknown)

    def _start_execution(self, order: w.RunExecution) -> None:
        current = self._executions.get(order.execution)
        if current is not None:
            if current.runner.token >= order.token:
                return
            self._cancel(order.execution)
        if order.execution in self._unassigned and self._adopt(order):
            return
        if not self._shared.add(order):
            self._start_alone(order)

    def _start_alone(self, order: w.RunExecution) -> None:
        channel = AttemptChannel(self._services.calls)
        runner = ExecutionRunner(order, self._services, self._report_step, calls=channel)
        task = self._group.create_task(self._run(order.execution, runner))
        self._executions[order.execution] = _Attempt(runner, channel, task)

    def _adopt(self, order: w.RunExecution) -> bool:
        """Make the execution's speculative run its attempt, or cancel that run and return False."""
        read, attempt = self._unassigned[order.execution]
        if attempt.task.cancelling() or not read.adopt(order):
            self._cancel_unassigned(order.execution)
            return False
        del self._unassigned[order.execution]
        self._executions[order.execution] = attempt
        return True

    def _cancel_unassigned(self, execution: str) -> None:
        if execution in self._unassigned:
            _, attempt = self._unassigned.pop(execution)
            attempt.runner.stop()
            attempt.task.cancel()

    async def _speculate(self, request: w.WorkerRequest, order: w.RunExecution) -> None:
        services, number = self._services, request.number
        reply = await speculative_requests.admit(request, order, services, self._reply_to(number))
        if reply is None:
            return
        if request.HasField("speculate"):
            reply(await speculative_runs.run(order, services))
        else:
            await self._run_unassigned(order, number, reply)

    async def _run_unassigned(
        self, order: w.RunExecution, number: int, send_reply: volatile_executions.SendReply
    ) -> None:
        services, execution = self._services, order.execution
        if not services.lease.until_us:
            send_reply(w.WorkerReply())
            return
        read = SpeculativeRead(
            order, services, send_reply, lambda: self._cancel_unassigned(execution)
        )
        channel = AttemptChannel(read)
        runner = ExecutionRunner(order, services, calls=channel, before_request=read.before_request)
        self._unassigned[execution] = read, _Attempt(runner, channel, self._requests[number])
        try:
            await self._run(execution, runner)
        finally:
            runner.stop()
            read.close()
            self._unassigned.pop(execution, None)

    async def _run(self, execution: str, runner: ExecutionRunner) -> None:
        try:
            await runner.run()
        finally:
            if runner.running_steps.step or runner.has_left_doubt:
                self._last_interrupted_token = max(self._last_interrupted_token, runner.token)
            runner.running_steps.mark_ended()
            current = self._executions.get(execution)
            if current is not None and current.runner is runner and not current.is_ending:
                del self._executions[execution]

    def _stop(self, order: w.StopExecution) -> None:
        current = self._executions.get(order.execution)
        if current is not None and current.runner.token <= order.token:
            self._cancel(order.execution)

    def _stop_gracefully(self, order: w.StopExecution) -> None:
        """Stop an execution that was ended externally and whose concurrency key others await.

        Nothing new starts, running steps may finish, and then the stop is acknowledged.
        """
        if order.token in self._final_acks:
            return
        current = self._executions.get(order.execution)
        if current is not None and current.runner.token != order.token:
            return
        # A cancelled attempt may have left a request in flight at its target. Send no
        # acknowledgement: the node sees that it no longer runs, and reports it like a worker crash.
        if current is None and order.token <= self._last_interrupted_token:
            return
        if current is not None:
            current.is_ending = True
            current.channel.mute()
            current.runner.hand_back(at_once=False)
        task = self._group.create_task(self._acknowledge_stop(order, current))
        self._final_acks[order.token] = task
        task.add_done_callback(lambda _: self._final_acks.pop(order.token, None))

    async def _acknowledge_stop(self, order: w.StopExecution, attempt: _Attempt | None) -> None:
        reason, services = scheduling_reasons.STOPPED, self._services
        client = AssignmentClient(services.calls, order.execution, order.token, services.limits)
        try:
            if attempt is not None:
                within_s = self._services.limits.worker_late_step_ms_max / 1_000
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(attempt.runner.running_steps.wait_until_idle(), within_s)
                if not attempt.task.done():
                    with contextlib.suppress(TimeoutError, Fenced, MoleculeError):
                        await asyncio.wait_for(
                            attempt.runner.keep_claims_after_stop(client), within_s
                        )
                attempt.task.cancel()
                await asyncio.wait([attempt.task])
                if attempt.runner.running_steps.step:
                    return
                if attempt.runner.has_left_doubt:
                    reason = scheduling_reasons.IN_DOUBT
            with contextlib.suppress(Fenced, MoleculeError):
                await client.hand_back(None, reason=reason)
        finally:
            if attempt is not None and self._executions.get(order.execution) is attempt:
                del self._executions[order.execution]

    def _hand_back(self, order: w.HandBack) -> None:
        current = self._executions.get(order.execution)
        if current is None or current.runner.token != order.token or current.is_ending:
            return
        current.runner.hand_back(at_once=order.at_once)
        if order.at_once:
            current.task.cancel()

    def _forget_held_back(self, order: w.StopExecution | w.StopTrigger) -> None:
        """Discard the postponed run order that has the same fencing token as this stop order.

        Run orders are postponed until the worker receives its first lease.
        """
        self._held_back = [
            held
            for held in self._held_back
            if order.token not in (held.run.token, held.run_trigger.token)
        ]

    def _cancel(self, execution: str) -> None:
        attempt = self._executions.pop(execution)
        attempt.runner.stop()
        attempt.task.cancel()

    def _start_request(self, request: w.WorkerRequest) -> None:
        task = self._group.create_task(self._answer(request))
        self._requests[request.number] = task
        task.add_done_callback(lambda _: self._requests.pop(request.number, None))

    def _stop_request(self, number: int) -> None:
        task = self._requests.get(number)
        if task is not None:
            task.cancel()

    async def _answer(self, request: w.WorkerRequest) -> None:
        services = self._services
        if request.HasField("speculate"):
            await self._speculate(request, request.speculate)
            return
        if request.HasField("speculate_read"):
            await self._speculate(request, request.speculate_read)
            return
        if request.HasField("shared"):
            self._reply_to(request.number)(await shared_reads.run(request, services))
            return
        if request.HasField("volatile"):
            await volatile_executions.run(
                request.volatile, self._volatile_services, self._reply_to(request.number)
            )
            return
        if request.drain_triggers:
            await self._triggers.drain()
            self._reply_to(request.number)(w.WorkerReply())
            return
        if request.test_connection.HasField("comparison"):
            tested = await self._comparisons.answer(request.test_connection, self._group)
            self._reply_to(request.number)(w.WorkerReply(tested=tested))
            return
        reply = await node_requests.handle_request(
            request,
            services.packages,
            self._registry,
            services.limits,
            dry_run=self._dry_run,
            design=self._design,
        )
        if reply.tested.HasField("reached"):
            # An avoided node sends no requests, so only these tests keep its alert current.
            test = request.test_connection
            services.metrics.record_reachability(
                test.environment, test.connection, is_reached=reply.tested.reached
            )
        self._reply_to(request.number)(reply)

    def _reply_to(self, number: int) -> volatile_executions.SendReply:
        redactor = self._services.packages.credentials.redactor

        def send_reply(reply: w.WorkerReply) -> None:
            reply.number = number
            reply.message = redactor.text(reply.message)
            self._stream.send(w.FromWorker(reply=reply))

        return send_reply

    def _tasks(self) -> list[asyncio.Task[None]]:
        running = [attempt.task for attempt in self._executions.values()]
        triggers = self._triggers.tasks()
        return [
            *running,
            *self._shared.tasks,
            *triggers,
            *self._requests.values(),
            *self._final_acks.values(),
        ]
