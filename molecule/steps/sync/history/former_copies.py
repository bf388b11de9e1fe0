"""Give the new copy of a returning record or line the unmapped values of its former copy."""

from collections.abc import Collection, Hashable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.sync.children import ChildRule
from molecule.component.sync.line_lists import as_line
from molecule.component.sync.rules import RecordRules
from molecule.component.sync.values import is_empty, match_key, resembles, same
from molecule.model.errors import StepError
from molecule.model.sync.history import KEEP, NOT_KEPT, UNMAPPED, Entry, Selection
from molecule.model.sync.links import SIDE_NAMES, Intent, Link, RecordId, Values, WriteKind
from molecule.steps.sync.children.entries import OWN, lines_of
from molecule.steps.sync.history.recording import IDENTITY_LENGTH
from molecule.steps.sync.history.unmapped_fields import id_field
from molecule.steps.sync.pairing import Attempt, Pairing

ENTRIES_MAX: Final = 20_000
"""The history has no index, so a search reads only its newest entries."""
_REFUSALS_MAX: Final = 3
"""Each one uses up a write of the attempt."""
_ALL: Final = ""
"""Among the refused fields, it stands for all of them."""


@dataclass(slots=True)
class FormerValues:
    """The unmapped values that one write puts back."""

    record: dict[str, Any] = field(default_factory=dict)
    lines: dict[tuple[str, str], Values] = field(default_factory=dict)
    """By the name of the list and the label of the line."""
    replaces: RecordId | None = None
    """The ID of the deleted record, unless the new one may lack some of its values."""


class FormerCopies:
    """Searches the history of one record type, once in a run."""

    def __init__(self, pairing: Pairing) -> None:
        self._pairing, self._rules = pairing, pairing.rules
        self._records: dict[tuple[int, Hashable], Entry] | None = None
        self._updates: dict[tuple[int, str], list[Entry]] = {}
        self._assigned: dict[int, Collection[str] | None] = {}
        self._refused: dict[tuple[int, str], set[str]] = {}
        self._sent: dict[tuple[int, str], FormerValues] = {}

    async def prepare(self, attempts: Sequence[Attempt]) -> None:
        """Read what `values_for` needs for the decided writes."""
        for attempt in attempts if self._pairing.keeps_history else ():
            for intent in attempt.decision.writes if attempt.decision else ():
                if self._may_return(attempt.link, intent):
                    await self._read_history()
                    if intent.side not in self._assigned and self._entries(attempt.link, intent):
                        side = self._pairing.sides[intent.side]
                        self._assigned[intent.side] = await side.assigned_fields()

    def values_for(self, link: Link, intent: Intent) -> FormerValues:
        """Return the values that a write's new record and new lines had in their former copies."""
        found, side = FormerValues(), intent.side
        if side not in self._assigned:
            return found
        key = (side, str(link.ids[1 - side]))
        refused, entries = self._refused.get(key, set()), self._entries(link, intent)
        self._sent.pop(key, None)
        if not entries or _ALL in refused:
            return found
        if intent.kind is WriteKind.CREATE:
            found.record = self._record_values(entries[0], refused)
            found.replaces = (
                entries[0].ids[side] if not refused and self._is_whole(entries[0]) else None
            )
        for child in self._rules.children:
            former = list(_former_lines(child, entries))
            for label, line in _new_lines(child, intent):
                if one := next((x for x in former if is_same_line(child, side, x[0], line)), None):
                    former.remove(one)
                    if values := self._line_values(child, side, one[1], refused):
                        found.lines[child.name, label] = values
        if found.record or found.lines:
            self._sent[key] = found
        return found

    def sends_less(self, link: Link, intent: Intent, error: StepError) -> bool:
        """After a refusal, leave out the former value that it names, or else all of them.

        Returns False if the write had none. An application may refuse a field that it only shows.
        """
        side, name = intent.side, str(error.facts.get("field") or "")
        key = (side, str(link.ids[1 - side]))
        if (sent := self._sent.pop(key, None)) is None:
            return False
        refused = self._refused.setdefault(key, set())
        is_named = any(name in one for one in (sent.record, *sent.lines.values()))
        refused.add(name if is_named and len(refused) < _REFUSALS_MAX else _ALL)
        if sent.lines and intent.kind is WriteKind.UPDATE:
            self._pairing.evidence.warnings.append(
                f"warning: the {SIDE_NAMES[side]} has refused former values of a line that is back "
                f"in {self._rules.name} {link.ids[side]}, so take them from the sync's history"
            )
        return True

    def _may_return(self, link: Link, intent: Intent) -> bool:
        if intent.kind is WriteKind.CREATE:
            is_cascaded = bool(link.trail and link.trail.removed)
            deletes = self._rules.on_delete[1 - intent.side].action == "delete"
            # The answer `create` asks for a new record.
            return (deletes or is_cascaded) and link.approved is not WriteKind.CREATE
        has_lines = any(True for one in self._rules.children for _ in _new_lines(one, intent))
        return intent.kind is WriteKind.UPDATE and has_lines

    async def _read_history(self) -> None:
        if self._records is not None:
            return
        rules, records, count = self._rules, dict[tuple[int, Hashable], Entry](), 0
        async for _, one in self._pairing.store.history(rules.name, Selection()):
            if (count := count + 1) > ENTRIES_MAX:
                break
            if one.is_erased or one.identity != rules.identity[:IDENTITY_LENGTH]:
                continue
            if one.kind in (WriteKind.CREATE, WriteKind.DELETE, KEEP):
                key = record_key(rules, one.keys, 1 - one.side, one.ids[1 - one.side])
                records.setdefault((one.side, key), one)
            elif rules.children and not one.is_undo and any(_removed_names(one, "")):
                self._updates.setdefault((one.side, str(one.ids[one.side])), []).append(one)
        self._records = records

    def _entries(self, link: Link, intent: Intent) -> Sequence[Entry]:
        """Return the deletion of a new record's former copy, or a record's removals of lines."""
        rules, side, origin_id = self._rules, intent.side, link.ids[1 - intent.side]
        if not self._may_return(link, intent):
            return ()
        if intent.kind is WriteKind.UPDATE:
            return self._updates.get((side, str(link.ids[side])), ())
        key = record_key(rules, intent.expected, 1 - side, origin_id)
        last = (self._records or {}).get((side, key))
        if last is None or last.kind == WriteKind.CREATE:
            return ()
        if last.kind == KEEP and not (link.trail and link.trail.removed):
            return ()
        is_same = str(last.ids[1 - side]) == str(origin_id) or self._has_values(last, intent)
        return (last,) if is_same else ()

    def _has_values(self, deletion: Entry, intent: Intent) -> bool:
        """Compare all mapped values, because another record may have a former one's match value."""
        try:
            former = self._rules.read(intent.side, deletion.before)
        except StepError:
            return False
        names = (x.name for x in self._rules.fields if not x.ref and x.name in intent.expected)
        return all(same(intent.expected[name], former.get(name)) for name in names)

    def _is_whole(self, deletion: Entry) -> bool:
        """Return whether the history has all values of a record, and a create can send them."""
        side, before = self._pairing.sides[deletion.side], deletion.before
        lists = (one.lists[deletion.side] for one in self._rules.children)
        if self._assigned[deletion.side] is None and any(
            x.is_stored and x.items(before) for x in lists
        ):
            return False
        return NOT_KEPT not in before and (side.has_whole_records or side.fields.read is None)

    def _record_values(self, deletion: Entry, refused: Collection[str]) -> dict[str, Any]:
        rules, side, assigned = self._rules, deletion.side, self._assigned[deletion.side]
        skipped = {NOT_KEPT, *refused, *(one.lists[side].name for one in rules.children)}
        if assigned is None:
            skipped.add(id_field(deletion, deletion.before))
        mapped = [one.written_as[side] for one in rules.fields]
        values = _unmapped(deletion.before, mapped, skipped.union(assigned or ()))
        return {k: v for k, v in values.items() if v is not None or assigned is not None}

    def _line_values(
        self, child: ChildRule, side: int, item: Values, refused: Collection[str]
    ) -> dict[str, Any]:
        own, assigned = child.lists[side], self._assigned[side]
        if own.is_stored and assigned is None:
            return {}  # Its other fields include the keys of the former line and of its record.
        start = f"{own.name}[]."
        skipped = {NOT_KEPT, own.id_field, *refused}
        skipped.update(k.removeprefix(start) for k in assigned or () if k.startswith(start))
        return _unmapped(item, [one.written_as[side] for one in child.fields], skipped)


