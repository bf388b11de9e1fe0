"""Serve the balance of records for one execution and by day, as CSV."""

import asyncio
from typing import Final

import orjson
from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api.http import balance_csv, query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import file_response_docs
from molecule.api.http.query_parameters import parameter_docs
from molecule.api.routes.execution.executions import ExecutionName
from molecule.model.operations.declaration.parameters import CURSOR, FRESH
from molecule.model.operations.executions import (
    EXPORT_BALANCE_ROUTE,
    EXPORT_BALANCES_ROUTE,
    GET_BALANCE,
    LIST_BALANCES,
)

_FILTERS: Final = tuple(each for each in LIST_BALANCES.query if each not in (CURSOR, FRESH))


def router(api: ApiContext) -> APIRouter:
    """Build the router for balances."""
    routes = APIRouter(tags=["executions"])
    file_docs = file_response_docs("One row for each line and total.", ("text/csv",))

    @serves(routes, EXPORT_BALANCE_ROUTE, **file_docs)
    async def export_balance(request: Request, execution: ExecutionName) -> Response:
        """Download the balance of an execution as CSV."""
        query = query_parameters.validate(request, (), limits=api.limits)
        reply = await api.fetch(request, GET_BALANCE, name=execution, query=query, fresh=True)
        return _download(balance_csv.encode([orjson.loads(reply.json)], ("execution", "state")))

    @serves(routes, EXPORT_BALANCES_ROUTE, **file_docs, openapi_extra=parameter_docs(_FILTERS))
    async def export_balances(request: Request) -> Response:
        """Download the daily balances as CSV."""
        query, items = query_parameters.validate(request, _FILTERS, limits=api.limits), []
        while True:
            reply = await api.fetch(request, LIST_BALANCES, name="", query=query, fresh=True)
            page = orjson.loads(reply.json)
            items += page["items"]
            if not page["next"]:
                return _download(await asyncio.to_thread(balance_csv.encode, items, ("day",)))
            query["cursor"] = page["next"]

    return routes


def _download(content: bytes) -> Response:
    headers = {
        "content-disposition": 'attachment; filename="balance.csv"',
        "cache-control": "no-store",
    }
    return Response(content, headers=headers, media_type="text/csv")
