"""Run one attempt: carry out the interpreter's instructions and feed it the resulting events.

Local work runs inline, while requests and commits run concurrently.

Invariant: the lease and the fencing token are checked immediately before a request is sent, and a
fenced execution stops without sending another command.
"""

import asyncio
import time
from collections import deque
from collections.abc import Coroutine
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import Any, Final, assert_never

import structlog

from molecule.config import Limits
from molecule.engine.events import (
    Committed,
    Event,
    PartsRead,
    RequestsPrepared,
    StepRan,
    TimerFired,
)
from molecule.engine.failures import Failure
from molecule.engine.instructions import (
    Commit,
    Finish,
    Instruction,
    PerformRequest,
    PrepareRequests,
    ReadParts,
    RunStep,
    StartTimer,
)
from molecule.engine.interpreter import Interpreter
from molecule.model.effect import ErrorClass
from molecule.model.errors import MoleculeError
from molecule.model.execution import ExecutionState
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import components, orders
from molecule.worker.caches import Caches
from molecule.worker.cluster_clock import ClusterClock
from molecule.worker.counting import AttemptCounting, Counting
from molecule.worker.evidence import Evidence, TellStep
from molecule.worker.gates import GateKeeper
from molecule.worker.inside import Inside
from molecule.worker.kernel import Fenced, Lease
from molecule.worker.packages import Opened, Packages
from molecule.worker.parting import Parting
from molecule.worker.places import Places
from molecule.worker.processing import Processing
from molecule.worker.sending import Sending
from molecule.worker.speaker import Calls, Refused, Speaker

_log = structlog.get_logger()

_READING: Final = -1
_TURN_S: Final = 0.005
"""After this much local work, the attempt yields to other executions, requests and lease
renewal.
"""
HANDED_BACK: Final = "drained"


class Leaving(Enum):
    """Whether and when the execution should be handed back to the cluster before it finishes."""

    NOT = auto()
    SOON = auto()
    NOW = auto()


@dataclass(frozen=True, slots=True)
class Services:
    """The dependencies shared by all work of a worker; `settle_ms` is the lease plus margin."""

    calls: Calls
    lease: Lease
    clock: ClusterClock
    packages: Packages
    processing: Processing
    limits: Limits
    settle_ms: int
    careful_turn: asyncio.Lock = field(default_factory=asyncio.Lock)
    """The lock that lets only one local step of careful (crash suspect) attempts run at a time."""
    caches: Caches = field(default_factory=lambda: Caches(Limits()))
    counting: Counting = field(default_factory=Counting)
    steered: dict[str, bool] = field(default_factory=dict)
    """The connections with an operator override, by ENVIRONMENT/NAME; True if calls are paused."""


