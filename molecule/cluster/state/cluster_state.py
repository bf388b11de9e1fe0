"""The replicated state in each voter's memory: nodes, deployments, executions and triggers.

Payloads are stored elsewhere. Only the state machine changes this state; all other code reads it.
The indexes at the end of `ClusterState` are rebuilt from the tables and are never part of a
snapshot.
"""

from collections import OrderedDict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from molecule.cluster.state.due_times import DueTimes
from molecule.cluster.state.execution import (
    NO_EPOCH,
    NO_INCARNATION,
    NO_NODE,
    NO_TOKEN,
    Baseline,
    EndedExecution,
    Execution,
    PayloadSummary,
)
from molecule.cluster.state.key_index import KeyIndex
from molecule.cluster.state.keyed_store import KeyedStore
from molecule.cluster.state.records.access import (
    ATTACHMENT_KIND,
    DETACHED_KIND,
    SITES_ONLY_KIND,
    AccessRecords,
)
from molecule.cluster.state.records.alert import Alerts
from molecule.cluster.state.records.collection import Collection
from molecule.cluster.state.records.concurrency_key import KeyHold, KeyName, Straggler
from molecule.cluster.state.records.connection import Connection
from molecule.cluster.state.records.credential import Credential, CredentialName
from molecule.cluster.state.records.dead_letter import DeadLetterRecord
from molecule.cluster.state.records.failover_report import FailoverReport
from molecule.cluster.state.records.held_resources import Leftovers
from molecule.cluster.state.records.key_table import Claim, KeySet, KeyTable, TableName
from molecule.cluster.state.records.listener import Listener
from molecule.cluster.state.records.node_admission import Admission, JoinToken
from molecule.cluster.state.records.operator_controls import OperatorControls
from molecule.cluster.state.records.queue_item import ItemKey, ItemQueue, QueueName
from molecule.cluster.state.records.quota import Usage
from molecule.cluster.state.records.repair import RepairRecord
from molecule.cluster.state.records.restore import (
    FIRST_GENERATION,
    NO_BACKUP,
    NOT_ARCHIVED,
    ArchivedRange,
    Backup,
    Generation,
    RestoreHold,
    VerifyPeriod,
)
from molecule.cluster.state.records.retained_documents import DocumentUse, RetainedExecution
from molecule.cluster.state.records.upgrade import Upgrade
from molecule.cluster.state.records.write_log import WriteLog
from molecule.cluster.state.replicated_limits import Bounds
from molecule.model.alerting.deadline import Breaches, Deadline
from molecule.model.encoding.audit_chain import AuditChain
from molecule.model.naming.idempotency_keys import BatchItem
from molecule.model.naming.ids import (
    Digest,
    Epoch,
    ExecutionId,
    GroupId,
    Incarnation,
    LetterId,
    NodeId,
    ProcessName,
    Token,
    VersionId,
)
from molecule.model.naming.locations import DEFAULT_LOCATION
from molecule.model.runtime.execution_states import ExecutionState, WaitReason
from molecule.model.runtime.retention_classes import DOCUMENT_CLASSES, RetentionClass
from molecule.model.runtime.versions import process_sites
from molecule.model.settings.connection_gate_policy import GatePolicy

RULES_VERSION: Final = 13
"""The newest rules version that this software supports.

When a rule changes, the code for its old behaviour is kept. A state follows the rules version
recorded in its log, so that older journals replay unchanged.
"""
OLDEST_LIVE_RULES: Final = 12
"""The rules version of the last release, which is the oldest one under which a cluster works.

A node only replays a log of older rules, and activates this version before it starts its services.
"""
_FIRST_RULES: Final = 1
TOTALS: Final = ("accepted", "moved", "late_words", "quarantined", "dead_letters", "in_doubt")
"""Cumulative counters for metrics. `accepted` is one side of the conservation check."""

Labels = dict[str, str]


@dataclass(frozen=True, slots=True)
class Locations:
    """The active and the standby location. Both are empty until the first standby node joins."""

    active: str = ""
    standby: str = ""
    switchover_index: int = 0
    """Log index at which the unfinished switchover to `active` started; 0 if there is none."""


