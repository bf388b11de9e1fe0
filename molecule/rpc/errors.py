"""Convert `MoleculeError` to and from gRPC errors.

The gRPC status is derived from the error's HTTP status. The error's code and facts are sent as JSON
in the trailing metadata.

Invariant: a failure with an unknown outcome is never converted to a `definite` error.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final

import grpc
import orjson

from molecule.model.effect import ErrorClass
from molecule.model.errors import (
    DeadlineExceeded,
    Finding,
    Forbidden,
    InvalidProcess,
    MoleculeError,
    OutcomeUnknown,
    StepError,
    Unauthenticated,
    Unavailable,
)

METADATA_KEY: Final = "molecule-error-bin"
_MESSAGE_CHARACTERS_MAX: Final = 1024
_FACTS_BYTES_MAX: Final = 64 * 1024

_STATUS_OF_HTTP: Final[dict[int, grpc.StatusCode]] = {
    400: grpc.StatusCode.INVALID_ARGUMENT,
    401: grpc.StatusCode.UNAUTHENTICATED,
    403: grpc.StatusCode.PERMISSION_DENIED,
    404: grpc.StatusCode.NOT_FOUND,
    409: grpc.StatusCode.FAILED_PRECONDITION,
    410: grpc.StatusCode.NOT_FOUND,
    413: grpc.StatusCode.RESOURCE_EXHAUSTED,
    422: grpc.StatusCode.INVALID_ARGUMENT,
    429: grpc.StatusCode.RESOURCE_EXHAUSTED,
    500: grpc.StatusCode.INTERNAL,
    503: grpc.StatusCode.UNAVAILABLE,
    504: grpc.StatusCode.DEADLINE_EXCEEDED,
    507: grpc.StatusCode.RESOURCE_EXHAUSTED,
}


_BROKEN: Final = frozenset(
    {
        grpc.StatusCode.UNAVAILABLE,
        grpc.StatusCode.CANCELLED,
        grpc.StatusCode.UNKNOWN,
        # gRPC reports "Internal error from Core" when the other process was killed.
        grpc.StatusCode.INTERNAL,
        grpc.StatusCode.ABORTED,
        grpc.StatusCode.DATA_LOSS,
    }
)
"""The statuses that gRPC itself reports when a call is interrupted."""


def _descendants(root: type[MoleculeError]) -> Iterator[type[MoleculeError]]:
    yield root
    for child in root.__subclasses__():
        yield from _descendants(child)


def classes() -> dict[str, type[MoleculeError]]:
    """Return every `MoleculeError` class by its code."""
    return {found.code: found for found in _descendants(MoleculeError)}


def status(error: MoleculeError) -> grpc.StatusCode:
    """Return the gRPC status code for `error`."""
    return _STATUS_OF_HTTP[error.http]


def details(error: MoleculeError) -> str:
    """Return the message truncated to fit a gRPC status. The metadata has the full message."""
    return error.message[:_MESSAGE_CHARACTERS_MAX]


def metadata(error: MoleculeError) -> tuple[tuple[str, bytes], ...]:
    """Return the trailing metadata from which the client reconstructs `error`."""
    return ((METADATA_KEY, encoded(error)),)


def encoded(error: MoleculeError) -> bytes:
    """Serialize `error` for `decode_error`."""
    told: dict[str, Any] = {
        "code": error.code,
        "message": error.message,
        "facts": dict(error.facts),
    }
    if isinstance(error, StepError):
        told |= {"error_class": error.error_class.value, "error_code": error.error_code}
    content = orjson.dumps(told, default=str)
    if len(content) > _FACTS_BYTES_MAX:
        told["facts"] = {}
        told["message"] = details(error)
        content = orjson.dumps(told, default=str)
    return content


def from_rpc(error: grpc.aio.AioRpcError) -> MoleculeError:
    """Return the error that the server raised, or the equivalent of a transport failure."""
    for key, value in error.trailing_metadata() or ():
        if key == METADATA_KEY and isinstance(value, bytes):
            return decoded(value)
    return _own(error.code(), error.details() or "")


@contextmanager
def translated() -> Iterator[None]:
    """Convert gRPC errors raised inside the block to `MoleculeError`."""
    try:
        yield
    except grpc.aio.AioRpcError as error:
        raise from_rpc(error) from error


def decoded(content: bytes) -> MoleculeError:
    """Reconstruct an error that was serialized by `encode_error`."""
    try:
        told = orjson.loads(content)
        message, facts = str(told["message"]), dict(told["facts"])
        found = classes().get(told["code"], MoleculeError)
        return _made(found, message, facts, told)
    except (orjson.JSONDecodeError, KeyError, TypeError, ValueError):
        return MoleculeError("the remote process failed, and its error could not be decoded")


def _made(
    found: type[MoleculeError],
    message: str,
    facts: Mapping[str, Any],
    told: Mapping[str, Any],
) -> MoleculeError:
    if issubclass(found, InvalidProcess):
        return InvalidProcess(tuple(Finding(**finding) for finding in facts.get("findings", ())))
    if issubclass(found, StepError):
        return StepError(
            message,
            error_class=ErrorClass(told["error_class"]),
            error_code=str(told["error_code"]),
            **facts,
        )
    # Bypass the subclass's `__init__`, which may build the message from other arguments.
    error = found.__new__(found)
    MoleculeError.__init__(error, message, **facts)
    return error


def _own(code: grpc.StatusCode, told: str) -> MoleculeError:
    match code:
        case grpc.StatusCode.UNAVAILABLE if told.startswith("failed to connect to all addresses"):
            return Unavailable(f"the node cannot be reached: {told}")
        case grpc.StatusCode.DEADLINE_EXCEEDED:
            return DeadlineExceeded("the call timed out")
        case grpc.StatusCode.UNAUTHENTICATED:
            return Unauthenticated(told)
        case grpc.StatusCode.PERMISSION_DENIED:
            return Forbidden(told)
        case _ if code in _BROKEN:
            # The request may have arrived before the connection was lost.
            return OutcomeUnknown(f"the connection to the node was lost during the call: {told}")
        case _:
            return MoleculeError(f"the call failed: {code.name}: {told}")
