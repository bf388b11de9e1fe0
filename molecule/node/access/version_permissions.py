"""Check the permissions that depend on the contents and the history of a process version.

Invariant: versions are stored by the process's name alone, but a caller sees one only through an
environment that has had it or has requested it.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.cluster_state import ClusterState, Deployment, Version
from molecule.definition.process import guard_steps
from molecule.model.errors import Forbidden, NotFound
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.operations.declaration.base import USE_CONNECTION
from molecule.model.operations.deployments import APPLY, GET_VERSION
from molecule.node.access import promotion_rules, visibility
from molecule.node.access.records.promotion_records import CHANGE_SETS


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
        if version_id in versions_of(deployment):
            continue
        resource = Resource(deployment.environment, process)
        policy.require(actor, APPLY.permission, resource)
        if promotion_rules.needs_deployer(state, actor, resource):
            raise Forbidden(
                f"version {version_id[:12]} of {process} has not run in {resource.environment}, "
                "where your changes need approval: request its promotion first"
            )
        if version is not None:
            require_visible(state, version, actor)
            require_version_connections(actor, deployment.environment, version)


def versions_of(deployment: Deployment) -> set[str]:
    """Return the versions that an environment runs or has run."""
    return {deployment.version, deployment.replaced, *(one.version for one in deployment.former)}


def hidden_versions(state: ClusterState, process: str, actor: Actor | None = None) -> set[str]:
    """Return the versions that `actor`, or else the current request, may not see."""
    if actor is None:
        return _hidden(state, process, visibility.includes) if visibility.is_limited() else set()
    if policy.allows(actor, GET_VERSION.permission):
        return set()
    return _hidden(
        state, process, lambda *name: policy.allows(actor, GET_VERSION.permission, Resource(*name))
    )


def require_visible(state: ClusterState, version: Version, actor: Actor | None = None) -> Version:
    """Return the version, or raise `NotFound` if it is hidden."""
    if version.id in hidden_versions(state, version.process, actor):
        raise NotFound(
            f"version {version.id[:12]} of {version.process} is not known in any environment "
            "that you may read"
        )
    return version


def _hidden(state: ClusterState, process: str, includes: Callable[[str, str], bool]) -> set[str]:
    known = defaultdict[str, set[str]](set)
    for environment in state.environments:
        if each := state.deployments.get((environment, ProcessName(process))):
            known[environment] |= versions_of(each)
    name = f'"{process}"'.encode()
    for record in state.access.kinds.get(CHANGE_SETS.name, {}).values():
        if name in record.value:
            content = CHANGE_SETS.decode(record).content
            for item in content.processes:
                if item.process == process:
                    known[content.environment] |= {item.version, item.previous_version}
    visible = [
        versions for environment, versions in known.items() if includes(environment, process)
    ]
    if len(visible) == len(known):
        return set()
    stored = set[str](state.versions_of.get(ProcessName(process), ()))
    return stored.difference(*visible)
