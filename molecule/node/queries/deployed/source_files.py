"""Read back the source files of versions and environments, for plans, diffs and exports."""

import asyncio
import hashlib
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Version
from molecule.definition.imported import packaging
from molecule.definition.imported.connector_file import is_connector_file
from molecule.definition.resources import environment_export, stored_connections
from molecule.definition.resources.process_settings import ProcessSettings, connections_in
from molecule.migrations import environment_settings
from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import Conflict, InvalidInput, NotFound, Unavailable
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.deployments import EXPORT_FILES, GET_VERSION
from molecule.model.runtime.versions import guarantee_lines
from molecule.model.settings import site_overrides
from molecule.node.access import version_permissions, visibility
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records import saved_tests
from molecule.node.access.request_guard import current_caller
from molecule.node.clocks.time_slices import in_slices
from molecule.node.documents.package_cache import ReadPackage
from molecule.node.operation_handlers import handles_read
from molecule.node.queries.deployed import setting_origin, version_origin
from molecule.node.submission.submitter import AskWorker
from molecule.support.sized_cache import SizedCache
from molecule.wire.v1 import worker_pb2 as w

JsonObject = Mapping[str, Any]

_DESTINATIONS_BYTES_MAX: Final = 16 * 1024 * 1024
_LISTED_VERSIONS_MAX: Final = 12
"""How many recent versions are listed in the error for an unknown version."""


