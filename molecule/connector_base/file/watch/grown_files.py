"""Recognize a watched file that grew after it was read, so that its records do not run again.

Each time that a file is read, a marker records its name, size and digest. If the name later has
content that starts with those bytes, the file has grown. The new content has its own progress
record in the cluster (its group), which starts after the records that were already submitted.

Invariant: a reading and its group are kept while the file that may have grown from it is unmoved.
"""

import asyncio
import hashlib
import json
import re
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from molecule.connector_base.file.watch.folder_scanner import OpenFile, StableFile
from molecule.connector_base.file.watch.markers import Markers
from molecule.formats import records

_NAME_DIGEST_LENGTH: Final = 16
_MARKER_KEY: Final = re.compile(r"([0-9a-f]+)\.([0-9a-f]+)\.([0-9]+)\.read")


class Reading(NamedTuple):
    """The content that a file had when it was read. `size` is 0 if it was rejected unread."""

    name_digest: str
    digest: str
    size: int

    @property
    def marker_key(self) -> str:
        """The marker's key, which holds all fields, so that one listing restores all readings."""
        return f"{self.name_digest}.{self.digest}.{self.size}.read"


class Readings:
    """The readings of the files that have not been moved yet."""

    def __init__(self, markers: Markers) -> None:
        self._markers = markers
        self._by_name: dict[str, dict[str, Reading]] = {}
        self._latest: dict[str, list[Reading]] = {}
        """For each name, this run's latest reading, followed by those that it grew from."""

    def restore(self, marker_key: str) -> bool:
        """Add the reading of an earlier run; return False if the marker is of another kind."""
        match = _MARKER_KEY.fullmatch(marker_key)
        if match is not None:
            reading = Reading(match[1], match[2], int(match[3]))
            self._by_name.setdefault(reading.name_digest, {})[reading.digest] = reading
        return match is not None

    async def add(self, file: StableFile, content: OpenFile | None) -> None:
        """Record that a file is about to be submitted, and find the readings that it grew from."""
        reading = Reading(_name_digest(file.name), file.digest, content.size if content else 0)
        known = self._by_name.setdefault(reading.name_digest, {})
        latest = [reading]
        for earlier in known.values():
            if content is not None and 0 < earlier.size < reading.size:
                digest = await asyncio.to_thread(content.digest_of_first, earlier.size)
                latest += [earlier] if digest == earlier.digest else []
        self._latest[reading.name_digest] = latest
        if known.get(file.digest) != reading or reading.marker_key not in self._markers:
            known[file.digest] = reading
            # If the folder is not writable, the file still runs, and its move reports the error.
            with suppress(OSError):
                name = json.dumps({"name": file.name})  # Only a person reads the content.
                await self._markers.write(reading.marker_key, name.encode())

    def grown_from(self, file: StableFile) -> list[Reading]:
        """Return the earlier readings of a file whose content it starts with."""
        latest = self._latest.get(_name_digest(file.name), [])
        return latest[1:] if latest and latest[0].digest == file.digest else []

    def obsolete(self, present: Iterable[str], in_progress: Collection[str]) -> list[Reading]:
        """Return the readings whose file is gone, or was replaced by unrelated content."""
        idle = [
            reading
            for known in self._by_name.values()
            for digest, reading in known.items()
            if digest not in in_progress
        ]
        names = set(map(_name_digest, present)) if idle else set()
        return [
            reading
            for reading in idle
            if reading.name_digest not in names
            or reading not in self._latest.get(reading.name_digest, [reading])
        ]

    async def remove(self, reading: Reading) -> None:
        """Forget a reading, once its group has been deleted."""
        await self._markers.remove(reading.marker_key)
        known = self._by_name[reading.name_digest]
        del known[reading.digest]
        if not known:
            del self._by_name[reading.name_digest]
            self._latest.pop(reading.name_digest, None)

    async def remove_file(self, file: StableFile) -> None:
        """Forget the reading of a file that was moved."""
        reading = self._by_name.get(_name_digest(file.name), {}).get(file.digest)
        if reading is not None:
            await self.remove(reading)


def unchanged_records(
    earlier: Iterator[records.ReadResult], current: Iterator[records.ReadResult]
) -> tuple[int, bool]:
    """Return the record number up to which two readings agree, and whether `earlier` has more.

    The earlier reading has more if it ended within a record, which was then read incompletely.
    """
    through = 0
    with suppress(records.UnreadableInput):
        for before in earlier:
            after = next(current, None)
            if after is None or _essence(before) != _essence(after):
                return through, isinstance(before, records.Record)
            if not before.is_continued:
                through = before.number + 1
    return through, False


def _essence(record: records.ReadResult) -> tuple[object, ...]:
    content = record.value if isinstance(record, records.Record) else record.reason
    return type(record), record.number, record.part, record.is_continued, content


def _name_digest(name: str) -> str:
    return hashlib.sha256(name.encode(errors="surrogatepass")).hexdigest()[:_NAME_DIGEST_LENGTH]
