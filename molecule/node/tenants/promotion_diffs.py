"""Compute the diffs of a change set, in a thread because files can be large."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import environment_export, stored_connections
from molecule.model.codec import lossless_json
from molecule.model.encoding import unified_diff
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.access.records.promotion_records import ProcessChange
from molecule.node.queries.deployed.source_files import SourceQueries

type FindDeployed = Callable[[Mapping[str, bytes]], Awaitable[Mapping[str, bytes]]]
"""Returns the target environment's own copies of the given files."""


async def of_process(
    state: ClusterState,
    sources: SourceQueries,
    change: ProcessChange,
    find_deployed: FindDeployed | None = None,
) -> str:
    """Return the diff between the files of the previous version and the new one."""
    sides = []
    for version in (change.previous_version, change.version):
        name = (ProcessName(change.process), VersionId(version))
        if version and name not in state.versions:
            return f"version {version} of {change.process} was purged (retention.versions_max)\n"
        sides.append(await sources.package(state.versions[name]) if version else b"")
    before, after = sides
    shared: Mapping[str, bytes] = {}
    if after and find_deployed is not None:
        files: dict[str, str] = orjson.loads(after)["files"]
        # A process's own file is new unless the previous version has it.
        reusable = (path for path in files if not path.startswith("processes/"))
        shared = await find_deployed({path: files[path].encode() for path in reusable})
    return await of_packages(before, after, {path: text.decode() for path, text in shared.items()})


async def of_packages(before: bytes, after: bytes, shared: Mapping[str, str] | None = None) -> str:
    """Return the diff between the files of two packages, either of which may be empty.

    A file that only `after` has is compared with the environment's copy in `shared`, if any.
    """
    old: dict[str, str] = orjson.loads(before)["files"] if before else {}
    new: dict[str, str] = orjson.loads(after)["files"] if after else {}
    existing = {path: text for path, text in (shared or {}).items() if path in new}
    return await asyncio.to_thread(unified_diff.of_files, existing | old, new)


async def of_settings(before: bytes, after: bytes) -> str:
    """Return the diff between two stored settings, formatted as the files that they come from."""
    return await asyncio.to_thread(
        lambda: unified_diff.of_files(_settings_files(before), _settings_files(after))
    )


def _settings_files(stored: bytes) -> Mapping[str, str]:
    if not stored:
        return {}
    settings = lossless_json.loads_stored(stored)
    path = f"environments/{settings['environment']}.yaml"
    return {
        **stored_connections.files_in(settings),
        path: environment_export.format_environment(settings),
    }
