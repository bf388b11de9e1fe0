"""Define the response models for sites. Ages are measured on the hub's clock."""

from typing import Literal

from pydantic import Field

from molecule.model.hybrid import report
from molecule.model.schemas.base_models import Shape
from molecule.model.schemas.hybrid.deployment import RolloutProcess
from molecule.model.schemas.hybrid.moves import DroppedSiteShape

LinkState = Literal["awaiting_enrolment", "connected", "offline", "refused"]
DeploymentState = Literal[
    "deployed", "undelivered", "deploying", "waiting", "offline", "refused", "held"
]


class _FromSite(Shape):
    site: str
    report_age_ms: int = Field(description="How long ago the hub received this data.")
    stale: bool = Field(description="Whether the site is offline or has stopped reporting.")


class SiteLinkShape(Shape):
    """The link between a site and its hub, as the current leader has seen it."""

    state: LinkState
    refusal: str = Field(
        description="The error code of a current refusal. A connected site has `site_cloned` "
        "while a copy of it is dialling."
    )
    reason: str = Field(description="Why the link dropped or was refused.")
    since_ms: int = Field(description="When the state began; 0 if that is unknown.")
    address: str = Field(description="The address of the other side.")
    software: str = Field(description="The software version of the other side.")
    certificate_expires_at_ms: int
    sent_bytes: int
    received_bytes: int
    reconnects: int


class _Order(Shape):
    environment: str
    kind: Literal["process", "trigger", "connection"]
    name: str
    action: str = Field(description="`pause`, `freeze`, `stop` or `resume`.")


class WithdrawnOrderShape(_Order):
    """A pause or a resume that a site will not get."""

    site: str


class SiteOrderShape(_Order):
    """A pause or a resume that waits for a site, or that did not take effect there."""

    state: Literal["waiting", "dropped"]
    reason: str = Field(description="Why the order was dropped.")
    age_ms: int


class SiteSummaryShape(Shape):
    """A site and its last report. The counts cover only what the caller may see."""

    name: str
    labels: dict[str, str]
    link: SiteLinkShape
    health: Literal["healthy", "degraded", "critical", "unknown"] = Field(
        description="`critical` with a `page` alert, `degraded` with another alert or a node that "
        "is down, and `unknown` while the report is stale."
    )
    trust: report.Trust = Field(
        description="How far the site trusts the hub's deployers: `full` without any check, "
        "`partial` if an environment is left open, and `none` if it refuses all deployments."
    )
    report_age_ms: int | None = Field(description="Null if the site has never reported.")
    stale: bool
    software: str
    policy_name: str | None = Field(
        None, description="The named policy of the whole site, `custom`, or null if it is unknown."
    )
    nodes_up: int
    nodes_total: int
    alerts_firing: int
    alerts_critical: int
    counts: report.SiteCounts
    deployment_states: dict[str, DeploymentState] = Field(description="By attached environment.")
    orders: list[SiteOrderShape] | None = None


class SiteAlertShape(report.ReportedAlert, _FromSite):
    """An alert at a site. `text` and `runbook` come from the hub's own alert catalog."""

    text: str
    runbook: str
    firing_for_ms: int


class SiteExecutionShape(report.ReportedExecution, _FromSite):
    """A recent execution. Use `changed_ago_ms` for its age: the site's clock may differ."""

    changed_ago_ms: int


class SiteUsageShape(report.SiteProcess, _FromSite):
    """The usage of one process at one site."""


class SiteDeploymentShape(Shape):
    """An environment that is attached to a site, with its desired and actual versions."""

    environment: str
    state: DeploymentState
    age_ms: int | None = Field(description="The age of the actual versions, if they are known.")
    error_code: str
    processes: list[RolloutProcess]


class SiteShape(SiteSummaryShape):
    """A site with everything in its last report."""

    policy: report.SitePolicy | None
    nodes: list[report.SiteNode]
    environments: list[report.SiteEnvironment]
    processes: list[report.SiteProcess]
    processes_omitted: int
    deployments: list[SiteDeploymentShape]
    dropped: list[DroppedSiteShape]
    outboxes: list[report.SiteOutbox]
    alerts: list[SiteAlertShape]
    executions: list[SiteExecutionShape]


class BlockedChangeShape(Shape):
    """A change from the hub that this site refuses, or holds for an approval."""

    environment: str
    state: Literal["refused", "held"]
    error_code: str
    error: str


class UplinkShape(Shape):
    """A site's own link to its hub, and what it shares."""

    site: str
    link: SiteLinkShape
    policy: report.SitePolicy
    trust: report.Trust
    open_environments: list[str] = Field(
        description="The environments in which the hub may use all hosts or files."
    )
    blocked_changes: list[BlockedChangeShape]


class SitePage(Shape):
    """The sites of a hub, by name. A site has no items, but has `uplink`."""

    role: Literal["hub", "site", "standalone"]
    uplink: UplinkShape | None
    attached_environments: list[str] = Field(description="The environments that have a rollout.")
    detached_environments: list[str] = Field(
        [], description="The detached environments that still have dropped sites or held triggers."
    )
    items: list[SiteSummaryShape]
    next: str | None


class _CrossSitePage(Shape):
    next: str | None
    stale_sites: list[str] = Field(description="The enrolled sites whose data is old or missing.")


class SiteExecutionPage(_CrossSitePage):
    """The recent executions that sites report: parked, then failed, then others, newest first."""

    items: list[SiteExecutionShape]


class SiteAlertPage(_CrossSitePage):
    """The alerts at all sites: those of severity `page` first, and then the newest."""

    items: list[SiteAlertShape]


class SiteUsagePage(_CrossSitePage):
    """The usage by site, environment and process. `totals` covers all pages."""

    items: list[SiteUsageShape]
    totals: report.SiteCounts
