"""The link between the two copies of a record, and the store that holds a sync's links.

A pair is a list that `SOURCE` and `TARGET` index, so `1 - side` is the other side.
"""

from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, NamedTuple, Protocol

from molecule.model.sync.history import Entry, Former, Retention, Selection, Span
from molecule.model.sync.trails import Doubt, Trail

SOURCE: Final = 0
TARGET: Final = 1
SIDES: Final = (SOURCE, TARGET)
SIDE_NAMES: Final = ("source", "target")
_RETIRED: Final = " (reused; formerly the copy of "
_HOUR_MS: Final = 3_600_000
_DAY_MS: Final = 24 * _HOUR_MS
LONG_WAIT_MS: Final = _HOUR_MS // 2
"""The time after which a `waiting` record raises an alert."""

CHOSEN: Final = "\0chosen"
"""Replaces the agreed value of the side that a user has chosen, so that it counts as changed."""
DUPLICATE: Final = "\0duplicate"
"""In `Link.accepted`, shows that a user has decided among records with the same match values."""

RecordId = str | int
"""An application's own ID. Two IDs are equal if their `str` is."""
Values = Mapping[str, Any]
"""The JSON values of a record, by field."""


def retired_id(record_id: RecordId, counterpart: RecordId) -> str:
    """Return what a link keeps in place of an ID that now belongs to a different record."""
    return f"{record_id}{_RETIRED}{counterpart})"


def is_retired(record_id: RecordId) -> bool:
    """Return whether an ID is the result of `retired_id`, and so names no record."""
    return isinstance(record_id, str) and _RETIRED in record_id


class State(StrEnum):
    """The state of a link. The links in one state also form a work queue."""

    AGREED = "agreed"
    OVERWRITTEN = "overwritten"
    """The sides agree, and the link holds losing values that no user has dismissed."""
    CHANGED = "changed"
    MISSING = "missing"
    """A list lacks the record, and its ID has not been checked yet."""
    WRITING = "writing"
    WAITING = "waiting"
    HELD_UPDATE = "held_update"
    HELD_DELETE = "held_delete"
    CONFLICT = "conflict"
    AMBIGUOUS = "ambiguous"
    IN_DOUBT = "in_doubt"
    REFUSED = "refused"
    DELETED = "deleted"
    """One copy was deleted and the other is kept, or both are gone and may come back."""
    IGNORED = "ignored"


NEEDS_PERSON: Final = (
    *(State.CONFLICT, State.AMBIGUOUS, State.IN_DOUBT, State.REFUSED),
    *(State.HELD_UPDATE, State.HELD_DELETE),
)
"""The states that only an answer, an approval or a change in one of the systems ends."""


class WriteKind(StrEnum):
    """The kind of a write to one side."""

    CREATE = "create"
    UPDATE = "update"
    DELETE = "delete"
    MARK = "mark"
    """An update that replaces a deletion. A side receives it as `UPDATE`."""


class LostValue(NamedTuple):
    """A value that a write has replaced although the other side never had it."""

    field: str
    side: int
    value: Any
    at_ms: int = 0


class Intent(NamedTuple):
    """A write, which is committed before it is sent. Its maps have one entry per written field."""

    side: int
    kind: WriteKind
    expected: Values
    """The values that the written side should then show."""
    origin: Values
    """The other side's values from which they came."""
    before: Values
    lost: tuple[LostValue, ...] = ()
    is_confirmed: bool = False
    until_ms: int = 0
    """Once the outcome is found to be unknown, the time until which the write may still appear."""
    former: Former | None = None
    members: Values | None = None
    """The nested members that an update leaves out, in case the application erases them."""


class Attention(NamedTuple):
    """The reason why a link's sides do not agree, and the values that they last showed."""

    message: str = ""
    seen: tuple[Values | None, Values | None] = (None, None)
    fields: tuple[str, ...] = ()
    candidates: tuple[tuple[RecordId, Values], ...] = ()
    parents: tuple[tuple[str, int, RecordId], ...] = ()
    """The record type, side and ID of each record that must be linked first."""
    attempts: int = 0
    due_ms: int = 0
    unreadable: int | None = None
    """The side that has refused to show the record, if the other side has shown it."""
    is_unmatched: bool = False
    """Whether the record is left alone only because `create: false` denies it a counterpart."""
    waiting_since_ms: int = 0


