"""Report what an `apply` would change, without changing anything.

The files take the same path as in `apply`, up to the point where commands would be proposed, so the
plan rejects the same input.
"""

import hashlib
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.rules import listener_routes
from molecule.cluster.rules.data import version_numbers
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.cluster.state.records.listener import Listener
from molecule.definition.resources import stored_connections
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.deployments import (
    EXPORT_FILES,
    GET_VERSION,
    PLAN_APPLY,
    ApplyArguments,
)
from molecule.node.access import visibility
from molecule.node.access.apply_checks import ApplyChanges
from molecule.node.access.records import site_attachment_records
from molecule.node.actions.deployments import (
    affected_processes,
    changed_guarantees,
    drift,
    forgotten_keys,
    missing_credentials,
    runs_at_warnings,
    setting_changes,
    site_send_warnings,
    undeploy,
)
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.actions.deployments.merging import process_tests
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.moves import site_holds
from molecule.node.network.placement_advice import PlanAdvisor
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed.source_files import JsonObject, SourceQueries
from molecule.node.queries.deployed.version_origin import files_of
from molecule.node.tenants import planned_destinations, promotion_diffs
from molecule.node.tenants.named_processes import NamedProcesses
from molecule.node.tenants.promotion_gate import PromotionGate, Proposal
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_EMPTY_DESCRIPTION: Final[JsonObject] = {
    "effects": [],
    "fit": {"targets": [], "values_missing": [], "credentials": [], "credentials_missing": []},
}


