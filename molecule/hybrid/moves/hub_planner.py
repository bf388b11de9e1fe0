"""Add the state of the hub's links to the plans of moves."""

from collections.abc import Collection, Mapping
from dataclasses import replace

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.status import READ_LINK_STATES
from molecule.model.errors import MoleculeError
from molecule.model.hybrid.link_call_types import HUB, LinkMessage
from molecule.node.moves import fleet_plan
from molecule.node.moves.fleet_plan import Placement, listed
from molecule.node.moves.planner import MovePlan, MovePlanner


class HubPlanner(MovePlanner):
    """Names the offline sites that a process leaves for another cluster."""

    def __init__(self, context: HybridContext) -> None:
        super().__init__(context.state, context.records, context.sources)
        self._context = context

    async def placement(self, environment: str) -> Placement:
        """Return where the hub wants an environment's processes to run now."""
        return await self._placement(environment)

    async def _plan(
        self, environment: str, before: Placement, after: Placement, packages: Mapping[str, bytes]
    ) -> MovePlan:
        plan = await super()._plan(environment, before, after, packages)
        evidence = self._evidence(environment)
        arriving = {name for one in plan.changes.values() for name in (*one.gains, *one.verdicts)}
        former = {
            process: fleet_plan.active(before, process, evidence) - after.running(process) - {HUB}
            for process in sorted(arriving)
        }
        if not any(former.values()):
            return plan
        offline = await self._offline_among(set[str]().union(*former.values()))
        warnings = [
            f"{process}: the hub cannot reach {listed(sites & offline)}, where the process may "
            "keep running; while it does, new input may be processed both there and at the new "
            "cluster"
            for process, sites in former.items()
            if sites & offline
        ]
        return replace(plan, warnings=[*plan.warnings, *warnings])

    async def _offline_among(self, sites: Collection[str]) -> set[str]:
        """Return the sites that have no link. If the leader does not answer, that is all."""
        try:
            links = (await self._context.calls.call_leader(READ_LINK_STATES, LinkMessage())).links
        except MoleculeError:
            return set(sites)
        return {site for site in sites if site not in links or not links[site].connected}
