"""Find the signs of a restore, a reused ID or a side effect that are too weak to hold a write.

* A restore: records return to overwritten values, or three or more from one period vanish.
* A reused ID: a match value changes with other fields, or appears under a new ID with another name.
* A side effect: other values change during an unanswered write.
"""

from collections.abc import Sequence
from typing import Final

from molecule.component.sync.values import is_empty
from molecule.model.sync.links import SIDES, Intent, WriteKind
from molecule.model.sync.trails import Trail
from molecule.steps.sync.children.entries import with_lines
from molecule.steps.sync.contradictions.former_values import regression, stamp_of
from molecule.steps.sync.contradictions.reused_ids import (
    changed_match,
    known_values,
    may_be_replaced,
)
from molecule.steps.sync.contradictions.suspicions import Sign, with_sign
from molecule.steps.sync.pairing import Attempt, Pairing

_OF_DELETIONS: Final = (Sign.CREATED_TOGETHER, Sign.COPY_WITH_NEW_MATCH)


def note_signs(pairing: Pairing, attempts: Sequence[Attempt]) -> None:
    """Suspect the decided writes that may copy something other than a user's edit."""
    for attempt in attempts:
        link = attempt.link
        if attempt.decision is None or not link.is_paired:
            continue
        kept = link.trail.suspected if link.trail else ()
        if link.trail and kept:
            trail = link.trail._replace(suspected=())
            link.trail = None if trail == Trail() else trail
        # An earlier run has judged this change, or a user has answered a question about it.
        is_judged = attempt.has_sent or bool(
            link.approved and link.attention and not (attempt.stored and attempt.stored.intent)
        )
        for intent in attempt.decision.writes:
            sign = None if is_judged else _sign(pairing, attempt, intent)
            if sign := sign or _kept_sign(kept, intent):
                link.trail = with_sign(link.trail, 1 - intent.side, sign)
                pairing.suspicions.suspect(pairing.rules.name, 1 - intent.side, link, sign)


def _kept_sign(kept: tuple[int, ...], intent: Intent) -> Sign | None:
    if not kept or kept[1] not in Sign or kept[0] == intent.side or intent.kind is WriteKind.CREATE:
        return None
    sign = Sign(kept[1])
    return sign if (sign in _OF_DELETIONS) != (intent.kind is WriteKind.UPDATE) else None


def warnings_of(pairing: Pairing) -> list[str]:
    """Return the warnings about the suspected changes that a run has copied."""
    command = f"molecule sync undo PROCESS --execution {pairing.execution}"
    return pairing.suspicions.warnings(pairing.rules.name, command if pairing.keeps_history else "")


def _sign(pairing: Pairing, attempt: Attempt, intent: Intent) -> Sign | None:
    rules, side = pairing.rules, 1 - intent.side
    if intent.kind is WriteKind.CREATE or rules.name in pairing.evidence.remapped:
        return None
    if intent.kind is not WriteKind.UPDATE:
        known, shown = known_values(rules, attempt, intent.side), attempt.shown[intent.side]
        is_other = rules.asks_about_restores and shown and changed_match(rules, known, shown)
        return Sign.COPY_WITH_NEW_MATCH if is_other else None
    if attempt.shown[side] is None:
        return None  # The repair of a nested object copies nothing.
    return _of_side_effect(pairing, attempt, intent) or (
        _of_other_state(pairing, attempt, side) if rules.asks_about_restores else None
    )


def _of_side_effect(pairing: Pairing, attempt: Attempt, intent: Intent) -> Sign | None:
    side, earlier = 1 - intent.side, attempt.stored.intent if attempt.stored else None
    if earlier is None or earlier.side != side:
        return None
    # As after any write, a value flows if its side owns the field or has only filled it in.
    fields = with_lines(pairing.rules, *(attempt.shown[one] or {} for one in SIDES)).by_name
    replaced = (fields.get(name) for name, value in intent.before.items() if not is_empty(value))
    is_foreign = any(one is None or one.owner != side for one in replaced)
    return Sign.AFTER_LOST_RESPONSE if is_foreign else None


def _of_other_state(pairing: Pairing, attempt: Attempt, side: int) -> Sign | None:
    rules, link, shown = pairing.rules, attempt.link, attempt.shown[side] or {}
    signs = regression(link, side, shown, stamp_of(pairing, side, attempt.records[side]))
    if signs.undoes_write:
        return Sign.WRITE_REVERTED
    if signs.is_former_state:
        return Sign.FORMER_VALUES
    former = attempt.absorbed if attempt.absorbed and attempt.absorbed.is_paired else link
    agreed, naming = former.agreed[side], pairing.evidence.naming.get(rules.name, ())
    was_deleted = former.ids[side] != link.ids[side] or former.last_seen(side) is None
    if not may_be_replaced(rules, agreed, shown, naming, was_deleted=was_deleted):
        return None
    return Sign.NEW_MATCH if changed_match(rules, agreed, shown) else Sign.NEW_ID
