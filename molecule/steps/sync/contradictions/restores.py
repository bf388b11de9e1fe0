"""Hold the changes that come from a side which has gone back in time or leads elsewhere.

A held record is a conflict whose trail names the side, so one answer can settle all of them.

A side has gone back if a change time or version does, or if three records undo the sync's writes in
one poll: their values or lines return, or its latest creates vanish. Each record of that side that
has former values again, or is missing, is then held. After a new URL, host, port or database, so is
every record that the next poll finds changed, missing or new.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from molecule.component.sync.sides import SyncRecord
from molecule.component.sync.values import all_stored
from molecule.model.sync.line_names import LineName
from molecule.model.sync.links import SIDE_NAMES, SIDES, Link, State, Values, WriteKind, is_retired
from molecule.model.sync.trails import Doubt, Trail
from molecule.steps.sync.children.labels import labelled
from molecule.steps.sync.contradictions.evidence import RESTORE_WEIGHT
from molecule.steps.sync.contradictions.former_values import Regression, regression, stamp_of
from molecule.steps.sync.contradictions.reused_ids import (
    changed_match,
    has_other_names,
    is_replaced,
    known_values,
)
from molecule.steps.sync.contradictions.suspicions import Sign, with_sign
from molecule.steps.sync.decision import Decision
from molecule.steps.sync.pairing import Attempt, IdSet, Pairing, batches

_SUSPECTS_MAX: Final = 200
_OF_RESTORES: Final = (Doubt.REVERTED, Doubt.REPLACED, Doubt.DELETED, Doubt.MISSING)
_OTHER_RECORD: Final = (
    "seems to have given its ID to a different record. Choose `ignore` to keep that record, or "
    "`delete` if it is still the same one."
)
_Question = tuple[Doubt, str, tuple[str, ...]]
"""A doubt, its message and its fields."""


async def count_held(pairing: Pairing, *, has_unjudged: bool) -> None:
    """Keep suspecting a side while several of its records wait for an answer.

    An interrupted poll may have held only one, and left missing records that it `has_unjudged`.
    """
    async for links in pairing.queue(State.CONFLICT):
        for link in links:
            if link.doubt and link.doubt[1] in _OF_RESTORES:
                is_proof = has_unjudged and link.doubt[1] is Doubt.REVERTED
                weight = RESTORE_WEIGHT if is_proof else 1
                pairing.evidence.add(link.doubt[0], _witness(pairing, link), weight)


class ListedSigns:
    """Collects the signs of a restore in one side's list, before any change is copied."""

    def __init__(self, pairing: Pairing, side: int) -> None:
        self._pairing, self._side = pairing, side
        self._suspects: list[Link] = []
        self._weight = 0

    def observe(self, link: Link, record: SyncRecord) -> None:
        """Inspect a listed record that differs from its link."""
        pairing, side = self._pairing, self._side
        if link.last_seen(side) is None:
            pairing.evidence.reappeared.add((pairing.rules.name, side, link.ids[side]))
        elif len(self._suspects) < _SUSPECTS_MAX and (weight := self._weigh(link, record)):
            if pairing.sides[side].lists_current:
                pairing.evidence.add(side, _witness(pairing, link), weight)
            else:
                self._suspects.append(link)
                self._weight += weight

    async def confirm(self) -> None:
        """Read the suspected records, because a list may be outdated or lack fields."""
        pairing, side = self._pairing, self._side
        # Other record types may add to these signs, but a single correction costs no request.
        if not pairing.evidence.is_restored(side, self._weight + 1):
            return
        for links in batches(self._suspects, RESTORE_WEIGHT):
            if pairing.evidence.is_restored(side):
                return
            for link, record in zip(links, await pairing.read(side, links), strict=True):
                if isinstance(record, SyncRecord):
                    pairing.evidence.add(side, _witness(pairing, link), self._weigh(link, record))

    def _weigh(self, link: Link, record: SyncRecord) -> int:
        pairing, side = self._pairing, self._side
        if not pairing.rules.asks_about_restores:
            return 0
        if link.trail is None or link.intent or (shown := pairing.shown_by(side, record)) is None:
            return 0
        if pairing.rules.children:
            shown = labelled(pairing.rules, link, side, shown)
        return regression(link, side, shown, stamp_of(pairing, side, record)).weight


