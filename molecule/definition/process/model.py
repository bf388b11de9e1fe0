"""The immutable model of a parsed and validated process, which the engine executes.

Only the parser builds it. Every step holds its component instance, so a definition has passed all
checks: it has no unknown fields, and all its expressions compile.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from fractions import Fraction
from typing import Any

from molecule.component.batches.table_uses import TableUse
from molecule.component.capabilities import CoreCapabilities, capabilities_of
from molecule.component.clients.connection_choice import MORE_CONNECTIONS
from molecule.component.clients.queue_clients import EndSubscription
from molecule.component.config import Config
from molecule.component.contract import Request
from molecule.component.data_flow import DataFlow, Extent, declared_by, implied_by
from molecule.component.http.listener_protocols import ListenerApi, ListenerSettings
from molecule.component.mappings.sent_lists import SentList
from molecule.component.purposes import Purpose
from molecule.component.spec import Spec
from molecule.component.triggering import MessageSharing
from molecule.component.writes import UNDECLARED, Writes
from molecule.definition.process.field_checks import FieldChecks
from molecule.expression.expression import Expression, Expressions
from molecule.expression.field_paths import FieldPath
from molecule.formats.schema_field import record_schema_of
from molecule.formats.schemas.json_schema import Schema
from molecule.model.alerting.deadline import Deadline
from molecule.model.effect import Effect
from molecule.model.naming.ids import ProcessName, StepId
from molecule.model.records.record_labels import InputKey
from molecule.model.records.tally import StepFacts
from molecule.model.settings import node_software, optional_extras
from molecule.model.settings.connection_gate_policy import NO_GATE, GatePolicy


@dataclass(frozen=True, slots=True)
class SourceLocation:
    """A position in a user's file. Line and column are 1-based."""

    file: str
    line: int
    column: int


class OnError(StrEnum):
    """What happens to a document when its step fails after all retries."""

    FAIL_DOCUMENT = "fail_document"
    FAIL = "fail"
    CONTINUE = "continue"
    DROP = "drop"
    DEAD_LETTER = "dead_letter"


class WhenEmpty(StrEnum):
    """The `when_empty` setting. Without it, a step that receives no documents does nothing."""

    RUN = "run"
    """Run the step with one empty document."""
    FAIL = "fail"
    HAND_ON = "pass"
    """For a step that reads: if it finds nothing, the input document continues unchanged."""


class OutputMode(StrEnum):
    """How a step's result is applied to the document."""

    REPLACE = "replace"
    KEEP = "keep"
    INTO = "into"


