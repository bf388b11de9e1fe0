"""Attach environments to sites, detach them, and show and resume their rollouts."""

import re
from collections.abc import Mapping
from dataclasses import asdict, replace
from typing import Final

from molecule.access.policy import Actor
from molecule.hybrid.deployment import (
    held_triggers,
    inherited_processes,
    releases,
    rollout_stages,
)
from molecule.hybrid.deployment.rollout_stages import ROLLOUTS
from molecule.hybrid.fanout.hub_protections import protections_not_at_sites
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.moves import dropped_sites, former_sites
from molecule.hybrid.moves.hub_planner import HubPlanner
from molecule.hybrid.orders.records import DROPPED_ORDERS
from molecule.hybrid.records import SITES, SiteRecord
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import RolloutQuery, StartReply, StartRequest
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming import site_addresses
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid import moves
from molecule.model.operations.hybrid.sites import (
    ATTACH_ENVIRONMENT,
    DETACH_ENVIRONMENT,
    GET_ROLLOUT,
    RESUME_ROLLOUT,
    START_SITE,
    AttachArguments,
    StartSiteArguments,
)
from molecule.model.runtime.versions import process_sites
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.records.site_attachment_records import (
    ATTACHMENTS,
    DETACHED,
    SITES_ONLY,
    Attachment,
)
from molecule.node.actions.deployments import deploy
from molecule.node.moves import missing_values, planner
from molecule.node.moves.planner import MovePlan
from molecule.node.moves.records import DROPPED
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read

_SITES_MAX: Final = 500
_SOAK_MS: Final = 300_000
_TERM: Final = r"[\w./-]+(=[\w./-]+)?"
_STAGE: Final = re.compile(rf"{_TERM}(,{_TERM})*", re.ASCII)


