"""The shared state of one execution during interpretation, and the operations on it.

The modules for sequences, blocks, effects and commits share state only through `Run`.

Invariant: the state changes only inside `Interpreter.handle`, or in a `ContinueWithBatches`.
"""

from collections import deque
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any, Final, Protocol, runtime_checkable

from molecule.component.contract import Request
from molecule.component.failed_records import RecordBlock
from molecule.component.http.http_response import Answer
from molecule.config import Limits
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.list_operations import IN_MEMORY, Lists
from molecule.data.record_journal.journal import JournalWriter
from molecule.definition.process.model import StepNode
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.protocol.events import OpenIntent, StoredSignal
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.held_progress import HeldProgress
from molecule.engine.protocol.instructions import (
    Awaited,
    Call,
    Confirmed,
    FailedDocument,
    InspectInput,
    Instruction,
    StartTimer,
    StepNote,
    StepOutput,
)
from molecule.engine.state.child_execution_steps import child_steps
from molecule.engine.state.execution_variables import ExecutionVariables
from molecule.engine.state.failure_percentage import FailureShare
from molecule.engine.state.frames import (
    Compensation,
    Effects,
    Foreach,
    IntentGroup,
    Paused,
    Running,
    Scope,
    Sequence,
    Streamed,
    children,
    enclosing_compensation,
    enclosing_parents,
    enclosing_repeats,
    tentative_loop,
    walk,
)
from molecule.engine.state.message_writes import MessageWrites
from molecule.engine.state.parents import Parents
from molecule.engine.state.record_ledger import RecordLedger
from molecule.engine.state.source_rows import SourceRows
from molecule.engine.state.written_files import WrittenFiles
from molecule.model.document import Document, count_documents
from molecule.model.effect import COMPENSATION_PREFIX, ErrorClass
from molecule.model.encoding.load_progress import LoadProgress
from molecule.model.errors import invariant
from molecule.model.naming.ids import DocumentId, EffectKey, ExecutionId, SignalId
from molecule.model.records.record_keys import RecordOutcome, Refusal
from molecule.model.runtime import document_samples
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.runtime.failures import failed_steps
from molecule.model.runtime.failures.error_details import REQUEST_FIELD
from molecule.model.settings.limits import FEW_DEAD_LETTERS

_DEAD_LETTERS_PER_COMMIT: Final = 5_000
"""A commit is requested at this many unsent dead letters, to bound their memory."""

_DOCUMENT_BYTES: Final = 1_500
"""The approximate memory of an ordinary document."""


