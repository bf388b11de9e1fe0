"""Recognize an ID or a match value that an application has given to a different record.

A record is held if its match value changes together with most other fields or with a name, or if a
deleted record's ID or match value returns with other texts. A record is also checked before it is
deleted or marked.
"""

from collections.abc import Sequence
from dataclasses import replace
from difflib import SequenceMatcher
from typing import Any, Final

from molecule.component.conversions.exact_numbers import decimal_of
from molecule.component.sync.rules import RecordRules
from molecule.component.sync.values import all_stored, instant_of, is_empty, resembles, same, stored
from molecule.model.sync.erased_values import erased
from molecule.model.sync.history import UNDONE
from molecule.model.sync.links import (
    CHOSEN,
    SIDES,
    SOURCE,
    Link,
    LinkChange,
    State,
    Values,
    WriteKind,
    retired_id,
)
from molecule.model.sync.trails import Doubt, Trail
from molecule.steps.sync.pairing import Attempt, Pairing

_TEXTS_MIN: Final = 2
"""A single text may be a status, which often changes while a record is away."""
_SAMPLE_MIN: Final = 3
_DISTINCT_SHARE_MIN: Final = 0.9
_SIMILARITY_MIN: Final = 0.5


def changed_match(rules: RecordRules, agreed: Values, shown: Values) -> list[str]:
    """Return the match fields that have exchanged one value for another."""
    return [
        name
        for name in rules.match
        if not is_empty(agreed.get(name)) and _differs(agreed[name], shown[name])
    ]


def may_be_unlinked(rules: RecordRules, link: Link, side: int, match: Sequence[Any]) -> bool:
    """Return whether a record with a link's ID and these match values may be a different one."""
    shown = dict(zip(rules.match, match, strict=True))
    is_asked = link.doubt == (side, Doubt.REPLACED)
    return is_asked or bool(changed_match(rules, link.agreed[side], shown))


def known_values(rules: RecordRules, attempt: Attempt, side: int) -> Values:
    """Return a record's agreed values. If its match has changed, fill the gaps with other evidence.

    Until a new link has agreed, only its match values show that its records belong together.
    """
    old, own = attempt.stored, attempt.link.agreed[side]
    agreed = {k: value for k, value in own.items() if value != UNDONE or k in rules.match}
    if old is None or not old.is_paired or all(one.name in agreed for one in rules.fields):
        return own
    other = all_stored(attempt.shown[1 - side] or {})
    seen = old.attention.seen[side] if old.attention else None
    # A user may link records with different match values, so those count only after a deletion.
    is_back = old.attention is not None and seen is None and not old.attention.candidates
    plain = (x.name for x in rules.fields if not x.ref and (is_back or x.name not in rules.match))
    known = {name: other[name] for name in plain if name in other}
    if seen and not changed_match(rules, agreed, dict.fromkeys(rules.match) | dict(seen)):
        known |= seen
    if old.intent is not None and old.intent.side == side:
        is_create = old.intent.kind is WriteKind.CREATE
        known |= all_stored(old.intent.expected) if is_create else old.intent.before
    known |= agreed
    shown = attempt.shown[side]
    return known if shown and changed_match(rules, known, shown) else own


def is_replaced(
    rules: RecordRules, agreed: Values, shown: Values, *, was_deleted: bool, is_suspected: bool
) -> bool:
    """Return whether a record differs from its agreed values as only a different record does."""
    if not (was_deleted or changed_match(rules, agreed, shown)):
        return False
    others = _telling_fields(rules, agreed, shown)
    differing = {name for name in others if _differs(agreed[name], shown[name])}
    if changed_match(rules, agreed, shown):
        if was_deleted or is_suspected:
            return 2 * len(differing) >= len(others)
        return 2 * len(differing) > len(others)
    texts = [name for name in others if _is_text(agreed[name]) and _is_text(shown[name])]
    return len(texts) >= _TEXTS_MIN and differing.issuperset(texts)


def may_be_replaced(
    rules: RecordRules, agreed: Values, shown: Values, naming: Sequence[str], *, was_deleted: bool
) -> bool:
    """Return whether a new ID or match value comes with more than a new status or a longer name."""
    if not (was_deleted or changed_match(rules, agreed, shown)):
        return False
    for name in _telling_fields(rules, agreed, shown):
        old, new = agreed[name], stored(shown[name])
        if is_empty(old) or not _differs(old, shown[name]):
            continue
        if name in naming:
            if not (_is_text(old) and _is_text(new) and (old in new or new in old)):
                return True
        # A reload gives all records new IDs, and some of them new amounts.
        elif not (was_deleted or _is_text(old)):
            return True
    return was_deleted and is_replaced(rules, agreed, shown, was_deleted=True, is_suspected=False)


