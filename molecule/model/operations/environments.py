"""Operations on environments: switches, quotas, promotion rules, encryption and allow lists."""

from typing import Annotated, Final, Literal, Required, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    ActionOperation,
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
from molecule.model.operations.declaration.placement import Local, Relayed
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.declaration.tools import Tool, item_fields
from molecule.model.operations.deployments import APPLY
from molecule.model.responses.environments import EnvironmentPage, EnvironmentShape
from molecule.model.schemas.access.encryption import EnabledShape, EncryptionShape
from molecule.model.schemas.access.environments import EnvironmentSwitches
from molecule.model.schemas.access.outbound import BindingPage, BindingShape, Entries, OutboundShape
from molecule.model.schemas.environment_policies import Count
from molecule.model.schemas.versions import DependencyList, VersionDiff


class QuotaArguments(ReasonArguments, total=False):
    """The quotas to change. A quota of 0 is removed."""

    running: Annotated[Count, Field(description="Executions that may run at once.")]
    backlog: Annotated[Count, Field(description="Unfinished executions.")]
    rate: Annotated[Count, Field(description="Submissions in `rate_per_ms`.")]
    rate_per_ms: Annotated[int, Field(ge=1, le=86_400_000, description="Default: 1 second.")]
    storage_bytes: Annotated[int, Field(ge=0, le=2**53, description="Stored data.")]


class PromotionRuleArguments(ReasonArguments, total=False):
    """The conditions for deploying to turn on or off."""

    approval: Annotated[bool, Field(description="A user other than the author approves.")]
    tests: Annotated[bool, Field(description="Each new version has tests, and they pass.")]
    lint: Annotated[bool, Field(description="Each new version has no lint warning.")]
    owner: Annotated[bool, Field(description="Each new version names an owner.")]
    deployer: Annotated[
        bool, Field(description="A change needs approval unless its author may promote.")
    ]


class CreateArguments(ReasonArguments):
    """The kind of a new environment, which chooses its switches and its promotion rule."""

    kind: str


class SwitchArguments(ReasonArguments, total=False):
    """The switches to turn on or off."""

    record_documents: bool
    draft_writes: bool
    require_replay: bool
    strict: bool


_USAGE: Final = HubOnly("This view of usage and quotas", "molecule environment show {environment}")

