"""The interfaces that the Raft package requires from its environment.

`disk_files.py` and the simulator's disk implement `Files`. `molecule.rpc` implements the transport,
and the node implements the state machine and the snapshots. The Raft package imports neither of
those packages.
"""

from collections.abc import AsyncIterator, Mapping
from contextlib import AbstractAsyncContextManager
from typing import Protocol

from molecule.raft.model.outbox import SnapshotMark


class Files(Protocol):
    """A flat directory of journal files.

    Every method may raise OSError. Writes are durable only after `sync`.
    """

    def names(self) -> list[str]:
        """Return the sorted names of all files, and make sure that those names are durable."""

    def read(self, name: str) -> bytes:
        """Return the contents of a file."""

    def allocate(self, name: str, size_bytes: int) -> None:
        """Durably create a zero-filled file. If the disk is full, fail and leave no file."""

    def write(self, name: str, offset: int, data: bytes) -> None:
        """Overwrite bytes within the allocated size. The data is not durable until `sync`."""

    def sync(self, name: str) -> None:
        """Make all earlier writes to this file durable."""

    def remove(self, name: str) -> None:
        """Durably delete a file. A missing file is not an error."""


class StateMachine(Protocol):
    """The replicated state machine. It accepts every entry, and raises only to stop the node."""

    def apply(self, index: int, term: int, data: bytes) -> object:
        """Apply one committed entry.

        Entries arrive in index order, each once per run of the process.
        """


class Transport(Protocol):
    """The links to other members. Frames on one connection arrive in order or not at all."""

    def set_peers(self, addresses: Mapping[str, str]) -> None:
        """Maintain a link to each of these members, and dial no other node."""

    def send(self, peer: str, connection: int, frame: bytes) -> None:
        """Queue a frame without blocking. Drop it silently if that connection has closed."""


class SnapshotSender(Protocol):
    """Sends this node's state to a follower that needs entries which were already compacted."""

    async def send_snapshot(
        self, peer: str, mark: SnapshotMark, chunks: AsyncIterator[bytes]
    ) -> bool:
        """Offer `peer` the snapshot that `mark` identifies, then stream it with flow control.

        Return True if the peer confirmed that it has the snapshot.
        """


class SnapshotStore(Protocol):
    """Access to the state machine's durable state, which is stored outside the Raft package.

    It reads the latest snapshot of the active generation, and writes received snapshots.
    """

    def open_snapshot(
        self,
    ) -> AbstractAsyncContextManager[tuple[SnapshotMark, AsyncIterator[bytes]]]:
        """Open a consistent copy of the saved state: its log position and a stream of chunks.

        Leaving the context releases the copy, whether or not it was read.
        """

    async def fill(self, folder: str, mark: SnapshotMark, chunks: AsyncIterator[bytes]) -> None:
        """Write a received snapshot as the state file in `folder`, then verify and sync it."""


class Metrics(Protocol):
    """Receives the Raft metrics."""

    def journal_synced(self, seconds: float) -> None:
        """Record the duration of one journal sync."""

    def committed(self, seconds: float) -> None:
        """Record the commit latency of one proposal made by this node."""

    def role_changed(self, term: int, leader: str | None) -> None:
        """Record a change of term or leader."""


class NoMetrics:
    """A `Metrics` implementation that records nothing."""

    def journal_synced(self, seconds: float) -> None:
        """Do nothing."""

    def committed(self, seconds: float) -> None:
        """Do nothing."""

    def role_changed(self, term: int, leader: str | None) -> None:
        """Do nothing."""
