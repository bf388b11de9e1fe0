"""Serve the search for records by business key, which a hub also sends to its sites."""

import asyncio
from collections.abc import Mapping
from functools import cache
from typing import Any, Final

import orjson
from fastapi import APIRouter, Request
from pydantic import TypeAdapter, ValidationError
from starlette.responses import Response

from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext, raw_json_response, request_caller
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import response_docs
from molecule.api.http.query_parameters import parameter_docs
from molecule.model.errors import MoleculeError
from molecule.model.operations.executions import TRACE_RECORDS
from molecule.model.operations.hybrid.sites import LIST_SITES
from molecule.model.responses.data_movement.records import RecordTrace

_SITES_AT_ONCE: Final = 32
_SITES_WITHIN_S: Final = 8.0


def router(api: ApiContext) -> APIRouter:
    """Build the router for records."""
    routes = APIRouter(tags=["executions"])

    @serves(
        routes,
        TRACE_RECORDS,
        **response_docs(RecordTrace),
        openapi_extra=parameter_docs(TRACE_RECORDS.query),
    )
    async def records(request: Request) -> Response:
        """Trace the records with a business key. Needs `payload.read`.

        Without a key, the response only lists the names of the tracked keys.
        """
        query = query_parameters.validate(request, TRACE_RECORDS.query, limits=api.limits)
        allow_stale = query.get("fresh") == "false"
        fresh, asks_sites = query.pop("fresh", "") == "true", query.pop("sites", "") != "false"
        reply = await api.fetch(
            request, TRACE_RECORDS, name="", query=query, fresh=fresh, allow_stale=allow_stale
        )
        trace = orjson.loads(reply.json)
        if "sites_searched" in trace and not request_caller(request).site:
            search = _SiteSearch(api, request, query, trace, fresh=fresh)
            if asks_sites:
                await search.run()
            else:
                search.skip("*", "the request excludes them")
        return raw_json_response(orjson.dumps(trace), age_ms=reply.age_ms)

    return routes


class _SiteSearch:
    """Adds the sites' records to a hub's trace. Each site applies its own residency rules."""

    def __init__(
        self,
        api: ApiContext,
        request: Request,
        query: Mapping[str, str],
        trace: RecordTrace,
        *,
        fresh: bool,
    ) -> None:
        self._api, self._request, self._query, self._fresh = api, request, query, fresh
        self._trace = trace
        self._slots = asyncio.Semaphore(_SITES_AT_ONCE)

    async def run(self) -> None:
        try:
            sites = await self._sites()
        except MoleculeError as error:
            self.skip("*", error.message)
            return
        trace = self._trace
        for site, result in zip(sites, await asyncio.gather(*map(self._ask, sites)), strict=True):
            if isinstance(result, str):
                self.skip(site["name"], result)
                continue
            trace["sites_searched"].append(site["name"])
            trace["items"] += ({**journey, "site": site["name"]} for journey in result["items"])
            trace["truncated"] |= result["truncated"]
            trace["tracked_keys"] = sorted({*trace["tracked_keys"], *result["tracked_keys"]})

    def skip(self, site: str, reason: str) -> None:
        self._trace["sites_not_searched"].append({"site": site, "reason": reason})

    async def _sites(self) -> list[Any]:
        sites: list[Any] = []
        query: dict[str, str] = {}
        while True:
            reply = await self._api.fetch(
                self._request, LIST_SITES, name="", query=query, fresh=False
            )
            page = orjson.loads(reply.json)
            sites += page["items"]
            if not page["next"]:
                return sites
            query = {"cursor": page["next"]}

    async def _ask(self, site: Mapping[str, Any]) -> RecordTrace | str:
        """Return a site's result, or the reason why there is none."""
        if site["link"]["state"] != "connected":
            return f"the site is not connected ({site['link']['state']})"
        try:
            async with asyncio.timeout(_SITES_WITHIN_S), self._slots:
                reply = await self._api.fetch(
                    self._request,
                    TRACE_RECORDS,
                    name="",
                    query=self._query,
                    fresh=self._fresh,
                    site=site["name"],
                )
            return _validator().validate_json(reply.json)
        except TimeoutError:
            return f"the site did not answer within {_SITES_WITHIN_S:g} s"
        except ValidationError:
            return "the site sent a malformed reply"
        except MoleculeError as error:
            return error.message


@cache
def _validator() -> TypeAdapter[RecordTrace]:
    return TypeAdapter(RecordTrace)
