"""The protocols and immutable values that triggers exchange with the worker.

A trigger turns external events into submissions. It does not decide where executions run or how
often a submission is retried.

Invariant: a trigger acknowledges an event at its source only after `submit` has returned, and the
same event always has the same idempotency key.
"""

from collections.abc import Awaitable, Callable, Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, Protocol, runtime_checkable

from molecule.component.clients.queue_clients import QueuedItem
from molecule.component.contract import Table
from molecule.component.spec import Field
from molecule.model.document import Document, DocumentRef
from molecule.model.errors import MoleculeError
from molecule.model.naming.ids import DocumentId
from molecule.model.runtime.replicated_tables import ColumnUse, Destination, TableState

BAD_RECORDS = "bad_records"
"""The field of `$trigger` in which a file's first document counts the unreadable records."""
TRIGGER_PROPERTY = "trigger"
"""The document property that holds a trigger's metadata. Expressions see it as `$trigger`."""
PER_MESSAGE = Field.choice(
    "Whether to start one execution per `message`, or one per [`batch`](message-batches.md) of "
    "the messages that are waiting. `auto` batches if the result is certain to be the same.",
    ("message", "batch", "auto"),
    default="auto",
)
"""The field `per` of a message trigger."""
DefaultOrder = Literal["none", "key", "source"]
"""Which events run one at a time by default: none, those of one key, or also a keyless source's."""
MessageSharing = Literal["none", "unordered", "all"]
"""Which messages may form short runs: none, those without a concurrency key, or all."""


@dataclass(frozen=True, slots=True)
class Stamp:
    """The concurrency, tracking and idempotency keys computed from a submission's input.

    `concurrency_key` is empty if the process has none. `track` holds the business keys.
    """

    concurrency_key: str = ""
    track: Mapping[str, str] = field(default_factory=dict)
    idempotency_key: str = ""
    """The result of the trigger's `dedup` expression. If empty, the submission's own key is
    used.
    """
    default_order: DefaultOrder = field(default="source", compare=False)
    """How much of the source's order `with_default_order` keeps for this process."""
    may_reorder: bool = field(default=False, compare=False)
    """True if the steps may reorder a list, so that a batch must not repeat a concurrency key."""
    dedup_window_ms: int = field(default=3_600_000, compare=False)
    """The time for which the process recognizes a repeated message."""
    sharing: MessageSharing = field(default="none", compare=False)
    """Which consecutive messages `Intake` may give one execution although it does not batch."""


class Stamper(Protocol):
    """Computes the keys of a submission (a `Stamp`) and validates the trigger's input.

    The keys come from the process's `concurrency.by` and `track` expressions.
    """

    def stamp(self, documents: Sequence[Document], *, now_ms: int) -> Stamp:
        """Compute the submission's concurrency and tracking keys from its first document.

        Raises `StepError` (data) if an expression returns a value that cannot be used as a string.
        """
        ...


@dataclass(frozen=True, slots=True)
class BadRecord:
    """A record that could not be submitted, with its position, the reason and any content read."""

    id: DocumentId
    place: str
    reason: str
    content: Any
    number: int = 0
    facts: Mapping[str, Any] | None = None
    """The value that `$trigger` would have had for this record."""
    fields: Mapping[str, str] | None = None
    """The fields that were readable, by which erasure recognises the record."""
    cells: Mapping[str, Any] | None = None
    """For a table's row, all its cells by header, for a correction."""


