"""Define the request and response models for upgrades."""

from pydantic import BaseModel, ConfigDict, Field


class _Answer(BaseModel):
    model_config = ConfigDict(defer_build=True, extra="forbid")


class FinalizeBody(BaseModel):
    """A request to finalize an upgrade."""

    model_config = ConfigDict(defer_build=True, extra="forbid", frozen=True, strict=True)

    reason: str = Field(
        "",
        max_length=256,
        description="Reason for the action, stored with the time and the caller's identity.",
    )


class NodeVersionShape(_Answer):
    """A node's software version. `rules` is the newest rules version that it supports."""

    id: str
    software: str
    rules: int
    up: bool
    voter: bool


class PastUpgradeShape(_Answer):
    """A past change of the rules version. `actor` is empty for the cluster's initial version."""

    rules: int
    at_ms: int
    actor: str
    reason: str


class UpgradeShape(_Answer):
    """The upgrade status of the cluster.

    `rules` is the rules version (the version of the replicated state machine's behaviour) in
    effect. `switches_on` lists the features that finalizing enables, and `waits_for` lists what
    blocks finalizing.
    """

    rules: int
    newest_rules: int
    final: bool
    can_finalize: bool
    waits_for: list[str]
    switches_on: list[str]
    nodes: list[NodeVersionShape]
    upgrades: list[PastUpgradeShape]


class CheckShape(_Answer):
    """The result of one preflight check.

    `ok` is null if the cluster cannot determine it. `told` is the finding, and `then` is the
    recommended action.
    """

    check: str
    ok: bool | None
    told: str
    then: str


class PreflightShape(_Answer):
    """The results of the upgrade preflight checks.

    `may_upgrade` is false if any check failed. `node` is the node that ran the checks.
    """

    node: str
    may_upgrade: bool
    checks: list[CheckShape]


class FinalShape(_Answer):
    """The rules version in effect after finalizing. `repeated` is true if it is unchanged."""

    rules: int
    repeated: bool
