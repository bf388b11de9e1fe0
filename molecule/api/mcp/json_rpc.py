"""The JSON-RPC errors of the MCP endpoint."""

from http import HTTPStatus
from typing import Any, Final

PARSE_ERROR: Final = -32700
INVALID_REQUEST: Final = -32600
METHOD_NOT_FOUND: Final = -32601
INVALID_PARAMS: Final = -32602
INTERNAL_ERROR: Final = -32603
HEADER_MISMATCH: Final = -32020
UNSUPPORTED_VERSION: Final = -32022


class RpcError(Exception):
    """A JSON-RPC error, with the HTTP status of its response."""

    def __init__(
        self, code: int, message: str, status: int = HTTPStatus.OK, data: Any = None
    ) -> None:
        super().__init__(message)
        self.status = status
        self.body = {"code": code, "message": message} | ({"data": data} if data else {})


def as_object(value: Any, name: str) -> dict[str, Any]:
    """Return an optional member that must be an object. Raises `RpcError`."""
    if value is not None and not isinstance(value, dict):
        raise RpcError(INVALID_PARAMS, f"{name} must be an object")
    return value or {}
