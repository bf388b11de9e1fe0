"""Prepare a replica that a promotion left behind to join the promoted cluster.

The old data moves to a subdirectory, together with a list of the executions that only it has.

Invariant: nothing moves until the promoted cluster confirms that it removed this data directory.
"""

import asyncio
import os
import secrets
import time
from pathlib import Path
from typing import Any, Final

import orjson

from molecule.config import NodeConfig
from molecule.model.errors import Conflict, DamagedData, Unavailable
from molecule.model.naming import members_file
from molecule.model.naming.ids import Digest
from molecule.model.runtime.storage_cipher import KEY_FILE
from molecule.node.certificates import node_certificate
from molecule.node.clocks import cluster_clock
from molecule.node.documents.peer_client import PeerDocumentClient
from molecule.node.standby import fence_files
from molecule.node.standby.promotion_plan import configuration_in
from molecule.offline import replica_reader, unreplicated_executions
from molecule.offline.replica_reader import StoredReplica
from molecule.raft.persistence.disk_files import make_directory, replace_file, sync_directory
from molecule.raft.protocol.cluster_formation import FormationRecord
from molecule.raft.runtime import identity_file
from molecule.raft.runtime.data_directory import (
    BEFORE_UPGRADE,
    CURRENT,
    GENERATIONS,
    lock_directory,
)
from molecule.raft.runtime.identity_file import Identity
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.standby_recovery_client import RecoveryClient
from molecule.storage.documents.store import DocumentStore
from molecule.vault.vault import open_storage_key
from molecule.wire.v1.standby_recovery_pb2 import ReplicaReport

REPORT: Final = "unreplicated.json"
_DOCUMENTS: Final = "documents"
_MOVED: Final = (
    CURRENT,
    GENERATIONS,
    BEFORE_UPGRADE,
    _DOCUMENTS,
    KEY_FILE,
    members_file.FILE,
    identity_file.FILE,
)
_CALL_S: Final = 5.0
_FENCE_WAIT_S: Final = 15.0


async def rejoin(config: NodeConfig) -> dict[str, Any]:
    """Set the node's data aside and return the report. Repeating this finishes an interrupted run.

    Raises `Conflict` if the node is still a member, and `Unavailable` without a promoted leader.
    """
    if config.role == "worker":
        raise Conflict(f"{config.id} is a worker node, which finds the promoted cluster by itself")
    fenced = fence_files.read(config, fence_files.FENCED)
    marker = fence_files.read(config, fence_files.REJOINED)
    if marker is None or fenced != marker:
        channels = PeerChannels(node_certificate.load(config), limits=config.limits)
        try:
            marker = await _prepare(config, channels, marker)
        finally:
            await channels.close()
    if fence_files.read(config, fence_files.FENCED) == marker:
        lock = await _lock(Path(config.data))
        try:
            _set_aside(config, marker)
        finally:
            os.close(lock)
        (Path(config.data) / fence_files.FENCED).unlink()
        sync_directory(Path(config.data))
    return dict(orjson.loads((old_data_folder(config, marker) / REPORT).read_bytes()))


async def _prepare(
    config: NodeConfig, channels: PeerChannels, earlier: fence_files.Marker | None
) -> fence_files.Marker:
    """Write the report and both markers, or return `earlier` if that rejoin still applies."""
    folder, client = Path(config.data), RecoveryClient(channels, within_s=_CALL_S)
    if earlier is not None and not Identity.load(folder).formation.is_formed:
        return earlier
    replica = await replica_reader.read(folder, open_storage_key(config))
    peers = replica.configuration.addresses | (earlier.peers if earlier else {})
    leader = await find_leader(client, peers)
    generation, members = leader.generation, configuration_in(leader)
    if replica.identity.birth not in (former.birth for former in generation.promotion.former):
        if earlier is not None and earlier.generation == leader.raft_generation:
            return earlier
        raise _not_left_behind(replica, leader)
    marker = fence_files.Marker(leader.raft_generation, members.addresses)
    lock = await _lock(folder)
    try:
        # The node may have accepted more work before it was fenced.
        replica = await replica_reader.read(folder, open_storage_key(config))
        at_leader = {leader.leader: members.addresses[leader.leader]}
        accepted = await unreplicated_executions.accepted_since(config, replica, generation.from_ms)
        # Several log entries can share the millisecond in which the standby's log ends.
        uncertain = [
            each["id"] for each in accepted if each["accepted_at_ms"] == generation.from_ms
        ]
        reply = (await client.inspect(at_leader, uncertain)).get(leader.leader)
        if reply is None:
            raise Unavailable(f"{leader.leader} stopped responding: repeat the command")
        report = {
            "node": config.id,
            "old_data": str(old_data_folder(config, marker)),
            "documents_returned": await _return_documents(config, channels, replica, leader),
            "unreplicated": [each for each in accepted if each["id"] not in reply.known],
        }
        make_directory(old_data_folder(config, marker))
        replace_file(old_data_folder(config, marker) / REPORT, orjson.dumps(report))
        fence_files.write(config, fence_files.FENCED, marker)
        fence_files.write(config, fence_files.REJOINED, marker)
    finally:
        os.close(lock)
    return marker


