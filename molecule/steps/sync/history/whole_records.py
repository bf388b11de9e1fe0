"""Keep the fields that a mapping does not use, before their record or line is deleted."""

from collections.abc import Collection, Sequence
from typing import Any, Final

from molecule.component.sync.sides import SyncRecord, SyncSide, SyncWrite, WholeRecord
from molecule.component.sync.stored_children import line_writes
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError
from molecule.model.sync.history import NOT_KEPT, UNMAPPED
from molecule.model.sync.links import SIDES, Values, WriteKind
from molecule.steps.sync.pairing import Attempt, Pairing, batches, is_outage

_RECORD_BYTES_MAX: Final = 1024 * 1024
"""It is below the limit at which the link store would refuse the deletion."""
RECORDS_PER_READ: Final = 100
Obstacles = list[tuple[Attempt, StepError]]
"""The attempts whose write would destroy values that the history cannot get, with the reason."""


async def read_whole(
    side: SyncSide, records: Sequence[SyncRecord]
) -> list[WholeRecord | StepError]:
    """Read records whole, or else each half of them, because long values can exceed a timeout."""
    try:
        return list(await side.whole(records)) if records else []
    except StepError as error:
        if is_outage(error):
            raise
        if not (half := len(records) // 2):
            return [error]
    return await read_whole(side, records[:half]) + await read_whole(side, records[half:])


async def complete_deletions(
    pairing: Pairing, writes: Sequence[tuple[Attempt, SyncWrite]]
) -> Obstacles:
    """Put each whole record or stored line that writes will delete into their former values."""
    obstacles: Obstacles = []
    for side in SIDES:
        own = pairing.sides[side]
        due = [
            (attempt, intent, intent.former, write.current)
            for attempt, write in writes
            if (intent := attempt.link.intent)
            and intent.side == side
            and intent.former
            and write.current
            and (write.kind is WriteKind.DELETE or _removed_lines(pairing, side, write))
        ]
        has_lines = any(one[1].kind is not WriteKind.DELETE for one in due)
        assigned = await own.assigned_fields() if has_lines else None
        for some in batches(due, min(RECORDS_PER_READ, pairing.batch_size)):
            wholes = await read_whole(own, [record for *_, record in some])
            for (attempt, intent, former, record), whole in zip(some, wholes, strict=True):
                if isinstance(whole, StepError):
                    obstacles.append((attempt, whole))
                    continue
                if not whole.unread and whole.values is record.values:
                    continue
                values = kept_values(record, whole)
                if intent.kind is not WriteKind.DELETE:
                    names = [one.name for one in own.fields.children]
                    values = _with_lines(former.values, names, record, values, assigned or ())
                attempt.link.intent = intent._replace(former=former._replace(values=values))
    return obstacles


def _removed_lines(pairing: Pairing, side: int, write: SyncWrite) -> bool:
    lists = (one.lists[side] for one in pairing.rules.children)
    return any(line_writes(write, one.name, WriteKind.DELETE) for one in lists if one.is_stored)


def _with_lines(
    former: Values,
    lists: Sequence[str],
    record: SyncRecord,
    whole: Values,
    assigned: Collection[str],
) -> Values:
    """Add the unmapped fields of each line among the former values of an update."""
    values = dict(former)
    # A former line is the very object that the record has.
    names = {id(line): name for name, line in former.items()}
    for own in lists:
        lacking = [one for one in whole.get(NOT_KEPT, ()) if one.startswith(f"{own}[].")]
        for line, whole_line in zip(record.values[own], whole[own], strict=True):
            if name := names.get(id(line)):
                kept = {k: v for k, v in whole_line.items() if f"{own}[].{k}" not in assigned}
                values[UNMAPPED + name] = {**kept, NOT_KEPT: lacking} if lacking else kept
    return values


def kept_values(record: SyncRecord, whole: WholeRecord) -> Values:
    """Return a record without the largest unmapped fields that do not fit, and name them."""
    values = dict(whole.values)
    left_out = [*whole.unread, *values.pop(NOT_KEPT, ())]
    holders: dict[str, tuple[str, list[dict[str, Any]]]] = {}
    for name, value in list(values.items()):
        if name not in record.values:
            holders[name] = (name, [values])
        elif isinstance(value, list) and value and value != record.values[name]:
            lines = values[name] = [dict(one) for one in value]
            added = set[str]().union(*lines).difference(*record.values[name])
            holders |= {f"{name}[].{field}": (field, lines) for field in sorted(added)}
    sizes = {
        label: sum(_size({field: one.get(field)}) for one in rows)
        for label, (field, rows) in holders.items()
    }
    excess = _size(record.values) + sum(sizes.values()) - _RECORD_BYTES_MAX
    for label in sorted(sizes, key=sizes.__getitem__, reverse=True):
        if excess <= 0:
            break
        field, rows = holders[label]
        for one in rows:
            one.pop(field, None)
        excess -= sizes[label]
        left_out.append(label)
    return {**values, NOT_KEPT: left_out} if left_out else values


def _size(values: Values) -> int:
    try:
        return len(lossless_json.dumps(values))
    except TypeError, ValueError:  # A value that cannot be stored is left out like a large one.
        return _RECORD_BYTES_MAX + 1
