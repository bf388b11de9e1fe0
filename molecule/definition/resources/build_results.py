"""The results of building and opening packages, shared by the worker, node and engine."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, cast

from molecule.component.clients.queue_clients import EndSubscription
from molecule.component.config import Config
from molecule.component.contract import Connector, Table
from molecule.component.http.listener_protocols import AdmittingTrigger, ListenerSettings
from molecule.component.registry import Component
from molecule.component.spec import ConnectorSpec, FieldKind
from molecule.component.triggering import TRIGGER_PROPERTY, DefaultOrder, MessageSharing, Stamp
from molecule.definition.analysis.record_safety import (
    kept_turns,
    own_source,
    resent_requests,
    stored_progress,
    turns,
    write_order,
)
from molecule.definition.analysis.rereads import repeated_removals
from molecule.definition.process.model import Options, ProcessDefinition, StepNode
from molecule.definition.resources.listener_slashes import listener_of
from molecule.definition.syntax.findings import Refusal
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.expression.expression import NOTHING, data_error
from molecule.expression.names import Names
from molecule.model.alerting.deadline import Deadline
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import Finding, StepError
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.model.runtime.versions import version_traits
from molecule.model.runtime.versions.guarantee_lines import GuaranteeLine
from molecule.model.settings.connection_gate_policy import NO_GATE, GatePolicy
from molecule.model.settings.limits import Limits


@dataclass(frozen=True, slots=True)
class BuiltOptions:
    """The process options that the cluster stores. Mirrors protobuf's `VersionOptions`."""

    failover: str
    keyed: bool
    concurrency_limit: int
    timeout_ms: int
    crash_budget: int
    priority: int
    require: Mapping[str, str]
    prefer: Mapping[str, str]
    has_trigger: bool
    on_dead_letter: str
    tracked: bool
    hold_for_ms: int
    isolation: str
    overlap: str = ""
    on_park: str = "block"
    share: int = 1
    zone: str = ""
    spread: str = ""
    expires_ms: int = 0
    dedup_window_ms: int = 0
    listening: ListenerSettings | None = None
    gates: tuple[GatePolicy, ...] = ()
    durability: str = "durable"
    hearing: EndSubscription | None = None
    retain_ms: int = 0
    deadline: Deadline | None = None
    requires: tuple[str, ...] = ()
    is_pure: bool = False
    fast_failover: bool = False
    traits: tuple[str, ...] = ()

    @classmethod
    def from_definition(
        cls,
        definition: ProcessDefinition,
        gates: tuple[GatePolicy, ...],
        requires: tuple[str, ...] = (),
    ) -> BuiltOptions:
        """Collect the options of a process. `gates` are those of its connections and guards."""
        options = definition.options
        return cls(
            options.failover,
            options.concurrency_by is not None,
            options.concurrency_limit,
            options.timeout_ms,
            options.crash_budget,
            options.priority,
            options.require,
            options.prefer,
            definition.trigger.consumes,
            options.on_dead_letter,
            bool(options.track),
            options.hold_for_ms,
            options.isolation,
            options.overlap,
            options.on_park,
            options.share,
            options.zone,
            options.spread,
            options.expires_ms,
            options.dedup_window_ms,
            listener_of(definition),
            gates,
            options.durability,
            definition.trigger.hearing,
            options.retain_ms,
            options.deadline,
            requires,
            is_pure=_is_pure(definition),
            fast_failover=options.fast_failover,
            traits=_traits(definition),
        )


def _sync_traits(definition: ProcessDefinition) -> dict[str, bool]:
    if (step := definition.sync_step) is None:
        return {}
    records = step.component.declaration.records
    return {
        version_traits.SYNCS + step.path: True,
        **{version_traits.SYNCS_RECORD + one.rules.name: True for one in records},
        **{
            version_traits.TRACKS + k: True for x in records for k in (x.rules.name, *x.rules.match)
        },
    }


