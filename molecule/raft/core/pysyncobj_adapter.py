# ruff: noqa: SLF001, N802  # the workarounds need PySyncObj's private, camel-case names
"""Run PySyncObj's Raft core as a passive state machine. No other module imports PySyncObj.

The library's clock, random source, journal and transport are replaced. Its snapshots, membership
changes, pickling and sockets are never used. This module relies on private names, so it refuses to
run with any other version of the library.

Review each of these findings before you upgrade the library. Each describes the unmodified library,
then the workaround, and other modules cite them by number. For findings 1 to 10 and 15, a mutation
test disables the workaround and checks that the simulator detects a broken invariant. Findings 11
to 14 have ordinary tests.

1. The journal is not durable. It is never synced, has no checksums and is compacted in place.
   Molecule uses its own append-only, checksummed segments, which also store terms and votes.
   Recovery truncates a torn final write; that voter's vote then counts only in a unanimous election
   until a leader has repaired its log. Any other corruption stops the node.
2. Acknowledgements and votes are sent before the data is on disk. Molecule holds back each message
   and client response until the journal position it depends on is synced. The leader counts only
   its own synced entries towards a commit.
3. Overlapping appends truncate matching entries, even applied ones, and each acknowledgement
   rewinds the leader's next index. Molecule allows one unacknowledged append per follower and
   matches responses by connection, term and message ID. Entries that match the leader's are never
   truncated. If a link is lost during a large append, appends restart at 32 KB and double while
   they are answered quickly, so that a follower also catches up over a slow link.
4. A deposed leader can commit its own unreplicated entries while it catches up by snapshot, and
   report success for a write that is then lost. Molecule caps an incoming commit index at the last
   entry known to match the leader's log.
5. Acknowledgements carry no term, and votes are counted per message. Molecule tags each message
   with its sender, term and connection, and drops stale and duplicate messages. No message survives
   a reconnect.
6. There is no pre-vote, and a candidate with a higher term ignores a healthy leader indefinitely.
   Molecule runs a pre-vote first. Voters that recently heard from a leader refuse to vote, except
   during a leadership transfer. A leader that learns of a higher term adopts it and stands for
   election again.
7. Heartbeats depend on appends, so a slow disk causes elections. Molecule's leader sends
   keep-alives separately, and followers answer them without waiting for the disk.
8. An isolated leader keeps leading for 30 s. In Molecule, it steps down 600 ms after a majority
   last responded. A linearizable read waits for a majority to answer a keep-alive sent after the
   read arrived. There is no leader lease.
9. Membership changes are unsafe. Several can be uncommitted at once, a restart forgets them, and a
   new voter counts immediately. Molecule stores the member list in its journal and changes one
   member at a time. A joining node is a learner until it has caught up.
10. A restart can discard the journal after a crash between saving a snapshot and compacting.
    PySyncObj only logs a corrupt snapshot. Molecule's own snapshot loader keeps every entry after
    the snapshot. A received snapshot is installed with one atomic rename, and only if it is newer
    than the commit index.
11. Messages and snapshots use pickle, so a peer could run code or inject commands. Molecule's
    transport carries only the message types it needs, commands are opaque bytes, and the library's
    access to pickle is disabled.
12. A command that raises an exception is retried forever, and all committed entries are applied in
    one tick. Molecule queues the entries, applies them in slices of a few milliseconds, and returns
    a result even for an invalid command.
13. Followers learn of a commit only with the next message. Molecule's leader sends each new commit
    index immediately.
14. A forwarded command can be reported as failed although it was logged, if the leader changes.
    Molecule reports that outcome as unknown. Commands that are resent automatically are safe to
    repeat, typically through an ID or a compare-and-set.
15. Several nodes can believe that they lead. In Molecule, an elected node leads only after it
    commits a claim to a new epoch. The state machine rejects leader commands from older epochs.

The library also batches on a timer, which adds latency, or not at all, which limits throughput.
Molecule sends entries immediately, and batches only those that arrive while an append is in flight.
"""

import _socket
import random
import socket
from collections.abc import Iterable
from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import Any, Final

from pysyncobj import syncobj
from pysyncobj.config import SyncObjConf
from pysyncobj.node import Node
from pysyncobj.transport import Transport
from pysyncobj.version import VERSION

from molecule.model.errors import BrokenInvariant, invariant
from molecule.raft.core.journal_adapter import JournalAdapter
from molecule.raft.model.settings import Guards, RaftLimits, Timing
from molecule.raft.persistence.journal import Journal

SUPPORTED_VERSION: Final = "0.3.17"
Message = dict[str, Any]
"""A Raft message in PySyncObj's own format."""

