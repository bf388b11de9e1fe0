"""Keep checksums of a link's former values, and compare a record with them. This does no I/O."""

import zlib
from collections.abc import Iterator
from typing import Any, Final, NamedTuple

import orjson

from molecule.component.sync.sides import SyncRecord
from molecule.component.sync.values import instant_of, is_empty, same, stored
from molecule.model.sync.history import UNDONE
from molecule.model.sync.line_names import LineName, lines_in, lists_in
from molecule.model.sync.links import CHOSEN, SIDES, Link, Values, WriteKind
from molecule.model.sync.trails import Stamp, Trail
from molecule.model.types.exact_number import unspelled
from molecule.steps.sync.contradictions.evidence import RESTORE_WEIGHT
from molecule.steps.sync.pairing import Attempt, Pairing

_CHECKSUMS_MAX: Final = 16
_CLOCK_TOLERANCE_S: Final = 60
"""A long transaction or another server's clock can give a later edit a slightly earlier time."""
_NO_TRAIL: Final = Trail()


class Regression(NamedTuple):
    """The signs that one record has gone back in time."""

    fields: tuple[str, ...] = ()
    """The fields that have a former value again, and the lines that are gone or back again."""
    is_older: bool = False
    """Whether the change time or version has gone backwards."""
    undoes_write: bool = False
    """Whether a value from before the sync's own write is back, without a sign of an edit."""
    is_former_state: bool = False
    """Whether every changed field has a former value, whoever replaced it, without such a sign."""

    @property
    def weight(self) -> int:
        """The record's share of the evidence for a restore."""
        return RESTORE_WEIGHT if self.is_older else int(self.undoes_write)


def regression(link: Link, side: int, shown: Values, stamp: Stamp) -> Regression:
    """Compare a side's record with the link's past."""
    if (trail := link.trail) is None:
        return Regression()
    agreed, former = link.agreed[side], {*trail.overwritten, *trail.edited}
    changed = {
        name: _checksum(side, name, stored(value))
        for name, value in shown.items()
        if agreed.get(name, CHOSEN) not in (CHOSEN, UNDONE)
        and not same(agreed[name], stored(value))
    }
    replaced = {name: _checksum(side, name, agreed[name]) for name in changed}
    for name, old, new in _moved_lines(side, agreed, shown):
        replaced[name], changed[name] = old, new
    fields = tuple(name for name, checksum in changed.items() if checksum in former)
    before = trail.stamps[side]
    age = before - stamp if changed and before is not None and stamp is not None else 0
    is_older = age > 0 and (bool(fields) or (isinstance(age, float) and age > _CLOCK_TOLERANCE_S))
    # A flag alternates in everyday use, and so does a field that has had its agreed value before.
    returned = [name for name in fields if age >= 0 and replaced[name] not in former]
    undoes_write = any(
        changed[name] in trail.overwritten and not isinstance(shown.get(name), bool)
        for name in returned
    )
    return Regression(
        fields, is_older, undoes_write, bool(returned) and len(fields) == len(changed)
    )


def stamp_of(pairing: Pairing, side: int, record: SyncRecord | None) -> Stamp:
    """Return a record's change time or version, if its side declares one."""
    if record is None or not (name := pairing.sides[side].change_field):
        return None
    value: Any = record.values
    for part in (name,) if name in value else name.split("."):
        value = value.get(part) if isinstance(value, dict) else None
    if isinstance(value, str):
        if instant := instant_of(value):
            return instant.timestamp()
        return int(value) if value.isdecimal() and len(value) < len(str(2**63)) else None
    return value if type(value) is int and abs(value) < 2**63 else None


def extend_trail(pairing: Pairing, attempt: Attempt) -> None:
    """Add to a link's trail whatever its next commit replaces."""
    old, link = attempt.stored, attempt.link
    if old is None or old.agreed == link.agreed:
        if old is None and link.is_paired:
            _set_stamps(pairing, attempt, link.trail or _NO_TRAIL, SIDES)
        return
    trail, intent = link.trail or _NO_TRAIL, old.intent
    if intent is not None and intent.kind is WriteKind.CREATE:
        created = intent.side, pairing.evidence.started_ms
        trail = Trail(created=created, doubt=trail.doubt, removed=trail.removed)
        _set_stamps(pairing, attempt, trail, SIDES)
        return
    if old.ids != link.ids:
        _set_stamps(pairing, attempt, Trail(doubt=trail.doubt, removed=trail.removed), SIDES)
        return
    overwritten, edited = list(trail.overwritten), list(trail.edited)
    changed = [side for side in SIDES if old.agreed[side] != link.agreed[side]]
    for side in changed if trail.ended is None else ():
        written = intent.before if intent is not None and intent.side == side else {}
        for name, value in {**old.agreed[side], **written}.items():
            if value not in (link.agreed[side].get(name, value), CHOSEN, UNDONE):
                (overwritten if name in written else edited).append(_checksum(side, name, value))
        for name, checksum, _ in _moved_lines(side, old.agreed[side], link.agreed[side]):
            (overwritten if name in written else edited).append(checksum)
    trail = trail._replace(overwritten=_latest(overwritten), edited=_latest(edited))
    _set_stamps(pairing, attempt, trail, changed)


def _moved_lines(side: int, old: Values, new: Values) -> Iterator[tuple[str, int, int]]:
    """Yield each added or removed line, with the checksums of its old and new presence."""
    for child in sorted(lists_in(old)):
        place = str(LineName(child, ""))
        if child in new or old[place] != new.get(place):
            continue  # The list is unusable, or is another one.
        before, now = lines_in(old, child), lines_in(new, child)
        for label, token in (before | now).items():
            if (label in before) != (label in now) and not str(token).startswith("\0"):
                # A line that returns may get another label, but has the same key or ID.
                checksums = (_checksum(side, place, (token, label in one)) for one in (before, now))
                yield str(LineName(child, label)), next(checksums), next(checksums)


def _set_stamps(
    pairing: Pairing, attempt: Attempt, trail: Trail, sides: tuple[int, ...] | list[int]
) -> None:
    for side in sides:
        if pairing.sides[side].change_field:
            stamp, (source, target) = stamp_of(pairing, side, attempt.records[side]), trail.stamps
            trail = trail._replace(stamps=(source, stamp) if side else (stamp, target))
    attempt.link.trail = None if trail == _NO_TRAIL else trail


def _latest(checksums: list[int]) -> tuple[int, ...]:
    return tuple(dict.fromkeys(reversed(checksums)))[:_CHECKSUMS_MAX][::-1]


def _checksum(side: int, name: str, value: Any) -> int:
    value = unspelled(value)
    if is_empty(value):
        value = ""
    elif isinstance(value, list | dict):
        value = orjson.dumps(value, default=str, option=orjson.OPT_SORT_KEYS)
    return zlib.crc32(f"{side}{name}\0{value}".encode(errors="replace"))