class ExecutionRunner:
    """Runs one attempt until it finishes, is stopped or is fenced."""

    def __init__(
        self, order: w.RunExecution, services: Services, tell_step: TellStep | None = None
    ) -> None:
        self._order, self._services = order, services
        redactor, limits = services.packages.credentials.redactor, services.limits
        self._speaker = Speaker(services.calls, order.execution, order.token, limits, redactor)
        self._inside = Inside(self._speaker, order, services.caches, pin_ms=limits.document_pin_ms)
        self._parting = Parting(self._speaker.fetch)
        self._events: asyncio.Queue[Event | None] = asyncio.Queue()
        """Events from background work; None only wakes the consumer."""
        self._pending: deque[Event] = deque()
        self._timers: dict[int, asyncio.TimerHandle] = {}
        """The timers that have not fired yet."""
        self._began_s = time.monotonic()
        self._turn_ends_s = 0.0
        self._under_way = 0
        self._is_stopped = False
        self._leaving = Leaving.NOT
        self._interpreter: Interpreter | None = None
        self._counting = AttemptCounting(services.counting, order)
        self._inside.keys.trace = self._counting.trace.causes
        self.progress = Evidence(order, tell_step, services.careful_turn)
        self._sending = Sending(
            GateKeeper(services.calls, order, services.limits, services.steered),
            Places(self._speaker, order, services.limits, settle_ms=services.settle_ms),
            self._inside,
            self.progress,
            self._counting,
            check=self._check,
            now_ms=self._now_ms,
        )

    @property
    def token(self) -> int:
        """The fencing token of this attempt."""
        return self._order.token

    @property
    def has_left_doubt(self) -> bool:
        """Whether a `once` request with an unknown outcome may still reach its target."""
        return self._sending.has_left_doubt

    def stop(self) -> None:
        """Prevent any further send; the caller must then cancel `run`."""
        self._is_stopped = True

    def hand_back(self, *, at_once: bool) -> None:
        """Start nothing new, and hand the execution back once nothing is in flight, or at once.

        With `at_once`, the caller must cancel `run` immediately afterwards.
        """
        self._leaving = Leaving.NOW if at_once else Leaving.SOON
        self._events.put_nowait(None)

    async def run(self) -> None:
        """Run until `Finish` is committed. An error in the attempt itself fails the execution."""
        self._counting.names_lines()
        try:
            try:
                await self._attempt()
            except asyncio.CancelledError:
                if self._leaving is not Leaving.NOW or self._is_stopped:
                    raise
                # The node requested an immediate hand-back, so this same task sends the final
                # command.
                if (task := asyncio.current_task()) is not None:
                    task.uncancel()
                await self._give_back()
        except Fenced:
            _log.info("execution_fenced")
        except MoleculeError as error:
            await self._give_up(error.code, error.message)
        except Exception as error:  # noqa: BLE001
            # Error boundary: an internal bug ends this execution, not the worker.
            _log.exception("execution_broken")
            await self._give_up("internal", f"{type(error).__name__}: {error}")
        finally:
            for timer in self._timers.values():
                timer.cancel()
            self._parting.close()

    async def _attempt(self) -> None:
        order = self._order
        with self._services.packages.using(order.version, order.environment) as opened:
            await self._run_opened(opened)

    async def _run_opened(self, opened: Opened) -> None:
        facts = orders.facts(self._order, settle_ms=self._services.settle_ms)
        interpreter = Interpreter(opened.process, facts, self._services.limits)
        async with self.progress.turn():
            # Reading the input and position can also crash a worker, so it counts as a step of this
            # execution.
            await self.progress.begin(_READING, "reading")
            started = await orders.started(
                self._order, opened.process, self._speaker, self._parting, self._now_ms
            )
            self.progress.end(_READING)
        self._pending.append(started)
        self._interpreter = interpreter
        try:
            async with asyncio.TaskGroup() as group:
                while self._leaving is Leaving.NOT or self._under_way or self._is_told():
                    event = await self._next()
                    instructions = interpreter.handle(event) if event is not None else []
                    for instruction in instructions:
                        if isinstance(instruction, Finish):
                            self.stop()
                            self._counting.ends(instruction)
                            await self._speaker.finish(instruction)
                            return
                        if not self._may_begin(instruction):
                            continue
                        is_alone = len(instructions) == 1 and self._is_quiet()
                        found = await self._obey(instruction, opened, group, is_alone=is_alone)
                        if found is not None:
                            self._pending.append(found)
        except BaseExceptionGroup as group:
            raise _cause(group) from group
        await self._give_back()

    def _may_begin(self, instruction: Instruction) -> bool:
        if self._leaving is Leaving.NOT or isinstance(instruction, Commit):
            return True
        # A request whose intent is committed must still be sent, or its effect would be left in
        # doubt.
        return isinstance(instruction, PerformRequest) and self._sending.is_announced(instruction)

    async def _next(self) -> Event | None:
        if self._pending and time.monotonic() >= self._turn_ends_s:
            # Thousands of short steps never block, so without yielding the lease would expire.
            await asyncio.sleep(0)
            self._turn_ends_s = time.monotonic() + _TURN_S
        # Handle external events first, because continuous local work would otherwise starve them.
        if self._pending and self._events.empty():
            return self._pending.popleft()
        return await self._events.get()

    def _is_quiet(self) -> bool:
        """Return True if no event can occur other than from the next instruction."""
        return not (self._under_way or self._timers or self._is_told())

    def _is_told(self) -> bool:
        """Return True if any event has not been handled yet."""
        return bool(self._pending) or not self._events.empty()

    async def _give_back(self) -> None:
        """End the attempt with a checkpoint of its progress, from which the next owner resumes."""
        self.stop()
        instructions = self._interpreter.pause() if self._interpreter is not None else []
        kept = next((each for each in instructions if isinstance(each, Commit | Finish)), None)
        if isinstance(kept, Finish):
            self._counting.ends(kept)
            await self._speaker.finish(kept)
        else:
            if kept is not None:
                self._counting.says(kept)
            await self._speaker.hand_back(kept, reason=HANDED_BACK)

    async def _obey(
        self,
        instruction: Instruction,
        opened: Opened,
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
            case PerformRequest():
                work = self._sending.perform(instruction, opened)
            case Commit():
                work = self._commit(instruction)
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
        self._under_way += 1
        task = group.create_task(self._beside(work))
        # If the task is cancelled before it starts, `work` never runs. Close it so that Python does
        # not warn that the coroutine was never awaited.
        task.add_done_callback(lambda _: work.close())
        return None

    async def _beside(self, work: Coroutine[Any, Any, Event]) -> None:
        event = await work
        self._under_way -= 1
        self._events.put_nowait(event)

    async def _run_step(self, item: RunStep) -> Event:
        async with self.progress.turn():
            await self.progress.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            outcomes = await self._services.processing.run_step(item)
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.progress.end(item.call)
        lines, answers = components.lines(item), components.answers(item)
        return StepRan(item.call, self._now_ms(), spent_us, outcomes, lines, answers)

    async def _read_parts(self, item: ReadParts) -> Event:
        async with self.progress.turn():
            await self.progress.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            found = await self._parting.read(item.step, item.document, item.cursor, size=item.size)
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.progress.end(item.call)
        return PartsRead(item.call, self._now_ms(), spent_us, found)

    async def _prepare(self, item: PrepareRequests) -> Event:
        async with self.progress.turn():
            await self.progress.begin(item.call, item.step.path)
            began = time.perf_counter_ns()
            requests = await self._services.processing.prepare(item)
            spent_us = (time.perf_counter_ns() - began) // 1_000
            self.progress.end(item.call)
        return RequestsPrepared(item.call, self._now_ms(), spent_us, requests)

    async def _commit(self, item: Commit) -> Event:
        if self._leaving is not Leaving.NOT:
            # This attempt will not send these requests, so their intents are omitted.
            self._sending.withdraw(item.intents)
            item = replace(item, intents=())
        self._counting.says(item)
        said_us = await self._speaker.commit(item)
        self._sending.announce(item.intents, said_us=said_us)
        self._inside.keys.sequence = item.checkpoint.sequence
        return Committed(item.number, self._now_ms())

    def _start_timer(self, item: StartTimer) -> None:
        loop = asyncio.get_running_loop()

        def fire() -> None:
            del self._timers[item.timer]
            self._events.put_nowait(TimerFired(item.timer, self._now_ms()))

        self._timers[item.timer] = loop.call_later(item.delay_ms / 1_000, fire)

    def _check(self) -> None:
        """Raise `Fenced` if the lease or the assignment is gone; called just before each send."""
        self._services.lease.check()
        if self._is_stopped:
            raise Fenced

    async def _give_up(self, code: str, message: str) -> None:
        """End the attempt with a failure, bypassing the interpreter."""
        failure = Failure(ErrorClass.PERMANENT, code, message)
        # The cluster knows whether effects are in doubt or need compensation, and rejects a state
        # that does not apply.
        parked = (ExecutionState.IN_DOUBT, ExecutionState.COMPENSATION_FAILED)
        for state in (*parked, ExecutionState.FAILED):
            end = Finish(state, (), None, (), (), (), failure=failure, reason=code)
            try:
                await self._speaker.finish(end)
            except Refused:
                continue
            except (Fenced, MoleculeError):
                return
            self._counting.trace.ends(end)
            return

    def _now_ms(self) -> int:
        return self._order.cluster_time_ms + int((time.monotonic() - self._began_s) * 1_000)


def _cause(group: BaseExceptionGroup[BaseException]) -> BaseException:
    """Return the error that ended the work, preferring `Fenced` as it forbids further commands."""
    fenced = group.subgroup(Fenced)
    found: BaseException = fenced if fenced is not None else group
    while isinstance(found, BaseExceptionGroup):
        found = found.exceptions[0]
    return found
