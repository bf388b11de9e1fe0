"""Provide functions that each damage one file in the data directory of a stopped node.

Invariant: the product claims to detect each kind of damage, so a node that starts without reporting
it has a bug.
"""

import random
import shutil
import sqlite3
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from molecule.raft.persistence import record_format
from molecule.raft.persistence.record_format import HEADER_BYTES, RECORD_BYTES, Kind, Record

_SHARES: Final = (0.1, 0.5, 0.9)
"""The fractions of a file that remain after truncation."""
_UNIQUE_BYTES: Final = 24
"""A value of at least this length does not occur elsewhere in the file by chance."""


class NothingToDamage(Exception):
    """The data to be damaged is not on the disk yet."""


@dataclass(frozen=True, slots=True)
class Segment:
    """A journal segment file and its records."""

    path: Path
    base_position: int
    records: tuple[Record, ...]

    def offset(self, record: Record) -> int:
        """Return the file offset at which a record starts."""
        return record.position - self.base_position


def generation(data: Path) -> Path:
    """Return the directory of the active generation."""
    try:
        current = (data / "CURRENT").read_text(encoding="ascii").strip()
    except FileNotFoundError:
        raise NothingToDamage("there is no generation yet") from None
    return data / "generations" / current


def segments(data: Path) -> list[Segment]:
    """Return the journal segments that have a valid header, in order."""
    parsed = []
    for path in sorted((generation(data) / "journal").glob("*.segment")):
        content = path.read_bytes()
        header = record_format.decode_header(content)
        if header is not None:
            held = tuple(record_format.records_from(content, header.base_position))
            parsed.append(Segment(path, header.base_position, held))
    return parsed


def last_doubt_position(data: Path) -> int:
    """Return the end position of the newest doubt record, or 0 if there is none.

    A doubt record marks that the tail of the journal was lost.
    """
    every = [record for segment in segments(data) for record in segment.records]
    return max((record.end for record in every if record.kind is Kind.DOUBT), default=0)


def tear_tail(rng: random.Random, data: Path) -> str:
    """Simulate a torn write by zeroing the second half of the last record."""
    segment = _last_segment(data)
    last = segment.records[-1]
    half = (last.end - last.position) // 2
    kept = rng.randint(RECORD_BYTES // 2, max(half, RECORD_BYTES // 2))
    _overwrite(segment.path, segment.offset(last) + kept, bytes(last.end - last.position - kept))
    return f"{segment.path.name}: its last record ends after {kept} bytes"


def flip_journal_bit(rng: random.Random, data: Path) -> str:
    """Flip one bit in a durable record, which is one that a complete mark follows."""
    journal_segments = segments(data)
    marks = [
        record.position for each in journal_segments for record in each.records if _is_mark(record)
    ]
    durable = [
        (segment, record)
        for segment in journal_segments
        for record in segment.records
        if record.payload and record.end <= max(marks, default=0)
    ]
    if not durable:
        raise NothingToDamage("no journal record is followed by a mark")
    segment, record = rng.choice(durable)
    offset = segment.offset(record) + RECORD_BYTES + rng.randrange(len(record.payload))
    before = segment.path.read_bytes()[offset]
    _overwrite(segment.path, offset, bytes([before ^ 1 << rng.randrange(8)]))
    return f"{segment.path.name}: one bit at offset {offset}"


def delete_journal(_rng: random.Random, data: Path) -> str:
    """Delete the journal directory."""
    shutil.rmtree(generation(data) / "journal")
    return "journal"


def delete_current(_rng: random.Random, data: Path) -> str:
    """Delete the file that names the active generation."""
    (data / "CURRENT").unlink()
    return "CURRENT"


def delete_identity(_rng: random.Random, data: Path) -> str:
    """Delete the identity file."""
    (data / "identity.json").unlink()
    return "identity.json"


def truncate_snapshot(rng: random.Random, data: Path) -> str:
    """Checkpoint the state database and truncate it."""
    state = _checkpointed_state(data)
    size = int(state.stat().st_size * rng.choice(_SHARES))
    with state.open("r+b") as file:
        file.truncate(size)
    return f"{state.name}: {size} bytes are left"


def flip_snapshot_bit(rng: random.Random, data: Path) -> str:
    """Flip one bit in a row of the state database, leaving its page structure valid."""
    state = _checkpointed_state(data)
    with closing(sqlite3.connect(state)) as database:
        rows = database.execute("SELECT table_name, value FROM snapshot").fetchall()
    content = state.read_bytes()
    # Large values span several pages, and free pages can hold copies of a value. Each search scans
    # the whole file, so stop at the first suitable row.
    unique_rows = (
        (table, value)
        for table, value in rng.sample(rows, len(rows))
        if len(value) >= _UNIQUE_BYTES and content.count(value) == 1
    )
    row = next(unique_rows, None)
    if row is None:
        raise NothingToDamage("the state has no row yet that can be located uniquely in its file")
    table, value = row
    offset = content.index(value) + rng.randrange(len(value))
    _overwrite(state, offset, bytes([content[offset] ^ 1 << rng.randrange(8)]))
    return f"{state.name}: one bit of a row of {table} at offset {offset}"


DamageFunction = Callable[[random.Random, Path], str]

REPAIRABLE: Final[Mapping[str, DamageFunction]] = {"torn tail": tear_tail}
"""Damage that the node repairs: it truncates the journal, records that, and refetches from its
peers.
"""

FATAL: Final[Mapping[str, DamageFunction]] = {
    "flipped bit in the journal": flip_journal_bit,
    "lost journal": delete_journal,
    "lost CURRENT": delete_current,
    "lost identity": delete_identity,
    "snapshot cut short": truncate_snapshot,
    "flipped bit in the snapshot": flip_snapshot_bit,
}
"""Damage after which the node refuses to start and logs the reason."""


def _is_mark(record: Record) -> bool:
    return record.kind is Kind.MARK


def _last_segment(data: Path) -> Segment:
    held = [segment for segment in segments(data) if segment.records]
    if not held:
        raise NothingToDamage("the journal holds no record")
    return held[-1]


def _checkpointed_state(data: Path) -> Path:
    """Checkpoint the WAL into the state database, so that the node reads what is damaged."""
    state = generation(data) / "state.db"
    if not state.exists():
        raise NothingToDamage("there is no state yet")
    with closing(sqlite3.connect(state)) as database:
        database.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    return state


def _overwrite(path: Path, offset: int, content: bytes) -> None:
    assert offset >= HEADER_BYTES or path.suffix != ".segment"
    with path.open("r+b") as file:
        file.seek(offset)
        file.write(content)
