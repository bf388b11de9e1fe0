"""Define every read and action that the gateway can request from the node process.

An API route sends an operation through `ApiContext`. On the node, one method handles it, marked
with a decorator from `molecule.node.operation_handlers`.

Invariant: operation names and argument keys are part of the protocol between a gateway and a node,
which may run different releases. Never rename or reuse one.
"""

from dataclasses import KW_ONLY, dataclass
from typing import Any, Final, Generic, NotRequired, TypedDict, TypeVar

from molecule.model.operation_scopes import Scope

ArgumentsT = TypeVar("ArgumentsT")

PUBLIC: Final = "public"
"""Marks an operation that needs no credentials, such as signing in."""
SIGNED_IN: Final = "signed-in"
"""Marks an operation that any authenticated caller may request. Its handler checks the rest."""

SUBMIT: Final = "execution.submit"
"""The permission to start or retry an execution, which has its own call and no `Operation`."""
USE_CONNECTION: Final = "connection.use"
"""The permission to deploy or dry-run a process that uses a connection, or to change it."""


@dataclass(frozen=True, slots=True)
class Operation:
    """The properties that reads and actions have in common."""

    name: str
    """The name on the wire: `ReadRequest.resource` or `ActRequest.action`."""
    _: KW_ONLY
    permission: str
    """The permission that the caller needs, such as `execution.cancel`; `PUBLIC`; `SIGNED_IN`."""
    scope: Scope = Scope.CLUSTER
    """The resource for which the caller needs the permission."""
    redact: bool | None = None
    """Whether the response can hold payloads, keys or errors that quote them.

    A test requires every operation to set this. Only False exempts a response from redaction.
    """
    needs_worker: bool = False
    """Whether a worker must process files for the operation, which extends its timeout."""
    internal: bool = False
    """Whether the gateway sends this on its own behalf, so that it needs no API token.

    `GatewayService` answers these operations itself, before it authenticates the caller.
    """


@dataclass(frozen=True, slots=True)
class ReadOperation(Operation):
    """A request for a resource, given its name and query parameters. It is always safe to retry."""

    _: KW_ONLY
    whole_list: bool = False
    """Whether the handler returns every item, leaving `limit` and `cursor` to the query router."""


@dataclass(frozen=True, slots=True)
class ActionOperation(Operation, Generic[ArgumentsT]):
    """A request to act on a named resource, with arguments that are sent as a JSON object."""

    arguments: type[ArgumentsT]
    """The `TypedDict` of the arguments. The route validates their values."""
    _: KW_ONLY
    idempotent: bool
    """Whether the gateway may send the action again after an unknown outcome."""
    idempotent_with: str = ""
    """An argument that makes the action idempotent if the caller provides it."""


class NoArguments(TypedDict):
    """The arguments of an action that needs at most the name of its resource."""


class ReasonArguments(TypedDict, total=False):
    """The operator's reason for a change, which is recorded in the history."""

    reason: str


# Requests of the gateway itself


class ListenerRequestArguments(TypedDict):
    """A request to a listener that has its own authentication. The body is sent as a file."""

    environment: str
    listener: str
    headers: dict[str, str]


GET_HEALTH = ReadOperation("health", internal=True, permission=PUBLIC, redact=False)
GET_METRICS = ReadOperation("metrics", internal=True, permission="metrics.read", redact=False)
LIST_LISTENERS = ReadOperation("listeners", internal=True, permission=PUBLIC, redact=False)
GET_CHANGE_FEED = ReadOperation("change_feed", internal=True, permission=PUBLIC, redact=False)
AUTHENTICATE_LISTENER_REQUEST = ActionOperation(
    "admit",
    ListenerRequestArguments,
    idempotent=True,
    internal=True,
    permission=PUBLIC,
    redact=False,
)

# Deployments and versions


class ApplyArguments(TypedDict, total=False):
    """The options for applying files to an environment."""

    settings_only: bool
    prune: bool
    process: str
    instead_of: str
    trigger_on: bool
    folders: list[dict[str, str]]
    """For a deployment from a hub: the version of each process to build from each folder."""


class ActivationArguments(ReasonArguments, total=False):
    """The version to activate, and the version that the caller expects it to replace."""

    version: str
    instead_of: str


class PromoteArguments(ActivationArguments):
    """The source and target environments of a promotion."""

    from_environment: str
    environment: str


class RollbackArguments(ActivationArguments, total=False):
    """The environment in which to roll back."""

    environment: str