@dataclass(slots=True)
class ExecutionFacts:
    """The properties of an execution that are the same in every attempt, such as its id and seed.

    `settle_ms` is the lease plus a margin, after which a stopped owner can no longer send anything.
    """

    execution: ExecutionId
    origin: ExecutionId
    submitted_at_ms: int
    seed: int
    settle_ms: int
    begins_at: str = ""
    """The step at which the input starts; empty for the first step."""
    part_of: ExecutionId | None = None
    """The parent, if this is a child execution; see `operations/child_executions.py`."""
    part_step: str = ""
    """The `foreach` step of which this child execution runs one iteration."""
    spreads: bool = False
    """Whether `foreach` iterations may run as child executions instead of locally."""
    assume: str = ""
    """How to treat `once` effects that may have happened before a restore: `done` or `verify`."""
    primary_lost_at_ms: int = field(default=0, kw_only=True)
    """When a lost primary was last known to run, if its requests may be unrecorded; or 0."""
    restored_at_ms: int = field(default=0, kw_only=True)
    """The time of the cluster's latest restore, or 0."""
    has_new_keys: bool = field(default=False, kw_only=True)
    """True if a run that the restore lost may have written the same data under other keys."""
    keys_lost_at_ms: int = field(default=0, kw_only=True)
    """The end of a data-loss window whose record keys the cluster lacks, or 0."""
    doubts_unknown_keys: bool = field(default=False, kw_only=True)
    """Whether no missing record key is reliable, not even one from `diff`."""
    reconciled_keys: frozenset[str] = field(default=frozenset(), kw_only=True)
    """The `once_per` names for which an operator has loaded the keys that the target has."""
    skipped: frozenset[str] = field(default=frozenset(), kw_only=True)
    """The writes that a repair leaves out, each as `STEP` or `STEP DOCUMENT`."""
    is_replaced: bool = field(default=False, kw_only=True)
    """Whether another version of the process was active when this attempt started."""
    is_shared: bool = field(default=False, kw_only=True)
    """Whether each input is the request of another caller, to whom the shell responds."""
    batches: bool = False
    """Whether the shell supports long lists and writes of several documents."""
    has_key_sets: bool = False
    """Whether the cluster stores the claims of long lists and the records of reads."""
    batches_writes: bool = True
    """Whether a request may write several documents. A mocked target responds to each one."""
    batches_loops: bool = field(default=False, kw_only=True)
    """Whether independent iterations of a `foreach` may run together."""
    shares_intents: bool = field(default=False, kw_only=True)
    """Whether every node can restore an intent that covers several ordinary documents."""
    waits_for_targets: bool = field(default=False, kw_only=True)
    """Whether `options.outage_wait` applies, because no caller waits for this attempt."""
    keeps_failures: bool = False
    """Whether to report the document and the request with which a step fails."""
    keeps_resume_point: bool = False
    """Whether to report a `ResumePoint` if the execution fails."""
    batches_dead_letters: bool = True
    """Whether dead letters are stored in batches, which those of a volatile execution are not."""
    keeps_journal: bool = False
    """Whether the cluster stores the record journal of a process that tracks business keys."""
    reports_deliveries: bool = field(default=False, kw_only=True)
    """Whether the cluster stores a `PartialDelivery`."""
    inherits_keys: bool = field(default=False, kw_only=True)
    """Whether steps take record keys from `dedup` and `diff`."""
    keeps_decisions: bool = field(default=False, kw_only=True)
    """Whether a cluster stores the decisions of approvals with `ask_once_per`."""
    checks_rows: bool = field(default=False, kw_only=True)
    """Whether a read may be repeated after a wait. A mocked or recorded source has one answer."""
    input_ms: int = field(default=0, kw_only=True)
    """When the original input was accepted, or 0 if writes cannot count from a due time."""
    digests_reads: bool = field(default=False, kw_only=True)
    """Whether the timeline gets a digest of the rows that a load has read."""
    marks_running: bool = False
    """Whether a checkpoint marks its tally as `tally.RUNNING`."""
    counted_writes: dict[str, int] | None = None
    """For a retry, the writes of each step that earlier executions have counted, if known."""

    def may_have_sent_since(self, restored_at_ms: int) -> bool:
        """Return True if a later restore may have lost the record of a request that was sent."""
        is_cautious = self.assume or self.keys_lost_at_ms or self.doubts_unknown_keys
        return bool(is_cautious) and restored_at_ms < self.restored_at_ms


@dataclass(frozen=True, slots=True)
class ParentContext:
    """The context that a child execution inherits from its `foreach` in the parent."""

    rounds: tuple[int, ...] = ()
    """The iteration number of each enclosing `repeat`, innermost last."""
    error: Failure | None = None
    dead_letters: int = 0
    """The parent's number of dead letters when the child started."""
    is_redrive: bool = False
    """Whether the documents' parents are unknown because they come from a dead letter."""
    stalled_reads: tuple[str, ...] = ()
    """The reads whose rows an outage has delayed before the child started."""


@dataclass(slots=True)
class UnsentUpdates:
    """The updates that the next command will send to the cluster."""

    confirmations: list[Confirmed] = field(default_factory=list)
    notes: list[StepNote] = field(default_factory=list)
    dead_letters: list[FailedDocument] = field(default_factory=list)
    outputs: dict[str, StepOutput] = field(default_factory=dict)
    consumed: list[SignalId] = field(default_factory=list)
    saved_calls: list[int] = field(default_factory=list)
    result_bytes: int = 0
    """The size of the results among the confirmations."""
    answer: Answer | None = None
    """The response for the HTTP caller; only an execution's first response counts."""


@dataclass(slots=True)
class Progress:
    """Counters that track which external results have been checkpointed and committed.

    An external result is anything that could differ in another attempt, such as a reply or a
    signal. `results` counts them all. The other counters hold the value that `results` had at the
    last result of a non-pure effect (`effects`), at the last checkpoint (`checkpointed`), and at
    the last committed checkpoint (`committed`).
    """

    spent_us: int = 0
    """The time spent in steps since the last checkpoint."""
    results: int = 0
    effects: int = 0
    checkpointed: int = 0
    committed: int = 0


