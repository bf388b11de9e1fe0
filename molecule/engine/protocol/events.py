"""Events that the shell reports to the interpreter about one execution.

An event is never changed. Timestamps are cluster time in milliseconds. `call` and `timer` are
the numbers from the matching instruction. Results may arrive in any order, each at most once.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.component.approval_pause import Question
from molecule.component.contract import Emit, EndExecution, Pause, Reply, Request
from molecule.component.http.http_response import Answer
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import Awaited, SignalCheck
from molecule.engine.protocol.outage_waits import LoginPause
from molecule.formats.streaming_split import Parts
from molecule.model.document import Document
from molecule.model.encoding.sent_changes import Changes
from molecule.model.naming.ids import Digest, EffectKey, SignalId
from molecule.model.records.record_keys import Refusal
from molecule.model.runtime.execution_states import WaitReason
from molecule.model.sync.writes import SyncedWrite

Outcome = tuple[Emit, ...] | EndExecution | Pause | Failure
"""The result of a local step for one document."""


@dataclass(frozen=True, slots=True)
class OpenIntent:
    """An effect that an earlier owner started and that the last checkpoint does not cover.

    `resolution` is empty or `ask` while the outcome is unknown. Otherwise it is `done`, `not_done`,
    or `fail` if an operator abandoned the document. The cluster reassigns an execution only when no
    request of the earlier owner can still be in flight, so `verify` may run immediately.
    """

    effect_key: EffectKey
    step: str
    resolution: str = ""
    result: str = ""
    """The response that an operator has supplied with `done`, encoded as in the keyed store."""


@dataclass(frozen=True, slots=True)
class StoredSignal:
    """A signal that arrived before this attempt started and that no checkpoint has consumed."""

    id: SignalId
    awaited: Awaited
    value: Any
    at_ms: int = 0
    """The time at which the cluster accepted the signal."""
    result: tuple[Document, ...] = ()
    """The result documents, if the signal reports the completion of another execution."""


@dataclass(slots=True)
class Started:
    """The attempt starts, with the input and the state left by earlier owners.

    `position` is empty on the first attempt. `blobs` holds the content of every digest that
    `positions.references` finds in it.
    """

    at_ms: int
    documents: tuple[Document, ...]
    position: bytes = b""
    blobs: Mapping[Digest, bytes] = field(default_factory=dict)
    sequence: int = 0
    open_intents: tuple[OpenIntent, ...] = ()
    parts: Mapping[int, tuple[Document, ...]] = field(default_factory=dict)
    """The streamed records that must be read again to restore the position, by block number."""
    deadline_in_ms: int = 0
    """The time left until the deadline; 0 if the execution has none."""
    signals: tuple[StoredSignal, ...] = ()
    """The unconsumed signals, in order of arrival."""
    is_cancelled: bool = False
    """Whether the execution was cancelled: its effects are compensated and nothing else starts."""
    may_repeat: bool = False
    """Whether an earlier owner may have sent requests after the last checkpoint."""


@dataclass(slots=True)
class StepRan:
    """`RunStep` finished, with one outcome per document, or a single one for a list step.

    `notes` holds the lines that the step logged.
    """

    call: int
    at_ms: int
    duration_us: int
    outcomes: tuple[Outcome, ...]
    notes: tuple[str, ...] = ()
    answers: tuple[Answer, ...] = ()
    """The responses that the step produced for the HTTP caller."""
    rejected: tuple[FailedRow, ...] = ()
    """The inputs that a list step has left out because of an error."""


@dataclass(frozen=True, slots=True)
class FailedRow:
    """An input of a step, with its failure."""

    document: Document
    failure: Failure


SELECTED: Final = ""
"""The path, in a `StepOutcome`, of the documents that enter a block or leave through `return`."""


@dataclass(slots=True)
class StepOutcome:
    """Where the documents of one call of a step go."""

    onward: list[Document] = field(default_factory=list)
    """The input of the next step, with the failed documents if `on_error` is `continue`."""
    routed: dict[str, list[Document]] = field(default_factory=dict)
    failed: list[FailedRow] = field(default_factory=list)
    parents: list[Document] = field(default_factory=list)
    """The documents that were split."""
    answers: Sequence[Answer] = ()
    bypassed: int = 0
    """The number of documents whose `when` is false."""
    produced: int = 0
    """The number of documents that the step has emitted, before `output` is applied."""
    ends: bool = False
    pauses: bool = False
    repeats: dict[str, Changes] = field(default_factory=dict)
    """For a `diff` step, the changes that each `once` step must not send."""
    question: Question | None = None
    """The approval that the whole output needs before it continues."""


@dataclass(frozen=True, slots=True)
class BatchesRan:
    """`RunBatches` or `ContinueWithBatches` finished. A failure is one of the whole call."""

    call: int
    at_ms: int
    duration_us: int
    outputs: StepOutcome | Failure
    notes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ResultsKnown:
    """A running `PerformRequest` has its reply, and commits it to the target after a checkpoint."""

    call: int
    at_ms: int
    reply: Reply
    quoted: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, slots=True)
class RowsRead:
    """A running `PerformRequest` has read `count` values, which are `share` of all if known."""

    call: int
    at_ms: int
    count: int
    share: float


@dataclass(frozen=True, slots=True)
class RecordsSynced:
    """A running sync has sent these writes. The records' document ids are numbers below `id`."""

    call: int
    at_ms: int
    id: str
    writes: list[SyncedWrite]
    is_last: bool


