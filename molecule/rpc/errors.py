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


_INTERRUPTED_STATUSES: Final = frozenset(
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


def classes_by_code() -> dict[str, type[MoleculeError]]:
    """Return every `MoleculeError` class by its code."""
    return {error_type.code: error_type for error_type in _descendants(MoleculeError)}


def status(error: MoleculeError) -> grpc.StatusCode:
    """Return the gRPC status code for `error`."""
    return _STATUS_OF_HTTP[error.http]


def details(error: MoleculeError) -> str:
    """Return the message truncated to fit a gRPC status. The metadata has the full message."""
    return error.message[:_MESSAGE_CHARACTERS_MAX]


def metadata(error: MoleculeError) -> tuple[tuple[str, bytes], ...]:
    """Return the trailing metadata from which the client reconstructs `error`."""
    return ((METADATA_KEY, encode_error(error)),)


def encode_error(error: MoleculeError) -> bytes:
    """Serialize `error` for `decode_error`."""
    fields: dict[str, Any] = {
        "code": error.code,
        "message": error.message,
        "facts": dict(error.facts),
    }
    if isinstance(error, StepError):
        fields |= {"error_class": error.error_class.value, "error_code": error.error_code}
    content = orjson.dumps(fields, default=str)
    if len(content) > _FACTS_BYTES_MAX:
        fields["facts"] = {}
        fields["message"] = details(error)
        content = orjson.dumps(fields, default=str)
    return content


def from_rpc(error: grpc.aio.AioRpcError) -> MoleculeError:
    """Return the error that the server raised, or the equivalent of a transport failure."""
    for key, value in error.trailing_metadata() or ():
        if key == METADATA_KEY and isinstance(value, bytes):
            return decode_error(value)
    return _from_transport_status(error.code(), error.details() or "")


@contextmanager
def translate_errors() -> Iterator[None]:
    """Convert gRPC errors raised inside the block to `MoleculeError`."""
    try:
        yield
    except grpc.aio.AioRpcError as error:
        raise from_rpc(error) from error


def decode_error(content: bytes) -> MoleculeError:
    """Reconstruct an error that was serialized by `encode_error`."""
    try:
        fields = orjson.loads(content)
        message, facts = str(fields["message"]), dict(fields["facts"])
        error_type = classes_by_code().get(fields["code"], MoleculeError)
        return _rebuild(error_type, message, facts, fields)
    except (orjson.JSONDecodeError, KeyError, TypeError, ValueError):
        return MoleculeError("the remote process failed, and its error could not be decoded")


def _rebuild(
    error_type: type[MoleculeError],
    message: str,
    facts: Mapping[str, Any],
    fields: Mapping[str, Any],
) -> MoleculeError:
    if issubclass(error_type, InvalidProcess):
        return InvalidProcess(tuple(Finding(**finding) for finding in facts.get("findings", ())))
    if issubclass(error_type, StepError):
        return StepError(
            message,
            error_class=ErrorClass(fields["error_class"]),
            error_code=str(fields["error_code"]),
            **facts,
        )
    # Bypass the subclass's `__init__`, which may build the message from other arguments.
    error = error_type.__new__(error_type)
    MoleculeError.__init__(error, message, **facts)
    return error


def _from_transport_status(code: grpc.StatusCode, description: str) -> MoleculeError:
    match code:
        case grpc.StatusCode.UNAVAILABLE if description.startswith(
            "failed to connect to all addresses"
        ):
            return Unavailable(f"the node cannot be reached: {description}")
        case grpc.StatusCode.DEADLINE_EXCEEDED:
            return DeadlineExceeded("the call timed out")
        case grpc.StatusCode.UNAUTHENTICATED:
            return Unauthenticated(description)
        case grpc.StatusCode.PERMISSION_DENIED:
            return Forbidden(description)
        case _ if code in _INTERRUPTED_STATUSES:
            # The request may have arrived before the connection was lost.
            return OutcomeUnknown(
                f"the connection to the node was lost during the call: {description}"
            )
        case _:
            return MoleculeError(f"the call failed: {code.name}: {description}")