@dataclass(slots=True)
class Node:
    """A registered cluster member. Only the state machine changes it."""

    id: NodeId
    life: str
    incarnation: Incarnation
    labels: Labels
    zone: str
    slots: int
    rpc_address: str
    http_address: str
    software: str
    voter: bool
    registered_at_ms: int
    signs: bool = False
    """True if the node has the private key of the cluster's certificate authority."""
    witness: bool = False
    """True if the node is a voter that runs no work."""
    location: str = DEFAULT_LOCATION
    standby: bool = False
    """True if the node is in the standby location, so that it gets no work and no vote."""
    is_up: bool = True
    is_draining: bool = False
    is_unreachable: bool = False
    """True while the node's links are lost but it has not been declared lost."""
    health_cause: str = ""
    """While the node is out of service as unhealthy: `workers`, `disk` or `clock`."""
    health_detail: str = ""
    unreachable_connections: dict[str, str] = field(default_factory=dict)
    """The error of each connection (ENVIRONMENT/NAME) that only other nodes can reach."""
    lost_at_ms: int = 0
    lost_reason: str = ""
    past_lives: tuple[str, ...] = ()
    drain_life: str = ""
    """While the node drains for a shutdown, the id (`life`) of the node process that is stopping.
    Empty if an operator started the drain.
    """
    drain_at_ms: int = 0
    drain_until_ms: int = 0
    drain_actor: str = ""
    drain_index: int = 0
    """Log index of the command that started the drain; 0 if the node is not draining."""
    installed: tuple[str, ...] = ()
    """The node's extras and extensions. A node that reports none is assumed to have all."""
    duplicate_at_ms: int = 0
    duplicate_location: str = ""
    """The host and data directory of the last process that was refused this node's ID."""
    is_damaged: bool = False
    """True if the voter has stopped because its keyed store is damaged, until it is replaced."""
    held: dict[ExecutionId, None] = field(default_factory=dict)
    """Executions assigned to the node, in fencing token order; rebuilt when a snapshot is
    loaded.
    """

    @property
    def runs_work(self) -> bool:
        """True unless the node's role rules out work, whatever its health."""
        return not (self.witness or self.standby)

    @property
    def is_schedulable(self) -> bool:
        """True if the node may be assigned work."""
        return self.is_up and not (
            self.is_draining
            or self.witness
            or self.standby
            or self.is_unreachable
            or self.health_cause
        )

    @property
    def slots_free(self) -> int:
        """The number of additional executions that the node can take now."""
        return self.slots - len(self.held) if self.is_schedulable else 0


DeploymentName = tuple[str, ProcessName]


class Subscription(NamedTuple):
    """A `process` trigger's subscription: the watched process and its final states, sorted."""

    process: ProcessName
    states: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Version:
    """An immutable deployed copy of a process, as far as the state machine and planner need it."""

    process: ProcessName
    id: VersionId
    failover: str
    keyed: bool
    concurrency_limit: int
    timeout_ms: int
    crash_budget: int
    priority: int
    require: Labels
    prefer: Labels
    has_trigger: bool
    on_dead_letter: str
    tracked: bool
    hold_for_ms: int
    isolation: str
    """`shared`, or `process` to give each attempt a dedicated worker."""
    overlap: str
    """`allow`, `queue`, `skip` or `replace`: how a submission treats an unfinished execution."""
    on_park: str
    """`block` or `pass`: whether a parked execution keeps its concurrency key."""
    share: int
    zone: str
    spread: str
    package: PayloadSummary
    put_at_ms: int
    actor: str
    expires_ms: int = 0
    """Executions that have not started this long after acceptance expire; 0 means no limit."""
    dedup_window_ms: int = 0
    """How long idempotency keys are remembered after completion; 0 means the cluster default."""
    listener: Listener | None = None
    gates: tuple[GatePolicy, ...] = ()  # one per connection that the version uses
    durability: str = "durable"  # or `volatile`: executions bypass the log
    hearing: Subscription | None = None
    retain_ms: int = 0  # after completion; 0: only cluster-wide retention applies
    deadline: Deadline | None = None
    requires: tuple[str, ...] = ()  # the extras and extensions that its components need
    is_pure: bool = False  # its steps only compute
    fast_failover: bool = False  # executions leave an unreachable node before its lease expires
    traits: tuple[str, ...] = ()  # see `version_traits.py`
    number: int = 0  # 0 if the version is stored without one; see `version_numbers.py`


