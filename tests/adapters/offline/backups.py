"""Build real backups and log archives from a cluster that is a single state machine."""

import base64
import json
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing
from pathlib import Path
from typing import Any

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.entry_changes import EntryResult
from molecule.config import Limits, NodeConfig, Peer, TlsFiles
from molecule.model.naming.ids import Digest
from molecule.node.backup import file_format, ledger, log_segment
from molecule.node.backup.file_format import Manifest
from molecule.node.backup.log_segment import LogManifest, SegmentName
from molecule.node.documents.payload_store import digest_of
from molecule.node.replication import storage_rows
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.persistence import memory_log
from molecule.raft.persistence.archive_buffer import ArchiveBuffer
from molecule.raft.persistence.journal import Journal
from molecule.storage.snapshot_stream import SnapshotReader
from molecule.storage.state_store import StateStore
from molecule.vault.backup_encryption import FileEncryptor
from molecule.vault.master_keys import MasterKey
from tests.unit.cluster.builders import NOW_MS, Replica
from tests.unit.raft.memory_files import MemoryFiles

KEY = MasterKey(bytes(range(32)))
KEY_TEXT = base64.b64encode(KEY.secret).decode()
LIMITS = Limits()
MEMBERS = (("n1", "birth1"), ("n2", "birth2"), ("n3", "birth3"))


def config(data: Path, *, cluster: str = "test", node: str = "n1") -> NodeConfig:
    """Return the configuration of the voter whose data directory is restored."""
    return NodeConfig(
        cluster=cluster,
        id=node,
        data=str(data),
        peers=tuple(Peer(id=name, rpc="127.0.0.1:1") for name, _ in MEMBERS),
        tls=TlsFiles(ca="ca", certificate="certificate", key="key"),
        admin_token_file="token",  # a path
    )


class JournaledStateMachine(StateMachine):
    """A state machine that adds each entry to a journal before applying it."""

    def __init__(self) -> None:
        super().__init__()
        self.journal = Journal.create(MemoryFiles(), base=SnapshotMark(0, 0))

    def apply_entry(self, index: int, term: int, entry: bytes) -> EntryResult:
        self.journal.add((memory_log.COMMAND + entry, index, term))
        return super().apply_entry(index, term, entry)


class LoggedReplica(Replica):
    """A replica that keeps its log."""

    def create_machine(self) -> StateMachine:
        return JournaledStateMachine()

    @property
    def archive_buffer(self) -> ArchiveBuffer:
        assert isinstance(self.machine, JournaledStateMachine)
        return self.machine.journal.archive_buffer

    @property
    def applied_index(self) -> int:
        return self.machine.index

    def has_live_leader(self) -> bool:
        """Return True, because this replica is the leader."""
        return True

    @property
    def rolling_hash(self) -> bytes:
        return self.machine.rolling_hash


async def archive(
    replica: LoggedReplica,
    folder: Path,
    above: int,
    documents: Sequence[bytes] = (),
    *,
    members: tuple[tuple[str, str], ...] = MEMBERS,
    **overrides: Any,
) -> Path:
    """Write a log segment with the entries after `above` and these documents.

    Keyword arguments override the fields of the segment's name.
    """
    index, generation = replica.applied_index, replica.state.generation.number
    manifest = LogManifest(
        cluster="test",
        node="n2",
        software="test",
        generation=generation,
        above=above,
        index=index,
        hash=replica.rolling_hash.hex(),
        members=(*members, ("n4", "birth4")),
    )

    async def brought() -> AsyncIterator[tuple[Digest, bytes]]:
        for one in documents:
            yield digest_of(one), one

    entries = replica.archive_buffer.read_after(above, until=index)
    at = log_segment.format_timestamp(replica.at_ms)
    names = {
        "cluster": "test",
        "generation": generation,
        "above": above,
        "index": index,
        **overrides,
    }
    path = folder / str(SegmentName(at=at, **names))
    sealed = log_segment.encode_segment(manifest, entries, brought(), master_key=KEY)
    path.write_bytes(b"".join([piece async for piece in sealed]))
    return path


async def write_backup(
    replica: Replica, folder: Path, documents: Sequence[bytes] = (), *, has_ledger: bool = True
) -> Path:
    """Write a backup of this replica and these documents, and return its path."""
    folder.mkdir(exist_ok=True)
    if has_ledger:
        state = replica.state
        origin = ledger.Origin("test", state.generation.number, state.index, NOW_MS, ("birth2",))
        content = ledger.encode(origin, ledger.records_of(state), KEY)
        (folder / "test.n2.birth2.ledger").write_bytes(content)
    store = await StateStore.create(folder / "state.db", limits=LIMITS)
    store.stage(storage_rows.snapshot_batch(replica.machine.take_dirty()))
    await store.flush()
    await store.close()
    reader = await SnapshotReader.open(folder / "state.db", LIMITS)
    contents = {digest_of(one): one for one in documents}

    async def keep(_digests: Sequence[Digest]) -> None:
        return

    async def document(digest: Digest) -> bytes:
        return contents[digest]

    manifest = Manifest(
        cluster="test",
        node="n2",
        software="test",
        generation=replica.state.generation.number,
        index=reader.mark.index,
        term=reader.mark.term,
        made_at_ms=NOW_MS,
        members=MEMBERS,
    )
    path = folder / "one.backup"
    async with aclosing(reader.chunks()) as chunks:
        sealed = file_format.encode_backup(manifest, chunks, document, keep=keep, master_key=KEY)
        path.write_bytes(b"".join([piece async for piece in sealed]))
    await reader.close()
    return path


def write_manifest(path, *, members=MEMBERS, key=KEY, is_old_format=False):
    """Write the start of a backup or log segment. Release 0.6.0 has no members in the header."""
    fields = {"members": members, "generation": 0, "made_at_ms": 1}
    encryptor = FileEncryptor({} if is_old_format else fields, key)
    path.write_bytes(encryptor.head + encryptor.encrypt(b"M" + json.dumps(fields).encode()))
