"""A cluster whose nodes come and go, and the ways back from a drain and from a pause."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import httpx2

from molecule.cli.client.polling import poll_until
from molecule.cli.install import node_enrollment
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.local import cluster_folder, local_cluster
from molecule.cli.local.local_cluster import LocalCluster
from molecule.model.errors import QuorumAtRisk
from tests.cluster.cluster import MOVED_WITHIN_S, NODES, Cluster
from tests.cluster.patience import insisted, settled, until_shown


class Growing(Cluster):
    """The same, with these deeds."""

    async def token(self, **fields: Any) -> str:
        """A join token."""
        answer = await self.post("/api/v1/cluster/tokens", fields)
        assert answer.is_success, answer.text
        return str(answer.json()["token"])

    async def join(self, node: str, *, at: str) -> None:
        """A new node in this folder joins through the node `at`; returns when it votes."""
        await self.let_in(node, at=at)
        self.local = await local_cluster.start_joined_node(self.local.place.folder, node)

    async def let_in(self, node: str, *, at: str) -> None:
        """A new node in this folder has all that it needs to join, and is not started yet."""
        token = JoinToken.parse(await self.token())
        folder = self.local.place.folder
        place = cluster_folder.next_node(folder, node=node, host="127.0.0.1", first_port=None)
        await asyncio.to_thread(
            node_enrollment.enroll_node, self.place(at).http, token, node=place, folder=folder
        )

    async def leave(self, node: str, *, dead: bool = False) -> httpx2.Response:
        """Drain a node and take it out; stop it when it left."""
        others = [each.id for each in self.local.place.nodes if each.id != node]
        if not dead:
            await drain(self, node, timeout_ms=20_000)
            await drained(self, node)
        runs = next(each for each in others if self._runs(each))
        # A removal takes several entries, and perhaps an election: longer than a call may.
        leave = partial(self.post, f"/api/v1/cluster/leave/{node}", {"dead": dead}, at=runs)
        answer = await _safe(leave)
        if answer.is_success:
            await self.local.stop(self.local.node(node))
            cluster_folder.remove_from_node_list(self.local.place.folder, node)
            self.local = LocalCluster.at(self.local.place.folder)
        return answer

    async def may_lose(self, count: int) -> None:
        """Wait until the cluster says that so many voters may be lost."""
        seen: dict[str, Any] = {}

        async def look() -> bool | None:
            nonlocal seen
            seen = await self.status()
            return seen["may_lose_voters"] == count or None

        await until_shown(look, f"{count} voters to spare", MOVED_WITHIN_S, lambda: seen)

    async def registered(self, node: str) -> None:
        """Wait until the cluster knows this life of a node."""

        async def look() -> bool | None:
            shown = await self.get(f"/api/v1/nodes/{node}")
            return (shown.is_success and bool(shown.json()["up"])) or None

        await poll_until(look, what=f"{node} to be registered", within_s=MOVED_WITHIN_S)

    async def becomes_lost(self, node: str) -> None:
        """Wait until the cluster says so."""

        async def look() -> bool | None:
            shown = await self.get(f"/api/v1/nodes/{node}")
            return (shown.is_success and not shown.json()["up"]) or None

        await poll_until(look, what=f"{node} to be lost", within_s=MOVED_WITHIN_S)


async def drain(cluster: Cluster, node: str, *, timeout_ms: int = 60_000) -> None:
    """Have a node emptied, as soon as that endangers nothing."""
    body = {"timeout_ms": timeout_ms}
    answer = await _safe(partial(cluster.post, f"/api/v1/nodes/{node}/drain", body))
    assert answer.is_success, answer.text


async def drained(cluster: Cluster, node: str) -> None:
    """Wait until nothing is left there."""

    async def look() -> bool | None:
        return (await cluster.read(f"nodes/{node}", fresh="true"))["drained"] or None

    await poll_until(look, what=f"{node} to be drained", within_s=MOVED_WITHIN_S)


async def knows_that_it_drains(cluster: Cluster, node: str) -> None:
    """Wait until the node itself says so: it hears of it with a heartbeat."""

    async def look() -> bool | None:
        return (await cluster.get("/readyz", at=node)).json()["draining"] or None

    await poll_until(look, what=f"{node} to know that it is draining", within_s=MOVED_WITHIN_S)


async def _safe(ask: Callable[[], Awaitable[httpx2.Response]]) -> httpx2.Response:
    """The first answer that does not say to wait for other voters, as people do who are told so.

    On a busy machine one of them may be silent for a moment, or lack a document for long.
    """
    seen: list[str] = []

    async def look() -> httpx2.Response | None:
        answer = await settled(ask)
        seen.append(answer.text)
        told = {} if answer.is_success else answer.json()
        waits = "documents" in told or told.get("code") == QuorumAtRisk.code
        return None if waits else answer

    return await until_shown(look, "the other voters", MOVED_WITHIN_S, lambda: seen[-1])


async def make_whole(cluster: Cluster) -> None:
    """Every node runs and takes work, every link is whole, no process is paused."""
    await cluster.start_all()
    await undrain_all(cluster)
    await resume_all(cluster)


async def undrain_all(cluster: Cluster) -> None:
    """Let every node take work; returns when the cluster says so and each node was told."""
    seen: list[tuple[str, str]] = []

    async def look() -> bool | None:
        seen.clear()
        for node in NODES:
            nodes = (await cluster.status(at=node))["nodes"]
            seen.extend((node, each["id"]) for each in nodes if each["draining"])
        for node in {node for _, node in seen}:
            await cluster.post(f"/api/v1/nodes/{node}/undrain", {})
        # A node goes by what the leader tells it with a heartbeat, not by its copy of the log.
        for node in NODES:
            told = (await cluster.get("/readyz", at=node)).json()
            if not told["ready"]:
                seen.append((node, str(told["reasons"])))
        return not seen or None

    await until_shown(look, "no node to be drained", MOVED_WITHIN_S, lambda: seen)


async def resume_all(cluster: Cluster) -> None:
    """Let every paused process start its work again."""
    items = (await cluster.read("processes", fresh="true"))["items"]
    for each in items:
        if each["paused"]:
            body = {"environment": each["environment"]}
            await insisted(
                partial(cluster.post, f"/api/v1/processes/{each['process']}/resume", body)
            )
