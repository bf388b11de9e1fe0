"""Define the report that a site sends to its hub.

Invariant: these types are the allow list of what a report discloses. No field holds free text, and
every string, number and list is bounded, so the same types protect the hub from a faulty site.
"""

from typing import Annotated, Final, Literal

from pydantic import ConfigDict, Field

from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod

NODES_MAX: Final = 50
ENVIRONMENTS_MAX: Final = 50
PROCESSES_MAX: Final = 200
ALERTS_MAX: Final = 50
OUTBOXES_MAX: Final = 50
PATTERNS_MAX: Final = 50
EXECUTIONS_MAX: Final = 60
ALERT_LABELS: Final = (
    *("environment", "process", "connection", "credential", "route"),
    *("node", "peer", "site", "kind"),
)
"""The labels of an alert that are shared. Their values are names from the configuration."""

NAME_PATTERN: Final = r"^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$"
GLOB_PATTERN: Final = r"^[!-~]{1,100}$"
STEP_PATTERN: Final = r"^[a-z0-9_/-]{0,200}$"
ERROR_CODE_PATTERN: Final = r"^[A-Za-z0-9_.-]{0,64}$"

Name = Annotated[str, Field(pattern=NAME_PATTERN)]
Count = Annotated[int, Field(ge=0, lt=2**53)]
Glob = Annotated[str, Field(pattern=GLOB_PATTERN)]
Software = Annotated[str, Field(pattern=r"^[A-Za-z0-9.+_-]{0,64}$")]
Trust = Literal["full", "partial", "restricted", "none", "unknown"]
"""How far a site trusts its hub's deployers, or `unknown` until it has reported that."""


class ReportPart(LinkMessage):
    """A part of a report. The hub's API returns the parts with every field present."""

    model_config = ConfigDict(json_schema_serialization_defaults_required=True)


class SiteNode(ReportPart):
    """A node of a site. The disk sizes are 0 if they are unknown."""

    id: Name
    voter: bool = False
    leader: bool = False
    up: bool = False
    draining: bool = False
    software: Software = ""
    disk_total_bytes: Count = 0
    disk_free_bytes: Count = 0


class SiteOptIns(ReportPart):
    """The opt-ins that some environments have in addition to those of the whole site."""

    share: tuple[Name, ...] = Field((), max_length=16)
    allow: tuple[Name, ...] = Field((), max_length=16)


class SitePolicy(ReportPart):
    """A site's `site` settings, which say what it shares besides metadata and what it allows."""

    share: tuple[Name, ...] = Field((), max_length=16)
    allow: tuple[Name, ...] = Field((), max_length=16)
    per_environment: dict[Glob, SiteOptIns] = Field({}, max_length=PATTERNS_MAX)
    environments: tuple[Glob, ...] = Field((), max_length=PATTERNS_MAX)
    allow_control: bool = True
    send_to: tuple[Glob, ...] = Field((), max_length=PATTERNS_MAX)
    listeners: tuple[Glob, ...] | None = Field(None, max_length=PATTERNS_MAX)
    """None if the site's release does not report this setting."""


class SiteCounts(ReportPart):
    """The unfinished executions, and those that finished within the last hour.

    `pending` executions wait for a worker, a timer or a signal. `parked` ones need an operator.
    `per_minute` is the number that finished in the last full minute.
    """

    running: Count = 0
    pending: Count = 0
    parked: Count = 0
    completed: Count = 0
    failed: Count = 0
    per_minute: Count = 0


class SiteQuota(ReportPart):
    """An amount of each resource that a quota can limit. A limit of 0 is not enforced."""

    running: Count = 0
    backlog: Count = 0
    rate: Count = 0
    storage_bytes: Count = 0


class SiteEnvironment(SiteCounts):
    """The usage of an environment at a site. `rate` counts the submissions in `rate_per_ms`."""

    environment: Name
    usage: SiteQuota = SiteQuota()
    quota: SiteQuota = SiteQuota()
    rate_per_ms: Count = 1_000
    encrypted: bool | None = None
    """None if the site's release does not report it, as for `restricted`."""
    restricted: bool | None = None
    """Whether the environment has an outbound allow list."""
    allowed_hosts: tuple[Glob, ...] | None = Field(None, max_length=PATTERNS_MAX)
    """None unless the site shares every kind of data and allows `administer`."""
    allowed_hosts_omitted: Count = 0


class SiteProcess(SiteCounts):
    """The usage of a process at a site."""

    environment: Name
    process: Name
    paused: bool = False


class SiteOutbox(ReportPart):
    """The events that an environment sends to a process at `site`, which is another cluster."""

    environment: Name
    site: Name
    target_environment: Name
    target_process: Name
    depth: Count = 0
    size_bytes: Count = 0
    percent_full: Count = 0
    oldest_age_ms: Count = 0
    delivered: Count = 0
    missing: Count = 0


class ReportedAlert(ReportPart):
    """An alert that fires at a site. `silenced` includes acknowledged alerts."""

    name: Name
    severity: Name
    labels: dict[Name, Name] = Field({}, max_length=16)
    began_at_ms: Count = 0
    silenced: bool = False


class ReportedExecution(ReportPart):
    """An execution at a site. The times are those of the site's clock."""

    id: str = Field(pattern=r"^[a-z0-9~-]{1,64}$")
    environment: Name
    process: Name
    version: str = Field("", pattern=r"^[a-z0-9]{0,64}$")
    state: str = Field(pattern=r"^[A-Z_]{1,32}$")
    step: str = Field("", pattern=STEP_PATTERN)
    error_code: str = Field("", pattern=ERROR_CODE_PATTERN)
    accepted_at_ms: Count = 0
    changed_at_ms: Count = 0


class SiteReport(ReportPart):
    """The condition of a site. A list that exceeds its bound keeps its most urgent items."""

    software: Software = ""
    policy: SitePolicy = SitePolicy()
    trust: Trust = "unknown"
    nodes: tuple[SiteNode, ...] = Field((), max_length=NODES_MAX)
    environments: tuple[SiteEnvironment, ...] = Field((), max_length=ENVIRONMENTS_MAX)
    processes: tuple[SiteProcess, ...] = Field((), max_length=PROCESSES_MAX)
    processes_omitted: Count = 0
    outboxes: tuple[SiteOutbox, ...] = Field((), max_length=OUTBOXES_MAX)
    alerts: tuple[ReportedAlert, ...] = Field((), max_length=ALERTS_MAX)
    executions: tuple[ReportedExecution, ...] = Field((), max_length=EXECUTIONS_MAX)


class SendReport(LinkMessage):
    """A report, or None if it equals the previous one, and the time on the site's clock."""

    clock_ms: Count
    report: SiteReport | None = None


class ReportReceipt(LinkMessage):
    """The hub's reply. If it lacks the previous report, the site must send a full one."""

    has_report: bool = False


SEND_REPORT: Final = LinkMethod("monitoring.report", SendReport, ReportReceipt)
