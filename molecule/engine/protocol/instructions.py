"""Instructions that the interpreter returns and the shell carries out for one execution.

The shell has one `match` over `Instruction`, and never changes one. The classes that every
execution needs are not frozen, because that would make them several times slower to create.

Invariant: a `once` request is performed only after the `Commit` with its intent was acknowledged.
"""

from collections.abc import Callable, Container, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, Protocol, runtime_checkable

from molecule.component.batches.table_uses import TableUse
from molecule.component.contract import Request, StepContext, Table
from molecule.component.failed_records import RecordBlock
from molecule.component.http.http_response import Answer
from molecule.data.lists.list_writer import BatchAccess
from molecule.data.record_journal.journal import JournalPart
from molecule.definition.process.model import RowSource, StepNode
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.held_progress import HeldProgress
from molecule.engine.protocol.outage_waits import NO_LIMITS, OutageWait, WaitLimits
from molecule.expression.names import Names
from molecule.formats.streaming_split import Cursor
from molecule.model.document import Document, DocumentRef, count_documents
from molecule.model.effect import Effect
from molecule.model.naming.ids import Digest, EffectKey, SignalId
from molecule.model.records.record_keys import RecordKey, RecordOutcome
from molecule.model.runtime.execution_states import ExecutionState


@dataclass(frozen=True, slots=True)
class Awaited:
    """A signal that a document waits for."""

    name: str
    correlation: str = ""
    notify: str = field(default="", compare=False)
    """For an approval, the notification route that announces it."""
    sent: str = field(default="", compare=False)
    """For an approval with `ask_once_per`, the result of `approval_ids.sent_digest`."""


@dataclass(frozen=True, slots=True)
class SignalCheck:
    """Asks whether signals have arrived that a running attempt does not know about.

    `approvals` may be decided until the next checkpoint. `known` counts the unconsumed signals that
    the attempt has, other than those that report a finished execution.
    """

    at_ms: int
    approvals: tuple[Awaited, ...]
    known: int


@dataclass(slots=True)
class StepNote:
    """The timeline entry for one run of a step."""

    step: str
    type: str
    started_at_ms: int
    duration_us: int
    documents_in: int
    documents_out: int
    retries: int = 0
    error: str = ""
    error_code: str = ""
    detail: str = ""
    read_digest: str = ""


@dataclass(frozen=True, slots=True)
class StepOutput:
    """The first of the `total` documents that a step has output, to be recorded as a sample."""

    step: str
    documents: tuple[Document, ...] = ()
    total: int = 0
    is_failure: bool = False
    """Whether `documents` instead holds the input that failed, followed by its request if any."""


@dataclass(frozen=True, slots=True)
class FailedDocument:
    """A document to dead-letter, as it was when the step `stood_at` received it.

    The failure may come from a step nested inside that one.
    """

    document: Document
    failure: Failure
    stood_at: str
    records: RecordBlock | None = None
    """If set, this is the first of these records and stands for all; see `rejected_records.py`."""

    @property
    def count(self) -> int:
        """The number of dead letters."""
        return self.records.count if self.records else 1


@dataclass(frozen=True, slots=True)
class Blob:
    """Bytes that must be stored under their digest before a command refers to them."""

    digest: Digest
    content: bytes


@dataclass(frozen=True, slots=True)
class PartialDelivery:
    """The work that later executions must not repeat if this one does not complete."""

    reserves_keys: bool
    sent: dict[str, str]
    """For each `diff` step, the encoded changes that `once` steps have sent."""


@dataclass(slots=True)
class Checkpoint:
    """A point from which the execution can resume.

    `blobs` holds the blobs that this owner has not stored yet. `refers_to` lists all blobs that the
    position needs. `consumed` lists the signals consumed since the previous checkpoint.
    """

    sequence: int
    position: bytes
    blobs: tuple[Blob, ...]
    refers_to: tuple[DocumentRef, ...]
    consumed: tuple[SignalId, ...] = ()
    undo: str = ""
    """`registered` if a failure of the execution would require compensation, `running` while that
    compensation runs, and otherwise empty.
    """
    caught_errors: int = 0
    partial_delivery: PartialDelivery | None = field(default=None, kw_only=True)
    tally: bytes = b""


