"""Serve `/auth/oidc`: sign in through the OpenID Connect provider. No route needs credentials."""

import functools
import re
import secrets
from collections.abc import Awaitable, Callable
from typing import Final, Literal
from urllib.parse import quote, unquote

import orjson
from fastapi import APIRouter, Request
from pydantic import BaseModel, Field
from starlette.responses import RedirectResponse, Response

from molecule.api.access import sign_in_page
from molecule.api.access.sessions import NewSessionShape
from molecule.api.access.users import client_host
from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext, json_response
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.middleware.session_cookie import COOKIE_PREFIX, csrf_token, set_session_cookie
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.operations.access import identity
from molecule.model.operations.declaration.parameters import Parameter
from molecule.model.schemas.base_models import ClosedModel, OpenShape

_COOKIE: Final = f"{COOKIE_PREFIX}oidc"
"""Holds the secret of a sign-in and the path to return to, separated by a dot."""
_SIGN_IN_WITHIN_S: Final = 600
_NEXT: Final = Parameter("next", "Path on this cluster to which the browser returns afterwards.")
_LOCAL_PATH: Final = re.compile(r"/(?![/\\])[!-~]*")
"""Browsers read a path that starts with two slashes, or a slash and a backslash, as a host."""
_CALLBACK: Final = (
    Parameter("code", "The authorization code."),
    Parameter("state", "The value that ties the response to this browser's sign-in."),
    Parameter("iss", "The issuer of the response."),
    Parameter("error", "The provider's error code, if the sign-in failed."),
    Parameter("error_description", "The provider's explanation of the error."),
)


class AuthorizationShape(BaseModel):
    """The provider's sign-in page, which is also in the `Location` header."""

    url: str


class DevicePollShape(OpenShape):
    """The progress of a device authorization. When signed in, it has the fields of a session."""

    state: Literal["authorization_pending", "slow_down", "signed_in"]
    token: str | None = None


class DevicePollBody(ClosedModel):
    """A request for the session of a device authorization."""

    device_code: str = Field(min_length=1, max_length=4096)


_Route = Callable[[Request], Awaitable[Response]]


def _with_refusal_page(route: _Route) -> _Route:
    """Show an error as a page if a browser navigated to the route. Other clients get JSON."""

    @functools.wraps(route)
    async def respond(request: Request) -> Response:
        try:
            return await route(request)
        except MoleculeError as error:
            if "text/html" not in request.headers.get("accept", ""):
                raise
            path = request.query_params.get("next") or _read_sign_in_cookie(request)[1]
            is_page = _LOCAL_PATH.fullmatch(path) and not path.startswith("/api/")
            return sign_in_page.refusal(error, request, back=path if is_page else "/")

    return respond


def router(api: ApiContext) -> APIRouter:
    """Build the router for single sign-on."""
    routes = APIRouter(tags=["access"])

    @serves(
        routes,
        identity.START_OIDC_SIGN_IN,
        **response_docs(AuthorizationShape, status=303),
        openapi_extra=query_parameters.parameter_docs([_NEXT]),
    )
    @_with_refusal_page
    async def start_oidc_sign_in(request: Request) -> Response:
        """Redirect a browser to the identity provider."""
        next_path = query_parameters.validate(request, [_NEXT], limits=api.limits).get("next", "")
        if next_path and not _LOCAL_PATH.fullmatch(next_path):
            raise InvalidInput("next must be a path on this cluster, such as /", field="next")
        arguments = identity.AuthorizationArguments(secret=secrets.token_urlsafe(32))
        started = await api.act(request, identity.START_OIDC_SIGN_IN, "", arguments)
        view = orjson.loads(bytes(started.body))
        response = json_response(view, status=303, headers={"location": view["url"]})
        value = f"{arguments['secret']}.{quote(next_path, safe='')}"
        _set_sign_in_cookie(response, value, _SIGN_IN_WITHIN_S)
        return response

    @serves(
        routes,
        identity.FINISH_OIDC_SIGN_IN,
        **response_docs(NewSessionShape),
        openapi_extra=query_parameters.parameter_docs(_CALLBACK),
    )
    @_with_refusal_page
    async def finish_oidc_sign_in(request: Request) -> Response:
        """Set the session cookie, and redirect to `next` if the sign-in named one."""
        secret, next_path = _read_sign_in_cookie(request)
        # Providers add parameters of their own, which OAuth 2.0 requires clients to ignore.
        query = request.query_params
        known = {each.name: query[each.name] for each in _CALLBACK if each.name in query}
        arguments = identity.CallbackArguments(
            secret=secret, response=known, address=client_host(request)
        )
        finished = await api.act(request, identity.FINISH_OIDC_SIGN_IN, "", arguments)
        session = orjson.loads(bytes(finished.body))
        token = session.pop("token")
        response = (
            RedirectResponse(next_path, status_code=303)
            if _LOCAL_PATH.fullmatch(next_path)
            else json_response({**session, "csrf_token": csrf_token(token)}, headers={})
        )
        lifetime_ms = session["expires_at_ms"] - session["created_at_ms"]
        set_session_cookie(response, token, lifetime_ms=lifetime_ms)
        _set_sign_in_cookie(response, "", 0)
        return response

    @serves(
        routes,
        identity.POLL_DEVICE_SIGN_IN,
        **response_docs(DevicePollShape),
        openapi_extra=request_body_docs(DevicePollBody),
    )
    async def poll_device_sign_in(request: Request) -> Response:
        """Return a session once the user has confirmed the device authorization."""
        body = await api.small_body(request, DevicePollBody)
        arguments = identity.DeviceArguments(
            device_code=body.device_code, address=client_host(request)
        )
        return await api.act(request, identity.POLL_DEVICE_SIGN_IN, "", arguments)

    return routes


def _read_sign_in_cookie(request: Request) -> tuple[str, str]:
    secret, _, next_path = unquote(request.cookies.get(_COOKIE, "")).partition(".")
    return secret, next_path


def _set_sign_in_cookie(response: Response, value: str, lifetime_s: int) -> None:
    # A browser would not send a strict cookie with the provider's redirect.
    response.set_cookie(
        _COOKIE, value, max_age=lifetime_s, secure=True, httponly=True, samesite="lax"
    )
