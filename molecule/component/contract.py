"""The protocols and immutable values that steps and connectors exchange with the engine.

Components make no decisions about retries, timeouts, effect intents or checkpoints. The engine
handles `when`, `output`, `retry`, `timeout`, `on_error` and `verify` the same way for every step.
The interface for triggers is in `triggering.py`.

Invariant: `process`, `process_list` and `prepare` are pure. Only `perform`, `open`, `close` and
`test` do I/O.
"""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol, runtime_checkable

from molecule.component.http.http_response import Answer
from molecule.data.lists.list_builder import ListBuilder, Spilled
from molecule.data.rows.row_batches import Rows
from molecule.expression.names import Names
from molecule.model.document import Document, DocumentRef
from molecule.model.effect import Effect
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.types.field_types import (
    FieldTypes,
)


@dataclass(frozen=True, slots=True)
class Emit:
    """A document that a step outputs on `path`, or to the next step if `path` is None."""

    path: str | None
    document: Document


@dataclass(frozen=True, slots=True)
class EndExecution:
    """A step result that ends the execution as COMPLETED and drops documents still in flight."""

    reason: str = ""


@dataclass(frozen=True, slots=True)
class Pause:
    """A step result that suspends a document for a duration, until an instant, or until a signal.

    A paused document holds no worker slot. `for_ms` counts from the start of the step; `until_ms`
    is cluster time. If the signal arrives in time, its payload is applied to the document according
    to the step's `output`. Otherwise the document continues unchanged, or fails if `fails` is set.
    """

    for_ms: int | None = None
    until_ms: int | None = None
    signal: str = ""
    correlation: str = ""
    fails: bool = False


Emitted = Emit | Sequence[Emit] | EndExecution | Pause
"""The result of `Step.process`. An empty sequence drops the document."""


@dataclass(frozen=True, slots=True)
class Table:
    """A read-only lookup table from the repository.

    `rows` maps the value of the first column to the row. All values are strings.
    """

    name: str
    columns: tuple[str, ...]
    rows: Mapping[str, Mapping[str, str]]


@dataclass(frozen=True, slots=True)
class PartStore:
    """Stores and returns the parts of `Stored` values. Both functions block."""

    keep: Callable[[bytes], DocumentRef]
    fetch: Callable[[DocumentRef], bytes]


@dataclass(frozen=True, slots=True)
class StepContext:
    """The context that a step receives with its document. It is identical on every retry.

    `names` holds the variables that expressions see, including the instant for `$now` and the seed
    for `$random`. In a list step, `names` belongs to the first document and `each` has one entry
    per document. `lines` collects the output of `log`, which the engine writes to the step's
    timeline.
    """

    step: str
    names: Names
    tables: Mapping[str, Table] = field(default_factory=dict)
    lines: list[str] = field(default_factory=list)
    parts: PartStore | None = field(default=None, kw_only=True)
    """Set for a step with the capability `uses_parts`, which must be `slow` to store anything."""
    each: tuple[Names, ...] = ()
    answers: list[Answer] = field(default_factory=list)
    """HTTP responses added by the `respond` step. The engine sends them with its next command."""
    rejected: list[tuple[Document, StepError]] | None = None
    """The documents that a list step has rejected, or None if a bad document fails the step."""
    groups: list[Callable[[], Iterable[Any]]] | None = field(default=None, kw_only=True)
    """If records are tracked, receives `Grouping.memberships` of a step that forms groups."""
    unread: list[tuple[Document, Iterable[FailedRecord]]] | None = field(default=None, kw_only=True)
    """Receives the records of a document that `split` cannot parse, if they may fail alone."""

    def reject(self, document: Document, error: StepError) -> None:
        """Apply `on_error` to one input of a list step, which must then leave that input out.

        Raises `error` if the whole step fails instead.
        """
        if self.rejected is None:
            raise error
        self.rejected.append((document, error.with_traceback(None)))

    def names_of(self, place: int) -> Names:
        """Return the expression variables for the document at index `place` of the list."""
        return self.each[place] if self.each else self.names

    def log(self, text: str) -> None:
        """Add a line to the step's timeline. The engine truncates lines that are too long."""
        self.lines.append(text)


