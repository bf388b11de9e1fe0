"""Serve `/bulk-actions`, `/cluster/changes` and `/cluster/maintenance`."""

from typing import Annotated, Final, cast

from fastapi import APIRouter, Path, Request
from pydantic import BaseModel, ConfigDict
from starlette.responses import Response

from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.http.query_parameters import FRESH, PAGE, Parameter
from molecule.api.schemas.requests import BulkBody, LeverBody, MaintenanceBody
from molecule.api.schemas.responses import ClusterShape
from molecule.model.operations.cluster import LIST_CHANGES, SET_MAINTENANCE
from molecule.model.operations.dead_letters import (
    GET_BULK_ACTION,
    LIST_BULK_ACTIONS,
    LIST_BULK_ITEMS,
    START_BULK_ACTION,
    STOP_BULK_ACTION,
    BulkArguments,
)

_SHOW: Final = (FRESH,)
_CHANGES: Final = (
    Parameter(
        "since",
        "Only changes at or after this time (ISO 8601 with a time zone, or Unix milliseconds).",
        "instant",
    ),
    Parameter(
        "until",
        "Only changes before this time (ISO 8601 with a time zone, or Unix milliseconds).",
        "instant",
    ),
    Parameter(
        "kind",
        "Kind of change, such as `deployment`, `rollback`, `settings`, `credential`, `lever` "
        "(operator override), `bulk` or `node`.",
    ),
    Parameter("subject", "Substring of the name of the changed resource."),
    *PAGE,
)
BulkName = Annotated[str, Path(min_length=1, max_length=100)]


class BulkKind(BaseModel):
    """The number of selected items that share a process, state, step and error code."""

    process: str
    environment: str
    state: str
    step: str
    error_code: str
    count: int


class BulkShape(BaseModel):
    """A bulk action, or its preview if `plan` was set.

    A preview has only `action`, `items`, `matching`, `kinds`, `samples` and `effects` (the possible
    consequences). In a started action, `state` is `running`, `done` or `stopped`, and each item is
    `done`, `refused` or still `open`.
    """

    model_config = ConfigDict(defer_build=True, extra="allow")

    action: str
    items: int
    matching: int = 0
    kinds: list[BulkKind] = []
    effects: list[str] = []
    id: str = ""
    state: str = ""
    filter: str = ""
    done: int = 0
    refused: int = 0
    open: int = 0
    actor: str = ""
    reason: str = ""
    begun_at_ms: int = 0
    stopped_by: str = ""


class BulkPage(BaseModel):
    """One page of retained bulk actions, newest first."""

    items: list[BulkShape]
    next: str | None


class BulkItem(BaseModel):
    """One item of a bulk action. `outcome` is `done`, `open` or the code of its rejection."""

    item: str
    outcome: str
    execution: str
    detail: str


class BulkItemPage(BaseModel):
    """One page of a bulk action's items, in processing order."""

    items: list[BulkItem]
    next: str | None


class ChangeShape(BaseModel):
    """A change history entry: who changed what, when and why. `times` counts its repeats."""

    id: str
    at_ms: int
    last_at_ms: int
    times: int
    kind: str
    subject: str
    text: str
    actor: str
    reason: str


class ChangePage(BaseModel):
    """One page of changes, newest first. Changes before `complete_since_ms` may be missing."""

    items: list[ChangeShape]
    next: str | None
    complete_since_ms: int


def router(api: ApiContext) -> APIRouter:
    """Build the router for bulk actions, change history and maintenance."""
    routes = APIRouter(tags=["operations"])
    _add_cluster(routes, api)
    _add_reads(routes, api)

    @routes.post(
        "/bulk-actions", **response_docs(BulkShape), openapi_extra=request_body_docs(BulkBody)
    )
    async def begin(request: Request) -> Response:
        """Start a bulk action on all items that match a filter. It runs in the background."""
        body = await api.small_body(request, BulkBody)
        arguments = cast("BulkArguments", body.model_dump())
        return await api.act(request, START_BULK_ACTION, "", arguments)

    @routes.post(
        "/bulk-actions/{bulk}/stop",
        **response_docs(BulkShape),
        openapi_extra=request_body_docs(LeverBody),
    )
    async def stop(request: Request, bulk: BulkName) -> Response:
        """Stop a bulk action. Items that were already processed are not reverted."""
        return await api.run_action(request, STOP_BULK_ACTION, bulk, model=LeverBody)

    return routes


def _add_reads(routes: APIRouter, api: ApiContext) -> None:

    @routes.get(
        "/bulk-actions",
        **response_docs(BulkPage),
        openapi_extra=query_parameters.parameter_docs(PAGE),
    )
    async def bulks(request: Request) -> Response:
        """List the retained bulk actions, newest first."""
        return await api.read(request, LIST_BULK_ACTIONS, query=PAGE)

    @routes.get(
        "/bulk-actions/{bulk}",
        **response_docs(BulkShape),
        openapi_extra=query_parameters.parameter_docs(_SHOW),
    )
    async def bulk(request: Request, bulk: BulkName) -> Response:
        """Get a bulk action's progress and its item counts by outcome."""
        return await api.read(request, GET_BULK_ACTION, name=bulk, query=_SHOW)

    @routes.get(
        "/bulk-actions/{bulk}/items",
        **response_docs(BulkItemPage),
        openapi_extra=query_parameters.parameter_docs(PAGE),
    )
    async def items(request: Request, bulk: BulkName) -> Response:
        """List the items of a bulk action with their outcomes."""
        return await api.read(request, LIST_BULK_ITEMS, name=bulk, query=PAGE)


def _add_cluster(routes: APIRouter, api: ApiContext) -> None:

    @routes.get(
        "/cluster/changes",
        **response_docs(ChangePage),
        openapi_extra=query_parameters.parameter_docs(_CHANGES),
    )
    async def changes(request: Request) -> Response:
        """List the change history: deployments, settings, overrides, membership and upgrades."""
        return await api.read(request, LIST_CHANGES, query=_CHANGES)

    @routes.post(
        "/cluster/maintenance",
        **response_docs(ClusterShape),
        openapi_extra=request_body_docs(MaintenanceBody),
    )
    async def maintenance(request: Request) -> Response:
        """Set the cluster's maintenance mode.

        During maintenance, no executions are started. With the mode `refuse`, new submissions are
        also rejected.
        """
        return await api.run_action(request, SET_MAINTENANCE, model=MaintenanceBody)
