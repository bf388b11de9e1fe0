"""Read provisioned users and groups, for the SCIM endpoint and for operators."""

from collections.abc import Mapping
from typing import Final

from molecule.model.operations.access import scim
from molecule.node.access.identity.provisioned import (
    MEMBERSHIPS,
    SCIM_GROUPS,
    SCIM_USERS,
    USER_IDS,
    WITHHELD_GRANTS,
    fold,
)
from molecule.node.access.identity.records import SESSIONS, TOKENS, USERS
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.rights_directory import GRANTS
from molecule.node.operation_handlers import View, handles_read

_SHOWN_MAX: Final = 100


class ScimQueries:
    """Handles the reads of provisioned users and groups."""

    def __init__(self, records: RecordStore) -> None:
        self._records = records

    @handles_read(scim.FIND_RESOURCES)
    async def find(self, name: str, query: Mapping[str, str]) -> View:
        """Return a page of resources, oldest first. The query's `key` is an id or an alias."""
        collection, _, wanted = name.partition("/")
        kind = SCIM_USERS if collection == scim.USERS else SCIM_GROUPS
        resources = self._records.all(kind)
        if wanted:
            ids = [wanted] if wanted in resources else []
        elif key := fold(query.get("key", "")):
            ids = [
                each
                for each, resource in resources.items()
                if key == each or key in map(fold, resource.aliases)
            ]
        else:
            ids = sorted(resources, key=lambda each: resources[each].created_at_ms)
        has_members = kind is SCIM_GROUPS and query.get("members") != "false"
        members = members_by_group(self._records) if has_members else {}
        page = ids[int(query.get("skip", 0)) :][: int(query.get("count", scim.PAGE_SIZE_MAX))]
        items = [
            scim.StoredResource(
                id=each,
                attributes=resources[each].attributes,
                disabled=resources[each].is_disabled,
                members=members.get(each, []),
                version=record.version,
                created_at_ms=resources[each].created_at_ms,
                changed_at_ms=max(record.changed_at_ms, resources[each].created_at_ms),
            )
            for each in page
            if (record := self._records.record(kind, each)) is not None
        ]
        return {"resources": items, "total": len(ids)}

    @handles_read(scim.LIST_SCIM_USERS)
    async def users(self, _name: str, _query: Mapping[str, str]) -> View:
        """List the provisioned users with their groups."""
        members = members_by_group(self._records)
        groups: dict[str, list[str]] = {}
        for group_id, group in self._records.all(SCIM_GROUPS).items():
            for user_id in members.get(group_id, ()):
                groups.setdefault(user_id, []).append(group.name)
        users = sorted(self._records.all(SCIM_USERS).items(), key=lambda item: item[1].name)
        items = [
            {
                "user": user.name,
                "id": user_id,
                "state": "deactivated" if user.is_disabled else "active",
                "groups": sorted(groups.get(user_id, ())),
            }
            for user_id, user in users
        ]
        return {"items": items, "next": None}

    @handles_read(scim.GET_SCIM_STATUS)
    async def status(self, _name: str, _query: Mapping[str, str]) -> View:
        """Count the resources, and name the external users whom SCIM cannot deactivate."""
        records = self._records
        holders = {session.user for session in records.all(SESSIONS).values()}
        holders.update(token.owner for token in records.all(TOKENS).values() if token.owner)
        unmatched = sorted(
            name
            for name in holders
            if not records.version(USERS, name) and not records.version(USER_IDS, fold(name))
        )
        users = records.all(SCIM_USERS)
        withheld = sorted(
            f"{grant.subject}: {grant.role_and_scope}"
            for name, grant in records.all(WITHHELD_GRANTS).items()
            if records.version(WITHHELD_GRANTS, name) and not records.version(GRANTS, name)
        )
        return {
            "users": len(users),
            "deactivated_users": sum(user.is_disabled for user in users.values()),
            "groups": len(records.all(SCIM_GROUPS)),
            "unmatched_users": unmatched[:_SHOWN_MAX],
            "withheld_grants": withheld[:_SHOWN_MAX],
        }


def members_by_group(records: RecordStore) -> dict[str, list[str]]:
    """Return the ids of each group's members."""
    members: dict[str, list[str]] = {}
    for name in records.all(MEMBERSHIPS):
        group_id, _, user_id = name.partition("/")
        members.setdefault(group_id, []).append(user_id)
    return members
