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

from molecule.raft import records
from molecule.raft.records import HEADER_BYTES, RECORD_BYTES, Kind, Record

_SHARES: Final = (0.1, 0.5, 0.9)
"""The fractions of a file that remain after truncation."""
_TELLING_BYTES: Final = 24
"""A value of at least this length does not occur elsewhere in the file by chance."""


class NothingToDamage(Exception):
    """The data to be damaged is not on the disk yet."""


@dataclass(frozen=True, slots=True)
class Place:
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


def segments(data: Path) -> list[Place]:
    """Return the journal segments that have a valid header, in order."""
    found = []
    for path in sorted((generation(data) / "journal").glob("*.segment")):
        content = path.read_bytes()
        header = records.decode_header(content)
        if header is not None:
            held = tuple(records.records_from(content, header.base_position))
            found.append(Place(path, header.base_position, held))
    return found


def doubts(data: Path) -> int:
    """Return the end position of the newest doubt record, or 0 if there is none.

    A doubt record marks that the tail of the journal was lost.
    """
    every = [record for place in segments(data) for record in place.records]
    return max((record.end for record in every if record.kind is Kind.DOUBT), default=0)


def torn_tail(rng: random.Random, data: Path) -> str:
    """Simulate a torn write by zeroing the second half of the last record."""
    place = _last(data)
    last = place.records[-1]
    half = (last.end - last.position) // 2
    kept = rng.randint(RECORD_BYTES // 2, max(half, RECORD_BYTES // 2))
    _overwrite(place.path, place.offset(last) + kept, bytes(last.end - last.position - kept))
    return f"{place.path.name}: its last record ends after {kept} bytes"


def flipped_in_journal(rng: random.Random, data: Path) -> str:
    """Flip one bit in a durable record, which is one that a complete mark follows."""
    places = segments(data)
    marks = [record.position for each in places for record in each.records if _is_mark(record)]
    durable = [
        (place, record)
        for place in places
        for record in place.records
        if record.payload and record.end <= max(marks, default=0)
    ]
    if not durable:
        raise NothingToDamage("no journal record is followed by a mark")
    place, record = rng.choice(durable)
    offset = place.offset(record) + RECORD_BYTES + rng.randrange(len(record.payload))
    before = place.path.read_bytes()[offset]
    _overwrite(place.path, offset, bytes([before ^ 1 << rng.randrange(8)]))
    return f"{place.path.name}: one bit at offset {offset}"


def journal_is_gone(_rng: random.Random, data: Path) -> str:
    """Delete the journal directory."""
    shutil.rmtree(generation(data) / "journal")
    return "journal"


def current_is_gone(_rng: random.Random, data: Path) -> str:
    """Delete the file that names the active generation."""
    (data / "CURRENT").unlink()
    return "CURRENT"


def identity_is_gone(_rng: random.Random, data: Path) -> str:
    """Delete the identity file."""
    (data / "identity.json").unlink()
    return "identity.json"


def snapshot_cut_short(rng: random.Random, data: Path) -> str:
    """Checkpoint the state database and truncate it."""
    state = _whole_state(data)
    size = int(state.stat().st_size * rng.choice(_SHARES))
    with state.open("r+b") as file:
        file.truncate(size)
    return f"{state.name}: {size} bytes are left"


def flipped_in_snapshot(rng: random.Random, data: Path) -> str:
    """Flip one bit in a row of the state database, leaving its page structure valid."""
    state = _whole_state(data)
    with closing(sqlite3.connect(state)) as database:
        rows = database.execute("SELECT table_name, value FROM snapshot").fetchall()
    content = state.read_bytes()
    # Large values span several pages, and free pages can hold copies of a value. Each search scans
    # the whole file, so stop at the first suitable row.
    telling = (
        (table, value)
        for table, value in rng.sample(rows, len(rows))
        if len(value) >= _TELLING_BYTES and content.count(value) == 1
    )
    found = next(telling, None)
    if found is None:
        raise NothingToDamage("the state has no row yet that can be located uniquely in its file")
    table, value = found
    offset = content.index(value) + rng.randrange(len(value))
    _overwrite(state, offset, bytes([content[offset] ^ 1 << rng.randrange(8)]))
    return f"{state.name}: one bit of a row of {table} at offset {offset}"


Wound = Callable[[random.Random, Path], str]

MENDED: Final[Mapping[str, Wound]] = {"torn tail": torn_tail}
"""Damage that the node repairs: it truncates the journal, records that, and refetches from its
peers.
"""

REFUSED: Final[Mapping[str, Wound]] = {
    "flipped bit in the journal": flipped_in_journal,
    "lost journal": journal_is_gone,
    "lost CURRENT": current_is_gone,
    "lost identity": identity_is_gone,
    "snapshot cut short": snapshot_cut_short,
    "flipped bit in the snapshot": flipped_in_snapshot,
}
"""Damage after which the node refuses to start and logs the reason."""


def _is_mark(record: Record) -> bool:
    return record.kind is Kind.MARK


def _last(data: Path) -> Place:
    held = [place for place in segments(data) if place.records]
    if not held:
        raise NothingToDamage("the journal holds no record")
    return held[-1]


def _whole_state(data: Path) -> Path:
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
