"""Keep the children that a parent's deletion may destroy, and report those that it has."""

from collections.abc import Sequence
from typing import Final

from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.model.errors import StepError
from molecule.model.sync.history import KEEP, Entry, Selection
from molecule.model.sync.links import SIDE_NAMES, SIDES, Link, WriteKind
from molecule.steps.sync.contradictions.dependents import Dependent, find_unsent, of_type
from molecule.steps.sync.contradictions.listed_records import UnaddressableError
from molecule.steps.sync.contradictions.unsent_children import accepts_cascade
from molecule.steps.sync.history.recording import IDENTITY_LENGTH, add_entries
from molecule.steps.sync.history.whole_records import (
    RECORDS_PER_READ,
    Obstacles,
    kept_values,
    read_whole,
)
from molecule.steps.sync.pairing import Attempt, Pairing, batches, is_outage

_IDS_SHOWN_MAX: Final = 10
Kept = dict[tuple[str, int], list[Entry]]
"""By record type and side, the entries of the children whose values the other side lacks."""
_Found = dict[tuple[str, int], dict[str, tuple[Dependent, list[Attempt]]]]
"""By record type, side and ID, each child with the deletions that may destroy it."""


async def keep(
    pairing: Pairing, writes: Sequence[tuple[Attempt, SyncWrite]]
) -> tuple[Kept, Obstacles]:
    """Store the descendants of each record to be deleted. Its deletion must wait if that fails."""
    found: _Found = {}
    unread: dict[int, tuple[Attempt, StepError]] = {}

    def note_unread(attempt: Attempt, side: int, error: StepError) -> None:
        if attempt.stored and accepts_cascade(attempt.stored):
            _warn_unread(pairing, side, error)
        else:
            unread.setdefault(id(attempt), (attempt, error))

    for attempt, write in writes:
        if write.kind is not WriteKind.DELETE or not (intent := attempt.link.intent):
            continue
        side, parent = intent.side, attempt.link.ids[intent.side]
        try:
            async for one in find_unsent(pairing, side, parent, is_plan=False, finds_all=True):
                children = found.setdefault((one.record, side), {})
                children.setdefault(str(one.id), (one, []))[1].append(attempt)
        except StepError as error:
            if is_outage(error):
                raise
            note_unread(attempt, side, error)
    kept: Kept = {}
    for (name, side), children in found.items():
        own = of_type(pairing, name)
        due = [one for one in children.values() if any(id(x) not in unread for x in one[1])]
        for some in batches(due, min(RECORDS_PER_READ, own.batch_size)):
            results = await _entries(own, side, [child for child, _ in some])
            for (child, parents), result in zip(some, results, strict=True):
                if isinstance(result, StepError):
                    for attempt in parents:
                        note_unread(attempt, side, result)
                elif child.is_unsent:
                    kept.setdefault((name, side), []).append(result)
            if own.keeps_history and (entries := [x for x in results if isinstance(x, Entry)]):
                await add_entries(own, entries)
    return kept, list(unread.values())


async def warn_if_gone(pairing: Pairing, kept: Kept) -> None:
    """Name the kept children that no longer exist after the deletion of their parents."""
    for (name, side), entries in kept.items():
        own = of_type(pairing, name)
        try:
            gone, verb = await _gone(own, side, entries), "has"
        except StepError:
            gone, verb = entries, "may have"
        if gone:
            ids = ", ".join(str(one.ids[side]) for one in gone[:_IDS_SHOWN_MAX])
            if (further := len(gone) - _IDS_SHOWN_MAX) > 0:
                ids += f" and {further:,} more"
            remedy = "undo the run or take them from the sync's history"
            if not own.keeps_history:
                remedy = "restore them from a backup if you need them; the sync's history is off"
            pairing.evidence.warnings.append(
                f"warning: the {SIDE_NAMES[side]} {verb} deleted {name} {ids} along with a record "
                f"of {pairing.rules.name}. The {SIDE_NAMES[1 - side]} lacks their values, so "
                f"{remedy}"
            )


async def missing(pairing: Pairing, selection: Selection) -> list[Entry]:
    """Return the newest selected entry of each kept child that is gone."""
    newest: tuple[dict[str, Entry], ...] = ({}, {})
    async for _, one in pairing.store.history(pairing.rules.name, selection):
        is_current = one.identity == pairing.rules.identity[:IDENTITY_LENGTH]
        if one.kind == KEEP and is_current and not one.is_erased:
            newest[one.side].setdefault(str(one.ids[one.side]), one)
    if times_ms := [one.at_ms for own in newest for one in own.values()]:
        async for _, one in pairing.store.history(
            pairing.rules.name, Selection(since_ms=min(times_ms))
        ):
            # A child that was deleted on its own has not gone with its parent.
            for side in SIDES if one.kind == WriteKind.DELETE else ():
                newest[side].pop(str(one.ids[side]), None)
    return [x for side in SIDES for x in await _gone(pairing, side, list(newest[side].values()))]


async def _gone(pairing: Pairing, side: int, entries: Sequence[Entry]) -> list[Entry]:
    gone: list[Entry] = []
    for some in batches(entries, pairing.batch_size):
        results = await pairing.read(side, [Link.of(side, one.ids[side]) for one in some])
        for entry, result in zip(some, results, strict=True):
            if result is None:
                gone.append(entry)
            elif isinstance(result, StepError) and not isinstance(result, UnaddressableError):
                raise result
    return gone


async def _entries(
    own: Pairing, side: int, children: Sequence[Dependent]
) -> list[Entry | StepError]:
    """Return each child's entry, or the error that has kept it from being read."""
    results: dict[int, Entry | StepError] = {}
    records: dict[int, SyncRecord] = {}
    for at, child in enumerate(children):
        if isinstance(child.current, UnaddressableError):
            records[at] = child.current.record
        elif isinstance(child.current, StepError):
            results[at] = child.current
        else:
            records[at] = child.current
    links = await own.links(side, [one.id for one in records.values()])
    wholes = await read_whole(own.sides[side], list(records.values()))
    identity = own.rules.identity[:IDENTITY_LENGTH]
    blank = Entry(KEEP, side, None, None, own.now_ms(), own.execution, identity, {}, {}, {})
    for (at, record), whole, link in zip(records.items(), wholes, links, strict=True):
        if isinstance(whole, StepError):
            results[at] = whole
            continue
        source_id, target_id = (record.id if s == side else link and link.ids[s] for s in SIDES)
        shown = own.shown_by(side, record) or {}
        entry = blank._replace(source_id=source_id, target_id=target_id)
        keys = {name: shown.get(name) for name in own.rules.match}
        results[at] = entry._replace(keys=keys, before=kept_values(record, whole))
    return [results[at] for at in range(len(children))]


def _warn_unread(pairing: Pairing, side: int, error: StepError) -> None:
    warning = (
        f"warning: the records that may refer to a deleted record of {pairing.rules.name} at the "
        f"{SIDE_NAMES[side]} cannot be read, so the history lacks any that went with it: "
        f"{error.message}"
    )
    if warning not in pairing.evidence.warnings:
        pairing.evidence.warnings.append(warning)
