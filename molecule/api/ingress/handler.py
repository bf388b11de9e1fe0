"""Serve HTTP listeners at `/in/ENVIRONMENT/PATH` by submitting executions.

A hub also serves its sites' listeners, at `/sites/SITE/in/ENVIRONMENT/PATH`.

The node process, not the gateway, authorizes the caller and chooses the version.

Invariant: an execution's error message is never returned to a listener's caller.
"""

import contextlib
import time
from functools import partial
from typing import Any, Final

from fastapi import APIRouter
from starlette.requests import Request
from starlette.responses import Response

from molecule.api.http import retry, submissions
from molecule.api.http.api_context import (
    ApiContext,
    json_response,
    with_definite_errors,
)
from molecule.api.http.node_client import Caller, build_act_request
from molecule.api.http.problem_details import (
    MethodNotAllowed,
    Problem,
    handle_unexpected_error,
    problem_from_error,
)
from molecule.api.http.raw_request import RawRequest
from molecule.api.http.submissions import SubmissionOutcome, SubmissionTarget
from molecule.api.ingress import capture, client_certificate, cors, origin_isolation, request_parser
from molecule.api.ingress.rate_limit import ListenerRateLimiter
from molecule.api.ingress.route_table import ListenerRoute, RouteTable, SiteRouteTables
from molecule.api.middleware.large_body_auth import LargeBodyAuthenticator
from molecule.component.http.listener_protocols import CHECKED_AUTHS, is_valid_response_header
from molecule.model import errors
from molecule.model.codec import lossless_json
from molecule.model.naming import http_path
from molecule.model.operations.gateway import (
    AUTHENTICATE_LISTENER_REQUEST,
    RECORD_LISTENER_REFUSAL,
    ListenerRefusalArguments,
    ListenerRequestArguments,
)
from molecule.model.runtime.execution_states import ACTIVE, ExecutionState
from molecule.wire.v1.door_pb2 import Submission, SubmitResult, UnverifiedRequest

PREFIX: Final = "/in/"
_SITES_PREFIX: Final = "/sites/"
METHODS: Final = ["GET", "POST", "PUT", "PATCH", "DELETE"]
_ROUTED: Final = [*METHODS, "HEAD", "OPTIONS", "QUERY", "TRACE"]
"""The route table refuses the other methods, because only it knows those that a path allows."""
_BODY: Final = "listener_body"
_RECORD_WITHIN_S: Final = 1.0
_RECORDED_LENGTH_MAX: Final = 500
_KEY_HEADER: Final = "idempotency-key"
_EXECUTION_HEADER: Final = "molecule-execution"
_REPEATED_HEADER: Final = "molecule-repeated-key"


def router(endpoints: ListenerEndpoints) -> APIRouter:
    """Build the catch-all routes for listeners. They are user-defined, so OpenAPI omits them."""
    routes = APIRouter()

    @routes.api_route(PREFIX + "{below:path}", methods=_ROUTED, include_in_schema=False)
    async def serve_own(request: Request) -> Response:
        return await endpoints.serve_own(RawRequest.of(request))

    @routes.api_route(
        _SITES_PREFIX + "{site}/in/{below:path}", methods=_ROUTED, include_in_schema=False
    )
    async def serve_site(request: Request) -> Response:
        return await endpoints.serve_site(RawRequest.of(request))

    return routes


