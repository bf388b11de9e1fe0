"""Find the cluster that has an execution, an approval or a dead letter."""

from typing import Final

from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.replies import HIDDEN, Json, name_list
from molecule.hybrid.fanout.topology import Topology
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import NotFound, SiteRequired
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming import approval_ids
from molecule.model.operations.dead_letters import GET_DEAD_LETTER
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.executions import GET_EXECUTION
from molecule.node.access import authorizer
from molecule.node.access.resource_locator import ResourceLocator
from molecule.node.replication.read_barrier import ReadBarrier

SCOPES: Final = (Scope.EXECUTION, Scope.APPROVAL, Scope.DEAD_LETTER)
AT_SITE: Final = "@"
"""Joins a dead letter's ID to its site. The ID alone is a log position, which any cluster has."""
_REMEMBERED_MAX: Final = 10_000


def with_qualified_id(dead_letter: Json) -> Json:
    """Return a tagged dead letter with an ID that is unique among all clusters."""
    if "site" not in dead_letter:
        return dead_letter
    return {**dead_letter, "id": f"{dead_letter.get('id')}{AT_SITE}{dead_letter['site']}"}


class Owners:
    """Asks the sites for an ID that the hub lacks, and remembers the sites of executions."""

    def __init__(self, context: HybridContext, topology: Topology, barrier: ReadBarrier) -> None:
        self._barrier, self._topology = barrier, topology
        self._locator = ResourceLocator(context.state, context.store)
        self._sites: dict[str, str] = {}

    def remember(self, execution: str, site: str) -> None:
        """Note the site of an execution, so that the next request needs no search."""
        self._sites[execution] = site
        if len(self._sites) > _REMEMBERED_MAX:
            del self._sites[next(iter(self._sites))]

    async def find(
        self, clusters: Clusters, scope: Scope, name: str, *, is_change: bool = False
    ) -> str:
        """Return the cluster. It is `HUB` for an unknown ID, so that the hub reports the error."""
        if scope is Scope.APPROVAL:
            scope, name = Scope.EXECUTION, approval_ids.split_approval_id(name)[0]
        if await authorizer.locate(self._locator, scope, name):
            return HUB
        is_execution = scope is Scope.EXECUTION
        if is_execution and self._sites.get(name) in clusters.sites:
            return self._sites[name]
        await self._barrier.catch_up()  # Another node may have just created it.
        if await authorizer.locate(self._locator, scope, name):
            return HUB
        probe, query = (GET_EXECUTION, {}) if is_execution else (GET_DEAD_LETTER, {"show": "false"})
        asked = await clusters.read(probe, name, dict.fromkeys(self._topology.sites(), query))
        holders, missing = list(asked.views), sorted(asked.found().errors.keys() - {HIDDEN})
        what = f"{'execution' if is_execution else 'dead letter'} {name}"
        if not holders:
            if missing:
                raise NotFound(
                    f"{what} was not found, but it may be at a site that could not be searched: "
                    f"{name_list(missing)}; see `molecule site list`",
                    **asked.found().omissions(),
                )
            return HUB
        if is_change and not is_execution:
            holders += missing  # The caller may mean the dead letter of an offline site.
        if len(holders) > 1:
            raise SiteRequired(
                f"{what} may be at any of the sites {name_list(holders)}: choose one with "
                "`--site NAME` (the Molecule-Site header)",
                choices=holders,
            )
        if is_execution:
            self.remember(name, holders[0])
        return holders[0]
