"""Promote and roll back: activate another stored version without rebuilding it.

A promotion builds a new version only to keep the changes that were made in its target.

The version is first validated against the target environment's settings. If it cannot run there,
the error names what is missing.

Invariant: the command is never retried after an unknown outcome, because that could undo a change
that an operator made in between.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from typing import Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.rules.data import version_numbers
from molecule.cluster.rules.scheduling import placement
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Version
from molecule.cluster.views import outbound_views
from molecule.config import Limits
from molecule.definition.resources.environment_codec import is_strict
from molecule.model.errors import Conflict, Finding, InvalidProcess, NotFound
from molecule.model.hybrid.current_policy import CurrentPolicy
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.operations.deployments import (
    APPLY,
    PROMOTE,
    ROLL_BACK,
    ActivationArguments,
    PromoteArguments,
    RollbackArguments,
)
from molecule.node.access import promotion_rules, version_permissions
from molecule.node.access.records import site_attachment_records
from molecule.node.actions import change_reason
from molecule.node.actions.deployments import (
    cluster_capacity,
    drift,
    forgotten_keys,
    missing_credentials,
    required_software,
    runs_at_warnings,
    site_send_warnings,
)
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.actions.deployments.merging import bases, process_tests, promoted_versions
from molecule.node.actions.deployments.merging.promoted_versions import Promotion
from molecule.node.moves.planner import Planned
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed.source_files import (
    JsonObject,
    SourceQueries,
    find_version,
    short_version,
)
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.proposer import GroupResult
from molecule.node.submission.submitter import find_deployment
from molecule.node.tenants import destination_checks, shared_names, strict_environments
from molecule.node.tenants.destination_checks import Uses
from molecule.node.tenants.promotion_gate import PromotionGate, Proposal
from molecule.wire.v1 import commands_pb2 as c

_REQUEST_RULES: Final = 13


@dataclass(frozen=True, slots=True)
class _Activation:
    """The version to activate in an environment, replacing `active`."""

    environment: str
    version: Version
    active: Deployment | None
    reason: str
    action: str
    files: Mapping[str, bytes]
    trigger_on: bool | None = None
    accept_replay: str = ""
    requested_from: str = ""
    """The source of a promotion that the caller may only request."""


class VersionActions:
    """Promotes and rolls back versions. The caller must catch up the replica first."""

    def __init__(
        self,
        *,
        node: str,
        forwarder: Forwarder,
        sources: SourceQueries,
        state: Callable[[], ClusterState],
        gate: PromotionGate,
        deployer: Deployer,
        limits: Limits,
        site: CurrentPolicy | None = None,
    ) -> None:
        self._site = site
        self._gate = gate
        self._deployer = deployer
        self._node = node
        self._forwarder = forwarder
        self._sources = sources
        self._state = state
        self._limits = limits

    @handles_action(PROMOTE)
    async def _handle_promote(self, call: ActionCall[PromoteArguments]) -> View:
        result = await self.promote(
            call.actor,
            call.name,
            call.arguments,
            within_s=call.within_s,
            files=call.files,
            catch_up=call.wait_until_visible,
        )
        await call.wait_until_visible()
        return result

    async def promote(
        self,
        actor: Actor,
        process: str,
        fields: PromoteArguments,
        *,
        within_s: float,
        files: Mapping[str, bytes] | None = None,
        catch_up: Callable[[], Awaitable[object]] | None = None,
    ) -> JsonObject:
        """Activate in one environment the version that is active in another."""
        state, name = self._state(), ProcessName(process)
        source, target = str(fields["from_environment"]), str(fields["environment"])
        source_deployment = find_deployment(state, name, source)
        expected = str(fields.get("version") or "")
        if not source_deployment.version.startswith(expected):
            running = short_version(source_deployment.version)
            raise Conflict(f"{source} runs version {running} of {process} now, not {expected}")
        if target not in state.environments:
            available = ", ".join(sorted(state.environments))
            raise NotFound(
                f"there is no environment {target}; existing environments: {available} (to "
                "create an environment, apply only its settings first)"
            )
        is_request = not _may_promote(state, actor, Resource(target, process))
        if is_request and state.rules_version < _REQUEST_RULES:
            # An older node would let it be approved by a user who may not deploy it.
            raise Conflict(
                f"you can request a promotion once the upgrade is finalized; until then, it needs "
                f"the permission {PROMOTE.permission} in {target}"
            )
        current = state.deployments.get((target, name))
        activation = _Activation(
            target,
            state.versions[name, source_deployment.version],
            None if current is None or current.is_deleted else current,
            change_reason.read(fields, self._limits),
            "promote",
            files or {},
            trigger_on=fields.get("trigger_on"),
            accept_replay=fields.get("accept_replay", ""),
            requested_from=source if is_request else "",
        )
        _check_expected_version(activation, fields)
        merge = self._deployer.start_merge(actor, target, fields)
        promotion = await promoted_versions.prepare(merge, source_deployment, self._gate.checker)
        if fields.get("plan"):
            coded = await self._planned_warnings(activation, promotion)
            return _planned(activation, promotion, coded)
        merge.require_settled()
        if fields.get("saved_tests"):
            activation = replace(activation, files={**promotion.tests, **activation.files})
        if (built := promotion.built) is not None:
            await self._deployer.store_version(actor, built, within_s=within_s)
            if catch_up is not None:
                await catch_up()
            version = self._state().versions[name, VersionId(built.version)]
            activation = replace(activation, version=version)
        fit = await self._check_fit(activation)
        source_values = orjson.loads(await self._sources.settings(source))["values"]
        # A value that the source does not set either is optional, or is a bug in the process.
        lacking = [value for value in fit["values_missing"] if value in source_values]
        if lacking:
            raise InvalidProcess(
                tuple(
                    Finding(
                        *(f"environments/{target}.yaml", 1, 1, f"values.{value}"),
                        f"is missing; {process} reads it, and {source} has it",
                    )
                    for value in lacking
                )
            )
        records, versions = self._deployer.records, {process: activation.version.id}
        changes = await bases.after_promotion(merge, process, source_deployment.version, built)
        if is_request and activation.active and activation.active.version == activation.version.id:
            # The base and the tests of the active version would change without an approval.
            changes, versions = [], {}
        if activation.trigger_on is not None:
            changes += await bases.after_switch(merge, process, is_on=activation.trigger_on)
        await drift.commit(records, actor, changes, within_s=within_s)
        async with process_tests.saving(merge, records, versions, within_s=within_s):
            result = await self._activate(actor, activation, fit, within_s=within_s)
        return {**result, **promotion.view(), "warnings": result["warnings"] + promotion.warnings()}

    async def _planned_warnings(self, activation: _Activation, promotion: Promotion) -> list[str]:
        """Return the new version's coded warnings, or raise as a strict environment would."""
        built, active = promotion.built, activation.active
        package = built.package if built else await self._sources.package(activation.version)
        is_new = active is None or active.version != (
            built.version if built else activation.version.id
        )
        if is_new:
            new = {str(activation.version.process): package}
            await shared_names.require_own(
                self._state(), self._sources, activation.environment, new, new
            )
        if is_new and is_strict(await self._sources.settings(activation.environment)):
            await strict_environments.require_accepted(
                self._state(),
                self._sources,
                activation.environment,
                {activation.version.process: package},
                {},
            )
        version, is_on = activation.version, activation.trigger_on
        is_on = (active is not None and active.trigger_on) if is_on is None else is_on
        planned = (
            Planned(built.version, built.options, is_on, package)
            if built
            else Planned(version.id, version, is_on)
        )
        moves = await self._gate.moves.of_versions(
            activation.environment, {version.process: planned}
        )
        return await self._coded_warnings(activation, package) + moves.sentences()

    async def _coded_warnings(self, activation: _Activation, package: bytes) -> list[str]:
        environment = activation.environment
        # A rollback must work during an incident, so it is never refused for its keys.
        is_rollback = activation.action == "rollback"
        forgotten = await forgotten_keys.for_version(
            self._state(),
            self._sources,
            (environment, activation.version.process),
            package,
            only_warns=is_rollback,
        )
        return [*map(str, await strict_environments.of_version(self._sources, package)), *forgotten]

    @handles_action(ROLL_BACK)
    async def _handle_roll_back(self, call: ActionCall[RollbackArguments]) -> View:
        result = await self.roll_back(
            call.actor, call.name, call.arguments, within_s=call.within_s, files=call.files
        )
        await call.wait_until_visible()
        return result

    async def roll_back(
        self,
        actor: Actor,
        process: str,
        fields: RollbackArguments,
        *,
        within_s: float,
        files: Mapping[str, bytes] | None = None,
    ) -> JsonObject:
        """Activate the previously active version, or the one named in `fields`."""
        state, name = self._state(), ProcessName(process)
        active = find_deployment(state, name, str(fields.get("environment") or ""))
        target = str(fields.get("version") or "")
        if not target and not active.former:
            forward = f"; it replaced {short_version(active.replaced)}" if active.replaced else ""
            raise Conflict(
                f"there is no record of a version of {process} that was active in "
                f"{active.environment} before {short_version(active.version)}{forward}: specify "
                "the version to roll back to"
            )
        target = target or active.former[0].version
        version = find_version(state, name, target)
        resource = Resource(active.environment, name)
        version_permissions.require_version_choice(actor, state, resource, version.id)
        reason = change_reason.read(fields, self._limits)
        activation = _Activation(
            active.environment,
            version,
            active,
            reason,
            "rollback",
            files or {},
            accept_replay=fields.get("accept_replay", ""),
        )
        _check_expected_version(activation, fields)
        fit = await self._check_fit(activation)
        return await self._activate(actor, activation, fit, within_s=within_s)

    async def _check_fit(self, activation: _Activation) -> JsonObject:
        """Check the version against its environment. Raises `InvalidProcess` if it cannot run."""
        settings = await self._sources.settings(activation.environment)
        package = await self._sources.package(activation.version)
        state, environment = self._state(), activation.environment
        if destination_checks.is_restricted(state, environment):
            uses = await Uses.of_packages(self._sources, [package], settings, with_routes=False)
            bindings = outbound_views.binding_policy(state, environment)
            destination_checks.require_allowed(state, environment, uses, bindings)
        description = await self._sources.describe(package, settings)
        fit: JsonObject = description["fit"]
        if fit["findings"]:
            raise InvalidProcess(tuple(Finding(**finding) for finding in fit["findings"]))
        # A rollback must work during an incident, and changes no connection.
        if fit["refusals"] and activation.action != "rollback":
            raise Conflict(f"nothing was deployed: {'; '.join(fit['refusals'])}")
        if fit["hold"]:
            raise Conflict(f"nothing was deployed, because {fit['hold']}")
        return {
            **fit,
            "destinations": description["destinations"],
            "coded_warnings": await self._coded_warnings(activation, package),
        }

    async def _activate(
        self, actor: Actor, activation: _Activation, fit: JsonObject, *, within_s: float
    ) -> JsonObject:
        version, active = activation.version, activation.active
        if not activation.requested_from:
            version_permissions.require_version_connections(actor, activation.environment, version)
        settings = orjson.loads(await self._sources.settings(activation.environment))
        required = placement.requirements(self._state(), activation.environment, version)
        is_volatile = version.durability == "volatile"
        if self._state().would_run_here(activation.environment, version.traits):
            required_software.check(
                self._state(), version.process, required, voters_only=is_volatile
            )
        is_on = settings["triggers"].get(version.process, active.trigger_on if active else False)
        if active and promoted_versions.is_switched_in_console(self._state(), active):
            is_on = active.trigger_on
        has_trigger = version.has_trigger or version.listener is not None
        if has_trigger and activation.trigger_on not in (None, is_on):
            resource = Resource(
                activation.requested_from or activation.environment, version.process
            )
            policy.require(actor, APPLY.permission, resource)
            is_on = activation.trigger_on
        command = c.ActivateVersion(
            environment=activation.environment,
            process=version.process,
            version=version.id,
            trigger_on=is_on and has_trigger,
            actor=protobuf_conversion.actor_to_wire(actor),
            replaces=active.version if active else "",
            reason=activation.reason,
        )
        commands = [c.Command(version=1, activate_version=command)]
        cluster_capacity.check_commands(self._state(), self._limits, commands)
        planned = {str(version.process): Planned(version.id, version, command.trigger_on)}
        moves = await self._gate.moves.of_versions(activation.environment, planned)
        unchecked: list[str] = []

        async def commit() -> GroupResult:
            checks = self._deployer.sync_checks
            unchecked.extend(await checks.for_versions(activation.environment, [version]))
            return await self._forwarder.propose_with_retry(
                commands, within_s=within_s, repeat_unknown=False
            )

        proposal = Proposal(
            actor,
            activation.action,
            activation.environment,
            commands,
            activation.reason,
            activation.files,
            accept_replay=activation.accept_replay,
            requested_from=activation.requested_from,
        )
        result = await self._gate.deploy(proposal, commit, within_s=within_s)
        rejections.require_applied(
            result, process=version.process, environment=activation.environment
        )
        return {
            "process": version.process,
            "environment": activation.environment,
            "version": version.id,
            "replaced": active.version if active else "",
            "version_number": version_numbers.find(self._state(), version.process, version.id),
            "replaced_number": version_numbers.find(
                self._state(), version.process, command.replaces
            ),
            "has_trigger": has_trigger,
            "trigger_on": command.trigger_on,
            "index": result.index,
            "granted": [each.model_dump() for each in proposal.granted],
            "rolls_out": site_attachment_records.has_sites(self._state(), activation.environment),
            "warnings": self._warnings(activation, fit) + moves.sentences() + unchecked,
        }

    def _warnings(self, activation: _Activation, fit: JsonObject) -> list[str]:
        version = activation.version
        is_local = self._state().would_run_here(activation.environment, version.traits)
        via_hub = [version.process] if version.listener and version.listener.via_hub else []
        state = self._state()
        clusters = site_attachment_records.attached_clusters(state, activation.environment)
        return [
            *fit["coded_warnings"],
            *(
                ()
                if clusters is None
                else runs_at_warnings.describe(version.process, version.traits, clusters)
            ),
            *site_send_warnings.for_listeners(
                self._state(), self._site, activation.environment, via_hub
            ),
            *(
                f"$environment.values.{value} is not set in {activation.environment}"
                for value in fit["values_missing"]
            ),
            *missing_credentials.describe(
                self._state(), activation.environment, fit, node=self._node, traits=version.traits
            ),
            *site_send_warnings.for_process(
                self._state(),
                activation.environment,
                activation.version.process,
                fit["destinations"] if is_local else (),
            ),
        ]