GET_VERSION = ReadOperation(
    "version", permission="version.read", scope=Scope.ANY_DEPLOYMENT, redact=False
)
EXPORT_FILES = ReadOperation(
    "sources", needs_worker=True, permission="process.export", scope=Scope.ENVIRONMENT, redact=False
)
# Versions are identified by content, so applying is idempotent.
APPLY = ActionOperation(
    "apply",
    ApplyArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.apply",
    scope=Scope.PART_OF_ENVIRONMENT,
    redact=False,
)
PLAN_APPLY = ActionOperation(
    "plan_apply",
    ApplyArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.plan",
    scope=Scope.PART_OF_ENVIRONMENT,
    redact=False,
)
PROMOTE = ActionOperation(
    "promote",
    PromoteArguments,
    idempotent=False,
    needs_worker=True,
    permission="process.promote",
    scope=Scope.PROMOTION,
    redact=False,
)
ROLL_BACK = ActionOperation(
    "rollback",
    RollbackArguments,
    idempotent=False,
    needs_worker=True,
    permission="process.rollback",
    scope=Scope.PROCESS,
    redact=False,
)

# Processes


class ProcessArguments(ReasonArguments, total=False):
    """The environment of a process, which may be omitted if it is deployed in only one."""

    environment: str


class PauseArguments(ProcessArguments, total=False):
    """The options for pausing a process. `cancel` applies only to `STOP_PROCESS`."""

    cancel: bool


class LogLevelArguments(ProcessArguments, total=False):
    """A temporary log level and its duration."""

    level: str
    for_ms: int


class SettleKeyArguments(ProcessArguments, total=False):
    """The concurrency key to release."""

    concurrency_key: str


class DryRunArguments(TypedDict, total=False):
    """The version to run, its input documents and the simulated inputs of its steps."""

    environment: str
    version: str | None
    documents: list[Any]
    answers: dict[str, Any] | None
    signals: list[dict[str, Any]] | None
    tables: dict[str, dict[str, Any]] | None
    trigger: Any
    at: str | int | None


LIST_PROCESSES = ReadOperation(
    "processes", whole_list=True, permission="process.list", scope=Scope.FILTERED, redact=True
)
GET_PROCESS = ReadOperation(
    "process", permission="process.read", scope=Scope.ANY_DEPLOYMENT, redact=True
)
PAUSE_PROCESS = ActionOperation(
    "pause",
    PauseArguments,
    idempotent=True,
    permission="process.pause",
    scope=Scope.PROCESS,
    redact=True,
)
FREEZE_PROCESS = ActionOperation(
    "freeze",
    PauseArguments,
    idempotent=True,
    permission="process.freeze",
    scope=Scope.PROCESS,
    redact=True,
)
STOP_PROCESS = ActionOperation(
    "stop",
    PauseArguments,
    idempotent=False,
    permission="process.stop",
    scope=Scope.PROCESS,
    redact=True,
)
RESUME_PROCESS = ActionOperation(
    "resume",
    PauseArguments,
    idempotent=True,
    permission="process.resume",
    scope=Scope.PROCESS,
    redact=True,
)
SET_LOG_LEVEL = ActionOperation(
    "log_level",
    LogLevelArguments,
    idempotent=True,
    permission="process.log_level",
    scope=Scope.PROCESS,
    redact=True,
)
SETTLE_KEY = ActionOperation(
    "settle_key",
    SettleKeyArguments,
    idempotent=False,
    permission="process.settle_key",
    scope=Scope.PROCESS,
    redact=True,
)
DELETE_PROCESS = ActionOperation(
    "delete_process",
    ProcessArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.delete",
    scope=Scope.PROCESS,
    redact=False,
)
PLAN_DELETE_PROCESS = ActionOperation(
    "plan_delete_process",
    ProcessArguments,
    idempotent=True,
    needs_worker=True,
    permission="process.plan_delete",
    scope=Scope.PROCESS,
    redact=False,
)
# A dry run sends no effects.
DRY_RUN = ActionOperation(
    "dry_run",
    DryRunArguments,
    idempotent=True,
    permission="process.dry_run",
    scope=Scope.PROCESS,
    redact=True,
)

# Executions and approvals


class EffectAnswer(TypedDict):
    """An operator's answer for one in-doubt effect."""

    effect: str
    answer: str


class ResolveArguments(ReasonArguments, total=False):
    """Either an answer for each in-doubt effect, or one answer for `all`."""

    answers: list[EffectAnswer]
    all: str