_NEVER: Final = 1e18
_CANDIDATE: Final = 1
_LEADER: Final = 2
_LIBRARY_FALLBACK_SECONDS: Final = 30.0
_REPLACED: Final = ("monotonicTime", "random", "createPoller", "createJournal", "pickle")
_METHODS: Final = (
    "_SyncObj__applyLogEntries",
    "_SyncObj__generateRaftTimeout",
    "_SyncObj__getCurrentLogIndex",
    "_SyncObj__onMessageReceived",
    "_SyncObj__sendAppendEntries",
    "_SyncObj__tryLogCompaction",
    "_applyCommand",
    "_checkCommandsToApply",
    "doTick",
)
_ATTRIBUTES: Final = (
    "_SyncObj__connectedNodes",
    "_SyncObj__lastResponseTime",
    "_SyncObj__newAppendEntriesTime",
    "_SyncObj__otherNodes",
    "_SyncObj__raftCommitIndex",
    "_SyncObj__raftCurrentTerm",
    "_SyncObj__raftElectionDeadline",
    "_SyncObj__raftLastApplied",
    "_SyncObj__raftLeader",
    "_SyncObj__raftLog",
    "_SyncObj__raftMatchIndex",
    "_SyncObj__raftNextIndex",
    "_SyncObj__raftState",
    "_SyncObj__readonlyNodes",
)


class UnsupportedLibrary(RuntimeError):
    """The installed PySyncObj is not the version that this adapter was written for."""


def verify_library(version: str = VERSION, module: Any = syncobj) -> None:
    """Raise UnsupportedLibrary unless PySyncObj has the expected version and private names."""
    if version != SUPPORTED_VERSION:
        raise UnsupportedLibrary(
            f"pysyncobj {version} is installed, but exactly {SUPPORTED_VERSION} is "
            f"required; run: pip install pysyncobj=={SUPPORTED_VERSION}"
        )
    missing = [name for name in _REPLACED if not hasattr(module, name)]
    missing += [name for name in _METHODS if not hasattr(module.SyncObj, name)]
    _raise_if_missing(missing)


def _raise_if_missing(missing: list[str]) -> None:
    if missing:
        raise UnsupportedLibrary(
            f"the installed pysyncobj reports version {SUPPORTED_VERSION} but lacks "
            f"{', '.join(missing)}; reinstall it from the official release"
        )


@dataclass(slots=True)
class _CoreEnvironment:
    """The clock, random source and journal of the running core, set before each call into it."""

    now: float = 0.0
    rng: random.Random = field(default_factory=random.Random)
    journal: JournalAdapter | None = None


_environment = _CoreEnvironment()


class _NoPoller:
    """Replaces the library's socket poller, because there are no sockets."""

    def poll(self, _timeout: float) -> None:
        """Return immediately."""


class _NoPickle:
    """Replaces the library's `pickle` module so that any use of it fails."""

    def __getattr__(self, name: str) -> Any:
        raise BrokenInvariant(f"PySyncObj tried to use pickle.{name}")


def _replace_globals() -> None:
    syncobj.monotonicTime = lambda: _environment.now
    syncobj.random = SimpleNamespace(random=lambda: _environment.rng.random())  # noqa: PLW0108 - look up the attribute late
    syncobj.createPoller = lambda _kind: _NoPoller()
    syncobj.createJournal = lambda _file: _environment.journal
    syncobj.pickle = _NoPickle()
    # Importing PySyncObj replaces this function process-wide with a Windows version, on every
    # platform.
    socket.inet_ntop = _socket.inet_ntop


verify_library()
_replace_globals()


class _StableHashNode(Node):  # type: ignore[misc]  # the library has no types
    """A node whose hash is the same in every process, which makes set order deterministic."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._hash = int.from_bytes(name.encode()[-7:], "big")

    def __hash__(self) -> int:
        return self._hash

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Node) and self.id == other.id


class _CollectingTransport(Transport):  # type: ignore[misc]  # the library has no types
    """A transport that collects the core's outgoing messages instead of sending them.

    A peer that was just sent an append is marked unreachable, so that the core sends it no second
    one.
    """

    ready = True

    def __init__(self) -> None:
        super().__init__(None, None, [])
        self.sent: list[tuple[str, Message]] = []
        self.reachable: set[Node] = set()
        self.one_append_in_flight = True

    def send(self, node: Node, message: Message) -> bool:
        self.sent.append((node.id, message))
        if self.one_append_in_flight and message["type"] == "append_entries":
            self.reachable.discard(node)
        return True

    def deliver(self, node: Node, message: Message) -> None:
        self._onMessageReceived(node, message)

    def addNode(self, _node: Node) -> None:
        raise BrokenInvariant("PySyncObj tried to add a voter")

    def dropNode(self, _node: Node) -> None:
        raise BrokenInvariant("PySyncObj tried to remove a voter")

    def destroy(self) -> None:
        """Do nothing, because there is nothing to close."""


class _PatchedSyncObj(syncobj.SyncObj):  # type: ignore[misc]  # the library has no types
    """PySyncObj's main class, with the private methods overridden that Molecule must control."""

    def __init__(self, me: Node, others: list[Node], conf: SyncObjConf, *, own_timer: bool) -> None:
        self.log_cap: int | None = None
        self.own_timer = own_timer
        super().__init__(
            me, others, conf=conf, nodeClass=_StableHashNode, transport=_CollectingTransport()
        )

    def _SyncObj__generateRaftTimeout(self) -> float:
        # With pre-vote enabled, the core must never campaign on its own timer.
        if self.own_timer:
            return _NEVER
        timeout: float = super()._SyncObj__generateRaftTimeout()
        return timeout

    def _SyncObj__getCurrentLogIndex(self) -> int:
        last: int = self._SyncObj__raftLog[-1][1]
        return last if self.log_cap is None else min(last, self.log_cap)

    def _SyncObj__applyLogEntries(self) -> bool:
        # This runs right after acknowledgements are counted, the only step that the cap is for.
        self.log_cap = None
        self._SyncObj__raftLastApplied = self._SyncObj__raftCommitIndex
        return False

    def _SyncObj__tryLogCompaction(self) -> None:
        """Do nothing, because Molecule takes its own snapshots."""


