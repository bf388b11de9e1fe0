"""Point the records that still refer to a deleted parent at the one that an undo has created."""

import contextlib
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import Any, Final

from molecule.component.sync.children import ChildRule
from molecule.component.sync.field_rules import FieldRule
from molecule.component.sync.sides import SyncRecord
from molecule.model.errors import StepError
from molecule.model.sync.history import Entry
from molecule.model.sync.line_names import LineName
from molecule.model.sync.links import SIDE_NAMES, SIDES, Link, RecordId, Values, WriteKind
from molecule.steps.sync.children.entries import with_lines
from molecule.steps.sync.children.references import ids_in
from molecule.steps.sync.children.writes import with_value
from molecule.steps.sync.history.restoring import Restorer
from molecule.steps.sync.history.timeline import Write
from molecule.steps.sync.history.undo_writes import Replacements, UndoWriter
from molecule.steps.sync.pairing import Pairing, batches

NewIds = dict[tuple[str, int, str], RecordId | None]
"""By record type, side and former ID, the new ID, or None if the record is still missing."""
_CASCADE: Final = (
    "An application has deleted records with their parent. If the history lacks one, its new copy "
    "gets only the mapped fields."
)


async def new_ids(pairing: Pairing, entries: AsyncIterator[Entry], since_ms: int) -> NewIds:
    """Return the IDs that have replaced those of deleted records, on both sides."""
    rules, replacements = pairing.rules, Replacements(pairing.store, since_ms)
    found: NewIds = {}
    async for entry in entries:
        if entry.kind != WriteKind.DELETE or entry.is_erased or not rules.may_create(entry.side):
            continue
        new_id = await replacements.after(rules.name, entry)
        (link,) = [None] if new_id is None else await pairing.links(entry.side, [new_id])
        for side in filter(rules.may_create, SIDES):
            (holder,) = await pairing.links(side, [entry.ids[side]])
            if holder is None or holder.is_ended:  # Otherwise, the former ID names a record.
                found[rules.name, side, str(entry.ids[side])] = link.ids[side] if link else None
    return found


async def repoint(writer: UndoWriter, parents: NewIds) -> None:
    """Replace former IDs in references. The sync then copies each child that went with them."""
    pairing, report = writer.pairing, writer.report
    if {one.ref for one in pairing.rules.references}.isdisjoint(one[0] for one in parents):
        return
    due: list[Entry] = []
    async for links in pairing.queue(None):
        for link in links if pairing.rules.children else ():
            _report_lines(writer, link, parents)
        for entries in await _changes(writer, links, parents):
            if not any(None in _all_ids(one.before) for one in entries):
                due += entries
            elif report.is_plan:
                report.add("restore", entries[0], "The record gets its parent's new ID.")
            else:
                message = "Its parent is still missing. Repeat the undo when both sides have it."
                report.add("leave", entries[0], message)
    for side in SIDES:
        for batch in batches([[one] for one in due if one.side == side], pairing.batch_size):
            restorer = Restorer(writer, side, is_repointing=True)
            await restorer.restore(batch, [[Write(x, True)] for (x,) in batch])
    await writer.synchronize()
    if not report.is_plan:
        await _report_copies(writer, due)


async def _changes(writer: UndoWriter, links: Sequence[Link], parents: NewIds) -> list[list[Entry]]:
    """Return each record's changes. Its link may not yet show what the parent's deletion did."""
    pairing, changes = writer.pairing, dict[str, list[Entry]]()
    for side in SIDES:
        suspects = [
            one
            for one in links
            if not (one.is_ended or one.is_ignored or one.ids[side] is None)
            and _former_references(pairing, one, side, parents)
        ]
        for batch in batches(suspects, pairing.batch_size):
            for link, record in zip(batch, await pairing.read(side, batch), strict=True):
                # The undo reports a record that it cannot read.
                seen = link.last_seen(side) if record else None
                if isinstance(record, SyncRecord):
                    seen = pairing.shown_by(side, record) or seen
                before, after = _reference_change(pairing, side, seen or {}, parents)
                if isinstance(record, SyncRecord):
                    for name, old, new in _line_changes(pairing, side, record.values, parents):
                        before[name], after[name] = new, old
                if before:
                    entry = _entry(pairing, link, side, before, after)
                    changes.setdefault(str(link.ids), []).append(entry)
    # The sync copies a missing child from the side that still has it.
    for entry in (one[0] for one in changes.values() if len(one) == 1):
        copy_id = entry.ids[1 - entry.side]
        if copy_id is not None and await pairing.get(1 - entry.side, [copy_id]) == [None]:
            writer.report.warn(_CASCADE)
            break
    return list(changes.values())


