"""The state of an execution as a tree of frames, each for one piece of work in progress.

A `Sequence` walks a list of steps and holds at most one frame for its current step:

* `Running`: a step that sends no requests is being called.
* `Effects`: an operation sends requests, one at a time.
* `Paused`: documents wait for a time or a signal.
* A block: `Paths`, `Foreach`, `Streamed`, `Try`, `Repeat` or `Branches`.

Invariant: only the interpreter changes frames, and each frame holds everything that
`checkpoints/positions.py` needs to resume after the last effect.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from types import MappingProxyType
from typing import Any, Final

from molecule.component.approval_pause import Question
from molecule.component.child_execution import PART
from molecule.component.contract import FailedRecord, Request
from molecule.data.lists.document_lists import Block as EncodedBlock
from molecule.data.lists.document_lists import DocumentList
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.events import Outcome
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import StepNote
from molecule.engine.protocol.outage_waits import OutageWait, UnclearSends
from molecule.engine.state.child_execution_steps import parent_steps
from molecule.engine.state.id_set import IdSet
from molecule.engine.state.parents import Parents
from molecule.engine.state.pending_document import Pending
from molecule.expression.state.shared_state import SharedState
from molecule.formats.streaming_split import START, Cursor
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.naming.ids import DocumentId, EffectKey
from molecule.model.records.record_keys import RecordKey, Refusal
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.types.field_types import (
    FieldTypes,
)

NO_KEY: Final = EffectKey("")
NO_DOCUMENT: Final = DocumentId("")
DELAY: Final = "delay"
BODY: Final = "body"
UNDO: Final = "undo"
CATCH: Final = "catch."
"""The prefix of catch path names, which is followed by a number."""
FINALLY: Final = "finally"
_NO_RECORDS: Final[Mapping[str, DocumentList]] = MappingProxyType({})
_NO_TIMES: Final[Mapping[str, int]] = MappingProxyType({})


@dataclass(slots=True, eq=False)
class Sequence:
    """A list of documents moving through a list of steps.

    `parent` is None for a root. `name` identifies the parent's path that this sequence runs.
    `error` is the failure that a catch handles.
    """

    steps: tuple[StepNode, ...]
    documents: DocumentList
    parent: Block | None = None
    name: str = ""
    index: int = 0
    error: Failure | None = None
    inner: Inner | None = None
    dropped: bool = False
    """Whether its scope has failed, so that work in flight is awaited and nothing new starts."""
    first: DocumentId | None = None
    """The id of the first document that the sequence started with. `NO_DOCUMENT` if it had none, or
    if a document failed individually or was detached; no step may then treat the list as empty
    (`flow/empty_lists.py`).
    """
    is_incomplete: bool = False
    """Whether a document failed or was detached, here or earlier, so that the list is incomplete
    (`flow/completeness/incomplete_lists.py`).
    """
    state_at_start: SharedState | None = None
    """The variables and caches when the current step started (`flow/variable_access.py`)."""
    unmatched_depth: int | None = None
    """Set until the previous step's output is matched; see `MatchRows.input_depth`."""
    needs: int | None = None
    """The number of external results that must be committed before the current step starts."""
    left: int = 0
    """The number of inputs that have left the current step, because they failed or are in doubt."""
    groups: list[Callable[[], Iterable[Any]]] | None = None
    """The `StepContext.groups` of the current step."""
    unread: list[tuple[Document, Iterable[FailedRecord]]] | None = None
    """The `StepContext.unread` of the current call."""
    records: Mapping[str, DocumentList] = _NO_RECORDS
    """The input of each step that has split records (`flow/failures/split_records.py`)."""
    incomplete_steps: frozenset[str] = frozenset()
    """The later steps that need records which a reader has set aside (`unread_records.py`)."""
    unmapped: Mapping[str, DocumentList] = _NO_RECORDS
    """The rows that a mapping has replaced, by place (`flow/failures/mapped_documents.py`)."""
    read_at_ms: Mapping[str, int] = _NO_TIMES
    """When each read in a loop first ran for these documents (`operations/source_checks.py`)."""

    def __post_init__(self) -> None:
        self.is_incomplete = self.is_incomplete or (
            self.parent is not None and self.parent.sequence.is_incomplete
        )
        if self.first is None:
            self.first = self.documents[0].id if self.documents else NO_DOCUMENT

    @property
    def restarts_step(self) -> bool:
        """Whether the current step is one call, of which a checkpoint holds nothing."""
        return isinstance(self.inner, Running) and not self.inner.in_batches

    @property
    def count(self) -> int:
        """The number of documents that have reached the current step."""
        return self.documents.count + (self.inner.removed if isinstance(self.inner, Effects) else 0)


