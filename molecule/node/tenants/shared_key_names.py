"""Refuse a new version whose `once_per` name has another target elsewhere in its environment.

A build compares only its own files, and an environment also runs processes from other sources.
"""

from collections.abc import Collection, Mapping

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.analysis.record_safety import key_names
from molecule.definition.analysis.record_safety.key_names import NameUse
from molecule.model.errors import InvalidProcess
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
    keyed = {process: one for process, one in packages.items() if b"once_per" in one}
    staying = [one for one in state.deployed_in(environment) if one.process not in replaced]
    if not (keyed and staying):
        return
    versions = [state.versions[one.process, one.version] for one in staying]
    uses = {process: await _uses(sources, package) for process, package in keyed.items()}
    names = {use.name.encode() for own in uses.values() for use in own}
    async for version in in_slices(versions if names else []):
        package = await sources.package(version)
        # Only a worker can parse a package, so most are ruled out by their text.
        if b"once_per" in package and any(name in package for name in names):
            uses[version.process] = await _uses(sources, package)
    if errors := tuple(key_names.between(uses, keyed)):
        raise InvalidProcess(errors)


async def _uses(sources: SourceQueries, package: bytes) -> list[NameUse]:
    return [NameUse(*one) for one in (await sources.coded_warnings(package))["key_names"]]
