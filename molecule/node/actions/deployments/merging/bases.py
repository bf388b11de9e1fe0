"""Record where a deployment's versions and settings came from, for the merges that follow it."""

from dataclasses import replace

from molecule.model.operations.deployments import APPLY
from molecule.node.access.records import version_bases
from molecule.node.actions.deployments import drift
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.queries.deployed import version_origin
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w


async def after_edit(merge: DeploymentMerge, reply: w.WorkerReply) -> list[c.AccessChange]:
    """Return the records which say that the build was made in the console."""
    state, environment = merge.state(), merge.environment
    current = await merge.sources.settings(environment)
    changes = drift.mark_settings(
        state, environment, current, reply.environment_settings, reply.versions
    )
    for built in reply.versions:
        bases = version_bases.of(state, merge.active(built.process))
        changes += version_bases.put(state, environment, built.process, built.version, bases)
        changes += await version_origin.mark(state, merge.sources.package, environment, built)
    return changes


async def after_apply(merge: DeploymentMerge, reply: w.WorkerReply) -> list[c.AccessChange]:
    """Return the records that make a repository's own versions the bases."""
    state, environment = merge.state(), merge.environment
    own = [merge.unmerged.get(built.process, built) for built in reply.versions]
    changes = version_origin.unmark(state, own)
    for built, applied in zip(reply.versions, own, strict=True):
        if not merge.allows(APPLY.permission, built.process):
            continue
        bases = version_bases.of(state, merge.active(built.process))
        bases = replace(bases, applied=applied.version, latest=applied.version)
        changes += version_bases.put(state, environment, built.process, built.version, bases)
        if built.version != applied.version:
            changes += await version_origin.mark(
                state, merge.sources.package, environment, built, merge.repository
            )
    return changes


async def after_promotion(
    merge: DeploymentMerge, process: str, promoted: str, merged: w.BuiltVersion | None
) -> list[c.AccessChange]:
    """Return the records that make the source's version the base of the next promotion."""
    state, environment = merge.state(), merge.environment
    bases = version_bases.of(state, merge.active(process))
    is_from_files = version_origin.source_of(state, promoted) == "files"
    applied = promoted if is_from_files or bases.applied in ("", bases.promoted) else bases.applied
    bases = version_bases.Bases(applied=applied, promoted=promoted, latest=promoted)
    if merged is None:
        return version_bases.put(state, environment, process, promoted, bases)
    changes = version_bases.put(state, environment, process, merged.version, bases)
    own = version_origin.files_of(await merge.package(process, promoted))
    if is_from_files and own == version_origin.files_of(merged.package):
        return changes  # The two versions differ only in their defaults.
    return changes + await version_origin.mark(state, merge.sources.package, environment, merged)


async def after_switch(
    merge: DeploymentMerge, process: str, *, is_on: bool
) -> list[c.AccessChange]:
    """Return the records for a trigger that a promotion switches, which no file has asked for."""
    settings = await merge.sources.settings(merge.environment)
    switched = [w.BuiltVersion(process=process, trigger_on=is_on)]
    return drift.mark_settings(merge.state(), merge.environment, settings, settings, switched)
