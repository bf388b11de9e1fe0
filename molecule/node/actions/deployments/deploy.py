"""Deploy processes: a worker validates and packages the files, and one log entry activates them.

A validation error in any file changes nothing, and all errors are
reported together. `deploy_batches.py` handles deployments that are too large for one entry.
"""

import asyncio
import contextlib
import hashlib
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor, ActorKind
from molecule.cluster.handlers.deployments.deployment_commands import lacks_traits
from molecule.cluster.rules import listener_routes
from molecule.cluster.rules.data import version_numbers
from molecule.cluster.rules.scheduling import run_queues
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.cluster.state.command_outcome import Rejected
from molecule.config import Limits
from molecule.definition.resources import stored_connections
from molecule.model.alerting.notification_routes import failure_routes
from molecule.model.errors import (
    ApprovalRequired,
    Conflict,
    Finding,
    InvalidInput,
    InvalidProcess,
    LimitExceeded,
    OutcomeUnknown,
    Unavailable,
)
from molecule.model.hybrid.current_policy import CurrentPolicy
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.operations.deployments import APPLY, ApplyArguments, MergeArguments
from molecule.model.settings import site_overrides
from molecule.node.access import apply_checks
from molecule.node.access.records import promotion_records, saved_tests, site_attachment_records
from molecule.node.access.records.record_store import RecordStore
from molecule.node.actions.deployments import (
    changed_guarantees,
    cluster_capacity,
    deploy_batches,
    drift,
    forgotten_keys,
    needed_connections,
    required_software,
    runs_at_warnings,
    site_send_warnings,
    sync_checks,
    unaffected_triggers,
    undeploy,
)
from molecule.node.actions.deployments.incremental_builds import IncrementalBuilds
from molecule.node.actions.deployments.merging import bases, edits, process_tests, repositories
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.clocks.time_slices import in_slices, pause_after
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.notifications import alert_subscriptions
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.queries.deployed import setting_origin, version_origin
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication import command_ids, protobuf_conversion, rejections, upgrade_guard
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.proposer import GroupResult
from molecule.node.submission.submitter import AskWorker
from molecule.node.tenants import (
    hub_source_files,
    named_processes,
    strict_environments,
)
from molecule.node.tenants.binding_store import BindingChange, BindingStore
from molecule.node.tenants.named_processes import NamedProcesses
from molecule.node.tenants.promotion_gate import PromotionGate, Proposal
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_MERGE_RETRIES: Final = 4
_SUPERSEDED: Final = (
    "an earlier attempt of this request was deployed, and another change has followed it; that "
    "change was kept, so {environment} differs from these files (see `molecule cluster changes`)"
)

SiteChecks = Callable[[str, w.WorkerReply, Collection[str]], Awaitable[list[str]]]
"""Returns a hub's warnings for an environment, a build, and the processes that it leaves alone."""