def _traits(definition: ProcessDefinition) -> tuple[str, ...]:
    steps = list(definition.all_steps())
    rereads = definition.rereads
    once = sorted(
        {one.path for one in steps if rereads.reads and one.effect is Effect.ONCE}
        - rereads.refreshed
    )
    reads = rereads.reads if once or rereads.keyed else {}
    track, order = definition.options.track, definition.write_order
    trigger, source = definition.trigger, own_source.find(definition)
    times = trigger.component.description if trigger.capabilities.is_schedule else ""
    traits = {
        version_traits.SKIPS_SEEN_INPUT: any(
            step.capabilities.claims_keys or step.capabilities.compares_baseline for step in steps
        ),
        version_traits.UNDOES: any(step.undo for step in steps),
        **{
            version_traits.LACKS_VERIFY + step.path: step.repeats_if_forgotten and not step.verify
            for step in steps
        },
        version_traits.MAY_REMOVE_OWN_ROWS: any(
            repeated_removals(definition, path) for path in rereads.unpaired
        ),
        version_traits.READS_AGAIN: own_source.reads_again(definition, source),
        **turns.decide(definition, source).traits(),
        **_sync_traits(definition),
        **stored_progress.traits(definition, is_sync=any(_sync_traits(definition).values())),
        version_traits.ONLY_READS: _only_reads(steps),
        version_traits.LOADS: any(reads.values()),
        **{version_traits.MAY_LOAD + path: not is_list for path, is_list in reads.items()},
        **{version_traits.TRACKS + name: True for name in (track.items if track else ())},
        **{version_traits.RUNS_AT + name: True for name in definition.options.runs_at},
        version_traits.DECLARES_API: trigger.api is not None,
        version_traits.DECLARES_RESPONSES: bool(trigger.api and trigger.api.declares_responses),
        version_traits.SHARES_REQUESTS: definition.batching.shares_requests,
        version_traits.SCHEDULED + times: bool(times),
        version_traits.REPLICATES: trigger.capabilities.replicates,
        version_traits.READS_LIST: trigger.capabilities.replicates
        or any(rereads.reads.values())
        or any(step.reads_batches for step in steps),
        version_traits.DISPATCHES_INPUT: write_order.hands_over_input(definition),
        version_traits.ORDERS_WRITES: bool(order.writes),
        version_traits.KEEPS_RECORD_TURN: kept_turns.keeps_turn(definition),
        version_traits.KEEPS_EVERY_TURN: kept_turns.keeps_every_turn(definition),
        version_traits.KEEPS_BLOCKED_TURN: kept_turns.keeps_blocked_turn(definition),
        version_traits.ORDERS_MESSAGES: any(step.writes.ordering_key for step in steps),
        version_traits.REPEATS_IN_NEW_RUN: resent_requests.repeats_in_new_run(definition),
        **({order.input_key.trait(): True} if order.input_key else {}),
        version_traits.MAY_BLOCK: any(step.spec.may_block for step in steps),
        version_traits.USES_WORKER_CACHE: any(step.spec.inside == "worker" for step in steps),
    }
    return tuple(name for name, applies in traits.items() if applies)


@dataclass(frozen=True, slots=True)
class BuiltVersion:
    """One immutable process version. `version` is the SHA-256 of `package`."""

    process: ProcessName
    version: VersionId
    options: BuiltOptions
    package: bytes
    trigger_on: bool
    components: tuple[str, ...] = ()
    """The types of the process's trigger and steps, sorted."""
    guarantees: tuple[GuaranteeLine, ...] = ()


@dataclass(frozen=True, slots=True)
class BuildResult:
    """The result of building a repository. Nothing is built unless `findings` is empty."""

    versions: tuple[BuiltVersion, ...]
    environment_settings: bytes
    findings: tuple[Finding, ...]
    warnings: tuple[Finding, ...]
    is_strict: bool = False
    """Whether the environment refuses a new version that has a coded warning."""


@dataclass(frozen=True, slots=True)
class ParsedProcess:
    """A valid process file, with its YAML and the functions that its expressions call."""

    definition: ProcessDefinition
    root: YamlNode
    called_functions: frozenset[str]
    warnings: tuple[Finding, ...] = ()
    """All warnings that its file does not accept, including those that only lint reports."""

    @property
    def refusals(self) -> list[Finding]:
        """The errors that refuse a deployment, although drafts and tests can run."""
        return [one for one in self.warnings if isinstance(one, Refusal)]


