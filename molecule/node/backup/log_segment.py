"""Write and read log segments: consecutive committed entries and the documents they added.

A backup and the segments after it can restore the cluster to any time that they cover. Segments are
encrypted in the same way as backups.

Invariant: a segment can be read on its own. Other segments are needed only for a replay.

    A   the manifest, JSON
    D   a document: its 32-byte digest, then its content
    L   entries, each as index, term and size (8, 8 and 4 bytes) followed by the data
    E   the end record, JSON: the number of documents and entries
"""

import asyncio
import json
import re
from collections.abc import AsyncGenerator, AsyncIterator, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime
from typing import IO, Final, Self

from molecule.model.errors import DamagedData
from molecule.model.naming.ids import Digest
from molecule.node.backup import file_format
from molecule.node.backup.file_format import DOCUMENT, END
from molecule.raft.model.outbox import Committed
from molecule.vault.backup_encryption import FileEncryptor
from molecule.vault.master_keys import MasterKey

SUFFIX: Final = ".log"
_MANIFEST: Final = b"A"
_ENTRIES: Final = b"L"
_CHUNK_BYTES: Final = 1024 * 1024
_HEADER_FIELD_BYTES: Final = (8, 8, 4)
_NAME: Final = re.compile(rf"(.+)-(\d{{8}}T\d{{6}}Z)-(\d+)-(\d+)-(\d+){re.escape(SUFFIX)}")


@dataclass(frozen=True, slots=True, order=True)
class SegmentName:
    """The parsed file name of a segment, which identifies the log and the range of entries."""

    cluster: str
    at: str
    """The creation time by the writer's clock, in a format that sorts chronologically."""
    generation: int
    above: int
    index: int
    """The last log index in the segment. The first one is `above + 1`."""

    @classmethod
    def parse(cls, name: str) -> Self | None:
        """Parse a file name, or return None if it is not the name of a segment."""
        match = _NAME.fullmatch(name)
        if match is None:
            return None
        cluster, at, *numbers = match.groups()
        return cls(cluster, at, *map(int, numbers))

    def __str__(self) -> str:
        return f"{self.cluster}-{self.at}-{self.generation}-{self.above}-{self.index}{SUFFIX}"


def format_timestamp(at_ms: int) -> str:
    """Format a time for use in backup and segment file names."""
    return f"{datetime.fromtimestamp(at_ms / 1000, UTC):%Y%m%dT%H%M%SZ}"


def parse_timestamp(text: str) -> int:
    """Return the time in a file name, in milliseconds."""
    return int(datetime.fromisoformat(text).timestamp()) * 1000


@dataclass(frozen=True, slots=True)
class LogManifest:
    """The metadata at the start of a segment."""

    cluster: str
    node: str
    software: str
    generation: int
    above: int
    index: int
    hash: str
    """The replica's rolling hash after the last entry, in hex. Empty if it is unknown."""
    members: tuple[tuple[str, str], ...]
    """The members with their data directory IDs, as in a backup manifest."""


async def encode_segment(
    manifest: LogManifest,
    entries: Sequence[Committed],
    documents: AsyncIterator[tuple[Digest, bytes]],
    *,
    master_key: MasterKey,
) -> AsyncGenerator[bytes]:
    """Yield the encrypted bytes of a segment."""
    header: dict[str, object] = {
        "cluster": manifest.cluster,
        "above": manifest.above,
        "index": manifest.index,
    }
    header |= {"generation": manifest.generation, "members": manifest.members}
    sealer = FileEncryptor(header, master_key)
    yield sealer.head
    yield sealer.encrypt(_MANIFEST + json.dumps(asdict(manifest)).encode())
    count = 0
    async for digest, body in documents:
        count += 1
        yield await asyncio.to_thread(sealer.encrypt, DOCUMENT + bytes.fromhex(digest) + body)
    for chunk in _encode_entries(entries):
        yield await asyncio.to_thread(sealer.encrypt, _ENTRIES + chunk)
    end = {"documents": count, "entries": len(entries)}
    yield sealer.encrypt(END + json.dumps(end).encode(), is_last=True)


def _encode_entries(entries: Sequence[Committed]) -> Iterator[bytes]:
    chunk = bytearray()
    for entry in entries:
        numbers = (entry.index, entry.term, len(entry.data))
        for number, size in zip(numbers, _HEADER_FIELD_BYTES, strict=True):
            chunk += number.to_bytes(size, "big")
        chunk += entry.data
        if len(chunk) >= _CHUNK_BYTES:
            yield bytes(chunk)
            chunk.clear()
    if chunk:
        yield bytes(chunk)


@dataclass(slots=True)
class OpenSegment:
    """A segment that is open for reading. Iterate over `documents` before using `entries`."""

    manifest: LogManifest
    documents: Iterator[tuple[Digest, bytes]]
    entries: list[Committed]
    """The entries of the segment, complete and verified once `documents` is exhausted."""


def open_segment(file: IO[bytes], keys: Sequence[MasterKey]) -> OpenSegment:
    """Open a segment and read its manifest.

    Raises `DamagedData` or `CredentialUnavailable`, as does iterating over the documents.
    """
    records = file_format.read_records(file, keys)
    kind, content = next(records)
    if kind != _MANIFEST:
        raise DamagedData("the file is not a log segment")
    entries: list[Committed] = []
    manifest = LogManifest(**file_format.parse_manifest_fields(LogManifest, content))
    return OpenSegment(manifest, _read_documents(records, entries), entries)


def _read_documents(
    records: Iterator[tuple[bytes, bytes]], entries: list[Committed]
) -> Iterator[tuple[Digest, bytes]]:
    count = 0
    end: Mapping[str, int] = {}
    for kind, content in records:
        if kind == DOCUMENT:
            count += 1
            yield file_format.split_document(content)
        elif kind == _ENTRIES:
            entries.extend(_decode_entries(content))
        elif kind == END:
            end = json.loads(content)
    if (end["documents"], end["entries"]) != (count, len(entries)):
        raise DamagedData(
            f"the log segment is incomplete: it contains {count} documents and {len(entries)} "
            f"entries, but its end record lists {end}"
        )


def _decode_entries(chunk: bytes) -> Iterator[Committed]:
    offset = 0
    while offset < len(chunk):
        numbers = []
        for size in _HEADER_FIELD_BYTES:
            numbers.append(int.from_bytes(chunk[offset : offset + size], "big"))
            offset += size
        index, term, length = numbers
        yield Committed(index, term, chunk[offset : offset + length])
        offset += length
