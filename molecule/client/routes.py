"""List the REST routes that the client and the CLI call, and build their requests.

A route is not repeatable if a second request could fail because of the first, or could undo or
duplicate a change.

A route is annotated with its response model if that is a `TypedDict` in `molecule.model.responses`.
The client and the CLI import those models only for type checking, so that commands start quickly.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, Final, NamedTuple
from urllib.parse import parse_qsl, quote

from molecule.client.failover import ApiRequest, Model_co

PREFIX: Final = "/api/v1/"
_PARAMETER: Final = re.compile(r"{\w+}")


class Route[Model_co = Any](NamedTuple):
    """A method and a path template under `PREFIX`, with the defaults of `ApiRequest`."""

    method: str
    template: str
    is_repeatable: bool = True
    wait_s: float = 0.0
    is_download: bool = False

    @property
    def verb(self) -> str:
        """The last segment of an action's path, such as `pause`."""
        return self.template.rpartition("/")[2]

    def path(self, *names: str) -> str:
        """Return the path with one escaped name for each parameter, in the template's order."""
        first, *literals = _PARAMETER.split(self.template)
        parts = (quote(name, safe="") + text for name, text in zip(names, literals, strict=True))
        return PREFIX + first + "".join(parts)

    def request(
        self,
        action: str,
        *names: str,
        query: Mapping[str, str] | None = None,
        body: Any = None,
        key: str = "",
        is_key_generated: bool = False,
        wait_s: float = 0.0,
    ) -> ApiRequest[Model_co]:
        """Build a request. `action` is the user's intent as shown in error messages."""
        return ApiRequest(
            action,
            self.method,
            self.path(*names),
            query or {},
            body,
            key,
            self.wait_s + wait_s,
            self.is_repeatable,
            is_key_generated,
            self.is_download,
        )


def read_request(action: str, path: str) -> ApiRequest[Any]:
    """Build a GET for the result of `Route.path`, to which a query may have been added."""
    path, _, query = path.partition("?")
    return ApiRequest(action, "GET", path, dict(parse_qsl(query)))


# Health probes and metrics, which are outside `PREFIX`
LIVENESS_PATH = "/livez"
READINESS_PATH = "/readyz"
METRICS_PATH = "/metrics"

# Submissions and waits, which have their own calls to the node and so no operation
SUBMIT = Route("POST", "executions")
SUBMIT_BATCH = Route("POST", "executions:batch")
GET_RESULT = Route("GET", "executions/{execution}/result")
RETRY_EXECUTION = Route("POST", "executions/{execution}/retry")

# `./dev docs` generates the rest of this file from molecule/model/operations.
if TYPE_CHECKING:
    from molecule.model.responses.administration.cluster import (
        ClusterShape,
        NodePage,
        NodeShape,
        Postmortem,
        PostmortemPage,
    )
    from molecule.model.responses.administration.node_administration import (
        NodeDiagnosticsShape,
        NodeLogPage,
        RestartShape,
        StoredBackupPage,
    )
    from molecule.model.responses.administration.upgrades import (
        BundleUploadShape,
        FinalShape,
        SiteUpgradeShape,
        UpgradeShape,
    )
    from molecule.model.responses.alerts import AlertPage, AlertShape, TakenShape
    from molecule.model.responses.approvals import ApprovalPage, ApprovalShape, Taken
    from molecule.model.responses.attention import AttentionShape
    from molecule.model.responses.bulk_actions import BulkItemPage, BulkPage, BulkShape, ChangePage
    from molecule.model.responses.connections import ConnectionPage, ConnectionShape
    from molecule.model.responses.data_movement.balances import BalancePage, ExecutionBalance
    from molecule.model.responses.data_movement.records import RecordTrace
    from molecule.model.responses.data_movement.replications import (
        ComparisonShape,
        ReplicationShape,
    )
    from molecule.model.responses.data_movement.syncs import (
        SyncHistoryPage,
        SyncListPage,
        SyncPruned,
        SyncRecordPage,
        SyncRunShape,
        SyncShape,
    )
    from molecule.model.responses.dead_letters import DeadLetter, DeadLetterPage
    from molecule.model.responses.dry_runs import DryRunShape
    from molecule.model.responses.environments import EnvironmentPage, EnvironmentShape
    from molecule.model.responses.erasure import ErasureReport, ExportPage
    from molecule.model.responses.executions import (
        Execution,
        ExecutionPage,
        FailedStep,
        InDoubtRequest,
        Recovery,
        Repeats,
        SignalKept,
    )
    from molecule.model.responses.monitoring import (
        Activity,
        DocumentSample,
        ExecutionProgress,
        ExecutionSteps,
        FailureGroups,
    )
    from molecule.model.responses.notification_routes import RoutePage, RouteShape
    from molecule.model.responses.partners import ExchangePage, PartnerPage
    from molecule.model.responses.processes import (
        ProcessPage,
        ProcessShape,
        TriggerPage,
        TriggerShape,
    )
    from molecule.model.responses.queues_and_tables import (
        ItemPage,
        QueuePage,
        QueueSteered,
        RowPage,
        RowShape,
    )
    from molecule.model.responses.replays import ReplayPage
    from molecule.model.responses.timelines import TimelinePage, Why

