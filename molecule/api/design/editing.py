"""Serve what an editor needs as the user types. These routes change nothing."""

from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.design.component_models import ComponentCatalog
from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import response_docs
from molecule.model.access_operations import design


def router(api: ApiContext) -> APIRouter:
    """Build the router for components, lint, expressions and file previews."""
    routes = APIRouter(tags=["design"])

    @routes.get("/components", **response_docs(ComponentCatalog))
    async def list_components(request: Request) -> Response:
        """List the steps, operations, triggers and connectors, with the schemas of their fields."""
        return await api.read(request, design.LIST_COMPONENTS)

    return routes
