"""Report the desired and the actual state of each site, from the memory of the hub's leader."""

import asyncio
from collections.abc import Mapping
from dataclasses import asdict
from typing import Any, Final

from molecule.hybrid.deployment.desired_state import AttachedEnvironment, Observation
from molecule.hybrid.deployment.reconciler import Reconciler
from molecule.hybrid.deployment.rollout_stages import ROLLOUTS
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.records import SITES
from molecule.hybrid.recovery import missing_credentials, rollout_overlay
from molecule.model.errors import NoLeader, NotFound
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import (
    HAS_RELEASE,
    Active,
    CredentialStamp,
    Problem,
    RolloutQuery,
    RolloutReply,
    SiteQuery,
)
from molecule.model.hybrid.link_call_types import LinkMessage
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.moves import site_holds

_REFRESH_S: Final = 5.0
_POLL_S: Final = 0.02
_ABSENT: Final = Active.model_construct(version="", trigger_on=False)


def halted_environments(context: HybridContext) -> list[str]:
    """Return the environments whose rollout is halted. This works on any voter of a hub."""
    attached = context.records.all(ATTACHMENTS)
    rollouts = context.records.all(ROLLOUTS).items()
    return [name for name, rollout in rollouts if rollout.halt and name in attached]


async def site_states(context: HybridContext) -> dict[str, dict[str, str]]:
    """Return the state of each attached environment by site, as `site rollout` shows it."""
    return (await context.calls.call_leader(deployment.READ_SITE_STATES, LinkMessage())).view


async def site_deployments(context: HybridContext, site: str) -> dict[str, dict[str, Any]]:
    """Return a site's part in the rollout of each environment that is attached to it."""
    return (await context.calls.call_leader(deployment.READ_SITE, SiteQuery(site=site))).view


