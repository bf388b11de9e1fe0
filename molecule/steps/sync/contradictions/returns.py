"""Ask before replacing a copy that the sync has just deleted, if its record or line is back.

A new copy would lack the deleted one's ID and unmapped values, which the history still has.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from molecule.component.sync.children import ChildRule
from molecule.component.sync.values import all_stored, match_key
from molecule.model.sync.history import KEEP, Entry, Selection
from molecule.model.sync.links import SIDE_NAMES, Intent, Link, State, Values, WriteKind
from molecule.model.sync.trails import Doubt, Trail
from molecule.steps.sync.children.entries import OWN, RETURNED, entries, lines_of
from molecule.steps.sync.contradictions.former_values import regression
from molecule.steps.sync.history.former_copies import is_same_line
from molecule.steps.sync.history.recording import IDENTITY_LENGTH
from molecule.steps.sync.pairing import Attempt, Pairing

_RECENT_MS: Final = 3_600_000
"""The time before the previous poll in which a deletion counts as recent."""
_ENTRIES_MAX: Final = 10_000
_OLD_ENTRIES_MAX: Final = 100
"""A write with a lost response enters the history late, so one old entry does not end a search."""


async def hold_records(pairing: Pairing, attempts: Sequence[Attempt]) -> None:
    """Replace the create of a record whose copy the sync has just deleted with a question."""
    for attempt in attempts:
        link, asks = attempt.link, pairing.rules.asks_about_restores
        if link.trail and _is_held(link) and (link.is_paired or not asks):
            link.trail = link.trail._replace(doubt=None)
        if not asks or link.is_paired or not (attempt.decision and attempt.decision.writes):
            continue
        deletion = await _deletion_of_copy(pairing, attempt) if _may_ask(pairing, attempt) else None
        if deletion or _is_held(link):
            attempt.stop(State.CONFLICT, _message(link.origin, deletion))
            link.trail = (link.trail or Trail())._replace(doubt=(link.origin, Doubt.RETURNED))


async def mark_lines(pairing: Pairing, attempt: Attempt) -> bool:
    """Mark each line to copy that the sync has just removed. Return whether there is any."""
    link, has_marked = attempt.link, False
    if not (attempt.decision and link.trail and pairing.rules.asks_about_restores):
        return False
    for write in attempt.decision.writes if link.is_paired and not link.approved else ():
        holder = 1 - write.side
        shown, added = attempt.shown[holder] or {}, list(_added_lines(pairing, write))
        returned = regression(link, holder, shown, None).fields if added else ()
        if not any(f"{child.name}[{label}]" in returned for child, label, _ in added):
            continue
        writes = await _recent_writes(pairing, write.side, link.ids[holder])
        for child, label, line in added:
            if any(is_same_line(child, write.side, x, line) for x in _removed(child, writes)):
                marked = {**all_stored(lines_of(shown, child)[label]), OWN: RETURNED}
                link.agreed[holder] = {**link.agreed[holder], **entries(child, label, marked)}
                has_marked = True
    return has_marked


def _is_held(link: Link) -> bool:
    trail = link.trail
    return bool(trail and not trail.ended and trail.doubt and trail.doubt[1] is Doubt.RETURNED)


def _may_ask(pairing: Pairing, attempt: Attempt) -> bool:
    """Exclude a create that a user has chosen, and a side whose records come and go by design."""
    link, stored = attempt.link, attempt.stored
    is_answered = stored and not stored.is_paired and stored.state is State.CHANGED
    if link.approved or (is_answered and not _is_held(link)):
        return False
    return not pairing.sides[link.origin].can_hide


async def _deletion_of_copy(pairing: Pairing, attempt: Attempt) -> Entry | None:
    side, names = attempt.link.origin, pairing.rules.match
    writes = await _recent_writes(pairing, 1 - side, attempt.link.ids[side])
    if not writes or writes[0].kind != WriteKind.DELETE or writes[0].is_undo:
        return None
    own = {name for name in names if not pairing.rules.by_name[name].ref}
    old, new = ([one.get(k) for k in own] for one in (writes[0].keys, attempt.shown[side] or {}))
    return writes[0] if match_key(old) == match_key(new) else None


async def _recent_writes(pairing: Pairing, side: int, other_id: object) -> Sequence[Entry]:
    """Return the recent writes to one side's copy of a record, newest first."""
    rules, known = pairing.rules, pairing.evidence.recent_writes
    if rules.name not in known:
        since_ms = (await pairing.store.status(rules.name)).polled_at_ms - _RECENT_MS
        found: dict[tuple[int, str], list[Entry]] = {}
        count = old = 0
        async for _, one in pairing.store.history(rules.name, Selection()):
            count += 1
            if one.at_ms < since_ms:
                old += 1
            elif one.kind != KEEP and one.identity == rules.identity[:IDENTITY_LENGTH]:
                found.setdefault((one.side, str(one.ids[1 - one.side])), []).append(one)
            if count >= _ENTRIES_MAX or old >= _OLD_ENTRIES_MAX:
                break
        known[rules.name] = found
    return known[rules.name].get((side, str(other_id)), ())


def _added_lines(pairing: Pairing, write: Intent) -> Iterator[tuple[ChildRule, str, Values]]:
    """Yield the new lines of a write. One with only a key, such as a tag, often comes and goes."""
    for child in pairing.rules.children:
        for label, line in lines_of(write.expected, child).items():
            has_values = bool(line.keys() - {OWN, *child.match})
            if line.get(OWN) and has_values and child.owner != write.side:
                yield child, label, line


def _removed(child: ChildRule, writes: Sequence[Entry]) -> Iterator[Any]:
    for entry in (one for one in writes if one.kind == WriteKind.UPDATE and not one.is_undo):
        start = f"{child.lists[entry.side].name}["
        for name, line in entry.before.items():
            if name.startswith(start) and line is not None and entry.after.get(name) is None:
                yield line


def _message(side: int, deletion: Entry | None) -> str:
    run = f"execution {deletion.execution}" if deletion and deletion.execution else "that deletion"
    return (
        f"The record is back at the {SIDE_NAMES[side]}, but the sync has deleted its copy at the "
        f"{SIDE_NAMES[1 - side]} while it was away. Undo {run} to restore the copy from the "
        "history. `create` makes a new copy with only the mapped fields."
    )
