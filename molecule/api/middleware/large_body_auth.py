"""Authenticate the caller before reading a large request body.

Otherwise, unauthenticated clients could make the gateway buffer one large body per allowed request.

Invariant: this check never rejects a caller that the node process would accept.
"""

import hashlib
from typing import Final

from starlette.requests import Request
from starlette.types import ASGIApp, Receive, Scope, Send

from molecule.api.http.api_context import request_caller
from molecule.api.http.node_client import NodeClient
from molecule.api.http.problems import problem_from_error
from molecule.config import Limits
from molecule.model.errors import MoleculeError, Unauthenticated
from molecule.wire.v1.door_pb2 import AwaitRequest

_LARGE_BYTES: Final = 16 * 1024
_API: Final = "/api/v1/"
_JOIN: Final = "/api/v1/cluster/join"
"""A joining node has no API token. Its join secret is in the request body."""


class LargeBodyAuthenticator:
    """Checks an API token with the node process before the first large body sent with it."""

    def __init__(self, node_client: NodeClient, limits: Limits) -> None:
        self._node_client = node_client
        self._within_s = limits.probe_ms_max / 1000
        self._accepted_digest = b""
        """The digest of the last accepted token. The request itself is still authorized as
        usual.
        """

    async def check(self, request: Request) -> None:
        """Raise `Unauthenticated` if the request has a large body and an invalid API token."""
        if not _is_large(request.scope):
            return
        caller = request_caller(request)
        digest = hashlib.sha256(caller.bearer.encode()).digest()
        if digest == self._accepted_digest:
            return
        # This request waits for no executions and returns nothing, so it checks only the token.
        probe = AwaitRequest(credentials=caller.credentials())
        try:
            await self._node_client.wait_for(probe, timeout_s=self._within_s)
        except Unauthenticated:
            raise
        except MoleculeError:
            return  # The node process is down, or will report the missing permission itself.
        self._accepted_digest = digest


class LargeBodyAuthMiddleware:
    """ASGI middleware that authenticates large API requests. Listeners apply their own rules."""

    def __init__(self, app: ASGIApp, node_client: NodeClient, limits: Limits) -> None:
        self._app, self._authenticator = app, LargeBodyAuthenticator(node_client, limits)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        if scope["type"] == "http" and scope["path"].startswith(_API) and scope["path"] != _JOIN:
            try:
                await self._authenticator.check(Request(scope))
            except Unauthenticated as error:
                refusal = problem_from_error(error).response(request=scope["state"]["request_id"])
                await refusal(scope, receive, send)
                return
        await self._app(scope, receive, send)


def _is_large(scope: Scope) -> bool:
    headers = dict(scope["headers"])
    length = headers.get(b"content-length", b"")
    return b"transfer-encoding" in headers or (length.isdigit() and int(length) > _LARGE_BYTES)
