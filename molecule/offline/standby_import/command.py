"""Open a rejoined node's old data and connect to the leader, for `molecule standby import`."""

import asyncio
from collections.abc import Sequence
from contextlib import AsyncExitStack
from functools import partial
from typing import Any, Final

import orjson

from molecule.config import NodeConfig
from molecule.model.errors import Conflict, MoleculeError, Unavailable
from molecule.node.certificates import node_certificate
from molecule.node.documents.peer_client import PeerDocumentClient
from molecule.node.standby import fence_files
from molecule.node.standby.promotion_plan import configuration_in
from molecule.offline import replica_reader, standby_rejoin, unreplicated_executions
from molecule.offline.standby_import.importer import Importer, PromotedCluster
from molecule.offline.standby_import.old_primary import OldPrimary
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.standby_recovery_client import RecoveryClient
from molecule.storage.state_store import StateStore
from molecule.vault.vault import open_storage_key

_CALL_S: Final = 15.0


async def import_executions(config: NodeConfig, *, completed: bool) -> dict[str, Any]:
    """Import the unreplicated executions, and return the outcome of each."""
    marker = fence_files.read(config, fence_files.REJOINED)
    if marker is None or fence_files.read(config, fence_files.FENCED) is not None:
        raise Conflict(f"{config.id} has not rejoined: run `molecule standby rejoin` first")
    folder = standby_rejoin.old_data_folder(config, marker)
    listed = orjson.loads((folder / standby_rejoin.REPORT).read_bytes())["unreplicated"]
    if not listed:
        return {"executions": []}
    old, limits = config.model_copy(update={"data": str(folder)}), config.limits
    replica = await replica_reader.read(folder, open_storage_key(old))
    since_ms = listed[0]["accepted_at_ms"]
    views = await unreplicated_executions.views_since(old, replica, since_ms)
    ids, cipher = {each["id"] for each in listed}, replica.journal.cipher
    async with AsyncExitStack() as stack:
        channels = PeerChannels(node_certificate.load(config), limits=limits)
        stack.push_async_callback(channels.close)
        client = RecoveryClient(channels, within_s=_CALL_S)
        report = await standby_rejoin.find_leader(client, dict(marker.peers))
        members = configuration_in(report)
        leader = (report.leader, members.addresses[report.leader])
        rows = await StateStore.open(
            replica_reader.active_state_file(folder), limits=limits, cipher=cipher
        )
        stack.push_async_callback(rows.close)
        documents = await standby_rejoin.open_documents(old, replica)
        stack.push_async_callback(documents.close)
        peers = PeerDocumentClient(
            address_of=members.addresses.get, channels=channels, limits=limits, cipher=cipher
        )
        cluster = PromotedCluster(
            send=partial(client.import_execution, *leader),
            add_records=partial(client.add_records, *leader),
            upload=partial(_upload, peers, members.voter_ids),
            erasures=await client.list_erasures(*leader, since_ms),
            was_protected=report.generation.promotion.is_protected,
            was_promoted_again=report.raft_generation != marker.generation,
        )
        source = OldPrimary(
            replica.machine.state,
            rows,
            documents,
            replica.unflushed_payloads,
            replica.unflushed_events,
        )
        selected = [view for view in views if view["id"] in ids]
        return await Importer(source, cluster, selected, reopens_completed=completed).run()


async def _upload(
    peers: PeerDocumentClient, voters: Sequence[str], content: bytes, execution: str
) -> None:
    failures = []
    for voter in voters:
        try:
            async with asyncio.timeout(_CALL_S):
                await peers.put_at(voter, content, execution, 0)
        except (MoleculeError, TimeoutError) as error:
            failures.append(f"{voter}: {str(error) or 'timed out'}")
    if 2 * len(failures) >= len(voters):
        raise Unavailable(f"too few voters stored a document ({'; '.join(failures)})")
