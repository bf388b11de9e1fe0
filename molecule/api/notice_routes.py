"""Serve `/routes`: list and test notification routes."""

from typing import Annotated, Any, Final

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel, ConfigDict
from starlette.responses import Response

from molecule.api import queries
from molecule.api.connections import TestedPage
from molecule.api.documentation import answers, takes
from molecule.api.queries import FRESH, Parameter
from molecule.api.requests import EmptyBody
from molecule.api.surface import Surface

_SHOW: Final = (FRESH,)
_LIST: Final = (Parameter("environment", "Name of the environment."), FRESH)
Name = Annotated[str, Path(min_length=1, max_length=128)]


class RouteShape(BaseModel):
    """A notification route, as configured in its environment. Times are in milliseconds."""

    model_config = ConfigDict(defer_build=True, extra="allow")

    environment: str
    route: str
    by: str
    connection: str
    alerts: list[str]
    quiet: dict[str, Any] | None
    last_told_at_ms: int


class RoutePage(BaseModel):
    """All notification routes, by environment and name."""

    model_config = ConfigDict(defer_build=True, extra="allow")

    items: list[RouteShape]
    next: str | None


def router(surface: Surface) -> APIRouter:
    """Build the router for notification routes."""
    paths = APIRouter(tags=["routes"])

    @paths.get("/routes", **answers(RoutePage), openapi_extra=queries.documented(_LIST))
    async def routes(request: Request) -> Response:
        """List the notification routes and the alerts that each receives."""
        return await surface.read(request, "routes", query=_LIST)

    @paths.get(
        "/routes/{environment}/{route}",
        **answers(RouteShape),
        openapi_extra=queries.documented(_SHOW),
    )
    async def route(request: Request, environment: Name, route: Name) -> Response:
        """Get a notification route, including its last delivery of an active notification."""
        return await surface.read(request, "route", name=f"{environment}/{route}", query=_SHOW)

    @paths.post(
        "/routes/{environment}/{route}/test",
        **answers(TestedPage),
        openapi_extra=takes(EmptyBody),
    )
    async def test_route(request: Request, environment: Name, route: Name) -> Response:
        """Send a test notification through a route. Returns a result for each node that tried."""
        return await surface.carry_out(
            request, "test_route", f"{environment}/{route}", model=EmptyBody, repeat_unknown=False
        )

    return paths
