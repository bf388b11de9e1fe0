"""Define the record types of a history: requests, responses, effects, faults and reads.

Clients, the recording target and the fault injector write them, and `checks/` interprets them.

Invariant: a record holds what its writer observed, never a conclusion. All `at_us` values of a
history come from one monotonic clock.
"""

from enum import StrEnum
from typing import Annotated, Any, Final, Literal, Self

from pydantic import Field, JsonValue, TypeAdapter, model_validator

from molecule.chaos.history.external_records import ExternalRecord, Publish
from molecule.chaos.history.header import Header
from molecule.chaos.history.record_base import Record, Value
from molecule.model.runtime.execution_states import TERMINAL, ExecutionState

CONSERVATION_TERMS: Final = ("completed", "failed", "cancelled", "active", "parked")
"""The counters that must add up to `accepted` (the cluster's conservation law)."""


class Outcome(StrEnum):
    """The outcome of a request as the client sees it. UNKNOWN is not a failure."""

    OK = "ok"
    REFUSED = "refused"
    """The request definitely had no effect."""
    UNKNOWN = "unknown"
    """The request may have taken effect, or may still take effect."""


class Phase(StrEnum):
    """The phases of a run, in order. Faults stop before the final reads."""

    FAULTS = "faults"
    CALM = "calm"
    FINAL = "final"


class PhaseBegan(Record):
    """The start of a phase. Later records belong to it until the next phase starts."""

    kind: Literal["phase"] = "phase"
    phase: Phase


class Closed(Record):
    """The last record of a finished history. `records` counts the lines before it."""

    kind: Literal["closed"] = "closed"
    records: int
    interrupted: bool = False


# --- clients --------------------------------------------------------------


class Submit(Value):
    """Submit an execution. `digest` identifies the body; `order_key` is the concurrency key."""

    action: Literal["submit"] = "submit"
    process: str
    idempotency_key: str = Field(min_length=1)
    digest: str = ""
    order_key: str = ""
    about: str = ""
    """The `name` field of the input document. Each effect of the execution repeats it, which
    reveals an effect that was sent with another execution's document.
    """


class Cancel(Value):
    """Cancel an execution."""

    action: Literal["cancel"] = "cancel"
    execution: str


RepairCommand = Literal["retry", "resume", "redrive", "repair"]


class Repair(Value):
    """Retry or resume an execution, redrive a dead letter, or repair a process in bulk."""

    action: Literal["repair"] = "repair"
    command: RepairCommand
    subject: str


class Show(Value):
    """Read the state of an execution."""

    action: Literal["show"] = "show"
    execution: str


class Read(Value):
    """A request for the current value of a register, which is checked for linearizability.

    Reads that are allowed to return stale data are not recorded as `Read`.
    """

    action: Literal["read"] = "read"
    register_name: str


class Write(Value):
    """A request to set the value of a register. A value of None deletes it."""

    action: Literal["write"] = "write"
    register_name: str
    value: JsonValue


class Swap(Value):
    """A compare-and-swap request on a register. None stands for an empty register."""

    action: Literal["swap"] = "swap"
    register_name: str
    expected: JsonValue
    value: JsonValue


ClientRequest = Annotated[
    Submit | Publish | Cancel | Repair | Show | Read | Write | Swap, Field(discriminator="action")
]


class Invoked(Record):
    """A client sent request number `operation`. Each client has one request in flight."""

    kind: Literal["invoked"] = "invoked"
    operation: int
    client: str
    ask: ClientRequest
    url: str = ""
    """The address that received the request, if the writer records it."""


class Answered(Record):
    """The outcome of a request; `unknown` if no response arrived in time."""

    kind: Literal["answered"] = "answered"
    operation: int
    outcome: Outcome
    code: str = ""
    """The error code of the response, or the reason why there was no response."""
    execution: str = ""
    """The execution ID, if a submission or a single repair was accepted."""
    state: ExecutionState | None = None
    """The state of the execution at the time of the response."""
    value: JsonValue = None
    """The value that a read returned."""
    digest: str = ""
    """The digest of the single result document returned to a waiting caller. It is comparable with
    `Submit.digest`.
    """
    matched: bool | None = None
    """For a swap, whether the register held the expected value and was updated."""


