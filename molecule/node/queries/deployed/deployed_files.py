"""Collect the deployed files that a draft's files may refer to.

Invariant: a caller gets only files of versions that it may read, and connections that it may use.
"""

import asyncio
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import PurePosixPath
from typing import Final
from weakref import WeakValueDictionary

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition.imported import packaging
from molecule.definition.resources import stored_connections
from molecule.model.operations.declaration.base import USE_CONNECTION
from molecule.model.operations.deployments import GET_VERSION
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.deployed.version_cache import VersionCache
from molecule.wire.v1 import worker_pb2 as w

_PROCESS_NAME: Final = re.compile(rb"""^process:[ \t]*["']?([a-z0-9-]+)""", re.MULTILINE)
_ALWAYS_INCLUDED: Final = ("connections", "connectors", "functions", "schemas")


@dataclass(frozen=True, slots=True, weakref_slot=True)
class _File:
    path: str
    content: bytes
    folder: str
    name: str
    """The name by which other files refer to this one."""

    @property
    def key(self) -> tuple[str, str]:
        return self.folder, self.name


class DeployedFiles:
    """Reads the packages of active versions, and caches their files, which never change."""

    def __init__(self, state: Callable[[], ClusterState], sources: SourceQueries) -> None:
        self._state, self._sources = state, sources
        self._by_version = VersionCache(state, self._files)
        self._shared: WeakValueDictionary[tuple[str, bytes], _File] = WeakValueDictionary()

    async def under(self, actor: Actor, environment: str, files: Mapping[str, bytes]) -> w.Deployed:
        """Return an environment's settings, and the deployed files that `files` do not replace.

        If versions differ in a file, the copy of the process in `files` wins, or else the newest.
        """
        own = await asyncio.to_thread(_describe, files)
        settings = await self._sources.settings(environment)
        available = await self._available(actor, environment, own, settings)
        selected = await asyncio.to_thread(_select, own, available)
        return w.Deployed(environment=environment, settings=settings, files=selected)

    async def replaced_by(
        self, actor: Actor, environment: str, files: Mapping[str, bytes]
    ) -> dict[str, bytes]:
        """Return the deployed content that each of `files` replaces, by its path in `files`."""
        own = await asyncio.to_thread(_describe, files)
        settings = await self._sources.settings(environment)
        available = await self._available(actor, environment, own, settings)
        return {file.path: available[file.key].content for file in own if file.key in available}

    async def _available(
        self, actor: Actor, environment: str, own: list[_File], settings: bytes
    ) -> dict[tuple[str, str], _File]:
        edited = {file.name for file in own if file.folder == "processes"}
        stored = stored_connections.files_in(orjson.loads(settings or b"{}"))
        available = {file.key: file for file in _describe(_encode(stored))}
        connectors: dict[tuple[str, str], list[bytes]] = {}
        state = self._state()
        for deployment in sorted(
            state.deployed_in(environment),
            key=lambda each: (each.process in edited, each.activated_at_ms),
        ):
            target = Resource(environment, deployment.process)
            may_read = policy.allows(actor, GET_VERSION.permission, target)
            for file in await self._by_version.get(
                state.versions[deployment.process, deployment.version]
            ):
                if may_read or _may_use(actor, environment, file):
                    available[file.key] = file
                    if file.folder == "connectors":
                        connectors.setdefault(file.key, []).append(file.content)
        for key, copies in connectors.items():
            # Each version has only the operations that it uses.
            merged = await asyncio.to_thread(_merge, tuple(copies))
            available[key] = replace(available[key], content=merged)
        return available

    async def _files(self, version: Version) -> tuple[_File, ...]:
        """Return a package's files. Known ones are reused, because versions share tables."""
        files = await asyncio.to_thread(_unpack, await self._sources.package(version))
        return tuple(self._shared.setdefault((file.path, file.content), file) for file in files)


@lru_cache(maxsize=16)
def _merge(copies: tuple[bytes, ...]) -> bytes:
    return packaging.merge(copies)[0].encode()


def _may_use(actor: Actor, environment: str, file: _File) -> bool:
    return file.folder == "connections" and policy.allows(
        actor, USE_CONNECTION, Resource(environment, file.name)
    )


def _unpack(package: bytes) -> list[_File]:
    return _describe(_encode(orjson.loads(package)["files"]))


def _encode(files: Mapping[str, str]) -> dict[str, bytes]:
    return {path: text.encode() for path, text in files.items()}


def _describe(files: Mapping[str, bytes]) -> list[_File]:
    described = []
    for path, content in files.items():
        folder = path.partition("/")[0]
        declared = _PROCESS_NAME.search(content) if folder == "processes" else None
        name = declared[1].decode() if declared else PurePosixPath(path).stem
        name = path if folder == "schemas" else name
        described.append(_File(path, content, folder, name))
    return described


def _select(own: list[_File], available: Mapping[tuple[str, str], _File]) -> dict[str, bytes]:
    """Leave out the tables and processes that nothing mentions, so that they are not parsed."""
    replaced = {file.key for file in own}
    rest = {key: file for key, file in available.items() if key not in replaced}
    selected = [rest.pop(key) for key in list(rest) if key[0] in _ALWAYS_INCLUDED]
    unread = [file for file in own if file.folder == "processes"]
    while unread:
        text = unread.pop().content
        mentioned = [rest.pop(key) for key in list(rest) if key[1].encode() in text]
        selected += mentioned
        unread += (file for file in mentioned if file.folder == "processes")
    return {file.path: file.content for file in selected}
