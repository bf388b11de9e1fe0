"""Read the records that refer to a parent just before its deletion, which may cascade to them."""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from molecule.component.sync.rules import RecordRules
from molecule.component.sync.sides import SyncRecord
from molecule.model.errors import StepError
from molecule.model.sync.line_names import LineName
from molecule.model.sync.links import Link, RecordId, State, Values
from molecule.steps.sync.children.entries import with_lines
from molecule.steps.sync.children.labels import labelled
from molecule.steps.sync.contradictions.evidence import Referrers
from molecule.steps.sync.decision import has_changed
from molecule.steps.sync.pairing import Pairing, batches, is_outage

_LIST_AGE_MS_MAX: Final = 10_000
_WORK_PER_LIST: Final = 4
"""A slow list serves for this multiple of its own duration, so that the deletions make progress."""
_Key = tuple[str, str]
"""A record type and an ID."""


class Dependent(NamedTuple):
    """A record that the deletion of an ancestor may destroy."""

    record: str
    id: RecordId
    current: SyncRecord | StepError
    path: tuple[str, ...]
    """The record types from the deleted ancestor down to this record."""
    is_unsent: bool
    """Whether it has mapped values that the other side lacks."""


def of_type(pairing: Pairing, name: str) -> Pairing:
    """Return the pairing of another record type of the same run."""
    return replace(pairing, rules=pairing.evidence.rules[name], sides=pairing.evidence.sides[name])


async def find_unsent(
    pairing: Pairing, side: int, parent: RecordId, *, is_plan: bool, finds_all: bool = False
) -> AsyncIterator[Dependent]:
    """Yield each descendant of a record whose values would be lost with it. Raises `StepError`.

    A plan leaves out the descendants that its run would synchronize before the deletion. If a
    record's parent is unknown, the error comes after all other descendants. `finds_all` adds the
    descendants whose values were sent, and checks whether the other side still has those.
    """
    unread: StepError | None = None
    pending = [(pairing.rules.name, str(parent))]
    seen: dict[_Key, tuple[str, ...]] = {pending[0]: (pairing.rules.name,)}
    while pending:
        key = pending.pop()
        for name, rules in pairing.evidence.rules.items():
            if all(one.ref != key[0] for one in rules.references):
                continue
            own, path = of_type(pairing, name), (*seen[key], name)
            referrers = await _referrers(own, side)
            unread = unread or referrers.unread
            ids = [k for k in referrers.ids.get(key, ()) if (name, str(k)) not in seen]
            for some in batches(ids, own.batch_size):
                links = await own.links(side, some)
                known = [link or Link.of(side, at) for at, link in zip(some, links, strict=True)]
                results = await own.read(side, known)
                uncopied = await _without_copy(own, side, links) if finds_all else set()
                for at, link, result in zip(some, links, results, strict=True):
                    if result is None:
                        continue
                    is_unsent, is_owned = _judge(own, side, key, link, result)
                    is_unsent |= str(at) in uncopied
                    is_unsent &= not (is_plan and _may_be_sent(own, side, link, result))
                    if is_unsent or (finds_all and is_owned and own.keeps_history):
                        yield Dependent(name, at, result, path, is_unsent)
                    if is_owned:
                        seen[name, str(at)] = path
                        pending.append((name, str(at)))
    if unread is not None:
        raise unread


async def _without_copy(pairing: Pairing, side: int, links: Sequence[Link | None]) -> set[str]:
    """Return the IDs of the linked records whose counterpart is gone, changed or unreadable.

    A link only shows that the sides once agreed. A deletion or a restore may have followed.
    """
    paired, other = [one for one in links if one and one.is_paired], 1 - side
    try:
        copies = await pairing.get(other, [one.ids[other] for one in paired])
    except StepError as error:
        if is_outage(error):
            raise
        return {str(one.ids[side]) for one in paired}
    return {
        str(link.ids[side])
        for link, copy in zip(paired, copies, strict=True)
        if not (isinstance(copy, SyncRecord) and _has_agreed_values(pairing, other, link, copy))
    }


def _has_agreed_values(pairing: Pairing, side: int, link: Link, record: SyncRecord) -> bool:
    if (shown := pairing.shown_by(side, record)) is None:
        return False
    rules, agreed = pairing.rules, link.agreed[side]
    if rules.children:
        shown = labelled(rules, link, side, shown)
    fields = with_lines(rules, agreed).fields
    return all(one.name in shown and not has_changed(one, agreed, shown) for one in fields)


