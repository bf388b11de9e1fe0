"""Serve the operator overrides of a connection."""

from typing import Annotated, cast

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.argument_models import body_model
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.schemas.requests import LimitBody
from molecule.model.operations.connections import (
    OVERRIDE_CONNECTION,
    OverrideArguments,
)
from molecule.model.operations.declaration.base import ReasonArguments
from molecule.model.operations.declaration.routes import JsonBody
from molecule.model.responses.connections import ConnectionShape

Name = Annotated[str, Path(min_length=1, max_length=128)]


def router(api: ApiContext) -> APIRouter:
    """Build the router for connections."""
    routes = APIRouter(tags=["connections"])

    _add_overrides(routes, api)
    return routes


def _add_overrides(routes: APIRouter, api: ApiContext) -> None:
    declared = {route.path.rpartition("/")[2]: route for route in OVERRIDE_CONNECTION.routes}
    reason_only = body_model(JsonBody("LeverBody"), ReasonArguments)

    def add(override: str, doc: str, model: type[BaseModel] = reason_only) -> None:
        async def endpoint(request: Request, environment: Name, connection: Name) -> Response:
            body = await api.small_body(request, model)
            arguments = cast("OverrideArguments", {"lever": override, **body.model_dump()})
            name = f"{environment}/{connection}"
            return await api.act(request, OVERRIDE_CONNECTION, name, arguments)

        endpoint.__doc__ = doc
        serves(
            routes,
            declared[override],
            name=f"{override}_connection",
            **response_docs(ConnectionShape),
            openapi_extra=request_body_docs(model),
        )(endpoint)

    add(
        "pause",
        "Pause all calls through a connection cluster-wide. Executions wait without "
        "occupying a worker slot.",
    )
    add(
        "resume",
        "Resume a paused connection. Waiting executions continue in order, a few at first.",
    )
    add("trip", "Open a connection's circuit breaker manually. It stays open until `reset`.")
    add(
        "reset",
        "Close a connection's circuit breaker, however it was opened. Waiting executions "
        "continue in order, a few at first.",
    )
    add("limit", "Override a connection's configured rate limit.", LimitBody)
