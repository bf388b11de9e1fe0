"""Define every read and action that the gateway can request from the node process.

An API route sends an operation through `ApiContext`. On the node, one method handles it, marked
with a decorator from `molecule.node.operation_handlers`.

Invariant: operation names and argument keys are part of the protocol between a gateway and a node,
which may run different releases. Never rename or reuse one.
"""

from dataclasses import KW_ONLY, dataclass
from typing import Any, Final, Generic, NotRequired, TypedDict, TypeVar

ArgumentsT = TypeVar("ArgumentsT")

PUBLIC: Final = "public"
"""Marks an operation that needs no credentials, such as signing in."""
SIGNED_IN: Final = "signed-in"
"""Marks an operation that any authenticated caller may request. Its handler checks the rest."""


@dataclass(frozen=True, slots=True)
class Operation:
    """The properties that reads and actions have in common."""

    name: str
    """The name on the wire: `ReadRequest.resource` or `ActRequest.action`."""
    _: KW_ONLY
    permission: str = ""
    """The permission that the caller needs, such as `execution.cancel`; `PUBLIC`; `SIGNED_IN`."""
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


GET_HEALTH = ReadOperation("health", internal=True)
GET_METRICS = ReadOperation("metrics", internal=True)
LIST_LISTENERS = ReadOperation("listeners", internal=True)
AUTHENTICATE_LISTENER_REQUEST = ActionOperation(
    "admit", ListenerRequestArguments, idempotent=True, internal=True
)

# Deployments and versions


class ApplyArguments(TypedDict, total=False):
    """The options for applying files to an environment."""

    settings_only: bool
    prune: bool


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


GET_VERSION = ReadOperation("version")
EXPORT_FILES = ReadOperation("sources", needs_worker=True)
# Versions are identified by content, so applying is idempotent.
APPLY = ActionOperation("apply", ApplyArguments, idempotent=True, needs_worker=True)
PLAN_APPLY = ActionOperation("plan_apply", ApplyArguments, idempotent=True, needs_worker=True)
PROMOTE = ActionOperation("promote", PromoteArguments, idempotent=False)
ROLL_BACK = ActionOperation("rollback", RollbackArguments, idempotent=False)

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


LIST_PROCESSES = ReadOperation("processes", whole_list=True)
GET_PROCESS = ReadOperation("process")
PAUSE_PROCESS = ActionOperation("pause", PauseArguments, idempotent=True)
FREEZE_PROCESS = ActionOperation("freeze", PauseArguments, idempotent=True)
STOP_PROCESS = ActionOperation("stop", PauseArguments, idempotent=False)
RESUME_PROCESS = ActionOperation("resume", PauseArguments, idempotent=True)
SET_LOG_LEVEL = ActionOperation("log_level", LogLevelArguments, idempotent=True)
SETTLE_KEY = ActionOperation("settle_key", SettleKeyArguments, idempotent=False)
DELETE_PROCESS = ActionOperation(
    "delete_process", ProcessArguments, idempotent=True, needs_worker=True
)
PLAN_DELETE_PROCESS = ActionOperation(
    "plan_delete_process", ProcessArguments, idempotent=True, needs_worker=True
)
# A dry run sends no effects.
DRY_RUN = ActionOperation("dry_run", DryRunArguments, idempotent=True)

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


LIST_EXECUTIONS = ReadOperation("executions")
GET_EXECUTION = ReadOperation("execution")
GET_TIMELINE = ReadOperation("timeline")
EXPLAIN_EXECUTION = ReadOperation("why")
LIST_APPROVALS = ReadOperation("approvals")
GET_APPROVAL = ReadOperation("approval")
CANCEL_EXECUTION = ActionOperation("cancel", ReasonArguments, idempotent=False)
RELEASE_EXECUTION = ActionOperation("release", ReasonArguments, idempotent=False)
FAIL_EXECUTION = ActionOperation("fail", ReasonArguments, idempotent=False)
RESOLVE_EXECUTION = ActionOperation("resolve", ResolveArguments, idempotent=False)
SEND_SIGNAL = ActionOperation("signal", SignalArguments, idempotent=True)
DECIDE_APPROVAL = ActionOperation("decide", DecisionArguments, idempotent=True)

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