LIST_AUDIT_RECORDS = Route("GET", "audit")
VERIFY_AUDIT_LOG = Route("GET", "audit/verify")
EXPORT_AUDIT_LOG = Route("GET", "audit/export")
GET_AUDIT_STREAM = Route("GET", "audit/stream")
CREATE_TOKEN = Route("POST", "tokens", is_repeatable=False)
LIST_TOKENS = Route("GET", "tokens")
REVOKE_TOKEN = Route("DELETE", "tokens/{token}", is_repeatable=False)
LIST_USERS = Route("GET", "users")
GET_USER = Route("GET", "users/{user}")
CREATE_USER = Route("POST", "users", is_repeatable=False)
SET_PASSWORD = Route("PUT", "users/{user}/password", is_repeatable=False)
DISABLE_USER = Route("POST", "users/{user}/disable")
ENABLE_USER = Route("POST", "users/{user}/enable")
DELETE_USER = Route("DELETE", "users/{user}", is_repeatable=False)
LOG_IN = Route("POST", "auth/login")
START_TOTP_ENROLLMENT = Route("POST", "auth/login/totp", is_repeatable=False)
LIST_SECOND_FACTORS = Route("GET", "totp")
RESET_SECOND_FACTOR = Route("DELETE", "totp/{user}", is_repeatable=False)
TURN_OFF_SECOND_FACTOR = Route("POST", "totp/turn-off", is_repeatable=False)
LOG_OUT = Route("POST", "auth/logout")
GET_CALLER = Route("GET", "auth/whoami")
LIST_SESSIONS = Route("GET", "sessions")
REVOKE_SESSION = Route("DELETE", "sessions/{session}", is_repeatable=False)
GET_LOGIN_METHODS = Route("GET", "auth/methods")
START_OIDC_SIGN_IN = Route("GET", "auth/oidc/login")
START_DEVICE_LOGIN = Route("POST", "auth/oidc/device")
FINISH_OIDC_SIGN_IN = Route("GET", "auth/oidc/callback", is_repeatable=False)
POLL_DEVICE_LOGIN = Route("POST", "auth/oidc/device/token")
LIST_ROLES = Route("GET", "roles")
GET_ROLE = Route("GET", "roles/{role}")
EXPORT_ROLES = Route("GET", "role-definitions")
LIST_GRANTS = Route("GET", "grants")
CHECK_PERMISSION = Route("GET", "permissions/{permission}")
PUT_ROLE = Route("PUT", "roles/{role}")
DELETE_ROLE = Route("DELETE", "roles/{role}", is_repeatable=False)
APPLY_ROLES = Route("POST", "role-definitions")
GRANT_ROLE = Route("POST", "grants")
REVOKE_GRANT = Route("POST", "grants/revoke", is_repeatable=False)
GET_SCIM_STATUS = Route("GET", "scim")
LIST_SCIM_USERS = Route("GET", "scim/users")
GET_BACKUP_SETTINGS = Route("GET", "cluster/backup/settings")
SET_BACKUP_SETTINGS = Route("PUT", "cluster/backup/settings")
GET_CLUSTER: Route[ClusterShape] = Route("GET", "cluster")
GET_ATTENTION: Route[AttentionShape] = Route("GET", "attention")
LIST_TOPICS = Route("GET", "events", is_download=True)
LIST_CHANGES: Route[ChangePage] = Route("GET", "cluster/changes")
LIST_POSTMORTEMS: Route[PostmortemPage] = Route("GET", "cluster/postmortems")
GET_POSTMORTEM: Route[Postmortem] = Route("GET", "cluster/postmortems/{postmortem}")
GET_RETENTION = Route("GET", "retention")
SET_MAINTENANCE: Route[ClusterShape] = Route("POST", "cluster/maintenance")
PURGE_EXECUTIONS = Route("POST", "retention/purge")
GET_SCRUB = Route("GET", "retention/scrub")
START_SCRUB = Route("POST", "retention/scrub")
ROTATE_STORAGE_KEYS = Route("POST", "storage-keys/rotate")
START_BACKUP = Route("POST", "cluster/backup", is_repeatable=False)
GET_BACKUP = Route("GET", "cluster/backup")
LIST_HELD_WORK = Route("GET", "cluster/held")
RELEASE_HELD_WORK = Route("POST", "cluster/release/{process}")
RECONCILE_KEYS = Route("POST", "cluster/reconcile/{environment}/{name}")
GET_UPGRADE: Route[UpgradeShape] = Route("GET", "upgrade")
CHECK_UPGRADE = Route("GET", "upgrade/preflight", wait_s=60)
FINALIZE_UPGRADE: Route[FinalShape] = Route("POST", "upgrade/finalize", wait_s=60)
GET_NODE_LOG: Route[NodeLogPage] = Route("GET", "nodes/{node}/log")
GET_NODE_DIAGNOSTICS: Route[NodeDiagnosticsShape] = Route("GET", "nodes/{node}/diagnostics")
RESTART_NODE: Route[RestartShape] = Route("POST", "nodes/{node}/restart", is_repeatable=False)
LIST_BACKUPS: Route[StoredBackupPage] = Route("GET", "cluster/backups")
LIST_NODES: Route[NodePage] = Route("GET", "nodes")
GET_NODE: Route[NodeShape] = Route("GET", "nodes/{node}")
GET_CHECKUP = Route("GET", "checkup")
LIST_CERTIFICATES = Route("GET", "certificates")
PLAN_DRAIN = Route("GET", "nodes/{node}/drain-plan")
DRAIN_NODE: Route[NodeShape] = Route("POST", "nodes/{node}/drain")
UNDRAIN_NODE: Route[NodeShape] = Route("POST", "nodes/{node}/undrain")
GET_CA = Route("GET", "cluster/authority")
CREATE_JOIN_TOKEN = Route("POST", "cluster/tokens")
ADMIT_NODE = Route("POST", "cluster/admit/{node}")
JOIN = Route("POST", "cluster/join")
CHECK_JOIN = Route("POST", "cluster/preflight")
REMOVE_NODE = Route("POST", "cluster/leave/{node}", wait_s=30)
TRANSFER_LEADERSHIP = Route("POST", "cluster/transfer")
GET_STANDBY = Route("GET", "standby")
SET_PROTECTION = Route("POST", "standby/protection")
PROMOTE_STANDBY = Route("POST", "standby/promote")
SWITCH_OVER = Route("POST", "standby/switchover")
LIST_ALERTS: Route[AlertPage] = Route("GET", "alerts")
GET_ALERT: Route[AlertShape] = Route("GET", "alerts/{name}")
LIST_NOTIFICATION_ROUTES: Route[RoutePage] = Route("GET", "routes")
GET_NOTIFICATION_ROUTE: Route[RouteShape] = Route("GET", "routes/{environment}/{route}")
ACKNOWLEDGE_ALERT: Route[TakenShape] = Route("POST", "alerts/{name}/acknowledge")
SILENCE_ALERT = Route("POST", "alerts/{name}/silence", is_repeatable=False)
END_SILENCE = Route("DELETE", "alerts/silences/{silence_id}", is_repeatable=False)
TEST_ALERT = Route("POST", "alerts/test", is_repeatable=False)
TEST_NOTIFICATION_ROUTE = Route("POST", "routes/{environment}/{route}/test", is_repeatable=False)
LIST_CONNECTIONS: Route[ConnectionPage] = Route("GET", "connections")
GET_CONNECTION: Route[ConnectionShape] = Route("GET", "connections/{environment}/{connection}")
LIST_CREDENTIALS = Route("GET", "credentials")
PAUSE_CONNECTION: Route[ConnectionShape] = Route(
    "POST", "connections/{environment}/{connection}/pause"
)
RESUME_CONNECTION: Route[ConnectionShape] = Route(
    "POST", "connections/{environment}/{connection}/resume"
)
TRIP_CONNECTION: Route[ConnectionShape] = Route(
    "POST", "connections/{environment}/{connection}/trip"
)
RESET_CONNECTION: Route[ConnectionShape] = Route(
    "POST", "connections/{environment}/{connection}/reset"
)
LIMIT_CONNECTION: Route[ConnectionShape] = Route(
    "POST", "connections/{environment}/{connection}/limit"
)
TEST_CONNECTION = Route("POST", "connections/{environment}/{connection}/test")
GET_CONNECTION_FILES = Route("GET", "environments/{environment}/connections")
DEPLOY_CONNECTION = Route(
    "PUT", "connections/{environment}/{connection}", is_repeatable=False, wait_s=60
)
DELETE_CONNECTION = Route(
    "DELETE", "connections/{environment}/{connection}", is_repeatable=False, wait_s=60
)
CHECK_CONNECTION = Route("POST", "connections/{environment}/{connection}/check", wait_s=60)
AUTHORIZE_CREDENTIAL = Route(
    "POST", "credentials/{environment}/{credential}/authorize", is_repeatable=False, wait_s=60
)
SET_CREDENTIAL = Route("PUT", "credentials/{environment}/{credential}", is_repeatable=False)
DELETE_CREDENTIAL = Route("DELETE", "credentials/{environment}/{credential}", is_repeatable=False)
ROTATE_MASTER_KEY = Route("POST", "credentials/wrap")
GET_NETWORK = Route("GET", "network", wait_s=60)
PROBE_NETWORK = Route("POST", "network/probe", wait_s=60)
LIST_DEAD_LETTERS: Route[DeadLetterPage] = Route("GET", "deadletters")
GET_DEAD_LETTER: Route[DeadLetter] = Route("GET", "deadletters/{dead_letter}")
EXPORT_REJECTED_ROWS = Route(
    "GET", "executions/{execution}/rejected-rows", wait_s=600, is_download=True
)
LIST_BULK_ACTIONS: Route[BulkPage] = Route("GET", "bulk-actions")
GET_BULK_ACTION: Route[BulkShape] = Route("GET", "bulk-actions/{bulk}")
LIST_BULK_ITEMS: Route[BulkItemPage] = Route("GET", "bulk-actions/{bulk}/items")
DISCARD_DEAD_LETTER: Route[DeadLetter] = Route("POST", "deadletters/{dead_letter}/discard")
REDRIVE_DEAD_LETTER: Route[DeadLetter] = Route("POST", "deadletters/{dead_letter}/redrive")
START_BULK_ACTION: Route[BulkShape] = Route("POST", "bulk-actions", wait_s=60)
STOP_BULK_ACTION: Route[BulkShape] = Route("POST", "bulk-actions/{bulk}/stop")
GET_VERSION = Route("GET", "processes/{process}/versions/{version}")
EXPORT_ENVIRONMENT = Route("GET", "environments/{environment}/files", wait_s=60)
GET_OPENAPI = Route("GET", "environments/{environment}/openapi", wait_s=60)
APPLY = Route("POST", "apply", wait_s=60)
PLAN_APPLY = Route("POST", "apply/plan", wait_s=60)
PROMOTE = Route("POST", "processes/{process}/promote", is_repeatable=False, wait_s=60)
ROLL_BACK = Route("POST", "processes/{process}/rollback", is_repeatable=False, wait_s=60)
LIST_COMPONENTS = Route("GET", "components", wait_s=60)
LIST_APPLICATIONS = Route("GET", "applications", wait_s=60)
DESCRIBE_TEMPLATE = Route("GET", "templates/order-to-cash", wait_s=60)
LINT = Route("POST", "lint", wait_s=60)
EVALUATE = Route("POST", "expressions/evaluate", wait_s=60)
PREVIEW_FILE = Route("POST", "files/preview", wait_s=60)
PREVIEW_SCHEDULE = Route("POST", "schedules/preview", wait_s=60)
LIST_IMPORTED = Route("POST", "connectors/operations", wait_s=60)
IMPORT_CONNECTOR = Route("POST", "connectors/import", wait_s=60)
ADD_APPLICATION = Route("POST", "connectors/add", wait_s=60)
RENDER_TEMPLATE = Route("POST", "templates/order-to-cash", wait_s=60)
IMPORT_BOOMI = Route("POST", "boomi/import", wait_s=60)
DESCRIBE_SCHEMAS = Route("POST", "schemas/describe", wait_s=60)
IMPORT_SCHEMA = Route("POST", "schemas/import", wait_s=60)
RUN_DRAFT = Route("POST", "draft-runs", wait_s=60)
TEST_DRAFT = Route("POST", "draft-runs/tests", wait_s=60)
RUN_DRAFT_STEP = Route("POST", "draft-runs/step", is_repeatable=False, wait_s=60)
SEND_STEP = Route("POST", "draft-runs/step/send", is_repeatable=False, wait_s=60)
READ_TRIGGER = Route("POST", "draft-runs/trigger", is_repeatable=False, wait_s=60)
PLAN_SYNC_DRAFT = Route("POST", "draft-runs/sync-plan", wait_s=60)
READ_SYNC_SIDE = Route("POST", "draft-runs/sync-side", is_repeatable=False, wait_s=60)
GET_TEST_CASE = Route("GET", "executions/{execution}/test-case", wait_s=60)
LIST_DRAFTS = Route("GET", "drafts")
GET_DRAFT = Route("GET", "drafts/{draft}")
CREATE_DRAFT = Route("POST", "drafts", is_repeatable=False)
SAVE_DRAFT = Route("PUT", "drafts/{draft}")
DELETE_DRAFT = Route("DELETE", "drafts/{draft}")
LIST_ENVIRONMENTS: Route[EnvironmentPage] = Route("GET", "environments")
GET_ENVIRONMENT: Route[EnvironmentShape] = Route("GET", "environments/{environment}")
GET_SWITCHES = Route("GET", "environments/{environment}/switches")
CREATE_ENVIRONMENT = Route("POST", "environments", is_repeatable=False)
SET_SWITCHES = Route("POST", "environments/{environment}/switches")
LIST_DEPENDENCIES = Route("GET", "environments/{environment}/dependencies", wait_s=60)
COMPARE_VERSIONS = Route("GET", "processes/{process}/diff")
SET_QUOTA: Route[EnvironmentShape] = Route("POST", "environments/{environment}/quota")
SET_PROMOTION_RULE: Route[EnvironmentShape] = Route(
    "POST", "environments/{environment}/promotion-rule"
)
GET_ENCRYPTION = Route("GET", "environments/{environment}/encryption")
ENABLE_ENCRYPTION = Route("PUT", "environments/{environment}/encryption")
LIST_BINDINGS = Route("GET", "environments/{environment}/credential-bindings")
CHANGE_BINDING = Route(
    "POST", "environments/{environment}/credential-bindings", is_repeatable=False
)
GET_ALLOW_LIST = Route("GET", "environments/{environment}/outbound")
SET_ALLOW_LIST = Route("PUT", "environments/{environment}/outbound")
EXTEND_ALLOW_LIST = Route("POST", "environments/{environment}/outbound/allow")
CLEAR_ALLOW_LIST = Route("DELETE", "environments/{environment}/outbound")
ERASE: Route[ErasureReport] = Route("POST", "environments/{environment}/erase", wait_s=60)
EXPORT_DATA: Route[ExportPage] = Route("POST", "environments/{environment}/export-data", wait_s=60)
LIST_RETENTION_POLICIES = Route("GET", "retention/policies")
SET_RETENTION_POLICY = Route("PUT", "environments/{environment}/retention")
UNSET_RETENTION_POLICY = Route(
    "POST", "environments/{environment}/retention/unset", is_repeatable=False
)
PLACE_HOLD = Route("PUT", "environments/{environment}/holds/{name}")
RELEASE_HOLD = Route("DELETE", "environments/{environment}/holds/{name}", is_repeatable=False)
LIST_EXECUTIONS: Route[ExecutionPage] = Route("GET", "executions")
TRACE_RECORDS: Route[RecordTrace] = Route("GET", "records")
GET_EXECUTION: Route[Execution] = Route("GET", "executions/{execution}")
GET_TIMELINE: Route[TimelinePage] = Route("GET", "executions/{execution}/timeline")
GET_IN_DOUBT_REQUEST: Route[InDoubtRequest] = Route(
    "GET", "executions/{execution}/in-doubt-request"
)
GET_STEPS: Route[ExecutionSteps] = Route("GET", "executions/{execution}/steps")
GET_PROGRESS: Route[ExecutionProgress] = Route("GET", "executions/{execution}/progress")
GET_BALANCE: Route[ExecutionBalance] = Route("GET", "executions/{execution}/balance")
EXPORT_BALANCE = Route("GET", "executions/{execution}/balance/export", is_download=True)
LIST_BALANCES: Route[BalancePage] = Route("GET", "balances")
EXPORT_BALANCES = Route("GET", "balances/export", wait_s=60, is_download=True)
GET_DOCUMENTS: Route[DocumentSample] = Route("GET", "executions/{execution}/documents")
GET_FAILED_STEP: Route[FailedStep] = Route("GET", "executions/{execution}/failed-step")
GET_REPEATS: Route[Repeats] = Route("GET", "executions/{execution}/repeats")
LIST_FAILURES: Route[FailureGroups] = Route("GET", "failures")
GET_ACTIVITY: Route[Activity] = Route("GET", "activity")
EXPLAIN_EXECUTION: Route[Why] = Route("GET", "executions/{execution}/why")
LIST_APPROVALS: Route[ApprovalPage] = Route("GET", "approvals")
GET_APPROVAL: Route[ApprovalShape] = Route("GET", "approvals/{approval}")
CANCEL_EXECUTION: Route[Execution] = Route(
    "POST", "executions/{execution}/cancel", is_repeatable=False
)
RELEASE_EXECUTION: Route[Execution] = Route(
    "POST", "executions/{execution}/release", is_repeatable=False
)
FAIL_EXECUTION: Route[Execution] = Route("POST", "executions/{execution}/fail", is_repeatable=False)
RESOLVE_EXECUTION: Route[Execution] = Route(
    "POST", "executions/{execution}/resolve", is_repeatable=False
)
RESUME_EXECUTION: Route[Recovery] = Route("POST", "executions/{execution}/resume")
RETRY_EDITED: Route[Recovery] = Route("POST", "executions/{execution}/retry-edited")
SEND_SIGNAL: Route[SignalKept] = Route("POST", "executions/{execution}/signals/{name}")
DECIDE_APPROVAL: Route[Taken] = Route("POST", "approvals/{approval}/decision")
FIND_COMPONENTS = Route("GET", "components/search", wait_s=60)
GET_COMPONENT = Route("GET", "components/types/{component}", wait_s=60)
LIST_GUIDES = Route("GET", "guides")
GET_GUIDE = Route("GET", "guides/{page}")
LIST_USABLE_CONNECTIONS = Route("GET", "environments/{environment}/usable-connections", wait_s=60)
PLAN_ATTACHMENT = Route("POST", "environments/{environment}/sites/plan", wait_s=60)
EXTEND_ATTACHMENT = Route("POST", "environments/{environment}/sites", wait_s=60)
PLAN_SITE_LABELS = Route("POST", "sites/{name}/plan", wait_s=60)
PLAN_SITE_START = Route("POST", "environments/{environment}/rollout/start/plan")
FORGET_DROPPED_SITE = Route(
    "DELETE", "environments/{environment}/dropped-sites/{site}", is_repeatable=False
)
LIST_SITE_DIFFERENCES = Route("GET", "site-differences")
RECOVER_SITES = Route("POST", "environments/{environment}/rollout/recover", is_repeatable=False)
GET_SITE_POLICY = Route("GET", "uplink/policy")
SET_SITE_POLICY = Route("POST", "uplink/policy")
GET_SITE_TABLE = Route("GET", "environments/{environment}/site-table", wait_s=60)
EXPORT_SITE_TABLE = Route("GET", "environments/{environment}/site-table/export", wait_s=60)
EDIT_SITE_TABLE = Route(
    "POST", "environments/{environment}/site-table", is_repeatable=False, wait_s=60
)
ADD_SITE_TO_TABLE = Route(
    "POST", "environments/{environment}/site-table/sites", is_repeatable=False, wait_s=60
)
TEST_AT_SITES = Route("POST", "connections/{environment}/{connection}/test-sites", wait_s=60)
UPLOAD_BUNDLE: Route[BundleUploadShape] = Route("PUT", "site-upgrade/bundles/{sha256}")
START_SITE_UPGRADE: Route[SiteUpgradeShape] = Route("POST", "site-upgrade", is_repeatable=False)
CANCEL_SITE_UPGRADE: Route[SiteUpgradeShape] = Route("DELETE", "site-upgrade", is_repeatable=False)
GET_SITE_UPGRADE: Route[SiteUpgradeShape] = Route("GET", "site-upgrade")
ADD_SITE = Route("POST", "sites", is_repeatable=False)
LABEL_SITE = Route("POST", "sites/{name}/labels")
WITHDRAW_ORDER = Route("POST", "sites/{name}/orders/withdraw", is_repeatable=False)
REMOVE_SITE = Route("DELETE", "sites/{name}", is_repeatable=False)
CONNECT_TO_HUB = Route("PUT", "uplink")
DISCONNECT_FROM_HUB = Route("DELETE", "uplink", is_repeatable=False)
GET_SITE_KEYS = Route("GET", "site-keys")
GET_LINK_CA = Route("GET", "link-ca")
ROTATE_LINK_CA = Route("POST", "link-ca/rotate")
FINISH_LINK_CA = Route("POST", "link-ca/finish", is_repeatable=False)
ATTACH_SITES = Route("PUT", "environments/{environment}/sites", wait_s=60)
DETACH_SITES = Route("DELETE", "environments/{environment}/sites", is_repeatable=False)
GET_ROLLOUT = Route("GET", "environments/{environment}/rollout")
RESUME_ROLLOUT = Route("POST", "environments/{environment}/rollout/resume", is_repeatable=False)
START_SITE = Route("POST", "environments/{environment}/rollout/start", is_repeatable=False)
SET_SITE_CREDENTIAL = Route(
    "PUT", "credentials/{environment}/{credential}/sites/{site}", is_repeatable=False
)
DELETE_SITE_CREDENTIAL = Route(
    "DELETE", "credentials/{environment}/{credential}/sites/{site}", is_repeatable=False
)
RESOLVE_OUTBOX = Route(
    "POST",
    "site-outbox/{environment}/{site}/{target_environment}/{process}/resolve",
    is_repeatable=False,
)
LIST_OUTBOXES = Route("GET", "site-outbox")
LIST_SITES = Route("GET", "sites")
GET_SITE = Route("GET", "sites/{name}")
LIST_SITE_EXECUTIONS = Route("GET", "site-executions")
LIST_SITE_ALERTS = Route("GET", "site-alerts")
LIST_SITE_USAGE = Route("GET", "site-usage")
LIST_PROCESSES: Route[ProcessPage] = Route("GET", "processes")
GET_PROCESS: Route[ProcessShape] = Route("GET", "processes/{process}")
PAUSE_PROCESS: Route[ProcessShape] = Route("POST", "processes/{process}/pause")
FREEZE_PROCESS: Route[ProcessShape] = Route("POST", "processes/{process}/freeze")
STOP_PROCESS: Route[ProcessShape] = Route("POST", "processes/{process}/stop", is_repeatable=False)
RESUME_PROCESS: Route[ProcessShape] = Route("POST", "processes/{process}/resume")
SET_LOG_LEVEL: Route[ProcessShape] = Route("POST", "processes/{process}/log-level")
RELEASE_KEY: Route[ProcessShape] = Route(
    "POST", "processes/{process}/settle-key", is_repeatable=False
)
DELETE_PROCESS = Route("DELETE", "processes/{process}", wait_s=60)
PLAN_DELETE_PROCESS = Route("GET", "processes/{process}/delete-plan", wait_s=60)
DRY_RUN: Route[DryRunShape] = Route("POST", "processes/{process}/dry-run")
LIST_PROMOTIONS = Route("GET", "promotions")
LIST_PROMOTION_TARGETS = Route("GET", "promotion-targets")
GET_PROMOTION = Route("GET", "promotions/{promotion}")
LIST_DEPLOYMENTS = Route("GET", "deployments")
APPROVE_PROMOTION = Route("POST", "promotions/{promotion}/approve", is_repeatable=False, wait_s=60)
REJECT_PROMOTION = Route("POST", "promotions/{promotion}/reject", is_repeatable=False, wait_s=60)
WITHDRAW_PROMOTION = Route(
    "POST", "promotions/{promotion}/withdraw", is_repeatable=False, wait_s=60
)
REPLAY: Route[ReplayPage] = Route("POST", "processes/{process}/replay", wait_s=60)
REPLAY_TEST_CASE = Route("POST", "processes/{process}/replay/test-case", wait_s=60)
GET_REPLICATION: Route[ReplicationShape] = Route("GET", "replications/{environment}/{process}")
APPROVE_COLUMNS: Route[ReplicationShape] = Route(
    "POST", "replications/{environment}/{process}/approve"
)
RELOAD_TABLE: Route[ReplicationShape] = Route(
    "POST", "replications/{environment}/{process}/reload", is_repeatable=False
)
START_COMPARISON: Route[ComparisonShape] = Route(
    "POST", "replications/{environment}/{process}/compare", wait_s=60
)
GET_COMPARISON: Route[ComparisonShape] = Route(
    "GET", "replications/{environment}/{process}/comparison", wait_s=60
)
LIST_SYNCS: Route[SyncListPage] = Route("GET", "syncs")
GET_SYNC: Route[SyncShape] = Route("GET", "syncs/{environment}/{process}")
LIST_SYNC_RECORDS: Route[SyncRecordPage] = Route("GET", "syncs/{environment}/{process}/records")
LIST_SYNC_HISTORY: Route[SyncHistoryPage] = Route("GET", "syncs/{environment}/{process}/history")
GET_SYNC_RUN: Route[SyncRunShape] = Route("GET", "syncs/{environment}/{process}/run")
PLAN_SYNC: Route[SyncRunShape] = Route("POST", "syncs/{environment}/{process}/plan")
COMPARE_SYNC: Route[SyncRunShape] = Route("POST", "syncs/{environment}/{process}/compare")
FIX_SYNC: Route[SyncRunShape] = Route("POST", "syncs/{environment}/{process}/fix")
START_SYNC: Route[SyncRunShape] = Route(
    "POST", "syncs/{environment}/{process}/start", is_repeatable=False
)
APPROVE_SYNC: Route[SyncRunShape] = Route(
    "POST", "syncs/{environment}/{process}/approve", is_repeatable=False
)
RESOLVE_SYNC: Route[SyncRunShape] = Route(
    "POST", "syncs/{environment}/{process}/resolve", is_repeatable=False
)
RESOLVE_MANY_SYNC: Route[SyncRunShape] = Route(
    "POST", "syncs/{environment}/{process}/resolve-many", is_repeatable=False
)
PLAN_UNDO_SYNC: Route[SyncRunShape] = Route("POST", "syncs/{environment}/{process}/plan-undo")
UNDO_SYNC: Route[SyncRunShape] = Route(
    "POST", "syncs/{environment}/{process}/undo", is_repeatable=False
)
PRUNE_SYNC: Route[SyncPruned] = Route("POST", "syncs/{environment}/{process}/prune")
LIST_TABLES = Route("GET", "tables")
LIST_ROWS: Route[RowPage] = Route("GET", "tables/{environment}/{table}")
GET_ROW: Route[RowShape] = Route("GET", "tables/{environment}/{table}/{key}")
LIST_PARTNERS: Route[PartnerPage] = Route("GET", "partners")
LIST_EXCHANGES: Route[ExchangePage] = Route("GET", "partners/{environment}/{partner}")
LIST_QUEUES: Route[QueuePage] = Route("GET", "queues")
LIST_QUEUE_ITEMS: Route[ItemPage] = Route("GET", "queues/{environment}/{queue}")
LIST_TRIGGERS: Route[TriggerPage] = Route("GET", "triggers")
GET_TRIGGER: Route[TriggerShape] = Route("GET", "triggers/{environment}/{process}")
PUT_ROW: Route[RowShape] = Route("PUT", "tables/{environment}/{table}/{key}", is_repeatable=False)
DELETE_ROW: Route[RowShape] = Route(
    "DELETE", "tables/{environment}/{table}/{key}", is_repeatable=False
)
PAUSE_QUEUE: Route[QueueSteered] = Route("POST", "queues/{environment}/{name}/pause")
RESUME_QUEUE: Route[QueueSteered] = Route("POST", "queues/{environment}/{name}/resume")
PURGE_QUEUE: Route[QueueSteered] = Route(
    "POST", "queues/{environment}/{name}/purge", is_repeatable=False
)
PURGE_OUTBOX = Route(
    "POST",
    "site-outbox/{environment}/{site}/{target_environment}/{process}/purge",
    is_repeatable=False,
)
PAUSE_TRIGGER: Route[TriggerShape] = Route("POST", "triggers/{environment}/{name}/pause")
RESUME_TRIGGER: Route[TriggerShape] = Route("POST", "triggers/{environment}/{name}/resume")
FIRE_TRIGGER: Route[TriggerShape] = Route(
    "POST", "triggers/{environment}/{name}/fire", is_repeatable=False
)
REWIND_TRIGGER: Route[TriggerShape] = Route(
    "POST", "triggers/{environment}/{name}/rewind", is_repeatable=False
)
START_CAPTURE = Route("POST", "webhook-captures/{environment}/{process}")
GET_CAPTURE = Route("GET", "webhook-captures/{environment}/{process}/{capture}")
DELETE_CAPTURE = Route("DELETE", "webhook-captures/{environment}/{process}/{capture}")
