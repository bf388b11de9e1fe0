"""Run one attempt: carry out the interpreter's instructions and feed it the resulting events.

Local work runs inline, while requests and commits run concurrently.

Invariant: the lease and the fencing token are checked immediately before a request is sent, and a
fenced execution stops without sending another command.
"""

import asyncio
import time
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import partial
from typing import Any, Final, assert_never

import structlog

from molecule.config import Limits
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol.events import (
    BatchesRan,
    Committed,
    Event,
    PartsRead,
    RequestFailed,
    RequestsPrepared,
    Started,
    TimerFired,
)
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import (
    Commit,
    ContinueWithBatches,
    Finish,
    Instruction,
    PerformRequest,
    PrepareRequests,
    ReadParts,
    RunBatches,
    RunStep,
    StartTimer,
)
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model import error_text
from molecule.model.effect import ErrorClass
from molecule.model.errors import Forbidden, MoleculeError, StepError, Unavailable
from molecule.model.naming import part_ids
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import attempt_start, ordered_sender, write_preview
from molecule.worker.attempts.concurrency_slots import ConcurrencySlots
from molecule.worker.attempts.connection_gates import GateClient
from molecule.worker.attempts.early_reads import EarlyReads
from molecule.worker.attempts.intent_extension import IntentExtender
from molecule.worker.attempts.internal_clients import InternalClients
from molecule.worker.attempts.pool_queues import LongWaits, PoolWaiter
from molecule.worker.attempts.record_comparison import RecordComparison
from molecule.worker.attempts.request_sender import RequestSender, reads_batches
from molecule.worker.attempts.rerouting import Rerouter
from molecule.worker.attempts.sync.sender import SyncSender
from molecule.worker.monitoring.metrics import AttemptMetrics, WorkerMetrics
from molecule.worker.monitoring.running_steps import ReportStep, RunningSteps
from molecule.worker.network.connection_monitor import ConnectionMonitor
from molecule.worker.node_client.assignment_client import (
    AssignmentClient,
    CommandRejected,
    NodeCalls,
)
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.node_client.cluster_operations import ClusterOperations
from molecule.worker.node_client.kernel_lease import Fenced, Lease
from molecule.worker.runtime.memory_cache import Caches
from molecule.worker.runtime.opened_process import OpenedProcess
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.security import quoted_secrets
from molecule.worker.spilling.spill import Spill, SpilledBytes
from molecule.worker.steps import component_calls
from molecule.worker.steps.long_lists import LongLists
from molecule.worker.steps.record_reader import RecordReader
from molecule.worker.steps.step_executor import StepExecutor
from molecule.worker.write_order import landing_times
from molecule.worker.write_order.log_client import WriteLogClient
from molecule.worker.write_order.write_guard import Send, WriteGuard

_log = structlog.get_logger()

_READING: Final = -1
_HELD_S: Final = 3.0
_TURN_S: Final = 0.005
"""After this much local work, the attempt yields to other executions, requests and lease
renewal.
"""
HANDED_BACK: Final = "drained"
_SIGNAL_ARRIVED: Final = "signal"


class HandBackMode(Enum):
    """Whether and when the execution should be handed back to the cluster before it finishes."""

    NOT = auto()
    SOON = auto()
    NOW = auto()


@dataclass(frozen=True, slots=True)
class Services:
    """The dependencies shared by all work of a worker; `settle_ms` is the lease plus margin."""

    calls: NodeCalls
    lease: Lease
    clock: ClusterClock
    packages: ProcessCache
    step_executor: StepExecutor
    limits: Limits
    settle_ms: int
    careful_turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    """The lock that lets attempts suspected of crashing a worker (`careful`) run only one local
    step at a time between them.
    """
    caches: Caches = field(default_factory=lambda: Caches(Limits()))
    metrics: WorkerMetrics = field(default_factory=WorkerMetrics)
    overrides: dict[str, bool] = field(default_factory=dict)
    """The connections with an operator override, by ENVIRONMENT/NAME; True if calls are paused."""
    spill: Spill = field(default_factory=Spill)
    connections: ConnectionMonitor = field(default_factory=ConnectionMonitor)
    long_waits: LongWaits = field(default_factory=LongWaits)


