"""Serve `/environments`: list the environments and show their use of the cluster."""

from typing import Annotated, Final

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel, ConfigDict
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import response_docs
from molecule.api.http.query_parameters import FRESH, PAGE, parameter_docs
from molecule.model.access_operations import environments

EnvironmentName = Annotated[str, Path(min_length=1, max_length=256)]
_SHOW: Final = (FRESH,)


class EnvironmentShape(BaseModel):
    """An environment, and when and by whom its settings were last applied."""

    model_config = ConfigDict(defer_build=True, extra="allow")

    environment: str
    processes: int
    applied_at_ms: int
    applied_by: str


class EnvironmentPage(BaseModel):
    """One page of environments, by name."""

    model_config = ConfigDict(defer_build=True)

    items: list[EnvironmentShape]
    next: str | None


def router(api: ApiContext) -> APIRouter:
    """Build the router for environments."""
    routes = APIRouter(tags=["environments"])

    @routes.get(
        "/environments", **response_docs(EnvironmentPage), openapi_extra=parameter_docs(PAGE)
    )
    async def list_environments(request: Request) -> Response:
        """List the environments that the caller may read."""
        return await api.read(request, environments.LIST_ENVIRONMENTS, query=PAGE)

    @routes.get(
        "/environments/{environment}",
        **response_docs(EnvironmentShape),
        openapi_extra=parameter_docs(_SHOW),
    )
    async def show_environment(request: Request, environment: EnvironmentName) -> Response:
        """Show an environment."""
        return await api.read(request, environments.GET_ENVIRONMENT, name=environment, query=_SHOW)

    return routes