@dataclass(slots=True)
class Link:
    """The IDs of one record on both sides, and each side's values when they last agreed.

    A field that is absent from `agreed` counts as changed on that side. The maps are shared between
    copies, so they are replaced and never modified.
    """

    ids: list[Any]
    agreed: list[Values]
    state: State = State.CHANGED
    attention: Attention | None = None
    intent: Intent | None = None
    lost: tuple[LostValue, ...] = ()
    cycle: int = -1
    """The `Status.cycle` in which an overwrite last counted against the limit."""
    approved: WriteKind | None = None
    """The write that may pass its limit. `CREATE` means that a user has rejected all candidates."""
    is_marked: bool = False
    accepted: tuple[str, ...] = ()
    """The fields whose different agreed values a user has accepted as equivalent."""
    trail: Trail | None = None

    @classmethod
    def of(cls, side: int, record_id: RecordId) -> Link:
        """Return a link that has only one side."""
        return cls([None, record_id] if side else [record_id, None], [{}, {}])

    @property
    def is_paired(self) -> bool:
        """Whether both sides have an ID."""
        return None not in self.ids

    @property
    def is_unmatched(self) -> bool:
        """Whether an update-only sync leaves the record alone until its counterpart appears."""
        return self.state is State.IGNORED and bool(self.attention and self.attention.is_unmatched)

    @property
    def is_ignored(self) -> bool:
        """Whether a user has excluded the record."""
        return self.state is State.IGNORED and not self.is_unmatched

    @property
    def origin(self) -> int:
        """The first side that has an ID."""
        return TARGET if self.ids[SOURCE] is None else SOURCE

    @property
    def doubt(self) -> tuple[int, Doubt] | None:
        """The side that contradicts itself and the way in which it does, until a user answers."""
        return self.trail.doubt if self.trail else None

    @property
    def is_ended(self) -> bool:
        """Whether both copies are gone, so that the link only waits for one to come back."""
        return self.state is State.DELETED and self.trail is not None and bool(self.trail.ended)

    def settled(self, side: int) -> Values | None:
        """Return a side's agreed values, or None if the link has an open question."""
        if self.state is not State.AGREED or self.attention or self.doubt or not self.is_paired:
            return None
        return self.agreed[side]

    def names_record(self, side: int) -> bool:
        """Return whether a child may refer to this link's ID on a side."""
        if self.state is State.MISSING or None in self.ids:
            return False
        is_written = self.intent is not None and self.intent.side == side
        return is_written or self.last_seen(side) is not None

    def last_seen(self, side: int) -> Values | None:
        """Return a side's values at the last attempt, or None if it showed no record."""
        return self.agreed[side] if self.attention is None else self.attention.seen[side]

    def copy(self) -> Link:
        """Return a copy that can be changed independently."""
        return Link(
            self.ids[:],
            self.agreed[:],
            self.state,
            self.attention,
            self.intent,
            self.lost,
            self.cycle,
            self.approved,
            self.is_marked,
            self.accepted,
            self.trail,
        )


