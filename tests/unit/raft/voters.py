"""Replicas on a shared virtual clock, connected by ordered links that tests can cut."""

from collections import deque
from dataclasses import dataclass, field

from molecule.raft.model.configuration import Configuration, Member
from molecule.raft.model.membership_changes import AddLearner, Change, Promote
from molecule.raft.model.outbox import (
    BarrierResult,
    Committed,
    Outbox,
    ProposalResult,
    SnapshotMark,
)
from molecule.raft.model.settings import Guards, RaftLimits, Timing
from molecule.raft.persistence.journal import Journal
from molecule.raft.persistence.recovery import open_journal
from molecule.raft.protocol.replica import Replica
from molecule.wire.v1.raft_pb2 import RaftFrame
from tests.unit.raft.memory_files import MemoryFiles

SMALL = RaftLimits(
    entry_bytes_max=4096,
    append_bytes_max=8192,
    append_entries_max=64,
    segment_bytes=64 * 1024,
    entries_kept=8,
    reserve_bytes=1024,
)
STEP = 0.001


@dataclass
class Voter:
    """One replica and all of its output so far."""

    files: MemoryFiles
    replica: Replica
    wake_at: float = 0.0
    committed: list[Committed] = field(default_factory=list)
    settled: list[ProposalResult] = field(default_factory=list)
    barriers: list[BarrierResult] = field(default_factory=list)
    snapshots_wanted: list[str] = field(default_factory=list)
    sent: list[tuple[str, RaftFrame]] = field(default_factory=list)
    fatal: str | None = None
    disk_hangs: bool = False
    drops_incoming: bool = False
    frames: deque[tuple[str, int, bytes]] = field(default_factory=deque)