def _judge(
    pairing: Pairing, side: int, parent: _Key, link: Link | None, record: SyncRecord | StepError
) -> tuple[bool, bool]:
    """Return whether a cascade would destroy unsent values, and whether it takes the record."""
    if isinstance(record, StepError) or (shown := pairing.shown_by(side, record)) is None:
        return True, True  # It may have any edit.
    rules = pairing.rules
    if link is not None and rules.children:
        shown = labelled(rules, link, side, shown)
    names = [name for name, key in _parents(rules, shown) if key == parent]
    is_owned = any(name in rules.by_name for name in names)
    if link is None or not link.is_paired:
        return bool(names), is_owned
    owners = {one.name: one.owner for one in rules.children}
    lines = tuple(name.partition("].")[0] + "]." for name in names)
    for field in with_lines(rules, shown).fields:
        line = None if field.name in rules.by_name else LineName.parse(field.name)
        # The sync replaces an edit of a value that the other side owns anyway.
        is_replaced = 1 - side in (field.owner, line and owners.get(line.child))
        if (
            (is_owned or field.name.startswith(lines))
            and (field.name in names or not is_replaced)
            and has_changed(field, link.agreed[side], shown)
        ):
            return True, is_owned
    return False, is_owned


def _may_be_sent(
    pairing: Pairing, side: int, link: Link | None, record: SyncRecord | StepError
) -> bool:
    if link is not None:
        return link.state not in (State.IGNORED, State.DELETED)
    return isinstance(record, SyncRecord) and pairing.may_join(side, record)


async def _referrers(pairing: Pairing, side: int) -> Referrers:
    """Return a side's records by parent. A list of changes would lack the unlinked ones."""
    known, key, start_ms = pairing.evidence.referrers, (pairing.rules.name, side), pairing.now_ms()
    if key not in known or start_ms >= known[key].until_ms:
        ids: defaultdict[_Key, list[RecordId]] = defaultdict(list)
        unread = None
        async for page in pairing.all_pages(side):
            for record in await _with_references(pairing, side, page.records):
                if isinstance(record, StepError):
                    unread = record
                    continue
                for parent in _listed_parents(pairing, side, record):
                    ids[parent].append(record.id)
        end_ms = pairing.now_ms()
        age_ms = max(_LIST_AGE_MS_MAX, _WORK_PER_LIST * (end_ms - start_ms))
        known[key] = Referrers(ids, end_ms + age_ms, unread)
    return known[key]


async def _with_references(
    pairing: Pairing, side: int, records: Sequence[SyncRecord]
) -> Sequence[SyncRecord | StepError]:
    """Read each record by its ID if a list has only summaries without a reference."""
    names = {one.written_as[side].partition(".")[0] for one in pairing.rules.fields if one.ref}
    lacking = names.difference({""}, *(one.values for one in records))
    if pairing.sides[side].lists_current or not lacking:
        return records
    whole: list[SyncRecord | StepError] = []
    for some in batches(records, pairing.batch_size):
        results = await pairing.read(side, [Link.of(side, one.id) for one in some])
        for record, result in zip(some, results, strict=True):
            if isinstance(result, StepError):
                message = f"{pairing.rules.name} {record.id}: {result.message}"
                whole.append(StepError(message, error_class=result.error_class, blame=result.blame))
            elif result is not None:
                whole.append(result)
    return whole


def _listed_parents(pairing: Pairing, side: int, record: SyncRecord) -> set[_Key]:
    rules, shown = pairing.rules, pairing.shown_by(side, record)
    if shown is None:  # The expression of another field has failed, which must not hide the record.
        shown = {one.name: one.read[side](record.values) for one in rules.fields if one.ref}
    return {key for _, key in _parents(rules, shown)}


def _parents(rules: RecordRules, shown: Values) -> Iterator[tuple[str, _Key]]:
    """Yield each single reference with its parent. A list, such as tags, owns no record."""
    for field in with_lines(rules, shown).references:
        if isinstance(value := shown.get(field.name), str | int) and value != "":
            yield field.name, (field.ref, str(value))