@dataclass(slots=True, eq=False, kw_only=True)
class CallTotals:
    """The results of a step's calls so far, for its timeline entry."""

    bypassed: int = 0
    produced: int = 0
    failed: Failure | None = None
    """The first failure."""
    started_at_ms: int = 0
    detail: str = ""


@dataclass(slots=True, eq=False)
class Running(CallTotals):
    """The frame of a step that sends no requests; see `control/step_runner.py`.

    `next` is the index of the first unfinished input, and the running call has `taken` inputs.
    """

    sequence: Sequence
    node: StepNode
    in_batches: bool = False
    """Whether the calls take batches. Otherwise there is one call, which a new owner repeats."""
    next: int = 0
    taken: int = 0
    chosen: Collection[int] = ()
    """For a list in memory, the indexes of the documents that the call has."""
    results: list[Outcome | None] = field(default_factory=list)
    """For a list in memory, the result of each document, or None if it bypasses the step."""
    outputs: DocumentList = field(default_factory=DocumentList)
    routed: dict[str, DocumentList] = field(default_factory=dict)
    """The documents for each of the step's paths."""
    failure: Failure | None = None
    """The failure of a list step, which is being applied to each of its documents."""
    question: Question | None = field(default=None, kw_only=True)
    """The approval that the whole output needs before it continues."""
    duration_us: int = 0


class Stage(StrEnum):
    """The processing stage of an operation's current document."""

    IDLE = "idle"
    PREPARING = "preparing"
    WANTS_COMMIT = "wants_commit"
    PERFORMING = "performing"
    BACKING_OFF = "backing_off"
    VERIFYING = "verifying"
    IN_DOUBT = "in_doubt"
    """The effect may have happened; a later owner or an operator must resolve it."""


@dataclass(slots=True)
class Prepared:
    """A document of the current batch, with its request, a failure, or None to bypass the step."""

    document: Document
    request: Request | Failure | None
    values: tuple[object, ...] | None = None
    """The result, if an earlier reply had it. It is not checkpointed, so a new owner asks again."""
    types: FieldTypes = field(default_factory=dict)
    record: RecordKey | Failure | None = None
    """The record's key, if it was computed for a group of intents."""


@dataclass(slots=True, eq=False)
class Pages:
    """The pages of a result that have arrived, and the request for the next one."""

    next_request: Request
    count: int = 0
    items: DocumentList = field(default_factory=DocumentList)
    """The values so far, held as documents so that a checkpoint stores only the new blocks."""


@dataclass(slots=True)
class Batching:
    """The state of a write of several documents at once; see `batching/batch_writes.py`."""

    size: int = 1_024
    """The number of documents for the next request."""
    span: int = 0
    """The number of inputs in the current request, or 0 if it has a single document."""
    suspects: int = 0
    """The number of following documents among which one is known to fail."""
    prefix: int = 0
    """The number of suspects before the one that the operation has named."""
    measured: tuple[int, int] | None = None
    """The number of documents and the duration in microseconds of the previous request."""
    overhead_us: int = 0
    """The part of a request's duration that does not depend on its size, such as round trips."""
    since_failure: int = 0
    needs: int | None = None
    is_refused: bool = False
    """Whether the operation has asked for single documents."""
    refused: dict[int, Failure] = field(default_factory=dict)
    """The failures of the documents that the current request leaves out, by their index."""
    saved: DocumentList | None = None
    """The results of the current request, if any; see `batching/saved_results.py`."""


class Joint(StrEnum):
    """The state of a request that writes all documents of its step. Checkpoints store the value."""

    UNSENT = "unsent"
    WRITTEN = "written"
    RESOLVED = "resolved"
    """The request has happened, but its reply is unknown."""
    ABANDONED = "abandoned"


