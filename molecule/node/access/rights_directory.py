"""Look up the rights of a subject in the replicated roles and grants."""

import hashlib
from collections.abc import Iterable, Mapping
from typing import Final

from molecule.access import grants
from molecule.access.built_in_roles import BUILT_IN_ROLES
from molecule.access.grants import Grant, Right, Role
from molecule.node.access.records.record_store import RecordKind, RecordStore

ROLES: Final = RecordKind("role", Role)
GRANTS: Final = RecordKind("grant", Grant)


def grant_name(grant: Grant) -> str:
    """Return the name of a grant's record."""
    # A selector may be long and contain slashes. A role's name never contains `@`.
    site = f"@{hashlib.sha256(grant.site.encode()).hexdigest()[:16]}" if grant.site else ""
    return f"{grant.role}{site}/{grant.environment}/{grant.process}/{grant.subject}"


class RightsDirectory:
    """An index of the grants by subject, which is rebuilt after roles or grants change."""

    def __init__(self, records: RecordStore) -> None:
        self._records = records
        self._source: tuple[object, object] = (None, None)
        self._rights: dict[str, tuple[Right, ...]] = {}

    def roles(self) -> Mapping[str, Role]:
        """Return the built-in and custom roles by name."""
        return {**self._records.all(ROLES), **BUILT_IN_ROLES}

    def rights_of(self, subjects: Iterable[str]) -> tuple[Right, ...]:
        """Return the rights of all these subjects, such as a user and their groups."""
        roles, granted = self._records.all(ROLES), self._records.all(GRANTS)
        if self._source[0] is not roles or self._source[1] is not granted:
            by_subject: dict[str, list[Grant]] = {}
            for grant in granted.values():
                by_subject.setdefault(grant.subject, []).append(grant)
            known = self.roles()
            self._rights = {name: grants.resolve(held, known) for name, held in by_subject.items()}
            self._source = (roles, granted)
        return tuple(right for subject in subjects for right in self._rights.get(subject, ()))
