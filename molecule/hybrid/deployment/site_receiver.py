"""Receive deployments and credentials from the hub, on the leader of a site.

Invariant: every change goes through the site's own API, so it is validated and audited there.
"""

import asyncio
import glob
from functools import partial
from typing import Final, Literal

import orjson
import structlog
from pydantic import TypeAdapter

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.records.credential import CredentialName
from molecule.definition.resources import environment_export
from molecule.hybrid.deployment import (
    held_triggers,
    site_abilities,
    site_credentials,
    site_policy,
)
from molecule.hybrid.deployment.setting_warnings import SettingWarnings
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.orders import receiver as order_receiver
from molecule.hybrid.recovery import missing_credentials, site_inventory
from molecule.hybrid.recovery.site_inventory import DELIVERIES, Delivery, SiteInventory
from molecule.model.errors import ApprovalRequired, InvalidInput, LinkDown, MoleculeError
from molecule.model.hybrid import deployment
from molecule.model.hybrid.deployment import (
    Active,
    ChangeReply,
    CredentialRequest,
    DeployRequest,
    EnvironmentStatus,
    Problem,
    SyncReply,
    SyncRequest,
    Wanted,
)
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.recovery import KEPT
from molecule.model.operations.connections import (
    DELETE_CREDENTIAL,
    SET_CREDENTIAL,
    CredentialArguments,
)
from molecule.model.operations.declaration.base import USE_CONNECTION, NoArguments
from molecule.model.operations.deployments import APPLY, ApplyArguments
from molecule.model.operations.processes import DELETE_PROCESS
from molecule.model.runtime.execution_states import ExecutionState
from molecule.node.access.records import site_attachment_records
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.storage.row_types import HistoryQuery

_log = structlog.get_logger()

_PERMISSIONS: Final = (
    APPLY.permission,
    DELETE_PROCESS.permission,
    USE_CONNECTION,
    SET_CREDENTIAL.permission,
    DELETE_CREDENTIAL.permission,
)


