"""Record which version a repository or a promotion last delivered to an environment.

That version is the base of the next merge. A record counts only while the version that it describes
is active, so it can be written before a deployment that may still fail or wait for approval.
"""

from dataclasses import dataclass
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import FORMER_MAX
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.model.naming.ids import ProcessName
from molecule.node.access.records.promotion_records import CHANGE_SETS
from molecule.node.access.records.record_store import RecordKind
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, slots=True)
class Bases:
    """The versions that an active version derives from. An empty string means none."""

    applied: str = ""
    promoted: str = ""
    latest: str = ""
    """The one of the two that arrived last."""


_BASES: Final = RecordKind("version_bases", Bases)
"""Named `ENVIRONMENT/PROCESS/VERSION`. A version without a record is its own base."""


def active(state: ClusterState, environment: str, process: str) -> Deployment | None:
    """Return the deployment of a process, or None if it is not deployed."""
    deployment = state.deployments.get((environment, ProcessName(process)))
    return None if deployment is None or deployment.is_deleted else deployment


def _recorded(state: ClusterState, environment: str, process: str, version: str) -> Bases:
    record = state.access.get(_BASES.name, f"{environment}/{process}/{version}")
    return _BASES.decode(record) if record else Bases(applied=version, latest=version)


def _history(state: ClusterState, deployment: Deployment) -> dict[str, Bases]:
    versions = (deployment.version, *(each.version for each in deployment.former))
    return {
        each: _recorded(state, deployment.environment, deployment.process, each)
        for each in versions
    }


def of(state: ClusterState, deployment: Deployment | None) -> Bases:
    """Return the bases of the active version."""
    if deployment is None:
        return Bases()
    return _recorded(state, deployment.environment, deployment.process, deployment.version)


def edits_since_apply(state: ClusterState, deployment: Deployment) -> list[str]:
    """Return the recent versions that derive from the last applied one, newest first."""
    applied, history = of(state, deployment).applied, _history(state, deployment)
    return [each for each, bases in history.items() if bases.applied == applied != each]


def for_promotion(state: ClusterState, source: Deployment, target: Deployment) -> str:
    """Return the newest version that the target derives from and that the source has known."""
    bases = of(state, target)
    delivered = bases.promoted or bases.applied or target.version
    if bases.latest == delivered == target.version:
        return delivered
    changes = map(CHANGE_SETS.decode, state.access.kinds.get(CHANGE_SETS.name, {}).values())
    known = {source.version, *(each.version for each in source.former)} | {
        item.version
        for change in changes
        if change.status == "deployed" and change.content.environment == source.environment
        for item in change.content.processes
        if item.process == source.process and item.version
    }
    edits = (each for each, own in _history(state, target).items() if own == bases)
    return next(filter(known.__contains__, (*edits, bases.latest)), delivered)


def put(
    state: ClusterState, environment: str, process: str, version: str, bases: Bases
) -> list[c.AccessChange]:
    """Return the changes that record the bases of a version, if they are not known yet."""
    if _recorded(state, environment, process, version) == bases:
        return []
    deployment, prefix = active(state, environment, process), f"{environment}/{process}/"
    oldest = deployment.former[FORMER_MAX - 1 :] if deployment else ()
    changes = [_BASES.delete(prefix + each.version) for each in oldest if each.version != version]
    return [*changes, _BASES.put(prefix + version, bases)]


def needed_versions(state: ClusterState) -> set[tuple[str, str]]:
    """Return the process and version of each base of an active version."""
    deployed = (each for each in state.deployments.values() if not each.is_deleted)
    bases = ((each.process, of(state, each)) for each in deployed)
    return {(process, base) for process, own in bases for base in (own.applied, own.promoted)}