@dataclass(frozen=True, slots=True)
class Output:
    """A step's `output` setting. `into` is the field or property that receives the result."""

    mode: OutputMode
    into: str = ""
    is_property: bool = False
    is_default: bool = field(default=False, compare=False)
    joins: bool = False
    """With `KEEP`: whether the columns that the step returns are added to the document."""
    is_used: bool = field(init=False, compare=False, repr=False)
    """Whether later steps may get data from the result."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "is_used", self.joins or self.mode is not OutputMode.KEEP)


@dataclass(frozen=True, slots=True)
class RetryPolicy:
    """Retry up to `max_` times, doubling the delay from `first_ms` up to `cap_ms`."""

    max_: int
    first_ms: int
    cap_ms: int
    errors: tuple[str, ...]
    """The error classes or codes that are retried."""
    outage_wait: bool | None = None
    """Whether the step still waits for an outage. None means no, with a warning."""


@dataclass(frozen=True, slots=True)
class Verify:
    """The steps and conditions that check whether a `once` effect happened.

    If neither condition is true, the execution becomes IN_DOUBT.
    """

    steps: tuple[StepNode, ...]
    done_if: Expression
    not_done_if: Expression | None
    after_ms: int = 0
    result: Expression | None = None
    """Takes the place of the response that was lost."""


@dataclass(frozen=True, slots=True)
class OncePer:
    """The key for which a step sends one request. `name` is shared within an environment."""

    name: str
    key: Expression
    keep_ms: int
    length: int = 1
    """The number of fields that the key consists of."""
    if_differs: str = "alert"
    """The value of `if_request_differs`."""
    has_default_keep: bool = field(default=False, compare=False)


@dataclass(frozen=True, slots=True)
class StepNode:
    """One step. `path` joins the IDs from the top (`late/store`); `component` is its instance."""

    id: StepId
    path: str
    type: str
    label: str
    spec: Spec
    kind: str
    """Either `step` or `operation`."""
    component: Any
    config: Config
    place: SourceLocation
    paths: Mapping[str, tuple[StepNode, ...]] = field(default_factory=dict)
    """The nested steps by path, in file order. `catch` items are named `catch.0`, `catch.1` and so
    on.
    """
    connections: tuple[str, ...] = ()
    """The names of the connections that the step uses, starting with its `connection` field."""
    when: Expression | None = None
    retry: RetryPolicy | None = None
    timeout_ms: int | None = None
    has_default_timeout: bool = field(default=False, kw_only=True)
    waits_out_outages: bool = field(default=False, kw_only=True)
    """True if the default retries last until the target is available again."""
    may_wait_for_target: bool = field(default=False, kw_only=True)
    """True if `options.outage_wait` applies, unless the step's own `retry` ends the wait."""
    on_error: OnError = OnError.FAIL
    has_default_on_error: bool = field(default=False, kw_only=True)
    handles_only_data: bool = field(default=False, kw_only=True)
    """True if `on_error` follows from a schema, so that other errors still fail the step."""
    effect: Effect = Effect.PURE
    """The effective class, after applying the `effect` override and `target_honours_key`."""
    has_default_effect: bool = field(default=False, kw_only=True)
    effect_key: Expression | None = None
    verify: Verify | None = None
    once_per: OncePer | None = field(default=None, kw_only=True)
    record_key: Expression | None = field(default=None, kw_only=True)
    """The key of the record that the step overwrites. Its name is in `writes.targets`."""
    source_version: Expression | None = field(default=None, kw_only=True)
    """The version of that record in its source, unless `writes.version_column` has it."""
    intents_per_commit: int | None = field(default=None, kw_only=True)
    writes: Writes = field(default=UNDECLARED, kw_only=True)
    """The operation's declaration, after applying `write_kind`."""
    output: Output = Output(OutputMode.REPLACE)
    reads_once: bool = field(default=False, kw_only=True)
    """Whether one request answers the step's whole list; see `single_reads.py`."""
    when_empty: WhenEmpty | None = None
    guard: GatePolicy = NO_GATE
    """For a step with a connection: the gate of the enclosing `guard`."""
    undo: tuple[StepNode, ...] = ()
    """The compensation steps. They see this step's document and its `$result`."""
    members: tuple[StepNode, ...] = field(default=(), kw_only=True)
    """The steps that run inside this operation's request. The engine and `all_steps` skip them."""
    accepted_warnings: frozenset[str] = field(default=frozenset(), kw_only=True)
    """The codes that the step or the top of its file accepts."""
    variables_read: frozenset[str] | None = None
    """The variables in the expressions of the step and its nested steps, or None if unknown."""
    connection: str | None = field(init=False, compare=False, repr=False)
    """The primary connection, whose gate applies to this step."""
    capabilities: CoreCapabilities = field(init=False, compare=False, repr=False)
    joins_rows: bool = field(init=False, compare=False, repr=False)
    """Whether the step commits its whole list under one effect key; see `JointRows`."""
    data_flow: DataFlow = field(init=False, compare=False, repr=False)
    is_block: bool = field(init=False, compare=False, repr=False)
    """Whether the engine runs nested steps for this one, instead of calling its component."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "capabilities", capabilities_of(self.component))
        object.__setattr__(self, "joins_rows", self.capabilities.joins_rows)
        object.__setattr__(self, "connection", self.connections[0] if self.connections else None)
        flow = declared_by(self.component) or implied_by(self.type, self.spec, self.config)
        object.__setattr__(self, "data_flow", flow)
        object.__setattr__(self, "is_block", self.spec.per.startswith("block"))

    def may_read(self, variable: str) -> bool:
        """Return whether the step's result may depend on `$variable`."""
        uses_context = self.capabilities.reads_context or not self.names_its_inputs
        return uses_context or self.variables_read is None or variable in self.variables_read

    @property
    def names_its_inputs(self) -> bool:
        """Whether only the expressions in the step's settings read fields and variables."""
        return self.capabilities.names_its_inputs

    @property
    def side_steps(self) -> tuple[StepNode, ...]:
        """The steps through which the sides of a sync write. `all_steps` skips them."""
        return self.component.declaration.own_steps if self.capabilities.synchronizes else ()

    @property
    def has_source_version(self) -> bool:
        """Whether the step leaves out a record that is older than the one at its target."""
        return self.source_version is not None or bool(self.writes.version_column)

    @property
    def names_own_records(self) -> bool:
        """Whether the write log needs the value of an expression that the step has."""
        return self.record_key is not None or self.source_version is not None

    @property
    def once_key(self) -> Expression | None:
        """The expression of `once_per`."""
        return self.once_per.key if self.once_per else None

    @property
    def reads_batches(self) -> bool:
        """Whether the operation declares that it can read a long list in batches."""
        return self.capabilities.reads_batches

    @property
    def has_more_connections(self) -> bool:
        """Whether the step serves several connections of one connector."""
        is_declared = self.spec.fields.get("more_connections") is MORE_CONNECTIONS
        return is_declared and bool(self.config.texts("more_connections"))

    def narrowed_to(self, request: Request | None) -> StepNode:
        """Return the step with only the connection that a request has chosen, if it has."""
        if request is None or len(self.connections) <= 1 or not self.has_more_connections:
            return self
        name = request.body.get("connection")
        return replace(self, connections=(name,)) if name in self.connections else self

    def client_from(self, clients: Sequence[Any]) -> Any:
        """Return the argument of `perform`, given the client of each connection."""
        if self.has_more_connections:
            return dict(zip(self.connections, clients, strict=True))
        return clients[0] if len(clients) == 1 else tuple(clients) or None

    @property
    def follows_conventions(self) -> bool:
        """Whether the analysis may infer what the step does from its declarations and settings."""
        return self.capabilities.follows_conventions

    @property
    def outputs_http_response(self) -> bool:
        """Whether the step outputs one HTTP response, or its body, as its `response` says."""
        is_untyped = self.spec.output_schema is None and "response" in self.config
        return is_untyped and self.is_over_http and self.follows_conventions

    @property
    def retries_body(self) -> bool:
        """Whether the step is a `try` that may wait and run its body again."""
        return self.capabilities.retries > 0

    @property
    def polls_outcome(self) -> bool:
        """Whether the step is `once`, and its further requests only ask how the first one ended.

        They need no intent, so the wait survives a failover. With `undo`, one call covers them all,
        because a compensation must know the outcome.
        """
        is_declared = self.effect is Effect.ONCE and self.capabilities.polls_outcome
        return is_declared and not self.undo

    @property
    def appends_list(self) -> bool:
        """Whether writing a part of that list again would double its rows."""
        return self.joins_rows and self.component.appends

    @property
    def is_unrepeatable(self) -> bool:
        """Whether an enclosing `try` must not run this step a second time."""
        if self.effect is not Effect.PURE:
            return self.effect is Effect.ONCE or self.spec.inside == "cluster"
        awaits_answer = self.spec.waits and self.capabilities.purpose is Purpose.LOOK_UP
        return awaits_answer or (self.is_block and self.capabilities.spread)

    @property
    def is_over_http(self) -> bool:
        """Whether tests mock the step with HTTP responses; one that writes a file is not."""
        return self.spec.over_http or (self.type.startswith("http.") and not self.spec.second)

    @property
    def relies_on_effect_key(self) -> bool:
        """Whether the step is idempotent only because its target remembers the effect key."""
        if self.config.has("exactly_once") and self.config.anything("exactly_once") is True:
            return True
        return self.capabilities.relies_on_effect_key

    @property
    def repeats_if_forgotten(self) -> bool:
        """Whether the step would write twice if the cluster lost the record of its execution."""
        if self.effect is not Effect.IDEMPOTENT:
            return self.effect is Effect.ONCE
        has_generated_key = self.effect_key is None and self.relies_on_effect_key
        return self.capabilities.uses_site_outbox or has_generated_key

    def all_steps(self) -> Iterator[StepNode]:
        """Yield this step and all nested steps in file order, with `verify` and `undo` last."""
        yield self
        for steps in self.paths.values():
            for inner in steps:
                yield from inner.all_steps()
        for inner in (*(self.verify.steps if self.verify else ()), *self.undo):
            yield from inner.all_steps()


