"""Define the REST API's models for promotions."""

from typing import Literal

from pydantic import Field

from molecule.model.schemas.base_models import OpenShape, RolledOut, Shape


class ProcessChangeShape(OpenShape):
    """The change to one process. An empty version means that the process is not deployed."""

    process: str
    version: str
    trigger_on: bool
    previous_version: str
    trigger_was_on: bool
    version_number: int = 0
    previous_number: int = 0


class ChangeSetShape(OpenShape, RolledOut):
    """A promotion request or a past deployment, with its author and its approver."""

    id: str
    environment: str
    status: Literal["pending", "outdated", "approved", "deployed", "rejected", "withdrawn"]
    action: str
    author: str
    reason: str
    requested_at_ms: int
    checks: list[str] = Field(description="The checks that the new versions have passed.")
    replay: str = Field("", description="The counts of a replay that the environment required.")
    replay_accepted_by: str = ""
    decided_by: str
    decided_at_ms: int
    decision_reason: str
    changes_settings: bool
    needs_administrator: bool = Field(False, description="Whether an approval would grant places.")
    requested_from: str = Field(
        "", description="The source environment, if the author could only request the promotion."
    )
    processes: list[ProcessChangeShape]


class ChangeSetWithDiff(ChangeSetShape):
    """A promotion request or a past deployment, with the unified diff of its files."""

    diff: str


class ChangeSetPage(Shape):
    """One page of promotion requests or deployments, newest first."""

    items: list[ChangeSetShape]
    next: str | None


class PromotionTargetShape(Shape):
    """An environment that accepts the caller's promotion requests."""

    environment: str
    promotion_rule: list[str]


class PromotionTargetPage(Shape):
    """One page of the environments that accept the caller's promotion requests."""

    items: list[PromotionTargetShape]
    next: str | None