class Deployer:
    """Builds, validates and activates the processes and settings of an environment."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        payloads: PayloadStore,
        ask_worker: AskWorker,
        state: Callable[[], ClusterState],
        sources: SourceQueries,
        gate: PromotionGate,
        deployed: DeployedFiles,
        records: RecordStore,
        limits: Limits,
        site: CurrentPolicy | None = None,
        bindings: BindingStore | None = None,
        site_checks: SiteChecks | None = None,
    ) -> None:
        self._site_checks = site_checks
        self._site = site
        self._bindings = bindings or BindingStore(records, state, sources)
        self.deployed_files = deployed
        self.records = records
        self._gate = gate
        self._state = state
        self._sources = sources
        self._forwarder = forwarder
        self._payloads = payloads
        self._ask_worker = ask_worker
        self._limits = limits
        self._builds = IncrementalBuilds(self._build_folder, limits)
        self.sync_checks = sync_checks.SyncChecks(state, sources, ask_worker)
        self._committing = asyncio.Lock()

    @handles_action(APPLY)
    async def _handle_apply(self, call: ActionCall[ApplyArguments]) -> View:
        for _ in range(_MERGE_RETRIES):
            merge = self.start_merge(call.actor, call.name, call.arguments)
            try:
                return await self._apply_call(call, merge)
            except Conflict:
                if not merge.is_outdated:
                    raise
        return await self._apply_call(call, self.start_merge(call.actor, call.name, call.arguments))

    def start_merge(
        self, actor: Actor, environment: str, options: MergeArguments
    ) -> DeploymentMerge:
        """Return the merge of one request, against the environment as it is now."""
        if options.get("refuse_drift"):  # Drift is what the files alone would replace.
            options = {**options, "overwrite": True}
        return DeploymentMerge(
            self._state,
            self._sources,
            self._build_folder,
            self._limits,
            actor,
            environment,
            options,
        )

    async def _apply_call(self, call: ActionCall[ApplyArguments], merge: DeploymentMerge) -> View:
        result = await self.apply(
            call.actor,
            call.name,
            call.files,
            within_s=call.within_s,
            settings_only=bool(call.arguments.get("settings_only")),
            prune=bool(call.arguments.get("prune")),
            reason=call.reason,
            named=await self.named(call),
            folders=call.arguments.get("folders"),
            refuse_drift=bool(call.arguments.get("refuse_drift")),
            merge=merge,
            command_id=command_ids.of_deployment(call),
        )
        await call.wait_until_visible()
        async for each in in_slices(result["processes"]):
            each["version_number"] = version_numbers.find(
                self._state(), each["process"], each["version"]
            )
        return result

    async def _check_sites(
        self, environment: str, build: w.WorkerReply, *, prune: bool
    ) -> list[str]:
        state = self._state()
        if self._site_checks is None or not site_attachment_records.has_sites(state, environment):
            return []
        deployed = set() if prune else {each.process for each in state.deployed_in(environment)}
        left_alone = deployed - {built.process for built in build.versions}
        return await self._site_checks(environment, build, left_alone)

    async def named(self, call: ActionCall[ApplyArguments]) -> NamedProcesses | None:
        """Return the request's processes, or None if it applies a whole repository."""
        return await named_processes.of_call(call, self._state(), self.deployed_files)

    async def apply(
        self,
        actor: Actor,
        environment: str,
        files: Mapping[str, bytes],
        *,
        within_s: float,
        settings_only: bool = False,
        prune: bool = False,
        reason: str = "",
        named: NamedProcesses | None = None,
        folders: hub_source_files.Versions | None = None,
        refuse_drift: bool = False,
        merge: DeploymentMerge | None = None,
        command_id: str = "",
    ) -> Mapping[str, Any]:
        """Deploy the files of a user's repository to `environment`.

        Raises `InvalidProcess` with all validation errors, in which case the active versions do not
        change. Raises `Conflict` for a part that others have changed too, and with `refuse_drift`
        for any console change that the files lack. A deployment whose `command_id` was applied
        before changes nothing.
        """
        site_attachment_records.require_unmanaged(self._state(), actor, environment)
        merge = merge or self.start_merge(actor, environment, {"refuse_drift": refuse_drift})
        is_edit = named is not None or merge.has_base
        reply = await self.build(
            environment,
            files,
            settings_only=settings_only,
            prune=prune,
            named=named,
            folders=folders,
            merge=merge,
        )
        guarantees = await changed_guarantees.for_build(self._state(), environment, reply)
        moves = await runs_at_warnings.for_build(self._state(), self._sources, environment, reply)
        moves += (await self._gate.moves.of_build(environment, reply)).sentences()
        bindings = await self.check_outbound(actor, environment, reply)
        pruned = await self.pruned(actor, environment, reply) if prune else []
        tolerated = await self.tolerated(environment, reply, pruned)
        at_sites = await self._check_sites(environment, reply, prune=prune)
        await alert_subscriptions.require(
            actor, environment, self._sources.settings, reply.environment_settings
        )
        if not apply_checks.may_change_everything(actor, environment):
            settings = await self._sources.settings(environment)
            changes = apply_checks.ApplyChanges(self._state(), environment, settings, reply)
            changes.require_apply(actor, pruned)
        if command_ids.is_applied(self._state(), command_id):
            wanted = await self._commands(actor, environment, reply, settings_only=settings_only)
            content = promotion_records.content_of(self._state(), environment, wanted)
            sets_settings = not is_edit or (named is not None and named.changes_settings)
            if pruned or content.processes or (sets_settings and content.changes_settings):
                return _superseded_view(self._state(), environment)
        merge.require_settled()
        forgotten = await forgotten_keys.for_build(
            self._state(), self._sources, actor, environment, reply
        )
        deleted = [undeploy.deletion_view(self._state(), deployment) for deployment in pruned]
        replaced = []
        if not is_edit:
            replaced = await drift.find(
                self._state(),
                self._sources,
                actor,
                environment,
                reply,
                pruned=pruned,
                merged=merge.unmerged,
            )
        if replaced and refuse_drift:
            raise drift.refusal(environment, replaced)
        commands = await self._commands(actor, environment, reply, settings_only=settings_only)
        if named is not None and reply.versions:
            named.check(self._state(), reply.versions)
            for activation in (
                x.activate_version for x in commands if x.HasField("activate_version")
            ):
                activation.replaces = named.replaces(self._state(), activation.process)
            commands = commands if named.changes_settings else commands[1:]
        elif is_edit and named is None and reply.versions:
            commands = commands[1:]
        self._expect_merged_versions(merge, commands)
        versions = {} if settings_only else {each.process: each.version for each in reply.versions}
        await pause_after(commands)
        self._require_current(merge, reply, named)
        await self._record_bases(
            merge, reply, is_edit=is_edit, settings_only=settings_only, within_s=within_s
        )
        # Deletions precede activations, because they may release a listener's path.
        commands[1:1] = [undeploy.delete_command(actor, deployment) for deployment in pruned]
        await pause_after(commands)
        entries = deploy_batches.split(self._state(), commands, self._limits)
        packages = {built.process: built.package async for built in in_slices(reply.versions)}
        unchecked: list[str] = []

        async def commit() -> GroupResult:
            unchecked.extend(await self.sync_checks.for_build(actor, environment, reply))
            async with self._committing if merge.has_base else contextlib.nullcontext():
                # The gate's checks may have taken seconds.
                self._require_current(merge, reply, named)
                return await deploy_batches.commit(
                    self._forwarder, entries, within_s=within_s, command_id=command_id
                )

        # This precedes the gate, because an approval later commits the deployment by itself.
        await self._bindings.commit(actor, bindings)
        proposal = Proposal(
            actor,
            "apply",
            environment,
            commands,
            reason,
            files,
            reply.environment_settings,
            packages,
            accept_replay=merge.options.get("accept_replay", ""),
            stated=await merge.stated(reply.environment_settings),
        )
        try:
            async with process_tests.saving(merge, self.records, versions, within_s=within_s):
                result = await self._gate.deploy(proposal, commit, within_s=within_s)
                _require_applied(result, environment, named, settings_only=settings_only)
        except ApprovalRequired as pending:
            raise drift.added_to_request(pending, replaced) from None
        await pause_after(commands)
        warnings = self.warnings(environment, reply, prune=prune)
        rolls_out = site_attachment_records.has_sites(self._state(), environment)
        stored = orjson.loads(reply.environment_settings) if rolls_out else {}
        return {
            "environment": environment,
            "index": result.index,
            "processes": [
                {
                    "process": built.process,
                    "version": built.version,
                    "trigger_on": built.trigger_on,
                    "on_at_sites": site_overrides.sites_with_trigger_on(stored, built.process),
                    "has_trigger": built.options.has_trigger or built.options.HasField("listener"),
                    "guarantees": guarantees.get(built.process, []),
                }
                async for built in in_slices(reply.versions)
            ],
            "deleted": deleted,
            "rolls_out": rolls_out,
            "drift": replaced,
            "granted": [each.model_dump() for each in proposal.granted],
            **merge.view(),
            "warnings": warnings
            + merge.warnings()
            + at_sites
            + tolerated
            + forgotten
            + moves
            + unchecked
            + await site_send_warnings.for_build(self._state(), self._sources, environment, reply)
            + [drift.describe_replaced(environment, entry) for entry in replaced],
        }

    def _require_current(
        self, merge: DeploymentMerge, reply: w.WorkerReply, named: NamedProcesses | None
    ) -> None:
        """Raise `Conflict` if the deployment would overwrite an edit made since it was built."""
        state, processes = self._state(), [built.process for built in reply.versions]
        active = filter(None, map(merge.active, processes))
        has_edits = named is None and (
            setting_origin.marks(state, merge.environment)
            or any(version_origin.source_of(state, each.version) == "console" for each in active)
        )
        if merge.has_base or has_edits:
            merge.require_current(processes)
        if named is not None:
            named.check(state, reply.versions)

    def _expect_merged_versions(self, merge: DeploymentMerge, commands: list[c.Command]) -> None:
        """Activate a merged version only in place of the one that it was merged with."""
        for activation in (command.activate_version for command in commands):
            is_merged = merge.has_base or activation.process in merge.unmerged
            if is_merged and (active := merge.active(activation.process)):
                activation.replaces = active.version

    async def _record_bases(
        self,
        merge: DeploymentMerge,
        reply: w.WorkerReply,
        *,
        is_edit: bool,
        settings_only: bool,
        within_s: float,
    ) -> None:
        changes = list(merge.marks)
        if not settings_only:
            changes += await (bases.after_edit if is_edit else bases.after_apply)(merge, reply)
        for built in merge.unmerged.values():
            if merge.allows(APPLY.permission, built.process):
                await self.store_version(merge.actor, built, within_s=within_s)
        await drift.commit(self.records, merge.actor, changes, within_s=within_s)

    async def store_version(self, actor: Actor, built: w.BuiltVersion, *, within_s: float) -> None:
        """Store a version without activating it."""
        if commands := await self._put_commands(actor, built):
            result = await self._forwarder.propose_with_retry(commands, within_s=within_s)
            rejections.require_applied(result)

    async def _put_commands(self, actor: Actor, built: w.BuiltVersion) -> list[c.Command]:
        """Return the command that stores a version, unless it is stored already."""
        stored = self._state().versions.get((ProcessName(built.process), VersionId(built.version)))
        if stored is not None and not lacks_traits(self._state(), stored, built.options.traits):
            return []
        version = c.PutVersion(
            process=built.process,
            version=built.version,
            options=built.options,
            package=await self._payloads.payload(built.package),
            actor=protobuf_conversion.actor_to_wire(actor),
        )
        return [c.Command(version=1, put_version=version)]

    async def build(
        self,
        environment: str,
        files: Mapping[str, bytes],
        *,
        settings_only: bool = False,
        prune: bool = False,
        named: NamedProcesses | None = None,
        folders: hub_source_files.Versions | None = None,
        merge: DeploymentMerge | None = None,
    ) -> w.WorkerReply:
        """Have a worker build and validate the files, without proposing anything.

        With `settings_only`, the reply contains the currently active versions instead of the new
        ones. With `folders`, the files are those of a deployment from the hub. With `merge`, the
        reply also has what others have changed since the files' base.
        """
        if not environment:
            raise InvalidInput("specify the environment to apply to", field="environment")
        if prune and settings_only:
            raise InvalidInput("prune cannot be combined with settings_only", field="prune")
        size = sum(map(len, files.values()))
        if size > self._limits.package_bytes_max:
            raise LimitExceeded(
                limit="package_bytes_max", allowed=self._limits.package_bytes_max, asked=size
            )
        if folders is None and named is None and not settings_only:
            cluster_capacity.check_files(self._state(), self._limits, environment, files)
        if folders is None:
            reply = await (
                self._build_merged(merge, files, named, settings_only=settings_only, prune=prune)
                if merge and merge.actor.kind is not ActorKind.HUB
                else self._build_local(environment, files, named)
            )
        else:
            reply = await hub_source_files.build(self._build_folder, environment, files, folders)
        reply.environment_settings = stored_connections.carry_over(
            await self._sources.settings(environment),
            reply.environment_settings,
            {} if named else (merge and merge.repository) or files,
        )
        if settings_only:
            reply = await self._with_active_versions(environment, reply)
        if merge is not None:
            repositories.keep_triggers(merge, reply)
        if named is not None:
            reply = named.narrow(self._state(), reply)
        await pause_after(reply.versions)
        cluster_capacity.check_build(
            self._state(), self._limits, environment, reply.versions, prune=prune
        )
        await pause_after(reply.versions)
        upgrade_guard.check_components(self._state(), reply.versions)
        await pause_after(reply.versions)
        await upgrade_guard.check_fields(self._state(), files, self._limits)
        self._check_paths(environment, reply.versions, prune=prune)
        if self._state().runs_here(environment):
            local = self._local_versions(environment, reply)
            await self._check_software(local, reply.environment_settings)
            packages = (built.package for built in local)
            await check_shared_settings(self._sources, packages, reply.environment_settings)
        current = await self._sources.settings(environment)
        needed_connections.check_kept(
            self._state(), environment, current, reply.environment_settings
        )
        return reply

    async def _build_merged(
        self,
        merge: DeploymentMerge,
        files: Mapping[str, bytes],
        named: NamedProcesses | None,
        *,
        settings_only: bool,
        prune: bool,
    ) -> w.WorkerReply:
        if named is not None:
            return await self._build_draft(merge, files, named)
        if merge.has_base and (prune or settings_only):
            raise InvalidInput(
                "a base cannot be combined with prune or settings_only", field="base_files"
            )
        if merge.has_base:
            return await edits.build_shared(merge, files)
        build = partial(self._builds.build, merge.environment)
        reply = await repositories.build(
            merge, files, build, settings_only=settings_only, prune=prune
        )
        if not settings_only and any(path.startswith(saved_tests.FOLDER) for path in files):
            tests = await asyncio.to_thread(process_tests.by_process, files)
            async for process in in_slices([built.process for built in reply.versions]):
                if merge.allows(APPLY.permission, process):
                    await process_tests.merge_delivered(merge, process, tests.get(process, {}))
        return reply

    async def _build_draft(
        self, merge: DeploymentMerge, files: Mapping[str, bytes], named: NamedProcesses
    ) -> w.WorkerReply:
        environment, merged = merge.environment, files
        # A connection's form names no process, and has been merged before its own checks.
        for process in named.processes:
            await process_tests.merge_edit(merge, process, files)
            merged = await edits.rebase(merge, self.deployed_files, files, process)
        if merged == files:
            return await self._build_local(environment, files, named)
        deployed = await self.deployed_files.under(merge.actor, environment, merged)
        try:
            with merge.validating():
                return await self._build_local(
                    environment, merged, replace(named, deployed=deployed)
                )
        except Conflict:
            await self._build_local(environment, files, named)  # The draft's own errors come first.
            raise

    async def _build_local(
        self, environment: str, files: Mapping[str, bytes], named: NamedProcesses | None
    ) -> w.WorkerReply:
        if named is None:
            return await self._builds.build(environment, files)
        return await self._build_folder(
            w.BuildPackage(environment=environment, files=dict(files), deployed=named.deployed)
        )

    async def _build_folder(self, build: w.BuildPackage) -> w.WorkerReply:
        reply = await self._ask_worker(w.WorkerRequest(build=build))
        if reply.findings:
            raise InvalidProcess(_findings(reply.findings))
        if reply.code == Unavailable.code:
            raise Unavailable(reply.message)
        if reply.code:
            raise InvalidInput(reply.message)
        return reply

    async def check_outbound(
        self, actor: Actor, environment: str, reply: w.WorkerReply
    ) -> BindingChange:
        """Raise `InvalidProcess` if the allow list or a credential's binding refuses the build."""
        return await self._bindings.check_deployment(
            environment,
            [built.package for built in self._local_versions(environment, reply)],
            reply.environment_settings,
            is_from_hub=actor.kind is ActorKind.HUB,
        )

    async def pruned(
        self, actor: Actor, environment: str, reply: w.WorkerReply
    ) -> list[Deployment]:
        """Return the deployments that are not in the built files, if they may all be deleted."""
        state = self._state()
        packages = {built.process: built.package for built in reply.versions}
        absent = [item for item in state.deployed_in(environment) if item.process not in packages]
        for deployment in absent:
            upgrade_guard.check_commands(state, [undeploy.delete_command(actor, deployment)])
        await undeploy.check_no_callers(self._sources, {item.process for item in absent}, packages)
        return absent

    def _local_versions(self, environment: str, reply: w.WorkerReply) -> list[w.BuiltVersion]:
        runs_here = partial(self._state().would_run_here, environment)
        return [built for built in reply.versions if runs_here(built.options.traits)]

    async def _check_software(self, versions: Sequence[w.BuiltVersion], settings: bytes) -> None:
        drivers = required_software.drivers(orjson.loads(settings)["connections"])
        shortages = []
        async for built in in_slices(versions):
            options = built.options
            used = (
                drivers[gate.connection] for gate in options.gates if gate.connection in drivers
            )
            shortage = required_software.shortage(
                self._state(),
                built.process,
                (*options.requires, *used),
                voters_only=options.durability == "volatile",
            )
            shortages.append(shortage)
        required_software.refuse(shortages)

    async def _with_active_versions(self, environment: str, reply: w.WorkerReply) -> w.WorkerReply:
        """Combine the new settings with the active versions instead of the newly built ones."""
        settings, state = reply.environment_settings, self._state()
        triggers = orjson.loads(settings)["triggers"]
        active_versions: list[w.BuiltVersion] = []
        findings: dict[Finding, None] = {}
        for built in reply.versions:
            deployment = state.deployments.get((environment, ProcessName(built.process)))
            if deployment is None or deployment.is_deleted:
                continue
            version = state.versions[deployment.process, deployment.version]
            package = await self._sources.package(version)
            # The build has already checked its own versions against the settings.
            if version.id != built.version:
                fit = (await self._sources.describe(package, settings))["fit"]
                findings |= dict.fromkeys(Finding(**finding) for finding in fit["findings"])
            options = c.VersionOptions(
                requires=version.requires,
                traits=version.traits,
                has_trigger=version.has_trigger,
                listener=listener_routes.encode(version.listener),
                gates=[c.GatePolicy(connection=gate.connection) for gate in version.gates],
            )
            has_any = version.has_trigger or version.listener is not None
            active_versions.append(
                w.BuiltVersion(
                    process=version.process,
                    version=version.id,
                    options=options,
                    package=package,
                    trigger_on=has_any and triggers.get(version.process, False),
                )
            )
        if findings:
            raise InvalidProcess(tuple(findings))
        return w.WorkerReply(versions=active_versions, environment_settings=settings)

    def warnings(self, environment: str, reply: w.WorkerReply, *, prune: bool = False) -> list[str]:
        """Return the problems that do not block the deployment but may cause failures later."""
        via_hub = [built.process for built in reply.versions if built.options.listener.via_hub]
        return [
            *map(str, _findings(reply.warnings)),
            *site_send_warnings.for_listeners(self._state(), self._site, environment, via_hub),
            *([] if prune else self._missing_connection_warnings(environment, reply)),
        ]

    async def tolerated(
        self, environment: str, reply: w.WorkerReply, pruned: Iterable[Deployment]
    ) -> list[str]:
        """If the build turns `strict` on, name the processes that stay although they would fail."""
        state, built = self._state(), {each.process: each.version for each in reply.versions}
        replaced = {each.process for each in pruned} | {
            each.process
            for each in state.deployed_in(environment)
            if built.get(each.process, each.version) != each.version
        }
        return await strict_environments.tolerated(
            state, self._sources, environment, reply.environment_settings, replaced
        )

    def _check_paths(
        self, environment: str, versions: Sequence[w.BuiltVersion], *, prune: bool
    ) -> None:
        """Reject the deployment if two processes would listen on the same method and path."""
        own = {built.process for built in versions}
        taken = {
            listener_routes.route_key(listener.method, listener.path): deployment.process
            for deployment, listener in listener_routes.active(self._state())
            if deployment.environment == environment and deployment.process not in own and not prune
        }
        for built in versions:
            if not built.trigger_on or not built.options.HasField("listener"):
                continue
            wanted = built.options.listener
            holder = taken.setdefault(
                listener_routes.route_key(wanted.method, wanted.path), ProcessName(built.process)
            )
            if holder != built.process:
                path = f"{wanted.method} {wanted.path}"
                raise rejections.rejection_error(
                    Rejected("path_taken", {"path": path, "process": holder})
                )

    def _missing_connection_warnings(self, environment: str, reply: w.WorkerReply) -> list[str]:
        """Warn about other active processes whose connections the new settings omit."""
        state = self._state()
        own = {built.process for built in reply.versions}
        settings = orjson.loads(reply.environment_settings)
        here, at_sites = settings["connections"], site_overrides.combined(settings)["connections"]
        lost = [
            (deployment.process, gate.connection)
            for name, deployment in state.deployments.items()
            if deployment.environment == environment and deployment.process not in own
            if not deployment.is_deleted or run_queues.open_executions(state, name)
            for gate in state.versions[deployment.process, deployment.version].gates
            if gate.connection not in (here if state.runs_here(*name) else at_sites)
        ]
        return [
            (
                f"process {process} is not in this folder and stays active, but "
                f"environments/{environment}.yaml no longer defines its connection "
                f"{connection}, so it will fail (add the connection to that file)"
            )
            for process, connection in sorted(lost)
        ]

    def _activation_order(
        self, environment: str, versions: Sequence[w.BuiltVersion]
    ) -> list[w.BuiltVersion]:
        """Order the versions so that, where possible, a path is released before it is claimed."""
        state = self._state()

        def waits(built: w.BuiltVersion) -> bool:
            if not built.trigger_on or not built.options.HasField("listener"):
                return False
            wanted = listener_routes.decode(built.options.listener)
            return listener_routes.route_owner(state, environment, wanted) not in (
                None,
                built.process,
            )

        return sorted(versions, key=waits)

    async def _commands(
        self, actor: Actor, environment: str, reply: w.WorkerReply, *, settings_only: bool
    ) -> list[c.Command]:
        wire_actor = protobuf_conversion.actor_to_wire(actor)
        settings = reply.environment_settings
        state, current = self._state(), await self._sources.settings(environment)
        commands = [
            await settings_command(
                state, wire_actor, environment, settings, self._payloads, current=current
            )
        ]
        async for built in in_slices(self._activation_order(environment, reply.versions)):
            name = ProcessName(built.process)
            if not policy.allows(actor, APPLY.permission, Resource(environment, name)):
                continue  # It is unchanged, and activating it could undo a concurrent deployment.
            if (
                settings_only
                and state.deployments[environment, name].trigger_on == built.trigger_on
            ):
                continue
            activate = c.ActivateVersion(
                environment=environment,
                process=built.process,
                version=built.version,
                trigger_on=built.trigger_on,
                actor=wire_actor,
                replaces=built.version if settings_only else "",
            )
            commands += await self._put_commands(actor, built)
            commands.append(c.Command(version=1, activate_version=activate))
        return commands