@dataclass(frozen=True, slots=True, kw_only=True)
class FailureReach:
    """What depends on a document that fails at one step; see `record_safety/bad_records.py`."""

    split: str = ""
    """The step whose input is the record of which the document is a part."""
    needs_list: bool = False
    """Whether a later step makes a total, a file or a replacement out of the whole list."""
    needs_order: bool = False
    """Whether the documents become messages whose consumer relies on their order."""


@dataclass(frozen=True, slots=True)
class Restart:
    """The earliest step at which a failed document's row can start again, as that step got it."""

    step: str
    place: str
    """Names that row in every version: the step that has output it, or "" for the trigger."""
    writes: tuple[str, ...] = ()
    """The writes that the row would pass for a second time."""
    is_mapped: bool = False
    """Whether a step on the way replaces the row."""


@dataclass(slots=True)
class Restarts:
    """The results of `record_safety/repeatable_steps.py`, which executions fill in as needed."""

    by_step: dict[str, Restart | None] = field(default_factory=dict)
    kept_places: dict[str, str] | None = None


@dataclass(frozen=True, slots=True)
class MaxFailed:
    """The number or percentage of documents that may fail before the execution is FAILED."""

    count: int = 0
    percent: float | None = None

    def allowed(self, total: int | Fraction) -> int:
        """Return how many of this number of documents may fail."""
        if self.percent is None:
            return self.count
        return int(total * Fraction(str(self.percent)) / 100)


