"""Retain committed entries that the log archive has not copied yet, despite compaction.

The log archive stores the entries that follow a backup.

Invariant: the retained entries never exceed their memory limit. A reader that falls too far behind
learns that the entries are gone.
"""

from molecule.raft.model.outbox import Committed
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence.commit_cursor import to_committed
from molecule.raft.persistence.memory_log import Entry, Log


class ArchiveBuffer:
    """The entries that one journal retains for the log archive. Use it on the journal's loop."""

    def __init__(self, log: Log, limits: RaftLimits) -> None:
        self._log, self._limits = log, limits
        self._below_head: list[Entry] = []
        """Entries that startup removed from the in-memory log because the loaded snapshot includes
        them. The archive may still need them.
        """
        self._wanted_above: int | None = None

    def retain_after(self, above: int | None) -> None:
        """Retain the entries after index `above` while they fit. None releases all of them."""
        self._wanted_above = above
        last = self._below_head[-1][1] if self._below_head else 0
        # Entries that are followed by a gap are useless to the archive.
        if above is None or last <= above or last < self._log.head.index:
            self._below_head = []

    def has_entries_after(self, index: int) -> bool:
        """Return whether all entries after `index` are still available."""
        return index >= self._lowest()

    def size_after(self, index: int) -> int:
        """Return the approximate size in bytes of the in-memory log after `index`."""
        return self._log.size_after(index)

    def read_after(self, index: int, *, until: int) -> list[Committed]:
        """Return the next committed entries after `index`, at most one append's worth.

        `until` is the last index applied locally. The caller must have checked `has_entries_after`.
        """
        entries = self._log.entries
        if self._below_head and index < self._below_head[-1][1]:
            entries = self._below_head
        first = max(0, index + 1 - entries[0][1])
        end_max = first + self._limits.append_entries_max
        last = min(until + 1 - entries[0][1], len(entries), end_max)
        size_bytes = 0
        for offset in range(first, last):
            size_bytes += len(entries[offset][0])
            if size_bytes >= self._limits.append_bytes_max:
                return to_committed(entries[first : offset + 1])
        return to_committed(entries[first:last])

    # --- for the journal ----------------------------------------------------------------------

    def set_aside(self, index: int) -> None:
        """Save the committed entries up to `index`, which startup is about to drop from the log."""
        # Apply the limit, or each restart would retain more entries than the one before.
        lowest = self._log.first_within(index, self._limits.bytes_kept_for_archive)
        head = self._log.entries[0][1]
        self._below_head = self._log.entries[lowest + 1 - head : index + 1 - head]

    def limit_new_head(self, index: int, *, saved: int) -> int:
        """Return how far the log may be compacted without dropping entries the archive needs.

        The result is at most `index`. `saved` is the index of the latest durable snapshot.
        """
        if self._wanted_above is None:
            return index
        lowest_allowed = self._log.first_within(saved, self._limits.bytes_kept_for_archive)
        return min(index, max(lowest_allowed, self._wanted_above))

    def segments_needed_above(self, saved: int) -> int:
        """Return the index after which segments must stay on disk to survive a restart."""
        if self._wanted_above is None:
            return saved
        return min(saved, max(self._wanted_above, self._lowest()))

    def _lowest(self) -> int:
        head = self._log.head.index
        if self._below_head and self._below_head[-1][1] >= head:
            return self._below_head[0][1] - 1
        return head
