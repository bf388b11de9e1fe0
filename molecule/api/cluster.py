"""Serve `/cluster`: the cluster status and failover reports."""

from typing import Annotated, Final

from fastapi import APIRouter, Path, Request
from starlette.responses import Response

from molecule.api import queries
from molecule.api.documentation import answers
from molecule.api.queries import FRESH
from molecule.api.reason_shapes import Postmortem, PostmortemPage
from molecule.api.shapes import ClusterShape
from molecule.api.surface import Surface

_SHOW: Final = (FRESH,)
PostmortemName = Annotated[
    str,
    Path(
        min_length=1,
        max_length=128,
        description="Id of the failover report: NODE.INCARNATION of the lost node.",
    ),
]


def router(surface: Surface) -> APIRouter:
    """Build the router for the cluster status."""
    routes = APIRouter()

    @routes.get(
        "/cluster",
        tags=["cluster"],
        **answers(ClusterShape),
        openapi_extra=queries.documented(_SHOW),
    )
    async def cluster(request: Request) -> Response:
        """Get the cluster status: leader, voters, execution counts and failure tolerance."""
        return await surface.read(request, "cluster", query=_SHOW)

    @routes.get(
        "/cluster/postmortems",
        tags=["cluster"],
        **answers(PostmortemPage),
        openapi_extra=queries.documented(_SHOW),
    )
    async def postmortems(request: Request) -> Response:
        """List the failover reports for lost nodes, newest first."""
        return await surface.read(request, "postmortems", query=_SHOW)

    @routes.get(
        "/cluster/postmortems/{postmortem}",
        tags=["cluster"],
        **answers(Postmortem),
        openapi_extra=queries.documented(_SHOW),
    )
    async def postmortem(request: Request, postmortem: PostmortemName) -> Response:
        """Get a failover report: how a node's loss was detected, and its impact."""
        return await surface.read(request, "postmortem", name=postmortem, query=_SHOW)

    return routes