@dataclass(frozen=True, slots=True)
class TriggerSubmission:
    """A trigger's request for one execution. Equal idempotency keys mean the same execution."""

    documents: tuple[Document, ...]
    idempotency_key: str
    stamp: Stamp = Stamp()
    content: str = ""
    """A fingerprint for comparing two submissions with the same idempotency key. If empty, the
    documents are compared byte by byte.
    """
    through: int = 0
    """How far the trigger has read its event, such as a file, once this submission is accepted. If
    0, only a `GroupRecord` advances that position.
    """
    queue: str = ""
    item: int = 0
    """The serial number of the item that is removed from `queue` when the submission is
    accepted.
    """
    traceparent: str = ""
    """The W3C Trace Context `traceparent` that the event's sender provided."""
    came_at_ms: int = 0
    """When the event arrived at its source, by the source's clock; 0 if unknown."""
    names_event: bool = False
    """True if the idempotency key identifies one message or row that the source may redeliver
    indefinitely, as opposed to a key chosen by the sender or derived from the content.
    """
    rerun_failed_before_ms: int = 0
    """If the key belongs to an execution that failed before this cluster time, run the submission
    as its retry, unless that could repeat a `once` effect. If 0, a known key never runs again.
    """
    more_items: tuple[int, ...] = ()
    """The serial numbers of further items that are removed together with `item`."""
    file_modified_ms: int = 0
    """The modification time of a watched file. A failed file that returns with it keeps its age."""
    file_name: str = field(default="", kw_only=True)
    """The name of a watched file, if a later file of that name is a correction of this one."""
    file: str = field(default="", kw_only=True)
    """The name of the file whose records the documents are, by which lists show the execution."""


class SubmissionRefused(MoleculeError):
    """The cluster permanently rejected a submission. `reason_code` gives the reason."""

    code = "submission_refused"

    def __init__(self, reason_code: str, message: str = "") -> None:
        super().__init__(f"{reason_code}: {message}" if message else reason_code)
        self.reason_code = reason_code


@dataclass(frozen=True, slots=True)
class GroupRecord:
    """The progress of an event that produces many executions, such as the records of a file.

    It is committed atomically with the submissions passed to the same `submit` call. Every record
    numbered below `through` has been submitted or rejected. `rejected` is the total number of
    rejected records so far. `bad_records` holds those rejected since the previous `GroupRecord`.
    """

    group: str
    name: str
    through: int
    closed: bool
    rejected: int = 0
    bad_records: tuple[BadRecord, ...] = ()
    next_ms: int = 0
    """For a schedule: the time at which it fires next."""
    fired: int = 0
    """The operator's request to fire now (`GroupProgress.fire`) that the submissions in the same
    `submit` call fulfil.
    """
    is_conditional: bool = False
    """If True, the record and its single submission are committed together or not at all, and only
    if `through` is one more than the committed value.
    """


@dataclass(frozen=True, slots=True)
class GroupProgress:
    """The committed progress of a group: the executions created by one trigger event.

    All fields are zero or empty for an unknown group.
    """

    known: bool = False
    through: int = 0
    closed: bool = False
    open: int = 0
    failed: int = 0
    rejected: int = 0
    done: bool = False
    """True if the event has been read completely and all its executions have finished."""
    name: str = ""
    """The name from the group's latest `GroupRecord`."""
    fire: int = 0
    """Non-zero if an operator has asked the trigger to fire once now."""
    round: int = 0
    """How often an operator has rewound the trigger to read this source again. Include it in
    idempotency keys, or the replayed events are dropped as duplicates.
    """
    accepted: int = 0
    """The number of executions accepted for the group, including finished ones."""
    cancelled: int = 0