@dataclass(slots=True, eq=False)
class Effects:
    """The progress of an operation step, which handles one document at a time.

    `next` is the index of the current document.
    """

    sequence: Sequence
    node: StepNode
    next: int = 0
    outputs: DocumentList = field(default_factory=DocumentList)
    batch: deque[Prepared] = field(default_factory=deque)
    stage: Stage = Stage.IDLE
    key: EffectKey = NO_KEY
    request: Request | None = None
    """The current request. For `once` it is stored in the position, so a repeat sends the
    same one.
    """
    encoded: tuple[Request | None, EncodedBlock] | None = None
    """The request that was last encoded for a checkpoint, and its block."""
    pages: Pages | None = None
    """The pages received for the current document, if its result has more."""
    is_fresh: bool = False
    """Whether the in-doubt request was sent by this owner."""
    tries: int = 0
    may_be_done: bool = False
    """Whether a try of the current request was sent and its outcome is unknown."""
    due_ms: int = 0
    """The cluster time before which the current request must not be sent; 0 for no delay."""
    held_by: WaitReason = WaitReason.RETRY
    """The reason why the current request is delayed."""
    question: Question | None = field(default=None, kw_only=True)
    """The approval that the whole output needs before it continues."""
    waits_for_target: bool = field(default=False, kw_only=True)
    """Whether the latest try was allowed to wait for an unreachable target."""
    outage: OutageWait | None = field(default=None, kw_only=True)
    unclear_sends: UnclearSends | None = field(default=None, kw_only=True)
    held_at: str = ""
    """The name of the closed gate; empty for the connection's own gate."""
    needs: int = 0
    """The number of external results that must be committed before the request is sent."""
    committing: int = 0
    """The number of the commit that holds the intent."""
    delays: int = 0
    """How often the intent expired before the request was sent; each new intent lasts longer."""
    is_guarded: bool = field(default=False, kw_only=True)
    """True if `node` is a `once` copy of an idempotent step; see `restored_writes.py`."""
    known_after_restore_ms: int = field(default=0, kw_only=True)
    """The latest restore when `is_known_not_done` was set. A later restore invalidates it."""
    is_known_not_done: bool = False
    """Whether it is certain that the current request has not happened before."""
    verify: Sequence | None = None
    refusal: Refusal | None = field(default=None, kw_only=True)
    """Set while `verify` only fetches the result of a request that another effect has sent."""
    verify_tries: dict[str, int] = field(default_factory=dict)
    """The failed tries of each `verify` step, which every owner starts again from the first."""
    started_at_ms: int = 0
    duration_us: int = 0
    retries: int = 0
    failed: Failure | None = None
    detail: str = ""
    failing: Failure | None = None
    """The failure of the `verify` steps, held while some of their work is still in flight."""
    started: dict[DocumentId, str] = field(default_factory=dict)
    """The dispatched execution of each document, awaited once all documents are handled."""
    batching: Batching | None = None
    """Set if a request may write several documents."""
    removed: int = 0
    """The number of finished documents that are no longer in the step's input."""
    answered: int = field(default=0, kw_only=True)
    fastest_us: int = field(default=0, kw_only=True)
    """The shortest time of the first `answered` replies. Neither is checkpointed."""
    unchanged: int = 0
    """The number of last outputs that are the inputs before `next`."""
    joint: Joint | Failure | None = None
    """Set if the documents share one request; see `operations/batching/joint_writes.py`."""
    intended: dict[EffectKey, tuple[Request, EncodedBlock]] = field(default_factory=dict)
    """The later requests that have an intent; see `operations/batching/intent_groups.py`."""
    batch_changes: int = field(default=0, kw_only=True)
    """The changes in the current batch, if known; see `recovery/repeated_changes.py`."""
    record: RecordKey | None = field(default=None, kw_only=True)
    """The key of the current request's record; see `operations/record_keys.py`."""
    record_waits: int = field(default=0, kw_only=True)
    """How often another request has held that key."""
    results_before: dict[str, int] = field(default_factory=dict, kw_only=True)
    """The count of results when a run of messages last wrote to each `Request.target`."""
    group_size: int = 1
    """The number of intents that the next commit may hold."""

    @property
    def needs_intent(self) -> bool:
        """Whether the current request is a `once` effect, and not a poll for its outcome."""
        return self.node.effect is Effect.ONCE and not (self.pages and self.node.polls_outcome)


