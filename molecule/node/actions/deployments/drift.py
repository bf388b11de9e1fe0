"""Find the changes made in the console that applying a repository would replace."""

import asyncio
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.model.codec import lossless_json
from molecule.model.encoding import unified_diff
from molecule.model.errors import ApprovalRequired, Conflict
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.connections import GET_CONNECTION_FILES
from molecule.model.operations.deployments import GET_VERSION
from molecule.node.access.records.promotion_records import CHANGE_SETS
from molecule.node.access.records.record_store import RecordStore
from molecule.node.queries.deployed import setting_origin, version_origin
from molecule.node.queries.deployed.setting_origin import STORED_FILE, digest
from molecule.node.queries.deployed.source_files import SourceQueries, short_version
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

Drift = dict[str, Any]

_KINDS: Final = {"processes": "process", "connections": "connection", "tables": "table"}
_NAMED_MAX: Final = 10


async def commit(
    records: RecordStore, actor: Actor, changes: Sequence[c.AccessChange], *, within_s: float
) -> None:
    """Store marks, or their removal."""
    if changes:
        await records.commit(actor, changes, within_s=within_s)


def mark_settings(
    state: ClusterState,
    environment: str,
    current: bytes,
    wanted: bytes,
    built: Iterable[w.BuiltVersion] = (),
) -> list[c.AccessChange]:
    """Return the records for the settings and triggers that a console deployment changes."""
    before = _effective(state, environment, current)
    after = _effective(state, environment, wanted, built)
    marked = setting_origin.marks(state, environment)
    changes = []
    for name in sorted(before.keys() | after.keys()):
        active, new = digest(before.get(name)), digest(after.get(name))
        if active != new:
            values = marked.get(name, {})
            newest = {
                each: values.get(each, "") for each in (new, active) if each in (new, *values)
            }
            values = newest | values | {new: values.get(active, active)}
            changes.append(setting_origin.put(environment, name, values))
    return changes


async def find(
    state: ClusterState,
    sources: SourceQueries,
    actor: Actor,
    environment: str,
    reply: w.WorkerReply,
    *,
    pruned: Iterable[Deployment],
    merged: Collection[str] = (),
    with_diffs: bool = False,
) -> list[Drift]:
    """Return the console's files and settings that a build, with its deletions, would replace.

    The versions of the `merged` processes already contain the console's changes.
    """
    packages = {each.process: each.package for each in reply.versions if each.process not in merged}
    packages |= {deployment.process: b"" for deployment in pruned}
    found: dict[tuple[str, str], Drift] = {}
    for deployment in sorted(state.deployed_in(environment), key=lambda each: each.process):
        process, version = deployment.process, deployment.version
        if process not in packages or version_origin.source_of(state, version) != "console":
            continue
        active = version_origin.files_of(await sources.package(state.versions[process, version]))
        wanted = version_origin.files_of(packages[process]) if packages[process] else {}
        may_read = policy.allows(actor, GET_VERSION.permission, Resource(environment, process))
        for path in version_origin.console_paths(state, version, sorted(active)):
            text = active[path]
            if text in wanted.values() or (path, text) in found:  # The file may have been moved.
                continue
            kind = _KINDS.get(path.partition("/")[0], "file")
            entry = {"kind": kind, "name": path, "process": process, "version": version}
            if with_diffs and may_read:
                entry["diff"] = await asyncio.to_thread(
                    unified_diff.of_file, path, text, wanted.get(path), ("before", "after")
                )
            found[path, text] = entry
    settings = await _find_settings(state, sources, environment, reply)
    may_read = policy.allows(actor, GET_CONNECTION_FILES.permission, Resource(environment))
    used = {
        f"{STORED_FILE}{gate.connection}.yaml"
        for each in state.deployed_in(environment)
        for gate in state.versions[each.process, each.version].gates
    }
    for setting in settings:
        path, text = setting["name"], setting["was"]
        # A process's own copy of the file takes precedence, and has been compared above.
        if path.startswith(STORED_FILE) and text is not None and path not in used:
            found[path, text] = {"kind": "connection", "name": path, "process": "", "version": ""}
            if with_diffs and may_read:
                found[path, text]["diff"] = await asyncio.to_thread(
                    unified_diff.of_file, path, text, setting["becomes"], ("before", "after")
                )
    settings = [each for each in settings if not each["name"].startswith(STORED_FILE)]
    return [*found.values(), *_find_rollbacks(state, environment, reply.versions), *settings]


