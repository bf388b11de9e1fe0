"""Remember how far a search has read the unindexed executions, so that a request can continue it.

The progress is local to a node. Losing it only makes the next request start again.
"""

import time
from collections import Counter
from copy import deepcopy
from dataclasses import dataclass, field, replace
from typing import Final

from molecule.node.erasure.subject import Subject

_KEPT_S: Final = 600.0
_KEPT_MAX: Final = 64


@dataclass(slots=True)
class ScanProgress:
    """Invariant: each execution that was read and had anything of the person is in `matches`."""

    from_ms: int = 0
    """The executions that ended before this time have been read."""
    read: set[str] = field(default_factory=set)
    """The later ones that have been read."""
    read_unfinished: set[str] = field(default_factory=set)
    matches: set[str] = field(default_factory=set)
    excluded: Counter[str] = field(default_factory=Counter)
    """The number of executions that were skipped on request, by process."""
    binary: dict[str, str] = field(default_factory=dict)
    """The process of each execution whose files cannot be searched."""
    is_continued: bool = False
    """Whether the search has needed more than one request."""


class RecentScans:
    """The progress of the latest long searches, without the values of their keys."""

    def __init__(self) -> None:
        self._scans: dict[Subject, tuple[float, ScanProgress]] = {}

    def get(self, subject: Subject) -> ScanProgress:
        """Return a copy of the progress, so that an interrupted request changes nothing."""
        until_s, progress = self._scans.get(_anonymous(subject), (0.0, ScanProgress()))
        return deepcopy(progress) if time.monotonic() < until_s else ScanProgress()

    def put(self, subject: Subject, progress: ScanProgress) -> None:
        """Store the progress of a long search for its next request."""
        self.forget(subject)
        if progress.is_continued:
            self._scans[_anonymous(subject)] = time.monotonic() + _KEPT_S, progress
        if len(self._scans) > _KEPT_MAX:
            del self._scans[next(iter(self._scans))]

    def forget(self, subject: Subject) -> None:
        """Make the next search start again."""
        self._scans.pop(_anonymous(subject), None)


def _anonymous(subject: Subject) -> Subject:
    return replace(subject, key_value="", journal_digest=subject.digest)
