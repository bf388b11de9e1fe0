"""Create deleted records again, and link them."""

import contextlib
from collections.abc import Collection, Sequence
from typing import Any

from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.component.sync.values import all_stored, is_empty
from molecule.model.errors import StepError
from molecule.model.sync.history import NOT_KEPT, Entry
from molecule.model.sync.links import (
    SIDE_NAMES,
    SIDES,
    Intent,
    Link,
    RecordId,
    State,
    Values,
    WriteKind,
)
from molecule.model.sync.trails import Doubt
from molecule.steps.sync.history.lines import as_new_lists, former_lists, not_kept, unsent_fields
from molecule.steps.sync.history.own_values import own_values, with_values
from molecule.steps.sync.history.recording import add_entries, is_written
from molecule.steps.sync.history.report import UndoAction
from molecule.steps.sync.history.reversal import reverse
from molecule.steps.sync.history.undo_writes import PENDING, UndoWrite, UndoWriter
from molecule.steps.sync.history.unmapped_fields import UnmappedFields, id_field
from molecule.steps.sync.pairing import Attempt, batches, is_outage
from molecule.steps.sync.search import Search


class Recreator:
    """Creates the deleted records of one side."""

    def __init__(self, writer: UndoWriter, side: int) -> None:
        self._writer, self._side = writer, side
        self._pairing, self._rules = writer.pairing, writer.pairing.rules
        self._may_copy = self._rules.may_create(1 - side)
        self._unmapped = UnmappedFields(self._rules, side, None)
        self._search = Search(writer.pairing, side)

    async def recreate(self, records: Sequence[list[Entry]]) -> None:
        """Create records, given each one's entries with its deletion first."""
        side, rules = self._side, self._rules
        parents = [one.written_as[side] for one in rules.references if one.ref == rules.name]
        if records := self._creatable(records):
            own = self._pairing.sides[side]
            self._unmapped = UnmappedFields(rules, side, await own.assigned_fields())
            if not own.has_whole_records and own.fields.read is not None:
                self._writer.report.warn(
                    f"The history has only the mapped fields of the {SIDE_NAMES[side]}'s deleted "
                    "records. Their other fields do not come back."
                )
        while records:
            absent = {str(one[0].ids[side]) for one in records}
            ready: list[list[Entry]] = []
            waiting: list[list[Entry]] = []
            for one in records:
                needed = own_values(rules, side, one[0].before, parents).values()
                (ready if absent.isdisjoint(map(str, needed)) else waiting).append(one)
            # In a cycle, one record must come first.
            ready, records = (ready, waiting) if ready else (waiting[:1], waiting[1:])
            for batch in batches(ready, self._pairing.batch_size):
                await self._recreate(batch)

    async def _recreate(self, records: Sequence[list[Entry]]) -> None:
        writer, side, report = self._writer, self._side, self._writer.report
        replaced = await writer.replacements.of(self._rules.name)
        links = await writer.settled_links(1 - side, [one[0].ids[1 - side] for one in records])
        absent, ended = [], {}
        for entries, stored in zip(records, links, strict=True):
            deletion, link = entries[0], None if stored and stored.is_ended else stored
            if link and not link.is_paired and link.doubt == (1 - side, Doubt.RETURNED):
                link = None  # Its record is back, and waits for this copy.
            ended[str(deletion.ids)] = stored
            new_id = await writer.replacements.after(self._rules.name, deletion)
            if link is not None and link.intent is not None:
                report.add("leave", deletion, PENDING, former=deletion.before)
            elif (
                new_id is not None
                and self._may_copy
                and link
                and link.is_marked
                and not link.is_ignored
            ):
                message = f"Only its copy at the {SIDE_NAMES[1 - side]} was still missing."
                report.add("recreate", deletion, message)
                await self._copy_back([] if report.is_plan else [Attempt(link, link.copy())])
            elif new_id is not None or (link and link.is_paired):
                await self._report_earlier(entries, new_id)
            elif link is not None:
                message = f"The record is back at the {SIDE_NAMES[1 - side]}, and the sync has it."
                report.add("leave", deletion, message, former=deletion.before)
            elif stored and await self._pairing.hidden(side, [stored]):
                message = f"The {SIDE_NAMES[side]} still has the deleted record. Restore it there."
                report.add("leave", deletion, message, former=deletion.before)
            else:
                absent.append((deletion, await self._former_record(entries)))
        writes = await self._unless_present(absent)
        for write, _ in writes:
            if (former := ended[str(write.entry.ids)]) and former.trail:
                write.attempt.stored, write.attempt.link.trail = former, former.trail.for_new_copy()
        if writes and not report.is_plan:
            await self._send(writes)
            await self._read_whole([one.attempt for one, _ in writes])
        for write, record in writes:
            self._report(write, record)
            if (new_id := write.attempt.link.ids[side]) is not None:
                replaced[side, str(write.entry.ids[side])] = new_id

    async def recreate_child(self, kept: Entry) -> None:
        """Create a child that went with its parent, and give it its former link, if any."""
        writer, side, rules = self._writer, self._side, self._rules
        if await writer.replacements.after(rules.name, kept) is not None:
            writer.report.unchanged += 1
            return
        (link,) = await self._pairing.links(side, [kept.ids[side]])
        if link and link.last_seen(side) is None and not _has_gone_with_parent(link, side):
            return  # The sync has seen a user delete it.
        values = await self._former_record([kept])
        if problem := await self._obstacle(kept, values):
            writer.report.add("leave", kept, problem, former=kept.before)
            return
        own = self._pairing.sides[side]
        self._unmapped = UnmappedFields(rules, side, await own.assigned_fields())
        for one, _ in await self._unless_present([(kept, values)]):
            one.attempt.link = Link.of(side, kept.ids[side])
            if not writer.report.is_plan:
                await self._send_child(one, values)
            self._report(one, values)

    async def _obstacle(self, kept: Entry, values: Values) -> str:
        """Return the reason why an undo cannot create a kept child, if there is one."""
        side, rules = self._side, self._rules
        gone = f"The record is gone since the sync deleted its parent at the {SIDE_NAMES[side]}"
        if not rules.may_create(side):
            return f"{gone}, and had values that only the history has. Enter them there again."
        if (other_id := kept.ids[1 - side]) is not None:
            (link,) = await self._pairing.links(1 - side, [other_id])
            if link and (link.intent or link.ids[side] not in (None, kept.ids[side])):
                return f"{gone}, and the sync has another copy. Check its values there."
        for one in () if self._writer.report.is_plan else rules.fields:
            if one.ref and isinstance(parent := values.get(one.written_as[side]), str | int):
                (found,) = await self._pairing.evidence.sides[one.ref][side].get([parent])
                if not isinstance(found, SyncRecord):
                    return f"{gone}, and {parent} in `{one.ref}` is missing. Enter it there again."
        return ""

    async def _send_child(self, one: UndoWrite, values: Values) -> None:
        pairing, side, refused = self._pairing, self._side, set[str]()
        while isinstance(result := (await pairing.sides[side].write([one.write]))[0], StepError):
            one.problem = f"The write to the {SIDE_NAMES[side]} failed: {result.message}"
            one.is_refused = is_written(result) is False and not is_outage(result)
            if not self._sends_less(one, values, refused):
                return
        if (new_id := getattr(result, "id", None)) is None:
            one.problem = "The record was sent, but the response has no ID. Check it there."
            return
        former_id = one.entry.ids[side]
        source_id, target_id = (new_id if at == side else None for at in SIDES)
        created = one.entry._replace(
            kind=WriteKind.CREATE,
            source_id=source_id,
            target_id=target_id,
            at_ms=pairing.now_ms(),
            execution=pairing.execution,
            before={},
            is_undo=True,
            replaces=former_id,
        )
        await add_entries(pairing, [created])
        (await self._writer.replacements.of(self._rules.name))[side, str(former_id)] = new_id
        await self._relink(former_id, new_id)
        (record,) = await pairing.get(side, [new_id])
        if isinstance(record, SyncRecord):
            one.attempt.take(self._rules, side, record)
            await self._read_whole([one.attempt])
        else:
            one.problem = f"The record was created as {new_id}, but cannot be read. Check it there."

    async def _relink(self, former_id: RecordId, new_id: RecordId) -> None:
        """Move a child's link to its new record, whose unsent edits then count as edits again."""
        pairing, rules, side = self._pairing, self._rules, self._side
        (stored,), (taken,) = [await pairing.links(side, [one]) for one in (former_id, new_id)]
        if stored is None or stored.intent or not stored.is_paired or taken not in (None, stored):
            return
        link, agreed = stored.copy(), dict(stored.agreed[side])
        for one in (one for one in rules.fields if one.ref and one.name in agreed):
            agreed[one.name] = await self._writer.replacements.current(
                one.ref, side, agreed[one.name]
            )
        link.ids[side], link.agreed[side] = new_id, agreed
        link.trail = link.trail and link.trail.for_new_copy()
        if not link.is_ignored:
            link.state, link.attention = State.CHANGED, None
        if stored.is_ended or any(one.assigns_key(side) for one in rules.children):
            link.agreed = [{}, {}]  # It has only checksums, or the IDs of the former lines.
        # The mark keeps the next poll from deleting a record whose counterpart is gone.
        link.is_marked = await pairing.read(1 - side, [link]) == [None]
        attempt = Attempt(stored, link)
        await self._writer.commit([attempt])
        if link.is_marked:
            await self._copy_back([attempt])

    async def _former_record(self, entries: list[Entry]) -> dict[str, Any]:
        """Return a record as it was before these writes, with its parents' current IDs."""
        rules, side, (deletion, *updates) = self._rules, self._side, entries
        names = [name for one in rules.fields if (name := one.written_as[side])]
        values = own_values(
            rules, side, deletion.before, [*names, *(k for one in updates for k in one.after)]
        )
        values |= reverse(updates, values).values
        for name in not_kept(values, updates):
            self._writer.report.warn(f"The history lacks `{name}` of some removed lines.")
        values = former_lists(rules, side, deletion.before, values, updates)
        values = await self._writer.replacements.in_lines(rules, side, values)
        for one in rules.fields:
            if one.ref and (name := one.written_as[side]) in values:
                values[name] = await self._writer.replacements.current(one.ref, side, values[name])
        return values

    async def _unless_present(
        self, absent: Sequence[tuple[Entry, dict[str, Any]]]
    ) -> list[tuple[UndoWrite, Values]]:
        """Return the write of each record that no user has created again."""
        rules, side = self._rules, self._side
        writes: list[tuple[UndoWrite, Values]] = []
        shown = [self._shown(with_values(one.before, values)) for one, values in absent]
        matches = [[one.get(name) for name in rules.match] for one in shown]
        keyed = [at for at, one in enumerate(matches) if not all(map(is_empty, one))]
        found = await self._search.candidates([matches[at] for at in keyed], must_ask=True)
        present = {at: some[0][0] for at, some in zip(keyed, found, strict=True) if some}
        for at, (deletion, values) in enumerate(absent):
            if at in present:
                message = f"Record {present[at]} at the {SIDE_NAMES[side]} has its match values."
                self._writer.report.add("leave", deletion, message, former=deletion.before)
                continue
            # The mark keeps the next poll from deleting the record again.
            link = Link.of(1 - side, deletion.ids[1 - side])
            link.is_marked = True
            # The other side may have given the former ID to a record with other match values.
            names = (name for name in rules.match if not rules.by_name[name].ref)
            link.agreed[1 - side] = all_stored({k: shown[at][k] for k in names if k in shown[at]})
            expected = {k.name: shown[at].get(k.name) for k in rules.fields if k.written_as[side]}
            former = self._writer.former({}, {}, deletion.ids[side])
            intent = Intent(side, WriteKind.CREATE, expected, {}, {}, former=former)
            write = SyncWrite(WriteKind.CREATE, self._values(deletion, values, ()))
            writes.append((UndoWrite(deletion, Attempt(None, link), intent, write), values))
        return writes

    async def _send(self, writes: Sequence[tuple[UndoWrite, Values]]) -> None:
        writer, side = self._writer, self._side
        await writer.send(side, [one for one, _ in writes])
        # An application may refuse the fields that it only shows, such as a time of creation.
        pending = [(one, values, set[str]()) for one, values in writes]
        while pending := [one for one in pending if self._sends_less(*one)]:
            await writer.send(side, [one for one, *_ in pending])
        await writer.finish([one for one, _ in writes])
        # The sync finds a record whose response was lost, or had no ID, by its match values.
        unknown = [one for one, _ in writes if one.attempt.link.intent is not None]
        ids = [one.entry.ids[1 - side] for one in unknown]
        for one, link in zip(unknown, await writer.settled_links(1 - side, ids), strict=True):
            if link is not None and link.is_paired and link.intent is None:
                one.attempt, one.problem = Attempt(link, link.copy()), ""
                (record,) = await self._pairing.read(side, [link])
                one.attempt.take(self._rules, side, record)
        await self._copy_back([one.attempt for one, _ in writes if one.attempt.records[side]])

    def _sends_less(self, one: UndoWrite, values: Values, refused: set[str]) -> bool:
        """Leave out the unmapped field that a refusal names, or else the ID, and finally all."""
        mapped = self._values(one.entry, values, None)
        if not one.is_refused or mapped == one.write.values:
            return False
        refused.add(one.refused_field or id_field(one.entry, one.entry.before))
        fewer = self._values(one.entry, values, refused)
        one.write = one.write._replace(values=mapped if fewer == one.write.values else fewer)
        one.problem, one.is_refused, one.attempt.is_dropped = "", False, False
        return True

    async def _read_whole(self, attempts: Sequence[Attempt]) -> None:
        """Add the unmapped fields to the new records, so that the report can compare them."""
        side = self._side
        if created := [(one, record) for one in attempts if (record := one.records[side])]:
            wholes = await self._pairing.sides[side].whole([record for _, record in created])
            for (attempt, record), whole in zip(created, wholes, strict=True):
                attempt.records[side] = record._replace(values=whole.values)

    async def _copy_back(self, attempts: Sequence[Attempt]) -> None:
        """Turn each restored record that the other side lacks into a new one, which is copied."""
        side, writer = self._side, self._writer
        if self._may_copy and attempts:
            others = await self._pairing.read(1 - side, [one.link for one in attempts])
            for attempt, other in zip(attempts, others, strict=True):
                if other is None:
                    link = attempt.link
                    link.ids[1 - side], link.agreed = None, [{}, {}]
                    link.is_marked, link.state = False, State.CHANGED
                    writer.touched.append((side, link.ids[side]))
            await writer.commit(attempts)

    def _values(
        self, deletion: Entry, former: Values, refused: Collection[str] | None
    ) -> dict[str, Any]:
        """Return the values of a create. If `refused` is None, they are only the mapped ones."""
        initial: Values = {}
        if further := self._rules.on_create[self._side]:
            with contextlib.suppress(StepError):  # Only constants remain without the other record.
                initial = further({})
        values = as_new_lists(self._rules, self._side, former)
        for child in self._pairing.sides[self._side].fields.children:
            if WriteKind.CREATE not in child.fields.kinds:  # The report then names the lines.
                values[child.name] = []
        sent = {name: one for name, one in values.items() if one is not None}
        if refused is not None:
            sent = self._unmapped.added(deletion, former, sent, refused)
        return {**initial, **sent}

    def _report(self, one: UndoWrite, values: Values) -> None:
        entry, record, problem = one.entry, one.attempt.records[self._side], one.problem
        former, note = with_values(entry.before, values), ""
        if record is not None:
            source_id, target_id = one.attempt.link.ids
            entry = entry._replace(source_id=source_id, target_id=target_id)
            problem = problem or self._lacking_lines(former, record)
            if lost := self._unmapped.lost(one.entry, former, record):
                note = f"The new record has other values in {_listed(lost)}."
        if self._unmapped.assigned is None:
            unsent = unsent_fields(self._rules, self._side, values, one.entry.ids[self._side])
            note = f"{note} {unsent}".strip()
        if names := entry.before.get(NOT_KEPT):
            lacking = f"The history lacks {_listed(names)}, which it could not read or hold."
            note = f"{note} {lacking}".lstrip()
        action: UndoAction = "leave" if problem else "recreate"
        self._writer.report.add(action, entry, problem or note, former=former)

    def _lacking_lines(self, former: Values, record: SyncRecord) -> str:
        """Describe the first list of a new record that is shorter than the deleted record's."""
        for child in self._rules.children:
            own = child.lists[self._side]
            had, has = (len(own.items(one) or ()) for one in (former, record.values))
            if has < had:
                return f"The record was created again, but has {has} of its {had} `{child.name}`."
        return ""

    async def _report_earlier(self, entries: list[Entry], new_id: RecordId | None) -> None:
        """Count a record that is back. An interrupted undo may have left out some of its lines."""
        side, report, lacking = self._side, self._writer.report, ""
        if new_id is None:
            lacking = (
                f"The sync has since linked another copy at the {SIDE_NAMES[side]}, and gave it "
                "only the mapped fields. Take the deleted record's other values from the history."
            )
        elif any(one.lists[side].is_stored for one in self._rules.children):
            (record,) = await self._pairing.read(side, [Link.of(side, new_id)])
            if isinstance(record, SyncRecord):
                former = with_values(entries[0].before, await self._former_record(entries))
                lacking = self._lacking_lines(former, record)
        if lacking:
            report.add("leave", entries[0], lacking, former=entries[0].before)
        else:
            report.unchanged += 1

    def _creatable(self, records: Sequence[list[Entry]]) -> list[list[Entry]]:
        """Return the last deleted copy of each record, and report the others."""
        side, newest = self._side, dict[str, list[Entry]]()
        for entries in records:
            deletion = entries[0]
            if not self._rules.creates[side]:
                message = f"The {SIDE_NAMES[side]} has `create: false`. Create the record there."
            elif not self._rules.may_create(side):
                message = "A one-way sync creates no records at the source. Create it there."
            elif newest.setdefault(str(deletion.ids[1 - side]), entries) is not entries:
                message = "A later copy of this record was also deleted, and takes its place."
            else:
                continue
            self._writer.report.add("leave", deletion, message, former=deletion.before)
        return list(newest.values())

    def _shown(self, record: Values) -> Values:
        try:
            return self._rules.read(self._side, record)
        except StepError:
            return {}


def _has_gone_with_parent(link: Link, side: int) -> bool:
    trail = link.trail
    return link.is_ended or bool(trail and trail.removed and trail.removed[0] == side)


def _listed(names: Sequence[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)