@dataclass(slots=True)
class Status:
    """The progress of one record type. It is plain JSON and holds no record's values."""

    identity: str = ""
    mapping: str = ""
    cursors: list[Any] = field(default_factory=lambda: [None, None])
    scanned_at_ms: int = 0
    """The start of the last completed scan of both whole lists."""
    polled_at_ms: int = 0
    cycle: int = 0
    """The number of polls that ended within the overwrite limit."""
    spent: dict[str, int] = field(default_factory=dict)
    """By `WriteKind`, the records that count against the limit since the last poll."""
    error: str = ""
    compared_at_ms: int = 0
    differences: int = 0
    deleted: dict[str, int] = field(default_factory=dict)
    """By the hour since the epoch, the recent deletions that no user has approved."""
    overwritten: dict[str, int] = field(default_factory=dict)
    """The same for overwrites, if they have a daily limit."""
    waiting_since_ms: int = 0
    """The time since which the oldest `waiting` record has waited, or 0."""
    connections: list[str] = field(default_factory=list)
    match: list[str] = field(default_factory=list)
    """The names of both connections and of the match fields, for nodes that show the links."""
    replaced: list[str] = field(default_factory=list)
    """The nested objects that an update must send whole, such as `target.address`."""
    spellings: list[Any] = field(default_factory=lambda: [None, None])
    """For each side with `find`, a summary of how its records spell their match values."""
    caps: list[int] = field(default_factory=lambda: [0, 0])
    """For each side, the number of records at which its list was found to be cut off."""

    def waited_ms(self, counts: Mapping[State, int], now_ms: int) -> int:
        """Return the time for which the oldest `waiting` record has waited."""
        is_waiting = self.waiting_since_ms and counts.get(State.WAITING)
        return max(0, now_ms - self.waiting_since_ms) if is_waiting else 0

    addresses: list[str] = field(default_factory=list)
    """A digest of each side's address at the last completed poll."""
    collection: str = ""
    """The `RecordRules.collection`, and after a space the stable identity if it is another one."""
    copies_checked_ms: int = 0
    """The time up to which polls have searched the history for copies that replace deleted ones."""

    def recent(self, kind: WriteKind) -> dict[str, int]:
        """Return the hourly counts that the daily limit on deletions or overwrites applies to."""
        return self.deleted if kind is WriteKind.DELETE else self.overwritten

    def count(self, kind: WriteKind, now_ms: int) -> None:
        """Count a deletion or an overwrite against its daily limit."""
        counts, hour = self.recent(kind), str(now_ms // _HOUR_MS)
        counts[hour] = counts.get(hour, 0) + 1

    def expire(self, kind: WriteKind, now_ms: int) -> None:
        """Stop counting the writes that are a day old."""
        counts, oldest = self.recent(kind), (now_ms - _DAY_MS) // _HOUR_MS
        for hour in [hour for hour in counts if int(hour) <= oldest]:
            del counts[hour]


LinkChange = tuple[Link | None, Link | None]
"""A link as it is stored, and its replacement. None stands for no link."""


class LinkStore(Protocol):
    """The state of one sync, by record type. One execution at a time may change it.

    Callers never modify a link that they have received or committed.
    """

    async def links(self, record: str, side: int, ids: Sequence[RecordId]) -> list[Link | None]:
        """Return the link of each ID."""
        ...

    async def settled(self, record: str, side: int, ids: Sequence[RecordId]) -> list[Values | None]:
        """Return `Link.settled` for each ID, or None if it has no link."""
        ...

    async def page(
        self, record: str, state: State | None, after: str = ""
    ) -> tuple[list[Link], str]:
        """Return some links in a state, or in any, and the next `after`, which is empty at the end.

        Commits between two pages must not make it skip a link that they leave unchanged.
        """
        ...

    async def counts(self, record: str) -> Mapping[State, int]:
        """Return the number of links in each state that has any."""
        ...

    async def commit(self, record: str, changes: Sequence[LinkChange]) -> None:
        """Apply changes durably and in order. After an error, only a prefix may be applied."""
        ...

    async def status(self, record: str) -> Status:
        """Return a copy of the status."""
        ...

    async def save_status(self, record: str, status: Status) -> None:
        """Replace the status."""
        ...

    async def clear(self, record: str) -> None:
        """Remove all links of a record type. Its history stays."""
        ...

    def add_history(self, record: str, entries: Sequence[Entry], retention: Retention) -> None:
        """Make the next commit store these entries with its changes."""
        ...

    def history(
        self, record: str, selection: Selection, before: int | None = None
    ) -> AsyncIterator[tuple[int, Entry]]:
        """Yield the selected entries before a position with their own positions, newest first."""
        ...

    async def history_span(self, record: str) -> Span:
        """Return the period that the history covers."""
        ...

    async def expire_history(self, record: str, now_ms: int, keep_ms: int) -> None:
        """Remove old entries. Some may stay for a thirtieth of `keep_ms` longer."""
        ...
