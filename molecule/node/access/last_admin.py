"""Refuse a change that would leave the cluster without an administrator.

An administrator is a user or group that can sign in and holds the role `admin` for the whole
cluster. API tokens do not count, because they expire.

Two requests could each remove one of the last two administrators, and each see that the other
remains. Every such change therefore also rewrites one guard record with compare-and-set, so that
only one of them commits.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Final

from molecule.access.grants import ANY, Grant
from molecule.model.errors import WrongState
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.access.rights_directory import GRANTS
from molecule.wire.v1 import commands_pb2 as c


@dataclass(frozen=True, slots=True)
class _Guard:
    """A record whose only content is its version."""


_GUARD: Final = RecordKind("admin_guard", _Guard)
_GUARD_NAME: Final = "cluster"


def keep_an_admin(
    records: RecordStore,
    *,
    can_sign_in: Callable[[str], bool],
    without_subject: str = "",
    without_grants: Collection[Grant] = (),
    with_grants: Collection[Grant] = (),
) -> list[c.AccessChange]:
    """Return the changes to commit together with the removal of a subject or of grants.

    `without_subject` is a subject such as `user:anna` that is being deleted or disabled.
    `can_sign_in` returns False for a subject such as a disabled or an unknown user.
    Raises `WrongState` if no administrator would remain.
    """
    held = [grant for grant in records.all(GRANTS).values() if _makes_admin(grant)]
    before = {grant.subject for grant in held if can_sign_in(grant.subject)}
    kept = [grant for grant in held if grant not in without_grants]
    kept += filter(_makes_admin, with_grants)
    after = {grant.subject for grant in kept if can_sign_in(grant.subject)} - {without_subject}
    if before and not after:
        raise WrongState(
            f"removing {', '.join(sorted(before))} would leave the cluster without an admin: "
            "grant the role admin to another existing user or group first"
        )
    expected = records.version(_GUARD, _GUARD_NAME)
    return [_GUARD.put(_GUARD_NAME, _Guard(), expected=expected)]


def _makes_admin(grant: Grant) -> bool:
    return (
        grant.role == "admin"
        and grant.environment == grant.process == ANY
        and not grant.site
        and grant.subject.startswith(("user:", "group:"))
    )
