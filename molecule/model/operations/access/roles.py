"""The operations for roles, grants and permission checks."""

from typing import Annotated, Any, NotRequired, TypedDict

from pydantic import Field

from molecule.model.operations.declaration.base import (
    SIGNED_IN,
    ActionOperation,
    Audited,
    NoArguments,
    ReadOperation,
)
from molecule.model.operations.declaration.parameters import (
    FRESH,
    PAGE,
    Parameter,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.routes import CustomRoute, JsonBody, Route, Segment
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.schemas.access.roles import (
    GrantPage,
    GrantShape,
    NewGrantShape,
    PermissionCheck,
    RoleExport,
    RolePage,
    RoleShape,
)


class RoleArguments(TypedDict):
    """The definition of a custom role."""

    permissions: Annotated[
        list[str],
        Field(
            min_length=1,
            max_length=500,
            description="Permissions, or patterns such as `execution.*`.",
        ),
    ]
    description: Annotated[
        str, Field(default="", max_length=512, description="Purpose of the role.")
    ]


class GrantArguments(TypedDict):
    """A role that a subject holds for the matching environments and processes."""

    subject: Annotated[
        str, Field(description="`user:NAME`, `group:NAME`, `token:NAME` or `certificate:NAME`.")
    ]
    role: Annotated[str, Field(description="Name of a built-in or custom role.")]
    environment: Annotated[
        str, Field(default="*", description="Name of an environment, or a pattern with `*`.")
    ]
    process: Annotated[
        str, Field(default="*", description="Name of a process, or a pattern with `*`.")
    ]
    site: NotRequired[
        Annotated[
            str,
            Field(
                default_factory=str,
                min_length=1,
                max_length=512,
                exclude_if=lambda site: not site,
                description="Name of a site, or `KEY=VALUE` labels, separated by commas, that a "
                "site must all have. The grant then gives nothing at the hub. Omit it "
                "for the hub and all sites.",
            ),
        ]
    ]


class ApplyRolesArguments(TypedDict):
    """The custom roles and grants that should exist."""

    roles: list[dict[str, Any]]
    grants: list[GrantArguments]
    prune: bool
    plan: bool


LIST_ROLES = ReadOperation(
    "roles",
    whole_list=True,
    permission="role.list",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.ACCESS,
    query=PAGE,
    route=Route(
        "GET /roles", "List the built-in and custom roles.", name="list_roles", returns=RolePage
    ),
)
GET_ROLE = ReadOperation(
    "role",
    permission="role.read",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.ACCESS,
    query=(FRESH,),
    route=Route(
        "GET /roles/{role}",
        "Get a role and the permissions that it allows.",
        name="get_role",
        returns=RoleShape,
    ),
)
EXPORT_ROLES = ReadOperation(
    "role_export",
    permission="grant.list",
    redact=False,
    runs=Local.ACCESS,
    query=(FRESH,),
    route=Route(
        "GET /role-definitions",
        "Export the custom roles and the grants.",
        name="export_roles",
        tag="roles",
        returns=RoleExport,
    ),
)
LIST_GRANTS = ReadOperation(
    "grants",
    whole_list=True,
    permission="grant.list",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.ACCESS,
    query=(
        Parameter("subject", "Subject of the grants, such as `user:anna`."),
        Parameter("role", "Name of the role."),
        *PAGE,
    ),
    route=Route(
        "GET /grants", "List the grants.", name="list_grants", tag="roles", returns=GrantPage
    ),
)
CHECK_PERMISSION = ReadOperation(
    "can_i",
    permission=SIGNED_IN,
    redact=False,
    runs=Local.ACCESS,
    query=(
        Parameter("environment", "Name of the environment. By default, the whole cluster."),
        Parameter("process", "Name of the process. By default, the whole environment."),
        Parameter("site", "Name of a site of this hub. By default, this cluster itself."),
        Parameter("as", "Subject to check instead of the caller. Needs `grant.list`."),
        FRESH,
    ),
    route=Route(
        "GET /permissions/{permission}",
        "Check whether the caller, or another subject, has a permission.",
        name="check_permission",
        tag="roles",
        returns=PermissionCheck,
        segments=(Segment("permission", 128),),
    ),
)
CREATE_ROLE = ActionOperation(
    "role_create",
    RoleArguments,
    idempotent=True,
    permission="role.create",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "PUT /roles/{role}",
        "Create a custom role. The caller must hold all of its permissions.",
        name="create_role",
        body=JsonBody("RoleBody"),
        returns=RoleShape,
        client_name="PUT_ROLE",
    ),
)
DELETE_ROLE = ActionOperation(
    "role_delete",
    NoArguments,
    idempotent=False,
    permission="role.delete",
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "DELETE /roles/{role}",
        "Delete a custom role that has no grants.",
        name="delete_role",
        returns=RoleShape,
    ),
)
APPLY_ROLES = ActionOperation(
    "role_apply",
    ApplyRolesArguments,
    idempotent=True,
    permission="role.apply",
    redact=False,
    runs=Local.ACCESS,
    route=CustomRoute("POST /role-definitions"),
    audited=Audited.UNLESS_PLAN,
)
CREATE_GRANT = ActionOperation(
    "grant_create",
    GrantArguments,
    idempotent=True,
    permission="grant.create",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "POST /grants",
        "Grant a role. The caller must hold all of its permissions in the grant's scope.",
        name="grant_role",
        tag="roles",
        body=JsonBody("GrantBody"),
        returns=NewGrantShape,
        client_name="GRANT_ROLE",
    ),
)
DELETE_GRANT = ActionOperation(
    "grant_delete",
    GrantArguments,
    idempotent=False,
    permission="grant.delete",
    scope=Scope.FILTERED,
    redact=False,
    runs=Local.ACCESS,
    route=Route(
        "POST /grants/revoke",
        "Revoke a grant, unless it is the last grant of `admin`.",
        name="revoke_role",
        tag="roles",
        body=JsonBody("GrantBody"),
        returns=GrantShape,
        client_name="REVOKE_GRANT",
    ),
)
