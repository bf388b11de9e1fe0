"""Query the environments, with their usage and their policies."""

from collections.abc import Callable, Mapping
from dataclasses import asdict

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.quota import Quota
from molecule.model.errors import NotFound
from molecule.model.operations import environments
from molecule.node.access import promotion_rules
from molecule.node.access.request_guard import current_caller
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.operation_handlers import View, handles_read


class EnvironmentQueries:
    """Reads the environments that the caller may see."""

    def __init__(self, state: Callable[[], ClusterState]) -> None:
        self._state = state

    @handles_read(environments.LIST_ENVIRONMENTS)
    async def _list(self, _name: str, _query: Mapping[str, str]) -> View:
        state, permission = self._state(), environments.LIST_ENVIRONMENTS.permission
        items = [
            _view(state, name)
            for name in sorted(state.environments)
            if policy.allows(current_caller(), permission, Resource(name))
        ]
        return {"items": items, "next": None}

    @handles_read(environments.GET_ENVIRONMENT)
    async def _get(self, name: str, _query: Mapping[str, str]) -> View:
        require_environment(self._state(), name)
        return _view(self._state(), name)


def require_environment(state: ClusterState, name: str) -> None:
    """Raise `NotFound` unless the environment exists."""
    if name not in state.environments:
        raise NotFound(f"there is no environment {name}: `molecule apply` creates one")


def _view(state: ClusterState, name: str) -> View:
    environment = state.environments[name]
    quota = asdict(quotas.quota_of(state, name) or Quota())
    return {
        "environment": name,
        "processes": len(state.deployed_in(name)),
        "applied_at_ms": environment.put_at_ms,
        "applied_by": environment.actor,
        "rate_per_ms": quota.pop("rate_per_ms"),
        "usage": quotas.used(state, name, time_ms=max(wall_ms(), state.time_ms)),
        "quota": quota,
        "promotion_rule": promotion_rules.conditions_of(state, name),
        "needs_approval": promotion_rules.needs_approval(state, current_caller(), Resource(name)),
    }
