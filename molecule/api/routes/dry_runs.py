"""Serve `/processes/NAME/dry-run`: run a version without sending its effects."""

from collections.abc import Awaitable
from typing import Final, cast

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http import bodies, query_parameters, retry
from molecule.api.http.api_context import ApiContext, raw_json_response, request_caller
from molecule.api.http.declared_routes import serves
from molecule.api.http.disconnect import cancel_on_disconnect
from molecule.api.http.node_client import build_act_request
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.routes.processes import ProcessText
from molecule.api.schemas.requests import DryRunBody
from molecule.model.operations.declaration.parameters import WAIT
from molecule.model.operations.processes import DRY_RUN, DryRunArguments
from molecule.model.responses.dry_runs import DryRunShape
from molecule.wire.v1.door_pb2 import ReadReply

_PARAMETERS: Final = (WAIT,)
_WAIT_MS: Final = 30_000
"""The default for the `wait` query parameter."""


def router(api: ApiContext) -> APIRouter:
    """Build the router for dry runs."""
    routes = APIRouter(tags=["processes"])
    limits = api.limits

    @serves(
        routes,
        DRY_RUN,
        **response_docs(DryRunShape),
        openapi_extra=request_body_docs(DryRunBody, query_parameters.parameter_docs(_PARAMETERS)),
    )
    async def dry_run(request: Request, process: ProcessText) -> Response:
        """Run a version with real reads, and list its effects instead of sending them."""
        query = query_parameters.validate(request, _PARAMETERS, limits=limits)
        wait_ms = query_parameters.wait_ms(query) or min(_WAIT_MS, limits.wait_ms_max)
        body = await bodies.read(
            request, DryRunBody, limits=limits, limit="submission_body_bytes_max"
        )
        fields = body.model_dump(exclude={"input", "expires"}) | {"documents": body.values}
        arguments = cast("DryRunArguments", fields)
        act_request = build_act_request(DRY_RUN, process, arguments, caller=request_caller(request))

        def attempt(left_s: float) -> Awaitable[ReadReply]:
            act_request.wait_ms = int(left_s * 1_000)
            return api.node_client.act(
                act_request, timeout_s=left_s + limits.gateway_response_ms / 1_000
            )

        # Safe to retry, because a dry run sends no effects.
        pending = retry.call_with_retries(
            attempt, retry_timing=api.retry_timing, within_s=wait_ms / 1_000
        )
        return raw_json_response((await cancel_on_disconnect(request, pending)).json)

    return routes
