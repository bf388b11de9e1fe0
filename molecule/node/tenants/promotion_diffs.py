"""Compute the diffs of a change set, in a thread because files can be large."""

import asyncio
from collections.abc import Mapping

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import environment_export, stored_connections
from molecule.model.codec import lossless_json
from molecule.model.encoding import unified_diff
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.access.records.promotion_records import ProcessChange
from molecule.node.queries.deployed.source_files import SourceQueries


async def of_process(state: ClusterState, sources: SourceQueries, change: ProcessChange) -> str:
    """Return the diff between the files of the previous version and the new one."""
    sides = []
    for version in (change.previous_version, change.version):
        name = (ProcessName(change.process), VersionId(version))
        if version and name not in state.versions:
            return f"version {version} of {change.process} was purged (retention.versions_max)\n"
        sides.append(await sources.package(state.versions[name]) if version else b"")
    return await of_packages(sides[0], sides[1])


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
