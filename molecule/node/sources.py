"""Read back the source files of versions and environments, for plans, diffs and exports."""

from collections.abc import Callable, Mapping
from typing import Any, Final

import orjson

from molecule.cluster.state import ClusterState, Version
from molecule.definition import environment_text
from molecule.model.errors import Conflict, InvalidInput, NotFound, Unavailable
from molecule.model.ids import ProcessName
from molecule.node.packages import ReadPackage
from molecule.node.submit import AskWorker
from molecule.wire.v1 import worker_pb2 as w

Told = Mapping[str, Any]

_NEWEST: Final = 12
"""How many recent versions are listed in the error for an unknown version."""


class Sources:
    """Reads stored packages and environment settings, and has a worker describe them."""

    def __init__(
        self, *, state: Callable[[], ClusterState], read: ReadPackage, ask_worker: AskWorker
    ) -> None:
        self._state = state
        self._read = read
        self._ask_worker = ask_worker

    async def package(self, version: Version) -> bytes:
        """Return the package of a stored version."""
        return await self._read(f"version/{version.process}/{version.id}", "package")

    async def settings(self, environment: str) -> bytes:
        """Return an environment's current settings, or empty bytes if it does not exist."""
        if environment not in self._state().environments:
            return b""
        return await self._read(f"environment/{environment}", "settings")

    async def describe(self, package: bytes, settings: bytes = b"") -> Told:
        """Return a package's description, including how it fits `settings` if they are given."""
        asked = w.DescribeVersion(package=package, environment_settings=settings)
        reply = await self._ask_worker(w.WorkerRequest(describe=asked))
        if reply.code:
            raise Unavailable(f"no worker could read this version: {reply.message}")
        told: Told = orjson.loads(reply.description)
        return told

    async def version(self, name: str, _query: Mapping[str, str]) -> Told:
        """Return the files, effects and deployments of the version named `PROCESS/VERSION`."""
        process, _, text = name.partition("/")
        state = self._state()
        found = version_named(state, ProcessName(process), text)
        told = await self.describe(await self.package(found))
        return {
            "process": found.process,
            "version": found.id,
            "put_at_ms": found.put_at_ms,
            "actor": found.actor,
            "active_in": sorted(
                deployment.environment
                for deployment in state.deployments.values()
                if (deployment.process, deployment.version) == (found.process, found.id)
            ),
            "effects": told["effects"],
            "files": told["files"],
        }

    async def environment(self, name: str, _query: Mapping[str, str]) -> Told:
        """Export the files of everything that is active in an environment.

        Applying the exported files changes nothing. Raises `Conflict` if active versions contain
        different contents for the same file, because one folder cannot hold both.
        """
        state = self._state()
        if name not in state.environments:
            there = ", ".join(sorted(state.environments)) or "none"
            raise NotFound(f"there is no environment {name}; existing environments: {there}")
        active = [one for place, one in sorted(state.deployments.items()) if place[0] == name]
        if not active:
            raise NotFound(f"no process is active in {name}")
        settings = orjson.loads(await self.settings(name))
        files: dict[str, str] = {}
        holders: dict[str, str] = {}
        differing = []
        for deployment in active:
            version = state.versions[deployment.process, deployment.version]
            told = await self.describe(await self.package(version))
            for path, text in told["files"].items():
                if files.setdefault(path, text) != text:
                    differing.append(f"{path} ({holders[path]}, {version.process})")
                holders.setdefault(path, version.process)
            # The latest settings may have been applied from a folder that no longer contains this
            # process.
            if deployment.trigger_on != settings["triggers"].get(deployment.process, False):
                settings["triggers"][deployment.process] = deployment.trigger_on
        if differing:
            raise Conflict(
                f"the active processes in {name} were not applied from the same folder, "
                f"and have different contents for {', '.join(differing)}"
            )
        files = {**settings.get("route_files", {}), **files}
        files[f"environments/{name}.yaml"] = environment_text.write(settings)
        return {"environment": name, "files": dict(sorted(files.items()))}


def short(version: str) -> str:
    """Return the short form of a version id, which the CLI and the API also accept."""
    return version[:12]


def version_named(state: ClusterState, process: ProcessName, text: str) -> Version:
    """Return the version whose id starts with `text`.

    Raises `NotFound`, listing the newest versions, if there is none, and `InvalidInput` if there
    are several.
    """
    versions = [version for version in state.versions.values() if version.process == process]
    if not versions:
        raise NotFound(f"process {process} has never been applied")
    found = [version for version in versions if text and version.id.startswith(text)]
    if len(found) > 1:
        raise InvalidInput(
            f"{len(found)} versions of {process} start with {text}: give a longer prefix"
        )
    if not found:
        newest = sorted(versions, key=lambda version: version.put_at_ms, reverse=True)[:_NEWEST]
        there = ", ".join(short(version.id) for version in newest)
        raise NotFound(f"process {process} has no version {text}; the newest are: {there}")
    return found[0]
