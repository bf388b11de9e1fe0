"""Keep a browser's session in a cookie, and protect it against cross-site request forgery.

The cookie authenticates only the REST API, never a listener. A request that may change something
must also send a CSRF token in a header. The token is derived from the session's secret, so any
gateway can check it, and a page on another origin can neither read nor compute it.
"""

import contextlib
import hmac
from typing import Final

from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from molecule.api.http.api_context import request_caller
from molecule.api.http.node_client import NodeClient, build_read_request
from molecule.api.http.problem_details import problem_from_error
from molecule.model.errors import Forbidden, MoleculeError
from molecule.model.naming.bearer_secrets import SESSION_PREFIX
from molecule.model.operations.access import audit

COOKIE_PREFIX: Final = "__Host-molecule-"
"""Starts the name of every cookie of the API. A process can neither read nor set these."""
COOKIE: Final = f"{COOKIE_PREFIX}session"
CSRF_HEADER: Final = "molecule-csrf-token"
_REPORT_WAIT_S: Final = 1.0
_API: Final = "/api/v1/"
_SIGN_IN_PATHS: Final = ("/api/v1/auth/login", "/api/v1/auth/oidc")
"""Prefixes of the paths that ignore the cookie, so that an ended session cannot block a sign-in."""
_SAFE_METHODS: Final = frozenset({"GET", "HEAD"})


def csrf_token(secret: str) -> str:
    """Return the CSRF token of a session."""
    return hmac.new(secret.encode(), b"csrf", "sha256").hexdigest()


def set_session_cookie(response: Response, secret: str, *, lifetime_ms: int) -> None:
    """Store a session in the browser. A lifetime of 0 removes the cookie."""
    response.set_cookie(
        COOKIE, secret, max_age=lifetime_ms // 1000, secure=True, httponly=True, samesite="strict"
    )


def without_api_cookies(header: str) -> str:
    """Return a `Cookie` header without the cookies of the API."""
    return ";".join(pair for pair in header.split(";") if COOKIE_PREFIX not in pair).strip()


class SessionCookieMiddleware:
    """ASGI middleware that presents the session cookie to the API routes as a bearer token."""

    def __init__(self, app: ASGIApp, node_client: NodeClient) -> None:
        self._app, self._node_client = app, node_client

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle one ASGI request."""
        secret = _cookie_secret(scope)
        if secret:
            sent = Request(scope).headers.get(CSRF_HEADER, "").encode()
            is_safe = scope["method"] in _SAFE_METHODS
            if not is_safe and not hmac.compare_digest(sent, csrf_token(secret).encode()):
                await self._report_refusal(Request(scope), secret)
                error = Forbidden(
                    f"the header {CSRF_HEADER} is missing or wrong; send the `csrf_token` that "
                    "GET /api/v1/auth/whoami returns"
                )
                refusal = problem_from_error(error).response(request=scope["state"]["request_id"])
                await refusal(scope, receive, send)
                return
            scope["headers"] = [*scope["headers"], (b"authorization", f"Bearer {secret}".encode())]
        await self._app(scope, receive, send)

    async def _report_refusal(self, request: Request, secret: str) -> None:
        """Have the node process record the refusal in the audit log."""
        # The rest of the path may contain data, such as the key of a table row.
        resource = request.scope["path"].removeprefix(_API).partition("/")[0]
        report = build_read_request(
            audit.REPORT_CSRF_REFUSAL,
            f"{request.method} /{resource}",
            caller=request_caller(request)._replace(bearer=secret, reason="", site=""),
        )
        with contextlib.suppress(MoleculeError):
            await self._node_client.read(report, timeout_s=_REPORT_WAIT_S)


def _cookie_secret(scope: Scope) -> str:
    """Return the session that authenticates this request, or an empty string."""
    if scope["type"] != "http" or any(name == b"authorization" for name, _ in scope["headers"]):
        return ""
    if not scope["path"].startswith(_API) or scope["path"].startswith(_SIGN_IN_PATHS):
        return ""
    secret = Request(scope).cookies.get(COOKIE, "")
    return secret if secret.startswith(SESSION_PREFIX) else ""
