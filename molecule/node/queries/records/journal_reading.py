"""Load only the journal parts that concern some records, and build the journeys of those."""

import asyncio
from collections.abc import Iterable, Sequence
from typing import Final

from molecule.data.record_journal import id_ranges, journal
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Heading, JournalWriter, Kind
from molecule.data.record_journal.journeys import journeys
from molecule.data.record_journal.outcomes import Journey
from molecule.model.runtime.journal_rows import JournalRow
from molecule.storage.records.queries import PartName, RecordQueries

_PARTS_MAX: Final = 30_000
_BYTES_MAX: Final = 64 * 1024 * 1024
_RANGES_MAX: Final = 200
_ONE_RECORD_KEY_BYTES: Final = 1_024
"""The keys of a single record may share their part with its events."""
_STAND_IN: Final = journal.key_digest("", "")


async def read_journeys(
    records: RecordQueries,
    origin: str,
    digest: bytes,
    *,
    limit: int | None = None,
    located: Sequence[PartName] = (),
) -> tuple[list[Journey], bool]:
    """Return the journeys of a family's records with a key, and whether all parts were read."""
    keyed = await records.parts_with_key(origin, digest, bytes_max=_BYTES_MAX, located=located)
    is_whole = _size_bytes(keyed) < _BYTES_MAX
    keyed = await records.committed(keyed)
    names = await asyncio.to_thread(_ids_with_key, keyed, digest)
    parts, is_complete = await _parts_about(records, origin, names, keyed, key_bytes_max=0)
    return await asyncio.to_thread(journeys, parts, digest, limit=limit), is_complete and is_whole


async def read_input_journey(records: RecordQueries, origin: str) -> Journey | None:
    """Return the journey of an execution's only input document, whichever keys it has."""
    parts, is_complete = await _parts_about(
        records, origin, {""}, (), key_bytes_max=_ONE_RECORD_KEY_BYTES
    )
    entries = journal.entries(parts[0][1]) if parts and is_complete else ()
    inputs = [entry.ids for entry in entries if entry.heading.kind == Kind.INPUT]
    if sum(map(len, inputs)) != 1:
        return None
    writer = JournalWriter()
    writer.add(Heading(Kind.KEYS, ""), IdList.of([inputs[0][0]]), keys=_STAND_IN)
    parts.insert(0, (origin, writer.take()[0].content))
    return (await asyncio.to_thread(journeys, parts, _STAND_IN))[0]


async def _parts_about(
    records: RecordQueries,
    origin: str,
    names: set[str],
    known: Sequence[JournalRow],
    *,
    key_bytes_max: int,
) -> tuple[list[tuple[str, bytes]], bool]:
    """Return the parts about some documents, and about those into which they were combined."""
    rows, followed = {row[:3]: row for row in known}, set[str]()
    size_bytes, is_complete = 0, True
    while names and is_complete:
        followed |= names
        ranges = set(map(id_ranges.of_id, names))
        async for row in records.parts_about(
            origin, ranges, key_bytes_max=key_bytes_max, limit=2 * _PARTS_MAX
        ):
            size_bytes += 0 if row[:3] in rows else len(row.content)
            rows[row[:3]] = row
            if not (is_complete := len(rows) < _PARTS_MAX and size_bytes < _BYTES_MAX):
                break
        names = await asyncio.to_thread(_combined_into, rows.values(), names) - followed
    ordered = await records.committed(rows.values())
    return [(row.execution, row.content) for row in ordered], is_complete


def _size_bytes(rows: Iterable[JournalRow]) -> int:
    return sum(len(row.content) for row in rows)


def _ids_with_key(rows: Iterable[JournalRow], digest: bytes) -> set[str]:
    """Return the ids that have a key. Instead of very many, return the ancestor of all ids."""
    names: set[str] = set()
    for entry in (entry for row in rows for entry in journal.entries(row.content)):
        names.update(entry.with_key(digest))
        if len(names) > _RANGES_MAX:
            return {""}
    return names


def _combined_into(rows: Iterable[JournalRow], names: set[str]) -> set[str]:
    if "" in names:
        return set()
    combined = {
        entry.into[index]
        for row in rows
        for entry in journal.entries(row.content)
        if entry.heading.kind == Kind.COMBINED
        for name in names
        for index in entry.related(name)
        if entry.into is not None
    }
    return combined if len(combined) <= _RANGES_MAX else {""}
