"""Warn about each new copy of a record or line that lacks the values of its deleted former copy.

`former_copies` restores those values where it can. Polls also search on behalf of events.
"""

from collections.abc import Hashable, Iterator
from contextlib import suppress
from typing import Final

from molecule.component.sync.line_lists import as_line
from molecule.component.sync.rules import RecordRules
from molecule.component.sync.values import match_key
from molecule.model.errors import StepError
from molecule.model.sync.history import KEEP, UNMAPPED, Entry, Selection
from molecule.model.sync.links import SIDE_NAMES, SIDES, Status, Values, WriteKind
from molecule.steps.sync.history.former_copies import ENTRIES_MAX, record_key
from molecule.steps.sync.history.recording import IDENTITY_LENGTH
from molecule.steps.sync.pairing import Pairing

_WARNINGS_MAX: Final = 5


async def warn(pairing: Pairing, status: Status) -> None:
    """Report the copies since the previous poll that have replaced a deleted one."""
    rules = pairing.rules
    deletes = any(one.action in ("delete", "set") for one in rules.on_delete)
    if not (pairing.keeps_history and rules.asks_about_restores and (deletes or rules.children)):
        return
    found = await _replacements(pairing, status.copies_checked_ms, deletes=deletes)
    status.copies_checked_ms = pairing.now_ms()
    warnings = list(dict.fromkeys(_message(rules.name, *one) for one in found))
    pairing.evidence.warnings += warnings[:_WARNINGS_MAX]
    if (further := len(warnings) - _WARNINGS_MAX) > 0:
        pairing.evidence.warnings.append(
            f"warning: the same applies to {further:,} more of {rules.name}, see the sync's history"
        )


async def _replacements(
    pairing: Pairing, after_ms: int, *, deletes: bool
) -> list[tuple[Entry, Entry]]:
    """Return each new write that has added something, with the write that had removed it."""
    rules, count = pairing.rules, 0
    added: dict[Hashable, Entry] = {}
    updated: set[tuple[int, str]] = set()
    found: list[tuple[Entry, Entry]] = []
    async for _, entry in pairing.store.history(rules.name, Selection()):
        count += 1
        if entry.at_ms <= after_ms and not added:
            break
        if count > ENTRIES_MAX:
            # New lines are routine, and a first run has no earlier deletions.
            if after_ms and any(one.kind == WriteKind.CREATE for one in added.values()):
                pairing.evidence.warnings.append(
                    f"warning: only the newest {ENTRIES_MAX:,} writes of {rules.name} were "
                    "searched for deleted copies of its new records. If one has come back after "
                    "an earlier deletion, take its unmapped fields from the sync's history"
                )
            break
        if entry.kind == KEEP:
            continue
        if entry.is_erased or entry.identity != rules.identity[:IDENTITY_LENGTH]:
            continue
        if entry.kind == WriteKind.UPDATE:
            # Reading the lines of every old entry would slow down each poll.
            if entry.at_ms > after_ms:
                updated.add((entry.side, str(entry.ids[entry.side])))
            elif (entry.side, str(entry.ids[entry.side])) not in updated:
                continue
            gained = list(_lines(rules, entry, entry.after, entry.before))
            lost = list(_lines(rules, entry, entry.before, entry.after))
        elif entry.kind == WriteKind.CREATE:
            gained, lost = [_record(rules, entry, 1 - entry.side)] if deletes else [], []
        else:
            gained, lost = [], [_record(rules, entry, side) for side in SIDES]
        replacing = [added.pop(key) for key in lost if key in added]
        found += [(one, entry) for one in replacing if not entry.is_undo]
        for key in gained:
            added.pop(key, None)  # Any earlier deletion concerns this copy, not the later one.
            if entry.at_ms > after_ms and not entry.is_undo and entry.replaces is None:
                added[key] = entry
    return found


def _record(rules: RecordRules, entry: Entry, origin: int) -> Hashable:
    return record_key(rules, entry.keys, origin, entry.ids[origin])


def _lines(rules: RecordRules, entry: Entry, values: Values, other: Values) -> Iterator[Hashable]:
    """Identify the lines that `other` lacks, unless a new copy gets their unmapped values."""
    side = entry.side
    # A line with only a key, such as a tag, comes and goes.
    for child in (one for one in rules.children if one.by_name.keys() - set(one.match)):
        start, is_stored = f"{child.lists[side].name}[", child.lists[side].is_stored
        for name, line in values.items() if is_stored else ():
            is_lacking = name.startswith(start) and line is not None and other.get(name) is None
            if is_lacking and UNMAPPED + name not in values:
                with suppress(StepError):
                    mapped = [one.read[side](as_line(line)) for one in child.by_name.values()]
                    yield side, str(entry.ids[side]), child.name, match_key(mapped)


def _message(record: str, new: Entry, removal: Entry) -> str:
    side, run = new.side, f"execution {removal.execution}" if removal.execution else "the sync"
    subject = f"warning: {record} {new.ids[side]} at the {SIDE_NAMES[side]}"
    if new.kind == WriteKind.UPDATE:
        return (
            f"{subject} has received a line again that {run} had removed, with only the mapped "
            "fields, so take any others from the sync's history"
        )
    message = (
        f"{subject} is a new copy that may lack unmapped values, and replaces {removal.ids[side]}"
    )
    if removal.side == side and removal.kind == WriteKind.DELETE:
        message += f", which {run} had deleted and whose other fields are in the sync's history"
    return f"{message}. If a trash or a view only hides that copy, merge the two"
