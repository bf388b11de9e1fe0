"""Run a bulk action, such as a repair, under one ID at every cluster that has matching items."""

import sys
from collections import defaultdict
from typing import Final

from molecule.hybrid.fanout import totals
from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.owners import Owners
from molecule.hybrid.fanout.replies import HIDDEN, Json, Replies
from molecule.hybrid.fanout.topology import Topology
from molecule.model.errors import Forbidden, MoleculeError, NotFound
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.dead_letters import GET_BULK_ACTION
from molecule.model.operations.declaration.scopes import Scope
from molecule.node.access.api_call import ApiCall
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.submission.submitter import new_execution_id

_REMEMBERED_MAX: Final = 1_000


class SiteBulkActions:
    """Plans, starts, follows and stops bulk actions. A result of None leaves it to the hub."""

    def __init__(self, topology: Topology, owners: Owners) -> None:
        self._topology, self._owners = topology, owners
        self._holders: dict[str, list[str]] = {}
        """The clusters of the bulk actions that this node has started."""

    async def start(self, clusters: Clusters, call: ApiCall) -> Json | None:
        """Plan a bulk action at each cluster, and start it at those with items."""
        filters = await self._filters(clusters, call.arguments.get("filter") or {})
        name = str(call.arguments.get("id") or "")
        if filters.keys() == {HUB}:
            self._remember(name, [HUB])
            return None
        arguments = {site: {**call.arguments, "filter": one} for site, one in filters.items()}
        previews = {site: {**one, "plan": True} for site, one in arguments.items()}
        plans = await clusters.act(call.operation, call.name, previews)
        required = _required_errors(plans, call.arguments.get("filter") or {})
        if not any(plan.get("items") for plan in plans.views.values()):
            # "Nothing matches" is only true if every site has said so.
            Replies({}, required).require_applied()
        plan = plans.combine(totals.bulk)
        shares = _shares(plans, int(call.arguments.get("max") or sys.maxsize))
        if call.arguments.get("plan"):
            return plan | {"items": sum(shares.values())} | plans.omissions()
        name = name or f"bulk-{new_execution_id(wall_ms())}"
        starts = {
            site: {**arguments[site], "id": name, "max": most} for site, most in shares.items()
        }
        started = (await clusters.act(call.operation, call.name, starts)).found()
        self._remember(name, list(shares))
        started.errors |= required
        started.require_applied(f"bulk action {name}")
        started.errors |= plans.errors
        if not started.views:
            raise NotFound(f"the filter matches nothing that {plan['action']} applies to")
        return totals.bulk(started.views) | {"site_results": started.results()}

    async def _filters(self, clusters: Clusters, given: Json) -> dict[str, Json]:
        """Return each cluster's filter. At a site, it never selects the site's own environments."""
        if execution := given.get("execution"):
            return {await self._owners.find(clusters, Scope.EXECUTION, execution): given}
        topology, named = self._topology, given.get("environment")
        environments: dict[str, list[str]] = defaultdict(list)
        for environment in [named] if named else topology.attached(given.get("process", "")):
            if environment in given.get("environments", environment).split(","):
                running = topology.running(environment, given.get("process", ""))
                for site in running + await topology.unconfirmed(environment, running):
                    environments[site].append(environment)
        # The hub may have items from before the environment moved to its sites.
        return {HUB: given} | {
            site: _within(given, names) for site, names in environments.items() if site != HUB
        }

    def _remember(self, name: str, holders: list[str]) -> None:
        self._holders[name] = holders
        if len(self._holders) > _REMEMBERED_MAX:
            del self._holders[next(iter(self._holders))]

    async def parts(self, clusters: Clusters, name: str) -> Replies:
        """Return the progress at each cluster that has, or may have, a part of a bulk action."""
        holders = self._holders.get(name) or [HUB, *self._topology.sites()]
        return (await clusters.read(GET_BULK_ACTION, name, {one: {} for one in holders})).found()

    async def progress(self, clusters: Clusters, name: str) -> Json | None:
        """Return the total progress. Raises the error of a site that is known to have a part."""
        parts = await self.parts(clusters, name)
        if parts.errors and name in self._holders:
            raise next(iter(parts.errors.values()))
        return parts.combine(totals.bulk) | parts.omissions() if parts.views else None

    async def stop(self, clusters: Clusters, call: ApiCall) -> Json | None:
        """Stop every part of a bulk action."""
        parts = await self.parts(clusters, call.name)
        if {*parts.views, *parts.errors} <= {HUB, HIDDEN}:
            return None
        arguments = dict.fromkeys(parts.views, call.arguments)
        stopped = await clusters.act(call.operation, call.name, arguments)
        stopped.errors |= parts.errors
        stopped.require_applied()
        return totals.bulk(stopped.views) | {"site_results": stopped.results()}


def _required_errors(plans: Replies, given: Json) -> dict[str, MoleculeError]:
    """Return the errors that fail the request. The response only reports the others.

    If a filter names nothing at a site, that site must not keep the hub from handling its own
    items.
    """
    is_named = given.keys() & {"environment", "environments", "process", "execution"}
    if is_named or HUB not in plans.views:
        return plans.errors
    if plans.views[HUB].get("items"):
        return {}
    return {site: one for site, one in plans.errors.items() if not isinstance(one, Forbidden)}


def _within(given: Json, environments: list[str]) -> Json:
    """Narrow a filter."""
    others = {name: value for name, value in given.items() if name != "environments"}
    key = "environment" if len(environments) == 1 else "environments"
    return others | {key: ",".join(environments)}


def _shares(plans: Replies, items_max: int) -> dict[str, int]:
    """Divide the caller's limit. The parts that an earlier attempt has started come first."""
    shares = {}
    for cluster, plan in sorted(plans.views.items(), key=lambda item: "id" not in item[1]):
        if share := min(plan["items"], items_max):
            shares[cluster] = share
            items_max -= share
    return shares