class SignalArguments(TypedDict):
    """A signal and its idempotency key."""

    name: str
    key: str
    value: Any
    correlation: NotRequired[str]


class DecisionArguments(TypedDict):
    """The decision on an approval."""

    choice: str
    comment: NotRequired[str]


LIST_EXECUTIONS = ReadOperation(
    "executions", permission="execution.list", scope=Scope.FILTERED, redact=True
)
GET_EXECUTION = ReadOperation(
    "execution", permission="execution.read", scope=Scope.EXECUTION, redact=True
)
GET_TIMELINE = ReadOperation(
    "timeline", permission="execution.timeline", scope=Scope.EXECUTION, redact=True
)
GET_IN_DOUBT_REQUEST = ReadOperation(
    "in_doubt_request", permission="execution.read", scope=Scope.EXECUTION, redact=True
)
GET_STEPS = ReadOperation(
    "steps", permission="execution.timeline", scope=Scope.EXECUTION, redact=True
)
GET_PROGRESS = ReadOperation(
    "progress", permission="execution.read", scope=Scope.EXECUTION, redact=False
)
GET_DOCUMENTS = ReadOperation(
    "documents", permission="execution.read", scope=Scope.EXECUTION, redact=True
)
LIST_FAILURES = ReadOperation(
    "failures", permission="execution.list", scope=Scope.FILTERED, redact=True
)
GET_ACTIVITY = ReadOperation(
    "activity", permission="execution.list", scope=Scope.FILTERED, redact=False
)
EXPLAIN_EXECUTION = ReadOperation(
    "why", permission="execution.explain", scope=Scope.EXECUTION, redact=True
)
LIST_APPROVALS = ReadOperation(
    "approvals", permission="approval.list", scope=Scope.FILTERED, redact=True
)
GET_APPROVAL = ReadOperation(
    "approval", permission="approval.read", scope=Scope.APPROVAL, redact=True
)
CANCEL_EXECUTION = ActionOperation(
    "cancel",
    ReasonArguments,
    idempotent=False,
    permission="execution.cancel",
    scope=Scope.EXECUTION,
    redact=True,
)
RELEASE_EXECUTION = ActionOperation(
    "release",
    ReasonArguments,
    idempotent=False,
    permission="execution.release",
    scope=Scope.EXECUTION,
    redact=True,
)
FAIL_EXECUTION = ActionOperation(
    "fail",
    ReasonArguments,
    idempotent=False,
    permission="execution.fail",
    scope=Scope.EXECUTION,
    redact=True,
)
RESOLVE_EXECUTION = ActionOperation(
    "resolve",
    ResolveArguments,
    idempotent=False,
    permission="execution.resolve",
    scope=Scope.EXECUTION,
    redact=True,
)
SEND_SIGNAL = ActionOperation(
    "signal",
    SignalArguments,
    idempotent=True,
    permission="execution.signal",
    scope=Scope.EXECUTION,
    redact=True,
)
DECIDE_APPROVAL = ActionOperation(
    "decide",
    DecisionArguments,
    idempotent=True,
    permission="approval.decide",
    scope=Scope.APPROVAL,
    redact=True,
)

# Dead letters and bulk actions

RedriveArguments = TypedDict(
    "RedriveArguments",
    {
        "document": Any,
        "from": str,
        "version": str | None,
        "repeat": bool,
        "reason": str,
        "plan": bool,
    },
    total=False,
)


class BulkArguments(ReasonArguments, total=False):
    """The action to apply, the filter that selects its items, and its limits."""

    action: str
    filter: dict[str, str]
    plan: bool
    rate: str
    max: int | None
    options: dict[str, Any]
    id: str