async def count_vanished(pairing: Pairing, side: int, present: IdSet) -> None:
    """Count the absent records that the sync has created after all that a whole list still has."""
    if not pairing.rules.asks_about_restores:
        return
    await _find_emptied_period(pairing, side, present)
    latest_kept_ms, vanished = -1, list[tuple[int, Link]]()
    async for links in pairing.queue(None):
        for link in links:
            created = link.trail.created if link.trail else None
            created_ms = created[1] if created and created[0] == side else 0
            if link.ids[side] in present:
                latest_kept_ms = max(latest_kept_ms, created_ms)
            elif created_ms and link.is_paired and link.last_seen(side) and not link.intent:
                vanished.append((created_ms, link))
        vanished = sorted(vanished, key=lambda one: one[0])[-RESTORE_WEIGHT:]
    latest = [link for created_ms, link in vanished if created_ms > latest_kept_ms >= 0]
    if not latest or await pairing.hidden(side, latest):
        return
    if pairing.rules.on_delete[side].action in ("delete", "set"):
        for link in latest:
            pairing.evidence.add(side, _witness(pairing, link), 1)
    else:  # A side may consume its records, which alone must not raise a question.
        pairing.evidence.add(side, "consumed", min(len(latest), RESTORE_WEIGHT - 1))


async def _find_emptied_period(pairing: Pairing, side: int, present: IdSet) -> None:
    """Note if the newest absent records were new in a period of which no record is left.

    Unlike the sync's latest creates, they include the side's own records, and newer ones may exist.
    """
    if pairing.rules.on_delete[side].action not in ("delete", "set"):
        return
    absent_ms: list[int] = []
    async for links in pairing.queue(State.MISSING, State.HELD_DELETE):
        absent_ms += (_created_ms(one) for one in links if one.ids[side] not in present)
        absent_ms = sorted(filter(None, absent_ms))[-RESTORE_WEIGHT:]
    if len(absent_ms) < RESTORE_WEIGHT:
        return
    has_older = False  # Otherwise the side may only remove its oldest records.
    async for links in pairing.queue(None):
        kept_ms = [_created_ms(one) for one in links if one.is_paired and one.ids[side] in present]
        if any(absent_ms[0] <= one <= absent_ms[-1] for one in kept_ms):
            return
        has_older = has_older or any(one < absent_ms[0] for one in kept_ms)
    if not has_older:
        return
    # The run that applies a deletion may not read the whole list.
    async for links in pairing.queue(State.MISSING, State.HELD_DELETE):
        changes = [
            (one, replace(one, trail=trail))
            for one in links
            if one.ids[side] not in present
            and (trail := with_sign(one.trail, side, Sign.CREATED_TOGETHER)) != one.trail
        ]
        if changes:
            await pairing.store.commit(pairing.rules.name, changes)


def _created_ms(link: Link) -> int:
    return link.trail.created[1] if link.trail and link.trail.created else 0


def hold_contradictions(pairing: Pairing, attempts: Sequence[Attempt]) -> None:
    """Replace each decision that would spread a restore or a reused ID with a question."""
    if not pairing.rules.asks_about_restores:
        for link in (one.link for one in attempts):
            if link.trail and link.doubt and link.doubt[1] is not Doubt.RETURNED:
                link.trail = link.trail._replace(doubt=None)
        return
    for attempt in attempts:
        _hold_deletion(pairing, attempt)
    judged = [
        (one, side, _regression(pairing, one, side))
        for one in attempts
        if one.decision is not None and not one.is_dropped
        for side in SIDES
        if (not one.has_sent and _is_unanswered(one, side))
        or _was_replaced_unseen(pairing, one, side)
    ]
    for attempt, side, signs in judged:
        if signs.weight:
            pairing.evidence.add(side, _witness(pairing, attempt.link), signs.weight)
    for attempt, side, signs in judged:
        link = attempt.link
        if (link.doubt and link.doubt[0] != side) or (decision := attempt.decision) is None:
            continue
        if question := _question(pairing, attempt, side, decision, signs):
            doubt, message, fields = question
            attempt.decision = Decision(link.agreed, (), State.CONFLICT, message, fields)
            link.trail = (link.trail or Trail())._replace(doubt=(side, doubt))
        elif link.trail and link.doubt and decision.state is not State.REFUSED:
            link.trail = link.trail._replace(doubt=None)