@dataclass(frozen=True, slots=True)
class Environment:
    """An environment that holds deployments; its settings are stored as a payload."""

    name: str
    digest: str
    settings: PayloadSummary
    put_at_ms: int
    actor: str
    drivers: Labels = field(default_factory=dict)
    """The extra that each database connection needs, which depends on its address."""
    failure_routes: Labels = field(default_factory=dict)
    """The processes whose failures each route receives, separated by spaces; empty means all."""


@dataclass(frozen=True, slots=True)
class Pause:
    """An operator's pause of a process: no execution starts until it is resumed."""

    at_ms: int
    actor: str
    reason: str
    index: int = 0  # log index of the pause command
    mode: str = ""  # `freeze` or `stop`; empty: running executions continue


@dataclass(frozen=True, slots=True)
class FormerVersion:
    """A previously active version, with when and by whom it was activated."""

    version: VersionId
    activated_at_ms: int
    actor: str


@dataclass(frozen=True, slots=True)
class Deployment:
    """The active version of a process in an environment."""

    environment: str
    process: ProcessName
    version: VersionId
    trigger_on: bool
    activated_at_ms: int
    actor: str
    pause: Pause | None = None
    trigger_since_ms: int = 0  # continuously enabled since this time; 0: disabled
    replaced: str = ""  # the version that was active immediately before this one
    former: tuple[FormerVersion, ...] = ()
    """Rollback targets, newest first."""
    purged_before_ms: int = 0  # this process's own retention cutoff (option `retain`)
    due_ms: int = 0  # next time-of-day deadline, as computed by the leader; 0: none
    breaches: tuple[Breaches, ...] = ()
    interval_since_ms: int = 0  # the last acceptance or breach; 0 without `deadline.every`
    held: RestoreHold | None = None  # set by a restore
    repeats: int = 0  # the generation for which an operator allowed effects to repeat
    deleted_at_ms: int = 0
    verify_period: VerifyPeriod | None = None  # set by the release after a restore
    keys_lost_at_ms: int = 0
    """The end of a data-loss window whose record keys are missing; 0 if the keys are trusted."""
    first_run_until_ms: int = 0
    """When the first complete run after that window ended; `INSTANT_MS_MAX` until then."""
    versions_lost_at_ms: int = 0
    """As `keys_lost_at_ms`, for a window that has kept the keys but lost the source versions."""

    @property
    def is_deleted(self) -> bool:
        """True if the process was undeployed. Only executions accepted earlier still run."""
        return self.deleted_at_ms > 0


@dataclass(frozen=True, slots=True)
class TriggerAssignment:
    """The node that runs a deployment's trigger, and the fencing token of that assignment."""

    environment: str
    process: ProcessName
    version: VersionId
    node: NodeId
    incarnation: Incarnation
    token: Token
    assigned_at_ms: int


@dataclass(slots=True)
class TriggerIndex:
    """The trigger assignments by fencing token and by node, and the triggers that have none."""

    by_token: dict[int, TriggerAssignment] = field(default_factory=dict)
    by_node: dict[NodeId, dict[DeploymentName, TriggerAssignment]] = field(default_factory=dict)
    unassigned: dict[DeploymentName, None] = field(default_factory=dict)
    """The enabled triggers without a node, including those that are paused or held."""


@dataclass(slots=True)
class Group:
    """The executions created by one trigger event. Only the state machine changes it."""

    id: GroupId
    environment: str
    process: ProcessName
    name: str = ""
    through: int = 0
    closed: bool = False
    rejected: int = 0
    accepted: int = 0
    open: int = 0
    completed: int = 0
    failed: int = 0
    cancelled: int = 0
    dead_letters: int = 0
    next_ms: int = 0  # for a schedule, the next time it fires

    @property
    def is_done(self) -> bool:
        """True once the event has been read completely and all its executions have finished."""
        return self.closed and self.open == 0


