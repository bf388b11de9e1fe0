"""Merge an edit that names its own base: a draft, a connection's form or a shared file."""

import asyncio
from collections.abc import Mapping

from molecule.definition.imported.connector_file import is_connector_file
from molecule.definition.resources import settings_tree
from molecule.definition.resources.three_way_merge import Contents
from molecule.model.errors import InvalidInput
from molecule.node.access import version_permissions
from molecule.node.access.records import saved_tests
from molecule.node.actions.deployments.merging import versions
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge, texts_of
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.version_origin import files_of
from molecule.wire.v1 import worker_pb2 as w


async def rebase(
    merge: DeploymentMerge, deployed: DeployedFiles, files: Mapping[str, bytes], process: str = ""
) -> Mapping[str, bytes]:
    """Return files to lay over the environment, with what others have changed since their base."""
    if not merge.has_base:
        return files
    own = texts_of(files)
    version = merge.options.get("base_version", "")
    is_hidden = version and version in version_permissions.hidden_versions(
        merge.state(), process, merge.actor
    )
    package = b"" if is_hidden else await merge.package(process, version)
    base = versions.at_paths_of(own, files_of(package) if package else {})
    base |= merge.options.get("base_files", {})
    if merge.options.get("base_version") and not package:
        # A draft that was renamed has nothing in common with a process of its new name.
        base = {path: base[path] for path in base if not path.startswith("processes/")}
    copies = texts_of(await deployed.replaced_by(merge.actor, merge.environment, files))
    # A version has only a part of an imported connector, which is not an edit.
    theirs = {path: copies[path] for path in own if path in copies and not is_connector_file(path)}
    mine = {path: own[path] for path in theirs}
    merged = await merge.combine(Contents(base), Contents(mine), Contents(theirs), process)
    merge.files |= {path: text for path, text in merged.files.items() if text != own[path]}
    if (path := merge.settings_path) in files:
        await _rebase_settings(merge, base.get(path, "").encode(), files[path])
    return {**files, **{path: text.encode() for path, text in merge.files.items()}}


async def _rebase_settings(merge: DeploymentMerge, base_file: bytes, file: bytes) -> None:
    mine = await asyncio.to_thread(settings_tree.of_file, file, merge.limits)
    if mine is None:
        return  # The build reports the errors.
    base = await asyncio.to_thread(settings_tree.of_file, base_file, merge.limits)
    current = settings_tree.of_stored(await merge.sources.settings(merge.environment))
    merged = await merge.combine(
        Contents(settings=base or {}),
        Contents(settings=mine),
        Contents(settings=settings_tree.limited_to(current, mine)),
    )
    if merged.settings != mine:
        text = settings_tree.to_file(merge.environment, merged.settings).decode()
        merge.files[merge.settings_path] = text


async def build_shared(merge: DeploymentMerge, files: Mapping[str, bytes]) -> w.WorkerReply:
    """Apply an edit to each process's own copy of the files, and build those that change."""
    own, base = texts_of(files), Contents(merge.options.get("base_files", {}))
    unused = {path for path in files if not path.startswith(saved_tests.FOLDER)}
    settings = await merge.sources.settings(merge.environment)
    reply = w.WorkerReply(environment_settings=settings)
    async for active in in_slices(merge.state().deployed_in(merge.environment)):
        copies = files_of(await merge.package(active.process, active.version))
        if not (theirs := {path: copies[path] for path in own if path in copies}):
            continue
        unused -= theirs.keys()
        mine = Contents({path: own[path] for path in theirs})
        merged = await merge.combine(base, mine, Contents(theirs), active.process)
        if merged.files != theirs:
            edited = {**copies, **merged.files}
            reply.MergeFrom(await versions.build(merge, active.process, edited, settings))
            reply.versions[-1].trigger_on = active.trigger_on
    if unused or not settings:
        raise InvalidInput(
            f"no process in {merge.environment} has a text file {min(unused or files)}: to deploy "
            "a new file or settings with a base, name their `process`",
            field="files",
        )
    return reply