@dataclass(frozen=True, slots=True)
class ResumePoint:
    """The state from which a new execution can continue a failed one.

    Without a `checkpoint`, `refusal` gives the reason. See `recovery/version_checks.py` for the
    outline.
    """

    step: str
    affected_steps: tuple[str, ...]
    """The unfinished steps that may have had an effect."""
    refusal: str = ""
    checkpoint: Checkpoint | None = None
    outline_length: int = 0
    outline: str = ""


@dataclass(slots=True)
class PlannedIntent:
    """The intent for an effect that is about to be sent.

    `request` is None if the request is small enough to be inline in the position.
    `leaves_within_ms` is how long after the commit was first sent the request may still be sent.
    `under_way_ms` is how long the request may be in flight, in cluster time and excluding one lease
    duration.
    """

    effect_key: EffectKey
    step: str
    document: str
    effect: Effect
    leaves_within_ms: int
    under_way_ms: int
    target: str
    request: DocumentRef | None
    verifiable: bool
    record: RecordKey | None = None


@dataclass(slots=True)
class Confirmed:
    """An effect's outcome: `sent`, `verified_done`, `verified_not_done` or `failed_definitely`."""

    effect_key: EffectKey
    how: str
    record: RecordOutcome | None = None
    """If set, this is the outcome for a record's key, and the other fields are empty."""


@dataclass(slots=True)
class RunStep:
    """Run a local step: `process` for each document and its context, or `process_list` for all.

    For a list step, `contexts` has one item.
    """

    call: int
    step: StepNode
    documents: tuple[Document, ...]
    contexts: tuple[StepContext, ...]


@dataclass(frozen=True, slots=True)
class RunBatches:
    """Run a local step, or a block's `when`, on one batch or on a few ordinary documents.

    With `is_whole`, `documents` is the whole input of a list step.
    """

    call: int
    step: StepNode
    documents: tuple[Document, ...]
    context: StepContext
    """The context that the documents share, apart from their properties."""
    is_whole: bool = False
    names_of: Callable[[Document], Names] | None = None
    """Returns a document's variables, if `$parent` or `$error` differs between the documents."""
    failure: Failure | None = None
    """The failure that every selected document gets instead of running the step."""
    keeps_parents: bool = False
    keeps_childless: bool = False
    """Whether a document without output counts as a parent."""
    key_ends: tuple[str, str] = ("", "")
    """The text before and after a document's id in its effect key."""
    carry: Literal["", "start", "resume"] = ""
    """Whether a list step keeps its final state for redrives, or continues from that state."""
    has_dead_letters: bool = False
    missing_keys: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True, kw_only=True)
class MatchRows(RunBatches):
    """Give the output of `step` the ids that equal rows had in earlier reads of the list `name`."""

    name: EffectKey
    source: RowSource
    input_depth: int
    """The number of full stops in the ids of the step's input."""


@dataclass(frozen=True, slots=True)
class ContinueWithBatches:
    """Call `work` with the attempt's batches, in a thread, and report `BatchesRan`."""

    call: int
    step: StepNode
    work: Callable[[BatchAccess], None]


@dataclass(frozen=True, slots=True)
class ReadParts:
    """Read the next records of a stored document, starting at `cursor`.

    Records are read in multiples of `size`.
    """

    call: int
    step: StepNode
    document: Document
    cursor: Cursor
    size: int


@dataclass(slots=True)
class PrepareRequests:
    """Call the operation's `prepare` with each document and its context."""

    call: int
    step: StepNode
    documents: tuple[Document, ...]
    contexts: tuple[StepContext, ...]


@dataclass(frozen=True, slots=True)
class BatchWrite:
    """The documents of a request that writes several, and the context of the first one.

    A generated effect key is `scope`, a slash, the document's id and `key_suffix`.
    """

    documents: tuple[Document, ...]
    context: StepContext
    scope: str
    key_suffix: str
    refused: frozenset[int] = frozenset()
    """The indexes of the documents that are left out, because the target has refused them."""
    names_of: Callable[[Document], Names] | None = None
    """Returns a document's variables, if `$parent` or `$error` differs between the documents."""
    following: Document | None = None
    """The batch that the next request will probably write."""