class TriggerContext(Protocol):
    """The services available to a running trigger.

    Calls raise once the trigger has been moved to another node.
    """

    process: str
    environment: str
    client: Any
    """The opened connector for the trigger's connection, or None if it has no connection."""
    stamper: Stamper
    tables: Mapping[str, Table]
    on_since_ms: int
    """The cluster time since which the trigger has been continuously enabled."""
    activated_at_ms: int
    """The cluster time at which this process version became active. For a schedule, the preceding
    versions with the same times count as well.
    """
    first_position: str = ""
    """`now` or `beginning`, if an operator has chosen where a replaced site's trigger starts."""
    duplicate_count: int = 0
    """The number of events that were skipped as duplicates so far."""
    destinations: Sequence[str] = ()
    """The type, `url` and `table` of each step that writes through a connection."""
    destinations_of: Callable[[TableState], list[Destination]] | None = None
    """Returns the writes that take a replicated table, if the process's steps see rows."""
    column_uses_of: Callable[[TableState], list[ColumnUse]] | None = None
    """Returns the columns of a replicated table on which the process's steps rely."""
    connection_key: Hashable = None
    """Equal for triggers whose connections have the same environment, name, settings and
    credentials. None if the trigger must share nothing with others.
    """

    def submit(
        self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None = None
    ) -> Awaitable[Sequence[str]]:
        """Submit executions and the trigger's read progress, retrying until all are committed.

        Returns the IDs of earlier executions with the same idempotency keys that failed or were
        cancelled, and were not run again. Raises `SubmissionRefused` if any submission is
        permanently rejected.
        """
        ...

    def keep(self, content: bytes) -> Awaitable[DocumentRef]:
        """Store one part of a `Stored` value, to be submitted within half an hour."""
        ...

    def group(self, group: str) -> Awaitable[GroupProgress]:
        """Return the committed progress of one trigger event (a group), such as a file."""
        ...

    def settle_group(self, group: str) -> Awaitable[None]:
        """Acknowledge that a trigger event (a group) is done, so its record may be deleted."""
        ...

    def waiting(self, queue: str) -> Awaitable[Sequence[QueuedItem]]:
        """Return the next items of a queue, in order. They stay queued until they are submitted."""
        ...

    def set_aside(self, queue: str, item: int) -> Awaitable[None]:
        """Move an item that can never be submitted to the queue of failed items."""
        ...

    def wait(self, seconds: float) -> Awaitable[None]:
        """Sleep for `seconds`."""
        ...

    def on_drain(self, finish: Callable[[], Awaitable[None]]) -> None:
        """Have a stopping node await `finish` for up to two seconds, while `submit` still works.

        A listener uses that time to stop reading, and to acknowledge the input in flight.
        """
        del finish

    def report_lag(self, messages: int) -> None:
        """Report the number of messages waiting at the source."""

    def report_warning(self, message: str) -> None:
        """Report a doubt about an event that was accepted, for the log and the trigger's status."""

    def report_refusal(self, message: str, code: str = "input_refused") -> None:
        """Report a known sender's input that becomes neither an execution nor a dead letter.

        The routes with `failures: true` are notified at the next `submit`, `set_aside` or `wait`.
        """
        del code
        self.report_warning(message)

    def report_gap(self, message: str, count: int = 1) -> None:
        """Report input that the source discarded before it was read, which raises an alert.

        The message names the source and the extent, such as a range of offsets. `count` is the
        number of lost messages, if it is known.
        """
        del count
        self.report_warning(message)

    def report_duplicate(self, source: str) -> None:
        """Report input, such as a file, that the trigger itself skipped as a duplicate.

        `submit` already reports the submissions whose idempotency key is known.
        """
        self.report_warning(f"{source} was skipped as a duplicate")

    def report_fired(self, late_ms: int) -> None:
        """Count a scheduled execution that fired `late_ms` after its due time."""

    def report_missed(self, times: int) -> None:
        """Count scheduled times that were missed and will not be fired."""

    def now_ms(self) -> int:
        """Return the current cluster time in milliseconds."""
        ...


@runtime_checkable
class KnowsSubmissions(Protocol):
    """A `TriggerContext` that has the history of the process's earlier versions."""

    async def submitted_keys(self, keys: Sequence[str]) -> Collection[str]:
        """Return those of the idempotency keys that have an execution."""
        ...


class Trigger(Protocol):
    """A source of executions. It is built from its `Config` and runs on one node."""

    async def run(self, context: TriggerContext) -> None:
        """Run until cancelled. Return only if there will never be any more work (`manual`)."""
        ...


@dataclass(frozen=True, slots=True)
class FileReruns:
    """The consequences of the steps for a file that grows or returns."""

    needs_whole_file: bool = False
    """Whether the result for the last records alone would be wrong, as a total would."""
    only_overwrites: bool = False
    """Whether a second run leaves nothing of the first one."""
    is_repeatable: bool = False
    """Whether a second run sends, adds and asks nothing twice."""
    orders_records: bool = False
    """Whether only the age of its file tells which of two writes of a record is newer."""


@runtime_checkable
class RerunsFiles(Protocol):
    """A trigger whose files can grow, or return to earlier content."""

    reruns: FileReruns
