"""The replicated record of an execution: its metadata, progress and effects, without payloads.

The tables and indexes are in `cluster_state.py`. `transitions.py` and the command handlers change
these records.
"""

from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final, NamedTuple

from molecule.cluster.state.records.queue_item import ItemKey
from molecule.cluster.state.records.write_log import DataAge
from molecule.model.document import DocumentRef
from molecule.model.effect import Effect
from molecule.model.naming.ids import (
    Digest,
    EffectKey,
    Epoch,
    ExecutionId,
    GroupId,
    IdempotencyKey,
    Incarnation,
    NodeId,
    ProcessName,
    SignalId,
    Token,
    VersionId,
)
from molecule.model.runtime.destination_totals import SentTo
from molecule.model.runtime.execution_states import ExecutionState

NO_NODE: Final = NodeId("")


NO_GROUP: Final = GroupId("")


NO_CARRIER: Final = ExecutionId("")


NO_TOKEN: Final = Token(0)


NO_INCARNATION: Final = Incarnation(0)


NO_EPOCH: Final = Epoch(0)


PASSED: Final = -1
"""The `key_serial` of a waiting execution that has left the queue of its concurrency key."""


class PayloadSummary(NamedTuple):
    """A summary of a payload: its size and the stored documents that it references."""

    size_bytes: int
    digests: tuple[Digest, ...] = ()


NO_PAYLOAD: Final = PayloadSummary(0)


@lru_cache(maxsize=4_096)
def inline_summary(size_bytes: int) -> PayloadSummary:
    """Return the summary of a payload without stored documents. A backlog shares these objects."""
    return PayloadSummary(size_bytes)


@dataclass(frozen=True, slots=True)
class Intent:
    """An effect that was announced before it was sent, and what is known about its result.

    `resolution` is empty while the result is unknown, `ask` if `verify` should be called again, and
    `done`, `not_done` or `fail` once resolved. A resolved intent is stored until the next
    checkpoint.
    """

    effect_key: EffectKey
    step: str
    document: str
    effect: Effect
    target: str
    request_digest: str
    request_size_bytes: int
    verifiable: bool
    token: Token
    recorded_at_ms: int
    deadline_at_ms: int
    resolution: str = ""
    record: bytes = b""
    """The key in the keyed store that the effect holds; see `once_per_record.py`."""
    result: bytes = b""
    """The response that an operator has supplied with `done`."""

    @property
    def is_open(self) -> bool:
        """True while it is unknown whether the effect happened."""
        return self.resolution in ("", "ask")

    @property
    def is_in_doubt(self) -> bool:
        """True while it is unknown whether an effect of class `once` happened."""
        return self.effect is Effect.ONCE and self.is_open

    def occurrence(self, generation: int) -> str:
        """Return a string that changes whenever the effect may have been sent again.

        That includes a new generation, whose predecessor may have sent it in the data-loss window.
        """
        return f"{generation}-{self.token}-{self.recorded_at_ms}"


@dataclass(frozen=True, slots=True)
class WorkerCrash:
    """A worker crash attributed to an execution, with the evidence shown to operators.

    `alone` means the worker ran only this execution, so no other can have caused the crash. `step`
    is the step that was running.
    """

    node: NodeId
    worker: str
    step: str
    evidence: str
    cause: str
    memory_bytes: int
    at_ms: int
    alone: bool


class AwaitedSignal(NamedTuple):
    """The name and correlation of a signal that an execution waits for."""

    name: str
    correlation: str = ""


@dataclass(frozen=True, slots=True)
class Signal:
    """A signal sent to an execution.

    The payload is stored until `await` consumes it, and the id until the execution finishes.
    `body_digest` distinguishes a repeat from a different signal with the same id.
    """

    id: SignalId
    awaited: AwaitedSignal
    body_digest: bytes
    payload: PayloadSummary
    arrived_at_ms: int
    consumed: bool = False
    choice: str = ""
    """The chosen option if this is an approval decision; empty for a plain signal."""
    actor: str = ""
    """The actor who made the approval decision."""


@dataclass(frozen=True, slots=True)
class CachedResult:
    """The cached result of a table write or claim, returned again if the command is repeated.

    The result is stored until the owner has confirmed it and a checkpoint includes it.
    """

    answer: str
    detail: str = ""
    confirmed: bool = False


