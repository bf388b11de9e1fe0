"""Warn in a hub's `apply --plan` if a site cannot reach a process's systems, or is far from them.

Invariant: a site returns only a verdict for each destination that the hub has named.
"""

import asyncio
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

import orjson
import structlog

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.hybrid.deployment import site_policy
from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import MoleculeError
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import ReachReply, ReachRequest, Verdict
from molecule.model.network import placement_advice
from molecule.model.network.dependencies import Endpoint
from molecule.model.network.placement_advice import Location, Placement
from molecule.model.network.probes import ProbeResult
from molecule.model.operations.connections import TEST_CONNECTION
from molecule.model.runtime.versions import process_sites
from molecule.node.access import promotion_rules
from molecule.node.network.placement_advice import PlanAdvisor
from molecule.node.tenants.site_destinations import SiteDestinations
from molecule.wire.v1 import worker_pb2 as w

_log = structlog.get_logger()

_WITHIN_S: Final = 15.0
_LISTED_MAX: Final = 5
_RUNS: Final = {"runs": "yes"}
"""The label of the sites at which a process will start work."""
_NO_VERDICT: Final = Verdict.model_construct()
_BEST_FIRST: Final = ("ok", "partial", "failed", "unknown")


class SitePlacement:
    """Asks the attached sites on a hub, and answers the hub on a site."""

    def __init__(self, context: HybridContext, advisor: PlanAdvisor) -> None:
        self._context, self._advisor = context, advisor

    def register(self) -> None:
        """Serve the hub's calls."""
        self._context.calls.from_hub.serve(deployment.CHECK_REACH, self._check_reach)

    async def _check_reach(self, _hub: str, request: ReachRequest) -> ReachReply:
        context, environment = self._context, request.environment
        state, config = context.state(), context.config
        if (
            not config.network.automatic_probes
            or site_policy.change_refusal(
                state, context.residency, environment, is_regulated=config.security.is_regulated
            )
            or any(each.environment != environment for each in request.endpoints)
        ):
            return ReachReply()
        # A site that reviews deployments does not connect to hosts that it has not reviewed.
        is_reviewed = promotion_rules.rule_of(state, environment) is not None
        may_probe = (
            request.may_probe and context.residency.settings.allow_control and not is_reviewed
        )
        results = await self._advisor.results(request.endpoints, may_probe=may_probe)
        return ReachReply(
            verdicts=tuple(verdict_of(results.get(each, {}).values()) for each in request.endpoints)
        )

    async def warnings(self, actor: Actor, environment: str, build: w.WorkerReply) -> list[str]:
        """Return the warnings for the built processes. A site that does not answer is left out."""
        sites = attached_sites(self._context.records, environment)
        if not sites:
            return []
        stored = orjson.loads(build.environment_settings)
        packages = [built.package for built in build.versions]
        try:
            found = await SiteDestinations.load(self._context.sources, packages, stored, sites)
        except MoleculeError as error:
            _log.info("placement_advice_skipped", reason=error.message)
            return []
        settings, built_versions = found.settings, list(zip(build.versions, packages, strict=True))
        needs = {
            site: {
                built.process: found.endpoints(site, package)
                for built, package in built_versions
                if process_sites.includes(built.options.traits, site)
            }
            for site in sites
        }
        permission = TEST_CONNECTION.permission
        may_probe = policy.allows(actor, permission, Resource(environment, ""))
        answers = await asyncio.gather(
            *(self._ask(site, environment, needs[site], may_probe=may_probe) for site in sites)
        )
        warnings: list[str] = []
        for built in build.versions:
            process, options = built.process, built.options
            is_triggered = options.has_trigger or options.HasField("listener")
            verdicts = {
                site: {each: answer.get(each, _NO_VERDICT) for each in needs[site][process]}
                for site, answer in zip(sites, answers, strict=True)
                if process in needs[site]
            }
            running = {
                site
                for site in verdicts
                if not is_triggered or settings[site]["triggers"].get(process, built.trigger_on)
            }
            far_us = self._context.config.network.far_latency_ms * 1000
            warnings += describe(process, verdicts, running, far_us=far_us)
            await asyncio.sleep(0)
        return warnings

    async def _ask(
        self, site: str, environment: str, needs: Mapping[str, list[Endpoint]], *, may_probe: bool
    ) -> dict[Endpoint, Verdict]:
        distinct = dict.fromkeys(each for used in needs.values() for each in used)
        endpoints = tuple(distinct)[: deployment.ENDPOINTS_MAX]
        if not endpoints:
            return {}
        request = ReachRequest(environment=environment, endpoints=endpoints, may_probe=may_probe)
        calls = self._context.calls
        try:
            reply = await calls.call(site, deployment.CHECK_REACH, request, within_s=_WITHIN_S)
        except MoleculeError as error:
            _log.debug("placement_advice_skipped", site=site, code=error.code)
            return {}
        return dict(zip(endpoints, reply.verdicts, strict=False))


def verdict_of(results: Collection[ProbeResult]) -> Verdict:
    """Return the verdict of the site's best node, without addresses or messages."""
    if not results:
        return Verdict()
    best = min(results, key=lambda each: (_BEST_FIRST.index(each.status), each.latency_us or 0))
    return Verdict(status=best.status, failed_stage=best.failed_stage, latency_us=best.latency_us)


def describe(
    process: str,
    verdicts: Mapping[str, Mapping[Endpoint, Verdict]],
    running: Collection[str],
    *,
    far_us: int,
) -> Iterator[str]:
    """Yield the problems of a process at the `running` sites, and the sites that are better."""
    locations = [
        Location(site, _by_connection(own), labels=_RUNS if site in running else {})
        for site, own in verdicts.items()
    ]
    connections = sorted({name for location in locations for name in location.results})
    advice = placement_advice.advise(
        process, Placement(require=_RUNS), connections, locations, far_us=far_us
    )
    if advice is None:
        return
    affected = defaultdict[tuple[str, str], list[str]](list)
    for problem in advice.problems:
        affected[problem.destination, problem.kind].append(f"{problem.location} ({problem.detail})")
    for (connection, kind), sites in affected.items():
        yield f"{process}: {connection} is {kind} from {list_sites(sites)}"
    if advice.better:
        yield f"{process}: it would run better at {list_sites(advice.better)}"


def _by_connection(verdicts: Mapping[Endpoint, Verdict]) -> dict[str, ProbeResult]:
    """Return the worst result of each connection, whose address can differ between sites."""
    ordered = sorted(
        verdicts.items(), key=lambda item: (item[1].status == "failed", item[1].latency_us or 0)
    )
    return {
        endpoint.connection: ProbeResult(detail=endpoint.address, **dict(verdict))
        for endpoint, verdict in ordered
    }


def list_sites(sites: Sequence[str]) -> str:
    """Name the first few sites, and count the rest."""
    more = f" and {len(sites) - _LISTED_MAX} more" if sites[_LISTED_MAX:] else ""
    return f"{'site' if len(sites) == 1 else 'sites'} {', '.join(sites[:_LISTED_MAX])}{more}"