@dataclass(slots=True)
class WriteFacts:
    """Where the documents of a keyed write stand in their input."""

    document: Document
    """The first document of the request."""
    names: Names | None
    """Its variables, if the step has a `record_key` or computes a `source_version`."""
    reading: str
    """Changes when the same input is read again or edited."""
    iteration: str
    is_redrive: bool
    has_failures: bool
    """Whether an earlier document was set aside."""
    may_be_scheduled: bool = False
    """Whether a document of the request may have a due time."""
    event: Mapping[str, Any] | None = None
    """The `$trigger.record` of the execution's input."""
    has_dead_letters: bool = False


@dataclass(frozen=True, slots=True)
class JointList:
    """The facts that a joint write needs to read whole batches; see `JointRows`."""

    first: Document
    gap: str
    may_differ: bool
    shares_names: bool
    """Whether `$parent` and `$error` are the same for all documents."""
    has_failed_inputs: bool
    dead_letters_left: int
    skipped: Container[str] = ()
    """The writes that a repair leaves out, each as a step path and a document id."""
    is_new: Callable[[Document], bool | Failure] | None = None
    """Whether no earlier run has appended a change from `diff`, or why a person must decide."""


@dataclass(frozen=True, slots=True)
class JointWrite:
    """The further documents and batches that the request of a `JointOperation` writes."""

    documents: tuple[Document, ...]
    context: StepContext
    names_of: Callable[[Document], Names]
    has_failed: Callable[[Document], bool]
    fails_alone: Callable[[Document, Failure], bool]
    """Returns whether the others may be written although this document cannot be prepared."""
    is_partial: bool
    listed: JointList | None = None


@runtime_checkable
class MemberObserver(Protocol):
    """Watches the steps that run inside a request, which the interpreter does not see."""

    def member_started(self, step: StepNode, documents: Iterable[Document]) -> None:
        """Receive the documents that have reached a nested step."""
        ...

    def member_completed(self, step: StepNode, documents: Iterable[Document]) -> None:
        """Receive the documents that continue after a nested step."""
        ...


type InspectInput = Callable[[StepNode, Iterable[Document], Callable[[Document], Names]], None]
"""Receives the input of each step of a test or a draft run, and the variables of its documents."""


@dataclass(frozen=True, slots=True)
class BlockInput:
    """The input of the steps that run inside a request. A `BatchWrite` replaces `document`."""

    document: Document
    names_of: Callable[[Document], Names]
    tables: Mapping[str, Table]
    observer: MemberObserver | None = field(default=None, kw_only=True)
    inspect: InspectInput | None = field(default=None, kw_only=True)


@dataclass(frozen=True, slots=True)
class LaterRequest:
    """The request of a later record, which may be sent before its turn to test the target."""

    request: Request
    effect_key: EffectKey
    facts: WriteFacts | None


@dataclass(slots=True)
class PerformRequest:
    """Send a request, with a timeout of `timeout_ms`.

    The lease, the fencing token and the age of the intent are checked immediately before sending.
    """

    call: int
    step: StepNode
    request: Request
    effect_key: EffectKey
    timeout_ms: int
    retry: int
    may_repeat: bool = False
    """Whether the request may have been sent before without its outcome being recorded."""
    write: BatchWrite | None = None
    """If set, `request` only describes the write, and the shell prepares the documents."""
    key_scope: str | None = None
    """For a single document that a `BatchWrite` may have had, the scope of its effect key."""
    earlier: tuple[Any, ...] | None = None
    """Set if the reply may contain batches: the values of earlier pages that are in none yet."""
    upcoming: tuple[Request, ...] = ()
    """The requests of the next documents, which the reply may answer as well."""
    checks_each_row: bool = field(default=False, kw_only=True)
    saves_results: bool = field(default=False, kw_only=True)
    """Whether the request must report `ResultsKnown` before it takes effect."""
    is_known_not_done: bool = False
    """Whether the request was in doubt, and was resolved as not done."""
    joint: JointWrite | None = None
    upcoming_keys: tuple[EffectKey, ...] = ()
    """The effect keys of `upcoming`, if they are writes."""
    waits_for_target: bool = False
    """Whether an outage delays the request; see `operations/outages.py`."""
    outage: OutageWait | None = None
    wait_limits: WaitLimits = NO_LIMITS
    later: tuple[LaterRequest, ...] = ()
    facts: WriteFacts | None = None
    """Set if the step is in the `WriteOrder`."""
    block: BlockInput | None = None
    following: tuple[tuple[Request, EffectKey], ...] = ()
    """The independent reads of the next documents, which the shell may send before their turn."""
    is_shared: bool = field(default=False, kw_only=True)
    """See `CallContext.is_shared`."""
    table_questions: tuple[tuple[str, tuple[TableUse, ...]], ...] = ()
    """The loops for which the shell runs the step's `check_tables` if the request succeeds."""


