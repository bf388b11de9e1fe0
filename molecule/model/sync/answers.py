"""The answers that a user can give about one record.

An answer changes only the agreed state, from the values that the user saw. The next attempt reads
both sides again, so an edit that was made in the meantime is a new conflict and is not lost.
"""

from enum import StrEnum
from typing import Final

from molecule.model.errors import Conflict
from molecule.model.sync.history import UNDONE
from molecule.model.sync.line_names import LineName
from molecule.model.sync.links import (
    CHOSEN,
    DUPLICATE,
    SIDES,
    SOURCE,
    TARGET,
    Attention,
    Link,
    State,
    Values,
    WriteKind,
)
from molecule.model.sync.trails import Doubt


class Answer(StrEnum):
    """An action on one record."""

    SOURCE = "source"
    TARGET = "target"
    ACCEPT = "accept"
    """Count the two different values as equivalent."""
    LINK = "link"
    UNLINK = "unlink"
    CREATE = "create"
    DELETE = "delete"
    APPROVE = "approve"
    RETRY = "retry"
    IGNORE = "ignore"
    DISMISS = "dismiss"
    ACCEPT_ALL = "accept_all"
    """Accept the state of a restored or moved side, for all the records that it has held."""
    REWRITE_ALL = "rewrite_all"
    """Write the other side's values to that side again, for all those records."""


FOR_ALL: Final = (Answer.REWRITE_ALL, Answer.ACCEPT_ALL)
_BY_DOUBT: Final = {
    Doubt.REVERTED: (*FOR_ALL, Answer.SOURCE, Answer.TARGET, Answer.UNLINK),
    Doubt.REPLACED: (Answer.UNLINK, Answer.SOURCE, Answer.TARGET, *FOR_ALL),
    Doubt.DELETED: (*FOR_ALL, Answer.CREATE, Answer.DELETE, Answer.IGNORE),
    Doubt.MISSING: (*FOR_ALL, Answer.CREATE, Answer.IGNORE),
    Doubt.NEW: (*FOR_ALL, Answer.CREATE, Answer.IGNORE),
    Doubt.RETURNED: (Answer.RETRY, Answer.CREATE, Answer.IGNORE),
}


def answers_for(link: Link) -> tuple[Answer, ...]:
    """Return the answers that apply to a link, the most usual first."""
    if link.state is State.CONFLICT and link.doubt is not None:
        return _BY_DOUBT[link.doubt[1]]
    if link.is_ended:
        return (Answer.RETRY,)
    names_fields = link.attention is not None and bool(link.attention.fields)
    if link.state is State.CONFLICT and names_fields:
        if (side := _undone_side(link)) is not None:
            return (Answer.ACCEPT, Answer.SOURCE if side == TARGET else Answer.TARGET)
        return (Answer.SOURCE, Answer.TARGET, Answer.UNLINK)
    if link.state is State.REFUSED and names_fields:
        return (Answer.RETRY, Answer.ACCEPT, Answer.IGNORE)
    is_unreadable = link.attention is not None and link.attention.unreadable is not None
    if link.state is State.REFUSED and link.is_paired and is_unreadable:
        return (Answer.RETRY, Answer.UNLINK, Answer.IGNORE)
    by_state: dict[State, tuple[Answer, ...]] = {
        State.CONFLICT: (Answer.CREATE, Answer.DELETE, Answer.IGNORE),
        State.HELD_DELETE: (Answer.DELETE, Answer.IGNORE),
        State.HELD_UPDATE: (Answer.APPROVE, Answer.IGNORE),
        State.AMBIGUOUS: (Answer.LINK, Answer.CREATE, Answer.IGNORE),
        State.IN_DOUBT: (Answer.LINK, Answer.CREATE),
        State.REFUSED: (Answer.RETRY, Answer.IGNORE),
        State.WAITING: (Answer.RETRY, Answer.IGNORE),
        State.DELETED: (Answer.CREATE, Answer.IGNORE),
        State.OVERWRITTEN: (Answer.DISMISS,),
    }
    return by_state.get(link.state, (Answer.RETRY,))


def _undone_side(link: Link) -> int | None:
    """Return the side at which an undo restored all fields in conflict, if they are unedited."""
    names = link.attention.fields if link.attention else ()
    for side in SIDES:
        agreed, seen = link.agreed[1 - side], link.last_seen(1 - side) or {}
        if all(link.agreed[side].get(k) == UNDONE and agreed.get(k) == seen.get(k) for k in names):
            return side
    return None


