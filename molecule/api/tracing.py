"""Record a gateway span for each request that may start work.

Invariant: without a collector, the gateway creates no trace context, but it still propagates the
caller's context to executions.
"""

import secrets
from typing import Final

from starlette.datastructures import Headers
from starlette.requests import Request
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from molecule.api.plain import is_plain
from molecule.model import trace_context
from molecule.model.trace_context import Sampling, TraceContext
from molecule.telemetry.spans import Kind, Span, Spans, now_ns

_STATE: Final = "trace"
_READS: Final = ("GET", "HEAD", "OPTIONS")
_API: Final = "/api/v1"
_LISTENERS: Final = "/in/"
_SERVER_FAULT: Final = 500


def came_with(request: Request) -> bytes:
    """Return the packed parent context for work that this request starts; empty if none."""
    own: bytes | None = request.scope.get("state", {}).get(_STATE)
    if own is not None:
        return own
    told = trace_context.read(request.headers.get(trace_context.HEADER))
    return told.packed if told is not None else b""


def recorded(scope: Scope) -> str:
    """Return the request's trace id if the gateway samples it, otherwise an empty string."""
    own = trace_context.unpacked(scope.get("state", {}).get(_STATE, b""))
    return own.trace.hex() if own is not None and own.sampling is Sampling.YES else ""


class Tracing:
    """ASGI middleware that records one span per request. Installed only if tracing is enabled."""

    def __init__(self, app: ASGIApp, spans: Spans) -> None:
        self._app = app
        self._spans = spans

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        is_read = scope["type"] != "http" or scope["method"] in _READS
        if is_read and not scope.get("path", "").startswith(_LISTENERS):
            await self._app(scope, receive, send)
            return
        before = trace_context.read(Headers(scope=scope).get(trace_context.HEADER))
        own = self._spans.decided(_begun(before))
        scope.setdefault("state", {})[_STATE] = own.packed
        code, began_ns = _SERVER_FAULT, now_ns()

        async def note_status(message: Message) -> None:
            nonlocal code
            if message["type"] == "http.response.start":
                code = message["status"]
            await send(message)

        try:
            await self._app(scope, receive, note_status)
        finally:
            if own.sampling is Sampling.YES:
                parent = before.span if before is not None else b""
                self._spans.end(_span(scope, own, parent, began_ns=began_ns, code=code))


def _begun(before: TraceContext | None) -> TraceContext:
    span = secrets.token_bytes(8)
    if before is not None:
        return TraceContext(before.trace, span, before.sampling)
    return TraceContext(secrets.token_bytes(16), span)


def _route(scope: Scope) -> str:
    path: str = scope["path"]
    if is_plain(path):
        return path
    found = str(getattr(scope.get("route"), "path", ""))
    is_below = found and path.startswith(_API) and not found.startswith(_API)
    return f"{_API}{found}" if is_below else found or "other"


def _span(scope: Scope, own: TraceContext, parent: bytes, *, began_ns: int, code: int) -> Span:
    """Build the request's span. It is named by route, because the path may contain user data."""
    route = _route(scope)
    return Span(
        f"{scope['method']} {route}",
        own,
        parent,
        began_ns,
        now_ns(),
        Kind.SERVER,
        {
            "http.request.method": scope["method"],
            "http.route": route,
            "http.response.status_code": code,
            "url.scheme": scope.get("scheme", "https"),
        },
        error=str(code) if code >= _SERVER_FAULT else "",
    )
