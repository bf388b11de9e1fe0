"""Check the permissions that depend on the contents of a process version."""

from collections.abc import Iterable

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Version
from molecule.definition.process import guard_steps
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.operations.declaration.base import USE_CONNECTION
from molecule.model.operations.deployments import APPLY


def require_connections(actor: Actor, environment: str, connections: Iterable[str]) -> None:
    """Raise `Denied` unless `actor` may use each connection. A grant's pattern matches its name."""
    for connection in sorted(connections):
        if connection.startswith(guard_steps.PREFIX):
            continue  # A `guard` step has a gate like a connection, but no address or credential.
        if not policy.allows(actor, USE_CONNECTION, Resource(environment, connection)):
            where = f"for connection {connection} in environment {environment}"
            raise policy.denial(actor, USE_CONNECTION, where)


def require_version_connections(actor: Actor, environment: str, version: Version) -> None:
    """Raise `Denied` unless `actor` may use every connection that the version uses."""
    require_connections(actor, environment, (gate.connection for gate in version.gates))


def require_version_choice(
    actor: Actor, state: ClusterState, target: Resource, version_id: str
) -> None:
    """Raise `Denied` unless `actor` may run this version of a process in its environment.

    Running a version that the environment has never had is as powerful as applying it there.
    """
    process = ProcessName(target.process)
    version = state.versions.get((process, VersionId(version_id)))
    for deployment in state.deployments.values():
        if deployment.process != process or target.environment not in ("", deployment.environment):
            continue
        former = (item.version for item in deployment.former)
        if version_id in (deployment.version, deployment.replaced, *former):
            continue
        policy.require(actor, APPLY.permission, Resource(deployment.environment, process))
        if version is not None:
            require_version_connections(actor, deployment.environment, version)