class Core:
    """The Raft core of one node: elections, terms, log matching and the commit index.

    `take_messages()` returns what the core wants to send. The core knows no members until
    `reconfigure` is called. Its status is cached in plain attributes, because it is read many times
    per tick; only the methods of this class update them.
    """

    term: int
    """The current term."""
    is_leader: bool
    """Whether this node won the election of the current term and has not stepped down."""
    is_candidate: bool
    """Whether this node is requesting votes in the current term."""
    leader_id: str | None
    """The leader of the current term, or None if it is not known."""
    commit_index: int
    """The highest index known to be committed."""

    def __init__(
        self,
        *,
        me: str,
        journal: Journal,
        timing: Timing,
        guards: Guards,
        bounds: RaftLimits,
        seed: int,
        now: float,
    ) -> None:
        self._me = _StableHashNode(me)
        self._nodes = {me: self._me}
        self._journal = journal
        self._guards = guards
        self._rng = random.Random(seed)  # noqa: S311  # timeout jitter, not security
        self._set_environment(now)
        _environment.journal = JournalAdapter(journal, bounds)
        self._machine = _PatchedSyncObj(
            self._me, [], _library_config(timing, guards, bounds), own_timer=guards.pre_vote
        )
        missing = [name for name in _ATTRIBUTES if not hasattr(self._machine, name)]
        _raise_if_missing(missing)
        self._machine._SyncObj__raftLastApplied = self._machine._SyncObj__raftCommitIndex
        self._transport: _CollectingTransport = self._machine._SyncObj__transport
        self._transport.reachable = self._machine._SyncObj__connectedNodes
        self._transport.one_append_in_flight = guards.one_append_in_flight
        self._refresh_status()

    def reconfigure(self, now: float, *, voters: Iterable[str], learners: Iterable[str]) -> None:
        """Set the voters that count towards a majority, and the learners that receive entries.

        A node that is not a voter never campaigns, but still grants votes.
        """
        self._set_environment(now)
        machine = self._machine
        others = {self._node(name) for name in voters}
        campaigns_itself = not self._guards.pre_vote and self._me in others
        if machine.own_timer == campaigns_itself:
            machine.own_timer = not campaigns_itself
            machine._SyncObj__raftElectionDeadline = now + machine._SyncObj__generateRaftTimeout()
        others.discard(self._me)
        readers = {self._node(name) for name in learners} - {self._me}
        before = machine._SyncObj__otherNodes | machine._SyncObj__readonlyNodes
        machine._SyncObj__otherNodes = others
        machine._SyncObj__readonlyNodes = readers
        next_index, match_index = machine._SyncObj__raftNextIndex, machine._SyncObj__raftMatchIndex
        response_times = machine._SyncObj__lastResponseTime
        for gone in before - others - readers:
            for by_node in (next_index, match_index, response_times):
                by_node.pop(gone, None)
        for new in (others | readers) - before:
            next_index[new] = self._journal.last_index + 1
            match_index[new], response_times[new] = 0, now

    def _node(self, name: str) -> _StableHashNode:
        return self._nodes.get(name) or self._nodes.setdefault(name, _StableHashNode(name))

    def _set_environment(self, now: float) -> None:
        _environment.now = now
        _environment.rng = self._rng

    # --- status -------------------------------------------------------------------------------

    def _refresh_status(self) -> None:
        """Copy the library's current status into the cached attributes."""
        machine = self._machine
        state, leader = machine._SyncObj__raftState, machine._SyncObj__raftLeader
        self.is_leader, self.is_candidate = state == _LEADER, state == _CANDIDATE
        self.leader_id = None if leader is None else leader.id
        self.term = machine._SyncObj__raftCurrentTerm
        self.commit_index = machine._SyncObj__raftCommitIndex

    @property
    def election_deadline(self) -> float:
        """When the core would campaign on its own timer. With pre-vote enabled, it never does."""
        deadline: float = self._machine._SyncObj__raftElectionDeadline
        return deadline

    def next_index(self, peer: str) -> int:
        """Return the index of the next entry to send to `peer` (nextIndex). Leader only."""
        index: int = self._machine._SyncObj__raftNextIndex[self._nodes[peer]]
        return index

    def match_index(self, peer: str) -> int:
        """Return the highest index that `peer` acknowledged (matchIndex). Leader only."""
        index: int = self._machine._SyncObj__raftMatchIndex.get(self._node(peer), 0)
        return index

    def take_messages(self) -> list[tuple[str, Message]]:
        """Return the messages that the core produced since the last call, in order."""
        sent, self._transport.sent = self._transport.sent, []
        return sent

    # --- inputs -------------------------------------------------------------------------------

    def receive(
        self, now: float, peer: str, message: Message, reachable: Iterable[str] = ()
    ) -> None:
        """Deliver a message from `peer` to PySyncObj.

        If the message is a vote that wins the election, the new leader sends appends immediately,
        but only to the `reachable` peers. No other message makes it send appends.
        """
        self._set_environment(now)
        self._set_reachable(reachable)
        self._transport.deliver(self._node(peer), message)
        self._refresh_status()

    def tick(
        self, now: float, *, reachable: Iterable[str], send: bool | None, durable_index: int
    ) -> None:
        """Count acknowledgements, and send appends to the `reachable` peers if `send` is true.

        If `send` is None, the library's own timer decides.
        """
        self._set_environment(now)
        self._set_reachable(reachable)
        if send is not None:
            self._machine._SyncObj__newAppendEntriesTime = -_NEVER if send else _NEVER
        if self.is_leader and self._guards.durable_before_sending:
            self._machine.log_cap = durable_index
        self._machine.doTick()
        self._refresh_status()

    def campaign(self, now: float, reachable: Iterable[str]) -> None:
        """Start the next term and request votes."""
        self._machine._SyncObj__raftElectionDeadline = -_NEVER
        self.tick(now, reachable=reachable, send=False, durable_index=0)

    def adopt_term(self, now: float, term: int, peer: str) -> None:
        """Become a follower in a later term without voting."""
        # Only a message can change the core's term, so deliver a vote request that cannot win.
        message = {"type": "request_vote", "term": term, "last_log_index": 0, "last_log_term": -1}
        self.receive(now, peer, message)

    def step_down(self, now: float) -> None:
        """Become a follower with no known leader. Requires a cluster of more than one voter."""
        response_times = self._machine._SyncObj__lastResponseTime
        for node in response_times:
            response_times[node] = -_NEVER
        self.tick(now, reachable=(), send=False, durable_index=0)
        invariant(not self.is_leader, "PySyncObj did not step down")

    def propose(self, now: float, data: bytes) -> int:
        """Append an entry to the log and return its index. Leader only."""
        self._set_environment(now)
        self._machine._applyCommand(data, None)
        self._machine._checkCommandsToApply()
        return self._journal.last_index

    def record_contact(self, now: float, peer: str) -> None:
        """Record a response from `peer` that was not a response to an append. Leader only."""
        self._machine._SyncObj__lastResponseTime[self._node(peer)] = now

    def reset_match_index(self, peer: str) -> None:
        """Discard what `peer` acknowledged on an earlier link. Leader only."""
        self._machine._SyncObj__raftMatchIndex[self._node(peer)] = 0

    def _set_reachable(self, reachable: Iterable[str]) -> None:
        self._transport.reachable.clear()
        self._transport.reachable.update(self._node(peer) for peer in reachable)


def _library_config(timing: Timing, guards: Guards, limits: RaftLimits) -> SyncObjConf:
    return SyncObjConf(
        autoTick=False,
        appendEntriesUseBatch=True,
        # The core splits an entry of this size into pickled chunks, so keep it above the largest
        # entry.
        appendEntriesBatchSizeBytes=limits.entry_bytes_max + limits.append_bytes_max + 2,
        appendEntriesPeriod=min(timing.keepalive, timing.election_min / 4),
        raftMinTimeout=timing.election_min,
        raftMaxTimeout=timing.election_max,
        connectionTimeout=timing.election_max * 2,
        leaderFallbackTimeout=(_NEVER / 2 if guards.majority_rounds else _LIBRARY_FALLBACK_SECONDS),
        commandsQueueSize=0,
        commandsWaitLeader=False,
        dynamicMembershipChange=False,
        fullDumpFile=None,
        journalFile=None,
    )
