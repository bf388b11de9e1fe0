"""Validate roles and grants, and refuse those that exceed the caller's own rights.

Invariant: `*` is the only wildcard. One pattern therefore contains another if it matches the other
as literal text, which lets `policy` compare patterns as it compares names.
"""

import re
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from typing import Final

from molecule.access import policy
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import ANY, CLUSTER, Grant, Resource, Right, Role
from molecule.access.policy import Actor
from molecule.definition.syntax.findings import did_you_mean
from molecule.model.errors import Forbidden, InvalidInput

_ROLE_NAME: Final = re.compile(r"[a-z][a-z0-9_-]{0,62}")
_SUBJECT: Final = re.compile(r"(user|group|token|certificate):\S(.{0,254}\S)?")
_SCOPE_PATTERN: Final = re.compile(r"[A-Za-z0-9_.*-]{1,80}")
_PERMISSION_PATTERN: Final = re.compile(r"[a-z_.*]{1,80}")


def check_role(role: Role, permissions: Collection[str]) -> None:
    """Raise `InvalidInput` unless `role` is a valid custom role."""
    if role.name in BUILT_IN_ROLES:
        raise InvalidInput(f"{role.name} is a built-in role: choose another name")
    if not _ROLE_NAME.fullmatch(role.name):
        raise InvalidInput(
            f"{role.name!r} is not a valid role name: start with a lowercase letter, and use up to "
            "63 lowercase letters, digits, - and _"
        )
    for pattern in role.permissions:
        if not _PERMISSION_PATTERN.fullmatch(pattern) or not any(
            fnmatchcase(name, pattern) for name in permissions
        ):
            raise unknown_permission_error(pattern, permissions)


def unknown_permission_error(name: str, permissions: Collection[str]) -> InvalidInput:
    """Return an error that suggests the most similar permission."""
    hint = did_you_mean(name, permissions, or_all=False) or "`molecule role show admin` lists all"
    return InvalidInput(f"there is no permission {name!r}: {hint}")


def check_subject(subject: str) -> None:
    """Raise `InvalidInput` unless `subject` has the form `KIND:NAME`."""
    if not _SUBJECT.fullmatch(subject) or not subject.isprintable():
        raise InvalidInput(
            f"{subject!r} is not a valid subject: write user:NAME, group:NAME, token:NAME or "
            "certificate:NAME"
        )


def check_grant(grant: Grant, roles: Mapping[str, Role]) -> None:
    """Raise `InvalidInput` unless `grant` is well formed and its role exists."""
    check_subject(grant.subject)
    if grant.role not in roles:
        raise InvalidInput(f"there is no role {grant.role!r}: {did_you_mean(grant.role, roles)}")
    for field, pattern in (("environment", grant.environment), ("process", grant.process)):
        if not _SCOPE_PATTERN.fullmatch(pattern):
            raise InvalidInput(
                f"{field} {pattern!r} is not valid: write a name, or a pattern with *, such as "
                "orders-*"
            )


def check_delegation(actor: Actor, grant: Grant, roles: Mapping[str, Role]) -> None:
    """Raise `InvalidInput` for an invalid grant, and `Forbidden` if it exceeds `actor`'s rights."""
    check_grant(grant, roles)
    require_holding(actor, roles[grant.role], scope_of(grant))


def scope_of(grant: Grant | Right) -> Resource:
    """Return the resource that stands for everything that a grant or a right covers."""
    if grant.environment == grant.process == ANY:
        return CLUSTER
    return Resource(grant.environment, "" if grant.process == ANY else grant.process)


def require_holding(actor: Actor, role: Role, scope: Resource = CLUSTER) -> None:
    """Raise `Forbidden` unless `actor` holds every permission of `role` for all of `scope`."""
    for pattern in role.permissions:
        try:
            policy.require(actor, pattern, scope)
        except Forbidden as error:
            raise Forbidden(
                f"{error.message}, and so cannot define, grant or revoke the role {role.name}, "
                "which includes it",
                **error.facts,
            ) from None
