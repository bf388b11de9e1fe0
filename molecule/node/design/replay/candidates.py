"""Find the two versions that a replay compares, and check what the caller may do with them."""

import asyncio
import hashlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Final, cast

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.config import Limits
from molecule.definition.package import version_of
from molecule.definition.resources.process_settings import ProcessSettings, connections_in
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.declaration.base import USE_CONNECTION
from molecule.model.operations.deployments import APPLY, GET_VERSION, MergeArguments
from molecule.model.operations.processes import DRY_RUN
from molecule.model.operations.promotions import GET_PROMOTION
from molecule.model.operations.replays import ReplayArguments
from molecule.model.responses.replays import ReplayedVersion
from molecule.node.access import apply_checks, promotion_rules, version_permissions
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records import site_attachment_records
from molecule.node.access.records.promotion_records import OPEN
from molecule.node.actions.deployments.merging import edits, promoted_versions, repositories
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries, find_version
from molecule.node.tenants import request_merging
from molecule.node.tenants.change_set_store import ChangeSetStore
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import worker_pb2 as w

_BUILDS_BYTES_MAX: Final = 32 * 1024 * 1024


@dataclass(frozen=True)
class Side:
    """A version's package, which holds its tables, schemas and called processes, with settings."""

    package: bytes
    settings: bytes

    @cached_property
    def identity(self) -> ReplayedVersion:
        """The version's id, and a digest of everything that its results depend on."""
        content = orjson.loads(self.package)
        files = content["files"]
        settings = ProcessSettings(self.settings).digest(content["process"], connections_in(files))
        parts = orjson.dumps([files, settings])
        version = version_of(self.package)
        return {"version": version, "digest": hashlib.sha256(parts).hexdigest()}

    @property
    def connections(self) -> list[str]:
        """The names of the connections that the version uses."""
        return connections_in(orjson.loads(self.package)["files"])


@dataclass(frozen=True, slots=True)
class Comparison:
    """The active version of a process and the one that would replace it."""

    environment: str
    process: str
    baseline: Side
    candidate: Side
    readers: tuple[str, ...] = ()
    """The sides, `baseline` and `candidate`, whose reads may reach real systems."""

    @property
    def digest(self) -> str:
        """A digest that changes whenever either side does."""
        both = self.baseline.identity["digest"] + self.candidate.identity["digest"]
        return hashlib.sha256(both.encode()).hexdigest()

    @property
    def files(self) -> dict[str, bytes]:
        """Both sides, as a worker receives them."""
        return {
            "baseline/package": self.baseline.package,
            "baseline/settings": self.baseline.settings,
            "candidate/package": self.candidate.package,
            "candidate/settings": self.candidate.settings,
        }


@dataclass(frozen=True, slots=True)
class Change:
    """A caller's description of the version that would replace the active one."""

    actor: Actor
    process: str
    arguments: ReplayArguments
    files: Mapping[str, bytes]