def _former_references(pairing: Pairing, link: Link, side: int, parents: NewIds) -> list[FieldRule]:
    """Return the fields of a record and its lines in which the link has a former ID."""
    seen = link.last_seen(side) or {}
    return [
        field
        for field in with_lines(pairing.rules, seen).references
        if any((field.ref, side, str(one)) in parents for one in ids_in(seen.get(field.name)))
    ]


def _line_changes(
    pairing: Pairing, side: int, record: Values, parents: NewIds
) -> Iterator[tuple[str, Any, Any]]:
    """Yield the name of each line with a former ID, the line, and its new form if that is known."""
    for child in pairing.rules.children:
        with contextlib.suppress(StepError):  # The sync refuses a record that it cannot read.
            for token, line in child.lines(side, record)[0].items():
                item, is_known = line.item, True
                for field in (one for one in child.fields if _is_replaced(child, one, side)):
                    old = line.values[field.name]
                    new = [parents.get((field.ref, side, str(x)), x) for x in ids_in(old)]
                    if new != ids_in(old):
                        value = new if isinstance(old, list) else new[0]
                        item = with_value(item, field.written_as[side], value)
                        is_known &= None not in new
                if item is not line.item:
                    yield (
                        f"{child.lists[side].name}[{token}]",
                        line.item,
                        item if is_known else None,
                    )


def _is_replaced(child: ChildRule, field: FieldRule, side: int) -> bool:
    """Return whether an undo updates a line's reference. Another key would make another line."""
    return bool(field.ref and field.written_as[side]) and field.name not in child.match


def _reference_change(
    pairing: Pairing, side: int, seen: Values, parents: NewIds
) -> tuple[dict[str, Any], dict[str, Any]]:
    """Describe the former IDs in a record as a write, whose undo stores the new ones."""
    before, after = {}, {}
    for field in pairing.rules.fields:
        if field.ref and (name := field.written_as[side]):
            old = seen.get(field.name)
            new = [parents.get((field.ref, side, str(one)), one) for one in ids_in(old)]
            if new != list(ids_in(old)):
                before[name], after[name] = new if isinstance(old, list) else new[0], old
    return before, after


def _entry(pairing: Pairing, link: Link, side: int, before: Values, after: Values) -> Entry:
    source_id, target_id = link.ids
    at_ms, execution = pairing.now_ms(), pairing.execution
    return Entry(
        WriteKind.UPDATE, side, source_id, target_id, at_ms, execution, "", {}, before, after
    )


def _report_lines(writer: UndoWriter, link: Link, parents: NewIds) -> None:
    """Report a record with a line that has a former ID which an undo does not replace."""
    children = {one.name: one for one in writer.pairing.rules.children}
    for side in () if link.is_ended or link.is_ignored else SIDES:
        for field in _former_references(writer.pairing, link, side, parents):
            line = LineName.parse(field.name)
            child = children.get(line.child) if line else None
            if line and child and not _is_replaced(child, child.by_name[line.field], side):
                message = (
                    f"`{field.name}` at the {SIDE_NAMES[side]} has the former ID of a deleted "
                    f"record of `{field.ref}`. Enter the ID of its new copy there."
                )
                writer.report.add("leave", _entry(writer.pairing, link, side, {}, {}), message)
                return


def _all_ids(values: Mapping[str, Any]) -> list[Any]:
    return [x for one in values.values() for x in (one if isinstance(one, list) else [one])]


async def _report_copies(writer: UndoWriter, entries: Sequence[Entry]) -> None:
    for entry in entries:
        (link,), other = (
            await writer.pairing.links(entry.side, [entry.ids[entry.side]]),
            1 - entry.side,
        )
        if link and link.is_paired and link.ids[other] != entry.ids[other]:
            message = (
                "The application had deleted the record with its parent. The new one is a copy of "
                "the other side's, with only the mapped fields."
            )
            created = entry._replace(side=other, source_id=link.ids[0], target_id=link.ids[1])
            writer.report.add("recreate", created, message)