def _telling_fields(rules: RecordRules, agreed: Values, shown: Values) -> list[str]:
    # Unrelated records often share their flags, their parents and their empty fields.
    return [
        name
        for name, is_reference in ((one.name, bool(one.ref)) for one in rules.fields)
        if agreed.get(name, CHOSEN) not in (CHOSEN, UNDONE)
        and not (is_reference and same(agreed[name], shown[name]))
        and name not in rules.match
        and not isinstance(shown[name], bool)
        and not (is_empty(shown[name]) and is_empty(agreed[name]))
    ]


def has_other_names(
    rules: RecordRules, agreed: Values, shown: Values, naming: Sequence[str]
) -> bool:
    """Return whether a match value has changed, and a `naming` field has an unrelated text."""
    texts = ((agreed.get(name), stored(shown[name])) for name in naming)
    return bool(naming and changed_match(rules, agreed, shown)) and any(
        SequenceMatcher(None, old.casefold(), new.casefold()).ratio() < _SIMILARITY_MIN
        for old, new in texts
        if isinstance(old, str) and _is_text(old) and _is_text(new) and _differs(old, new)
    )


async def find_naming_fields(pairing: Pairing, attempts: Sequence[Attempt]) -> None:
    """If an ID or match value is new, find the texts that tell records apart, unlike a status."""
    rules = pairing.rules
    if rules.name in pairing.evidence.naming or not any(
        one.absorbed
        or one.link.last_seen(side) is None
        or changed_match(rules, one.link.agreed[side], shown)
        for one in attempts
        if one.link.is_paired
        for side, shown in enumerate(one.shown)
        if shown
    ):
        return
    links, _ = await pairing.store.page(rules.name, None)
    naming = pairing.evidence.naming[rules.name] = []
    for name in (one.name for one in rules.fields if not one.ref and one.name not in rules.match):
        texts = [text for one in links if _is_text(text := one.agreed[SOURCE].get(name))]
        if len(set(texts)) >= max(_SAMPLE_MIN, _DISTINCT_SHARE_MIN * len(texts)):
            naming.append(name)


async def retire_reused(pairing: Pairing, attempts: Sequence[Attempt]) -> None:
    """Take each ID that a create has just received away from the link that still has it."""
    for side in SIDES:
        ids = [
            one.link.ids[side]
            for one in attempts
            if (old := one.stored) is not None
            and old.ids[side] is None
            and one.link.ids[side] is not None
            and one.absorbed is None
            and old.intent is not None
            and old.intent.kind is WriteKind.CREATE
        ]
        links = await pairing.links(side, ids)
        changes: list[LinkChange] = [(one, _retired(one, side)) for one in links if one]
        if changes:
            await pairing.store.commit(pairing.rules.name, changes)
        for old, new in changes:
            for attempt in (one for one in attempts if one.stored == old):
                attempt.stored, attempt.is_dropped = new, attempt.is_dropped or new is None
                if new is not None and attempt.link.ids[side] is not None:
                    attempt.link.ids[side] = new.ids[side]


def _retired(link: Link, side: int) -> Link | None:
    if not link.is_paired:
        return None
    retired = link.copy()
    retired.ids[side] = retired_id(link.ids[side], link.ids[1 - side])
    if link.last_seen(side) is None or link.intent is not None or link.state is State.IGNORED:
        return retired
    # The application may also have merged the two records, so no deletion is assumed.
    trail = (link.trail or Trail())._replace(doubt=(side, Doubt.DELETED))
    return replace(retired, state=State.MISSING, trail=trail)


def _differs(before: Any, shown: Any) -> bool:
    if same(before, now := stored(shown)) or before in (erased(now), CHOSEN, UNDONE):
        return False
    return not (isinstance(before, str) and (resembles(before, now) or resembles(now, before)))


def _is_text(value: Any) -> bool:
    is_string = isinstance(value, str) and bool(value)
    return is_string and decimal_of(value) is None and instant_of(value) is None
