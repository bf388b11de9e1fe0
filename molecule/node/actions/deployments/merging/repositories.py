"""Merge a repository with the changes that were made in the console since it was last applied.

The cluster remembers the base, so a fresh checkout needs no state. An export's base is later: its
environment file names the console changes that it contains.
"""

from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import Any

from molecule.definition.resources import environment_export, settings_tree, stored_connections
from molecule.definition.resources.settings_tree import KeyPath
from molecule.definition.resources.three_way_merge import Contents
from molecule.node.access.records import version_bases
from molecule.node.actions.deployments.merging import needed_settings, versions
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge, texts_of
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed import setting_origin, version_origin
from molecule.node.queries.deployed.setting_origin import STORED_FILE, digest
from molecule.node.queries.deployed.source_files import short_version
from molecule.wire.v1 import worker_pb2 as w

_Settings = dict[KeyPath, Any]
_Marks = Mapping[str, Mapping[str, str]]


async def build(
    merge: DeploymentMerge,
    files: Mapping[str, bytes],
    build_files: Callable[[Mapping[str, bytes]], Awaitable[w.WorkerReply]],
    *,
    settings_only: bool,
    prune: bool,
) -> w.WorkerReply:
    """Build the files, with the console's changes and the settings that other processes need."""
    reply = await build_files(files)
    merge.repository_settings = reply.environment_settings
    current = await merge.sources.settings(merge.environment)
    needed = []
    if not prune and not merge.options.get("remove_needed"):
        needed = await needed_settings.restore(merge, current, reply)
    exported = environment_export.included_changes(files.get(merge.settings_path, b""))
    if changed := await _merge_settings(
        merge, current, files, reply, exported=exported, needed=needed
    ):
        files = {**versions.route_files(current, files), **files, **changed}
        with merge.validating():
            merged = await build_files(files)
        # The first build's warnings have the positions in the author's own files.
        reply = w.WorkerReply(
            versions=merged.versions,
            environment_settings=merged.environment_settings,
            warnings=reply.warnings,
        )
    merge.repository = files
    async for built in in_slices([] if settings_only else reply.versions):
        await _merge_version(merge, built, files, reply.environment_settings, exported)
    return reply


async def _merge_settings(
    merge: DeploymentMerge,
    current: bytes,
    files: Mapping[str, bytes],
    reply: w.WorkerReply,
    *,
    exported: Collection[str],
    needed: Collection[KeyPath],
) -> dict[str, bytes]:
    """Merge the settings, and return the repository's files that must change for the result."""
    state, environment = merge.state(), merge.environment
    if not (marks := setting_origin.marks(state, environment)):
        return {}
    theirs = setting_origin.effective(state, environment, current)
    mine = setting_origin.effective(state, environment, reply.environment_settings, reply.versions)
    paths = _unused_connection_files(merge, theirs, files)
    theirs = {key: theirs[key] for key in theirs if key in paths or not _is_file(key)}
    mine |= {key: files[path].decode("utf-8-sig") for key, path in paths.items()}
    built = {each.process for each in reply.versions}
    stale = {f"triggers.{process}" for process in built if merge.active(process) is None}
    base = _base({name: marks[name] for name in marks.keys() - stale}, mine, theirs, exported)
    old, new, active = (Contents({}, settings_tree.of_leaves(s)) for s in (base, mine, theirs))
    if base != theirs and merge.keeps_others:
        new = await merge.combine(old, new, active)
    result = settings_tree.leaves(new.settings)

    foreign = [*needed, *(("triggers", each.process) for each in state.deployed_in(environment))]
    foreign = [path for path in foreign if path[0] != "triggers" or path[1] not in built]
    _update_marks(merge, marks, mine, result, foreign)

    changed = {}
    for key in mine.keys() | result.keys():
        if (key in mine, mine.get(key)) == (key in result, result.get(key)):
            continue
        if key[0] == "triggers":
            merge.triggers[key[1]] = key in result
        elif key in paths:
            changed[paths[key]] = result[key].encode()
        elif merge.settings_path not in changed:
            switches = settings_tree.of_stored(reply.environment_settings).get("triggers", {})
            tree = settings_tree.of_leaves(result) | {"triggers": switches}
            changed[merge.settings_path] = settings_tree.to_file(environment, tree)
    if changed and needed and merge.settings_path not in changed:
        tree = settings_tree.of_stored(reply.environment_settings)
        changed[merge.settings_path] = settings_tree.to_file(environment, tree)
    return changed


