"""Serve `/upgrade`: preflight checks, upgrade status and finalization."""

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.documentation import answers, takes
from molecule.api.surface import Surface
from molecule.api.upgrade_shapes import FinalizeBody, FinalShape, PreflightShape, UpgradeShape


def router(surface: Surface) -> APIRouter:
    """Build the router for upgrades."""
    routes = APIRouter(tags=["cluster"])

    @routes.get("/upgrade", **answers(UpgradeShape))
    async def status(request: Request) -> Response:
        """Get each node's version, the rules version in effect and what finalizing would enable."""
        return await surface.carry_out(request, "upgrade_status", repeat_unknown=True)

    @routes.get("/upgrade/preflight", **answers(PreflightShape))
    async def preflight(request: Request) -> Response:
        """Check whether the next version can be installed now, without changing anything."""
        return await surface.carry_out(
            request, "upgrade_preflight", repeat_unknown=True, by_worker=True
        )

    @routes.post("/upgrade/finalize", **answers(FinalShape), openapi_extra=takes(FinalizeBody))
    async def finalize(request: Request) -> Response:
        """Finalize an upgrade and enable the new version's features. This cannot be undone."""
        return await surface.carry_out(
            request, "upgrade_finalize", model=FinalizeBody, repeat_unknown=True
        )

    return routes
