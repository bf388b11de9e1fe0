"""The link messages of central deployment."""

from typing import Annotated, Any, Final, Literal

from pydantic import Field

from molecule.model.hybrid.link_call_types import BinaryMessage, LinkMessage, LinkMethod
from molecule.model.network.dependencies import Endpoint
from molecule.model.network.probes import Stage
from molecule.model.settings.credential_bindings import CredentialUse
from molecule.model.settings.outbound_list import Destination

PROBLEM_LENGTH_MAX: Final = 2000
WARNINGS_MAX: Final = 20
ENDPOINTS_MAX: Final = 256
FAILURES_MAX: Final = 999
"""The highest threshold of failed executions. A site stops counting above it."""
REFUSALS_WITHOUT_STATUS: Final = ("local_environment", "environment_not_shared")
"""The codes of the refusals with which a site does not report the processes that it runs."""


_Text = Annotated[str, Field(max_length=256)]
_Environment = Annotated[str, Field(pattern=r"^[^/\x00-\x1f]{1,128}$")]
_Reason = Annotated[str, Field(max_length=PROBLEM_LENGTH_MAX)]
_ENTRIES_MAX: Final = 10_000
_Requirements = Annotated[dict[_Text, tuple[_Text, ...]], Field(max_length=_ENTRIES_MAX)]
"""The extras and extensions that each process needs."""

HAS_RELEASE: Final = ("deployed", "undelivered")
"""The states of a site that runs the current release. With `undelivered`, it lacks a credential."""


class Problem(LinkMessage):
    """The reason why a site did not carry out a change."""

    code: _Text
    message: Annotated[str, Field(max_length=PROBLEM_LENGTH_MAX)]
    is_temporary: bool = False


class CredentialStamp(LinkMessage):
    """The hub's current value of a credential, identified without revealing it."""

    stamp: _Text
    actor: _Text


class Abilities(LinkMessage):
    """What limits the processes that a site can run."""

    rules: int = 0
    """The site's rules version, or 0 in a reply that only refuses the environment."""
    lacking: dict[_Text, _Reason] = Field({}, max_length=_ENTRIES_MAX)
    """For each process in the hub's `requires` that no node can run, the software to install."""


class Wanted(LinkMessage):
    """What the hub needs to know about one attached environment."""

    actor: _Text
    """The hub user who attached the environment."""
    credentials: dict[_Text, CredentialStamp] = Field({}, max_length=_ENTRIES_MAX)
    changed_within_ms: int = Field(0, ge=0)
    """Count the failures of the processes that changed within this time. 0 counts nothing."""
    failed_within_ms: int = Field(0, ge=0)
    """Count only the executions that failed within this time."""
    release: _Text = ""
    """Changes whenever the hub wants other versions or settings."""
    bindings: dict[_Text, tuple[_Text, ...]] = Field({}, max_length=_ENTRIES_MAX)
    """The destinations to which the hub has bound its credentials."""
    requires: _Requirements = Field({})
    inherited: tuple[_Text, ...] = Field((), max_length=_ENTRIES_MAX)
    """The processes whose triggers may have run under an earlier enrolment of the site."""
    moved: dict[_Text, int] = Field({}, max_length=_ENTRIES_MAX)
    """The triggers that arrive without another cluster's progress, with the time of each move."""
    revision: _Text = ""
    """The latest revision that the hub has issued; see `recovery`."""
    kept_bindings: tuple[_Text, ...] = Field((), max_length=_ENTRIES_MAX)
    """The credentials whose binding the site keeps as an earlier state of the hub set it."""


class SyncRequest(LinkMessage):
    """All environments that are attached to the site. The site stops managing any others."""

    environments: dict[_Environment, Wanted] = Field({}, max_length=_ENTRIES_MAX)
    held: tuple[_Environment, ...] = Field((), max_length=_ENTRIES_MAX)
    """The environments that the site leaves as they are, because it knows more than the hub."""
    hub_url: _Reason = ""
    """The address of the hub's console, for the links in the notifications of its routes."""


class Active(LinkMessage):
    """The version of a process, and whether its trigger is on."""

    version: _Text
    trigger_on: bool


class EnvironmentStatus(LinkMessage):
    """The actual state of an attached environment at a site."""

    refusal: Problem | None = None
    abilities: Abilities = Abilities()
    held: tuple[_Text, ...] = Field((), max_length=_ENTRIES_MAX)
    """The inherited processes whose triggers are on, but have no position to start from."""
    settings: _Text = ""
    """The digest of the settings."""
    processes: dict[_Text, Active] = Field({}, max_length=_ENTRIES_MAX)
    credentials: dict[_Text, Literal["delivered", "local", "pending"]] = Field(
        {}, max_length=_ENTRIES_MAX
    )
    missing_credentials: tuple[_Text, ...] = Field((), max_length=_ENTRIES_MAX)
    """The credentials that the hub's deployment uses, and that the site does not have."""
    failures: int = Field(0, ge=0, le=FAILURES_MAX + 1)
    failures_by_process: dict[_Text, int] = Field({}, max_length=_ENTRIES_MAX)
    policy: _Text = ""
    """Changes whenever the site changes a rule that could have refused a deployment."""
    warnings: tuple[Annotated[str, Field(max_length=PROBLEM_LENGTH_MAX)], ...] = Field(
        (), max_length=WARNINGS_MAX
    )


