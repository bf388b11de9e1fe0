"""Serve HTTP listeners at `/in/ENVIRONMENT/PATH` by submitting executions.

The node process, not the gateway, authorizes the caller and chooses the version.

Invariant: an execution's error message is never returned to a listener's caller.
"""

from typing import Any, Final

import orjson
from fastapi import APIRouter
from starlette.requests import Request
from starlette.responses import Response

from molecule.api import bodies, hold, incoming, submissions
from molecule.api.attached import attached
from molecule.api.knocking import Knock
from molecule.api.paces import Paces
from molecule.api.problems import Problem
from molecule.api.routes import Route, Routes
from molecule.api.submissions import Answered, Target
from molecule.api.surface import Surface, asker, json_answer, nothing_happened
from molecule.component.listening import CHECKED_AUTHS
from molecule.model.errors import DeadlineExceeded, NotFound, Unavailable
from molecule.model.execution import ACTIVE, ExecutionState
from molecule.wire.v1.door_pb2 import ActRequest, Submission, SubmitResult

PREFIX: Final = "/in/"
_METHODS: Final = ["GET", "POST", "PUT", "PATCH", "DELETE"]
_KEY_HEADER: Final = "idempotency-key"
_EXECUTION_HEADER: Final = "molecule-execution"


def router(surface: Surface) -> APIRouter:
    """Build the catch-all route for listeners. They are user-defined, so OpenAPI omits them."""
    routes = APIRouter()
    known = Routes(surface.door, surface.limits, surface.patience)
    paces = Paces(surface.limits.callers_paced_max)
    knock = Knock(surface.door, surface.limits)

    @routes.api_route(PREFIX + "{below:path}", methods=_METHODS, include_in_schema=False)
    async def take(request: Request) -> Response:
        parts = incoming.parts_of(request, PREFIX)
        route, parameters = await known.find(request.method, parts)
        address = request.client.host if request.client else ""
        paces.check(route, address, now_s=surface.patience.now_s())
        if route.auth == "token":
            await knock.check(request)
        try:
            return await _taken(request, surface, route, parameters)
        except NotFound:
            # The process changed since the route table was loaded, so reload the table.
            known.forget()
            await known.find(request.method, parts)
            raise Unavailable("the listener has just been changed; retry the request") from None

    return routes


async def _taken(
    request: Request, surface: Surface, route: Route, parameters: dict[str, str]
) -> Response:
    limits = surface.limits
    key = submissions.key_of(request, limits=limits)
    told = incoming.declared(request)
    allowed = min(route.body_bytes_max, limits.submission_body_bytes_max)
    body = await bodies.receive(request, limits=limits, limit="max_body", allowed=allowed)
    admitted = await _admitted(request, surface, route, body)
    content, digest = incoming.submission_input(
        request, name=route.process, path=parameters, body=body, told=told
    )
    work = submissions.submit(
        surface.door,
        Target(
            route.process,
            route.environment,
            "",
            listener=f"{route.method} {route.path}",
            admitted=admitted,
        ),
        [Submission(idempotency_key=key, input=content, content=digest)],
        asker=asker(request),
        wait_ms=min(route.timeout_ms, limits.wait_ms_max) if route.reply == "result" else 0,
        patience=surface.patience,
        limits=limits,
        as_refused=True,
    )
    (answer,) = await attached(request, work)
    return _answered(answer, route, request)


async def _admitted(request: Request, surface: Surface, route: Route, body: bytes) -> str:
    """Verify the listener's own authentication against the raw body, and return its kind.

    Returns "" if the listener has none, in which case the node process authenticates the caller.
    Raises `Unauthenticated`.
    """
    if route.auth not in CHECKED_AUTHS:
        return ""
    told = {
        "environment": route.environment,
        "listener": f"{route.method} {route.path}",
        "headers": incoming.signed_parts(request),
    }
    asked = ActRequest(
        credentials=asker(request).credentials(),
        action="admit",
        id=route.process,
        json=orjson.dumps(told),
        files={"body": body},
    )
    asking = hold.ask(
        lambda left_s: surface.door.act(asked, timeout_s=left_s),
        patience=surface.patience,
        within_s=surface.limits.door_wait_for_leader_ms / 1000,
    )
    await nothing_happened(asking)
    return route.auth


def _answered(answer: Answered, route: Route, request: Request) -> Response:
    name = asker(request).request
    if answer.problem is not None or answer.result is None:
        problem = answer.problem
        if problem is not None and problem.status == NotFound.http:
            raise NotFound(problem.detail)
        return _told(problem, request=name)
    result = answer.result
    headers = {
        _KEY_HEADER: result.idempotency_key or answer.idempotency_key,
        _EXECUTION_HEADER: result.execution,
    }
    if route.reply == "accepted":
        shaped = {"execution": result.execution, "idempotency_key": headers[_KEY_HEADER]}
        return json_answer(shaped, status=202, headers=headers)
    if result.HasField("answer"):
        return _sent(result, headers)
    if result.state == ExecutionState.COMPLETED and submissions.is_kept(result):
        return json_answer(_values(result), headers=headers)
    response = _told(_problem(result), request=name)
    response.headers.update(headers)
    return response


def _sent(result: SubmitResult, headers: dict[str, str]) -> Response:
    """Return the response set by a `respond` step, regardless of how the execution ended."""
    answer = result.answer
    response = Response(answer.body, status_code=answer.status)
    for header in answer.headers:
        response.headers[header.name] = header.value
    response.headers.update(headers)
    return response


def _told(problem: Problem | None, *, request: str) -> Response:
    if problem is None:
        problem = Problem(
            "internal", 500, "the gateway received no result for the submission", False, False
        )
    return problem.response(request=request)


def _values(result: SubmitResult) -> list[Any]:
    return [document["value"] for document in orjson.loads(result.result or b"[]")]


def _problem(result: SubmitResult) -> Problem:
    """Return the problem for an execution without a result, omitting its error message."""
    facts: dict[str, object] = {"execution": result.execution}
    if result.error_code:
        facts["error_code"] = result.error_code
    if result.state in ACTIVE:
        message = "the execution was accepted but did not finish in time; it is still running"
        return Problem("not_ended_in_time", 504, message, True, False, facts)
    if result.volatile and result.error_code == DeadlineExceeded.code:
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