def _hold_deletion(pairing: Pairing, attempt: Attempt) -> None:
    """Ask before deleting or marking a record that fails the test for a reused ID of an update."""
    link = attempt.link
    for write in attempt.decision.writes if attempt.decision else ():
        if write.kind not in (WriteKind.DELETE, WriteKind.MARK):
            continue
        side, signs = write.side, _regression(pairing, attempt, write.side)
        is_asked = link.attention is not None and link.attention.message.endswith(_OTHER_RECORD)
        is_open = link.doubt == (side, Doubt.REPLACED) or (is_asked and not link.approved)
        if is_open or _is_replaced(pairing, attempt, side, signs, is_suspected=False):
            gone, kept = SIDE_NAMES[1 - side], SIDE_NAMES[side]
            message = f"The record was deleted at the {gone}, but the {kept} {_OTHER_RECORD}"
            attempt.stop(State.CONFLICT, message)


def _is_unanswered(attempt: Attempt, side: int) -> bool:
    """Return whether a side shows something that no earlier attempt or answer has settled."""
    link, shown = attempt.link, attempt.shown[side]
    if not attempt.is_read[side] or link.intent is not None:
        return False
    if link.doubt is not None and link.doubt[0] == side:
        return link.doubt[1] is not Doubt.RETURNED
    if shown is None and attempt.stored is not None and attempt.stored.state is State.HELD_DELETE:
        # The signs of a restore may have appeared after the record was first found missing.
        return link.approved is not WriteKind.DELETE
    if shown is not None and (seen := link.attention) is not None and not link.approved:
        # A change that was seen while the other copy was away has never been judged.
        is_compared = seen.seen[1 - side] is not None and seen.unreadable != 1 - side
        if link.is_paired and not is_compared and all_stored(shown) != link.agreed[side]:
            return True
    if attempt.stored is not None and attempt.stored.intent is not None:
        return attempt.stored.intent.side != side and _is_new(link, side, shown)
    return _is_new(link, side, shown)


def _was_replaced_unseen(pairing: Pairing, attempt: Attempt, side: int) -> bool:
    """Detect a reused ID that no attempt could judge, because of an open write or a failed read."""
    old, link, rules = attempt.stored, attempt.link, pairing.rules
    if old is None or link.intent is not None or link.doubt or None in attempt.shown:
        return False
    # The read-back judges an accepted write. After a rejected one, the record was read again.
    if attempt.has_sent and attempt.is_written is not False:
        return False
    if old.intent is None and (old.attention is None or old.attention.unreadable is None):
        return False
    if not changed_match(rules, known_values(rules, attempt, side), attempt.shown[side] or {}):
        return False
    signs = _regression(pairing, attempt, side)
    return _is_replaced(pairing, attempt, side, signs, is_suspected=False)


def _is_new(link: Link, side: int, shown: Values | None) -> bool:
    return (shown and all_stored(shown)) != link.last_seen(side)


def _regression(pairing: Pairing, attempt: Attempt, side: int) -> Regression:
    link, shown = attempt.link, attempt.shown[side]
    if shown is None or link.trail is None:
        return Regression()
    return regression(link, side, shown, stamp_of(pairing, side, attempt.records[side]))


