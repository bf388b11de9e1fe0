"""Record whether a process version came from files or from the console, and which of its files."""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.access.records.record_store import RecordKind
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_FROM_CONSOLE: Final = RecordKind("console_version", bool)
"""The versions that no apply of a whole repository has contained, by version ID."""
_CONSOLE_PATHS: Final = RecordKind("console_paths", list[str])
"""The files of such a version that were written in the console. Without a record, all were."""
_PATHS_MAX: Final = 100
"""More paths than this might not fit into a record."""


def source_of(state: ClusterState, version: str) -> str:
    """Return `console` or `files`. A version keeps its source when it is promoted."""
    return "console" if state.access.get(_FROM_CONSOLE.name, version) else "files"


def files_of(package: bytes) -> Mapping[str, str]:
    """Return the text of each file in a package, by path."""
    files: Mapping[str, str] = orjson.loads(package)["files"]
    return files


def console_paths(state: ClusterState, version: str, paths: Iterable[str]) -> list[str]:
    """Return those of a version's `paths` whose text was written in the console."""
    if source_of(state, version) != "console":
        return []
    record = state.access.get(_CONSOLE_PATHS.name, version)
    marked = _CONSOLE_PATHS.decode(record) if record else None
    return [path for path in paths if marked is None or path in marked]


async def mark(
    state: ClusterState,
    read_package: Callable[[Version], Awaitable[bytes]],
    environment: str,
    built: w.BuiltVersion,
    repository: Mapping[str, bytes] | None = None,
) -> list[c.AccessChange]:
    """Return the records for a version with changes from the console; none if it is not new."""
    is_known = (ProcessName(built.process), VersionId(built.version)) in state.versions
    if is_known or source_of(state, built.version) == "console":
        return []
    texts = files_of(built.package).items()
    own = {path: text for path, text in texts if (repository or {}).get(path) != text.encode()}
    for deployment in state.deployed_in(environment):
        version = state.versions[deployment.process, deployment.version]
        active = files_of(await read_package(version))
        for path in active.keys() - console_paths(state, version.id, active):
            if own.get(path) == active[path]:
                del own[path]
    paths = [_CONSOLE_PATHS.put(built.version, sorted(own))] if len(own) <= _PATHS_MAX else []
    return [_FROM_CONSOLE.put(built.version, value=True), *paths]


def unmark(state: ClusterState, versions: Iterable[w.BuiltVersion]) -> list[c.AccessChange]:
    """Return the changes which record that a repository contains these versions."""
    return [
        kind.delete(built.version)
        for built in versions
        for kind in (_FROM_CONSOLE, _CONSOLE_PATHS)
        if state.access.get(kind.name, built.version)
    ]
