"""Recognize the errors that GraphQL and JSON-RPC report with a success status.

Invariant: both the request and the response must have the protocol's form, so that ordinary data
with a field named `error` or `errors` is never taken for a refusal.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import parse_qsl

from molecule.connector_base.http.responses.error_responses import summarize
from molecule.connector_base.http.responses.response_bodies import parse_body

_GRAPHQL_DOCUMENT: Final = re.compile(
    r"(?:\s|#[^\n]*+)*+(?:(?:query|mutation|subscription|fragment)\b[^{]*+)?\{\s*+[A-Za-z_.#}]"
)
_GRAPHQL_ENDPOINT: Final = re.compile(r"/graphql(?:\.json)?/?$", re.IGNORECASE)
_GRAPHQL_KEYS: Final = frozenset({"data", "errors", "extensions"})
_MUTATION: Final = re.compile(r"\bmutation\b")
_THROTTLED: Final = ("THROTTLED", "RATE_LIMITED", "RATELIMITED")
_JSON_RPC_KEYS: Final = frozenset({"id", "result", "error", "version"})
_JSON_RPC_FAULTS: Final = (-32700, -32600, -32601, -32603)
"""Parse error, invalid request, unknown method and internal error."""
_REASONS_MAX: Final = 10


@dataclass(frozen=True, slots=True)
class Refusal:
    """An error in the body of a response."""

    code: str
    reason: str
    is_transient: bool = False
    is_partial: bool = False
    """Whether other parts of the request may have changed something."""
    is_inconclusive: bool = False
    """Whether the server did not run the request, so that the error cannot mean "not found"."""
    advice: str = ""


def may_report_error(content: bytes) -> bool:
    """Return False if `find_refusal` would certainly find nothing in this body."""
    return b'"error' in content


def find_refusal(base_url: str, message: Mapping[str, Any], body: Any) -> Refusal | None:
    """Return the error in `body`, which is the parsed response to the request `message`."""
    results = [one for one in _listed(body) if isinstance(one, dict)]
    if failed := [one for one in results if _is_json_rpc_error(one)]:
        calls = _calls(message)
        if any("method" in call and call.keys() & {"jsonrpc", "params"} for call in calls):
            return _json_rpc_refusal(failed, len(calls) if isinstance(body, list) else 1)
    if failed := [one for one in results if one.get("errors")]:
        calls = _calls(message)
        is_endpoint = _GRAPHQL_ENDPOINT.search(base_url + message["path"].partition("?")[0])
        if any(map(_is_graphql, calls)) or (is_endpoint and failed[0].keys() <= _GRAPHQL_KEYS):
            return _graphql_refusal(results, calls)
    return None


def _listed(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]


def _calls(message: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the calls in a request's body, or else in its query string."""
    content = message.get("content")
    if not content or not isinstance(content, bytes):
        return [dict(parse_qsl(message["path"].partition("?")[2]))]
    sent = parse_body(content, {}, strict=False, format_="json")
    if isinstance(sent, str):
        return [{"query": sent} if _GRAPHQL_DOCUMENT.match(sent) else dict(parse_qsl(sent))]
    return [call for call in _listed(sent) if isinstance(call, dict)]


def _is_json_rpc_error(result: Mapping[str, Any]) -> bool:
    # Version 1.0 has no `jsonrpc` member, and its error may be any value.
    return bool(result.get("error")) and ("jsonrpc" in result or result.keys() <= _JSON_RPC_KEYS)


def _json_rpc_refusal(failed: list[dict[str, Any]], call_count: int) -> Refusal:
    if call_count == 1:
        error = failed[0]["error"]
        return Refusal(
            "json_rpc_error",
            f"JSON-RPC error: {summarize(error)}",
            is_inconclusive=isinstance(error, dict) and error.get("code") in _JSON_RPC_FAULTS,
        )
    reasons = "; ".join(
        f"id {one.get('id')}: {summarize(one['error'])}" for one in failed[:_REASONS_MAX]
    )
    return Refusal(
        "json_rpc_error",
        f"{len(failed)} of {call_count} JSON-RPC calls failed: {reasons}",
        is_partial=len(failed) < call_count,
    )


def _is_graphql(call: Mapping[str, Any]) -> bool:
    query = call.get("query")
    if isinstance(query, str):
        return _GRAPHQL_DOCUMENT.match(query) is not None
    return "persistedQuery" in str(call.get("extensions"))


def _graphql_refusal(results: list[dict[str, Any]], calls: list[dict[str, Any]]) -> Refusal:
    errors = [
        error if isinstance(error, dict) else {"message": error}
        for result in results
        for error in _listed(result.get("errors") or [])
    ]
    may_write = any("query" not in call or _MUTATION.search(str(call["query"])) for call in calls)
    is_partial = may_write and any(
        value is not None
        for result in results
        if isinstance(result.get("data"), dict)
        for value in result["data"].values()
    )
    # An error with a path arose during execution, when an earlier mutation may have run.
    has_started = is_partial or (may_write and any(error.get("path") for error in errors))
    reasons = dict.fromkeys(map(_graphql_reason, errors[:_REASONS_MAX]))
    return Refusal(
        "graphql_error",
        f"GraphQL error: {'; '.join(reasons)}",
        is_transient=not has_started and all(map(_is_throttled, errors)),
        is_partial=is_partial,
        is_inconclusive=not any(error.get("path") for error in errors),
    )


def _graphql_reason(error: dict[str, Any]) -> str:
    reason = summarize(error.get("message") or error)
    path = ".".join(map(str, _listed(error.get("path") or [])))
    return f"{reason} (at {path})" if path else reason


def _is_throttled(error: Mapping[str, Any]) -> bool:
    extensions = error.get("extensions")
    code = extensions.get("code") if isinstance(extensions, dict) else None
    return (code or error.get("type")) in _THROTTLED
