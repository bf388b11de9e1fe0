"""Combine a read from the hub and its sites, in the way that its response model calls for."""

import contextlib
from collections.abc import Mapping, Sequence
from functools import cache, partial
from typing import Final

from molecule.hybrid.fanout import orders, owners, pages, report_hints, states, totals
from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.replies import Json
from molecule.hybrid.fanout.topology import Topology
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import MoleculeError, Unavailable
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.responses.data_movement.syncs import SyncListPage
from molecule.model.responses.dead_letters import DeadLetterPage
from molecule.model.responses.executions import ExecutionPage
from molecule.model.responses.monitoring import Activity, FailureGroups
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access.api_call import ApiCall
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.queries.executions.search import page_size
from molecule.node.queries.list_pages import page_of

_PAGE_SIZE: Final = 100
_ALWAYS_ASKED_MAX: Final = 8
"""With few sites, exact results are worth more than the calls that reports would save."""


class CombinedReads:
    """Reads lists, totals and states. A result of None leaves the read to the hub."""

    def __init__(self, context: HybridContext, topology: Topology) -> None:
        self._context, self._topology = context, topology

    async def listing(self, clusters: Clusters, call: ApiCall) -> Json | None:
        """Return a list or a summary that covers the sites."""
        model, query = call.operation.response, call.arguments
        sites = self._topology.searched(query.get("environment", ""))
        if sites and model is SyncListPage:
            # The list needs an opt-in, and a site without a sync must not be reported for that.
            own = await clusters.read(call.operation, call.name, {HUB: {}})
            own.require_hub()
            syncs = ((row["environment"], row["process"]) for row in own.views[HUB]["items"])
            sites = sorted(
                {site for sync in syncs for site in self._topology.running(*sync)} & {*sites}
            )
        is_summary = model in (FailureGroups, Activity)
        if not sites or not (is_summary or orders.order_of(model, query, 0)):
            return None
        names = [HUB, *await self._worth_asking(clusters, call, sites)]
        if not is_summary:
            return await self.page(clusters, call, names)
        replies = await clusters.read(call.operation, call.name, dict.fromkeys(names, query))
        replies.require_hub()
        if model is Activity:
            return replies.combine(totals.activity) | replies.omissions()
        groups = replies.combine(partial(totals.failures, limit=self._limit(call)))
        return groups | replies.omissions()

    async def page(self, clusters: Clusters, call: ApiCall, names: Sequence[str]) -> Json | None:
        """Return a page of the rows of these clusters."""
        model, query = call.operation.response, call.arguments
        order, cursor = orders.order_of(model, query, wall_ms()), query.get("cursor", "")
        if order is None or (cursor and not cursor.startswith(pages.CURSOR_PREFIX)):
            return None
        read = partial(clusters.read, call.operation, call.name)
        page = await pages.merged_page(read, names, order, query, self._limit(call))
        if model is DeadLetterPage:
            page["items"] = list(map(owners.with_qualified_id, page["items"]))
        if model is SyncListPage:  # The hub also lists the syncs that it only deploys.
            page["items"] = [
                row
                for row in page["items"]
                if "site" in row
                or HUB in self._topology.running(row["environment"], row["process"])
            ]
        return page

    def _limit(self, call: ApiCall) -> int:
        maximum = self._context.config.limits.page_size_max
        is_whole = isinstance(call.operation, ReadOperation) and call.operation.whole_list
        default = maximum if is_whole else _PAGE_SIZE
        return page_size(call.arguments, default=default, maximum=maximum)

    async def state(self, clusters: Clusters, call: ApiCall, layout: states.Layout) -> Json:
        """Return the hub's processes, triggers or connections with their state at the sites."""
        topology, query = self._topology, call.arguments

        async def read_own(parameters: Mapping[str, str]) -> Json:
            replies = await clusters.read(call.operation, call.name, {HUB: parameters})
            replies.require_hub()
            return replies.views[HUB]

        own = await read_own(query)
        wanted = {name.strip().lower() for name in query.get("state", "").split(",")} - {""}
        filters = {name: query[name] for name in query.keys() - {"limit", "cursor", "state"}}
        if wanted:  # The filter applies to the sites' states.
            own = await read_own(filters)
            filters["state"] = query["state"]
        running = cache(topology.using if layout.name == "connection" else topology.running)
        sites = {site for row in layout.rows_of(own) for site in running(*layout.key(row))} - {HUB}
        keys, unconfirmed = list(map(layout.key, layout.rows_of(own))), {}
        for environment in {key[0] for key in keys}:
            places = [set(running(*key)) for key in keys if key[0] == environment]
            common = set.intersection(*places)
            unconfirmed[environment] = await topology.unconfirmed(environment, common)
            unconfirmed[environment] += topology.dropped(environment) + topology.held(environment)
            sites.update(unconfirmed[environment])
        if sites:
            asked = await self._worth_asking(clusters, call, sorted(sites))
            replies = await clusters.read(call.operation, call.name, dict.fromkeys(asked, filters))
            own = states.overlay(layout, own, replies, running, unconfirmed)
            own |= replies.found().omissions()
        if not wanted:
            return own
        matches = [
            row
            for row in own["items"]
            if wanted & {row[layout.state], *(one["state"] for one in row.get("sites", ()))}
            or ("at_sites" in wanted and HUB not in running(*layout.key(row)))
        ]
        return {**own, **page_of(matches, query)}

    async def _worth_asking(self, clusters: Clusters, call: ApiCall, sites: list[str]) -> list[str]:
        if clusters.fresh or len(sites) <= _ALWAYS_ASKED_MAX:
            return sites
        model, hints = call.operation.response, report_hints.Hints()
        wanted = call.arguments.get("state", "") if model is ExecutionPage else ""
        request = report_hints.HintRequest(
            states=(ExecutionState.FAILED,) if model is FailureGroups else tuple(wanted.split(","))
        )
        with contextlib.suppress(MoleculeError):  # Without hints, every site is asked.
            hints = await self._context.calls.call_leader(report_hints.READ_HINTS, request)
        for site in hints.silent:
            clusters.silent[site] = Unavailable(f"site {site} is connected, but no longer reports")
        if skipped := set(hints.without_matches):
            clusters.age_ms = report_hints.CURRENT_MS
        return [site for site in sites if site not in skipped]