@runtime_checkable
class Step(Protocol):
    """A pure step that processes one document at a time."""

    def process(self, document: Document, context: StepContext) -> Emitted:
        """Process one document and return the documents to output, a pause or an end.

        Raises only `StepError`, with the appropriate error class.
        """
        ...


@runtime_checkable
class ListStep(Protocol):
    """A pure step that needs all documents at once."""

    def process_list(self, documents: Sequence[Document], context: StepContext) -> Sequence[Emit]:
        """Process the whole list and return the documents to output, in order."""
        ...


@dataclass(frozen=True, slots=True)
class Request:
    """The request that an operation will send. It is built first and stored with the intent.

    `target` is a human-readable description, such as "POST https://example.com/orders". `body` is a
    document value (JSON-like, possibly containing bytes) from which `perform` must produce the same
    bytes on every attempt.
    """

    target: str
    body: Any
    types: FieldTypes = field(default_factory=dict, kw_only=True, compare=False, repr=False)
    """The declared types of the fields of `body`, for a target that has types of its own."""


@dataclass(frozen=True, slots=True)
class FailedRecord:
    """A record of a batch that the target rejected while it accepted the others.

    `position` is the record's index in the batch. `value` becomes the dead letter's document, so it
    should be a valid input of the step, which a redrive runs again.
    """

    position: int
    value: Any
    code: str
    message: str
    details: Mapping[str, str] | None = None
    """The location of the cause: any of `file`, `file_line` and `column`."""
    fields: Mapping[str, Any] | None = field(default=None, kw_only=True, compare=False)
    """For a record that cannot be parsed, the fields that were readable, for its business keys."""
    cells: Mapping[str, Any] | None = field(default=None, kw_only=True, compare=False)
    """For a table's row that cannot be parsed, all its cells by header, for a correction."""


@dataclass(frozen=True, slots=True)
class Receipt:
    """The counts with which a target has confirmed a write of `sent` records.

    `skipped` counts the records that it left alone for a known reason, such as a delete without a
    match. Any other record that is neither accepted nor in `Reply.failed_records` raises an alert.
    """

    sent: int
    accepted: int
    skipped: int = 0
    already_written: int = 0
    """The accepted records that an earlier request with the same effect key had written."""
    skipped_at: tuple[int, ...] = field(default=(), compare=False, kw_only=True)
    """The indexes of the skipped records among those that were sent, if they are known."""


@dataclass(frozen=True, slots=True)
class Reply:
    """The result of an operation.

    With `output: replace`, each of `values` becomes a document. `detail` is a one-line,
    human-readable summary.
    """

    values: tuple[Any, ...] = ()
    detail: str = ""
    ends: bool = False
    """If True, the document is dropped after this step, regardless of `output`."""
    next_request: Request | None = field(default=None, kw_only=True)
    """The request for the next page, if `values` is only one page of the result. The engine
    checkpoints the pages, and gives each request its own timeout, retries and permit.
    """
    may_quote_secrets: bool = field(default=False, kw_only=True)
    """If True, known secrets are removed from `values`, as they are from an error."""
    failed_records: Collection[FailedRecord] = field(default=(), kw_only=True)
    """The rejected records of a batch. Each becomes a dead letter, and the step succeeds."""
    commit_first: bool = field(default=False, kw_only=True)
    """If True, `next_request` is sent only after it is committed, so that a failover never goes
    back to this request.
    """
    next_delay_ms: int = field(default=0, kw_only=True)
    """The time to wait before `next_request`, for polling a job. A `once` step waits within one
    call, unless its operation has the capability `polls_outcome`. Such polls must send nothing, and
    their errors leave the step in doubt unless they are in the operation's `refusal_codes`.
    """
    cluster_effects: tuple[EffectKey, ...] = field(default=(), kw_only=True)
    """The effect keys that the call used with `CallContext.cluster`. The cluster keeps a limited
    number of results for each execution, and releases these at the next checkpoint.
    """
    upcoming: tuple[tuple[Any, ...] | None, ...] = field(default=(), kw_only=True)
    """The `values` for the first of `CallContext.upcoming`. None leaves a request to be sent.
    An operation with the capability `looks_up_batches` returns those of each row of `perform_rows`.
    """
    types: FieldTypes = field(default_factory=dict, kw_only=True, compare=False)
    """The SQL types that the fields of `values` and `upcoming` have at their source."""
    upcoming_types: Mapping[int, FieldTypes] = field(
        default_factory=dict, kw_only=True, compare=False
    )
    """The types of those entries of `upcoming`, by index, for which `types` does not hold."""
    receipt: Receipt | None = field(default=None, kw_only=True, compare=False)
    """The target's own counts for this request, if it reports any."""
    trigger_facts: tuple[Mapping[str, Any], ...] = field(default=(), kw_only=True, compare=False)
    """For each of `values`, the fields that its documents get in their `trigger` property."""