class Voters:
    """Drives a group of replicas step by step. Each message takes one step to arrive."""

    def __init__(
        self,
        names: str = "abc",
        *,
        guards: Guards | None = None,
        bounds: RaftLimits = SMALL,
        seed: int = 1,
    ) -> None:
        self.now = 10.0
        self.names = tuple(names)
        self.guards = guards or Guards()
        self.bounds = bounds
        self.seed = seed
        self.connection = 0
        self.links: dict[tuple[str, str], int] = {}
        self.voters: dict[str, Voter] = {}
        for name in self.names:
            files = MemoryFiles()
            self.voters[name] = Voter(
                files, self._replica(name, Journal.create(files, bounds=bounds), None)
            )
        for name in self.names:
            self.connect(name)

    def _replica(self, name: str, journal: Journal, snapshot: SnapshotMark | None) -> Replica:
        return Replica(
            me=name,
            initial_configuration=Configuration.initial(self.names if name in self.names else ()),
            timing=Timing(),
            journal=journal,
            snapshot=snapshot,
            seed=self.seed * 100 + ord(name),
            now=self.now,
            guards=self.guards,
            bounds=self.bounds,
        )

    def add_empty_node(self, name: str) -> None:
        """Add a node with an empty data directory and no configuration, linked to all others."""
        files = MemoryFiles()
        journal = Journal.create(files, bounds=self.bounds)
        self.voters[name] = Voter(files, self._replica(name, journal, None))
        self.connect(name)

    def change(self, change: Change, *, at: str, ticket: int = 900) -> None:
        """Propose a membership change and run until it is committed."""
        replica, settled = self[at].replica, self[at].settled
        if not replica.change(change, ticket, self.now):
            return
        before = len(settled)
        for _ in range(3000):
            self.step()
            if len(settled) > before:
                assert settled[-1].failure is None, settled[-1]
                return
        raise AssertionError("never settled")

    def join(self, name: str, *, at: str) -> None:
        """Add a new node as a learner and promote it to a voter."""
        self.add_empty_node(name)
        self.change(AddLearner(Member(name, f"{name}:1", f"{name}1")), at=at)
        self.promote(name, at=at)

    def promote(self, name: str, *, at: str) -> None:
        """Promote a learner as soon as it has caught up."""
        for _ in range(3000):
            self.step()
            if any(learner.answers_in_time for learner in self[at].replica.learners(self.now)):
                break
        self.change(Promote(name), at=at)

    def __getitem__(self, name: str) -> Voter:
        return self.voters[name]

    def connect(self, name: str) -> None:
        """Open every closed link of a voter."""
        for other in self.voters:
            if other != name and (name, other) not in self.links:
                self.connection += 1
                self.links[name, other] = self.links[other, name] = self.connection
                self[name].replica.link_up(other, self.connection, self.now)
                self[other].replica.link_up(name, self.connection, self.now)

    def cut(self, name: str) -> None:
        """Close every link of a voter."""
        for other in self.voters:
            connection = self.links.pop((name, other), None)
            if connection is not None:
                del self.links[other, name]
                self[name].replica.link_down(other, connection, self.now)
                self[other].replica.link_down(name, connection, self.now)

    def restart(self, name: str, *, snapshot: SnapshotMark | None = None) -> None:
        """Restart a voter after a power failure, and reopen its links."""
        self.cut(name)
        files = self[name].files
        files.lose_power()
        journal = open_journal(files, bounds=self.bounds)
        self.voters[name] = Voter(files, self._replica(name, journal, snapshot))
        self.connect(name)

    def step(self) -> None:
        """Advance one millisecond: each voter receives its pending frames and runs one tick."""
        self.now += STEP
        for name, voter in self.voters.items():
            if voter.drops_incoming:
                voter.frames.clear()
            while voter.frames:
                peer, connection, data = voter.frames.popleft()
                voter.replica.receive(peer, connection, data, self.now)
            self._process_outbox(name, voter, voter.replica.tick(self.now))

    def _process_outbox(self, name: str, voter: Voter, out: Outbox) -> None:
        voter.committed += out.committed
        voter.settled += out.proposal_results
        voter.barriers += out.barriers
        voter.snapshots_wanted += out.snapshots_wanted
        voter.fatal = voter.fatal or out.fatal
        voter.wake_at = out.wake_at
        journal = voter.replica.journal
        if out.allocate:
            allocation = journal.take_allocation()
            assert allocation is not None
            try:
                allocation.run()
            except OSError as error:
                voter.replica.allocation_failed(str(error), self.now)
            else:
                voter.replica.allocated(self.now)
        if not voter.disk_hangs:
            write = journal.take_write()
            if write is not None:
                try:
                    write.run()
                except OSError as error:
                    voter.replica.sync_failed(str(error), self.now)
                else:
                    voter.replica.synced(write.position, self.now)
        for frame in out.frames:
            decoded = RaftFrame.FromString(frame.data)
            voter.sent.append((frame.peer, decoded))
            if self.links.get((name, frame.peer)) == frame.connection:
                self[frame.peer].frames.append((name, frame.connection, frame.data))

    def run(self, seconds: float) -> None:
        """Advance the clock by `seconds`, step by step."""
        for _ in range(round(seconds / STEP)):
            self.step()

    def leader(self, *, among: str | None = None, within: float = 6.0) -> str:
        """Run until one of these voters leads and has committed in its term; return its name."""
        for _ in range(round(within / STEP)):
            self.step()
            for name in among or self.voters:
                replica = self[name].replica
                if replica.is_leader:
                    term = replica.journal.log.term_at(replica.commit_index)
                    if term == replica.term:
                        return name
        raise AssertionError("no leader")

    def commit(self, data: bytes, *, at: str, ticket: int = 1) -> ProposalResult:
        """Propose a command and run until its result is known."""
        self[at].replica.propose(data, ticket, self.now)
        before = len(self[at].settled)
        for _ in range(5000):
            self.step()
            if len(self[at].settled) > before:
                return self[at].settled[-1]
        raise AssertionError("never settled")

    def data(self, name: str) -> list[bytes]:
        """Return the commands committed at a voter, in order."""
        return [entry.data for entry in self[name].committed if entry.data]