class SiteReceiver:
    """Handles the hub's calls for central deployment."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._inventory = SiteInventory(context)
        self._warnings = SettingWarnings(context)
        self._is_regulated = context.config.security.is_regulated
        self._releases: dict[str, str] = {}
        """The release that the hub last wanted in each environment."""

    def register(self) -> None:
        """Serve the hub's calls."""
        methods = self._context.calls.from_hub
        self._inventory.register()
        methods.serve(deployment.SYNC, self._sync)
        methods.serve(deployment.DEPLOY, self._deploy)
        methods.serve(deployment.START_TRIGGERS, partial(held_triggers.start, self._context))
        methods.serve(deployment.DELIVER_CREDENTIAL, self._receive_credential)

    async def _sync(self, _hub: str, request: SyncRequest) -> SyncReply:
        """Take charge of the attached environments, release all others, and report their state."""
        context, statuses, held = self._context, {}, set(request.held)
        for environment, wanted in request.environments.items():
            if refusal := self._ownership_refusal(environment):
                statuses[environment] = EnvironmentStatus(refusal=refusal)
            elif refusal := self._inventory.refusal(environment, wanted):
                statuses[environment] = EnvironmentStatus(refusal=refusal)
                held.add(environment)
            elif holds := held_triggers.wanted_holds(context.state(), environment, wanted):
                # This comes first, because a managed environment accepts deployments.
                await commit(context, *holds)
        unchanged = {
            name for name in held if site_attachment_records.is_managed(context.state(), name)
        }
        await self._set_managed((request.environments.keys() - statuses.keys()) | unchanged)
        await self._set_hub_url(request.hub_url)
        for environment, wanted in request.environments.items():
            if environment not in statuses:
                await self._inventory.follow(environment, wanted)
                await self._delete_credentials(environment, wanted)
                actor = _actor(wanted.actor, environment)
                await context.bindings().follow_hub(
                    actor, environment, self._bindings(environment, wanted)
                )
                refusal = site_policy.outbound_refusal(
                    context.state(), environment, is_regulated=self._is_regulated
                )
                statuses[environment] = await self._status(environment, wanted, refusal)
        self._refresh_blocked(request, statuses)
        return SyncReply(environments=statuses)

    def _bindings(self, environment: str, wanted: Wanted) -> dict[str, tuple[str, ...]]:
        """Return the hub's bindings, except those that the site keeps as they are."""
        stored = self._context.bindings().policy(environment).stored.from_hub
        bindings = {n: each for n, each in wanted.bindings.items() if n not in wanted.kept_bindings}
        for name, destinations in stored.items():
            credential = self._context.state().credentials.get(CredentialName(environment, name))
            names = {name, site_inventory.alias(credential)} if credential else {name}
            if names & set(wanted.kept_bindings):
                bindings[name] = destinations
        return bindings

    def _refresh_blocked(
        self, request: SyncRequest, statuses: dict[str, EnvironmentStatus]
    ) -> None:
        """Note the refused environments, and forget the changes that the hub no longer wants."""
        releases = {
            name: wanted.release
            for name, wanted in request.environments.items()
            if statuses[name].refusal is None
        }
        for name in statuses.keys() | self._context.blocked_changes.keys():
            if name not in releases or releases[name] != self._releases.get(name):
                self._set_blocked(name, statuses[name].refusal if name in statuses else None)
        self._releases = releases

    def _set_blocked(self, environment: str, problem: Problem | None) -> None:
        blocked = self._context.blocked_changes
        if problem is None:
            blocked.pop(environment, None)
        elif blocked.get(environment) != problem:
            blocked[environment] = problem
            _log.warning(
                "hub_change_blocked",
                environment=environment,
                code=problem.code,
                reason=problem.message,
            )

    def _ownership_refusal(self, environment: str) -> Problem | None:
        context = self._context
        return site_policy.ownership_refusal(context.state(), context.residency, environment)

    async def _set_managed(self, environments: set[str]) -> None:
        records, uplink = self._context.records, self._context.uplink()
        if uplink is None:
            raise LinkDown("this cluster is no longer a site")
        managed, kind = (
            records.all(site_attachment_records.MANAGED),
            site_attachment_records.MANAGED,
        )
        changes = [kind.delete(name) for name in managed if name not in environments]
        changes += (
            kind.put(name, uplink.enrolment)
            for name in sorted(environments)
            if managed.get(name) != uplink.enrolment
        )
        if environments:
            changes += order_receiver.recording_changes(self._context.state())
        if changes:
            await commit(self._context, *changes)

    async def _set_hub_url(self, url: str) -> None:
        kind = site_attachment_records.HUB_URL
        if url != self._context.records.all(kind).get(HUB, ""):
            await commit(self._context, kind.put(HUB, url))

    async def _own_credentials(self, environment: str) -> list[str]:
        """Return the site's own bound credentials whose names the hub may learn."""
        stored = self._context.bindings().policy(environment).stored
        names = {
            name
            for name in {*(stored.in_use or ()), *stored.bound}
            if self._credential_state(CredentialName(environment, name), "") == "local"
        }
        if names and not self._context.residency.shares("structure", environment):
            names &= await self._inventory.used_credentials(environment)
        return sorted(names)

    async def _status(
        self, environment: str, wanted: Wanted, refusal: Problem | None
    ) -> EnvironmentStatus:
        failures = await self._count_failures(environment, wanted)
        warnings = await self._warnings.of(environment)
        own_credentials = await self._own_credentials(environment)
        missing = await self._inventory.missing_credentials(environment)
        warnings += tuple(
            missing_credentials.at_site(name, environment)
            for name in missing
            if wanted.credentials.get(name, KEPT) == KEPT
        )
        state = self._context.state()
        settings = state.environments.get(environment)
        active = state.deployed_in(environment)
        # Before the hub's first deployment, any settings are the site's own.
        is_from_hub = settings is not None and (
            active or site_attachment_records.is_from_hub(settings.actor)
        )
        return EnvironmentStatus(
            refusal=refusal,
            abilities=site_abilities.of(state, wanted.requires),
            held=tuple(
                each.process
                for each in held_triggers.undecided(state, environment)
                if each.trigger_on
            ),
            settings=settings.digest if settings and is_from_hub else "",
            processes={
                each.process: Active(version=each.version, trigger_on=each.trigger_on)
                for each in active
            },
            credentials={
                name: self._credential_state(CredentialName(environment, name), current.stamp)
                for name, current in wanted.credentials.items()
            }
            | dict.fromkeys(own_credentials, "local"),
            failures=sum(failures.values()),
            failures_by_process=failures,
            warnings=warnings[: deployment.WARNINGS_MAX],
            missing_credentials=tuple(missing),
            policy=site_policy.policy_version(state, environment),
        )

    async def _count_failures(self, environment: str, wanted: Wanted) -> dict[str, int]:
        """Count the failed executions of each process whose version or settings just changed."""
        state = self._context.state()
        if not wanted.changed_within_ms or environment not in state.environments:
            return {}
        settings_at_ms = state.environments[environment].put_at_ms
        now_ms = max(wall_ms(), state.time_ms)
        limit = min(deployment.FAILURES_MAX + 1, self._context.config.limits.page_size_max)
        counts: dict[str, int] = {}
        for each in state.deployed_in(environment):
            changed_at_ms = max(each.activated_at_ms, settings_at_ms)
            if changed_at_ms < now_ms - wanted.changed_within_ms or limit <= 0:
                continue
            query = HistoryQuery(
                process=each.process,
                environment=environment,
                states=(ExecutionState.FAILED,),
                ended_from_ms=max(changed_at_ms, now_ms - wanted.failed_within_ms),
                fields=(("version", each.version),),
            )
            if failed := (await self._context.store.history(query, limit=limit)).rows:
                counts[each.process] = len(failed)
                limit -= len(failed)
        return counts

    def _credential_state(
        self, name: CredentialName, stamp: str
    ) -> Literal["delivered", "local", "pending"]:
        credential = self._context.state().credentials.get(name)
        if credential is None:
            return "pending"
        if not site_attachment_records.is_from_hub(credential.actor):
            return "local"
        delivery = self._context.records.get(DELIVERIES, "/".join(name))
        return "delivered" if delivery == Delivery(stamp, credential.version) else "pending"

    async def _delete_credentials(self, environment: str, wanted: Wanted) -> None:
        """Delete the credentials that came from the hub and that it no longer has."""
        context, actor = self._context, _actor(wanted.actor, environment)
        kept = wanted.credentials.keys()
        for name, credential in list(context.state().credentials.items()):
            names = (name.name, site_inventory.alias(credential))
            is_obsolete = name.environment == environment and kept.isdisjoint(names)
            if is_obsolete and site_attachment_records.is_from_hub(credential.actor):
                path = "/".join(name)
                await context.api.act(actor, DELETE_CREDENTIAL, path, NoArguments())
                await commit(context, DELIVERIES.delete(path), by=actor)

    def _change_refusal(self, environment: str) -> Problem | None:
        context = self._context
        return site_policy.change_refusal(
            context.state(), context.residency, environment, is_regulated=self._is_regulated
        )

    async def _deploy(self, _hub: str, request: DeployRequest) -> ChangeReply:
        environment = request.environment
        try:
            files = await asyncio.to_thread(_source_files, request)
            if refusal := self._change_refusal(environment):
                return ChangeReply(problem=refusal)
            await self._context.api.act(
                _actor(request.actor, environment),
                APPLY,
                environment,
                ApplyArguments(prune=True, folders=request.folders),
                files=files,
            )
        except MoleculeError as error:
            # A promotion has its own list, and is approved without another call from the hub.
            is_blocked = not error.retryable and not isinstance(error, ApprovalRequired)
            self._set_blocked(environment, site_policy.to_problem(error) if is_blocked else None)
            return ChangeReply(
                problem=site_policy.describe_error(self._context.residency, error, environment)
            )
        self._set_blocked(environment, None)
        return ChangeReply()

    async def _receive_credential(self, _hub: str, request: CredentialRequest) -> ChangeReply:
        context, path = self._context, f"{request.environment}/{request.name}"
        if refusal := self._change_refusal(request.environment):
            return ChangeReply(problem=refusal)
        actor = _actor(request.actor, request.environment)
        try:
            value = await site_credentials.decrypt(context, request)
            fields = CredentialArguments(value=value)
            stored = await context.api.act(actor, SET_CREDENTIAL, path, fields)
            delivery = DELIVERIES.put(path, Delivery(request.stamp, stored["version"]))
            await commit(context, delivery, by=actor)
        except MoleculeError as error:
            return ChangeReply(
                problem=site_policy.describe_error(context.residency, error, request.environment)
            )
        return ChangeReply()


def _actor(subject: str, environment: str) -> Actor:
    return Actor(ActorKind.HUB, subject, rights=(Right(_PERMISSIONS, glob.escape(environment)),))


def _source_files(request: DeployRequest) -> dict[str, bytes]:
    """Return the folders' files and the environment file, which a worker then validates."""
    try:
        files = TypeAdapter(dict[str, str]).validate_python(orjson.loads(request.body))
        text = environment_export.format_environment(request.settings)
    except ValueError, KeyError, TypeError, AttributeError:
        raise InvalidInput("the hub sent malformed files or settings") from None
    files[f"environments/{request.environment}.yaml"] = text
    return {path: content.encode() for path, content in files.items()}