LIST_DEAD_LETTERS = ReadOperation(
    "deadletters", permission="deadletter.list", scope=Scope.FILTERED, redact=True
)
GET_DEAD_LETTER = ReadOperation(
    "deadletter", permission="deadletter.read", scope=Scope.DEAD_LETTER, redact=True
)
# The payload guard also requires `payload.read`.
LIST_REJECTED_ROWS = ReadOperation(
    "rejected_rows", permission="deadletter.read", scope=Scope.EXECUTION, redact=True
)
LIST_BULK_ACTIONS = ReadOperation(
    "bulks", whole_list=True, permission="bulk.list", scope=Scope.FILTERED, redact=True
)
GET_BULK_ACTION = ReadOperation(
    "bulk", permission="bulk.read", scope=Scope.BULK_ACTION, redact=True
)
LIST_BULK_ITEMS = ReadOperation(
    "bulk_items", permission="bulk.items", scope=Scope.BULK_ACTION, redact=True
)
DISCARD_DEAD_LETTER = ActionOperation(
    "discard",
    ReasonArguments,
    idempotent=True,
    permission="deadletter.discard",
    scope=Scope.DEAD_LETTER,
    redact=True,
)
REDRIVE_DEAD_LETTER = ActionOperation(
    "redrive",
    RedriveArguments,
    idempotent=True,
    permission="deadletter.redrive",
    scope=Scope.DEAD_LETTER,
    redact=True,
)
# Without a client-supplied id, a retry would start a second bulk action.
START_BULK_ACTION = ActionOperation(
    "begin_bulk",
    BulkArguments,
    idempotent=False,
    idempotent_with="id",
    permission="bulk.start",
    scope=Scope.BULK_SELECTION,
    redact=True,
)
STOP_BULK_ACTION = ActionOperation(
    "stop_bulk",
    ReasonArguments,
    idempotent=True,
    permission="bulk.stop",
    scope=Scope.BULK_ACTION,
    redact=True,
)

# Connections and credentials


class OverrideArguments(ReasonArguments, total=False):
    """An override of a connection. `lever` is its kind, and the numbers are a rate limit."""

    lever: str
    limit: int
    per_ms: int


CredentialArguments = TypedDict("CredentialArguments", {"value": str, "if": NotRequired[str]})

