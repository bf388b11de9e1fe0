"""Compare two versions, and list what the processes of an environment depend on."""

import hashlib
from collections.abc import Callable, Mapping
from functools import partial
from typing import NamedTuple

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition.imported.connector_file import is_connector_file
from molecule.definition.resources import stored_connections
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.naming.credential_references import is_name
from molecule.model.naming.ids import ProcessName
from molecule.model.operations import environments
from molecule.model.operations.deployments import GET_VERSION
from molecule.node.access import version_permissions
from molecule.node.access.records.promotion_records import ProcessChange
from molecule.node.access.request_guard import current_caller
from molecule.node.clocks.time_slices import in_slices
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries, find_version
from molecule.node.queries.deployed.version_cache import VersionCache
from molecule.node.tenants import promotion_diffs


class _Uses(NamedTuple):
    """The dependencies of a version that are the same in every environment."""

    view: View
    steps: Mapping[str, list[str]]
    definitions: Mapping[str, bytes]
    """For each connection, a digest of the files that define it."""


class DeploymentReviews:
    """Reads the diffs of versions and the dependencies of active processes."""

    def __init__(self, *, state: Callable[[], ClusterState], sources: SourceQueries) -> None:
        self._state = state
        self._sources = sources
        self._deployed = DeployedFiles(state, sources)
        # A worker compiles a version to find its dependencies. After a change of the settings, it
        # only compiles one version for each connection.
        self._uses = VersionCache(state, self._find_uses)
        self._targets: dict[str, tuple[str, dict[bytes, View], set[str]]] = {}
        """By environment: the digest of its settings, the connections by their definition, and
        the versions that were checked against those settings.
        """

    @handles_read(environments.COMPARE_VERSIONS)
    async def compare(self, name: str, query: Mapping[str, str]) -> View:
        """Return the diff between two versions of a process. Without `from`, all files are new."""
        if not query.get("to"):
            raise InvalidInput("to: name the version to compare, by a hash prefix", field="to")
        state, process = self._state(), ProcessName(name)
        before, after = (
            version_permissions.require_visible(state, find_version(state, process, text)).id
            if text
            else ""
            for text in (query.get("from"), query["to"])
        )
        change = ProcessChange(
            process=name,
            version=after,
            previous_version=before,
            trigger_on=False,
            trigger_was_on=False,
        )
        find_deployed = None
        target, caller = query.get("target"), current_caller()
        if target and policy.allows(caller, GET_VERSION.permission, Resource(target)):
            find_deployed = partial(self._deployed.replaced_by, caller, target)
        diff = await promotion_diffs.of_process(state, self._sources, change, find_deployed)
        return {"process": name, "previous_version": before, "version": after, "diff": diff}

    @handles_read(environments.LIST_DEPENDENCIES)
    async def dependencies(self, name: str, _query: Mapping[str, str]) -> View:
        """Return the connections, credentials, lookup tables and schemas of each active process."""
        state = self._state()
        if name not in state.environments:
            raise NotFound(f"there is no environment {name}")
        digest = state.environments[name].digest
        settings = await self._sources.settings(name)
        if name not in self._targets or self._targets[name][0] != digest:
            self._targets[name] = (digest, {}, set())
        _, targets, checked = self._targets[name]
        items = []
        async for deployment in in_slices(state.deployed_in(name)):
            version = state.versions[deployment.process, deployment.version]
            uses = await self._uses.get(version)
            is_known = all(definition in targets for definition in uses.definitions.values())
            if not is_known and version.id not in checked:
                targets |= await self._find_targets(version, uses, settings)
                checked.add(version.id)
            connections = [
                {**targets[definition], "steps": uses.steps.get(connection, [])}
                for connection, definition in uses.definitions.items()
                if definition in targets
            ]
            items.append({**uses.view, "connections": connections})
        return {"items": items}

    async def _find_uses(self, version: Version) -> _Uses:
        description = await self._sources.describe(await self._sources.package(version))
        files = description["files"]
        connectors = [text for path, text in files.items() if is_connector_file(path)]
        view = {
            "process": version.process,
            "version": version.id,
            "schemas": description.get("schemas", []),
            "lookup_tables": [path for path in files if path.startswith("tables/")],
        }
        definitions = {
            name: hashlib.sha256(repr((text, connectors)).encode()).digest()
            for path, text in files.items()
            if (name := stored_connections.name_of(path))
        }
        return _Uses(view, description.get("steps_by_connection", {}), definitions)

    async def _find_targets(
        self, version: Version, uses: _Uses, settings: bytes
    ) -> dict[bytes, View]:
        fit = (await self._sources.describe(await self._sources.package(version), settings))["fit"]
        references = fit.get("credentials_by_connection", {})
        return {
            uses.definitions[target["connection"]]: {
                **target,
                "credentials": list(filter(is_name, references.get(target["connection"], []))),
            }
            for target in fit["targets"]
        }
