"""Serve the routes that submit, await, resolve and retry executions."""

from typing import Annotated, Final, cast

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api.http import query_parameters, retry, submissions
from molecule.api.http.api_context import (
    ApiContext,
    json_response,
    request_caller,
    with_definite_errors,
)
from molecule.api.http.declared_routes import serves
from molecule.api.http.disconnect import cancel_on_disconnect
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.http.raw_request import RawRequest
from molecule.api.routes.execution.submission_endpoints import SubmissionEndpoints
from molecule.api.schemas.requests import ResolveBody, RetryBody
from molecule.api.schemas.responses import ExecutionResult, Submitted
from molecule.model.errors import LimitExceeded, Purged
from molecule.model.operations.declaration.parameters import WAIT
from molecule.model.operations.executions import (
    RESOLVE_EXECUTION,
    ResolveArguments,
)
from molecule.model.responses.executions import (
    Execution,
)
from molecule.model.runtime.execution_states import ACTIVE
from molecule.wire.v1.door_pb2 import AwaitReply, AwaitRequest

_KEY_HEADER: Final = "Idempotency-Key"
ExecutionName = Annotated[
    str, Path(min_length=1, max_length=128, description="Id of the execution.")
]


def router(api: ApiContext, endpoints: SubmissionEndpoints) -> APIRouter:
    """Build the router for executions."""
    routes = APIRouter(tags=["executions"])
    _add_reads(routes, api)
    _add_actions(routes, api)
    _add_retry(routes, endpoints)
    return routes


def _add_reads(routes: APIRouter, api: ApiContext) -> None:
    limits = api.limits

    @routes.get(
        "/executions/{execution}/result",
        **response_docs(ExecutionResult, also={202: ExecutionResult}),
        openapi_extra=query_parameters.parameter_docs((WAIT,)),
    )
    async def result(request: Request, execution: ExecutionName) -> Response:
        """Get an execution's result.

        Returns 202 while the execution is active. Use `wait` to wait for it to finish.
        """
        query = query_parameters.validate(request, (WAIT,), limits=limits)
        reply = await _wait_for(request, api, execution, wait_ms=query_parameters.wait_ms(query))
        (ended,) = reply.results
        if ended.error_code == Purged.code:
            raise Purged(f"the documents of {execution} were purged", execution=execution)
        status = 202 if ended.state in ACTIVE else 200
        content = submissions.result_to_json(ended)
        content.pop("repeated_key")
        return json_response(content, status=status, headers={})


def _add_actions(routes: APIRouter, api: ApiContext) -> None:
    limits = api.limits

    @serves(
        routes,
        RESOLVE_EXECUTION,
        **response_docs(Execution),
        openapi_extra=request_body_docs(ResolveBody),
    )
    async def resolve(request: Request, execution: ExecutionName) -> Response:
        """Resolve an execution's in-doubt effects.

        Each answer is `done`, `not_done`, `fail`, or `ask`, which runs `verify` again.
        """
        body = await api.small_body(request, ResolveBody)
        count = len(body.answers or ())
        if count > limits.answers_per_resolution_max:
            raise LimitExceeded(
                limit="answers_per_resolution_max",
                allowed=limits.answers_per_resolution_max,
                asked=count,
            )
        arguments = cast("ResolveArguments", body.model_dump(exclude_none=True))
        return await api.act(request, RESOLVE_EXECUTION, execution, arguments)


def _add_retry(routes: APIRouter, endpoints: SubmissionEndpoints) -> None:

    @routes.post(
        "/executions/{execution}/retry",
        **response_docs(Submitted, status=202, also={200: Submitted}),
        openapi_extra=request_body_docs(
            RetryBody, query_parameters.parameter_docs((WAIT,), _KEY_HEADER)
        ),
    )
    async def retry(request: Request, execution: ExecutionName) -> Response:
        """Retry a finished execution as a new, linked execution with the same input."""
        return await endpoints.retry(RawRequest.of(request), execution)


async def _wait_for(
    request: Request, api: ApiContext, execution: str, *, wait_ms: int
) -> AwaitReply:
    within_s = (wait_ms or api.limits.gateway_wait_for_leader_ms) / 1000
    slack_s = api.limits.gateway_response_ms / 1000

    async def attempt(left_s: float) -> AwaitReply:
        await_request = AwaitRequest(
            credentials=request_caller(request).credentials(),
            executions=[execution],
            wait_ms=min(wait_ms, int(left_s * 1000)),
        )
        return await api.node_client.wait_for(await_request, timeout_s=left_s + slack_s)

    pending = retry.call_with_retries(attempt, retry_timing=api.retry_timing, within_s=within_s)
    return await cancel_on_disconnect(request, with_definite_errors(pending))
