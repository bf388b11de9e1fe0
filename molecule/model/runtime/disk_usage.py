"""Define a node's disk usage report and the disk pressure levels.

This module holds only data. The storage layer measures the disk, and the scheduler decides the
level.
"""

from dataclasses import dataclass
from enum import IntEnum


class DiskPressure(IntEnum):
    """The disk pressure level. Each level includes the restrictions of the lower ones."""

    ROOMY = 0
    PURGE_EARLY = 1
    """Data is purged before its retention period ends, and an alarm is raised."""
    NO_DOCUMENTS = 2
    """Submissions that include stored documents are rejected."""
    NO_SUBMISSIONS = 3
    """All submissions are rejected. Accepted work continues, using the disk reserve."""


@dataclass(frozen=True, slots=True)
class DiskReport:
    """The usage of a volume as seen by the node's OS user. The reserve counts as available."""

    total_bytes: int
    available_bytes: int
    reserve_bytes: int
    """The part of the available space that is reserved for accepted work."""
    reserve_held_bytes: int = 0
    """The part of the reserve that is currently allocated on disk."""
    sync_us: int = 0
    """The recent average duration of a journal sync; 0 if there were too few syncs."""

    @property
    def is_valid(self) -> bool:
        """False if the numbers are impossible, in which case the usage is unknown."""
        return 0 <= self.available_bytes <= self.total_bytes and self.total_bytes > 0

    @property
    def used_percent(self) -> float:
        """The used space as a percentage of the whole volume."""
        return 100.0 * (self.total_bytes - self.available_bytes) / max(1, self.total_bytes)
