"""Reduce a listener's result to what its caller sees, and validate it when it reaches the hub."""

import contextlib
from typing import Final

from google.protobuf.message import DecodeError

from molecule.cluster.rules.executions import http_responses
from molecule.component.http.listener_protocols import is_valid_response_header
from molecule.model.codec import lossless_json
from molecule.model.errors import LimitExceeded, MoleculeError
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d

_BAD_GATEWAY: Final = 502
_ERROR_STATUSES: Final = range(400, 600)


def for_hub(result: d.SubmitResult, *, waits: bool, bytes_max: int) -> d.SubmitResult:
    """Return the fields from which the gateway builds the response.

    The execution's error message and the properties of its documents stay at the site.
    """
    shared = d.SubmitResult(
        execution=result.execution,
        state=result.state,
        idempotency_key=result.idempotency_key,
        volatile=result.volatile,
        error_code=result.error_code,
        refused_code=result.refused_code,
        refused_message=result.refused_message,
        refused_retryable=result.refused_retryable,
        refused_definite=result.refused_definite,
        refused_http=result.refused_http,
        refused_facts=result.refused_facts,
    )
    if waits and result.HasField("answer"):
        if (size_bytes := len(result.answer.body)) > bytes_max:
            return _too_large(result.execution, size_bytes, bytes_max)
        shared.answer.CopyFrom(result.answer)
    elif waits and result.result:
        documents = lossless_json.loads_stored(result.result)
        values = lossless_json.dumps([{"value": document["value"]} for document in documents])
        if len(values) > bytes_max:
            return _too_large(result.execution, len(values), bytes_max)
        shared.result = values
    return shared


def _too_large(execution: str, size_bytes: int, bytes_max: int) -> d.SubmitResult:
    return d.SubmitResult(
        refused_code=LimitExceeded.code,
        refused_message=(
            f"the execution completed, but its result has {size_bytes} bytes and at most "
            f"{bytes_max} can pass through the hub; read the result at the site"
        ),
        refused_http=_BAD_GATEWAY,
        refused_facts=lossless_json.dumps({"execution": execution}),
    )


def from_site(site: str, encoded: bytes, *, count: int) -> d.SubmitReply:
    """Decode a site's reply to `count` submissions. Raises unless it makes a valid response."""
    with contextlib.suppress(DecodeError):
        reply = d.SubmitReply.FromString(encoded)
        if len(reply.results) == count and all(map(_is_valid, reply.results)):
            return reply
    raise MoleculeError(f"site {site} sent a malformed response")


def _is_valid(result: d.SubmitResult) -> bool:
    if result.refused_code:
        return result.refused_http in _ERROR_STATUSES
    header_values = result.execution + result.idempotency_key
    return (
        header_values.isascii()
        and header_values.isprintable()
        and (not result.HasField("answer") or _is_sendable(result.answer))
        and all(is_valid_response_header(each.name, each.value) for each in result.answer.headers)
    )


def _is_sendable(answer: c.HttpAnswer) -> bool:
    # A declared response holds the execution's result, so only the link limits its body.
    return http_responses.is_sendable(c.HttpAnswer(status=answer.status, headers=answer.headers))
