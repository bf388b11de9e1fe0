"""Find out whether a create with an unknown outcome has made a record.

Invariant: a create is sent again only if it can no longer arrive, and no unlinked record could be
its result.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import SyncRecord
from molecule.component.sync.values import (
    all_stored,
    is_empty,
    is_shortened,
    match_key,
    resembles,
    same,
)
from molecule.model.sync.links import (
    SIDE_NAMES,
    Intent,
    Link,
    RecordId,
    State,
    Values,
    WriteKind,
    is_retired,
)
from molecule.steps.sync.candidates.spelling import is_certain
from molecule.steps.sync.children.entries import without_lines
from molecule.steps.sync.contradictions.former_values import stamp_of
from molecule.steps.sync.matching import CANDIDATES_SHOWN_MAX
from molecule.steps.sync.pairing import Attempt, Pairing
from molecule.steps.sync.search import Search

_CLOCK_TOLERANCE_MS: Final = 24 * 3_600_000
"""An application may show its local time without an offset."""
_Candidates = dict[RecordId, tuple[Values, Link | None]]


@dataclass(slots=True)
class _PossibleResults:
    """The unlinked records that one create may have made."""

    count: int = 0
    """All records that cannot be ruled out, including those that nothing points to."""
    by_match: _Candidates = field(default_factory=dict)
    by_others: _Candidates = field(default_factory=dict)

    def add(
        self,
        rules: RecordRules,
        intent: Intent,
        record: SyncRecord,
        shown: Values,
        link: Link | None,
    ) -> None:
        """Count a record, and keep it as a candidate if it has some of the sent values."""
        self.count += 1
        is_match = _shows(intent, _key(rules, intent), shown)
        kept = self.by_match if is_match else self.by_others
        if len(kept) < CANDIDATES_SHOWN_MAX and (
            is_match or _has_unmapped_values(rules, intent, record, shown)
        ):
            kept[record.id] = (shown, link)

    def candidates(self) -> _Candidates:
        """Return the records to offer, first those with similar match values."""
        return dict([*self.by_match.items(), *self.by_others.items()][:CANDIDATES_SHOWN_MAX])


def must_wait(pairing: Pairing, attempt: Attempt, intent: Intent) -> bool:
    """Stop the attempt if its write may still arrive."""
    # The time of sending is unknown after a crash, so the wait starts when the doubt is found.
    until_ms = intent.until_ms or pairing.now_ms() + pairing.sides[intent.side].settle_ms
    attempt.link.intent = intent._replace(until_ms=until_ms)
    if pairing.now_ms() >= until_ms:
        return False
    earlier = attempt.link.attention.message if attempt.link.attention else ""
    attempt.stop(State.WRITING, earlier or "The outcome of a write is being checked.")
    return True


async def recover_creates(
    pairing: Pairing, search: Search, side: int, attempts: Sequence[Attempt]
) -> None:
    """Link the records that were created on `side`, or drop the intents that had no effect."""
    rules = pairing.rules
    pending = [(one, intent) for one in attempts if (intent := one.link.intent)]
    keyed = [
        (one, [i.expected.get(k) for k in rules.match]) for one, i in pending if _key(rules, i)
    ]
    taken: set[RecordId] = set()
    found = await search.candidates([values for _, values in keyed], must_ask=True)
    for (attempt, values), some in zip(keyed, found, strict=True):
        ids = [one[0] for one in some if is_certain(values, one[1])]
        ids = [one for one in ids if one not in taken and one not in _rejected(attempt)]
        if len(ids) == 1 and _is_free(link := (await pairing.links(side, ids))[0]):
            _adopt(attempt, side, ids[0], link)
            taken.add(ids[0])
    overdue = [
        (one, intent)
        for one, intent in pending
        if not one.link.is_paired and not must_wait(pairing, one, intent)
    ]
    if overdue:
        await _search_list(pairing, side, overdue, taken)


async def finish_deletions(pairing: Pairing, attempts: Sequence[Attempt]) -> None:
    """Delete the lines of each record that is gone after a deletion with an unknown outcome."""
    for attempt in (one for one in attempts if not one.is_written):
        intent = attempt.stored.intent if attempt.stored else None
        if attempt.stored and intent and intent.kind is WriteKind.DELETE:
            side, record_id = intent.side, attempt.stored.ids[intent.side]
            if attempt.is_read[side] and not (attempt.records[side] or is_retired(record_id)):
                await pairing.sides[side].finish_deletion(record_id)


async def hold_possible_results(pairing: Pairing, side: int, attempts: Sequence[Attempt]) -> None:
    """Keep a record that an unfinished create may have made from being copied back."""
    async for links in pairing.queue(State.WRITING, State.IN_DOUBT):
        _hold_twins(pairing.rules, side, links, attempts)
        for intent in (one.intent for one in links if one.ids[side] is None and one.intent):
            for attempt in attempts:
                if _may_result(pairing.rules, intent, attempt.shown[side] or {}):
                    message = "The record may come from a write whose outcome is being checked."
                    attempt.stop(State.WAITING, message)


def _hold_twins(
    rules: RecordRules, side: int, links: Sequence[Link], attempts: Sequence[Attempt]
) -> None:
    """Allow one unfinished create per match value, so that it cannot adopt a twin's record."""
    creators = {
        match_key([link.intent.origin.get(k) for k in rules.match]): link.ids[side]
        for link in links
        if link.intent and link.ids[1 - side] is None and _key(rules, link.intent)
    }
    for attempt in attempts if creators else ():
        key = match_key([(attempt.shown[side] or {}).get(k) for k in rules.match])
        if creators.get(key) not in (None, attempt.link.ids[side]):
            attempt.stop(State.WAITING, "A record with the same match values is being created.")


