"""List the held sites, and adopt or overwrite their state, on any voter of a hub."""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from molecule.hybrid.deployment import releases
from molecule.hybrid.deployment.releases import Release
from molecule.hybrid.deployment.site_credentials import CredentialIndex
from molecule.hybrid.deployment.site_placement import list_sites
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.moves.hub_planner import HubPlanner
from molecule.hybrid.recovery import adoption, differences, held_processes
from molecule.hybrid.recovery.differences import Secrets
from molecule.hybrid.recovery.site_inventory import binding_digest
from molecule.model.errors import Conflict, NotFound
from molecule.model.hybrid import recovery
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.deployments import APPLY, PLAN_APPLY, ApplyArguments
from molecule.model.operations.hybrid.recovery import (
    LIST_SITE_DIFFERENCES,
    RECOVER_SITES,
    RecoverArguments,
)
from molecule.node.access import visibility
from molecule.node.access.records import site_attachment_records
from molecule.node.moves import site_holds
from molecule.node.moves.site_holds import ABSENT, LEDGERS, Difference, Hold
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read

_SECRETS: Final = ("credential", "binding")


class RecoveryActions:
    """Handles the operations on the holds of a restored or new hub."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context

    @handles_read(LIST_SITE_DIFFERENCES)
    async def _list(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": list(visibility.filter_views(site_holds.views(self._context.state())))}

    @handles_action(RECOVER_SITES)
    async def _recover(self, call: ActionCall[RecoverArguments]) -> View:
        environment, choice = call.name, call.arguments["choice"]
        is_plan, adopts = bool(call.arguments.get("plan")), choice == "adopt"
        await self._context.catch_up()
        held = self._held(environment, call.arguments.get("sites", ()))
        changes = [
            line
            for site, hold in held.items()
            for each in _affected(hold, adopts=adopts)
            for line in _describe(site, each, adopts=adopts)
        ]
        warnings, settled = list[str](), list(held)
        if adopts:
            warnings, settled = await self._adopt(call, held, is_plan=is_plan)
        else:
            warnings = await self._overwrite(call, is_plan=is_plan)
        if not is_plan:
            await self._decide(call, settled, adopts=adopts)
        if unsettled := sorted(held.keys() - set(settled)):
            raise Conflict(
                f"the hub has applied the deployment, but still differs from "
                f"{list_sites(unsettled)}, where {environment} stays held; see `molecule site "
                "differences`"
            )
        return {
            "environment": environment,
            "choice": choice,
            "plan": is_plan,
            "sites": [site_holds.view(site, environment, hold) for site, hold in held.items()],
            "changes": changes,
            "warnings": warnings,
        }

    def _held(self, environment: str, sites: Sequence[str]) -> dict[str, Hold]:
        held = {
            site: hold for site, _, hold in site_holds.holds(self._context.state(), environment)
        }
        if not held or (set(sites) - held.keys()):
            where = ", ".join(sorted(set(sites) - held.keys())) or "any site"
            raise NotFound(f"{environment} is not held at {where}; see `molecule site differences`")
        return {site: hold for site, hold in held.items() if not sites or site in sites}

    async def _overwrite(self, call: ActionCall[RecoverArguments], *, is_plan: bool) -> list[str]:
        """Hold the triggers that overwriting moves, and return the plan as warnings."""
        context = self._context
        planner = HubPlanner(context)
        plan = await planner.of_overwrite(call.name)
        if plan.records and not is_plan:
            await commit(context, *plan.records, by=call.actor)
        return plan.sentences()

    async def _adopt(
        self, call: ActionCall[RecoverArguments], held: Mapping[str, Hold], *, is_plan: bool
    ) -> tuple[list[str], list[str]]:
        """Apply the sites' deployment. Returns warnings, and the sites that the hub agrees with."""
        context, environment = self._context, call.name
        state = context.state()
        clusters = site_attachment_records.attached_clusters(state, environment) or []
        unattached = [
            site
            for site, hold in held.items()
            if site not in clusters or differences.UNKNOWN_ATTACHMENT in hold.differences
        ]
        if unattached:
            raise Conflict(
                f"this hub has not attached {environment} to {list_sites(unattached)}; attach it "
                "with `molecule site attach`, which changes nothing at a held site, and try again"
            )
        if all(each.kind in _SECRETS for hold in held.values() for each in hold.differences):
            if not is_plan:
                await self._withdraw_moves(call, held)
            return [], list(held)
        release = await self._release(environment)
        sites = {site: await adoption.fetch(context, environment, site, release) for site in held}
        others = [name for name in clusters if name not in held]
        files = await asyncio.to_thread(adoption.build, environment, release, sites, others)
        still_held = {site for site, _, _ in site_holds.holds(state, environment)}
        warnings = []
        if following := [name for name in others if name not in still_held and name != HUB]:
            warnings.append(
                f"the adopted processes also roll out to {list_sites(following)}, whose values, "
                "addresses and trigger switches stay as the hub has them"
            )
        if HUB in others:
            warnings.append(f"the hub itself also runs the adopted processes of {environment}")
        if not is_plan:
            # This comes first, because a hold ends as soon as the hub agrees with the site.
            await self._withdraw_moves(call, held)
        arguments = ApplyArguments(prune=True, folders=[dict(each) for each in files.folders])
        operation = PLAN_APPLY if is_plan else APPLY
        ending = site_holds.warnings(context.state(), environment)
        applied = await context.api.act(
            call.actor, operation, environment, arguments, files=files.files, reason=call.reason
        )
        warnings += (each for each in applied["warnings"] if each not in ending)
        if is_plan:
            return warnings, list(held)
        await context.catch_up()
        release = await self._release(environment)
        return warnings, [
            site
            for site, own in sites.items()
            if release is not None
            and release.target(site).processes == own.inventory.processes
            and own.inventory.settings in release.target(site).digests
        ]

    async def _withdraw_moves(
        self, call: ActionCall[RecoverArguments], sites: Iterable[str]
    ) -> None:
        for site in sites:
            if changes := list(held_processes.on_adoption(self._context.records, call.name, site)):
                await commit(self._context, *changes, by=call.actor)

    async def _release(self, environment: str) -> Release | None:
        if environment not in self._context.state().environments:
            return None
        release = await releases.load(self._context, environment)
        if release is None:
            raise Conflict(f"{environment} has just changed at the hub; try again")
        return release

    async def _decide(
        self, call: ActionCall[RecoverArguments], sites: Sequence[str], *, adopts: bool
    ) -> None:
        context, environment = self._context, call.name
        index = CredentialIndex(context)
        index.refresh()
        bound = context.bindings().policy(environment).stored.bound
        for site in sites:
            state, stamps = context.state(), index.stamps(environment, site)
            hub = Secrets(
                {name: each.stamp for name, each in stamps.items()},
                {name: binding_digest(bound[name]) for name in stamps if name in bound},
            )
            ledger = site_holds.ledger(state, site, environment)
            if ledger.hold is not None:
                after = differences.decided(ledger, hub, site_holds.basis(state), adopts=adopts)
                # Unconditional, because the leader rewrites the differences after an adoption.
                await commit(context, LEDGERS.put(f"{site}/{environment}", after), by=call.actor)