@dataclass(frozen=True, slots=True)
class Options:
    """The options of a process, with defaults filled in."""

    failover: str = "resume"
    hold_for_ms: int = 0
    """How long `failover: hold` waits for the lost node; 0 uses the cluster's default."""
    fast_failover: bool = False
    """Whether executions leave an unreachable node before its lease expires."""
    isolation: str = "shared"
    concurrency_by: Expression | None = None
    concurrency_limit: int = 0
    priority: int = 0
    require: Mapping[str, str] = field(default_factory=dict)
    prefer: Mapping[str, str] = field(default_factory=dict)
    timeout_ms: int = 0
    expires_ms: int = 0
    outage_wait_ms: int = field(default=0, kw_only=True)
    """How long an execution without a waiting caller waits for an unreachable target."""
    missing_fields: str = field(default="fail", kw_only=True)
    """How to treat a load whose records all lack a field that the process reads. Only a draft run
    has the value `report`, which records the field and continues.
    """
    runs_at: tuple[str, ...] = field(default=(), kw_only=True)
    optional_fields: tuple[str, ...] = field(default=(), kw_only=True)
    dedup_window_ms: int = 0
    retain_ms: int = 0
    """How long a finished execution is fully retained; 0 uses the cluster's default."""
    deadline: Deadline | None = None
    crash_budget: int = 3
    on_dead_letter: str = "continue"
    overlap: str = ""
    """If empty, the policy is `queue` with a concurrency key and `allow` without one."""
    on_park: str = "block"
    share: int = 1
    zone: str = ""
    spread: str = ""
    max_failed: MaxFailed = MaxFailed()
    track: Expressions | None = None
    durability: str = "durable"
    """With `volatile`, executions run and return a result, but nothing about them is stored."""


@dataclass(frozen=True, slots=True)
class TriggerNode:
    """The trigger of a process, with its component instance."""

    type: str
    component: Any
    config: Config
    connection: str | None
    place: SourceLocation
    consumes: bool
    """True if the trigger must run on exactly one node; False if it only accepts requests
    (`manual`).
    """
    spec: Spec = field(kw_only=True, compare=False, repr=False)
    more_connections: tuple[str, ...] = field(default=(), kw_only=True)
    has_messages: bool = field(default=False, kw_only=True)
    """True for a message trigger, whose setting `per` chooses whether it batches."""
    batches_messages: bool = field(default=False, kw_only=True)
    """True for a message trigger with `per: batch`, or with `per: auto` and no obstacle."""
    listening: ListenerSettings | None = None
    """The HTTP endpoint that the gateways serve for this trigger."""
    hearing: EndSubscription | None = None
    """The process whose finished executions this trigger subscribes to."""
    capabilities: CoreCapabilities = field(init=False, compare=False, repr=False)
    record_schema: Schema | None = field(init=False, compare=False, repr=False)
    """The schema to which the trigger converts each record. Every execution asks for it."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "capabilities", capabilities_of(self.component))
        object.__setattr__(self, "record_schema", record_schema_of(self.component))

    @property
    def data_flow(self) -> DataFlow:
        """The trigger's declaration, or else the one that follows from a standard `per` setting."""
        if declared := declared_by(self.component):
            return declared
        per = self.config.anything("per") if "per" in self.config else None
        # A single message may hold a whole table, whereas a batch ends at an arbitrary message.
        if self.batches_messages or per == "document":
            return DataFlow(Extent.PART)
        return DataFlow(Extent.WHOLE if self.has_messages or per == "event" else Extent.UNKNOWN)

    @property
    def api(self) -> ListenerApi | None:
        """What a listener declares about its requests and responses, if anything."""
        return self.capabilities.api if self.listening else None


