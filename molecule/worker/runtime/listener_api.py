"""Apply what a listener declares to its requests and responses, on behalf of the node process."""

import asyncio
import hashlib
import time
from collections.abc import Callable
from typing import Final

import structlog

from molecule.component.http.http_response import Answer
from molecule.component.http.listener_protocols import ListenerApi
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.resources.build_results import RunnableProcess
from molecule.model.codec import payload
from molecule.model.document import Document
from molecule.model.errors import MoleculeError, NotFound
from molecule.model.records import source_versions
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_ON_LOOP_BYTES_MAX: Final = 64 * 1024


async def convert_request(process: RunnableProcess, content: bytes) -> bytes:
    """Return a request with its declared types, or b"" if it has none. Raises `StepError`."""
    api = process.definition.trigger.api
    if api is None or not api.declares_request:
        return b""

    def convert() -> bytes:
        documents = [api.read_request(each) for each in payload.decode_documents(content)]
        return payload.encode_documents(documents)

    return await run_by_size(convert, len(content))


async def stamp(
    process: RunnableProcess, content: bytes, *, is_listener_request: bool
) -> w.DoorStamp:
    """Return a submission's keys and converted input, or the reason to refuse it."""
    stamper, converted = process.stamper, b""
    try:
        if is_listener_request:
            converted = await convert_request(process, content)
        documents = payload.decode_documents(converted or content)
        keys = stamper.stamp(documents, now_ms=time.time_ns() // 1_000_000)
    except MoleculeError as error:
        field = refused_field(error) if is_listener_request else {}
        return w.DoorStamp(code=error.code, message=error.message, refused_field=field)
    result = w.DoorStamp(
        concurrency_key=keys.concurrency_key,
        track=dict(keys.track),
        idempotency_key=keys.idempotency_key,
        key_kept_ms=stamper.key_kept_ms if is_listener_request else 0,
        reruns_at_once=stamper.reruns_at_once,
        ignores_body=stamper.ignores_body,
        input=converted,
    )
    if is_listener_request and documents and stamper.options.overlap == "replace":
        _add_event(result, documents[0])
    return result


def _add_event(result: w.DoorStamp, request: Document) -> None:
    record = (request.properties.get(TRIGGER_PROPERTY) or {}).get("record") or {}
    result.event_version = source_versions.parse(record.get("version"))
    if (key := record.get("key")) is not None:
        result.event_record = hashlib.sha256(str(key).encode(errors="surrogatepass")).digest()


def refused_field(error: MoleculeError) -> dict[str, str]:
    """Return the part of the request and the field that an error names."""
    return {name: str(error.facts[name]) for name in ("in", "field") if name in error.facts}


async def build_response(process: RunnableProcess, outcome: w.ListenerOutcome) -> c.HttpAnswer:
    """Return the response to an execution's caller."""
    api = process.definition.trigger.api
    if api is None:
        raise NotFound("this version has no listener that declares its responses")
    return await run_by_size(lambda: _build(process, api, outcome), outcome.ByteSize())


def small_response(process: RunnableProcess, outcome: w.ListenerOutcome) -> c.HttpAnswer | None:
    """Return the declared response to send along with a result, or None if the node must ask."""
    api = process.definition.trigger.api
    if api is None or not api.declares_responses or outcome.ByteSize() > _ON_LOOP_BYTES_MAX:
        return None
    try:
        return _build(process, api, outcome)
    except Exception:  # noqa: BLE001 - the node's own request reports the error
        return None


def _build(process: RunnableProcess, api: ListenerApi, outcome: w.ListenerOutcome) -> c.HttpAnswer:
    answer, fault = _respond(api, outcome)
    if fault:
        name, problem = process.definition.name, answer.body.decode()  # It has no values.
        _log.error("invalid_response", process=name, execution=outcome.execution, error=problem)
    return encode(answer)


def encode(answer: Answer) -> c.HttpAnswer:
    """Encode a response for the node process."""
    response = c.HttpAnswer(status=answer.status, body=answer.body)
    for header, value in answer.headers:
        response.headers.add(name=header, value=value)
    return response


def _respond(api: ListenerApi, outcome: w.ListenerOutcome) -> tuple[Answer, str]:
    if outcome.HasField("answer"):
        sent = outcome.answer
        headers = tuple((each.name, each.value) for each in sent.headers)
        return api.respond(Answer(sent.status, headers, sent.body))
    values = [each.value for each in payload.decode_documents(outcome.result or b"[]")]
    return api.respond(values, has_dead_letters=outcome.has_dead_letters)


async def run_by_size[T](work: Callable[[], T], size_bytes: int) -> T:
    """Run `work` in a thread if its input is large enough to block the event loop."""
    return work() if size_bytes <= _ON_LOOP_BYTES_MAX else await asyncio.to_thread(work)
