"""List every permission that a role can include."""

import importlib
import pkgutil
from typing import Final

from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import ANY
from molecule.model import operations
from molecule.model.operations.base import PUBLIC, SIGNED_IN, Operation

_CHECKED_BY_HANDLERS: Final = ("session.list", "session.revoke", "token.list", "token.revoke")
"""The permissions that neither an operation nor a built-in role names."""


def all_operations() -> set[Operation]:
    """Return every operation that the gateway can request."""
    topics = pkgutil.walk_packages(operations.__path__, f"{operations.__name__}.")
    modules = (importlib.import_module(topic.name) for topic in topics)
    values = (value for module in modules for value in vars(module).values())
    return {value for value in values if isinstance(value, Operation)}


def known_permissions() -> frozenset[str]:
    """Return the permissions of all operations and built-in roles."""
    declared = {operation.permission for operation in all_operations()}
    declared.update(_CHECKED_BY_HANDLERS, *(role.permissions for role in BUILT_IN_ROLES.values()))
    return frozenset(declared - {ANY, PUBLIC, SIGNED_IN})
