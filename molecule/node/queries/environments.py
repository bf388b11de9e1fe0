"""Query the environments and their use of the cluster."""

from collections.abc import Callable, Mapping
from typing import Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.access_operations import environments
from molecule.model.errors import NotFound
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import View, handles_read

_READ: Final = "environment.read"


class EnvironmentQueries:
    """Reads the environments that the caller may see."""

    def __init__(self, state: Callable[[], ClusterState]) -> None:
        self._state = state

    @handles_read(environments.LIST_ENVIRONMENTS)
    async def _list(self, _name: str, _query: Mapping[str, str]) -> View:
        state, caller = self._state(), current_caller()
        names = sorted(state.environments)
        visible = (name for name in names if policy.allows(caller, _READ, Resource(name)))
        return {"items": [_view(state, name) for name in visible], "next": None}

    @handles_read(environments.GET_ENVIRONMENT)
    async def _get(self, name: str, _query: Mapping[str, str]) -> View:
        policy.require(current_caller(), _READ, Resource(name))
        state = self._state()
        if name not in state.environments:
            raise NotFound(f"there is no environment {name}: `molecule apply` creates one")
        return _view(state, name)


def _view(state: ClusterState, name: str) -> View:
    environment = state.environments[name]
    return {
        "environment": name,
        "processes": len(state.deployed_in(name)),
        "applied_at_ms": environment.put_at_ms,
        "applied_by": environment.actor,
    }