@dataclass(frozen=True, slots=True)
class StateDefinition:
    """How a process, with those that it calls, uses variables and caches."""

    names: frozenset[str]
    """The variables that are declared or set."""
    declared: frozenset[str]
    initial: Mapping[str, Any]
    persistent: tuple[str, ...]
    storage: tuple[StepNode, ...]
    """The two implicit steps that load and save the persistent variables, if there are any."""
    readers: frozenset[str]
    """The paths of the steps that read a variable or a cache."""
    is_changed: bool
    """Whether any step changes a variable or a cache."""

    def is_read_in(self, steps: Iterable[StepNode]) -> bool:
        """Return whether one of the steps, or a step nested in one, is a reader."""
        return any(step.path in self.readers for top in steps for step in top.all_steps())


@dataclass(frozen=True, slots=True)
class RowShape:
    """The steps of a replication that see rows, as they are written; see `row_shape.py`."""

    steps: tuple[StepNode, ...] = ()
    volatile: frozenset[str] = frozenset()
    """The functions and variables whose values differ between executions."""
    functions: tuple[str, ...] = ()
    """The source of each custom function that the process calls."""


@dataclass(frozen=True, slots=True)
class RowSource:
    """A step whose rows are matched by content, because the step `writer` relies on their ids."""

    writer: str
    is_always_list: bool
    """False if one result for each input is a lookup, which keeps the identity of that input."""
    combined_by: str = ""
    """A step before the writer after which single rows can no longer be recognised."""


@dataclass(frozen=True, slots=True)
class RereadPlan:
    """The steps, by path, that need care if a source is read again; see `rereads.py`."""

    sources: Mapping[str, RowSource] = field(default_factory=dict)
    renewed: Mapping[str, set[str]] = field(default_factory=dict)
    """The writes that get new effect keys, each with the steps whose repetition causes that."""
    keyed: tuple[str, ...] = ()
    """The writes that need the records of earlier reads."""
    refreshed: frozenset[str] = frozenset()
    """The steps that empty a target and fill it again, which may run any number of times."""
    unpaired: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """The writes that keep their keys, each with the earlier steps that may remove its rows."""
    reads: Mapping[str, bool] = field(default_factory=dict)
    """The reads before any write, and whether each is always a list."""
    rewritable: frozenset[str] = frozenset()
    """The overwrites that get new effect keys if a corrected version runs their input again."""


@dataclass(frozen=True, slots=True)
class ApprovedFields:
    """The data that a stored decision covers; see `approved_fields.py`."""

    sent: tuple[FieldPath, ...]
    """The fields of the approval's input that later steps send. The empty path is all of it."""
    varying: frozenset[str]
    """The top-level fields that differ in each run, and so do not count."""


@dataclass(frozen=True, slots=True)
class RowMark:
    """The write that may take delivered rows out of their source, and so only gets current ones."""

    path: str
    key: tuple[tuple[str, ...], ...]
    """The fields of a row by which the write names it."""
    is_combined: bool
    """Whether its documents may each stand for several rows."""


@dataclass(frozen=True, slots=True)
class RowCheck:
    """A read that is repeated before its rows are sent late or marked; see `row_checks.py`."""

    steps: tuple[StepNode, ...]
    """The read, and any steps that split its response into rows."""
    waits: frozenset[str] = frozenset()
    after_waits: frozenset[str] = frozenset()
    """The steps that get only confirmed rows once one of `waits` has ended."""
    after_outages: frozenset[str] = frozenset()
    """The steps that send only confirmed rows after any long delay."""
    after_stalls: frozenset[str] = frozenset()
    """The steps whose documents a new read confirms only all together, if it can be repeated."""
    single: frozenset[str] = frozenset()
    """The steps whose documents each come from one row."""
    is_repeatable: bool = False
    reports_removals: bool = False
    """Whether a document may say that a row is missing, so that a new row contradicts it."""
    mark: RowMark | None = None


