"""Decide which revision of the protocol a request uses, and validate its metadata.

A legacy client starts with `initialize`. From revision 2026-07-28, each request instead names its
revision in `_meta`, and repeats parts of its body in headers.
"""

import base64
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, Final

from molecule.api.mcp import json_rpc
from molecule.api.mcp.json_rpc import RpcError

CURRENT: Final = "2026-07-28"
LEGACY: Final = ("2025-11-25", "2025-06-18", "2025-03-26")
"""Newest first."""
SUPPORTED: Final = (CURRENT, *LEGACY)
META_PREFIX: Final = "io.modelcontextprotocol/"
_VERSION_HEADER: Final = "mcp-protocol-version"


def is_legacy(headers: Mapping[str, str], method: Any, params: Mapping[str, Any]) -> bool:
    """Return whether a request uses a `LEGACY` revision. Raises `RpcError` if it is invalid."""
    meta = json_rpc.as_object(params.get("_meta"), "_meta")
    declared = meta.get(f"{META_PREFIX}protocolVersion")
    if declared is not None and declared not in LEGACY:
        _check_header(headers, _VERSION_HEADER, declared)
    version = headers.get(_VERSION_HEADER, LEGACY[-1])
    if version not in SUPPORTED:
        raise RpcError(
            json_rpc.UNSUPPORTED_VERSION,
            f"unsupported MCP-Protocol-Version; use one of {', '.join(SUPPORTED)}",
            HTTPStatus.BAD_REQUEST,
            {"supported": list(SUPPORTED), "requested": version},
        )
    if version in LEGACY or (method == "initialize" and declared is None):
        return True
    if declared is None or not isinstance(meta.get(f"{META_PREFIX}clientCapabilities"), dict):
        message = f"_meta must have {META_PREFIX}protocolVersion and clientCapabilities"
        raise RpcError(json_rpc.INVALID_PARAMS, message, HTTPStatus.BAD_REQUEST)
    _check_header(headers, _VERSION_HEADER, declared)
    _check_header(headers, "mcp-method", method)
    if method == "tools/call":
        _check_header(headers, "mcp-name", params.get("name"))
    return False


def _check_header(headers: Mapping[str, str], name: str, expected: Any) -> None:
    """Reject a request that a proxy could route by other values than those that it runs with."""
    value = headers.get(name)
    if name == "mcp-name" and value and value.startswith("=?base64?") and value.endswith("?="):
        try:
            value = base64.b64decode(value[len("=?base64?") : -2], validate=True).decode()
        except ValueError:
            value = None
    if value is None or value != expected:
        message = f"the header {name} is missing or differs from the body; send the same value"
        raise RpcError(json_rpc.HEADER_MISMATCH, message, HTTPStatus.BAD_REQUEST)