class ReportSent(Protocol):
    """Adds a request to the execution's `sent_to` record."""

    def __call__(self, host: str = "", port: int = 0, *, size_bytes: int | None = None) -> None:
        """Count one request that is about to be sent.

        `host` defaults to the connection's host, and may also be a name such as `site:NAME`.
        `size_bytes` defaults to the size of the prepared request's content.
        """
        ...


@dataclass(frozen=True, slots=True)
class Lineage:
    """Relates a request to the earlier attempts, retries and redrives of its execution."""

    origin: str
    """The ID of the first execution, which all its retries and redrives share."""
    redrive: str = ""
    """The ID of this execution, if it redrives a dead letter."""
    may_have_failed: bool = False
    """False if no earlier request of any of them has failed."""
    execution: str = ""
    fencing_token: int = 0


class LaterRow(NamedTuple):
    """A row that follows an unwritten document in its list, and may have its key."""

    row: Any
    types: FieldTypes
    effect_key: EffectKey
    is_written: bool


@dataclass(frozen=True, slots=True)
class LaterRows:
    """The rest of a repeated write's list, which all requests for that list share."""

    by_effect_key: Mapping[EffectKey, Sequence[LaterRow]]
    """The later rows of each unwritten document, if at least one of them is written."""
    is_complete: bool = True
    """False if the step may get further rows in another iteration."""
    refused: set[EffectKey] = field(default_factory=set)
    """The documents that the target has refused since the list was read."""
    overwritten: dict[tuple[str, ...], list[LaterRow]] = field(default_factory=dict)
    """By key, the values that an outdated row has undone, and the rows that should replace them."""

    def __bool__(self) -> bool:
        return bool(self.by_effect_key)


@dataclass(frozen=True, slots=True)
class RowKeys:
    """The effect key of each row of a write.

    `scope` is the same for all generated keys of a step and an execution, and empty if the step has
    its own `effect_key`. If `numbers` is set, each key is `head`, a number and `tail`.
    """

    scope: str
    listed: Sequence[EffectKey] = ()
    head: str = ""
    numbers: Sequence[int] | None = None
    tail: str = ""

    def all(self) -> Sequence[EffectKey]:
        """Return the keys in row order."""
        if self.numbers is None:
            return self.listed
        return [EffectKey(f"{self.head}{number}{self.tail}") for number in self.numbers]


@dataclass(frozen=True, slots=True)
class JointPart:
    """Documents that share their properties and variables, with their positions in the write."""

    rows: Rows
    positions: Sequence[int]
    names: Names