class StepObserver(Protocol):
    """Watches the documents that pass through steps, in a simulated execution."""

    def step_started(
        self, step: StepNode, documents: Iterable[Document], variables: ExecutionVariables | None
    ) -> None:
        """Receive the documents that have reached a step."""
        ...

    def step_completed(
        self, step: StepNode, documents: Iterable[Document], variables: ExecutionVariables | None
    ) -> None:
        """Receive the documents that continue after a step."""
        ...


@runtime_checkable
class CatchObserver(Protocol):
    """A `StepObserver` that also watches the errors that a `try` handles."""

    def error_caught(self, failure: Failure, document: Document | None) -> None:
        """Receive a failure with its input of the `try`, or with None if the whole body failed."""
        ...


class Run:
    """The mutable state of one execution while it is interpreted."""

    is_late = False
    """Whether the deadline has passed, so that `verify` no longer waits for an unavailable
    target.
    """
    taken_over_at_ms = 0
    """When this attempt started, if an earlier one may have sent requests after its checkpoint."""
    may_repeat = False
    """Whether an earlier owner may have sent requests after its last checkpoint."""
    parent_context = ParentContext()
    observer: StepObserver | None = None
    inspect: InspectInput | None = None
    intent_group: IntentGroup | None = None
    refusals: Mapping[EffectKey, Refusal] | None = None
    """The refused intents of the latest commit."""
    lists: Lists = IN_MEMORY
    """The operations on lists, which can read batches only inside `with_batches`."""
    merged_result: tuple[Document, ...] | None = None
    """The execution's result, if it was merged from lists with batches."""
    load: LoadProgress | None = None
    """The progress of long lists, once there has been one."""
    variables: ExecutionVariables | None = None
    """The variables and caches, if the process uses any."""
    failed_sequence: Sequence | None = None
    """The sequence whose current step ended the execution in this attempt."""
    has_progress: bool | None = None
    """Whether any step saves progress for later executions; None until that is needed."""
    key_renewal: str | None = None
    """The end of the effect keys of overwriting steps, which is empty in a first run. None if
    its checkpoint has none, so the execution must keep its keys.
    """
    only_verifies = ""
    """In a redrive, the step whose effect has already happened for every input."""
    resume_refusal = ""
    """The reason why the execution cannot be resumed at that step."""

    def __init__(
        self,
        process: RunnableProcess,
        facts: ExecutionFacts,
        limits: Limits,
        on_completed: Callable[[Run, Sequence, DocumentList], None] | None = None,
    ) -> None:
        self._on_completed = on_completed
        self.process = process
        self.facts = facts
        self.limits = limits
        self.now_ms = 0
        self.signals_known_ms = 0
        """The time up to which this attempt knows about every signal that has arrived."""
        self.signal_check_ms = 0
        """When to ask the cluster for new signals, or 0; see `operations/signal_checks.py`."""
        self.steps = _steps_to_run(process, facts)
        self.inputs: tuple[Document, ...] = ()
        self.instructions: list[Instruction] = []
        self.ready: deque[Sequence] = deque()
        self.continuations: list[tuple[StepNode, Callable[[], None]]] = []
        """The transitions that wait for access to batches; see `windowing/continuations.py`."""
        self.resumable: list[Effects] = []
        """The operations that have loaded their next documents."""
        self.raised: deque[tuple[Sequence, Failure]] = deque()
        self.calls: dict[int, Running | Effects | Streamed] = {}
        self.timers: dict[int, Effects | Paused] = {}
        self.paused: dict[Effects | Paused, int] = {}
        """The frames waiting for a time, a signal or the leader, with their due time or 0
        for none.
        """
        self.signals: dict[Awaited, deque[StoredSignal]] = {}
        """The unconsumed signals, oldest first."""
        self.decisions: dict[str, StoredSignal] = {}
        """The consumed signals of approvals with `ask_once_per`, which several documents share."""
        self.deadline_timer = 0
        self.waiting: list[Effects] = []
        """The operations whose request may be sent after the next commit."""
        self.after_commit: list[Sequence] = []
        """The sequences that continue after the next commit."""
        self.held = HeldProgress()
        self.delivered: dict[str, DocumentList] = {}
        """For each `dedup` step, the rows that a block had delivered before it failed."""
        self.source_rows: dict[str, SourceRows] = {}
        """For each read that may be repeated after a wait, what it has returned."""
        self.unmapped_inputs: dict[str, DocumentList] = {}
        """The row that a redrive's dead letter has stored, by place, for its next dead letter."""
        self.waiting_for_key: list[Effects] = []
        """The operations waiting for another effect with the same key."""
        self.drains: list[Scope | Effects] = []
        """The blocks in which some sequences were stopped, and which wait for the work still in
        flight there to end.
        """
        self.roots: list[Sequence] = []
        """The execution's main sequence, followed by the roots of its detached branches."""
        self.deferred_roots: list[Sequence] = []
        """The detached branches of earlier attempts, which resume when everything else is done."""
        self.doubts: list[Effects] = []
        """The operations with an in-doubt effect. Each is the innermost frame of the main sequence
        or of a detached branch.
        """
        self.open: dict[EffectKey, OpenIntent] = {}
        """The intents that earlier attempts left open and whose steps this attempt has not reached
        yet, by effect key.
        """
        self.done = DocumentList()
        """The compensable effects that belong to no `try`; see `flow/failures/compensation.py`."""
        self.undoable = 0
        """The total number of compensable effects so far."""
        self.stuck: list[Compensation] = []
        """The compensations that failed."""
        self.parents = Parents()
        self.written = WrittenFiles()
        self.returned = DocumentList()
        """The documents that left through `return` outside any called process."""
        self.lost: set[DocumentId] = set()
        """In a child execution, the inputs that failed individually."""
        self.unsent = UnsentUpdates()
        api = process.definition.trigger.api
        is_request = not (facts.part_of or facts.begins_at or facts.is_shared)
        self.unanswered = api if api and api.declares_responses and is_request else None
        """The listener's declarations, until the execution has a response that fits them."""
        self.refused_inputs: list[Failure] = []
        """The failures of this attempt's dead letters that a listener's caller has caused."""
        self.response_problem: Answer | None = None
        """The 502 for the latest response that did not fit, in case nothing handles its error."""
        is_recording = process.environment.records_documents(process.definition.name)
        self._sampled: set[str] | None = set() if is_recording else None
        """The steps whose output this attempt has sampled, or None if it records no samples."""
        self._failing: dict[str, tuple[Document, Request | None]] = {}
        """The latest document that failed at each step, with its request."""
        self._kept_failures: set[str] = set()
        self.progress = Progress()
        self.sequence, self.wants_commit = 0, False
        self.unknown_results: dict[DocumentId, str] = {}
        """The step whose response a document lacks; see `flow/failures/unknown_results.py`."""
        self.warnings: dict[str, str] = {}
        """The warning for the next timeline entry of each step, by its path."""
        self.note_count, self.dead_letter_count = 0, 0
        self.documents_failed = 0
        self.failure_share = FailureShare()
        self.ledger = RecordLedger(process.definition.flow)
        if facts.keeps_journal and (
            process.definition.options.track or process.definition.sync_step
        ):
            self.ledger.journal = JournalWriter()
        self.quoted: dict[str, str] = {}
        """The secrets that replies have contained, with the names of their credentials."""
        self.stored_quotes: dict[str, str] = {}
        """Those of them that the execution's stored data contains."""
        self.parent_bytes = 0
        """The size of the parents that this attempt has stored with dead letters."""
        self.message_writes = MessageWrites()
        self.independent_tables: dict[tuple[str, str], bool] = {}
        """By loop and connection, what its catalog has shown; see `batching/loop_batches.py`."""
        self.blamed_records: dict[str, int] = {}
        """By step, the consecutive records that were blamed for a possible outage."""
        self.outage_limits: dict[str, int] = {}
        """For each unreachable connection, the time at which requests stop waiting for it."""
        self.caught_errors = 0
        """The number of errors that the process handled without storing a dead letter."""
        self.reported_failed = 0
        """The number of failed documents that earlier attempts have already reported."""
        self.first_failure: Failure | None = None
        """The failure of the first document that counts against `max_failed`."""
        self.failure: Failure | None = None
        self.has_ended = False
        """Whether a step ended the execution early."""
        self.is_cancelled = False
        self.announced_keys: dict[str, int] = {}
        """By step, the result whose commit reports its keys; see `recovery/ledger_keys.py`."""
        self.bound_execution = _bound_execution(process, facts)
        self.bound_environment = process.environment.expression_value
        self.sorted_order = DocumentList()
        """The sorted list from which a document was first detached, which orders the result."""
        self.pinned_values = DocumentList()
        """The environment values that checkpoints hold; see `checkpoints/environment_values.py`."""
        self.has_earlier_values = False
        """Whether those values come from an earlier attempt."""
        if process.definition.state is not None:
            self.variables = ExecutionVariables(process.definition.state, process.definition.name)
        self.scopes = 0
        self._number = 0

    @property
    def is_busy(self) -> bool:
        """Whether any work is in flight, about to be sent, or paused only briefly."""
        work = self.calls or self.waiting or self.continuations or self.after_commit
        return bool(work or (self.paused and self.has_short_wait()))

    @property
    def waits_only_for_records(self) -> bool:
        """Whether all paused frames wait for keys or for decisions about single records."""
        return all(
            frame.held_by is WaitReason.RECORD
            if isinstance(frame, Effects)
            else any(one.record for one in frame.pending.values())
            for frame in self.paused
        )

    @property
    def is_closing(self) -> bool:
        """Whether the execution has failed or was ended early, so that nothing new starts."""
        return self.failure is not None or self.has_ended

    @property
    def is_redrive(self) -> bool:
        """Whether the documents come from a dead letter, so that their parents are unknown."""
        return bool(self.facts.begins_at) or self.parent_context.is_redrive

    def add_work_time(self, duration_us: int) -> None:
        """Add a step's duration, and request a checkpoint once enough work has accumulated."""
        self.progress.spent_us += duration_us
        if self.progress.spent_us > self.limits.work_per_checkpoint_ms_max * 1_000:
            self.wants_commit = True

    def next_number(self) -> int:
        """Return a new number for a call, timer or commit."""
        self._number += 1
        return self._number

    def next_scope(self) -> int:
        """Return a new block number, unique within the execution."""
        self.scopes += 1
        return self.scopes

    def call(
        self,
        frame: Running | Effects | Streamed,
        instruction: Call,
    ) -> None:
        """Emit an instruction whose result event is delivered to `frame`."""
        self.calls[instruction.call] = frame
        self.instructions.append(instruction)

    def with_batches(self, node: StepNode, transition: Callable[[], None]) -> None:
        """Run a transition that reads or stores batches, before any other event or checkpoint.

        The caller must not rely on the transition having run when this returns.
        """
        if self.lists is IN_MEMORY:
            self.continuations.append((node, transition))
        else:
            transition()

    @property
    def has_store(self) -> bool:
        """Whether `lists` can read batches now."""
        return self.lists is not IN_MEMORY

    def memory_failure(
        self, node: StepNode, count: int, reason: str, size_bytes: int = 0
    ) -> Failure | None:
        """Return a failure if a worker cannot hold `count` ordinary documents."""
        allowed = self.limits.worker_memory_bytes_max // 2
        if not allowed or count * _DOCUMENT_BYTES + size_bytes <= allowed:
            return None
        message = f"{count:,} documents do not fit in memory (worker_memory_bytes_max), {reason}"
        return Failure(ErrorClass.LIMIT, "long_list", message, node.path)

    def waits_for_commit(self, sequence: Sequence) -> bool:
        """Return True, and continue the sequence later, if a new owner might not get its list."""
        if sequence.needs is None:
            sequence.needs = self.progress.results
        if sequence.needs <= self.progress.committed:
            return False
        self.after_commit.append(sequence)
        self.wants_commit = True
        return True

    def pause(self, frame: Effects | Paused, until_ms: int) -> None:
        """Pause `frame` until `until_ms`; if that is 0, only a later owner resumes it."""
        self.paused[frame] = until_ms
        if until_ms:
            timer = self.next_number()
            self.timers[timer] = frame
            self.instructions.append(StartTimer(timer, max(1, until_ms - self.now_ms)))

    def has_short_wait(self, but: Collection[Effects] = ()) -> bool:
        """Return True if a paused frame other than those in `but` is due soon."""
        latest_ms = self.now_ms + self.limits.wait_in_worker_ms_max
        return any(
            0 < due <= latest_ms and paused_frame not in but
            for paused_frame, due in self.paused.items()
        )

    def reads_once(self, node: StepNode) -> bool:
        """Return whether one request serves a step's whole list. Callers differ in `$trigger`."""
        return node.reads_once and not self.facts.is_shared

    def answer(self, answer: Answer) -> bool:
        """Queue the HTTP response for immediate commit; return False if one is already queued."""
        if self.unsent.answer is not None:
            return False
        self.unsent.answer, self.unanswered = answer, None
        self.wants_commit = True
        return True

    def take_signal(self, awaited: Awaited) -> StoredSignal | None:
        """Consume the oldest matching signal, if any; the next checkpoint records this."""
        queue = self.signals.get(awaited)
        if not queue:
            return None
        signal = queue.popleft()
        self.unsent.consumed.append(signal.id)
        return signal

    def complete(self, sequence: Sequence, documents: DocumentList) -> None:
        """Complete the sequence's current step with `documents` as its output."""
        if self.observer is not None:
            self.observer.step_completed(sequence.steps[sequence.index], documents, self.variables)
        if not self._is_counted_elsewhere(sequence):
            self.failure_share.output[sequence.steps[sequence.index].path] += documents.count
        if self._sampled is not None:
            self._sample(self._sampled, sequence.steps[sequence.index].path, documents)
        sources = self.process.definition.rereads.sources
        if sources and self.facts.has_key_sets and sequence.steps[sequence.index].path in sources:
            inputs = sequence.documents
            sequence.unmatched_depth = min((item.id.count(".") for item in inputs), default=0)
        if self.process.definition.row_checks and self.facts.checks_rows:
            self._keep_inputs(sequence)
        if self._on_completed is not None:
            self._on_completed(self, sequence, documents)
        sequence.documents, sequence.left, sequence.groups = documents, 0, None
        sequence.index += 1
        sequence.inner = sequence.needs = None
        self.ready.append(sequence)

    def _keep_inputs(self, sequence: Sequence) -> None:
        """Keep the time of a read, and the inputs that repeat it unless they are a long list."""
        path, inputs = sequence.steps[sequence.index].path, sequence.documents
        if (check := self.process.definition.row_checks.get(path)) is None:
            return
        if check.is_repeatable:
            is_short = not inputs.has_batches and sequence.count == len(inputs)
            self.source_rows[path] = SourceRows(inputs if is_short else None, self.now_ms)
            return
        self.source_rows.setdefault(path, SourceRows(None, self.now_ms))
        while isinstance(block := sequence.parent, Scope) and path not in sequence.read_at_ms:
            sequence.read_at_ms = {**sequence.read_at_ms, path: self.now_ms}
            sequence = block.sequence

    def _is_counted_elsewhere(self, sequence: Sequence) -> bool:
        """Return True if the step's output repeats that of a streamed or distributed `foreach`."""
        if isinstance(sequence.inner, Streamed):
            return True
        block = sequence.parent
        if block is None:
            return self.facts.part_of is not None
        return isinstance(block, Foreach) and block.is_spread

    def count_output(self, node: StepNode, count: int) -> None:
        """Count documents that a step has output, for the percentage that has failed."""
        self.failure_share.output[node.path] += count

    def _sample(self, sampled: set[str], step: str, documents: DocumentList) -> None:
        """Add to a step's sample until it is first sent, so that a long loop sends it only once."""
        if step in sampled and step not in self.unsent.outputs:
            return
        sampled.add(step)
        earlier = self.unsent.outputs.get(step) or StepOutput(step)
        added = documents.items[: document_samples.DOCUMENTS_MAX - len(earlier.documents)]
        self.unsent.outputs[step] = StepOutput(
            step, (*earlier.documents, *added), earlier.total + count_documents(documents)
        )

    def complete_in_order(self, sequence: Sequence, documents: DocumentList) -> None:
        """Complete the sequence's current step, with its output sorted into input order."""
        ordered = self.lists.in_input_order(sequence.documents, documents.items)
        self.complete(sequence, DocumentList(ordered))

    def note_failure(self, node: StepNode, document: Document, request: Request | None) -> None:
        """Remember a step's failing document, in case the process does not handle its error."""
        if self.facts.keeps_failures:
            self._failing[node.path] = (document, request)
            if self._sampled is not None:
                self.keep_failure(node.path)

    def keep_failure(self, step: str, *, replaces: bool = False) -> None:
        """Report the noted failure of a step. Without `replaces`, only the first is reported."""
        if step not in self._failing or (step in self._kept_failures and not replaces):
            return
        self._kept_failures.add(step)
        document, request = self._failing.pop(step)
        documents = [document]
        if request is not None:
            readable = failed_steps.readable_request(request.target, request.body)
            documents.append(Document(document.id, readable))
        name = failed_steps.sample_name(step)
        self.unsent.outputs[name] = StepOutput(name, tuple(documents), is_failure=True)

    def fail_step(self, sequence: Sequence, failure: Failure) -> None:
        """Fail the sequence's current step as a whole, which reverts its changes to variables."""
        frame, before = sequence.inner, sequence.state_at_start
        is_writer = isinstance(frame, Running) and frame.node.spec.changes_state
        if is_writer and self.variables is not None and before is not None:
            self.variables.current = before
        self.raised.append((sequence, failure))

    def close(self, failure: Failure | None) -> None:
        """Fail the execution, or end it early if `failure` is None, so that no new step starts."""
        if self.is_closing:
            return
        if failure is not None:
            self.keep_failure(failure.step, replaces=True)
        self.failure = failure
        self.has_ended = failure is None
        self.drains = [block for block in self.drains if isinstance(block, Effects)]
        self.drop(self.roots)

    def drop(self, sequences: Iterable[Sequence]) -> None:
        """Stop anything new from starting inside these sequences.

        In-doubt effects stay in doubt, and `verify` steps continue, because the outcome of every
        sent request must be determined. Child executions are still awaited, and compensation
        continues.
        """
        frames: set[Effects | Running | Paused] = set()
        waiting = list(sequences)
        while waiting:
            sequence = waiting.pop()
            sequence.dropped, self.ledger.is_interrupted = True, 1
            if isinstance(sequence.inner, Paused) and sequence.inner.is_part:
                continue
            if isinstance(sequence.inner, Effects | Running | Paused):
                frames.add(sequence.inner)
            elif sequence.inner is not None and not isinstance(sequence.inner, Compensation):
                waiting.extend(children(sequence.inner))
        self.waiting = [frame for frame in self.waiting if frame not in frames or frame.committing]
        self.timers = {
            timer: paused_frame
            for timer, paused_frame in self.timers.items()
            if paused_frame not in frames
        }
        self.paused = {frame: due for frame, due in self.paused.items() if frame not in frames}

    def is_in_flight(self, sequences: Iterable[Sequence]) -> bool:
        """Return True if the sequences await a reply, commit or timer, or are compensating."""
        inside = {part for top in sequences for part in walk(top)}
        if any(isinstance(part.inner, Compensation) for part in inside):
            return True
        parts = (one for one in self.paused if isinstance(one, Paused) and one.is_part)
        busy = (*self.calls.values(), *self.timers.values(), *self.waiting, *self.doubts, *parts)
        return any(frame.sequence in inside for frame in busy)

    def drain(self, block: Scope | Effects) -> None:
        """Schedule the block to be checked again when its in-flight work has ended."""
        if block not in self.drains:
            self.drains.append(block)

    def register_parent(self, sequence: Sequence, document: Document) -> None:
        """Register a document that is being split as the `$parent` of its descendants.

        Inside a `repeat`, the registration belongs to the current iteration.
        """
        if self.load is not None:
            if not self.process.definition.reads_parent:
                return
            reason = "where `$parent` keeps them; copy the fields that you need with `set` instead"
            node = sequence.steps[sequence.index]
            if failure := self.memory_failure(node, len(self.parents.listed), reason):
                self.close(failure)
        remember = Parents.add
        for registry in (*enclosing_parents(sequence), self.parents):
            if not registry.of_path:
                remember(registry, document)
            elif self.process.definition.reads_parent:
                registry.add(document)
                # Compensations that run after the path search the outer registries.
                remember = Parents.add_if_absent
            if not registry.is_open:
                self.open_parents(registry)
            if not registry.of_path:
                return

    def open_parents(self, registry: Parents) -> None:
        """Load the batches of a `$parent` registry before any further step starts."""
        self.with_batches(self.steps[0], lambda: registry.open(self.lists.store))

    def confirm(self, key: EffectKey, how: str) -> None:
        """Queue an effect's outcome for the next command."""
        self.unsent.confirmations.append(Confirmed(key, how))
        self.open.pop(key, None)

    def report_record(self, outcome: RecordOutcome) -> None:
        """Queue the outcome for a record's key."""
        self.unsent.confirmations.append(Confirmed(EffectKey(""), "", outcome))

    def record_in_timeline(self, sequence: Sequence, node: StepNode, note: StepNote) -> None:
        """Queue a timeline entry, unless it exceeds the timeline's row or iteration limit.

        Steps inside `verify` and in iterations beyond the limit are recorded only if they fail.
        Compensations are exempt from both limits.
        """
        is_late, compensation = False, None
        if sequence.parent is not None:
            if (loop := tentative_loop(sequence)) and loop.batch:
                loop.batch.notes.append(self._with_warning(note))
                return
            iterations_max = self.limits.timeline_iterations_max
            is_late = any(block.round > iterations_max for block in enclosing_repeats(sequence))
            compensation = enclosing_compensation(sequence)
        if (node.config.in_verify or (is_late and compensation is None)) and not note.error:
            return
        note = self._with_warning(note)
        if compensation is not None:
            prefix = f"{COMPENSATION_PREFIX}{compensation.current.value['step']}"
            note = replace(note, detail="\n".join(filter(None, (prefix, note.detail))))
        self.note_count += 1
        # Compensations are always recorded, so that the work is not retried with the same effect
        # keys.
        if (
            self.note_count <= self.limits.timeline_rows_per_execution_max
            or compensation is not None
        ):
            self.unsent.notes.append(note)

    def _with_warning(self, note: StepNote) -> StepNote:
        if warning := self.warnings.pop(note.step, ""):
            return replace(note, detail="\n".join(filter(None, (warning, note.detail))))
        return note

    def count_caught(self, node: StepNode, count: int = 1) -> None:
        """Count errors that `node` handled. Errors in `verify` are part of its answer instead."""
        if not node.config.in_verify:
            self.caught_errors += count

    @property
    def keeps_failure_share(self) -> bool:
        """Whether a later attempt or the parent may need the counts in `failure_share`."""
        has_percentage = self.process.definition.options.max_failed.percent is not None
        return has_percentage or self.failure_share.longest > 1

    @property
    def dead_letters_left(self) -> int:
        """The number of further dead letters that will not stop the execution."""
        return max(self._dead_letters_max - self.dead_letter_count, 0)

    @property
    def _dead_letters_max(self) -> int:
        allowed = self.limits.dead_letters_per_execution_max
        if self.facts.batches_dead_letters:
            return allowed
        is_default = allowed == Limits.model_fields["dead_letters_per_execution_max"].default
        return FEW_DEAD_LETTERS if is_default else allowed

    def dead_letter(
        self,
        document: Document,
        failure: Failure,
        *,
        stood_at: str,
        counts: bool,
        records: RecordBlock | None = None,
    ) -> None:
        """Queue a dead letter, or one for each of `records`; over the limit, fail the execution."""
        count = records.count if records else 1
        if self.count_dead_letters(count, failure.step, latest=failure):
            if self.variables is not None:
                document = self.variables.attach(document, stood_at, count)
            self.unsent.dead_letters.append(FailedDocument(document, failure, stood_at, records))
            if REQUEST_FIELD in (failure.details or ()):
                self.refused_inputs.append(failure)
            if len(self.unsent.dead_letters) >= _DEAD_LETTERS_PER_COMMIT:
                self.wants_commit = True
            self.keep_failure(failure.step)
            self.documents_failed += count if counts else 0
            if counts and records and stood_at != failure.step:
                self.failure_share.unread[failure.step] += count
            elif counts:
                self.failure_share.failed[stood_at] += count
            if counts and self.first_failure is None:
                # Every later checkpoint stores it, and only its message is used.
                self.first_failure = replace(failure, response="")

    def count_dead_letters(self, count: int, step: str, *, latest: Failure | None = None) -> bool:
        """Add to the dead letter count; over the limit, fail the execution and return False."""
        self.dead_letter_count += count
        allowed = self._dead_letters_max
        if self.dead_letter_count <= allowed:
            return True
        message = f"more than {allowed} dead letters (dead_letters_per_execution_max)"
        if (cause := self.first_failure or latest) is not None:
            message += f"; one failed {cause.describe()}"
        self.close(Failure(ErrorClass.LIMIT, "dead_letters", message, step))
        return False


def _steps_to_run(process: RunnableProcess, facts: ExecutionFacts) -> tuple[StepNode, ...]:
    """Return the steps to run: those of the process, or a child execution's `foreach`."""
    if facts.part_of is None:
        return process.definition.steps
    every = process.definition.all_steps()
    foreach = next((step for step in every if step.path == facts.part_step), None)
    invariant(
        foreach is not None,
        "the child execution refers to a step that does not exist",
        step=facts.part_step,
    )
    return child_steps(foreach) if foreach is not None else ()


def _bound_execution(process: RunnableProcess, facts: ExecutionFacts) -> dict[str, Any]:
    # The attempt number is omitted, because a request that contained it would differ when repeated.
    started = datetime.fromtimestamp(facts.submitted_at_ms / 1000, UTC)
    return {
        "id": facts.part_of or facts.execution,
        "process": process.definition.name,
        "version": process.version,
        "started": started.isoformat(timespec="milliseconds").replace("+00:00", "Z"),
    }
