"""Replace a permanently lost voter as an operator would: leave, create a token, join.

The two remaining voters have no majority while either of them stalls, so every step is retried.

Invariant: every step uses the public API or a CLI command's implementation.
"""

import asyncio
import itertools

from molecule.cli.client.failures import Failure
from molecule.cli.install import node_enrollment
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.local import cluster_folder, local_cluster
from molecule.cli.local.cluster_folder import LocalNode
from molecule.cli.local.local_cluster import LocalCluster
from molecule.demo.cluster_observer import Observer
from molecule.demo.fault_plan import CATCH_UP_WITHIN_S


class NodeReplacement:
    """The replacement of one lost node in a local cluster."""

    def __init__(self, cluster: LocalCluster, observer: Observer, lost: str) -> None:
        self._cluster = cluster
        self._observer = observer
        self._lost = lost

    async def run(self) -> str:
        """Replace the node, and return the new node's name once it is a voter."""
        folder = self._cluster.files.folder
        await self._observer.post(
            f"/api/v1/cluster/leave/{self._lost}",
            {"dead": True},
            what=f"{self._lost} to be removed",
        )
        cluster_folder.remove_from_node_list(folder, self._lost)
        self._cluster.files = cluster_folder.load(folder)
        voters = itertools.cycle(self._cluster.files.nodes)
        new_node = await self._observer.wait_until(
            lambda: self._try_enroll(next(voters)), what="a new node to be admitted"
        )
        self._cluster.files = cluster_folder.load(folder)
        await local_cluster.start_joined_node(folder, new_node.id, within_s=CATCH_UP_WITHIN_S)
        return new_node.id

    async def _try_enroll(self, voter: LocalNode) -> LocalNode | None:
        """Enroll a node with a new token, because a failed attempt may have used up its own."""
        response = await self._observer.post("/api/v1/cluster/tokens", {}, what="a join token")
        token, folder = JoinToken.parse(response["token"]), self._cluster.files.folder
        node = cluster_folder.next_node(folder, node="", host=cluster_folder.HOST, first_port=None)
        try:
            await asyncio.to_thread(
                node_enrollment.enroll_node, voter.http, token, node=node, folder=folder
            )
        except Failure as failure:
            if not failure.is_retryable:
                raise
            self._observer.last_error = f"{failure.what}: {failure.why}"
            return None
        return node