class JointRows(Protocol):
    """The documents of a joint write that reads by column and may refuse rows. Its methods block.

    An operation asks for it with the capability `joins_rows`. It also has `runs_when_empty`, and
    `appends`, which is true if writing the same rows under another effect key would double them.
    """

    @property
    def gap(self) -> str:
        """The reason why the documents are not their whole list, or an empty string."""
        ...

    @property
    def may_differ(self) -> bool:
        """Whether an earlier request with this effect key may have had other documents."""
        ...

    def parts(self) -> Iterator[JointPart]:
        """Yield the documents that `when` selects, in order. This may be called repeatedly."""
        ...

    def spill(self, content: bytes) -> Spilled:
        """Keep temporary data outside memory."""
        ...

    def refuse(self, position: int, record: FailedRecord, *, is_member: bool) -> None:
        """Set aside a document, or a member of the list that it holds.

        Raises `StepError` if the step must fail instead, so call this before sending anything.
        """
        ...

    def reply(self, detail: str, receipt: Receipt) -> Reply:
        """Return the reply, given the counts of the rows that were not refused."""
        ...


@dataclass(frozen=True, slots=True)
class JointRequests:
    """The requests that a `JointOperation` must write together."""

    read: Callable[[], Iterable[Request]]
    """Yields them in order, and may be called repeatedly. It blocks, so use a thread. It raises
    `StepError` for a document that fails the step, so read all requests before sending any.
    """
    is_partial: bool = False
    """Whether other calls write parts of the same list to this target, as in a loop or redrive."""
    rows: JointRows | None = field(default=None, kw_only=True)
    """The documents by column, for the table writes of `molecule.sdk.warehouses`."""


class Timeouts(Protocol):
    """The timeouts of a call that may run for as long as it makes progress."""

    def limit(self, seconds: float) -> AbstractAsyncContextManager[None]:
        """Raise `TimeoutError` after `seconds` without a `restart`."""
        ...

    def restart(self) -> None:
        """Start all timeouts again."""
        ...


class Permits(Protocol):
    """Counts each request of a call towards the rate limits of its connection and its guard."""

    async def send[T](self, request: Callable[[], Awaitable[T]]) -> T:
        """Wait for a permit and perform one request. Raises `StepError` if none comes in time."""
        ...

    def while_holding(self, keep: Callable[[], Awaitable[None]]) -> Permits:
        """Return the permits for a call that holds a lock, and so cannot simply start again.

        `keep` is awaited during each wait, and alone decides whether the timeouts start again.
        """
        ...


