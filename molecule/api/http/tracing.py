"""Record a gateway span for each request that may start work.

Invariant: without a collector, the gateway creates no trace context, but it still propagates the
caller's context to executions.
"""

import secrets
from collections.abc import Mapping
from typing import Any, Final

from starlette.datastructures import Headers
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from molecule.model.encoding import trace_context
from molecule.model.encoding.trace_context import Sampling, TraceContext
from molecule.model.naming import http_path
from molecule.telemetry.span_recorder import Kind, Span, SpanRecorder, now_ns

_STATE: Final = "trace"
_READS: Final = ("GET", "HEAD", "OPTIONS")
_API: Final = "/api/v1"
_SUBMISSION_PATHS: Final = (f"{_API}/executions", f"{_API}/executions:batch")
"""Paths that name their span even if the request is rejected before it is routed."""
_SERVER_ERROR_STATUS: Final = 500


def parent_context(state: Mapping[str, Any], header: str | None) -> bytes:
    """Return the packed parent context for work that a request starts; empty if none."""
    context: bytes | None = state.get(_STATE)
    if context is not None:
        return context
    incoming = trace_context.parse_header(header)
    return incoming.packed if incoming is not None else b""


def sampled_trace_id(scope: Scope) -> str:
    """Return the request's trace id if the gateway samples it, otherwise an empty string."""
    context = trace_context.unpack(scope.get("state", {}).get(_STATE, b""))
    return context.trace.hex() if context is not None and context.sampling is Sampling.YES else ""


class TracingMiddleware:
    """ASGI middleware that records one span per request. Installed only if tracing is enabled."""

    def __init__(self, app: ASGIApp, spans: SpanRecorder) -> None:
        self._app = app
        self._spans = spans

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        is_read = scope["type"] != "http" or scope["method"] in _READS
        if is_read and not http_path.is_listener_request(scope.get("path", "")):
            await self._app(scope, receive, send)
            return
        incoming = trace_context.parse_header(Headers(scope=scope).get(trace_context.HEADER))
        context = self._spans.decide_sampling(_new_span_context(incoming))
        scope.setdefault("state", {})[_STATE] = context.packed
        code, started_ns = _SERVER_ERROR_STATUS, now_ns()

        async def capture_status(message: Message) -> None:
            nonlocal code
            if message["type"] == "http.response.start":
                code = message["status"]
            await send(message)

        try:
            await self._app(scope, receive, capture_status)
        finally:
            if context.sampling is Sampling.YES:
                parent = incoming.span if incoming is not None else b""
                self._spans.end(_span(scope, context, parent, started_ns=started_ns, code=code))


def _new_span_context(incoming: TraceContext | None) -> TraceContext:
    span = secrets.token_bytes(8)
    if incoming is not None:
        return TraceContext(incoming.trace, span, incoming.sampling)
    return TraceContext(secrets.token_bytes(16), span)


def _route(scope: Scope) -> str:
    path: str = scope["path"]
    if path in _SUBMISSION_PATHS:
        return path
    template = str(getattr(scope.get("route"), "path", ""))
    is_below = template and path.startswith(_API) and not template.startswith(_API)
    return f"{_API}{template}" if is_below else template or "other"


def _span(
    scope: Scope, context: TraceContext, parent: bytes, *, started_ns: int, code: int
) -> Span:
    """Build the request's span. It is named by route, because the path may contain user data."""
    route = _route(scope)
    return Span(
        f"{scope['method']} {route}",
        context,
        parent,
        started_ns,
        now_ns(),
        Kind.SERVER,
        {
            "http.request.method": scope["method"],
            "http.route": route,
            "http.response.status_code": code,
            "url.scheme": scope.get("scheme", "https"),
        },
        error=str(code) if code >= _SERVER_ERROR_STATUS else "",
    )
