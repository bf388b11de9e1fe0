"""Describe a change to the custom roles and grants, and compute one from a desired state."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from molecule.access.grants import Grant, Role
from molecule.model.errors import InvalidInput


@dataclass(frozen=True, slots=True)
class ChangePlan:
    """Changes that are committed together."""

    put_roles: Sequence[Role] = ()
    deleted_roles: Sequence[Role] = ()
    added_grants: Sequence[Grant] = ()
    revoked_grants: Sequence[Grant] = ()


def is_kept_in_files(grant: Grant) -> bool:
    """Return False for a grant to an API token, which export and pruning leave alone."""
    return not grant.subject.startswith("token:")


def plan_apply(
    roles: Sequence[Role],
    grants: Sequence[Grant],
    *,
    stored_roles: Mapping[str, Role],
    stored_grants: Collection[Grant],
    prune: bool,
) -> ChangePlan:
    """Return the changes that create `roles` and `grants`, and with `prune` remove all others."""
    names = Counter(role.name for role in roles)
    for name, count in names.items():
        if count > 1:
            raise InvalidInput(f"the role {name} is defined {count} times: keep one definition")
    wanted, existing = dict.fromkeys(grants), set(stored_grants)
    return ChangePlan(
        put_roles=[role for role in roles if stored_roles.get(role.name) != role],
        deleted_roles=[role for role in stored_roles.values() if prune and role.name not in names],
        added_grants=[grant for grant in wanted if grant not in existing],
        revoked_grants=[
            grant
            for grant in stored_grants
            if prune and grant not in wanted and is_kept_in_files(grant)
        ],
    )