LIST_DEAD_LETTERS = ReadOperation("deadletters")
GET_DEAD_LETTER = ReadOperation("deadletter")
LIST_BULK_ACTIONS = ReadOperation("bulks", whole_list=True)
GET_BULK_ACTION = ReadOperation("bulk")
LIST_BULK_ITEMS = ReadOperation("bulk_items")
DISCARD_DEAD_LETTER = ActionOperation("discard", ReasonArguments, idempotent=True)
REDRIVE_DEAD_LETTER = ActionOperation("redrive", RedriveArguments, idempotent=True)
# Without a client-supplied id, a retry would start a second bulk action.
START_BULK_ACTION = ActionOperation(
    "begin_bulk", BulkArguments, idempotent=False, idempotent_with="id"
)
STOP_BULK_ACTION = ActionOperation("stop_bulk", ReasonArguments, idempotent=True)

# Connections and credentials


class OverrideArguments(ReasonArguments, total=False):
    """An override of a connection. `lever` is its kind, and the numbers are a rate limit."""

    lever: str
    limit: int
    per_ms: int


CredentialArguments = TypedDict("CredentialArguments", {"value": str, "if": NotRequired[str]})

LIST_CONNECTIONS = ReadOperation("connections", whole_list=True)
GET_CONNECTION = ReadOperation("connection")
LIST_CREDENTIALS = ReadOperation("credentials")
OVERRIDE_CONNECTION = ActionOperation("steer", OverrideArguments, idempotent=True)
TEST_CONNECTION = ActionOperation("test_connection", NoArguments, idempotent=True)
SET_CREDENTIAL = ActionOperation("credential_set", CredentialArguments, idempotent=False)
DELETE_CREDENTIAL = ActionOperation("credential_delete", NoArguments, idempotent=False)
REWRAP_CREDENTIALS = ActionOperation("credential_wrap", NoArguments, idempotent=True)

# Key tables, queues and triggers

RowArguments = TypedDict(
    "RowArguments", {"value": Any, "unique": dict[str, str], "if": str, "equals": Any}, total=False
)


class RewindArguments(ReasonArguments, total=False):
    """The offset to rewind a trigger to."""

    to: str


LIST_TABLES = ReadOperation("tables", whole_list=True)
LIST_ROWS = ReadOperation("rows")
GET_ROW = ReadOperation("row")
LIST_QUEUES = ReadOperation("queues", whole_list=True)
LIST_QUEUE_ITEMS = ReadOperation("items")
LIST_TRIGGERS = ReadOperation("triggers", whole_list=True)
GET_TRIGGER = ReadOperation("trigger")
PUT_ROW = ActionOperation("table_put", RowArguments, idempotent=False)
DELETE_ROW = ActionOperation("table_delete", NoArguments, idempotent=False)
PAUSE_QUEUE = ActionOperation("pause_queue", ReasonArguments, idempotent=True)
RESUME_QUEUE = ActionOperation("resume_queue", ReasonArguments, idempotent=True)
PURGE_QUEUE = ActionOperation("purge_queue", ReasonArguments, idempotent=False)
PAUSE_TRIGGER = ActionOperation("pause_trigger", ReasonArguments, idempotent=True)
RESUME_TRIGGER = ActionOperation("resume_trigger", ReasonArguments, idempotent=True)
FIRE_TRIGGER = ActionOperation("fire_trigger", ReasonArguments, idempotent=False)
REWIND_TRIGGER = ActionOperation("rewind_trigger", RewindArguments, idempotent=False)

# Alerts and notifications