class SyncReply(LinkMessage):
    """The status of each requested environment."""

    environments: dict[_Text, EnvironmentStatus] = Field({}, max_length=_ENTRIES_MAX)


class DeployRequest(BinaryMessage):
    """The complete content of an environment. The body is a JSON map of paths to their text."""

    environment: _Environment
    actor: _Text
    settings: dict[str, Any]
    folders: list[dict[_Text, _Text]] = Field(min_length=1, max_length=_ENTRIES_MAX)


class CredentialRequest(CredentialStamp):
    """A credential's value, encrypted for the site's key."""

    environment: _Environment
    name: _Text
    encrypted: str


class ChangeReply(LinkMessage):
    """The outcome of a deployment or of the delivery of a credential."""

    problem: Problem | None = None


class ReachRequest(LinkMessage):
    """The destinations that a planned deployment would use at the site."""

    environment: _Environment
    endpoints: tuple[Endpoint, ...] = Field(max_length=ENDPOINTS_MAX)
    may_probe: bool = False
    """Whether the hub's user may have destinations probed that have no result yet."""


class Verdict(LinkMessage):
    """Whether a site reaches a destination, and the round-trip time."""

    status: Literal["ok", "partial", "failed", "unknown"] = "unknown"
    failed_stage: Stage | None = None
    latency_us: int | None = Field(None, ge=0, lt=2**53)


class ReachReply(LinkMessage):
    """A verdict for each requested destination, or none if the site declines."""

    verdicts: tuple[Verdict, ...] = Field((), max_length=ENDPOINTS_MAX)


class PlanRequest(LinkMessage):
    """The versions, destinations and credentials that a planned deployment has at the site."""

    environment: _Environment
    versions: dict[_Text, _Text] = Field({}, max_length=_ENTRIES_MAX)
    changes_settings: bool = False
    requires: _Requirements = Field({})
    destinations: tuple[tuple[str, Destination], ...] = Field((), max_length=_ENTRIES_MAX)
    credentials: tuple[CredentialUse, ...] = Field((), max_length=_ENTRIES_MAX)


class PlanReply(LinkMessage):
    """Why the site would refuse the deployment, and why it would wait for an approval."""

    refusals: tuple[_Reason, ...] = Field((), max_length=WARNINGS_MAX)
    holds: tuple[_Reason, ...] = Field((), max_length=WARNINGS_MAX)
    missing_credentials: tuple[_Text, ...] | None = Field(None, max_length=_ENTRIES_MAX)
    """The requested credentials that the site lacks, or None if it refuses the environment."""
    abilities: Abilities = Abilities()


class StartRequest(LinkMessage):
    """A hub user's choice of where the held triggers of a replaced site start."""

    environment: _Environment
    actor: _Text
    start: Literal["now", "beginning"]
    process: _Text = ""


class StartReply(LinkMessage):
    """The processes whose triggers were released, and why the others remain held."""

    started: tuple[_Text, ...] = Field((), max_length=_ENTRIES_MAX)
    refused: dict[_Text, _Reason] = Field({}, max_length=_ENTRIES_MAX)


class RolloutQuery(LinkMessage):
    """A voter's request for the rollout of an environment, which the leader has in memory."""

    environment: str


class SiteQuery(LinkMessage):
    """A voter's request for one site's part in every rollout."""

    site: str


class RolloutReply(LinkMessage):
    """The view that the leader has built."""

    view: dict[str, Any]


SYNC: Final = LinkMethod("deployment.sync", SyncRequest, SyncReply)
DEPLOY: Final = LinkMethod("deployment.deploy", DeployRequest, ChangeReply)
DELIVER_CREDENTIAL: Final = LinkMethod("deployment.credential", CredentialRequest, ChangeReply)
CHECK_REACH: Final = LinkMethod("deployment.reach", ReachRequest, ReachReply)
CHECK_PLAN: Final = LinkMethod("deployment.plan", PlanRequest, PlanReply)
START_TRIGGERS: Final = LinkMethod("deployment.start", StartRequest, StartReply)
READ_ROLLOUT: Final = LinkMethod("deployment.rollout", RolloutQuery, RolloutReply)
READ_SITE_STATES: Final = LinkMethod("deployment.site_states", LinkMessage, RolloutReply)
READ_SITE: Final = LinkMethod("deployment.site", SiteQuery, RolloutReply)
