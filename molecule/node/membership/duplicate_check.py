"""Keep a node from starting while another process is running under its ID.

A copy of a data directory has the original's certificate, votes and log, so nothing on disk tells
the two apart, and a changed address may just be a move. The only evidence is that the original is
still alive. The check runs before the node takes part in Raft or registers.

Without a reachable leader the node starts, because the cluster may need it to elect one. Of two
nodes that start this way, the one that is evicted first fails the check when it restarts.
"""

import asyncio
import contextlib
import socket
from pathlib import Path
from typing import Any

from molecule.config import NodeConfig
from molecule.model.errors import InvalidConfig, MoleculeError
from molecule.node.certificates import node_certificate
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.rpc import errors
from molecule.rpc.peer_channels import PeerChannels
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import peer_pb2_grpc


async def refuse_if_running(config: NodeConfig) -> None:
    """Raise `InvalidConfig` if the leader confirms that this node is already running."""
    addresses = MemberAddresses(config)
    channels = PeerChannels(node_certificate.load(config), limits=config.limits)
    lease_s = config.effective_timing.lease_ms / 1000
    location = _location(config)
    try:
        # This includes the node's own registered address, where the original may be the leader.
        stubs = {
            voter: peer_pb2_grpc.PeerStub(channels.channel_to(voter, address))
            for voter in addresses.voters
            if (address := addresses.address_of(voter))
        }
        leader = await _find_leader(stubs, within_s=lease_s / 2)
        is_running = bool(leader) and await _ask(stubs[leader], location, within_s=3 * lease_s)
    finally:
        await channels.close()
    if is_running:
        raise InvalidConfig(
            f"another process is already running as node {config.id}, and {location} is a copy "
            "of its data directory or configuration. The running node is not affected. To move "
            "the node, stop it first and then copy its data directory. To add a node, run "
            "`molecule cluster join` with a new ID and an empty directory"
        )


def _location(config: NodeConfig) -> str:
    return f"{socket.gethostname()}:{Path(config.data).absolute()}"


async def _find_leader(stubs: dict[str, Any], *, within_s: float) -> str:
    """Return the first voter that names itself as the leader, or an empty string."""

    async def if_leader(voter: str) -> str:
        with contextlib.suppress(MoleculeError), errors.translate_errors():
            reply = await stubs[voter].Members(p.MembersRequest(), timeout=within_s)
            return voter if reply.leader == voter else ""
        return ""

    leader = ""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(if_leader(voter)) for voter in stubs]
        for answer in asyncio.as_completed(tasks):
            if leader := await answer:
                break
        for task in tasks:
            task.cancel()
    return leader


async def _ask(stub: Any, location: str, *, within_s: float) -> bool:
    # A failed call is no evidence.
    with contextlib.suppress(MoleculeError), errors.translate_errors():
        reply = await stub.CheckDuplicate(p.DuplicateRequest(location=location), timeout=within_s)
        return bool(reply.is_running)
    return False
