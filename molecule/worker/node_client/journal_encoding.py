"""Convert the parts of a record journal to messages that fit in log entries."""

from collections.abc import Iterator, Sequence

from molecule.config import Limits
from molecule.data.record_journal import id_ranges
from molecule.data.record_journal.journal import JournalPart
from molecule.wire.v1 import commands_pb2 as c


def size_bytes(parts: Sequence[JournalPart]) -> int:
    """Return the total size of these parts."""
    return sum(len(part.content) for part in parts)


def fits_inline(parts: Sequence[JournalPart], limits: Limits) -> bool:
    """Return whether the parts can share a log entry with a timeline and dead letters."""
    return size_bytes(parts) <= limits.entry_bytes_max // 16


def inline(parts: Sequence[JournalPart], limits: Limits) -> list[c.JournalPart]:
    """Return the messages for the committing command. Parts that do not fit must be staged."""
    if fits_inline(parts, limits):
        return [_message(number, part) for number, part in enumerate(parts)]
    return [c.JournalPart(number=len(parts))]


def staged(parts: Sequence[JournalPart], limits: Limits) -> Iterator[list[c.JournalPart]]:
    """Yield all parts in groups, one for each log entry."""
    group: list[c.JournalPart] = []
    group_bytes = 0
    for number, part in enumerate(parts):
        if group and group_bytes + len(part.content) > limits.entry_bytes_max // 4:
            yield group
            group, group_bytes = [], 0
        group.append(_message(number, part))
        group_bytes += len(part.content)
    yield group


def _message(number: int, part: JournalPart) -> c.JournalPart:
    first_id, last_id = id_ranges.of_part(part.content)
    return c.JournalPart(
        number=number,
        content=part.content,
        key_bytes=len(part.keys),
        first_id=first_id,
        last_id=last_id,
    )