LIST_CONNECTIONS = ReadOperation(
    "connections", whole_list=True, permission="connection.list", scope=Scope.FILTERED, redact=False
)
GET_CONNECTION = ReadOperation(
    "connection", permission="connection.read", scope=Scope.ENVIRONMENT, redact=False
)
LIST_CREDENTIALS = ReadOperation(
    "credentials", permission="credential.list", scope=Scope.FILTERED, redact=False
)
OVERRIDE_CONNECTION = ActionOperation(
    "steer",
    OverrideArguments,
    idempotent=True,
    permission="connection.override",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
TEST_CONNECTION = ActionOperation(
    "test_connection",
    NoArguments,
    idempotent=True,
    permission="connection.test",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
SET_CREDENTIAL = ActionOperation(
    "credential_set",
    CredentialArguments,
    idempotent=False,
    permission="credential.set",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
DELETE_CREDENTIAL = ActionOperation(
    "credential_delete",
    NoArguments,
    idempotent=False,
    permission="credential.delete",
    scope=Scope.ENVIRONMENT,
    redact=False,
)
REWRAP_CREDENTIALS = ActionOperation(
    "credential_wrap",
    NoArguments,
    idempotent=True,
    permission="credential.rewrap",
    scope=Scope.ENVIRONMENT,
    redact=False,
)

# Key tables, queues and triggers

RowArguments = TypedDict(
    "RowArguments", {"value": Any, "unique": dict[str, str], "if": str, "equals": Any}, total=False
)


class RewindArguments(ReasonArguments, total=False):
    """The offset to rewind a trigger to."""

    to: str


LIST_TABLES = ReadOperation(
    "tables", whole_list=True, permission="table.list", scope=Scope.FILTERED, redact=False
)
LIST_ROWS = ReadOperation("rows", permission="row.list", scope=Scope.ENVIRONMENT, redact=True)
GET_ROW = ReadOperation("row", permission="row.read", scope=Scope.ENVIRONMENT, redact=True)
LIST_QUEUES = ReadOperation(
    "queues", whole_list=True, permission="queue.list", scope=Scope.FILTERED, redact=True
)
LIST_QUEUE_ITEMS = ReadOperation(
    "items", permission="queue.items", scope=Scope.ENVIRONMENT, redact=True
)
LIST_TRIGGERS = ReadOperation(
    "triggers", whole_list=True, permission="trigger.list", scope=Scope.FILTERED, redact=True
)
GET_TRIGGER = ReadOperation(
    "trigger", permission="trigger.read", scope=Scope.DEPLOYMENT, redact=True
)
PUT_ROW = ActionOperation(
    "table_put",
    RowArguments,
    idempotent=False,
    permission="row.put",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
DELETE_ROW = ActionOperation(
    "table_delete",
    NoArguments,
    idempotent=False,
    permission="row.delete",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
PAUSE_QUEUE = ActionOperation(
    "pause_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.pause",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
RESUME_QUEUE = ActionOperation(
    "resume_queue",
    ReasonArguments,
    idempotent=True,
    permission="queue.resume",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
PURGE_QUEUE = ActionOperation(
    "purge_queue",
    ReasonArguments,
    idempotent=False,
    permission="queue.purge",
    scope=Scope.ENVIRONMENT,
    redact=True,
)
PAUSE_TRIGGER = ActionOperation(
    "pause_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.pause",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
RESUME_TRIGGER = ActionOperation(
    "resume_trigger",
    ReasonArguments,
    idempotent=True,
    permission="trigger.resume",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
FIRE_TRIGGER = ActionOperation(
    "fire_trigger",
    ReasonArguments,
    idempotent=False,
    permission="trigger.fire",
    scope=Scope.DEPLOYMENT,
    redact=True,
)
REWIND_TRIGGER = ActionOperation(
    "rewind_trigger",
    RewindArguments,
    idempotent=False,
    permission="trigger.rewind",
    scope=Scope.DEPLOYMENT,
    redact=True,
)

# Alerts and notifications


class SilenceArguments(ReasonArguments):
    """The duration of a silence, and the labels that an alert must have to match it."""

    for_ms: int
    labels: NotRequired[dict[str, str]]


class AlertTestArguments(ReasonArguments, total=False):
    """The severity of a test alert."""

    severity: str


LIST_ALERTS = ReadOperation("alerts", permission="alert.list", scope=Scope.FILTERED, redact=False)
GET_ALERT = ReadOperation("alert", permission="alert.read", scope=Scope.ALERT, redact=False)
LIST_NOTIFICATION_ROUTES = ReadOperation(
    "routes", permission="route.list", scope=Scope.FILTERED, redact=False
)
GET_NOTIFICATION_ROUTE = ReadOperation(
    "route", permission="route.read", scope=Scope.ENVIRONMENT, redact=False
)
ACKNOWLEDGE_ALERT = ActionOperation(
    "alert_acknowledge",
    ReasonArguments,
    idempotent=True,
    permission="alert.acknowledge",
    scope=Scope.ALERT,
    redact=False,
)
# A retry would create a second silence. The same applies to test alerts.
SILENCE_ALERTS = ActionOperation(
    "alert_silence", SilenceArguments, idempotent=False, permission="alert.silence", redact=False
)
END_SILENCE = ActionOperation(
    "alert_unsilence", NoArguments, idempotent=False, permission="alert.unsilence", redact=False
)
TEST_ALERT = ActionOperation(
    "alert_test", AlertTestArguments, idempotent=False, permission="alert.test", redact=False
)
TEST_NOTIFICATION_ROUTE = ActionOperation(
    "test_route",
    NoArguments,
    idempotent=False,
    permission="route.test",
    scope=Scope.ENVIRONMENT,
    redact=False,
)

# Nodes and membership


class DrainArguments(ReasonArguments, total=False):
    """The time that a draining node gives its running executions."""

    timeout_ms: int


class AdmitArguments(TypedDict, total=False):
    """The role of a joining node."""

    role: str


class JoinTokenArguments(AdmitArguments, total=False):
    """The role that a join token grants, and its lifetime."""

    lifetime_ms: int


class JoinArguments(TypedDict):
    """A join token's secret, and the joining node's identity and certificate signing requests."""

    cluster: str
    secret: str
    node: str
    role: str
    addresses: list[str]
    node_request: str
    gateway_request: str


class PreflightArguments(TypedDict):
    """A join token's secret, and the name under which a node would join."""

    secret: str
    node: str


class LeaveArguments(TypedDict, total=False):
    """The operator's confirmation that the node to remove is dead."""

    dead: bool


class TransferArguments(TypedDict, total=False):
    """The voter that should become the leader."""

    to: str


LIST_NODES = ReadOperation(
    "nodes", whole_list=True, permission="node.list", scope=Scope.FILTERED, redact=False
)
GET_NODE = ReadOperation("node", permission="node.read", scope=Scope.FILTERED, redact=False)
GET_CHECKUP = ReadOperation("checkup", permission="node.checkup", redact=False)
LIST_CERTIFICATES = ReadOperation("certificates", permission="certificate.list", redact=False)
PLAN_DRAIN = ActionOperation(
    "plan_drain", NoArguments, idempotent=True, permission="node.plan_drain", redact=False
)
DRAIN_NODE = ActionOperation(
    "drain", DrainArguments, idempotent=True, permission="node.drain", redact=False
)
UNDRAIN_NODE = ActionOperation(
    "undrain", ReasonArguments, idempotent=True, permission="node.undrain", redact=False
)
GET_CA_CERTIFICATE = ActionOperation(
    "authority", NoArguments, idempotent=True, permission=PUBLIC, redact=False
)
# Each membership change carries a unique name or digest, so it is idempotent.
CREATE_JOIN_TOKEN = ActionOperation(
    "token", JoinTokenArguments, idempotent=True, permission="node.invite", redact=False
)
ADMIT_NODE = ActionOperation(
    "admit_node", AdmitArguments, idempotent=True, permission="node.admit", redact=False
)
JOIN_CLUSTER = ActionOperation(
    "join", JoinArguments, idempotent=True, permission=PUBLIC, redact=False
)
PREFLIGHT_JOIN = ActionOperation(
    "preflight_join", PreflightArguments, idempotent=True, permission=PUBLIC, redact=False
)
LEAVE_CLUSTER = ActionOperation(
    "leave", LeaveArguments, idempotent=True, permission="node.remove", redact=False
)
TRANSFER_LEADERSHIP = ActionOperation(
    "transfer", TransferArguments, idempotent=True, permission="cluster.transfer", redact=False
)

# Cluster status, maintenance, retention, backups and upgrades


class MaintenanceArguments(ReasonArguments, total=False):
    """A maintenance mode and its duration."""

    mode: str
    for_ms: int


class PurgeArguments(TypedDict, total=False):
    """The retention classes to purge and the minimum age of the data."""

    classes: list[str]
    older_than_ms: int
    plan: bool


class ReleaseProcessArguments(ProcessArguments):
    """The options for releasing a process that is on hold after a restore.

    `assume` says how to treat `once` effects that may have happened in the data-loss window:
    `done`, `verify` or `repeat`. `triggers` also resumes the process's trigger. `verify_for_ms` is
    how long input of unknown age is verified.
    """

    assume: str
    triggers: NotRequired[bool]
    verify_for_ms: NotRequired[int | None]


GET_CLUSTER = ReadOperation("cluster", permission="cluster.read", scope=Scope.FILTERED, redact=True)
LIST_TOPICS = ReadOperation("topics", permission=SIGNED_IN, redact=False)
LIST_CHANGES = ReadOperation("changes", permission="change.list", scope=Scope.FILTERED, redact=True)
LIST_POSTMORTEMS = ReadOperation(
    "postmortems", permission="postmortem.list", scope=Scope.FILTERED, redact=False
)
GET_POSTMORTEM = ReadOperation(
    "postmortem", permission="postmortem.read", scope=Scope.FILTERED, redact=False
)
GET_RETENTION = ReadOperation("retention", permission="retention.read", redact=False)
SET_MAINTENANCE = ActionOperation(
    "maintenance", MaintenanceArguments, idempotent=True, permission="cluster.maintain", redact=True
)
# A retention cutoff never moves backwards, so purging is idempotent.
PURGE_HISTORY = ActionOperation(
    "purge", PurgeArguments, idempotent=True, permission="retention.purge", redact=False
)
START_BACKUP = ActionOperation(
    "backup", NoArguments, idempotent=False, permission="backup.start", redact=False
)
GET_LAST_BACKUP = ActionOperation(
    "last_backup", NoArguments, idempotent=True, permission="backup.read", redact=False
)
LIST_HELD_PROCESSES = ActionOperation(
    "held",
    NoArguments,
    idempotent=True,
    permission="process.list_held",
    scope=Scope.FILTERED,
    redact=False,
)
RELEASE_PROCESS = ActionOperation(
    "release_process",
    ReleaseProcessArguments,
    idempotent=True,
    permission="process.release",
    scope=Scope.PROCESS,
    redact=False,
)
GET_UPGRADE_STATUS = ActionOperation(
    "upgrade_status", NoArguments, idempotent=True, permission="upgrade.read", redact=False
)
CHECK_UPGRADE = ActionOperation(
    "upgrade_preflight",
    NoArguments,
    idempotent=True,
    needs_worker=True,
    permission="upgrade.check",
    redact=False,
)
FINALIZE_UPGRADE = ActionOperation(
    "upgrade_finalize",
    ReasonArguments,
    idempotent=True,
    permission="upgrade.finalize",
    redact=False,
)
