"""Warn in a hub's `apply --plan` if a site will refuse or hold the change.

An `apply` repeats only the warnings about missing credentials and values.

Invariant: a site's reply names only destinations and credentials that the hub has named.
"""

import asyncio
from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

import orjson

from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES, RULES_VERSION, Version
from molecule.definition.resources import environment_export
from molecule.hybrid.deployment import site_abilities, site_policy
from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.deployment.site_credentials import CredentialIndex
from molecule.hybrid.deployment.site_placement import list_sites
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.recovery import missing_credentials, site_inventory
from molecule.model.errors import CredentialNotApproved, InvalidProcess, MoleculeError
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import PlanReply, PlanRequest
from molecule.model.runtime.versions import process_sites
from molecule.model.settings import site_overrides
from molecule.model.settings.outbound_grants import Grant
from molecule.node.access import promotion_rules, visibility
from molecule.node.moves import missing_values
from molecule.node.tenants import grant_store
from molecule.node.tenants.destination_checks import Uses
from molecule.node.tenants.grant_store import GrantStore
from molecule.node.tenants.site_destinations import SiteDestinations
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_WITHIN_S: Final = 10.0
_APPLY_WITHIN_S: Final = 2.0
"""Shorter, because a slow site must not delay a deployment."""


class _Planned(NamedTuple):
    version: str
    options: Version | c.VersionOptions
    package: bytes
    """Empty if the user may not see the process."""


