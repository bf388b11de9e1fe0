"""The pauses of held versions, and the records that let their unfinished executions continue."""

from typing import Final

from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState, Deployment
from molecule.model.runtime.versions.hold_actors import ACTIVE_VERSION, EXECUTIONS
from molecule.node.access.records.record_store import RecordKind
from molecule.wire.v1 import commands_pb2 as c

_RELEASES: Final = RecordKind("released_hold", bool)


def paused_for(deployment: Deployment) -> str:
    """Return `ACTIVE_VERSION` or `EXECUTIONS` if a hold has paused the process, and else ""."""
    actor = deployment.pause.actor if deployment.pause else ""
    return next((one for one in (ACTIVE_VERSION, EXECUTIONS) if actor == f"node:{one}"), "")


def is_released(state: ClusterState, environment: str, process: str) -> bool:
    """Return whether an operator has let the process's replaced versions run."""
    if _RELEASES.name not in state.access.kinds:
        return False
    return state.access.get(_RELEASES.name, _name(environment, process)) is not None


def release(environment: str, process: str, actor: c.Actor) -> c.Command:
    """Return the command after which `is_released` is true."""
    change = _RELEASES.put(_name(environment, process), value=True)
    return c.Command(version=1, change_access=c.ChangeAccess(changes=[change], actor=actor))


def _name(environment: str, process: str) -> str:
    # A later release may hold the same versions for another reason.
    return f"{environment}/{process}/{RULES_VERSION}"
