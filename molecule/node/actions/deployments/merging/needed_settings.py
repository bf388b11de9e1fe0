"""Keep the connections, routes and values that a process outside the applied files needs."""

from collections.abc import Collection
from typing import Any, Final

import orjson

from molecule.cluster.state.cluster_state import Version
from molecule.definition.resources import stored_connections
from molecule.definition.resources.settings_tree import KeyPath
from molecule.model.alerting.notification_routes import routes_from_settings
from molecule.model.codec import lossless_json, stored_settings
from molecule.node.access import visibility
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.clocks.time_slices import in_slices
from molecule.wire.v1 import worker_pb2 as w

_SECTIONS: Final = ("connections", "routes", "values")
_NAMED_MAX: Final = 10


async def restore(merge: DeploymentMerge, current: bytes, reply: w.WorkerReply) -> list[KeyPath]:
    """Put the needed entries back into the reply's settings, and return their paths."""
    before = lossless_json.loads_stored(current or b"{}")
    after = lossless_json.loads_stored(reply.environment_settings)
    entries = _entries(before)
    removed = {path[-2:] for path in entries} - {path[-2:] for path in _entries(after)}
    users = await _users(merge, removed, {each.process for each in reply.versions})
    for route in routes_from_settings(merge.environment, before.get("routes", {})):
        if user := users.get(("routes", route.name)):
            if ("connections", route.connection) in removed:
                users["connections", route.connection] = user
            _restore_route_file(before, after, route.connection)
    restored = [path for path in entries if path[-2:] in users]
    for path in restored:
        parent = after
        for key in path[:-1]:
            parent = parent.setdefault(key, {})
        parent[path[-1]] = entries[path]
    if restored:
        reply.environment_settings = stored_settings.encode(after)
        names = [f"{'.'.join(path)} for {user}" for path, user in sorted(users.items())]
        more = f" and {len(names) - _NAMED_MAX} more" if len(names) > _NAMED_MAX else ""
        merge.notes.append(
            f"kept settings that {merge.settings_path} lacks, because other processes need them: "
            f"{', '.join(names[:_NAMED_MAX])}{more} (--remove-needed lifts this protection)"
        )
    return restored


def _entries(settings: dict[str, Any]) -> dict[KeyPath, Any]:
    scopes: dict[KeyPath, Any] = {(): settings}
    scopes |= {("sites", site): own for site, own in settings.get("sites", {}).items()}
    return {
        (*prefix, section, name): value
        for prefix, scope in scopes.items()
        for section in _SECTIONS
        for name, value in scope.get(section, {}).items()
    }


def _restore_route_file(before: dict[str, Any], after: dict[str, Any], connection: str) -> None:
    files = after.setdefault("route_files", {})
    if connection not in map(stored_connections.name_of, files):
        stored = before["route_files"].items()
        files |= {
            path: text for path, text in stored if stored_connections.name_of(path) == connection
        }


async def _users(
    merge: DeploymentMerge, removed: set[KeyPath], replaced: Collection[str]
) -> dict[KeyPath, str]:
    """Return one process that stays active for each removed entry that is in use."""
    users: dict[KeyPath, str] = {}
    state = merge.state()
    async for each in in_slices(state.deployed_in(merge.environment)):
        if each.process not in replaced and (rest := removed - users.keys()):
            needed = await _needed(merge, state.versions[each.process, each.version], rest)
            is_visible = visibility.includes(merge.environment, each.process)
            users |= dict.fromkeys(needed, each.process if is_visible else "another process")
    return users


async def _needed(merge: DeploymentMerge, version: Version, entries: set[KeyPath]) -> set[KeyPath]:
    used: set[KeyPath] = {("connections", gate.connection) for gate in version.gates}
    if names := [orjson.dumps(name)[1:-1] for section, name in entries if section != "connections"]:
        package = await merge.sources.package(version)
        if any(name in package for name in names):  # Compiling every process would be slow.
            described = await merge.sources.describe(package)
            used |= {(kind, name) for kind in ("values", "routes") for name in described[kind]}
    return used & entries
