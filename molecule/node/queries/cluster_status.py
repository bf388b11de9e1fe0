"""Query the status of the cluster and its nodes."""

from collections.abc import Callable, Mapping

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import (
    alert_views,
    core_views,
    override_views,
)
from molecule.config import NodeConfig
from molecule.model import operations
from molecule.model.errors import NotFound
from molecule.model.naming.ids import NodeId
from molecule.node.operation_handlers import View, handles_read
from molecule.scheduler import restart_safety


class ClusterQueries:
    """Reads the cluster summary and the nodes, with their voter status and restart safety."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        leader: Callable[[], str | None],
        members: Callable[[], View],
    ) -> None:
        self._config, self._state = config, state
        self._leader, self._members = leader, members

    @handles_read(operations.GET_CLUSTER)
    async def _cluster(self, _name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        sides = core_views.conservation(state)
        members = self._members()
        voters = members["voters"]
        spare, because = restart_safety.failure_tolerance(state, voters)
        return {
            "cluster": self._config.cluster,
            "leader": self._leader() or "",
            "epoch": state.epoch,
            "index": state.index,
            "time_ms": state.time_ms,
            "voters": voters,
            "learners": members["learners"],
            "may_lose_voters": spare,
            "may_lose_because": because,
            "maintenance": override_views.maintenance_view(state),
            "nodes": self._all_nodes(),
            "counts": {name.value: count for name, count in state.counts.items()},
            "totals": dict(state.totals),
            "accepted": sides["accepted"],
            "conservation": sides,
            "conservation_gap": core_views.conservation_gap(sides),
            "alerts": alert_views.list_alerts(state, include_resolved=False),
            "held_processes": sum(
                deployment.held is not None for deployment in state.deployments.values()
            ),
            "groups": [core_views.group_view(group) for group in state.groups.values()],
        }

    @handles_read(operations.LIST_NODES)
    async def _nodes(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": self._all_nodes(), "next": None}

    def _all_nodes(self) -> list[View]:
        return [self._with_voter_status(view) for view in core_views.list_nodes(self._state())]

    def _with_voter_status(self, view: View) -> View:
        """Add voter status and restart safety to a node's view."""
        voters = self._members()["voters"]
        safe, because = restart_safety.check_restart(self._state(), voters, view["id"])
        restart_fields = {"safe_to_restart": safe, "restart_because": because}
        return {**view, "voter": view["id"] in voters, **restart_fields}

    @handles_read(operations.GET_NODE)
    async def _node(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        node = state.nodes.get(NodeId(name))
        if node is None:
            raise NotFound(f"no node {name} has registered")
        return self._with_voter_status(core_views.node_view(state, node))
