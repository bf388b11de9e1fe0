"""Keep the values that a write replaces, and turn them into a history entry.

Invariant: the former values are committed with the intent, before the write is sent. The commit
that ends the intent also adds its entry, so the history needs no commit and no correction.
"""

from collections.abc import Container, Sequence
from typing import Any, Final

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import PartlyWritten, Stale, SyncWrite, WriteResult
from molecule.component.sync.values import all_stored, is_empty, resembles, same, stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.sync.history import UNDONE, Entry, Former, Retention
from molecule.model.sync.links import SOURCE, Intent, Link, LinkChange, Values, WriteKind
from molecule.steps.sync.contradictions.side_effects import SIDE_EFFECT
from molecule.steps.sync.history.lines import added_lines, replaced_lines, written_lines
from molecule.steps.sync.history.own_values import own_values, written_field
from molecule.steps.sync.pairing import Attempt, Pairing

IDENTITY_LENGTH: Final = 8


def with_former(pairing: Pairing, attempt: Attempt, intent: Intent, write: SyncWrite) -> Intent:
    """Return an intent with the values that its write will replace."""
    if write.current is None or not pairing.keeps_history:
        return intent
    rules, side, record = pairing.rules, intent.side, write.current.values
    is_correction = attempt.has_displaced or attempt.erased or attempt.unclear
    attempt.overtaken = None
    if is_correction and attempt.replaced and attempt.replaced[0] == side:
        # An undo must not put back what the previous write has left behind.
        record = attempt.replaced[1]
        attempt.overtaken = _overtaken(rules, attempt, intent, record, write.current.values)
    attempt.replaced, sent = (side, record), write.values
    if intent.kind is WriteKind.UPDATE:
        names = (one.written_as[side] for k in intent.expected if (one := rules.by_name.get(k)))
        sent = {name: sent[name] for name in names if name in sent}
    values = record if intent.kind is WriteKind.DELETE else own_values(rules, side, record, sent)
    if attempt.overtaken:
        values = {**values, **{name: new for name, (_, new) in attempt.overtaken.items()}}
    if rules.children and intent.kind is WriteKind.UPDATE:
        values = {**values, **replaced_lines(rules, attempt, intent, record)}
    if intent.kind is not WriteKind.DELETE and (
        sole := sole_copies(rules, attempt, side, record, intent.expected)
    ):
        values = {**sole, **values}
    is_undo = _copies_undo(attempt, intent)
    former = Former(values, all_stored(sent), pairing.execution, pairing.now_ms(), is_undo)
    return intent._replace(former=former)


def _overtaken(
    rules: RecordRules, attempt: Attempt, correction: Intent, earlier: Values, current: Values
) -> dict[str, tuple[Any, Any]]:
    """Find the values that a correction takes for side effects, but a user may have typed.

    The history shows each as a result of the previous write, so an undo goes back past it.
    """
    previous, side = attempt.stored.intent if attempt.stored else None, correction.side
    if previous is None or attempt.is_atomic:
        return {}
    fields = (rules.by_name.get(k) for k in correction.expected if k not in previous.expected)
    names = [one.written_as[side] for one in fields if one]
    old, new = (own_values(rules, side, one, names) for one in (earlier, current))
    return {
        name: (old.get(name), value)
        for name, value in new.items()
        if not (is_empty(value) or same(value, old.get(name)))
    }


def sole_copies(
    rules: RecordRules, attempt: Attempt, side: int, record: Values, sent: Container[str] = ()
) -> dict[str, Any]:
    """Return the values that the other side lacks, which a write's side effect would destroy."""
    own, other = attempt.shown[side] or {}, attempt.shown[1 - side] or {}
    names = [
        one.written_as[side]
        for name, value in own.items()
        if value != other.get(name)
        and name not in sent
        and (one := rules.by_name.get(name))
        and one.written_as[side]
        and not (one.ref or is_empty(value))
    ]
    return own_values(rules, side, record, names) if names else {}


def _copies_undo(attempt: Attempt, intent: Intent) -> bool:
    """Return whether a write only passes on what an undo has restored at the other side."""
    origin = attempt.stored.agreed[1 - intent.side] if attempt.stored else {}
    if UNDONE not in origin.values():
        return False
    return UNDONE in origin or all(origin.get(name) == UNDONE for name in intent.expected)


def is_written(result: WriteResult) -> bool | None:
    """Return whether a write has taken effect, or None if only its record can show that."""
    if isinstance(result, StepError):
        return None if result.error_class is ErrorClass.TRANSIENT_UNKNOWN else False
    return None if isinstance(result, PartlyWritten) else not isinstance(result, Stale)


async def commit(
    pairing: Pairing, changes: Sequence[LinkChange], attempts: Sequence[Attempt]
) -> None:
    """Commit the changes of attempts, with an entry for each write that they have finished."""
    if not changes:
        return
    rules = pairing.rules
    if pairing.keeps_history and (entries := [e for a in attempts if (e := _entry(pairing, a))]):
        retention = Retention(rules.keep_history_ms, pairing.history_bytes_max)
        pairing.store.add_history(rules.name, entries, retention)
    await pairing.store.commit(rules.name, changes)


