"""Turn the lines of an intent into the values that a side receives. This does no I/O."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from molecule.component.sync.children import ChildRule, Line
from molecule.component.sync.line_lists import PLAIN_FIELD, LineList, as_line
from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import LineWrite, SyncRecord
from molecule.model.sync.line_names import lines_in
from molecule.model.sync.links import SIDES, SOURCE, Intent, Values, WriteKind
from molecule.steps.sync.children.entries import OWN, lines_of


def written_lists(
    rules: RecordRules,
    intent: Intent,
    records: Sequence[SyncRecord | None],
    shown: Sequence[Values | None],
    former: Mapping[tuple[str, str], Values],
) -> dict[str, Any]:
    """Return each changed list: whole if it is nested, or else as the writes of its lines.

    `former` has the further values of new lines, by list and label.
    """
    values: dict[str, Any] = {}
    for child in rules.children:
        own, current = child.lists[intent.side], records[intent.side]
        if not (expected := lines_of(intent.expected, child)):
            # An application may show only the fields that it was given.
            is_shown = own.is_stored or own.omits_empty or child.owner == intent.side
            if intent.kind is WriteKind.CREATE and not is_shown:
                values[own.name] = []
            continue
        lines = [_by_label(child, side, records[side], shown[side]) for side in SIDES]
        writes = list(_line_writes(child, intent.side, expected, lines, former))
        values[own.name] = list_value(own, (current and own.items(current.values)) or [], writes)
    return values


def shows_lists(rules: RecordRules, side: int, record: SyncRecord) -> bool:
    """Return whether a write's response has every list, so that it can replace a read."""
    return all(one.lists[side].items(record.values) is not None for one in rules.children)


def _by_label(
    child: ChildRule, side: int, record: SyncRecord | None, shown: Values | None
) -> dict[str, Line]:
    if record is None or shown is None:
        return {}
    by_token, _ = child.lines(side, record.values)
    return {label: by_token[str(token)] for label, token in lines_in(shown, child.name).items()}


def _line_writes(
    child: ChildRule,
    side: int,
    expected: dict[str, dict[str, Any]],
    lines: Sequence[dict[str, Line]],
    former: Mapping[tuple[str, str], Values],
) -> Iterator[tuple[int, LineWrite]]:
    """Yield each write, with the position of the line that it changes."""
    for label, fields in expected.items():
        current, origin = lines[side].get(label), lines[1 - side].get(label)
        if fields.get(OWN, True) is None:
            if current:
                yield current.position, LineWrite(WriteKind.DELETE, {}, as_line(current.item))
            continue
        values = {} if current else dict(former.get((child.name, label), {}))
        for one in (child.by_name[name] for name in fields if name != OWN):
            back = one.back if side == SOURCE else None
            value = back(as_line(origin.item)) if back and origin else fields[one.name]
            if value is not None or current:  # A new line gets the application's defaults.
                values[one.written_as[side]] = one.spelled(side, value)
        if current:
            yield current.position, LineWrite(WriteKind.UPDATE, values, as_line(current.item))
        elif OWN in fields:
            yield -1, LineWrite(WriteKind.CREATE, values)


def list_value(
    own: LineList, items: Sequence[Any], writes: Sequence[tuple[int, LineWrite]]
) -> list[Any]:
    """Return what a side receives. A nested list keeps its order and its unmapped values."""
    if own.is_stored:
        return [write for _, write in writes]
    is_plain = own.is_plain and not any(isinstance(one, dict) for one in items)
    result = dict(enumerate(items))
    for number, (position, write) in enumerate(writes, len(items)):
        is_removal = write.kind is WriteKind.DELETE
        if is_removal and not own.removal:
            del result[position]
            continue
        line = write.current or {}
        for name, value in (own.removal if is_removal else write.values).items():
            line = with_value(line, name, value)
        result[number if position < 0 else position] = line.get(PLAIN_FIELD) if is_plain else line
    return list(result.values())


def with_value(holder: Any, name: str, value: Any) -> dict[str, Any]:
    """Return a copy of a line in which a possibly nested field is set."""
    fields = holder if isinstance(holder, dict) else {}
    first, _, rest = (name, "", "") if name in fields else name.partition(".")
    return {**fields, first: with_value(fields.get(first), rest, value) if rest else value}