def record_key(rules: RecordRules, keys: Values, origin: int, origin_id: Any) -> Hashable:
    """Identify a record by its match values, or with its ID if those alone do not suffice."""
    own = match_key([keys.get(k) for k in rules.match if not rules.by_name[k].ref])
    is_whole = len(own) == len(rules.match) and any(own)
    return own if is_whole else (own, origin, str(origin_id))


def is_same_line(child: ChildRule, side: int, item: Any, expected: Values) -> bool:
    """Return whether a side's former line had the values that a new one is about to get."""
    with suppress(StepError):
        pairs = (
            (sent, child.by_name[name].read[side](as_line(item)))
            for name, sent in expected.items()
            if name != OWN and not is_empty(sent)
        )
        return all(same(sent, former) or resembles(sent, former) for sent, former in pairs)
    return False


def _new_lines(child: ChildRule, intent: Intent) -> Iterator[tuple[str, Values]]:
    return (one for one in lines_of(intent.expected, child).items() if one[1].get(OWN))


def _removed_names(update: Entry, start: str) -> Iterator[str]:
    for name, line in update.before.items():
        is_line = name.startswith(start) and name.endswith("]")
        if is_line and line is not None and update.after.get(name) is None:
            yield name


def _former_lines(child: ChildRule, entries: Sequence[Entry]) -> Iterator[tuple[Values, Values]]:
    """Yield each line as the sync has read it, and with all fields that the history has."""
    for entry in entries:
        own = child.lists[entry.side]
        if entry.kind != WriteKind.UPDATE:
            items = own.items(entry.before) or ()
            yield from ((one, one) for one in items if isinstance(one, dict))
            continue
        for name in _removed_names(entry, f"{own.name}["):
            if isinstance(line := entry.before[name], dict):
                yield line, entry.before.get(UNMAPPED + name, line)


def _unmapped(values: Values, mapped: Collection[str], skipped: Collection[str]) -> dict[str, Any]:
    """Return the values without the mapped ones, which may be members of nested objects."""
    result = {}
    for name, value in values.items():
        members = [k.removeprefix(f"{name}.") for k in mapped if k.startswith(f"{name}.")]
        if name in mapped or name in skipped:
            continue
        if not members:
            result[name] = value
        elif isinstance(value, dict) and (others := _unmapped(value, members, ())):
            result[name] = others
    return result
