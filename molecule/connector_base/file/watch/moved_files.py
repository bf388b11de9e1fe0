"""Remember the files that a watcher has moved, in one marker that a successor reads.

A writer that still has a moved file open keeps writing to it, and few servers show such a writer.
Each file's size is therefore checked again, the less often the longer ago it was moved.

Invariant: the marker of a move is deleted only after this one has been saved with its file.
"""

import heapq
import json
from contextlib import suppress
from itertools import count
from typing import Final, NamedTuple

from molecule.connector_base.file.watch.markers import Markers

MARKER_KEY: Final = "moved"
FILES_MAX: Final = 1_000
_READER_KEY: Final = "reader"
"""Stored among the key prefixes, because the previous release refuses a marker with more parts."""
_CHECK_MS_MIN: Final = 1_000
_CHECK_MS_MAX: Final = 3_600_000
_AGE_PER_INTERVAL: Final = 4
_FAILURE_MS: Final = 90 * 86_400_000
"""As long as the cluster keeps the age of a failed file."""


class MovedFile(NamedTuple):
    """A file as it was read. The marker stores the fields by position."""

    name: str
    digest: str
    size: int
    moved_ms: int
    is_completed: bool
    through: int
    """The `EarlierPart.through` of a file that continues this one."""
    has_failed_runs: bool
    has_grown: bool
    """Whether it ran in several parts, so that the cluster cannot recognize a resend."""
    columns: list[int]
    """The checksums of its first column names."""
    to: str = ""
    """Its new path, or "" if another file has that path by now."""
    is_returned: bool = False
    """Whether it has grown since, and was moved back into the watched folder."""


class MovedFiles:
    """The latest moved files of one process, and the facts that tell a resend from a new file."""

    def __init__(self, markers: Markers, reader: str) -> None:
        """`reader` identifies the settings with which files are parsed."""
        self._markers, self._reader = markers, reader
        self._files: dict[int, MovedFile] = {}
        self._serials = count()
        self._checks: list[tuple[int, int]] = []
        """A heap of due times, each with a negated serial, so that the newest file is first."""
        self.latest = ""
        """The digest of the last file that was not a duplicate; empty if that is unknown."""
        self.key_prefixes: dict[str, str] = {}
        """The prefix of the idempotency keys of each content that has run more than once."""
        self.resent: list[str] = []
        """The arrivals of the waiting files that repeated the latest file when they were found."""

    async def load(self) -> None:
        """Read the marker, if there is one."""
        if MARKER_KEY not in self._markers:
            return
        # A server that lost power may keep the marker's name but not its content.
        with suppress(ValueError, TypeError, FileNotFoundError):
            stored = json.loads(await self._markers.read(MARKER_KEY))
            self.latest, self.key_prefixes, self.resent, files = stored
            if dict(self.key_prefixes).get(_READER_KEY, self._reader) != self._reader:
                self.latest = ""  # The same content now has other records.
            for fields in files:
                self._append(MovedFile(*fields))

    async def save(self) -> None:
        """Write the marker. Raises `OSError`."""
        self.key_prefixes = dict(list(self.key_prefixes.items())[-FILES_MAX:])
        del self.resent[:-FILES_MAX]
        prefixes = self.key_prefixes | {_READER_KEY: self._reader}
        stored = (self.latest, prefixes, self.resent, list(self._files.values()))
        await self._markers.write(MARKER_KEY, json.dumps(stored, separators=(",", ":")).encode())

    def add(self, file: MovedFile) -> None:
        """Remember a file instead of its earlier forms."""
        covers_returned = file.through > 0 or file.is_completed
        for serial, other in list(self._files.items()):
            is_covered = other.digest == file.digest or (other.is_returned and covers_returned)
            if other.name == file.name and is_covered:
                del self._files[serial]
            elif other.to == file.to:
                self._files[serial] = other._replace(to="")
        self._append(file)

    def with_name(self, name: str) -> list[MovedFile]:
        """Return the files that had this name, oldest first."""
        return [file for file in self._files.values() if file.name == name]

    def since_failure(self, name: str, digest: str, now_ms: int) -> list[MovedFile] | None:
        """Return the files of other names that have run since another file of this name failed.

        Returns None if no such file has failed, or if one of this name has completed since.
        """
        later: list[MovedFile] | None = None
        for file in self._files.values():
            if file.name != name:
                if later is not None and (file.is_completed or file.through):
                    later.append(file)
            elif file.is_completed:
                later = None
            elif later is None and file.digest != digest and now_ms - file.moved_ms < _FAILURE_MS:
                later = []
        return later

    def with_digest(self, digest: str) -> MovedFile | None:
        """Return the last file with this content."""
        return next((one for one in reversed(self._files.values()) if one.digest == digest), None)

    def take_due(self, now_ms: int, count_max: int) -> dict[int, MovedFile]:
        """Return the files whose size is due for a check, by serial. See `check_again`."""
        due: dict[int, MovedFile] = {}
        while self._checks and self._checks[0][0] <= now_ms and len(due) < count_max:
            serial = -heapq.heappop(self._checks)[1]
            if (file := self._files.get(serial)) and file.to:
                due[serial] = file
        return due

    def check_again(self, serial: int, now_ms: int, *, is_urgent: bool = False) -> None:
        """Schedule the next check of a file from `take_due`."""
        age_ms = 0 if is_urgent else now_ms - self._files[serial].moved_ms
        wait_ms = min(max(age_ms // _AGE_PER_INTERVAL, _CHECK_MS_MIN), _CHECK_MS_MAX)
        heapq.heappush(self._checks, (now_ms + wait_ms, -serial))

    def mark_returned(self, serial: int) -> None:
        """Note that a file is about to be moved back."""
        self._files[serial] = self._files[serial]._replace(is_returned=True)

    def _append(self, file: MovedFile) -> None:
        serial = next(self._serials)
        self._files[serial] = file
        heapq.heappush(self._checks, (0, -serial))
        if len(self._files) > FILES_MAX:
            del self._files[next(iter(self._files))]
