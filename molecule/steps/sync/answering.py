"""Store a user's answer about one record or many. The caller then reconciles those records."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import batched
from typing import Final

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import SyncRecord
from molecule.model.errors import Conflict
from molecule.model.sync.answers import Answer, accepted_by, answered
from molecule.model.sync.line_names import LineName
from molecule.model.sync.links import (
    NEEDS_PERSON,
    SIDE_NAMES,
    SIDES,
    TARGET,
    Attention,
    Link,
    LinkChange,
    State,
)
from molecule.model.sync.trails import Doubt
from molecule.steps.sync.contradictions.reused_ids import changed_match
from molecule.steps.sync.pairing import Pairing

_LOOKUP_SIZE: Final = 200


@dataclass(slots=True)
class Answered:
    """The result of one answer for many records of a type."""

    links: list[Link] = field(default_factory=list)
    skipped: int = 0
    """The records to which the answer does not apply."""
    reason: str = ""
    """The reason for the first of them."""
    asked: list[State] = field(default_factory=list)
    """The state in which each of `links` was answered."""

    def add(self, stored: Link, link: Link) -> None:
        """Count a record whose answer is stored."""
        self.links.append(link)
        self.asked.append(stored.state)

    def skip(self, reason: str) -> None:
        """Count a record that stays as it is."""
        self.skipped, self.reason = self.skipped + 1, self.reason or reason


async def answer_one(pairing: Pairing, stored: Link, answer: Answer, candidate: str) -> Link:
    """Store an answer, and return the new link. Raises `Conflict` if it does not apply."""
    link, side = _checked(pairing, stored, answer, candidate), 1 - stored.origin
    changes: list[LinkChange] = [(stored, link)]
    if answer is Answer.LINK:
        if (record := (await pairing.read(side, [link]))[0]) is None:
            raise Conflict(f"{candidate} no longer exists; choose a different record")
        if isinstance(record, SyncRecord) and _has_other_match(pairing, stored, record):
            raise Conflict(
                f"{candidate} has other match values than the question shows, so it may be a "
                "different record now; wait for the next poll, and answer again"
            )
        if other := (await pairing.links(side, [candidate]))[0]:
            is_taken = other.is_paired and (await pairing.read(1 - side, [other]))[0] is not None
            if is_taken or other.intent is not None:
                raise Conflict(f"{candidate} belongs to another record; choose a different one")
            changes.insert(0, (other, None))
    await pairing.store.commit(pairing.rules.name, changes)
    return link


def _has_other_match(pairing: Pairing, stored: Link, candidate: SyncRecord) -> bool:
    """Return whether a candidate matches neither what the user saw nor the record to link."""
    rules, attention = pairing.rules, stored.attention or Attention()
    seen = next((x for key, x in attention.candidates if str(key) == str(candidate.id)), None)
    if not seen or (shown := pairing.shown_by(1 - stored.origin, candidate)) is None:
        return False
    own = attention.seen[stored.origin] or seen
    return all(changed_match(rules, one, shown) for one in (seen, own))


async def answer_each(
    pairing: Pairing, links: Sequence[Link], answer: Answer, result: Answered
) -> None:
    """Store an answer for the records to which it applies. `link` needs a single candidate."""
    changes: list[LinkChange] = []
    for stored in links:
        try:
            if answer is Answer.LINK:
                await _link_only_candidate(pairing, stored, result)
            else:
                result.add(stored, _checked(pairing, stored, answer, ""))
                changes.append((stored, result.links[-1]))
        except Conflict as error:
            result.skip(error.message)
    if changes:
        await pairing.store.commit(pairing.rules.name, changes)


async def skip_unapplied(pairing: Pairing, result: Answered) -> None:
    """After reconciling, count a record as skipped if it is refused or has its question again."""
    now: dict[tuple[int, str], Link | None] = {}
    for side in SIDES:
        ids = [own for x in result.links if x.origin == side and (own := x.ids[side]) is not None]
        for part in batched(ids, _LOOKUP_SIZE, strict=False):
            found = await pairing.links(side, list(part))
            now |= {(side, str(own)): link for own, link in zip(part, found, strict=True)}
    answers, result.links, result.asked = zip(result.links, result.asked, strict=True), [], []
    for link, asked in answers:
        after = now.get((link.origin, str(link.ids[link.origin])))
        if after and after.state in NEEDS_PERSON and after.state in (asked, State.REFUSED):
            result.skip(_why_unapplied(after))
        else:
            result.links.append(link)
            result.asked.append(asked)


def _why_unapplied(link: Link) -> str:
    message = link.attention.message if link.attention else ""
    if link.state is State.CONFLICT:
        cause = "the record has changed since the question was asked, so review it again"
    else:
        cause = f"the record is {link.state.replace('_', ' ')}"
    return f"{cause}: {message}" if message else cause


async def _link_only_candidate(pairing: Pairing, stored: Link, result: Answered) -> None:
    if await pairing.links(stored.origin, [stored.ids[stored.origin]]) != [stored]:
        return  # The answer for its candidate has linked this record too.
    if len(candidates := stored.attention.candidates if stored.attention else ()) != 1:
        raise Conflict(f"the record has {len(candidates)} candidates; answer it on its own")
    result.add(stored, await answer_one(pairing, stored, Answer.LINK, str(candidates[0][0])))


def _checked(pairing: Pairing, stored: Link, answer: Answer, candidate: str) -> Link:
    """Return the link after an answer, unless the declaration would overrule that."""
    rules, link = pairing.rules, answered(stored, answer, candidate)
    link.accepted = tuple(dict.fromkeys((*link.accepted, *accepted_by(stored, answer))))
    if answer is Answer.REWRITE_ALL and stored.doubt and not _can_rewrite(rules, stored):
        raise Conflict(
            f"the sync cannot write these values at the {SIDE_NAMES[stored.doubt[0]]}; "
            "enter the newer values there, which ends each question, or choose `accept_all`"
        )
    if answer is Answer.CREATE and link.origin == TARGET and not rules.is_two_way:
        raise Conflict("a one-way sync creates nothing at the source; create the record there")
    if answer is Answer.CREATE and not rules.creates[1 - link.origin]:
        side = SIDE_NAMES[1 - link.origin]
        raise Conflict(f"the {side} has `create: false`; create the record there")
    if answer in (Answer.SOURCE, Answer.TARGET) and stored.attention is not None:
        loser = 1 - SIDE_NAMES.index(answer.value)
        for rule in rules.fields:
            is_fixed = rule.owner == loser or not rule.written_as[loser]
            if is_fixed and rule.name in stored.attention.fields:
                raise Conflict(
                    f"the sync does not write `{rule.name}` at the {SIDE_NAMES[loser]}; change it "
                    f"there, or choose `{SIDE_NAMES[loser]}`"
                )
    return link


def _can_rewrite(rules: RecordRules, link: Link) -> bool:
    """Return whether the sync may write a held record's newer values to the restored side."""
    if link.doubt is None or link.doubt[1] in (Doubt.REPLACED, Doubt.NEW):
        return True
    side, doubt = link.doubt
    if doubt is not Doubt.REVERTED:
        return rules.creates[side] and (side == TARGET or rules.is_two_way)
    if side != TARGET and not rules.is_two_way:
        return False
    names = link.attention.fields if link.attention else ()
    lists = {line.child for line in map(LineName.parse, names) if line and not line.field}
    if any(one.owner == side and one.name in lists for one in rules.children):
        return False
    fields = (rules.by_name[name] for name in names if name in rules.by_name)
    return all(one.owner != side and one.written_as[side] for one in fields)