def _may_promote(state: ClusterState, actor: Actor, target: Resource) -> bool:
    """Return False if the actor can only request a promotion, as for any other change there."""
    return policy.allows(actor, PROMOTE.permission, target) or (
        policy.allows(actor, APPLY.permission, target)
        and not promotion_rules.needs_approval(state, actor, target)
    )


def _planned(activation: _Activation, promotion: Promotion, coded: list[str]) -> JsonObject:
    version, active = activation.version, activation.active
    return {
        "process": version.process,
        "environment": activation.environment,
        "version": promotion.built.version if promotion.built else version.id,
        "replaced": active.version if active else "",
        "has_trigger": version.has_trigger or version.listener is not None,
        "trigger_on": active is not None and active.trigger_on,
        "index": 0,
        "warnings": coded + promotion.warnings(),
        **promotion.view(),
    }


def _check_expected_version(activation: _Activation, fields: ActivationArguments) -> None:
    """Raise `Conflict` if the caller expected a different version to be active."""
    expected = str(fields.get("instead_of") or "")
    active = activation.active.version if activation.active else ""
    if expected and (not active or not active.startswith(expected)):
        running = f"runs version {short_version(active)}" if active else "runs no version"
        raise Conflict(
            f"{activation.environment} {running} now, not {expected}: check the active version and "
            "try again"
        )
