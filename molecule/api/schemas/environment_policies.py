"""Define the request models for environments, quotas and promotion rules."""

from typing import Annotated

from pydantic import Field

from molecule.api.schemas.base_models import Body

_Count = Annotated[int, Field(ge=0, le=1_000_000_000)]


class ExplainedBody(Body):
    """A request that carries the reason for a change."""

    reason: str = Field("", description="Reason for the change.")


class AcceptanceBody(Body):
    """A deployment that may accept the result of a required replay."""

    accept_replay: str | None = Field(
        None, max_length=64, description="The ID from a `replay_not_accepted` error."
    )


class ChangeBody(ExplainedBody, AcceptanceBody):
    """A decision on a promotion request. Only an approval takes `accept_replay`."""


class QuotaBody(ExplainedBody):
    """The quotas to change. A quota of 0 is removed."""

    running: _Count | None = Field(None, description="Executions that may run at once.")
    backlog: _Count | None = Field(None, description="Unfinished executions.")
    rate: _Count | None = Field(None, description="Submissions in `rate_per_ms`.")
    rate_per_ms: int | None = Field(None, ge=1, le=86_400_000, description="Default: 1 second.")
    storage_bytes: int | None = Field(None, ge=0, le=2**53, description="Stored data.")


class PromotionRuleBody(ExplainedBody):
    """The conditions for deploying to turn on or off."""

    approval: bool | None = Field(None, description="A user other than the author approves.")
    tests: bool | None = Field(None, description="Each new version has tests, and they pass.")
    lint: bool | None = Field(None, description="Each new version has no lint warning.")
    owner: bool | None = Field(None, description="Each new version names an owner.")
