"""Define the REST API's models for SCIM provisioning."""

from typing import Literal

from pydantic import BaseModel, Field

from molecule.model.schemas.base_models import OpenShape


class ScimStatusShape(OpenShape):
    """The numbers of provisioned users and groups."""

    users: int
    deactivated_users: int
    groups: int
    unmatched_users: list[str] = Field(
        description="Up to 100 external users with a session or API token, but no SCIM user."
    )
    withheld_grants: list[str] = Field(
        default_factory=list,
        description="Up to 100 grants that a name had before its user was provisioned, and that "
        "have not been made again.",
    )


class ScimUserShape(OpenShape):
    """A provisioned user."""

    user: str
    id: str
    state: Literal["active", "deactivated"]
    groups: list[str]


class ScimUserPage(BaseModel):
    """Provisioned users by name."""

    items: list[ScimUserShape]
    next: str | None