async def add_entries(pairing: Pairing, entries: Sequence[Entry]) -> None:
    """Commit entries that belong to no intent."""
    retention = Retention(pairing.rules.keep_history_ms, pairing.history_bytes_max)
    pairing.store.add_history(pairing.rules.name, entries, retention)
    await pairing.store.commit(pairing.rules.name, [])


def _entry(pairing: Pairing, attempt: Attempt) -> Entry | None:
    """Return the entry for the stored intent, if the attempt has ended it and it had an effect."""
    old, link = attempt.stored, attempt.link
    if old is None or (intent := old.intent) is None:
        return None
    side, former = intent.side, intent.former
    if intent.kind is WriteKind.CREATE:
        is_new = old.ids[side] is None and link.ids[side] is not None
        return _created(pairing, link, intent) if is_new else None
    if former is None or attempt.is_written is False:
        return None
    if link.intent is not None and link.intent.former is former and not attempt.is_dropped:
        return None
    rules, before, is_certain = pairing.rules, former.values, True
    after: dict[str, Any] = {}
    copies = None
    if intent.kind is WriteKind.DELETE:
        if attempt.records[side] is not None and not attempt.is_written:
            return None
    else:
        after, is_certain = _written_values(rules, attempt, intent, former)
        before = {name: before[name] for name in after if name in before}
        if rules.children:
            old_lines, new_lines, copies = written_lines(rules, attempt, intent, former.values)
            before, after = before | old_lines, after | new_lines
            record = attempt.records[side]
            if record and (added := added_lines(rules, side, record.values, former.values)):
                # The former names of the lines show a later undo which ones these replace.
                gone = [k for k in former.sent if k.endswith("]") and former.values.get(k) is None]
                before, after = {**dict.fromkeys((*gone, *added)), **before}, {**after, **added}
        if after or attempt.is_written:
            effects = _side_effects(rules, attempt, side, former)
            before, after = {k: former.values[k] for k in effects} | before, effects | after
        for name, (old_value, new_value) in (attempt.overtaken or {}).items():
            if name not in former.sent:
                before, after = {**before, name: old_value}, {**after, name: new_value}
        if not after:
            return None
    known = attempt.shown[side] or old.agreed[side]
    source_id, target_id = old.ids if intent.kind is WriteKind.DELETE else link.ids
    return Entry(
        intent.kind,
        side,
        source_id,
        target_id,
        former.at_ms,
        former.execution,
        rules.identity[:IDENTITY_LENGTH],
        {name: known.get(name) for name in rules.match},
        before,
        after,
        former.is_undo,
        is_certain,
        reverses=former.reverses,
        copies=copies or None,
    )


def _created(pairing: Pairing, link: Link, intent: Intent) -> Entry:
    rules, former, values = pairing.rules, intent.former, intent.expected
    keys = {name: values.get(name) for name in rules.match}
    if intent.side == SOURCE:
        fields = rules.by_name
        values = {fields[k].written_as[SOURCE] if k in fields else k: v for k, v in values.items()}
    return Entry(
        intent.kind,
        intent.side,
        link.ids[0],
        link.ids[1],
        pairing.now_ms(),
        pairing.execution,
        rules.identity[:IDENTITY_LENGTH],
        keys,
        {},
        values,
        former is not None and former.is_undo,
        True,
        former and former.replaces,
    )


def _written_values(
    rules: RecordRules, attempt: Attempt, intent: Intent, former: Former
) -> tuple[dict[str, Any], bool]:
    """Return the values that a write has changed, and whether it has certainly made them."""
    side, record, after = intent.side, attempt.records[intent.side], {}
    is_certain = bool(attempt.is_written or intent.is_confirmed)
    shown: Values = own_values(rules, side, record.values, former.sent) if record else {}
    for name, sent in former.sent.items():
        if name not in shown:
            after[name] = sent
        elif name in former.values and shown[name] == former.values[name]:
            continue
        elif shown[name] == sent or same(stored(shown[name]), sent) or resembles(sent, shown[name]):
            after[name], is_certain = shown[name], True
        else:
            # Another value is either the application's form of the sent one, or a user's edit.
            after[name] = shown[name] if _is_own_form(rules, attempt, side, name) else sent
    return after, is_certain


def _side_effects(
    rules: RecordRules, attempt: Attempt, side: int, former: Former
) -> dict[str, Any]:
    """Return the new value of each kept field that a write has destroyed without sending it."""
    unsent = [name for name in former.values if name not in former.sent]
    if not unsent or (record := attempt.records[side]) is None:
        return {}
    values = own_values(rules, side, record.values, unsent)
    shown, agreed = attempt.shown[side] or {}, attempt.link.agreed[side]
    return {
        name: values.get(name)
        for name in unsent
        if (field := written_field(rules, side, name))
        and not same(values.get(name), former.values[name])
        and (is_empty(shown.get(field.name)) or agreed.get(field.name) == SIDE_EFFECT)
    }


def _is_own_form(rules: RecordRules, attempt: Attempt, side: int, name: str) -> bool:
    if not attempt.is_written:
        return False
    if attempt.is_atomic or attempt.unclear or not (field := written_field(rules, side, name)):
        return True
    shown = (attempt.shown[side] or {}).get(field.name)
    return bool(attempt.link.agreed[side].get(field.name) == stored(shown))
