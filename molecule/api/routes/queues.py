"""Serve `/queues`: inspect queues and the lists built by `collect` steps."""

from typing import Annotated, Any, Final

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel, ConfigDict
from starlette.responses import Response

from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import response_docs
from molecule.api.http.query_parameters import PAGE, Parameter
from molecule.model.operations.tables_queues_triggers import LIST_QUEUE_ITEMS, LIST_QUEUES

_LIST: Final = (Parameter("environment", "Name of the environment."), *PAGE)
Name = Annotated[str, Path(min_length=1, max_length=1024)]


class QueueShape(BaseModel):
    """The statistics of a queue.

    For a list built by a `collect` step, `collects` is its name and `until_ms` is when it is
    released.
    """

    model_config = ConfigDict(defer_build=True, extra="allow")

    environment: str
    queue: str
    items: int
    taken: int
    size_bytes: int
    oldest_at_ms: int
    collects: str
    until_ms: int | None
    paused: bool
    paused_at_ms: int
    paused_by: str
    pause_reason: str


class QueuePage(BaseModel):
    """One page of non-empty queues, by environment and name."""

    items: list[QueueShape]
    next: str | None


class ItemShape(BaseModel):
    """A queue item.

    `execution` is the execution that has currently taken it. `tries` counts the failed attempts to
    process it.
    """

    model_config = ConfigDict(defer_build=True, extra="allow")

    item: int
    value: Any
    key: str
    put_at_ms: int
    due_at_ms: int
    tries: int
    execution: str


class ItemPage(BaseModel):
    """One page of queue items, oldest first."""

    items: list[ItemShape]
    next: str | None


def router(api: ApiContext) -> APIRouter:
    """Build the router for queues."""
    routes = APIRouter(tags=["queues"])

    @routes.get(
        "/queues", **response_docs(QueuePage), openapi_extra=query_parameters.parameter_docs(_LIST)
    )
    async def queues(request: Request) -> Response:
        """List the non-empty queues, by environment and name."""
        return await api.read(request, LIST_QUEUES, query=_LIST)

    @routes.get(
        "/queues/{environment}/{queue:path}",
        **response_docs(ItemPage),
        openapi_extra=query_parameters.parameter_docs(PAGE),
    )
    async def items(request: Request, environment: Name, queue: Name) -> Response:
        """List the items in a queue, including those that an unfinished execution has taken."""
        return await api.read(request, LIST_QUEUE_ITEMS, name=f"{environment}/{queue}", query=PAGE)

    return routes