def _find_rollbacks(
    state: ClusterState, environment: str, versions: Iterable[w.BuiltVersion]
) -> Iterator[Drift]:
    """Yield the rollbacks whose rejected version would become active again."""
    for built in versions:
        active = state.deployments.get((environment, ProcessName(built.process)))
        if (
            active is None
            or active.is_deleted
            or not active.version != built.version == active.replaced
        ):
            continue
        history = map(CHANGE_SETS.decode, state.access.kinds.get(CHANGE_SETS.name, {}).values())
        activations = (
            change
            for change in history
            if change.status == "deployed" and change.content.environment == environment
            if any(item.process == built.process for item in change.content.new_versions)
        )
        latest = max(activations, key=lambda change: change.index, default=None)
        if latest is not None and latest.action == "rollback":
            name = f"the rollback of {built.process}"
            yield {
                "kind": "rollback",
                "name": name,
                "process": built.process,
                "version": active.version,
            }


async def _find_settings(
    state: ClusterState, sources: SourceQueries, environment: str, reply: w.WorkerReply
) -> list[Drift]:
    if not (marked := setting_origin.marks(state, environment)):
        return []
    before = _effective(state, environment, await sources.settings(environment))
    after = _effective(state, environment, reply.environment_settings, reply.versions)
    return [
        {"kind": "setting", "name": name, "was": before.get(name), "becomes": after.get(name)}
        for name, digests in sorted(marked.items())
        if (active := digest(before.get(name))) in digests and active != digest(after.get(name))
    ]


def _effective(
    state: ClusterState, environment: str, settings: bytes, built: Iterable[w.BuiltVersion] = ()
) -> dict[str, Any]:
    return setting_origin.by_name(setting_origin.effective(state, environment, settings, built))


def describe_replaced(environment: str, entry: Drift) -> str:
    """Describe a console change that was replaced, and how to get it back."""
    name = entry["name"]
    if entry["kind"] == "connection" and not entry["process"]:
        return (
            f"drift: replaced {name}, which was changed in the console; to restore it, edit the "
            "connection there, then export the environment"
        )
    if entry["kind"] != "setting":
        process, version = entry["process"], short_version(entry["version"])
        rollback = (
            f"`molecule process rollback {process} --environment {environment} --to {version}`"
        )
        if entry["kind"] == "rollback":
            return f"drift: undid {name}; {rollback} restores it"
        return (
            f"drift: replaced {name}, which was changed in the console; `molecule process diff "
            f"{process} --from {version} -f FOLDER` shows its text, and {rollback} restores it"
        )
    path, value = f"environments/{environment}.yaml", lossless_json.dumps(entry["was"]).decode()
    fix = f"remove it from {path}" if entry["was"] is None else f"set it to {value} in {path}"
    return f"drift: replaced {name}, which was changed in the console; to restore it, {fix}"


def refusal(environment: str, drift: Sequence[Drift]) -> Conflict:
    """Return the error for an apply that must not replace `drift`."""
    return Conflict(
        f"nothing was applied, because the files would replace changes made in the console: "
        f"{_names(drift)}; to keep them, merge the output of `molecule export --newest "
        f"-f FOLDER --environment {environment}` into the files",
        drift=list(drift),
    )


def added_to_request(pending: ApprovalRequired, drift: Sequence[Drift]) -> ApprovalRequired:
    """Return the response about a pending promotion, with the changes that it would replace."""
    if not drift:
        return pending
    return ApprovalRequired(
        f"{pending.message}; drift: it replaces changes made in the console: {_names(drift)}",
        **pending.facts,
        drift=list(drift),
    )


def _names(drift: Sequence[Drift]) -> str:
    names = ", ".join(entry["name"] for entry in drift[:_NAMED_MAX])
    return f"{names} and {len(drift) - _NAMED_MAX} more" if len(drift) > _NAMED_MAX else names
