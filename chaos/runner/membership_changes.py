"""Remove nodes from the cluster and rejoin them, following the operator's procedure.

Invariant: a node is removed as dead only after the cluster has declared it lost. It counts as
rejoined only when another node reports it as a voter. Its links can still be cut afterwards.
"""

import asyncio
import shutil
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import httpx2
import yaml

from chaos.runner import socket_owners
from chaos.runner.cluster_under_test import MODULES, READY_WITHIN_S, ClusterUnderTest
from molecule.cli.client.failures import Failure
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.cli.install import node_enrollment
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.local.cluster_folder import LocalNode

_PAUSE_S: Final = 0.2
_DRAIN_MS: Final = 20_000
_DIAL_NO_NODE: Final = frozenset({MODULES["worker"], MODULES["gateway"]})


def unavailable_reason() -> str:
    """Return why membership cannot change on this machine, or an empty string if it can."""
    return (
        ""
        if socket_owners.is_supported()
        else "this kernel cannot identify the process that opens a connection"
    )


async def remove_dead(cluster: ClusterUnderTest, node: str) -> None:
    """Remove a permanently dead node from the cluster."""
    await _wait_for_field(cluster, node, "up", False)
    await remove(cluster, node, is_dead=True)


async def leave(cluster: ClusterUnderTest, node: str) -> None:
    """Drain a node, remove it from the cluster and stop it."""
    await drain(cluster, node)
    await remove(cluster, node)
    await cluster.stop(node)


async def drain(cluster: ClusterUnderTest, node: str) -> None:
    """Drain a node and wait until it owns no executions."""
    await _post_to_peer(cluster, node, f"/api/v1/nodes/{node}/drain", {"timeout_ms": _DRAIN_MS})
    await _wait_for_field(cluster, node, "drained", True)


async def remove(cluster: ClusterUnderTest, node: str, *, is_dead: bool = False) -> None:
    """Remove a drained or lost node from the cluster."""

    def diallers() -> dict[int, str]:
        return {
            one.pid: each
            for each in cluster.nodes
            for one in cluster.processes(each)
            if _DIAL_NO_NODE.isdisjoint(one.command.split())
        }

    # Rescan on every miss: the process that reports a node's death is always new and short-lived.
    cluster.links.identify_callers_with(socket_owners.SocketOwners(diallers, rescan_s=0.0).owner_of)
    await _post_to_peer(cluster, node, f"/api/v1/cluster/leave/{node}", {"dead": is_dead})


async def undrain(cluster: ClusterUnderTest, node: str) -> None:
    """Undrain a node that did not leave after all."""
    await _post_to_peer(cluster, node, f"/api/v1/nodes/{node}/undrain", {})


async def finalize(cluster: ClusterUnderTest) -> None:
    """Finalize an upgrade as soon as every node has been upgraded."""
    await _post_to_peer(cluster, "", "/api/v1/upgrade/finalize", {"reason": "the run ends"})


async def transfer_leadership(cluster: ClusterUnderTest, node: str) -> None:
    """Transfer leadership to a node and wait until it is the leader."""

    async def poll() -> bool | None:
        if await cluster.leader() == node:
            return True
        await _post_to_peer(cluster, node, "/api/v1/cluster/transfer", {"to": node})
        return None

    await poll_until(
        poll, what=f"{node} to become leader", within_s=READY_WITHIN_S, pause_s=_PAUSE_S
    )


async def voters(cluster: ClusterUnderTest) -> list[str]:
    """Return the voters, waiting until a running node reports them."""

    async def poll() -> list[str] | None:
        return (await cluster.status()).get("voters") or None

    return await poll_until(poll, what="the voters", within_s=READY_WITHIN_S, pause_s=_PAUSE_S)


async def rejoin(cluster: ClusterUnderTest, node: str) -> None:
    """Wipe a removed node, rejoin and start it, and wait until it is a voter."""
    await admit(cluster, node)
    cluster.launch(node)
    await wait_until_voter(cluster, node)