@dataclass(frozen=True, slots=True)
class CallContext:
    """The context of one call to `Operation.perform`.

    Call `before_send` immediately before any bytes are sent, with no `await` in between. It raises
    if sending is no longer allowed, and `perform` must let that exception propagate unchanged.
    Nothing may be sent after `deadline` (event loop time), and `perform` must finish within
    `timeout_s`.
    """

    effect_key: EffectKey
    timeout_s: float
    deadline: float
    before_send: Callable[[], None]
    retry: int = 0
    # Stores one chunk of a `Stored` value.
    keep: Callable[[bytes], Awaitable[DocumentRef]] | None = None
    trace: Mapping[str, str] = field(default_factory=dict)
    """W3C Trace Context headers that let the target system continue the trace. May be empty."""
    may_repeat: bool = False
    """True if this request may already have been executed, because its response or the worker that
    sent it was lost.
    """
    fetch: Callable[[DocumentRef], Awaitable[bytes]] | None = field(default=None, kw_only=True)
    """Returns one chunk of a `Stored` value."""
    report_sent: ReportSent = field(default=lambda *_, **__: None, kw_only=True)
    """Needed only if the call is not one request to the connection's host. An operation that calls
    it must do so for each of its requests.
    """
    is_once: bool = field(default=False, kw_only=True)
    """True if the step's effect is `once`. A client must then resend nothing, not even a read."""
    checks_each_row: bool = field(default=False, kw_only=True)
    """True if no row of a batch may rely on a later one, as it could with a deferred constraint."""
    is_shared: bool = field(default=False, kw_only=True)
    """True if the documents are the requests of several callers."""
    save_results: "Callable[[Reply], Awaitable[None]] | None" = field(default=None, kw_only=True)
    """If set, a batch must await this with its reply before it commits."""
    is_pure: bool = field(default=False, kw_only=True)
    """True if the step's effect is `pure`, whichever method its request has."""
    is_known_not_done: bool = field(default=False, kw_only=True)
    """True if the request was in doubt, and an operator or `verify` found that it had no effect."""
    rejects_records: bool = field(default=False, kw_only=True)
    """True if `on_error` lets a reader return invalid records as `failed_records` and go on."""
    takes_long_lists: bool = field(default=False, kw_only=True)
    """True if the result may have any number of values, because they are held in batches."""
    list_builder: ListBuilder | None = field(default=None, kw_only=True)
    """Collects a result that may not fit in memory. It is set if `takes_long_lists` is, and the
    operation has the capability `reads_batches`.
    """
    rolling_timeouts: Timeouts | None = field(default=None, kw_only=True)
    """Set if `timeout_s` is a default, which then applies to each batch of `list_builder`."""
    upcoming_keys: tuple[EffectKey, ...] = field(default=(), kw_only=True)
    """The effect keys of `upcoming`, for the steps that write to key tables."""
    upcoming: tuple[Request, ...] = field(default=(), kw_only=True)
    """The requests of the next documents, for a pure operation that declares `reads_ahead`."""
    joint: JointRequests | None = field(default=None, kw_only=True)
    """For a `JointOperation`, all requests of the step. If None, write only the given one."""
    row_keys: RowKeys | None = field(default=None, kw_only=True)
    """The keys for `perform_rows`. For `perform`, set if a batch may have had the document."""
    lineage: Lineage | None = field(default=None, kw_only=True)
    """The relation to earlier attempts and executions. None in offline runs."""
    later_rows: LaterRows | None = field(default=None, kw_only=True)
    """Always None. The worker removes outdated rows before it calls the operation."""
    step_path: str = field(default="", kw_only=True)
    """The path of the step that sends the request. Empty in offline runs."""
    exchange_baseline: Callable[[str, bytes, EffectKey], Awaitable[bytes]] | None = field(
        default=None, kw_only=True
    )
    """Returns the content that the process's last completed execution submitted under a name, and
    submits this execution's. A repeated key returns the same content. None in offline runs.
    """
    cluster: ClusterClient | None = field(default=None, kw_only=True)
    """The cluster, for an idempotent operation that also has a connection. None in offline runs."""
    read_shared_group: Callable[[str], Awaitable[str]] | None = field(default=None, kw_only=True)
    """Returns the `name` that a trigger last committed to a `shared_group` of this environment, or
    an empty string. None in offline runs.
    """
    permits: Permits | None = field(default=None, kw_only=True)
    """Set if a `rate` applies. The HTTP client sends each of the call's requests through it."""


@dataclass(frozen=True, slots=True)
class TableChange:
    """A read or write of one row of a key table. See `TableChange` in `commands.proto`."""

    table: str
    key: str
    action: str
    by: str = ""
    value: str = ""
    unique: Mapping[str, str] = field(default_factory=dict)
    condition: str = ""
    expected: str = ""


@dataclass(frozen=True, slots=True)
class KeyAnswer:
    """The result of a table operation or claim.

    `answer` is a result code. `value` is the row's value or a human-readable detail.
    """

    answer: str
    value: str = ""
    tags: str = field(default="", kw_only=True, compare=False, repr=False)
    """The types in the row's value, in an internal encoding."""


@dataclass(frozen=True, slots=True)
class RowsWritten:
    """The result of a batch of table writes, of which the first `count` were applied."""

    count: int
    failure: StepError | None = None
    """Why the next write failed: `table_conflict`, `table_taken`, or a limit. No later write was
    tried.
    """
    effect_keys: tuple[EffectKey, ...] = ()
    """The effect keys that the batch used, for `Reply.cluster_effects`."""


