"""Serve `/retention`: report retained data and disk usage, and purge data."""

from typing import Final

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api import queries
from molecule.api.documentation import answers, takes
from molecule.api.queries import FRESH
from molecule.api.requests import PurgeBody
from molecule.api.retention_shapes import PurgeAnswer, RetentionShape
from molecule.api.surface import Surface

_SHOW: Final = (FRESH,)


def router(surface: Surface) -> APIRouter:
    """Build the router for retention."""
    routes = APIRouter(tags=["retention"])

    @routes.get("/retention", **answers(RetentionShape), openapi_extra=queries.documented(_SHOW))
    async def retention(request: Request) -> Response:
        """Get the limits and size of each retention class on this node, and known disk usage."""
        return await surface.read(request, "retention", query=_SHOW)

    @routes.post("/retention/purge", **answers(PurgeAnswer), openapi_extra=takes(PurgeBody))
    async def purge(request: Request) -> Response:
        """Purge old data of finished executions. This works even while submissions are rejected."""
        # Idempotent, because a retention cutoff never moves backwards.
        return await surface.carry_out(request, "purge", model=PurgeBody, repeat_unknown=True)

    return routes