class Candidates:
    """Resolves requests. Builds are cached, because each page of a replay repeats its files."""

    def __init__(
        self,
        state: Callable[[], ClusterState],
        sources: SourceQueries,
        deployed: DeployedFiles,
        changes: ChangeSetStore,
        tasks: WorkerTasks,
        *,
        limits: Limits,
    ) -> None:
        self._state, self._sources, self._deployed = state, sources, deployed
        self._changes, self._tasks, self._limits = changes, tasks, limits
        self._builds: SizedCache[bytes, Side] = SizedCache(_BUILDS_BYTES_MAX, count_max=8)

    async def active(self, environment: str, process: str) -> Side:
        """Return what an environment runs now. Raises `NotFound`."""
        package = await self._sources.package(self._active_version(environment, process))
        return Side(package, await self._sources.settings(environment))

    async def of_call(self, call: ActionCall[ReplayArguments]) -> Comparison:
        """Return the comparison that a request asks for. Raises `Denied` if it may not."""
        change = Change(call.actor, call.name, call.arguments, call.files)
        environment = self.environment_of(change)
        target = Resource(environment, call.name)
        policy.require(call.actor, call.operation.permission, target)
        baseline = await self.active(environment, call.name)
        if not self._state().runs_here(environment):
            raise Conflict(
                f"environment {environment} runs only at sites, which keep its inputs: replay at "
                "a site, or name one with --site (the Molecule-Site header)"
            )
        candidate = await self.candidate(change, target, baseline)
        readers: tuple[str, ...] = ()
        if call.arguments.get("reads"):
            policy.require(call.actor, DRY_RUN.permission, target)
            version_permissions.require_connections(call.actor, environment, baseline.connections)
            may_deploy = self._may_deploy(call.actor, target, baseline, candidate)
            readers = ("baseline", "candidate") if may_deploy else ("baseline",)
        comparison = Comparison(environment, call.name, baseline, candidate, readers)
        await asyncio.to_thread(lambda: comparison.digest)  # A package may hold large tables.
        return comparison

    def environment_of(self, change: Change) -> str:
        """Return the environment that a change names, or else the only one of its process."""
        return change.arguments.get("environment") or self._only_environment(change.process)

    async def candidate(self, change: Change, target: Resource, baseline: Side) -> Side:
        """Return what would become active. Raises `Denied` if the caller may not replay it."""
        fields, settings = change.arguments, baseline.settings
        prefix, source = fields.get("version", ""), fields.get("from_environment")
        promotion = fields.get("promotion")
        if sum(map(bool, (change.files, prefix, source, promotion))) != 1:
            raise InvalidInput(
                "name the change with exactly one of files, version, from_environment and promotion"
            )
        if change.files:
            # Even counts reveal payloads to a caller who chooses the conditions.
            policy.require(change.actor, READ_PAYLOADS, target)
            return await self._build(change, target.environment)
        if source:
            policy.require(change.actor, GET_VERSION.permission, Resource(source, change.process))
            return await self._promoted(change, source, target.environment)
        if promotion:
            policy.require(change.actor, GET_PROMOTION.permission, target)
            prefix, settings = await self._requested(promotion, target, baseline)
        version = find_version(self._state(), ProcessName(change.process), prefix)
        own = self._state().deployments[target.environment, version.process]
        if not promotion and version.id not in version_permissions.versions_of(own):
            version_permissions.require_visible(self._state(), version, change.actor)
        return Side(await self._sources.package(version), settings)

    async def _requested(
        self, promotion: str, target: Resource, baseline: Side
    ) -> tuple[str, bytes]:
        change, _ = self._changes.get(promotion)
        content = change.content
        if content.environment != target.environment or change.status not in OPEN:
            raise Conflict(f"promotion {promotion} does not await approval in {target.environment}")
        versions = {each.process: each.version for each in content.processes}
        version = versions.get(target.process, baseline.identity["version"])
        if not version:
            raise InvalidInput(f"promotion {promotion} deletes {target.process}")
        merged = await request_merging.merge(self._state, self._sources, self._changes, change)
        return version, merged.settings or baseline.settings

    def _start_merge(self, change: Change, environment: str) -> DeploymentMerge:
        """Merge as a deployment would, so that the candidate is what would become active."""
        names = MergeArguments.__optional_keys__
        options = cast("MergeArguments", {k: v for k, v in change.arguments.items() if k in names})
        return DeploymentMerge(
            self._state, self._sources, self._ask, self._limits, change.actor, environment, options
        )

    async def _ask(self, request: w.BuildPackage) -> w.WorkerReply:
        return await self._tasks.ask(w.WorkerRequest(build=request))

    async def _promoted(self, change: Change, source: str, environment: str) -> Side:
        version, merge = (
            self._active_version(source, change.process),
            self._start_merge(change, environment),
        )
        deployment = self._state().deployments[source, version.process]
        key = hashlib.sha256(merge.fingerprint() + f"{source}/{version.id}".encode()).digest()
        if (side := self._builds.get(key)) is None:
            package = await self._sources.package(version)
            built = await promoted_versions.merge_version(merge, deployment, package)
            side = Side(
                built.package if built else package, await self._sources.settings(environment)
            )
            self._builds.put(key, side, len(side.package) + len(side.settings))
        return side

    async def _build(self, change: Change, environment: str) -> Side:
        merge, is_repository = (
            self._start_merge(change, environment),
            change.arguments.get("repository"),
        )

        async def request_for(files: Mapping[str, bytes]) -> w.BuildPackage:
            request = w.BuildPackage(environment=environment, files=files)
            if not is_repository:
                request.deployed.CopyFrom(
                    await self._deployed.under(change.actor, environment, files)
                )
            return request

        async def build(files: Mapping[str, bytes]) -> w.WorkerReply:
            return await self._ask(await request_for(files))

        content = (await request_for(change.files)).SerializeToString(deterministic=True)
        key = hashlib.sha256(merge.fingerprint() + content).digest() + change.process.encode()
        if (side := self._builds.get(key)) is not None:
            return side
        if is_repository:
            reply = await repositories.build(
                merge, change.files, build, settings_only=False, prune=False
            )
        else:
            reply = await build(
                await edits.rebase(merge, self._deployed, change.files, change.process)
            )
        built = next((each for each in reply.versions if each.process == change.process), None)
        if built is None:
            raise InvalidInput(f"the files have no process {change.process}", field="files")
        side = Side(built.package, reply.environment_settings)
        self._builds.put(key, side, len(side.package) + len(side.settings))
        return side

    def _may_deploy(self, actor: Actor, target: Resource, baseline: Side, candidate: Side) -> bool:
        """Decide on the candidate's own reads, which can name any address and credential."""
        state, environment = self._state(), target.environment
        is_guarded = promotion_rules.is_guarded(state, actor, target)
        if is_guarded or site_attachment_records.is_managed(state, environment):
            return False
        return apply_checks.may_change_everything(actor, environment) or (
            candidate.settings == baseline.settings
            and policy.allows(actor, APPLY.permission, target)
            and all(
                policy.allows(actor, USE_CONNECTION, Resource(environment, name))
                for name in candidate.connections
            )
        )

    def _active_version(self, environment: str, process: str) -> Version:
        state = self._state()
        deployment = state.deployments.get((environment, ProcessName(process)))
        if deployment is None or deployment.is_deleted:
            raise NotFound(
                f"{process} is not deployed in {environment}, and a replay needs its active "
                "version: check a new process with test cases instead"
            )
        return state.versions[deployment.process, deployment.version]

    def _only_environment(self, process: str) -> str:
        deployments = self._state().deployments.values()
        names = [
            one.environment for one in deployments if one.process == process and not one.is_deleted
        ]
        if not names:
            raise NotFound(f"{process} is not deployed, so it has no executions to replay")
        if len(names) > 1:
            message = f"{process} is deployed in several environments: name one"
            raise InvalidInput(message, field="environment")
        return names[0]