LIST_ENVIRONMENTS = ReadOperation(
    "environments",
    permission="environment.list",
    scope=Scope.FILTERED,
    whole_list=True,
    response=EnvironmentPage,
    runs=Relayed(follows_environment=False, opt_in=None),
    at_sites=_USAGE,
    query=PAGE,
    route=Route(
        "GET /environments",
        "List the environments that the caller may read.",
        name="list_environments",
    ),
    tool=Tool(
        "list-environments", without=("fresh",), shorten=item_fields("environment", "processes")
    ),
)
GET_ENVIRONMENT = ReadOperation(
    "environment",
    permission="environment.read",
    scope=Scope.ENVIRONMENT,
    response=EnvironmentShape,
    runs=Relayed(follows_environment=False, opt_in=None),
    at_sites=_USAGE,
    query=(FRESH,),
    route=Route(
        "GET /environments/{environment}",
        "Show an environment with its usage, its quota and its promotion rule.",
        name="show_environment",
    ),
)
GET_SWITCHES = ReadOperation(
    "environment_switches",
    permission="environment.read",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(FRESH,),
    route=Route(
        "GET /environments/{environment}/switches",
        "Show whether the environment records documents and allows writes from drafts.",
        name="show_switches",
        returns=EnvironmentSwitches,
    ),
)
# These need the permission with which an environment file makes the same change.
CREATE_ENVIRONMENT = ActionOperation(
    "create_environment",
    CreateArguments,
    idempotent=False,
    permission=APPLY.permission,
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=CustomRoute("POST /environments"),
    audit_as="environment.create",
)
SET_SWITCHES = ActionOperation(
    "set_switches",
    SwitchArguments,
    idempotent=True,
    permission=APPLY.permission,
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    route=Route(
        "POST /environments/{environment}/switches",
        "Change the switches that the body names. The promotion rule applies.",
        body=JsonBody("SwitchesBody"),
        returns=EnvironmentSwitches,
    ),
    audit_as="environment.set_switches",
)
LIST_DEPENDENCIES = ReadOperation(
    "dependencies",
    needs_worker=True,
    permission="connection.list",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(FRESH,),
    route=Route(
        "GET /environments/{environment}/dependencies",
        "List the connections, credentials and lookup tables that each active process uses.",
        name="list_dependencies",
        returns=DependencyList,
    ),
)
COMPARE_VERSIONS = ReadOperation(
    "version_diff",
    permission="version.read",
    scope=Scope.ANY_DEPLOYMENT,
    redact=False,
    runs=Local.DEPLOYMENT,
    query=(
        Parameter("from", "Hash prefix of the older version. Without it, all files count as new."),
        Parameter("to", "Hash prefix of the newer version."),
        Parameter("target", "An environment whose deployed files do not count as new."),
        FRESH,
    ),
    route=Route(
        "GET /processes/{process}/diff",
        "Get the unified diff between the files of two versions.",
        name="compare_versions",
        returns=VersionDiff,
    ),
)
# These need a cluster-wide permission, so that a tenant's admin cannot lift the tenant's limits.
SET_QUOTA = ActionOperation(
    "set_quota",
    QuotaArguments,
    idempotent=True,
    permission="environment.set_quota",
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The quota", "molecule environment quota {environment} OPTIONS"),
    route=Route(
        "POST /environments/{environment}/quota",
        "Change the quotas that the body names.",
        body=JsonBody("QuotaBody"),
        returns=EnvironmentShape,
    ),
)
SET_PROMOTION_RULE = ActionOperation(
    "set_promotion_rule",
    PromotionRuleArguments,
    idempotent=True,
    permission="environment.set_promotion_rule",
    redact=False,
    runs=Local.DEPLOYMENT,
    at_sites=HubOnly(
        "The count of usage",
        "molecule environment show {environment}",
        note="The promotion rule applies to every change that the hub rolls out.",
    ),
    route=Route(
        "POST /environments/{environment}/promotion-rule",
        "Change the conditions for deploying that the body names.",
        body=JsonBody("PromotionRuleBody"),
        returns=EnvironmentShape,
    ),
)


GET_ENCRYPTION = ReadOperation(
    "environment_encryption",
    permission="environment.read",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("Encryption at rest", "molecule environment encryption show {environment}"),
    query=(FRESH,),
    route=Route(
        "GET /environments/{environment}/encryption",
        "Show whether an environment's data is encrypted on disk.",
        name="show_encryption",
        returns=EncryptionShape,
    ),
)
# Checked cluster-wide, because it changes how every voter stores all data.
ENABLE_ENCRYPTION = ActionOperation(
    "enable_encryption",
    NoArguments,
    idempotent=True,
    permission="environment.encrypt",
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("Encryption at rest", "molecule environment encryption enable {environment}"),
    route=Route(
        "PUT /environments/{environment}/encryption",
        "Encrypt new data at once, and existing data in the background. This cannot be undone.",
        returns=EnabledShape,
    ),
)


_CHANGE_OUTBOUND: Final = "environment.outbound"
"""Checked cluster-wide, so that a tenant cannot lift its own restrictions."""


class OutboundEntries(TypedDict, total=False):
    """Entries of an outbound allow list."""

    hosts: Annotated[
        Entries, Field(default=[], description="Names, `*.DOMAIN`, IP addresses and CIDR ranges.")
    ]
    ports: Annotated[
        Entries,
        Field(default=[], description="Ports or ranges, as strings. None means every port."),
    ]
    file_roots: Annotated[
        Entries, Field(default=[], description="Absolute paths of folders and files on nodes.")
    ]
    secrets: Annotated[
        Entries, Field(default=[], description="Patterns of secret references, such as `env:A_*`.")
    ]
    connectors: Annotated[
        Entries, Field(default=[], description="Extension connectors, which are not checked.")
    ]
    sites: Annotated[
        Entries, Field(default=[], description="Sites to which `site.send` may send, or patterns.")
    ]


