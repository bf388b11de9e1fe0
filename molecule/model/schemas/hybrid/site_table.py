"""Define the REST API's models for the table of an environment's sites."""

from typing import Literal

from pydantic import ConfigDict, Field

from molecule.model.hybrid.report import SiteQuota
from molecule.model.schemas.base_models import RolledOut, Shape

CellType = Literal["text", "number", "boolean", "json", "secret"]
ColumnKind = Literal["connection", "value", "credential"]


class _Shape(Shape):
    model_config = ConfigDict(json_schema_serialization_defaults_required=True)


class SiteColumn(_Shape):
    """A setting that can differ between sites. `key` is its header in a CSV file."""

    key: str
    kind: ColumnKind
    connection: str
    name: str
    type: CellType
    is_address: bool
    shared: str | None = Field(description="The value at sites without an override.")


class SiteRowPolicy(_Shape):
    """A site's opt-ins for this environment."""

    name: Literal["monitor", "standard", "operate", "develop", "full", "custom"]
    share: list[str]
    allow: list[str]
    allow_control: bool


class SiteAllowList(_Shape):
    """The environment's outbound allow list at a site."""

    state: Literal["restricted", "none", "unknown"]
    hosts: list[str] | None = Field(description="Null if the site does not share them.")
    hosts_omitted: int


class SiteRowProcess(_Shape):
    """The versions of a process at a site. An empty version means not deployed."""

    process: str
    desired: str
    actual: str | None = Field(description="Null if it is unknown.")


class SiteRowCredential(_Shape):
    """Where a site's value of a credential comes from, and whether it has arrived."""

    source: Literal["set_at_site", "kept", "own", "shared", "missing", "unused", "unknown"]
    delivery: Literal["delivered", "pending", "awaiting_enrolment"] | None
    error: str


class SiteRow(_Shape):
    """A site. A null field is unknown. `cells` holds only the site's own overrides."""

    site: str
    labels: dict[str, str]
    membership: Literal["attached", "dropped", "not_attached"]
    link: Literal["connected", "offline", "refused", "awaiting_enrolment", "no_such_site"]
    report_age_ms: int | None = Field(
        description="The age of the software, policy, encryption, allow list and quota."
    )
    stale: bool
    software: str | None
    policy: SiteRowPolicy | None
    encryption: Literal["on", "off", "unknown"]
    allow_list: SiteAllowList
    quota: SiteQuota | None
    rate_per_ms: int | None
    deployment: str | None = Field(description="The site's state in the rollout.")
    deployment_age_ms: int | None = Field(description="The age of the versions and credentials.")
    error: str
    processes: list[SiteRowProcess]
    cells: dict[str, str]
    unknown_cells: list[str] = Field(
        default_factory=list,
        description="The columns in which a held site may have another value than the hub.",
    )
    credentials: dict[str, SiteRowCredential]


class SiteTableShape(_Shape):
    """The sites of an environment, as the hub last heard of them."""

    environment: str
    attached: bool
    settings_hidden: bool = Field(description="The caller may not export the settings.")
    next_apply: str = Field(description="What an `apply` from files does with edits of the table.")
    columns: list[SiteColumn]
    other_columns: list[SiteColumn] = Field(description="Connection fields that no site overrides.")
    rows: list[SiteRow]


class SiteSheetShape(_Shape):
    """The sites' overrides as a CSV file. The credential columns are empty."""

    environment: str
    csv: str


class SiteCellChange(_Shape):
    """A changed cell. Null means no override, and a credential is shown as `(secret)`."""

    site: str
    column: str
    was: str | None
    becomes: str | None
    shared: str | None


class SiteCellProblem(_Shape):
    """An error in an edit. `row` is numbered as a spreadsheet shows it."""

    row: int | None
    site: str
    column: str
    message: str


class SiteDestinations(_Shape):
    """The destinations that a site does not use yet."""

    site: str
    destinations: list[str]


class SiteChangesShape(_Shape, RolledOut):
    """The planned or applied changes to the table."""

    environment: str
    applied: bool
    base: str = Field(description="Identifies the settings with which the edit was compared.")
    changes: list[SiteCellChange]
    problems: list[SiteCellProblem] = Field(description="If there is any, nothing can be applied.")
    needs_approval: bool
    new_destinations: list[SiteDestinations] = Field(description="Only in a plan.")
    warnings: list[str]
    next_apply: str


class AddedSiteShape(SiteChangesShape):
    """A new site of an environment. A plan has no token."""

    site: str
    labels: dict[str, str]
    attached_by: Literal["labels", "name"]
    processes: list[str] = Field(description="The processes that the site will run.")
    token: str | None
    expires_at_ms: int | None
    addresses: list[str]


class SiteTest(_Shape):
    """The result of a connection test at one site. It is `ok` only if every node succeeded."""

    site: str
    result: Literal["ok", "failed", "offline", "refused", "not_enrolled", "not_deployed", "unknown"]
    error_code: str = ""
    error: str = ""
    failed_stage: str | None = None
    next_step: str | None = None
    nodes_ok: int = 0
    nodes_total: int = 0
    duration_us: int = 0
    is_current: bool = Field(
        default=False, description="False if the site may have tested an earlier address."
    )


class SiteTestsShape(_Shape):
    """The results of a connection test at every site that uses the connection."""

    environment: str
    connection: str
    items: list[SiteTest]