def _superseded_view(state: ClusterState, environment: str) -> View:
    """Describe a resent deployment that would undo a later change. It lists nothing as active."""
    return {
        "environment": environment,
        "index": state.index,
        "processes": [],
        "deleted": [],
        "rolls_out": site_attachment_records.has_sites(state, environment),
        "drift": [],
        "kept": [],
        "conflicts": [],
        "warnings": [_SUPERSEDED.format(environment=environment)],
    }


def _require_applied(
    result: GroupResult, environment: str, named: NamedProcesses | None, *, settings_only: bool
) -> None:
    for outcome in result.outcomes:
        if isinstance(outcome, Rejected) and outcome.reason == "overtaken" and settings_only:
            raise OutcomeUnknown(
                "the settings were applied, but some triggers were not switched "
                "because other versions became active in the meantime; apply the "
                "settings again"
            )
        if isinstance(outcome, Rejected):
            # A concurrent apply may have taken a listener path since it was checked.
            process = " or ".join(named.processes) if named else "a process"
            raise rejections.rejection_error(outcome, environment=environment, process=process)


async def check_shared_settings(
    sources: SourceQueries, packages: Iterable[bytes], settings: bytes
) -> None:
    """Raise `InvalidProcess` if a package cannot run without the overrides under `sites`."""
    parsed = orjson.loads(settings)
    if not parsed.get("sites"):
        return
    shared = orjson.dumps(site_overrides.for_site(parsed, HUB))
    hint = (
        "this cluster would run the environment, so set it outside `sites`, or attach the "
        f"environment only to sites with `molecule site attach {parsed['environment']}`"
    )
    for package in packages:
        if findings := (await sources.describe(package, shared))["fit"]["findings"]:
            raise InvalidProcess(tuple(Finding(**{**each, "hint": hint}) for each in findings))


async def settings_command(
    state: ClusterState,
    actor: c.Actor,
    environment: str,
    settings: bytes,
    payloads: PayloadStore,
    *,
    current: bytes,
) -> c.Command:
    """Store an environment's settings, and return the command that replaces `current` with them."""
    parsed = orjson.loads(settings)
    put = c.PutEnvironment(
        environment=environment,
        settings=await payloads.payload(settings),
        digest=hashlib.sha256(settings).hexdigest(),
        drivers=required_software.drivers(parsed["connections"]),
        failure_routes=failure_routes(environment, parsed.get("routes", {})),
        actor=actor,
        unaffected=unaffected_triggers.find(state, environment, current, settings),
    )
    return c.Command(version=1, put_environment=put)


def _findings(faults: Iterable[w.FoundFault]) -> tuple[Finding, ...]:
    return tuple(
        Finding(
            fault.file, fault.line, fault.column, fault.where, fault.what, fault.hint, fault.code
        )
        for fault in faults
    )
