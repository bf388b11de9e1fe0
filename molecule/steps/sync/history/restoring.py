"""Restore the fields that updates and marks have replaced."""

from collections.abc import Sequence
from dataclasses import dataclass

from molecule.component.sync.sides import SyncRecord, SyncWrite
from molecule.component.sync.values import is_empty
from molecule.model.sync.history import UNDONE, Entry
from molecule.model.sync.links import SIDE_NAMES, SIDES, Intent, Link, Values, WriteKind
from molecule.model.sync.trails import Doubt
from molecule.steps.sync.contradictions.nested_objects import (
    members_at_risk,
    unsent_members,
    with_large_members,
)
from molecule.steps.sync.decision import has_changed
from molecule.steps.sync.history import lines
from molecule.steps.sync.history.own_values import own_values, written_field
from molecule.steps.sync.history.recording import sole_copies
from molecule.steps.sync.history.reversal import is_equal, reverse
from molecule.steps.sync.history.timeline import Timeline, Write
from molecule.steps.sync.history.undo_effects import dispute_effects
from molecule.steps.sync.history.undo_writes import PENDING, UndoWrite, UndoWriter
from molecule.steps.sync.history.unmapped_lines import keep_unmapped
from molecule.steps.sync.pairing import Attempt


@dataclass(frozen=True, slots=True)
class Restorer:
    """Restores the records of one side."""

    writer: UndoWriter
    side: int
    is_repointing: bool = False

    async def restore(self, records: Sequence[list[Entry]], writes: Sequence[list[Write]]) -> None:
        """Restore records, given each one's selected entries and all its writes, newest first."""
        writer, side, report = self.writer, self.side, self.writer.report
        links = await writer.settled_links(side, [one[0].ids[side] for one in records])
        linked = []
        for entries, link, own_writes in zip(records, links, writes, strict=True):
            if (problem := _obstacle(entries[0], link)) or link is None:
                report.add("leave", entries[0], problem, former=entries[-1].before)
            else:
                linked.append((entries, link, own_writes))
        if not linked:
            return
        planned, read = [], await writer.pairing.read(side, [link for _, link, _ in linked])
        others = await self._other_records([link for _, link, _ in linked])
        for (entries, link, own_writes), record, other in zip(linked, read, others, strict=True):
            if not isinstance(record, SyncRecord):
                message = record.message if record else "The record has been deleted."
                report.add("leave", entries[0], message, former=entries[-1].before)
                continue
            timeline = await self._timeline(link, own_writes, record, other)
            if one := await self._plan(entries, timeline, record):
                planned.append(one)
        if planned and not report.is_plan:
            await self._send([write for write, _ in planned])
        for write, values in planned:
            self._report(write, values)

    async def _other_records(self, links: Sequence[Link]) -> list[SyncRecord | None]:
        """Read the other side of a two-way sync, to which the restored values will be copied."""
        pairing = self.writer.pairing
        needed = {at: x for at, x in enumerate(links) if pairing.rules.is_two_way and x.is_paired}
        read = await pairing.read(1 - self.side, list(needed.values())) if needed else []
        found = {at: x for at, x in zip(needed, read, strict=True) if isinstance(x, SyncRecord)}
        return [found.get(at) for at in range(len(links))]

    async def _timeline(
        self, link: Link, writes: list[Write], record: SyncRecord, other: SyncRecord | None
    ) -> Timeline:
        side = self.side
        writes = [
            Write(await self._with_current_parents(one) if one.side == side else one, is_selected)
            for one, is_selected in writes
        ]
        records = [record if at == side else other for at in SIDES]
        rules, is_one_run = self.writer.pairing.rules, bool(self.writer.reverses)
        return Timeline(rules, side, link, writes, records, self.is_repointing, is_one_run)

    async def _plan(
        self, entries: list[Entry], timeline: Timeline, record: SyncRecord
    ) -> tuple[UndoWrite, Values] | None:
        """Return a record's write and the values that it restores, and report all others."""
        writer, side, rules = self.writer, self.side, self.writer.pairing.rules
        entries = [await self._with_current_parents(one) for one in entries]
        current = own_values(rules, side, record.values, {k for one in entries for k in one.after})
        reversal = reverse(entries, current, timeline.earlier)
        await keep_unmapped(writer.pairing, timeline, reversal)
        values, edited = reversal.values, reversal.edited
        for name, item in timeline.vanished(current).items():
            if lines.with_other_id(rules, side, record.values, name, item):
                reversal.unmapped[name] = (
                    f"`{name}` is gone, but another line has its values. If the application has "
                    "renumbered its lines, correct that line there."
                )
        for former_values in (values, edited):
            for name in lines.restored_already(
                rules, side, record.values, former_values, timeline.may_replace
            ):
                del former_values[name]
        for name in [k for k in edited if current[k] is None and timeline.comes_from_other_side(k)]:
            del edited[name]
            reversal.unmapped[name] = (
                f"`{name}` comes back as it was when it was removed. Repeat the undo to restore "
                "its earlier values."
            )
        if edited or reversal.unreadable or reversal.unmapped:
            message = reversal.message(SIDE_NAMES[side])
            shown = {
                name: current[name] for name in (*edited, *reversal.unmapped) if name in current
            }
            writer.report.add("leave", entries[0], message, current=shown, former=edited)
        elif not values and timeline.deferred != current.keys():
            writer.report.unchanged += 1
        if not values:
            return None
        attempt = Attempt.of(timeline.link, side, record.id)
        attempt.take(rules, side, record)
        self._mark(attempt.link, values)
        kept = sole_copies(rules, attempt, side, record.values)
        kept |= lines.present_lines(rules, side, record.values, values)
        former = writer.former(kept | {name: current[name] for name in values}, values)
        prefix = f"{SIDE_NAMES[side]}."
        paths = [k.removeprefix(prefix) for k in writer.status.replaced if k.startswith(prefix)]
        sent = unsent_members(values, record.values, paths) | lines.as_lists(
            rules, side, record.values, values, entries
        )
        for name in lines.not_kept(values, entries):
            writer.report.warn(f"The history lacks `{name}` of some removed lines.")
        write = with_large_members(SyncWrite(WriteKind.UPDATE, sent, record))
        intent = Intent(side, write.kind, {}, {}, {}, former=former, members=members_at_risk(write))
        note, removed = "", {k: v for k, v in values.items() if current[k] is None}
        if (
            rules.children
            and removed
            and await writer.pairing.sides[side].assigned_fields() is None
        ):
            note = lines.unsent_fields(rules, side, removed, record.id)
        edits = {k: v for k, v in self._uncopied_edits(attempt, record).items() if k not in values}
        return UndoWrite(entries[0], attempt, intent, write, note=note, edits=edits), values

    def _uncopied_edits(self, attempt: Attempt, record: SyncRecord) -> Values:
        rules, side, shown = self.writer.pairing.rules, self.side, attempt.shown[self.side] or {}
        names = [
            one.written_as[side]
            for one in rules.fields
            if one.owner is None and one.written_as[side] and not is_empty(shown.get(one.name))
            if has_changed(one, attempt.link.agreed[side], shown)
        ]
        return own_values(rules, side, record.values, names)

    async def _with_current_parents(self, entry: Entry) -> Entry:
        rules = self.writer.pairing.rules
        before = await self.writer.replacements.in_lines(rules, self.side, entry.before)
        for one in rules.fields:
            if one.ref and (name := one.written_as[self.side]) in before:
                before[name] = await self.writer.replacements.current(
                    one.ref, self.side, before[name]
                )
        return entry._replace(before=before)

    def _mark(self, link: Link, values: Values) -> None:
        """Make the restored fields count as edits, and the other side's as agreed."""
        side, rules = self.side, self.writer.pairing.rules
        names = [one.name for name in values if (one := written_field(rules, side, name))]
        seen = link.last_seen(1 - side) or {}
        # A write that was not stored as it was sent has left the other side without one.
        link.agreed[1 - side] = {k: seen[k] for k in names if k in seen} | dict(
            link.agreed[1 - side]
        )
        link.agreed[side] = {**link.agreed[side], **dict.fromkeys(names, UNDONE)}
        if rules.children:  # An added or removed line has no field that could be marked.
            link.agreed[side] = {**link.agreed[side], UNDONE: UNDONE}
        link.approved = WriteKind.UPDATE

    async def _send(self, writes: Sequence[UndoWrite]) -> None:
        rules, side = self.writer.pairing.rules, self.side
        earlier = [(one.attempt.stored, one.attempt.shown[side]) for one in writes]
        await self.writer.send(side, writes)
        for one, (link, before) in zip(writes, earlier, strict=True):
            attempt, shown = one.attempt, one.attempt.shown[side]
            if one.is_refused and link is not None:
                attempt.link = link.copy()
            elif before and shown and one.intent.former:
                lines.mark_undone(rules, attempt.link, side, before, shown)
                dispute_effects(rules, attempt, side, one.intent.former, before)
        await self.writer.finish(writes)

    def _report(self, one: UndoWrite, values: Values) -> None:
        report, rules, problem = self.writer.report, self.writer.pairing.rules, one.problem
        former = one.intent.former.values if one.intent.former else {}
        before = {name: value for name, value in former.items() if name in values}
        if not (report.is_plan or problem):
            record = one.attempt.records[self.side]
            shown = own_values(rules, self.side, record.values, values) if record else {}
            added = lines.added_lines(rules, self.side, record.values, former) if record else {}
            kept = (
                lines.restored_already(
                    rules, self.side, record.values, values, lambda k, _: k in added
                )
                if record
                else []
            )
            shown |= {name: values[name] for name in kept}
            if wrong := [k for k in values if k not in shown or not is_equal(shown[k], values[k])]:
                before = shown
                problem = f"The {SIDE_NAMES[self.side]} did not keep the former `{wrong[0]}`."
        report.add(
            "leave" if problem else "restore",
            one.entry,
            problem or one.note,
            current=before,
            former=values,
        )


def _obstacle(entry: Entry, link: Link | None) -> str:
    """Return the reason why a record's link prevents an undo, if there is one."""
    if link is None:
        return "The record has been deleted, or is no longer part of the sync."
    if link.intent is not None:
        return PENDING
    if link.is_ignored:
        return "The sync ignores this record. Answer `retry`, and repeat the undo."
    if link.doubt == (entry.side, Doubt.REPLACED):
        return "The ID may now belong to a different record. Answer, and repeat the undo."
    other = 1 - entry.side
    if str(link.ids[other]) != str(entry.ids[other]):
        return "The record has been linked differently since this write."
    return ""