@dataclass(slots=True)
class _Fence:
    """Decides whether an attempt may still send requests."""

    lease: Lease
    is_stopped: bool = False

    def check(self) -> None:
        """Raise `Fenced` if the lease or the assignment is gone; called just before each send."""
        self.lease.check()
        if self.is_stopped:
            raise Fenced


class ExecutionRunner:
    """Runs one attempt until it finishes, is stopped or is fenced.

    Invariant: no collaborator refers back to the runner, not even through a bound method. A cycle
    would keep the attempt's documents in memory until the next full garbage collection.
    """

    def __init__(
        self,
        order: w.RunExecution,
        services: Services,
        report_step: ReportStep | None = None,
        *,
        calls: NodeCalls | None = None,
        is_durable: bool = True,
        can_move: Callable[[], bool] = lambda: True,
        before_request: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        """Create the runner. `calls` replaces the worker's own channel to the node."""
        self._before_request = before_request
        calls = services.calls if calls is None else calls
        self._order, self._services, self._is_durable = order, services, is_durable
        redactor, limits = services.packages.credentials.redactor, services.limits
        self._assignment = AssignmentClient(
            calls,
            order.execution,
            order.token,
            limits,
            redactor,
            is_volatile=order.is_volatile,
            is_protected=order.protected,
        )
        self._internal_clients = InternalClients(
            self._assignment, order, services.caches, pin_ms=limits.document_pin_ms
        )
        self._record_reader = RecordReader(self._assignment.fetch)
        self._long_lists = LongLists(
            self._assignment,
            self._internal_clients.keys,
            services.spill,
            pin_ms=limits.document_pin_ms,
            result_bytes_max=limits.document_bytes_max,
            size=limits.batch_size,
        )
        self._events: asyncio.Queue[Event | None] = asyncio.Queue()
        """Events from background work; None only wakes the consumer."""
        self._pending: deque[Event] = deque()
        self._timers: dict[int, asyncio.TimerHandle] = {}
        """The timers that have not fired yet."""
        self._now_ms = attempt_start.start_clock(order.cluster_time_ms)
        self._turn_ends_s = 0.0
        self._in_flight = 0
        self._has_claims_to_keep = False
        self._fence = _Fence(services.lease)
        self._hand_back_mode = HandBackMode.NOT
        self._hand_back_reason = HANDED_BACK
        self._interpreter: Interpreter | None = None
        self._metrics = AttemptMetrics(services.metrics, order)
        self._internal_clients.keys.trace = self._metrics.trace.child_context
        self.running_steps = RunningSteps(order, report_step, services.careful_turn)
        self._pool_waiter = PoolWaiter(
            services.long_waits if is_durable else None,
            (order.environment, order.process),
            long_ms=limits.wait_in_worker_ms_max,
        )
        self._ordered_sender: ordered_sender.OrderedSender | None = None
        self._intents = IntentExtender(
            self._assignment, order, services.lease, settle_ms=services.settle_ms
        )
        self._sender = RequestSender(
            GateClient(calls, order, services.limits, services.overrides),
            ConcurrencySlots(
                self._assignment, order, services.limits, settle_ms=services.settle_ms
            ),
            self._internal_clients,
            self.running_steps,
            self._metrics,
            assignment=self._assignment,
            check=self._fence.check,
            lease=services.lease,
            now_ms=self._now_ms,
            long_lists=self._long_lists,
            report=self._events.put_nowait,
            rerouter=Rerouter(services.connections, order.version, can_move),
            pool_waiter=self._pool_waiter,
            lineage=attempt_start.lineage(order),
            intents=self._intents,
        )
        self._early_reads = EarlyReads(self._sender, self._now_ms)
        self._send: Send = self._early_reads.perform
        self._comparison = RecordComparison(self._now_ms)
        self._write_log: WriteLogClient | None = None
        self._sync: SyncSender | None = None

    @property
    def token(self) -> int:
        """The fencing token of this attempt."""
        return self._order.token

    @property
    def has_left_doubt(self) -> bool:
        """Whether a `once` request with an unknown outcome may still reach its target."""
        return self._sender.has_left_doubt

    def stop(self) -> None:
        """Prevent any further send; the caller must then cancel `run`."""
        self._fence.is_stopped = True

    def hand_back(self, *, at_once: bool) -> None:
        """Start nothing new, and hand the execution back once nothing is in flight, or at once.

        With `at_once`, the caller must cancel `run` immediately afterwards.
        """
        self._hand_back_mode = HandBackMode.NOW if at_once else HandBackMode.SOON
        self._pool_waiter.give_up()
        self._events.put_nowait(None)

    def _hand_back_soon(self, reason: str) -> None:
        if self._hand_back_mode is HandBackMode.NOT:
            self._hand_back_reason = reason
            self.hand_back(at_once=False)

    async def run(self) -> None:
        """Run until `Finish` is committed. An error in the attempt itself fails the execution."""
        self._metrics.bind_log_context()
        try:
            try:
                await self._attempt()
            except asyncio.CancelledError:
                if self._hand_back_mode is not HandBackMode.NOW or self._fence.is_stopped:
                    raise
                # The node requested an immediate hand-back, so this same task sends the final
                # command.
                if (task := asyncio.current_task()) is not None:
                    task.uncancel()
                await self._checkpoint_and_hand_back()
        except Fenced:
            _log.info("execution_fenced")
        except MoleculeError as error:
            await self._abort(error.code, error.message)
        except Exception as error:  # noqa: BLE001
            # Error boundary: an internal bug ends this execution, not the worker.
            _log.exception("execution_broken")
            await self._abort("internal", error_text.describe(error))
        finally:
            for timer in self._timers.values():
                timer.cancel()
            if self._write_log is not None:
                self._write_log.close()
            self._record_reader.close()
            self._long_lists.close()

    async def _attempt(self) -> None:
        order = self._order
        await self._services.packages.wait_for_turn(order.version, order.environment)
        with self._services.packages.using(order.version, order.environment) as opened:
            if not opened.process.hold or order.is_hold_released:
                await self._run_opened(opened)
            elif self._is_durable:
                # The leader is about to pause the process. The delay keeps it from assigning the
                # execution again and again until then.
                await asyncio.sleep(_HELD_S)
                await self._checkpoint_and_hand_back()
            else:
                raise Unavailable(opened.process.hold)

    def _new_interpreter(self, opened: OpenedProcess, facts: ExecutionFacts) -> Interpreter:
        return Interpreter(opened.process, facts, self._services.limits)

    async def _started_event(self, opened: OpenedProcess) -> Started:
        return await attempt_start.started_event(
            self._order, opened.process, self._assignment, self._record_reader, self._now_ms
        )

    async def _run_opened(self, opened: OpenedProcess) -> None:
        facts = attempt_start.execution_facts(
            self._order, settle_ms=self._services.settle_ms, keeps_failures=self._is_durable
        )
        interpreter = self._new_interpreter(opened, facts)
        progress = opened.process.definition.progress
        self._internal_clients.keys.baselines = progress.baselines
        if facts.inherits_keys:
            self._internal_clients.keys.marking = progress.marking
        self._has_claims_to_keep = bool(progress.final_steps) and self._is_durable
        async with self.running_steps.turn():
            # Reading the input and position can also crash a worker, so it counts as a step of this
            # execution.
            await self.running_steps.begin(_READING, "reading")
            started = await self._started_event(opened)
            self.running_steps.end(_READING)
        if opened.process.definition.batching.has_obstacle:
            write_preview.refuse_retried_batch(facts, started.documents)
        self._pending.append(started)
        self._turn_ends_s = time.monotonic() + _TURN_S
        try:
            async with asyncio.TaskGroup() as group:
                self._intents.start(group)
                self._guard_writes(opened, group)
                if opened.process.definition.batching.orders_writes:
                    await self._order_writes(opened, facts, started, interpreter, group=group)
                self._interpreter = interpreter
                while (
                    self._hand_back_mode is HandBackMode.NOT
                    or self._in_flight
                    or self._has_pending_events()
                ):
                    event = await self._next_event()
                    if isinstance(event, RequestFailed) and event.is_rerouted:
                        self._hand_back_soon(scheduling_reasons.REROUTED)
                    elif self._pool_waiter.has_given_up:
                        self._hand_back_soon(scheduling_reasons.POOL_BUSY)
                    instructions = interpreter.handle(event) if event is not None else []
                    for instruction in instructions:
                        if isinstance(instruction, Finish):
                            self.stop()
                            await self._finish(instruction)
                            return
                        if not self._may_start(instruction):
                            continue
                        is_alone = len(instructions) == 1 and self._is_idle()
                        result = await self._execute(instruction, opened, group, is_alone=is_alone)
                        if result is not None:
                            self._pending.append(result)
        except BaseExceptionGroup as group:
            raise _cause(group) from group
        finally:
            self._early_reads.close()
        await self._checkpoint_and_hand_back()

    def _guard_writes(self, opened: OpenedProcess, group: asyncio.TaskGroup) -> None:
        """Have keyed writes checked against the write log."""
        order, plans = self._order, opened.process.definition.write_order
        is_logged = plans.writes and self._is_durable
        if is_logged or order.writes_exclusively:
            within_ms = landing_times.of_process(plans, self._services.limits.step_timeout_ms)
            log = self._write_log = WriteLogClient(
                self._assignment, order, group, lands_within_ms_max=within_ms
            )
            guard = WriteGuard(
                self._send, log, plans, order, lists=self._long_lists, now_ms=self._now_ms
            )
            self._send = guard.perform

    async def _order_writes(
        self,
        opened: OpenedProcess,
        facts: ExecutionFacts,
        started: Started,
        interpreter: Interpreter,
        *,
        group: asyncio.TaskGroup,
    ) -> None:
        """Have the writes of several messages sent in the order of the messages."""
        messages = write_preview.message_numbers(started.documents)
        if self._order.is_volatile or not any(messages.values()):
            return
        process, lists = opened.process, self._long_lists
        writes = [step for step in process.definition.all_steps() if step.kind == "operation"]
        preview = write_preview.WritePreview(writes, lists)
        await preview.run(
            Interpreter(process, replace(facts, keeps_journal=False), self._services.limits),
            started,
            partial(self._execute, opened=opened, group=group, is_alone=True),
        )
        outcomes = interpreter.message_writes
        self._ordered_sender = ordered_sender.OrderedSender(
            self._send,
            preview,
            messages,
            outcomes,
            execution=facts.execution,
            lists=lists,
            now_ms=self._now_ms,
        )
        self._send = self._ordered_sender.perform

    def _may_start(self, instruction: Instruction) -> bool:
        if self._hand_back_mode is HandBackMode.NOT:
            return True
        if isinstance(instruction, Commit | ContinueWithBatches):
            return True  # The last checkpoint has to wait for these.
        # A request whose intent is committed must still be sent, or its effect would be left in
        # doubt.
        return isinstance(instruction, PerformRequest) and self._sender.has_intent(instruction)

    async def _next_event(self) -> Event | None:
        if self._pending and time.monotonic() >= self._turn_ends_s:
            # Thousands of short steps never block, and would hold up the other executions.
            await asyncio.sleep(0)
            self._turn_ends_s = time.monotonic() + _TURN_S
        # Handle external events first, because continuous local work would otherwise starve them.
        if self._pending and self._events.empty():
            return self._pending.popleft()
        return await self._events.get()

    def _is_idle(self) -> bool:
        """Return True if nothing is in flight, no timer is set and no event awaits handling."""
        return not (self._in_flight or self._timers or self._pending) and self._events.empty()

    def _has_pending_events(self) -> bool:
        """Return True if any event has not been handled yet."""
        return bool(self._pending) or not self._events.empty()

    async def _checkpoint_and_hand_back(self) -> None:
        """End the attempt with a checkpoint of its progress, from which the next owner resumes."""
        self.stop()
        if self._write_log is not None:
            await self._write_log.finish()
        instructions = self._interpreter.pause() if self._interpreter is not None else []
        final = next((each for each in instructions if isinstance(each, Commit | Finish)), None)
        if isinstance(final, Finish):
            await self._finish(final)
        else:
            if final is not None:
                final = await self._prepare_report(final, self._long_lists.pending(final))
                final = await quoted_secrets.redact_report(final)
                self._metrics.record_steps(final)
            await self._assignment.hand_back(final, reason=self._hand_back_reason)

    async def keep_claims_after_stop(self, assignment: AssignmentClient) -> None:
        """Keep the claims of the rows that were delivered before a cancellation or timeout."""
        interpreter = self._interpreter
        if interpreter is None or not self._has_claims_to_keep:
            return
        # The interpreter handles the last reply as soon as its task runs, possibly in a thread.
        await asyncio.sleep(_TURN_S)
        while interpreter.is_suspended:  # noqa: ASYNC110 - the caller limits the time
            await asyncio.sleep(_TURN_S)
        await self._keep_delivered_claims(assignment)

    async def _keep_delivered_claims(
        self, assignment: AssignmentClient, *, is_completed: bool = False
    ) -> None:
        order, interpreter = self._order, self._interpreter
        if interpreter and (rows := interpreter.delivered_rows(is_completed=is_completed)):
            cluster = ClusterOperations(assignment, order.execution, order.token, order.sequence)
            try:
                await self._long_lists.keep_claims(rows, cluster)
            except (StepError, Forbidden) as error:
                _log.warning("delivered_claims_not_kept", reason=error.message)

    async def _finish(self, item: Finish) -> None:
        is_completed = item.state is ExecutionState.COMPLETED or item.held is not None
        is_final = is_completed or item.state in (ExecutionState.FAILED, ExecutionState.CANCELLED)
        if is_final and self._has_claims_to_keep:
            await self._keep_delivered_claims(self._assignment, is_completed=is_completed)
        if self._write_log is not None:
            await self._write_log.finish()
        is_part = part_ids.parent_of(self._order.execution) is not None
        item = await self._prepare_report(item, self._long_lists.pending(item))
        resume_point = await self._store_resume_point(item)
        item = await self._long_lists.with_result(item)
        item = await quoted_secrets.redact_report(item, is_part=is_part)
        self._metrics.record_finish(item)
        await self._assignment.finish(item, resume_point)

    async def _store_resume_point(self, item: Finish) -> c.ResumePoint | None:
        if (point := item.resume_point) is None:
            return None

        async def upload_batches() -> None:
            if batches := self._long_lists.pending(replace(item, checkpoint=point.checkpoint)):
                await self._long_lists.store.upload(batches)

        return await self._assignment.store_resume_point(point, upload_batches)

    async def _prepare_report[Report: (Commit, Finish)](
        self, item: Report, batches: list[SpilledBytes]
    ) -> Report:
        """Upload the batches that a report's checkpoint refers to, and complete its samples."""
        if batches:
            await self._long_lists.store.upload(batches)
        return await self._long_lists.with_samples(item) if item.outputs else item

    async def _execute(
        self,
        instruction: Instruction,
        opened: OpenedProcess,
        group: asyncio.TaskGroup,
        *,
        is_alone: bool,
    ) -> Event | None:
        """Carry out an instruction; return its event, or None if the event arrives later."""
        match instruction:
            case RunStep():
                return await self._run_step(instruction)
            case PrepareRequests():
                return await self._prepare(instruction)
            case ReadParts():
                work = self._read_parts(instruction)
            case RunBatches() | ContinueWithBatches():
                work = self._run_batches(instruction)
            case PerformRequest() if instruction.step.capabilities.synchronizes:
                work, is_alone = self._sync_sender().perform(instruction, opened), False
            case PerformRequest():
                if self._before_request is not None:
                    await self._before_request()
                if instruction.later or self._comparison.answered:
                    work = self._comparison.perform(self._send, instruction, opened)
                else:
                    work = self._send(instruction, opened)
                is_alone = is_alone and not (
                    reads_batches(instruction) or instruction.saves_results
                )
            case Commit():
                work = self._commit(instruction, self._long_lists.pending(instruction))
            case StartTimer():
                self._start_timer(instruction)
                return None
            case Finish():
                return None
            case _:
                assert_never(instruction)
        if is_alone:
            # Nothing else is awaited meanwhile, so a separate task would only add overhead.
            return await work
        self._in_flight += 1
        task = group.create_task(self._run_in_background(work))
        # If the task is cancelled before it starts, `work` never runs. Close it so that Python does
        # not warn that the coroutine was never awaited.
        task.add_done_callback(lambda _: work.close())
        return None

    def _sync_sender(self) -> SyncSender:
        self._sync = self._sync or SyncSender(
            self._order,
            self._sender,
            self._internal_clients.open_links,
            self.running_steps,
            self._services.step_executor,
            self._services.limits,
            self._now_ms,
            self._events.put_nowait,
        )
        return self._sync

    async def _run_in_background(self, work: Coroutine[Any, Any, Event]) -> None:
        event = await work
        self._in_flight -= 1
        self._events.put_nowait(event)

    async def _run_step(self, item: RunStep) -> Event:
        ordered = self._ordered_sender
        if ordered is not None and (known := ordered.preview.outcome_of(item, self._now_ms())):
            return known
        async with self.running_steps.turn():
            await self.running_steps.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            outcomes = await self._services.step_executor.run_step(
                self._long_lists.with_parts(item)
            )
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.running_steps.end(item.call)
        return component_calls.step_event(item, outcomes, at_ms=self._now_ms(), spent_us=spent_us)

    async def _run_batches(self, item: RunBatches | ContinueWithBatches) -> Event:
        async with self.running_steps.turn():
            await self.running_steps.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            outputs = await self._long_lists.run(item)
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.running_steps.end(item.call)
        lines = tuple(item.context.lines) if isinstance(item, RunBatches) else ()
        return BatchesRan(item.call, self._now_ms(), spent_us, outputs, lines)

    async def _read_parts(self, item: ReadParts) -> Event:
        async with self.running_steps.turn():
            await self.running_steps.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            batch = await self._record_reader.read(
                item.step, item.document, item.cursor, size=item.size
            )
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.running_steps.end(item.call)
        return PartsRead(item.call, self._now_ms(), spent_us, batch)

    async def _prepare(self, item: PrepareRequests) -> Event:
        async with self.running_steps.turn():
            await self.running_steps.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            requests = await self._services.step_executor.prepare(item)
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.running_steps.end(item.call)
        return RequestsPrepared(item.call, self._now_ms(), spent_us, requests)

    async def _commit(self, item: Commit, batches: list[SpilledBytes]) -> Event:
        if self._hand_back_mode is not HandBackMode.NOT:
            # This attempt will not send these requests, so their intents are omitted.
            self._sender.withdraw_intents(item.intents)
            item = replace(item, intents=())
        item = await quoted_secrets.redact_report(await self._prepare_report(item, batches))
        self._metrics.record_steps(item)
        receipt = await self._assignment.commit(item)
        self._sender.register_intents(item.intents, sent_us=receipt.sent_us)
        self._sender.on_saved(item.saved_calls)
        if refusals := receipt.refusals:
            self._sender.withdraw_intents(one for one in item.intents if one.effect_key in refusals)
        self._internal_clients.keys.sequence = item.checkpoint.sequence
        self._turn_ends_s = time.monotonic() + _TURN_S  # Others ran while the commit was awaited.
        check = item.signal_check if receipt.signals is not None else None
        if check is not None and receipt.signals != check.known:
            check = None
            self._hand_back_soon(_SIGNAL_ARRIVED)
        return Committed(item.number, self._now_ms(), check, refusals)

    def _start_timer(self, item: StartTimer) -> None:
        loop = asyncio.get_running_loop()

        def fire() -> None:
            del self._timers[item.timer]
            self._events.put_nowait(TimerFired(item.timer, self._now_ms()))

        self._timers[item.timer] = loop.call_later(item.delay_ms / 1_000, fire)

    async def _abort(self, code: str, message: str) -> None:
        """End the attempt with a failure, bypassing the interpreter."""
        failure = Failure(ErrorClass.PERMANENT, code, message)
        # The cluster knows whether effects are in doubt or need compensation, and rejects a state
        # that does not apply.
        parked = (ExecutionState.IN_DOUBT, ExecutionState.COMPENSATION_FAILED)
        for state in (*parked, ExecutionState.FAILED):
            end = Finish(state, (), None, (), (), (), failure=failure, reason=code)
            try:
                await self._assignment.finish(end)
            except CommandRejected:
                continue
            except Fenced, MoleculeError:
                return
            self._metrics.trace.record_finish(end)
            return


def _cause(group: BaseExceptionGroup[BaseException]) -> BaseException:
    """Return the error that ended the work, preferring `Fenced` as it forbids further commands."""
    fenced = group.subgroup(Fenced)
    error: BaseException = fenced if fenced is not None else group
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return error
