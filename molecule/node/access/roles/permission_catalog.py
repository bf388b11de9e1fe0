"""List every permission that a role can include."""

from typing import Final

from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import ANY
from molecule.model.operations.catalog import all_operations
from molecule.model.operations.declaration.base import PUBLIC, SIGNED_IN

_CHECKED_BY_HANDLERS: Final = ("session.list", "session.revoke", "token.list", "token.revoke")
"""The permissions that neither an operation nor a built-in role names."""


def known_permissions() -> frozenset[str]:
    """Return the permissions of all operations and built-in roles."""
    declared = {operation.permission for operation in all_operations()}
    declared.update(_CHECKED_BY_HANDLERS, *(role.permissions for role in BUILT_IN_ROLES.values()))
    return frozenset(declared - {ANY, PUBLIC, SIGNED_IN})
