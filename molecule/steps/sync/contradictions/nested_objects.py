"""Send all members of a nested object to an application that replaces it. This does no I/O.

An update names only the changed members at first, because many applications refuse or misread the
others, as in `fields.summary` or `project.id`. A read-back that lacks the others proves that the
application needs them. The intent holds those members, so that a crash before their repair loses
none.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator
from typing import Any, Final

from molecule.component.sync.sides import SyncWrite
from molecule.component.sync.values import is_empty, resembles, same, stored
from molecule.model.codec import lossless_json
from molecule.model.sync.links import Intent, Values, WriteKind

MEMBERS_BYTES_MAX: Final = 512 * 1024
"""Half of the room that a link has for a write."""


def replaced_objects(write: SyncWrite, after: Values) -> list[str]:
    """Return the objects that have lost at least half of the members which an update left out."""
    return _replaced(_left_out(write), after)


def members_at_risk(write: SyncWrite) -> Values | None:
    """Return the members that an update may erase."""
    return (_left_out(write) if write.kind is WriteKind.UPDATE else {}) or None


def with_large_members(write: SyncWrite) -> SyncWrite:
    """Add the members for which an intent has no room to an update, so that it erases none."""
    members, room, large = members_at_risk(write) or {}, MEMBERS_BYTES_MAX, {}
    for size, name in sorted((len(lossless_json.dumps({k: v})), k) for k, v in members.items()):
        if (room := room - size) < 0:
            large[name] = members[name]
    return write._replace(values={**large, **write.values}) if large else write


def erased_members(intent: Intent, shown: Values, after: Values) -> dict[str, Any]:
    """Return the intent's members that its update has erased and that are still empty."""
    is_untouched = all(same(one, stored(shown.get(k))) for k, one in intent.before.items())
    # A repair repeats values that the record already has.
    if is_untouched and not all(resembles(v, shown.get(k)) for k, v in intent.expected.items()):
        return {}
    members = intent.members or {}
    paths = _replaced(members, after)
    erased = (k for k in members if parent_of(k) in paths and is_empty(_at(after, k)))
    return {name: members[name] for name in erased if members[name] is not None}


def parent_of(member: str) -> str:
    """Return the path of a member's object."""
    return member.rpartition(".")[0]


def _left_out(write: SyncWrite) -> dict[str, Any]:
    before = write.current.values if write.current else {}
    return {
        name: value
        for path in _objects(write.values, before)
        for name, value in _unsent(path, write.values, before).items()
        if not is_empty(value)
    }


def _replaced(members: Values, after: Values) -> list[str]:
    are_lost = defaultdict(list)
    for name in members:
        are_lost[parent_of(name)].append(is_empty(_at(after, name)))
    # A reference such as `assignee.id` rightly takes its whole object with it when emptied.
    return sorted(
        path
        for path, lost in are_lost.items()
        if sum(lost) * 2 >= len(lost) and _at(after, path) is not None
    )


def unsent_members(values: Values, record: Values, replaced: Collection[str]) -> dict[str, Any]:
    """Return the record's further members that an update of these values must include."""
    members: dict[str, Any] = {}
    for path in _objects(values, record):
        if any(f"{path}.".startswith(f"{one}.") for one in replaced):
            members |= _unsent(path, values, record)
    return members


def _objects(values: Values, record: Values) -> Iterator[str]:
    """Yield each object of the record in which the values set a member."""
    names = [name.split(".") for name in values if name not in record]
    paths = {".".join(parts[:end]) for parts in names for end in range(1, len(parts))}
    return (path for path in sorted(paths) if isinstance(_at(record, path), dict))


def _unsent(path: str, values: Values, record: Values) -> dict[str, Any]:
    # A write cannot name a member that has a dot in its own name.
    members = {f"{path}.{k}": value for k, value in _at(record, path).items() if "." not in k}
    return {
        name: value
        for name, value in members.items()
        if not any(f"{sent}.".startswith(f"{name}.") for sent in values)
    }


def _at(record: Any, path: str) -> Any:
    for name in path.split("."):
        record = record.get(name) if isinstance(record, dict) else None
    return record