@dataclass(frozen=True, slots=True)
class BaselinePlan:
    """The stored baseline of a `diff` step or a cursor."""

    name: str
    """A name that stays the same if the step moves into or out of a block."""
    source: str = ""
    """A digest of the reads and the key of a `diff`. Empty if another `diff` has the same."""
    has_target: bool = False
    """Whether later steps write the changes of a `diff` without reporting which they have sent."""
    resends: bool = False
    """Whether they all overwrite or have keys, so that a dead letter's change can come again."""
    receivers: tuple[str, ...] = ()
    """The names of its `ChangeReceiver` steps."""
    heirs: tuple[str, ...] = ()
    """The names of the steps that inherit their keys from it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeReceiver:
    """A step that must get each change of a `diff` step only once."""

    name: str
    """A name that stays the same if the step moves into or out of a block."""
    diff: str
    can_skip: bool
    """Whether no later write needs its response, and no earlier one may empty its target."""
    is_combined: bool
    is_looped: bool
    has_ledger: bool

    @property
    def has_single_changes(self) -> bool:
        """Whether it can tell its changes apart, and leave out any of them."""
        return self.can_skip and not (self.is_combined or self.is_looped)

    @property
    def reuses_keys(self) -> bool:
        """Whether its target can tell if an earlier execution has written a change."""
        return self.has_ledger and self.has_single_changes


@dataclass(frozen=True, slots=True, kw_only=True)
class InheritedKey:
    """The key that a step takes from a `dedup` or `diff` step; see `inherited_keys.py`."""

    tracker: str
    """The path of that step."""
    source: str
    """The scope of its claims, or the name of its baseline."""
    name: str
    names: tuple[str, ...]
    """The names of all steps that inherit from the same one."""
    keep_ms: int
    is_split: bool
    """Whether a record may arrive in pieces, which only their positions identify."""
    is_last: bool
    needs_result: bool
    is_conditional: bool
    selects_changes: bool
    reversed_by: str
    """The path of a step in a `catch` that may take the effect back, if there is one."""


@dataclass(frozen=True, slots=True)
class Bookmarks:
    """The stored values that select the rows of one read."""

    variables: frozenset[str]
    puts: frozenset[str]
    """The paths of the `table.put` steps that store such a value."""


@dataclass(frozen=True, slots=True)
class ProgressPlan:
    """The steps, by path, that remember how far a load has come; see `progress_plan.py`."""

    baselines: Mapping[str, BaselinePlan] = field(default_factory=dict)
    whole_lists: tuple[StepNode, ...] = ()
    """The steps that take a missing row for a deleted one."""
    bookmarks: Mapping[str, Bookmarks] = field(default_factory=dict)
    final_steps: Mapping[str, frozenset[str]] = field(default_factory=dict)
    """For a `dedup` step, the steps whose output documents have been delivered in full."""
    early_writes: tuple[str, ...] = ()
    """The other writes after a `dedup` step that must not repeat."""
    receivers: Mapping[str, ChangeReceiver] = field(default_factory=dict)
    inherited: Mapping[str, InheritedKey] = field(default_factory=dict)
    marking: frozenset[str] = frozenset()
    """The steps from which another inherits its key."""
    protected: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """For a `dedup` step, all later writes that must not get a row again."""
    undeclared: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """For a `dedup` step, the earlier steps that may or may not empty those writes' targets."""


@dataclass(frozen=True, slots=True)
class StepFlow:
    """The position of a step in the flow of records."""

    facts: StepFacts
    via: tuple[str, ...]
    """The earlier steps that may have given the input new ids."""
    via_after: tuple[str, ...]
    """The same for the output. It is the same object if the step keeps the ids."""
    upstream: frozenset[str]
    """The steps whose business keys the output inherits. The empty step is the input."""
    is_final: bool
    """Whether no write awaits a record that this step has delivered or filtered."""
    is_opaque: bool
    """Whether the output cannot be attributed to single inputs."""
    is_unpacked: bool
    """Whether the input was combined and then split again."""
    combines: bool
    unpacks: bool
    """Whether the step splits combined documents, or the responses to them."""
    adds_data: bool
    """Whether the output may hold data that the input does not have."""
    checked_target: str = ""
    """The target whose response to a bulk request this step checks, one result at a time."""


@dataclass(frozen=True, slots=True)
class RecordFlow:
    """The flow of each step by its path, in file order; see `record_flow.py`."""

    steps: Mapping[str, StepFlow] = field(default_factory=dict)
    trigger: str = ""
    is_load: bool = False
    """Whether a single input only starts a read, and is no record itself."""


