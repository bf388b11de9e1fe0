"""List, deploy and delete single connections, without changing any process.

A change is an `apply` of the environment's settings, so its promotion rule and history apply.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

import orjson

from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.cluster.views import outbound_views
from molecule.definition.resources import environment_export, stored_connections
from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import (
    Conflict,
    Finding,
    InvalidInput,
    InvalidProcess,
    NotFound,
)
from molecule.model.operations.connections import (
    DELETE_CONNECTION,
    DEPLOY_CONNECTION,
    GET_CONNECTION_FILES,
    DeployArguments,
)
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.settings.credential_bindings import StoredBindings
from molecule.model.settings.outbound_list import Destination, OutboundList
from molecule.node.access import version_permissions
from molecule.node.access.records.promotion_records import settings_digest
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.actions.deployments.merging import edits
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.clocks.time_slices import in_slices
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.deployed.version_cache import VersionCache
from molecule.node.tenants import named_processes
from molecule.node.tenants.named_processes import SettingsChange


class ConnectionFileQueries:
    """Collects the connection files of an environment."""

    def __init__(self, state: Callable[[], ClusterState], sources: SourceQueries) -> None:
        self._state, self._sources = state, sources
        self._by_version = VersionCache(state, self._connection_files)

    async def _connection_files(self, version: Version) -> list[tuple[str, str]]:
        files = orjson.loads(await self._sources.package(version))["files"]
        return [(path, text) for path, text in files.items() if stored_connections.name_of(path)]

    @handles_read(GET_CONNECTION_FILES)
    async def files(self, environment: str, _query: Mapping[str, str]) -> View:
        """Return the files, and an environment file with their addresses. The newest copy wins."""
        stored = await self._sources.settings(environment)
        if not stored:
            return {"environment": environment, "files": {}}
        settings = lossless_json.loads_stored(stored)
        texts = list(stored_connections.files_in(settings).items())
        state = self._state()
        active = sorted(state.deployed_in(environment), key=lambda each: each.activated_at_ms)
        async for each in in_slices(active):
            version = state.versions[each.process, each.version]
            if version.gates:
                texts += await self._by_version.get(version)
        by_name = {stored_connections.name_of(path): (path, text) for path, text in texts}
        files = dict(file for name, file in by_name.items() if name)
        files[f"environments/{environment}.yaml"] = environment_export.format_environment(
            {"environment": environment, "values": {}, "connections": settings["connections"]}
        )
        return {"environment": environment, "files": dict(sorted(files.items()))}


class ConnectionDeployer:
    """Changes one connection `ENVIRONMENT/NAME` in the settings of its environment."""

    def __init__(
        self,
        *,
        deployer: Deployer,
        state: Callable[[], ClusterState],
        sources: SourceQueries,
        deployed: DeployedFiles,
        tasks: WorkerTasks,
    ) -> None:
        self._deployer, self._state, self._sources = deployer, state, sources
        self._deployed, self._tasks = deployed, tasks

    @handles_action(DEPLOY_CONNECTION)
    async def _handle_deploy(self, call: ActionCall[DeployArguments]) -> View:
        environment, _, name = call.name.partition("/")
        named_processes.check_environment_name(self._state(), environment)
        path = _connection_path(call.files, environment, name)
        merge = self._deployer.start_merge(call.actor, environment, call.arguments)
        change = await self._start(call)
        if (
            merge.has_base
            and name not in _stored(change).get("connections", {})
            and not self._users(environment, name)
        ):
            raise Conflict(f"{name} was deleted from {environment} in the meantime: add it again")
        call = replace(call, files=await edits.rebase(merge, self._deployed, call.files))
        merge.require_settled()
        if call.arguments.get("is_new") and name in _stored(change).get("connections", {}):
            raise Conflict(f"{environment} already has a connection {name}: choose another name")
        options = {"connection": name}
        described = await self._tasks.run(
            Task.DESCRIBE_CONNECTION, options, call.files, change.deployed
        )
        self._check_outbound(environment, described["destinations"])
        self._check_bindings(environment, described["credential_uses"])
        text = call.files[path].decode("utf-8-sig")
        packages = [await self._sources.package(each) for each in self._users(environment, name)]
        if not packages:
            change = replace(
                change, edit=partial(stored_connections.with_file, path=path, text=text)
            )
        elif all(text not in orjson.loads(each)["files"].values() for each in packages):
            raise Conflict(
                f"{path} is part of deployed processes, so it can change only with them: set the "
                f"fields under connections.{name} in the environment file instead"
            )
        built = await self._deployer.build(environment, call.files, named=change)
        for package in packages:  # Their copies of the file may differ.
            fit = (await self._sources.describe(package, built.environment_settings))["fit"]
            if fit["findings"]:
                raise InvalidProcess(tuple(Finding(**finding) for finding in fit["findings"]))
        warnings = [f"{name}: {caution}" for caution in described["cautions"]]
        return await self._apply(call, change, warnings, merge)

    @handles_action(DELETE_CONNECTION)
    async def _handle_delete(self, call: ActionCall[NoArguments]) -> View:
        environment, _, name = call.name.partition("/")
        change = await self._start(call)
        stored = _stored(change)
        if name not in stored.get("connections", {}):
            raise NotFound(f"{environment} has no connection {name}")
        users = [str(version.process) for version in self._users(environment, name)]
        if any(_defines(path, name) for path in stored.get("route_files", {})):
            users.append("a notification route")
        if users:
            raise Conflict(f"{name} is used by {', '.join(users)}: remove it there first")
        edit = partial(stored_connections.without, connection=name)
        return await self._apply(call, replace(change, edit=edit), [])

    async def _start(self, call: ActionCall[Any]) -> SettingsChange:
        environment, _, name = call.name.partition("/")
        version_permissions.require_connections(call.actor, environment, [name])
        return SettingsChange(
            processes=(),
            settings_digest=settings_digest(self._state(), environment),
            deployed=await self._deployed.under(call.actor, environment, call.files),
            changes_settings=True,
            instead_of="",
            trigger_on=None,
            edit=lambda settings: settings,
        )

    def _check_outbound(self, environment: str, used: Iterable[Mapping[str, Any]]) -> None:
        stored = outbound_views.stored_list(self._state(), environment)
        if not stored or not self._state().runs_here(environment):
            return
        allowed = OutboundList.decode(stored)
        for destination in used:
            if (refusal := allowed.refusal(Destination(**destination))) is not None:
                raise InvalidInput(refusal.message(environment))

    def _check_bindings(self, environment: str, uses: Iterable[tuple[str, Any]]) -> None:
        if not self._state().runs_here(environment):
            return
        policy = outbound_views.binding_policy(self._state(), environment)
        policy = replace(policy, stored=StoredBindings(policy.stored.bound))
        for reference, destination in uses:
            if refusal := policy.refusal(environment, reference, Destination(**destination)):
                raise InvalidInput(refusal)

    def _users(self, environment: str, connection: str) -> list[Version]:
        state = self._state()
        active = (
            state.versions[each.process, each.version] for each in state.deployed_in(environment)
        )
        return [
            each for each in active if any(gate.connection == connection for gate in each.gates)
        ]

    async def _apply(
        self,
        call: ActionCall[Any],
        change: SettingsChange,
        warnings: list[str],
        merge: DeploymentMerge | None = None,
    ) -> View:
        environment, _, name = call.name.partition("/")
        result = await self._deployer.apply(
            call.actor,
            environment,
            call.files,
            within_s=call.within_s,
            reason=call.reason,
            named=change,
            merge=merge,
        )
        await call.wait_until_visible()
        return {
            "environment": environment,
            "connection": name,
            "granted": result.get("granted", []),
            "warnings": warnings,
        }


def _stored(change: SettingsChange) -> Mapping[str, Any]:
    settings: Mapping[str, Any] = orjson.loads(change.deployed.settings or b"{}")
    return settings


def _defines(path: str, connection: str) -> bool:
    return stored_connections.name_of(path) == connection


def _connection_path(files: Mapping[str, bytes], environment: str, name: str) -> str:
    own = [path for path in files if path != f"environments/{environment}.yaml"]
    if (
        len(files) != 2
        or len(own) != 1
        or not _defines(own[0], name)
        or not own[0].endswith(".yaml")
    ):
        raise InvalidInput(
            f"files: send connections/{name}.yaml and environments/{environment}.yaml",
            field="files",
        )
    return own[0]
