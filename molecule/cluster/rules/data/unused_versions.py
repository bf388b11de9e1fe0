"""Find and delete the stored versions that nothing uses any more.

Invariant: a version is never deleted while it is active or a rollback target in an environment, or
while an execution, a trigger or a `collect` list needs it.
"""

from collections.abc import Iterable

from molecule.cluster.rules.data import document_refs, version_numbers
from molecule.cluster.state.cluster_state import ClusterState, Version, VersionName
from molecule.cluster.state.entry_changes import Changes
from molecule.model.naming.ids import ProcessName, VersionId


def beyond(state: ClusterState, *, newest: int, stored_before_ms: int) -> list[VersionName]:
    """Return the unused versions that are not among the `newest` of their process."""
    by_process: dict[str, list[Version]] = {}
    for version in state.versions.values():
        by_process.setdefault(version.process, []).append(version)
    older = [
        (version.process, version.id)
        for versions in by_process.values()
        for version in sorted(versions, key=version_numbers.order)[:-newest]
        if version.put_at_ms < stored_before_ms
    ]
    return _unused(state, older)


def delete(state: ClusterState, rows: Iterable[str], changes: Changes) -> None:
    """Delete the versions named `PROCESS/VERSION`, except those that are in use."""
    parts = (row.partition("/") for row in dict.fromkeys(rows))
    names = [(ProcessName(process), VersionId(version)) for process, _, version in parts]
    for name in _unused(state, [name for name in names if name in state.versions]):
        row = "/".join(name)
        changes.dirty.mark("versions", row)
        process, version = name
        version_numbers.store(state, process, changes)
        del state.versions_of[process][version]
        if not state.versions_of[process]:
            del state.versions_of[process]
        package = state.versions.pop(name).package
        document_refs.delete_payload(
            state, changes, f"version/{row}", slot="package", summary=package
        )


def _unused(state: ClusterState, names: list[VersionName]) -> list[VersionName]:
    unused = dict.fromkeys(names)
    for deployment in state.deployments.values():
        targets = (target.version for target in deployment.former)
        for version in (deployment.version, VersionId(deployment.replaced), *targets):
            unused.pop((deployment.process, version), None)
    # There may be very many executions, so skip them if no candidate remains.
    for table in (state.triggers, state.collections, state.executions) if unused else ():
        for user in table.values():
            unused.pop((user.process, user.version), None)
    return list(unused)