@dataclass(frozen=True, slots=True)
class ParsedRepository:
    """A repository parsed without an environment. Invalid processes are omitted."""

    definitions: Mapping[ProcessName, ProcessDefinition]
    files: Mapping[ProcessName, tuple[str, ...]]
    """The files that a version of each process would contain."""
    tables: Mapping[str, Table]
    findings: tuple[Finding, ...]
    warnings: tuple[Finding, ...]
    by_file: Mapping[str, ParsedProcess] = field(default_factory=dict)
    connectors: Mapping[str, Component] = field(default_factory=dict)
    """The connector of each connection, by the connection's name."""

    def refusals(self) -> list[Finding]:
        """Return the `refusals` of all processes."""
        return [error for process in self.by_file.values() for error in process.refusals]


@dataclass(frozen=True, slots=True)
class Environment:
    """A deployment target: expression values, connection settings, trigger switches and routes."""

    name: str
    values: Mapping[str, Any] = field(default_factory=dict)
    connections: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    triggers: Mapping[str, bool] = field(default_factory=dict)
    routes: Mapping[str, Any] = field(default_factory=dict)
    """The notification routes, in the stored form that `routes_from_settings` reads."""
    record_documents: Mapping[str, bool] = field(default_factory=dict)
    """Whether to record samples of step outputs, by process. The key `*` gives the default."""
    sites: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)
    """The `values`, `connections` and `triggers` that differ at a site, by the site's name."""
    key_tables: tuple[str, ...] = ()
    """The key tables that processes may use; empty if they may use any."""
    draft_writes: bool | None = None
    """Whether a draft's step may write to a real system; None if the file leaves it out."""
    require_replay: bool | None = None
    """Whether each change is replayed before it is deployed; None if the file leaves it out."""
    strict: bool | None = None
    """Whether coded warnings refuse a new version; None if the file leaves it out."""

    def records_documents(self, process: str) -> bool:
        """Return whether executions of the process record samples of their steps' outputs."""
        return self.record_documents.get(process, self.record_documents.get("*", False))

    @property
    def expression_value(self) -> dict[str, Any]:
        """The value of `$environment` in expressions, with the keys `name` and `values`."""
        return {"name": self.name, "values": dict(self.values)}


@dataclass(frozen=True, slots=True)
class Connection:
    """A connection with its settings for one environment."""

    name: str
    connector: Component
    config: Config
    gate: GatePolicy = NO_GATE

    @property
    def spec(self) -> ConnectorSpec:
        """The declaration of its connector."""
        return cast("ConnectorSpec", self.connector.spec)

    @property
    def credentials(self) -> tuple[str, ...]:
        """The secret references that it uses, such as `crm-token`, `env:NAME` or `file:PATH`."""
        return tuple(
            self.config.text(name)
            for name, declared in self.connector.spec.fields.items()
            if declared.kind is FieldKind.CREDENTIAL and self.config.has(name)
        )

    def client(self, credential: Callable[[str], str]) -> Connector:
        """Create an unopened client. `credential` resolves a reference to its secret."""
        instance: Connector = self.connector.build(self.config, credential)
        return instance