# --- outside the cluster --------------------------------------------------


class EffectSeen(Record):
    """An effect's request arrived at the recording target, the mock server that steps call."""

    kind: Literal["effect"] = "effect"
    target: str
    effect_key: str
    origin: str
    """The execution ID contained in the effect key."""
    step: str
    digest: str
    """The digest of the request body."""
    applied: bool
    """False if the target had already seen the effect key and changed nothing."""
    about: str = ""
    node: str = ""
    """The node whose worker sent the request; empty if the connection was already closed."""
    arrival: int = 0
    """The sequence number of the request, which its `EffectOver` record repeats."""


class EffectOver(Record):
    """The target finished processing a request, whether or not the caller still waits."""

    kind: Literal["effect_over"] = "effect_over"
    arrival: int


class FaultBegan(Record):
    """Injection of a fault has started.

    If `unseats` is true, the fault is expected to make the leader lose its leadership.
    """

    kind: Literal["fault_began"] = "fault_began"
    fault: int
    fault_kind: str
    nodes: tuple[str, ...]
    aim: str = ""
    """The role of the victims, such as `leader`."""
    means: str = ""
    """How the fault was injected. `hook` is a command that the user supplied."""
    unseats: bool = False
    delays_words: bool = False
    """Whether the fault delays the victims' worker commands until after it has ended."""


class FaultConfirmed(Record):
    """A fault's effect was observed, such as dropped packets or a stopped process."""

    kind: Literal["fault_confirmed"] = "fault_confirmed"
    fault: int
    evidence: dict[str, JsonValue] = Field(min_length=1)


class FaultUnconfirmed(Record):
    """A fault was injected, but its effect was not observed."""

    kind: Literal["fault_unconfirmed"] = "fault_unconfirmed"
    fault: int
    why: str


class FaultEnded(Record):
    """A fault was healed as far as the injector can see, or healing failed for reason `why`."""

    kind: Literal["fault_ended"] = "fault_ended"
    fault: int
    healed: bool = True
    why: str = ""


# --- from the nodes' logs and journals ------------------------------------


class Led(Record):
    """A node logged that it became leader: its claim to `epoch` was committed in `term`."""

    kind: Literal["led"] = "led"
    node: str
    term: int
    epoch: int


class Voted(Record):
    """A node voted for a candidate in a term."""

    kind: Literal["voted"] = "voted"
    node: str
    term: int
    candidate: str


class Applied(Record):
    """A node applied the log up to `index`; `digest` is the rolling hash at that index."""

    kind: Literal["applied"] = "applied"
    node: str
    index: int
    digest: str


class Promised(Record):
    """A node acknowledged to a leader that its log is durable up to `index`."""

    kind: Literal["promised"] = "promised"
    node: str
    index: int


class Cut(Record):
    """A node truncated its log from `index` on, as instructed by a leader."""

    kind: Literal["cut"] = "cut"
    node: str
    index: int


class Restarted(Record):
    """A node restarted with a log that ends at `index`."""

    kind: Literal["restarted"] = "restarted"
    node: str
    index: int


class Wiped(Record):
    """A fault wiped a node's disk, so its earlier votes and acknowledgements are void."""

    kind: Literal["wiped"] = "wiped"
    node: str


class Word(Record):
    """A worker command in the log, with its fencing token and whether it was accepted."""

    kind: Literal["word"] = "word"
    index: int
    execution: str
    word: str
    token: int
    accepted: bool


# --- read at the end ------------------------------------------------------