class ListenerEndpoints:
    """The listener endpoints, which both the router and the fast path call."""

    def __init__(self, api: ApiContext) -> None:
        build_table = partial(RouteTable, api.node_client, api.limits, api.retry_timing)
        self._api = api
        self._own_table, self._site_tables = build_table(), SiteRouteTables(build_table)
        self._rate_limiter = ListenerRateLimiter(api.limits.callers_paced_max)
        self._authenticator = LargeBodyAuthenticator(api.node_client, api.limits)

    async def serve_own(self, request: RawRequest) -> Response:
        """Serve a request to a listener of this cluster, or a test call."""
        if request.scope["path"].startswith(http_path.CAPTURE_PREFIX):
            return await capture.serve(request, self._api)
        return await self._serve(request, self._own_table, PREFIX)

    async def serve_site(self, request: RawRequest) -> Response:
        """Serve a request to a listener of one of this hub's sites."""
        return await self._serve(request, self._site_tables, _SITES_PREFIX)

    async def _serve(
        self, request: RawRequest, route_table: RouteTable | SiteRouteTables, prefix: str
    ) -> Response:
        parts = request_parser.path_segments(request, prefix)
        if method := cors.preflight_method(request):
            with contextlib.suppress(MethodNotAllowed):
                route, _ = await route_table.find(method, parts, revalidate=True)
                if route.cors:
                    return cors.preflight_response(request, method, route.cors)
        route, parameters = await route_table.find(request.scope["method"], parts)
        serving = self._serve_route(request, route_table, parts, route, parameters)
        if not route.cors:
            return await serving
        try:
            response = await serving
        except errors.MoleculeError as error:
            response = problem_from_error(error).response(request=request.id)
        except Exception as error:  # noqa: BLE001  # logged, and reported as an internal error
            response = await handle_unexpected_error(Request(request.scope), error)
        cors.add_headers(response, request, route.cors)
        return response

    async def _serve_route(
        self,
        request: RawRequest,
        route_table: RouteTable | SiteRouteTables,
        parts: list[str],
        route: ListenerRoute,
        parameters: dict[str, str],
    ) -> Response:
        api, method = self._api, request.scope["method"]
        try:
            self._rate_limiter.check(route, request.host, now_s=api.retry_timing.now_s())
            # With `auth: hmac`, the body (up to `max_body`) must be read before the caller can be
            # authenticated.
            if route.auth in ("token", "oidc"):
                try:
                    await self._authenticator.check(request)
                except errors.Unauthenticated as error:
                    await _record_refusal(request, api, route, error)
                    raise
            return await _handle_request(request, api, route, parameters)
        except errors.NotFound:
            # The process changed since the route table was loaded, so reload the table.
            route_table.invalidate(route)
            route, parameters = await route_table.find(method, parts)
            if route.site:
                # A site's table can be old, and the caller should not notice that.
                with contextlib.suppress(errors.NotFound):
                    return await _handle_request(request, api, route, parameters)
        except errors.MoleculeError as error:
            if error.facts.get("ping"):
                return _ping_response(error, route)
            if route.reply == "empty" and isinstance(error, errors.Unauthenticated):
                return Response(status_code=error.http)
            if not route.site or not error.definite:
                raise
            # The request may have been refused under rules that the site no longer has.
            current, _ = await route_table.find(method, parts, revalidate=True)
            if current == route:
                raise
        raise errors.Unavailable("the listener has just been changed; retry the request")


async def _handle_request(
    request: RawRequest, api: ApiContext, route: ListenerRoute, parameters: dict[str, str]
) -> Response:
    limits, caller = api.limits, request.caller(site=route.site)
    if route.auth == "mtls":
        certificate = request.scope.get(client_certificate.SCOPE_KEY)
        name = client_certificate.caller_name(certificate, now_s=time.time())
        caller = caller._replace(bearer="", certificate=name)
    try:
        request_parser.check_slashes(parameters, route.slash_parameters)
        key = submissions.request_key(request, limits=limits)
        content_type = request_parser.parse_content_type(request, body_mode=route.body)
        body = await _receive_body(request, api, route)
    except (errors.InvalidInput, errors.LimitExceeded) as error:
        await _record_refusal(request, api, route, error)
        raise
    target = SubmissionTarget(
        route.process,
        route.environment,
        "",
        listener=f"{route.method} {route.path}",
        admitted=route.auth if route.site else await _authenticate(request, api, route, body),
        unverified=_unverified_request(request, route, body),
        routes_tag=route.routes_tag,
    )
    try:
        content, digest = request_parser.submission_input(
            request,
            name=route.process,
            path=parameters,
            body=body,
            content_type=content_type,
            body_mode=route.body,
            token_in=route.token_in,
        )
    except (errors.InvalidInput, errors.LimitExceeded) as error:
        if target.unverified is not None and isinstance(error, errors.InvalidInput):
            await _authenticate_at_site(api, target, caller)
        await _record_refusal(request, api, route, error, is_authenticated=bool(target.admitted))
        raise
    work = submissions.submit(
        api.node_client,
        target,
        [Submission(idempotency_key=key, input=content, content=digest)],
        caller=caller,
        wait_ms=min(route.timeout_ms, limits.wait_ms_max) if route.reply == "result" else 0,
        retry_timing=api.retry_timing,
        admission=api.admission,
        limits=limits,
        keep_rejections=True,
    )
    (answer,) = await request.cancel_on_disconnect(work)
    return _build_response(answer, route, request)