class PlanChecks:
    """Asks the attached sites on a hub, and answers the hub on a site."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context

    def register(self) -> None:
        """Serve the hub's calls."""
        self._context.calls.from_hub.serve(deployment.CHECK_PLAN, self._check)

    async def _check(self, _hub: str, request: PlanRequest) -> PlanReply:
        context, environment = self._context, request.environment
        state, is_regulated = context.state(), context.config.security.is_regulated
        refusal = site_policy.ownership_refusal(
            state, context.residency, environment
        ) or site_policy.outbound_refusal(state, environment, is_regulated=is_regulated)
        if refusal:
            return PlanReply(refusals=(refusal.message,), abilities=site_abilities.of(state, {}))
        refusals, holds = [], []
        try:
            uses = Uses(request.destinations, request.credentials)
            await context.bindings().check_from_hub(environment, uses)
        except CredentialNotApproved as error:
            holds = _reasons(error)
        except InvalidProcess as error:
            refusals = _reasons(error)
        if ungranted := await self._ungranted(request):
            places = grant_store.describe(ungranted)
            message = f"an administrator at the site must approve that it reaches {places}"
            holds.append(message[: deployment.PROBLEM_LENGTH_MAX])
        rule = promotion_rules.rule_of(state, environment)
        active = {str(each.process): str(each.version) for each in state.deployed_in(environment)}
        if rule and rule.tests and request.versions.items() - active.items():
            refusals.append("the site's promotion rule requires tests, and a hub sends none")
        if rule and rule.approval and (request.changes_settings or request.versions != active):
            holds.append("the site's promotion rule requires approval by a user at the site")
        return PlanReply(
            refusals=tuple(refusals),
            holds=tuple(holds),
            missing_credentials=tuple(
                site_inventory.unset(
                    state, environment, (u.credential for u in request.credentials)
                )
            ),
            abilities=site_abilities.of(state, request.requires),
        )

    async def _ungranted(self, request: PlanRequest) -> list[Grant]:
        context = self._context
        trusts_hub = context.config.security.trust_hub
        grants = GrantStore(context.records, context.state, context.sources, trusts_hub)
        if grants.trusts_hub_in(request.environment):
            return []
        granted = await grants.current(request.environment)
        places = (place for _, place in request.destinations if place.kind != "site")
        return sorted({Grant.of(place) for place in places if not granted.covers(place)})

    async def warnings(
        self, environment: str, build: w.WorkerReply, left_alone: Collection[str]
    ) -> list[str]:
        """Return each reason once, with the sites to which it applies."""
        sites = attached_sites(self._context.records, environment)
        if not sites:
            return []
        planned = await self._planned(environment, build, left_alone)
        requests = await self._requests(environment, build, planned, sites)
        replies = await asyncio.gather(*map(self._ask, sites, requests))
        packages = {process: each.package for process, each in planned.items() if each.package}
        limits, too_new = self._context.config.limits, dict[int, dict[str, str]]()
        affected = defaultdict[str, list[str]](list)
        credentials = CredentialIndex(self._context)
        credentials.refresh()
        for site, request, reply in zip(sites, requests, replies, strict=True):
            at_hub = credentials.stamps(environment, site)
            for outcome in missing_credentials.in_plan(request, reply, at_hub):
                affected[outcome].append(site)
            if isinstance(reply, str):
                affected[reply].append(site)
                continue
            if (rules := reply.abilities.rules) not in too_new:
                too_new[rules] = await asyncio.to_thread(
                    site_abilities.too_new, packages, rules, limits
                )
            refusals = [*reply.refusals, *await self._newer_settings(build, site, rules)]
            for outcome in (
                *(f"will refuse this change: {reason}" for reason in refusals),
                *(f"will hold this change: {reason}" for reason in reply.holds),
                *(
                    f"will not receive this version of {process}: {reason}"
                    for process, reason in (reply.abilities.lacking | too_new[rules]).items()
                    if process in request.versions and process in packages
                ),
            ):
                affected[outcome].append(site)
        warnings = [f"{list_sites(names)} {outcome}" for outcome, names in affected.items()]
        return warnings + await self._missing_values(build, planned, sites)

    async def apply_warnings(
        self, environment: str, build: w.WorkerReply, left_alone: Collection[str]
    ) -> list[str]:
        """Name what each site will lack. Asks a site only if the hub lacks a credential."""
        sites = attached_sites(self._context.records, environment)
        if not sites:
            return []
        try:
            planned = await self._planned(environment, build, left_alone)
            requests = await self._requests(environment, build, planned, sites)
        except MoleculeError as error:
            return [
                f"the credentials and values of the sites could not be checked: {error.message}"
            ]
        credentials = CredentialIndex(self._context)
        credentials.refresh()

        async def check(site: str, request: PlanRequest) -> list[str]:
            at_hub = credentials.stamps(environment, site)
            if not missing_credentials.not_at_hub(request, at_hub):
                return []
            reply = await self._ask(site, request, _APPLY_WITHIN_S)
            return list(missing_credentials.in_plan(request, reply, at_hub))

        affected = defaultdict[str, list[str]](list)
        results = await asyncio.gather(*map(check, sites, requests))
        for site, outcomes in zip(sites, results, strict=True):
            for outcome in outcomes:
                affected[outcome].append(site)
        warnings = [f"{list_sites(names)} {outcome}" for outcome, names in affected.items()]
        return warnings + await self._missing_values(build, planned, sites)

    async def _missing_values(
        self, build: w.WorkerReply, planned: Mapping[str, _Planned], sites: Collection[str]
    ) -> list[str]:
        processes = {name: (each.options, each.package) for name, each in planned.items()}
        settings = orjson.loads(build.environment_settings)
        return await missing_values.of_packages(self._context.sources, processes, settings, sites)

    async def _newer_settings(self, build: w.WorkerReply, site: str, rules: int) -> list[str]:
        if rules >= RULES_VERSION:
            return []
        if rules < OLDEST_LIVE_RULES:
            return [site_abilities.NOT_FINALIZED.message]
        settings = site_overrides.for_site(orjson.loads(build.environment_settings), site)
        text = await asyncio.to_thread(environment_export.format_environment, settings)
        files = {f"environments/{settings['environment']}.yaml": text.encode()}
        limits = self._context.config.limits
        feature = await asyncio.to_thread(site_abilities.newer_feature, files, rules, limits)
        return [f"the site is too old for {feature}; upgrade it first"] if feature else []

    async def _planned(
        self, environment: str, build: w.WorkerReply, left_alone: Collection[str]
    ) -> dict[str, _Planned]:
        state = self._context.state()
        planned = {
            one.process: _Planned(one.version, one.options, one.package) for one in build.versions
        }
        for each in state.deployed_in(environment):
            if each.process in left_alone:
                version = state.versions[each.process, each.version]
                is_visible = visibility.includes(environment, each.process)
                package = await self._context.sources.package(version) if is_visible else b""
                planned[each.process] = _Planned(each.version, version, package)
        return planned

    async def _requests(
        self,
        environment: str,
        build: w.WorkerReply,
        planned: Mapping[str, _Planned],
        sites: list[str],
    ) -> list[PlanRequest]:
        sources = self._context.sources
        before = orjson.loads(await sources.settings(environment) or b"null")
        after = orjson.loads(build.environment_settings)
        packages = [each.package for each in planned.values() if each.package]
        found, requests = await SiteDestinations.load(sources, packages, after, sites), []
        for site, settings in found.settings.items():
            own = {
                name: each
                for name, each in planned.items()
                if process_sites.includes(each.options.traits, site)
            }
            options = {name: each.options for name, each in own.items()}
            uses = await found.uses(site, [each.package for each in own.values() if each.package])
            request = PlanRequest(
                environment=environment,
                versions={name: each.version for name, each in own.items()},
                requires=site_abilities.requirements(options, settings),
                changes_settings=not before or site_overrides.for_site(before, site) != settings,
                # A site of the previous release could not read a store.
                destinations=tuple(use for use in uses.destinations if use[1].kind != "store"),
                credentials=uses.credentials,
            )
            requests.append(request)
            await asyncio.sleep(0)
        return requests

    async def _ask(
        self, site: str, request: PlanRequest, within_s: float = _WITHIN_S
    ) -> PlanReply | str:
        calls = self._context.calls
        try:
            return await calls.call(site, deployment.CHECK_PLAN, request, within_s=within_s)
        except MoleculeError as error:
            return f"could not be asked ({error.code}), and may refuse or hold this change"


def _reasons(error: InvalidProcess) -> list[str]:
    findings = error.findings[: deployment.WARNINGS_MAX - 2]  # Grants and the rule add one each.
    return [f"{each.where}: {each.what}"[: deployment.PROBLEM_LENGTH_MAX] for each in findings]
