"""Operations on hubs and sites: enrolment, deployment, events and monitoring."""

from typing import Annotated, Final, Literal, NotRequired, TypedDict

from pydantic import Field

from molecule.model.hybrid import deployment
from molecule.model.hybrid.link_messages import ADDRESSES_MAX
from molecule.model.operations.connections import CredentialArguments
from molecule.model.operations.declaration.base import ActionOperation, NoArguments, ReadOperation
from molecule.model.operations.declaration.coverage import Covered
from molecule.model.operations.declaration.parameters import (
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.schemas.credentials import CredentialBody
from molecule.model.schemas.hybrid.deployment import (
    WEEK_MS,
    AttachedShape,
    Part,
    RolloutShape,
    SiteCredentialShape,
    SiteStartShape,
)
from molecule.model.schemas.hybrid.enrolment import SiteLabelsShape, UplinkChangeShape
from molecule.model.schemas.hybrid.events import OutboxPage
from molecule.model.schemas.hybrid.link_keys import LinkCaShape, SiteKeysShape
from molecule.model.schemas.hybrid.site_models import (
    SiteAlertPage,
    SiteExecutionPage,
    SitePage,
    SiteShape,
    SiteUsagePage,
    WithdrawnOrderShape,
)
from molecule.model.settings.hub_address import LinkAddress


class AddSiteArguments(TypedDict):
    """The labels of a site, and the options of its enrolment token."""

    labels: dict[str, str]
    lifetime_ms: int
    renew: bool
    keep_overrides: NotRequired[bool]


class LabelSiteArguments(TypedDict):
    """Changes to a site's labels."""

    labels: Annotated[dict[str, str], Field(default={}, description="The labels to add or change.")]
    remove: Annotated[list[str], Field(default=[], description="The keys of the labels to remove.")]


class WithdrawOrderArguments(TypedDict):
    """The process, trigger or connection whose order is withdrawn."""

    environment: Annotated[str, Field(max_length=256)]
    kind: Literal["process", "trigger", "connection"]
    name: Annotated[str, Field(max_length=256)]


class ConnectArguments(TypedDict, total=False):
    """A request to connect this cluster to a hub. Omitted fields keep their values."""

    token: Annotated[str, Field(max_length=16_384, description="From `POST /sites` at the hub.")]
    addresses: Annotated[
        list[LinkAddress],
        Field(
            max_length=ADDRESSES_MAX, description="Dial these instead of the hub's own addresses."
        ),
    ]
    proxy: Annotated[
        str,
        Field(
            max_length=2048,
            description="`http://[user:password@]host:port`, `none`, or empty to use "
            "`HTTPS_PROXY`.",
        ),
    ]


ADD_SITE: Final = ActionOperation(
    "add_site",
    AddSiteArguments,
    permission="site.add",
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=CustomRoute("POST /sites"),
)
LABEL_SITE: Final = ActionOperation(
    "label_site",
    LabelSiteArguments,
    permission="site.label",
    idempotent=True,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /sites/{name}/labels",
        "Set and remove labels of a site.",
        body=JsonBody("SiteLabelsBody"),
        returns=SiteLabelsShape,
    ),
)
WITHDRAW_ORDER: Final = ActionOperation(
    "withdraw_order",
    WithdrawOrderArguments,
    permission="site.control",
    scope=Scope.SITES,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /sites/{name}/orders/withdraw",
        "Withdraw a pause or a resume that a site has not applied.",
        body=JsonBody("WithdrawOrderBody"),
        returns=WithdrawnOrderShape,
    ),
    audit_as="site.withdraw_order",
)
REMOVE_SITE: Final = ActionOperation(
    "remove_site",
    NoArguments,
    permission="site.remove",
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "DELETE /sites/{name}",
        "Remove a site, close its link and revoke its certificate.",
        returns=SiteLabelsShape,
    ),
)
CONNECT_SITE: Final = ActionOperation(
    "connect_site",
    ConnectArguments,
    permission="site.connect",
    idempotent=True,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "PUT /uplink",
        "Connect this cluster to a hub as a site, and wait until the link is open.",
        tag="sites",
        body=JsonBody("UplinkBody"),
        returns=UplinkChangeShape,
        client_name="CONNECT_TO_HUB",
    ),
)
DISCONNECT_SITE: Final = ActionOperation(
    "disconnect_site",
    NoArguments,
    permission="site.connect",
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "DELETE /uplink",
        "Close this site's link and delete its keys. Its processes keep running.",
        tag="sites",
        returns=UplinkChangeShape,
        client_name="DISCONNECT_FROM_HUB",
    ),
)


