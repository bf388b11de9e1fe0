"""Operations on the cluster: status, maintenance, retention, backups and upgrades."""

from typing import Annotated, Final, Literal, NotRequired, Required, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    SIGNED_IN,
    ActionOperation,
    Audited,
    NoArguments,
    ReadOperation,
    ReasonArguments,
)
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.operations.declaration.parameters import (
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import (
    ADMINISTER,
    Local,
    Relayed,
)
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.processes import ProcessArguments
from molecule.model.responses.administration.cluster import ClusterShape, Postmortem, PostmortemPage
from molecule.model.responses.administration.upgrades import FinalShape, UpgradeShape
from molecule.model.responses.attention import AttentionShape
from molecule.model.responses.bulk_actions import ChangePage
from molecule.model.responses.sensitivity import (
    Metadata,
)
from molecule.model.schemas.cluster.backups import (
    BackupShape,
    HeldShape,
    LetGoBody,
    LetGoShape,
    ReconciledShape,
)
from molecule.model.schemas.cluster.retention import PurgeAnswer, RetentionShape, ScrubShape
from molecule.model.schemas.cluster.upgrades import (
    FinalizeBody,
    PreflightShape,
)
from molecule.model.schemas.requests import YEAR_MS, Name


class MaintenanceArguments(ReasonArguments, total=False):
    """A request to change the cluster's maintenance mode.

    With `accept`, new work is accepted but not started. With `refuse`, it is rejected. `off` ends
    maintenance.
    """

    mode: Required[Metadata[Literal["accept", "refuse", "off"]]]
    for_ms: Annotated[
        Metadata[int],
        Field(
            default=0,
            ge=0,
            le=YEAR_MS,
            description="How long maintenance lasts. With 0, it lasts until an operator ends it.",
        ),
    ]


class PurgeArguments(TypedDict, total=False):
    """A request to purge data of finished executions. With `plan`, the data is only counted."""

    classes: Annotated[
        list[Name],
        Field(
            default=[],
            max_length=16,
            description="Retention classes to purge: `completed_documents`, `failed_documents`, "
            "`timelines` or `history`. An empty list means all.",
        ),
    ]
    older_than_ms: Annotated[
        int,
        Field(
            ge=0,
            description="Purge only executions that finished longer ago than this. Defaults to "
            "each class's retention period.",
        ),
    ]
    plan: Annotated[bool, Field(default=False)]


class ReleaseProcessArguments(ProcessArguments):
    """The options for releasing a process that is on hold after a restore.

    `assume` says how to treat `once` effects that may have happened in the data-loss window:
    `done`, `verify` or `repeat`. `triggers` also resumes the process's trigger. `verify_for_ms` is
    how long input of unknown age is verified. `trust_keys` ends the verification of records whose
    keys the cluster does not have.
    """

    assume: str
    triggers: NotRequired[bool]
    verify_for_ms: NotRequired[int | None]
    trust_keys: NotRequired[bool]


RECONCILED_KEYS_MAX: Final = 1_000


class ReconcileKeysArguments(ReasonArguments, total=False):
    """The `once_per` keys of the records that a target has, or a part of that list."""

    keys: Required[
        Annotated[
            list[list[Annotated[str, Field(min_length=1)]]],
            Field(max_length=RECONCILED_KEYS_MAX, description="Each key, as a list of its fields."),
        ]
    ]
    complete: Annotated[
        bool,
        Field(
            default=False,
            description="If true, the list ends here, and a record without a key is sent again.",
        ),
    ]


GET_CLUSTER = ReadOperation(
    "cluster",
    diagnostic=True,
    permission="cluster.read",
    scope=Scope.FILTERED,
    response=ClusterShape,
    runs=Relayed(follows_environment=False, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /cluster",
        "Get the cluster status: leader, voters, execution counts and failure tolerance.",
    ),
)
GET_ATTENTION = ReadOperation(
    "attention",
    permission=SIGNED_IN,
    redact=False,
    runs=Local.GATEWAY,
    query=(FRESH,),
    route=Route(
        "GET /attention",
        "List what needs attention, as far as the caller may see. A hub includes its sites.",
        tag="cluster",
        returns=AttentionShape,
    ),
)
LIST_TOPICS = ReadOperation(
    "topics",
    permission=SIGNED_IN,
    redact=False,
    runs=Local.GATEWAY,
    route=CustomRoute("GET /events"),
    query=(Parameter("after", "The id of the last event received, like Last-Event-ID."),),
)
LIST_CHANGES = ReadOperation(
    "changes",
    permission="change.list",
    scope=Scope.FILTERED,
    response=ChangePage,
    runs=Local.NOT_RELAYED,
    query=(
        Parameter(
            "since",
            "Only changes at or after this time (ISO 8601 with a time zone, or Unix milliseconds).",
            "instant",
        ),
        Parameter(
            "until",
            "Only changes before this time (ISO 8601 with a time zone, or Unix milliseconds).",
            "instant",
        ),
        Parameter(
            "kind",
            "Kind of change, such as `deployment`, `rollback`, `settings`, `credential`, `lever` "
            "(operator override), `bulk` or `node`.",
        ),
        Parameter("subject", "Substring of the name of the changed resource."),
        *PAGE,
    ),
    route=Route(
        "GET /cluster/changes",
        "List the change history: deployments, settings, overrides, membership and upgrades.",
        tag="operations",
    ),
)
LIST_POSTMORTEMS = ReadOperation(
    "postmortems",
    permission="postmortem.list",
    scope=Scope.FILTERED,
    response=PostmortemPage,
    runs=Relayed(follows_environment=False, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /cluster/postmortems", "List the failover reports for lost nodes, newest first."
    ),
)
GET_POSTMORTEM = ReadOperation(
    "postmortem",
    permission="postmortem.read",
    scope=Scope.FILTERED,
    response=Postmortem,
    runs=Relayed(follows_environment=False, opt_in=None),
    query=(FRESH,),
    route=Route(
        "GET /cluster/postmortems/{postmortem}",
        "Get a failover report: how a node's loss was detected, and its impact.",
        segments=(
            Segment(
                "postmortem",
                128,
                doc="Id of the failover report: NODE.INCARNATION of the lost node.",
            ),
        ),
    ),
)
GET_RETENTION = ReadOperation(
    "retention",
    permission="retention.read",
    at_sites=HubOnly("The report of retained data", "molecule retention show"),
    redact=False,
    runs=Local.GOVERNANCE,
    query=(FRESH,),
    route=Route(
        "GET /retention",
        "Get the limits and size of each retention class on this node, and known disk usage.",
        returns=RetentionShape,
    ),
)
SET_MAINTENANCE = ActionOperation(
    "maintenance",
    MaintenanceArguments,
    idempotent=True,
    permission="cluster.maintain",
    response=ClusterShape,
    runs=ADMINISTER,
    route=Route(
        "POST /cluster/maintenance",
        "Set the cluster's maintenance mode. During maintenance, no executions are started. With "
        "the mode `refuse`, new submissions are also rejected.",
        tag="operations",
        body=JsonBody("MaintenanceBody"),
    ),
)
# A retention cutoff never moves backwards, so purging is idempotent.
PURGE_HISTORY = ActionOperation(
    "purge",
    PurgeArguments,
    idempotent=True,
    at_sites=HubOnly("The purge", "molecule retention purge --older-than AGE"),
    permission="retention.purge",
    redact=False,
    runs=Local.GOVERNANCE,
    route=Route(
        "POST /retention/purge",
        "Purge old data of finished executions. This works even while submissions are rejected.",
        body=JsonBody("PurgeBody"),
        returns=PurgeAnswer,
        client_name="PURGE_EXECUTIONS",
    ),
    audited=Audited.UNLESS_PLAN,
)
_SCRUB = HubOnly("The scrub", "molecule retention scrub --wait")
GET_SCRUB = ReadOperation(
    "scrub",
    permission="retention.read",
    at_sites=_SCRUB,
    redact=False,
    runs=Local.GOVERNANCE,
    query=(FRESH,),
    route=Route(
        "GET /retention/scrub",
        "Get each voter's progress in scrubbing, encrypting and rotating its storage key.",
        name="show_scrub",
        returns=ScrubShape,
    ),
)
START_SCRUB = ActionOperation(
    "start_scrub",
    NoArguments,
    idempotent=True,
    at_sites=_SCRUB,
    permission="retention.purge",
    redact=False,
    runs=Local.GOVERNANCE,
    route=Route(
        "POST /retention/scrub",
        "Start removing the bytes of deleted data from every voter's files.",
        returns=ScrubShape,
    ),
    audit_as="retention.scrub",
)
ROTATE_STORAGE_KEYS = ActionOperation(
    "rotate_storage_keys",
    NoArguments,
    idempotent=True,
    permission="environment.encrypt",
    at_sites=HubOnly(
        "The rotation of the storage keys", "molecule environment encryption rotate-key"
    ),
    redact=False,
    runs=Local.GOVERNANCE,
    route=Route(
        "POST /storage-keys/rotate",
        "Make every voter rewrite its data with a new storage key.",
        tag="retention",
        returns=ScrubShape,
    ),
    audit_as="storage_key.rotate",
)
START_BACKUP = ActionOperation(
    "backup",
    NoArguments,
    idempotent=False,
    permission="backup.start",
    response=BackupShape,
    runs=ADMINISTER,
    route=Route(
        "POST /cluster/backup",
        "Start a backup on the responding node. The backup continues after the response.",
        body=JsonBody("EmptyBody"),
    ),
)
GET_LAST_BACKUP = ActionOperation(
    "last_backup",
    NoArguments,
    idempotent=True,
    permission="backup.read",
    response=BackupShape,
    runs=ADMINISTER,
    route=Route(
        "GET /cluster/backup",
        "Get the cluster's last backup.",
        name="last",
        client_name="GET_BACKUP",
    ),
    audited=Audited.AS_READ,
)
LIST_HELD_PROCESSES = ActionOperation(
    "held",
    NoArguments,
    idempotent=True,
    permission="process.list_held",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.NOT_RELAYED,
    route=Route(
        "GET /cluster/held",
        "List the processes and executions that are still held after a restore.",
        returns=HeldShape,
        client_name="LIST_HELD_WORK",
    ),
    audited=Audited.AS_READ,
)
RELEASE_PROCESS = ActionOperation(
    "release_process",
    ReleaseProcessArguments,
    idempotent=True,
    permission="process.release",
    scope=Scope.PROCESS,
    redact=False,
    runs=Local.NOT_RELAYED,
    at_sites=HubOnly("The release of held work"),
    route=Route(
        "POST /cluster/release/{process}",
        "Release a process that is held after a restore.",
        name="release",
        body=LetGoBody,
        returns=LetGoShape,
        segments=(Segment("process", 128),),
        client_name="RELEASE_HELD_WORK",
    ),
)
RECONCILE_KEYS = ActionOperation(
    "reconcile_keys",
    ReconcileKeysArguments,
    idempotent=True,
    permission="process.release",
    audit_as="process.reconcile",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.NOT_RELAYED,
    at_sites=HubOnly("The reconciliation of keys"),
    route=Route(
        "POST /cluster/reconcile/{environment}/{name}",
        "Load the keys of a `once_per` name that its target has, after a restore or a promotion.",
        body=JsonBody("ReconcileBody"),
        returns=ReconciledShape,
    ),
)
GET_UPGRADE_STATUS = ActionOperation(
    "upgrade_status",
    NoArguments,
    idempotent=True,
    permission="upgrade.read",
    response=UpgradeShape,
    runs=Relayed(follows_environment=False, opt_in="upgrade"),
    route=Route(
        "GET /upgrade",
        "Get each node's version, the rules version in effect and what finalizing would enable.",
        name="status",
        tag="cluster",
        client_name="GET_UPGRADE",
    ),
    audited=Audited.AS_READ,
)
CHECK_UPGRADE = ActionOperation(
    "upgrade_preflight",
    NoArguments,
    idempotent=True,
    needs_worker=True,
    permission="upgrade.check",
    redact=False,
    runs=Local.NOT_RELAYED,
    route=Route(
        "GET /upgrade/preflight",
        "Check whether the next version can be installed now, without changing anything.",
        name="preflight",
        tag="cluster",
        returns=PreflightShape,
    ),
    audited=Audited.AS_READ,
)
FINALIZE_UPGRADE = ActionOperation(
    "upgrade_finalize",
    ReasonArguments,
    idempotent=True,
    needs_worker=True,
    permission="upgrade.finalize",
    response=FinalShape,
    runs=Relayed(follows_environment=False, opt_in="upgrade"),
    route=Route(
        "POST /upgrade/finalize",
        "Finalize an upgrade and enable the new version's features. This cannot be undone.",
        name="finalize",
        tag="cluster",
        body=FinalizeBody,
    ),
)