class RolloutViews:
    """Builds the views that other voters request from the leader."""

    def __init__(self, context: HybridContext, reconciler: Reconciler) -> None:
        self._context, self._reconciler = context, reconciler

    def register(self) -> None:
        """Serve the voters' calls."""
        methods = self._context.calls.from_voters
        methods.serve(deployment.READ_ROLLOUT, self._read_rollout)
        methods.serve(deployment.READ_SITE_STATES, self._read_site_states)
        methods.serve(deployment.READ_SITE, self._read_site)

    async def _read_site(self, _voter: str, request: SiteQuery) -> RolloutReply:
        views = {
            name: self._site_view(environment, request.site)
            for name, environment in sorted(self._reconciler.environments.items())
            if request.site in environment.stages
        }
        return RolloutReply(view=views)

    async def _read_site_states(self, _voter: str, _request: LinkMessage) -> RolloutReply:
        states: dict[str, dict[str, str]] = {}
        for environment in list(self._reconciler.environments.values()):
            for site in environment.stages:
                states.setdefault(site, {})[environment.name] = self._site_state(environment, site)
            await asyncio.sleep(0)
        for name, ledger in self._context.records.all(site_holds.LEDGERS).items():
            site, _, held = name.partition("/")
            if ledger.hold and site in self._context.records.all(SITES):
                states.setdefault(site, {})[held] = "held"  # Even if it is not attached.
        return RolloutReply(view=states)

    async def _read_rollout(self, _voter: str, request: RolloutQuery) -> RolloutReply:
        await self._wait_for_refresh()
        name = request.environment
        environment = self._reconciler.environments.get(name)
        if environment is None:
            raise NotFound(f"{name} is not attached to sites: see `molecule site attach --help`")
        sites = []
        for site in sorted(environment.stages, key=lambda site: (environment.stages[site], site)):
            if site in environment.stages:
                sites.append(self._site_view(environment, site))
            await asyncio.sleep(0)
        rollout, attachment = environment.current_rollout(), environment.attachment
        soak_started_at_ms = rollout.soak_started_at_ms if rollout else 0
        view = {
            "environment": name,
            "attachment": asdict(attachment),
            "state": _state(environment, sites),
            "stage": (rollout.stage if rollout else 0) + 1,
            "stages": len(attachment.stages) + 1,
            "started_at_ms": rollout.started_at_ms if rollout else 0,
            "soak_ends_at_ms": soak_started_at_ms and soak_started_at_ms + attachment.soak_ms,
            "halt": asdict(rollout.halt) if rollout and rollout.halt else None,
            "sites": sites,
            "warnings": [
                *missing_credentials.in_rollout(name, sites),
                *site_holds.outdated_warnings(self._context.state(), name),
            ],
        }
        return RolloutReply(view=view)

    async def _wait_for_refresh(self) -> None:
        """Wait until the reconciler has seen the caller's last change."""
        index = self._context.state().index
        try:
            async with asyncio.timeout(_REFRESH_S):
                while self._reconciler.refreshed_index < index:  # noqa: ASYNC110  # At most a tick.
                    await asyncio.sleep(_POLL_S)
        except TimeoutError:
            raise NoLeader("the hub's leader has not loaded the rollouts yet") from None

    def _site_state(self, environment: AttachedEnvironment, site: str) -> str:
        ledger = self._context.records.all(site_holds.LEDGERS).get(f"{site}/{environment.name}")
        if environment.is_held(site) or (ledger and ledger.hold):
            return "held"
        state = environment.progress(site).state
        if state == "deployed" and self._lacks_credential(environment, site, ledger):
            return "undelivered"
        if state in ("deployed", "refused"):
            return state
        if site not in self._context.calls.links:
            return "offline"
        return "deploying" if environment.reaches(site) else "waiting"

    def _lacks_credential(
        self, environment: AttachedEnvironment, site: str, ledger: site_holds.Ledger | None
    ) -> bool:
        seen, kept = environment.observations[site], ledger.kept_credentials if ledger else {}
        return any(
            _credential_state(seen, name, each) == "pending" and kept.get(name) != each.stamp
            for name, each in self._reconciler.credentials.stamps(environment.name, site).items()
        )

    def _site_view(self, environment: AttachedEnvironment, site: str) -> dict[str, Any]:
        ledger = self._context.records.all(site_holds.LEDGERS).get(f"{site}/{environment.name}")
        status = environment.observations.get(site, Observation()).status
        view = self._progress_view(environment, site)
        at_hub = self._reconciler.credentials.stamps(environment.name, site)
        stamps = {name: each.stamp for name, each in at_hub.items()}
        ledger = ledger or site_holds.Ledger()
        return rollout_overlay.add(view, environment.name, ledger, status, stamps)

    def _progress_view(self, environment: AttachedEnvironment, site: str) -> dict[str, Any]:
        seen = environment.observations.get(site, Observation())
        desired = environment.release.target(site).processes if environment.release else {}
        actual = seen.status.processes if seen.status else {}
        index = self._reconciler.credentials
        reported = seen.status.credentials.items() if seen.status else ()
        stamps = {name: None for name, state in reported if state == "local"} | index.stamps(
            environment.name, site
        )
        is_current = seen.release in ("", environment.release_id)
        failures = environment.progress(site).failures
        failed = seen.status.failures_by_process if seen.status and failures else {}
        state, problem = self._site_state(environment, site), seen.problem if is_current else None
        versions = {
            process: (desired.get(process, _ABSENT).version, actual.get(process, _ABSENT).version)
            for process in sorted(desired.keys() | actual.keys())
        }
        states = process_states(state, problem, versions)
        return {
            "site": site,
            "stage": environment.stages[site] + 1,
            "state": state,
            "connected": site in self._context.calls.links,
            "age_ms": max(wall_ms() - seen.observed_at_ms, 0) if seen.status else None,
            "failures": failures,
            **_error_fields(problem),
            "warnings": list(seen.status.warnings) if seen.status else [],
            "processes": [
                {
                    "process": process,
                    "state": states[process],
                    "desired": desired_version,
                    "actual": actual_version,
                    "failures": failed.get(process, 0),
                    "held": seen.status is not None and process in seen.status.held,
                }
                for process, (desired_version, actual_version) in versions.items()
            ],
            "credentials": [
                {
                    "credential": name,
                    "state": _credential_state(seen, name, stamp),
                    "only_this_site": index.is_own(environment.name, site, name),
                    **_error_fields(seen.credential_problems.get(name)),
                }
                for name, stamp in sorted(stamps.items())
            ],
        }


def process_states(
    site_state: str, problem: Problem | None, versions: Mapping[str, tuple[str, str]]
) -> dict[str, str]:
    """Return the state of each process at a site, given its desired and its actual version."""
    behind = {process for process, (desired, actual) in versions.items() if desired != actual}
    if site_state != "refused" or not behind:
        return dict.fromkeys(versions, "deployed" if site_state in HAS_RELEASE else site_state)
    # Unless the site has confirmed all other changes, it may lack new settings of the others.
    others = "deployed" if problem and problem.code == "process_unsupported" else "unchanged"
    return {process: "refused" if process in behind else others for process in versions}


def _credential_state(seen: Observation, name: str, stamp: CredentialStamp | None) -> str:
    state = seen.status.credentials.get(name, "pending") if seen.status else "pending"
    return "pending" if state == "delivered" and seen.stamps.get(name) != stamp else state


def _error_fields(problem: Problem | None) -> dict[str, str]:
    return {
        "error_code": problem.code if problem else "",
        "error": problem.message if problem else "",
    }


def _state(environment: AttachedEnvironment, sites: list[dict[str, Any]]) -> str:
    rollout = environment.current_rollout()
    if environment.release is None or not sites:
        return "empty"
    if rollout is not None and rollout.halt:
        return "halted"
    credentials = (each["state"] for site in sites for each in site["credentials"])
    if all(site["state"] == "deployed" for site in sites) and "pending" not in credentials:
        return "complete"
    return "soaking" if rollout is not None and rollout.soak_started_at_ms else "rolling_out"