class BindingArguments(TypedDict, total=False):
    """A change to a credential's destinations. `mode` is `replace`, `add` or `remove`."""

    credential: Required[
        Annotated[
            str,
            Field(
                max_length=256, description="A name, or an `env:`, `file:` or `vault:` reference."
            ),
        ]
    ]
    destinations: Annotated[
        Entries, Field(default=[], description="`HOST`, `HOST:PORT` or `connector:TYPE`.")
    ]
    mode: Annotated[
        Literal["replace", "add", "remove"],
        Field(
            default="replace",
            description="`remove` deletes the whole binding, and takes no destinations.",
        ),
    ]


_BINDINGS_NOTE: Final = "A credential that the hub delivers keeps its binding at the sites."

LIST_BINDINGS = ReadOperation(
    "credential_bindings",
    permission="credential.list",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The list of bindings",
        "molecule credential bindings --environment {environment}",
        note=_BINDINGS_NOTE,
    ),
    query=(FRESH,),
    route=Route(
        "GET /environments/{environment}/credential-bindings",
        "List the destinations to which each credential may be sent.",
        name="list_bindings",
        returns=BindingPage,
    ),
)
CHANGE_BINDING = ActionOperation(
    "credential_bind",
    BindingArguments,
    permission=_CHANGE_OUTBOUND,
    idempotent=False,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The binding of a local secret",
        "molecule credential bind NAME --environment {environment} --to HOST",
        note=_BINDINGS_NOTE,
        rolls_out=True,
    ),
    route=Route(
        "POST /environments/{environment}/credential-bindings",
        "Bind a credential to destinations, approve more of them, or unbind it.",
        name="change_binding",
        body=JsonBody("BindingBody"),
        returns=BindingShape,
    ),
)
GET_OUTBOUND = ReadOperation(
    "outbound",
    permission="connection.list",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly("The outbound allow list", "molecule environment outbound show {environment}"),
    query=(FRESH,),
    route=Route(
        "GET /environments/{environment}/outbound",
        "Show an environment's outbound allow list and grants.",
        name="show_outbound",
        returns=OutboundShape,
        client_name="GET_ALLOW_LIST",
    ),
)
SET_OUTBOUND = ActionOperation(
    "set_outbound",
    OutboundEntries,
    permission=_CHANGE_OUTBOUND,
    idempotent=True,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The outbound allow list", "molecule environment outbound set {environment} --host HOST"
    ),
    route=Route(
        "PUT /environments/{environment}/outbound",
        "Restrict an environment to these destinations, replacing its list.",
        body=JsonBody("OutboundBody"),
        returns=OutboundShape,
        client_name="SET_ALLOW_LIST",
    ),
)
ALLOW_OUTBOUND = ActionOperation(
    "allow_outbound",
    OutboundEntries,
    permission=_CHANGE_OUTBOUND,
    idempotent=True,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The outbound allow list", "molecule environment outbound allow {environment} --host HOST"
    ),
    route=Route(
        "POST /environments/{environment}/outbound/allow",
        "Add entries to an environment's list or, without one, to its grants.",
        body=JsonBody("OutboundBody"),
        returns=OutboundShape,
        client_name="EXTEND_ALLOW_LIST",
    ),
)
CLEAR_OUTBOUND = ActionOperation(
    "clear_outbound",
    NoArguments,
    permission=_CHANGE_OUTBOUND,
    idempotent=True,
    redact=False,
    runs=Local.GOVERNANCE,
    at_sites=HubOnly(
        "The outbound allow list", "molecule environment outbound clear {environment}"
    ),
    route=Route(
        "DELETE /environments/{environment}/outbound",
        "Remove an environment's list, and every grant that it does not use.",
        returns=OutboundShape,
        client_name="CLEAR_ALLOW_LIST",
    ),
)