@dataclass(slots=True, eq=False)
class IntentGroup:
    """The `once` requests of one operation whose intents are in the latest commit."""

    frame: Effects
    sent: int = 1
    committed_at_ms: int = 0


@dataclass(slots=True, eq=False)
class Paused:
    """The frame of a step whose documents wait for a time or a signal.

    `pending` holds the waiting documents and `outputs` the results of the finished ones, both by
    input index. A document in neither bypasses the step unchanged.
    """

    sequence: Sequence
    node: StepNode
    pending: dict[int, Pending] = field(default_factory=dict)
    outputs: dict[int, DocumentList] = field(default_factory=dict)
    started_at_ms: int = 0
    failed: Failure | None = None
    detail: str = ""
    """Extra text for the step's timeline entry."""

    @property
    def is_part(self) -> bool:
        """Whether the frame waits for a child execution, which is awaited even after a failure."""
        return self.node.spec is PART


@dataclass(slots=True, eq=False)
class Paths:
    """The frame of a step that routed documents to its paths, which run one at a time."""

    sequence: Sequence
    node: StepNode
    inputs: DocumentList
    waiting: dict[str, DocumentList]
    scope: int
    outputs: DocumentList = field(default_factory=DocumentList)
    inner: Sequence | None = None
    failing: Failure | None = None
    """The failure held until the work in flight inside has ended. All blocks have this field."""
    detached: set[DocumentId] = field(default_factory=set)
    """The inputs that continue on a detached branch. All blocks have this field."""
    lost: IdSet = field(default_factory=IdSet)
    """The inputs that failed individually inside and do not continue. All blocks have this
    field.
    """
    is_copy: bool = False
    """Whether this is a single-document copy on a detached branch. All blocks have this field."""
    divided: tuple[Document, ...] = ()
    """The batches of all paths, if they are just the input. Checkpoints do not keep them."""


@dataclass(slots=True, eq=False)
class LoopBatch:
    """The iterations that run as one sequence; see `operations/batching/loop_batches.py`."""

    count: int
    counts: dict[str, tuple[dict[str, int], int]] | None = None
    """For a tentative batch, the counts and the number of outputs that each step had before it."""
    notes: list[StepNote] = field(default_factory=list)
    """The timeline entries that a tentative batch holds back."""


