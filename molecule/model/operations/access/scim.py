"""The operations on the users and groups that an identity provider provisions through SCIM.

The name of a resource is its path below the SCIM base URL: `Users`, `Groups` or `Users/ID`.
"""

from typing import Any, Final, TypedDict

from molecule.model.operations.declaration.base import ActionOperation, ReadOperation
from molecule.model.operations.declaration.parameters import (
    PAGE,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import Route
from molecule.model.schemas.access.provisioning import ScimStatusShape, ScimUserPage

USERS: Final = "Users"
GROUPS: Final = "Groups"
PAGE_SIZE_MAX: Final = 200


class ChangeArguments(TypedDict):
    """The resource that a change is based on."""

    subject: str
    """The resource as grants and the audit log name it, such as `user:anna`."""
    expected_version: int
    """0 for a new resource."""


class StoreArguments(ChangeArguments):
    """The new content of a user or group."""

    attributes: dict[str, Any]
    disabled: bool
    members_added: list[str]
    members_removed: list[str]


class StoredResource(TypedDict):
    """An item of the response to `FIND_RESOURCES`, and the response to `STORE_RESOURCE`."""

    id: str
    attributes: dict[str, Any]
    disabled: bool
    members: list[str]
    version: int
    created_at_ms: int
    changed_at_ms: int


FIND_RESOURCES = ReadOperation("scim_find", permission="scim.read", redact=False, runs=Local.ACCESS)
STORE_RESOURCE = ActionOperation(
    "scim_store",
    StoreArguments,
    idempotent=False,
    permission="scim.provision",
    redact=False,
    runs=Local.ACCESS,
)
DELETE_RESOURCE = ActionOperation(
    "scim_delete",
    ChangeArguments,
    idempotent=False,
    permission="scim.provision",
    redact=False,
    runs=Local.ACCESS,
)

GET_SCIM_STATUS = ReadOperation(
    "scim_status",
    permission="scim.read",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "GET /scim",
        "Count the provisioned users and groups, and name users whom SCIM cannot deactivate.",
        name="get_scim_status",
        tag="access",
        returns=ScimStatusShape,
    ),
)
LIST_SCIM_USERS = ReadOperation(
    "scim_users",
    whole_list=True,
    permission="scim.read",
    redact=False,
    runs=Local.ACCESS,
    query=PAGE,
    route=Route(
        "GET /scim/users",
        "List the provisioned users with their groups.",
        name="list_scim_users",
        tag="access",
        returns=ScimUserPage,
    ),
)
