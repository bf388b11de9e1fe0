"""Check that a caller may make each change that applying a set of files would make."""

from collections.abc import Mapping, Sequence
from typing import Any

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.definition.resources import stored_connections
from molecule.definition.resources.environment_export import FLAGS
from molecule.model.alerting.notification_routes import routes_from_settings
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.declaration.base import USE_CONNECTION
from molecule.model.operations.deployments import APPLY
from molecule.model.operations.processes import DELETE_PROCESS
from molecule.node.access import version_permissions
from molecule.wire.v1 import worker_pb2 as w


def may_change_everything(actor: Actor, environment: str) -> bool:
    """Return whether `actor` may apply any files, so that the changes need no inspection."""
    needed = (
        APPLY.permission,
        DELETE_PROCESS.permission,
        USE_CONNECTION,
    )
    return all(policy.allows(actor, permission, Resource(environment)) for permission in needed)


class ApplyChanges:
    """The differences between an environment and the files that a worker has built for it."""

    def __init__(
        self, state: ClusterState, environment: str, current_settings: bytes, reply: w.WorkerReply
    ) -> None:
        self._environment = environment
        self._before: Mapping[str, Any] = orjson.loads(current_settings or b"{}")
        self._after: Mapping[str, Any] = orjson.loads(reply.environment_settings)
        self._versions = [
            built
            for built in reply.versions
            if not _is_active(
                state.deployments.get((environment, ProcessName(built.process))), built
            )
        ]

    def require_processes(self, actor: Actor, permission: str) -> None:
        """Raise `Denied` unless `actor` has the permission for every process that is affected.

        All settings except a trigger's switch affect the whole environment.
        """
        if (
            any(
                self._changed(section)
                for section in (
                    "values",
                    "connections",
                    "routes",
                    "route_files",
                    "connection_files",
                    "record_documents",
                    "sites",
                )
            )
            or self._before.get("key_tables") != self._after.get("key_tables")
            or any(self._before.get(name) != self._after.get(name) for name in FLAGS)
            or not self._before
        ):
            policy.require(actor, permission, Resource(self._environment))
        for process in sorted({*self._changed("triggers"), *(b.process for b in self._versions)}):
            policy.require(actor, permission, Resource(self._environment, process))

    def require_apply(self, actor: Actor, pruned: Sequence[Deployment]) -> None:
        """Raise `Denied` unless `actor` may make these changes and delete `pruned`."""
        self.require_processes(actor, APPLY.permission)
        for deployment in pruned:
            target = Resource(self._environment, deployment.process)
            policy.require(actor, DELETE_PROCESS.permission, target)
        used = {gate.connection for built in self._versions for gate in built.options.gates}
        changed_routes, changed_files = self._changed("routes"), self._changed("route_files")
        used |= {
            route.connection
            for route in routes_from_settings(self._environment, self._after.get("routes", {}))
            if changed_files or route.name in changed_routes
        }
        for site in self._changed("sites"):
            before, after = (
                settings.get("sites", {}).get(site, {}) for settings in (self._before, self._after)
            )
            used |= _changed_names(before, after, "connections")
        used |= set(map(stored_connections.name_of, self._changed("connection_files")))
        connections = used | self._changed("connections")
        version_permissions.require_connections(actor, self._environment, connections)

    def _changed(self, section: str) -> set[str]:
        return _changed_names(self._before, self._after, section)


def _changed_names(old: Mapping[str, Any], new: Mapping[str, Any], section: str) -> set[str]:
    before, after = old.get(section, {}), new.get(section, {})
    return {
        name
        for name in before.keys() | after.keys()
        if name not in before or name not in after or before[name] != after[name]
    }


def _is_active(deployment: Deployment | None, built: w.BuiltVersion) -> bool:
    return (
        deployment is not None
        and not deployment.is_deleted
        and (deployment.version, deployment.trigger_on) == (built.version, built.trigger_on)
    )