class FinishRotationArguments(TypedDict):
    """Whether to retire the old link CA although sites still need it."""

    force: Annotated[
        bool, Field(default=False, description="Lock out the sites that still need it.")
    ]


GET_SITE_KEYS: Final = ReadOperation(
    "site_keys",
    permission="site.read",
    redact=False,
    runs=Local.LINK,
    query=(FRESH,),
    route=Route(
        "GET /site-keys",
        "Get the public keys for which events are encrypted.",
        name="get_site_keys",
        tag="sites",
        returns=SiteKeysShape,
    ),
)
GET_LINK_CA: Final = ReadOperation(
    "link_ca",
    permission="site.read",
    redact=False,
    runs=Local.LINK,
    query=(FRESH,),
    route=Route(
        "GET /link-ca",
        "Get this hub's link CA.",
        name="get_link_ca",
        tag="sites",
        returns=LinkCaShape,
    ),
)
ROTATE_LINK_CA: Final = ActionOperation(
    "rotate_link_ca",
    NoArguments,
    permission="site.rotate_ca",
    idempotent=True,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /link-ca/rotate",
        "Create a new link CA and give it to the sites, unless a rotation is in progress.",
        tag="sites",
        returns=LinkCaShape,
    ),
)
FINISH_LINK_CA: Final = ActionOperation(
    "finish_link_ca",
    FinishRotationArguments,
    permission="site.rotate_ca",
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /link-ca/finish",
        "Retire the old link CA and delete its key.",
        tag="sites",
        body=JsonBody("FinishRotationBody", strict=False),
        returns=LinkCaShape,
    ),
)


class StartSiteArguments(TypedDict):
    """Where the held triggers of a replaced site start."""

    site: Part
    start: Literal["now", "beginning"]
    process: NotRequired[
        Annotated[str, Field(max_length=128, description="Default: every held process.")]
    ]


class AttachArguments(TypedDict, total=False):
    """The sites of an environment, and how changes are rolled out to them."""

    sites: Annotated[
        list[Part], Field(default=[], max_length=500, description="Names of sites, or `hub`.")
    ]
    labels: Annotated[
        dict[Part, Part],
        Field(
            default={},
            max_length=32,
            description="Also attach every site that has all of these labels.",
        ),
    ]
    stages: Annotated[
        list[Annotated[str, Field(max_length=1000)]],
        Field(
            default=[],
            max_length=16,
            description="Each stage lists site names and KEY=VALUE labels, separated by commas. "
            "The remaining sites form the last stage.",
        ),
    ]
    soak_ms: Annotated[
        int,
        Field(
            default=300_000,
            ge=0,
            le=WEEK_MS,
            description="How long a stage runs before the next one starts.",
        ),
    ]
    failures_max: Annotated[
        int,
        Field(
            default=0,
            ge=0,
            le=deployment.FAILURES_MAX,
            description="The number of failed executions that a stage may have without halting.",
        ),
    ]


ATTACH_ENVIRONMENT = ActionOperation(
    "attach_environment",
    AttachArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=True,
    needs_worker=True,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "PUT /environments/{environment}/sites",
        "Attach an environment to sites, replacing its previous attachment.",
        tag="sites",
        body=JsonBody("AttachBody", strict=False),
        returns=AttachedShape,
        client_name="ATTACH_SITES",
    ),
)
DETACH_ENVIRONMENT = ActionOperation(
    "detach_environment",
    NoArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "DELETE /environments/{environment}/sites",
        "Detach an environment. Its processes keep running at the sites, as local ones.",
        tag="sites",
        returns=AttachedShape,
        client_name="DETACH_SITES",
    ),
)
GET_ROLLOUT = ReadOperation(
    "rollout",
    permission="site.read",
    scope=Scope.ENVIRONMENT,
    redact=False,
    runs=Local.LINK,
    query=(),
    route=Route(
        "GET /environments/{environment}/rollout",
        "Show the desired and the actual versions at each site of an environment.",
        name="show_rollout",
        tag="sites",
        returns=RolloutShape,
    ),
)
RESUME_ROLLOUT = ActionOperation(
    "resume_rollout",
    NoArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /environments/{environment}/rollout/resume",
        "Start the next stage despite a halt, a soak or an offline site, and retry refusals.",
        tag="sites",
        returns=RolloutShape,
    ),
)
START_SITE = ActionOperation(
    "start_site",
    StartSiteArguments,
    permission="site.attach",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=Route(
        "POST /environments/{environment}/rollout/start",
        "Start the held triggers of a site, or of `hub`, from now or from the beginning.",
        tag="sites",
        body=JsonBody("SiteStartBody"),
        returns=SiteStartShape,
    ),
)
SET_SITE_CREDENTIAL = ActionOperation(
    "set_site_credential",
    CredentialArguments,
    permission="credential.set",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    at_sites=Covered.ROLLED_OUT,
    route=Route(
        "PUT /credentials/{environment}/{credential}/sites/{site}",
        "Set a credential for one site. The hub stores it in a form that it cannot decrypt.",
        tag="sites",
        body=CredentialBody,
        returns=SiteCredentialShape,
        segments=(Segment("environment", 128),),
    ),
)
DELETE_SITE_CREDENTIAL = ActionOperation(
    "delete_site_credential",
    NoArguments,
    permission="credential.delete",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    at_sites=Covered.ROLLED_OUT,
    route=Route(
        "DELETE /credentials/{environment}/{credential}/sites/{site}",
        "Delete a credential for one site, which then gets the value for all sites, if any.",
        tag="sites",
        returns=SiteCredentialShape,
        segments=(Segment("environment", 128),),
    ),
)