def _question(
    pairing: Pairing, attempt: Attempt, side: int, decision: Decision, signs: Regression
) -> _Question | None:
    link, here, there = attempt.link, SIDE_NAMES[side], SIDE_NAMES[1 - side]
    is_moved = (pairing.rules.name, side) in pairing.evidence.moved
    is_held = is_moved or link.doubt is not None
    spreading = [one for one in decision.writes if one.side != side]
    if not link.is_paired:
        if not (is_held and spreading and spreading[0].kind is WriteKind.CREATE):
            return None
        loss = f"This record is new since then, and would be created at the {there}."
        return Doubt.NEW, _message(pairing, link, side, loss), ()
    is_suspected = is_held or pairing.evidence.is_restored(side)
    if attempt.shown[1 - side] is None:
        return None
    if (shown := attempt.shown[side]) is None:
        if not is_suspected or not (spreading or decision.state in (State.DELETED, State.CONFLICT)):
            return None
        loss = f"It no longer has this record, which the {there} still has."
        deletes = pairing.rules.on_delete[side].action in ("delete", "set")
        doubt = Doubt.DELETED if deletes else Doubt.MISSING
        return doubt, _message(pairing, link, side, loss), ()
    if _is_replaced(pairing, attempt, side, signs, is_suspected=is_suspected):
        written = (name for one in decision.writes for name in one.expected)
        match = changed_match(pairing.rules, known_values(pairing.rules, attempt, side), shown)
        if fields := tuple(dict.fromkeys((*decision.fields, *written))):
            message = (
                f"The {here} seems to have given this record's {'ID' if match else 'number'} to a "
                f"different record, because {_listed(fields)} changed together. Choose `{here}` if "
                "it is still the same record. Otherwise choose `unlink`, which keeps both."
            )
            return Doubt.REPLACED, message, fields
    fields = tuple(name for one in spreading for name in one.expected)
    if not (signs.is_older or is_held) or (signs.fields and not (signs.is_older or is_moved)):
        fields = _reverted(fields, signs) if is_suspected else ()
    if not fields:
        return None
    loss = f"Its values would replace {_listed(fields)} at the {there}."
    return Doubt.REVERTED, _message(pairing, link, side, loss), fields


def _reverted(written: Sequence[str], signs: Regression) -> tuple[str, ...]:
    """Select the former values. A trail may be too short to name each added or removed line."""
    lines = {name: line for name in written if (line := LineName.parse(name))}
    whole = {line[:2] for line in lines.values() if not line.field}
    has_moved = any(name in signs.fields and not line.field for name, line in lines.items())
    moved = {name for name, line in lines.items() if has_moved and line[:2] in whole}
    return tuple(name for name in written if name in signs.fields or name in moved)


def _is_replaced(
    pairing: Pairing, attempt: Attempt, side: int, signs: Regression, *, is_suspected: bool
) -> bool:
    rules, link, shown = pairing.rules, attempt.link, attempt.shown[side] or {}
    if link.doubt == (side, Doubt.REPLACED) and link.agreed[side].keys().isdisjoint(rules.match):
        return True
    former, agreed = link, known_values(rules, attempt, side)
    if (absorbed := attempt.absorbed) and absorbed.is_paired and absorbed.last_seen(side) is None:
        # The record has matched the copy of one that was deleted earlier.
        former, agreed = absorbed, absorbed.agreed[side]
    if rules.name in pairing.evidence.remapped and link.doubt is None:
        return False
    if signs.fields and set(signs.fields).issuperset(changed_match(rules, agreed, shown)):
        return False  # The record has only returned to its own former values.
    was_deleted = former.last_seen(side) is None or link.doubt == (side, Doubt.REPLACED)
    if has_other_names(rules, agreed, shown, pairing.evidence.naming.get(rules.name, ())):
        return True
    return is_replaced(rules, agreed, shown, was_deleted=was_deleted, is_suspected=is_suspected)


def _message(pairing: Pairing, link: Link, side: int, loss: str) -> str:
    here = SIDE_NAMES[side]
    moved = f"The address of the {here} has changed."
    earlier = link.attention.message if link.attention and link.doubt else ""
    if is_retired(link.ids[side]):
        cause = f"The {here} has given this record's ID to a new record."
    elif (pairing.rules.name, side) in pairing.evidence.moved or earlier.startswith(moved):
        cause = moved
    else:
        cause = f"The {here} seems to have been restored from a backup."
    return (
        f"{cause} {loss} For all such records, `accept_all` accepts the state of the {here}, and "
        f"`rewrite_all` writes the values of the {SIDE_NAMES[1 - side]} to it again."
    )


def _witness(pairing: Pairing, link: Link) -> str:
    return f"{pairing.rules.name} {link.ids}"


def _listed(names: Sequence[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)
