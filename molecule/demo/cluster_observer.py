"""Observe the demo cluster through the REST API of any node that responds.

All decisions are made in `fault_plan.py`.

Invariant: a dead or frozen node delays a poll by at most one short timeout, and never stalls the
run.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final, Self

import httpx2

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import LocalNode
from molecule.cli.local.local_cluster import LocalCluster
from molecule.demo.external_systems import ENVIRONMENT
from molecule.demo.fault_plan import ClusterView, NodeView, Placement

_REQUEST_TIMEOUT_S: Final = 1.0
_PAGE: Final = 500
_ACCEPT_WITHIN_S: Final = 60.0


class Observer:
    """Queries the nodes of a local cluster. Use it as an async context manager."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._client = cluster.client(timeout_s=_REQUEST_TIMEOUT_S)
        self._avoided = ""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._client.aclose()

    def avoid(self, node_id: str) -> None:
        """Skip this node in queries while it is known to be down. An empty ID clears this."""
        self._avoided = node_id

    async def poll(self) -> ClusterView | None:
        """Return the current state of the cluster, or None if no node responds."""
        status = await self.get("/api/v1/cluster")
        listed = await self.get("/api/v1/nodes")
        if status is None or listed is None:
            return None
        by_id = {each["id"]: each for each in listed["items"]}
        nodes = [await self._node(node, by_id.get(node.id)) for node in self._reachable_nodes()]
        totals = status["conservation"]
        return ClusterView(
            leader=status["leader"],
            nodes=tuple(nodes),
            accepted=totals["accepted"],
            ended=totals["completed"] + totals["failed"] + totals["cancelled"],
        )

    async def status(self) -> dict[str, Any] | None:
        """Return the cluster status response, or None if no node responds."""
        view: dict[str, Any] | None = await self.get("/api/v1/cluster")
        return view

    async def assigned(self) -> dict[str, Placement] | None:
        """Return all executions that are assigned to a node, or None if no node responds."""
        by_execution: dict[str, Placement] = {}
        query = {"state": "ASSIGNED", "limit": str(_PAGE)}
        while True:
            page = await self.get("/api/v1/executions", query)
            if page is None:
                return None
            by_execution |= {each["id"]: placement_of(each) for each in page["items"]}
            if not page["next"]:
                return by_execution
            query["cursor"] = page["next"]

    async def placements(self, executions: Iterable[str]) -> dict[str, Placement]:
        """Return the placements of these executions, omitting any that cannot be fetched."""
        by_execution = {}
        for execution in executions:
            view = await self.get(f"/api/v1/executions/{execution}")
            if view is not None:
                by_execution[execution] = placement_of(view)
        return by_execution

    async def submit_until_accepted(self, process: str, key: str) -> None:
        """Submit one execution, retrying with the same idempotency key until it is accepted."""
        body = {"process": process, "environment": ENVIRONMENT, "input": {}}

        async def submit() -> bool | None:
            for node in self._reachable_nodes():
                try:
                    answer = await self._client.post(
                        f"{node.url}/api/v1/executions",
                        json=body,
                        headers={"idempotency-key": key},
                    )
                except httpx2.TransportError:
                    continue
                if answer.is_success:
                    return True
            return None

        await poll_until(
            submit, what="a submission to be accepted", within_s=_ACCEPT_WITHIN_S, pause_s=0.01
        )

    async def get(self, path: str, query: Mapping[str, str] | None = None) -> Any:
        """Return the JSON of the first successful response, or None if there is none."""
        for node in self._reachable_nodes():
            try:
                answer = await self._client.get(f"{node.url}{path}", params=dict(query or {}))
            except httpx2.TransportError:
                continue
            if answer.is_success:
                return answer.json()
        return None

    async def _node(self, node: LocalNode, view: Mapping[str, Any] | None) -> NodeView:
        held = view["held"] if view else 0
        if view is None or not view["up"] or node.id == self._avoided:
            return NodeView(node.id, is_ready=False, in_flight=held)
        try:
            probe = await self._client.get(f"{node.url}/readyz")
        except httpx2.TransportError:
            return NodeView(node.id, is_ready=False, in_flight=held)
        return NodeView(node.id, is_ready=probe.is_success, in_flight=held)

    def _reachable_nodes(self) -> list[LocalNode]:
        return [node for node in self._cluster.files.nodes if node.id != self._avoided]


def placement_of(view: Mapping[str, Any]) -> Placement:
    """Extract an execution's placement from its JSON representation."""
    return Placement(view["state"], view["node"], view["attempts"])