class Lane(NamedTuple):
    """The key of a FIFO queue of assignable executions that the same nodes can run."""

    priority: int
    returned: bool
    """True for executions resuming after a failover or wait; they precede new ones of their
    process.
    """
    environment: str
    process: ProcessName
    version: VersionId


@dataclass(slots=True)
class Share:
    """A process's fair-share scheduling counters, such as the slots that it is using.

    Its virtual time counts only assignments since this replica started.
    """

    open: int = 0  # unfinished executions
    held: int = 0
    token_last: Token = NO_TOKEN
    virtual_time: int = 0
    """Fair-share virtual time. Each assignment adds an amount inversely proportional to the
    process's weight, and the process with the lowest value is scheduled first.
    """


VersionName = tuple[ProcessName, VersionId]
Ids = OrderedDict[ExecutionId, None]


@dataclass(slots=True)
class ClusterState:
    """The whole replicated state at one log index. Only the state machine may change it."""

    index: int = 0
    time_ms: int = 0  # cluster time: the timestamp of the last entry, never decreasing
    set_forward_ms: int = 0
    """How far this epoch's leader has stepped cluster time forward beyond elapsed time."""
    rules_version: int = _FIRST_RULES
    generation: Generation = FIRST_GENERATION
    backup: Backup = NO_BACKUP
    archived: ArchivedRange = NOT_ARCHIVED
    locations: Locations = field(default_factory=Locations)
    upgrades: dict[int, Upgrade] = field(default_factory=dict)  # by rules version
    alerts: Alerts = field(default_factory=Alerts)
    epoch: Epoch = NO_EPOCH
    leader: NodeId = NO_NODE
    bounds: Bounds = field(default_factory=Bounds)
    claim_former: NodeId = NO_NODE
    """The leader before the latest leadership claim. `claim_at_ms` is the time of that claim, and
    `claim_leaderless_ms` is how long the cluster had no leader.
    """
    claim_at_ms: int = 0
    claim_leaderless_ms: int = 0
    lease_hold_ms: int = 0
    """The longest lease duration, including its safety margin, that the current leader grants or
    that may remain from an earlier leader.
    """
    former_leases: tuple[tuple[int, int], ...] = ()
    """Leases of earlier leaders: (lease plus margin, cluster time until which one may be valid)."""
    token_last: Token = NO_TOKEN
    incarnation_last: Incarnation = NO_INCARNATION
    serial_last: int = 0

    totals: dict[str, int] = field(default_factory=lambda: dict.fromkeys(TOTALS, 0))
    counts: dict[ExecutionState, int] = field(
        default_factory=lambda: dict.fromkeys(ExecutionState, 0)
    )
    """Number of executions in each state. Counts of final states are cumulative."""

    nodes: dict[NodeId, Node] = field(default_factory=dict)
    join_tokens: dict[str, JoinToken] = field(default_factory=dict)
    admissions: dict[NodeId, Admission] = field(default_factory=dict)
    versions: dict[VersionName, Version] = field(default_factory=dict)
    versions_of: dict[ProcessName, dict[VersionId, None]] = field(default_factory=dict)
    """The stored versions of each process, in no particular order."""
    environments: dict[str, Environment] = field(default_factory=dict)
    deployments: dict[DeploymentName, Deployment] = field(default_factory=dict)
    triggers: dict[DeploymentName, TriggerAssignment] = field(default_factory=dict)
    executions: dict[ExecutionId, Execution] = field(default_factory=dict)
    ended: OrderedDict[ExecutionId, EndedExecution] = field(default_factory=OrderedDict)
    groups: dict[GroupId, Group] = field(default_factory=dict)
    documents: dict[Digest, DocumentUse] = field(default_factory=dict)
    losses: dict[str, FailoverReport] = field(default_factory=dict)
    """Failover reports of lost node incarnations, oldest first."""
    key_holds: dict[KeyName, KeyHold] = field(default_factory=dict)
    """Concurrency keys that are blocked until their dead letters are resolved."""
    stragglers: dict[ExecutionId, Straggler] = field(default_factory=dict)
    leftovers: dict[ExecutionId, Leftovers] = field(default_factory=dict)
    retained: dict[RetentionClass, OrderedDict[ExecutionId, RetainedExecution]] = field(
        default_factory=lambda: {name: OrderedDict() for name in DOCUMENT_CLASSES}
    )
    """Finished executions that reference documents, by retention class, in completion order."""
    retained_of: dict[DeploymentName, Ids] = field(default_factory=dict)
    """The retained executions that have a per-process cutoff, by process, in completion order."""
    retained_groups: dict[tuple[RetentionClass, str, str], Ids] = field(default_factory=dict)
    """All retained executions by class, environment and process, in completion order."""
    horizons: dict[RetentionClass, int] = field(
        default_factory=lambda: dict.fromkeys(RetentionClass, 0)
    )
    """Retention cutoffs: data of executions that finished before this cluster time is purged."""
    letters: dict[LetterId, DeadLetterRecord] = field(default_factory=dict)
    """Resolved dead letters, and open ones that reference stored documents."""
    controls: OperatorControls = field(default_factory=OperatorControls)
    letters_purged_index: int = 0
    """The highest log index at which a since-purged dead letter was resolved."""

    connections: dict[tuple[str, str], Connection] = field(default_factory=dict)
    """Connections by environment and name."""

    credentials: dict[CredentialName, Credential] = field(default_factory=dict)
    access: AccessRecords = field(default_factory=AccessRecords)
    audit: AuditChain = field(default_factory=AuditChain)
    credentials_version: int = 0
    """Counter of credential changes. The next credential that is set gets the next number."""

    keyed: KeyedStore = field(default_factory=KeyedStore, compare=False)

    keys_forgotten: dict[DeploymentName, int] = field(default_factory=dict)
    """Timestamped idempotency keys created up to this time may have been forgotten and are rejected
    as too old.
    """
    batches_forgotten: dict[DeploymentName, BatchItem] = field(default_factory=dict)
    """The same limit for the keys of batches. It includes a position, so that a long batch can
    continue after its first keys were forgotten.
    """

    keys: KeyIndex = field(default_factory=KeyIndex)
    lanes: dict[Lane, Ids] = field(default_factory=dict)
    key_queues: dict[KeyName, Ids] = field(default_factory=dict)
    """Executions that hold or await each concurrency key, in commit order. The first ones
    hold it.
    """
    shared_attempts: dict[ExecutionId, dict[ExecutionId, Execution]] = field(default_factory=dict)
    """The requests that share the attempt of each carrier."""
    key_stragglers: dict[KeyName, dict[ExecutionId, None]] = field(default_factory=dict)
    """Stragglers by concurrency key, which may be empty. Each counts against the key's limit."""
    straggler_ends: DueTimes = field(default_factory=DueTimes)
    """Stragglers whose owner has stopped, by the time at which their last request can no longer be
    in flight.
    """
    shares: dict[DeploymentName, Share] = field(default_factory=dict)
    usage: dict[str, Usage] = field(default_factory=dict)
    """The counters for quotas, by environment."""
    turn: int = 0
    """The fair-share virtual time of the last scheduled process. A process that was idle resumes
    from this value, so idling earns no credit.
    """
    parked: Ids = field(default_factory=OrderedDict)
    waits: DueTimes = field(default_factory=DueTimes)
    standby_waits: DueTimes = field(default_factory=DueTimes)
    """Waits that also last until the standby is reachable, so the planner does not see them."""
    deadlines: DueTimes = field(default_factory=DueTimes)
    holds: DueTimes = field(default_factory=DueTimes)
    """Executions that wait for a specific node (failover `hold`), by the time they stop waiting."""
    expiries: DueTimes = field(default_factory=DueTimes)  # executions that have not started
    key_tables: dict[TableName, KeyTable] = field(default_factory=dict)
    key_removed_at_ms: dict[TableName, int] = field(default_factory=dict)
    """When each table last lost a row or a unique key, which a replay could otherwise not know."""
    claims: dict[str, Claim] = field(default_factory=dict)
    tables_bytes: dict[str, int] = field(default_factory=dict)
    stored_tables_bytes: dict[str, int] = field(default_factory=dict)
    """The size of the rows in the keyed store, by environment. `tables_bytes` has the others."""
    claim_ends: list[tuple[int, str]] = field(default_factory=list)
    subscribers: dict[DeploymentName, tuple[DeploymentName, ...]] = field(default_factory=dict)
    """Subscribers of each process, as computed by `subscriptions.build_index`."""
    routes: dict[tuple[str, str, str], ProcessName] = field(default_factory=dict)
    """The process with the enabled listener for each environment, method and path pattern."""
    trigger_index: TriggerIndex = field(default_factory=TriggerIndex)
    item_queues: dict[QueueName, ItemQueue] = field(default_factory=dict)
    item_keys: dict[tuple[str, ItemKey], dict[str, int]] = field(default_factory=dict)
    """By environment and ordering key, how many unfinished executions each process has for items
    of that key. Leftovers count under an empty process name.
    """
    retries: dict[str, dict[ExecutionId, None]] = field(default_factory=dict)
    """The unfinished retries and redrives of each origin, in acceptance order."""
    items_bytes: dict[str, int] = field(default_factory=dict)
    """Total size of all queues, by environment."""
    baselines: dict[tuple[str, ProcessName, str], Baseline] = field(default_factory=dict)
    """The set of documents that each `diff` step compares against, by environment, process and
    step.
    """
    key_sets: dict[str, dict[str, KeySet]] = field(default_factory=dict)
    """The claim sets and read records, by group and name."""
    held_key_sets: dict[ExecutionId, dict[tuple[str, str], None]] = field(default_factory=dict)
    """The groups and names of the claim sets of each unfinished execution."""
    key_set_ends: list[tuple[int, str, str]] = field(default_factory=list)
    """A heap of the expiry times of `key_sets`."""
    collections: dict[QueueName, Collection] = field(default_factory=dict)
    collection_ends: list[tuple[int, QueueName]] = field(default_factory=list)
    """When each list that a `collect` step is building times out, earliest first."""
    write_logs: dict[DeploymentName, WriteLog] = field(default_factory=dict)
    repairs: OrderedDict[str, RepairRecord] = field(default_factory=OrderedDict)
    """The repairs of finished executions, least recently changed first."""
    resolved_letters: OrderedDict[LetterId, None] = field(default_factory=OrderedDict)
    """Resolved dead letters, in order of resolution."""
    windows: dict[int, Ids] = field(default_factory=dict)
    """Finished executions by the deduplication window of their version, in completion order."""

    def __post_init__(self) -> None:
        self.keys.store = self.keyed

    def waits_of(self, reason: str) -> DueTimes:
        """Return the index of the executions that wait for this reason."""
        return self.standby_waits if reason == WaitReason.STANDBY else self.waits

    def runs_here(self, environment: str, process: str = "") -> bool:
        """Return False if this cluster is a hub that leaves the environment or process to sites."""
        return self.would_run_here(environment, self._active_traits(environment, process))

    def would_run_here(self, environment: str, traits: Iterable[str]) -> bool:
        """Return whether this cluster would run a version with these traits in the environment."""
        get = self.access.get
        if get(SITES_ONLY_KIND, environment) is not None:
            return False
        has_sites = get(ATTACHMENT_KIND, environment) or get(DETACHED_KIND, environment)
        return not has_sites or process_sites.includes(traits)

    def runs_at(self, environment: str, process: str, site: str) -> bool:
        """Return whether a process runs at a site to which its environment is attached."""
        return process_sites.includes(self._active_traits(environment, process), site)

    def _active_traits(self, environment: str, process: str) -> tuple[str, ...]:
        active = self.deployments.get((environment, ProcessName(process)))
        version = self.versions.get((active.process, active.version)) if active else None
        return version.traits if version else ()

    def deployed_in(self, environment: str) -> list[Deployment]:
        """Return the deployments of an environment that are not deleted, sorted by process."""
        return [
            deployment
            for name in sorted(self.deployments)
            if name[0] == environment and not (deployment := self.deployments[name]).is_deleted
        ]