async def _search_list(
    pairing: Pairing, side: int, overdue: Sequence[tuple[Attempt, Intent]], taken: set[RecordId]
) -> None:
    """Read the whole list, because the application may have normalized the match values."""
    rules = pairing.rules
    results = [_PossibleResults() for _ in overdue]
    async for page in pairing.all_pages(side):
        links = await pairing.links(side, [one.id for one in page.records])
        for record, link in zip(page.records, links, strict=True):
            if record.id in taken or not _is_free(link):
                continue
            shown = pairing.shown_by(side, record) or {}
            for (attempt, intent), possible in zip(overdue, results, strict=True):
                if record.id in _rejected(attempt) or _is_older(pairing, intent, record, shown):
                    continue
                if _may_result(rules, intent, shown):
                    possible.add(rules, without_lines(rules, intent), record, shown, link)
    for (attempt, intent), possible in zip(overdue, results, strict=True):
        own, some = without_lines(rules, intent), possible.candidates()
        whole = [k for k, (shown, _) in some.items() if k not in taken and _is_copy(own, shown)]
        if len(whole) == 1 and possible.count < CANDIDATES_SHOWN_MAX:
            _adopt(attempt, side, whole[0], some[whole[0]][1])
            taken.add(whole[0])
        elif possible.count or intent.is_confirmed:
            attempt.candidates = tuple((k, all_stored(shown)) for k, (shown, _) in some.items())
            attempt.stop(State.IN_DOUBT, _question(rules, own, possible))
        else:
            attempt.link.intent = None


def _is_older(pairing: Pairing, intent: Intent, record: SyncRecord, shown: Values) -> bool:
    """Return whether a record with other match values was last changed before a create was sent."""
    stamp, key = stamp_of(pairing, intent.side, record), _key(pairing.rules, intent)
    if not (intent.former and isinstance(stamp, float) and key) or _shows(intent, key, shown):
        return False
    return stamp * 1_000 < intent.former.at_ms - _CLOCK_TOLERANCE_MS