async def find_leader(client: RecoveryClient, peers: dict[str, str]) -> ReplicaReport:
    """Return the report of the newest replica that is in contact with a leader."""
    reports = (await client.inspect(peers)).values()
    newest = max(
        reports,
        key=lambda each: (each.raft_generation, each.generation.number, bool(each.leader)),
        default=None,
    )
    if newest is None or not configuration_in(newest).member(newest.leader):
        raise Unavailable(
            f"none of {', '.join(sorted(peers))} is reachable and has a leader: finish `molecule "
            "standby promote`, and let this host reach the internal ports of the promoted nodes"
        )
    return newest


def _not_left_behind(replica: StoredReplica, leader: ReplicaReport) -> Conflict:
    node = replica.identity.node
    if leader.raft_generation == replica.identity.formation.generation:
        return Conflict(f"{node} is not fenced: no promotion has replaced its cluster")
    return Conflict(
        f"the cluster of {leader.leader} was restored, or promoted again, since {node} left it: "
        "give the node an empty data directory and use `molecule cluster join`"
    )


async def _lock(folder: Path) -> int:
    """Lock the directory. A running node releases it as soon as it is fenced."""
    deadline_s = time.monotonic() + _FENCE_WAIT_S
    while True:
        try:
            return lock_directory(folder)
        except DamagedData as error:
            if "holder" not in error.facts or time.monotonic() > deadline_s:
                raise
        await asyncio.sleep(0.1)


async def open_documents(config: NodeConfig, replica: StoredReplica) -> DocumentStore:
    """Open the document store of a data directory that no node is using."""
    return await DocumentStore.open(
        Path(config.data) / _DOCUMENTS,
        limits=config.limits,
        clock_ms=lambda: cluster_clock.boottime_us() // 1000,
        cipher=replica.journal.cipher,
    )


async def _return_documents(
    config: NodeConfig, channels: PeerChannels, replica: StoredReplica, leader: ReplicaReport
) -> int:
    """Upload the documents that the promoted cluster refers to but never received."""
    cipher, limits = replica.journal.cipher, config.limits
    peers = PeerDocumentClient(
        address_of=configuration_in(leader).addresses.get,
        channels=channels,
        limits=limits,
        cipher=cipher,
    )
    store = await open_documents(config, replica)
    returned = 0
    try:
        while True:
            missing = await peers.missing_at(leader.leader, leader.generation.from_index)
            before = returned
            for digest in missing.digests:
                if (content := await store.get(Digest(digest))) is not None:
                    await peers.put_at(leader.leader, content, "", 0)
                    returned += 1
            if returned == before or missing.count == len(missing.digests):
                return returned
    finally:
        await store.close()


def old_data_folder(config: NodeConfig, marker: fence_files.Marker) -> Path:
    """Return the folder to which a rejoin moves the node's data."""
    # The data directory may be a mount point, so the old data must stay inside it.
    return Path(config.data) / f"fenced-{marker.generation}"


def _set_aside(config: NodeConfig, marker: fence_files.Marker) -> None:
    folder, aside = Path(config.data), old_data_folder(config, marker)
    for name in _MOVED:
        if (folder / name).exists() and not (aside / name).exists():
            (folder / name).rename(aside / name)
    sync_directory(aside)
    unformed = FormationRecord({}, is_formed=False)
    peers = tuple(sorted(marker.peers))
    Identity(config.cluster, config.id, peers, secrets.token_hex(16), unformed).save(folder)
