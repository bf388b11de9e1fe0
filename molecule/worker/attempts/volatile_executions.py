"""Run volatile executions with the normal runner, against a node that is emulated in memory.

The runner's commands and documents are acknowledged immediately and held in memory until it
finishes.

Invariant: nothing leaves this worker except the replies to the waiting caller.
"""

import asyncio
import hashlib
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Final

import structlog

from molecule.config import Limits
from molecule.model import error_text
from molecule.model.codec import payload
from molecule.model.errors import LimitExceeded, MoleculeError, StepError
from molecule.model.runtime import scheduling_reasons
from molecule.model.runtime.execution_states import ExecutionState, WaitReason
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import ExecutionRunner, Services
from molecule.worker.node_client.destination_totals import SentTotals
from molecule.worker.runtime import listener_api

_log = structlog.get_logger()

_TOKEN: Final = 1
_PARKED: Final = (ExecutionState.IN_DOUBT, ExecutionState.COMPENSATION_FAILED)
"""States that need an operator, who cannot act on a volatile execution."""

SendReply = Callable[[w.WorkerReply], None]
"""Sends a reply to the node process. Every reply except the last has `goes_on` set."""


class _EmulatedNode:
    """Replies to one runner like a node process, for commands that need no durable state."""

    def __init__(
        self,
        order: w.RunVolatile,
        limits: Limits,
        on_answer: Callable[..., None],
        overrides: Mapping[str, bool],
    ) -> None:
        self._order = order
        self._overrides = overrides
        self._limits = limits
        self._on_answer = on_answer
        self._blobs: dict[str, bytes] = {}
        self._size_bytes = 0
        self._steps: list[c.StepRecord] = []
        self._sent = SentTotals()
        self.has_answered = False
        self.end: c.EndAttempt | None = None

    async def call(self, message: w.FromWorker) -> w.CallAnswer:
        """Return the reply to a message from the runner."""
        match message.WhichOneof("kind"):
            case "word":
                outcomes = [self._apply(command) for command in message.word.commands]
                return w.CallAnswer(done=True, outcomes=outcomes)
            case "document_put":
                return self._put(message.document_put.content)
            case "document_get":
                content = self._blobs.get(message.document_get.reference.digest, b"")
                return w.CallAnswer(done=True, content=content)
            case "gate_ask":
                # Volatile calls are not counted by gates, but an operator's pause applies to all
                # calls.
                connection = f"{message.gate_ask.environment}/{message.gate_ask.connection}"
                held = WaitReason.CONNECTION_PAUSED.value if self._overrides.get(connection) else ""
                return w.CallAnswer(done=True, gate=w.GateAnswer(held=held))
            case kind:
                reason = f"a volatile execution cannot use {kind}"
                return w.CallAnswer(code="forbidden", message=reason, definite=True)

    def _apply(self, command: c.Command) -> w.WordOutcome:
        match command.WhichOneof("kind"):
            case "record_checkpoint":
                body: c.RecordCheckpoint | c.EndAttempt = command.record_checkpoint
            case "end_attempt" if command.end_attempt.state not in _PARKED:
                body = self.end = command.end_attempt
            case kind:
                return w.WordOutcome(
                    code="refused", message=f"a volatile execution cannot send the command {kind}"
                )
        self._steps.extend(body.steps)
        if body.sent_to:
            self._sent.add(body.sent_to)
        if body.HasField("answer") and not self.has_answered:
            self.has_answered = True
            self._on_answer(body.answer)
        return w.WordOutcome(applied=True)

    def _put(self, content: bytes) -> w.CallAnswer:
        self._size_bytes += len(content)
        limit = self._limits.volatile_bytes_max
        if self._size_bytes > limit:
            reason = f"a volatile execution may hold at most {limit} bytes (volatile_bytes_max)"
            return w.CallAnswer(code=LimitExceeded.code, message=reason, definite=True)
        digest = hashlib.sha256(content).hexdigest()
        self._blobs[digest] = content
        reference = c.DocumentRef(digest=digest, size_bytes=len(content))
        return w.CallAnswer(done=True, reference=reference)

    def can_restart(self) -> bool:
        """Return whether the execution would be started again on another node."""
        has_responded = self.has_answered and self._order.listens
        return not has_responded and self._order.attempt < self._limits.volatile_tries_max

    def result(self) -> w.VolatileSaid:
        """Return the execution's result for the waiting caller."""
        end = self.end
        if end is None:
            return w.VolatileSaid(
                lost="the execution was stopped because the worker lost its lease"
            )
        if end.reason == scheduling_reasons.REROUTED:
            return w.VolatileSaid(lost=scheduling_reasons.explain(end.reason))
        state = end.state
        outcome = w.VolatileSaid(
            state=state,
            error_code=end.error_code,
            error=end.error or end.reason,
            step=end.step,
            steps=self._steps[: self._limits.volatile_steps_recorded_max],
            sent_to=self._sent.take(),
            caught_errors=end.caught_errors,
            tally=end.tally,
        )
        if state == ExecutionState.COMPLETED:
            outcome.error = ""
            is_stored = end.result.WhichOneof("body") == "stored"
            outcome.result = (
                self._blobs[end.result.stored.digest] if is_stored else end.result.inline
            )
        elif state != ExecutionState.FAILED:
            outcome.state = ExecutionState.FAILED.value
            outcome.error_code = "durability"
            outcome.error = (
                f"the execution would have become {state}, but a volatile execution can only "
                "complete or fail"
            )
        return outcome


