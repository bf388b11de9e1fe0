"""Run a pure process before its submission is committed, and reply with the result.

The normal interpreter runs the process, but only its local steps are carried out. Any other
instruction, and any result other than a small and complete success, abandons the run. The node then
submits the execution in the ordinary way. `ExecutionRunner` is not used, because it would double
the cost of a short run.

Invariant: a run sends nothing except its reply, and an abandoned run records no metric or span.
"""

import asyncio
import time
from collections import deque
from typing import Final

import structlog

from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol.events import Started
from molecule.engine.protocol.instructions import Finish, RunStep
from molecule.model.codec import payload
from molecule.model.document import Stored
from molecule.model.errors import MoleculeError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import attempt_start
from molecule.worker.attempts.runner import Services
from molecule.worker.monitoring.metrics import AttemptMetrics
from molecule.worker.node_client import assignment_client, journal_encoding
from molecule.worker.steps import component_calls

_log = structlog.get_logger()

_TURN_S: Final = 0.005
"""After this much work, a run yields to other work and can be cancelled by the node."""


async def run(order: w.RunExecution, services: Services) -> w.WorkerReply:
    """Return a reply with the completed run, or an empty reply if the run was abandoned."""
    reply = w.WorkerReply()
    if not services.lease.until_us:
        return reply
    order.submitted_at_ms = max(order.cluster_time_ms, services.clock.now_ms())
    try:
        finish = await _interpret(order, services)
        if finish is not None and _is_plain_success(finish):
            _report(finish, order, services, reply)
    except MoleculeError:
        return w.WorkerReply()
    except Exception:  # noqa: BLE001  # error boundary: the ordinary attempt reports the error
        _log.exception("speculative_run_broken", execution=order.execution)
        return w.WorkerReply()
    return reply


async def _interpret(order: w.RunExecution, services: Services) -> Finish | None:
    """Run local steps until the process finishes. Return None if it needs anything else."""
    process = services.packages.open(order.version, order.environment).process
    facts = attempt_start.execution_facts(order, settle_ms=services.settle_ms)
    interpreter = Interpreter(process, facts, services.limits)
    now_ms, yielded_s = attempt_start.start_clock(order.submitted_at_ms), time.monotonic()
    started = Started(at_ms=order.submitted_at_ms, documents=assignment_client.decode(order.input))
    instructions = deque(interpreter.handle(started))
    while instructions:
        item = instructions.popleft()
        if not isinstance(item, RunStep):
            return item if isinstance(item, Finish) else None
        if time.monotonic() - yielded_s > _TURN_S:
            await asyncio.sleep(0)
            yielded_s = time.monotonic()
        began_ns = time.perf_counter_ns()
        outcomes = await services.step_executor.run_step(item)
        spent_us = (time.perf_counter_ns() - began_ns) // 1_000
        event = component_calls.step_event(item, outcomes, at_ms=now_ms(), spent_us=spent_us)
        instructions.extend(interpreter.handle(event))
    return None


def _is_plain_success(finish: Finish) -> bool:
    return (
        finish.state is ExecutionState.COMPLETED
        and not (finish.dead_letters or finish.documents_failed or finish.outputs)
        and not any(isinstance(document.value, Stored) for document in finish.documents)
    )


def _report(
    finish: Finish, order: w.RunExecution, services: Services, reply: w.WorkerReply
) -> None:
    """Put the result into `reply` and record the run's metrics, unless the result is large."""
    limits = services.limits
    result = payload.encode_documents(finish.documents) if finish.documents else b""
    if len(result) > limits.payload_inline_bytes_max:
        return
    if finish.journal and not journal_encoding.fits_inline(finish.journal, limits):
        return
    notes = services.packages.credentials.redactor.notes(finish.steps)
    reply.completed.started_at_ms = order.submitted_at_ms
    assignment_client.add_progress(reply.completed.end, finish, notes, limits)
    if result:
        reply.completed.end.result.inline = result
    metrics = AttemptMetrics(services.metrics, order)
    metrics.bind_log_context()
    metrics.record_finish(finish)
