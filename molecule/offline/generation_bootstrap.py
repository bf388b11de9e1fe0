"""Prepare the data directory of the single voter that starts a new cluster generation.

The log gets a configuration in which this directory is the only voter, a command that holds all
active work, and the changes from the ledger. The node applies them before anything else, so it
never resumes work or accepts a credential as if no restore had happened.

Invariant: no data directory of an earlier generation can take part in the new one.
"""

import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import invariant
from molecule.node.backup import ledger
from molecule.node.replication import protobuf_conversion
from molecule.raft.model.configuration import Configuration, Member, Removed
from molecule.raft.model.outbox import SnapshotMark
from molecule.raft.persistence import memory_log
from molecule.raft.persistence.disk_files import (
    DiskFiles,
    make_directory,
    replace_file,
    sync_directory,
)
from molecule.raft.persistence.journal import Journal
from molecule.raft.protocol.cluster_formation import FormationRecord
from molecule.raft.runtime.data_directory import CURRENT, GENERATIONS
from molecule.raft.runtime.identity_file import Identity
from molecule.wire.v1 import commands_pb2 as c

_FIRST: Final = 1
_REMOVED_MAX: Final = 64
_BATCH_BYTES: Final = 512 * 1024


@dataclass(frozen=True, slots=True)
class FirstVoter:
    """The voter that starts a new generation, and the former members that it excludes."""

    config: NodeConfig
    directory_id: str
    """The new data directory ID. A surviving copy of the old directory keeps the old ID."""
    generation: int
    cause: str
    former_members: tuple[tuple[str, str], ...]
    """The former members, as pairs of node ID and data directory ID."""
    access_changes: Sequence[c.AccessChange] = ()

    def identity(self) -> Identity:
        """Return the Raft identity of the voter as a fully formed single-node cluster."""
        node = self.config.id
        record = FormationRecord(
            {node: self.directory_id}, is_formed=True, generation=self.generation
        )
        return Identity(self.config.cluster, node, (node,), self.directory_id, record)

    def entries(self, at_ms: int) -> Iterable[bytes]:
        """Yield the log entries that start the generation.

        `at_ms` is the current cluster time, which these entries do not advance.
        """
        node = self.config.id
        removed = [
            Removed(*member)
            for member in self.former_members
            if member[1] and member[1] != self.directory_id
        ]
        configuration = Configuration(
            voters=(Member(node, self.config.rpc, self.directory_id),),
            removed=tuple(removed[-_REMOVED_MAX:]),
        )
        yield memory_log.CONFIGURATION + configuration.encode()
        # The claim also finalizes the upgrade of a backup from any release.
        claim = c.ClaimLeadership(node=node, life="offline", rules_version=RULES_VERSION)
        begin = c.BeginGeneration(generation=self.generation, cause=self.cause)
        commands = [
            c.Command(version=1, claim_leadership=claim),
            c.Command(version=1, begin_generation=begin),
        ]
        yield memory_log.COMMAND + c.Entry(at_ms=at_ms, commands=commands).SerializeToString()
        actor = protobuf_conversion.actor_to_wire(Actor(ActorKind.NODE, node))
        records = [each for each in self.access_changes if each.kind != ledger.CREDENTIAL_KIND]
        commands = [
            c.Command(version=1, change_access=c.ChangeAccess(changes=batch, actor=actor))
            for batch in _batches(records)
        ]
        commands += (
            ledger.credential_command(each, actor)
            for each in self.access_changes
            if each.kind == ledger.CREDENTIAL_KIND
        )
        for command in commands:
            yield memory_log.COMMAND + c.Entry(at_ms=at_ms, commands=[command]).SerializeToString()


def _batches(changes: Sequence[c.AccessChange]) -> Iterator[Sequence[c.AccessChange]]:
    start = size_bytes = 0
    for end, change in enumerate(changes, start=1):
        size_bytes += change.ByteSize()
        if size_bytes >= _BATCH_BYTES or end == len(changes):
            yield changes[start:end]
            start, size_bytes = end, 0


def new_generation(state: ClusterState) -> int:
    """Return a generation number above all earlier ones, including any unknown to the backup.

    The number also exceeds every timestamp in the state, regardless of this machine's clock.
    """
    return max(state.generation.number + 1, state.time_ms + 1, time.time_ns() // 1_000_000)


def append_bootstrap_entries(journal: Journal, first_voter: FirstVoter, at_ms: int) -> int:
    """Durably append the entries that start a generation, and return the last index."""
    term = max(journal.term, journal.last_term) + 1
    journal.set_term(term, first_voter.config.id)
    for entry in first_voter.entries(at_ms):
        if not journal.has_space(len(entry), 1):
            allocation = journal.take_allocation()
            invariant(allocation is not None, "a journal allocation is already in progress")
            if allocation is not None:
                allocation.run()
                journal.allocated()
        journal.add((entry, journal.last_index + 1, term))
    write = journal.take_write()
    if write is not None:
        write.run()
        journal.synced(write.position)
    return journal.last_index


def create_state_folder(folder: Path) -> Path:
    """Create and return the folder for the state file of a new data directory."""
    state_folder = folder / GENERATIONS / str(_FIRST)
    state_folder.parent.mkdir(mode=0o700, exist_ok=True)
    make_directory(state_folder)
    return state_folder


def bootstrap_data_directory(
    folder: Path, first_voter: FirstVoter, *, index: int, term: int, at_ms: int
) -> None:
    """Complete a data directory whose state file is in place. It is valid once this returns."""
    state_folder = create_state_folder(folder)
    (state_folder / "journal").mkdir()
    files = DiskFiles(state_folder / "journal")
    try:
        journal = Journal.create(files, base=SnapshotMark(index, term), term=term)
        append_bootstrap_entries(journal, first_voter, at_ms)
    finally:
        files.close()
    sync_directory(state_folder)
    first_voter.identity().save(folder)
    replace_file(folder / CURRENT, f"{_FIRST}\n".encode())
