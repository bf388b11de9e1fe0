"""Serve `/executions/{execution}/signals/{name}`: send a signal to an execution."""

from typing import Annotated, Any, Final

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api.http import bodies, query_parameters, submissions
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import response_docs
from molecule.api.http.raw_request import RawRequest
from molecule.model.errors import MoleculeError
from molecule.model.operations.declaration.parameters import Parameter
from molecule.model.operations.executions import SEND_SIGNAL, SignalArguments
from molecule.model.responses.executions import SignalKept

_KEY_HEADER: Final = "Idempotency-Key"
_CORRELATION: Final = Parameter(
    "correlation",
    "Selects the waiting document that receives the signal. Must match the `correlation` "
    "of its `await` step.",
)
_BODY: Final[dict[str, Any]] = {
    "requestBody": {
        "required": False,
        "description": (
            "Signal payload: any JSON value, which the waiting document receives. An empty "
            "body means `null`."
        ),
        "content": {"application/json": {"schema": {}}},
    }
}


def router(api: ApiContext) -> APIRouter:
    """Build the router for signals."""
    routes = APIRouter(tags=["executions"])
    limits = api.limits

    @serves(
        routes,
        SEND_SIGNAL,
        **response_docs(SignalKept),
        openapi_extra=query_parameters.parameter_docs((_CORRELATION,), _KEY_HEADER) | _BODY,
    )
    async def signal(
        request: Request,
        execution: Annotated[
            str, Path(min_length=1, max_length=128, description="Id of the execution.")
        ],
        name: Annotated[str, Path(min_length=1, description="Name of the signal.")],
    ) -> Response:
        """Send a signal to an execution. The signal is stored until an `await` step consumes it."""
        query = query_parameters.validate(request, (_CORRELATION,), limits=limits)
        key = submissions.request_key(RawRequest.of(request), limits=limits)
        value = await bodies.read_value(request, limits=limits, limit="signal_body_bytes_max")
        arguments = SignalArguments(name=name, key=key, value=value)
        if "correlation" in query:
            arguments["correlation"] = query["correlation"]
        try:
            return await api.act(request, SEND_SIGNAL, execution, arguments)
        except MoleculeError as error:
            error.facts = {**error.facts, "idempotency_key": key}
            raise

    return routes
