"""File operations that the journal prepares for a thread to run off the event loop.

An operation shares no mutable state with the journal, so the journal can continue while it runs.
The caller reports the result back to the journal.
"""

from dataclasses import dataclass

from molecule.raft.model.interfaces import Files


@dataclass(frozen=True, slots=True)
class Write:
    """A batch of bytes to write and sync. Afterwards the journal is durable up to `position`."""

    files: Files
    pieces: tuple[tuple[str, int, bytes], ...]
    position: int

    def run(self) -> None:
        """Write and sync the batch. After an OSError, it is unknown which bytes are durable."""
        self.write()
        self.sync()

    def write(self) -> None:
        """Write the bytes without syncing them."""
        for name, offset, data in self.pieces:
            self.files.write(name, offset, data)

    def sync(self) -> None:
        """Sync the written segments, oldest first."""
        for name in dict.fromkeys(name for name, _, _ in self.pieces):
            self.files.sync(name)


@dataclass(frozen=True, slots=True)
class Allocation:
    """Segments to delete and, if `name` is set, a spare segment to allocate."""

    files: Files
    removals: tuple[str, ...]
    name: str | None
    size_bytes: int

    def run(self) -> None:
        """Delete the old segments first to free space, then allocate. Raises OSError."""
        for name in self.removals:
            self.files.remove(name)
        if self.name is not None:
            self.files.allocate(self.name, self.size_bytes)


def merge_adjacent(pieces: list[tuple[str, int, bytes]]) -> tuple[tuple[str, int, bytes], ...]:
    """Merge contiguous writes to the same segment file, so that they need one system call."""
    runs: list[tuple[str, int, list[bytes]]] = []
    end = -1
    for name, offset, data in pieces:
        if runs and runs[-1][0] == name and end == offset:
            runs[-1][2].append(data)
        else:
            runs.append((name, offset, [data]))
        end = offset + len(data)
    return tuple((name, offset, b"".join(parts)) for name, offset, parts in runs)
