"""Run the waiting requests of a process that writes nothing, before any of them is committed."""

import time

import structlog

from molecule.definition.resources.build_results import RunnableProcess
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import MoleculeError
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.runtime import listener_api
from molecule.worker.sharing.shared_runner import SharedRunner, may_share

_log = structlog.get_logger()


async def run(request: w.WorkerRequest, services: Services) -> w.WorkerReply:
    """Return the result of each request, or an empty reply if the run was abandoned."""
    try:
        return await _run(request, services) if services.lease.until_us else w.WorkerReply()
    except Exception as error:  # noqa: BLE001  # error boundary: each request meets it alone
        if not isinstance(error, MoleculeError):
            _log.exception("shared_run_broken", process=request.shared.order.process)
        return w.WorkerReply()


async def _run(request: w.WorkerRequest, services: Services) -> w.WorkerReply:
    order, limits, reply = request.shared.order, services.limits, w.WorkerReply()
    opened = services.packages.open(order.version, order.environment)
    if not may_share(opened):
        return reply
    process, is_checked = opened.process, request.is_listener_request
    is_stamped = is_checked or process.definition.options.track is not None
    admitted: list[tuple[w.SharedResult, Document]] = []
    for one in request.shared.requests:
        result = reply.shared.add()
        if services.metrics.is_traced(one.execution, one.trace):
            continue
        sent = payload.decode_documents(one.input)
        document = (
            _admitted(process, sent[0], result, converts=is_checked) if is_stamped else sent[0]
        )
        if document is None or len(sent) > 1:
            continue
        if document is not sent[0] and not order.is_volatile:
            result.input = content = payload.encode_documents([document])
            if len(content) > limits.payload_inline_bytes_max:
                continue
        admitted.append((result, document))
    if len(admitted) < 2:
        return reply
    now_ms = max(order.cluster_time_ms, services.clock.now_ms())
    reply.shared_at_ms = order.submitted_at_ms = order.cluster_time_ms = now_ms
    runner = SharedRunner(order, services, process, [document for _, document in admitted])
    if not (outcomes := await runner.run_within(limits.speculative_read_ms_max)):
        return w.WorkerReply()
    for (result, _), outcome in zip(admitted, outcomes, strict=True):
        if outcome is not None:
            result.end.CopyFrom(outcome.end)
            if outcome.response is not None:
                result.response.CopyFrom(listener_api.encode(outcome.response))
    return reply


def _admitted(
    process: RunnableProcess, document: Document, result: w.SharedResult, *, converts: bool
) -> Document | None:
    """Return a request with its declared types, or None if it is refused or has a key."""
    api = process.definition.trigger.api
    try:
        if converts and api is not None and api.declares_request:
            document = api.read_request(document)
        keys = process.stamper.stamp([document], now_ms=time.time_ns() // 1_000_000)
    except MoleculeError:
        return None
    if keys.track:
        result.track.update(keys.track)
    return None if keys.idempotency_key or keys.concurrency_key else document
