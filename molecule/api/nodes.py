"""Serve `/nodes`: list, inspect and drain nodes."""

from typing import Annotated, Final

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api import queries
from molecule.api.documentation import answers, takes
from molecule.api.member_shapes import DrainPlanShape
from molecule.api.queries import FRESH, PAGE
from molecule.api.requests import DrainBody, UndrainBody
from molecule.api.shapes import NodePage, NodeShape
from molecule.api.surface import Surface

_SHOW: Final = (FRESH,)
NodeName = Annotated[str, Path(min_length=1, max_length=64)]


def router(surface: Surface) -> APIRouter:
    """Build the router for nodes."""
    routes = APIRouter()

    @routes.get(
        "/nodes", tags=["nodes"], **answers(NodePage), openapi_extra=queries.documented(PAGE)
    )
    async def nodes(request: Request) -> Response:
        """List all nodes, ordered by id."""
        return await surface.read(request, "nodes", query=PAGE)

    @routes.get(
        "/nodes/{node}",
        tags=["nodes"],
        **answers(NodeShape),
        openapi_extra=queries.documented(_SHOW),
    )
    async def node(request: Request, node: NodeName) -> Response:
        """Get a node, including its identity, load and assignments."""
        return await surface.read(request, "node", name=node, query=_SHOW)

    _drain(routes, surface)
    return routes


def _drain(routes: APIRouter, surface: Surface) -> None:

    @routes.get("/nodes/{node}/drain-plan", tags=["nodes"], **answers(DrainPlanShape))
    async def drain_plan(request: Request, node: NodeName) -> Response:
        """Preview the result of draining a node, without changing anything."""
        return await surface.carry_out(request, "plan_drain", node, repeat_unknown=True)

    @routes.post(
        "/nodes/{node}/drain",
        tags=["nodes"],
        **answers(NodeShape),
        openapi_extra=takes(DrainBody),
    )
    async def drain(request: Request, node: NodeName) -> Response:
        """Drain a node: assign it no new work, and move its triggers and executions away."""
        return await surface.carry_out(request, "drain", node, model=DrainBody, repeat_unknown=True)

    @routes.post(
        "/nodes/{node}/undrain",
        tags=["nodes"],
        **answers(NodeShape),
        openapi_extra=takes(UndrainBody),
    )
    async def undrain(request: Request, node: NodeName) -> Response:
        """Let a drained node accept work again."""
        return await surface.carry_out(
            request, "undrain", node, model=UndrainBody, repeat_unknown=True
        )