async def _record_refusal(
    request: RawRequest,
    api: ApiContext,
    route: ListenerRoute,
    error: errors.MoleculeError,
    *,
    is_authenticated: bool = False,
) -> None:
    """Report a refusal that the node process cannot see, because nothing is submitted."""
    if route.site or error.retryable:
        return
    caller = request.caller()
    arguments = ListenerRefusalArguments(
        environment=route.environment,
        code=error.code,
        message=error.message[:_RECORDED_LENGTH_MAX].encode(errors="replace").decode(),
        # Only a worker knows the header of a signature.
        has_credentials=route.auth not in ("token", "oidc") or bool(caller.bearer),
        is_authenticated=is_authenticated,
    )
    report = build_act_request(RECORD_LISTENER_REFUSAL, route.process, arguments, caller=caller)
    with contextlib.suppress(errors.MoleculeError):  # The caller needs the original error.
        await api.node_client.act(report, timeout_s=_RECORD_WITHIN_S)


async def _receive_body(request: RawRequest, api: ApiContext, route: ListenerRoute) -> bytes:
    """Return the request's body, which is kept in case the request is matched again."""
    limits, state = api.limits, request.state
    allowed = min(route.body_bytes_max, limits.submission_body_bytes_max)
    if _BODY not in state:
        state[_BODY] = await request.body(limits=limits, limit="max_body", allowed=allowed)
    body: bytes = state[_BODY]
    if len(body) > allowed:
        raise errors.LimitExceeded(limit="max_body", allowed=allowed, asked=len(body))
    return body


async def _authenticate(
    request: RawRequest, api: ApiContext, route: ListenerRoute, body: bytes
) -> str:
    """Verify the listener's own authentication against the raw body, and return its kind.

    Returns "" if the listener has none, in which case the node process authenticates the caller.
    Raises `Unauthenticated`.
    """
    if route.auth not in CHECKED_AUTHS:
        return ""
    arguments = ListenerRequestArguments(
        environment=route.environment,
        listener=f"{route.method} {route.path}",
        headers=request_parser.signature_inputs(request),
        token_in=route.token_in,
    )
    act_request = build_act_request(
        AUTHENTICATE_LISTENER_REQUEST,
        route.process,
        arguments,
        caller=request.caller(),
        files={"body": body},
    )
    pending = retry.call_with_retries(
        lambda left_s: api.node_client.act(act_request, timeout_s=left_s),
        retry_timing=api.retry_timing,
        within_s=api.limits.gateway_wait_for_leader_ms / 1000,
    )
    await with_definite_errors(pending)
    return route.auth


def _unverified_request(
    request: RawRequest, route: ListenerRoute, body: bytes
) -> UnverifiedRequest | None:
    """Return what a site verifies together with the submission, which saves a round trip."""
    if not route.site or route.auth not in CHECKED_AUTHS:
        return None
    headers = request_parser.signature_inputs(request)
    if request.caller().bearer:
        del headers["authorization"]  # The token may be valid at the hub.
    return UnverifiedRequest(headers=headers, body=b"" if route.auth == "basic" else body)


async def _authenticate_at_site(api: ApiContext, target: SubmissionTarget, caller: Caller) -> None:
    """Have the site verify a request without submitting it. A 401 takes precedence over a 400."""
    await submissions.submit(
        api.node_client,
        target,
        [],
        caller=caller,
        wait_ms=0,
        retry_timing=api.retry_timing,
        admission=api.admission,
        limits=api.limits,
    )


