"""Serve the route that adds a site."""

from typing import Final

from fastapi import APIRouter, Request
from pydantic import BaseModel, ConfigDict, Field
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.model.operations.hybrid import sites
from molecule.model.schemas.hybrid.enrolment import SiteLabelsShape

_DAY_MS: Final = 86_400_000
_BODY: Final = ConfigDict(defer_build=True, extra="forbid", frozen=True)


class AddSiteBody(BaseModel):
    """A request for a site's enrolment token."""

    model_config = _BODY

    name: str = Field(max_length=256)
    labels: dict[str, str] = {}
    lifetime_ms: int = Field(_DAY_MS, gt=0, le=90 * _DAY_MS, description="Of the token.")
    renew: bool = Field(default=False, description="Issue a new token if the site exists.")
    keep_overrides: bool = Field(
        default=False, description="Give the site the overrides of a removed site of this name."
    )


class SiteTokenShape(SiteLabelsShape):
    """A site with its enrolment token. No other response contains the token."""

    token: str
    expires_at_ms: int
    addresses: list[str]


def router(api: ApiContext) -> APIRouter:
    """Build the router for enrolment."""
    routes = APIRouter(tags=["sites"])

    @serves(
        routes,
        sites.ADD_SITE,
        **response_docs(SiteTokenShape),
        openapi_extra=request_body_docs(AddSiteBody),
    )
    async def add_site(request: Request) -> Response:
        """Add a site to this hub, and issue its one-time enrolment token."""
        body = await api.small_body(request, AddSiteBody)
        arguments = sites.AddSiteArguments(
            labels=body.labels,
            lifetime_ms=body.lifetime_ms,
            renew=body.renew,
            keep_overrides=body.keep_overrides,
        )
        return await api.act(request, sites.ADD_SITE, body.name, arguments)

    return routes
