"""Refuse a new version that shares keys or replicated tables with another process.

A build compares only its own files, and an environment also runs processes from other sources.
"""

from collections.abc import Collection, Mapping, Sequence

from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition.analysis.record_safety import key_names, shared_keys
from molecule.definition.analysis.record_safety.key_names import NameUse
from molecule.definition.resources import shared_tables
from molecule.definition.resources.shared_tables import TableWrite
from molecule.model.errors import Finding, InvalidProcess
from molecule.model.runtime.versions import version_traits
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed.source_files import SourceQueries


async def require_own(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    packages: Mapping[str, bytes],
    replaced: Collection[str],
) -> None:
    """Raise `InvalidProcess` if one of the new `packages` shares a name with a staying process.

    The `replaced` processes get another version or are deleted by the same deployment.
    """
    staying = [one for one in state.deployed_in(environment) if one.process not in replaced]
    versions = [state.versions[one.process, one.version] for one in staying]
    errors = await _of_keys(sources, packages, versions) if versions else []
    errors += await _of_effect_keys(sources, packages, versions) if versions else []
    errors += await _of_replications(sources, packages, versions)
    if errors:
        raise InvalidProcess(tuple(errors))


async def _of_replications(
    sources: SourceQueries, packages: Mapping[str, bytes], staying: Sequence[Version]
) -> list[Finding]:
    others = [one for one in staying if version_traits.REPLICATES in one.traits]
    new = {process: one for process, one in packages.items() if others and b"tables" in one}
    every = new | {str(one.process): await sources.package(one) for one in others if new}
    writes = {process: await table_writes(sources, one) for process, one in every.items()}
    return list(shared_tables.refusals(writes, new))


async def table_writes(sources: SourceQueries, package: bytes) -> list[TableWrite]:
    """Return a version's writes to tables."""
    return [TableWrite(*each) for each in (await sources.coded_warnings(package))["table_writes"]]


async def _of_keys(
    sources: SourceQueries, packages: Mapping[str, bytes], versions: Sequence[Version]
) -> list[Finding]:
    keyed = {process: one for process, one in packages.items() if b"once_per" in one}
    uses = {process: await _uses(sources, package) for process, package in keyed.items()}
    names = {use.name.encode() for own in uses.values() for use in own}
    async for version in in_slices(versions if names else []):
        package = await sources.package(version)
        # Only a worker can parse a package, so most are ruled out by their text.
        if b"once_per" in package and any(name in package for name in names):
            uses[version.process] = await _uses(sources, package)
    return list(key_names.between(uses, keyed))


async def _uses(sources: SourceQueries, package: bytes) -> list[NameUse]:
    return [NameUse(*one) for one in (await sources.coded_warnings(package))["key_names"]]


async def _of_effect_keys(
    sources: SourceQueries, packages: Mapping[str, bytes], staying: Sequence[Version]
) -> list[Finding]:
    new = {process: one for process, one in packages.items() if b"effect_key" in one}
    keyed = dict(new)
    async for version in in_slices(staying if new else []):
        if b"effect_key" in (package := await sources.package(version)):
            keyed[version.process] = package
    if len(keyed) == len(new):
        return []
    uses = {
        process: [
            shared_keys.KeyUse(*use) for use in (await sources.coded_warnings(one))["key_uses"]
        ]
        for process, one in keyed.items()
    }
    return list(shared_keys.between(uses, new))
