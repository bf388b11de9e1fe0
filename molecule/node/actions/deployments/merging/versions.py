"""Merge three versions of a process, and build the result."""

import asyncio
from collections.abc import Mapping
from pathlib import PurePosixPath

import orjson

from molecule.definition.imported import packaging
from molecule.definition.imported.connector_file import is_connector_file
from molecule.definition.resources import stored_connections
from molecule.definition.resources.three_way_merge import Contents
from molecule.model.errors import InvalidInput
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.wire.v1 import worker_pb2 as w


async def merge_files(
    merge: DeploymentMerge, base: bytes, mine: bytes, theirs: bytes
) -> dict[str, str] | None:
    """Return the files of three merged packages, or None if they are the author's.

    A package has only the files that it uses, so a missing file is not a deletion.
    """
    package = orjson.loads(mine)
    own: dict[str, str] = package["files"]
    before, other = (_files(each, package["file"], own) for each in (base, theirs))
    shared = {path for path in own.keys() & other.keys() if not is_connector_file(path)}
    sides = ({path: side[path] for path in shared if path in side} for side in (before, own, other))
    old, new, active = map(Contents, sides)
    files = {**own, **(await merge.combine(old, new, active, package["process"])).files}
    if files == own:
        return None
    for path in filter(is_connector_file, own.keys() & other.keys()):
        copies = [other[path].encode(), own[path].encode()]
        files[path], _ = await asyncio.to_thread(packaging.merge, copies)
    return other | files


def _files(package: bytes, main: str, own: Mapping[str, str]) -> dict[str, str]:
    if not package:
        return {}
    content = orjson.loads(package)
    files = {main: content["files"].pop(content["file"])}
    return at_paths_of(own, content["files"]) | files


def at_paths_of(own: Mapping[str, str], files: Mapping[str, str]) -> dict[str, str]:
    """Return `files`, with each file that the author has moved at its new path."""
    moved = {_identity(path): path for path in own if path not in files}
    return {
        path if path in own else moved.get(_identity(path), path): text
        for path, text in files.items()
    }


def _identity(path: str) -> tuple[str, str]:
    folder = path.partition("/")[0]
    return folder, path if folder in ("schemas", "tests") else PurePosixPath(path).name


async def build(
    merge: DeploymentMerge, process: str, files: Mapping[str, str], settings: bytes
) -> w.WorkerReply:
    """Build one process from all of its files."""
    content = {path: text.encode() for path, text in files.items()}
    deployed = w.Deployed(
        environment=merge.environment, settings=settings, files=route_files(settings, content)
    )
    reply = await merge.build(
        w.BuildPackage(environment=merge.environment, files=content, deployed=deployed)
    )
    if not (built := [each for each in reply.versions if each.process == process]):
        raise InvalidInput(f"the changed files no longer define the process {process}")
    return w.WorkerReply(versions=built, warnings=reply.warnings)


def route_files(settings: bytes, files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the connection files of the notification routes, unless `files` have them."""
    own = set(map(stored_connections.name_of, files))
    stored = orjson.loads(settings or b"{}").get("route_files", {})
    return {
        path: text.encode()
        for path, text in stored.items()
        if stored_connections.name_of(path) not in own
    }
