"""Find the stored versions that were migrated, or that must not run until they are replaced."""

from collections.abc import AsyncIterator
from dataclasses import dataclass

from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition import package as packages
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed.source_files import SourceQueries


@dataclass(frozen=True, slots=True)
class OutdatedVersion:
    """A version in use whose files were migrated, or would be refused by a new deployment."""

    version: Version
    is_active: bool
    migrated: list[str]
    refusals: list[str]
    hold: str


async def hold_of(sources: SourceQueries, environment: str, package: bytes) -> str:
    """Return why a version must not run in an environment, or "" if it may."""
    if not packages.may_be_held(package):
        return ""
    described = await sources.describe(package, await sources.settings(environment))
    return str(described["fit"]["hold"])


async def outdated(
    state: ClusterState, sources: SourceQueries, environment: str, *, is_accepted: bool
) -> AsyncIterator[OutdatedVersion]:
    """Yield the outdated versions that are active in an environment or have unfinished executions.

    `is_accepted` says that a deployment has just accepted the active versions' files together.
    """
    active = {(one.process, one.version) for one in state.deployed_in(environment)}
    unfinished = {
        (one.process, one.version)
        async for one in in_slices(list(state.executions.values()))
        if one.environment == environment
    }
    for name in sorted(active | unfinished):
        if (version := state.versions.get(name)) is None:
            continue
        package = await sources.package(version)
        refusals: list[str] = []
        if name not in active:
            refusals = await sources.refusals(package)
        elif not is_accepted:
            refusals = await sources.refusals(package, await sources.settings(environment))
        migrated = packages.migration_notes(package)
        if migrated or refusals:
            hold = await hold_of(sources, environment, package)
            yield OutdatedVersion(version, name in active, migrated, refusals, hold)
