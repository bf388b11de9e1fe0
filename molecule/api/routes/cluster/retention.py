"""Serve `/retention`: report retained data and disk usage, and purge data."""

from typing import Final

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.http.query_parameters import FRESH
from molecule.api.schemas.requests import PurgeBody
from molecule.api.schemas.retention import PurgeAnswer, RetentionShape
from molecule.model.operations.cluster import GET_RETENTION, PURGE_HISTORY

_SHOW: Final = (FRESH,)


def router(api: ApiContext) -> APIRouter:
    """Build the router for retention."""
    routes = APIRouter(tags=["retention"])

    @routes.get(
        "/retention",
        **response_docs(RetentionShape),
        openapi_extra=query_parameters.parameter_docs(_SHOW),
    )
    async def retention(request: Request) -> Response:
        """Get the limits and size of each retention class on this node, and known disk usage."""
        return await api.read(request, GET_RETENTION, query=_SHOW)

    @routes.post(
        "/retention/purge", **response_docs(PurgeAnswer), openapi_extra=request_body_docs(PurgeBody)
    )
    async def purge(request: Request) -> Response:
        """Purge old data of finished executions. This works even while submissions are rejected."""
        return await api.run_action(request, PURGE_HISTORY, model=PurgeBody)

    return routes
