"""Recover a journal at startup, distinguishing a torn final write from corruption.

Each write starts with a MARK record, and starts only after the previous write was synced. Invalid
data that is followed by a valid MARK was therefore once durable. That is corruption, and the node
must not start. Invalid data after the last MARK belongs to the final write, which may or may not
have been synced. It is truncated, and the journal is marked as needing repair.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import pairwise

from molecule.model.errors import DamagedData
from molecule.raft import records
from molecule.raft.configuration import decode_all
from molecule.raft.journal import Journal, Segment, opening_of, segment_name, segment_number
from molecule.raft.log import Log
from molecule.raft.outbox import SnapshotMark
from molecule.raft.ports import Files
from molecule.raft.records import (
    HEADER_BYTES,
    RECORD_BYTES,
    Kind,
    NewerFormat,
    Record,
    SegmentHeader,
)
from molecule.raft.settings import Bounds

_ADVICE = (
    "Do not edit or delete individual files. If the other voters are healthy, remove "
    "this node from the cluster, empty its data directory and join it again"
)

_TORN = b"\xff"
"""A byte that no valid segment header starts with."""


@dataclass(slots=True)
class _State:
    """The journal state that replay has reconstructed so far."""

    log: Log
    term: int
    voted_for: str | None
    is_doubtful: bool
    end: int
    last_mark: int = 0
    is_opened: bool = False
    """Whether the last segment records the configurations that were set in earlier segments."""
    segments: list[Segment] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class _Tear:
    """The first location that holds neither a valid record nor zeros."""

    segment: int
    offset: int
    position: int


def open_journal(files: Files, *, bounds: Bounds | None = None, where: str = "journal") -> Journal:
    """Open a journal and truncate it after its last valid record.

    Raises DamagedData or OSError.
    """
    bounds = bounds or Bounds()
    numbers = _numbers(files, where)
    contents = {number: files.read(segment_name(number)) for number in numbers}
    state, tear = _replay(contents, numbers, where)
    if tear is not None:
        _refuse_damage(contents, state, tear, where)
        place = _doubt_first(files, contents, state, tear)
        _cut(files, contents, place, bounds, is_recorded=state.is_doubtful)
    else:
        _remove_unused(files, contents, state, bounds)
    _make_durable(files, contents, state)
    journal = Journal(files, bounds, log=state.log, segments=state.segments, end=state.end)
    journal.term, journal.voted_for = max(state.term, state.log.last_term), state.voted_for
    if state.log.last_term > state.term:
        journal.voted_for = None
    # This also sets the flag in the header of a new segment that starts with the DOUBT record.
    journal.is_doubtful = state.is_doubtful or tear is not None
    used = state.segments[-1].number
    is_next_kept = tear is None or tear.segment == used
    if is_next_kept and len(contents.get(used + 1, b"")) == bounds.segment_bytes:
        journal.adopt_spare(used + 1)
    states = bool(state.log.configurations) and not state.is_opened
    if tear is not None or states:
        _record(journal, doubts=tear is not None and not state.is_doubtful, states=states)
    return journal


def _record(journal: Journal, *, doubts: bool, states: bool) -> None:
    """Record that the tail was truncated, and rewrite an opening record that was never synced."""
    # Allocate only if necessary, so that a full disk does not prevent the node from starting.
    allocation = journal.take_allocation() if journal.is_at_end else None
    if allocation is not None:
        allocation.run()
        journal.allocated()
    if doubts:
        journal.doubt()
    if states:
        journal.state_configurations()
    write = journal.take_write()
    if write is not None:
        write.run()
        journal.synced(write.position)


def _numbers(files: Files, where: str) -> list[int]:
    numbers = [number for name in files.names() if (number := segment_number(name)) is not None]
    if not numbers:
        raise DamagedData(f"{where} contains no journal segments. {_ADVICE}.", file=where)
    gap = next((low for low, high in pairwise(numbers) if high != low + 1), None)
    if gap is not None:
        missing = segment_name(gap + 1)
        raise DamagedData(f"{where}/{missing} is missing. {_ADVICE}.", file=missing)
    return numbers


def _replay(
    contents: dict[int, bytes], numbers: list[int], where: str
) -> tuple[_State, _Tear | None]:
    state: _State | None = None
    for number in numbers:
        data = contents[number]
        if state is not None and records.is_blank(data):
            later = (contents[other] for other in numbers if other > number)
            return state, None if all(map(records.is_blank, later)) else _tear_before(
                state, contents
            )
        header = _header(data, segment_name(number), where)
        if header is None or (state is not None and not _follows(state, header, data)):
            if state is None:
                raise DamagedData(
                    f"{where}/{segment_name(number)} is corrupt at offset 0: its header "
                    f"is not valid. {_ADVICE}.",
                    file=segment_name(number),
                    offset=0,
                )
            return state, _tear_before(state, contents)
        if state is None:
            state = _State(
                log=Log(SnapshotMark(header.base_index, header.base_term)),
                term=header.term,
                voted_for=header.voted_for,
                is_doubtful=header.is_doubtful,
                end=0,
            )
        state.segments.append(Segment(number, header.base_position, header.base_index, len(data)))
        # If a truncation was recorded in a new segment, only its header may have reached the disk.
        state.is_doubtful = header.is_doubtful
        state.end = header.base_position + HEADER_BYTES
        state.is_opened = not state.log.configurations
        for record in records.records_from(data, header.base_position):
            _REPLAY[record.kind](state, record)
            state.end = record.end
        offset = state.end - header.base_position
        if not records.is_blank(data, offset):
            return state, _Tear(number, offset, state.end)
    if state is None:
        raise DamagedData(f"{where} contains only blank segments. {_ADVICE}.", file=where)
    return state, None


def _header(data: bytes, name: str, where: str) -> SegmentHeader | None:
    try:
        return records.decode_header(data)
    except NewerFormat as newer:
        raise DamagedData(
            f"{where}/{name} has journal format {newer.version}, but this version of "
            f"Molecule reads only formats up to {records.FORMAT_VERSION}. Run the version "
            "that wrote it, or a later one.",
            file=name,
            format=newer.version,
        ) from None


def _follows(state: _State, header: SegmentHeader, data: bytes) -> bool:
    last = state.segments[-1]
    first = records.decode_record(data, HEADER_BYTES, header.base_position)
    return (
        # The write that starts a segment contains more than just the header.
        (first is not None or records.is_blank(data, HEADER_BYTES))
        and header.base_position == last.base_position + last.size_bytes
        and header.previous_end == state.end
        and header.base_index == state.log.last_index
    )


def _tear_before(state: _State, contents: dict[int, bytes]) -> _Tear:
    """Return a tear at the end of the valid records, for when the next segment does not fit."""
    last = state.segments[-1]
    offset = state.end - last.base_position
    return _Tear(last.number, min(offset, len(contents[last.number])), state.end)


def _refuse_damage(contents: dict[int, bytes], state: _State, tear: _Tear, where: str) -> None:
    name = segment_name(tear.segment)
    base = tear.position - tear.offset
    # A MARK at this offset belongs to the write that starts the segment, and would vouch for
    # everything before it.
    begun = HEADER_BYTES + len(opening_of(state.log.configurations, 0))
    for number in range(tear.segment, max(contents) + 1):
        data = contents[number]
        offset = tear.offset if number == tear.segment else HEADER_BYTES
        marks = records.marks_after(data, offset, base)
        if number == tear.segment + 1 and not _has_room(contents, tear):
            marks = [mark for mark in marks if mark != base + begun]
        if marks:
            raise DamagedData(
                f"{where}/{name} is corrupt at offset {tear.offset}. This is not a torn "
                f"write: a sync mark at position {marks[-1]} shows that the data was once "
                f"durable. {_ADVICE}.",
                file=name,
                offset=tear.offset,
            )
        base += len(data)


def _has_room(contents: dict[int, bytes], tear: _Tear) -> bool:
    """Return whether the smallest possible record fits in the segment at the tear."""
    return tear.offset + RECORD_BYTES <= len(contents[tear.segment])


def _doubt_first(files: Files, contents: dict[int, bytes], state: _State, tear: _Tear) -> _Tear:
    """Write a DOUBT record at the tear, and return the location just after it.

    This comes before truncation, because a crash during truncation would otherwise leave a journal
    that looks intact.
    """
    if not _has_room(contents, tear):
        return tear
    name, data = segment_name(tear.segment), contents[tear.segment]
    record = records.encode_record(Kind.DOUBT, b"", tear.position)
    offset = tear.offset + len(record)
    files.write(name, tear.offset, record)
    files.sync(name)
    contents[tear.segment] = data[: tear.offset] + record + data[offset:]
    state.end, state.is_doubtful = tear.position + len(record), True
    return _Tear(tear.segment, offset, state.end)


def _cut(
    files: Files, contents: dict[int, bytes], tear: _Tear, bounds: Bounds, *, is_recorded: bool
) -> None:
    """Zero everything from the tear onwards, keeping the next segment as the spare.

    On a full disk, no other spare could be allocated for future terms and marks. Until a DOUBT
    record is written, the spare's first byte marks the journal as torn.
    """
    first = b"" if is_recorded else _TORN
    for number in sorted(contents, reverse=True):
        if number > tear.segment:
            written = len(contents[number].rstrip(b"\0"))
            if number > tear.segment + 1 or len(contents[number]) != bounds.segment_bytes:
                files.remove(segment_name(number))
            elif written:
                files.write(segment_name(number), 0, first.ljust(written, b"\0"))
                files.sync(segment_name(number))
    name = segment_name(tear.segment)
    files.write(name, tear.offset, bytes(len(contents[tear.segment]) - tear.offset))
    files.sync(name)


def _make_durable(files: Files, contents: dict[int, bytes], state: _State) -> None:
    """Rewrite and sync everything after the last MARK.

    That data may have been read from the page cache. A killed process may not have synced it, and
    after a failed sync the kernel treats pages as clean that never reached the disk.
    """
    for segment in state.segments:
        start = max(state.last_mark - segment.base_position, 0)
        stop = min(state.end - segment.base_position, segment.size_bytes)
        if start < stop:
            files.write(segment.name, start, contents[segment.number][start:stop])
            files.sync(segment.name)


def _remove_unused(files: Files, contents: dict[int, bytes], state: _State, bounds: Bounds) -> None:
    """Delete unused segments, except a spare of the expected size."""
    used = state.segments[-1].number
    for number in sorted(contents, reverse=True):
        is_spare = number == used + 1 and len(contents[number]) == bounds.segment_bytes
        if number > used and not is_spare:
            files.remove(segment_name(number))


def _entry(state: _State, record: Record) -> None:
    index, term, command = records.decode_entry(record.payload)
    state.log.add((command, index, term), record.end)


def _term(state: _State, record: Record) -> None:
    state.term, state.voted_for = records.decode_term(record.payload)


def _cut_record(state: _State, record: Record) -> None:
    state.log.cut_from(records.decode_index(record.payload))


def _mark(state: _State, record: Record) -> None:
    state.last_mark = record.position


def _doubt(state: _State, _record: Record) -> None:
    state.is_doubtful = True


def _trust(state: _State, _record: Record) -> None:
    state.is_doubtful = False


def _configurations(state: _State, record: Record) -> None:
    state.log.configurations = decode_all(record.payload)
    state.is_opened = True


_REPLAY: dict[Kind, Callable[[_State, Record], None]] = {
    Kind.ENTRY: _entry,
    Kind.TERM: _term,
    Kind.CUT: _cut_record,
    Kind.MARK: _mark,
    Kind.DOUBT: _doubt,
    Kind.TRUST: _trust,
    Kind.CONFIGURATIONS: _configurations,
}