class DeploymentActions:
    """Handles the operations on attachments and rollouts, on any voter of a hub."""

    def __init__(self, context: HybridContext) -> None:
        self._context, self._records = context, context.records
        self._planner = HubPlanner(context)

    @handles_action(ATTACH_ENVIRONMENT)
    async def _attach(self, call: ActionCall[AttachArguments]) -> View:
        self._require_hub()
        attachment = parse_attachment(call.name, call.arguments, self._records.all(SITES))
        return await self._store(call.name, attachment, call.actor)

    @handles_action(moves.EXTEND_ATTACHMENT)
    async def _extend(self, call: ActionCall[moves.ExtendAttachmentArguments]) -> View:
        self._require_hub()
        return await self._store(
            call.name, self._extended(call.name, call.arguments["sites"]), call.actor
        )

    @handles_action(moves.PLAN_ATTACHMENT)
    async def _plan(self, call: ActionCall[moves.PlanAttachmentArguments]) -> View:
        self._require_hub()
        environment, sites = call.name, self._records.all(SITES)
        match call.arguments.get("mode", "replace"):
            case "detach":
                self._require_attachment(environment)
                return planner.view([await self._plan_detach(environment)])
            case "add":
                attachment = self._extended(environment, call.arguments.get("sites", []))
            case _:
                attachment = parse_attachment(environment, call.arguments, sites)
        return planner.view([await self._plan_attach(environment, attachment)])

    def _extended(self, environment: str, names: list[str]) -> Attachment:
        """Return the attachment with further sites. A hub that runs the environment keeps it."""
        added = parse_attachment(environment, {"sites": names}, self._records.all(SITES))
        state, present = self._context.state(), self._records.get(ATTACHMENTS, environment)
        if present is None:
            runs_here = state.runs_here(environment) and bool(state.deployed_in(environment))
            present = Attachment((HUB,) if runs_here else (), soak_ms=_SOAK_MS)
        sites = tuple(sorted({*present.sites, *added.sites}))
        if len(sites) > _SITES_MAX:
            raise InvalidInput(
                f"an attachment names at most {_SITES_MAX} sites; select them by label",
                field="sites",
            )
        return replace(present, sites=sites)

    async def _plan_attach(self, environment: str, attachment: Attachment) -> MovePlan:
        clusters = _members(attachment, self._records.all(SITES))
        if HUB in attachment.sites:
            await self._check_runs_on_hub(environment)
            clusters.append(HUB)
        return await self._planner.of_clusters(environment, clusters)

    async def _plan_detach(self, environment: str) -> MovePlan:
        runs_here = self._context.state().runs_here(environment)
        return await self._planner.of_clusters(environment, [HUB] if runs_here else [])

    async def _store(self, environment: str, attachment: Attachment, actor: Actor) -> View:
        # The plan is void if another attachment is committed first.
        version = self._records.version(ATTACHMENTS, environment)
        plan = await self._plan_attach(environment, attachment)
        runs_here, sites = HUB in attachment.sites, self._records.all(SITES)
        marker = (
            SITES_ONLY.delete(environment) if runs_here else SITES_ONLY.put(environment, value=True)
        )
        stored = ATTACHMENTS.put(environment, attachment, expected=version)
        await commit(self._context, *plan.records, stored, marker, by=actor)
        warnings = _warnings(attachment, sites)
        if attachment.labels or set(attachment.sites) - {HUB}:
            warnings += protections_not_at_sites(self._context, environment)
        return {
            "environment": environment,
            "attachment": asdict(attachment),
            "sites": _members(attachment, sites),
            "runs_on_hub": runs_here,
            "warnings": warnings,
            "plan": planner.view([plan]),
        }

    async def _check_runs_on_hub(self, environment: str) -> None:
        state, sources = self._context.state(), self._context.sources
        if environment not in state.environments:
            return
        active = [
            state.versions[each.process, each.version] for each in state.deployed_in(environment)
        ]
        packages = [
            await sources.package(version)
            for version in active
            if process_sites.includes(version.traits)
        ]
        await deploy.check_shared_settings(sources, packages, await sources.settings(environment))

    @handles_action(DETACH_ENVIRONMENT)
    async def _detach(self, call: ActionCall[NoArguments]) -> View:
        environment, attachment = call.name, self._require_attachment(call.name)
        plan = await self._plan_detach(environment)
        changes = [*plan.records, ATTACHMENTS.delete(environment), ROLLOUTS.delete(environment)]
        # Starting the processes on the hub would repeat the work that the sites keep doing.
        if not self._context.state().deployed_in(environment):
            changes += [SITES_ONLY.delete(environment), DETACHED.delete(environment)]
        else:
            changes.append(DETACHED.put(environment, value=True))
        await commit(self._context, *changes, by=call.actor)
        return {
            "environment": environment,
            "attachment": asdict(attachment),
            "sites": _members(attachment, self._records.all(SITES)),
            "runs_on_hub": self._context.state().runs_here(environment),
            "warnings": [],
            "plan": planner.view([plan]),
        }

    @handles_action(moves.FORGET_DROPPED_SITE)
    async def _forget(self, call: ActionCall[NoArguments]) -> View:
        self._require_hub()
        if (dropped := self._records.get(DROPPED, call.name)) is None:
            environment, _, site = call.name.partition("/")
            raise NotFound(
                f"{site} is not a dropped site of {environment}; see `molecule site rollout "
                f"{environment}`"
            )
        prefix = f"{dropped.site}/{dropped.environment}/"
        orders = [name for name in self._records.all(DROPPED_ORDERS) if name.startswith(prefix)]
        changes = [DROPPED.delete(call.name), *map(DROPPED_ORDERS.delete, orders)]
        await commit(self._context, *changes, by=call.actor)
        return asdict(dropped)

    @handles_read(GET_ROLLOUT)
    async def _get_rollout(self, environment: str, _query: Mapping[str, str]) -> View:
        self._require_hub()
        dropped, state = dropped_sites.views(self._records, environment), self._context.state()
        held = [process for name, process in held_triggers.at_hub(state) if name == environment]
        if (dropped or held) and not self._records.version(ATTACHMENTS, environment):
            view = _detached_rollout(environment)
        else:
            view = await self._read_rollout(environment)
        sites = [each["site"] for each in view["sites"]]
        unset = await missing_values.of_deployed(state, self._context.sources, environment, sites)
        warnings = [*view.get("warnings", ()), *unset]
        return {**view, "warnings": warnings, "dropped": dropped, "held_on_hub": held}

    async def _read_rollout(self, environment: str) -> View:
        query = RolloutQuery(environment=environment)
        return (await self._context.calls.call_leader(deployment.READ_ROLLOUT, query)).view

    @handles_action(RESUME_ROLLOUT)
    async def _resume(self, call: ActionCall[NoArguments]) -> View:
        environment, state = call.name, self._context.state()
        self._require_attachment(environment)
        rollout = self._records.get(ROLLOUTS, environment)
        release = releases.release_id(state, environment, state.deployed_in(environment))
        if rollout is None or rollout.release != release:
            raise Conflict(
                f"the rollout of {environment} has not started: see "
                f"`molecule site rollout {environment}`"
            )
        version = self._records.version(ROLLOUTS, environment)
        change = ROLLOUTS.put(environment, rollout_stages.resume(rollout), expected=version)
        await commit(self._context, change, by=call.actor)
        return await call.read_back(GET_ROLLOUT, environment)

    @handles_action(moves.PLAN_SITE_START)
    async def _plan_start(self, call: ActionCall[StartSiteArguments]) -> View:
        warnings = await self._check_start(call)
        return {"needs_confirmation": bool(warnings), "changes": [], "warnings": warnings}

    async def _check_start(self, call: ActionCall[StartSiteArguments]) -> list[str]:
        """Return the warnings of a start. Raises `NotFound` if the site is not attached."""
        self._require_hub()
        environment, site = call.name, call.arguments["site"]
        if site != HUB and site not in attached_sites(self._records, environment):
            raise NotFound(f"{environment} is not attached to a site named {site}")
        process = call.arguments.get("process", "")
        return await former_sites.start_warnings(self._context, environment, site, process)

    @handles_action(START_SITE)
    async def _start(self, call: ActionCall[StartSiteArguments]) -> View:
        warnings = await self._check_start(call)
        environment, site, start = call.name, call.arguments["site"], call.arguments["start"]
        process = call.arguments.get("process", "")
        request = StartRequest(
            environment=environment, actor=call.actor.subject, start=start, process=process
        )
        if site == HUB:
            reply = await held_triggers.release(self._context, request, call.actor)
        else:
            reply = await self._start_site(call, request)
        if not reply.started and not reply.refused:
            raise Conflict(
                f"site {site} holds no trigger of {process or environment}; see "
                f"`molecule site rollout {environment}`"
            )
        return {
            "site": site,
            "environment": environment,
            "start": start,
            "started": list(reply.started),
            "refused": [{"process": name, "reason": why} for name, why in reply.refused.items()],
            "warnings": warnings,
        }

    async def _start_site(
        self, call: ActionCall[StartSiteArguments], request: StartRequest
    ) -> StartReply:
        environment, site = call.name, call.arguments["site"]
        reply = await self._context.calls.call(
            site, deployment.START_TRIGGERS, request, within_s=call.within_s
        )
        if changes := inherited_processes.on_start(self._records, site, environment, reply.started):
            await commit(self._context, *changes, by=call.actor)
        return reply

    def _require_hub(self) -> None:
        if self._context.config.hub is None:
            raise Conflict(
                "this cluster is not a hub: use the hub's context, or give the voters the `hub` "
                "setting"
            )

    def _require_attachment(self, environment: str) -> Attachment:
        self._require_hub()
        attachment = self._records.get(ATTACHMENTS, environment)
        if attachment is None:
            raise NotFound(f"{environment} is not attached to sites")
        return attachment


