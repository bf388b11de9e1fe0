"""Recognize a watched file that grew after it was read, so that its records do not run again.

Each time that a file is read, a marker records its name, size and digest. If the name later has
content that starts with those bytes, the file has grown. The new content has its own progress
record in the cluster (its group), which starts after the records that were already submitted. A
file that was moved has no such marker or group, and `MovedFiles` has its facts instead.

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
from molecule.connector_base.file.watch.moved_files import MovedFile, MovedFiles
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


class EarlierPart(NamedTuple):
    """The start of a file that was submitted before the file grew."""

    size: int
    through: int
    """The record number below which it was submitted, or 1 if it was submitted as a whole."""
    is_resend: bool = False
    """True if the file was delivered again in a longer form, so that it is also a new file."""


class Comparison(NamedTuple):
    """How the records of a grown file differ from those of its earlier part."""

    through: int
    """The record number below which they agree."""
    cut: records.Record | None
    """The earlier form of the record that has changed, because it was read incompletely."""
    has_more: bool


class Readings:
    """The readings of the files that have not been moved yet."""

    def __init__(self, markers: Markers, moved: MovedFiles) -> None:
        self._markers, self._moved = markers, moved
        self._by_name: dict[str, dict[str, Reading]] = {}
        self._latest: dict[str, list[Reading]] = {}
        """For each name, this run's latest reading, followed by those that it grew from."""
        self._continued: dict[str, list[MovedFile]] = {}
        """For each name, the moved files that the latest reading starts with."""

    def digests(self) -> set[str]:
        """Return the digests of all readings."""
        return {digest for known in self._by_name.values() for digest in known}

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
        self._continued[reading.name_digest] = await self._moved_parts(content) if content else []
        if known.get(file.digest) != reading or reading.marker_key not in self._markers:
            known[file.digest] = reading
            # If the folder is not writable, the file still runs, and its move reports the error.
            with suppress(OSError):
                name = json.dumps({"name": file.name})  # Only a person reads the content.
                await self._markers.write(reading.marker_key, name.encode())

    async def _moved_parts(self, content: OpenFile) -> list[MovedFile]:
        if self._moved.with_digest(content.source.digest) is not None:
            return []  # The file is a duplicate, or was put back to run in full.
        return [
            one
            for one in self._moved.with_name(content.source.name)
            if one.is_returned or (one.digest == self._moved.latest and not one.has_failed_runs)
            if one.through and one.size < content.size
            if await asyncio.to_thread(content.digest_of_first, one.size) == one.digest
        ]

    def continued(self, file: StableFile) -> list[MovedFile]:
        """Return the moved files of the same name whose content a file starts with."""
        return self._continued.get(_name_digest(file.name), [])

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
            self._continued.pop(reading.name_digest, None)

    async def remove_file(self, file: StableFile) -> None:
        """Forget the reading of a file that was moved."""
        reading = self._by_name.get(_name_digest(file.name), {}).get(file.digest)
        if reading is not None:
            await self.remove(reading)


def compare(
    earlier: Iterator[records.ReadResult], current: Iterator[records.ReadResult]
) -> Comparison:
    """Compare the records of a file with those of its earlier part. Blocks."""
    through = 0
    try:
        for before in _readable(earlier):
            after = next(current, None)
            if after is None or _essence(before) != _essence(after):
                cut = before if isinstance(before, records.Record) else None
                return Comparison(through, cut, has_more=True)
            if not before.is_continued:
                through = before.number + 1
        return Comparison(through, None, has_more=next(current, None) is not None)
    except records.UnreadableInput:
        return Comparison(through, None, has_more=True)


def _readable(results: Iterator[records.ReadResult]) -> Iterator[records.ReadResult]:
    with suppress(records.UnreadableInput):
        yield from results


def _essence(record: records.ReadResult) -> tuple[object, ...]:
    content = record.value if isinstance(record, records.Record) else record.reason
    return type(record), record.number, record.part, record.is_continued, content


def _name_digest(name: str) -> str:
    return hashlib.sha256(name.encode(errors="surrogatepass")).hexdigest()[:_NAME_DIGEST_LENGTH]
