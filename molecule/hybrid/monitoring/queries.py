"""Handle the API's reads about sites on any voter, by asking the leader."""

from collections.abc import Mapping
from functools import partial

import orjson

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring import site_facts
from molecule.hybrid.monitoring.leader_queries import (
    READ_SITES,
    LeaderQueries,
    LeaderRead,
)
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.operations.hybrid import sites
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import View, handles_read


class SiteQueries:
    """Reads the sites of a hub, or a site's own link."""

    def __init__(self, context: HybridContext, local: LeaderQueries) -> None:
        self._context, self._local = context, local
        context.calls.from_voters.serve(site_facts.READ_FACTS, partial(site_facts.serve, local))

    @handles_read(sites.LIST_SITES)
    async def _sites(self, name: str, query: Mapping[str, str]) -> View:
        return await self._read(sites.LIST_SITES, name, query)

    @handles_read(sites.GET_SITE)
    async def _site(self, name: str, query: Mapping[str, str]) -> View:
        return await self._read(sites.GET_SITE, name, query)

    @handles_read(sites.LIST_SITE_EXECUTIONS)
    async def _executions(self, name: str, query: Mapping[str, str]) -> View:
        return await self._read(sites.LIST_SITE_EXECUTIONS, name, query)

    @handles_read(sites.LIST_SITE_ALERTS)
    async def _alerts(self, name: str, query: Mapping[str, str]) -> View:
        return await self._read(sites.LIST_SITE_ALERTS, name, query)

    @handles_read(sites.LIST_SITE_USAGE)
    async def _usage(self, name: str, query: Mapping[str, str]) -> View:
        return await self._read(sites.LIST_SITE_USAGE, name, query)

    async def _read(self, operation: ReadOperation, name: str, query: Mapping[str, str]) -> View:
        read = LeaderRead(
            operation=operation.name,
            name=name,
            query=dict(query),
            caller=current_caller(),
            permission=operation.permission,
        )
        # A standalone cluster answers without a leader.
        if self._local.role() == "standalone" or self._context.epoch() is not None:
            return await self._local.view(read)
        view: View = orjson.loads((await self._context.calls.call_leader(READ_SITES, read)).body)
        return view
