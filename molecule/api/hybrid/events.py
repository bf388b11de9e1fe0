"""Serve the routes that purge and resolve an outbox."""

from typing import Annotated, Literal

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel, Field
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.model.naming.site_addresses import NAME_PATTERN, Target
from molecule.model.operations.hybrid.sites import RESOLVE_OUTBOX
from molecule.model.operations.tables_queues_triggers import PURGE_QUEUE, PURGE_SITE_OUTBOX_ROUTE
from molecule.model.schemas.base_models import Body, ClosedModel

_Name = Annotated[str, Path(pattern=f"^{NAME_PATTERN}$")]


class PurgeOutboxBody(Body):
    """A request to delete the waiting events of an outbox."""

    reason: str = Field(min_length=1, description="Recorded in the change history.")


class OutboxPurged(BaseModel):
    """The queue that held the events, and how many were deleted."""

    environment: str
    queue: str
    removed: int


class ResolveOutboxBody(ClosedModel):
    """A decision about the events that were meant for a removed site."""

    action: Literal["deliver", "discard"]


class OutboxResolved(BaseModel):
    """The decision, and the number of events that it concerned."""

    action: str
    events: int


def router(api: ApiContext) -> APIRouter:
    """Build the router for outboxes."""
    routes = APIRouter(tags=["sites"])

    @serves(
        routes,
        PURGE_SITE_OUTBOX_ROUTE,
        **response_docs(OutboxPurged),
        openapi_extra=request_body_docs(PurgeOutboxBody),
    )
    async def purge_site_outbox(
        request: Request, environment: _Name, site: _Name, target_environment: _Name, process: _Name
    ) -> Response:
        """Permanently delete the events that wait for one destination."""
        name = f"{environment}/{Target(site, target_environment, process).outbox}"
        return await api.run_action(request, PURGE_QUEUE, name, model=PurgeOutboxBody)

    @serves(
        routes,
        RESOLVE_OUTBOX,
        **response_docs(OutboxResolved),
        openapi_extra=request_body_docs(ResolveOutboxBody),
    )
    async def resolve_site_outbox(
        request: Request, environment: _Name, site: _Name, target_environment: _Name, process: _Name
    ) -> Response:
        """Deliver or discard the events for a removed site whose name a new site has taken."""
        name = f"{environment}/{Target(site, target_environment, process).outbox}"
        return await api.run_action(request, RESOLVE_OUTBOX, name, model=ResolveOutboxBody)

    return routes
