"""Define the REST API's models for deployments to sites."""

from typing import Annotated, Final, Literal

from pydantic import BaseModel, ConfigDict, Field

from molecule.model.hybrid import deployment
from molecule.model.schemas.base_models import RolledOut
from molecule.model.schemas.hybrid.moves import DroppedSiteShape, FleetPlanShape
from molecule.model.schemas.hybrid.recovery import SiteDifference

WEEK_MS: Final = 7 * 86_400_000
Part = Annotated[str, Field(min_length=1, max_length=63)]


class _Shape(BaseModel):
    model_config = ConfigDict(defer_build=True, extra="forbid", frozen=True)


class AttachBody(_Shape):
    """The sites of an environment, and how changes are rolled out to them."""

    sites: list[Part] = Field([], max_length=500, description="Names of sites, or `hub`.")
    labels: dict[Part, Part] = Field(
        {}, max_length=32, description="Also attach every site that has all of these labels."
    )
    stages: list[Annotated[str, Field(max_length=1000)]] = Field(
        [],
        max_length=16,
        description=(
            "Each stage lists site names and KEY=VALUE labels, separated by commas. The remaining "
            "sites form the last stage."
        ),
    )
    soak_ms: int = Field(
        300_000, ge=0, le=WEEK_MS, description="How long a stage runs before the next one starts."
    )
    failures_max: int = Field(
        0,
        ge=0,
        le=deployment.FAILURES_MAX,
        description="The number of failed executions that a stage may have without halting.",
    )


class AttachedShape(_Shape):
    """An attachment that was stored or removed, and the sites that it matches now."""

    environment: str
    attachment: AttachBody
    sites: list[str]
    runs_on_hub: bool
    warnings: list[str]
    plan: FleetPlanShape | None = None


class RolloutProcess(_Shape):
    """The versions of a process at a site. An empty version means not deployed, or not known."""

    process: str
    state: str = Field(
        "",
        description="The site's state, unless the site has refused only other processes. Then it "
        "is `deployed`, or `unchanged` if the site may lack new settings.",
    )
    desired: str
    actual: str
    failures: int = Field(description="This process's part of the site's `failures`.")
    held: bool = Field(
        False, description="Its trigger waits, because it has moved or the site was replaced."
    )


class RolloutCredential(_Shape):
    """A credential of a site. `local` means that the site has set its own.

    `kept` means that the site keeps what it had before the hub was restored or replaced. `missing`
    means that the site's processes use the credential, and that the site does not have it.
    """

    credential: str
    state: Literal["delivered", "local", "pending", "kept", "missing"]
    only_this_site: bool
    error_code: str
    error: str


class RolloutSite(_Shape):
    """A site's progress. It is `waiting` until its stage starts."""

    site: str
    stage: int
    state: Literal["deployed", "undelivered", "deploying", "waiting", "offline", "refused", "held"]
    connected: bool
    age_ms: int | None = Field(description="Since the hub's leader last heard from the site.")
    failures: int = Field(description="Failed executions, counted while its stage is current.")
    error_code: str
    error: str
    warnings: list[str] = Field(description="Settings that the site lacks for its processes.")
    processes: list[RolloutProcess]
    credentials: list[RolloutCredential]
    differences: list[SiteDifference] = Field(
        [], description="How the site differs, while it is held because it knows more than the hub."
    )


class RolloutHalt(_Shape):
    """The site that halted a rollout, by refusing the deployment or with failed executions."""

    cause: Literal["failures", "refused"]
    site: str


class RolloutShape(_Shape):
    """The rollout of an environment's latest change. Stages are numbered from 1."""

    environment: str
    attachment: AttachBody
    state: Literal["empty", "rolling_out", "soaking", "halted", "complete"] = Field(
        description="`empty` means that nothing has been applied yet, or that no site matches."
    )
    stage: int
    stages: int
    started_at_ms: int
    soak_ends_at_ms: int
    halt: RolloutHalt | None
    sites: list[RolloutSite]
    warnings: list[str] = Field(
        [], description="Missing and outdated credentials. A `complete` rollout can have them too."
    )
    dropped: list[DroppedSiteShape] = []
    held_on_hub: list[str] = Field(
        [], description="The triggers that wait after a move to the hub."
    )


class SiteCredentialShape(_Shape, RolledOut):
    """A credential for one site."""

    environment: str
    credential: str
    site: str


class RefusedStart(_Shape):
    """A process whose trigger remains held."""

    process: str
    reason: str


class SiteStartShape(_Shape):
    """The triggers that a replaced site has started, and those that cannot start there."""

    site: str
    environment: str
    start: Literal["now", "beginning"]
    started: list[str]
    refused: list[RefusedStart]
    warnings: list[str] = Field(
        default=[], description="The former sites that may still run a moved trigger."
    )
