"""Validate the names and scopes of new users and API tokens."""

import re
from collections.abc import Mapping
from typing import Final

from molecule.access import policy
from molecule.access.grants import ANY, Grant, Resource, Right, Role
from molecule.access.policy import ADMIN, Actor
from molecule.model.errors import InvalidInput

_NAME: Final = re.compile(r"[a-z0-9][a-z0-9._@+-]{0,127}")
_PATTERN: Final = re.compile(r"[\w.*-]{1,128}", re.ASCII)


def check_name(noun: str, name: str) -> None:
    """Raise `InvalidInput` unless a new user or token may have this name."""
    if name == ADMIN.name:
        raise InvalidInput(f"the name {name} is reserved for the admin token; choose another")
    if not _NAME.fullmatch(name):
        raise InvalidInput(
            f"{name!r} is not a valid {noun} name; use up to 128 lower-case letters, digits and "
            "the characters . _ @ + -, starting with a letter or digit"
        )


def check_delegation(actor: Actor, grant: Grant, roles: Mapping[str, Role]) -> None:
    """Raise `InvalidInput` for an invalid grant, and `Forbidden` if it exceeds `actor`'s rights."""
    if grant.role not in roles:
        raise InvalidInput(f"there is no role {grant.role}; use one of {', '.join(sorted(roles))}")
    for pattern in (grant.environment, grant.process):
        if not _PATTERN.fullmatch(pattern):
            raise InvalidInput(f"{pattern!r} is neither a name nor a pattern such as orders-*")
    require_right(actor, Right(roles[grant.role].permissions, grant.environment, grant.process))


def require_right(actor: Actor, right: Right) -> None:
    """Raise `Forbidden` unless `actor` has every permission of `right` in all of its scope."""
    resource = Resource(
        "" if right.environment == ANY else right.environment,
        "" if right.process == ANY else right.process,
    )
    for permission in right.permissions:
        policy.require(actor, permission, resource)
