"""Replace the versions that keep the defaults of release 0.5.0, and report what that changes."""

from collections.abc import Callable

from molecule.access.grants import Resource
from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition import package_marks
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.source_files import SourceQueries
from molecule.wire.v1 import worker_pb2 as w


async def reissue_pinned(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    reply: w.WorkerReply,
    may_change: Callable[[Resource], bool],
) -> None:
    """Give a new ID to each built version that would otherwise be a stored, pinned one."""
    if state.rules_version < feature_gates.LANGUAGE_DEFAULTS:
        return
    async for built in in_slices(reply.versions):
        if not built.differs_if_pinned:
            continue
        process, resource = ProcessName(built.process), Resource(environment, built.process)
        stored = state.versions.get((process, VersionId(built.version)))
        if not may_change(resource) and stored is _active(state, environment, process):
            continue  # Another team's unchanged process must not make the deployment forbidden.
        package = package_marks.reissue(built.package)
        version = package_marks.version_of(package)
        if (process, version) in state.versions or (
            stored is not None
            and feature_gates.was_stored_by_release_0_5(state, stored)
            and package_marks.is_pinned(await sources.package(stored))
        ):
            built.package, built.version = package, version


async def for_build(
    state: ClusterState, sources: SourceQueries, environment: str, reply: w.WorkerReply
) -> list[str]:
    """Return the warnings of `for_version` for every version of a build."""
    if state.rules_version < feature_gates.LANGUAGE_DEFAULTS:
        return []
    return [
        warning
        async for built in in_slices(reply.versions)
        for warning in await for_version(state, sources, environment, built.process, built.package)
    ]


async def for_version(
    state: ClusterState, sources: SourceQueries, environment: str, process: str, package: bytes
) -> list[str]:
    """Warn about each default of a pinned, active version that this package would change."""
    active = _active(state, environment, ProcessName(process))
    if active is None or active.id == package_marks.version_of(package):
        return []
    active_package = await sources.package(active)
    if not package_marks.is_pinned(active_package):
        return []
    before = (await sources.describe(active_package))["versioned_settings"]
    after = (await sources.describe(package))["versioned_settings"] if before else {}
    return [
        f"{process}, {name} changes from `{old['value']}` to `{after[name]['value']}`, because "
        f"the active version has the defaults of release 0.5.0. {old['effect']} To keep the "
        f"current behavior, set it to `{old['value']}`."
        for name, old in before.items()
        if old["is_omitted"] and name in after and after[name]["value"] != old["value"]
    ]


def _active(state: ClusterState, environment: str, process: ProcessName) -> Version | None:
    deployment = state.deployments.get((environment, process))
    if deployment is None or deployment.is_deleted:
        return None
    return state.versions[process, deployment.version]