def answered(stored: Link, answer: Answer, candidate: str = "") -> Link:
    """Return the link after an answer. Raises `Conflict` if the answer does not apply."""
    if answer not in (offered := answers_for(stored)):
        raise Conflict(f"the record is now {stored.state}; choose one of: {', '.join(offered)}")
    link, attention = stored.copy(), stored.attention or Attention()
    link.state = State.IGNORED if answer is Answer.IGNORE else State.CHANGED
    kept = SOURCE if attention.seen[SOURCE] is not None else TARGET
    if attention.unreadable is not None:
        kept = 1 - attention.unreadable
    if link.trail is not None and link.doubt and answer not in (Answer.RETRY, Answer.IGNORE):
        link.trail = link.trail._replace(stamps=(None, None), doubt=None)
    match answer:
        case Answer.ACCEPT_ALL | Answer.REWRITE_ALL if stored.doubt:
            _settle(link, attention, *stored.doubt, accepts=answer is Answer.ACCEPT_ALL)
        case Answer.SOURCE | Answer.TARGET | Answer.ACCEPT:
            _choose(link, attention, {Answer.SOURCE: SOURCE, Answer.TARGET: TARGET}.get(answer))
        case Answer.LINK:
            _link(link, attention, candidate)
        case Answer.UNLINK | Answer.CREATE if link.is_paired:
            _unlink(link, 1 - kept)
        case Answer.CREATE:
            link.approved, link.intent = WriteKind.CREATE, None
        case Answer.DELETE:
            _discard_edits(link, kept, attention.seen[kept] or {})
        case Answer.APPROVE:
            link.approved = WriteKind.UPDATE
        case Answer.DISMISS:
            link.lost = ()
    if link.intent is not None:
        link.state = stored.state
    return link


def accepted_by(stored: Link, answer: Answer) -> tuple[str, ...]:
    """Return the differences that a comparison should no longer count after an answer."""
    if answer is Answer.ACCEPT and stored.attention is not None:
        return stored.attention.fields
    is_choice = stored.state is State.AMBIGUOUS and answer in (Answer.LINK, Answer.CREATE)
    return (DUPLICATE,) if is_choice else ()


def check_count(state: State, count: int, at_most: int) -> None:
    """Raise `Conflict` if an answer for a whole state would reach records that no user has seen."""
    if count > at_most:
        raise Conflict(f"{count:,} records are {state} now, not {at_most:,}; review them again")


def _settle(link: Link, attention: Attention, side: int, doubt: Doubt, *, accepts: bool) -> None:
    """Answer for one of the records that a restored side has held."""
    if doubt is Doubt.NEW:
        link.state = State.CHANGED if accepts else State.IGNORED
    elif doubt is Doubt.REVERTED and accepts:
        link.approved = WriteKind.UPDATE
    elif doubt is Doubt.REVERTED:
        _choose(link, attention, 1 - side)
    elif accepts and doubt is not Doubt.REPLACED:
        link.approved = WriteKind.DELETE
    else:  # A reused ID is only suspected, so neither answer deletes the former record's copy.
        _unlink(link, side)


def _discard_edits(link: Link, kept: int, seen: Values) -> None:
    """Approve a deletion. If the other copy returns first, the two must not count as agreed."""
    former, gone = link.agreed[kept], dict(link.agreed[1 - kept])
    for name in (*former, *seen):
        if name not in former and (line := LineName.parse(name)) and line.label:
            gone[name] = seen[name]  # The returning copy then counts as having removed the line.
        elif former.get(name) != seen.get(name):
            gone.pop(name, None)
    link.agreed[kept], link.agreed[1 - kept], link.approved = seen, gone, WriteKind.DELETE


def _unlink(link: Link, side: int) -> None:
    link.ids[side], link.agreed, link.is_marked = None, [{}, {}], False
    link.trail = link.trail and link.trail.for_new_copy()


def _choose(link: Link, attention: Attention, winner: int | None) -> None:
    link.approved = WriteKind.UPDATE
    # The only write for a deleted record that can lack a value is its mark.
    link.is_marked |= winner is None and None in attention.seen and attention.unreadable is None
    for side in SIDES:
        agreed = {k: v for k, v in link.agreed[side].items() if k not in attention.fields}
        if side == winner:
            agreed |= dict.fromkeys(attention.fields, CHOSEN)
        else:
            agreed |= {
                k: v for k, v in (attention.seen[side] or {}).items() if k in attention.fields
            }
        link.agreed[side] = agreed


def _link(link: Link, attention: Attention, candidate: str) -> None:
    offered = {str(one): one for one, _ in attention.candidates}
    if candidate not in offered:
        raise Conflict(f"{candidate!r} is not a candidate; choose one of: {', '.join(offered)}")
    link.ids[1 - link.origin], link.approved = offered[candidate], WriteKind.UPDATE
