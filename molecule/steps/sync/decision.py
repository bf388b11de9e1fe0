"""Decide what one record needs, from both sides and their last agreed state. This does no I/O."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.sync.rules import FieldRule, RecordRules
from molecule.component.sync.values import all_stored, is_empty, same, stored
from molecule.model.sync.erased_values import erased, is_erased
from molecule.model.sync.history import UNDONE
from molecule.model.sync.links import (
    CHOSEN,
    SIDE_NAMES,
    SIDES,
    SOURCE,
    TARGET,
    Intent,
    Link,
    LostValue,
    RecordId,
    State,
    Values,
    WriteKind,
)
from molecule.steps.sync.children.references import ids_in, same_ids
from molecule.steps.sync.contradictions import side_effects
from molecule.steps.sync.history import questions

Parents = Mapping[tuple[str, int, str], RecordId]
"""By record type, side and ID, the ID of a referenced record on the other side."""
_USUAL_EMPTY_IDS: Final = ("0", "-1", "False")
UNLINKED: Final[Any] = object()
DEFERRED: Final[Any] = object()
"""Stands for a parent that waits for its own child, which is first created without it."""


@dataclass(slots=True)
class Decision:
    """The writes that a record needs, and the state that remains after them."""

    agreed: list[Values]
    writes: Sequence[Intent] = ()
    state: State = State.AGREED
    message: str = ""
    fields: tuple[str, ...] = ()
    parents: tuple[tuple[str, int, RecordId], ...] = ()


def decide(
    rules: RecordRules, link: Link, shown: Sequence[Values | None], parents: Parents
) -> Decision:
    """Decide for a record of which `shown` has at least one side's current values."""
    source, target = shown
    if source is not None and target is not None:
        return _merge(rules, link, (source, target), parents)
    side = TARGET if source is None else SOURCE
    if link.is_paired:
        return _after_deletion(rules, link, side, shown[side] or {})
    if not rules.creates[1 - side]:
        message = (
            f"No record at the {SIDE_NAMES[1 - side]} matches, and the sync creates none there."
        )
        return Decision([{}, {}], (), State.IGNORED, message)
    return _create(rules, side, shown[side] or {}, parents)


def translated(field: FieldRule, side: int, value: Any, parents: Parents) -> Any:
    """Return a side's value as the other side should show it, or `UNLINKED`."""
    if not field.ref:
        return value
    if isinstance(value, list):
        ids = [translated(field, side, one, parents) for one in ids_in(value)]
        return UNLINKED if UNLINKED in ids else DEFERRED if DEFERRED in ids else ids
    return None if is_empty(value) else parents.get((field.ref, side, str(value)), UNLINKED)


def unlinked_parents(
    field: FieldRule, side: int, value: Any, parents: Parents
) -> list[tuple[str, int, RecordId]]:
    """Return the records for which the value of a reference waits."""
    ids = (one for one in ids_in(value) if translated(field, side, one, parents) is UNLINKED)
    return [(field.ref, side, one) for one in ids]


def relinked_fields(rules: RecordRules, link: Link, parents: Parents) -> dict[str, list[bool]]:
    """Find the agreed references whose parent has a new counterpart, and the sides where it has."""
    fields = {}
    for field in rules.references:
        ids = [agreed.get(field.name) for agreed in link.agreed]
        if field.is_normalized or any(map(is_empty, ids)):
            continue
        others = [translated(field, side, ids[side], parents) for side in SIDES]
        moved = [others[s] is not UNLINKED and not same_ids(others[s], ids[1 - s]) for s in SIDES]
        if any(moved):
            fields[field.name] = moved
    return fields


def _create(rules: RecordRules, side: int, values: Values, parents: Parents) -> Decision:
    expected, awaited = {}, []
    for field in rules.fields:
        if field.written_as[1 - side] and field.owner != 1 - side and not field.ref:
            expected[field.name] = values[field.name]
        elif field.written_as[1 - side] and (rules.is_two_way or field.owner != 1 - side):
            value = translated(field, side, values[field.name], parents)
            if value is UNLINKED:
                awaited += unlinked_parents(field, side, values[field.name], parents)
            elif value is not DEFERRED and (field.owner != 1 - side or not is_empty(value)):
                expected[field.name] = value
    if awaited:
        return waiting_for(Decision([{}, {}]), awaited)
    return Decision(
        [{}, {}], [Intent(1 - side, WriteKind.CREATE, expected, all_stored(values), {})]
    )


def _after_deletion(rules: RecordRules, link: Link, kept: int, values: Values) -> Decision:
    action, gone = rules.on_delete[1 - kept].action, SIDE_NAMES[1 - kept]
    if action not in ("delete", "set") or link.is_marked:
        return Decision(link.agreed, (), State.DELETED, f"The record was deleted at the {gone}.")
    edited = [
        field.name
        for field in rules.fields
        if (field.owner != 1 - kept or field.is_identifier)
        and has_changed(field, link.agreed[kept], values)
    ]
    # A mark destroys no edit, but it needs a link that has once agreed.
    if edited and (action == "delete" or not link.agreed[kept]):
        message = (
            f"The record was deleted at the {gone}, but {_listed(edited)} changed at the "
            f"{SIDE_NAMES[kept]}. Create it again, or delete it there too."
        )
        return Decision(link.agreed, (), State.CONFLICT, message)
    kind = WriteKind.DELETE if action == "delete" else WriteKind.MARK
    return Decision(link.agreed, [Intent(kept, kind, {}, {}, {})])