class SilenceArguments(ReasonArguments):
    """The duration of a silence, and the labels that an alert must have to match it."""

    for_ms: int
    labels: NotRequired[dict[str, str]]


class AlertTestArguments(ReasonArguments, total=False):
    """The severity of a test alert."""

    severity: str


LIST_ALERTS = ReadOperation("alerts")
GET_ALERT = ReadOperation("alert")
LIST_NOTIFICATION_ROUTES = ReadOperation("routes")
GET_NOTIFICATION_ROUTE = ReadOperation("route")
ACKNOWLEDGE_ALERT = ActionOperation("alert_acknowledge", ReasonArguments, idempotent=True)
# A retry would create a second silence. The same applies to test alerts.
SILENCE_ALERTS = ActionOperation("alert_silence", SilenceArguments, idempotent=False)
END_SILENCE = ActionOperation("alert_unsilence", NoArguments, idempotent=False)
TEST_ALERT = ActionOperation("alert_test", AlertTestArguments, idempotent=False)
TEST_NOTIFICATION_ROUTE = ActionOperation("test_route", NoArguments, idempotent=False)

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


class LeaveArguments(TypedDict, total=False):
    """The operator's confirmation that the node to remove is dead."""

    dead: bool


class TransferArguments(TypedDict, total=False):
    """The voter that should become the leader."""

    to: str


LIST_NODES = ReadOperation("nodes", whole_list=True)
GET_NODE = ReadOperation("node")
GET_CHECKUP = ReadOperation("checkup")
LIST_CERTIFICATES = ReadOperation("certificates")
PLAN_DRAIN = ActionOperation("plan_drain", NoArguments, idempotent=True)
DRAIN_NODE = ActionOperation("drain", DrainArguments, idempotent=True)
UNDRAIN_NODE = ActionOperation("undrain", ReasonArguments, idempotent=True)
GET_CA_CERTIFICATE = ActionOperation("authority", NoArguments, idempotent=True)
# Each membership change carries a unique name or digest, so it is idempotent.
CREATE_JOIN_TOKEN = ActionOperation("token", JoinTokenArguments, idempotent=True)
ADMIT_NODE = ActionOperation("admit_node", AdmitArguments, idempotent=True)
JOIN_CLUSTER = ActionOperation("join", JoinArguments, idempotent=True)
LEAVE_CLUSTER = ActionOperation("leave", LeaveArguments, idempotent=True)
TRANSFER_LEADERSHIP = ActionOperation("transfer", TransferArguments, idempotent=True)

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
    `done`, `verify` or `repeat`. `triggers` also resumes the process's trigger.
    """

    assume: str
    triggers: NotRequired[bool]


GET_CLUSTER = ReadOperation("cluster")
LIST_CHANGES = ReadOperation("changes")
LIST_POSTMORTEMS = ReadOperation("postmortems")
GET_POSTMORTEM = ReadOperation("postmortem")
GET_RETENTION = ReadOperation("retention")
SET_MAINTENANCE = ActionOperation("maintenance", MaintenanceArguments, idempotent=True)
# A retention cutoff never moves backwards, so purging is idempotent.
PURGE_HISTORY = ActionOperation("purge", PurgeArguments, idempotent=True)
START_BACKUP = ActionOperation("backup", NoArguments, idempotent=False)
GET_LAST_BACKUP = ActionOperation("last_backup", NoArguments, idempotent=True)
LIST_HELD_PROCESSES = ActionOperation("held", NoArguments, idempotent=True)
RELEASE_PROCESS = ActionOperation("release_process", ReleaseProcessArguments, idempotent=True)
GET_UPGRADE_STATUS = ActionOperation("upgrade_status", NoArguments, idempotent=True)
CHECK_UPGRADE = ActionOperation(
    "upgrade_preflight", NoArguments, idempotent=True, needs_worker=True
)
FINALIZE_UPGRADE = ActionOperation("upgrade_finalize", ReasonArguments, idempotent=True)