def _question(rules: RecordRules, intent: Intent, possible: _PossibleResults) -> str:
    there, key = SIDE_NAMES[intent.side], _key(rules, intent)
    parts = [f"The record may have been created at the {there}, but cannot be identified."]
    if key and not possible.by_match:
        parts.append(f"No unlinked record there has the {_listed(key)} that was sent.")
    if unmapped := _unmapped(rules, intent):
        parts.append(
            f"The mapping no longer has {_listed(unmapped)}, by which the sync would recognize "
            "the record if its match values have changed."
        )
    if not (possible.by_match or possible.by_others):
        parts.append(f"If the {there} lacks the record, create it again.")
        if key:
            parts.append("Otherwise, give it the match values that were sent.")
        return " ".join(parts)
    if key and not possible.by_match:
        compared = unmapped or [k for k in _others(rules, intent) if k in rules.by_name]
        parts.append(f"The candidates only have values that were sent as {_listed(compared)}.")
    return " ".join((*parts, "Choose it, or create it again."))


def _listed(names: Sequence[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def _adopt(attempt: Attempt, side: int, record_id: RecordId, former: Link | None) -> None:
    attempt.link.ids[side], attempt.absorbed, attempt.is_read[side] = record_id, former, False


def _is_free(link: Link | None) -> bool:
    return link is None or not (link.is_paired or link.intent)


def _rejected(attempt: Attempt) -> list[RecordId]:
    """Return the candidates that existed before a user chose to create the record."""
    link = attempt.link
    is_older = link.attention is not None and link.state is not State.IN_DOUBT
    return [one for one, _ in link.attention.candidates] if link.attention and is_older else []


def _key(rules: RecordRules, intent: Intent) -> list[str]:
    return [name for name in rules.match if not is_empty(intent.expected.get(name))]


def _others(rules: RecordRules, intent: Intent) -> list[str]:
    return [k for k, v in intent.expected.items() if k not in rules.match and not is_empty(v)]


def _unmapped(rules: RecordRules, intent: Intent) -> list[str]:
    """Return the sent fields apart from the match fields, if the mapping has lost all of them."""
    others = _others(rules, intent)
    return [] if any(name in rules.by_name for name in others) else others


def _may_result(rules: RecordRules, intent: Intent, shown: Values) -> bool:
    intent = without_lines(rules, intent)  # A crash may have come before the lines.
    if shown and _unmapped(rules, intent):
        return True  # No field is left that could rule the record out.
    if not (key := _key(rules, intent)):
        return any(_alike(intent, shown))
    # A user or the application may have changed the match values of the new record.
    return _shows(intent, key, shown) or _shows(intent, _others(rules, intent), shown)


def _shows(intent: Intent, names: Sequence[str], shown: Values) -> bool:
    alike = [resembles(intent.expected[k], shown[k]) for k in names if k in shown]
    return bool(alike) and all(alike)


def _has_unmapped_values(
    rules: RecordRules, intent: Intent, record: SyncRecord, shown: Values
) -> bool:
    """Return whether a record has a string of `_unmapped` or all of its values, in any field."""
    values = (*shown.values(), *record.values.values())
    sent = [intent.expected[name] for name in _unmapped(rules, intent)]
    found = [one for one in sent if any(resembles(one, value) for value in values)]
    return len(found) == len(sent) or any(isinstance(one, str) for one in found)


def _is_copy(intent: Intent, shown: Values) -> bool:
    """Return whether a record has all the sent values. A shorter name may be another record's."""
    return all(_alike(intent, shown)) and not any(
        is_shortened(value, shown[name])
        for name, value in intent.expected.items()
        if not is_empty(value) and not same(value, shown[name])
    )


def _alike(intent: Intent, shown: Values) -> list[bool]:
    return [resembles(v, shown.get(k)) for k, v in intent.expected.items() if not is_empty(v)]