@dataclass(frozen=True, slots=True)
class BatchingPlan:
    """How a message trigger or a listener forms executions; see `message_batches.py`."""

    orders_writes: bool = False
    """Whether all writes share transactions, in the order of their messages."""
    may_reorder: bool = False
    """Whether a batch must end before a repeated key, unless its writes are ordered."""
    sharing: MessageSharing = "none"
    """Which messages may share an execution although the trigger does not batch."""
    has_obstacle: bool = False
    """Whether `per: auto` has found that a batch may give another result."""
    shares_requests: bool = False
    """Whether the waiting requests of a listener may run together."""
    explanation: str = ""
    """The text for the plan of a deployment. Empty for `per: message` and for other triggers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LoopPlan:
    """Whether the iterations of a `foreach` may run together; see `checks/loop_obstacles.py`."""

    is_batched: bool = False
    obstacle: str = ""
    is_tentative: bool = False
    """Whether a failed document may keep later iterations from running."""
    operations: tuple[StepNode, ...] = ()
    table_uses: Mapping[str, tuple[TableUse, ...]] = field(default_factory=dict)
    """The connections whose catalogs must first confirm that the iterations are independent."""


@dataclass(frozen=True, slots=True, kw_only=True)
class OrderedWrite:
    """A step whose requests are checked against the write log."""

    step: StepNode
    index: int
    target: str
    is_tabular: bool
    key: frozenset[str]
    """The case-folded columns of a table's key."""
    parent_key: frozenset[str]
    """The columns by which an earlier step deletes the rows that this one writes."""
    follows_read: bool
    """Whether its data is as new as the execution's read, however old the input is."""
    follows_list: bool
    """Whether its documents are numbered by a read, so that a rerun may number them differently."""
    is_repeated: bool
    is_reordered: bool
    """Whether the ids of its documents may not show the order in which they are written."""
    is_interleaved: bool
    block: str = ""
    """The path of the transaction around it, which finishes each document before the next."""
    takes_list: bool
    """Whether all rows of one input together are the new state."""
    reapplies: bool
    skips_written: bool
    """Whether even a rerun with new effect keys may not send its written documents again."""
    can_skip: bool
    """Whether the later steps need nothing from its response."""
    is_opaque: bool
    """Whether it is unknown what a write replaces, whatever the operation declares."""
    opacity_reason: str = ""
    version_column: str = ""
    """The case-folded column by which the target compares source versions."""
    stores_versions: bool = False
    """Whether the cluster keeps and compares the source versions of its records."""
    event_scope: str | None = None
    """Set if the version of the trigger's event applies. It is "" if the step writes the event's
    own record, and otherwise the process within which the events of one record are compared.
    """
    is_refilled: bool = False
    """Whether it deletes rows that a later step writes again with the same version."""


@dataclass(frozen=True, slots=True, kw_only=True)
class WriteOrder:
    """How a process keeps the writes of each record in order."""

    writes: Mapping[str, OrderedWrite] = field(default_factory=dict)
    reads: frozenset[str] = frozenset()
    """The steps whose results make an execution's data current."""
    scheduling_waits: frozenset[str] = frozenset()
    """The waits after which a document is as new as the time that its data has set."""
    input_key: InputKey | None = None
    message_key: tuple[tuple[str, ...], ...] = ()
    """The paths in an encoded input that the key of every ordered message copies."""
    unclear_ages: frozenset[str] = frozenset()
    """The writes that follow a read, unless a step's own code mixes the input into them."""
    allows_overlap: bool = False
    has_messages: bool = False