def services_for(services: Services) -> Services:
    """Return the services that `run` needs, given those of durable executions."""
    # Long waits stay in this worker, because no other worker could resume the execution.
    waits = {"wait_in_worker_ms_max": services.limits.wait_ms_max}
    return replace(services, limits=services.limits.model_copy(update=waits))


async def run(order: w.RunVolatile, services: Services, send_reply: SendReply) -> None:
    """Run the execution and reply with its result; it is cancelled if the caller stops waiting."""
    try:
        outcome = await _admit(order, services) if order.checked else None
        if outcome is None:
            outcome = await _run_to_completion(order, services, send_reply)
    except MoleculeError as error:
        send_reply(w.WorkerReply(code=error.code, message=error.message))
        return
    except Exception as error:  # noqa: BLE001  # error boundary: the caller gets the error
        _log.exception("volatile_broken", execution=order.execution)
        send_reply(w.WorkerReply(code="internal", message=error_text.describe(error)))
        return
    send_reply(w.WorkerReply(volatile=outcome))


async def _admit(order: w.RunVolatile, services: Services) -> w.VolatileSaid | None:
    """Give the input its declared types, or return why the listener rejects the request."""
    process = services.packages.open(order.version, order.environment).process
    try:
        order.input = await listener_api.convert_request(process, order.input) or order.input
        documents = payload.decode_documents(order.input)
        process.stamper.stamp(documents, now_ms=time.time_ns() // 1_000_000)
    except StepError as error:
        field = listener_api.refused_field(error)
        return w.VolatileSaid(refused=error.message, refused_field=field)
    return None


async def _run_to_completion(
    order: w.RunVolatile, services: Services, send_reply: SendReply
) -> w.VolatileSaid:
    def answered(answer: c.HttpAnswer) -> None:
        if order.listens:
            report = w.VolatileSaid(answer=answer)
            _add_response(report, w.ListenerOutcome(answer=answer), order, services)
            send_reply(w.WorkerReply(volatile=report, goes_on=True))

    node = _EmulatedNode(order, services.limits, answered, services.overrides)
    run_order = w.RunExecution(
        execution=order.execution,
        token=_TOKEN,
        is_volatile=True,
        attempt=order.attempt,
        process=order.process,
        version=order.version,
        environment=order.environment,
        input=order.input,
        submitted_at_ms=order.submitted_at_ms,
        deadline_in_ms=order.deadline_in_ms,
        origin=order.origin,
        cluster_time_ms=order.cluster_time_ms,
        trace=order.trace,
        may_repeat=order.attempt > 1,  # the previous attempt's worker died
    )
    runner = ExecutionRunner(
        run_order, services, calls=node, is_durable=False, can_move=node.can_restart
    )
    try:
        await runner.run()
    except asyncio.CancelledError:
        runner.stop()
        raise
    report = node.result()
    if order.listens and report.state == ExecutionState.COMPLETED and not node.has_answered:
        _add_response(report, w.ListenerOutcome(result=report.result), order, services)
    return report


def _add_response(
    report: w.VolatileSaid, outcome: w.ListenerOutcome, order: w.RunVolatile, services: Services
) -> None:
    outcome.execution = order.execution
    with suppress(MoleculeError):  # The node then asks for the response, with the packages.
        process = services.packages.open(order.version, order.environment).process
        if (response := listener_api.small_response(process, outcome)) is not None:
            report.response.CopyFrom(response)