def _build_response(
    answer: SubmissionOutcome, route: ListenerRoute, request: RawRequest
) -> Response:
    name = request.id
    if answer.problem is not None or answer.result is None:
        problem = answer.problem
        if problem is not None and problem.status == errors.NotFound.http:
            raise errors.NotFound(problem.detail)
        return _problem_response(problem, request=name)
    result = answer.result
    headers = {
        _KEY_HEADER: result.idempotency_key or answer.idempotency_key,
        _EXECUTION_HEADER: result.execution,
        **({_REPEATED_HEADER: "true"} if result.repeated_key else {}),
    }
    if route.reply == "empty":
        return Response(headers=headers)
    if route.reply == "accepted":
        body = {"execution": result.execution, "idempotency_key": headers[_KEY_HEADER]}
        return json_response(body, status=202, headers=headers)
    if result.HasField("answer"):
        return _explicit_response(result, route, headers)
    if result.state == ExecutionState.COMPLETED and submissions.is_result_retained(result):
        return json_response(_values(result), headers=headers)
    response = _problem_response(_execution_problem(result), request=name)
    response.headers.update(headers)
    return response


def _ping_response(error: errors.MoleculeError, route: ListenerRoute) -> Response:
    """Return the response to a request with which a sender tests the listener's URL."""
    handshake: Any = error.facts.get("handshake")
    if handshake is None:
        return Response() if route.reply == "empty" else json_response({"ping": True}, headers={})
    # Any caller may choose the challenge, so a browser must never take it for a page or a script.
    plain = {"content-type": "text/plain; charset=utf-8"}
    response = Response(handshake["body"])
    # The response may come from a site, which the hub does not trust.
    headers = {k: v for k, v in handshake["headers"].items() if is_valid_response_header(k, v)}
    requested = (headers | plain).items()
    for name, value in origin_isolation.response_headers(requested, has_sign_in=route.has_sign_in):
        response.headers.append(name, value)
    return response


def _explicit_response(
    result: SubmitResult, route: ListenerRoute, headers: dict[str, str]
) -> Response:
    """Return the response set by a `respond` step, regardless of how the execution ended."""
    answer = result.answer
    response = Response(answer.body, status_code=answer.status)
    requested = {header.name: header.value for header in answer.headers}.items()
    for name, value in origin_isolation.response_headers(requested, has_sign_in=route.has_sign_in):
        response.headers.append(name, value)
    response.headers.update(headers)
    return response


def _problem_response(problem: Problem | None, *, request: str) -> Response:
    if problem is None:
        problem = Problem(
            "internal", 500, "the gateway received no result for the submission", False, False
        )
    return problem.response(request=request)


def _values(result: SubmitResult) -> list[Any]:
    return [document["value"] for document in lossless_json.loads_stored(result.result or b"[]")]


def _execution_problem(result: SubmitResult) -> Problem:
    """Return the problem for an execution without a result, omitting its error message."""
    facts: dict[str, object] = {"execution": result.execution}
    if result.error_code:
        facts["error_code"] = result.error_code
    if result.state in ACTIVE:
        message = "the execution was accepted but did not finish in time; it is still running"
        return Problem("not_ended_in_time", 504, message, True, False, facts)
    if result.volatile and result.error_code == errors.DeadlineExceeded.code:
        message = "the volatile execution did not finish in time and was stopped"
        return Problem("not_ended_in_time", 504, message, True, False, facts)
    if result.state == ExecutionState.COMPLETED:
        message = "the execution completed, but its result has been purged"
        return Problem("purged", 410, message, False, False, facts)
    if result.state == ExecutionState.FAILED:
        message = "the execution failed"
        return Problem("execution_failed", 502, message, False, True, facts)
    if result.state == ExecutionState.CANCELLED:
        message = "the execution was cancelled"
        return Problem("execution_cancelled", 502, message, False, True, facts)
    message = "the execution is parked and needs an operator's attention"
    return Problem("execution_parked", 502, message, False, False, facts)