def parse_attachment(
    environment: str, fields: AttachArguments, sites: Mapping[str, SiteRecord]
) -> Attachment:
    """Return the attachment that a request describes. Raises `InvalidInput` or `NotFound`."""
    attachment = Attachment(
        tuple(sorted(set(fields.get("sites", ())))),
        dict(sorted(fields.get("labels", {}).items())),
        tuple(fields.get("stages", ())),
        fields.get("soak_ms", 0),
        fields.get("failures_max", 0),
    )
    if not site_addresses.NAME.fullmatch(environment):
        raise InvalidInput(
            "an attached environment's name may have up to 63 letters, digits, `_`, `.` and `-`",
            field="environment",
        )
    if not attachment.sites and not attachment.labels:
        raise InvalidInput("name at least one site or label, with --site or --label", field="sites")
    named = set(attachment.sites) - {HUB}
    for stage in attachment.stages:
        if not _STAGE.fullmatch(stage) or HUB in stage.split(","):
            raise InvalidInput(
                f"the stage {stage!r} is invalid: write site names or KEY=VALUE labels, separated "
                "by commas; the hub itself has no stage",
                field="stages",
            )
        named.update(term for term in stage.split(",") if "=" not in term)
    if unknown := sorted(named - sites.keys()):
        raise NotFound(f"there is no site {unknown[0]}; add it with `molecule site add` first")
    return attachment


def attached_sites(records: RecordStore, environment: str) -> list[str]:
    """Return the names of the sites to which an environment is attached now."""
    attachment = records.all(ATTACHMENTS).get(environment)
    return _members(attachment, records.all(SITES)) if attachment else []


def _detached_rollout(environment: str) -> View:
    return {
        "environment": environment,
        "attachment": asdict(Attachment()),
        "state": "empty",
        "stage": 1,
        "stages": 1,
        "started_at_ms": 0,
        "soak_ends_at_ms": 0,
        "halt": None,
        "sites": [],
        "warnings": [],
    }


def _members(attachment: Attachment, sites: Mapping[str, SiteRecord]) -> list[str]:
    return [name for name, site in sites.items() if attachment.includes(name, site.labels)]


def _warnings(attachment: Attachment, sites: Mapping[str, SiteRecord]) -> list[str]:
    used = {attachment.stage_of(name, sites[name].labels) for name in _members(attachment, sites)}
    return [
        f"the stage {stage} has no attached site, so rollouts skip it"
        for index, stage in enumerate(attachment.stages)
        if index not in used
    ]
