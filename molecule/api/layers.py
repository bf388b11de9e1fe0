"""Provide ASGI middleware for request ids, concurrency limits, HEAD and unhandled errors."""

import asyncio
import secrets
from typing import Final

from starlette.requests import Request
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from molecule.api.problems import KEYS, answer_unknown, problem_of
from molecule.model.errors import OutcomeUnknown, Overloaded

_HEADERS: Final = (
    (b"strict-transport-security", b"max-age=31536000"),
    (b"x-content-type-options", b"nosniff"),
    (b"x-frame-options", b"DENY"),
    (b"referrer-policy", b"no-referrer"),
    (b"content-security-policy", b"default-src 'none'; frame-ancestors 'none'"),
    (b"cross-origin-resource-policy", b"same-origin"),
    (b"cache-control", b"no-store"),
)


class Naming:
    """ASGI middleware that assigns a request id and adds security headers to the response."""

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        name = secrets.token_hex(8)
        scope.setdefault("state", {})["request_id"] = name

        async def with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                own = {header for header, _ in message["headers"]}
                added = [pair for pair in _HEADERS if pair[0] not in own]
                named = (b"molecule-request", name.encode())
                message["headers"] = [*message["headers"], *added, named]
            await send(message)

        await self._app(scope, receive, with_headers)


class Bounding:
    """ASGI middleware that rejects requests beyond `http_requests_max`, except for `/livez`."""

    def __init__(self, app: ASGIApp, requests_max: int) -> None:
        self._app = app
        self._requests_max = requests_max
        self._held = 0

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        if scope["type"] != "http" or scope["path"] == "/livez":
            await self._app(scope, receive, send)
            return
        if self._held >= self._requests_max:
            message = (
                f"this gateway has reached its limit of {self._requests_max} concurrent "
                "requests (http_requests_max)"
            )
            error = Overloaded(message, limit="http_requests_max", allowed=self._requests_max)
            refusal = problem_of(error).response(request=scope["state"]["request_id"])
            await refusal(scope, receive, send)
            return
        self._held += 1
        try:
            await self._app(scope, receive, send)
        finally:
            self._held -= 1


class Heading:
    """ASGI middleware that serves HEAD as GET without a body.

    Listener paths are excluded, because a request to a listener starts an execution.
    """

    def __init__(self, app: ASGIApp, *, but_below: str) -> None:
        self._app = app
        self._but_below = but_below

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        is_head = scope["type"] == "http" and scope["method"] == "HEAD"
        if is_head and not scope["path"].startswith(self._but_below):
            # Copy the scope, because the server uses the original method to omit the body.
            scope = {**scope, "method": "GET"}
        await self._app(scope, receive, send)


class Shielding:
    """ASGI middleware that turns unhandled exceptions into error responses.

    It runs inside the request id middleware, so that these responses carry an id too.
    """

    def __init__(self, app: ASGIApp) -> None:
        self._app = app

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        has_begun = False

        async def note_begin(message: Message) -> None:
            nonlocal has_begun
            has_begun = True
            await send(message)

        try:
            await self._app(scope, receive, note_begin)
        except asyncio.CancelledError:
            # The shutdown grace period has ended. Tell the client that the outcome is unknown.
            if has_begun or scope["type"] != "http":
                raise
            keys = scope["state"].get(KEYS, {})
            stops = OutcomeUnknown(
                "this node is shutting down; retry on another node with the same idempotency key",
                **keys,
            )
            unknown = problem_of(stops).response(request=scope["state"]["request_id"])
            await unknown(scope, receive, send)
        except Exception as error:
            if has_begun or scope["type"] != "http":
                raise
            answer = await answer_unknown(Request(scope), error)
            await answer(scope, receive, send)