@dataclass(frozen=True, slots=True)
class ProcessDefinition:
    """A complete process. `connections` and `tables` are the names of those it uses."""

    name: ProcessName
    description: str
    owner: str
    trigger: TriggerNode
    options: Options
    steps: tuple[StepNode, ...]
    connections: tuple[str, ...]
    tables: tuple[str, ...]
    profiles: tuple[str, ...] = field(default=(), kw_only=True)
    """The profiles whose record types or webhooks the process names."""
    schemas: tuple[Schema, ...] = field(default=(), kw_only=True)
    """The named schemas that it uses, including those of the processes that it calls."""
    file: str
    calls: tuple[str, ...] = ()
    """The files of the processes that it calls."""
    reads_parent: bool = True
    """False if no expression in the process reads `$parent`."""
    reads_environment: bool = True
    """False if no expression in the process reads `$environment`."""
    state: StateDefinition | None = None
    """None if the process uses neither variables nor caches."""
    retries_bodies: bool = True
    """False if no `try` in the process has `retries`."""
    rereads: RereadPlan = field(default_factory=RereadPlan)
    flow: RecordFlow = field(default_factory=RecordFlow)
    progress: ProgressPlan = field(default_factory=ProgressPlan)
    field_checks: FieldChecks = field(default_factory=FieldChecks, init=False, compare=False)
    failure_reaches: dict[str, FailureReach] = field(
        default_factory=dict, init=False, compare=False, repr=False
    )
    """By step path. The first execution that needs them fills them in, so builds do not pay."""
    loop_plans: dict[str, LoopPlan] = field(
        default_factory=dict, init=False, compare=False, repr=False
    )
    list_checks: Mapping[str, Sequence[SentList]] = field(
        default_factory=dict, kw_only=True, compare=False, repr=False
    )
    """The checks that precede a step; see `record_safety/replaced_items.py`."""
    restarts: Restarts = field(default_factory=Restarts, init=False, compare=False, repr=False)
    batching: BatchingPlan = field(default=BatchingPlan(), kw_only=True)
    write_order: WriteOrder = field(default_factory=WriteOrder, kw_only=True, compare=False)
    partial_writes: Mapping[str, str] = field(default_factory=dict, kw_only=True)
    """Why each step that would replace rows with a part of a list fails, in a stored version."""
    row_shape: RowShape | None = field(default=None, kw_only=True)
    row_checks: Mapping[str, RowCheck] = field(default_factory=dict, kw_only=True, compare=False)
    approved_fields: Mapping[str, ApprovedFields] = field(
        default_factory=dict, kw_only=True, compare=False
    )
    has_undo: bool = field(init=False, compare=False, repr=False)
    """Whether any step has a compensation. Every checkpoint asks."""
    sync_step: StepNode | None = field(init=False, compare=False, repr=False)
    """The step that keeps two applications in agreement."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "has_undo", any(step.undo for step in self.all_steps()))
        syncs = (step for step in self.steps if step.capabilities.synchronizes)
        object.__setattr__(self, "sync_step", next(syncs, None))

    @property
    def written_steps(self) -> tuple[StepNode, ...]:
        """The top-level steps without the implicit conditions of a replication."""
        return (self.steps[0], *self.row_shape.steps) if self.row_shape else self.steps

    def types_used(self) -> tuple[str, ...]:
        """Return the sorted component types of the trigger and all steps."""
        return tuple(sorted({self.trigger.type, *(step.type for step in self.declared_steps())}))

    def declares_shapes(self) -> bool:
        """Return whether the process has a schema, typed fields or an imported operation."""
        steps = tuple(self.declared_steps())
        parts: tuple[TriggerNode | StepNode, ...] = (self.trigger, *steps)
        return any(step.spec.output_schema for step in steps) or any(
            any(isinstance(value, Schema) for value in part.config.all_values())
            or any(
                part.config.has(name) and part.config.anything(name)
                for name in part.capabilities.typed_settings
            )
            for part in parts
        )

    def required_software(self, extension_modules: Iterable[str]) -> tuple[str, ...]:
        """Return the sorted extras and extensions that the components and their formats need."""
        parts: tuple[TriggerNode | StepNode, ...] = (self.trigger, *self.declared_steps())
        formats = (part.config.anything("format") for part in parts if part.config.has("format"))
        types = (step.type.partition(".")[0] for step in self.declared_steps())
        extras = optional_extras.required_extras((self.trigger.type, *types, *map(str, formats)))
        # The type of an imported operation does not reveal its protocol.
        extras |= {name for part in parts for name in part.capabilities.extras}
        used = {node_software.extension_of(type(part.component).__module__) for part in parts}
        extensions = used.intersection(map(node_software.extension_of, extension_modules))
        return tuple(sorted(extras | extensions))

    def declared_steps(self) -> Iterator[StepNode]:
        """Yield `all_steps`, each followed by the steps that run inside its request."""
        for step in self.all_steps():
            yield step
            for member in (*step.members, *step.side_steps):
                yield from member.all_steps()

    def all_steps(self) -> Iterator[StepNode]:
        """Yield every step, including nested ones, in file order, and then the implicit ones."""
        for step in self.steps:
            yield from step.all_steps()
        if self.state is not None:
            yield from self.state.storage