class SourceQueries:
    """Reads stored packages and environment settings, and has a worker describe them."""

    def __init__(
        self, *, state: Callable[[], ClusterState], read: ReadPackage, ask_worker: AskWorker
    ) -> None:
        self._state = state
        self._read = read
        self._ask_worker = ask_worker
        self._destinations: SizedCache[bytes, bytes] = SizedCache(_DESTINATIONS_BYTES_MAX)
        """Lists of destinations as JSON, by a digest of what they were computed from."""

    async def package(self, version: Version) -> bytes:
        """Return the package of a stored version."""
        return await self._read(f"version/{version.process}/{version.id}", "package")

    async def settings(self, environment: str) -> bytes:
        """Return an environment's current settings, or empty bytes if it does not exist."""
        if environment not in self._state().environments:
            return b""
        stored = await self._read(f"environment/{environment}", "settings")
        return environment_settings.migrate(stored)

    async def describe(self, package: bytes, settings: bytes = b"") -> JsonObject:
        """Have a worker describe a process package, and check it against `settings` if given."""
        settings = self._for_checks(settings, package)
        return await self._ask(w.DescribeVersion(package=package, environment_settings=settings))

    async def destinations(self, packages: Iterable[bytes], settings: bytes) -> list[JsonObject]:
        """Return `destinations` and `credential_uses` of `describe` for each package.

        Without packages, the result describes only the notification routes.
        """
        routes = await self.describe(b"", settings)
        decoded, results = ProcessSettings(self._for_checks(settings)), []
        for package in packages:
            content = orjson.loads(package)
            own = decoded.digest(content["process"], connections_in(content["files"]))
            key = hashlib.sha256(orjson.dumps([own, routes]) + package).digest()
            if (encoded := self._destinations.get(key)) is None:
                described = await self.describe(package, settings)
                encoded = orjson.dumps({name: described[name] for name in routes})
                if not described["fit"]["findings"]:
                    self._destinations.put(key, encoded, len(key) + len(encoded))
            results.append(orjson.loads(encoded))
        return results or [routes]

    def _for_checks(self, settings: bytes, package: bytes = b"") -> bytes:
        """Fill in the sites' values and addresses if the package may run only at sites."""
        if b'"sites":' not in settings:
            return settings
        parsed = orjson.loads(settings)
        # `check_shared_settings` covers a package whose `runs_at` includes this cluster.
        if self._state().runs_here(parsed["environment"]) and b"runs_at" not in package:
            return settings
        return orjson.dumps(site_overrides.combined(parsed))

    async def receivers(self, package: bytes, settings: bytes) -> list[tuple[str, JsonObject]]:
        """Have a worker list where a package may send data, or the routes if it is empty."""
        key = hashlib.sha256(settings + package).digest()
        if (encoded := self._destinations.get(key)) is None:
            request = w.DescribeVersion(
                package=package, environment_settings=settings, receivers_only=True
            )
            encoded = orjson.dumps((await self._ask(request))["receivers"])
            self._destinations.put(key, encoded, len(key) + len(encoded))
        return [(setting, used) for setting, used in orjson.loads(encoded)]

    async def connection_needs(
        self, environment: str, name: str, files: Mapping[str, str], variants: Iterable[bytes]
    ) -> list[JsonObject | None]:
        """Have a worker list a connection's destinations with each variant of its settings."""
        arguments = {
            "environment": environment,
            "connection": name,
            "variants": list(map(orjson.Fragment, variants)),
        }
        key = hashlib.sha256(orjson.dumps([arguments, files])).digest()
        if (encoded := self._destinations.get(key)) is None:
            task = w.DesignTask(
                name=Task.LIST_SITE_DESTINATIONS,
                arguments=orjson.dumps(arguments),
                files={path: text.encode() for path, text in files.items()},
            )
            reply = await self._ask_worker(w.WorkerRequest(design=task))
            if reply.code:
                raise Unavailable(f"no worker could read the connection {name}: {reply.message}")
            encoded = reply.design
            self._destinations.put(key, encoded, len(key) + len(encoded))
        items: list[JsonObject | None] = orjson.loads(encoded)["items"]
        return items

    async def values_read(self, package: bytes) -> list[str]:
        """Have a worker list the environment values that a package's expressions name."""
        if b".values." not in package:
            return []
        key = hashlib.sha256(b"values" + package).digest()
        if (encoded := self._destinations.get(key)) is None:
            encoded = orjson.dumps((await self.describe(package))["values"])
            self._destinations.put(key, encoded, len(key) + len(encoded))
        names: list[str] = orjson.loads(encoded)
        return names

    async def coded_warnings(self, package: bytes) -> JsonObject:
        """Have a worker list a package's coded `warnings`, its `steps` and its `table_writes`."""
        key = hashlib.sha256(b"warnings" + package).digest()
        if (encoded := self._destinations.get(key)) is None:
            request = w.DescribeVersion(package=package, warnings_only=True)
            encoded = orjson.dumps(await self._ask(request))
            self._destinations.put(key, encoded, len(key) + len(encoded))
        described: JsonObject = orjson.loads(encoded)
        return described

    async def refusals(self, package: bytes, settings: bytes = b"") -> list[str]:
        """Have a worker list why a new deployment of a package's files would be refused."""
        request = w.DescribeVersion(
            package=package, environment_settings=settings, refusals_only=True
        )
        return list((await self._ask(request))["refusals"])

    async def openapi(self, version: Version) -> JsonObject:
        """Have a worker describe a version's listener. The result is empty if it cannot."""
        request = w.DescribeVersion(package=await self.package(version), openapi_only=True)
        text = (await self._ask(request))["openapi"]
        return lossless_json.loads_stored(text) if text else {}

    async def _ask(self, request: w.DescribeVersion) -> JsonObject:
        reply = await self._ask_worker(w.WorkerRequest(describe=request))
        if reply.code:
            raise Unavailable(f"no worker could read this version: {reply.message}")
        description: JsonObject = orjson.loads(reply.description)
        return description

    @handles_read(GET_VERSION)
    async def version(self, name: str, _query: Mapping[str, str]) -> JsonObject:
        """Return the files, effects, guarantees and deployments of `PROCESS/VERSION`."""
        process, _, text = name.partition("/")
        state = self._state()
        version = version_permissions.require_visible(
            state, find_version(state, ProcessName(process), text)
        )
        description = await self.describe(await self.package(version))
        return {
            "process": version.process,
            "version": version.id,
            "put_at_ms": version.put_at_ms,
            "actor": version.actor,
            "active_in": sorted(
                deployment.environment
                for deployment in state.deployments.values()
                if (deployment.process, deployment.version) == (version.process, version.id)
                and not deployment.is_deleted
                and visibility.includes(deployment.environment, deployment.process)
            ),
            "effects": description["effects"],
            "guarantees": guarantee_lines.views(description["guarantees"], version.traits),
            "files": description["files"],
        }

    @handles_read(EXPORT_FILES)
    async def environment(self, name: str, query: Mapping[str, str]) -> JsonObject:
        """Export the files of everything that is active in an environment.

        Applying the exported files changes nothing, unless a version was migrated.

        Raises `Conflict` if active versions contain different contents for the same file, because
        one folder cannot hold both. With `newest`, the newest content is exported instead, and
        `differing` lists those files.
        """
        state = self._state()
        if name not in state.environments:
            available = ", ".join(sorted(state.environments)) or "none"
            raise NotFound(f"there is no environment {name}; existing environments: {available}")
        active = state.deployed_in(name)
        if not active:
            raise NotFound(f"no process is active in {name}")
        stored = await self.settings(name)
        changes = setting_origin.active_changes(state, name, stored)
        settings = lossless_json.loads_stored(stored)
        names = {deployment.process for deployment in active}
        settings["triggers"] = {key: on for key, on in settings["triggers"].items() if key in names}
        for overrides in settings.get("sites", {}).values():
            for process in overrides.get("triggers", {}).keys() - names:
                del overrides["triggers"][process]
        files: dict[str, str] = {}
        first_process_by_path: dict[str, str] = {}
        connectors: dict[str, dict[bytes, str]] = {}
        differing = []
        for deployment in active:
            version = state.versions[deployment.process, deployment.version]
            for path, text in orjson.loads(await self.package(version))["files"].items():
                if is_connector_file(path):
                    connectors.setdefault(path, {})[text.encode()] = version.process
                elif files.setdefault(path, text) != text:
                    differing.append(f"{path} ({first_process_by_path[path]}, {version.process})")
                first_process_by_path.setdefault(path, version.process)
            # The latest settings may have been applied from a folder that no longer contains this
            # process.
            if deployment.trigger_on != settings["triggers"].get(deployment.process, False):
                settings["triggers"][deployment.process] = deployment.trigger_on
        for path, copies in connectors.items():
            files[path], agree = await asyncio.to_thread(packaging.merge, list(copies))
            if not agree:
                differing.append(f"{path} ({', '.join(copies.values())})")
        if differing and query.get("newest") == "true":
            files |= await self._newest_copies(active)
        elif differing:
            raise Conflict(
                f"the active processes in {name} were not applied from the same folder, "
                f"and have different contents for {', '.join(differing)}",
                differing=differing,
            )
        files = {**stored_connections.files_in(settings), **files}
        base = environment_export.format_included_changes(changes)
        files[f"environments/{name}.yaml"] = environment_export.format_environment(settings) + base
        exported: dict[str, Any] = {"environment": name, "files": dict(sorted(files.items()))}
        if query.get("tests") == "true":
            exported["tests"] = await self._readable_tests(active)
        return {**exported, "differing": differing} if differing else exported

    async def _readable_tests(self, active: list[Deployment]) -> dict[str, str]:
        tests: dict[str, str] = {}
        async for each in in_slices(active):
            resource = Resource(each.environment, each.process)
            if policy.allows(current_caller(), READ_PAYLOADS, resource):
                tests |= saved_tests.read(self._state(), each.environment, each.process).files
        return tests

    async def _newest_copies(self, active: list[Deployment]) -> dict[str, str]:
        """Return one copy of each file. A copy that was edited in the console wins.

        The newest version alone would not do, because it may have kept its old copy.
        """
        state = self._state()
        versions = [state.versions[each.process, each.version] for each in active]
        copies: dict[str, str] = {}
        edited: dict[str, str] = {}
        for version in sorted(versions, key=lambda each: each.put_at_ms):
            own = version_origin.files_of(await self.package(version))
            paths = [path for path in own if not is_connector_file(path)]
            copies |= {path: own[path] for path in paths}
            edited |= {
                path: own[path] for path in version_origin.console_paths(state, version.id, paths)
            }
        return copies | edited


def short_version(version: str) -> str:
    """Return the short form of a version id, which the CLI and the API also accept."""
    return version[:12]


def find_version(state: ClusterState, process: ProcessName, text: str) -> Version:
    """Return the version whose id starts with `text`.

    Raises `NotFound`, listing the newest versions, if there is none, and `InvalidInput` if there
    are several.
    """
    versions = [version for version in state.versions.values() if version.process == process]
    if not versions:
        raise NotFound(f"process {process} has never been applied")
    matches = [version for version in versions if text and version.id.startswith(text)]
    if len(matches) > 1:
        raise InvalidInput(
            f"{len(matches)} versions of {process} start with {text}: give a longer prefix"
        )
    if not matches:
        newest = sorted(versions, key=lambda version: version.put_at_ms, reverse=True)[
            :_LISTED_VERSIONS_MAX
        ]
        available = ", ".join(short_version(version.id) for version in newest)
        raise NotFound(f"process {process} has no version {text}; the newest are: {available}")
    return matches[0]