async def admit(cluster: ClusterUnderTest, node: str) -> None:
    """Admit a removed node as a joining node, through any other node that can do so."""
    refused = ""

    async def poll() -> bool | None:
        nonlocal refused
        for other in cluster.nodes:
            if other != node and other not in cluster.down:
                # Use a new join token each time, because an unanswered attempt may have consumed
                # it.
                reply = await _post_to_peer(cluster, node, "/api/v1/cluster/tokens", {})
                try:
                    await asyncio.to_thread(
                        _prepare_joining_node,
                        cluster.local.node(node),
                        JoinToken.parse(reply["token"]),
                        at=cluster.local.node(other).http,
                        cluster=cluster.local.files.folder,
                        dialled=cluster.links.address(node),
                    )
                except Failure as error:
                    refused = str(error)
                else:
                    return True
        return None

    try:
        await poll_until(
            poll, what=f"{node} to be admitted", within_s=READY_WITHIN_S, pause_s=_PAUSE_S
        )
    except PollTimeout as error:
        raise PollTimeout(f"{error}: {refused}") from None


async def role(cluster: ClusterUnderTest, node: str) -> str:
    """Return `voter` or `learner` according to another node; empty if neither or unknown.

    The joining node itself is not queried, because its log may be stale.
    """
    for other in cluster.nodes:
        if other != node and other not in cluster.down:
            reply = await cluster.get(other, "/api/v1/cluster", fresh="true")
            if isinstance(reply, dict):
                if any(learner["id"] == node for learner in reply["learners"]):
                    return "learner"
                return "voter" if node in reply["voters"] else ""
    return ""


async def wait_until_voter(cluster: ClusterUnderTest, node: str) -> None:
    """Wait until a launched joining node is ready and is a voter."""

    async def poll() -> bool | None:
        return await role(cluster, node) == "voter" or None

    await cluster.wait_until_ready(node)
    await poll_until(
        poll, what=f"{node} to become a voter", within_s=READY_WITHIN_S, pause_s=_PAUSE_S
    )
    cluster.down.discard(node)


def wipe(data: Path) -> None:
    """Delete the contents of a data directory but keep it, since it may be on a volume."""
    for path in data.iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()


def _prepare_joining_node(
    place: LocalNode, token: JoinToken, *, at: str, cluster: Path, dialled: str
) -> None:
    """Write a joining node's certificates and configuration into the old node's folder.

    The log file is kept, so that readers can continue at their offsets.
    """
    wipe(place.data)
    with tempfile.TemporaryDirectory(dir=cluster) as name:
        folder = Path(name)
        # Nodes need the CA key to admit other nodes.
        (folder / "ca.key").symlink_to(cluster / "ca.key")
        staged = replace(place, folder=folder / place.id)
        node_enrollment.enroll_node(at, token, node=staged, folder=folder)
        for path in staged.folder.iterdir():
            path.replace(place.folder / path.name)
    settings = yaml.safe_load(place.config.read_text(encoding="utf-8"))
    settings |= {"rpc": dialled, "rpc_listen": place.rpc}
    place.config.write_text(yaml.safe_dump(settings, sort_keys=False), encoding="utf-8")


# the expected JSON value
async def _wait_for_field(cluster: ClusterUnderTest, node: str, what: str, value: bool) -> None:  # noqa: FBT001
    async def poll() -> bool | None:
        for other in cluster.nodes:
            if other != node:
                reply = await cluster.get(other, f"/api/v1/nodes/{node}", fresh="true")
                if isinstance(reply, dict):
                    return True if reply[what] is value else None
        return None

    await poll_until(
        poll, what=f"{node} to be {what}: {value}", within_s=READY_WITHIN_S, pause_s=_PAUSE_S
    )


async def _post_to_peer(
    cluster: ClusterUnderTest, node: str, path: str, body: dict[str, Any]
) -> dict[str, Any]:
    """Send a POST request to nodes other than `node` until one succeeds."""
    refused = ""

    async def poll() -> dict[str, Any] | None:
        nonlocal refused
        for other in cluster.nodes:
            if other == node:
                continue
            try:
                answer = await cluster.http.post(f"{cluster.url(other)}{path}", json=body)
            except httpx2.TransportError as error:
                refused = str(error)
                continue
            if answer.is_success:
                reply: dict[str, Any] = answer.json()
                return reply
            refused = answer.text
        return None

    try:
        return await poll_until(poll, what=path, within_s=READY_WITHIN_S, pause_s=_PAUSE_S)
    except PollTimeout as error:
        raise PollTimeout(f"{error}: {refused}") from None