def _affected(hold: Hold, *, adopts: bool) -> Sequence[Difference]:
    """Return the differences that a decision changes. A detached site keeps its processes."""
    is_detached = not adopts and differences.UNKNOWN_ATTACHMENT in hold.differences
    return (differences.UNKNOWN_ATTACHMENT,) if is_detached else hold.differences


def _describe(site: str, difference: Difference, *, adopts: bool) -> Iterator[str]:
    """Yield what a decision does about one difference."""
    kind, name, hub, own = difference.kind, difference.name, difference.hub, difference.site
    if name.startswith(recovery.UNNAMED):
        name = "whose name the site does not share"
    subject = f"{site}: {kind} {name}".rstrip()
    if kind == "attachment":
        yield f"{site}: the hub stops managing the environment; its processes keep running there"
    elif kind == "unknown":
        yield f"{site}: its {name} could not be compared, and are replaced by the hub's"
    elif difference.is_revoked:
        yield f"{subject} is deleted at the site, because it was deleted at the hub"
    elif kind in _SECRETS and adopts:
        yield f"{subject} stays as it is at the site, until it is changed at the hub"
    elif difference.is_needed:
        yield f"{subject} stays at the site, because its processes use it"
    elif kind in ("settings", *_SECRETS):
        gone = (own if adopts else hub) == ABSENT
        change = "is deleted" if gone else f"gets the {'site' if adopts else 'hub'}'s value"
        yield f"{subject} {change} at the {'hub' if adopts else 'site'}"
    elif adopts:
        yield f"{subject} changes at the hub from {hub} to {own}"
    else:
        yield f"{subject} changes at the site from {own} to {hub}"
