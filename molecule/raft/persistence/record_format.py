"""The binary format of journal records and segment headers.

`journal.py` handles files, the order of segments and the meaning of records. A record is valid only
if its checksum matches. The checksum covers the record's position, so a write that landed at the
wrong offset is also detected as corruption.
"""

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

import google_crc32c

FORMAT_VERSION: Final = 1
SEGMENT_MAGIC: Final = b"MOLJRNL\0"
HEADER_BYTES: Final = 512
RECORD_MAGIC: Final = b"\xf5MR\x01"

_HEADER: Final = struct.Struct("<8sIIQQQQQBB")
_RECORD: Final = struct.Struct("<4sIIB3x")
_POSITION: Final = struct.Struct("<Q")
_ENTRY: Final = struct.Struct("<QQ")
RECORD_BYTES: Final = _RECORD.size
_ALIGNMENT: Final = 8


class Kind(IntEnum):
    """The type of a journal record."""

    ENTRY = 1
    TERM = 2
    CUT = 3
    """The log was truncated from this index onwards."""
    MARK = 4
    """Everything before this record was durable when the record was written."""
    DOUBT = 5
    """Entries that may have been acknowledged were lost, for example in a torn write."""
    TRUST = 6
    """A leader has resent all committed entries since the last DOUBT record."""
    CONFIGURATIONS = 7
    """All configurations known at this position, because earlier segments may be deleted."""


_KINDS: Final = frozenset(int(kind) for kind in Kind)


@dataclass(frozen=True, slots=True)
class Record:
    """A valid record. `end` is the position just after it."""

    kind: Kind
    payload: bytes
    position: int
    end: int


@dataclass(frozen=True, slots=True)
class SegmentHeader:
    """The state of the journal when a segment was started."""

    # Known limit: the header has no data directory ID, so a single segment copied from another
    # voter, or from an earlier directory of the same node, is not detected.

    base_position: int
    previous_end: int
    """The position at which the last record of the previous segment ended."""
    base_index: int
    base_term: int
    term: int
    voted_for: str | None
    is_doubtful: bool


class NewerFormat(Exception):
    """The file was written by a later version of Molecule."""

    def __init__(self, version: int) -> None:
        super().__init__(f"format version {version}")
        self.version = version


def record_bytes(payload_size: int) -> int:
    """Return the size of a record in a segment, including its header and padding."""
    return RECORD_BYTES + payload_size + -payload_size % _ALIGNMENT


def encode_record(kind: Kind, payload: bytes, position: int) -> bytes:
    """Encode a record that will be stored at `position`."""
    tail = _RECORD.pack(RECORD_MAGIC, 0, len(payload), kind)[8:]
    checksum: int = google_crc32c.value(_POSITION.pack(position) + tail + payload)
    padding = b"\0" * (-len(payload) % _ALIGNMENT)
    return RECORD_MAGIC + checksum.to_bytes(4, "little") + tail + payload + padding


def decode_record(data: bytes, offset: int, base_position: int) -> Record | None:
    """Decode the record at `offset` in a segment, or return None if it is not valid."""
    if offset + RECORD_BYTES > len(data):
        return None
    magic, checksum, length, kind = _RECORD.unpack_from(data, offset)
    end = offset + record_bytes(length)
    if magic != RECORD_MAGIC or end > len(data):
        return None
    payload = data[offset + RECORD_BYTES : offset + RECORD_BYTES + length]
    position = base_position + offset
    covered = _POSITION.pack(position) + data[offset + 8 : offset + RECORD_BYTES] + payload
    if google_crc32c.value(covered) != checksum or kind not in _KINDS:
        return None
    return Record(Kind(kind), payload, position, base_position + end)


def records_from(data: bytes, base_position: int) -> Iterator[Record]:
    """Yield the valid records of a segment in order, stopping at the first invalid one."""
    offset = HEADER_BYTES
    while (record := decode_record(data, offset, base_position)) is not None:
        yield record
        offset = record.end - base_position


def marks_after(data: bytes, offset: int, base_position: int) -> list[int]:
    """Return the positions of all valid MARK records from `offset` on, skipping corrupt data."""
    positions = []
    candidate = data.find(RECORD_MAGIC, offset)
    while candidate >= 0:
        record = decode_record(data, candidate, base_position)
        if record is not None and record.kind is Kind.MARK:
            positions.append(record.position)
        candidate = data.find(RECORD_MAGIC, candidate + 1)
    return positions


def is_blank(data: bytes, offset: int = 0) -> bool:
    """Return whether `data` contains only zeros from `offset` on."""
    return data.count(0, offset) == len(data) - offset


def encode_header(header: SegmentHeader) -> bytes:
    """Encode a segment header."""
    vote = (header.voted_for or "").encode()
    body = (
        _HEADER.pack(
            SEGMENT_MAGIC,
            FORMAT_VERSION,
            0,
            header.base_position,
            header.previous_end,
            header.base_index,
            header.base_term,
            header.term,
            header.is_doubtful,
            len(vote),
        )
        + vote
    ).ljust(HEADER_BYTES, b"\0")
    checksum: int = google_crc32c.value(body[8:12] + body[16:])
    return body[:12] + checksum.to_bytes(4, "little") + body[16:]


def decode_header(data: bytes) -> SegmentHeader | None:
    """Decode a segment header, or return None if it is corrupt. Raises NewerFormat.

    The magic bytes, version field, checksum and header size must stay the same in all future
    versions.
    """
    if len(data) < HEADER_BYTES or data[:8] != SEGMENT_MAGIC:
        return None
    fields = _HEADER.unpack_from(data)
    version, checksum = fields[1], fields[2]
    if google_crc32c.value(data[8:12] + data[16:HEADER_BYTES]) != checksum:
        return None
    if version > FORMAT_VERSION:
        raise NewerFormat(version)
    base_position, previous_end, base_index, base_term, term, needs_repair, vote_size = fields[3:]
    vote = data[_HEADER.size : _HEADER.size + vote_size].decode()
    return SegmentHeader(
        base_position=base_position,
        previous_end=previous_end,
        base_index=base_index,
        base_term=base_term,
        term=term,
        voted_for=vote or None,
        is_doubtful=bool(needs_repair),
    )


def encode_entry(index: int, term: int, command: bytes) -> bytes:
    """Encode the payload of an ENTRY record."""
    return _ENTRY.pack(index, term) + command


def decode_entry(payload: bytes) -> tuple[int, int, bytes]:
    """Return the index, term and command in the payload of an ENTRY record."""
    index, term = _ENTRY.unpack_from(payload)
    return index, term, payload[_ENTRY.size :]


def encode_term(term: int, voted_for: str | None) -> bytes:
    """Encode the payload of a TERM record."""
    return _POSITION.pack(term) + (voted_for or "").encode()


def decode_term(payload: bytes) -> tuple[int, str | None]:
    """Return the term and vote in the payload of a TERM record."""
    return _POSITION.unpack_from(payload)[0], payload[_POSITION.size :].decode() or None


def encode_index(index: int) -> bytes:
    """Encode the payload of a CUT record."""
    return _POSITION.pack(index)


def decode_index(payload: bytes) -> int:
    """Return the index in the payload of a CUT record."""
    index: int = _POSITION.unpack_from(payload)[0]
    return index