class StoredSet(NamedTuple):
    """A reference to a complete set of documents in the document store."""

    digest: Digest
    size_bytes: int
    parts: tuple[DocumentRef, ...] = ()
    """The documents that hold a long list. The set itself then only lists them."""

    @property
    def references(self) -> tuple[DocumentRef, ...]:
        """All documents that must stay in the store."""
        return (DocumentRef(self.digest, self.size_bytes), *self.parts)

    @property
    def digests(self) -> list[Digest]:
        """The digests of `references`."""
        return [reference.digest for reference in self.references]


class Baseline(NamedTuple):
    """The sets whose documents the target of a `diff` step may hold. A cursor has only one."""

    settled: StoredSet | None = None
    """The set of the last execution that completed."""
    unsettled: tuple[StoredSet, ...] = ()
    """The sets of other executions, which may have written any of their changes."""
    undelivered: tuple[int, ...] = ()
    """The positions of the dead letters among the changes from `previous` to `settled`."""
    previous: StoredSet | None = None
    source: str = ""
    sent: tuple[str, ...] = ()
    """Each is an unsettled set's digest, its baseline's digest and its `SetComparison.sent`."""
    read_index: int = 0
    """The `SetComparison.read_index` of the settled set."""
    previous_index: int = 0

    @property
    def is_certain(self) -> bool:
        """Whether the target holds exactly the settled set."""
        return not (self.unsettled or self.undelivered)

    @property
    def sets(self) -> list[StoredSet]:
        """All sets that must stay in the store."""
        return list(filter(None, (self.settled, self.previous, *self.unsettled)))

    @property
    def digests(self) -> list[Digest]:
        """The digests of the documents that hold `sets`."""
        return [digest for one in self.sets for digest in one.digests]


class SetComparison(NamedTuple):
    """The documents that an execution gave a `diff` step, and the baseline to compare with."""

    submitted: StoredSet
    before: Baseline
    name: str = ""
    """The baseline's name, if it is not the step's path."""
    has_target: bool = False
    source: str = ""
    merged: StoredSet | None = None
    """One set that can replace all sets of an uncertain `before`."""
    sent: str = ""
    """The changes that `once` steps have sent; see `model/encoding/sent_changes.py`."""
    read_index: int = 0
    """The log index of the comparison, or 0 if it is unknown."""

    @property
    def sets(self) -> list[StoredSet]:
        """All sets that must stay in the store."""
        return list(filter(None, (self.submitted, *self.before.sets, self.merged)))

    @property
    def digests(self) -> list[Digest]:
        """The digests of the documents that hold `sets`."""
        return [digest for one in self.sets for digest in one.digests]