@dataclass(slots=True)
class Commit:
    """Commit a checkpoint with its effect outcomes, intents and other updates as one command.

    The outcomes (`confirmations`) are applied first, and the shell replies with `Committed`. At
    most one commit is in flight. If the command is rejected, the attempt ends without a reply.
    """

    number: int
    checkpoint: Checkpoint
    confirmations: tuple[Confirmed, ...]
    intents: tuple[PlannedIntent, ...]
    steps: tuple[StepNote, ...]
    dead_letters: tuple[FailedDocument, ...]
    answer: Answer | None = None
    outputs: tuple[StepOutput, ...] = ()
    signal_check: SignalCheck | None = None
    quoted: tuple[tuple[str, str], ...] = ()
    """The secrets that replies have contained, which the shell redacts from what users read."""
    journal: tuple[JournalPart, ...] = ()
    saved_calls: tuple[int, ...] = ()
    """The calls that wait for this checkpoint after `ResultsKnown`."""


@dataclass(frozen=True, slots=True)
class StartTimer:
    """Reply with `TimerFired` after `delay_ms`."""

    timer: int
    delay_ms: int


@dataclass(slots=True)
class Finish:
    """End the attempt; no further instructions follow.

    `state` is COMPLETED, FAILED, CANCELLED, IN_DOUBT, WAITING or COMPENSATION_FAILED.

    WAITING lasts for `wait_ms`, until the cluster time `wait_until_ms`, or until a signal in
    `awaited` arrives, whichever is first. If none is set, it lasts until the leader resumes the
    execution. `gate` names the connection whose gate is closed; the leader may then resume the
    execution at any time.

    `checkpoint` is set if the execution continues later. `documents_failed` counts only this
    attempt, and `caught_errors` all attempts.
    """

    state: ExecutionState
    documents: tuple[Document, ...]
    checkpoint: Checkpoint | None
    confirmations: tuple[Confirmed, ...]
    steps: tuple[StepNote, ...]
    dead_letters: tuple[FailedDocument, ...]
    documents_failed: int = 0
    failure: Failure | None = None
    reason: str = ""
    wait_ms: int = 0
    step: str = ""
    wait_until_ms: int = 0
    awaited: tuple[Awaited, ...] = ()
    gate: str = ""
    answer: Answer | None = None
    outputs: tuple[StepOutput, ...] = ()
    caught_errors: int = 0
    quoted: tuple[tuple[str, str], ...] = ()
    summarized: int = 0
    """The number of documents in the result, if `documents` is only a summary of it."""
    rows: tuple[int, int] | None = None
    """The documents of long lists that were read and written, if the execution finishes."""
    resume_point: ResumePoint | None = None
    held: HeldProgress | None = None
    journal: tuple[JournalPart, ...] = ()
    partial_delivery: PartialDelivery | None = field(default=None, kw_only=True)
    tally: bytes = b""
    """The counts of all attempts; see `model/records/tally.py`."""

    @property
    def document_count(self) -> int:
        """The number of documents in the result."""
        return self.summarized or count_documents(self.documents)


Call = RunStep | RunBatches | ContinueWithBatches | ReadParts | PrepareRequests | PerformRequest
Instruction = Call | Commit | StartTimer | Finish
