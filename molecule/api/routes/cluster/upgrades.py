"""Serve `/upgrade`: preflight checks, upgrade status and finalization."""

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.schemas.upgrades import FinalizeBody, FinalShape, PreflightShape, UpgradeShape
from molecule.model.operations.cluster import CHECK_UPGRADE, FINALIZE_UPGRADE, GET_UPGRADE_STATUS


def router(api: ApiContext) -> APIRouter:
    """Build the router for upgrades."""
    routes = APIRouter(tags=["cluster"])

    @routes.get("/upgrade", **response_docs(UpgradeShape))
    async def status(request: Request) -> Response:
        """Get each node's version, the rules version in effect and what finalizing would enable."""
        return await api.run_action(request, GET_UPGRADE_STATUS)

    @routes.get("/upgrade/preflight", **response_docs(PreflightShape))
    async def preflight(request: Request) -> Response:
        """Check whether the next version can be installed now, without changing anything."""
        return await api.run_action(request, CHECK_UPGRADE)

    @routes.post(
        "/upgrade/finalize",
        **response_docs(FinalShape),
        openapi_extra=request_body_docs(FinalizeBody),
    )
    async def finalize(request: Request) -> Response:
        """Finalize an upgrade and enable the new version's features. This cannot be undone."""
        return await api.run_action(request, FINALIZE_UPGRADE, model=FinalizeBody)

    return routes