@dataclass(slots=True)
class Progress:
    """The state an execution gains once assigned; most pending executions have none."""

    sequence: int = 0
    position: PayloadSummary = NO_PAYLOAD
    intents: dict[EffectKey, Intent] = field(default_factory=dict)
    steps: int = 0
    dead_letters: int = 0
    documents_failed: int = 0
    caught_errors: int = 0
    tally: bytes = b""
    """The packed record counts of the last checkpoint; see `model/records/tally.py`."""
    reserves_keys: bool = field(default=False, kw_only=True)
    """Whether its `dedup` keys stay reserved for a repair if it does not complete."""
    repair_of: str = field(default="", kw_only=True)
    """The execution that this one continues, or that left its dead letter."""
    skipped: tuple[str, ...] = field(default=(), kw_only=True)
    """The writes that a repair leaves out."""
    repeats_records: bool = field(default=False, kw_only=True)
    """Whether an operator has asked to send records again although their keys are confirmed."""
    resumed_at: str = ""
    """The step at which this execution continues a failed one; empty if it does not."""
    crashes: int = 0
    """Crashes of workers that ran only this execution. Only these count against the crash
    budget.
    """
    is_marked: bool = False
    """True if a worker died during one of its steps; each attempt then gets a dedicated worker."""
    last_death: WorkerCrash | None = None
    once_started: bool = False
    """True once a `once` effect has started; the execution is then never restarted from the top."""
    wait_number: int = 0
    wait_until_ms: int = 0
    """Cluster time at which WAITING ends; 0 if only a signal or the leader ends it."""
    awaited: tuple[AwaitedSignal, ...] = ()
    """Signals that end the WAITING state."""
    signals: dict[SignalId, Signal] = field(default_factory=dict)
    answers: dict[EffectKey, CachedResult] = field(default_factory=dict)
    claims: dict[str, int] = field(default_factory=dict)
    """Claimed keys, each with how long the claim stays valid after the execution completes."""
    items: dict[int, str] = field(default_factory=dict)
    """Queue items taken by the execution: item serial -> queue name."""
    compared: dict[str, SetComparison] = field(default_factory=dict)
    """The document sets compared by each `diff` step. The submitted sets become the baselines when
    the execution completes.
    """
    held_for: NodeId = NO_NODE
    """With failover `hold`, the node that the execution waits for and must run on."""
    held_until_ms: int = 0
    """Cluster time from which the execution may run on any node."""
    key_serial: int = 0
    """Position in the concurrency key's queue after rejoining it; 0 means the acceptance order."""
    undo: str = ""
    """Compensation status: `registered` if a failure requires it, `running` while in progress."""
    cancelled: str = ""
    """The cancellation reason. The execution ends as CANCELLED once compensation finishes."""
    cancelled_token: Token = NO_TOKEN
    """Fencing token of the owner at the time of cancellation. That owner must give the execution
    back so that compensation can start.
    """
    answered: bool = False
    """True once the HTTP caller's response is stored, even if steps remain."""
    lost_with: str = ""
    """Id of the failover report about the loss of the last owner. Cleared when the next attempt
    reports a step.
    """
    gate: str = ""
    """The connection at whose gate the execution waits, or through whose gate it was admitted
    without having called yet.
    """
    assume: str = ""
    """What to assume about `once` effects that may have happened before a restore."""
    is_unheard: bool = False
    """True if an owner may have sent requests after its last checkpoint; see
    `unrecorded_requests.py`.
    """
    parts_started: int = 0
    parts_open: tuple[int, ...] = ()
    """Numbers of the unfinished child executions; see `child_executions.py`."""
    sent_to: tuple[SentTo, ...] = ()
    """The totals per destination, including those of finished parts."""


