"""Query the status of the cluster and its nodes."""

import asyncio
from collections import Counter
from collections.abc import Callable, Mapping
from operator import attrgetter
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.views import (
    core_views,
    override_views,
    problem_views,
)
from molecule.config import NodeConfig
from molecule.model.errors import NotFound
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.cluster import GET_CLUSTER
from molecule.model.operations.administration.nodes import GET_NODE, LIST_NODES
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState
from molecule.model.runtime.trigger_offsets import receipts_group
from molecule.node.access import visibility
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.alerts import visible_alerts
from molecule.scheduler.explanations import restart_safety
from molecule.scheduler.stalled_voters import StalledVoters

_STALE: Final = "unknown, because the responding node's state is out of date"
_GROUP: Final = attrgetter("environment", "process", "state")
_SLICE: Final = 10_000


class ClusterQueries:
    """Reads the cluster summary and the nodes, with their voter status and restart safety."""

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        leader: Callable[[], str | None],
        members: Callable[[], View],
        is_current: Callable[[], bool],
        stalled: Callable[[], StalledVoters],
    ) -> None:
        self._is_current, self._stalled = is_current, stalled
        self._config, self._state = config, state
        self._leader, self._members = leader, members

    @handles_read(GET_CLUSTER)
    async def _cluster(self, _name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        counts = await _visible_counts(state) if visibility.is_limited() else _counts(state)
        members = self._members()
        voters = members["voters"]
        spare, because = restart_safety.failure_tolerance(state, voters, self._stalled())
        leader = self._leader() or ""
        if not self._is_current():
            leader, spare, because = "", 0, _STALE
        return {
            "cluster": self._config.cluster,
            "leader": leader,
            "role": cluster_role(self._config, state),
            "epoch": state.epoch,
            "index": state.index,
            "time_ms": state.time_ms,
            "voters": voters,
            "learners": members["learners"],
            "standby": members.get("standby", []),
            "may_lose_voters": spare,
            "may_lose_because": because,
            "maintenance": override_views.maintenance_view(state),
            "nodes": self._all_nodes(),
            **counts,
            "alerts": visible_alerts(state, include_resolved=False),
            "problems": [
                problem._asdict()
                for problem in problem_views.find_problems(state)
                # Every caller sees the nodes.
                if "peer" in problem.labels or visibility.includes_labels(problem.labels)
            ],
            "held_processes": sum(
                deployment.held is not None and visibility.includes(*name)
                for name, deployment in state.deployments.items()
            ),
            "groups": visibility.filter_views(
                core_views.group_view(group)
                for group in state.groups.values()
                if not group.id.startswith(receipts_group(group.environment, group.process))
            ),
        }

    @handles_read(LIST_NODES)
    async def _nodes(self, _name: str, _query: Mapping[str, str]) -> View:
        return {"items": self._all_nodes(), "next": None}

    def _all_nodes(self) -> list[View]:
        return [self._with_voter_status(view) for view in core_views.list_nodes(self._state())]

    def _with_voter_status(self, view: View) -> View:
        """Add voter status and restart safety to a node's view."""
        voters, stalled = self._members()["voters"], self._stalled()
        stall = stalled.get(view["id"]) if view["up"] else None
        safe, because = restart_safety.check_restart(self._state(), voters, view["id"], stalled)
        restart_fields = {"safe_to_restart": safe, "restart_because": because}
        if not self._is_current():
            restart_fields = {"safe_to_restart": False, "restart_because": _STALE, "leader": False}
        return {
            **view,
            "voter": view["id"] in voters,
            "stalled": stall.detail if stall else "",
            "stall_cause": stall.cause if stall else "",
            **restart_fields,
            **self._visible_work(view["id"]),
        }

    def _visible_work(self, node: NodeId) -> View:
        """Return the fields of a node's view that differ for a caller with limited rights."""
        state = self._state()
        visible = visibility.deployments(state)
        if visible is None:
            return {}
        held = (state.executions[execution] for execution in state.nodes[node].held)
        triggers = (trigger for trigger in state.triggers.values() if trigger.node == node)
        return {
            "held": sum(f"{item.environment}/{item.process}" in visible for item in held),
            "triggers": sum(f"{item.environment}/{item.process}" in visible for item in triggers),
        }

    @handles_read(GET_NODE)
    async def _node(self, name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        node = state.nodes.get(NodeId(name))
        if node is None:
            raise NotFound(f"no node {name} has registered")
        return self._with_voter_status(core_views.node_view(state, node))


def cluster_role(config: NodeConfig, state: ClusterState) -> str:
    """Return `hub`, `site` or `standalone`."""
    if config.hub is not None:
        return "hub"
    return "site" if "uplink" in state.access.kinds else "standalone"


def _counts(state: ClusterState) -> View:
    sides = core_views.conservation(state, reads_states=False)
    return {
        "counts": {name.value: count for name, count in state.counts.items()},
        "totals": dict(state.totals),
        "accepted": sides["accepted"],
        "conservation": sides,
        "conservation_gap": core_views.conservation_gap(sides),
    }


async def _visible_counts(state: ClusterState) -> View:
    """Count the visible unfinished executions. Totals exist only for the whole cluster."""
    counts = {name.value: 0 for name in state.counts if name not in TERMINAL}
    executions, groups = list(state.executions.values()), Counter[tuple[str, str, ExecutionState]]()
    for start in range(0, len(executions), _SLICE):
        if start:
            await asyncio.sleep(0)
        groups.update(map(_GROUP, executions[start : start + _SLICE]))
    for (environment, process, name), count in groups.items():
        if name not in TERMINAL and visibility.includes(environment, process):
            counts[name.value] += count
    return {
        "counts": counts,
        "totals": {},
        "accepted": None,
        "conservation": {},
        "conservation_gap": 0,
    }
