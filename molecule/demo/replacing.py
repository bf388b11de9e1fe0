"""Replace a permanently lost voter as an operator would: leave, create a token, join.

Invariant: every step uses the public API or a CLI command's implementation.
"""

import asyncio
from typing import Any, Final

import httpx2

from molecule.cli import joining, local, local_files
from molecule.cli.joining import JoinToken
from molecule.cli.local import LocalCluster, LocalError
from molecule.cli.waiting import until

_WITHIN_S: Final = 60.0


class Replacing:
    """The replacement of one lost node in a local cluster."""

    def __init__(self, cluster: LocalCluster, lost: str) -> None:
        self._cluster = cluster
        self._lost = lost

    async def carry_out(self) -> str:
        """Replace the node, and return the new node's name once it is a voter."""
        folder = self._cluster.place.folder
        async with self._cluster.client(timeout_s=30.0) as client:
            await until(
                lambda: self._left(client), what=f"{self._lost} to be removed", within_s=_WITHIN_S
            )
            local_files.forget(folder, self._lost)
            self._cluster.place = local_files.load(folder)
            told = await self._post(client, "/api/v1/cluster/tokens", {})
        token = JoinToken.parse(told["token"])
        place = local_files.next_node(folder, node="", host=local_files.HOST, first_port=None)
        at = self._cluster.place.nodes[0].http
        await asyncio.to_thread(joining.obtain, at, token, node=place, folder=folder)
        self._cluster.place = local_files.load(folder)
        await local.started(folder, place.id)
        return place.id

    async def _left(self, client: httpx2.AsyncClient) -> bool | None:
        """Try to remove the lost node. Return None until the cluster accepts the removal."""
        try:
            await self._post(client, f"/api/v1/cluster/leave/{self._lost}", {"dead": True})
        except LocalError:
            return None
        return True

    async def _post(self, client: httpx2.AsyncClient, path: str, body: Any) -> dict[str, Any]:
        why = "no node is reachable"
        for node in self._cluster.place.nodes:
            if node.id == self._lost:
                continue
            try:
                answer = await client.post(f"{node.url}{path}", json=body)
            except httpx2.TransportError as error:
                why = str(error) or type(error).__name__
                continue
            if answer.is_success:
                found: dict[str, Any] = answer.json()
                return found
            why = answer.text
        raise LocalError(f"{path} was rejected: {why}")