@dataclass(frozen=True, slots=True)
class PartsRead:
    """`ReadParts` finished, with the records or a failure."""

    call: int
    at_ms: int
    duration_us: int
    parts: Parts | Failure


@dataclass(slots=True)
class RequestsPrepared:
    """`PrepareRequests` finished, with one request or failure per document."""

    call: int
    at_ms: int
    duration_us: int
    requests: tuple[Request | Failure, ...]


@dataclass(slots=True)
class RequestPerformed:
    """`PerformRequest` succeeded."""

    call: int
    at_ms: int
    duration_us: int
    reply: Reply
    quoted: tuple[tuple[str, str], ...] = ()
    """The secrets that the reply's data contains, each with the name of its credential."""
    has_earlier: bool = False
    """Whether the reply's values start with the request's `earlier` values."""
    table_answers: tuple[tuple[str, bool], ...] = ()
    """The result for each loop of the request's `table_questions`."""


@dataclass(frozen=True, slots=True)
class RequestFailed:
    """`PerformRequest` failed. `sent` is False if it is certain that nothing was sent."""

    call: int
    at_ms: int
    duration_us: int
    failure: Failure
    sent: bool
    is_rerouted: bool = False
    """Only this node cannot reach the target. The attempt ends, and no try is used up."""
    is_outage: bool = False
    """The target is down, and the request may wait for it without using up a try."""
    opened_breaker: str = ""
    """The connection whose automatic circuit breaker this outage has opened."""
    is_confirmed: bool = False
    """The outage is known not to depend on this request's record."""
    login_pause: LoginPause | None = None
    doubts_login: bool = False
    """As in `OutageWait`."""
    needs_comparison: bool = False
    """A later record of the list is to show whether the target is down."""
    is_final: bool = False
    """That comparison has blamed this record, so it gets no more tries."""
    unreachable: str = ""
    """The connection whose test has confirmed the outage."""


@dataclass(frozen=True, slots=True)
class RequestHeld:
    """`PerformRequest` sent nothing, because a gate is closed or the standby is unreachable.

    `reason` names the cause: a circuit breaker, rate limit, concurrency limit or paused connection.
    """

    call: int
    at_ms: int
    reason: WaitReason
    gate: str = ""
    """The name of the closed gate, which belongs to the connection or to a `guard`."""


@dataclass(frozen=True, slots=True)
class RequestDelayed:
    """`PerformRequest` sent nothing, because its intent expired or its pool stayed busy."""

    call: int
    at_ms: int
    needs_checkpoint: bool = False
    """The request waits instead for a checkpoint of `MessageWrites`."""


@dataclass(slots=True)
class Committed:
    """A `Commit` has been replicated to a majority."""

    number: int
    at_ms: int
    no_new_signal: SignalCheck | None = None
    """The commit's check, if the cluster answered it and has no signal that the attempt lacks."""
    refusals: Mapping[EffectKey, Refusal] | None = None
    """The intents whose requests must not be sent, because of their records' keys."""


@dataclass(frozen=True, slots=True)
class TimerFired:
    """The delay requested by `StartTimer` has elapsed."""

    timer: int
    at_ms: int


Event = (
    Started
    | StepRan
    | BatchesRan
    | RowsRead
    | ResultsKnown
    | RecordsSynced
    | PartsRead
    | RequestsPrepared
    | RequestPerformed
    | RequestFailed
    | RequestHeld
    | RequestDelayed
    | Committed
    | TimerFired
)
