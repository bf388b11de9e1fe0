"""Apply a listener's `cors` setting, which lets the pages of other origins call it.

Invariant: no response allows credentials, so a page cannot act with its visitor's cookies or client
certificate. It must send a token of its own.
"""

from collections.abc import Sequence
from typing import Final

from starlette.responses import Response

from molecule.api.http.problem_details import Problem
from molecule.api.http.raw_request import RawRequest

_ALLOW_ORIGIN: Final = "access-control-allow-origin"
_PREFLIGHT_KEPT_S: Final = 600


def preflight_method(request: RawRequest) -> str | None:
    """Return the method that a preflight request asks about, or None for any other request."""
    if request.scope["method"] != "OPTIONS" or not request.header(b"origin"):
        return None
    return request.header(b"access-control-request-method")


def preflight_response(request: RawRequest, method: str, origins: Sequence[str]) -> Response:
    """Answer a preflight request, which has no credentials and starts no execution."""
    allowed = _allowed_origin(request, origins)
    if allowed is None:
        message = "pages of this origin may not call the listener; add the origin to its `cors`"
        return Problem("forbidden", 403, message, False, True).response(request=request.id)
    headers = {
        _ALLOW_ORIGIN: allowed,
        "access-control-allow-methods": method,
        "access-control-max-age": str(_PREFLIGHT_KEPT_S),
        "vary": "Origin, Access-Control-Request-Method, Access-Control-Request-Headers",
    }
    # The wildcard would not cover `Authorization`.
    if requested := request.header(b"access-control-request-headers"):
        headers["access-control-allow-headers"] = requested
    return Response(status_code=204, headers=headers)


def add_headers(response: Response, request: RawRequest, origins: Sequence[str]) -> None:
    """Let only the listed origins read a response, whatever a `respond` step has set."""
    headers = response.headers
    del headers[_ALLOW_ORIGIN], headers["access-control-allow-credentials"]
    headers.add_vary_header("Origin")
    if allowed := _allowed_origin(request, origins):
        headers[_ALLOW_ORIGIN] = allowed
        headers.setdefault("access-control-expose-headers", "*")


def _allowed_origin(request: RawRequest, origins: Sequence[str]) -> str | None:
    origin = "*" if "*" in origins else request.header(b"origin")
    return origin if origin in origins else None
