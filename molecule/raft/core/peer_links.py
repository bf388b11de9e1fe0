"""Track the open link to each peer, and hold outgoing frames until they may be sent.

This module does not interpret frames. A frame is sent only on the link and in the term it was
created for, and only once the journal is durable up to the position it depends on. Duplicate frames
and frames from an old link are dropped.
"""

from dataclasses import dataclass, field

from molecule.raft.model.outbox import Frame
from molecule.wire.v1.raft_pb2 import RaftFrame


@dataclass(slots=True)
class _Link:
    connection: int
    their_connection: int | None = None
    sequence_out: int = 0
    sequence_in: int = 0
    birth: str | None = None
    is_formed: bool = False


@dataclass(frozen=True, slots=True)
class _QueuedFrame:
    peer: str
    connection: int
    term: int | None
    depends_on: int
    frame: RaftFrame


@dataclass(slots=True)
class Links:
    """The open link to each peer, identified by an increasing local connection number."""

    me: str
    check_sender: bool
    _links: dict[str, _Link] = field(default_factory=dict)
    _queue: list[_QueuedFrame] = field(default_factory=list)

    def up(self, peer: str, connection: int) -> None:
        """Record a new link to `peer`, which replaces any earlier one."""
        self._links[peer] = _Link(connection)

    def down(self, peer: str, connection: int) -> bool:
        """Record that a link closed. Return False if it was not the current link."""
        link = self._links.get(peer)
        if link is None or link.connection != connection:
            return False
        del self._links[peer]
        return True

    def is_up(self, peer: str) -> bool:
        """Return whether there is an open link to `peer`."""
        return peer in self._links

    def peers_up(self) -> list[str]:
        """Return the peers that have an open link, sorted."""
        return sorted(self._links)

    def connection(self, peer: str) -> int:
        """Return the connection number of the open link to `peer`, or 0."""
        link = self._links.get(peer)
        return 0 if link is None else link.connection

    def accepts(self, peer: str, connection: int, frame: RaftFrame) -> bool:
        """Return whether `frame` is new, is from `peer` and arrived on the current link."""
        link = self._links.get(peer)
        if link is None or frame.sender != peer:
            return False
        if not self.check_sender:
            return True
        if link.connection != connection or frame.sequence <= link.sequence_in:
            return False
        if link.their_connection is None:
            link.their_connection = frame.connection
        if link.their_connection != frame.connection:
            return False
        link.sequence_in = frame.sequence
        return True

    def record_identity(self, peer: str, birth: str, *, is_part: bool) -> None:
        """Record the data directory ID of `peer`, and whether it is part of a cluster."""
        link = self._links.get(peer)
        if link is not None:
            link.birth, link.is_formed = birth, is_part

    def birth(self, peer: str) -> str | None:
        """Return the data directory ID of the connected `peer`, or None if not yet reported."""
        link = self._links.get(peer)
        return None if link is None else link.birth

    def birth_if_formed(self, peer: str) -> str | None:
        """Return the data directory ID of `peer` if it reported being part of a cluster, else None.

        Only such a peer processes appends and votes.
        """
        link = self._links.get(peer)
        return link.birth if link is not None and link.is_formed else None

    def enqueue_handshake(self, peer: str, frame: RaftFrame) -> None:
        """Queue a frame that belongs to no term and does not wait for the disk."""
        link = self._links.get(peer)
        if link is not None:
            self._queue.append(_QueuedFrame(peer, link.connection, None, 0, frame))

    def enqueue(self, peer: str, frame: RaftFrame, *, term: int, depends_on: int) -> None:
        """Queue a frame until the journal is durable up to the position `depends_on`.

        The frame is dropped if there is no link to `peer`.
        """
        link = self._links.get(peer)
        if link is not None:
            self._queue.append(_QueuedFrame(peer, link.connection, term, depends_on, frame))

    def take_sendable(self, term: int, durable_position: int) -> list[Frame]:
        """Remove and return the frames that may be sent now, in the order they were queued.

        Frames that were queued in another term or for an earlier link are dropped.
        """
        if not self._queue:
            return []
        frames: list[Frame] = []
        still_queued: list[_QueuedFrame] = []
        for queued in self._queue:
            link = self._links.get(queued.peer)
            if link is None or (
                self.check_sender
                and (queued.term not in (None, term) or queued.connection != link.connection)
            ):
                continue
            if queued.depends_on > durable_position:
                still_queued.append(queued)
                continue
            link.sequence_out += 1
            frame = queued.frame
            frame.sender = self.me
            frame.term = 0 if queued.term is None else term
            frame.connection = link.connection
            frame.sequence = link.sequence_out
            frames.append(Frame(queued.peer, link.connection, frame.SerializeToString()))
        self._queue = still_queued
        return frames
