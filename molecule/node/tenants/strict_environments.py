"""Refuse, in a strict environment, a new version that has a warning about a possible wrong result.

A version that is already active is never refused, so turning `strict` on stops nothing.
"""

from collections.abc import Collection, Mapping
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.process import accepted_warnings
from molecule.definition.resources import shared_tables
from molecule.definition.resources.environment_codec import is_strict
from molecule.definition.resources.shared_tables import TableWrite
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding, InvalidProcess
from molecule.node.access import visibility
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.tenants.shared_names import table_writes

_REFUSALS_MAX: Final = 100


async def require_accepted(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    packages: Mapping[str, bytes],
    changed: Mapping[str, bytes],
) -> None:
    """Raise `InvalidProcess` with the coded warnings that `packages` do not accept.

    `changed` has the other versions that the same deployment activates, and empty bytes for each
    process that it deletes. Both are keyed by process.
    """
    found = await _find(state, sources, environment, packages, changed)
    refusals = {
        accepted_warnings.refusal(warning, step, environment): None
        for warnings in found.values()
        for warning, step in warnings
    }
    if refusals:
        raise InvalidProcess(tuple(refusals)[:_REFUSALS_MAX])


async def _find(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    packages: Mapping[str, bytes],
    changed: Mapping[str, bytes],
) -> dict[str, list[tuple[Finding, str]]]:
    """Return each package's warnings with their steps, also those due to another process."""
    found: dict[str, list[tuple[Finding, str]]] = {}
    writes: dict[str, list[TableWrite]] = {}
    for process, package in packages.items():
        described = await sources.coded_warnings(package)
        found[process] = [(Finding(**x["finding"]), x["step"]) for x in described["warnings"]]
        writes[process] = [TableWrite(*each) for each in described["table_writes"]]
    connections = {write.connection for own in writes.values() for write in own}
    others = {name: each for name, each in changed.items() if each and connections}
    active: dict[str, list[TableWrite]] = {}
    for deployment in state.deployed_in(environment):
        version = state.versions[deployment.process, deployment.version]
        if any(gate.connection in connections for gate in version.gates):
            package = await sources.package(version)
            active[deployment.process] = await table_writes(sources, package)
    staying = {
        name: own for name, own in active.items() if name not in packages and name not in changed
    }
    writes |= staying
    for process, package in others.items():
        writes[process] = await table_writes(sources, package)
    for process, warning in shared_tables.by_process(writes):
        if process in found:
            found[process].append((warning, warning.where.rpartition("/")[2]))
    # An active version is never refused, so its new warning counts against the change behind it.
    for process, own in found.items():
        warned = {one.where for one, _ in own if one.code == WarningCode.SHARED_TABLE}
        caused = shared_tables.caused_by(process, writes[process], active.get(process, ()), staying)
        own.extend((one, one.where.rpartition("/")[2]) for one in caused if one.where not in warned)
    return found


async def of_version(sources: SourceQueries, package: bytes) -> list[Finding]:
    """Return the coded warnings that a version does not accept."""
    entries = (await sources.coded_warnings(package))["warnings"]
    return [Finding(**entry["finding"]) for entry in entries]


async def tolerated(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    settings: bytes,
    replaced: Collection[str],
) -> list[str]:
    """If `settings` turn `strict` on, name the active processes that it would have refused.

    The `replaced` processes get another version or are deleted by the same deployment.
    """
    if not is_strict(settings) or is_strict(await sources.settings(environment)):
        return []
    packages: dict[str, bytes] = {
        each.process: await sources.package(state.versions[each.process, each.version])
        for each in state.deployed_in(environment)
        if each.process not in replaced and visibility.includes(environment, each.process)
    }
    found = await _find(state, sources, environment, packages, dict.fromkeys(replaced, b""))
    return [
        f"{process} keeps running, but {environment} is strict and will refuse its next version "
        f"unless that fixes or accepts these warnings: {', '.join(codes)}"
        for process in sorted(found)
        if (codes := sorted({one.code for one, _ in found[process] if one.code}))
    ]