@dataclass(frozen=True, slots=True)
class ProcessStamper:
    """Evaluates `concurrency.by` and `track` on the first document of a submission.

    The trigger's own input checks apply only to submissions that came through that trigger.
    """

    options: Options
    environment: Environment
    process: ProcessName
    version: VersionId
    limits: Limits
    trigger: Any = None
    """The trigger's component instance."""
    default_order: DefaultOrder = "none"
    may_reorder: bool = False
    sharing: MessageSharing = "none"
    key_kept_ms: int = 0
    reruns_at_once: bool = False
    ignores_body: bool = False
    _admits: bool = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        # Checking a protocol is slow, and a batch needs a stamp for each of its messages.
        object.__setattr__(self, "_admits", isinstance(self.trigger, AdmittingTrigger))

    def stamp(self, documents: Sequence[Document], *, now_ms: int) -> Stamp:
        """Compute a submission's concurrency key, tracked values and idempotency key.

        All are empty if there are no documents. Raises a `StepError` that names the field. Its
        class is `data` if a value cannot be used as a string and `limit` if it is too long.
        """
        if not documents:
            return Stamp()
        first = documents[0]
        names = self._names(first, now_ms)
        idempotency_key = ""
        if self._admits and TRIGGER_PROPERTY in first.properties:
            idempotency_key = self.trigger.admit(first, names)
        by, track = self.options.concurrency_by, self.options.track
        key = by.text(first, names) if by else ""
        values = track.values(first, names) if track else {}
        if isinstance(first.value, list):  # The record journal has the key of each item.
            values = {name: one for name, one in values.items() if not isinstance(one, list)}
        texts = _tracked_strings(values)
        limits = self.limits
        _check_length("options.concurrency.by", key, "concurrency_key_length_max", limits)
        for name, text in texts.items():
            _check_length(f"options.track.{name}", text, "track_value_length_max", limits)
        window_ms = self.options.dedup_window_ms or limits.dedup_window_ms
        return Stamp(
            key,
            texts,
            idempotency_key,
            self.default_order,
            self.may_reorder,
            window_ms,
            self.sharing,
        )

    def readable_keys(self, record: Document, *, now_ms: int) -> dict[str, str]:
        """Return those business keys that a failed record still has."""
        track, names, keys = self.options.track, self._names(record, now_ms), {}
        for name, expression in track.items.items() if track else ():
            with suppress(StepError):
                if isinstance(value := expression.value(record, names), str | int | float):
                    keys[name] = str(value)
        return keys

    def _names(self, document: Document, now_ms: int) -> Names:
        return Names(
            trigger=document.properties.get(TRIGGER_PROPERTY),
            execution={"process": self.process, "version": self.version},
            environment=self.environment.expression_value,
            now_ms=now_ms,
        )


def _check_length(field: str, text: str, limit: str, limits: Limits) -> None:
    # Every voter keeps these values in memory until the execution finishes.
    allowed: int = getattr(limits, limit)
    if len(text) > allowed:
        message = (
            f"{field} returned {len(text)} characters, which exceeds the limit of {allowed} "
            f"({limit})"
        )
        raise StepError(message, error_class=ErrorClass.LIMIT, field=field, limit=limit)


def _tracked_strings(values: Mapping[str, Any]) -> dict[str, str]:
    strings: dict[str, str] = {}
    for name, value in values.items():
        if value is NOTHING or isinstance(value, dict | list):
            raise data_error(f"options.track.{name} must return a string or a number", field=name)
        if value is not None:
            strings[name] = value if isinstance(value, str) else str(value)
    return strings


@dataclass(frozen=True, slots=True)
class RunnableProcess:
    """A version opened for one environment, with everything a worker needs to run it."""

    definition: ProcessDefinition
    version: VersionId
    environment: Environment
    connections: Mapping[str, Connection]
    tables: Mapping[str, Table]
    stamper: ProcessStamper
    hold: str = ""
    """Why the version must not run until a new one replaces it, or "" if it may run."""


def _is_pure(definition: ProcessDefinition) -> bool:
    """Return whether every step, including those of called processes, only computes.

    A run of such a process leaves no trace if its result is discarded.
    """
    return all(_is_pure_step(step) for step in definition.all_steps())


def _only_reads(steps: Sequence[StepNode]) -> bool:
    impure = [step for step in steps if not _is_pure_step(step)]
    return bool(impure) and all(map(_is_plain_read, impure))


def _is_plain_read(step: StepNode) -> bool:
    """Return whether the step reads through a connection and keeps no state in the cluster.

    Declaring a write as `effect: pure` does not count.
    """
    return (
        step.kind == "operation"
        and bool(step.connections)
        and step.effect is step.component.effect is Effect.PURE
        and not (step.spec.inside or step.spec.waits or step.undo)
        and step.capabilities.cursor is None
    )


def _is_pure_step(step: StepNode) -> bool:
    starts_children = step.capabilities.spread
    may_wait = starts_children or step.retries_body
    # A subclass inherits `is_quick`, but may do anything.
    is_quick = step.capabilities.is_quick and step.follows_conventions
    return is_quick and not step.connections and not may_wait