class Ending(Record):
    """The final state of an execution according to one node; one record per queried node.

    If the writer of the history knows a node only by its address, `node` holds that address, here
    and in the other records of the final phase. A writer that reads only the state and the reason
    leaves the other fields empty.
    """

    kind: Literal["ending"] = "ending"
    node: str
    execution: str
    process: str = ""
    state: ExecutionState
    reason: str = ""
    idempotency_key: str = ""
    order_key: str = ""
    origin: str = ""
    """The execution ID used in the effect keys: this execution's, or for a retry the original's."""
    schedule: str = ""
    nominal_at_ms: int | None = None


class NotFound(Record):
    """A node responded that it does not know an execution."""

    kind: Literal["not_found"] = "not_found"
    node: str
    execution: str


class KeyRead(Record):
    """The executions that exist for one idempotency key at the end of the run."""

    kind: Literal["key_read"] = "key_read"
    idempotency_key: str
    executions: tuple[str, ...]


class NodeSeen(Record):
    """The final status of one node according to the cluster."""

    kind: Literal["node_seen"] = "node_seen"
    node: str
    up: bool


class TimelineRow(Value):
    """One row of a timeline, as described in `docs/reference/record-tracing.md`."""

    index: int
    at_ms: int = 0
    """Cluster time, from the voters' clocks. In contrast, `wall_ms` is from the writer's clock."""
    kind: str
    node: str = ""
    token: int = 0
    attempt: int = 0
    facts: dict[str, JsonValue] = Field(default_factory=dict)

    @model_validator(mode="after")
    def _require_terminal_state(self) -> Self:
        if self.kind == "ended" and self.facts.get("state") not in TERMINAL:
            raise ValueError("an `ended` row must have a terminal state")
        return self


class Timeline(Record):
    """The complete timeline of an execution according to one node, in log order."""

    kind: Literal["timeline"] = "timeline"
    node: str
    execution: str
    rows: tuple[TimelineRow, ...]


class Books(Record):
    """A node's conservation counters: `accepted` must equal the sum of the others."""

    kind: Literal["books"] = "books"
    node: str
    accepted: int
    completed: int
    failed: int
    cancelled: int
    active: int
    parked: int


class Probed(Record):
    """A health probe of a node. `backlog` counts active executions, not parked ones."""

    kind: Literal["probed"] = "probed"
    node: str
    answered: bool
    backlog: int = 0


class Measured(Record):
    """The memory, file descriptors and tasks that one OS process of a node uses.

    `moment` is `base` for the samples taken during warm-up, and `end` for the one at the end of the
    run.
    """

    kind: Literal["measured"] = "measured"
    node: str
    life: str
    """A unique ID of the process. Its replacement has a different ID."""
    moment: Literal["base", "end"]
    memory_bytes: int
    descriptors: int
    tasks: int


class Stored(Record):
    """The disk usage of a node.

    `moment` is `base` for the sample taken before the faults, and `end` for the one after the
    backlog drained.
    """

    kind: Literal["stored"] = "stored"
    node: str
    moment: Literal["base", "end"]
    disk_bytes: int


class Searched(Record):
    """The result of searching an artefact of the run for leaks of a planted (canary) secret.

    `found` lists the files that contain the secret.
    """

    kind: Literal["searched"] = "searched"
    artefact: str
    found: tuple[str, ...] = ()


AnyRecord = Annotated[
    Header
    | PhaseBegan
    | Closed
    | Invoked
    | Answered
    | EffectSeen
    | EffectOver
    | FaultBegan
    | FaultConfirmed
    | FaultUnconfirmed
    | FaultEnded
    | Led
    | Voted
    | Applied
    | Promised
    | Cut
    | Restarted
    | Wiped
    | Word
    | Ending
    | NotFound
    | KeyRead
    | NodeSeen
    | Timeline
    | ExternalRecord
    | Books
    | Probed
    | Measured
    | Stored
    | Searched,
    Field(discriminator="kind"),
]

RECORD: Final[TypeAdapter[Any]] = TypeAdapter(AnyRecord)
"""Parses a record of any type from its JSON line."""
