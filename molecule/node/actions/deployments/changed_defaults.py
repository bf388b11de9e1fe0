"""Keep versions with the defaults of release 0.5.0 apart from others, and report lost defaults."""

from collections.abc import Sequence

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition import package_marks
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.actions.deployments import behavior_notes
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import worker_pb2 as w


async def assign_ids(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    versions: Sequence[w.BuiltVersion],
) -> None:
    """Reissue each built version whose ID belongs to the same files with other defaults."""
    if state.rules_version < feature_gates.LANGUAGE_DEFAULTS:
        # Nodes of release 0.5.0 cannot read a mark. Under its rules, storing a version pins it.
        async for built in in_slices(versions):
            built.package = package_marks.unpin(built.package)
        return
    async for built in in_slices(versions):
        package = package_marks.reissue(built.package)
        version = package_marks.version_of(package)
        active = _active(state, environment, ProcessName(built.process))
        if active is not None and active.id in (built.version, version):
            is_reissued = active.id == version
        else:
            is_reissued = await _is_id_taken(state, sources, built)
        if is_reissued:
            built.package, built.version = package, version


async def _is_id_taken(state: ClusterState, sources: SourceQueries, built: w.BuiltVersion) -> bool:
    process, is_pinned = ProcessName(built.process), package_marks.is_pinned(built.package)
    if not (is_pinned or built.differs_if_pinned):
        return False
    if stored := state.versions.get((process, VersionId(built.version))):
        return await sources.is_pinned(stored) != is_pinned
    if is_pinned:
        return False
    # An environment in which the process is pinned may be storing the same files right now.
    others = [_active(state, name, process) for name in state.environments]
    return any([await sources.is_pinned(each) for each in others if each])


async def inherit_cascades(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    versions: Sequence[w.BuiltVersion],
) -> None:
    """Mark each built version whose predecessor has the replacements of releases before 0.7.0."""
    if state.rules_version < feature_gates.RECORD_GUARANTEES:
        return  # Such versions are marked when they are read, and older nodes cannot read a mark.
    async for built in in_slices(versions):
        if package_marks.may_replace_rows(built.package):
            process = ProcessName(built.process)
            # A version is stored only once, so its first mark stays.
            model = state.versions.get((process, VersionId(built.version)))
            model = model or _active(state, environment, process)
            if model is not None and package_marks.allows_cascades(await sources.package(model)):
                built.package = package_marks.allow_cascades(built.package)


async def for_build(
    state: ClusterState, sources: SourceQueries, environment: str, reply: w.WorkerReply
) -> list[str]:
    """Return the warnings of `for_version` for every version of a build, and its notes."""
    if state.rules_version < feature_gates.LANGUAGE_DEFAULTS:
        return []
    warnings = [
        warning
        async for built in in_slices(reply.versions)
        for warning in await for_version(state, sources, environment, built.process, built.package)
    ]
    return warnings + await behavior_notes.for_build(state, reply.versions)


async def for_version(
    state: ClusterState, sources: SourceQueries, environment: str, process: str, package: bytes
) -> list[str]:
    """Warn about each default of the active version that this package would change."""
    active = _active(state, environment, ProcessName(process))
    if active is None or active.id == package_marks.version_of(package):
        return []
    warnings = await _lost_defaults(sources, active, package)
    if (
        state.rules_version >= feature_gates.RECORD_GUARANTEES
        and package_marks.may_replace_rows(package)
        and not package_marks.allows_cascades(package)
        and package_marks.allows_cascades(await sources.package(active))
    ):
        warnings.append(
            f"{process}: in the active version, `sql.replace` lets every foreign key cascade. In "
            "this version, it fails by default rather than change a table that no later step "
            "fills. To keep the current behavior, set `table_rules: cascade`."
        )
    return warnings


async def _lost_defaults(sources: SourceQueries, active: Version, package: bytes) -> list[str]:
    if not await sources.is_pinned(active):
        return []
    before = (await sources.describe(await sources.package(active)))["versioned_settings"]
    after = (await sources.describe(package))["versioned_settings"] if before else {}
    return [
        f"{active.process}, {name} changes from `{old['value']}` to `{after[name]['value']}`, "
        f"because the active version has the defaults of release 0.5.0. {old['effect']} To keep "
        f"the current behavior, set it to `{old['value']}`."
        for name, old in before.items()
        if old["is_omitted"] and name in after and after[name]["value"] != old["value"]
    ]


def _active(state: ClusterState, environment: str, process: ProcessName) -> Version | None:
    deployment = state.deployments.get((environment, process))
    if deployment is None or deployment.is_deleted:
        return None
    return state.versions[process, deployment.version]