class ClusterKeys(Protocol):
    """The client through which operations use the cluster's key tables and claims.

    Calls are idempotent: repeating a call with the same effect key applies it once and returns the
    same result. Methods raise `StepError` if a limit is reached or the request is invalid.
    """

    async def table(self, change: TableChange, *, effect_key: EffectKey) -> KeyAnswer:
        """Read or change one row of a key table."""
        ...

    async def read_rows(self, reads: Sequence[TableChange]) -> list[KeyAnswer]:
        """Return the result of each `get`, with one commit for up to 1,000 rows."""
        ...

    async def write_rows(
        self, writes: Sequence[TableChange], *, effect_key: EffectKey | Sequence[EffectKey]
    ) -> RowsWritten:
        """Apply puts and deletes in order until one fails, with one commit for up to 1,000 rows.

        Pass one effect key for the batch, or one for each write. Applied writes are never undone,
        and the failure of a write is returned instead of raised.
        """
        ...

    async def claim(
        self, scope: str, key: str, *, window_ms: int, wait: bool, effect_key: EffectKey
    ) -> KeyAnswer:
        """Claim `key` within `scope` on behalf of this effect."""
        ...


class ClusterClient(ClusterKeys, Protocol):
    """The key tables and processes of an execution's environment."""

    @property
    def execution(self) -> str:
        """The ID of the calling execution."""
        ...

    async def start(self, process: str, document: Document, *, effect_key: EffectKey) -> str:
        """Start `process` once for each effect key, and return the execution ID."""
        ...


class Cache(Protocol):
    """The client of the `cache.*` steps: a per-worker cache that may evict entries at will."""

    def get(self, name: str, key: str) -> tuple[bool, Any]:
        """Return `(True, value)` on a hit. On a miss, the first element is False."""
        ...

    def put(self, name: str, key: str, value: Any, *, for_ms: int) -> None:
        """Store a value for at most `for_ms` milliseconds."""
        ...

    def remove(self, name: str, key: str) -> None:
        """Remove an entry from the cache."""
        ...


class Connector(Protocol):
    """The client for one connection in one worker. It is opened once and used concurrently.

    Each process has its own client, unless the spec declares `is_shared`. An idle client is closed.

    It is constructed as `Connector(settings, credential)`. `settings` is the connection's `Config`,
    and `credential` is a function that resolves a secret reference (`env:NAME` or `file:PATH`).
    """

    async def open(self) -> None:
        """Prepare the client for use.

        This must succeed even if the target system is unreachable.
        """
        ...

    async def close(self) -> None:
        """Release all resources. This may be called even if `open` was not."""
        ...

    async def test(self) -> str:
        """Send the cheapest harmless request and return a one-line, human-readable result.

        This is called once, after `open`, on a dedicated client, and is cancelled if it takes too
        long. On failure, raise a `StepError` that explains the cause (see
        `molecule.connector_base.support.unreachable`). The message must never contain a secret.
        """
        ...


@runtime_checkable
class HasDefaultOutput(Protocol):
    """A component, or its class, that declares `Operation.default_output`."""

    default_output: str


class NormalizesRequests(ABC):
    """Base class of an operation whose `prepare` adds a time, a random value or an execution ID.

    `once_per` compares a repeated request with the first one. Without this class, such a value
    makes every repeat count as a different request.
    """

    @abstractmethod
    def normalize_request(self, request: Request) -> Request:
        """Return a copy of the request without the values that the operation has generated.

        Keep every value that the step's settings ask for. The copy is only compared, never sent.
        This method must be deterministic, and must accept any request that the operation builds.
        """


@runtime_checkable
class Operation(Protocol):
    """One action of a connector, split into `prepare` and `perform`.

    The split lets a retry send exactly the same bytes as the first attempt.
    """

    @property
    def effect(self) -> Effect:
        """The effect class for this configuration, which determines whether a retry is safe."""
        ...

    @property
    def default_output(self) -> str:
        """The default for the step's `output`: `replace` for reads, `keep` for writes."""
        ...

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate all expressions and build the request, without doing any I/O.

        Raises `StepError` of class data if the document is unsuitable.
        """
        ...

    async def perform(self, client: Any, request: Request, call: CallContext) -> Reply:
        """Send the request using `client`, the opened connector, and return the reply.

        This is the only method that does I/O. Raises `StepError` with the appropriate error class.
        """
        ...