@dataclass(slots=True)
class Execution:
    """An accepted execution that has not finished. Only the state machine changes it."""

    id: ExecutionId
    environment: str
    process: ProcessName
    version: VersionId
    idempotency_key: IdempotencyKey
    body_digest: bytes
    concurrency_key: str
    group: GroupId
    origin: str
    actor: str
    track: tuple[tuple[str, str], ...]
    input: PayloadSummary
    priority: int
    accepted_at_ms: int
    deadline_at_ms: int
    """Cluster time after which the execution times out; 0 means never."""
    accepted_serial: int
    """Commit order, which is also the order in which concurrency keys are granted."""

    expires_at_ms: int = 0
    """Cluster time after which the execution may no longer start; 0 means no expiry."""
    begins_at: str = ""
    """The step that receives the input; empty for the first step."""
    state: ExecutionState = ExecutionState.PENDING
    ready_serial: int = 0
    """Position in the queue of assignable executions; 0 if the execution is blocked by its
    concurrency key or is not pending.
    """
    node: NodeId = NO_NODE
    incarnation: Incarnation = NO_INCARNATION
    token: Token = NO_TOKEN
    """Fencing token of the current or last assignment."""
    token_ended: Token = NO_TOKEN
    """Fencing token of the last attempt ended by its owner, used to recognise a repeated report."""
    attempts: int = 0
    changed_at_ms: int = 0
    started_at_ms: int = 0
    timeline_rows: int = 0
    reason: str = ""
    depth: int = 0
    """Length of the chain of executions that led to this one; 0 for an external submission."""
    callers: tuple[ExecutionId, ...] = ()
    """Executions that wait for this one to finish."""
    is_late: bool = False
    """True once a breach of the process deadline has been reported."""
    trace: bytes = b""
    """The packed trace context of the parent span; see `model/encoding/trace_context.py`."""
    key_kept_ms: int = 0  # see `EndedExecution`
    is_rerunnable: bool = False
    """True if its trigger may run it again after a failure; see `event_reruns.py`."""
    lasting_effects: int = 0
    """If rerunnable, the number of compensations and of `once` effects that may have happened."""
    item_key: ItemKey | None = None
    """The ordering key of the queue item that a trigger turned into this execution."""
    has_waiting_caller: bool = False
    """True if the submitter asked to wait for the result."""
    token_owner: str = ""
    """The user who created the API token in `actor`, which may since have been revoked."""
    progress: Progress | None = None
    data_age: DataAge | None = None
    """None while its data is as old as its acceptance."""
    record_label: str = ""
    """Names the only record that it can write, if that is known; see `record_queues.py`."""
    file: str = ""
    """The name of the watched file whose records are the input."""
    carrier: ExecutionId = NO_CARRIER
    """The execution whose attempt it shares; see `shared_attempts.py`."""

    @property
    def intents(self) -> dict[EffectKey, Intent]:
        """Effects started since the last checkpoint. Read-only."""
        return self.progress.intents if self.progress is not None else {}

    @property
    def sequence(self) -> int:
        """Number of the last checkpoint; 0 if there is none."""
        return self.progress.sequence if self.progress is not None else 0

    @property
    def key_serial(self) -> int:
        """Position of the execution in the queue of its concurrency key."""
        rejoined_serial = self.progress.key_serial if self.progress is not None else 0
        return rejoined_serial or self.accepted_serial

    @property
    def signals(self) -> dict[SignalId, Signal]:
        """Signals received, in order of arrival. Read-only."""
        return self.progress.signals if self.progress is not None else {}

    @property
    def answers(self) -> dict[EffectKey, CachedResult]:
        """Cached results of writes and claims that may be requested again. Read-only."""
        return self.progress.answers if self.progress is not None else {}

    @property
    def undo(self) -> str:
        """Compensation status; if set, compensation must run before the execution can fail."""
        return self.progress.undo if self.progress is not None else ""

    @property
    def is_cancelled(self) -> bool:
        """True if the execution was cancelled and only compensation remains."""
        return self.progress is not None and bool(self.progress.cancelled)

    @property
    def is_cancel_pending(self) -> bool:
        """True while the current owner does not know that the execution was cancelled."""
        return self.progress is not None and 0 < self.token == self.progress.cancelled_token

    @property
    def wait_until_ms(self) -> int:
        """Cluster time at which WAITING ends; 0 if the wait has no time limit."""
        return self.progress.wait_until_ms if self.progress is not None else 0

    @property
    def is_isolated(self) -> bool:
        """True if a worker died running the execution, so attempts get a dedicated worker."""
        return self.progress is not None and self.progress.is_marked

    @property
    def held_for(self) -> NodeId:
        """The only node allowed to run the execution (failover `hold`); empty for any node."""
        return self.progress.held_for if self.progress is not None else NO_NODE


RERUN_RUNNING: Final = "running"
"""The value of `EndedExecution.rerun` while a successor is unfinished."""


class EndedExecution(NamedTuple):
    """The record of a finished execution, stored while its idempotency key is remembered.

    `window_ms` is the deduplication window of its version; 0 means the cluster default.
    """

    id: ExecutionId
    state: ExecutionState
    environment: str
    process: ProcessName
    window_ms: int
    idempotency_key: IdempotencyKey
    body_digest: bytes
    token: Token
    token_ended: Token
    ended_at_ms: int
    """When the execution finished, or when `dedup_window.renew` last extended its window."""
    serial: int
    stale_commands: int = 0
    """Number of stale commands recorded in the timeline; limited so that it cannot grow forever."""
    signals: tuple[bytes, ...] = ()
    """Fingerprints of the signals received, so that a repeated signal gets the same result."""
    rerun: str = ""
    """Whether its trigger may run it again; see `event_reruns.py`."""
    successor: str = ""
    """The latest execution that processed the whole event again."""
    is_erased: bool = False
    """True if its data was erased. `idempotency_key` is then a digest; see `key_index.py`."""
    key_kept_ms: int = 0
    """The lifetime of the idempotency key, if the keyed store keeps it beyond the window."""


def ensure_progress(execution: Execution) -> Progress:
    """Return the progress record of an execution, creating it if necessary."""
    if execution.progress is None:
        execution.progress = Progress()
    return execution.progress