class ApplyPlanner:
    """Plans an `apply` against this node's replica, which the caller should catch up first."""

    def __init__(
        self,
        *,
        node: str,
        deployer: Deployer,
        gate: PromotionGate,
        sources: SourceQueries,
        state: Callable[[], ClusterState],
        advisor: PlanAdvisor | None = None,
        sites_of: Callable[[str], Sequence[str]] = lambda _environment: (),
        site_warnings: Callable[[Actor, str, w.WorkerReply], Awaitable[list[str]]] | None = None,
        site_checks: Callable[[str, w.WorkerReply, Collection[str]], Awaitable[list[str]]]
        | None = None,
    ) -> None:
        self._advisor = advisor
        self._site_checks = site_checks
        self._site_warnings = site_warnings
        self._sites_of = sites_of
        self._node = node
        self._deployer = deployer
        self._gate = gate
        self._sources = sources
        self._state = state

    @handles_action(PLAN_APPLY)
    async def _handle_plan(self, call: ActionCall[ApplyArguments]) -> View:
        settings_only = bool(call.arguments.get("settings_only"))
        prune = bool(call.arguments.get("prune"))
        named = await self._deployer.named(call)
        return await self.plan(
            call.actor,
            call.name,
            call.files,
            settings_only=settings_only,
            prune=prune,
            named=named,
            folders=call.arguments.get("folders"),
            merge=self._deployer.start_merge(call.actor, call.name, call.arguments),
        )

    async def plan(
        self,
        actor: Actor,
        environment: str,
        files: Mapping[str, bytes],
        *,
        settings_only: bool = False,
        prune: bool = False,
        named: NamedProcesses | None = None,
        folders: Sequence[Mapping[str, str]] | None = None,
        merge: DeploymentMerge | None = None,
    ) -> JsonObject:
        """Return the changes to processes and settings, and any missing values or credentials.

        Raises the errors that `apply` would raise, but returns the conflicts.
        """
        site_attachment_records.require_unmanaged(self._state(), actor, environment)
        merge = merge or self._deployer.start_merge(actor, environment, {})
        reply = await self._deployer.build(
            environment,
            files,
            settings_only=settings_only,
            prune=prune,
            named=named,
            folders=folders,
            merge=merge,
        )
        await self._deployer.check_outbound(actor, environment, reply)
        pruned = await self._deployer.pruned(actor, environment, reply) if prune else []
        state = self._state()
        current_settings = await self._sources.settings(environment)
        changes = ApplyChanges(state, environment, current_settings, reply)
        changes.require_processes(actor, PLAN_APPLY.permission)
        proposal = _proposal(actor, environment, files, reply, pruned)
        proposal = replace(proposal, stated=await merge.stated(reply.environment_settings))
        granted, ungranted = await self._gate.plan_grants(proposal)
        needs_approval = await self._gate.plan(proposal) or bool(ungranted)
        may_probe = not ungranted  # Advice on placement comes from connecting to the hosts.
        own = {built.process for built in reply.versions}
        others = {deployment.process for deployment in state.deployed_in(environment)} - own
        left_alone = set() if prune else others
        known = {process for name, process in state.deployments if name == environment}
        omitted = (own | known) - left_alone
        settings = setting_changes.between(current_settings, reply.environment_settings, omitted)
        guarantees = await changed_guarantees.for_build(state, environment, reply)
        processes: list[JsonObject] = [
            {
                **await self._plan_process(
                    environment, built, reply.environment_settings, settings_changed=bool(settings)
                ),
                "guarantees": guarantees.get(built.process, []),
            }
            for built in reply.versions
        ]
        is_edit = named is not None or merge.has_base
        is_one_process = named is not None and len(named.processes) == 1
        shows_diff = is_one_process and policy.allows(
            actor, GET_VERSION.permission, Resource(environment, reply.versions[0].process)
        )
        impact = await affected_processes.find(
            state,
            self._sources,
            environment,
            reply,
            files={**files, **{path: text.encode() for path, text in merge.files.items()}},
            settings=settings,
            left_alone=left_alone,
        )
        return {
            "environment": environment,
            "is_new": environment not in state.environments,
            "changes": environment not in state.environments
            or bool(settings or pruned or merge.conflicts)
            or (merge.has_base and process_tests.are_changed(merge))
            or stored_connections.texts_by_name(current_settings)
            != stored_connections.texts_by_name(reply.environment_settings)
            or any(process["change"] != "unchanged" for process in processes),
            **merge.view(),
            "version_paths": sorted(files_of(reply.versions[0].package)) if is_one_process else [],
            "merged_files": {
                path: text
                for path, text in merge.files.items()
                if path != merge.settings_path or merge.allows(EXPORT_FILES.permission)
            },
            "needs_approval": needs_approval,
            "granted": [each.model_dump() for each in granted],
            "processes": processes,
            "settings": settings,
            "affected": impact.affected,
            "drift": []
            if is_edit or merge.conflicts
            else await drift.find(
                state,
                self._sources,
                actor,
                environment,
                reply,
                pruned=pruned,
                merged=merge.unmerged,
                with_diffs=True,
            ),
            "destinations": await planned_destinations.plan(
                state, self._sources, environment, reply, left_alone=left_alone
            ),
            "sites": await planned_destinations.plan_sites(
                state,
                self._sources,
                environment,
                reply,
                left_alone=left_alone,
                sites=self._sites_of(environment),
            ),
            "placement": await self._advisor.advise(actor, environment, reply)
            if self._advisor and may_probe
            else [],
            "left_alone": sorted(
                name for name in left_alone if visibility.includes(environment, name)
            ),
            "deleted": visibility.filter_views(
                undeploy.deletion_view(state, deployment) for deployment in pruned
            ),
            "warnings": self._deployer.warnings(environment, reply, prune=prune)
            + site_holds.warnings(state, environment)
            + merge.notes
            + ([f"an administrator must approve that it reaches {ungranted}"] if ungranted else [])
            + await self._deployer.tolerated(environment, reply, pruned)
            # An edit of the settings alone is meant for every process that uses them.
            + ([] if is_edit and not reply.versions else impact.warnings)
            + await runs_at_warnings.for_build(state, self._sources, environment, reply)
            + (await self._gate.moves.of_build(environment, reply)).sentences()
            + await forgotten_keys.for_build(state, self._sources, actor, environment, reply)
            + await site_send_warnings.for_build(state, self._sources, environment, reply)
            + (
                await self._site_warnings(actor, environment, reply)
                if self._site_warnings and may_probe
                else []
            )
            + (
                await self._site_checks(environment, reply, left_alone) if self._site_checks else []
            ),
            "diff": await self._diff(actor, environment, processes[0], reply.versions[0])
            if shows_diff
            else "",
        }

    async def _diff(
        self, actor: Actor, environment: str, planned: JsonObject, built: w.BuiltVersion
    ) -> str:
        active = self._state().versions.get((planned["process"], planned["active_version"]))
        before = await self._sources.package(active) if active else b""
        deployed = await self._deployer.deployed_files.under(actor, environment, {})
        shared = {
            path: content.decode()
            for path, content in deployed.files.items()
            if path.startswith(affected_processes.SHARED_FOLDERS)
        }
        return await promotion_diffs.of_packages(before, built.package, shared)

    async def _plan_process(
        self, environment: str, built: w.BuiltVersion, settings: bytes, *, settings_changed: bool
    ) -> JsonObject:
        """Return the plan for one process, without details if it and the settings are unchanged."""
        state = self._state()
        name = (environment, ProcessName(built.process))
        deployment = state.deployments.get(name)
        if deployment is not None and deployment.is_deleted:
            deployment = None
        change = _change_kind(deployment, built)
        description = _EMPTY_DESCRIPTION
        if settings_changed or change != "unchanged":
            description = await self._sources.describe(built.package, settings)
        fit = description["fit"]
        addresses = {item["connection"]: item["address"] for item in fit["targets"]}
        wanted = built.options.listener if built.options.HasField("listener") else None
        return {
            "process": built.process,
            "change": change,
            "version": built.version,
            "active_version": deployment.version if deployment else "",
            "active_number": version_numbers.find(
                state, built.process, deployment.version if deployment else ""
            ),
            "has_trigger": built.options.has_trigger or wanted is not None,
            "trigger_on": built.trigger_on,
            "trigger_was_on": deployment.trigger_on if deployment else False,
            "listener": _listener_address(
                environment, listener_routes.decode(wanted) if wanted else None
            ),
            "listener_was": _listener_address(environment, self._listener(deployment)),
            "batching": description.get("batching", ""),
            "connections": fit["targets"],
            "effects": [
                {
                    "step": item["step"],
                    "type": item["type"],
                    "effect": item["effect"],
                    "connection": item["connection"],
                    "address": addresses.get(item["connection"], ""),
                }
                for item in description["effects"]
            ],
            "missing": [
                *(f"$environment.values.{value} is not set" for value in fit["values_missing"]),
                *missing_credentials.describe(
                    state, environment, fit, node=self._node, traits=built.options.traits
                ),
            ],
        }

    def _listener(self, deployment: Deployment | None) -> Listener | None:
        if deployment is None:
            return None
        return self._state().versions[deployment.process, deployment.version].listener


def _proposal(
    actor: Actor,
    environment: str,
    files: Mapping[str, bytes],
    reply: w.WorkerReply,
    pruned: Iterable[Deployment],
) -> Proposal:
    """Describe the build to the promotion gate. The commands are not complete enough to commit."""
    settings = c.PutEnvironment(digest=hashlib.sha256(reply.environment_settings).hexdigest())
    commands = [c.Command(put_environment=settings)]
    commands += (undeploy.delete_command(actor, deployment) for deployment in pruned)
    for built in reply.versions:
        activation = c.ActivateVersion(
            process=built.process, version=built.version, trigger_on=built.trigger_on
        )
        commands.append(c.Command(activate_version=activation))
    packages = {built.process: built.package for built in reply.versions}
    return Proposal(
        actor,
        "apply",
        environment,
        commands,
        files=files,
        settings=reply.environment_settings,
        packages=packages,
    )


def _listener_address(environment: str, listener: Listener | None) -> str:
    return listener_routes.address(environment, listener)


def _change_kind(deployment: Deployment | None, built: w.BuiltVersion) -> str:
    if deployment is None:
        return "new"
    if deployment.version != built.version:
        return "changed"
    return "unchanged" if deployment.trigger_on == built.trigger_on else "switched"
