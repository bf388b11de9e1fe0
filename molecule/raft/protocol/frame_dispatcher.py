"""Route incoming frames to the replica's components, and the core's messages to peers.

The only consensus rules here are which frames are stale, and when a log that lost entries counts as
repaired. The replica calls `send_core_messages` after every call that may have made the core send a
message.
"""

from dataclasses import dataclass, field
from typing import Final

from google.protobuf.message import DecodeError

from molecule.raft.core.replica_context import ReplicaContext
from molecule.raft.protocol.elections import Elections
from molecule.raft.protocol.keepalive import KeepAlives
from molecule.raft.protocol.log_replication import LogReplication
from molecule.raft.protocol.membership import Membership
from molecule.raft.protocol.staleness import StalenessTracker
from molecule.wire.v1.raft_pb2 import Append, KeepAlive, RaftFrame, TermTooLow

_RESPONSES: Final = frozenset(
    {"append_answer", "keep_alive_answer", "vote_answer", "pre_vote_answer"}
)
"""Responses that count towards a majority, and are therefore accepted only from members."""


@dataclass(slots=True)
class FrameDispatcher:
    """Routes the incoming and outgoing messages of one replica."""

    context: ReplicaContext
    replication: LogReplication
    elections: Elections
    keep_alives: KeepAlives
    membership: Membership
    freshness: StalenessTracker = field(default_factory=StalenessTracker)
    _awaiting_response_to: str | None = None
    """The leader whose append the core has received and not yet answered."""

    # --- frames -------------------------------------------------------------------------------

    def parse(self, peer: str, connection: int, data: bytes) -> RaftFrame | None:
        """Parse a frame, or return None if it is malformed, stale or a duplicate."""
        frame = RaftFrame()
        try:
            frame.ParseFromString(data)
        except DecodeError:
            return None
        return frame if self.context.links.accepts(peer, connection, frame) else None

    def handle(self, now: float, peer: str, frame: RaftFrame) -> None:
        """Pass a frame that `parse` accepted to the component that handles it."""
        elections = self.elections
        body = frame.WhichOneof("body")
        if body == "formation":
            self.membership.handle_handshake(now, peer, frame.formation)
            return
        if self.context.is_removed(peer) or (
            body in _RESPONSES and not self.context.is_member(peer)
        ):
            return
        match body:
            case "append":
                self._handle_append(now, peer, frame.term, frame.append)
            case "append_answer":
                in_flight = self.replication.handle_response(
                    now, peer, frame.term, frame.append_answer
                )
                if in_flight is not None:
                    self.keep_alives.rounds.record_contact(peer, in_flight.sent_at)
            case "keep_alive":
                self._handle_keep_alive(now, peer, frame.term, frame.keep_alive)
            case "keep_alive_answer":
                if self.context.core.is_leader and frame.term == self.context.core.term:
                    self.keep_alives.handle_response(now, peer, frame.keep_alive_answer.round)
            case "pre_vote_request":
                elections.handle_pre_vote_request(now, peer, frame.pre_vote_request)
            case "pre_vote_answer":
                elections.handle_pre_vote_response(now, peer, frame.pre_vote_answer)
            case "vote_request":
                elections.handle_vote_request(now, peer, frame.vote_request)
            case "vote_answer":
                reachable = self.replication.ready_peers()
                elections.handle_vote_response(now, peer, frame.vote_answer, reachable)
            case "term_too_low":
                elections.handle_term_too_low(now, peer, frame.term)
            case "transfer_leadership":
                if frame.term == self.context.core.term:
                    elections.handle_transfer_request(now, peer)
            case _:
                pass

    def needs_tick(self, frame: RaftFrame) -> bool:
        """Return whether the replica needs a tick after it has handled `frame`.

        A keep-alive response can wait for the next scheduled tick, unless a read barrier depends on
        it.
        """
        is_keep_alive_response = frame.HasField("keep_alive_answer")
        return not is_keep_alive_response or self.keep_alives.awaits_responses

    def _handle_append(self, now: float, peer: str, term: int, append: Append) -> None:
        if self._reject_if_stale(peer, term):
            return
        self._awaiting_response_to = peer
        is_valid = self.replication.receive(now, peer, term, append)
        if is_valid and self.context.core.leader_id == peer:
            self.elections.record_leader_contact(now, peer)
            if append.commit_is_complete:
                self._handle_leader_commit(peer, term, append.commit_index)

    def _handle_keep_alive(self, now: float, peer: str, term: int, keep_alive: KeepAlive) -> None:
        if self._reject_if_stale(peer, term):
            return
        guards = self.context.guards
        if guards.keepalives:
            clamp = guards.clamp_commit or not keep_alive.snapshot_path
            self.replication.handle_heartbeat(
                now, peer, term, commit_index=keep_alive.commit_index, clamp=clamp
            )
            self.elections.record_leader_contact(now, peer)
        self.keep_alives.respond(now, peer, keep_alive.round)
        if keep_alive.commit_is_complete:
            as_of = now - keep_alive.followed_ms_ago / 1000
            self.freshness.record_commit(keep_alive.leader_commit_index, as_of=as_of)
            self._handle_leader_commit(peer, term, keep_alive.leader_commit_index)

    def _reject_if_stale(self, peer: str, term: int) -> bool:
        """Return whether `term` is outdated, and if so reply with `TermTooLow`.

        The library does not reply, so a deposed leader would never learn of the newer term.
        """
        if term >= self.context.core.term:
            return False
        if self.context.guards.pre_vote:
            self.context.send(peer, RaftFrame(term_too_low=TermTooLow()))
        return True

    def _handle_leader_commit(self, leader: str, term: int, commit_index: int) -> None:
        """Handle the news that `leader` committed an entry of its own term at `commit_index`.

        That entry is recorded as being on the leader's disk. If the local log had lost entries, it
        counts as repaired once it matches the leader's log up to that entry.
        """
        self.replication.durable_entries.record(leader, term=term, index=commit_index)
        journal = self.context.journal
        if journal.needs_repair and self.replication.matched_index(leader, term) >= commit_index:
            journal.mark_repaired()

    def handle_formation_only(self, now: float, peer: str, frame: RaftFrame) -> None:
        """Handle a formation frame and ignore any other, before this node is part of a cluster."""
        if frame.WhichOneof("body") == "formation":
            self.membership.handle_handshake(now, peer, frame.formation)

    def send_core_messages(self, now: float) -> None:
        """Convert the messages that the core produced since the last call into frames."""
        for peer, message in self.context.core.take_messages():
            match message["type"]:
                case "append_entries" if "serialized" not in message:
                    self.replication.send(now, peer, message)
                case "next_node_idx" if self._awaiting_response_to == peer:
                    self.replication.send_core_response(peer, message)
                case "request_vote":
                    self.elections.send_vote_request(
                        peer, message["term"], message["last_log_index"], message["last_log_term"]
                    )
                case "response_vote":
                    self.elections.send_vote(now, peer, message["term"])
                case _:
                    pass
        self._awaiting_response_to = None