class ResolveOutboxArguments(TypedDict):
    """The decision about the events that were meant for a removed site."""

    action: Literal["deliver", "discard"]


RESOLVE_OUTBOX = ActionOperation(
    "resolve_outbox",
    ResolveOutboxArguments,
    permission="queue.purge",
    scope=Scope.ENVIRONMENT,
    idempotent=False,
    redact=False,
    runs=Local.LINK,
    route=CustomRoute(
        "POST /site-outbox/{environment}/{site}/{target_environment}/{process}/resolve"
    ),
)
LIST_OUTBOXES = ReadOperation(
    "site_outbox",
    permission="queue.list",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.LINK,
    query=(Parameter("environment", "Only events sent from this environment."), *PAGE),
    route=Route(
        "GET /site-outbox",
        "List the destinations of `site.send`, with their waiting events and last errors.",
        tag="sites",
        returns=OutboxPage,
    ),
)


LIST_SITES = ReadOperation(
    "sites",
    permission="site.list",
    scope=Scope.SITES,
    redact=False,
    runs=Local.LINK,
    query=(Parameter("label.", "Only sites with this label value."), *PAGE),
    route=Route(
        "GET /sites",
        "Get this cluster's role, and its sites or its link to the hub.",
        returns=SitePage,
    ),
)
GET_SITE = ReadOperation(
    "site",
    permission="site.read",
    scope=Scope.SITES,
    redact=False,
    runs=Local.LINK,
    query=(FRESH,),
    route=Route(
        "GET /sites/{name}",
        "Get a site's link state and its last report.",
        returns=SiteShape,
        segments=(Segment("name", 64, doc="Name of the site."),),
    ),
)
LIST_SITE_EXECUTIONS = ReadOperation(
    "site_executions",
    permission="site.read",
    scope=Scope.SITES,
    redact=False,
    runs=Local.LINK,
    query=(
        Parameter("state", "States, separated by commas.", "state"),
        Parameter("site", "Only this site."),
        Parameter("environment", "Only this environment."),
        Parameter("process", "Only this process."),
        Parameter("label.", "Only sites with this label value."),
        *PAGE,
    ),
    route=Route(
        "GET /site-executions",
        "List the recent executions that sites report. This is not a complete search.",
        tag="sites",
        returns=SiteExecutionPage,
    ),
)
LIST_SITE_ALERTS = ReadOperation(
    "site_alerts",
    permission="site.read",
    scope=Scope.SITES,
    redact=False,
    runs=Local.LINK,
    query=(
        Parameter("site", "Only this site."),
        Parameter("environment", "Only this environment."),
        Parameter("process", "Only this process."),
        Parameter("label.", "Only sites with this label value."),
        *PAGE,
    ),
    route=Route(
        "GET /site-alerts",
        "List the alerts that fire at sites.",
        tag="sites",
        returns=SiteAlertPage,
    ),
)
LIST_SITE_USAGE = ReadOperation(
    "site_usage",
    permission="site.read",
    scope=Scope.SITES,
    redact=False,
    runs=Local.LINK,
    query=(
        Parameter("site", "Only this site."),
        Parameter("environment", "Only this environment."),
        Parameter("process", "Only this process."),
        Parameter("label.", "Only sites with this label value."),
        *PAGE,
    ),
    route=Route(
        "GET /site-usage",
        "List the execution counts of each process at each site.",
        tag="sites",
        returns=SiteUsagePage,
    ),
)