@dataclass(slots=True, eq=False)
class Foreach:
    """The frame of a `foreach`, which runs at most `at_once` items (document batches) at a time.

    If `is_spread` is set, each item runs as a child execution. `outputs` holds the output of the
    items before `done`, and `early` that of later items that have already ended. With `ordered:
    false`, `outputs` holds the output of all ended items and `done` counts them.
    """

    sequence: Sequence
    node: StepNode
    inputs: DocumentList
    size: int
    at_once: int
    scope: int
    next: int = 0
    done: int = 0
    outputs: DocumentList = field(default_factory=DocumentList)
    early: dict[int, DocumentList] = field(default_factory=dict)
    active: dict[int, Sequence] = field(default_factory=dict)
    failing: Failure | None = None
    detached: set[DocumentId] = field(default_factory=set)
    lost: IdSet = field(default_factory=IdSet)
    is_copy: bool = False
    started_at_ms: int = 0
    is_spread: bool = False
    steps: tuple[StepNode, ...] = field(init=False)
    loaded: dict[int, list[Document]] = field(default_factory=dict)
    """If the input has batches, the documents of the running and the next items."""
    batch: LoopBatch | None = None
    """Set if the only active sequence runs several items."""
    batch_max: int = 0
    """The most items for the next batch, if one was discarded. Checkpoints do not keep it."""
    pace: int = 1
    """The number of items for a batch of single requests, given how long the last ones took."""
    ended_at_ms: int = 0
    """When the last item ended, or the loop started. Checkpoints keep neither this nor `pace`."""

    def __post_init__(self) -> None:
        self.steps = parent_steps(self.node) if self.is_spread else self.node.paths["steps"]

    @property
    def items(self) -> int:
        """The total number of items."""
        return -(-self.inputs.count // self.size)


@dataclass(slots=True, eq=False)
class Streamed(CallTotals):
    """The frame of a step that splits stored documents while the following `foreach` runs.

    `next` counts the finished inputs, and `emitted` the documents passed to the `foreach`. `inner`
    holds the records from `batch_start` to `cursor`. `batch_start` is None if `inner` holds
    something other than exactly those records. See `control/streaming.py`.
    """

    sequence: Sequence
    node: StepNode
    inputs: DocumentList
    scope: int
    next: int = 0
    cursor: Cursor = START
    batch_start: Cursor | None = None
    is_last: bool = False
    emitted: int = 0
    outputs: DocumentList = field(default_factory=DocumentList)
    inner: Sequence | None = None
    parents: Parents = field(default_factory=Parents)
    failing: Failure | None = None
    detached: set[DocumentId] = field(default_factory=set)
    lost: IdSet = field(default_factory=IdSet)
    is_copy: bool = False

    @property
    def steps(self) -> tuple[StepNode, ...]:
        """The `foreach` that follows, if there is one."""
        following = self.sequence.steps[self.sequence.index + 1 :][:1]
        return tuple(step for step in following if step.spec.per == "block:each")


@dataclass(slots=True, eq=False)
class Try:
    """The frame of a `try`: the body, possibly a catch, then `finally`.

    `stage` is the current path. For `call` the stages are `process` and `returns`. A failed body is
    followed by `delay` if it is retried, or by `undo` if there is anything to compensate.
    """

    sequence: Sequence
    node: StepNode
    inputs: DocumentList
    scope: int
    stage: str = "body"
    outputs: DocumentList = field(default_factory=DocumentList)
    failure: Failure | None = None
    """The failure that propagates after `finally`."""
    inner: Sequence | None = None
    returned: DocumentList = field(default_factory=DocumentList)
    """The documents that left a called process through `return`."""
    done: DocumentList = field(default_factory=DocumentList)
    """The body's effects that can be compensated; see `flow/failures/compensation.py`."""
    caught: DocumentList = field(default_factory=DocumentList)
    """With `each`, the inputs that failed in the body, with their failures as values."""
    uncaught: DocumentList = field(default_factory=DocumentList)
    """With `each`, the inputs that no catch handles or whose catch failed, with their failures."""
    attempt: int = 0
    """The number of the body's current run, or 0 if this frame never retries it."""
    retried: DocumentList = field(default_factory=DocumentList)
    """The inputs of the current retry."""
    unrepeatable: DocumentList = field(default_factory=DocumentList)
    """The inputs that must not be retried; see `flow/failures/body_retries.py`."""
    fails_siblings: bool = False
    """Whether a failed input may still have other documents in progress."""
    failing: Failure | None = None
    detached: set[DocumentId] = field(default_factory=set)
    lost: IdSet = field(default_factory=IdSet)
    is_copy: bool = False
    started_at_ms: int = 0


@dataclass(slots=True, eq=False)
class Branches:
    """The frame of `branch` or `parallel`, which completes when `wanted` paths have ended.

    `ended` holds each finished path's output, if the step uses that output.
    """

    sequence: Sequence
    node: StepNode
    inputs: DocumentList
    scope: int
    waiting: list[str]
    """The paths that have not started."""
    outputs: DocumentList = field(default_factory=DocumentList)
    active: dict[str, Sequence] = field(default_factory=dict)
    ended: dict[str, DocumentList] = field(default_factory=dict)
    failed: dict[str, Failure] = field(default_factory=dict)
    """The paths that failed while enough others could still succeed."""
    parents: dict[str, Parents] = field(default_factory=dict)
    """The documents that each path has split, kept separate because all paths use the same ids."""
    failing: Failure | None = None
    detached: set[DocumentId] = field(default_factory=set)
    lost: IdSet = field(default_factory=IdSet)
    is_copy: bool = False
    started_at_ms: int = 0


@dataclass(slots=True, eq=False)
class Repeat:
    """The frame of a `repeat`, which reruns its steps on the same documents after a delay."""

    sequence: Sequence
    node: StepNode
    inputs: DocumentList
    scope: int
    round: int = 1
    outputs: DocumentList = field(default_factory=DocumentList)
    inner: Sequence | None = None
    """The current iteration, or the delay before the next one (`DELAY`)."""
    parents: Parents = field(default_factory=Parents)
    """The documents split in this iteration, kept separate because iterations reuse ids."""
    failing: Failure | None = None
    detached: set[DocumentId] = field(default_factory=set)
    lost: IdSet = field(default_factory=IdSet)
    is_copy: bool = False
    started_at_ms: int = 0

    def steps(self, name: str) -> tuple[StepNode, ...]:
        """Return the steps of the child sequence `name`.

        These are the loop body, or the `repeat` step itself for the delay between iterations.
        """
        return (self.node,) if name == DELAY else self.node.paths["steps"]


@dataclass(slots=True, eq=False)
class Compensation:
    """The frame that compensates effects in reverse order; see `flow/failures/compensation.py`.

    It belongs to a sequence without steps. Failures around it do not stop it.
    """

    sequence: Sequence
    entries: DocumentList
    left: int
    """The number of entries that still have to be compensated."""
    inner: Sequence | None = None
    stuck: Failure | None = None
    """The failure of the current compensation, which needs an operator's intervention."""

    @property
    def current(self) -> Document:
        """The compensation entry of the effect that is being undone."""
        return self.entries[self.left - 1]


Scope = Paths | Foreach | Try | Repeat | Branches | Streamed
"""A block with a `scope` number, which its copies on detached branches share."""
Block = Scope | Effects | Compensation
Inner = Running | Effects | Paused | Compensation | Scope


def children(inner: Inner) -> Iterator[Sequence]:
    """Yield the sequences directly inside a frame."""
    match inner:
        case Paths() | Try() | Repeat() | Streamed() | Compensation():
            if inner.inner is not None:
                yield inner.inner
        case Foreach() | Branches():
            yield from inner.active.values()
        case Effects():
            if inner.verify is not None:
                yield inner.verify
        case Running() | Paused():
            pass


def walk(sequence: Sequence) -> Iterator[Sequence]:
    """Yield the sequence and all sequences nested in it."""
    waiting = [sequence]
    while waiting:
        current = waiting.pop()
        yield current
        if current.inner is not None:
            waiting.extend(children(current.inner))


def enclosing_repeats(sequence: Sequence) -> list[Repeat]:
    """Return the enclosing `repeat` blocks, innermost first."""
    repeats = []
    block = sequence.parent
    while block is not None:
        if isinstance(block, Repeat):
            repeats.append(block)
        block = block.sequence.parent
    return repeats


def enclosing_loops(sequence: Sequence) -> Iterator[Foreach]:
    """Yield the enclosing `foreach` blocks, innermost first, stopping at a `verify` or `undo`."""
    while isinstance(block := sequence.parent, Scope):
        if isinstance(block, Foreach):
            yield block
        sequence = block.sequence


def is_in_loop_batch(sequence: Sequence) -> bool:
    """Return whether the sequence's documents may belong to different iterations."""
    return any(loop.batch for loop in enclosing_loops(sequence))


def tentative_loop(sequence: Sequence) -> Foreach | None:
    """Return the loop whose batch any failure in this sequence discards."""
    return next((one for one in enclosing_loops(sequence) if one.batch and one.batch.counts), None)


def enclosing_parents(sequence: Sequence) -> list[Parents]:
    """Return the `$parent` lookup tables of the enclosing blocks, innermost first.

    Only `repeat`, `branch`, `parallel` and streaming blocks have their own.
    """
    registries = []
    at = sequence
    while (block := at.parent) is not None:
        if isinstance(block, Repeat | Streamed):
            registries.append(block.parents)
        elif isinstance(block, Branches):
            registries.append(block.parents.setdefault(at.name, Parents(of_path=True)))
        at = block.sequence
    return registries


def enclosing_compensation(sequence: Sequence) -> Compensation | None:
    """Return the enclosing compensation frame, or None outside `undo` steps."""
    block = sequence.parent
    while block is not None and not isinstance(block, Compensation):
        block = block.sequence.parent
    return block


def root_of(sequence: Sequence) -> Sequence:
    """Return the root of the tree that contains a sequence."""
    while sequence.parent is not None:
        sequence = sequence.parent.sequence
    return sequence
