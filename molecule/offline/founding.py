"""Prepare the data directory of the single voter that starts a new cluster generation.

Two entries are appended to the log: a configuration in which this directory is the only voter, and
a command that holds all active work. The node applies them before anything else, so it never
resumes work as if no restore had happened.

Invariant: no data directory of an earlier generation can take part in the new one.
"""

import time
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule.cluster.state import RULES_VERSION, ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import invariant
from molecule.raft import log
from molecule.raft.configuration import Configuration, Member, Removed
from molecule.raft.files import DiskFiles, make_folder, replace_file, sync_folder
from molecule.raft.formation import FormationRecord
from molecule.raft.generation import CURRENT, GENERATIONS
from molecule.raft.identity import Identity
from molecule.raft.journal import Journal
from molecule.raft.outbox import SnapshotMark
from molecule.wire.v1 import commands_pb2 as c

_FIRST: Final = 1
_REMOVED_MAX: Final = 64


@dataclass(frozen=True, slots=True)
class Founder:
    """The voter that starts a new generation, and the former members that it excludes."""

    config: NodeConfig
    birth: str
    """The new data directory ID. A surviving copy of the old directory keeps the old ID."""
    generation: int
    cause: str
    former: tuple[tuple[str, str], ...]
    """The former members, as pairs of node ID and data directory ID."""

    def identity(self) -> Identity:
        """Return the Raft identity of the voter as a fully formed single-node cluster."""
        node = self.config.id
        record = FormationRecord({node: self.birth}, is_formed=True, generation=self.generation)
        return Identity(self.config.cluster, node, (node,), self.birth, record)

    def entries(self, at_ms: int) -> Iterable[bytes]:
        """Yield the log entries that start the generation.

        `at_ms` is the current cluster time, which these entries do not advance.
        """
        node = self.config.id
        gone = [Removed(*one) for one in self.former if one[1] and one[1] != self.birth]
        configuration = Configuration(
            voters=(Member(node, self.config.rpc, self.birth),), removed=tuple(gone[-_REMOVED_MAX:])
        )
        yield log.CONFIGURATION + configuration.encode()
        # The state may use a rules version that predates generations. The leadership claim upgrades
        # it.
        claim = c.ClaimLeadership(node=node, life="offline", rules_version=RULES_VERSION)
        begin = c.BeginGeneration(generation=self.generation, cause=self.cause)
        commands = [
            c.Command(version=1, claim_leadership=claim),
            c.Command(version=1, begin_generation=begin),
        ]
        yield log.COMMAND + c.Entry(at_ms=at_ms, commands=commands).SerializeToString()


def new_generation(state: ClusterState) -> int:
    """Return a generation number above all earlier ones, including any unknown to the backup.

    The number also exceeds every timestamp in the state, regardless of this machine's clock.
    """
    return max(state.generation.number + 1, state.time_ms + 1, time.time_ns() // 1_000_000)


def append(journal: Journal, founder: Founder, at_ms: int) -> int:
    """Durably append the entries that start a generation, and return the last index."""
    term = max(journal.term, journal.last_term) + 1
    journal.set_term(term, founder.config.id)
    for entry in founder.entries(at_ms):
        if not journal.has_room(len(entry), 1):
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


def place_of_state(folder: Path) -> Path:
    """Create and return the folder for the state file of a new data directory."""
    place = folder / GENERATIONS / str(_FIRST)
    place.parent.mkdir(mode=0o700, exist_ok=True)
    make_folder(place)
    return place


def found(folder: Path, founder: Founder, *, index: int, term: int, at_ms: int) -> None:
    """Complete a data directory whose state file is in place. It is valid once this returns."""
    place = place_of_state(folder)
    (place / "journal").mkdir()
    files = DiskFiles(place / "journal")
    try:
        journal = Journal.create(files, base=SnapshotMark(index, term), term=term)
        append(journal, founder, at_ms)
    finally:
        files.close()
    sync_folder(place)
    founder.identity().save(folder)
    replace_file(folder / CURRENT, f"{_FIRST}\n".encode())