def _merge(
    rules: RecordRules, link: Link, shown: tuple[Values, Values], parents: Parents
) -> Decision:
    current = [all_stored(shown[SOURCE]), all_stored(shown[TARGET])]
    relinked = relinked_fields(rules, link, parents)
    if current == link.agreed and not relinked:
        return Decision(link.agreed)
    expected: tuple[dict[str, Any], dict[str, Any]] = ({}, {})
    unsettled, conflicts, awaited, lost = set(), [], [], []
    for field in rules.fields:
        name, values = field.name, (shown[SOURCE][field.name], shown[TARGET][field.name])
        changed = [has_changed(field, link.agreed[side], shown[side]) for side in SIDES]
        if name in relinked and not any(changed):
            changed = relinked[name]
        is_same = same_ids if field.ref else same
        if not any(changed):
            if not any(changed := _changed_blanks(field, link, values)):
                continue
        elif is_same(translated(field, SOURCE, values[0], parents), values[1]):
            continue
        if _may_be_another_record(field, link, changed, values):
            message = (
                f"`{name}` identifies the record, and has changed. Restore it if this is still the "
                "same record, or unlink the two."
            )
            return Decision(link.agreed, (), State.CONFLICT, message, (name,))
        unsettled.add(name)
        winner = _winner(rules, field, link, changed, values)
        if winner is None or not field.written_as[1 - winner]:
            conflicts.append(name)
        elif (value := translated(field, winner, values[winner], parents)) is UNLINKED:
            awaited += unlinked_parents(field, winner, values[winner], parents)
        else:
            loser = 1 - winner
            expected[loser][name] = value
            had_value = name in link.agreed[loser] or not is_empty(values[loser])
            if had_value and (changed[loser] or link.agreed[winner].get(name) == CHOSEN):
                lost.append(LostValue(name, loser, values[loser]))
    agreed: list[Values] = [
        {k: v for k, v in current[side].items() if k not in unsettled}
        | {k: v for k, v in link.agreed[side].items() if k in unsettled}
        for side in SIDES
    ]
    # An undo's copy comes last, because its side effects could destroy a later, uncopied edit.
    order = SIDES if UNDONE in link.agreed[SOURCE].values() else SIDES[::-1]
    writes = [_update(one, expected[one], current, lost) for one in order if expected[one]]
    if conflicts:
        message = (
            side_effects.question(link, conflicts)
            or questions.question(link, conflicts)
            or (f"The two sides have different values in {_listed(conflicts)}. Choose one.")
        )
        return Decision(agreed, writes, State.CONFLICT, message, tuple(conflicts), tuple(awaited))
    return waiting_for(Decision(agreed, writes), awaited) if awaited else Decision(agreed, writes)


def _changed_blanks(field: FieldRule, link: Link, values: tuple[Any, Any]) -> list[bool]:
    """Return the sides that have changed between null and "", if both can store the difference."""
    is_split = values in ((None, ""), ("", None)) and not field.is_identifier
    if not (is_split and all(field.traits_at(side).has_two_blanks for side in SIDES)):
        return [False, False]
    changed = [link.agreed[side][field.name] != values[side] for side in SIDES]
    return [False, False] if all(changed) else changed


def _update(
    side: int, expected: Values, current: Sequence[Values], lost: Sequence[LostValue]
) -> Intent:
    origin, before = ({name: current[one][name] for name in expected} for one in (1 - side, side))
    own_losses = tuple(one for one in lost if one.side == side)
    return Intent(side, WriteKind.UPDATE, expected, origin, before, own_losses)


def _winner(
    rules: RecordRules, field: FieldRule, link: Link, changed: list[bool], values: tuple[Any, Any]
) -> int | None:
    if field.owner is not None:
        return None if questions.is_disputed(field, link, changed) else field.owner
    if side_effects.affected_side(link, field.name) is not None:
        return None
    if not all(changed):
        return changed.index(True)
    is_first = not any(field.name in agreed for agreed in link.agreed)
    if is_first and any(map(is_empty, values)):
        return TARGET if is_empty(values[SOURCE]) else SOURCE
    return rules.winner


def _may_be_another_record(
    field: FieldRule, link: Link, changed: list[bool], values: tuple[Any, Any]
) -> bool:
    """Detect an ID that a restored or replaced application has given to a different record."""
    if not field.is_identifier or field.owner is None:
        return False
    side = 1 - field.owner
    was_set = not is_empty(link.agreed[side].get(field.name))
    return changed[side] and (was_set or (field.name in link.agreed[side] and bool(values[side])))


def has_changed(field: FieldRule, agreed: Values, values: Values) -> bool:
    """Return whether a side's value differs from its agreed one, or has never been agreed."""
    if field.name not in agreed:
        return True
    before, now = agreed[field.name], stored(values[field.name])
    return not (same(before, now) or (is_erased(before) and before == erased(now)))


def waiting_for(decision: Decision, parents: Sequence[tuple[str, int, RecordId]]) -> Decision:
    """Make a decision wait for these records."""
    record, side, parent = parents[0]
    decision.state, decision.parents = State.WAITING, tuple(parents)
    decision.message = (
        f"The record refers to {parent} in `{record}` at the {SIDE_NAMES[side]}, and waits until "
        "that record is synchronized."
    )
    if str(parent) in _USUAL_EMPTY_IDS:
        spelling = str(parent).lower()
        decision.message += (
            f" If {spelling} means that it has no such reference, declare "
            f"`empty: {{{SIDE_NAMES[side]}: {spelling}}}` for the field."
        )
    return decision


def _listed(names: Sequence[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)
