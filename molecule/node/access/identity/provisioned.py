"""The records that SCIM provisions, and their effect on a user who signs in.

A provisioned user has no credentials. The record applies to the user of the same name, in any
letter case, however that user signs in.
"""

import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Final

from molecule.access.grants import Grant
from molecule.model.errors import Forbidden
from molecule.node.access.identity.records import USERS
from molecule.node.access.records.record_store import RecordKind, RecordStore


@dataclass(frozen=True, slots=True)
class ScimResource:
    """A user or group. Its record is named by its id."""

    name: str
    attributes: dict[str, Any]
    """The SCIM attributes, without `id`, `meta` and `members`."""
    created_at_ms: int
    is_disabled: bool = False

    @property
    def aliases(self) -> set[str]:
        """The name and the provider's own id, either of which a group claim can contain."""
        return {self.name, self.attributes.get("externalId") or self.name}


SCIM_USERS: Final = RecordKind("scim_user", ScimResource)
SCIM_GROUPS: Final = RecordKind("scim_group", ScimResource)
USER_IDS: Final = RecordKind("scim_user_name", str)
"""Ids by folded name. The name of a deleted or renamed user has an empty id, and stays refused."""
GROUP_IDS: Final = RecordKind("scim_group_name", str)
MEMBERSHIPS: Final = RecordKind("scim_member", bool)
"""One record named `GROUP_ID/USER_ID` per member, because a large group exceeds one record."""
WITHHELD_GRANTS: Final = RecordKind("scim_withheld_grant", Grant)
"""The grants that a name had before its user was provisioned. They give no rights."""
KINDS: Final = tuple(
    kind.name for kind in (SCIM_USERS, SCIM_GROUPS, USER_IDS, GROUP_IDS, MEMBERSHIPS)
)


def fold(name: str) -> str:
    """Return the form in which names are compared."""
    return unicodedata.normalize("NFC", name.lower())


def is_deactivated(records: RecordStore, name: str) -> bool:
    """Return whether the provider has deactivated, deleted or renamed this user."""
    user_id = records.get(USER_IDS, fold(name))
    if user_id is None:
        return False
    user = records.get(SCIM_USERS, user_id)
    return user is None or user.is_disabled


def require_active(records: RecordStore, name: str) -> None:
    """Raise `Forbidden` if the user is deactivated."""
    if is_deactivated(records, name):
        raise Forbidden(
            f"the identity provider has deactivated or removed {name} through SCIM; ask an "
            "administrator to assign the user to this application again",
            refused_user=f"user:{name}",
        )


def current_groups(records: RecordStore, name: str, claimed: Sequence[str]) -> tuple[str, ...]:
    """Return a user's groups. For a provisioned group, SCIM overrides what a sign-in claimed."""
    user_id = records.get(USER_IDS, fold(name))
    # Otherwise the permission to create a local user would give the rights of any group.
    if not user_id or records.version(USERS, name):
        return tuple(claimed)
    joined: set[str] = set()
    others: set[str] = set()
    for group_id, group in records.all(SCIM_GROUPS).items():
        is_member = records.version(MEMBERSHIPS, f"{group_id}/{user_id}")
        (joined if is_member else others).update(group.aliases)
    excluded = set(map(fold, others))
    return tuple(sorted(joined.union(group for group in claimed if fold(group) not in excluded)))
