"""The operations for erasure, export, retention policies and legal holds."""

from typing import Annotated, Required, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
    Audited,
    NoArguments,
    ReadOperation,
)
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.operations.declaration.parameters import (
    FRESH,
)
from molecule.model.operations.declaration.placement import Local, Relayed
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.erasure import ErasureReport, ExportPage
from molecule.model.responses.sensitivity import Metadata
from molecule.model.schemas.access.retention_policies import CENTURY_MS, RetentionRules


class SubjectArguments(TypedDict, total=False):
    """The person whose data is erased or exported, and the options of both operations."""

    key_name: Metadata[str]
    # An erasure needs no opt-in for its key, because its report does.
    key_value: Metadata[str]
    executions: Metadata[list[str]]
    include: Metadata[list[str]]
    exclude: Metadata[list[str]]
    cancel: Metadata[bool]
    plan: Metadata[bool]
    cursor: Metadata[str]


class CoveredProcessArguments(TypedDict, total=False):
    """The process that a policy or hold covers."""

    process: Annotated[
        str, Field(default="", max_length=256, description="Default: the whole environment.")
    ]


class PolicyArguments(CoveredProcessArguments, total=False):
    """A retention policy. Without `process`, it covers the whole environment."""

    kept_ms: Required[Annotated[int, Field(gt=0, le=CENTURY_MS)]]
    documents_kept_ms: Annotated[int, Field(gt=0, description="Default: `kept_ms`.")]


class HoldArguments(CoveredProcessArguments, total=False):
    """The process that a policy or hold covers."""

    reason: str


# A search can take as long as a worker's reply, so both operations use that timeout.
ERASE = ActionOperation(
    "erase",
    SubjectArguments,
    idempotent=True,
    permission="data.erase",
    scope=Scope.ENVIRONMENT,
    response=ErasureReport,
    needs_worker=True,
    runs=Relayed(follows_environment=False, opt_in="erase"),
    at_sites=HubOnly(
        "The search for data to erase",
        "molecule erase --environment {environment} --track NAME=VALUE",
    ),
    route=CustomRoute("POST /environments/{environment}/erase"),
    audited=Audited.UNLESS_PLAN,
)
EXPORT_DATA = ActionOperation(
    "export_data",
    SubjectArguments,
    idempotent=True,
    permission="data.export",
    scope=Scope.ENVIRONMENT,
    response=ExportPage,
    needs_worker=True,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The export", "molecule erase --environment {environment} --track NAME=VALUE --export FILE"
    ),
    route=CustomRoute("POST /environments/{environment}/export-data"),
)
LIST_RETENTION_POLICIES = ReadOperation(
    "retention_policies",
    permission="retention.read",
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The list of retention policies and legal holds", "molecule retention policies"
    ),
    query=(FRESH,),
    route=Route(
        "GET /retention/policies",
        "List all retention policies and legal holds.",
        name="list_retention_policies",
        returns=RetentionRules,
    ),
)
SET_RETENTION_POLICY = ActionOperation(
    "retention_policy_set",
    PolicyArguments,
    idempotent=True,
    permission="retention.set",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The retention policy", "molecule retention set {environment} --keep PERIOD"),
    route=Route(
        "PUT /environments/{environment}/retention",
        "Replace the cluster's retention periods for an environment or process.",
        name="set_retention_policy",
        tag="retention",
        body=JsonBody("RetentionPolicyBody"),
        returns=RetentionRules,
    ),
)
UNSET_RETENTION_POLICY = ActionOperation(
    "retention_policy_unset",
    CoveredProcessArguments,
    idempotent=False,
    permission="retention.set",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The retention policy", "molecule retention unset {environment}"),
    route=Route(
        "POST /environments/{environment}/retention/unset",
        "Remove the retention policy of an environment or process.",
        name="unset_retention_policy",
        tag="retention",
        body=JsonBody("CoveredProcessBody"),
        returns=RetentionRules,
    ),
)
PLACE_HOLD = ActionOperation(
    "legal_hold_place",
    HoldArguments,
    idempotent=True,
    permission="retention.hold",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The legal hold", "molecule retention hold {environment} NAME"),
    route=Route(
        "PUT /environments/{environment}/holds/{name}",
        "Place a legal hold, which stops purges and erasures.",
        name="place_hold",
        tag="retention",
        body=JsonBody("CoveredProcessBody", without=("reason",)),
        returns=RetentionRules,
        segments=(Segment("name", pattern="^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$"),),
    ),
)
RELEASE_HOLD = ActionOperation(
    "legal_hold_release",
    NoArguments,
    idempotent=False,
    permission="retention.release",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The release of a legal hold", "molecule retention release {environment} NAME"
    ),
    route=Route(
        "DELETE /environments/{environment}/holds/{name}",
        "Release a legal hold.",
        name="release_hold",
        tag="retention",
        returns=RetentionRules,
        segments=(Segment("name", pattern="^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$"),),
    ),
)
