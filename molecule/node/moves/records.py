"""The records with which a hub remembers the work that has moved."""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from molecule.node.access.records.record_store import RecordKind


@dataclass(frozen=True, slots=True)
class DroppedSite:
    """A site that has left an attachment, and keeps running these processes on its own."""

    environment: str
    site: str
    processes: tuple[str, ...]
    dropped_at_ms: int


@dataclass(frozen=True, slots=True)
class HeldSite:
    """The processes of a site that knows more than its hub, as the site last reported them."""

    on: tuple[str, ...] = ()
    off: tuple[str, ...] = ()
    """The processes that have no trigger, or whose trigger is switched off."""
    held: tuple[str, ...] = ()
    """The triggers that wait for a position to start from."""
    left: tuple[str, ...] = ()
    """The processes that the site has lost through a change that the hub does not remember."""

    def switches(self) -> dict[str, bool]:
        """Return whether the trigger is on, for each process."""
        return dict.fromkeys(self.off, False) | dict.fromkeys(self.on, True)

    def waiting(self, moved: Collection[str]) -> set[str]:
        """Return the triggers that have not started, given those that the hub wants held."""
        return {*self.held, *(name for name in moved if name not in self.on)}


@dataclass(frozen=True, slots=True)
class _Enrolment:
    enrolment: str = ""


ENROLMENTS: Final = RecordKind("site", _Enrolment)
"""The part of `hybrid.records.SITES` that this layer needs. `RecordStore.all` caches by name, so
this kind must be read one record at a time.
"""
DROPPED: Final = RecordKind("site_dropped", DroppedSite)
"""Named `ENVIRONMENT/SITE`."""
MOVED: Final = RecordKind("site_moved", dict[str, int])
"""Under `ENVIRONMENT/SITE`, the triggers that the site must hold, each with its move's time."""
HELD_SITES: Final = RecordKind("site_held_processes", HeldSite)
"""Named `ENVIRONMENT/SITE`. A record is valid only while the site is held."""
LAST_RAN: Final = RecordKind("trigger_last_ran", tuple[str, ...])
"""Under `ENVIRONMENT/PROCESS`, the clusters that ran a trigger before it last ran nowhere."""
