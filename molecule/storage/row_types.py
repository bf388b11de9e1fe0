"""The row types that the state store writes and returns.

The node converts the replicated state into these rows, and the store treats each `body` as opaque.
The log determines the key of every row, so writing a row twice is idempotent.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from molecule.model.records.balance_sheets import Posting
from molecule.model.runtime.journal_rows import HandoverRow, JournalEdit, JournalRow


@dataclass(frozen=True, slots=True)
class Mark:
    """A log position: the snapshot includes all entries up to `index`.

    `hash` is the rolling state hash at that index.
    """

    index: int
    term: int
    hash: bytes


EMPTY_MARK: Final = Mark(0, 0, b"")


class SnapshotRow(NamedTuple):
    """One object of the replicated state. A `value` of None deletes it."""

    table: str
    key: bytes
    value: bytes | None


class TimelineRow(NamedTuple):
    """One event of an execution, ordered by log index and then by position within that entry."""

    execution: str
    log_index: int
    position: int
    at_ms: int
    event: str
    body: bytes


TimelineEvent = tuple[str, int, int, int, str, str, int, int, Mapping[str, Any]]
"""An event that is not encoded yet: the fields of a `TimelineRow` up to `event`, followed by the
node, fencing token, attempt and facts.
"""


class HistoryRow(NamedTuple):
    """A finished execution in searchable form. `track` holds its business keys and links."""

    execution: str
    process: str
    environment: str
    state: str
    submitted_at_ms: int
    ended_at_ms: int
    log_index: int
    track: tuple[tuple[str, str], ...]
    body: bytes


class PayloadRow(NamedTuple):
    """A payload of an execution, stored inline or as a document digest.

    If both are None, the payload is deleted.
    """

    execution: str
    slot: str
    inline: bytes | None
    digest: str | None
    size_bytes: int


class DeadLetterRow(NamedTuple):
    """A failed document that is kept for repair. Its key is (`log_index`, `position`)."""

    log_index: int
    position: int
    at_ms: int
    process: str
    environment: str
    execution: str
    document: str
    step: str
    error_class: str
    error_code: str
    error: str
    inline: bytes | None
    digest: str | None
    size_bytes: int


class FactRow(NamedTuple):
    """A new JSON value for one fact of a timeline event."""

    execution: str
    log_index: int
    position: int
    name: str
    value: str


RewrittenRow = PayloadRow | DeadLetterRow | HistoryRow | FactRow


@dataclass(slots=True)
class Batch:
    """The changes made by one or more log entries.

    A batch with a `mark` (a log position) completes all batches buffered since the previous mark,
    and `rows` must hold the changed objects as of that index. A batch without a mark is flushed
    with the next batch that has one.
    """

    mark: Mark | None = None
    rows: tuple[SnapshotRow, ...] = ()
    timeline: tuple[TimelineRow, ...] = ()
    history: tuple[HistoryRow, ...] = ()
    payloads: tuple[PayloadRow, ...] = ()
    dead_letters: tuple[DeadLetterRow, ...] = ()
    letters_gone: tuple[tuple[int, int], ...] = ()
    """The keys of dead letters to delete. A deletion is always buffered after the dead letter
    itself.
    """
    audit_records: tuple[tuple[int, bytes], ...] = ()
    """New records of the audit log, with their sequence numbers."""
    audit_expired: int = 0
    """The sequence number up to which audit records are deleted, or 0."""
    events: Sequence[TimelineEvent] = ()
    """Timeline events to store in packs."""
    rewritten: Sequence[RewrittenRow] = ()
    """New forms of stored rows. The old forms stay readable until the flush."""
    erased: Sequence[str] = ()
    """Finished executions whose rows are deleted. They stay readable until the flush."""
    journal: Sequence[JournalRow] = ()
    journal_edits: Sequence[JournalEdit] = ()
    handovers: Sequence[HandoverRow] = ()
    postings: Sequence[Posting] = ()
    log_index: int = 0
    """The entry that made the `postings`, so that a repeated flush does not add them twice."""

    @property
    def row_count(self) -> int:
        """The total number of rows of all kinds."""
        return (
            len(self.rows)
            + len(self.timeline)
            + len(self.events)
            + len(self.history)
            + len(self.payloads)
            + len(self.dead_letters)
            + len(self.letters_gone)
            + len(self.audit_records)
            + len(self.journal)
            + len(self.journal_edits)
            + len(self.handovers)
        )


@dataclass(frozen=True, slots=True)
class TextSearch:
    """A substring of an execution's id, error code, error or business keys.

    ASCII letters match in either case.
    """

    text: str
    readable: frozenset[str] | None = None
    """The only processes, as `ENVIRONMENT/PROCESS`, whose errors and business keys are searched."""
    in_journal: frozenset[str] = frozenset()
    """The executions in whose record journal the whole text is the value of a business key."""

    def matches(self, process: str, *, names: tuple[str, ...], payloads: Iterable[str]) -> bool:
        """Return whether an execution of `process` (`ENVIRONMENT/PROCESS`) has the text."""
        is_readable = self.readable is None or process in self.readable
        if is_readable and not self.in_journal.isdisjoint(names):
            return True
        wanted = self.text.encode().lower()
        return any(
            wanted in text.encode().lower() for text in (*names, *(payloads if is_readable else ()))
        )


@dataclass(frozen=True, slots=True)
class HistoryQuery:
    """A filter for finished executions. None matches anything; `ended_to_ms` is exclusive."""

    process: str | None = None
    states: tuple[str, ...] = ()
    """Match any of these states. Empty matches all."""
    environment: str | None = None
    track: tuple[tuple[str, str], ...] = ()
    """Match only executions that have all of these business keys."""
    in_journal: Mapping[tuple[str, str], frozenset[str]] = field(default_factory=dict)
    """For each key in `track`, the executions that have it in their record journal."""
    ended_from_ms: int | None = None
    ended_to_ms: int | None = None
    part_of: str | None = None
    """Match only child executions of this parent. None matches only top-level executions."""
    within: frozenset[str] | None = None
    """Match only these processes, each written as `ENVIRONMENT/PROCESS`."""
    fields: tuple[tuple[str, str], ...] = ()
    """Match only executions whose JSON body has these values, by field name."""
    text: TextSearch | None = None
    only: frozenset[str] | None = None
    """Match only the executions with these ids."""
    superseded: bool | None = None
    """Match only the failed executions that are in `retried` (True), or all others (False)."""
    retried: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class UnreadRows:
    """The dead letters that a trigger has stored for a group, between two log indexes."""

    group: str
    first: int
    last: int

    def include(self, row: DeadLetterRow) -> bool:
        """Return whether a dead letter is one of them."""
        return row.execution == self.group and self.first <= row.log_index <= self.last


@dataclass(frozen=True, slots=True)
class DeadLetterQuery:
    """A filter for dead letters. None matches anything; `to_ms` is exclusive."""

    process: str | None = None
    environment: str | None = None
    execution: str | None = None
    error_class: str | None = None
    error_code: str | None = None
    from_ms: int | None = None
    to_ms: int | None = None
    within: frozenset[str] | None = None
    """Match only these processes, each written as `ENVIRONMENT/PROCESS`."""
    oldest_first: bool = False
    unread: UnreadRows | None = None
    """Further dead letters that count as those of `execution`."""


@dataclass(frozen=True, slots=True)
class HistoryPage:
    """A page of history, newest first. `cursor` fetches the next page; empty on the last."""

    rows: tuple[HistoryRow, ...]
    cursor: str


@dataclass(frozen=True, slots=True)
class DeadLetterPage:
    """A page of dead letters, newest first. `cursor` fetches the next page; empty on the last."""

    rows: tuple[DeadLetterRow, ...]
    cursor: str