def _is_file(key: KeyPath) -> bool:
    return key[0].startswith(STORED_FILE)


def _unused_connection_files(
    merge: DeploymentMerge, stored: _Settings, files: Mapping[str, bytes]
) -> dict[KeyPath, str]:
    """Return the repository's path of each stored connection file that is part of no version."""
    state = merge.state()
    used = {
        gate.connection
        for each in state.deployed_in(merge.environment)
        for gate in state.versions[each.process, each.version].gates
    }
    names = {stored_connections.name_of(path): path for path in files if path.endswith(".yaml")}
    keys = {(f"{STORED_FILE}{name}.yaml",): names[name] for name in names.keys() - used}
    return {key: path for key, path in keys.items() if key in stored}


def _base(
    marks: _Marks, mine: _Settings, theirs: _Settings, exported: Collection[str]
) -> _Settings:
    """Return the settings without the console changes that the repository has not seen.

    Only the digest of such a value is known. It stands for the value unless a side has that.
    """
    base = dict(theirs)
    for key in mine.keys() | theirs.keys():
        name = ".".join(key)
        values = marks.get(name, {})
        if not values or not (applied := values.get(digest(theirs.get(key)))):
            continue
        seen = (v for v in values if setting_origin.change_id(name, v, applied) in exported)
        wanted = next(seen, applied)
        base[key] = {digest(s.get(key)): s.get(key) for s in (mine, theirs)}.get(wanted, wanted)
        if wanted == digest(None) and mine.get(key, wanted) is not None:
            del base[key]
    return base


def _update_marks(
    merge: DeploymentMerge,
    marks: _Marks,
    mine: _Settings,
    result: _Settings,
    foreign: Collection[KeyPath],
) -> None:
    """Make the repository's values the base, except for the entries that are not its own."""
    own, merged = setting_origin.by_name(mine), setting_origin.by_name(result)
    skipped = tuple(f"{'.'.join(path)}." for path in foreign)
    for name in marks.keys() | own.keys() | merged.keys():
        if f"{name}.".startswith(skipped):
            continue
        applied, active, former = (
            digest(own.get(name)),
            digest(merged.get(name)),
            marks.get(name, {}),
        )
        values = {value: base for value, base in former.items() if value not in (applied, active)}
        values = values if active == applied else {active: applied} | values
        if values != former:
            merge.marks.append(setting_origin.put(merge.environment, name, values))


async def _merge_version(
    merge: DeploymentMerge,
    built: w.BuiltVersion,
    files: Mapping[str, bytes],
    settings: bytes,
    exported: Collection[str],
) -> None:
    state, process = merge.state(), built.process
    active = merge.active(process)
    applied = version_bases.of(state, active).applied
    if active is None or active.version in (applied, built.version):
        return
    if not merge.keeps_others:
        return
    edits = version_bases.edits_since_apply(state, active)
    start = next((each for each in edits if short_version(each) in exported), applied)
    base, theirs = [await merge.package(process, each) for each in (start, active.version)]
    if (merged := await versions.merge_files(merge, base, built.package, theirs)) is None:
        return
    # A step from the console may use one of the repository's files, which stays the repository's.
    borrowed = (merged.keys() - version_origin.files_of(built.package).keys()) & files.keys()
    borrowed -= set(version_origin.console_paths(state, active.version, borrowed))
    merged |= texts_of({path: files[path] for path in borrowed})
    with merge.validating():
        (result,) = (await versions.build(merge, process, merged, settings)).versions
    merge.unmerged[process] = w.BuiltVersion.FromString(built.SerializeToString())
    built.CopyFrom(result)


def keep_triggers(merge: DeploymentMerge, reply: w.WorkerReply) -> None:
    """Leave the triggers that were switched in the console as they are."""
    for built in reply.versions:
        if built.options.has_trigger or built.options.HasField("listener"):
            built.trigger_on = merge.triggers.get(built.process, built.trigger_on)
