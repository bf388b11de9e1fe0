"""Collect the network dependencies of deployed processes and notification routes."""

import asyncio
import hashlib
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import Final

import orjson

from molecule.cluster.rules.scheduling import placement
from molecule.cluster.state.cluster_state import ClusterState, Node, Version
from molecule.definition.resources.process_settings import ProcessSettings
from molecule.model.errors import InvalidProcess, Unavailable
from molecule.model.network.dependencies import Dependent, Endpoint, Listener
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.submission.submitter import AskWorker
from molecule.wire.v1 import worker_pb2 as w

_CACHED_MAX: Final = 32_768


@dataclass(slots=True)
class Usage:
    """The processes and routes that use one connection's destination."""

    connector: str
    dependents: list[Dependent] = field(default_factory=list)
    nodes: set[str] = field(default_factory=set)
    """The nodes on which placement allows one of the processes to run."""


@dataclass(slots=True)
class Inventory:
    """The dependencies of some environments."""

    endpoints: dict[Endpoint, Usage] = field(default_factory=dict)
    run_time: dict[tuple[str, str, str], Usage] = field(default_factory=dict)
    """Destinations that are known only at run time, by environment, connection and description."""
    warnings: list[str] = field(default_factory=list)
    listeners: dict[tuple[str, Listener], Usage] = field(default_factory=dict)
    """The addresses that triggers listen on, with their environment."""

    def add(self, environment: str, dependent: Dependent, nodes: Sequence[str] = ()) -> None:
        """Add the needs of a route, or of a process that may run on `nodes`."""
        if (listener := dependent.listener) is not None:
            usage = self.listeners.setdefault((environment, listener), Usage(listener.connector))
            usage.dependents.append(dependent)
        for needs in dependent.connections:
            usages = [
                self.endpoints.setdefault(endpoint, Usage(needs.connector))
                for endpoint in needs.endpoints
            ]
            for description in needs.run_time:
                key = (environment, needs.connection, description)
                usages.append(self.run_time.setdefault(key, Usage(needs.connector)))
            for usage in usages:
                usage.dependents.append(dependent)
                usage.nodes.update(nodes)


def working_nodes(state: ClusterState) -> list[Node]:
    """Return the nodes that are up and run work, sorted by ID."""
    return [node for _, node in sorted(state.nodes.items()) if node.is_up and node.runs_work]


class InventoryReader:
    """Has a worker compile each version to find its dependencies, and caches the results."""

    def __init__(
        self, *, state: Callable[[], ClusterState], sources: SourceQueries, ask_worker: AskWorker
    ) -> None:
        self._state, self._sources, self._ask_worker = state, sources, ask_worker
        self._decode = lru_cache(maxsize=1)(ProcessSettings)
        self._cache: OrderedDict[tuple[str, str], list[Dependent]] = OrderedDict()
        """By the digest of the settings that it reads, and version. The routes have no version."""

    async def read(self, environments: Iterable[str], *, pause_s: float = 0.0) -> Inventory:
        """Return the dependencies of the environments. Raises `Unavailable` without a worker.

        `pause_s` is the time left to other work before each version that must be compiled.
        """
        inventory = Inventory()
        for environment in sorted(environments):
            if not self._state().runs_here(environment):
                inventory.warnings.append(
                    f"{environment} is left out, because it runs only at sites"
                )
                continue
            settings = await self._sources.settings(environment)
            if not settings:
                continue
            state, digest = self._state(), hashlib.sha256(settings).hexdigest()
            versions = [
                state.versions[deployment.process, deployment.version]
                for deployment in state.deployed_in(environment)
                if state.runs_here(environment, deployment.process)
            ]
            decoded = self._decode(settings)
            for version in sorted(versions, key=lambda each: each.process):
                package = partial(self._sources.package, version)
                own = decoded.digest(version.process, (each.connection for each in version.gates))
                await asyncio.sleep(0 if (own, version.id) in self._cache else pause_s)
                found = await self._cached((own, version.id), package, settings)
                if not found:
                    inventory.warnings.append(
                        f"{version.process} is left out, because this node cannot open it with "
                        f"the settings of {environment}"
                    )
                for process in found:
                    inventory.add(environment, process, _allowed_nodes(state, environment, version))
            for route in await self._cached((digest, ""), _no_package, settings):
                inventory.add(environment, route)
        return inventory

    async def of_build(self, built: w.BuiltVersion, settings: bytes) -> list[Endpoint]:
        """Return the endpoints of a version that need not be deployed."""

        async def package() -> bytes:
            return built.package

        connections = (gate.connection for gate in built.options.gates)
        key = (self._decode(settings).digest(built.process, connections), built.version)
        found = await self._cached(key, package, settings)
        return [endpoint for process in found for endpoint in process.endpoints]

    async def _cached(
        self, key: tuple[str, str], package: Callable[[], Awaitable[bytes]], settings: bytes
    ) -> list[Dependent]:
        found = self._cache.pop(key, None)
        if found is None:
            found = await self._describe(await package(), settings)
        self._cache[key] = found
        if len(self._cache) > _CACHED_MAX:
            self._cache.popitem(last=False)
        return found

    async def _describe(self, package: bytes, settings: bytes) -> list[Dependent]:
        request = w.DescribeVersion(package=package, environment_settings=settings)
        reply = await self._ask_worker(w.WorkerRequest(describe_network=request))
        if reply.code == InvalidProcess.code:
            return []
        if reply.code:
            raise Unavailable(f"no worker could list the network dependencies: {reply.message}")
        return [Dependent.model_validate(each) for each in orjson.loads(reply.description)]


async def _no_package() -> bytes:
    return b""


def _allowed_nodes(state: ClusterState, environment: str, version: Version) -> list[str]:
    nodes = working_nodes(state)
    return [node.id for node in nodes if placement.fits(state, environment, version, node)]
